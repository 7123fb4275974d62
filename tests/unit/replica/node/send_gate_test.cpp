#include "replica/node/send_gate.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

namespace loyal::replica {
namespace {

using consensus::PersistId;
using consensus::ReplicaIndex;
using consensus::Send;

Send message(std::uint64_t name, std::uint64_t after) {
    return {ReplicaIndex(1), consensus::PreVote{consensus::View(name)}, PersistId(after)};
}
std::uint64_t name_of(const Send& send) {
    return std::get<consensus::PreVote>(send.message).new_view.value;
}

class SendAfterWalSyncTest : public ::testing::Test {
 protected:
    void submit(Send send) {
        gate_.submit(std::move(send), [this](Send out) { left_.push_back(name_of(out)); });
    }
    void persisted(std::uint64_t id) {
        gate_.persisted(PersistId(id), [this](Send out) { left_.push_back(name_of(out)); });
    }
    SendGate gate_;
    std::vector<std::uint64_t> left_;
};

TEST_F(SendAfterWalSyncTest, no_message_is_sent_before_its_log_record_is_durable) {
    submit(message(1, 1));
    submit(message(2, 2));
    EXPECT_TRUE(left_.empty());
    EXPECT_EQ(gate_.waiting(), 2U);
    persisted(1);
    EXPECT_EQ(left_, (std::vector<std::uint64_t>{1}));
    persisted(2);
    EXPECT_EQ(left_, (std::vector<std::uint64_t>{1, 2}));
    EXPECT_EQ(gate_.waiting(), 0U);
}

TEST_F(SendAfterWalSyncTest, a_message_that_needs_no_log_record_is_sent_ahead_of_messages_waiting_for_a_log_sync) {
    submit(message(1, 5));
    submit(message(2, 0));
    EXPECT_EQ(left_, (std::vector<std::uint64_t>{2}));
}

TEST_F(SendAfterWalSyncTest, a_group_commit_releases_the_messages_of_all_durable_records_in_order) {
    submit(message(1, 3));
    submit(message(2, 3));
    submit(message(3, 4));
    submit(message(4, 9));
    persisted(7);
    EXPECT_EQ(left_, (std::vector<std::uint64_t>{1, 2, 3}));
}

TEST_F(SendAfterWalSyncTest, an_out_of_order_log_sync_notification_does_not_delay_messages_that_are_already_durable) {
    persisted(7);
    persisted(3);
    submit(message(1, 5));
    EXPECT_EQ(left_, (std::vector<std::uint64_t>{1}));
}

TEST(SendAfterWalSyncBacklog, only_messages_of_the_last_two_views_stay_queued_while_log_writes_are_stalled) {
    SendGate gate;
    std::vector<std::uint64_t> records;
    const auto leave = [&records](const Send& send) { records.push_back(send.after.value); };
    for (std::uint64_t view = 1; view <= 100; ++view) {
        gate.submit({ReplicaIndex(1), consensus::ViewChange{}, PersistId(2 * view)}, leave);
        gate.submit({ReplicaIndex(2), consensus::ViewChange{}, PersistId(2 * view)}, leave);
        gate.submit({std::nullopt, consensus::NewView{}, PersistId(2 * view + 1)}, leave);
        ASSERT_LE(gate.waiting(), 6U);
    }
    gate.persisted(PersistId(201), leave);
    EXPECT_EQ(records, (std::vector<std::uint64_t>{198, 198, 199, 200, 200, 201}));
    EXPECT_EQ(gate.waiting(), 0U);
}

RC_GTEST_PROP(SendAfterWalSyncProperty, each_message_is_sent_once_in_order_and_after_its_log_record_is_durable,
              (std::vector<std::pair<bool, std::uint8_t>> steps)) {
    SendGate gate;
    std::uint64_t durable = 0;
    std::uint64_t next_name = 1;
    std::vector<std::pair<std::uint64_t, std::uint64_t>> left;  // after, name
    std::size_t submitted = 0;
    const auto leave = [&](const Send& send) {
        RC_ASSERT(send.after.value <= durable);
        left.emplace_back(send.after.value, name_of(send));
    };
    for (const auto& [submit, value] : steps) {
        if (submit) {
            gate.submit(message(next_name++, value), leave);
            ++submitted;
        } else {
            durable = std::max<std::uint64_t>(durable, value);
            gate.persisted(PersistId(value), leave);
        }
    }
    durable = 1'000;
    gate.persisted(PersistId(durable), leave);
    RC_ASSERT(left.size() == submitted);
    for (std::size_t i = 0; i < left.size(); ++i) {
        for (std::size_t j = i + 1; j < left.size(); ++j) {
            const bool swapped = left[i].first == left[j].first && left[i].second > left[j].second;
            RC_ASSERT(!swapped);
        }
    }
}

}  // namespace
}  // namespace loyal::replica
