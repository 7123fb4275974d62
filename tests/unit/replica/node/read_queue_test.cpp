#include "replica/node/read_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/limits.h"

#include <map>

namespace loyal::replica {
namespace {

using consensus::BlockRef;
using consensus::Height;
using consensus::View;

BlockRef block_at(std::uint64_t height, std::string_view name) {
    return {Height(height), crypto::digest_of("block", view_of(name))};
}

struct FakeView final : ReadView {
    [[nodiscard]] consensus::ReadTarget target() const override { return {lock, view}; }
    [[nodiscard]] bool contains(const BlockRef& block) const override {
        const auto found = chain.find(block.height);
        return found != chain.end() && found->second == block.id;
    }
    [[nodiscard]] Height executed() const override { return chain.empty() ? Height(0) : chain.rbegin()->first; }
    // Connections 1 to 9 belong to one organization, 10 to 19 to the next, and so on. Each has its own key.
    [[nodiscard]] consensus::Principal principal_of(std::uint64_t link) const override {
        return consensus::Principal::in_organization(std::to_string(link / 10), {{static_cast<std::uint8_t>(link)}});
    }
    void execute(const BlockRef& block) { chain[block.height] = block.id; }

    BlockRef lock;
    View view;
    std::map<Height, crypto::Digest> chain;
};

class LinearizableReadQueueTest : public ::testing::Test {
 protected:
    static wire::Read request(std::uint64_t nonce, std::uint64_t min_executed = 0) {
        wire::Read read;
        read.nonce = nonce;
        read.min_executed = Height(min_executed);
        return read;
    }
    FakeView view_;
    std::vector<std::pair<std::uint64_t, std::uint64_t>> ready_;  // nonce, lock_h
    std::vector<std::uint64_t> busy_;
    std::string why_;  // The message of the last refusal.
    std::vector<consensus::Principal> throttled_;
    ReadQueue queue_for(std::size_t reads_max) {
        return {reads_max, 5,
                [this](std::uint64_t, wire::Read read, Height lock) { ready_.emplace_back(read.nonce, lock.value); },
                [this](std::uint64_t, const wire::Read& read, const std::string& why) {
                    busy_.push_back(read.nonce);
                    why_ = why;
                },
                [this](const consensus::Principal& principal) { throttled_.push_back(principal); }};
    }
    ReadQueue queue_ = queue_for(3);
};

using Ready = std::vector<std::pair<std::uint64_t, std::uint64_t>>;

// Pitfall 9, first variant: R1 locked b and has not executed it. It must not answer from the old state.
TEST_F(LinearizableReadQueueTest, a_read_waits_until_the_locked_block_is_executed) {
    view_.execute(block_at(1, "a"));
    view_.lock = block_at(2, "b");
    EXPECT_TRUE(queue_.submit(1, request(7), view_));
    queue_.progress(view_);
    EXPECT_TRUE(ready_.empty());
    view_.execute(block_at(2, "b"));
    queue_.progress(view_);
    EXPECT_EQ(ready_, (Ready{{7, 2}}));
}

TEST_F(LinearizableReadQueueTest, a_read_is_served_immediately_if_the_locked_block_is_executed) {
    view_.execute(block_at(1, "a"));
    view_.lock = block_at(1, "a");
    EXPECT_FALSE(queue_.submit(1, request(7), view_));
    EXPECT_EQ(ready_, (Ready{{7, 1}}));
}

// Ancestry, not height, counts: another block of the lock's height is executed.
TEST_F(LinearizableReadQueueTest, a_read_waiting_for_the_locked_block_is_not_released_by_another_block_at_that_height) {
    view_.lock = block_at(2, "lost");
    view_.execute(block_at(1, "a"));
    view_.execute(block_at(2, "won"));
    view_.execute(block_at(3, "more"));
    EXPECT_TRUE(queue_.submit(1, request(7), view_));
    queue_.progress(view_);
    EXPECT_TRUE(ready_.empty());
}

TEST_F(LinearizableReadQueueTest, a_new_view_recomputes_the_block_that_a_read_waits_for) {
    view_.execute(block_at(1, "a"));
    view_.lock = block_at(2, "lost");
    queue_.submit(1, request(7), view_);
    view_.execute(block_at(2, "won"));
    view_.view = View(1);
    view_.lock = block_at(2, "won");
    queue_.view_entered(view_);
    EXPECT_EQ(ready_, (Ready{{7, 2}}));
}

TEST_F(LinearizableReadQueueTest, a_view_change_can_raise_the_height_that_a_read_waits_for) {
    view_.execute(block_at(1, "a"));
    view_.lock = block_at(2, "b");
    queue_.submit(1, request(7), view_);
    view_.view = View(1);
    view_.lock = block_at(4, "d");
    queue_.view_entered(view_);
    view_.execute(block_at(2, "b"));
    queue_.progress(view_);
    EXPECT_TRUE(ready_.empty());
    view_.execute(block_at(3, "c"));
    view_.execute(block_at(4, "d"));
    queue_.progress(view_);
    EXPECT_EQ(ready_, (Ready{{7, 4}}));
}

TEST_F(LinearizableReadQueueTest, a_read_waits_for_the_minimum_block_height_that_the_client_requested) {
    view_.execute(block_at(1, "a"));
    view_.lock = block_at(1, "a");
    EXPECT_TRUE(queue_.submit(1, request(7, 3), view_));
    view_.execute(block_at(2, "b"));
    queue_.progress(view_);
    EXPECT_TRUE(ready_.empty());
    view_.execute(block_at(3, "c"));
    queue_.progress(view_);
    EXPECT_EQ(ready_, (Ready{{7, 1}})) << "lock_h stays the height of the target";
}

TEST_F(LinearizableReadQueueTest, a_read_is_refused_as_busy_after_the_maximum_wait) {
    view_.lock = block_at(2, "b");
    queue_.submit(1, request(7), view_);
    for (int i = 0; i < 4; ++i) {
        queue_.tick();
    }
    queue_.submit(1, request(8), view_);
    EXPECT_TRUE(busy_.empty());
    queue_.tick();
    EXPECT_EQ(busy_, (std::vector<std::uint64_t>{7}));
    EXPECT_EQ(queue_.size(), 1U);
    EXPECT_THAT(why_, testing::HasSubstr("timed out waiting for this replica to execute block 2"));
}

TEST_F(LinearizableReadQueueTest, a_queue_filled_by_one_organization_admits_and_promptly_serves_another) {
    view_.lock = block_at(2, "b");
    ReadQueue queue = queue_for(900);
    for (std::uint64_t nonce = 0; nonce < 900; ++nonce) {
        queue.submit(1 + nonce % 9, request(nonce), view_);
    }
    EXPECT_TRUE(busy_.empty()) << "a party that is alone may use all of it";
    queue.submit(10, request(7'000), view_);
    ASSERT_EQ(busy_.size(), 1U);
    EXPECT_GE(busy_[0], 891U) << "the newest read of one of its keys";
    EXPECT_LT(busy_[0], 900U);
    EXPECT_EQ(throttled_.at(0).party, view_.principal_of(1).party);
    view_.execute(block_at(2, "b"));
    queue.progress(view_);
    ASSERT_EQ(ready_.size(), 900U);
    EXPECT_EQ(ready_[1].first, 7'000U);
}

TEST_F(LinearizableReadQueueTest, the_total_size_of_queued_read_requests_is_bounded) {
    ReadQueue queue = queue_for(limits::pending_reads_max);
    wire::Read large = request(1, 1'000'000);
    kvstore::Range range;
    range.begin.assign(limits::tree_key_bytes_max, 'a');
    range.end = Bytes(limits::tree_key_bytes_max, 'b');
    large.query = range;
    while (busy_.empty()) {
        queue.submit(1, large, view_);
    }
    EXPECT_LE(queue.size() * 2 * limits::tree_key_bytes_max, ReadQueue::query_bytes_max);
    large.nonce = 2;
    queue.submit(10, large, view_);
    EXPECT_EQ(busy_, (std::vector<std::uint64_t>{1, 1}));
    queue.drop_link(1);
    EXPECT_EQ(queue.size(), 1U);
}

TEST_F(LinearizableReadQueueTest, the_number_of_waiting_reads_is_bounded) {
    view_.lock = block_at(2, "b");
    for (std::uint64_t nonce = 1; nonce <= 4; ++nonce) {
        queue_.submit(1, request(nonce), view_);
    }
    EXPECT_EQ(busy_, (std::vector<std::uint64_t>{4}));
    EXPECT_EQ(queue_.size(), 3U);
    EXPECT_THAT(why_, testing::HasSubstr("has used its share of the reads"));
    EXPECT_EQ(throttled_.size(), 1U);
}

TEST_F(LinearizableReadQueueTest, a_read_that_allows_stale_data_is_served_immediately) {
    view_.lock = block_at(2, "b");
    wire::Read stale = request(7);
    stale.stale = true;
    EXPECT_FALSE(queue_.submit(1, std::move(stale), view_));
    EXPECT_EQ(ready_.size(), 1U);
}

TEST_F(LinearizableReadQueueTest, closing_a_connection_drops_its_waiting_reads) {
    view_.lock = block_at(2, "b");
    queue_.submit(1, request(7), view_);
    queue_.submit(2, request(8), view_);
    queue_.drop_link(1);
    view_.execute(block_at(2, "b"));
    queue_.progress(view_);
    EXPECT_EQ(ready_, (Ready{{8, 2}}));
}

}  // namespace
}  // namespace loyal::replica
