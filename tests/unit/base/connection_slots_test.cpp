#include "base/connection_slots.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <vector>

#include "base/descriptor_limit.h"

namespace loyal {
namespace {

class InboundConnectionLimitTest : public ::testing::Test {
 protected:
    // Returns the slot of a connection that adds its name to `evicted_` when it is evicted.
    std::unique_ptr<ConnectionSlots::Slot> take(const std::string& host, const std::string& name) {
        auto slot = slots_.take(host, now_);
        if (slot) {
            slot->on_eviction([this, name] { evicted_ += name; });
        }
        return slot;
    }

    ConnectionSlots slots_{4, 3};
    ConnectionSlots::Clock::time_point now_;
    std::string evicted_;
};

TEST_F(InboundConnectionLimitTest, eviction_picks_the_oldest_pending_connection_of_the_host_that_has_the_most) {
    std::vector<std::unique_ptr<ConnectionSlots::Slot>> held;
    held.push_back(take("peer", "p"));
    for (const char* name : {"a", "b", "c", "d", "e"}) {
        held.push_back(take("other", name));
        ASSERT_TRUE(held.back());
    }
    EXPECT_EQ(evicted_, "abc");
}

TEST_F(InboundConnectionLimitTest, a_silent_connection_is_evicted_before_an_older_one_that_made_progress) {
    const auto a = take("host", "a"), b = take("host", "b"), c = take("host", "c");
    a->progressed(now_);
    EXPECT_TRUE(take("host", "d"));
    EXPECT_EQ(evicted_, "b");
}

TEST_F(InboundConnectionLimitTest, a_host_that_fills_all_slots_is_refused_more_but_another_host_is_admitted) {
    const auto a = take("host", "a"), b = take("host", "b"), c = take("host", "c");
    for (ConnectionSlots::Slot* each : {a.get(), b.get(), c.get()}) {
        each->progressed(now_);
    }
    EXPECT_FALSE(take("host", "d"));
    const auto peer = take("peer", "p");
    EXPECT_EQ(evicted_, "a");
    peer->progressed(now_);
    now_ += ConnectionSlots::grace;
    EXPECT_TRUE(take("host", "e"));
    EXPECT_EQ(evicted_, "ab");
}

TEST_F(InboundConnectionLimitTest,
       an_idle_connection_is_evicted_before_those_of_a_host_with_several_active_handshakes) {
    const auto a = take("peer", "a"), b = take("peer", "b"), c = take("idle", "c");
    a->progressed(now_);
    b->progressed(now_);
    EXPECT_TRUE(take("other", "d"));
    EXPECT_EQ(evicted_, "c");
}

TEST_F(InboundConnectionLimitTest, a_long_silent_connection_is_evicted_first) {
    const auto a = take("idle", "a");
    now_ += ConnectionSlots::grace;
    const auto b = take("peer", "b"), c = take("peer", "c");
    EXPECT_TRUE(take("other", "d"));
    EXPECT_EQ(evicted_, "a");
}

TEST_F(InboundConnectionLimitTest, a_stalled_connection_is_evicted_before_a_new_one) {
    const auto a = take("host", "a");
    a->progressed(now_);
    now_ += ConnectionSlots::grace;
    const auto b = take("host", "b"), c = take("host", "c");
    EXPECT_TRUE(take("host", "d"));
    EXPECT_EQ(evicted_, "a");
}

TEST_F(InboundConnectionLimitTest, eviction_groups_ipv6_addresses_by_network_but_keeps_ipv4_mapped_addresses_separate) {
    const auto a = take("::ffff:192.0.2.1", "a"), b = take("2001:db8::1", "b"), c = take("2001:db8::2", "c");
    const auto d = take("::ffff:192.0.2.2", "d"), e = take("2001:db8::3", "e");
    EXPECT_TRUE(take("other", "f"));
    EXPECT_EQ(evicted_, "bac");
}

TEST_F(InboundConnectionLimitTest, established_connections_are_never_evicted_and_count_toward_the_limit) {
    std::vector<std::unique_ptr<ConnectionSlots::Slot>> held;
    for (int i = 0; i < 4; ++i) {
        held.emplace_back(take("host", "x"))->establish();
    }
    EXPECT_FALSE(take("peer", "p"));
    held.pop_back();
    EXPECT_TRUE(take("peer", "p"));
    EXPECT_EQ(evicted_, "");
}

TEST(DescriptorLimit, a_raised_open_file_limit_is_restored_when_its_guard_goes_out_of_scope) {
    rlimit original{};
    ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &original), 0);
    const rlimit low{100, original.rlim_max};
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);
    {
        const RaisedDescriptorLimit raised;
        EXPECT_GT(descriptor_limit(), 100U);
    }
    EXPECT_EQ(descriptor_limit(), 100U);
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &original), 0);
}

}  // namespace
}  // namespace loyal
