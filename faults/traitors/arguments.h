// Parsers for the argument of a Byzantine behavior, the text after '=' as in `mute-to=1,2`. They fail with
// Errc::invalid_argument and a message that states the expected syntax. They have no side effects and are internal to
// faults/.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "base/result.h"
#include "consensus/types.h"
#include "faults/fault_model.h"

namespace loyal::faults {

// ---- Checks of an argument's syntax only, which need no information about the cluster
// Checks that the argument is a list of distinct replica IDs, such as "1" or "1,2,3".
[[nodiscard]] Result<void> check_ids(const std::string& argument);
// Checks that the argument is "all" or a comma-separated list of client names and IDs.
[[nodiscard]] Result<void> check_clients(const std::string& argument);
[[nodiscard]] Result<void> check_offset(const std::string& argument);
[[nodiscard]] Result<void> check_probability(const std::string& argument);
[[nodiscard]] Result<void> check_share(const std::string& argument);

// ---- Parsers that return the argument's value. Those with a FaultContext look up names and IDs in the cluster.
// Parses a list of replica IDs and returns their replica indexes. Each ID must belong to a member other than the
// Byzantine replica itself, unless `allows_self`.
[[nodiscard]] Result<std::set<consensus::ReplicaIndex>> ids_of(const FaultContext& context, const std::string& argument,
                                                               bool allows_self = false);
// Parses a nonzero clock offset such as "+10s" or "-1h" and returns milliseconds. The sign is required.
[[nodiscard]] Result<std::int64_t> parse_offset_ms(std::string_view text);
// Parses a probability that is greater than 0 and at most 1.
[[nodiscard]] Result<double> parse_probability(std::string_view text);
// Parses how long a Byzantine behavior delays messages. `text` is a multiple of the timeout, from 0 to 10, and the
// result is a percentage: "0.5" yields 50. The default, for empty text, is 80, which leaves just enough time for two
// rounds of votes before the timeout expires.
[[nodiscard]] Result<std::uint64_t> parse_share_percent(std::string_view text);
// Returns the clients that `word` selects: either a client name from cluster.toml or a hexadecimal prefix of client
// IDs. Fails with Errc::not_found if no client matches.
[[nodiscard]] Result<std::set<consensus::ClientId>> clients_named(const FaultContext& context, std::string_view word);

class ClientSet {
 public:
    // Parses a comma-separated list of client names and ID prefixes. An empty argument or "all" selects every client.
    [[nodiscard]] static Result<ClientSet> parse(const FaultContext& context, const std::string& argument);
    [[nodiscard]] bool contains(const consensus::ClientId& client) const { return all_ || some_.contains(client); }

 private:
    bool all_ = true;
    std::set<consensus::ClientId> some_;
};

}  // namespace loyal::faults
