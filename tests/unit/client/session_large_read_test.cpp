// Large results (R5): one replica sends them, and the bytes in flight are bounded.
#include <gtest/gtest.h>

#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client {
namespace {

using namespace test;

class ClientLargeRead : public testing::Test {
 protected:
    using Requests = std::vector<std::pair<std::size_t, wire::Read>>;
    static constexpr std::size_t mib = 1U << 20U;

    ClientLargeRead() { cluster.connect_all(); }
    static kvstore::Range list(const std::string& begin = "k") {
        return {.begin = bytes_of(begin), .end = bytes_of("z")};
    }
    // The bytes that the replicas may send in response, if every result is larger than a small one.
    static std::size_t allowed_bytes(const Requests& requests) {
        std::size_t bytes = 0;
        for (const auto& [to, read] : requests) {
            if (read.wants(SessionOptions{}.read_small_bytes + 1)) {
                bytes += read.result_bytes_max == 0 ? 4 * mib : read.result_bytes_max;
            }
        }
        return bytes;
    }
    void respond(const Requests& requests) {
        for (const auto& [to, read] : requests) {
            cluster.answer_read(to, read, large, 10, 10);
        }
    }
    [[nodiscard]] std::size_t succeeded() const {
        return static_cast<std::size_t>(
            std::count_if(cluster.reads.begin(), cluster.reads.end(), [&](const auto& read) {
                return read && read->ok && read->path == ReadPath::fast && read->result == large;
            }));
    }

    ScriptedCluster cluster;
    const Bytes large = ScriptedCluster::value_result("k", std::string(40'000, 'v'));
    const Bytes other = ScriptedCluster::value_result("k", std::string(40'000, 'w'));
};

TEST_F(ClientLargeRead, the_full_result_is_fetched_from_only_one_replica_in_one_round_trip) {
    cluster.read(list());
    const Requests requests = cluster.take_reads();
    EXPECT_EQ(allowed_bytes(requests), 4 * mib);
    respond(requests);
    EXPECT_EQ(succeeded(), 1U);
    EXPECT_TRUE(cluster.take().empty());
}

TEST_F(ClientLargeRead, a_burst_of_reads_completes_without_consensus_and_requests_at_most_16_mib_at_a_time) {
    for (int i = 0; i < 150; ++i) {
        cluster.read(i % 2 == 0 ? list("k" + std::to_string(i)) : key_range("k" + std::to_string(i)));
    }
    for (Requests requests = cluster.take_reads(); !requests.empty(); requests = cluster.take_reads()) {
        EXPECT_LE(allowed_bytes(requests), 16 * mib);
        cluster.advance(10);
        respond(requests);
    }
    EXPECT_EQ(succeeded(), 150U);
}

TEST_F(ClientLargeRead, small_reads_do_not_wait_for_large_ones) {
    cluster.read(list());
    respond(cluster.take_reads());
    for (int i = 0; i < 1'000; ++i) {
        cluster.read(list());
    }
    (void)cluster.take_reads();
    const std::size_t key = cluster.read(key_range("a")), scan = cluster.read(list("y"));
    for (const auto& [to, read] : cluster.take_reads()) {
        cluster.answer_read(to, read, ScriptedCluster::value_result("y", "small"), 10, 10);
    }
    EXPECT_TRUE(cluster.reads[key] && cluster.reads[scan]);
}

TEST_F(ClientLargeRead, canceled_reads_are_not_resent_and_count_against_the_byte_limit_while_in_flight) {
    std::stop_source stop;
    for (int i = 0; i < 100; ++i) {
        cluster.session.read(list(), cluster.now_ms, [](const ReadResult&) {}, {}, {.stop = stop.get_token()});
    }
    const Requests sent = cluster.take_reads();
    stop.request_stop();
    cluster.advance(10);
    EXPECT_FALSE(cluster.session.busy());
    cluster.read(list());
    const Requests next = cluster.take_reads();
    EXPECT_EQ(next.size(), 4U);
    EXPECT_EQ(allowed_bytes(next), 0U);
    respond(sent);
    respond(next);
    respond(cluster.take_reads());
    EXPECT_EQ(succeeded(), 1U);
}

TEST_F(ClientLargeRead, accepts_a_late_result_without_falling_back_to_consensus) {
    cluster.read(list());
    const Requests requests = cluster.take_reads();
    respond({requests.begin() + 1, requests.end()});
    cluster.advance(1'000);
    EXPECT_TRUE(cluster.take_envelopes().empty());
    respond({requests.front()});
    EXPECT_EQ(succeeded(), 1U);
}

TEST_F(ClientLargeRead, falls_back_to_consensus_promptly_if_every_replica_refuses_to_send_the_result) {
    cluster.read(list());
    Requests requests = cluster.take_reads();
    respond({requests.begin() + 1, requests.end()});
    for (; !requests.empty(); requests = cluster.take_reads()) {
        cluster.refuse_read(requests.front().first, requests.front().second, wire::RefusalCode::busy);
    }
    cluster.advance(150);
    EXPECT_FALSE(cluster.take_envelopes().empty()) << "consensus chooses a revision for the next round";
}

TEST_F(ClientLargeRead, waits_only_briefly_for_a_silent_replica_after_the_others_disagree) {
    for (int i = 0; i < 4; ++i) {  // All replicas take equally long, so a delivery gets a second and none is slow.
        cluster.read(list());
        const Requests requests = cluster.take_reads();
        cluster.advance(250);
        respond(requests);
    }
    ASSERT_EQ(succeeded(), 4U);
    cluster.read(list());
    Requests requests = cluster.take_reads();
    ASSERT_EQ(requests.size(), 4U);
    requests.pop_back();
    for (const auto& [to, read] : requests) {
        cluster.answer_read(to, read, ScriptedCluster::value_result("k", std::string(40'000 + to, 'x')), 10, 10);
    }
    cluster.advance(250);
    EXPECT_TRUE(cluster.take_envelopes().empty()) << "the last replica may still be scanning";
    cluster.advance(200);
    EXPECT_FALSE(cluster.take_envelopes().empty());
}

TEST_F(ClientLargeRead, a_fast_false_result_does_not_shorten_the_timeout_for_slow_correct_replicas) {
    std::size_t replacements = 0;
    for (int i = 0; i < 5; ++i) {
        cluster.read(list());
        Requests requests = cluster.take_reads();
        respond({requests.begin() + 1, requests.end()});
        if (requests.front().first == 1) {
            cluster.answer_read(1, requests.front().second, other, 10, 10);
            requests = cluster.take_reads();
        }
        cluster.advance(1'000);
        replacements = cluster.take_reads().size();
        respond({requests.at(0)});
    }
    EXPECT_EQ(succeeded(), 5U);
    EXPECT_EQ(replacements, 0U);
}

TEST_F(ClientLargeRead, an_unrequested_full_result_is_dropped_unless_replicas_already_agree_on_its_digest) {
    cluster.read(list());
    const Requests requests = cluster.take_reads();
    auto [from, unrequested] = requests.back();
    ASSERT_FALSE(unrequested.want_result);
    unrequested.want_result = true;
    cluster.answer_read(from, unrequested, large, 10, 10);
    respond({requests[1], requests[2]});
    EXPECT_EQ(succeeded(), 0U);
    cluster.answer_read(from, unrequested, large, 10, 10);
    EXPECT_EQ(succeeded(), 1U);
}

TEST_F(ClientLargeRead, the_client_limits_the_memory_per_replica_for_results_that_are_larger_than_requested) {
    const Bytes huge = ScriptedCluster::value_result("k", std::string(900'000, 'v'));
    const auto completed = [&] {
        return std::count_if(cluster.reads.begin(), cluster.reads.end(),
                             [](const auto& read) { return read && read->ok; });
    };
    for (int i = 0; i < 48; ++i) {
        cluster.read(key_range("k"));
    }
    Requests requests = cluster.take_reads();
    std::stable_partition(requests.begin(), requests.end(), [](const auto& each) { return each.first == 1; });
    for (auto [to, read] : requests) {
        read.result_bytes_max = 0;
        cluster.answer_read(to, read, huge, 10, 10, to == 1);
    }
    EXPECT_LE(completed(), 19) << "18 fit in 16 MiB, and one more had an allowance";
    for (requests = cluster.take_reads(); !requests.empty(); requests = cluster.take_reads()) {
        for (const auto& [to, read] : requests) {
            cluster.answer_read(to, read, huge, 10, 10);
        }
    }
    EXPECT_EQ(completed(), 48);
}

TEST_F(ClientLargeRead, is_retried_at_a_revision_chosen_by_consensus_if_replicas_disagree) {
    const std::size_t index = cluster.read(list());
    const Requests first = cluster.take_reads();
    for (const auto& [to, read] : first) {
        cluster.answer_read(to, read, ScriptedCluster::value_result("k", std::string(40'000 + to, 'x')), 10, 10);
    }
    const consensus::Envelope envelope = cluster.take_envelopes().at(0).second;
    const auto ordered = kvstore::decode_operations(envelope.operations, envelope.count).value();
    EXPECT_EQ(std::get<kvstore::Range>(ordered.front().operation).limit, 1U);
    const kvstore::Outcome outcome = ScriptedCluster::outcome(envelope.seq0, kvstore::Status::ok, 12);
    cluster.reply(0, envelope, outcome);
    cluster.reply(1, envelope, outcome);
    for (const auto& [to, read] : first) {
        cluster.answer_read(to, read, other, 10, 10);
    }
    EXPECT_FALSE(cluster.reads[index]) << "those replies are not for the chosen revision";
    for (const auto& [to, read] : cluster.take_reads()) {
        EXPECT_EQ(std::get<kvstore::Range>(read.query).revision, outcome.revision);
        cluster.answer_read(to, read, large, 13 + to, 13);
    }
    EXPECT_EQ(cluster.reads[index].value().result, large);
    EXPECT_EQ(cluster.reads[index].value().revision, outcome.revision);
}

TEST(ClientLargeReadTimeout, the_read_timeout_scales_with_the_result_size_and_f_replicas_cannot_skew_it) {
    ReadSources sources;
    sources.delivered(ReplicaIndex(0), 100'000, 40'000);
    sources.delivered(ReplicaIndex(1), 200, 1'000'000);
    EXPECT_EQ(sources.wait_ms(300, 1'000'000, 1), 800U);
    sources.delivered(ReplicaIndex(2), 200, 1'000'000);
    sources.delivered(ReplicaIndex(0), 0, 40'000);
    EXPECT_EQ(sources.wait_ms(300, 1'000'000, 1), 800U);
    EXPECT_EQ(sources.wait_ms(300, 4'000'000, 1), 3'200U);
}

enum class BadSource : std::uint8_t { silent, digest_only, lies, forges, refuses, slow };

class ClientLargeReadByzantineSource : public ClientLargeRead, public testing::WithParamInterface<BadSource> {
 protected:
    void misbehave(std::size_t from, const wire::Read& read) {
        wire::ReadReply forged;
        forged.nonce = read.nonce;
        forged.digest = crypto::digest_of("read", kvstore::encode_query_answer({kvstore::Status::ok, large}));
        forged.result = kvstore::encode_query_answer({kvstore::Status::ok, other});
        switch (GetParam()) {
            case BadSource::silent: return;
            case BadSource::digest_only: return cluster.answer_read(from, read, large, 10, 10, false);
            case BadSource::slow: cluster.advance(250); return cluster.answer_read(from, read, large, 10, 10);
            case BadSource::lies: return cluster.answer_read(from, read, other, 10, 10);
            case BadSource::forges: return cluster.deliver(from, forged);
            case BadSource::refuses: return cluster.refuse_read(from, read, wire::RefusalCode::busy);
        }
    }
};

TEST_P(ClientLargeReadByzantineSource,
       a_byzantine_replica_chosen_to_send_the_full_result_delays_one_read_and_is_then_avoided) {
    const std::uint64_t began_ms = cluster.now_ms;
    std::size_t chosen = 0;
    for (int i = 0; i < 80; ++i) {
        const std::size_t index = cluster.read(list());
        while (!cluster.reads[index]) {
            const Requests requests = cluster.take_reads();
            for (const auto& [to, read] : requests) {
                if (to == 2 && read.wants(large.size())) {
                    ++chosen;
                    misbehave(to, read);
                } else {
                    cluster.answer_read(to, read, large, 10, 10);
                }
            }
            cluster.advance(requests.empty() ? 10 : 0);
        }
    }
    EXPECT_EQ(succeeded(), 80U);
    EXPECT_EQ(chosen, 1U);
    EXPECT_LE(cluster.now_ms - began_ms, 300U);
}

INSTANTIATE_TEST_SUITE_P(Each, ClientLargeReadByzantineSource,
                         testing::Values(BadSource::silent, BadSource::digest_only, BadSource::lies, BadSource::forges,
                                         BadSource::refuses, BadSource::slow));

}  // namespace
}  // namespace loyal::client
