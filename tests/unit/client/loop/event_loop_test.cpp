// Clients that share an event loop. The sanitizers check the lifetimes that these tests exercise.
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <thread>

#include "tests/unit/client/loopback_cluster.h"
#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client {
namespace {

class ClientSharedEventLoop : public testing::Test {
 protected:
    ClientSharedEventLoop() {
        options.event_loop = EventLoop::start().value();
        options.timeout_ms = options.connect_timeout_ms = 3'600'000;
    }
    [[nodiscard]] std::unique_ptr<Client> open_client() const { return Client::open(options).value(); }
    static bool can_write(Client& client) { return client.write_sync(test::put("k")).certainty == Certainty::done; }
    static void in_callback(Client& client, const std::function<void()>& task) {
        client.poll_session_status([&task](const SessionStatus&) { task(); });
        (void)client.session_status();
    }
    static std::thread::id thread_of(Client& client) {
        std::thread::id id;
        in_callback(client, [&id] { id = std::this_thread::get_id(); });
        return id;
    }

    test::LoopbackCluster cluster;
    ClientOptions options = cluster.options();
};

TEST_F(ClientSharedEventLoop, runs_the_callbacks_of_its_clients_and_lives_as_long_as_they_do) {
    auto first = open_client(), second = open_client();
    const std::weak_ptr<EventLoop> loop = std::exchange(options.event_loop, nullptr);
    EXPECT_EQ(thread_of(*first), thread_of(*second));
    EXPECT_NE(thread_of(*first), thread_of(*open_client()));
    first.reset();
    EXPECT_TRUE(can_write(*second));
    second.reset();
    EXPECT_TRUE(loop.expired());
}

TEST_F(ClientSharedEventLoop, closing_a_client_fails_only_its_own_operations) {
    cluster.set_silent(true);
    const auto closed = open_client(), other = open_client();
    auto failed = closed->write(test::put("a")), pending = other->write(test::put("b"));
    closed->close();
    ASSERT_EQ(failed.wait_for(std::chrono::seconds(0)), std::future_status::ready);
    EXPECT_NE(failed.get().certainty, Certainty::done);
    EXPECT_EQ(closed->write_sync(test::put("a")).certainty, Certainty::not_applied);
    cluster.set_silent(false);
    EXPECT_EQ(pending.get().certainty, Certainty::done);
}

TEST_F(ClientSharedEventLoop, clients_can_be_destroyed_while_they_connect_back_off_or_wait) {
    cluster.stop(3);
    const auto stays = open_client();
    const auto come_and_go = [this] {
        for (int round = 0; round < 15; ++round) {
            int completed = 0;
            auto client = open_client();
            if (round % 3 == 0) {
                EXPECT_TRUE(can_write(*client));
            }
            client->write(test::put("k"), [&completed](const WriteResult&) { ++completed; });
            client->read(test::key_range("k"), [&completed](const ReadResult&) { ++completed; });
            client->status([&completed](const auto&) { ++completed; });
            for (int turn = 0; turn < round; ++turn) {
                (void)client->session_status();
            }
            client.reset();
            EXPECT_EQ(completed, 3);
        }
    };
    std::thread other(come_and_go);
    come_and_go();
    other.join();
    EXPECT_TRUE(can_write(*stays));
}

TEST_F(ClientSharedEventLoop, a_client_can_be_destroyed_while_it_fetches_an_epoch) {
    cluster.announce_false_epoch(3);
    auto client = open_client();
    ASSERT_TRUE(client->control_sync(consensus::ReplicaId(3), "none"));
    int completed = 0;
    client->status([&completed](const auto&) { ++completed; }, options.timeout_ms);
    for (std::uint16_t replica = 0; replica < 4; ++replica) {  // Afterwards, the status waits only for the epoch.
        EXPECT_TRUE(client->control_sync(consensus::ReplicaId(replica), "none"));
    }
    client.reset();
    EXPECT_EQ(completed, 1);
    cluster.stop(3);
    EXPECT_TRUE(can_write(*open_client()));
}

TEST_F(ClientSharedEventLoop, a_client_that_always_has_work_does_not_starve_another) {
    const auto busy = open_client();
    std::atomic<bool> over{false};
    const Client::OnSessionStatus again = [&](const SessionStatus&) {
        if (!over) {
            busy->poll_session_status(again);
        }
    };
    again({});
    EXPECT_TRUE(can_write(*open_client()));
    over = true;
    busy->close();
}

TEST_F(ClientSharedEventLoop, a_callback_can_open_a_client_and_destroy_a_closed_one) {
    auto client = open_client(), other = open_client();
    other->close();
    in_callback(*client, [&] { other = open_client(); });
    EXPECT_TRUE(can_write(*other));
}

TEST_F(ClientSharedEventLoop, blocking_on_another_client_in_a_callback_aborts_instead_of_hanging) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    auto client = open_client(), other = open_client();
    EXPECT_DEATH(in_callback(*client, [&] { (void)can_write(*other); }), "would deadlock");
    EXPECT_DEATH(in_callback(*client, [&] { other.reset(); }), "would deadlock");
}

}  // namespace
}  // namespace loyal::client
