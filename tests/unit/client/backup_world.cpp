#include "tests/unit/client/backup_world.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "kvstore/tables/sessions.h"
#include "kvstore/transfer/serve_state.h"
#include "kvstore/transfer/tree_parts.h"
#include "kvstore/tree/tree_loader.h"
#include "tests/unit/config/format_2.h"

namespace loyal::backup::test {

namespace {

crypto::Identity identity_of(std::uint8_t number) {
    std::array<std::uint8_t, 32> seed{};
    seed.fill(number);
    return crypto::Identity::from_seed(seed);
}

constexpr std::uint64_t wall_ms = 1'700'000'000'000;

}  // namespace

config::Cluster sample_cluster(consensus::FaultModel model, StateFormat format) {
    config::Cluster cluster;
    cluster.instance = config::test::instance_with(format, "00112233445566778899aabbccddeeff");
    cluster.fault_model = model;
    cluster.checkpoint_interval = interval;
    for (std::uint8_t i = 0; i < 4; ++i) {
        config::ReplicaEntry replica;
        replica.id = i;
        replica.public_key = identity_of(static_cast<std::uint8_t>(i + 1)).public_key();
        replica.advertise = replica.listen = "127.0.0.1";
        replica.peer_port = static_cast<std::uint16_t>(7400 + i);
        replica.client_port = static_cast<std::uint16_t>(7500 + i);
        replica.http_port = static_cast<std::uint16_t>(7600 + i);
        cluster.replicas.push_back(replica);
    }
    cluster.clients.push_back({"default", identity_of(101).public_key(), config::right_read | config::right_write});
    cluster.clients.push_back(
        {"admin", identity_of(102).public_key(), config::right_read | config::right_write | config::right_admin});
    cluster.cluster_id = config::compute_cluster_id(cluster);
    return cluster;
}

std::map<std::string, std::string> sample_data(std::size_t keys, const std::string& flavour) {
    std::map<std::string, std::string> data;
    for (std::size_t i = 0; i < keys; ++i) {
        data["key-" + std::to_string(i)] = flavour + "value " + std::to_string(i * i);
    }
    return data;
}

Snapshot::Snapshot(const config::Cluster& cluster, std::uint64_t height, const std::map<std::string, std::string>& data,
                   std::uint64_t revision)
    : context_(cluster.membership().context), salt_(kvstore::salt_of(cluster.salt_id())) {
    const bool is_tree = cluster.membership().state_formats().at(Height(height)) == StateFormat::tree;
    const auto add_any = [&](kvstore::StateRecord record) {
        is_tree ? tree_records_.push_back(std::move(record)) : add(std::move(record));
    };
    for (const auto& [key, value] : data) {
        kvstore::KeyRecord record;
        record.id.revision = record.created = kvstore::Revision(++revision);
        record.version = 1;
        record.timestamp = consensus::Hlc(wall_ms + revision, 0);
        record.value = bytes_of(value);
        is_tree ? add_to_tree(key, record)
                : add({kvstore::StateTable::keys, bytes_of(key), kvstore::encode_key_record(record.view())});
    }
    add_any(
        {kvstore::StateTable::sessions,
         kvstore::encode_session_key({config::client_id_of(cluster.clients[0].public_key), consensus::SessionId(7)}),
         kvstore::encode_session(kvstore::ExecutedWindow())});
    consensus::Header block;
    block.view = consensus::View(1);
    block.height = Height(height);
    block.feature_version = consensus::feature_version_newest;
    block.hlc = consensus::Hlc(wall_ms + revision, 0);
    kvstore::StateMeta meta;
    meta.height = block.height;
    meta.block = consensus::header_id(cluster.membership().context, block);
    meta.hlc = block.hlc;
    meta.revision = kvstore::Revision(revision);
    meta.compacted = is_tree ? kvstore::Revision(0) : meta.revision;  // Only format 3 gets a history here.
    meta.digests.emplace_back(block.height, crypto::digest_of("exec", {}));
    add_any({kvstore::StateTable::meta, bytes_of(kvstore::meta_key), kvstore::encode_meta(meta)});
    if (is_tree) {
        load_tree(meta);
    } else {
        tree_.update();
        root_ = tree_.root();
    }
    prove(cluster, block);
}

// Every fifth key is written twice in its revision, so that the history holds versions too.
void Snapshot::add_to_tree(const std::string& key, const kvstore::KeyRecord& record) {
    kvstore::HistoryGroup group;
    kvstore::Version version{view_of(key), record.view(), {}, {}};
    kvstore::VersionRef last;
    const auto change = [&](ByteView value) {
        const std::size_t previous_bytes = version.previous ? version.now.value.size() : 0;
        version.now.value = value;
        kvstore::append_version(versions_.emplace_back(), version);
        (void)group.add(record.timestamp, kvstore::history_entry_of(version, previous_bytes, last.digest), 0);
        last = {version.now.id, kvstore::version_digest(versions_.back())};
    };
    if (record.id.revision.value % 5 == 0) {
        change(view_of("an earlier value"));
        version.previous = version.now.id;
        ++version.now.id.part;
        ++version.now.version;
    }
    change(record.value);
    tree_records_.push_back({kvstore::StateTable::keys, bytes_of(key), kvstore::encode_key_entry({last, true})});
    kvstore::HistoryGroup::Record history = group.take();
    tree_records_.push_back({kvstore::StateTable::history, std::move(history.key), std::move(history.content)});
}

void Snapshot::load_tree(const kvstore::StateMeta& meta) {
    std::stable_sort(tree_records_.begin(), tree_records_.end(),
                     [](const auto& a, const auto& b) { return a.table < b.table; });
    kvstore::TreeLoader loader(store_);
    EXPECT_TRUE(loader.begin());
    for (const kvstore::StateRecord& record : tree_records_) {
        EXPECT_TRUE(loader.add_record(record.table, record.key, record.content));
    }
    for (const Bytes& version : versions_) {
        EXPECT_TRUE(loader.add_version(version));
    }
    root_ = loader.finish({meta.height, meta.revision, true}).value();
    tree_checkpoints_ = kvstore::open_tree_checkpoints(store_, {}).value();
}

void Snapshot::add(kvstore::StateRecord record) {
    const kvstore::Leaf leaf{kvstore::leaf_name(salt_, record.table, record.key),
                             kvstore::leaf_digest(record.table, record.key, record.content)};
    const kvstore::Bucket bucket = kvstore::bucket_of(leaf.name);
    auto& leaves = leaves_[bucket];
    leaves.insert(std::upper_bound(leaves.begin(), leaves.end(), leaf), leaf);
    tree_.set_bucket(bucket, kvstore::bucket_digest(leaves));
    records_.emplace(leaf.name, std::move(record));
}

void Snapshot::prove(const config::Cluster& cluster, const consensus::Header& block) {
    const consensus::Membership membership = cluster.membership();
    consensus::Header carrier;
    carrier.view = consensus::View(1);
    carrier.height = block.height.plus(interval);
    carrier.feature_version = block.feature_version;
    carrier.checkpoint = block.height;
    carrier.checkpoint_root = root_;
    proof_.block = block;
    proof_.headers = {carrier};
    if (cluster.fault_model == consensus::FaultModel::crash) {
        return;
    }
    consensus::Certificate commit{consensus::CertKind::commit, consensus::View(1), carrier, {}, {}};
    const consensus::BlockRef ref{carrier.height, consensus::header_id(membership.context, carrier)};
    for (std::uint16_t voter = 0; voter < 3; ++voter) {
        consensus::Vote vote{consensus::View(1), ref, ref, ReplicaIndex(voter), {}};
        const Bytes content = consensus::vote_content(vote);
        vote.signature = identity_of(static_cast<std::uint8_t>(voter + 1))
                             .sign(consensus::signed_bytes(membership.context, consensus::SignDomain::vote, content));
        commit.votes.push_back(vote);
    }
    proof_.commit = std::move(commit);
}

kvstore::SnapshotProof Snapshot::word_of(ReplicaIndex replica) const {
    const kvstore::StateRoot root{proof_.block.height, root_};
    const Bytes content =
        consensus::signed_bytes(context_, consensus::SignDomain::state_root, kvstore::root_content(root, replica));
    return {
        proof_.block, root.root, {{replica, identity_of(static_cast<std::uint8_t>(replica.value + 1)).sign(content)}}};
}

// As a replica reads it, for the code that answers peers and clients.
class SnapshotCheckpoints final : public kvstore::Checkpoints {
 public:
    explicit SnapshotCheckpoints(const test::Snapshot& snapshot) : snapshot_(snapshot) {}

    [[nodiscard]] Result<bool> work(std::size_t) override { return false; }
    [[nodiscard]] std::vector<kvstore::StateRoot> roots() const override { return {snapshot_.proof_.root()}; }
    void release_below(Height) override {}
    [[nodiscard]] consensus::StateFormat format_at(Height) const override {
        return consensus::StateFormat::linked_tables;
    }
    [[nodiscard]] Result<std::vector<crypto::Digest>> subtree(Height at, std::uint32_t index) const override {
        if (at != snapshot_.proof_.root().height) {
            return fail(Errc::not_found, "no such checkpoint");
        }
        return snapshot_.tree_.subtree(index);
    }
    [[nodiscard]] Result<std::vector<kvstore::Leaf>> leaves(Height at, kvstore::Bucket bucket) const override {
        if (at != snapshot_.proof_.root().height) {
            return fail(Errc::not_found, "no such checkpoint");
        }
        const auto found = snapshot_.leaves_.find(bucket);
        return found == snapshot_.leaves_.end() ? std::vector<kvstore::Leaf>() : found->second;
    }
    [[nodiscard]] Result<std::vector<kvstore::StateRecord>> records(Height at,
                                                                    const std::vector<kvstore::LeafName>& names,
                                                                    std::size_t bytes_max) const override {
        if (at != snapshot_.proof_.root().height) {
            return fail(Errc::not_found, "no such checkpoint");
        }
        std::vector<kvstore::StateRecord> result;
        std::size_t bytes = 0;
        for (const kvstore::LeafName& name : names) {
            if (const auto found = snapshot_.records_.find(name); found != snapshot_.records_.end()) {
                bytes += found->second.key.size() + found->second.content.size() + 16;
                if (!result.empty() && bytes > bytes_max) {
                    break;
                }
                result.push_back(found->second);
            }
        }
        return result;
    }
    [[nodiscard]] Result<ScrubStep> scrub(std::size_t) override { return ScrubStep{}; }

 private:
    const test::Snapshot& snapshot_;
};

Result<consensus::StateChunk> Snapshot::answer(const consensus::StateRequest& request) const {
    if (tree_checkpoints_) {
        return kvstore::serve_state_part(*tree_checkpoints_, request).chunk;
    }
    return kvstore::serve_state_part(SnapshotCheckpoints(*this), request).chunk;
}

void MemorySource::checkpoint(ReplicaIndex replica, OnCheckpoint done) {
    if (const auto gone = unreachable.find(replica); gone != unreachable.end()) {
        return done(std::unexpected(gone->second));
    }
    wire::CheckpointAnswer answer;
    answer.executed = Height(2 * interval - 10);
    if (const auto& snapshot = current[replica.value]) {
        answer.proof = snapshot->proof();
        answer.executed = snapshot->proof().headers.back().height;
        if (spoil_proof) {
            spoil_proof(replica, *answer.proof);
        }
        if (withheld_proofs > 0) {
            --withheld_proofs;
            answer.proof.reset();
        }
    }
    done(answer);
}

void MemorySource::snapshot(ReplicaIndex replica, Height from, OnCheckpoint done) {
    if (const auto gone = unreachable.find(replica); gone != unreachable.end()) {
        return done(std::unexpected(gone->second));
    }
    wire::CheckpointAnswer answer;
    answer.looked_at = looked_at ? looked_at(replica) : 0;
    if (const auto& snapshot = current[replica.value]; snapshot && snapshot->proof().block.height >= from) {
        answer.snapshot = snapshot->word_of(replica);
        if (spoil_word) {
            spoil_word(replica, *answer.snapshot);
        }
    }
    done(answer);
}

void MemorySource::part(ReplicaIndex replica, consensus::StateRequest request, OnPart done) {
    if (before_part) {
        before_part(parts);
    }
    ++parts;
    ++asked[replica];
    version_requests += !request.names.empty() && !kvstore::names_node(request.names.front()) ? 1U : 0U;
    if (const auto gone = unreachable.find(replica); gone != unreachable.end()) {
        return done(std::unexpected(gone->second));
    }
    auto chunk = current[replica.value]->answer(request);
    if (chunk && spoil) {
        spoil(replica, request, *chunk);
    }
    done(chunk);
}

}  // namespace loyal::backup::test
