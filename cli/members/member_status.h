// What a replica's status says that bears on changes of members. Each is one replica's word. Pure.
#pragma once

#include <map>

#include "cli/terminal/replica_numbers.h"
#include "client/client.h"

namespace loyal::cli {

struct MemberStatus {
    std::uint16_t number = 0;
    bool reachable = false;
    bool denied = false;
    bool knows_changes = false;  // its release does
    bool rules_wait = false;     // those that have changes are not in force yet
    std::uint64_t epoch = 0, executed = 0, old_clients = 0;
    std::optional<std::uint64_t> copied_percent;  // while it gets the state from the others
    std::map<std::string, std::uint64_t> settings;
    std::string problem;  // why it is not ready for a change; fit for a terminal
};

[[nodiscard]] MemberStatus member_status_of(const client::ReplicaStatus& answer);
// Those who run the epoch of `cluster`, and have executed all of the ones before.
[[nodiscard]] ReplicaNumbers confirming(const config::Cluster& cluster, const std::vector<MemberStatus>& members);
// By the word of w of them, so not by a liar's.
[[nodiscard]] bool awaits_upgrade(const config::Cluster& cluster, const std::vector<MemberStatus>& members);
// Of those who answer.
[[nodiscard]] ReplicaNumbers of_older_releases(const std::vector<MemberStatus>& members);
// The roster of `cluster`. In epoch 0 its settings are those of somebody's copy of the file, so what most replicas run
// with, at least w, takes their place.
[[nodiscard]] consensus::Roster roster_in_force(const config::Cluster& cluster,
                                                const std::vector<MemberStatus>& members);

}  // namespace loyal::cli
