// Lists the replicas whose files a cluster directory may hold: current members, removed members, and the learners that
// `loyal members` created in this directory. A replacement keeps the ID of the replica that it replaces, so two of
// these replicas can have the same ID. Their base file names (ReplicaEntry::stem) are always different.
#pragma once

#include "config/cluster.h"

namespace loyal::config {

struct DirectoryReplica {
    enum class Standing : std::uint8_t {
        member,
        learner,  // A learner that is to become a member in a later epoch.
        // A replica that the latest membership change removed. It may still be needed, because the remaining members
        // can fetch the certificate of that change from it.
        leaver,
        gone,  // A replica that was removed before the latest membership change, or that never became a member.
    };
    ReplicaEntry entry;
    Standing standing = Standing::member;
    std::filesystem::path key, data, pid_file, log;
    // Path of the public file with the replica's keys and address, which it uses to join the cluster. Empty for an
    // initial member, or if the file is not in the cluster directory.
    std::filesystem::path description;
};

// Returns all replicas of the cluster directory: first members, then learners, then removed members (the most recently
// removed first).
[[nodiscard]] std::vector<DirectoryReplica> replicas_of_directory(const Cluster& cluster);
[[nodiscard]] DirectoryReplica in_directory(const Cluster& cluster, const ReplicaEntry& entry);

// Returns the name for a learner that is created on this machine and will get replica ID `number` in the next epoch. An
// example is "replica-2.1", for ID 2 in epoch 1. The name is deterministic, so that a retried membership change finds
// the same learner again.
[[nodiscard]] std::string learner_name(const Cluster& cluster, std::uint16_t number);
[[nodiscard]] std::filesystem::path learner_description(const Cluster& cluster, const std::string& name);

}  // namespace loyal::config
