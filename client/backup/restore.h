// Restores a backup into a new cluster, which has its own ID and replica keys. The restore treats the data as follows:
// - Stored keys keep their values, revisions, timestamps and history, and the store keeps its clock (HLC).
// - Leases and locks are restored. Those held by the old cluster's clients expire after their TTL.
// - Sessions are not restored, since no request signed for the old cluster is valid in the new one.
// - Clients and their permissions are restored only on request.
// - The membership history is not restored: the new cluster starts in epoch 0.
//
// Revisions, fencing tokens and lease IDs skip ahead in a restore, as with etcd's --bump-revision. The reason is that
// the old cluster kept running after the backup, and applications may remember values that it issued. The counters
// therefore restart above any value that the old cluster can have reached (kvstore::RestoredFrom).
//
// The size of the skip is stored in the initial state, whose root hash is part of the new cluster ID
// (config::Cluster::genesis_state). All replicas therefore skip by the same amount, and replicas from different
// restores never accept each other as peers.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>

#include "base/result.h"
#include "client/backup/verify.h"
#include "config/cluster.h"
#include "config/description.h"
#include "config/init.h"
#include "kvstore/operation/rights.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::backup {

class Reproduction;

struct RestoreOptions {
    std::filesystem::path file;
    std::filesystem::path directory;  // The directory of the new cluster.
    // Options for initializing the new cluster. restore_backup() fills in the fields that describe the initial state.
    config::InitOptions init;
    // The public keys and addresses of the new replicas. If the list is empty, the restore generates their keys.
    std::vector<config::Description> members;
    // Callback that may adjust the new cluster's options after the backup has been verified. The caller uses it to take
    // default values from the backup.
    std::function<void(const BackupFacts& from, config::InitOptions& init)> settle;
    // Callback for overall progress. It covers both passes over the file: verifying and restoring.
    OnProgress on_progress;
    std::uint64_t now_ms = 0;  // The current time in ms since 1970. 0 means the system clock.
    // If true, the old clients keep their keys and permissions (kept_clients.h). Otherwise new clients are created.
    bool keep_clients = false;
    bool ungoverned = false;       // If false, the restore fails rather than replace the clients of a governed cluster.
    bool drops_approvers = false;  // See keep_clients().
    Decryption decryption = {};
    // Callback that may refuse a backup of another cluster (check_is_of). It gets the cluster and the verified proof,
    // before the state is read.
    std::function<Result<void>(const BackupFacts&)> check_origin = {};
};
struct RestoreReport {
    BackupFacts from;
    config::InitReport made;
    std::size_t clients_kept = 0;
    std::uint64_t skipped = 0;  // How far the counters skipped ahead. check_restored() needs it.
    kvstore::ClientDirectory::Clients old_clients = {};  // Empty unless the clients are kept.
};

// Creates a new cluster from a backup. Verifies the whole file before writing anything, and leaves nothing behind on
// failure. Returns the errors of verify_backup and init_cluster. A backup of state format 2 is converted to format 3.
[[nodiscard]] Result<RestoreReport> restore_backup(const RestoreOptions& options);

// Repeats a restore to check it (reproduction.h). `options` must have the `file`, `check_origin` and a
// `directory` for temporary files.
[[nodiscard]] Result<RestoreReport> reproduce_restore(RestoreOptions options, const Reproduction& reproduction);

struct RestoreCheck {
    // The clients in the new cluster.toml that the backup does not have with the same name, key and permissions.
    std::vector<config::ClientEntry> new_clients;
};
// Checks a restore that has no recorded parameters. Releases up to 0.4.0 did not record them.
//
// Checks that `restored` starts with the state that restore_backup() makes of the backup `file` when it skips `skipped`
// numbers, and that it has no policy but the backup's. `from` is the result of verify_backup() for that file. Fails
// with Errc::unauthentic otherwise. Only a conversion from state format 2 writes files, temporarily, in
// `restored.directory`.
[[nodiscard]] Result<RestoreCheck> check_restored(const std::filesystem::path& file, const Decryption& decryption,
                                                  const BackupFacts& from, const config::Cluster& restored,
                                                  std::uint64_t skipped);

// Returns the milliseconds from `time` to `now_ms`, or 0 if `time` is later. A `now_ms` of 0 means the system clock.
[[nodiscard]] std::uint64_t age_ms_of(consensus::Hlc time, std::uint64_t now_ms = 0);
// Returns how far revisions, fencing tokens and lease IDs must skip ahead when restoring a backup that is `age_ms` old.
// Skips a million per second of the backup's age, so that a second restore of the same backup starts beyond what the
// first restored cluster has issued. The constant covers what the old cluster issues in the next eleven days at that
// rate, or in six years at 5,000 per second. The sum stays below 2^53, JSON's exact range, for two centuries.
[[nodiscard]] constexpr std::uint64_t numbers_to_skip(std::uint64_t age_ms) {
    constexpr std::uint64_t ahead = 1'000'000'000'000;
    constexpr std::uint64_t per_ms = 1'000;
    return ahead + age_ms * per_ms;
}
// Converts a record from a backup of either format into the record to store in the new cluster. Revision, fencing token
// and lease ID counters are increased by `skipped`. Returns nullopt for records that a restore drops, such as sessions.
// Guest marks are kept only with the clients: a cluster with new clients is not governed, and would not update them.
[[nodiscard]] Result<std::optional<kvstore::StateRecord>> restored_record(const kvstore::StateRecord& record,
                                                                          std::uint64_t skipped,
                                                                          bool keeps_clients = true);

}  // namespace loyal::backup
