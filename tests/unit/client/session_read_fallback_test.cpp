// When a read is ordered (R4), and what counts as proof that a quorum works.
#include <gtest/gtest.h>

#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client {
namespace {

using namespace test;

class ClientReadConsensusFallback : public testing::Test {
 protected:
    // Starts a read, and returns its request.
    wire::Read start(std::uint64_t timeout_ms) {
        cluster.session.read(key_range("k"), cluster.now_ms, [](const ReadResult&) {}, {}, {.timeout_ms = timeout_ms});
        return cluster.take_reads().back().second;
    }
    void vote(const wire::Read& read, std::initializer_list<std::size_t> replicas) {
        for (const std::size_t from : replicas) {
            cluster.answer_read(from, read, ScriptedCluster::value_result("k", "v"), 10, 10);
        }
    }
    void disagree(wire::Read read) {
        read.want_result = true;  // Digests alone would suggest a large result.
        for (std::size_t from = 0; from < 4; ++from) {
            cluster.answer_read(from, read, ScriptedCluster::value_result("k", std::to_string(from)), 10, 10);
        }
    }
    [[nodiscard]] std::size_t ordered() const {
        return cluster.session.status().waiting + cluster.session.status().in_flight;
    }

    ScriptedCluster cluster;
};

TEST_F(ClientReadConsensusFallback,
       read_responses_from_a_quorum_update_the_last_quorum_contact_time_even_if_they_disagree) {
    cluster.connect_all();
    const wire::Read read = start(5'000);
    vote(read, {0, 1});
    EXPECT_FALSE(cluster.session.status().since_quorum_ms);
    disagree(start(5'000));
    cluster.advance(50);
    EXPECT_EQ(cluster.session.status().since_quorum_ms, 50U);
}

TEST_F(ClientReadConsensusFallback, a_completed_write_sets_the_last_quorum_contact_time_to_its_send_time) {
    cluster.write(put("k"));
    cluster.advance(2'000);
    cluster.connect_all();
    const consensus::Envelope envelope = cluster.take_envelopes().at(0).second;
    cluster.advance(50);
    cluster.reply_all_operations(0, envelope);
    cluster.reply_all_operations(1, envelope);
    EXPECT_EQ(cluster.session.status().since_quorum_ms, 50U);
}

TEST_F(ClientReadConsensusFallback,
       a_read_without_a_quorum_of_responses_falls_back_to_consensus_after_half_of_its_timeout) {
    cluster.connect_all();
    for (const std::uint64_t timeout_ms : {200U, 2'000U, 4'000U}) {
        const std::size_t before = ordered();
        vote(start(timeout_ms), {0, 1});
        cluster.advance(timeout_ms / 2 - 10);
        EXPECT_EQ(ordered(), before) << timeout_ms;
        cluster.advance(10);
        EXPECT_EQ(ordered(), before + 1) << timeout_ms;
        cluster.advance(timeout_ms);
    }
}

TEST_F(ClientReadConsensusFallback, replies_to_unknown_or_newer_reads_do_not_delay_the_fallback_to_consensus) {
    cluster.connect_all();
    vote(start(60'000), {0, 1});
    wire::Read unknown;
    unknown.nonce = 1'000'000;
    for (int i = 0; i < 21; ++i) {
        vote(unknown, {2});
        wire::Read newer = start(60'000);
        newer.want_result = true;
        vote(newer, {3, 0, 1});
        cluster.advance(100);
    }
    EXPECT_EQ(ordered(), 1U);
}

TEST_F(ClientReadConsensusFallback,
       a_read_does_not_fall_back_to_consensus_while_a_slow_replica_still_answers_earlier_reads) {
    cluster.connect_all();
    std::vector<wire::Read> older;
    older.reserve(30);
    for (int i = 0; i < 30; ++i) {
        older.push_back(start(60'000));
    }
    vote(start(60'000), {0, 1});
    for (const wire::Read& read : older) {
        cluster.advance(100);
        vote(read, {2});
    }
    EXPECT_EQ(ordered(), 0U);
}

TEST_F(ClientReadConsensusFallback, busy_responses_to_a_retry_cause_another_retry_instead_of_a_consensus_read) {
    cluster.connect_all();
    disagree(start(5'000));
    for (const auto& [to, read] : cluster.take_reads()) {
        cluster.refuse_read(to, read, wire::RefusalCode::busy);
    }
    EXPECT_EQ(ordered(), 0U);
    cluster.advance(100);
    EXPECT_EQ(cluster.take_reads().size(), 4U);
}

}  // namespace
}  // namespace loyal::client
