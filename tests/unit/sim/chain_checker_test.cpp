#include "sim/checkers/chain_checker.h"

#include <gmock/gmock.h>

namespace loyal::sim {
namespace {

using consensus::Height;
using consensus::ReplicaIndex;
using consensus::Seq;
using kvstore::Operation;
using kvstore::Outcome;
using kvstore::Revision;
using kvstore::Status;
using testing::HasSubstr;
using testing::Optional;

constexpr auto nothing = std::nullopt;

class SimSafetyCheckerTest : public ::testing::Test {
 protected:
    struct Executed {
        consensus::Block block;
        kvstore::ExecutedBlock result;
    };
    SimSafetyCheckerTest() { checker_.add_genesis_client(kvstore::client_with("c", {}, kvstore::right_write)); }
    // A block with one put of each value to key "k", sequence numbers from `seq`; outcomes as they should be.
    Executed next(std::vector<std::string> values, std::uint64_t seq) {
        Executed made;
        std::vector<Operation> operations;
        for (const std::string& value : values) {
            operations.emplace_back(kvstore::Put{bytes_of("k"), bytes_of(value)});
        }
        consensus::EnvelopeContent content;
        content.session = session_;
        content.seq0 = Seq(seq);
        content.ack_low = ack_low_;
        content.not_after = not_after_;
        content.count = static_cast<std::uint16_t>(values.size());
        content.operations = kvstore::encode_operations(operations);
        const auto bytes = std::make_shared<const Bytes>(consensus::make_envelope(content, {}, {}, nullptr));
        made.block.envelopes.push_back(consensus::parse_envelope(bytes).value());
        made.block.header.height = head_.height.next();
        made.block.header.parent = head_.id;
        made.block.header.feature_version = consensus::feature_version_newest;
        made.block.header.hlc = consensus::Hlc(100 + head_.height.value, 0);
        made.block.id = consensus::header_id({}, made.block.header);
        made.result.height = made.block.header.height;
        made.result.digest.bytes[0] = static_cast<std::uint8_t>(seq);
        made.result.hlc = made.block.header.hlc;
        kvstore::Replies replies{client_, session_, {}};
        for (std::size_t i = 0; i < values.size(); ++i) {
            replies.outcomes.push_back(
                Outcome{Seq(seq + i), made.result.height, {}, made.result.hlc, Revision(++revision_), Status::ok, {}});
        }
        made.result.replies.push_back(replies);
        made.result.revision = Revision(revision_);
        return made;
    }
    [[nodiscard]] Finding execute(const Executed& made, std::uint16_t replica = 0) {
        head_ = made.block.ref();
        return checker_.executed(ReplicaIndex(replica), made.block, made.result);
    }
    [[nodiscard]] Finding acknowledge(const Outcome& outcome, ChainChecker::Mark mark = {}) {
        return checker_.acknowledged(client_, session_, mark, kvstore::Put{bytes_of("k"), bytes_of("x")}, outcome);
    }
    [[nodiscard]] Finding read(const std::string& value, std::uint64_t revision, ChainChecker::Mark mark) {
        const kvstore::Range range{bytes_of("k"), {}, 0, false, false, false};
        auto result = checker_.model().read(range, Revision(revision));
        if (!result.items.empty()) {
            result.items.front().value = bytes_of(value);
        }
        return checker_.read_returned(mark, range, result);
    }

    const consensus::ClientId client_ = consensus::client_id_of({});  // of a key of zeros
    consensus::SessionId session_{7};
    consensus::BlockRef head_ = consensus::genesis_block({});
    std::uint64_t revision_ = 0;
    Seq ack_low_;
    consensus::Hlc not_after_{10'000, 0};
    ChainChecker checker_{head_};
};

TEST_F(SimSafetyCheckerTest, accepts_replicas_that_execute_the_same_block_with_the_same_result) {
    const auto one = next({"a", "b"}, 1);
    EXPECT_EQ(execute(one, 0), nothing);
    EXPECT_EQ(execute(one, 1), nothing);
    EXPECT_EQ(execute(one, 0), nothing) << "again, after a restart";
    EXPECT_EQ(checker_.operations(), 2U);
}

TEST_F(SimSafetyCheckerTest, detects_two_different_blocks_at_one_height) {
    auto one = next({"a"}, 1);
    ASSERT_EQ(execute(one), nothing);
    one.block.id.bytes[0] ^= 1U;
    EXPECT_THAT(execute(one, 1), Optional(HasSubstr("AGREEMENT")));
}

TEST_F(SimSafetyCheckerTest, detects_a_block_with_the_wrong_parent_hash) {
    ASSERT_EQ(execute(next({"a"}, 1)), nothing);
    auto two = next({"b"}, 2);
    two.block.header.parent.bytes[0] ^= 1U;
    EXPECT_THAT(execute(two), Optional(HasSubstr("AGREEMENT")));
}

TEST_F(SimSafetyCheckerTest, detects_different_state_digests_after_the_same_block) {
    auto one = next({"a"}, 1);
    ASSERT_EQ(execute(one), nothing);
    one.result.digest.bytes[5] ^= 1U;
    EXPECT_THAT(execute(one, 2), Optional(HasSubstr("DIVERGENCE")));
}

TEST_F(SimSafetyCheckerTest, detects_a_block_timestamp_that_does_not_increase) {
    ASSERT_EQ(execute(next({"a"}, 1)), nothing);
    auto two = next({"b"}, 2);
    two.block.header.hlc = consensus::Hlc(100, 0);
    EXPECT_THAT(execute(two), Optional(HasSubstr("I11")));
}

TEST_F(SimSafetyCheckerTest, detects_an_operation_that_executes_twice) {
    ASSERT_EQ(execute(next({"a"}, 1)), nothing);
    EXPECT_THAT(execute(next({"a"}, 1)), Optional(HasSubstr("DUPLICATE")));
}

TEST_F(SimSafetyCheckerTest, accepts_a_retry_that_returns_the_stored_result) {
    const auto one = next({"a"}, 1);
    ASSERT_EQ(execute(one), nothing);
    auto two = next({"a"}, 1);
    two.result.replies = one.result.replies;
    two.result.revision = one.result.revision;
    EXPECT_EQ(execute(two), nothing);
}

TEST_F(SimSafetyCheckerTest, detects_a_result_that_differs_from_the_reference_model) {
    auto one = next({"a"}, 1);
    one.result.replies.front().outcomes.front().revision = Revision(9);
    EXPECT_THAT(execute(one), Optional(HasSubstr("model")));
}

TEST_F(SimSafetyCheckerTest, detects_the_execution_of_an_expired_client_request) {
    not_after_ = consensus::Hlc(99, 0);
    EXPECT_THAT(execute(next({"a"}, 1)), Optional(HasSubstr("the model expects \"expired\"")));
}

TEST_F(SimSafetyCheckerTest, detects_an_executed_operation_whose_sequence_number_is_too_far_ahead_for_its_session) {
    ASSERT_EQ(execute(next({"a"}, limits::session_window - 1)), nothing);
    EXPECT_THAT(execute(next({"b"}, limits::session_window)), Optional(HasSubstr("window")));
}

TEST_F(SimSafetyCheckerTest, detects_the_execution_of_a_sequence_number_that_the_client_already_acknowledged) {
    ack_low_ = Seq(5);
    ASSERT_EQ(execute(next({"a"}, 5)), nothing);
    ack_low_ = Seq(0);
    EXPECT_THAT(execute(next({"b"}, 4)), Optional(HasSubstr("belong to no envelope")));
}

TEST_F(SimSafetyCheckerTest, detects_the_execution_of_a_write_without_permission) {
    checker_.add_genesis_client(kvstore::client_with("c", {}, kvstore::right_read));
    EXPECT_THAT(execute(next({"a"}, 1)), Optional(HasSubstr("the model expects \"denied\"")));
}

TEST_F(SimSafetyCheckerTest, accepts_a_query_result_only_if_it_was_current_at_some_point_during_the_query) {
    kvstore::Range history{bytes_of("k")};
    history.history = true;
    ASSERT_EQ(execute(next({"a"}, 1)), nothing);
    const StoreModel::Answer old = checker_.model().query(history);
    const auto early = checker_.begin();
    const auto two = next({"b"}, 2);
    ASSERT_EQ(execute(two), nothing);
    ASSERT_EQ(acknowledge(two.result.replies.front().outcomes.front()), nothing);
    EXPECT_EQ(checker_.query_returned(early, history, old), nothing);
    EXPECT_THAT(checker_.query_returned(checker_.begin(), history, old), Optional(HasSubstr("STALE")));
    EXPECT_THAT(checker_.query_returned(early, history, {Status::compacted, {}}), Optional(HasSubstr("FALSE READ")));
}

TEST_F(SimSafetyCheckerTest, detects_an_acknowledged_operation_that_was_never_executed) {
    const auto one = next({"a"}, 1);
    EXPECT_THAT(acknowledge(one.result.replies.front().outcomes.front()), Optional(HasSubstr("LOST")));
}

TEST_F(SimSafetyCheckerTest, detects_an_acknowledged_result_that_differs_from_the_executed_result) {
    const auto one = next({"a"}, 1);
    ASSERT_EQ(execute(one), nothing);
    Outcome outcome = one.result.replies.front().outcomes.front();
    EXPECT_EQ(acknowledge(outcome), nothing);
    outcome.status = Status::mismatch;
    EXPECT_THAT(acknowledge(outcome), Optional(HasSubstr("FALSE ANSWER")));
}

TEST_F(SimSafetyCheckerTest, detects_operations_that_take_effect_out_of_real_time_order) {
    const auto both = next({"a", "b"}, 1);
    ASSERT_EQ(execute(both), nothing);
    const auto& outcomes = both.result.replies.front().outcomes;
    EXPECT_EQ(acknowledge(outcomes[1]), nothing);
    EXPECT_THAT(acknowledge(outcomes[0], checker_.begin()), Optional(HasSubstr("ORDER")));
}

TEST_F(SimSafetyCheckerTest, detects_a_stale_read_after_an_acknowledged_write) {
    const auto both = next({"a", "b"}, 1);
    ASSERT_EQ(execute(both), nothing);
    const auto before = checker_.begin();
    EXPECT_EQ(read("a", 1, before), nothing) << "nothing was acknowledged yet";
    EXPECT_EQ(acknowledge(both.result.replies.front().outcomes[1]), nothing);
    EXPECT_THAT(read("a", 1, checker_.begin()), Optional(HasSubstr("STALE")));
    EXPECT_EQ(read("b", 2, checker_.begin()), nothing);
    EXPECT_EQ(read("a", 1, before), nothing) << "a read that began before the acknowledgement";
}

TEST_F(SimSafetyCheckerTest, detects_a_read_of_a_value_that_was_never_written) {
    ASSERT_EQ(execute(next({"a"}, 1)), nothing);
    EXPECT_THAT(read("invented", 1, checker_.begin()), Optional(HasSubstr("FALSE READ")));
}

TEST_F(SimSafetyCheckerTest, detects_a_read_that_returns_an_older_value_than_an_earlier_read) {
    ASSERT_EQ(execute(next({"a", "b"}, 1)), nothing);
    EXPECT_EQ(read("b", 2, checker_.begin()), nothing);
    EXPECT_THAT(read("a", 1, checker_.begin()), Optional(HasSubstr("STALE")));
}

}  // namespace
}  // namespace loyal::sim
