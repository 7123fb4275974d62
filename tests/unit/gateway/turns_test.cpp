// The fair division of the server's thread, of the requests to the cluster, and of the memory for lists.
#include <future>
#include <semaphore>

#include "base/limits.h"
#include "gateway/transport/list_memory.h"
#include "gateway/transport/request_window.h"
#include "tests/unit/gateway/transport_rig.h"

namespace loyal::gateway {
namespace {

class GatewayFairScheduling : public ::testing::Test {
 protected:
    // Returns a task that takes a whole slice.
    Task slow(char name) {
        return [this, name] {
            order_ += name;
            now_ += Turns::slice;
        };
    }
    // The request records its name when it starts, or `!` when it is given up.
    RequestWindow::Request request(const LanePtr& lane, char name, std::size_t bytes = RequestWindow::guaranteed_cost) {
        return {.lane = lane, .bytes = bytes, .start = [this, name](Reservation part) {
                    order_ += part ? name : '!';
                    parts_.push_back(std::move(part));
                }};
    }

    Clock::time_point now_{std::chrono::hours(1)};
    BufferBudget buffers_{64U << 20U, {}};
    Turns turns_{[this] { return now_; }};
    LanePtr a_ = turns_.open(), b_ = turns_.open();
    std::string order_;
    std::deque<Reservation> parts_;
    std::shared_ptr<RequestWindow> window_ = std::make_shared<RequestWindow>(buffers_, 1);
    std::shared_ptr<ListMemory> lists_ = std::make_shared<ListMemory>(buffers_, 4 * limits::range_bytes_max);
};

TEST_F(GatewayFairScheduling, busy_connections_alternate_in_bounded_time_slices) {
    for (const char name : std::string("aaabb")) {
        (name == 'a' ? a_ : b_)->add_bulk(slow(name));
    }
    turns_.run();
    EXPECT_EQ(order_, "a");
    settle(turns_);
    EXPECT_EQ(order_, "ababa");
}

TEST_F(GatewayFairScheduling, a_quiet_connection_is_served_before_a_watch_fan_out_without_starving_it) {
    turns_.open(Lane::Kind::fan_out)->add([this] {
        for (int i = 0; i < 1'000; ++i) {
            turns_.open()->add(slow('w'));
        }
        a_->add([] {});  // It has a watch too.
    });
    for (int i = 0; i < 10; ++i) {
        turns_.run();
    }
    order_.clear();
    for (int i = 0; i < 3; ++i) {
        a_->post(slow('a'));
        turns_.run();
    }
    EXPECT_EQ(order_, "awawaw");
}

TEST_F(GatewayFairScheduling, an_established_connection_is_served_before_many_new_connections_without_starving_them) {
    for (int i = 0; i < 100; ++i) {
        a_->add([] {});
    }
    settle(turns_);
    for (int i = 0; i < 1'000; ++i) {
        turns_.open()->add(slow('n'));
    }
    a_->add(slow('a'));
    turns_.run();
    EXPECT_EQ(order_, "an");
}

TEST_F(GatewayFairScheduling, a_connection_with_many_small_tasks_yields_to_other_connections) {
    for (int i = 0; i < 1'000; ++i) {
        a_->add(slow('a'));
    }
    b_->add(slow('b'));
    settle(turns_);
    EXPECT_LT(order_.find('b'), 20U);
}

TEST_F(GatewayFairScheduling, large_worker_jobs_do_not_delay_a_small_one_and_shutdown_frees_the_queued_jobs) {
    std::counting_semaphore<> wakes(0);
    turns_.start([&wakes] { wakes.release(); });
    std::promise<void> unblock;
    const auto owned = std::make_shared<int>();
    const Task blocks = [owned, lane = a_, until = unblock.get_future().share()] { until.wait(); };
    for (int i = 0; i < 10; ++i) {
        a_->offload(100U << 20U, blocks, slow('a'));
    }
    b_->offload(10'000, [] {}, slow('b'));
    while (order_.empty()) {
        wakes.acquire();
        turns_.run();
    }
    unblock.set_value();
    turns_.stop();
    EXPECT_EQ(order_, "b");
    EXPECT_EQ(owned.use_count(), 2);
}

TEST_F(GatewayFairScheduling, at_the_in_flight_limit_connections_alternate_and_a_small_request_skips_the_queue) {
    for (const char name : std::string("1234xy")) {
        window_->enter(request(name < 'x' ? a_ : b_, name));
    }
    window_->enter(request(b_, 'z', 0));  // It must not overtake the requests of its own connection.
    window_->enter(request(turns_.open(), 'k', 0));
    EXPECT_EQ(order_, "1k");
    while (!parts_.empty()) {
        parts_.pop_front();
        settle(turns_);
    }
    EXPECT_EQ(order_, "1k2x3y4z");
    EXPECT_EQ(buffers_.used(), 0U);
}

TEST_F(GatewayFairScheduling, queued_requests_pause_their_connection_count_against_the_memory_budget_and_expire) {
    window_->enter(request(a_, 'a'));
    a_->on_input_wanted = slow('r');
    RequestWindow::Request large = request(a_, 'b', 64U << 20U);
    large.deadline = now_ + tick_interval;
    window_->enter(large);
    window_->tick(now_, 1);
    EXPECT_FALSE(a_->wants_input());
    EXPECT_TRUE(window_->refuses(request(b_, 'c')));
    EXPECT_FALSE(window_->refuses(request(b_, 'k', 0)));
    window_->tick(large.deadline, 1);
    settle(turns_);
    EXPECT_EQ(order_, "a!r");
    EXPECT_EQ(buffers_.used(), 0U);
}

TEST_F(GatewayFairScheduling, concurrent_range_reads_all_finish_and_only_one_at_a_time_exceeds_the_memory_limit) {
    constexpr std::size_t list_bytes = 10 * limits::range_bytes_max;
    std::size_t most = 0, finished = 0;
    std::function<void(const ListMemory::ListPtr&)> read = [&](const ListMemory::ListPtr& list) {
        most = std::max(most, buffers_.used());
        if (list->bytes() == list_bytes) {
            ++finished;
        } else {
            lists_->await_page(list, [&read, list] { read(list); });
        }
    };
    for (int i = 0; i < 100; ++i) {
        read(lists_->open(turns_.open(), {}));
    }
    EXPECT_FALSE(lists_->takes_new_list());
    settle(turns_);
    EXPECT_EQ(finished, 100U);
    EXPECT_LE(most, list_bytes + 4 * limits::range_bytes_max);
    EXPECT_EQ(buffers_.used(), 0U);
}

TEST_F(GatewayFairScheduling, at_the_memory_limit_range_reads_get_one_page_per_tick_and_canceled_ones_are_dequeued) {
    const HeldBytes others = buffers_.hold(65U << 20U);
    std::stop_source stop;
    for (const char name : std::string("abc")) {
        lists_->await_page(lists_->open(a_, name == 'c' ? stop.get_token() : std::stop_token()), slow(name));
    }
    stop.request_stop();
    for (const char* expected : {"", "ca", "cab"}) {
        settle(turns_);
        EXPECT_EQ(order_, expected);
        lists_->tick();
    }
}

}  // namespace
}  // namespace loyal::gateway
