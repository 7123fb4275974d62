// The states of Lock and LeaseKeeper, with real replicas of which one lies.
#include <gtest/gtest.h>

#include <csignal>

#include "client/library/loyalkv.h"
#include "tests/system/cluster.h"

namespace loyal::client {
namespace {

using kvstore::Status;
using system_test::eventually;

class ClientLockEndToEnd : public testing::Test {
 protected:
    static constexpr std::uint64_t hour_ms = 3'600'000;

    ClientLockEndToEnd() {
        cluster_.up();
        EXPECT_EQ(cluster_.loyal({"fault", "set", "1", "byzantine", "lie-to-clients"}).exit, 0);
        ClientOptions options = options_for(config::load_cluster(cluster_.directory()).value(),
                                            cluster_.directory() / "keys/client-default.key")
                                    .value();
        options.timeout_ms = hour_ms;  // A call that wrongly waits for its timeout never returns.
        store_ = Client::open(options).value();
    }
    // The lease is not renewed during a test, so only a read can reveal that it is gone.
    Lock enter(std::string_view name) { return Lock::enter(*store_, name, {.ttl_ms = hour_ms}).value(); }
    std::size_t queued(std::string_view name) { return read_lock(*store_, name).value().queue.size(); }
    void revoke(kvstore::LeaseId lease) { EXPECT_TRUE(answer_to(store_->write_sync(kvstore::LeaseRevoke{lease}))); }
    void signal_replicas(int number) const {
        for (int id = 0; id < 4; ++id) {
            EXPECT_EQ(::kill(cluster_.pid_of(id), number), 0);
        }
    }
    static bool stops(const std::stop_token& token) {
        return eventually([&] { return token.stop_requested(); });
    }
    static Status status_of(const Answer<void>& answer) { return answer ? Status::ok : answer.error().status; }

    system_test::ClusterOfProcesses cluster_{{"--experiments"}};
    std::unique_ptr<Client> store_;
};

TEST_F(ClientLockEndToEnd, a_lock_that_was_lost_or_left_stops_its_token_and_is_never_held_again) {
    Lock first = enter("it");
    Lock second = enter("it");
    EXPECT_EQ(first.state(), Lock::State::held);
    EXPECT_TRUE(first.confirm());
    EXPECT_EQ(second.state(), Lock::State::waiting);
    EXPECT_EQ(status_of(second.confirm()), Status::no_lock);
    EXPECT_FALSE(first.stop_token().stop_requested());
    EXPECT_FALSE(second.turn_token().stop_requested());

    revoke(first.keeper().lease());
    EXPECT_TRUE(stops(first.stop_token()));
    EXPECT_EQ(status_of(first.wait_for_turn()), Status::no_lease);
    EXPECT_EQ(status_of(first.leave()), Status::no_lease);
    EXPECT_EQ(first.state(), Lock::State::lost);

    EXPECT_TRUE(stops(second.turn_token()));
    EXPECT_EQ(second.state(), Lock::State::held);
    EXPECT_GT(second.token(), first.token());
    std::size_t queued_at_stop = 0;
    const std::stop_callback on_stop(second.stop_token(), [&] { queued_at_stop = queued("it"); });
    EXPECT_TRUE(second.leave());
    EXPECT_EQ(queued_at_stop, 1U) << "the work is told to stop before the lock is released";
    EXPECT_EQ(second.state(), Lock::State::left);
    EXPECT_TRUE(second.keeper().is_lost());
    EXPECT_EQ(status_of(second.wait_for_turn()), Status::no_lease);
}

TEST_F(ClientLockEndToEnd, a_holder_and_a_keeper_notice_a_loss_without_a_renewal) {
    const Lock holder = enter("it");
    Lock confirming = enter("other");
    // On a busy machine, a read may fall back to consensus.
    EXPECT_TRUE(eventually([&] {
        const auto keeper = LeaseKeeper::grant(*store_, hour_ms).value();
        const std::uint64_t outcomes = store_->session_status().outcomes;
        revoke(keeper->lease());
        return stops(keeper->stop_token()) && store_->session_status().outcomes == outcomes + 1;
    })) << "the keeper stops, and only the revocation goes through consensus";

    ASSERT_TRUE(answer_to(store_->write_sync(kvstore::LockRelease{bytes_of("it"), holder.keeper().lease()})));
    EXPECT_TRUE(stops(holder.stop_token()));
    ASSERT_TRUE(answer_to(store_->write_sync(kvstore::LockRelease{bytes_of("other"), confirming.keeper().lease()})));
    EXPECT_EQ(status_of(confirming.confirm()), Status::no_lease);
}

TEST_F(ClientLockEndToEnd, a_keeper_that_was_stopped_loses_its_lease_after_the_ttl) {
    const auto keeper = LeaseKeeper::grant(*store_, 2'000).value();
    keeper->stop();
    EXPECT_NE(keeper->state(), LeaseKeeper::State::renewing);
    EXPECT_TRUE(stops(keeper->stop_token()));
    EXPECT_GE(BootClock::now(), keeper->good_until());
    EXPECT_EQ(keeper->state(), LeaseKeeper::State::lost);
}

TEST_F(ClientLockEndToEnd, a_waiter_that_was_lost_in_an_outage_leaves_the_queue) {
    const Lock holder = enter("it");
    Lock waiter = Lock::enter(*store_, "it", {.ttl_ms = 3'000}).value();
    signal_replicas(SIGSTOP);
    EXPECT_EQ(status_of(waiter.wait_for_turn()), Status::no_lease);
    signal_replicas(SIGCONT);
    EXPECT_TRUE(eventually([&] { return queued("it") == 1; }));
    EXPECT_EQ(waiter.state(), Lock::State::lost);
    EXPECT_EQ(holder.state(), Lock::State::held);
}

TEST_F(ClientLockEndToEnd, a_canceled_wait_returns_during_an_outage_and_leaves_the_queue_after_it) {
    const Lock holder = enter("it");
    std::stop_source stop;
    auto waiter = std::async(std::launch::async, [&] {
        return Lock::acquire(*store_, "it", {.ttl_ms = hour_ms}, {.stop = stop.get_token()}).has_value();
    });
    EXPECT_TRUE(eventually([&] { return queued("it") == 2; }));
    signal_replicas(SIGSTOP);
    stop.request_stop();
    EXPECT_EQ(waiter.wait_for(std::chrono::seconds(30)), std::future_status::ready);
    signal_replicas(SIGCONT);
    EXPECT_FALSE(waiter.get());
    EXPECT_TRUE(eventually([&] { return queued("it") == 1; }));
}

TEST_F(ClientLockEndToEnd, closing_the_client_ends_every_wait_and_stops_the_holder) {
    const Lock holder = enter("it");
    Lock waiter = enter("it");
    const CallOptions call{.timeout_ms = 30'000};
    auto turn = std::async(std::launch::async, [&] { return waiter.wait_for_turn(call); });
    auto leader = std::async(std::launch::async, [&] { return next_leader(*store_, "it", holder.token(), call); });
    store_->close();
    EXPECT_EQ(status_of(turn.get()), Status::no_lease);
    EXPECT_EQ(leader.get().error().verdict, Verdict::not_applied);
    EXPECT_TRUE(stops(holder.stop_token()));
}

TEST_F(ClientLockEndToEnd, assigning_a_lock_or_watcher_gives_up_the_previous_one) {
    Lock lock = enter("old");
    const std::stop_token old_work = lock.stop_token();
    lock = enter("new");
    EXPECT_TRUE(old_work.stop_requested());
    EXPECT_EQ(queued("old"), 0U);
    EXPECT_EQ(text_of(lock.fence().lock), "new");
    EXPECT_TRUE(lock.confirm());

    const auto watch = [&](std::string_view key) {
        WatchOptions watched;
        watched.begin = bytes_of(key);
        return Watcher::open(*store_, watched).value();
    };
    Watcher watcher = watch("old");
    watcher = watch("new");
    ASSERT_TRUE(put_key(*store_, "old", "1"));
    ASSERT_TRUE(put_key(*store_, "new", "2"));
    EXPECT_EQ(text_of(watcher.next().value().at(0).key), "new");
    EXPECT_TRUE(eventually([&] { return cluster_.status_of(0).value("watches", 0) == 1; }));
}

}  // namespace
}  // namespace loyal::client
