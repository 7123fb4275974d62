// An in-memory cluster for backup tests: a state, its checkpoint certificate with real signatures, and correct or
// Byzantine replicas that respond immediately.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/backup/take.h"
#include "config/cluster.h"
#include "crypto/identity.h"
#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tables/state_digest.h"
#include "tests/unit/kvstore/memory_store.h"

namespace loyal::backup::test {

using consensus::Height;
using consensus::ReplicaIndex;
using consensus::StateFormat;

inline constexpr std::uint64_t interval = 64;

// Four replicas with the keys of seeds 1 to 4.
[[nodiscard]] config::Cluster sample_cluster(consensus::FaultModel model = consensus::FaultModel::byzantine,
                                             StateFormat format = StateFormat::tree);

// The state after the block of `height`, with its certificate. It has the cluster's state format at that height.
class Snapshot {
 public:
    // Each key has a revision of its own, in key order and above `revision`.
    Snapshot(const config::Cluster& cluster, std::uint64_t height, const std::map<std::string, std::string>& data,
             std::uint64_t revision = 0);

    [[nodiscard]] const consensus::CheckpointProof& proof() const { return proof_; }
    // Returns one replica's signature of the state root, as sent for an on-demand snapshot (not a checkpoint).
    [[nodiscard]] kvstore::SnapshotProof word_of(ReplicaIndex replica) const;
    [[nodiscard]] Result<consensus::StateChunk> answer(const consensus::StateRequest& request) const;
    // The state, if it has format 2.
    [[nodiscard]] const std::map<kvstore::LeafName, kvstore::StateRecord>& records() const { return records_; }
    // The state, if it has format 3.
    [[nodiscard]] const std::vector<kvstore::StateRecord>& tree_records() const { return tree_records_; }
    [[nodiscard]] const std::vector<Bytes>& versions() const { return versions_; }

 private:
    friend class SnapshotCheckpoints;
    void add(kvstore::StateRecord record);
    void add_to_tree(const std::string& key, const kvstore::KeyRecord& record);
    void load_tree(const kvstore::StateMeta& meta);
    void prove(const config::Cluster& cluster, const consensus::Header& block);

    consensus::ClusterContext context_;
    kvstore::Salt salt_;
    std::map<kvstore::LeafName, kvstore::StateRecord> records_;
    std::map<kvstore::Bucket, std::vector<kvstore::Leaf>> leaves_;
    kvstore::DigestTree tree_;
    std::vector<kvstore::StateRecord> tree_records_;
    std::vector<Bytes> versions_;
    kvstore::test::MemoryStore store_;
    std::unique_ptr<kvstore::Checkpoints> tree_checkpoints_;  // Null in format 2.
    crypto::Digest root_;
    consensus::CheckpointProof proof_;
};

// A Source that invokes its callbacks synchronously, on the caller's thread.
class MemorySource final : public Source {
 public:
    explicit MemorySource(std::size_t replicas) : current(replicas) {}
    void checkpoint(ReplicaIndex replica, OnCheckpoint done) override;
    void part(ReplicaIndex replica, consensus::StateRequest request, OnPart done) override;
    Result<Height> keep_state() override {
        if (on_keep) {
            on_keep();
        }
        return kept;
    }
    void snapshot(ReplicaIndex replica, Height from, OnCheckpoint done) override;

    std::size_t withheld_proofs = 0;  // The number of further responses that lack their checkpoint's proof.
    Height kept;                      // What keep_state() returns. 0 means that no snapshot can be requested.
    std::function<void()> on_keep;
    std::function<void(ReplicaIndex, kvstore::SnapshotProof&)> spoil_word;
    std::function<std::uint32_t(ReplicaIndex)> looked_at;  // Returns a replica's snapshot progress, in buckets.
    std::vector<std::shared_ptr<const Snapshot>> current;  // Per replica; null if it has no checkpoint.
    std::map<ReplicaIndex, Error> unreachable;
    // Hooks that let a test tamper with a replica's responses.
    std::function<void(ReplicaIndex, const consensus::StateRequest&, consensus::StateChunk&)> spoil;
    std::function<void(ReplicaIndex, consensus::CheckpointProof&)> spoil_proof;
    std::function<void(std::size_t answered)> before_part;
    std::map<ReplicaIndex, std::size_t> asked;
    std::size_t parts = 0;
    std::size_t version_requests = 0;  // The requests for versions, if the state has format 3.
};

[[nodiscard]] std::map<std::string, std::string> sample_data(std::size_t keys, const std::string& flavour = "");

}  // namespace loyal::backup::test
