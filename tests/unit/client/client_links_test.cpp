// The client library over real sockets.
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <future>
#include <thread>

#include "client/recipes/lease_keeper.h"
#include "tests/unit/client/loopback_cluster.h"
#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client {
namespace {

using namespace test;
using Clock = std::chrono::steady_clock;

std::unique_ptr<Client> open(ClientOptions options) {
    auto client = Client::open(std::move(options));
    EXPECT_TRUE(client) << client.error().message;
    return std::move(*client);
}
// A call with this timeout returns only if the client recognizes that it cannot succeed.
constexpr std::uint64_t hour_ms = 3'600'000;

ClientOptions without_timeout(ClientOptions options) {
    options.timeout_ms = hour_ms;
    return options;
}

TEST(ClientOverSockets, writes_and_reads_back) {
    LoopbackCluster cluster;
    const auto client = open(cluster.options());
    const WriteResult written = client->write_sync(put("k", "value"));
    ASSERT_EQ(written.certainty, Certainty::done) << written.why;
    EXPECT_GE(written.replicas.size(), 2U);
    const ReadResult read = client->read_sync(key_range("k"));
    ASSERT_TRUE(read.ok) << read.why;
    EXPECT_EQ(read.path, ReadPath::fast);
    EXPECT_EQ(string_of(read.range.items.at(0).value), "value");
    const ReadResult stale = client->read_stale_sync(key_range("k"));
    ASSERT_TRUE(stale.ok) << stale.why;
    EXPECT_EQ(stale.path, ReadPath::stale);
    EXPECT_TRUE(client->read_sync(key_range("absent")).range.items.empty());
}

TEST(ClientOverSockets, can_write_as_soon_as_the_handshake_completes) {
    LoopbackCluster cluster;
    cluster.greet_early();
    const WriteResult written = open(cluster.options())->write_sync(put("k"));
    EXPECT_EQ(written.certainty, Certainty::done) << written.why;
}

TEST(ClientOverSockets, the_timeout_of_a_status_poll_is_extended_by_the_measured_round_trip_time) {
    LoopbackCluster cluster;
    cluster.stop(3);
    cluster.set_delay(std::chrono::milliseconds(150));
    const auto client = open(cluster.options());
    ASSERT_TRUE(client->status_sync(hour_ms).at(0).reachable);
    const Connections connections = client->connections();
    EXPECT_EQ(connections.open, 3U);
    EXPECT_EQ(connections.unreachable, 1U);
    EXPECT_GE(connections.round_trip_ms, 150U);
    EXPECT_TRUE(client->poll_status_sync(1).at(0).reachable);
    cluster.set_delay(std::chrono::hours(1));
    EXPECT_FALSE(client->poll_status_sync(1).at(0).reachable);
}

TEST(ClientOverSockets, fast_responses_lower_the_round_trip_estimate_after_a_slow_handshake) {
    LoopbackCluster cluster;
    cluster.set_delay(std::chrono::milliseconds(150));
    const auto client = open(cluster.options());
    ASSERT_TRUE(client->status_sync(hour_ms).at(0).reachable);
    ASSERT_GE(client->connections().round_trip_ms, 150U);
    cluster.set_delay(std::chrono::milliseconds(0));
    const auto deadline = Clock::now() + std::chrono::seconds(30);
    while (client->connections().round_trip_ms >= 150 && Clock::now() < deadline) {
        (void)client->read_sync(key_range("k"));
    }
    EXPECT_LT(client->connections().round_trip_ms, 150U);
}

TEST(ClientOverSockets, a_status_call_does_not_hang_if_a_replica_announces_an_epoch_that_does_not_exist) {
    LoopbackCluster cluster;
    cluster.announce_false_epoch(3);
    ClientOptions options = cluster.options();
    options.connect_timeout_ms = hour_ms;
    const auto client = open(std::move(options));
    // The WELCOME precedes this response, so the client is fetching the proof from here on.
    ASSERT_TRUE(client->control_sync(consensus::ReplicaId(3), "none"));
    EXPECT_EQ(client->status_sync(50).size(), 4U);
    EXPECT_EQ(client->poll_status_sync(50).size(), 4U);
}

// A replica that has just been removed announces the new epoch and exits, while the others can still prove it.
TEST(ClientOverSockets, a_status_call_waits_for_the_proof_of_a_later_epoch_until_every_replica_has_failed_to_send_it) {
    LoopbackCluster cluster;
    cluster.announce_false_epoch(2);
    cluster.announce_false_epoch(3);
    ClientOptions options = cluster.options();
    options.connect_timeout_ms = hour_ms;
    std::promise<void> finished;
    const std::future<void> status = finished.get_future();
    const auto client = open(std::move(options));
    // Afterward, the client has handled everything that these replicas sent earlier.
    const auto exchange_messages_with = [&](std::initializer_list<std::uint16_t> replicas) {
        for (const std::uint16_t replica : replicas) {
            EXPECT_TRUE(client->control_sync(consensus::ReplicaId(replica), "none"));
        }
    };
    client->status([&](const std::vector<ReplicaStatus>&) { finished.set_value(); }, hour_ms);
    exchange_messages_with({0, 1, 2, 3});
    cluster.stop(2);
    exchange_messages_with({0, 1, 3});
    EXPECT_EQ(status.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
    cluster.stop(3);
    EXPECT_EQ(status.wait_for(std::chrono::seconds(30)), std::future_status::ready);
}

TEST(ClientOverSockets, a_lease_is_renewed_a_third_of_its_ttl_after_the_grant_was_sent) {
    LoopbackCluster cluster;
    const auto client = open(cluster.options());
    const LeaseKeeper keeper(*client, kvstore::LeaseId(1), hour_ms, Clock::now() - std::chrono::minutes(20));
    const auto deadline = Clock::now() + std::chrono::seconds(30);
    while (cluster.executed() == 0 && Clock::now() < deadline) {
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    EXPECT_EQ(cluster.executed(), 1U);
}

TEST(ClientOverSockets, a_lease_is_renewed_again_while_a_response_is_overdue) {
    LoopbackCluster cluster;
    const auto client = open(without_timeout(cluster.options()));
    ASSERT_EQ(client->write_sync(put("k")).certainty, Certainty::done);
    cluster.set_delay(std::chrono::hours(1));
    const LeaseKeeper keeper(*client, kvstore::LeaseId(1), 10'000, Clock::now() - std::chrono::seconds(4));
    const auto deadline = Clock::now() + std::chrono::seconds(30);
    while (cluster.executed() < 3 && Clock::now() < deadline) {
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    EXPECT_GE(cluster.executed(), 3U) << "the put and two renewals";
}

TEST(ClientOverSockets, a_stale_read_uses_any_reachable_replica_unless_one_is_named) {
    LoopbackCluster cluster;
    cluster.stop(0);
    cluster.stop(1);
    for (int i = 0; i < 4; ++i) {
        const auto client = open(cluster.options());
        const ReadResult read = client->read_stale_sync(key_range("k"));
        EXPECT_TRUE(read.ok) << read.why;
    }
    const auto client = open(without_timeout(cluster.options()));
    EXPECT_FALSE(client->read_stale_sync(key_range("k"), consensus::ReplicaId(1)).ok);
    EXPECT_TRUE(client->read_stale_sync(key_range("k"), consensus::ReplicaId(3)).ok);
}

TEST(ClientOverSockets, a_1_mib_value_is_written_and_read_back) {
#if defined(LOYAL_THREAD_SANITIZER)
    GTEST_SKIP() << "copying mebibytes byte by byte takes the thread sanitizer longer than a read's retries last";
#endif
    LoopbackCluster cluster;
    const auto client = open(cluster.options());
    const std::string large(1U << 20U, 'x');
    ASSERT_EQ(client->write_sync(put("k", large)).certainty, Certainty::done);
    const ReadResult read = client->read_sync(key_range("k"));
    ASSERT_TRUE(read.ok) << read.why;
    EXPECT_EQ(read.range.items.at(0).value.size(), large.size());
}

TEST(ClientOverSockets, many_threads_share_one_client) {
    LoopbackCluster cluster;
    const auto client = open(cluster.options());
    constexpr int threads = 64;
    constexpr int each = 50;
    std::atomic<int> done{0};
    const auto begun = Clock::now();
    std::vector<std::thread> callers;
    for (int t = 0; t < threads; ++t) {
        callers.emplace_back([&, t] {
            for (int i = 0; i < each; ++i) {
                const auto key = std::to_string(t) + "/" + std::to_string(i);
                done += client->write_sync(put(key, std::string(256, 'v'))).certainty == Certainty::done ? 1 : 0;
            }
        });
    }
    for (auto& caller : callers) {
        caller.join();
    }
    const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - begun).count();
    RecordProperty("writes_per_s", static_cast<int>(threads * each * 1000 / std::max<long long>(ms, 1)));
    EXPECT_EQ(done, threads * each);
    EXPECT_EQ(cluster.executed(), static_cast<std::size_t>(threads * each)) << "each exactly once";
}

TEST(ClientOverSockets, a_write_fails_fast_as_not_applied_if_no_replica_is_reachable) {
    LoopbackCluster cluster;
    const ClientOptions options = cluster.options();
    for (std::size_t i = 0; i < 4; ++i) {
        cluster.stop(i);
    }
    const auto client = open(without_timeout(options));
    const WriteResult result = client->write_sync(put("k"));
    EXPECT_EQ(result.certainty, Certainty::not_applied);
    EXPECT_FALSE(result.denied);
    EXPECT_NE(result.why.find("refused"), std::string::npos) << result.why;
    EXPECT_FALSE(client->read_sync(key_range("k")).ok);
}

TEST(ClientOverSockets, a_client_with_an_unregistered_public_key_is_denied_reads_and_writes) {
    LoopbackCluster cluster;
    const auto client = open(without_timeout(cluster.options(false)));
    const WriteResult result = client->write_sync(put("k"));
    EXPECT_EQ(result.certainty, Certainty::not_applied);
    EXPECT_TRUE(result.denied) << result.why;
    EXPECT_TRUE(client->read_sync(key_range("k")).denied);
    EXPECT_EQ(cluster.executed(), 0U);
}

TEST(ClientOverSockets, ignores_a_replica_with_the_wrong_key_and_uses_the_others) {
    LoopbackCluster cluster;
    ClientOptions options = cluster.options();
    options.cluster.replicas[0].public_key = options.cluster.replicas[1].public_key;
    const auto client = open(std::move(options));
    EXPECT_EQ(client->write_sync(put("k")).certainty, Certainty::done);
    const auto status = client->status_sync();
    EXPECT_FALSE(status.at(0).reachable);
    EXPECT_TRUE(status.at(1).reachable);
}

TEST(ClientOverSockets, address_overrides_let_a_client_reach_replicas_whose_advertised_address_is_wrong) {
    LoopbackCluster cluster;
    ClientOptions options = cluster.options();
    const std::vector<config::ReplicaEntry> actual = options.cluster.replicas;
    for (config::ReplicaEntry& replica : options.cluster.replicas) {
        replica.advertise = "localhost";
        replica.client_port = actual[(replica.id + 1U) % actual.size()].client_port;
        options.connect_to.push_back(std::to_string(replica.id) + "@localhost:" + std::to_string(replica.client_port) +
                                     "=127.0.0.1:" + std::to_string(actual[replica.id].client_port));
    }
    EXPECT_EQ(open(options)->write_sync(put("k")).certainty, Certainty::done);
    options.connect_to = {"127.0.0.1"};
    EXPECT_FALSE(Client::open(options));
}

// With TCP_USER_TIMEOUT, the kernel would also close the connection to a live replica that is not reading.
TEST(ClientOverSockets, a_client_socket_enables_tcp_keepalive_but_not_tcp_user_timeout) {
    LoopbackCluster cluster;
    const ClientOptions options = cluster.options();
    const auto client = open(options);
    ASSERT_TRUE(client->read_stale_sync(key_range("k"), consensus::ReplicaId(0)).ok);
    int connections = 0;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
        const int descriptor = std::stoi(entry.path().filename().string());
        sockaddr_in remote{};
        socklen_t size = sizeof remote;
        if (::getpeername(descriptor, reinterpret_cast<sockaddr*>(&remote), &size) != 0 ||
            remote.sin_family != AF_INET || ntohs(remote.sin_port) != options.cluster.replicas[0].client_port) {
            continue;
        }
        const auto option = [descriptor](int level, int name) {
            int value = -1;
            socklen_t bytes = sizeof value;
            ::getsockopt(descriptor, level, name, &value, &bytes);
            return value;
        };
        ++connections;
        EXPECT_EQ(option(SOL_SOCKET, SO_KEEPALIVE), 1);
        EXPECT_EQ(option(IPPROTO_TCP, TCP_KEEPCNT), 5);
        EXPECT_EQ(option(IPPROTO_TCP, TCP_USER_TIMEOUT), 0);
    }
    EXPECT_EQ(connections, 1);
}

TEST(ClientOverSockets, reconnects_without_losing_or_duplicating_writes) {
    LoopbackCluster cluster;
    const auto client = open(cluster.options());
    std::size_t asked = 0;
    std::size_t done = 0;
    // Between two cuts, some operations; one is under way during each cut.
    for (std::size_t cut = 0; cut < 30; ++cut) {
        auto under_way = client->write(put("k" + std::to_string(cut)));
        cluster.cut_links(cut % 4);
        done += under_way.get().certainty == Certainty::done ? 1U : 0U;
        for (int i = 0; i < 5; ++i) {
            done += client->write_sync(put("k" + std::to_string(i))).certainty == Certainty::done ? 1U : 0U;
        }
        asked += 6;
    }
    EXPECT_EQ(done, asked);
    EXPECT_EQ(cluster.executed(), asked);
}

TEST(ClientOverSockets, a_pending_write_succeeds_once_stopped_replicas_start) {
    LoopbackCluster cluster;
    const ClientOptions options = cluster.options();
    for (const std::size_t i : {0U, 1U, 2U}) {
        cluster.stop(i);
    }
    ClientOptions patient = options;
    patient.fail_fast = false;
    const auto client = open(patient);
    auto written = client->write(put("k"));
    for (const std::size_t i : {0U, 1U, 2U}) {
        cluster.start(i);
    }
    EXPECT_EQ(written.get().certainty, Certainty::done);
}

TEST(ClientOverSockets, a_client_whose_key_was_revoked_is_denied_even_if_one_replica_still_accepts_it) {
    for (const bool fail_fast : {true, false}) {
        LoopbackCluster cluster;
        cluster.set_silent(true);
        ClientOptions options = cluster.options();
        options.fail_fast = fail_fast;
        options.timeout_ms = 60'000;
        std::promise<WatchNews::Ending> ending;
        const auto client = open(options);
        auto sent = client->write(put("k"));
        while (client->session_status().in_flight == 0) {
            std::this_thread::yield();
        }
        WatchOptions watched;
        watched.begin = bytes_of("k");
        (void)client->watch(watched, [&](const WatchNews& news) { ending.set_value(news.ending); });
        for (const std::size_t i : {0U, 1U, 2U}) {
            cluster.set_knows_client(i, false);
        }
        EXPECT_EQ(ending.get_future().get(), WatchNews::Ending::denied);
        const WriteResult unknown = sent.get();
        EXPECT_EQ(unknown.verdict(), Verdict::maybe_applied);
        EXPECT_FALSE(unknown.timed_out);
        EXPECT_TRUE(client->read_sync(key_range("k")).denied);
        EXPECT_TRUE(client->write_sync(put("k")).denied);
    }
}

TEST(ClientOverSockets, one_lagging_and_one_byzantine_replica_cannot_lock_out_a_newly_added_client) {
    LoopbackCluster cluster;
    cluster.set_knows_client(2, false);
    cluster.set_knows_client(3, false);
    ClientOptions options = cluster.options();
    options.timeout_ms = options.connect_timeout_ms = 60'000;
    const auto client = open(options);
    EXPECT_EQ(client->write_sync(put("k")).verdict(), Verdict::success);
    cluster.stop(1);
    while (client->connections().unreachable < 3) {
        std::this_thread::yield();
    }
    EXPECT_EQ(client->read_sync(key_range("k")).verdict(), Verdict::not_applied);
}

TEST(ClientOverSockets, without_fail_fast_a_write_waits_until_the_client_key_is_authorized) {
    LoopbackCluster cluster;
    for (const std::size_t i : {0U, 1U, 2U}) {
        cluster.set_knows_client(i, false);
    }
    ClientOptions options = cluster.options();
    options.fail_fast = false;
    options.timeout_ms = 60'000;
    const auto client = open(options);
    auto written = client->write(put("k"));
    for (int attempt = 0; attempt < 3; ++attempt) {
        (void)client->status_sync(hour_ms);
    }
    cluster.set_knows_client(0, true);
    EXPECT_EQ(written.get().verdict(), Verdict::success);
}

TEST(ClientOverSockets, a_write_without_a_response_is_maybe_applied) {
    LoopbackCluster cluster;
    cluster.set_silent(true);
    ClientOptions options = cluster.options();
    options.timeout_ms = 300;
    const auto client = open(std::move(options));
    ASSERT_EQ(client->status_sync(hour_ms).size(), 4U);  // the links are up
    const WriteResult result = client->write_sync(put("k"));
    EXPECT_EQ(result.certainty, Certainty::maybe_applied) << result.why;
    EXPECT_FALSE(client->read_sync(key_range("k")).ok);
}

TEST(ClientOverSockets, status_lists_every_replica_including_an_unreachable_one) {
    LoopbackCluster cluster;
    cluster.stop(2);
    const auto client = open(cluster.options());
    const auto status = client->status_sync(hour_ms);
    ASSERT_EQ(status.size(), 4U);
    EXPECT_TRUE(status[0].reachable);
    EXPECT_EQ(status[3].json, R"({"id":3})");
    EXPECT_FALSE(status[2].reachable);
    EXPECT_NE(status[2].why.find("refused"), std::string::npos) << status[2].why;
}

TEST(ClientOverSockets, a_fault_injection_request_returns_the_response_or_error_from_the_target_replica) {
    LoopbackCluster cluster;
    const auto client = open(cluster.options());
    const auto none = client->control_sync(consensus::ReplicaId(1), "none");
    ASSERT_TRUE(none) << none.error().message;
    EXPECT_EQ(*none, "none");
    const auto refused = client->control_sync(consensus::ReplicaId(1), "equivocate");
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::permission);
    EXPECT_EQ(client->control_sync(consensus::ReplicaId(9), "none").error().code, Errc::invalid_argument);
}

TEST(ClientOverSockets, close_fails_all_pending_and_later_operations) {
    LoopbackCluster cluster;
    cluster.set_silent(true);
    const auto client = open(cluster.options());
    ASSERT_EQ(client->status_sync(hour_ms).size(), 4U);  // the links are up
    auto under_way = client->write(put("k"));
    while (client->session_status().in_flight == 0) {
        std::this_thread::yield();
    }
    client->close();
    EXPECT_EQ(under_way.get().certainty, Certainty::maybe_applied);
    EXPECT_EQ(client->write_sync(put("k")).certainty, Certainty::not_applied);
    EXPECT_FALSE(client->read_sync(key_range("k")).ok);
    EXPECT_FALSE(client->status_sync().at(0).reachable);
    client->close();
}

TEST(ClientOverSockets, operations_above_the_pending_limit_fail_immediately) {
    LoopbackCluster cluster;
    cluster.set_silent(true);
    ClientOptions options = cluster.options();
    options.operations_max = 1;
    const auto client = open(std::move(options));
    auto first = client->write(put("k"));
    EXPECT_EQ(client->write_sync(put("k")).certainty, Certainty::not_applied);
    client->close();
    EXPECT_NE(first.get().certainty, Certainty::done);
}

TEST(ClientOverSockets, invalid_options_are_refused) {
    LoopbackCluster cluster;
    ClientOptions options = cluster.options();
    options.identity = nullptr;
    EXPECT_EQ(Client::open(options).error().code, Errc::invalid_argument);
    options = cluster.options();
    options.cluster.replicas.clear();
    EXPECT_EQ(Client::open(options).error().code, Errc::invalid_argument);
    options = cluster.options();
    options.timeout_ms = 0;
    EXPECT_EQ(Client::open(options).error().code, Errc::invalid_argument);
}

}  // namespace
}  // namespace loyal::client
