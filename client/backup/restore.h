// Restoring: a new cluster that is born with the user data of a backup. It has an id, keys and clients of its own; the
// keys keep their values, revisions, timestamps and history, and the store its HLC time. Leases and locks come along;
// what belonged to the old cluster's clients ends with its time to live. Sessions and changed rights do not: no
// envelope of the old cluster is valid in the new one. Nor does the record of its members: the new one is in epoch 0.
//
// The old cluster went on after the backup, and people remember what it gave out: so revisions, fencing tokens and
// lease numbers go on beyond all of that (kvstore::RestoredFrom; etcd's --bump-revision). By how much is decided once,
// here. It is part of the state at height 0, and the root of that is part of the new cluster's id
// (config::Cluster::genesis_state): all replicas skip the same, and those with another beginning never take each other
// for one of their own.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>

#include "base/result.h"
#include "client/backup/verify.h"
#include "config/cluster.h"
#include "config/description.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::backup {

struct RestoreOptions {
    std::filesystem::path file;
    std::filesystem::path directory;           // of the new cluster
    config::InitOptions init;                  // its genesis fields are filled in here
    std::vector<config::Description> members;  // instead of replicas whose keys are made here
    // What the options leave open may be taken from the backup; called when that was verified.
    std::function<void(const BackupFacts& from, config::InitOptions& init)> settle;
    OnProgress on_progress;    // over both readings of the file
    std::uint64_t now_ms = 0;  // since 1970; 0: what the system's clock says
};
struct RestoreReport {
    BackupFacts from;
    config::InitReport made;
};

// Verifies the whole file before anything is written; leaves nothing behind when it fails. Errors: those of
// verify_backup and init_cluster.
[[nodiscard]] Result<RestoreReport> restore_backup(const RestoreOptions& options);

// `now_ms` as in the options. 0 when that is earlier.
[[nodiscard]] std::uint64_t age_ms_of(consensus::Hlc time, std::uint64_t now_ms = 0);
// More numbers of any kind than a cluster can have given out in `age_ms`, and for a good while after.
[[nodiscard]] std::uint64_t numbers_to_skip(std::uint64_t age_ms);
// What a record of a backup becomes in the new cluster's state, which skips so many numbers; nothing: it does not come
// along.
[[nodiscard]] Result<std::optional<kvstore::StateRecord>> restored_record(const kvstore::StateRecord& record,
                                                                          std::uint64_t skipped);

}  // namespace loyal::backup
