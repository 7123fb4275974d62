// The part of `loyal restore` that creates a cluster from etcd's data, and reports what it did not carry over.
#pragma once

#include "cli/cluster/init_options.h"
#include "cli/command.h"
#include "cli/terminal/progress.h"

namespace loyal::cli {

struct EtcdArguments {
    std::string lease_owner;
    std::uint64_t above_revision = 0;
    PolicyArguments policy;
};

// Returns the database if `path` is an etcd snapshot, or the database or data directory of an etcd member.
[[nodiscard]] std::optional<std::filesystem::path> etcd_database_at(const std::filesystem::path& path);
// Warns if a restored cluster starts at a revision, as etcd clients see it, that some of those clients would round.
void warn_of_long_revisions(std::uint64_t etcd_revision);
// Returns a callback that prints the reasons for which a snapshot cannot be restored.
[[nodiscard]] std::function<void(ByteView key, const std::string& why)> etcd_obstacle_printer(ProgressLine& progress);

[[nodiscard]] Answer<void> restore_from_etcd(const Globals& globals, const std::filesystem::path& file,
                                             const std::string& directory, const config::InitOptions& init,
                                             const std::vector<config::Description>& members,
                                             const EtcdArguments& arguments, bool may_lose_writes);

}  // namespace loyal::cli
