// What a write's end says of it: surely not applied, or maybe.
#include <gtest/gtest.h>

#include "base/limits.h"
#include "tests/unit/client/session_write_fixture.h"

namespace loyal::client {
namespace {

using namespace test;
using kvstore::Status;
using wire::RefusalCode;

TEST_F(ClientSessionWrite, a_write_that_was_never_sent_is_not_applied) {
    index = cluster.write(put("k"));
    cluster.advance(5'000);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::not_applied);
}

TEST_F(ClientSessionWrite, fails_immediately_if_the_replicas_are_unreachable) {
    index = cluster.write(put("k"));
    const std::size_t read = cluster.read(key_range("k"));
    cluster.session.unreachable(cluster.now_ms, "connection refused", false, cluster.now_ms);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::not_applied);
    EXPECT_FALSE(result()->denied);
    ASSERT_TRUE(cluster.reads[read]);
    EXPECT_FALSE(cluster.reads[read]->ok);
    index = cluster.write(put("k"));
    cluster.session.unreachable(cluster.now_ms - 1, "before it was asked", false, cluster.now_ms);
    EXPECT_FALSE(result());
    cluster.session.unreachable(cluster.now_ms, "unknown client key", true, cluster.now_ms);
    ASSERT_TRUE(result());
    EXPECT_TRUE(result()->denied);
}

TEST_F(ClientSessionWrite, a_sent_write_without_a_response_is_maybe_applied) {
    (void)launched();
    cluster.advance(5'000);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::maybe_applied);
}

TEST_F(ClientSessionWrite, a_write_that_all_replicas_refuse_is_maybe_applied_in_the_byzantine_model) {
    const consensus::Envelope envelope = launched();
    cluster.advance(100);
    (void)cluster.take_envelopes();
    for (std::size_t round = 0; round < 20; ++round) {
        for (std::size_t i = 0; i < 4; ++i) {
            cluster.refuse(i, envelope, RefusalCode::disk_full);
        }
        cluster.advance(250);
        (void)cluster.take_envelopes();
    }
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::maybe_applied);
    EXPECT_NE(result()->why.find("disk_full"), std::string::npos) << result()->why;
}

// Replicas that are full say so unasked. What was handed to nobody is surely not applied, and that is said at once.
class ClientWriteDiskFull : public ClientSessionWrite {
 protected:
    void announce(std::size_t replica) {
        const ReplicaIndex id(static_cast<std::uint16_t>(replica));
        cluster.deliver(replica, wire::Refusal{id, RefusalCode::disk_full, false, {}, 0, "no room", takes_deletes});
    }
    bool takes_deletes = false;
};

TEST_F(ClientWriteDiskFull, the_client_sends_deletes_but_no_puts_while_replica_disks_are_almost_full) {
    cluster.connect_all();
    takes_deletes = true;
    for (std::size_t i = 0; i < 4; ++i) {
        announce(i);
    }
    const std::size_t refused = cluster.write(put("k"));
    const std::size_t erased = cluster.write(kvstore::Delete{bytes_of("k")});
    EXPECT_EQ(cluster.take_envelopes().size(), 1U);
    cluster.advance(10);
    ASSERT_TRUE(cluster.writes[refused]);
    EXPECT_EQ(cluster.writes[refused]->certainty, Certainty::not_applied);
    EXPECT_NE(cluster.writes[refused]->why.find("delete keys"), std::string::npos) << cluster.writes[refused]->why;
    EXPECT_FALSE(cluster.writes[erased]) << "it is under way";
    // Not a byte is left.
    takes_deletes = false;
    announce(0);
    announce(1);
    index = cluster.write(kvstore::Delete{bytes_of("k")});
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.advance(10);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::not_applied);
}

TEST_F(ClientWriteDiskFull, the_client_sends_deletes_in_small_batches_while_replica_disks_are_full) {
    cluster.connect_all();
    takes_deletes = true;
    for (std::size_t i = 0; i < 4; ++i) {
        announce(i);
    }
    const auto delete_if = [](std::size_t bytes) {
        return kvstore::CompareAndSet{bytes_of("k"), Bytes(bytes, 'v'), std::nullopt};
    };
    index = cluster.write(delete_if(limits::value_bytes_max));
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.advance(10);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::not_applied);
    std::size_t count = 0;
    for (int i = 0; i < 20; ++i) {
        cluster.write(delete_if(limits::roomless_bytes_max / 4));
    }
    for (auto sent = cluster.take_envelopes(); !sent.empty(); sent = cluster.take_envelopes()) {
        for (const auto& [to, envelope] : sent) {
            EXPECT_LE(envelope.operations.size(), limits::roomless_bytes_max);
            count += envelope.count;
            for (std::size_t i = 0; i < 4; ++i) {
                cluster.reply_all_operations(i, envelope);
            }
        }
    }
    EXPECT_EQ(count, 20U);
}

TEST_F(ClientWriteDiskFull, no_put_is_sent_unless_a_quorum_has_disk_space) {
    cluster.connect_all();
    announce(0);
    announce(1);
    index = cluster.write(put("k"));
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.advance(10);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::not_applied);
    EXPECT_NE(result()->why.find("disk_full"), std::string::npos) << result()->why;
    cluster.connect(1);
    index = cluster.write(put("k"));
    EXPECT_EQ(cluster.take_envelopes().size(), 1U) << "one has room again";
}

TEST_F(ClientWriteDiskFull, full_disks_on_only_f_replicas_do_not_block_writes) {
    cluster.connect_all();
    announce(3);
    announce(3);
    index = cluster.write(put("k"));
    EXPECT_EQ(cluster.take_envelopes().size(), 1U);
}

TEST_F(ClientWriteDiskFull, a_write_waits_for_the_disk_status_of_other_replicas_if_one_disk_is_full) {
    cluster.connect(0);
    announce(0);
    cluster.connect(1);
    index = cluster.write(put("k"));
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.connect(2);
    announce(2);
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.advance(10);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::not_applied);
    // Who cannot be reached is not waited for longer than a retry takes.
    cluster.connect(2);
    index = cluster.write(put("k"));
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.advance(100);
    EXPECT_FALSE(cluster.take_envelopes().empty());
}

TEST_F(ClientWriteDiskFull, a_write_does_not_wait_a_second_time_for_the_disk_status_of_an_unreachable_replica) {
    for (std::size_t replica = 0; replica < 3; ++replica) {
        cluster.connect(replica);
    }
    cluster.advance(100);
    cluster.disconnect(2);  // Reconnecting does not start another wait.
    cluster.connect(2);
    announce(2);
    cluster.write(put("k"));
    EXPECT_EQ(cluster.take_envelopes().size(), 1U);
}

TEST_F(ClientWriteDiskFull, puts_and_deletes_go_in_separate_batches_only_if_the_full_disk_is_on_the_primary) {
    cluster.connect_all();
    takes_deletes = true;
    const auto operations_in_first_envelope = [&] {
        const std::vector<kvstore::Operation> operations{put("k"), kvstore::Delete{bytes_of("k")}};
        for (const kvstore::Operation& operation : operations) {
            cluster.session.write(operation, cluster.now_ms, [](const WriteResult&) {});
        }
        return cluster.take_envelopes().at(0).second.count;
    };
    announce(3);
    EXPECT_EQ(operations_in_first_envelope(), 2);
    cluster.connect(3);
    announce(0);
    EXPECT_EQ(operations_in_first_envelope(), 1);
}

TEST_F(ClientWriteDiskFull, lease_keep_alives_are_not_batched_with_deletes_while_replica_disks_are_full) {
    cluster.connect_all();
    takes_deletes = true;
    announce(0);
    const kvstore::Delete erase{bytes_of("k")};
    for (const kvstore::Operation& operation : std::vector<kvstore::Operation>{
             erase, kvstore::Txn{{}, {erase}, {}}, kvstore::LeaseKeepAlive{kvstore::LeaseId(1)}}) {
        cluster.session.write(operation, cluster.now_ms, [](const WriteResult&) {});
    }
    EXPECT_EQ(cluster.take_envelopes().at(0).second.count, 2);
}

TEST_F(ClientWriteDiskFull, a_write_sent_before_the_disks_filled_is_maybe_applied) {
    const consensus::Envelope envelope = launched();
    for (std::size_t i = 0; i < 4; ++i) {
        cluster.refuse(i, envelope, RefusalCode::disk_full);
    }
    cluster.advance(5'000);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::maybe_applied);
}

TEST(ClientWriteCrashMode, a_write_that_every_recipient_refused_is_not_applied) {
    ScriptedCluster cluster(3, FaultModel::crash);
    cluster.connect_all();
    const std::size_t index = cluster.write(put("k"));
    while (!cluster.writes[index]) {
        for (const auto& [to, envelope] : cluster.take_envelopes()) {
            cluster.refuse(to, envelope, RefusalCode::disk_full);
        }
        cluster.advance(10);
    }
    EXPECT_EQ(cluster.writes[index]->certainty, Certainty::not_applied);
}

TEST(ClientWriteCrashMode, a_write_is_maybe_applied_if_one_sent_copy_was_never_rejected) {
    ScriptedCluster cluster(3, FaultModel::crash);
    cluster.connect_all();
    const std::size_t index = cluster.write(put("k"));
    bool kept = false;
    while (!cluster.writes[index]) {
        for (const auto& [to, envelope] : cluster.take_envelopes()) {
            if (to == 2 && !kept) {
                kept = true;
                continue;
            }
            cluster.refuse(to, envelope, RefusalCode::busy);
        }
        cluster.advance(10);
    }
    EXPECT_TRUE(kept);
    EXPECT_EQ(cluster.writes[index]->certainty, Certainty::maybe_applied);
}

TEST(ClientWriteCrashMode, duplicate_rejections_of_resends_do_not_prove_that_the_original_write_was_not_applied) {
    ScriptedCluster cluster(3, FaultModel::crash);
    cluster.connect_all();
    const std::size_t index = cluster.write(put("k"));
    ASSERT_EQ(cluster.take_envelopes().size(), 1U);
    while (!cluster.writes[index]) {
        for (const auto& [to, envelope] : cluster.take_envelopes()) {
            cluster.refuse(to, envelope, RefusalCode::busy);
            cluster.refuse(to, envelope, RefusalCode::busy);
        }
        cluster.advance(10);
    }
    EXPECT_EQ(cluster.writes[index]->certainty, Certainty::maybe_applied);
}

TEST(ClientWriteCrashMode, a_rejected_write_is_maybe_applied_if_its_batch_is_still_being_resent) {
    ScriptedCluster cluster(3, FaultModel::crash);
    const std::size_t first = cluster.write(put("first"));
    cluster.advance(1'000);
    const std::size_t second = cluster.write(put("second"));
    cluster.connect_all();
    while (!cluster.writes[second]) {
        for (const auto& [to, envelope] : cluster.take_envelopes()) {
            ASSERT_EQ(envelope.count, 2U);
            cluster.refuse(to, envelope, RefusalCode::busy);
        }
        cluster.advance(10);
    }
    EXPECT_EQ(cluster.writes[first]->certainty, Certainty::maybe_applied);
    EXPECT_EQ(cluster.writes[second]->certainty, Certainty::not_applied);
}

TEST(ClientWriteCrashMode, the_reply_of_the_primary_suffices_and_nothing_is_signed) {
    ScriptedCluster cluster(3, FaultModel::crash);
    cluster.connect_all(1);
    const std::size_t index = cluster.write(put("k"));
    const auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_EQ(sent[0].first, 1U);
    EXPECT_TRUE(sent[0].second.signature.is_zero());
    cluster.reply(1, sent[0].second, ScriptedCluster::outcome(Seq(1)));
    ASSERT_TRUE(cluster.writes[index]);
    EXPECT_EQ(cluster.writes[index]->certainty, Certainty::done);
}

// ---- Refusals at the door (C6)

TEST_F(ClientSessionWrite, is_denied_once_f_plus_1_replicas_have_executed_it_as_denied) {
    const consensus::Envelope envelope = launched();
    cluster.reply_all_operations(3, envelope, Status::denied);
    EXPECT_FALSE(result());
    cluster.reply_all_operations(1, envelope, Status::denied);
    ASSERT_TRUE(result());
    EXPECT_TRUE(result()->denied);
    EXPECT_EQ(result()->certainty, Certainty::not_applied);
}

TEST_F(ClientSessionWrite, a_write_that_violates_a_write_once_rule_is_refused_with_the_rule_name) {
    const consensus::Envelope envelope = launched();
    kvstore::Outcome outcome = ScriptedCluster::outcome(envelope.seq0, Status::denied);
    outcome.result = {kvstore::seal_write_once, 'k'};
    cluster.reply(0, envelope, outcome);
    cluster.reply(1, envelope, outcome);
    ASSERT_TRUE(result());
    EXPECT_TRUE(result()->violates_rule);
    EXPECT_EQ(result()->verdict(), Verdict::refused);
    EXPECT_NE(result()->why.find("rule write-once"), std::string::npos);
}

// Two backups have yet to execute the grant; the others order the write.
TEST(ClientWriteAdmissionRejection,
     a_write_that_two_replicas_reject_before_consensus_succeeds_if_the_others_execute_it) {
    for (const bool with_rule : {true, false}) {
        for (const RefusalCode code : {RefusalCode::denied, RefusalCode::invalid}) {
            ScriptedCluster cluster(4, FaultModel::byzantine,
                                    with_rule ? std::vector<std::string>{} : std::vector<std::string>{"C6"});
            cluster.connect_all();
            const std::size_t index = cluster.write(put("k"));
            const consensus::Envelope envelope = cluster.take_envelopes().at(0).second;
            cluster.advance(100);
            (void)cluster.take_envelopes();
            cluster.refuse(2, envelope, code);
            cluster.refuse(3, envelope, code);
            const bool ended = !with_rule && code == RefusalCode::denied;
            EXPECT_EQ(cluster.writes[index].has_value(), ended);
            cluster.reply_all_operations(0, envelope);
            cluster.reply_all_operations(1, envelope);
            ASSERT_TRUE(cluster.writes[index]);
            EXPECT_EQ(cluster.writes[index]->certainty, ended ? Certainty::not_applied : Certainty::done);
        }
    }
}

TEST_F(ClientSessionWrite, a_write_stays_pending_if_replicas_reject_it_as_malformed_without_executing_it) {
    const consensus::Envelope envelope = launched();
    for (const std::size_t replica : {1U, 2U, 3U}) {
        while (cluster.take_envelopes().empty()) {
            cluster.advance(10);
        }
        cluster.refuse(replica, envelope, RefusalCode::invalid);
        ASSERT_FALSE(result()) << replica;
    }
    cluster.reply_all_operations(0, envelope);
    cluster.reply_all_operations(1, envelope);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::done);
}

// No replica orders the write of an unknown key, so no outcome reports the denial.
TEST_F(ClientSessionWrite, a_write_denied_at_admission_times_out_as_maybe_applied_with_the_denied_flag) {
    (void)launched();
    while (!result()) {
        cluster.advance(10);
        for (const auto& [to, envelope] : cluster.take_envelopes()) {
            cluster.refuse(to, envelope, RefusalCode::denied);
        }
    }
    EXPECT_EQ(result()->certainty, Certainty::maybe_applied);
    EXPECT_TRUE(result()->denied);
}

TEST_F(ClientSessionWrite, ignores_refusals_from_replicas_that_did_not_get_the_write) {
    const consensus::Envelope envelope = launched();  // only replica 0 has it
    for (std::size_t i = 1; i < 4; ++i) {
        cluster.refuse(i, envelope, RefusalCode::denied);
    }
    EXPECT_FALSE(result());
}

// ---- Expiry (C4)

TEST_F(ClientSessionWrite, an_expired_operation_is_signed_again_with_the_same_sequence_number) {
    const consensus::Envelope envelope = launched();
    const std::uint64_t later_ms = envelope.not_after.wall_ms() + 5'000;
    for (const std::size_t from : {0U, 1U}) {
        cluster.reply_all_operations(from, envelope, Status::expired, 50, later_ms);
    }
    EXPECT_FALSE(result());
    cluster.advance(10);
    const auto again = cluster.take_envelopes();
    ASSERT_EQ(again.size(), 4U);
    EXPECT_EQ(again[0].second.seq0, envelope.seq0);
    EXPECT_GT(again[0].second.not_after.wall_ms(), later_ms);
    EXPECT_TRUE(std::ranges::equal(again[0].second.operations, envelope.operations));
    // What slower replicas say of the first version is not about the second.
    for (const std::size_t from : {2U, 3U}) {
        cluster.reply_all_operations(from, envelope, Status::expired, 50, later_ms);
    }
    cluster.advance(10);
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.reply_all_operations(2, again[0].second);
    cluster.reply_all_operations(3, again[0].second);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::done);
}

TEST_F(ClientSessionWrite, is_not_signed_again_if_only_one_replica_reports_expiry) {
    const consensus::Envelope envelope = launched();
    cluster.reply_all_operations(3, envelope, Status::expired, 50, envelope.not_after.wall_ms() + 5'000);
    cluster.advance(100);
    for (const auto& [to, copy] : cluster.take_envelopes()) {
        EXPECT_EQ(copy.digest, envelope.digest);
    }
}

TEST_F(ClientSessionWrite, is_not_applied_if_it_executes_as_expired_just_before_the_timeout) {
    const consensus::Envelope envelope = launched();
    cluster.advance(4'990);
    for (const std::size_t from : {0U, 1U}) {
        cluster.reply_all_operations(from, envelope, Status::expired, 50, envelope.not_after.wall_ms() + 5'000);
    }
    cluster.advance(10);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::not_applied) << result()->why;
}

TEST_F(ClientSessionWrite, a_write_that_expired_and_is_too_old_to_retry_fails_as_not_applied_before_its_timeout) {
    cluster.connect_all();
    std::optional<WriteResult> outcome;
    cluster.session.write(put("k"), cluster.now_ms, [&](const WriteResult& written) { outcome = written; },
                          {.timeout_ms = 3'600'000});
    const consensus::Envelope envelope = cluster.take_envelopes().at(0).second;
    cluster.advance(limits::session_horizon_ms / 2 + 1'000);
    EXPECT_FALSE(outcome);
    for (const std::size_t from : {0U, 1U}) {
        cluster.reply_all_operations(from, envelope, Status::expired, 50, envelope.not_after.wall_ms() + 5'000);
    }
    cluster.advance(10);
    ASSERT_TRUE(outcome);
    EXPECT_EQ(outcome->certainty, Certainty::not_applied);
    EXPECT_FALSE(cluster.session.busy());
}

TEST_F(ClientSessionWrite, an_expired_write_is_maybe_applied_if_its_session_may_have_been_evicted) {
    cluster.connect_all();
    std::optional<WriteResult> outcome;
    cluster.session.write(put("k"), cluster.now_ms, [&](const WriteResult& written) { outcome = written; },
                          {.timeout_ms = 3'600'000});
    const consensus::Envelope envelope = cluster.take_envelopes().at(0).second;
    cluster.advance(limits::session_horizon_ms + 1'000);
    for (const std::size_t from : {0U, 1U}) {
        cluster.reply_all_operations(from, envelope, Status::expired, 50,
                                     cluster_wall_ms + limits::session_horizon_ms + 1'000);
    }
    cluster.advance(10);
    ASSERT_TRUE(outcome);
    EXPECT_EQ(outcome->certainty, Certainty::maybe_applied);
}

// In these tests the client is suspended: the cluster's time advances, but the monotonic clock does not.
constexpr std::uint64_t resumed_wall_ms = cluster_wall_ms + 2 * limits::session_horizon_ms;

TEST_F(ClientSessionWrite, an_expired_write_is_maybe_applied_after_the_machine_was_suspended) {
    const consensus::Envelope envelope = launched();
    for (const std::size_t from : {0U, 1U}) {
        cluster.reply_all_operations(from, envelope, Status::expired, 50, resumed_wall_ms);
    }
    cluster.advance(10);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::maybe_applied);
}

TEST_F(ClientSessionWrite, a_pending_write_gets_no_new_expiry_time_after_the_client_host_resumes_from_suspend) {
    const consensus::Envelope envelope = launched();
    for (const std::size_t from : {0U, 1U}) {
        cluster.disconnect(from);
        cluster.connect(from, 0, resumed_wall_ms);
    }
    cluster.advance(200);
    cluster.refuse(0, envelope, RefusalCode::expired);
    cluster.refuse(1, envelope, RefusalCode::expired);
    cluster.advance(1'000);
    for (const auto& [to, again] : cluster.take_envelopes()) {
        EXPECT_EQ(again.not_after, envelope.not_after);
    }
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::maybe_applied);
    EXPECT_NE(result()->why.find("too old to be signed again"), std::string::npos) << result()->why;
}

TEST_F(ClientSessionWrite, a_session_is_not_reused_after_the_client_host_resumes_from_suspend) {
    const consensus::Envelope envelope = launched();
    for (const std::size_t from : {0U, 1U}) {
        cluster.reply_all_operations(from, envelope);
    }
    for (const std::size_t from : {0U, 1U}) {
        cluster.disconnect(from);
        cluster.connect(from, 0, resumed_wall_ms);
    }
    cluster.write(put("later"));
    EXPECT_NE(cluster.take_envelopes().at(0).second.session, envelope.session);
}

TEST_F(ClientSessionWrite, the_first_write_after_the_client_host_was_suspended_waits_for_fresh_replica_clock_reports) {
    for (const std::size_t from : {0U, 1U}) {
        cluster.connect(from);
    }
    for (const std::uint16_t from : {std::uint16_t{0}, std::uint16_t{1}}) {
        cluster.disconnect(from);
        cluster.session.connected(consensus::ReplicaIndex(from), cluster.now_ms);
    }
    cluster.write(put("k"));
    EXPECT_TRUE(cluster.take_envelopes().empty());
    for (const std::size_t from : {0U, 1U}) {
        cluster.connect(from, 0, resumed_wall_ms);
    }
    cluster.advance(1'100);
    EXPECT_GT(cluster.take_envelopes().at(0).second.not_after.wall_ms(), resumed_wall_ms);
}

TEST_F(ClientSessionWrite, a_write_ignores_clock_reports_from_before_a_suspend_if_replica_clocks_disagree) {
    cluster.connect_all();
    for (std::size_t from = 0; from < 4; ++from) {
        cluster.disconnect(from);
    }
    cluster.connect(0, 0, resumed_wall_ms);
    cluster.connect(1);
    cluster.write(put("k"));
    EXPECT_TRUE(cluster.take_envelopes().empty());
}

TEST_F(ClientSessionWrite, the_first_write_waits_for_a_third_clock_report_if_two_replica_clocks_disagree) {
    cluster.connect(0);
    cluster.connect(1, 0, 1);
    cluster.write(put("k"));
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.connect(2);
    cluster.advance(10);
    EXPECT_GT(cluster.take_envelopes().at(0).second.not_after.wall_ms(), cluster_wall_ms);
}

TEST_F(ClientSessionWrite, is_signed_with_a_later_expiry_after_f_plus_1_reject_it_as_expired) {
    const consensus::Envelope envelope = launched();
    cluster.advance(100);
    (void)cluster.take_envelopes();
    cluster.refuse(0, envelope, RefusalCode::expired);
    cluster.refuse(2, envelope, RefusalCode::expired);
    cluster.advance(400);
    const auto again = cluster.take_envelopes();
    ASSERT_FALSE(again.empty());
    EXPECT_GT(again.back().second.not_after, envelope.not_after);
}

// A refusal does not name the version that it is about: it may be an earlier one than the last that was signed.
TEST_F(ClientSessionWrite, is_maybe_applied_if_admission_rejects_it_as_expired_before_the_timeout) {
    const consensus::Envelope envelope = launched();
    cluster.advance(4'990);
    (void)cluster.take_envelopes();
    cluster.refuse(0, envelope, RefusalCode::expired);
    cluster.refuse(1, envelope, RefusalCode::expired);
    cluster.advance(10);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::maybe_applied);
}

TEST_F(ClientSessionWrite,
       the_client_resets_its_cluster_time_estimate_if_f_plus_1_replicas_find_an_expiry_too_far_ahead) {
    for (std::size_t i = 0; i < 4; ++i) {
        cluster.connect(i, 0, cluster_wall_ms + 4 * limits::session_horizon_ms);
    }
    index = cluster.write(put("k"));
    const consensus::Envelope envelope = cluster.take_envelopes().at(0).second;
    cluster.reply_all_operations(0, envelope, Status::beyond_horizon, 9, cluster_wall_ms);
    cluster.reply_all_operations(1, envelope, Status::beyond_horizon, 9, cluster_wall_ms);
    // Its copies are good for an hour yet.
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::maybe_applied);
    cluster.write(put("later"));
    cluster.advance(10);
    bool seen = false;
    for (const auto& [to, next] : cluster.take_envelopes()) {
        if (next.seq0 == Seq(2)) {
            seen = true;
            EXPECT_LT(next.not_after.wall_ms(), cluster_wall_ms + limits::session_horizon_ms);
        }
    }
    EXPECT_TRUE(seen);
}

}  // namespace
}  // namespace loyal::client
