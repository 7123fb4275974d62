#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <set>

#include "base/limits.h"
#include "client/write_group.h"
#include "kvstore/operation/limit_errors.h"
#include "tests/unit/client/session_write_fixture.h"

namespace loyal::client {
namespace {

using namespace test;
using kvstore::Status;
using wire::RefusalCode;

TEST_F(ClientSessionWrite, goes_to_the_primary_and_completes_when_f_plus_1_replicas_agree) {
    cluster.connect_all(6);
    index = cluster.write(put("k"));
    const auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_EQ(sent[0].first, 2U) << "6 mod 4";
    const consensus::Envelope& envelope = sent[0].second;
    cluster.reply(0, envelope, ScriptedCluster::outcome(Seq(1)));
    EXPECT_FALSE(result());
    cluster.reply(3, envelope, ScriptedCluster::outcome(Seq(1)), false);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->certainty, Certainty::done);
    EXPECT_EQ(result()->outcome.revision, kvstore::Revision(100));
    EXPECT_EQ(result()->replicas, (std::vector{ReplicaIndex(0), ReplicaIndex(3)}));
    EXPECT_FALSE(cluster.session.busy());
}

TEST_F(ClientSessionWrite, the_envelope_is_signed_and_has_an_expiry) {
    const consensus::Envelope envelope = launched();
    const Bytes signed_form =
        consensus::signed_bytes(cluster.membership.context, consensus::SignDomain::submit, envelope.digest.view());
    EXPECT_TRUE(crypto::Ed25519Verifier().verify(cluster.identity.public_key(), signed_form, envelope.signature));
    EXPECT_GT(envelope.not_after.wall_ms(), cluster_wall_ms);
    EXPECT_LT(envelope.not_after.wall_ms(), cluster_wall_ms + limits::session_horizon_ms);
    EXPECT_EQ(envelope.seq0, Seq(1));
    EXPECT_EQ(envelope.ack_low, Seq(1));
}

TEST_F(ClientSessionWrite, a_client_with_a_pending_write_needs_no_timer_wakeups_until_the_first_resend_is_due) {
    (void)launched();
    EXPECT_TRUE(cluster.session.may_skip_ticks(cluster.now_ms + 50));
    while (cluster.session.may_skip_ticks(cluster.now_ms + 10)) {
        cluster.advance(10);
        ASSERT_TRUE(cluster.take().empty());
    }
    cluster.advance(10);
    EXPECT_FALSE(cluster.take_envelopes().empty());
}

TEST_F(ClientSessionWrite,
       the_client_timer_keeps_ticking_with_a_pending_read_a_disconnected_primary_or_a_near_deadline) {
    const std::stop_source source;
    const std::vector<std::function<void(ScriptedCluster&)>> events{
        [](ScriptedCluster& each) { (void)each.read(key_range("k")); },
        [](ScriptedCluster& each) { each.disconnect(0); },
        [](ScriptedCluster& each) {
            each.session.write(put("a"), each.now_ms, [](const auto&) {}, {.timeout_ms = 30});
        },
        [&](ScriptedCluster& each) {
            each.session.write(put("a"), each.now_ms, [](const auto&) {}, {.stop = source.get_token()});
        }};
    for (const auto& event : events) {
        ScriptedCluster each;
        each.connect_all();
        (void)each.write(put("k"));
        each.session.launch();
        ASSERT_TRUE(each.session.may_skip_ticks(each.now_ms + 50));
        event(each);
        each.session.launch();
        EXPECT_FALSE(each.session.may_skip_ticks(each.now_ms + 50));
    }
}

TEST_F(ClientSessionWrite, one_byzantine_replica_cannot_forge_a_result) {
    const consensus::Envelope envelope = launched();
    kvstore::Outcome lie = ScriptedCluster::outcome(Seq(1), Status::mismatch);
    for (int i = 0; i < 10; ++i) {
        cluster.reply(3, envelope, lie);
    }
    EXPECT_FALSE(result());
    cluster.reply(1, envelope, ScriptedCluster::outcome(Seq(1)));
    cluster.reply(3, envelope, lie);
    EXPECT_FALSE(result());
    cluster.reply(2, envelope, ScriptedCluster::outcome(Seq(1)));
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->outcome.status, Status::ok);
}

TEST_F(ClientSessionWrite, attributes_a_reply_to_its_connection_and_not_to_its_claimed_sender) {
    const consensus::Envelope envelope = launched();
    const kvstore::Outcome lie = ScriptedCluster::outcome(Seq(1), Status::mismatch);
    for (std::uint16_t claimed = 0; claimed < 4; ++claimed) {
        cluster.deliver(3, wire::Reply{ReplicaIndex(claimed),
                                       envelope.session,
                                       View(0),
                                       Hlc(cluster_wall_ms, 0),
                                       {{lie.seq, lie, kvstore::outcome_digest(lie)}}});
    }
    EXPECT_FALSE(result());
}

TEST_F(ClientSessionWrite, writes_queue_while_two_envelopes_are_in_flight) {
    cluster.connect_all();
    cluster.write(put("a"));
    ASSERT_EQ(cluster.take_envelopes().size(), 1U);
    cluster.write(put("b"));
    ASSERT_EQ(cluster.take_envelopes().size(), 1U);
    for (int i = 0; i < 300; ++i) {
        cluster.write(put("c"));
    }
    EXPECT_TRUE(cluster.take_envelopes().empty()) << "two are in flight";
    EXPECT_EQ(cluster.session.status().waiting, 300U);
    EXPECT_EQ(cluster.session.status().in_flight, 2U);
}

TEST_F(ClientSessionWrite, sequence_numbers_are_gapless_and_replies_may_come_in_any_order) {
    cluster.connect_all();
    std::vector<consensus::Envelope> flying;
    std::uint64_t next = 1;
    for (int round = 0; round < 20; ++round) {
        for (int i = 0; i < 40; ++i) {
            cluster.write(put("k" + std::to_string(i)));
        }
        for (auto& [to, envelope] : cluster.take_envelopes()) {
            EXPECT_EQ(envelope.seq0, Seq(next));
            EXPECT_LE(envelope.ack_low, envelope.seq0);
            EXPECT_LT(envelope.seq0.value + envelope.count, envelope.ack_low.value + limits::session_window);
            next += envelope.count;
            flying.push_back(envelope);
        }
        std::reverse(flying.begin(), flying.end());
        while (!flying.empty()) {
            const consensus::Envelope envelope = flying.back();
            flying.pop_back();
            for (const std::size_t from : {2U, 0U, 1U, 3U}) {
                cluster.reply_all_operations(from, envelope);
            }
            for (auto& [to, more] : cluster.take_envelopes()) {
                EXPECT_EQ(more.seq0, Seq(next));
                next += more.count;
                flying.insert(flying.begin(), more);
            }
        }
    }
    EXPECT_EQ(next, 801U);
    EXPECT_TRUE(std::all_of(cluster.writes.begin(), cluster.writes.end(),
                            [](const auto& each) { return each && each->certainty == Certainty::done; }));
}

TEST_F(ClientSessionWrite, a_batch_of_writes_is_limited_to_256_operations_and_256_kib) {
    cluster.connect_all();
    for (int i = 0; i < 600; ++i) {
        cluster.write(put("k"));
    }
    const auto many = cluster.take_envelopes();
    ASSERT_EQ(many.size(), 2U);
    EXPECT_EQ(many[0].second.count, limits::envelope_ops_max);
    ScriptedCluster other;
    other.connect_all();
    const std::string large(100'000, 'x');
    for (int i = 0; i < 5; ++i) {
        other.write(put("k", large));
    }
    const auto big = other.take_envelopes();
    ASSERT_EQ(big.size(), 2U);
    EXPECT_EQ(big[0].second.count, 2U) << "256 KiB hold two of 100 kB";
}

TEST_F(ClientSessionWrite, the_largest_value_is_sent_and_a_larger_one_is_refused_locally) {
    cluster.connect_all();
    const std::string largest(limits::value_bytes_max, 'x');
    kvstore::CompareAndSet cas{Bytes(limits::key_bytes_max, 'k'), bytes_of(largest),
                               Bytes(2 * limits::early_value_bytes_max - largest.size())};
    cluster.write(cas);
    const auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_LE(sent[0].second.bytes.size(), limits::envelope_bytes_max);
    const std::size_t refused = cluster.write(put("k", largest + "x"));
    const std::size_t nameless = cluster.write(put("", "v"));
    cluster.advance(10);
    ASSERT_TRUE(cluster.writes[refused] && cluster.writes[nameless]);
    EXPECT_EQ(cluster.writes[refused]->certainty, Certainty::not_applied);
    EXPECT_NE(cluster.writes[refused]->why.find("1572865"), std::string::npos) << cluster.writes[refused]->why;
    EXPECT_EQ(cluster.writes[nameless]->certainty, Certainty::not_applied);
}

TEST_F(ClientSessionWrite, an_operation_that_older_clusters_reject_is_not_batched_with_others) {
    cluster.write(put("before"));
    cluster.write(kvstore::PrefixEncryption{bytes_of("secret/")});
    cluster.write(put("after"));
    cluster.connect_all();
    const auto sent = cluster.take_envelopes();
    ASSERT_FALSE(sent.empty());
    for (const auto& [replica, envelope] : sent) {
        EXPECT_EQ(envelope.count, 1U);
    }
}

TEST_F(ClientSessionWrite, operations_of_a_newer_release_are_batched_once_the_cluster_has_shown_that_it_supports_them) {
    for (int number = 1; number <= 6; ++number) {
        cluster.write(kvstore::PrefixEncryption{bytes_of(std::to_string(number) + "/")});
    }
    cluster.connect_all();
    const consensus::Envelope first = cluster.take_envelopes().at(0).second;
    for (const std::uint16_t replica : {std::uint16_t{0}, std::uint16_t{1}}) {
        cluster.reply(replica, first, ScriptedCluster::outcome(Seq(1)));
    }
    cluster.advance(10);
    EXPECT_GE(cluster.take_envelopes().at(0).second.count, 4U);
}

TEST_F(ClientSessionWrite, the_status_reports_how_long_consensus_has_stalled) {
    const consensus::Envelope envelope = launched();
    cluster.advance(700);
    EXPECT_EQ(cluster.session.status().ordering_stalled_ms, 700U);
    cluster.reply(0, envelope, ScriptedCluster::outcome(Seq(1)));
    cluster.reply(1, envelope, ScriptedCluster::outcome(Seq(1)));
    cluster.advance(700);
    EXPECT_EQ(cluster.session.status().ordering_stalled_ms, 0U);
}

TEST_F(ClientSessionWrite, sends_nothing_until_f_plus_1_replicas_have_reported_their_time) {
    index = cluster.write(put("k"));
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.connect(0);
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.connect(1);
    EXPECT_EQ(cluster.take_envelopes().size(), 1U);
}

TEST_F(ClientSessionWrite, a_byzantine_clock_does_not_affect_the_expiry_of_an_envelope) {
    cluster.connect(0, 0, cluster_wall_ms * 2);
    cluster.connect(1);
    cluster.connect(2);
    cluster.write(put("k"));
    const auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_LT(sent[0].second.not_after.wall_ms(), cluster_wall_ms + limits::session_horizon_ms);
}

TEST_F(ClientSessionWrite, is_resent_to_all_replicas_with_a_growing_backoff) {
    const consensus::Envelope envelope = launched();
    cluster.advance(90);
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.advance(10);
    auto again = cluster.take_envelopes();
    ASSERT_EQ(again.size(), 4U);
    for (const auto& [to, copy] : again) {
        EXPECT_EQ(copy.digest, envelope.digest) << "the same bytes";
    }
    std::vector<std::uint64_t> pauses;
    std::uint64_t last = cluster.now_ms;
    while (cluster.now_ms < 9'000) {
        cluster.advance(10);
        if (!cluster.take_envelopes().empty()) {
            pauses.push_back(cluster.now_ms - last);
            last = cluster.now_ms;
        }
    }
    ASSERT_GE(pauses.size(), 3U);
    EXPECT_TRUE(std::is_sorted(pauses.begin(), pauses.end()));
    EXPECT_GT(pauses.back(), pauses.front());
    EXPECT_GE(cluster.session.status().resends, 4U);
}

TEST_F(ClientSessionWrite, a_large_write_waits_for_its_transfer_time_before_a_resend) {
    cluster.connect_all();
    cluster.write(put("k", std::string(limits::early_value_bytes_max, 'v')));
    ASSERT_EQ(cluster.take_envelopes().size(), 1U);
    cluster.advance(340);
    EXPECT_TRUE(cluster.take_envelopes().empty()) << "100 ms, and 1 MiB at 4 MiB a second";
    cluster.advance(30);
    EXPECT_EQ(cluster.take_envelopes().size(), 4U);
}

TEST_F(ClientSessionWrite, one_of_64_envelopes_is_broadcast_immediately) {
    cluster.connect_all();
    std::size_t probes = 0;
    for (int i = 0; i < 128; ++i) {
        cluster.write(put("k"));
        const auto sent = cluster.take_envelopes();
        probes += sent.size() == 4 ? 1U : 0U;
        cluster.reply_all_operations(0, sent.at(0).second);
        cluster.reply_all_operations(1, sent.at(0).second);
    }
    EXPECT_EQ(probes, 2U);
}

TEST_F(ClientSessionWrite, is_sent_to_the_other_replicas_when_the_primary_disconnects) {
    (void)launched();
    cluster.disconnect(0);
    cluster.advance(10);
    EXPECT_EQ(cluster.take_envelopes().size(), 3U);
}

TEST_F(ClientSessionWrite, follows_the_primary_that_f_plus_1_replicas_name) {
    cluster.connect_all(0);
    cluster.deliver(3, wire::Welcome{ReplicaIndex(3), View(7), ReplicaIndex(3), Hlc(cluster_wall_ms, 0)});
    cluster.write(put("a"));
    auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_EQ(sent[0].first, 0U) << "one replica's word moves nobody";
    cluster.reply_all_operations(1, sent[0].second);
    cluster.reply_all_operations(2, sent[0].second);
    cluster.deliver(1, wire::Welcome{ReplicaIndex(1), View(7), ReplicaIndex(3), Hlc(cluster_wall_ms, 0)});
    cluster.write(put("b"));
    sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_EQ(sent[0].first, 3U);
}

// ---- Sessions that cannot go on

TEST_F(ClientSessionWrite, the_next_write_tells_replicas_not_to_execute_an_earlier_write_that_timed_out) {
    (void)launched();
    cluster.advance(5'000);
    ASSERT_TRUE(result());
    (void)cluster.take_envelopes();
    index = cluster.write(put("next"));
    const auto sent = cluster.take_envelopes();
    ASSERT_FALSE(sent.empty());
    EXPECT_EQ(sent[0].second.seq0, Seq(2));
    EXPECT_EQ(sent[0].second.ack_low, Seq(2)) << "no copy of number 1 executes after this one";
}

TEST_F(ClientSessionWrite, never_acknowledges_the_sequence_number_of_a_pending_operation) {
    const consensus::Envelope first = launched();
    cluster.write(put("second"));
    auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    cluster.reply_all_operations(0, sent[0].second);
    cluster.reply_all_operations(1, sent[0].second);
    cluster.write(put("third"));
    sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_EQ(sent[0].second.ack_low, first.seq0);
}

TEST_F(ClientSessionWrite, the_client_opens_a_new_session_if_replicas_reject_its_sequence_number_as_too_far_ahead) {
    const consensus::Envelope envelope = launched();
    cluster.reply_all_operations(0, envelope, Status::window);
    cluster.reply_all_operations(1, envelope, Status::window);
    cluster.write(put("later"));
    std::set<std::uint64_t> sessions;
    for (const auto& [to, next] : cluster.take_envelopes()) {
        sessions.insert(next.session.value);
        EXPECT_EQ(next.seq0, Seq(1));
    }
    EXPECT_EQ(sessions.size(), 1U);
    EXPECT_FALSE(sessions.contains(envelope.session.value));
    // The first is still settled by its own session's replies.
    cluster.reply_all_operations(0, envelope);
    cluster.reply_all_operations(1, envelope);
    EXPECT_EQ(result()->certainty, Certainty::done);
}

TEST_F(ClientSessionWrite, a_session_that_was_idle_for_long_is_not_used_again) {
    const consensus::Envelope envelope = launched();
    cluster.reply_all_operations(0, envelope);
    cluster.reply_all_operations(1, envelope);
    cluster.now_ms += limits::session_horizon_ms;
    cluster.write(put("later"));
    const auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_NE(sent[0].second.session, envelope.session);
}

TEST_F(ClientSessionWrite, close_reports_sent_writes_as_maybe_applied_and_others_as_not_applied) {
    (void)launched();
    ScriptedCluster alone;
    const std::size_t unsent = alone.write(put("k"));
    alone.session.close("closed");
    cluster.session.close("closed");
    ASSERT_TRUE(result() && alone.writes[unsent]);
    EXPECT_EQ(result()->certainty, Certainty::maybe_applied);
    EXPECT_EQ(alone.writes[unsent]->certainty, Certainty::not_applied);
}

TEST_F(ClientSessionWrite, a_callback_can_submit_another_write) {
    cluster.connect_all();
    int done = 0;
    std::function<void(const WriteResult&)> again = [&](const WriteResult&) {
        if (++done < 3) {
            cluster.session.write(put("k"), cluster.now_ms, again);
        }
    };
    cluster.session.write(put("k"), cluster.now_ms, again);
    for (int i = 0; i < 3; ++i) {
        const auto sent = cluster.take_envelopes();
        ASSERT_EQ(sent.size(), 1U);
        cluster.reply_all_operations(0, sent[0].second);
        cluster.reply_all_operations(1, sent[0].second);
    }
    EXPECT_EQ(done, 3);
}

TEST_F(ClientSessionWrite, reads_and_writes_do_not_share_an_envelope) {
    cluster.connect_all();
    cluster.write(put("a"));
    cluster.write(kvstore::Operation(key_range("b")));
    const auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 2U);
    EXPECT_EQ(sent[0].second.count, 1U);
    EXPECT_EQ(sent[1].second.count, 1U);
}

TEST_F(ClientSessionWrite, batched_range_reads_with_too_large_a_response_are_retried_individually) {
    cluster.connect_all();
    for (int i = 0; i < 3; ++i) {
        cluster.write(kvstore::Operation(key_range("b" + std::to_string(i))));
    }
    const auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_EQ(sent[0].second.count, 3U);
    cluster.reply_all_operations(0, sent[0].second, Status::too_large);
    cluster.reply_all_operations(1, sent[0].second, Status::too_large);
    const auto alone = cluster.take_envelopes();
    ASSERT_EQ(alone.size(), 2U);
    EXPECT_EQ(alone[0].second.count, 1U);
    EXPECT_EQ(alone[1].second.count, 1U);
}

TEST_F(ClientSessionWrite, a_range_read_rejected_for_scanning_too_many_keys_is_not_retried) {
    cluster.connect_all();
    const std::size_t call = cluster.write(kvstore::Operation(key_range("b")));
    const auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    kvstore::Outcome refused = ScriptedCluster::outcome(sent[0].second.seq0, Status::too_large);
    refused.result = kvstore::encode_count(400'000);
    cluster.reply(0, sent[0].second, refused);
    cluster.reply(1, sent[0].second, refused);
    ASSERT_TRUE(cluster.writes[call]);
    EXPECT_EQ(cluster.writes[call]->outcome.status, Status::too_large);
    EXPECT_TRUE(cluster.take_envelopes().empty());
}

TEST_F(ClientSessionWrite, a_range_delete_rejected_as_too_large_is_retried_once_unbatched_and_then_fails) {
    cluster.connect_all();
    kvstore::Delete erase;
    erase.key = bytes_of("a");
    erase.end = bytes_of("b");
    const std::size_t call = cluster.write(std::move(erase));
    for (int round = 0; round < 2; ++round) {
        EXPECT_FALSE(cluster.writes[call]);
        const auto sent = cluster.take_envelopes();
        ASSERT_EQ(sent.size(), 1U) << "once more alone, for the block may have been full";
        cluster.reply_all_operations(0, sent[0].second, Status::too_large);
        cluster.reply_all_operations(1, sent[0].second, Status::too_large);
    }
    ASSERT_TRUE(cluster.writes[call]);
    EXPECT_EQ(cluster.writes[call]->certainty, Certainty::done);
    EXPECT_EQ(cluster.writes[call]->outcome.status, Status::too_large);
    EXPECT_TRUE(cluster.take_envelopes().empty());
}

TEST_F(ClientSessionWrite, a_write_that_executes_with_an_error_status_returns_that_status_to_the_caller) {
    cluster.connect_all();
    for (const Status status : {Status::compacted, Status::future_revision, Status::no_lease, Status::fenced,
                                Status::no_lock, Status::exhausted}) {
        const std::size_t call = cluster.write(kvstore::LeaseRevoke{kvstore::LeaseId(3)});
        const auto sent = cluster.take_envelopes();
        ASSERT_EQ(sent.size(), 1U);
        cluster.reply_all_operations(0, sent[0].second, status);
        cluster.reply_all_operations(1, sent[0].second, status);
        ASSERT_TRUE(cluster.writes[call]);
        EXPECT_EQ(cluster.writes[call]->certainty, Certainty::done);
        EXPECT_EQ(cluster.writes[call]->outcome.status, status);
    }
}

TEST_F(ClientSessionWrite, an_operation_beyond_the_limits_is_refused_before_it_is_sent) {
    cluster.connect_all();
    kvstore::Txn large;
    for (int i = 0; i < 4; ++i) {
        large.then.emplace_back(kvstore::Put{bytes_of("k" + std::to_string(i)), Bytes(limits::value_bytes_max)});
    }
    const std::size_t call = cluster.write(std::move(large));
    cluster.advance(10);
    ASSERT_TRUE(cluster.writes[call]);
    EXPECT_EQ(cluster.writes[call]->certainty, Certainty::not_applied);
    EXPECT_EQ(cluster.writes[call]->outcome.status, Status::invalid);
    EXPECT_NE(cluster.writes[call]->why.find("bytes in total"), std::string::npos);
    EXPECT_TRUE(cluster.take_envelopes().empty());
}

TEST_F(ClientSessionWrite, writes_that_must_follow_earlier_puts_wait_for_those_puts_and_are_then_sent_in_one_batch) {
    const consensus::Envelope first = launched();
    const OnWrite ignore = [](const WriteResult&) {};
    cluster.session.write(put("other"), cluster.now_ms, ignore);
    for (const char* value : {"2", "3", "4"}) {
        cluster.session.write(put("k", value), cluster.now_ms, ignore, {.order = Order::after_earlier_puts});
    }
    const auto beside = cluster.take_envelopes();
    ASSERT_EQ(beside.size(), 1U);
    EXPECT_EQ(beside[0].second.count, 1U);
    for (const consensus::Envelope& envelope : {beside[0].second, first}) {
        EXPECT_TRUE(cluster.take_envelopes().empty());
        cluster.reply_all_operations(0, envelope);
        cluster.reply_all_operations(1, envelope);
    }
    const auto after = cluster.take_envelopes();
    ASSERT_EQ(after.size(), 1U);
    EXPECT_EQ(after[0].second.count, 3U);
}

TEST(ClientCallTimeoutAndCancel, each_call_has_its_own_timeout_and_can_be_canceled) {
    for (const Verdict verdict : {Verdict::not_applied, Verdict::maybe_applied}) {
        ScriptedCluster cluster;
        if (verdict == Verdict::maybe_applied) {
            cluster.connect_all();
        }
        std::stop_source cancel;
        std::vector<Verdict> writes, reads;
        for (const CallOptions& call :
             {CallOptions{.timeout_ms = UINT64_MAX, .stop = cancel.get_token()}, CallOptions{50}}) {
            cluster.session.write(
                put("k"), cluster.now_ms, [&](const auto& result) { writes.push_back(result.verdict()); }, call);
            cluster.session.read(
                key_range("k"), cluster.now_ms, [&](const auto& result) { reads.push_back(result.verdict()); }, {},
                call);
        }
        (void)cluster.take();
        for (const std::uint64_t ms : {50U, 20'000U}) {
            cluster.advance(ms);
            EXPECT_EQ(writes.size() + reads.size(), 2U);
        }
        cancel.request_stop();
        cluster.advance(10);
        EXPECT_EQ(writes, std::vector(2, verdict));
        EXPECT_EQ(reads, std::vector(2, Verdict::not_applied));
    }
}

TEST(ClientWriteBatching, waits_briefly_to_batch_concurrent_callers_but_never_delays_a_single_one) {
    WriteGroup group;
    WriteGroup::Time now(std::chrono::seconds(1));
    for (const int callers : {1, 3, 10'000}) {
        group.answered(now);  // one that does not come back
        now += std::chrono::seconds(1);
        for (int i = 0; i < callers; ++i) {
            group.answered(now);
        }
        for (int i = 1; i < callers; ++i) {
            group.arrived(now);
            ASSERT_GT(group.leaves_at(), now);
            ASSERT_LT(group.leaves_at(), now + std::chrono::milliseconds(7));
        }
        group.arrived(now);
        EXPECT_LE(group.leaves_at(), now);
        group.sent(now, false);
    }
}

class ClientWriteBatchingDelay : public testing::Test {
 protected:
    // Sends a group of `writes`, after which one more write arrives.
    void arrive_behind(int writes, bool is_wide_area = false) {
        for (int i = 0; i < writes; ++i) {
            group_.arrived(now_);
        }
        group_.sent(now_, is_wide_area);
        group_.arrived(now_);
    }
    [[nodiscard]] bool is_held() const { return group_.leaves_at() > now_; }

    WriteGroup group_;
    WriteGroup::Time now_{std::chrono::seconds(1)};
};

TEST_F(ClientWriteBatchingDelay,
       a_write_queued_behind_in_flight_writes_waits_to_be_batched_with_the_writes_that_follow) {
    arrive_behind(2);
    now_ += std::chrono::milliseconds(2);
    EXPECT_TRUE(is_held());
    group_.answered(now_);
    group_.answered(now_);
    group_.arrived(now_);
    EXPECT_TRUE(is_held());
    group_.arrived(now_);
    EXPECT_FALSE(is_held());
}

TEST_F(ClientWriteBatchingDelay, the_batching_delay_ends_when_as_many_writes_are_queued_as_are_in_flight) {
    arrive_behind(2);
    EXPECT_TRUE(is_held());
    group_.arrived(now_);
    EXPECT_FALSE(is_held());
}

TEST_F(ClientWriteBatchingDelay, a_write_is_not_delayed_for_batching_if_the_round_trip_time_is_high) {
    arrive_behind(8, true);
    EXPECT_FALSE(is_held());
}

TEST_F(ClientWriteBatchingDelay, new_writes_are_no_longer_delayed_for_batching_once_the_in_flight_writes_have_stalled) {
    arrive_behind(8);
    ASSERT_TRUE(is_held());
    now_ += std::chrono::milliseconds(5);
    EXPECT_FALSE(is_held());
    arrive_behind(0);
    EXPECT_FALSE(is_held());
}

TEST_F(ClientWriteBatchingDelay, a_write_is_delayed_for_batching_at_most_6_ms_while_earlier_writes_complete_slowly) {
    arrive_behind(100);
    for (int i = 0; i < 6; ++i) {
        EXPECT_TRUE(is_held());
        now_ += std::chrono::milliseconds(1);
        group_.answered(now_);
    }
    EXPECT_FALSE(is_held());
}

// Returns the error message for an operation that the replicas keep rejecting with `status`.
std::string message_for_limit(kvstore::Operation operation, Status status) {
    ScriptedCluster rejecting;
    rejecting.connect_all();
    const std::size_t call = rejecting.write(std::move(operation));
    for (int round = 0; round < 2 && !rejecting.writes[call]; ++round) {
        const auto sent = rejecting.take_envelopes();
        rejecting.reply_all_operations(0, sent.at(0).second, status);
        rejecting.reply_all_operations(1, sent.at(0).second, status);
    }
    return rejecting.writes[call] ? rejecting.writes[call]->why : "";
}

TEST(ClientErrorMessages, every_refusal_names_its_reason) {
    for (const Status status : {Status::not_found, Status::mismatch, Status::no_lease, Status::fenced, Status::no_lock,
                                Status::compacted, Status::future_revision, Status::no_client, Status::exists}) {
        EXPECT_THAT(message_for_limit(put("k"), status), testing::StartsWith(std::string(to_string(status))));
    }
    EXPECT_EQ(message_for_limit(put("k"), Status::ok), "");
}

TEST(ClientErrorMessages, a_write_that_may_still_be_applied_advises_a_retry_that_cannot_apply_twice) {
    ScriptedCluster silent;
    silent.connect_all();
    const std::size_t call = silent.write(put("k"));
    ASSERT_EQ(silent.take_envelopes().size(), 1U);
    silent.advance(SessionOptions().timeout_ms);
    ASSERT_TRUE(silent.writes[call]);
    EXPECT_THAT(silent.writes[call]->why, testing::AllOf(testing::HasSubstr("may have been applied"),
                                                         testing::HasSubstr("even if a read does not show it"),
                                                         testing::HasSubstr("a transaction that compares")));
}

TEST(ClientLimitErrorMessages, a_resource_exhausted_error_names_only_the_limits_that_apply_to_the_operation) {
    using testing::AllOf, testing::HasSubstr, testing::Not;
    const auto why = [](kvstore::Operation operation) {
        return message_for_limit(std::move(operation), Status::exhausted);
    };
    const auto keys = HasSubstr("10000 keys per lease");
    const auto leases = HasSubstr("100000 leases per client");
    const kvstore::Put attached{bytes_of("a"), {}, kvstore::LeaseId(3)};
    const kvstore::Put expiring{bytes_of("b"), {}, {}, 5'000};
    EXPECT_THAT(why(attached), AllOf(keys, Not(leases)));
    EXPECT_THAT(why(expiring), AllOf(leases, Not(keys)));
    EXPECT_THAT(why(kvstore::LeaseGrant{5'000}), AllOf(leases, Not(keys)));
    EXPECT_THAT(why(kvstore::Txn{{}, {attached}, {expiring}}), AllOf(keys, leases));
    EXPECT_THAT(why(kvstore::LockAcquire{bytes_of("l"), kvstore::LeaseId(3)}), HasSubstr("256 entries"));
    EXPECT_THAT(why(kvstore::RightGrant{"bob", {}, 1}), HasSubstr("bob is at the limit of 64 permission prefixes"));
    EXPECT_THAT(why(kvstore::SnapshotTake{}), HasSubstr("less than 1000 ms ago"));
    EXPECT_THAT(kvstore::explain_status(kvstore::ClientAdd{}, Status::exhausted, {}), HasSubstr("10000 clients"));
}

TEST(ClientLimitErrorMessages, a_too_large_error_names_only_the_limits_that_apply_to_the_operation) {
    using testing::AllOf, testing::HasSubstr, testing::Not;
    const auto why = [](kvstore::Operation operation) {
        return message_for_limit(std::move(operation), Status::too_large);
    };
    EXPECT_THAT(why(kvstore::Delete{bytes_of("a"), bytes_of("b")}),
                AllOf(HasSubstr("10000 keys"), HasSubstr("64 MiB"), Not(HasSubstr("compares"))));
    kvstore::Txn txn{{}, {kvstore::Put{bytes_of("a"), {}}}, {}};
    EXPECT_THAT(why(txn), HasSubstr("it exceeds the work limit of one operation; split it"));
    txn.compares.push_back(
        {bytes_of("a"), kvstore::CompareTarget::version, kvstore::Relation::equal, 0, {}, bytes_of("b")});
    EXPECT_THAT(why(txn), AllOf(HasSubstr("compares a range"), Not(HasSubstr("deletes"))));
    EXPECT_THAT(kvstore::explain_status(key_range("b"), Status::too_large, kvstore::encode_count(400'000)),
                HasSubstr("work limit of 400000 units"));
}

}  // namespace
}  // namespace loyal::client
