// Going on waiting for a write that may have been applied.
#include <gtest/gtest.h>

#include "base/limits.h"
#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client::test {
namespace {

class ClientSessionResume : public testing::Test {
 protected:
    ClientSessionResume() : cluster(4, FaultModel::byzantine, {}, 0, nullptr, false, 100) { cluster.connect_all(); }
    // Sends a write, and lets it time out before it is resent.
    consensus::Envelope time_out() {
        cluster.session.write(put("k"), cluster.now_ms, keep(), {.timeout_ms = 20});
        const consensus::Envelope envelope = cluster.take_envelopes().at(0).second;
        cluster.advance(20);
        EXPECT_EQ(result.value().verdict(), Verdict::maybe_applied);
        pending = result.value().pending;
        (void)cluster.take();
        return envelope;
    }
    void resume(std::uint64_t timeout_ms = UINT64_MAX) {
        ASSERT_TRUE(pending);
        cluster.session.resume(*pending, cluster.now_ms, keep(), {.timeout_ms = timeout_ms});
    }
    OnWrite keep() {
        result.reset();
        return [this](const WriteResult& each) { result = each; };
    }
    void execute(const consensus::Envelope& envelope) {
        cluster.reply_all_operations(1, envelope);
        cluster.reply_all_operations(2, envelope);
    }
    [[nodiscard]] bool is_unknown_for_good() const {
        return result && result->verdict() == Verdict::maybe_applied && !result->pending;
    }

    ScriptedCluster cluster;
    std::optional<WriteResult> result;
    std::shared_ptr<PendingWrite> pending;
};

TEST_F(ClientSessionResume, only_a_resumed_write_is_sent_again_and_it_is_the_same_signed_request) {
    const consensus::Envelope first = time_out();
    cluster.advance(3'000);
    EXPECT_TRUE(cluster.take_envelopes().empty());
    resume();
    cluster.advance(10);
    EXPECT_EQ(cluster.take_envelopes().at(0).second.digest, first.digest);
    cluster.reply_all_operations(3, first, kvstore::Status::mismatch);
    cluster.reply_all_operations(1, first);
    EXPECT_FALSE(result) << "one replica is not enough";
    cluster.reply_all_operations(2, first);
    EXPECT_EQ(result.value().verdict(), Verdict::success);
}

TEST_F(ClientSessionResume, an_outcome_that_arrived_meanwhile_is_kept_even_after_later_writes) {
    execute(time_out());
    cluster.advance(100);
    cluster.write(put("later"));
    execute(cluster.take_envelopes().at(0).second);
    resume();
    EXPECT_EQ(result.value().verdict(), Verdict::success);
}

TEST_F(ClientSessionResume, a_later_write_waits_for_the_caller_and_does_not_cancel_a_resumed_one) {
    const consensus::Envelope first = time_out();
    cluster.write(put("later"));
    EXPECT_TRUE(cluster.take_envelopes().empty());
    resume();
    EXPECT_EQ(cluster.take_envelopes().at(0).second.ack_low, first.seq0);
}

TEST_F(ClientSessionResume, a_later_write_does_not_wait_for_a_caller_that_has_dropped_the_result) {
    const consensus::Envelope first = time_out();
    result.reset();
    pending.reset();
    cluster.write(put("later"));
    EXPECT_GT(cluster.take_envelopes().at(0).second.ack_low, first.seq0);
}

TEST_F(ClientSessionResume, the_wait_ends_for_good_once_a_later_write_has_discarded_the_outcome) {
    const consensus::Envelope first = time_out();
    cluster.write(put("later"));
    cluster.advance(100);
    const consensus::Envelope later = cluster.take_envelopes().at(0).second;
    EXPECT_GT(later.ack_low, first.seq0);
    resume();
    EXPECT_FALSE(result);
    execute(later);
    cluster.advance(10);
    EXPECT_TRUE(is_unknown_for_good());
}

TEST_F(ClientSessionResume, the_wait_ends_for_good_before_the_replicas_may_evict_the_session) {
    time_out();
    resume();
    cluster.advance(limits::session_horizon_ms * 8 / 10);
    EXPECT_FALSE(result);
    cluster.advance(limits::session_horizon_ms / 10);
    EXPECT_TRUE(is_unknown_for_good());
    (void)cluster.take();
    resume();
    cluster.advance(3'000);
    EXPECT_TRUE(is_unknown_for_good());
    EXPECT_TRUE(cluster.take_envelopes().empty());
}

TEST_F(ClientSessionResume, an_envelope_is_not_sent_again_after_another_of_its_writes_was_reported_as_not_applied) {
    std::optional<WriteResult> other;
    cluster.session.write(put("k"), cluster.now_ms, keep(), {.timeout_ms = 20});
    cluster.session.write(put("other"), cluster.now_ms, [&](const WriteResult& each) { other = each; },
                          {.timeout_ms = 40});
    const consensus::Envelope both = cluster.take_envelopes().at(0).second;
    cluster.advance(30);
    pending = result.value().pending;
    for (const std::size_t replica : {1U, 2U}) {
        cluster.reply(
            replica, both,
            ScriptedCluster::outcome(both.seq0.next(), kvstore::Status::expired, 10, both.not_after.wall_ms() + 1));
    }
    cluster.advance(10);
    ASSERT_EQ(other.value().verdict(), Verdict::not_applied);
    (void)cluster.take();
    resume();
    cluster.advance(3'000);
    EXPECT_TRUE(is_unknown_for_good());
    EXPECT_TRUE(cluster.take_envelopes().empty());
}

}  // namespace
}  // namespace loyal::client::test
