// Builds and checks the Merkle paths in a state proof of format 2. state_proof.h declares these functions.
#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "kvstore/checkpoint/state_proof.h"

namespace loyal::kvstore {

namespace {

using crypto::Digest;

std::size_t place_on(std::size_t level, Bucket bucket) {
    return (bucket >> (4U * (bucket_level - level))) % tree_fan_out;  // `level` from 1
}

// Fills in the sibling digests on the Merkle path to `bucket`, which come from two parts of the tree.
Result<void> fill_siblings(const Checkpoints& checkpoints, consensus::Height checkpoint, Bucket bucket,
                           RecordProof& record) {
    const std::uint32_t node = bucket / static_cast<std::uint32_t>(subtree_digests);  // of level 2
    for (std::size_t part = 0; part < 2; ++part) {
        const auto digests = TRY(checkpoints.subtree(checkpoint, part == 0 ? 0 : node + 1));
        const std::span<const Digest> all(digests);
        const std::size_t lower = part == 0 ? node : bucket % subtree_digests;
        const std::size_t group = lower / tree_fan_out;
        auto& above = record.siblings[2 * part];
        auto& below = record.siblings[2 * part + 1];
        for (std::size_t i = 0; i < tree_fan_out; ++i) {
            above[i] = i == group ? Digest{} : node_digest(all.subspan(i * tree_fan_out, tree_fan_out));
            below[i] = i == lower % tree_fan_out ? Digest{} : all[group * tree_fan_out + i];
        }
    }
    return {};
}

Result<RecordProof> prove_record(const Checkpoints& checkpoints, consensus::Height checkpoint, const Salt& salt,
                                 StateTable table, ByteView key) {
    RecordProof proof;
    proof.table = table;
    proof.key.assign(key.begin(), key.end());
    const LeafName name = leaf_name(salt, table, key);
    auto leaves = TRY(checkpoints.leaves(checkpoint, bucket_of(name)));
    auto records = TRY(checkpoints.records(checkpoint, {name}, limits::state_record_bytes_max));
    if (!records.empty()) {
        proof.content = std::move(records.front().content);
        leaves.erase(std::ranges::lower_bound(leaves, name, {}, &Leaf::name));
    }
    proof.neighbours = std::move(leaves);
    TRY(fill_siblings(checkpoints, checkpoint, bucket_of(name), proof));
    return proof;
}

}  // namespace

Result<Digest> root_over(const Salt& salt, const RecordProof& proof) {
    const LeafName name = leaf_name(salt, proof.table, proof.key);
    const Bucket bucket = bucket_of(name);
    std::vector<Leaf> leaves = proof.neighbours;
    for (std::size_t i = 0; i < leaves.size(); ++i) {
        if (bucket_of(leaves[i].name) != bucket || (i > 0 && !(leaves[i - 1].name < leaves[i].name))) {
            return fail(Errc::unauthentic, "a leaf in the proof belongs to another bucket or is out of order");
        }
    }
    const auto place = std::ranges::lower_bound(leaves, name, {}, &Leaf::name);
    if (place != leaves.end() && place->name == name) {
        return fail(Errc::unauthentic, proof.content
                                           ? "the proof lists the record's leaf twice"
                                           : "the proof claims that the key is absent, but lists a leaf for it");
    }
    if (proof.content) {
        leaves.insert(place, {name, leaf_digest(proof.table, proof.key, *proof.content)});
    }
    Digest digest = bucket_digest(leaves);
    for (std::size_t level = bucket_level; level > 0; --level) {
        std::array<Digest, tree_fan_out> children = proof.siblings[level - 1];
        Digest& own = children[place_on(level, bucket)];
        if (!own.is_zero()) {
            return fail(Errc::unauthentic, "the proof has a sibling digest in the position of the record's own path");
        }
        own = digest;
        digest = node_digest(children);
    }
    return digest;
}

Result<StateFacts> check_records(const Salt& salt, const StateProof& proof) {
    const StateRoot root = proof.root();
    for (const RecordProof* record : {&proof.record, &proof.meta}) {
        const auto over = TRY(root_over(salt, *record));
        if (over != root.root) {
            return fail(Errc::unauthentic, "a record's Merkle path does not lead to the state root");
        }
    }
    if (proof.meta.table != StateTable::meta || text_of(proof.meta.key) != meta_key || !proof.meta.content) {
        return fail(Errc::unauthentic, "the proof lacks the state's meta record");
    }
    return facts_of_meta(*proof.meta.content, root);
}

Result<StateProof> make_state_proof(const Checkpoints& checkpoints, consensus::Height checkpoint, const Salt& salt,
                                    StateTable table, ByteView key) {
    StateProof proof;
    auto record = TRY(prove_record(checkpoints, checkpoint, salt, table, key));
    auto meta = TRY(prove_record(checkpoints, checkpoint, salt, StateTable::meta, view_of(meta_key)));
    proof.record = std::move(record);
    proof.meta = std::move(meta);
    return proof;
}

}  // namespace loyal::kvstore
