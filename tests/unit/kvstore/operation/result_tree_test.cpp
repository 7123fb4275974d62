#include "kvstore/operation/result_tree.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "base/limits.h"
#include "kvstore/operation/receipt.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using crypto::Digest;
using test::del;
using test::get;
using test::Machine;
using test::put;
using test::Submission;

std::vector<Digest> leaves_of(std::uint32_t count) {
    std::vector<Digest> leaves;
    for (std::uint32_t i = 0; i < count; ++i) {
        leaves.push_back(crypto::digest_of("test", view_of(std::to_string(i))));
    }
    return leaves;
}

TEST(ResultMerkleTree, every_leaf_has_a_path_to_the_root) {
    for (const std::uint32_t count : {1U, 2U, 3U, 4U, 5U, 7U, 8U, 9U, 31U, 32U, 33U, 100U}) {
        const std::vector<Digest> leaves = leaves_of(count);
        const ResultTree tree(leaves);
        for (std::uint32_t i = 0; i < count; ++i) {
            EXPECT_EQ(root_over(leaves[i], i, count, tree.path(i)), tree.root()) << i << " of " << count;
        }
    }
}

TEST(ResultMerkleTree, a_path_is_valid_only_for_its_leaf_index_and_leaf_count) {
    const std::vector<Digest> leaves = leaves_of(7);
    const ResultTree tree(leaves);
    for (std::uint32_t i = 0; i < 7; ++i) {
        const std::vector<Digest> path = tree.path(i);
        for (std::uint32_t place = 0; place < 9; ++place) {
            for (std::uint32_t count = 1; count < 10; ++count) {
                if (place != i || count != 7) {
                    EXPECT_NE(root_over(leaves[i], place, count, path), tree.root()) << place << " of " << count;
                }
            }
        }
        std::vector<Digest> longer = path;
        longer.emplace_back();
        EXPECT_EQ(root_over(leaves[i], i, 7, longer), std::nullopt);
        std::vector<Digest> shorter = path;
        shorter.pop_back();
        EXPECT_EQ(root_over(leaves[i], i, 7, shorter), std::nullopt);
        EXPECT_NE(root_over(leaves[(i + 1) % 7], i, 7, path), tree.root());
    }
    EXPECT_EQ(root_over(leaves[0], 0, limits::block_ops_max + 1, {}), std::nullopt);
}

TEST(ResultMerkleTree, the_root_depends_on_the_number_of_leaves) {
    std::set<Digest> roots{ResultTree().root()};
    for (std::uint32_t count = 1; count <= 40; ++count) {
        EXPECT_TRUE(roots.insert(ResultTree(leaves_of(count)).root()).second) << count;
    }
    // A node is no leaf: a tree whose only leaf is another tree's top has another root.
    const std::vector<Digest> two = leaves_of(2);
    const Digest top = crypto::Hasher("result-node").update(two[0].view()).update(two[1].view()).finish();
    EXPECT_NE(ResultTree({top}).root(), ResultTree(two).root());
}

TEST(ResultMerkleTree, a_merkle_leaf_hash_depends_on_the_client_session_operation_and_every_result_field) {
    const consensus::ClientId client = test::client_of('a');
    const Bytes operation = encode_operation(put("k", "v"));
    const Outcome outcome{consensus::Seq(1), consensus::Height(2), consensus::View(3), consensus::Hlc(4),
                          Revision(5),       Status::not_found,    bytes_of("r")};
    std::set<Digest> seen{result_leaf(client, consensus::SessionId(9), operation, outcome)};
    const auto is_new = [&](const Digest& digest) { return seen.insert(digest).second; };
    EXPECT_TRUE(is_new(result_leaf(test::client_of('b'), consensus::SessionId(9), operation, outcome)));
    EXPECT_TRUE(is_new(result_leaf(client, consensus::SessionId(8), operation, outcome)));
    EXPECT_TRUE(is_new(result_leaf(client, consensus::SessionId(9), encode_operation(put("k", "w")), outcome)));
    const auto changed = [&](auto change) {
        Outcome other = outcome;
        change(other);
        return is_new(result_leaf(client, consensus::SessionId(9), operation, other));
    };
    EXPECT_TRUE(changed([](Outcome& o) { o.seq = o.seq.next(); }));
    EXPECT_TRUE(changed([](Outcome& o) { o.height = o.height.next(); }));
    EXPECT_TRUE(changed([](Outcome& o) { o.view = o.view.next(); }));
    EXPECT_TRUE(changed([](Outcome& o) { o.hlc = consensus::Hlc(5); }));
    EXPECT_TRUE(changed([](Outcome& o) { o.revision = o.revision.next(); }));
    EXPECT_TRUE(changed([](Outcome& o) { o.status = Status::ok; }));
    EXPECT_TRUE(changed([](Outcome& o) { o.result.clear(); }));
    EXPECT_TRUE(changed([](Outcome& o) { o.result.push_back(0); }));
}

TEST(BlockExecutionResults, the_receipt_digest_covers_the_results_of_the_block) {
    Machine machine;
    Submission one;
    one.operations = {put("k", "v"), get("k"), del("absent")};
    Submission other = one;
    other.session = one.session + 1;
    const ExecutedBlock executed = machine.execute({test::envelope_of(one), test::envelope_of(other)});
    const BlockResults& results = *executed.results;
    ASSERT_EQ(results.operations.size(), 6U);
    EXPECT_EQ(execution_digest(results.opening), executed.digest);
    const ReceiptTree receipts = receipt_tree(results).value();
    for (std::uint32_t i = 0; i < 6; ++i) {
        const ExecutedOperationRef& of = results.operations[i];
        EXPECT_EQ(of.outcome, executed.replies.at(i / 3).outcomes.at(i % 3));
        EXPECT_EQ(result_leaf(of.client, of.session, encode_operation(one.operations[i % 3]), of.outcome),
                  receipts.tree.leaf(i));
        EXPECT_EQ(executed_digest_of(make_receipt(results, receipts.tree, i).value()), receipts.digest);
    }
}

// Replicas of older releases hash the results of every block.
TEST(BlockExecutionResults, only_older_feature_versions_include_the_result_root_in_the_execution_digest) {
    Submission submission;
    submission.operations = {put("k", "v")};
    const auto envelope = test::envelope_of(submission);
    for (std::uint8_t feature_version = 0; feature_version <= consensus::feature_version_newest; ++feature_version) {
        Machine machine;
        const ExecutedBlock executed = machine.execute(
            test::block_on(nullptr, {envelope}, test::start_ms + 1, consensus::View(0), feature_version));
        const bool is_hashed = feature_version < consensus::feature_version_lean_results;
        EXPECT_EQ(executed.results->opening.results_root.is_zero(), !is_hashed);
        EXPECT_EQ(receipt_tree(*executed.results).value().digest == executed.digest, is_hashed);
    }
}

// Without S1-lean, execution hashes every result and builds the tree, although no client has asked for a receipt. With
// the rule, the same tree is built on request.
TEST(BlockExecutionResults, execution_builds_the_result_merkle_tree_only_if_lazy_building_is_disabled) {
    Submission submission;
    submission.operations = {put("k", "v"), get("k"), del("absent")};
    const auto envelope = test::envelope_of(submission);
    Machine lean;
    Machine eager(test::two_clients({"S1-lean"}));
    const ExecutedBlock with_rule = lean.execute({envelope});
    const ExecutedBlock without_rule = eager.execute({envelope});
    EXPECT_TRUE(with_rule.results->opening.results_root.is_zero());
    const ReceiptTree on_request = receipt_tree(*with_rule.results).value();
    EXPECT_EQ(on_request.tree.count(), 3U);
    EXPECT_EQ(without_rule.results->opening.results_root, on_request.tree.root());
}

// The same number with another operation: the stored outcome says nothing of it, so there is no leaf for it.
TEST(BlockExecutionResults, an_operation_that_reuses_a_client_sequence_number_is_left_out_of_the_result_merkle_tree) {
    Machine machine;
    Submission submission;
    submission.operations = {put("k", "v")};
    const auto first = test::envelope_of(submission);
    submission.operations = {put("k", "another")};
    const auto reused = test::envelope_of(submission);
    const ExecutedBlock same = machine.execute({first, reused});
    ASSERT_EQ(same.replies.size(), 2U);
    EXPECT_EQ(same.replies[1].outcomes, same.replies[0].outcomes);
    ASSERT_EQ(same.results->operations.size(), 1U);
    const ByteView executed = same.results->operations[0].operations;
    EXPECT_EQ(Bytes(executed.begin(), executed.end()), encode_operation(put("k", "v")));
    const ExecutedBlock later = machine.execute({reused});
    EXPECT_EQ(later.replies.at(0).outcomes, same.replies[0].outcomes);
    EXPECT_TRUE(later.results->operations.empty());
    EXPECT_EQ(machine.value("k"), "v");
}

TEST(BlockExecutionResults, the_cached_result_of_a_duplicate_request_is_included_in_the_execution_digest) {
    Machine one;
    Machine other;
    Submission submission;
    submission.operations = {put("k", "v")};
    const auto envelope = test::envelope_of(submission);
    const auto before_one = one.execute({envelope});
    const auto before_other = other.execute({envelope});
    EXPECT_EQ(before_one.digest, before_other.digest);
    const auto repeated = one.execute({envelope});
    const auto empty = other.execute(std::vector<consensus::Envelope>{});
    EXPECT_EQ(repeated.results->opening.results_root, empty.results->opening.results_root);
    EXPECT_NE(repeated.results->opening.effects, empty.results->opening.effects);
}

}  // namespace
}  // namespace loyal::kvstore
