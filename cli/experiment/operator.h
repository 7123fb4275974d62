// Operator sends admin commands (faults/control.h) to running replicas on behalf of the fault-injection commands of
// `loyal`. Before it sends the first one, it checks that the cluster allows experiments, that all commands are valid,
// and that the target replicas exist and are reachable.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/terminal/connection.h"
#include "cli/terminal/failure.h"
#include "cli/terminal/replica_numbers.h"

namespace loyal::cli {

struct Order {
    MemberNumber replica = {};
    std::string line;
};
struct AdminResponse {
    MemberNumber replica = {};
    std::string answer;
};

// Returns the same admin command for each of the replicas `ids`.
[[nodiscard]] std::vector<Order> orders_to(const ReplicaNumbers& ids, const std::string& line);
// Prints one line per response, or the JSON object {LIST: [{"id", FIELD}, ...]}.
void print_admin_responses(const Globals& globals, const std::vector<AdminResponse>& responses, const char* list,
                           const char* field);

// Specifies what to do if some of the replicas that should receive an admin command are unreachable.
enum class Reach : std::uint8_t {
    all,  // If any target replica is unreachable, fail immediately and send no admin command at all.
    // Wait up to the timeout for all target replicas to become reachable, because a crashed one may be restarting. If
    // any is still unreachable, fail and send no command. A command without a response is sent again, in this mode and
    // the next.
    patient,
    // Best effort: wait up to the timeout, then send the admin commands to whichever replicas are reachable. This mode
    // is used to clear faults, where partial success is better than none.
    whoever,
};

class Operator {
 public:
    // Connects to the cluster, as client "admin" unless --as or --key selects another key. Fails with exit code 5 if
    // the cluster was not created with --experiments.
    [[nodiscard]] static Answer<Operator> open(const Globals& globals);

    [[nodiscard]] const config::Cluster& cluster() const { return connection_.cluster; }
    [[nodiscard]] client::Client& connected_client() const { return *connection_.client; }
    [[nodiscard]] ReplicaNumbers replicas() const { return numbers_of(connection_.cluster); }
    // Parses a list of replica IDs ("0", "0,2" or "all") and checks that each is a member of this cluster. The word
    // "primary" selects the current primary. It waits up to the timeout for a view change to finish.
    [[nodiscard]] Answer<std::vector<MemberNumber>> ids_of(const std::string& text) const;
    // Returns the ID of the primary of the highest view in which f+1 replicas are working, or nullopt if there is none.
    [[nodiscard]] std::optional<MemberNumber> primary() const;
    // Sends admin commands to replicas and returns their responses in the same order. If only some commands fail, the
    // error message lists the replicas that applied a command. The exit code of a failure is:
    // - 2 if a command is invalid;
    // - 3 if replicas are unreachable;
    // - 5 if the client lacks the admin permission.
    [[nodiscard]] Answer<std::vector<AdminResponse>> give(const std::vector<Order>& orders, Reach reach = Reach::all);
    // Tells the replicas that responded before the last give() to lift their bans on the replicas `ids`. A replica that
    // misses the command, or whose release lacks it, lets its bans expire instead.
    void lift_bans(const ReplicaNumbers& ids);
    // Returns the replicas that were skipped as unreachable when admin commands were last sent in best-effort mode
    // (Reach::whoever). The result maps each replica ID to the reason.
    [[nodiscard]] const std::map<MemberNumber, std::string>& unreachable() const { return unreachable_; }
    [[nodiscard]] std::vector<client::ReplicaStatus> poll_status() const;

 private:
    Operator(Connection connection, std::uint64_t timeout_ms)
        : connection_(std::move(connection)), timeout_ms_(timeout_ms) {}
    [[nodiscard]] Answer<void> check(const std::vector<Order>& orders) const;
    void look_who_answers(const std::vector<Order>& orders, Reach reach);

    Connection connection_;
    std::uint64_t timeout_ms_;
    std::map<MemberNumber, std::string> unreachable_;
    ReplicaNumbers responding_;
};

// Sends the admin command `line` to all replicas of `cluster` concurrently, and returns the responses by replica ID.
// `wait` limits the time for all of them to less than the client's timeout.
[[nodiscard]] std::map<MemberNumber, Result<std::string>> query_replicas(client::Client& client,
                                                                         const config::Cluster& cluster,
                                                                         const std::string& line,
                                                                         std::optional<std::chrono::milliseconds> wait);

// The help text of an argument that is passed to Operator::ids_of().
inline constexpr const char* replicas_help = "Replica ID, comma-separated IDs such as 0,2, primary, or all";
// The directory that help texts and errors suggest for a cluster that allows experiments.
inline constexpr const char* experiments_directory = "lab-cluster";

// Parses a list of replica IDs such as "0", "0,2" or "all". Fails if an ID is repeated or is not in `replicas`.
[[nodiscard]] Answer<std::vector<MemberNumber>> parse_replicas(const std::string& text, const ReplicaNumbers& replicas);
// Returns the exit status of a command that sent admin commands through the Operator `admin`. It is success if all
// target replicas were reached. Otherwise it is a failure with exit code 3 that lists the unreachable replicas.
[[nodiscard]] Answer<Exit> done_except(const Operator& admin);

}  // namespace loyal::cli
