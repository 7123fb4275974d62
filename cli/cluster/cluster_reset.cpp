#include "cli/cluster/cluster_reset.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/signals.h"
#include "cli/cluster/cluster_removal.h"
#include "cli/cluster/replica_control.h"
#include "cli/cluster/ssh_cluster.h"
#include "config/data_directory.h"
#include "config/processes.h"
#include "config/recreate.h"
#include "consensus/membership.h"
#include "kvstore/store/data_lock.h"
#include "net/ports.h"

namespace loyal::cli {
namespace {

namespace fs = std::filesystem;

constexpr const char* wipe_instead = "to delete it anyway, use `loyal cluster down` and `loyal cluster wipe`";

std::unexpected<Failure> refuse_reset(const std::string& cause, const char* remedy) {
    return refuse(Exit::usage, "conflict", fmt::format("the cluster was not reset, because {}; {}", cause, remedy));
}

Answer<void> check_is_local(const config::Cluster& cluster, const config::DirectoryReplica& replica) {
    const config::ReplicaEntry& entry = replica.entry;
    if (!net::is_loopback(entry.advertise)) {
        return refuse_reset(
            fmt::format("replica {} is at {}, which is not a loopback address", entry.id, entry.advertise),
            wipe_instead);
    }
    std::error_code ignored;
    const fs::path keys = cluster.directory / "keys";
    if (replica.key.parent_path() != keys ||
        (replica.standing == config::DirectoryReplica::Standing::member && !fs::exists(replica.key, ignored))) {
        return refuse_reset(fmt::format("the key of replica {} is not in {}", entry.id, keys.string()), wipe_instead);
    }
    return {};
}

// The new replica needs an empty data directory. This must be known before anything is deleted.
Answer<void> check_can_be_emptied(const config::Cluster& cluster, const config::DirectoryReplica& replica) {
    if (config::is_unused_directory(replica.data)) {
        return {};
    }
    if (const auto identity = config::read_birth(replica.data);
        identity && identity->cluster_id != cluster.cluster_id) {
        return refuse_reset(replica.data.string() + " belongs to another cluster", "move it elsewhere");
    }
    std::error_code ignored;
    const auto is_link = [&ignored](const fs::directory_entry& entry) { return entry.is_symlink(ignored); };
    if (!config::check_no_foreign_content(replica.data) ||
        std::ranges::any_of(fs::directory_iterator(replica.data, ignored), is_link)) {
        return refuse_reset(replica.data.string() + " has entries that are unreadable or that loyald did not create",
                            "move them elsewhere");
    }
    if (!config::find_replica(cluster, replica, config::ProcessTie::started)) {
        if (const auto lock = kvstore::DataLock::acquire(replica.data); !lock && lock.error().code == Errc::conflict) {
            return refuse_reset(replica.data.string() + " is in use by a process that `loyal cluster up` did not start",
                                "stop that process first");
        }
    }
    return {};
}

Answer<config::Cluster> delete_and_recreate(const config::Cluster& old) {
    TRY(delete_cluster(old, false));
    Result<config::InitReport> created = config::recreate_cluster(old);
    if (!created) {
        return refuse(Exit::internal, "io",
                      fmt::format("the old cluster was deleted, but no new one was created: {}; create one with `loyal "
                                  "cluster up --experiments`",
                                  created.error().message));
    }
    return std::move(created->cluster);
}

}  // namespace

Answer<config::Cluster> load_resettable_cluster(const fs::path& path) {
    config::Cluster cluster = TRY(load_cluster_of(path));
    // Reject a copy of cluster.toml: it may have been edited, and need not describe the cluster in its directory.
    if (std::error_code ignored; fs::is_regular_file(path, ignored) && path.filename() != "cluster.toml") {
        return refuse_reset(path.string() + " is not the cluster.toml of its directory", "give the cluster directory");
    }
    if (!cluster.experiments || cluster.membership().configuration().policy) {
        return refuse(
            Exit::not_allowed, "experiments_off",
            fmt::format("the cluster was not reset, because it does not allow experiments; {}", wipe_instead));
    }
    if (TRY(ssh_layout_of(cluster))) {
        return cluster;
    }
    for (const config::ReplicaEntry& founder : cluster.founded().replicas) {
        config::DirectoryReplica replica = config::in_directory(cluster, founder);
        replica.standing = config::DirectoryReplica::Standing::gone;  // It may have moved, or erased its key.
        TRY(check_is_local(cluster, replica));
    }
    for (const config::DirectoryReplica& replica : config::replicas_of_directory(cluster)) {
        TRY(check_is_local(cluster, replica));
        TRY(check_can_be_emptied(cluster, replica));
    }
    return cluster;
}

Answer<config::Cluster> replace_cluster(const config::Cluster& old) {
    if (config::find_gateway(old)) {
        print_error("note: stopping the gateway; start it again with `loyal cluster up --gateway`\n");
    }
    if (const auto layout = TRY(ssh_layout_of(old))) {
        TRY(remove_from_hosts(old, *layout));
    } else {
        TRY(bring_down(old, {}, 0));
    }
    // Signals are deferred while the settings exist only in memory.
    const BlockedSignals blocked;
    return delete_and_recreate(old);
}

}  // namespace loyal::cli
