// Verifies a backup file offline: that it is intact, and that enough replicas of the cluster named in it have signed
// exactly this state. The file states its own cluster ID, so the user must still check that it is the expected cluster.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include "base/result.h"
#include "client/backup/encrypted_file.h"
#include "config/cluster.h"
#include "consensus/membership.h"
#include "consensus/messages.h"
#include "kvstore/checkpoint/snapshot_proof.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::backup {

struct BackupFacts {
    // The cluster's configuration at the time of the backup. Its directory path is not meaningful.
    config::Cluster cluster;
    // The proof that a quorum certified the checkpoint in the backup. If the backup was taken from a snapshot instead
    // of a checkpoint, only `proof.block` is set, to the block at which the snapshot was taken.
    consensus::CheckpointProof proof;
    // The replicas' signatures on the state root, if the backup was taken from a snapshot rather than a checkpoint.
    std::optional<kvstore::SnapshotProof> snapshot;
    kvstore::StateMeta meta;  // The height, revision and HLC time of the state.
    std::uint64_t keys = 0;
    std::uint64_t sessions = 0;
    std::uint64_t value_bytes = 0;
    std::uint64_t file_bytes = 0;
    consensus::StateFormat format = consensus::StateFormat::tree;  // Known from the first record on.
    std::vector<crypto::PublicKey> recipients;                     // The keys to which the file is encrypted, if any.
    crypto::Digest checksum;  // A cryptographic hash of the backup, without its encryption or other wrapping.
    [[nodiscard]] kvstore::StateRoot root() const { return snapshot ? snapshot->state() : proof.root(); }
    [[nodiscard]] std::size_t signatures() const {
        return snapshot ? snapshot->words.size() : proof.commit ? proof.commit->votes.size() : 0;
    }
    // Returns the cluster's membership at the time when the replicas signed the backup's state.
    [[nodiscard]] consensus::Membership signers() const {
        const consensus::Membership members = cluster.membership();
        return !snapshot && proof.commit ? members.in(consensus::epoch_of(proof.commit->view)) : members;
    }
    // Returns true if signatures prove that the backup is authentic, which is the case in the Byzantine fault model. In
    // the crash fault model, certificates are unsigned and a snapshot has only one signature, so verification shows
    // only that the file is intact and self-consistent.
    [[nodiscard]] bool proved_by_signatures() const { return cluster.fault_model == consensus::FaultModel::byzantine; }
};

// A callback that receives each record of the backup during verification, along with the cluster configuration and
// proof read from the file.
using OnRecord = std::function<Result<void>(const BackupFacts&, const kvstore::StateRecord&)>;
// A callback that receives each encoded version of a backup of state format 3, after all records.
using OnVersion = std::function<Result<void>(ByteView)>;
// A callback that periodically receives the fraction of the file read so far.
using OnProgress = std::function<void(double fraction)>;

// Reads and verifies the whole backup file. The optional callback `on_record` receives each record as it is read, in
// Merkle tree order, with the content that it has in the backup's state format. The records and versions are not
// verified yet, so the caller must discard them if the function fails with Errc::corrupted or Errc::unauthentic.
// An encrypted backup is decrypted in memory. Without a key for it, the error is Errc::permission.
[[nodiscard]] Result<BackupFacts> verify_backup(const std::filesystem::path& path, const OnRecord& on_record = {},
                                                const OnProgress& on_progress = {}, const OnVersion& on_version = {},
                                                const Decryption& decryption = {});

// Checks that the backup belongs to `cluster`, which may be in an earlier or later epoch than the backup. Fails with
// Errc::unauthentic otherwise. The facts that come with the first record suffice.
[[nodiscard]] Result<void> check_is_of(const BackupFacts& facts, const config::Cluster& cluster);

}  // namespace loyal::backup
