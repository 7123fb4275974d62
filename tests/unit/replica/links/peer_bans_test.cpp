#include "replica/links/peer_bans.h"

#include <gtest/gtest.h>

namespace loyal::replica {
namespace {

using namespace std::chrono_literals;

class PeerBansTest : public ::testing::Test {
 protected:
    crypto::PublicKey who_{};
    PeerBans bans_;
    PeerBans::Clock::time_point now_ = PeerBans::Clock::now();
};

TEST_F(PeerBansTest, the_third_bad_message_bans_the_peer) {
    EXPECT_FALSE(bans_.strike(who_, now_));
    EXPECT_FALSE(bans_.strike(who_, now_));
    EXPECT_FALSE(bans_.banned(who_, now_));
    EXPECT_TRUE(bans_.strike(who_, now_));
    EXPECT_TRUE(bans_.banned(who_, now_));
    EXPECT_FALSE(bans_.banned(who_, now_ + 2s));
}

TEST_F(PeerBansTest, lifting_a_ban_unbans_the_peer_immediately_and_resets_the_ban_duration) {
    for (int ban = 0; ban < 2; ++ban) {
        while (!bans_.strike(who_, now_)) {
        }
        EXPECT_EQ(bans_.remaining(who_, now_), PeerBans::first_ban);
        bans_.lift(who_);
        EXPECT_FALSE(bans_.banned(who_, now_));
    }
}

TEST_F(PeerBansTest, banning_one_peer_does_not_ban_another) {
    crypto::PublicKey other{};
    other.bytes[0] = 1;
    for (int i = 0; i < 3; ++i) {
        (void)bans_.strike(who_, now_);
    }
    EXPECT_FALSE(bans_.banned(other, now_));
}

TEST_F(PeerBansTest, the_bad_message_count_of_a_peer_decays_over_time) {
    EXPECT_FALSE(bans_.strike(who_, now_));
    EXPECT_FALSE(bans_.strike(who_, now_));
    EXPECT_FALSE(bans_.strike(who_, now_ + 11s)) << "one of two was forgiven";
    EXPECT_TRUE(bans_.strike(who_, now_ + 11s));
}

TEST_F(PeerBansTest, each_ban_is_twice_as_long_up_to_a_minute) {
    PeerBans::Clock::duration last{0};
    for (int round = 0; round < 10; ++round) {
        while (!bans_.strike(who_, now_)) {
        }
        PeerBans::Clock::duration ban{0};
        while (bans_.banned(who_, now_ + ban)) {
            ban += 500ms;
        }
        EXPECT_GE(ban, last);
        EXPECT_LE(ban, 60s);
        last = ban;
        now_ += ban;
    }
    EXPECT_EQ(last, 60s);
}

// A key's record exists as long as banned() is true for the time at which that key was banned.
TEST_F(PeerBansTest, a_large_ban_table_evicts_expired_records_and_keeps_recent_ones) {
    constexpr unsigned many = 300;
    const auto key = [](unsigned number) {
        crypto::PublicKey made{};
        made.bytes[0] = static_cast<std::uint8_t>(number);
        made.bytes[1] = static_cast<std::uint8_t>(number >> 8U);
        return made;
    };
    const auto ban = [&](unsigned number, PeerBans::Clock::time_point when) {
        for (int i = 0; i < PeerBans::strikes_max; ++i) {
            (void)bans_.strike(key(number), when);
        }
    };
    const auto first_records_left = [&] {
        unsigned count = 0;
        for (unsigned number = 0; number < many; ++number) {
            count += bans_.banned(key(number), now_) ? 1U : 0U;
        }
        return count;
    };
    for (unsigned number = 0; number < many; ++number) {
        ban(number, now_);
    }
    const PeerBans::Clock::time_point later = now_ + PeerBans::first_ban + PeerBans::forgotten_after;
    ban(many, later);
    EXPECT_EQ(first_records_left(), many);
    ban(many + 1, later + 1ms);
    EXPECT_EQ(first_records_left(), 0U);
    EXPECT_TRUE(bans_.banned(key(many), later));
}

}  // namespace
}  // namespace loyal::replica
