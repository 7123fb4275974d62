// Restores a cluster from the data directories of stopped replicas after permanent quorum loss
// (docs/operate/backup.md). The result is like a cluster restored from a backup (restore.h), except that it keeps the
// clients.
//
// The restore does not trust the state in a directory. It reads a checkpoint from the directory and verifies it against
// the state root that a quorum certified. It then re-executes the later blocks, which survivors.h selects.
//
// The process must be single-threaded (see stopped_replica.h). The restore needs disk space for the new cluster plus
// one more copy of the state, or two if it converts the state to format 3.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "config/cluster.h"
#include "config/description.h"
#include "config/init.h"
#include "kvstore/operation/rights.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::backup {

class Reproduction;

struct DataRestoreOptions {
    config::Cluster cluster;  // The old cluster's configuration. It may predate later membership changes.
    std::vector<std::filesystem::path> directories;
    std::filesystem::path directory;  // The directory of the new cluster.
    config::InitOptions init;
    // The public keys and addresses of the new replicas. If the list is empty, the restore generates their keys.
    std::vector<config::Description> members;
    // Callback that may adjust the new cluster's options. The caller uses it to take default values from the old
    // cluster's final configuration.
    std::function<void(const config::Cluster& from, config::InitOptions& init)> settle;
    bool new_clients = false;
    bool ungoverned = false;       // If false, the restore fails rather than replace the clients of a governed cluster.
    bool drops_approvers = false;  // See keep_clients().
    bool may_lose_writes = false;
    // If true, the restore accepts the state in the data directories without verification when necessary. Normally it
    // requires that a certificate proves the state, or that enough directories agree on it.
    bool trust_directories = false;
    // Called with a warning when a directory is corrupt or cannot be relied on.
    std::function<void(const std::string&)> on_note;
    std::function<void(const std::string& step)> on_step;
};

struct DirectoryReport {
    std::filesystem::path path;
    std::optional<std::uint16_t> replica;
    consensus::Height committed, locked, voted;
    // The reason why this data directory may be missing votes that its replica cast. Empty if all votes are present
    // (survivors.h).
    std::string doubt;
    std::vector<std::string> damage;
    bool voted_for_last = false;    // True if its last vote is for the last restored block, or for a descendant.
    bool is_vote_restored = false;  // True if its last vote is for a restored block, or is too old to tell.
};

// A restore starts from a stored state and re-executes later blocks on top of it. This enum gives the reason why that
// starting state is trusted.
enum class StateBasis : std::uint8_t {
    genesis,     // The restore started from the old cluster's initial state.
    checkpoint,  // The starting state matches a checkpoint root that a quorum certified.
    // No certificate proves the starting state. It is trusted because re-executing the later blocks on the states of
    // f+1 data directories gave the same final state. In a reproduction, only the member's own directory counts.
    directories,
    word,  // The starting state is unverified. It was accepted only because the user passed --trust-folders.
};

struct DataRestoreReport {
    config::Cluster from;  // The old cluster's configuration after its last membership change.
    std::vector<DirectoryReport> directories;
    std::size_t sound = 0, needed = 0;
    std::vector<std::string> losses;  // Reasons why acknowledged writes may be missing. Empty if none can be missing.
    StateBasis basis = StateBasis::genesis;
    consensus::Height basis_height;
    // The height of the last restored block that has a quorum certificate. Any later blocks were restored only because
    // the surviving replicas had voted for them.
    consensus::Height certified;
    kvstore::StateMeta meta;  // Metadata of the old cluster's final state.
    std::uint64_t keys = 0;
    std::size_t clients_kept = 0;
    // Names of the clients whose key files were copied from the old cluster's directory.
    std::vector<std::string> keys_copied;
    config::InitReport made;
    std::uint64_t skipped = 0;                      // How far the counters skipped ahead.
    kvstore::ClientDirectory::Clients old_clients;  // Empty unless the clients are kept.
};

// Creates a new cluster from the given data directories, and leaves nothing behind on failure. Fails with
// Errc::unavailable if acknowledged writes may be lost and `may_lose_writes` is false, with Errc::corrupted if no state
// can be rebuilt, and with the errors of Survivors and init_cluster.
[[nodiscard]] Result<DataRestoreReport> restore_from_data(const DataRestoreOptions& options);

// Repeats a restore to check it (reproduction.h). `options` must name the `cluster`, the `directories` and a
// `directory` for temporary files. `own` is the one of the `directories` that the member's own replica left, or is
// empty. Possible losses do not make it fail, but are in the report.
[[nodiscard]] Result<DataRestoreReport> reproduce_restore(DataRestoreOptions options, const std::filesystem::path& own,
                                                          const Reproduction& reproduction);

}  // namespace loyal::backup
