// KillLane tests crash points one at a time on one cluster. It runs a small fixed workload, kills a replica at a chosen
// file write or sync, restarts it, and checks that all acknowledged writes survive. Several lanes can run concurrently,
// each on its own thread.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lab/verdict/record.h"
#include "tests/durability/fleet.h"
#include "tests/durability/parts.h"
#include "tests/durability/switch_file.h"

namespace loyal::durability {

enum class KillRole {
    backup,
    primary,
    starting,  // Restarting after a short outage: it re-executes blocks and fetches a few.
    fetching,  // Restarting after its peers truncated the blocks that it missed: it needs a state transfer.
};

// A crash point is the n-th file call of one kind, counted from an idle cluster or from process start. Each kind is
// counted separately because threads interleave unpredictably, so a single count would hit rare calls only by chance.
struct KillPoint {
    KillRole role = KillRole::backup;
    KillHow how = KillHow::before;
    FileCall call = call_pwrite;
    std::uint64_t n = 1;
};

using CallCounts = std::array<std::uint64_t, file_calls>;

struct KillSums {
    std::uint64_t points = 0, covered = 0;  // `covered` counts the points at which the process died as expected.
    std::uint64_t operations = 0, acknowledged = 0, lost = 0, violations = 0, proofs = 0;
    std::uint64_t syncs_after = 0;                 // Syncs of a file after its sync had failed.
    std::map<std::string, std::uint64_t> by_kind;  // Points hit per kind of call, such as "log sync".
    std::vector<std::string> troubles;

    KillSums& operator+=(const KillSums& more);
};

class KillLane {
 public:
    // Creates a cluster in `directory` and waits until it is idle.
    explicit KillLane(const std::filesystem::path& directory);
    KillLane(const KillLane&) = delete;
    KillLane& operator=(const KillLane&) = delete;

    // Returns the number of crash points: the file calls of each kind in one fault-free workload or startup.
    [[nodiscard]] CallCounts count(KillRole role);
    // Tests one crash point. The workload is extended, up to a limit, until the replica reaches that call.
    [[nodiscard]] KillSums attempt(const KillPoint& point);

 private:
    void start(std::uint16_t id) { fleet_->start(id, switches_[id]->environment()); }
    void note(const std::string& trouble);
    [[nodiscard]] std::uint16_t choose(KillRole role);
    [[nodiscard]] lab::Operation put(std::size_t i);
    // Returns true after several consecutive writes have failed. put() has then recorded the replicas' status as a
    // failure, and the workload stops.
    [[nodiscard]] bool stuck() const;
    // Restarts all other replicas, so that none still retains blocks for `victim` because of an earlier fetch.
    void let_peers_forget(std::uint16_t victim);
    // Kills `victim` and runs writes that it misses, appending them to `operations`. The caller restarts it.
    void go_away(std::uint16_t victim, KillRole role, std::vector<lab::Operation>& operations);
    void await_start(std::uint16_t victim);
    void change_view();
    void bring_back(std::uint16_t victim, KillHow how);
    void judge(std::vector<lab::Operation> operations);

    std::unique_ptr<Fleet> fleet_;
    std::vector<std::unique_ptr<SwitchFile>> switches_;
    std::unique_ptr<client::Client> client_;
    std::uint64_t rounds_ = 0;
    std::size_t unanswered_ = 0;  // Consecutive writes that were not acknowledged.
    KillSums sums_;               // The results of the current crash point.
};

}  // namespace loyal::durability
