// Which replicas a cluster's folder may hold, and their files: members, those who left, and the newcomers that `loyal
// members` made here. One number can be that of several of them; a stem (ReplicaEntry::stem) is of one.
#pragma once

#include "config/cluster.h"

namespace loyal::config {

struct FolderReplica {
    enum class Standing : std::uint8_t {
        member,
        newcomer,  // for a later epoch
        leaver,    // left with the last handover, which the members may still need from it
        gone,      // left earlier, or never became a member
    };
    ReplicaEntry entry;
    Standing standing = Standing::member;
    std::filesystem::path key, data, pid_file, log;
    std::filesystem::path description;  // with which it joins; empty: a founder, or there is none here
};

// Members first, then newcomers, then the others, the later before the earlier.
[[nodiscard]] std::vector<FolderReplica> replicas_of_folder(const Cluster& cluster);
[[nodiscard]] FolderReplica in_folder(const Cluster& cluster, const ReplicaEntry& entry);

// "replica-2.1": who is made here to have that number from the next epoch on. So the same change finds it again.
[[nodiscard]] std::string newcomer_name(const Cluster& cluster, std::uint16_t number);
[[nodiscard]] std::filesystem::path newcomer_description(const Cluster& cluster, const std::string& name);

}  // namespace loyal::config
