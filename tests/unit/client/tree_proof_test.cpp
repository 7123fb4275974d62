// Proofs of state format 3: their pages against a plain map, what they reveal, and how the verifier treats gaps.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>

#include "client/proof/boundary_keys.h"
#include "client/proof/proof_content.h"
#include "client/proof/proven_values.h"
#include "client/proof/verify_proof.h"
#include "kvstore/checkpoint/tree_prover.h"
#include "kvstore/tree/tree_loader.h"
#include "tests/mutations/proof_mutator.h"
#include "tests/mutations/proof_world.h"
#include "tests/unit/kvstore/memory_store.h"

namespace loyal::kvstore {
namespace {

using KeyValues = std::map<std::string, std::optional<std::string>>;  // nullopt is a tombstone

constexpr std::string_view session_key = "a session's key";

// A tree of the given keys, followed by a session and a meta record.
class LoadedTree {
 public:
    explicit LoadedTree(const KeyValues& keys) {
        crypto::initialize();
        TreeLoader loader(store_);
        EXPECT_TRUE(loader.begin());
        Revision revision;
        for (const auto& [key, value] : keys) {
            Version version{view_of(key), {}, std::nullopt, {}};
            version.now.id.revision = revision = revision.next();
            version.now.version = value ? 1 : 0;
            version.now.value = value ? view_of(*value) : ByteView();
            Bytes encoded;
            append_version(encoded, version);
            EXPECT_TRUE(loader.add_version(encoded));
            const KeyEntry entry{{version.now.id, version_digest(encoded)}, value.has_value()};
            EXPECT_TRUE(loader.add_record(StateTable::keys, view_of(key), encode_key_entry(entry)));
        }
        EXPECT_TRUE(loader.add_record(StateTable::sessions, view_of(session_key), view_of("content")));
        EXPECT_TRUE(loader.add_record(StateTable::meta, view_of(meta_key), encode_meta({})));
        root = loader.finish({consensus::Height(4), revision}).value();
        tree.txn = std::move(store_.begin_read().value());
        tree.root = read_tree_roots(*tree.txn).value().current;
    }

 private:
    test::MemoryStore store_;

 public:
    KeptTree tree;
    crypto::Digest root;
};

ClientRecord reader_of(const std::string& prefix) {
    return {"reader", {}, {{bytes_of(prefix), right_read}}};
}
const ClientRecord admin = client_with("admin", {}, rights_all);

bool reveals(const RangeProof& proof, std::string_view text) {
    return text_of(encode_range_proof(proof)).find(text) != std::string_view::npos;
}

// Requests, checks and joins all pages, as a client does.
RangeProof joined_pages(const LoadedTree& loaded, PageRequest request, const ClientRecord& reader) {
    PageJoiner joiner(request.reverse);
    for (bool is_last = false; !is_last;) {
        const Bytes sent = encode_range_proof(prove_page(loaded.tree, request, reader).value());
        EXPECT_LT(sent.size() + (512U << 10U), limits::frame_bytes_max);
        RangeProof page = decode_range_proof(sent).value();
        const auto checked = check_page(page, request, loaded.root);
        EXPECT_TRUE(checked) << checked.error().message;
        is_last = page.begin == request.begin && page.end == request.end;
        if (request.reverse) {
            request.end = page.begin;
        } else {
            request.begin = *page.end;
        }
        joiner.add(std::move(page));
    }
    return joiner.take();
}

KeyValues proven_keys(const LoadedTree& loaded, const RangeProof& proof) {
    KeyValues keys;
    const CheckedRange checked = check_range_proof(proof, loaded.root).value();
    for (const Version& version : checked.versions) {
        keys[std::string(text_of(version.key))] =
            version.now.deleted() ? std::nullopt : std::optional(std::string(text_of(version.now.value)));
    }
    for (const KeyGap& gap : checked.gaps) {
        EXPECT_TRUE(is_empty_gap(loaded.tree, gap).value());
    }
    return keys;
}

TEST(MerkleTreeProof, a_snapshot_needs_the_signatures_of_exactly_f_plus_1_different_replicas) {
    crypto::initialize();
    const mutations::ProofWorld world;
    const auto is_of_snapshot = [](const Bytes& file) {
        const proof::Proof decoded = proof::decode_proof(file).value();
        const auto* state = std::get_if<StateProof>(&decoded.content());
        return state != nullptr && !state->cosigned.empty();
    };
    const auto file = std::find_if(world.proofs().begin(), world.proofs().end(), is_of_snapshot);
    ASSERT_NE(file, world.proofs().end());
    const auto verifies = [&](const auto& change) {
        proof::Proof changed = proof::decode_proof(*file).value();
        change(std::get<StateProof>(changed.content()));
        return world.verifier().check(changed).has_value();
    };
    EXPECT_TRUE(verifies([](StateProof&) {}));
    EXPECT_FALSE(verifies([](StateProof& state) { state.cosigned.clear(); }));
    EXPECT_FALSE(verifies([](StateProof& state) { state.cosigned[0] = *state.vouched; }));
    EXPECT_FALSE(verifies([](StateProof& state) { std::swap(state.cosigned[0], *state.vouched); }));
    EXPECT_FALSE(verifies([](StateProof& state) { state.cosigned[0].signature.bytes[0] ^= 1U; }));
    EXPECT_FALSE(verifies([](StateProof& state) { state.cosigned[0].replica = consensus::ReplicaIndex(9); }));
}

TEST(MerkleTreeProof, the_proofs_of_all_pages_of_a_range_merge_into_the_proof_of_the_whole_range) {
    for (std::uint64_t seed = 0; seed < 12; ++seed) {
        SCOPED_TRACE(seed);
        std::mt19937_64 random(seed);
        // A small alphabet with the zero byte produces keys that directly follow each other.
        const auto any_text = [&](std::size_t size) {
            std::string text;
            std::generate_n(std::back_inserter(text), size, [&] { return "\0ab\xff"[random() % 4]; });
            return text;
        };
        KeyValues keys;
        for (std::uint64_t i = 0; i < seed * 15; ++i) {
            const std::string key = any_text(1 + random() % 4) + std::string(random() % 2 * 600, 'x');
            keys[key] = random() % 4 == 0 ? std::nullopt : std::optional(any_text(random() % 9));
        }
        const LoadedTree loaded(keys);
        for (int round = 0; round < 25; ++round) {
            const std::string prefix = any_text(random() % 3), begin = prefix + any_text(random() % 3);
            const Bytes end = random() % 2 == 0 ? end_of_prefix(view_of(prefix)) : bytes_of(prefix + any_text(3));
            if (!end.empty() && text_of(end) <= begin) {
                continue;
            }
            const ClientRecord reader = random() % 3 == 0 ? admin : reader_of(prefix);
            const RangeProof whole = prove_page(loaded.tree, {bytes_of(begin), end}, reader).value();
            const KeyValues expected(keys.lower_bound(begin),
                                     end.empty() ? keys.end() : keys.lower_bound(std::string(text_of(end))));
            ASSERT_EQ(proven_keys(loaded, whole), expected);
            RangeProof closed = whole;
            proof::detail::remove_boundary_keys(closed);
            ASSERT_FALSE(closed.before || closed.after);
            ASSERT_EQ(proven_keys(loaded, closed), expected);
            for (const bool reverse : {false, true}) {
                const auto limit = static_cast<std::uint32_t>(1 + random() % 9);
                ASSERT_TRUE(joined_pages(loaded, {bytes_of(begin), end, limit, reverse}, reader) == whole);
            }
        }
    }
}

TEST(MerkleTreeProof, the_proof_of_an_existing_key_reveals_no_other_key_or_value) {
    const LoadedTree loaded({{"before", "secret"}, {"key", "value"}, {"later", "secret"}});
    const RangeProof proof = prove_page(loaded.tree, {bytes_of("key")}, admin).value();
    EXPECT_EQ(proven_keys(loaded, proof), (KeyValues{{"key", "value"}}));
    EXPECT_TRUE(check_range_proof(proof, loaded.root)->gaps.empty());
    for (const char* text : {"before", "later", "secret", "session"}) {
        EXPECT_FALSE(reveals(proof, text)) << text;
    }
}

TEST(MerkleTreeProof, a_range_proof_hides_neighboring_values_and_keys_that_the_client_may_not_read) {
    const LoadedTree loaded({{"alice/1", "secret"}, {"bob/1", "value"}, {"carol/1", "secret"}});
    const PageRequest of_bob{bytes_of("bob/"), bytes_of("bob0")};
    const RangeProof open = prove_page(loaded.tree, of_bob, reader_of("")).value();
    EXPECT_TRUE(reveals(open, "alice/1") && reveals(open, "carol/1"));
    EXPECT_FALSE(reveals(open, "secret"));
    EXPECT_TRUE(check_range_proof(open, loaded.root)->gaps.empty());

    const RangeProof closed = prove_page(loaded.tree, of_bob, reader_of("bob/")).value();
    EXPECT_FALSE(reveals(closed, "alice") || reveals(closed, "carol"));
    EXPECT_EQ(
        check_range_proof(closed, loaded.root)->gaps,
        (std::vector<KeyGap>{{bytes_of("bob/"), bytes_of("bob/1")}, {bound_after(view_of("bob/1")), *of_bob.end}}));
    EXPECT_FALSE(is_empty_gap(loaded.tree, {of_bob.begin, *of_bob.end}).value());

    EXPECT_FALSE(reveals(prove_page(loaded.tree, {bytes_of("zed")}, reader_of("")).value(), session_key));
    EXPECT_TRUE(reveals(prove_page(loaded.tree, {bytes_of("zed")}, admin).value(), session_key));
}

TEST(MerkleTreeProof, proofs_for_keys_and_values_of_the_maximum_size_fit_in_network_frames) {
    KeyValues keys;
    for (int i = 0; i < 700; ++i) {
        std::string key = std::to_string(1000 + i);
        key.resize(limits::tree_key_bytes_max, '\xff');
        keys[key] = std::string(i % 300 > 1 ? 1 : i % 2 == 0 ? 1'000'000 : limits::value_bytes_max, 'v');
    }
    const LoadedTree loaded(keys);
    const RangeProof proof = joined_pages(loaded, {{}, Bytes()}, admin);
    EXPECT_GT(proof.path.size(), 5U);
    EXPECT_TRUE(proven_keys(loaded, proof) == keys);
    EXPECT_TRUE(joined_pages(loaded, {{}, Bytes(), 0, true}, admin) == proof);
}

TEST(MerkleTreeProof, tombstones_count_towards_the_size_of_a_page) {
    KeyValues keys;
    for (std::size_t i = 0; i <= PageFill::versions_max; ++i) {
        keys[std::to_string(i)] = std::nullopt;
    }
    const LoadedTree loaded(keys);
    EXPECT_EQ(prove_page(loaded.tree, {{}, Bytes(), 1}, admin)->versions.size(), PageFill::versions_max);
}

TEST(MerkleTreeProof, a_valid_range_proof_is_rejected_if_its_bounds_limit_or_direction_differ_from_the_request) {
    const LoadedTree loaded({{"a", "1"}, {"b", "2"}, {"c", "3"}, {"d", "4"}});
    const PageRequest request{bytes_of("a"), bytes_of("z"), 2};
    const auto accepts = [&](const PageRequest& served) {
        return check_page(prove_page(loaded.tree, served, admin).value(), request, loaded.root).has_value();
    };
    EXPECT_TRUE(accepts(request));
    EXPECT_FALSE(accepts({request.begin, request.end, 1}));
    EXPECT_FALSE(accepts({request.begin, request.end, 3}));
    EXPECT_FALSE(accepts({request.begin, request.end, 2, true}));
    EXPECT_FALSE(accepts({bytes_of("b"), request.end, 2}));
    EXPECT_FALSE(accepts({request.begin}));
    EXPECT_EQ(prove_page(loaded.tree, {bytes_of("b"), bytes_of("a")}, admin).error().code, Errc::invalid_argument);
}

// ---- Whole proof files

const mutations::ProofWorld& tree_world() {
    static const mutations::ProofWorld world(consensus::FaultModel::byzantine, StateFormat::tree);
    return world;
}

proof::Proof proof_with_two_gaps() {
    for (const Bytes& file : tree_world().proofs()) {
        if (auto read = proof::decode_proof(file); std::get<StateProof>(read->content()).tree->gaps.size() == 2) {
            return *read;
        }
    }
    ADD_FAILURE() << "the world has no proof with two gaps";
    return {{}, {}};
}

TEST(MerkleTreeProofFile, each_range_claimed_empty_needs_exactly_f_plus_1_signatures_of_its_own) {
    proof::Proof file = proof_with_two_gaps();
    EXPECT_EQ(std::get<proof::ProvenRecord>(tree_world().verifier().check(file).value().what).gap_signers.size(), 2U);
    auto& gaps = std::get<StateProof>(file.content()).tree->gaps;
    const auto lower = gaps[0], upper = gaps[1];
    using Gaps = std::vector<std::vector<GapSignature>>;
    for (const Gaps& other : {Gaps{}, Gaps{lower}, Gaps{upper, lower}, Gaps{lower, lower}, Gaps{lower, {upper[0]}},
                              Gaps{lower, {upper[0], upper[0]}}, Gaps{lower, {upper[1], upper[0]}}}) {
        gaps = other;
        EXPECT_FALSE(tree_world().verifier().check(file));
    }
}

TEST(MerkleTreeProofFile, a_proof_for_one_state_format_is_rejected_if_it_is_relabeled_as_another_state_format) {
    const mutations::ProofWorld linked_world(consensus::FaultModel::byzantine, StateFormat::linked_tables);
    const proof::Proof linked = proof::decode_proof(linked_world.proofs().back()).value();
    const proof::Proof tree = proof_with_two_gaps();
    for (const auto& [records, root] : {std::pair(linked, tree), std::pair(tree, linked)}) {
        proof::Proof mixed = records;
        EXPECT_TRUE(tree_world().verifier().check(mixed));
        Bytes file = proof::encode_proof(mixed);
        file[8] = proof::encode_proof(root)[8];  // the file's version
        EXPECT_FALSE(proof::decode_proof(mutations::with_fresh_checksum(file)));
        std::get<StateProof>(mixed.content()).certified = std::get<StateProof>(root.content()).certified;
        EXPECT_FALSE(tree_world().verifier().check(mixed));
    }
}

TEST(MerkleTreeProofFile, a_key_value_from_a_proof_compares_equal_to_one_from_a_plain_read_unless_a_field_differs) {
    const proof::Proven proven = tree_world().verifier().check(proof_with_two_gaps()).value();
    Item item = std::get<proof::ProvenRecord>(proven.what).range->items.at(0);
    ASSERT_NE(item.author, "");
    item.seal.organization = "org-a";
    const Item plain{item.key, item.value, item.revision, item.created, item.version, item.timestamp, item.lease};
    EXPECT_TRUE(item == plain && plain == item);
    std::vector others(9, item);
    others[0].key.push_back(0);
    others[1].value.push_back(0);
    others[2].revision = item.revision.next();
    others[3].created = item.created.next();
    ++others[4].version;
    others[5].timestamp = {};
    ++others[6].lease.value;
    others[7].author += "x";
    others[8].seal.organization = "org-b";
    EXPECT_EQ(std::ranges::count(others, item), 0);
}

TEST(ProvenValues, include_only_the_puts_that_a_transaction_and_those_nested_in_it_ran) {
    const kvstore::Put skipped{bytes_of("c"), bytes_of("3")};
    const kvstore::Txn nested{{}, {skipped}, {kvstore::Put{bytes_of("b"), bytes_of("2")}}};
    proof::ProvenOperation receipt{};
    receipt.operation = kvstore::Txn{{}, {kvstore::Put{bytes_of("a"), bytes_of("1")}, nested}, {skipped}};
    kvstore::TxnResult result;
    result.succeeded = true;
    result.parts = {kvstore::PutDone{}, kvstore::PutDone{}};
    result.path.emplace().inner = {false};
    receipt.outcome.status = kvstore::Status::ok;
    receipt.outcome.result = kvstore::encode_txn_result(result);
    proof::Proven proven{};
    proven.what = std::move(receipt);
    std::string seen;
    const auto visit = [&seen](ByteView key, Bytes& value) -> Result<void> {
        seen += string_of(key) + string_of(value);
        return {};
    };
    EXPECT_TRUE(proof::for_each_value(proven, visit));
    EXPECT_EQ(seen, "a1b2");
}

TEST(MerkleTreeProofFile, an_undecryptable_value_in_a_range_proof_gives_an_error_or_a_placeholder_as_configured) {
    proof::Proven proven = tree_world().verifier().check(proof_with_two_gaps()).value();
    Bytes& value = std::get<proof::ProvenRecord>(proven.what).range->items.at(0).value;
    value.assign(crypto::encrypted_value_marker.begin(), crypto::encrypted_value_marker.end());
    EXPECT_FALSE(proof::decrypt_values(crypto::Keyring(), proven, client::Undecryptable::fail));
    EXPECT_FALSE(proof::decrypt_values(crypto::Keyring(), proven, client::Undecryptable::automatic));
    EXPECT_FALSE(proof::decrypt_values(crypto::Keyring(), proven));
    EXPECT_TRUE(proof::decrypt_values(crypto::Keyring(), proven, client::Undecryptable::placeholder));
    EXPECT_TRUE(crypto::is_undecryptable_placeholder(value));
}

TEST(MerkleTreeProofFile, the_oracle_of_the_proof_mutation_tests_detects_a_key_missing_from_a_proven_range) {
    const proof::Proof file = proof_with_two_gaps();
    proof::Proven proven = tree_world().verifier().check(file).value();
    EXPECT_EQ(tree_world().objection(proof::encode_proof(file), file, proven), "");
    std::get<proof::ProvenRecord>(proven.what).range->items.pop_back();
    EXPECT_NE(tree_world().objection(proof::encode_proof(file), file, proven), "");
}

}  // namespace
}  // namespace loyal::kvstore
