// The tree of state format 3 against a plain map: the same records, the same root however they were written, and no
// loss or leak when a commit or the garbage collection is interrupted.
#include <gtest/gtest.h>

#include <map>

#include "kvstore/transfer/tree_builder.h"
#include "kvstore/tree/key_tally.h"
#include "kvstore/tree/tree_commit.h"
#include "kvstore/tree/tree_reader.h"
#include "kvstore/tree/tree_scrubber.h"
#include "kvstore/tree/tree_tables.h"
#include "tests/unit/kvstore/state/block_generator.h"
#include "tests/unit/kvstore/tree/tree_support.h"

namespace loyal::kvstore {
namespace {

using consensus::Height;
using test::MemoryStore;
using test::must;
using test::release_tree_roots;
using test::roots_in;

using Records = std::map<Bytes, Bytes, KeyLess>;               // by tree key
using Batch = std::map<Bytes, std::optional<Bytes>, KeyLess>;  // by tree key

Result<void> commit(Store& store, const Batch& batch, TreeCommit commit = {}) {
    std::vector<TreeChange> changes;
    for (const auto& [key, content] : batch) {
        changes.push_back({StateTable(key.front()), ByteView(key).subspan(1), content});
    }
    commit.label.height = roots_in(store).current.height.next();
    commit.changes = changes;
    return commit_tree(store, commit, Durability::lazy);
}

crypto::Digest bulk_loaded_root(const Records& records) {
    MemoryStore store;
    must(commit(store, Batch(records.begin(), records.end())));
    return roots_in(store).current.node.digest;
}

Records scan(Store& store, const NodeRef& root, ByteView from, bool reverse) {
    const auto txn = must(store.begin_read());
    Records found;
    TreeCursor cursor(*txn, root, reverse);
    for (must(cursor.start(from)); !cursor.at_end(); must(cursor.advance())) {
        const Bytes key(cursor.key().begin(), cursor.key().end());
        EXPECT_TRUE(found.empty() || (reverse ? key < found.begin()->first : found.rbegin()->first < key));
        found[key].assign(cursor.content().begin(), cursor.content().end());
    }
    return found;
}

// Generates batches of changes to the tables `keys` and `locks`, with their versions, and applies them to a map.
class TreeModel {
 public:
    explicit TreeModel(std::uint64_t seed) : dice_(seed), shape_(seed % 4) {}

    Bytes key() {
        const std::uint64_t number = dice_.below(600);
        const std::string digits = std::to_string(number);
        const std::array<std::string, 4> shapes{digits, std::string(300, 'p') + digits,
                                                digits + std::string(number * 37 % 4093, 's'),
                                                std::string(number % 3 * 900, '\xff') + digits};
        return tree_key(number % 5 == 0 ? StateTable::locks : StateTable::keys, view_of(shapes.at(shape_)));
    }

    void draw_batch() {
        batch_.clear();
        released_.clear();
        versions_ = {};
        revision_ = revision_.next();
        if (dice_.one_in(4)) {
            const Bytes from = dice_.one_in(3) ? Bytes() : key(), to = dice_.one_in(3) ? Bytes{0xff} : key();
            for (auto at = records.lower_bound(from); at != records.end() && at->first < to; ++at) {
                batch_[at->first] = std::nullopt;
            }
        }
        std::uint32_t part = 0;
        for (std::uint64_t left = dice_.any_of<std::uint64_t>({0, 1, 3, 30, 300}); left > 0; --left) {
            if (const Bytes each = key(); !batch_.contains(each)) {
                batch_[each] = dice_.one_in(5) ? std::nullopt : std::optional(content_for(each, part++));
            }
        }
        for (const auto& [each, content] : batch_) {
            if (const auto old = records.find(each); old != records.end() && each.front() == 1) {
                released_.push_back(must(decode_key_entry(old->second)).version.id);
            }
            content ? void(records[each] = *content) : void(records.erase(each));
        }
    }

    Result<void> commit_to(Store& store, bool is_kept, std::optional<std::size_t> shifted_max = {}) const {
        return commit(store, batch_,
                      {{{}, revision_, is_kept}, {}, versions_.segments(), released_, 40'000, {}, shifted_max});
    }

    Records records;

 private:
    Bytes content_for(ByteView each, std::uint32_t part) {
        const Bytes value(dice_.one_in(30) ? 9'000 : dice_.below(300), static_cast<std::uint8_t>(dice_.next()));
        if (StateTable(each.front()) != StateTable::keys) {
            return value;
        }
        Version version{each.subspan(1), {}, {}, {}};
        version.now.id = {revision_, part};
        version.now.value = value;
        return encode_key_entry({versions_.add(version), !dice_.one_in(4)});
    }

    test::Dice dice_;
    std::size_t shape_;
    Revision revision_;
    Batch batch_;
    VersionBuffer versions_;
    std::vector<ChangeId> released_;
};

void expect_same_reads(Store& store, const Records& records, const Bytes& key) {
    const NodeRef root = roots_in(store).current.node;
    const auto at = records.lower_bound(key);
    EXPECT_TRUE(scan(store, root, key, false) == Records(at, records.end()));
    EXPECT_TRUE(scan(store, root, key, true) == Records(records.begin(), at));
    const auto txn = must(store.begin_read());
    InnerNodeCache cache;
    (void)must(find_in_tree(*txn, root, key, cache));
    const auto found = must(find_in_tree(*txn, root, key, cache));
    ASSERT_EQ(found.has_value(), records.contains(key));
    EXPECT_TRUE(!found || std::ranges::equal(*found, at->second));
    const auto exists = [](const auto& record) { return record.first.front() == 1 && record.second.front() == 1; };
    EXPECT_EQ(must(keys_below(*txn, root, key)),
              static_cast<std::uint64_t>(std::count_if(records.begin(), at, exists)));
}

TEST(MerkleStateTree, random_updates_give_the_same_records_as_std_map_and_the_same_merkle_root_as_a_bulk_load) {
    for (std::uint64_t seed = 0; seed < 24 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        TreeModel model(seed);
        MemoryStore store;
        std::map<Height, Records> kept;
        for (std::uint64_t height = 1; height <= 24; ++height) {
            model.draw_batch();
            must(model.commit_to(store, height % 7 == 0));
            if (height % 7 == 0) {
                kept[Height(height)] = model.records;
                must(release_tree_roots(store, Height(height - 7)));
            }
            ASSERT_EQ(roots_in(store).current.node.digest, bulk_loaded_root(model.records)) << height;
            (void)must(collect_garbage(store, {.step_bytes = 5'000}));
            expect_same_reads(store, model.records, model.key());
            must(store.sync());
        }
        must(release_tree_roots(store, Height(21)));
        while (must(collect_garbage(store))) {
        }
        ASSERT_EQ(roots_in(store).kept.size(), 1U);
        EXPECT_TRUE(scan(store, roots_in(store).kept[0].node, {}, false) == kept.at(Height(21)));
        (void)test::TreeContents::needed_in(store);
        must(release_tree_roots(store, Height(22)));
        EXPECT_TRUE(test::holds_only_what_is_needed(store));
    }
}

TEST(MerkleStateTree, a_crash_after_any_transaction_loses_and_leaks_nothing) {
    std::size_t crashes = 0;
    for (std::uint64_t seed = 0; seed < 4; ++seed) {
        SCOPED_TRACE(seed);
        TreeModel model(seed);
        MemoryStore store;
        for (int round = 0; round < 12; ++round) {
            const Records before = model.records;
            model.draw_batch();
            for (std::size_t transactions = 0;; ++transactions, ++crashes) {
                must(store.sync());
                store.commits_left = transactions;
                if (model.commit_to(store, false)) {
                    break;
                }
                store.crash(transactions % 2);
                ASSERT_TRUE(scan(store, roots_in(store).current.node, {}, false) == before);
            }
            store.commits_left.reset();
            for (bool more = true; more; must(store.sync())) {
                more = must(collect_garbage(store, {.step_bytes = 20'000}));
                (void)test::TreeContents::needed_in(store);
            }
            ASSERT_TRUE(test::holds_only_what_is_needed(store));
            ASSERT_EQ(roots_in(store).current.node.digest, bulk_loaded_root(model.records));
        }
    }
    EXPECT_GT(crashes, 60U);
}

// Returns the number of inner nodes with one child, apart from the last node of each level.
std::size_t single_children(const ReadTxn& txn, const NodeRef& ref, bool is_last = true) {
    const NodeView node = must(read_tree_node(txn, ref));
    std::size_t count = !node.is_leaf() && node.size() == 1 && !is_last ? 1 : 0;
    for (std::size_t i = 0; node.level() > 1 && i < node.size(); ++i) {
        count += single_children(txn, node.child(i), is_last && i + 1 == node.size());
    }
    return count;
}

TEST(MerkleStateTree, deferred_rebalancing_changes_no_read_result_or_checkpoint_root_despite_crashes) {
    std::size_t provisional = 0;
    for (std::uint64_t seed = 0; seed < 12 && !HasFailure(); ++seed) {
        TreeModel model(seed);
        MemoryStore store;
        for (std::uint64_t height = 1; height <= 21; ++height) {
            SCOPED_TRACE("seed " + std::to_string(seed) + ", height " + std::to_string(height));
            const bool is_kept = height % 7 == 0;
            model.draw_batch();
            store.commits_left = height % 3;
            const bool is_done = model.commit_to(store, is_kept, seed % 3).has_value();
            store.commits_left.reset();
            if (!is_done) {
                store.crash(height % 2);
                must(model.commit_to(store, is_kept, seed % 3));
            }
            const TreeRoot root = roots_in(store).current;
            if (root.is_provisional) {
                ++provisional;
                ASSERT_FALSE(is_kept);
                EXPECT_EQ(single_children(*must(store.begin_read()), root.node), 0U);
            } else {
                ASSERT_EQ(root.node.digest, bulk_loaded_root(model.records));
            }
            expect_same_reads(store, model.records, model.key());
            must(store.sync());
        }
        must(release_tree_roots(store, Height(22)));
        EXPECT_TRUE(test::holds_only_what_is_needed(store));
        EXPECT_EQ(store.tables[tree_roots.index].size(), 1U);
    }
    EXPECT_GT(provisional, 30U);
}

TEST(MerkleStateTree, skipping_a_cursor_to_a_key_gives_the_same_position_as_a_fresh_seek) {
    for (std::uint64_t seed = 0; seed < 4; ++seed) {
        TreeModel model(seed);
        MemoryStore store;
        while (model.records.size() < 200) {
            model.draw_batch();
            must(model.commit_to(store, false));
        }
        const auto txn = must(store.begin_read());
        const NodeRef root = roots_in(store).current.node;
        for (int round = 0; round < 200; ++round) {
            const bool reverse = round % 2 == 0;
            const auto visits = round % 4 < 2 ? TreeCursor::Visits::all_records : TreeCursor::Visits::existing_keys;
            TreeCursor skipping(*txn, root, reverse, visits), fresh(*txn, root, reverse, visits);
            must(skipping.start(reverse ? Bytes{0xff} : Bytes()));
            for (int skips = 0; skips < 20 && !skipping.at_end(); ++skips) {
                if (const Bytes from = model.key(); key_less(skipping.key(), from) != reverse) {
                    must(skipping.skip_to(from));
                    must(fresh.start(from));
                    ASSERT_EQ(skipping.at_end(), fresh.at_end());
                    ASSERT_TRUE(fresh.at_end() || text_of(skipping.key()) == text_of(fresh.key()));
                }
            }
        }
    }
}

TEST(MerkleStateTree, records_left_by_an_interrupted_commit_are_deleted_by_the_next_commit_even_if_it_is_smaller) {
    TreeModel model(2);
    while (model.records.size() < 100) {
        model.records.clear();
        model.draw_batch();
    }
    MemoryStore store;
    store.commits_left = 3;
    ASSERT_FALSE(model.commit_to(store, false));
    ASSERT_FALSE(store.tables[tree_versions.index].empty());
    // The erasure must stay even if the commit fails again, as it does on a disk that the first attempt has filled.
    store.commits_left = 2;
    ASSERT_FALSE(model.commit_to(store, false));
    EXPECT_TRUE(store.tables[tree_versions.index].empty() && store.tables[tree_nodes.index].empty());
    store.commits_left = 3;
    ASSERT_FALSE(model.commit_to(store, false));
    must(commit(store, {{tree_key(StateTable::locks, view_of("a")), Bytes{1}}}));
    EXPECT_TRUE(test::holds_only_what_is_needed(store));
}

Bytes numbered_key(std::uint64_t number, std::size_t padding) {
    return tree_key(StateTable::locks, view_of(std::to_string(1'000'000 + number) + std::string(padding, '.')));
}

// Entries of one size would shift through all following nodes if nodes ended only when they are full.
TEST(MerkleStateTree, an_insertion_rewrites_few_nodes_whatever_the_length_of_the_keys) {
    for (const std::size_t padding : {0U, 100U, 900U, 1'500U, 4'000U}) {
        const std::uint64_t keys = padding < 900 ? 6'000 : 600;
        Batch all;
        for (std::uint64_t i = 0; i < keys; ++i) {
            all[numbered_key(2 * i, padding)] = Bytes(45);
        }
        MemoryStore store;
        must(commit(store, all));
        const std::uint64_t loaded = roots_in(store).current.next_node;
        constexpr std::uint64_t insertions = 20;
        for (std::uint64_t i = 0; i < insertions; ++i) {
            must(commit(store, {{numbered_key(i * keys / insertions + 1, padding), Bytes(45)}}));
            must(store.sync());
        }
        const std::uint64_t each = (roots_in(store).current.next_node - loaded) / insertions;
        EXPECT_LT(each, padding < 900 ? 12U : 40U) << "padding " << padding << ", of " << loaded << " nodes";
    }
}

// A tree that holds a range of chosen keys, followed by one ordinary record.
class ChosenRange {
 public:
    ChosenRange(StateTable table, std::size_t count, bool end_nodes) {
        Batch all{{tree_key(StateTable::clients, view_of("last")), Bytes(45)}};
        for (const std::string& key : test::chosen_keys(table, count, end_nodes)) {
            all[keys.emplace_back(tree_key(table, view_of(key)))] = Bytes(45);
        }
        write(all, true);
    }

    // Returns the number of nodes that the commit wrote.
    std::uint64_t write(const Batch& batch, bool is_kept = false) {
        const std::uint64_t before = root().next_node;
        TreeCommit options;
        options.label.is_kept = is_kept;
        options.shifted_max = shifted_nodes_max;
        must(commit(store, batch, options));
        must(store.sync());
        for (const auto& [key, content] : batch) {
            content ? void(records[key] = *content) : void(records.erase(key));
        }
        return root().next_node - before;
    }
    [[nodiscard]] TreeRoot root() { return roots_in(store).current; }
    [[nodiscard]] std::size_t levels() {
        return must(read_tree_node(*must(store.begin_read()), root().node)).level() + 1;
    }

    MemoryStore store;
    std::vector<Bytes> keys;
    Records records;
};

TEST(MerkleStateTree, a_write_among_adversarial_keys_rewrites_few_nodes_until_the_next_checkpoint) {
    for (const auto& [table, end_nodes] : {std::pair(StateTable::locks, false), {StateTable::lease_items, true}}) {
        ChosenRange range(table, 2'500, end_nodes);
        const std::uint64_t nodes = range.root().next_node, nodes_max = shifted_nodes_max + 4 * range.levels();
        ASSERT_GT(nodes, 6 * nodes_max);
        const std::vector<Bytes>& keys = range.keys;
        const std::vector<Batch> batches{
            {{keys[0], std::nullopt}},  {{keys[0], Bytes(45)}},
            {{keys[40], Bytes(3'000)}},  // A record of this size ends its leaf, until it is deleted.
            {{keys[40], std::nullopt}}, {{keys[1], std::nullopt}, {keys[2], std::nullopt}},
        };
        for (const Batch& batch : batches) {
            EXPECT_LE(range.write(batch), nodes_max);
        }
        EXPECT_TRUE(range.root().is_provisional);
        EXPECT_GT(range.write({}, true), nodes / 2) << "the keys must really shift their range";
        EXPECT_EQ(range.root().node.digest, bulk_loaded_root(range.records));
        EXPECT_LE(range.write({}, true), range.levels());
    }
}

// Each of these records is a leaf of its own, so only the inner nodes shift.
TEST(MerkleStateTree, adjacent_insertions_rewrite_few_nodes_and_keep_the_tree_shallow) {
    ChosenRange range(StateTable::locks, 1'200, false);
    const auto large = [&](std::size_t index) { return Batch{{range.keys[index], Bytes(2'000)}}; };
    Batch all;
    for (std::size_t i = 0; i < range.keys.size(); ++i) {
        all.merge(i < 100 ? Batch{{range.keys[i], std::nullopt}} : large(i));
    }
    range.write(all, true);
    const std::size_t levels = range.levels();
    for (std::size_t i = 100; i-- > 0;) {
        ASSERT_LE(range.write(large(i)), shifted_nodes_max + 4 * levels);
    }
    ASSERT_TRUE(range.root().is_provisional);
    EXPECT_EQ(single_children(*must(range.store.begin_read()), range.root().node), 0U);
    EXPECT_LE(range.levels(), levels + 1);
    range.write({}, true);
    EXPECT_EQ(range.root().node.digest, bulk_loaded_root(range.records));
}

TEST(MerkleStateTree, a_missing_or_stale_list_of_merkle_nodes_awaiting_rebalancing_is_reported_as_corruption) {
    ChosenRange range(StateTable::locks, 600, false);
    range.write({{range.keys[0], std::nullopt}});
    MemoryStore::Table& roots = range.store.tables[tree_roots.index];
    const Bytes key = bytes_of("provisional"), outdated = roots.at(key);
    range.write({{range.keys[1], std::nullopt}});
    for (const bool is_lost : {false, true}) {
        is_lost ? void(roots.erase(key)) : void(roots[key] = outdated);
        const auto txn = must(range.store.begin_read());
        TreeScrubber scrubber;
        auto step = scrubber.step(*txn);
        while (step && !step->wrapped) {
            step = scrubber.step(*txn);
        }
        ASSERT_FALSE(step);
        EXPECT_EQ(step.error().code, Errc::corrupted);
    }
    const Result<void> committed = commit(range.store, {});
    ASSERT_FALSE(committed);
    EXPECT_EQ(committed.error().code, Errc::corrupted);
}

TEST(MerkleStateTree, the_merkle_tree_is_rebalanced_once_too_many_nodes_have_deferred_rebalancing) {
    ChosenRange range(StateTable::locks, 600, false);
    range.write({{range.keys[0], std::nullopt}});
    const TreeRoot root = range.root();
    ASSERT_TRUE(root.is_provisional);
    const auto txn = must(range.store.begin_write());
    ProvisionalNodes nodes = must(read_provisional_nodes(*txn, root));
    while (nodes.size() <= provisional_nodes_max) {
        nodes.insert(1'000'000 + nodes.size());
    }
    must(write_provisional_nodes(*txn, nodes));
    must(txn->commit(Durability::lazy));
    range.write({});
    EXPECT_FALSE(range.root().is_provisional);
    EXPECT_EQ(range.root().node.digest, bulk_loaded_root(range.records));
}

// All replicas must compute this root, so it changes only with a new state format.
TEST(MerkleStateTree, the_merkle_root_of_known_records_matches_the_golden_digest) {
    Records records;
    for (std::uint64_t i = 0; i < 5'000; ++i) {
        records[numbered_key(i, i % 50)] = Bytes(i % 70, 7);
    }
    EXPECT_EQ(bulk_loaded_root(records).hex(), "a65cd0c472b993ec2a418083c1150fe83848cca4263651146f538456e6f6207f");
    EXPECT_TRUE(bulk_loaded_root({}).is_zero());
}

TEST(MerkleStateTree, a_mutated_node_is_rejected_or_has_another_digest) {
    test::Dice dice(1);
    for (const std::size_t level : {0U, 1U}) {
        NodeBuilder builder(level);
        for (std::uint64_t i = 0; i < 5; ++i) {
            (void)(level == 0 ? builder.add(numbered_key(i, i), Bytes(i))
                              : builder.add_child(numbered_key(i, i), {i + 1, {}, i}));
        }
        const Bytes stored = builder.take(1).stored;
        for (int i = 0; i < 2'000; ++i) {
            Bytes mutated(stored.begin() + 32, stored.end() - 16);
            mutated[dice.below(mutated.size())] = static_cast<std::uint8_t>(dice.next());
            const bool is_same = std::equal(mutated.begin(), mutated.end(), stored.begin() + 32);
            const auto node = NodeView::parse(mutated);
            const bool differs_in_body =
                !std::equal(mutated.begin(), mutated.end() - (level == 0 ? 0 : 40), stored.begin() + 32);
            ASSERT_TRUE(node || !is_same);
            if (node) {
                EXPECT_EQ(std::ranges::equal(node->compute_digest().bytes, ByteView(stored).first(32)),
                          !differs_in_body);
            }
        }
    }
}

TEST(MerkleStateTree, a_node_that_names_itself_as_its_child_is_corrupt) {
    const NodeRef root{1, {}};
    NodeBuilder builder(1);
    (void)builder.add_child(numbered_key(1, 1), root);
    const Bytes built = builder.take(1).stored;
    const NodeView node = must(NodeView::parse(ByteView(built).subspan(32, built.size() - 32 - 16)));
    MemoryStore store;
    const auto txn = must(store.begin_write());
    must(txn->put(tree_nodes.index, node_key(1), stored_tree_node(root, node.body(), {1})));
    ASSERT_TRUE(read_tree_node(*txn, root));
    ASSERT_FALSE(read_tree_node(*txn, node.child(0)));
    InnerNodeCache cache;
    EXPECT_EQ(find_in_tree(*txn, root, numbered_key(1, 1), cache).error().code, Errc::corrupted);
    EXPECT_EQ(TreeCursor(*txn, root, false).start({}).error().code, Errc::corrupted);
}

// Makes a leaf with valid checksums the current tree. `forge` may change the leaf's body.
void store_leaf(Store& store, const Records& records, const std::function<void(Bytes&)>& forge) {
    NodeBuilder builder(0);
    for (const auto& [key, content] : records) {
        (void)builder.add(key, content);
    }
    NodeBuilder::Built built = builder.take(1);
    Bytes body(built.stored.begin() + 32, built.stored.end() - 16);
    forge(body);
    const auto txn = must(store.begin_write());
    must(write_tree_roots(*txn, {{Height(1), {}, 2, built.ref}, {}}));
    must(txn->put(tree_nodes.index, node_key(1), stored_tree_node(built.ref, body, {})));
    must(txn->commit(Durability::lazy));
}

TEST(MerkleStateTree, a_commit_reports_unordered_keys_as_corruption) {
    MemoryStore store;
    const Records records{{tree_key(StateTable::locks, view_of("b")), {}},
                          {tree_key(StateTable::locks, view_of("c")), {}}};
    store_leaf(store, records, [](Bytes& body) { body.back() = 'a'; });
    const Result<void> committed = commit(store, {});
    ASSERT_FALSE(committed);
    EXPECT_EQ(committed.error().code, Errc::corrupted);
}

TEST(MerkleStateTree, committing_a_height_that_the_store_already_contains_is_reported_as_corruption) {
    MemoryStore store;
    must(commit(store, {}));
    TreeCommit again;
    again.label.height = Height(1);
    const Result<void> committed = commit_tree(store, again, Durability::lazy);
    ASSERT_FALSE(committed);
    EXPECT_EQ(committed.error().code, Errc::corrupted);
}

TEST(MerkleStateTree, a_merkle_node_with_a_key_over_8192_bytes_fails_to_parse) {
    const auto parses = [](std::uint16_t key_bytes) {
        crypto::CanonicalWriter body;
        body.numbers(std::uint8_t{0}, std::uint16_t{1}, std::uint16_t{0}, std::uint32_t{2} + key_bytes, key_bytes);
        return NodeView::parse_body(body.raw(Bytes(key_bytes, 1)).view()).has_value();
    };
    EXPECT_TRUE(parses(8'192));
    EXPECT_FALSE(parses(8'193));
}

TEST(MerkleStateTree, state_transfer_reports_corruption_if_two_keys_reference_the_same_stored_value) {
    Version version{view_of("a"), {}, {}, {}};
    version.now.id = {Revision(1), 0};
    VersionBuffer versions;
    const Bytes entry = encode_key_entry({versions.add(version), true});
    MemoryStore old, fresh;
    must(commit(old,
                {{tree_key(StateTable::keys, view_of("a")), entry}, {tree_key(StateTable::keys, view_of("b")), entry}},
                {{{}, Revision(1)}, {}, versions.segments(), {}}));
    const auto builder = must(TreeBuilder::begin(fresh, &old, {Height(1), roots_in(old).current.node.digest}));
    Result<bool> more = true;
    while (more && *more) {
        more = builder->work();
    }
    ASSERT_FALSE(more);
    EXPECT_EQ(more.error().code, Errc::corrupted);
}

TEST(MerkleTreeKeyCounter, counts_like_a_multiset) {
    test::Dice dice(1);
    std::vector<std::string> names;
    for (int i = 0; i < 100; ++i) {
        names.push_back(std::to_string(100 + i));
    }
    KeyTally tally;
    std::multiset<std::string> expected;
    for (int round = 0; round < 300; ++round) {
        for (std::uint64_t left = dice.any_of<std::uint64_t>({0, 1, 2, 40}); left > 0; --left) {
            const std::string& name = names[dice.below(names.size())];
            tally.add(view_of(name));
            expected.insert(name);
        }
        const std::string& begin = names[dice.below(50)];
        const std::string end = dice.one_in(4) ? "" : names[50 + dice.below(50)];
        const auto last = end.empty() ? expected.end() : expected.lower_bound(end);
        ASSERT_EQ(tally.count(view_of(begin), view_of(end)),
                  static_cast<std::uint64_t>(std::distance(expected.lower_bound(begin), last)));
    }
}

}  // namespace
}  // namespace loyal::kvstore
