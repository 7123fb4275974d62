// Extracts the fields relevant to membership changes from replicas' status responses. Each MemberStatus is the
// unverified claim of a single replica. The functions do no I/O.
#pragma once

#include <map>

#include "client/client.h"
#include "config/learner_reason.h"
#include "consensus/configuration.h"

namespace loyal::client {

struct MemberStatus {
    consensus::MemberNumber number = {};  // The replica ID.
    bool reachable = false;
    bool denied = false;             // True if the replica rejected the client's key.
    bool removes_approvers = false;  // True if the active feature version removes a former approver's client.
    std::uint64_t epoch = 0, executed = 0, state_bytes = 0;
    std::optional<std::uint64_t> free_bytes;  // The free space on the disk of the data directory.
    // Why a learner is not a member yet. Null if the replica reports no reason that this release knows.
    const config::LearnerReasonText* learner = nullptr;
    std::string learner_detail;                      // Escaped for printing on a terminal.
    std::optional<std::uint64_t> bytes, bytes_left;  // What a learner has received, and its estimate of the rest.
    std::map<std::string, std::uint64_t> settings;   // The settings and timers that the replica runs with, by name.
    std::string problem;  // Why the replica is not ready for the pending change, escaped for printing on a terminal.
};

// Parses a timer's value as users write it and replicas report it. Returns nullopt if it is malformed. The range is not
// checked.
[[nodiscard]] std::optional<std::uint64_t> timer_value_of(const consensus::TimerSetting& setting,
                                                          const std::string& text);
[[nodiscard]] MemberStatus member_status_of(const ReplicaStatus& answer);
// Returns the IDs of the members that have completed the latest membership change. A member has done so if it reports
// that it uses the new configuration and has executed all blocks committed under the old one.
[[nodiscard]] std::vector<consensus::MemberNumber> confirming(const config::Cluster& cluster,
                                                              const std::vector<MemberStatus>& members);
// Returns true if enough members report that a change removes the clients of former approvers (protocol rule G27).
[[nodiscard]] bool removes_former_approvers(const config::Cluster& cluster, const std::vector<MemberStatus>& members);
// Returns the configuration (members and settings) that the cluster is running with.
// Before the first membership change, the settings come from each machine's own cluster.toml, so the local copy may be
// wrong. The function then overrides a local setting with the value that replicas report most often, provided that at
// least f+1 of them (1 in the crash fault model) report it.
[[nodiscard]] consensus::Configuration configuration_in_force(const config::Cluster& cluster,
                                                              const std::vector<MemberStatus>& members);
// Returns the timers that the cluster is running with: the agreed ones, or else those that replicas report, chosen in
// the same way.
[[nodiscard]] consensus::Timers timers_in_force(const config::Cluster& cluster,
                                                const std::vector<MemberStatus>& members);

}  // namespace loyal::client
