// Whether a watch is denied (C6): what replicas say of it is from what each has executed so far, and a read decides.
#include <gtest/gtest.h>

#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client {
namespace {

using namespace test;

class ClientWatchPermissions : public testing::Test {
 protected:
    // Two replicas say that the client may not; the questions that follow.
    std::vector<std::pair<std::size_t, wire::Read>> denied_by_two() {
        cluster.connect_all();
        WatchOptions options;
        options.begin = bytes_of("k");
        options.from = kvstore::Revision(1);
        cluster.session.watch(WatchId(1), options, cluster.now_ms,
                              [this](const WatchNews& told) { news.push_back(told); });
        for (const ScriptedCluster::Sent& sent : cluster.take()) {
            const auto* asked = std::get_if<wire::Watch>(&sent.message);
            if (asked != nullptr && sent.to >= 2) {
                cluster.deliver(sent.to, wire::WatchEnd{asked->id, asked->nonce, 1, wire::WatchEndReason::denied, {}});
            }
        }
        return cluster.take_reads();
    }
    [[nodiscard]] bool ended() const { return news.back().kind == WatchNews::Kind::ended; }

    ScriptedCluster cluster;
    std::vector<WatchNews> news;
};

TEST_F(ClientWatchPermissions,
       a_watch_denied_by_f_plus_1_replicas_stays_open_if_a_quorum_read_shows_it_has_permission) {
    const auto questions = denied_by_two();
    ASSERT_EQ(questions.size(), 4U);
    EXPECT_FALSE(ended());
    for (const auto& [to, read] : questions) {
        cluster.answer_read(to, read, ScriptedCluster::value_result("k", ""), 10, 10);
    }
    cluster.advance(1'000);
    EXPECT_FALSE(ended());
}

TEST_F(ClientWatchPermissions, a_watch_denied_by_replicas_fails_as_permission_denied_if_a_quorum_read_is_denied_too) {
    for (const auto& [to, read] : denied_by_two()) {
        cluster.answer_query(to, read, {kvstore::Status::denied, {}}, 10, 10);
    }
    ASSERT_TRUE(ended());
    EXPECT_EQ(news.back().ending, WatchNews::Ending::denied);
}

// Each replica speaks of what it has executed so far, and the grant may be in the next block.
TEST_F(ClientWatchPermissions, opening_a_watch_fails_as_unavailable_if_replicas_deny_the_request_without_executing_it) {
    cluster.connect_all();
    WatchOptions options;
    options.begin = bytes_of("k");
    cluster.session.watch(WatchId(1), options, cluster.now_ms, [this](const WatchNews& told) { news.push_back(told); });
    while (news.empty()) {
        for (const auto& [to, envelope] : cluster.take_envelopes()) {
            cluster.refuse(to, envelope, wire::RefusalCode::denied);
        }
        cluster.advance(10);
    }
    ASSERT_TRUE(ended());
    EXPECT_EQ(news.back().ending, WatchNews::Ending::unavailable);
}

// ---- Rollbacks of the whole cluster. The scripted replicas report ten times their height as the revision.

class ClientRollbackDetection : public ClientWatchPermissions {
 protected:
    using Requests = std::vector<std::pair<std::size_t, wire::Read>>;

    void SetUp() override { cluster.connect_all(); }
    // Starts a watch after `revision`, and lets each replica i report that nothing has changed up to `reported[i]`.
    void watch_after(std::uint64_t revision, const std::vector<std::uint64_t>& reported = {}) {
        WatchOptions options;
        options.begin = bytes_of("k");
        options.from = kvstore::Revision(revision + 1);
        cluster.session.watch(WatchId(1), options, cluster.now_ms,
                              [this](const WatchNews& told) { news.push_back(told); });
        for (const ScriptedCluster::Sent& sent : cluster.take()) {
            const auto* asked = std::get_if<wire::Watch>(&sent.message);
            if (asked != nullptr && sent.to < reported.size()) {
                wire::WatchEvents events;
                events.id = asked->id;
                events.nonce = asked->nonce;
                events.number = 1;
                events.after = asked->after;
                events.upto = wire::end_of(kvstore::Revision(reported[sent.to]));
                events.live = true;
                cluster.deliver(sent.to, events);
            }
        }
    }
    Requests read(bool exact = true, std::optional<ReplicaIndex> stale_from = {}) {
        cluster.session.read(key_range("k"), cluster.now_ms,
                             [this](const ReadResult& result) { revealed.push_back(result.rolled_back); }, stale_from,
                             {.exact_revision = exact});
        return cluster.take_reads();
    }
    void answer(const Requests& requests, std::uint64_t height) {
        for (const auto& [to, request] : requests) {
            cluster.answer_read(to, request, ScriptedCluster::value_result("k", "v"), height, height);
        }
    }
    // Reconnects the first `replicas`, and answers the reads that follow. Returns the number of requests.
    std::size_t reconnect(std::size_t replicas, std::uint64_t height) {
        for (std::size_t replica = 0; replica < replicas; ++replica) {
            cluster.disconnect(replica);
            cluster.connect(replica);
        }
        const Requests requests = cluster.take_reads();
        for (const auto& [to, request] : requests) {
            cluster.answer_query(to, request, {kvstore::Status::no_lease, {}}, height, height);
        }
        return requests.size();
    }
    [[nodiscard]] Rollbacks rollbacks() const { return cluster.session.status().rollbacks; }

    std::vector<bool> revealed;
};

TEST_F(ClientRollbackDetection,
       the_client_reports_once_that_the_cluster_revision_went_backwards_and_cancels_its_watches) {
    watch_after(0);
    answer(read(), 10);
    const Requests first = read(), second = read();
    answer(first, 4);
    answer(second, 4);
    answer(read(), 5);
    EXPECT_EQ(revealed, (std::vector{false, true, false, false}));
    EXPECT_EQ(rollbacks().count, 1U);
    EXPECT_EQ(rollbacks().from, kvstore::Revision(100));
    EXPECT_EQ(rollbacks().to, kvstore::Revision(40));
    ASSERT_TRUE(ended());
    EXPECT_TRUE(news.back().rolled_back);
    EXPECT_EQ(news.back().ending, WatchNews::Ending::compacted);
}

TEST_F(ClientRollbackDetection, the_client_reports_a_cluster_rollback_if_a_read_is_older_than_an_acknowledged_write) {
    cluster.write(put("k"));
    const consensus::Envelope envelope = cluster.take_envelopes().at(0).second;
    kvstore::Outcome outcome = ScriptedCluster::outcome(envelope.seq0);
    outcome.revision = kvstore::Revision(41);
    cluster.reply(0, envelope, outcome);
    cluster.reply(1, envelope, outcome);
    answer(read(), 4);
    EXPECT_EQ(rollbacks().count, 1U);
}

TEST_F(ClientRollbackDetection, a_client_that_only_watches_detects_that_the_cluster_revision_went_backwards) {
    watch_after(0, {100, 100});
    EXPECT_EQ(reconnect(1, 10), 0U) << "one faulty replica causes no reads";
    EXPECT_EQ(reconnect(4, 10), 4U);
    EXPECT_FALSE(ended()) << "an ordinary restart";
    EXPECT_EQ(reconnect(4, 4), 4U);
    ASSERT_TRUE(ended());
    EXPECT_TRUE(news.back().rolled_back);
}

TEST_F(ClientRollbackDetection,
       a_lower_revision_from_a_concurrent_or_stale_read_is_not_reported_as_a_cluster_rollback) {
    const Requests overtaken = read();
    answer(read(), 10);
    answer(overtaken, 9);
    answer(read(true, ReplicaIndex(1)), 1);
    answer(read(false), 2);
    answer(read(true, ReplicaIndex(1)), 99);
    answer(read(false), 99);
    answer(read(), 10);
    EXPECT_EQ(revealed, std::vector<bool>(7, false));
}

TEST_F(ClientRollbackDetection, no_cluster_rollback_is_reported_for_a_watch_on_a_future_revision_or_one_lying_replica) {
    watch_after(500, {900, 500, 500, 500});
    for (const std::uint64_t lie : {99U, 1U}) {
        const Requests requests = read();
        answer({requests.front()}, lie);
        answer({requests.begin() + 1, requests.end()}, 10);
    }
    EXPECT_EQ(revealed, std::vector<bool>(2, false));
    EXPECT_FALSE(ended());
}

}  // namespace
}  // namespace loyal::client
