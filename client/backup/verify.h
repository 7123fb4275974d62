// What a backup file proves, found out offline: that it is whole, and that enough replicas of the cluster that it names
// have signed for exactly this state. Which cluster that is, its id says; whether it is the right one, the user knows.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include "base/result.h"
#include "config/cluster.h"
#include "consensus/messages.h"
#include "kvstore/checkpoint/snapshot_proof.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::backup {

struct BackupFacts {
    config::Cluster cluster;                         // as it was then; `directory` means nothing
    consensus::CheckpointProof proof;                // of a snapshot only its block
    std::optional<kvstore::SnapshotProof> snapshot;  // instead of the rest
    kvstore::StateMeta meta;                         // height, revision and HLC time of the state
    std::uint64_t keys = 0;
    std::uint64_t sessions = 0;
    std::uint64_t value_bytes = 0;
    std::uint64_t file_bytes = 0;
    [[nodiscard]] kvstore::StateRoot root() const { return snapshot ? snapshot->state() : proof.root(); }
    [[nodiscard]] std::size_t signatures() const {
        return snapshot ? snapshot->words.size() : proof.commit ? proof.commit->votes.size() : 0;
    }
    // Of the epoch in which they were given.
    [[nodiscard]] consensus::Membership signers() const {
        const consensus::Membership members = cluster.membership();
        return !snapshot && proof.commit ? members.in(consensus::epoch_of(proof.commit->view)) : members;
    }
    // In the crash fault model a certificate has no signatures: then the file is whole and agrees with itself, and that
    // is all. One replica's word for a snapshot is no more there.
    [[nodiscard]] bool proved_by_signatures() const { return cluster.fault_model == consensus::FaultModel::byzantine; }
};

// Sees what is known so far, the cluster and the certificate, and a record.
using OnRecord = std::function<Result<void>(const BackupFacts&, const kvstore::StateRecord&)>;
// Called with `fraction` of the file that was read, now and then.
using OnProgress = std::function<void(double fraction)>;

// Reads the whole file. `on_record` may be empty; it sees records before the file is known to be whole, in ascending
// order of their names. Errc::corrupted or Errc::unauthentic: it is not what it says; nothing of it may be used.
[[nodiscard]] Result<BackupFacts> verify_backup(const std::filesystem::path& path, const OnRecord& on_record = {},
                                                const OnProgress& on_progress = {});

// That it is of this cluster, which may be in an earlier or a later epoch. Errc::unauthentic.
[[nodiscard]] Result<void> check_is_of(const BackupFacts& facts, const config::Cluster& cluster);

}  // namespace loyal::backup
