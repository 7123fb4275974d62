#include <gtest/gtest.h>

#include "base/limits.h"
#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client {
namespace {

using namespace test;

class ClientSessionRead : public testing::Test {
 protected:
    std::vector<std::pair<std::size_t, wire::Read>> asked() {
        cluster.connect_all();
        index = cluster.read(key_range("k"));
        return cluster.take_reads();
    }
    [[nodiscard]] const std::optional<ReadResult>& result() const { return cluster.reads.at(index); }
    [[nodiscard]] std::string value() const { return string_of(result()->range.items.at(0).value); }

    ScriptedCluster cluster;
    std::size_t index = 0;
    const Bytes old_value = ScriptedCluster::value_result("k", "old");
    const Bytes new_value = ScriptedCluster::value_result("k", "new");
    const kvstore::QueryAnswer denial{kvstore::Status::denied, {}};
};

TEST_F(ClientSessionRead, queries_all_replicas_and_accepts_a_quorum_of_equal_responses) {
    const auto questions = asked();
    ASSERT_EQ(questions.size(), 4U);
    std::size_t in_full = 0;
    for (const auto& [to, read] : questions) {
        in_full += read.want_result ? 1U : 0U;
    }
    EXPECT_EQ(in_full, 2U) << "f+1 send the result, the others its digest";
    for (std::size_t i = 0; i < 2; ++i) {
        cluster.answer_read(questions[i].first, questions[i].second, new_value, 10, 10);
        EXPECT_FALSE(result());
    }
    cluster.answer_read(questions[2].first, questions[2].second, new_value, 12, 12);
    ASSERT_TRUE(result());
    EXPECT_TRUE(result()->ok);
    EXPECT_EQ(result()->path, ReadPath::fast);
    EXPECT_EQ(value(), "new");
    EXPECT_EQ(result()->replicas.size(), 3U);
    EXPECT_EQ(result()->executed, Height(10));
}

// ---- A quorum is asked first while that goes well

class ClientMinimalQuorumRead : public ClientSessionRead {
 protected:
    // Reads that go well, asked of everybody, until only a quorum is asked; the questions of that one.
    std::vector<std::pair<std::size_t, wire::Read>> spared() {
        for (int i = 0; i < 1'000; ++i) {
            const auto questions = asked();
            if (questions.size() < 4) {
                return questions;
            }
            for (std::size_t k = 0; k < 3; ++k) {
                cluster.answer_read(questions[k].first, questions[k].second, new_value, 10, 10);
            }
        }
        return {};
    }
};

TEST_F(ClientMinimalQuorumRead, queries_only_a_quorum_and_requests_the_full_result_from_f_plus_1) {
    const auto questions = spared();
    ASSERT_EQ(questions.size(), 3U);
    EXPECT_EQ(questions[0].second.want_result + questions[1].second.want_result + questions[2].second.want_result, 2);
    for (const auto& [to, read] : questions) {
        EXPECT_FALSE(result());
        cluster.answer_read(to, read, new_value, 10, 10);
    }
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->path, ReadPath::fast);
    EXPECT_EQ(asked().size(), 3U) << "and goes on so";
}

TEST_F(ClientMinimalQuorumRead, a_large_result_is_requested_from_one_replica_and_from_f_plus_1_after_a_wrong_response) {
    const Bytes long_value = ScriptedCluster::value_result("k", std::string(4'096, 'v'));
    for (const auto& [to, read] : spared()) {
        cluster.answer_read(to, read, long_value, 10, 10);
    }
    const auto copies = [](const auto& requests) {
        return std::ranges::count_if(requests, [](const auto& each) { return each.second.want_result; });
    };
    const auto requests = asked();
    ASSERT_EQ(requests.size(), 3U);
    ASSERT_EQ(copies(requests), 1);
    for (const auto& [to, read] : requests) {
        cluster.answer_read(to, read, read.want_result ? old_value : long_value, 10, 10);
    }
    ASSERT_FALSE(result());
    ASSERT_FALSE(requests[1].second.want_result);
    for (const auto& [to, read] : cluster.take_reads()) {
        if (to == requests[1].first) {  // Neither a timeout nor the fourth replica is needed.
            cluster.answer_read(to, read, long_value, 10, 10);
        }
    }
    ASSERT_TRUE(result());
    EXPECT_EQ(value().size(), 4'096U);
    EXPECT_EQ(copies(asked()), 2);
}

TEST_F(ClientMinimalQuorumRead, queries_the_remaining_replica_if_the_quorum_disagrees) {
    const auto questions = spared();
    ASSERT_EQ(questions.size(), 3U);
    cluster.answer_read(questions[0].first, questions[0].second, new_value, 10, 10);
    cluster.answer_read(questions[1].first, questions[1].second, old_value, 10, 10);  // a lie
    EXPECT_TRUE(cluster.take_reads().empty());
    cluster.answer_read(questions[2].first, questions[2].second, old_value, 9, 10);  // honest, but behind its lock
    ASSERT_FALSE(result());
    const auto rest = cluster.take_reads();
    ASSERT_EQ(rest.size(), 1U);
    EXPECT_TRUE(rest[0].second.want_result);
    cluster.answer_read(rest[0].first, rest[0].second, new_value, 10, 10);
    ASSERT_TRUE(result());
    EXPECT_EQ(value(), "new");
}

TEST_F(ClientMinimalQuorumRead, queries_all_replicas_after_one_stays_silent) {
    const auto questions = spared();
    ASSERT_EQ(questions.size(), 3U);
    cluster.answer_read(questions[0].first, questions[0].second, new_value, 10, 10);
    cluster.answer_read(questions[1].first, questions[1].second, new_value, 10, 10);
    cluster.advance(10);
    EXPECT_TRUE(cluster.take_reads().empty());
    cluster.advance(20);
    const auto rest = cluster.take_reads();
    ASSERT_EQ(rest.size(), 1U);
    cluster.answer_read(rest[0].first, rest[0].second, new_value, 10, 10);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->path, ReadPath::fast);
    EXPECT_EQ(asked().size(), 4U);
}

// Found by ClientByzantineReplies: its round never ended then.
TEST_F(ClientMinimalQuorumRead, a_read_is_retried_on_timeout_even_if_a_replica_outside_the_queried_quorum_reconnects) {
    cluster.advance(10);
    const auto questions = spared();
    ASSERT_EQ(questions.size(), 3U);
    const std::size_t left_out = 6 - questions[0].first - questions[1].first - questions[2].first;
    cluster.disconnect(left_out);
    cluster.connect(left_out);
    EXPECT_EQ(cluster.take_reads().size(), 1U);
    cluster.advance(250);
    EXPECT_TRUE(cluster.take_reads().empty());
    cluster.advance(100);
    EXPECT_EQ(cluster.take_reads().size(), 4U) << "the request is repeated";
}

TEST_F(ClientMinimalQuorumRead, queries_another_replica_immediately_after_a_disconnection) {
    const auto questions = spared();
    ASSERT_EQ(questions.size(), 3U);
    cluster.answer_read(questions[0].first, questions[0].second, new_value, 10, 10);
    cluster.answer_read(questions[1].first, questions[1].second, new_value, 10, 10);
    cluster.disconnect(questions[2].first);
    const auto rest = cluster.take_reads();
    ASSERT_EQ(rest.size(), 1U);
    cluster.answer_read(rest[0].first, rest[0].second, new_value, 10, 10);
    EXPECT_TRUE(result());
}

TEST_F(ClientSessionRead, accepts_f_plus_1_responses_that_reach_the_read_index) {
    const auto questions = asked();
    cluster.answer_read(questions[2].first, questions[2].second, old_value, 8, 8);
    cluster.answer_read(questions[0].first, questions[0].second, new_value, 10, 10);
    EXPECT_FALSE(result());
    cluster.answer_read(questions[1].first, questions[1].second, new_value, 10, 9);
    ASSERT_TRUE(result());
    EXPECT_EQ(value(), "new");
}

// Pitfall 9, the client's side: R2 knows nothing of the write, R3 lies the same old value; without a third answer
// nothing is believed, and the third has waited for its lock.
TEST_F(ClientSessionRead, a_stale_response_and_a_matching_byzantine_one_are_not_accepted) {
    const auto questions = asked();
    std::map<std::size_t, wire::Read> to;
    for (const auto& [replica, read] : questions) {
        to[replica] = read;
    }
    cluster.answer_read(2, to[2], old_value, 4, 4);
    cluster.answer_read(3, to[3], old_value, 4, 4);
    EXPECT_FALSE(result());
    cluster.answer_read(1, to[1], new_value, 5, 5);
    EXPECT_FALSE(result());
    cluster.answer_read(0, to[0], new_value, 5, 5);
    if (!result()) {
        // Neither of R0 and R1 had been asked for the result in full: the second round brings it.
        for (const auto& [replica, read] : cluster.take_reads()) {
            cluster.answer_read(replica, read, replica <= 1 ? new_value : old_value, replica <= 1 ? 5 : 4,
                                replica <= 1 ? 5 : 4);
        }
    }
    ASSERT_TRUE(result());
    EXPECT_EQ(value(), "new");
}

TEST_F(ClientSessionRead, ignores_a_result_that_does_not_match_its_digest) {
    const auto questions = asked();
    wire::ReadReply forged;
    forged.nonce = questions[0].second.nonce;
    forged.digest = crypto::digest_of("read", old_value);
    forged.result = new_value;
    forged.executed = forged.lock = Height(10);
    cluster.deliver(questions[0].first, forged);
    cluster.answer_read(questions[1].first, questions[1].second, old_value, 10, 10);
    cluster.answer_read(questions[2].first, questions[2].second, old_value, 10, 10);
    EXPECT_FALSE(result()) << "two honest answers are not q";
    cluster.answer_read(questions[3].first, questions[3].second, old_value, 10, 10);
    ASSERT_TRUE(result());
    EXPECT_EQ(value(), "old");
}

TEST_F(ClientSessionRead, counts_each_replica_once) {
    const auto questions = asked();
    for (int i = 0; i < 4; ++i) {
        cluster.answer_read(questions[0].first, questions[0].second, old_value, 10, 10);
    }
    EXPECT_FALSE(result());
}

TEST_F(ClientSessionRead, retries_after_a_disagreement_and_then_reads_through_consensus) {
    auto questions = asked();
    const auto disagree = [&] {
        std::uint64_t executed = 10;
        for (const auto& [to, read] : questions) {
            cluster.answer_read(to, read, ScriptedCluster::value_result("k", std::to_string(executed)), executed, 20);
            ++executed;
        }
    };
    disagree();
    EXPECT_FALSE(result());
    const std::uint64_t first_nonce = questions[0].second.nonce;
    questions = cluster.take_reads();
    ASSERT_EQ(questions.size(), 4U);
    for (const auto& [to, read] : questions) {
        EXPECT_TRUE(read.want_result);
        EXPECT_EQ(read.min_executed, Height(12)) << "10 to 13 were claimed; two replicas claim 12";
        EXPECT_NE(read.nonce, first_nonce);
    }
    disagree();
    const auto envelopes = cluster.take_envelopes();
    ASSERT_EQ(envelopes.size(), 1U);
    kvstore::Outcome outcome = ScriptedCluster::outcome(envelopes[0].second.seq0);
    outcome.result = new_value;
    cluster.reply(1, envelopes[0].second, outcome);
    cluster.reply(2, envelopes[0].second, outcome, false);
    ASSERT_TRUE(result());
    EXPECT_TRUE(result()->ok);
    EXPECT_EQ(result()->path, ReadPath::ordered);
    EXPECT_EQ(value(), "new");
}

TEST_F(ClientSessionRead, a_timeout_repeats_the_read_without_using_consensus) {
    (void)asked();
    cluster.advance(300);
    EXPECT_EQ(cluster.take_reads().size(), 4U);
    cluster.advance(4'600);
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.advance(100);
    ASSERT_TRUE(result());
    EXPECT_FALSE(result()->ok);
    EXPECT_FALSE(result()->integrity) << "silence is no contradiction";
}

TEST_F(ClientSessionRead, answers_of_a_quorum_that_never_agree_are_an_integrity_failure) {
    auto questions = asked();
    while (!result()) {
        for (const auto& [to, read] : questions) {
            cluster.answer_read(to, read, ScriptedCluster::value_result("k", std::to_string(to)), 10, 10);
        }
        cluster.advance(10);
        questions = cluster.take_reads();
    }
    EXPECT_FALSE(result()->ok);
    EXPECT_TRUE(result()->integrity);
}

TEST_F(ClientSessionRead, late_replies_still_complete_the_read_on_the_fast_path) {
    const auto first = asked();
    cluster.advance(3'000);
    for (const auto& [to, read] : first) {
        cluster.answer_read(to, read, new_value, 10, 10);
    }
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->path, ReadPath::fast);
}

TEST_F(ClientSessionRead, a_read_is_retried_if_the_key_changes_between_receiving_digests_and_fetching_the_value) {
    bool is_first_in_full = true;  // That replica stays silent, and the other one with the full result lags.
    for (const auto& [to, read] : asked()) {
        if (!read.want_result) {
            cluster.answer_read(to, read, old_value, 10, 10);
        } else if (!std::exchange(is_first_in_full, false)) {
            cluster.answer_read(to, read, ScriptedCluster::value_result("k", "older"), 9, 9);
        }
    }
    std::vector<std::pair<std::size_t, wire::Read>> source;
    for (int i = 0; i < 100 && source.empty(); ++i) {
        cluster.advance(10);
        source = cluster.take_reads();
    }
    ASSERT_EQ(source.size(), 1U);
    cluster.refuse_read(source[0].first, source[0].second, wire::RefusalCode::busy);
    source = cluster.take_reads();
    ASSERT_EQ(source.size(), 1U) << "a busy voter is replaced by another one";
    cluster.answer_read(source[0].first, source[0].second, new_value, 11, 11);
    for (const auto& [to, read] : cluster.take_reads()) {
        EXPECT_EQ(read.min_executed, Height(10));
        cluster.answer_read(to, read, new_value, 11, 11);
    }
    ASSERT_TRUE(result());
    EXPECT_EQ(value(), "new");
}

TEST_F(ClientSessionRead, responses_of_one_replica_to_a_read_and_to_its_retry_count_once_toward_the_quorum) {
    const auto first = asked();
    for (std::size_t i = 0; i < 3; ++i) {
        cluster.answer_read(first[i].first, first[i].second, ScriptedCluster::value_result("k", std::to_string(i)), 10,
                            10);
    }
    cluster.advance(300);
    const auto second = cluster.take_reads();
    ASSERT_EQ(second.size(), 4U);
    cluster.answer_read(first[3].first, first[3].second, old_value, 10, 10);
    cluster.answer_read(first[3].first, second[0].second, old_value, 10, 10);
    EXPECT_FALSE(result());
}

TEST_F(ClientSessionRead, falls_back_to_consensus_if_only_f_plus_1_replicas_respond) {
    const auto questions = asked();
    cluster.answer_read(questions[0].first, questions[0].second, new_value, 10, 10);
    cluster.answer_read(questions[1].first, questions[1].second, new_value, 10, 10);
    cluster.advance(2'000);
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.advance(100);
    EXPECT_FALSE(cluster.take_envelopes().empty());
}

TEST_F(ClientSessionRead, goes_directly_through_consensus_only_while_no_quorum_is_connected) {
    cluster.connect(0);
    cluster.connect(1);
    cluster.advance(300);
    (void)cluster.read(key_range("k"));
    EXPECT_FALSE(cluster.take_envelopes().empty());

    cluster.connect(2);
    cluster.advance(300);
    (void)cluster.take();
    (void)cluster.read(key_range("k"));
    EXPECT_EQ(cluster.take_reads().size(), 3U);
}

TEST_F(ClientSessionRead, a_read_does_not_fall_back_to_consensus_while_pending_connections_could_complete_a_quorum) {
    cluster.connect(0);
    cluster.connect(1);
    (void)cluster.read(key_range("k"));
    for (const auto& [to, read] : cluster.take_reads()) {
        cluster.answer_read(to, read, new_value, 10, 10);
    }
    cluster.session.not_reached(consensus::ReplicaIndex(2), "refused", false, cluster.now_ms);
    cluster.advance(10);
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.session.not_reached(consensus::ReplicaIndex(3), "refused", false, cluster.now_ms);
    cluster.advance(10);
    EXPECT_FALSE(cluster.take_envelopes().empty());
}

TEST_F(ClientSessionRead, busy_replicas_are_asked_again_after_a_pause) {
    for (const auto& [to, read] : asked()) {
        cluster.refuse_read(to, read, wire::RefusalCode::busy);
    }
    EXPECT_TRUE(cluster.take().empty());
    cluster.advance(100);
    for (const auto& [to, read] : cluster.take_reads()) {
        cluster.answer_read(to, read, new_value, 10, 10);
    }
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->path, ReadPath::fast);
}

TEST_F(ClientSessionRead, a_read_refreshes_the_last_quorum_contact_but_late_write_replies_do_not) {
    cluster.connect_all();
    cluster.write(put("k"));
    const consensus::Envelope envelope = cluster.take_envelopes().at(0).second;
    EXPECT_FALSE(cluster.session.status().since_quorum_ms);
    cluster.advance(2'000);
    cluster.reply_all_operations(0, envelope);
    cluster.reply_all_operations(1, envelope);
    EXPECT_EQ(cluster.session.status().since_quorum_ms, 2'000U);
    for (const auto& [to, read] : asked()) {
        cluster.answer_read(to, read, new_value, 10, 10);
    }
    EXPECT_EQ(cluster.session.status(cluster.now_ms + 7).since_quorum_ms, 7U);
}

// ---- Denied (C6)

TEST_F(ClientSessionRead, a_read_fails_as_permission_denied_only_after_a_quorum_of_replicas_has_denied_it) {
    const auto questions = asked();
    cluster.answer_query(questions[0].first, questions[0].second, denial, 10, 10);
    cluster.answer_query(questions[1].first, questions[1].second, denial, 10, 10);
    EXPECT_FALSE(result());
    cluster.answer_query(questions[2].first, questions[2].second, denial, 9, 9);
    ASSERT_TRUE(result());
    EXPECT_TRUE(result()->denied);
    EXPECT_FALSE(result()->ok);
}

// Two have yet to execute the grant, which is in the block that the others have locked and executed.
TEST_F(ClientSessionRead, stale_permission_denials_from_lagging_replicas_are_not_accepted) {
    const auto questions = asked();
    cluster.answer_query(questions[2].first, questions[2].second, denial, 9, 9);
    cluster.answer_query(questions[3].first, questions[3].second, denial, 9, 9);
    EXPECT_FALSE(result());
    cluster.answer_read(questions[0].first, questions[0].second, new_value, 10, 10);
    cluster.answer_read(questions[1].first, questions[1].second, new_value, 10, 10);
    ASSERT_TRUE(result());
    EXPECT_EQ(value(), "new");
}

// A rejection names no heights, so the replica may be behind.
TEST_F(ClientSessionRead, rejections_for_lack_of_permission_send_the_read_through_consensus) {
    for (const auto& [to, request] : asked()) {
        cluster.refuse_read(to, request, wire::RefusalCode::denied);
    }
    for (const auto& [to, request] : cluster.take_reads()) {
        cluster.refuse_read(to, request, wire::RefusalCode::denied);
    }
    EXPECT_FALSE(result());
    EXPECT_FALSE(cluster.take_envelopes().empty());
}

TEST_F(ClientSessionRead, is_sent_to_a_replica_that_reconnects) {
    cluster.connect(0);
    cluster.connect(1);
    index = cluster.read(key_range("k"));
    auto questions = cluster.take_reads();
    ASSERT_EQ(questions.size(), 2U);
    cluster.answer_read(0, questions[0].second, new_value, 10, 10);
    cluster.answer_read(1, questions[0].second, new_value, 10, 10);
    EXPECT_FALSE(result());
    cluster.connect(2);
    questions = cluster.take_reads();
    ASSERT_EQ(questions.size(), 1U);
    cluster.answer_read(2, questions[0].second, new_value, 10, 10);
    ASSERT_TRUE(result());
    EXPECT_EQ(value(), "new");
}

TEST_F(ClientSessionRead, a_stale_read_returns_the_response_of_the_chosen_replica) {
    cluster.connect_all();
    index = cluster.read(key_range("k"), ReplicaIndex(2));
    const auto questions = cluster.take_reads();
    ASSERT_EQ(questions.size(), 1U);
    EXPECT_EQ(questions[0].first, 2U);
    EXPECT_TRUE(questions[0].second.stale);
    cluster.answer_read(1, questions[0].second, new_value, 10, 10);
    EXPECT_FALSE(result()) << "another replica was not asked";
    cluster.answer_read(2, questions[0].second, old_value, 7, 0);
    ASSERT_TRUE(result());
    EXPECT_EQ(result()->path, ReadPath::stale);
    EXPECT_EQ(result()->executed, Height(7));
    EXPECT_EQ(value(), "old");
}

TEST_F(ClientSessionRead, a_malformed_query_is_refused_by_the_client) {
    cluster.connect_all();
    index = cluster.read(key_range(std::string(limits::tree_key_bytes_max + 1, 'k')));
    cluster.advance(10);
    ASSERT_TRUE(result());
    EXPECT_FALSE(result()->ok);
    EXPECT_EQ(result()->status, kvstore::Status::invalid);
    EXPECT_TRUE(cluster.take_reads().empty());
}

TEST_F(ClientSessionRead, a_compacted_error_needs_the_same_agreement_as_a_value) {
    const auto questions = asked();
    const kvstore::QueryAnswer compacted{kvstore::Status::compacted, kvstore::encode_count(17)};
    cluster.answer_query(questions[0].first, questions[0].second, compacted, 10, 10);
    cluster.answer_read(questions[3].first, questions[3].second, new_value, 10, 10);
    EXPECT_FALSE(result()) << "one says so, another has a value";
    cluster.answer_query(questions[1].first, questions[1].second, compacted, 10, 10);
    ASSERT_TRUE(result());
    EXPECT_FALSE(result()->ok);
    EXPECT_FALSE(result()->integrity);
    EXPECT_EQ(result()->status, kvstore::Status::compacted);
    EXPECT_EQ(kvstore::decode_count(result()->result), 17U);
    EXPECT_EQ(result()->replicas.size(), 2U);
}

TEST_F(ClientSessionRead, a_query_for_a_distributed_lock_returns_its_fencing_token_and_queue) {
    cluster.connect_all();
    index = cluster.read(kvstore::LockQuery{bytes_of("lock")});
    kvstore::LockReport report;
    report.token = 3;
    report.queue.push_back({kvstore::LeaseId(5), {}, bytes_of("me")});
    for (const auto& [to, read] : cluster.take_reads()) {
        cluster.answer_query(to, read, {kvstore::Status::ok, kvstore::encode_lock_report(report)}, 10, 10);
    }
    ASSERT_TRUE(result());
    EXPECT_TRUE(result()->ok);
    EXPECT_EQ(kvstore::decode_lock_report(result()->result), report);
}

TEST_F(ClientSessionRead, ignores_a_response_of_the_wrong_kind) {
    cluster.connect_all();
    index = cluster.read(kvstore::LockQuery{bytes_of("lock")});
    for (const auto& [to, read] : cluster.take_reads()) {
        cluster.answer_query(to, read, {kvstore::Status::ok, Bytes{1, 2, 3}}, 10, 10);
    }
    ASSERT_TRUE(result());
    EXPECT_FALSE(result()->ok);
    EXPECT_TRUE(result()->integrity);
}

TEST_F(ClientSessionRead, an_ordered_read_goes_directly_through_consensus) {
    cluster.connect_all();
    std::optional<ReadResult> read;
    cluster.session.read_in_order(key_range("k"), cluster.now_ms, [&](const ReadResult& answer) { read = answer; });
    const auto envelopes = cluster.take_envelopes();
    ASSERT_EQ(envelopes.size(), 1U);
    const auto operations = kvstore::decode_operations(envelopes[0].second.operations, envelopes[0].second.count);
    ASSERT_TRUE(operations);
    EXPECT_TRUE(std::holds_alternative<kvstore::Range>(operations->front().operation));
    kvstore::Outcome outcome = ScriptedCluster::outcome(envelopes[0].second.seq0);
    outcome.result = new_value;
    cluster.reply(0, envelopes[0].second, outcome);
    EXPECT_FALSE(read);
    cluster.reply(1, envelopes[0].second, outcome);
    ASSERT_TRUE(read);
    EXPECT_TRUE(read->ok);
    EXPECT_EQ(read->path, ReadPath::ordered);
    EXPECT_EQ(read->revision, outcome.revision) << "exact: it is part of what was agreed on";
    EXPECT_EQ(string_of(read->range.items.at(0).value), "new");
}

TEST_F(ClientSessionRead, queues_any_number_of_reads_and_bounds_those_in_flight) {
    cluster.connect_all();
    for (int i = 0; i < 2'000; ++i) {
        cluster.read(key_range("k"));
    }
    std::size_t answered = 0;
    for (;;) {
        const auto questions = cluster.take_reads();
        if (questions.empty()) {
            break;
        }
        EXPECT_LE(questions.size(), 4 * 512U);
        for (const auto& [to, read] : questions) {
            cluster.answer_read(to, read, new_value, 10, 10);
        }
    }
    for (const auto& read : cluster.reads) {
        answered += read && read->ok ? 1U : 0U;
    }
    EXPECT_EQ(answered, 2'000U);
}

TEST(ClientReadCrashMode, one_response_suffices_if_it_reaches_the_read_index_of_a_majority) {
    ScriptedCluster cluster(3, FaultModel::crash);
    cluster.connect_all();
    const std::size_t index = cluster.read(key_range("k"));
    auto questions = cluster.take_reads();
    const Bytes old_value = ScriptedCluster::value_result("k", "old");
    const Bytes new_value = ScriptedCluster::value_result("k", "new");
    cluster.answer_read(questions[1].first, questions[1].second, old_value, 7, 7);
    EXPECT_FALSE(cluster.reads[index]);
    cluster.answer_read(questions[0].first, questions[0].second, new_value, 10, 10);
    ASSERT_TRUE(cluster.reads[index]);
    EXPECT_EQ(string_of(cluster.reads[index]->range.items.at(0).value), "new");
}

TEST_F(ClientSessionRead, one_byzantine_replica_cannot_falsify_the_revision_that_an_exact_revision_read_returns) {
    cluster.connect_all();
    std::optional<ReadResult> answer;
    cluster.session.read(key_range("k"), cluster.now_ms, [&](const ReadResult& read) { answer = read; }, {},
                         {.exact_revision = true});
    wire::ReadReply reply;
    reply.nonce = cluster.take_reads().at(0).second.nonce;
    reply.result = kvstore::encode_query_answer({kvstore::Status::ok, new_value});
    reply.digest = crypto::digest_of("read", *reply.result);
    for (std::size_t from = 0; from < 3; ++from) {  // the liar's height is the w-th lowest
        reply.executed = Height(10 + from);
        reply.revision = kvstore::Revision(from == 1 ? 999 : 7);
        cluster.deliver(from, reply);
    }
    EXPECT_EQ(answer.value().revision, kvstore::Revision(7));
}

TEST_F(ClientSessionRead, a_denied_read_through_consensus_reports_the_revision_and_the_replicas_that_denied_it) {
    cluster.connect_all();
    ReadResult answer;
    cluster.session.read_in_order(key_range("k"), cluster.now_ms, [&](const ReadResult& read) { answer = read; });
    const consensus::Envelope envelope = cluster.take_envelopes().at(0).second;
    kvstore::Outcome outcome = ScriptedCluster::outcome(envelope.seq0, kvstore::Status::denied);
    outcome.revision = kvstore::Revision(7);
    cluster.reply(0, envelope, outcome);
    cluster.reply(1, envelope, outcome);
    EXPECT_EQ(answer.verdict(), Verdict::refused);
    EXPECT_EQ(answer.replicas.size(), 2U);
    EXPECT_EQ(answer.revision, outcome.revision);
}

}  // namespace
}  // namespace loyal::client
