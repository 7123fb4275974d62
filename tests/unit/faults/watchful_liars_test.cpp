// Liars that choose by what they see: nothing that they say is wrong, it comes late, is little or of no use.
#include <map>
#include <set>

#include "fault_fixture.h"

namespace loyal::replica {
namespace {

using consensus::BlockPtr;
using consensus::Blocks;
using consensus::Heartbeat;
using consensus::Height;
using consensus::View;
using consensus::Vote;

class AdaptiveFaultInjectorTest : public ByzantineFaultInjectorTest {
 protected:
    [[nodiscard]] static std::size_t said(faults::FaultModel& fault, std::uint16_t to,
                                          const consensus::PeerMessage& message) {
        return fault.to_peer({replica(to), message}).size();
    }
    [[nodiscard]] static Heartbeat beat(std::uint64_t view, std::uint64_t committed) {
        return {View(view), View(view), Height(committed), Height(committed)};
    }
    // A chain from height 1 on that everybody but 2 votes to commit, as the traitor sees it.
    [[nodiscard]] std::vector<BlockPtr> commit(faults::FaultModel& fault, std::uint64_t blocks) const {
        std::vector<BlockPtr> chain;
        crypto::Digest parent = genesis().id;
        for (std::uint64_t height = 1; height <= blocks; ++height) {
            chain.push_back(block(height, parent, {"k" + std::to_string(height)}, 1));
            parent = chain.back()->id;
            (void)fault.from_peer(replica(1), consensus::Propose{chain.back(), {}});
            for (const std::uint16_t voter : std::initializer_list<std::uint16_t>{1, 3}) {
                (void)fault.from_peer(replica(voter), vote(1, chain.back()->ref(), chain.back()->ref(), voter));
            }
            (void)said(fault, 1, vote(1, chain.back()->ref(), chain.back()->ref(), 0));
        }
        return chain;
    }
};

TEST_F(AdaptiveFaultInjectorTest, the_feed_slowly_fault_lets_a_lagging_peer_advance_by_only_one_block_per_message) {
    const auto fault = make("feed-slowly");
    const auto chain = commit(*fault, 40);
    EXPECT_TRUE(fault->from_peer(replica(2), beat(1, 5)));
    std::vector<std::size_t> given;
    for (const faults::PeerSend& send : actions(*fault, 12)) {
        EXPECT_EQ(send.to, replica(2)) << "nobody else is behind";
        EXPECT_TRUE(is_accepted(send.message)) << "it tells the truth";
        const Blocks& food = std::get<Blocks>(send.message);
        ASSERT_FALSE(food.blocks.empty());
        EXPECT_EQ(food.blocks.front()->header.height, Height(6));
        given.push_back(food.blocks.size());
    }
    ASSERT_GT(given.size(), 3U);
    EXPECT_LE(given.front(), 2U);
    EXPECT_EQ(given.back(), given.front() + given.size() - 1);
    // What its core answers is cut down as well, and comes later.
    Blocks answer;
    answer.headers = {chain[5]->header, chain[6]->header};
    answer.blocks = {chain[5], chain[6]};
    EXPECT_TRUE(fault->to_peer({replica(2), answer}).empty());
    const auto out = actions(*fault, 30);
    ASSERT_FALSE(out.empty());
    EXPECT_EQ(std::get<Blocks>(out.front().message).blocks.size(), 1U);
}

TEST_F(AdaptiveFaultInjectorTest, a_simulated_byzantine_replica_withholds_votes_until_a_lagging_peer_catches_up) {
    const auto fault = make("feed-slowly");
    const auto chain = commit(*fault, 2'100);
    const Vote own = vote(1, chain.back()->ref(), {}, 0);
    EXPECT_EQ(said(*fault, 1, own), 1U);
    EXPECT_TRUE(fault->from_peer(replica(2), beat(1, 5)));
    EXPECT_EQ(said(*fault, 1, own), 0U);
    EXPECT_TRUE(fault->from_peer(replica(2), beat(1, 2'095)));
    EXPECT_EQ(said(*fault, 1, own), 1U);
}

TEST_F(AdaptiveFaultInjectorTest, the_plant_blocks_fault_votes_for_fake_blocks_and_serves_them_at_a_huge_height) {
    const auto fault = make("plant-blocks");
    const BlockPtr known = block(3, genesis().id, {"a"}, 1);
    std::vector<crypto::Digest> unknown;
    for (int i = 0; i < 40; ++i) {
        const auto out = fault->to_peer({replica(1), vote(1, known->ref(), known->ref(), 0)});
        ASSERT_EQ(out.size(), 1U);
        const Vote& told = std::get<Vote>(out.front().message);
        EXPECT_TRUE(is_accepted(told));
        EXPECT_EQ(told.prep.height, known->header.height);
        if (told.prep.id != known->id) {
            unknown.push_back(told.prep.id);
        }
    }
    EXPECT_GT(unknown.size(), 3U);
    EXPECT_LT(unknown.size(), 20U);
    const auto by_id = consensus::Fetch::What::by_id;
    EXPECT_TRUE(fault->from_peer(replica(1), consensus::Fetch{by_id, {}, {known->id}})) << "the core's to answer";
    EXPECT_FALSE(fault->from_peer(replica(1), consensus::Fetch{by_id, {}, {unknown.front()}}));
    const auto out = actions(*fault, 1);
    ASSERT_EQ(out.size(), 1U);
    EXPECT_TRUE(is_accepted(out.front().message));
    const Blocks& answer = std::get<Blocks>(out.front().message);
    ASSERT_EQ(answer.blocks.size(), 1U);
    EXPECT_EQ(answer.blocks.front()->id, unknown.front());
    EXPECT_GT(answer.blocks.front()->header.height, Height(1'000'000));
}

TEST_F(AdaptiveFaultInjectorTest, the_hoard_lock_fault_withholds_its_prepare_certificate_until_a_later_view) {
    const auto fault = make("hoard-lock");
    const BlockPtr block = this->block(1, genesis().id, {"a", "b"});
    for (std::uint16_t to = 1; to < n; ++to) {
        const auto out = fault->to_peer({replica(to), consensus::Propose{block, {}}});
        ASSERT_EQ(out.size(), 1U);
        EXPECT_EQ(std::get<consensus::Propose>(out.front().message).block->id == block->id, to < 3);
        EXPECT_EQ(said(*fault, to, vote(0, block->ref(), {}, 0)), 0U) << "two others have not enough votes";
    }
    EXPECT_EQ(said(*fault, 1, beat(0, 0)), 1U);
    consensus::ViewChange change = view_change(1, {consensus::LockView(View(0)), block->ref()}, 0);
    change.certificate = consensus::Certificate{
        consensus::CertKind::prepare,
        View(0),
        block->header,
        {},
        {vote(0, block->ref(), {}, 0), vote(0, block->ref(), {}, 1), vote(0, block->ref(), {}, 2)}};
    EXPECT_EQ(said(*fault, 1, change), 0U);
    EXPECT_TRUE(actions(*fault, 20).empty());
    EXPECT_EQ(said(*fault, 1, beat(1, 0)), 1U);
    const auto out = actions(*fault, 40);
    ASSERT_GE(out.size(), n - 1);
    for (const faults::PeerSend& send : out) {
        EXPECT_TRUE(is_accepted(send.message));
        EXPECT_EQ(std::get<consensus::ViewChange>(send.message).new_view, View(2));
        EXPECT_EQ(std::get<consensus::ViewChange>(send.message).lock.block, block->ref());
    }
    // Something of a later view is committed there: the lock is worth nothing any more.
    EXPECT_EQ(said(*fault, 1, beat(1, 1)), 1U);
    EXPECT_TRUE(actions(*fault, 80).empty());
}

TEST_F(AdaptiveFaultInjectorTest,
       the_last_minute_fault_delays_votes_and_fetch_responses_until_just_before_the_timeout) {
    const auto fault = make("last-minute");
    const BlockPtr block = this->block(1, genesis().id, {"a"});
    EXPECT_TRUE(actions(*fault, 1).empty());
    EXPECT_EQ(said(*fault, 1, beat(0, 0)), 1U);
    EXPECT_EQ(said(*fault, 1, vote(0, block->ref(), {}, 0)), 0U);
    Blocks answer;
    answer.blocks = {block};
    EXPECT_EQ(said(*fault, 2, answer), 0U);
    std::map<std::string, std::uint64_t> left;
    for (std::uint64_t now = 20; now <= 500; now += 10) {
        for (const faults::PeerSend& send : fault->tick(now).sends) {
            left[consensus::name_of(send.message)] = now;
        }
    }
    // Asked of somebody else after 50 ms, given up on after 400.
    EXPECT_EQ(left, (std::map<std::string, std::uint64_t>{{"BLOCKS", 50}, {"VOTE", 330}}));
}

TEST_F(AdaptiveFaultInjectorTest, the_fair_weather_fault_withholds_votes_while_a_peer_lags) {
    const auto fault = make("fair-weather");
    const Vote own = vote(0, genesis(), {}, 0);
    for (std::uint16_t peer = 1; peer < n; ++peer) {
        EXPECT_TRUE(fault->from_peer(replica(peer), beat(0, 100)));
    }
    EXPECT_EQ(said(*fault, 1, beat(0, 100)), 1U);
    EXPECT_EQ(said(*fault, 1, own), 1U);
    EXPECT_TRUE(fault->from_peer(replica(3), beat(0, 10)));
    EXPECT_EQ(said(*fault, 1, own), 0U);
    EXPECT_EQ(said(*fault, 1, beat(0, 100)), 1U) << "it seems to be alive";
    EXPECT_TRUE(fault->from_peer(replica(3), beat(0, 99)));
    EXPECT_EQ(said(*fault, 1, own), 1U);
    EXPECT_TRUE(actions(*fault, 100).empty());
    EXPECT_EQ(said(*fault, 1, own), 0U) << "nobody was heard for a second";
}

TEST_F(AdaptiveFaultInjectorTest, the_play_dead_fault_reports_non_participation_in_heartbeats_but_still_votes) {
    const auto fault = make("play-dead");
    Heartbeat own = beat(3, 7);
    own.hears = 0b1111;
    own.part = static_cast<std::uint32_t>(consensus::Part::full);
    const auto out = fault->to_peer({replica(1), own});
    ASSERT_EQ(out.size(), 1U);
    EXPECT_TRUE(is_accepted(out.front().message));
    const Heartbeat& told = std::get<Heartbeat>(out.front().message);
    EXPECT_EQ(told.hears, 0U);
    EXPECT_EQ(told.part, static_cast<std::uint32_t>(consensus::Part::none));
    EXPECT_EQ(told.entered, View(3));
    EXPECT_EQ(told.committed, Height(7));
    EXPECT_EQ(said(*fault, 1, vote(0, genesis(), {}, 0)), 1U);
}

}  // namespace
}  // namespace loyal::replica
