#include "cli/cluster/cluster_removal.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "base/files.h"
#include "cli/cluster/gateway_control.h"
#include "config/cluster_directory.h"
#include "config/data_directory.h"
#include "config/founders.h"
#include "config/processes.h"
#include "crypto/stored_key.h"
#include "kvstore/store/data_lock.h"

namespace loyal::cli {
namespace {

namespace fs = std::filesystem;
using PathList = std::vector<fs::path>;

PathList entries_of_directory(const fs::path& directory) {
    PathList entries;
    std::error_code error;
    for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
        if (!config::is_volume_entry(*at)) {
            entries.push_back(at->path());
        }
    }
    std::ranges::sort(entries);
    return entries;
}

// Returns true for NAME.key, and for the new and old key files that a key change creates next to it.
bool is_key_file_of(const fs::path& file, const fs::path& key) {
    const std::string name = file.filename().string(), stem = key.filename().string();
    const std::string_view bare = config::without_temporary_suffix(name);
    if (!bare.starts_with(stem)) {
        return false;
    }
    const std::string_view suffix = bare.substr(stem.size());
    const bool numbered = (suffix.starts_with(".new-") || suffix.starts_with(".old-")) &&
                          suffix.find_first_not_of("0123456789abcdef", 5) == std::string_view::npos;
    return suffix.empty() || suffix == ".next" || numbered;
}

// Returns true for the key file of a client that was added later, and so is not in the cluster file. Such a file is
// recognized because its name matches the client name stored inside it.
bool is_key_of_added_client(const config::Cluster& cluster, const fs::path& file) {
    const auto key = crypto::read_stored_key(file);
    return key && key->kind == "client" && is_key_file_of(file, cluster.client_key_path(key->name));
}

PathList own_key_files(const config::Cluster& cluster, const std::vector<config::DirectoryReplica>& replicas) {
    PathList files = entries_of_directory(cluster.directory / "keys");
    std::erase_if(files, [&](const fs::path& file) {
        const auto of_replica = [&](const auto& replica) { return is_key_file_of(file, replica.key); };
        const auto of_client = [&](const auto& each) {
            return is_key_file_of(file, cluster.client_key_path(each.name));
        };
        return !std::ranges::any_of(replicas, of_replica) && !std::ranges::any_of(cluster.clients, of_client) &&
               !is_key_of_added_client(cluster, file);
    });
    return files;
}

// Returns the cluster's files outside the replicas' data directories. The files that describe the cluster come last, so
// that an interrupted wipe can be repeated.
PathList own_cluster_files(const config::Cluster& cluster, const std::vector<config::DirectoryReplica>& replicas,
                           bool keep_keys) {
    PathList files = keep_keys ? PathList() : own_key_files(cluster, replicas);
    for (const config::DirectoryReplica& replica : replicas) {
        // No new cluster can use an erased key.
        if (replica.standing != config::DirectoryReplica::Standing::member &&
            replica.key.parent_path() != cluster.directory) {
            files.push_back(replica.key);
        }
        files.insert(files.end(),
                     {replica.pid_file, replica.log, config::learner_description(cluster, replica.entry.stem())});
    }
    for (const char* kind : {"pid", "log", "settings", "url"}) {
        files.push_back(config::gateway_file(cluster, kind));
    }
    files.insert(files.end(),
                 {cluster.directory / "run" / "lock", cluster.directory / "cluster.epochs",
                  cluster.directory / config::restore_parameters_name, cluster.directory / "cluster.toml"});
    return files;
}

// Returns the entries that remain in data/, run/ and keys/.
Result<std::vector<fs::path>> remove_cluster_files(const config::Cluster& cluster, bool keep_keys) {
    const std::vector<config::DirectoryReplica> replicas = config::replicas_of_directory(cluster);
    for (const config::DirectoryReplica& replica : replicas) {
        const auto birth = config::read_birth(replica.data);
        if (!birth || birth->cluster_id == cluster.cluster_id) {
            TRY(config::remove_data_directory(replica.data));
        }
    }
    for (const fs::path& file : own_cluster_files(cluster, replicas, keep_keys)) {
        if (::unlink(file.c_str()) != 0 && errno != ENOENT && errno != ENOTDIR && errno != EISDIR) {
            return fail_errno("cannot remove", file, errno);
        }
    }
    PathList directories{cluster.directory / "data", cluster.directory / "run"}, kept;
    if (!keep_keys) {
        directories.push_back(cluster.directory / "keys");
    }
    for (const fs::path& directory : directories) {
        const PathList left = entries_of_directory(directory);
        kept.insert(kept.end(), left.begin(), left.end());
        (void)::rmdir(directory.c_str());  // if it is empty
    }
    return kept;
}

}  // namespace

Answer<void> delete_cluster(const config::Cluster& cluster, bool keep_keys) {
    const config::ClusterLock lock = TRY(config::ClusterLock::take(cluster).transform_error(failure_of));
    // These locks are held until the files are deleted, so that no replica can start in the meantime.
    std::vector<kvstore::DataLock> data_locks;
    for (const config::DirectoryReplica& replica : config::replicas_of_directory(cluster)) {
        Result<kvstore::DataLock> data = kvstore::DataLock::acquire(replica.data);
        // A replica holds no lock while it starts, or during the downtime of an injected crash.
        if ((!data && data.error().code == Errc::conflict) || config::find_replica(cluster, replica)) {
            return refuse(Exit::usage, "conflict",
                          fmt::format("replica {} is running; stop the cluster first: loyal cluster down {}",
                                      replica.entry.id, cluster.directory.string()));
        }
        if (data) {
            data_locks.push_back(std::move(*data));
        }
    }
    TRY(bring_gateway_down(cluster));
    const auto kept = remove_cluster_files(cluster, keep_keys);
    if (!kept) {
        return refuse(Exit::internal, "io", kept.error().message);
    }
    for (const fs::path& path : *kept) {
        print_error(fmt::format("note: kept {}: it is, or contains, something that this cluster did not create\n",
                                path.string()));
    }
    return {};
}

}  // namespace loyal::cli
