// The small parts: quorums, block tree, vote set, envelope pool, hlc, the choice of a base.
#include <gtest/gtest.h>

#include <random>

#include "consensus/core/block_tree.h"
#include "consensus/core/envelope_pool.h"
#include "consensus/core/vote_set.h"
#include "consensus/view_change_safety.h"
#include "tests/unit/consensus/test_cluster.h"

namespace loyal::consensus::test {
namespace {

// ---- Quorums (docs/internals/protocol/model.md)

TEST(ConsensusQuorumSizes, sizes_match_the_documented_table) {
    struct Row {
        FaultModel model;
        std::size_t n, f, q, w;
    };
    for (const Row& row : {Row{FaultModel::byzantine, 4, 1, 3, 2}, Row{FaultModel::byzantine, 5, 1, 4, 2},
                           Row{FaultModel::byzantine, 6, 1, 4, 2}, Row{FaultModel::byzantine, 7, 2, 5, 3},
                           Row{FaultModel::byzantine, 10, 3, 7, 4}, Row{FaultModel::byzantine, 31, 10, 21, 11},
                           Row{FaultModel::crash, 3, 1, 2, 1}, Row{FaultModel::crash, 4, 1, 3, 1},
                           Row{FaultModel::crash, 5, 2, 3, 1}, Row{FaultModel::crash, 7, 3, 4, 1}}) {
        const Quorum quorum = Quorum::of(row.model, row.n);
        EXPECT_EQ(quorum.f, row.f) << row.n;
        EXPECT_EQ(quorum.q, row.q) << row.n;
        EXPECT_EQ(quorum.w, row.w) << row.n;
    }
}

TEST(ConsensusQuorumSizes, any_two_share_a_correct_replica_and_the_correct_replicas_form_a_quorum) {
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        for (std::size_t n = 3; n <= limits::replicas_max; ++n) {
            const Quorum quorum = Quorum::of(model, n);
            EXPECT_GT(2 * quorum.q, n + quorum.fb) << n;
            EXPECT_LE(quorum.q + quorum.f, n) << n;
            EXPECT_TRUE(quorum.is_sound()) << n;
        }
    }
}

// ---- Block tree

class ConsensusBlockTree : public ::testing::Test {
 protected:
    BlockPtr child(const BlockRef& parent, const std::string& text) {
        const BlockPtr made = cluster.block(0, View(0), parent, Hlc(), text);
        tree.add_block(made);
        return made;
    }
    TestCluster cluster{Shape{}};
    BlockTree tree{cluster.genesis()};
};

TEST_F(ConsensusBlockTree, the_block_tree_reports_whether_one_block_is_an_ancestor_of_another) {
    const BlockPtr a = child(cluster.genesis(), "a");
    const BlockPtr b = child(a->ref(), "b");
    const BlockPtr other = child(cluster.genesis(), "other");
    EXPECT_EQ(tree.contains(b->ref(), a->ref()), Relation::yes);
    EXPECT_EQ(tree.contains(b->ref(), b->ref()), Relation::yes);
    EXPECT_EQ(tree.contains(b->ref(), cluster.genesis()), Relation::yes);
    EXPECT_EQ(tree.contains(b->ref(), other->ref()), Relation::no);
    EXPECT_EQ(tree.contains(a->ref(), b->ref()), Relation::no);
    const BlockRef stranger{Height(9), crypto::digest_of("test", view_of("stranger"))};
    EXPECT_EQ(tree.contains(stranger, a->ref()), Relation::unknown);
    EXPECT_EQ(tree.path(cluster.genesis(), b->ref()).size(), 2U);
    EXPECT_TRUE(tree.path(other->ref(), b->ref()).empty());
    EXPECT_TRUE(tree.path(b->ref(), b->ref()).empty());
    EXPECT_EQ(*tree.ancestor(b->ref(), Height(1)), a->id);
    // A false height is no chain.
    EXPECT_EQ(tree.contains({Height(7), b->id}, a->ref()), Relation::unknown);
}

TEST_F(ConsensusBlockTree, the_block_tree_reports_a_block_as_missing_while_it_has_only_the_header) {
    const BlockPtr a = child(cluster.genesis(), "a");
    const BlockPtr b = cluster.block(0, View(0), a->ref(), Hlc(), "b");
    tree.add_header(b->id, b->header);
    EXPECT_FALSE(tree.has_body(b->id));
    EXPECT_EQ(tree.first_missing(b->ref(), cluster.genesis())->id, b->id);
    tree.add_block(b);
    EXPECT_TRUE(tree.has_body(b->id));
    EXPECT_FALSE(tree.first_missing(b->ref(), cluster.genesis()));
    EXPECT_TRUE(tree.has_body(cluster.genesis().id));
}

TEST_F(ConsensusBlockTree, drops_the_blocks_below_a_given_height) {
    BlockRef at = cluster.genesis();
    for (int i = 0; i < 10; ++i) {
        at = child(at, std::to_string(i))->ref();
    }
    tree.drop_below(Height(8));
    EXPECT_EQ(tree.size(), 3U);
    EXPECT_EQ(tree.contains(at, cluster.genesis()), Relation::unknown);
}

// ---- Vote set

const MemberSet four_members(4);

MemberIndex member_at(std::uint16_t index) {
    return four_members.find(ReplicaIndex(index)).value();
}
void add_vote(VoteSet& votes, const Vote& vote) {
    votes.add(member_at(vote.voter.value), vote);
}

TEST(ConsensusMemberSet, looking_up_a_replica_index_outside_the_membership_finds_no_member) {
    EXPECT_EQ(ReplicaIndex(member_at(3)), ReplicaIndex(3));
    EXPECT_FALSE(four_members.find(ReplicaIndex(4)));
    static_assert(!std::is_constructible_v<MemberIndex, ReplicaIndex> &&
                  !std::is_constructible_v<MemberIndex, std::size_t>);
}

TEST(ConsensusVoteSet, only_the_newest_vote_of_a_voter_in_a_view_is_kept) {
    VoteSet votes(four_members);
    const BlockRef one{Height(1), crypto::digest_of("test", view_of("1"))};
    const BlockRef two{Height(2), crypto::digest_of("test", view_of("2"))};
    add_vote(votes, {View(0), one, {}, ReplicaIndex(1), {}});
    add_vote(votes, {View(0), two, one, ReplicaIndex(1), {}});
    add_vote(votes, {View(0), one, {}, ReplicaIndex(1), {}});  // late
    ASSERT_EQ(votes.of(View(0)).size(), 1U);
    EXPECT_EQ(votes.of(View(0)).front()->prep, two);
    EXPECT_EQ(votes.of(View(0)).front()->com, one);
}

TEST(ConsensusVoteSet, a_stored_vote_can_be_looked_up_by_view_and_voter) {
    VoteSet votes(four_members);
    const BlockRef one{Height(1), crypto::digest_of("test", view_of("1"))};
    const BlockRef other{Height(1), crypto::digest_of("test", view_of("other"))};
    add_vote(votes, {View(0), one, {}, ReplicaIndex(1), {}});
    add_vote(votes, {View(1), other, {}, ReplicaIndex(1), {}});
    add_vote(votes, {View(0), other, {}, ReplicaIndex(2), {}});
    ASSERT_TRUE(votes.of(View(0), member_at(1)));
    EXPECT_EQ(votes.of(View(0), member_at(1))->prep, one);
    EXPECT_FALSE(votes.of(View(1), member_at(2)));
    EXPECT_EQ(votes.of(member_at(1)).size(), 2U);
}

TEST(ConsensusVoteSet, only_the_two_highest_views_of_a_voter_are_kept) {
    VoteSet votes(four_members);
    for (std::uint64_t view = 0; view < 100; ++view) {
        add_vote(votes, {View(view), {Height(1), {}}, {}, ReplicaIndex(3), {}});
    }
    const auto has_the_newest = [&] {
        return votes.all().size() == VoteSet::views_kept && votes.of(View(98)).size() == 1 &&
               votes.of(View(99)).size() == 1;
    };
    EXPECT_TRUE(has_the_newest());
    add_vote(votes, {View(5), {Height(1), {}}, {}, ReplicaIndex(3), {}});
    EXPECT_TRUE(has_the_newest()) << "an old view does not push out a new one";
}

// ---- Shares and turns

Principal key_of(const std::string& organization, std::uint8_t key) {
    ClientId client;
    client.bytes[0] = key;
    client.bytes[1] = 1;
    return Principal::in_organization(organization, client);
}

// Parties with up to 200 keys take and release holdings at random, and one modest key then asks for its part.
TEST(PerClientFairShare, a_client_gets_its_fair_share_of_a_full_shared_resource_by_evicting_heavier_users) {
    constexpr std::size_t capacity = 400, amount_max = 4;
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        SCOPED_TRACE(seed);
        std::mt19937_64 random(seed);
        const std::size_t parties = 1 + random() % 4, keys = 1 + random() % 200;
        Shares shares;
        std::map<Principal, std::size_t> model;
        const auto take = [&](const Principal& newcomer, std::size_t amount) {
            while (shares.total() + amount > capacity) {
                const auto victim = shares.victim_for(newcomer, amount);
                if (!victim) {
                    return false;
                }
                EXPECT_NE(*victim, newcomer);
                if (victim->party == newcomer.party) {
                    EXPECT_GE(model[*victim], 2 * (model[newcomer] + amount));
                } else {
                    EXPECT_GE(shares.held(victim->party), 2 * (shares.held(newcomer.party) + amount));
                }
                shares.remove(*victim);
                --model[*victim];
            }
            shares.add(newcomer, amount);
            model[newcomer] += amount;
            return true;
        };
        const auto others_act = [&](int steps) {
            for (int step = 0; step < steps; ++step) {
                const Principal who =
                    key_of(std::to_string(random() % parties), static_cast<std::uint8_t>(random() % keys));
                const std::size_t amount = 1 + random() % amount_max;
                if (random() % 4 == 0 && model[who] >= amount) {
                    shares.remove(who, amount);
                    model[who] -= amount;
                } else {
                    take(who, amount);
                }
            }
        };
        others_act(400);
        const Principal modest = key_of("modest", 1);
        const std::size_t part = capacity / (2 * (parties + 1)) - amount_max;
        for (std::size_t i = 0; i < part; ++i) {
            ASSERT_TRUE(take(modest, 1));
            others_act(5);
        }
        EXPECT_EQ(shares.held(modest), part) << "nothing of it was evicted";
        std::size_t total = 0;
        for (const auto& [holder, amount] : model) {
            EXPECT_EQ(shares.held(holder), amount);
            total += amount;
        }
        EXPECT_EQ(shares.total(), total);
    }
}

TEST(RequestFairQueue, the_fair_queue_serves_client_groups_equally_regardless_of_group_size_and_request_cost) {
    constexpr std::uint64_t cost_max = 1'000;
    std::mt19937_64 random(1);
    Turns<std::size_t> turns;
    for (std::uint64_t id = 0; id < 3'000; ++id) {
        turns.add({key_of("many keys", static_cast<std::uint8_t>(id)), id, 1 + random() % cost_max, 0});
        turns.add({key_of("large", 1), id, cost_max, 1});
        turns.add({key_of("small", 1), id, 20, 2});
    }
    std::array<std::uint64_t, 3> served{};
    while (served[2] < 50'000) {
        const auto turn = turns.next();
        turns.serve(turn);
        served.at(turn.value) += turn.cost;
        ASSERT_LE(std::ranges::max(served) - std::ranges::min(served), 2 * cost_max);
    }
}

// ---- Envelope pool

Envelope envelope_of(std::uint64_t seq0, std::uint16_t count, std::size_t bytes = 8, std::uint64_t session = 1,
                     Hlc not_after = Hlc(1000, 0), std::uint8_t client = 0) {
    EnvelopeContent content;
    content.key.bytes[0] = client;
    content.session = SessionId(session);
    content.seq0 = Seq(seq0);
    content.count = count;
    content.not_after = not_after;
    content.operations.resize(bytes);
    return *parse_envelope(std::make_shared<const Bytes>(make_envelope(content, {}, Epoch(0), nullptr)));
}
Block block_with(std::vector<Envelope> envelopes) {
    Block block;
    block.envelopes = std::move(envelopes);
    return block;
}

TEST(RequestPool, a_request_batch_stays_in_the_pending_pool_until_all_its_operations_are_executed) {
    EnvelopePool pool;
    EXPECT_TRUE(pool.add(envelope_of(10, 5), 0, false));
    EXPECT_FALSE(pool.add(envelope_of(10, 5), 0, false)) << "twice";
    pool.executed(block_with({envelope_of(8, 4)}));  // 10 and 11
    EXPECT_EQ(pool.size(), 1U);
    EXPECT_EQ(pool.entries().front().open.count(), 3U);
    pool.executed(block_with({envelope_of(12, 2, 8, 2)}));  // another session
    EXPECT_EQ(pool.entries().front().open.count(), 3U);
    pool.executed(block_with({envelope_of(13, 50)}));
    EXPECT_EQ(pool.entries().front().open.count(), 1U);
    pool.executed(block_with({envelope_of(12, 1)}));
    EXPECT_EQ(pool.size(), 0U);
    EXPECT_TRUE(pool.add(envelope_of(10, 5), 0, false)) << "its place is free again";
}

Envelope of_client(std::uint8_t client, std::uint64_t seq, std::size_t bytes = 8) {
    return envelope_of(seq, 1, bytes, 1 + seq / limits::session_window, Hlc(1000, 0), client);
}

// Adds an envelope of a client that belongs to an organization.
bool add_for(EnvelopePool& pool, const std::string& organization, const Envelope& envelope, bool at_primary = true,
             std::optional<MemberIndex> relayed_by = std::nullopt) {
    return pool.add(envelope, 0, at_primary, relayed_by, Principal::in_organization(organization, envelope.client));
}

// Proposes and executes one block.
std::vector<Envelope> order_block(EnvelopePool& pool) {
    const Block block = block_with(pool.next_batch());
    pool.mark_in_chain(block);
    pool.executed(block);
    return block.envelopes;
}

TEST(RequestPool, when_one_client_group_fills_the_request_pool_its_requests_are_evicted_to_admit_other_clients) {
    EnvelopePool pool;
    std::uint64_t seq = 0;
    const auto flood = [&] {
        ++seq;
        return add_for(pool, "many", of_client(static_cast<std::uint8_t>(seq % 128), seq));
    };
    while (flood()) {
    }
    EXPECT_EQ(pool.size(), limits::envelope_pool_max);
    EXPECT_TRUE(pool.take_crowded_out().at(0).refused);
    for (std::uint64_t i = 1; i <= 100; ++i) {
        ASSERT_TRUE(pool.add(of_client(200, i), 0, true));
        const std::vector<CrowdedOut> evicted = pool.take_crowded_out();
        ASSERT_EQ(evicted.size(), 1U);
        EXPECT_EQ(evicted[0].principal.party, key_of("many", 0).party);
        EXPECT_FALSE(evicted[0].refused);
    }
    EXPECT_FALSE(flood());
    EXPECT_TRUE(add_for(pool, "many", of_client(201, 1))) << "the keys of a party share its part";
    EXPECT_NE(pool.find(of_client(200, 100).digest), nullptr);
    EXPECT_EQ(pool.size(), limits::envelope_pool_max);
}

TEST(RequestPool, the_request_pool_limits_the_number_of_pending_requests_per_client_session) {
    EnvelopePool pool;
    for (std::uint64_t variant = 1; pool.add(envelope_of(1, 1, 8, 1, Hlc(variant, 0)), 0, true); ++variant) {
    }
    EXPECT_EQ(pool.size(), limits::session_window);
    EXPECT_TRUE(pool.add(envelope_of(2, 1), 0, true, member_at(2)));
}

TEST(RequestPool, a_request_pool_at_its_byte_limit_evicts_requests_of_one_client_to_admit_a_second_client) {
    EnvelopePool pool(64'000);
    std::vector<std::size_t> taken(2);
    for (std::uint8_t client = 0; client < 2; ++client) {
        for (std::uint64_t seq = 1; seq <= 20; ++seq) {
            taken[client] += pool.add(of_client(client, seq, 5'000), 0, false) ? 1 : 0;
        }
    }
    EXPECT_EQ(taken, (std::vector<std::size_t>{12, 4}));
    EXPECT_EQ(pool.size(), 12U);
}

TEST(RequestPool, requests_forwarded_by_backups_are_admitted_to_a_full_request_pool_and_proposed_first) {
    constexpr std::size_t quota = EnvelopePool::relayed_envelopes_max;
    EnvelopePool pool(10'000);
    std::uint64_t seq = 0;
    while (pool.add(of_client(1, ++seq), 0, true)) {
    }
    for (std::size_t i = 0; i < 2 * quota; ++i) {  // The second half waits for priority.
        ASSERT_TRUE(pool.add(of_client(1, seq + i), 0, true, member_at(2)));
    }
    const std::uint64_t last = seq + 2 * quota;
    EXPECT_FALSE(pool.add(of_client(1, last), 0, true, member_at(2))) << "a liar fills its own room only";
    EXPECT_TRUE(pool.add(of_client(1, last), 0, true, member_at(3)));
    EXPECT_FALSE(pool.add(of_client(1, 7), 0, true, member_at(3))) << "it is here";
    const std::vector<Envelope> batch = pool.next_batch();
    EXPECT_EQ(batch[0].seq0, Seq(seq));
    EXPECT_EQ(batch[quota].seq0, Seq(last));
    EXPECT_EQ(batch[quota + 1].seq0, Seq(7));
    EXPECT_EQ(batch[quota + 2].seq0, Seq(1));
    pool.executed(block_with({of_client(1, seq)}));
    EXPECT_TRUE(pool.add(of_client(1, last + 1), 0, true, member_at(2)));
    EXPECT_TRUE(pool.within_bounds());
    pool.restart_timers(1, false);
    EXPECT_EQ(pool.size(), seq - 1) << "a new view ends the reservations";
}

// The primary would be blamed for a relayed envelope that it evicts. A backup replica that evicts one would relay more
// than the primary has reserved.
TEST(RequestPool, a_request_that_a_backup_forwarded_to_the_primary_is_never_evicted_from_the_request_pool) {
    for (const bool at_primary : {true, false}) {
        EnvelopePool pool(10'000);
        const Envelope relayed = of_client(1, 1, 9'000);
        ASSERT_TRUE(pool.add(relayed, 0, at_primary));
        if (at_primary) {
            pool.add(relayed, 0, true, member_at(2));
        } else {
            ASSERT_EQ(pool.to_relay(10, {5, 1'000}).relay.size(), 1U);
        }
        for (std::uint8_t client = 2; client < 100; ++client) {
            pool.add(of_client(client, 1), 10, at_primary);
        }
        EXPECT_NE(pool.find(relayed.digest), nullptr) << at_primary;
    }
}

TEST(RequestPool, a_backup_forwards_no_more_requests_until_its_send_queue_has_drained_or_should_have_drained) {
    for (const bool primary_reads : {true, false}) {
        EnvelopePool pool;
        const Envelope large = of_client(1, 1, 1'000'000);
        ASSERT_TRUE(pool.add(large, 0, false));
        ASSERT_EQ(pool.to_relay(10, {5, 1'000}).relay.size(), 1U);
        pool.executed(block_with({large}));
        ASSERT_TRUE(pool.add(of_client(2, 1), 10, false));
        EXPECT_FALSE(pool.relay_newest(10));

        pool.relays_queued(large.bytes.size(), 600'000);
        EXPECT_TRUE(pool.to_relay(20, {5, 1'000}).relay.empty());
        EXPECT_TRUE(pool.waits_for_send_queue());
        EXPECT_EQ(pool.left_out_since(), std::nullopt) << "an envelope that waits starts no timer";

        pool.relays_queued(primary_reads ? 0 : large.bytes.size(), primary_reads ? 1 : 600'000);
        EXPECT_EQ(pool.to_relay(21, {5, 1'000}).relay.size(), 1U);
        EXPECT_EQ(pool.left_out_since(), 21U);
    }
}

TEST(RequestPool, a_byzantine_backup_cannot_crowd_clients_out_of_the_request_pool_by_forwarding_many_requests) {
    EnvelopePool pool(100'000);
    for (std::uint64_t seq = 1; pool.add(of_client(1, seq), 0, true, member_at(3)); ++seq) {
    }
    EXPECT_EQ(pool.size(), 2 * EnvelopePool::relayed_envelopes_max);
    EXPECT_EQ(pool.take_crowded_out().at(0).principal, Principal::member(ReplicaIndex(3)));
    for (std::uint64_t seq = 1'000; pool.add(of_client(1, seq), 0, true); ++seq) {
        pool.add(of_client(1, seq), 0, true, member_at(3));
    }
    EXPECT_TRUE(pool.add(of_client(2, 1), 0, true));
}

TEST(RequestPool, client_groups_get_equal_shares_of_block_space_measured_in_bytes_or_operations) {
    EnvelopePool pool;
    for (std::uint8_t key = 10; key < 50; ++key) {
        add_for(pool, "bytes", of_client(key, 1, 262'000));  // A quarter of a block.
        add_for(pool, "operations", envelope_of(1, 250, 8, 1, Hlc(1000, 0), static_cast<std::uint8_t>(key + 100)));
    }
    for (std::uint64_t seq = 1; seq <= 5'000; ++seq) {
        add_for(pool, "small", of_client(1, seq));
    }
    std::size_t small = 0, large = 0, operations = 0;
    while (small < 2'000) {
        for (const Envelope& envelope : order_block(pool)) {
            small += envelope.key.bytes[0] == 1 ? 1 : 0;
            large += envelope.bytes.size() > 100'000 ? 1 : 0;
            operations += envelope.count > 1 ? envelope.count : 0;
        }
    }
    EXPECT_NEAR(static_cast<double>(large * 500), static_cast<double>(small), 500);
    EXPECT_NEAR(static_cast<double>(operations), static_cast<double>(small), 250);
}

TEST(RequestPool, a_stream_of_small_requests_does_not_starve_a_request_that_needs_a_whole_block) {
    EnvelopePool pool;
    const Envelope large = of_client(1, 1, 1'500'000);
    pool.add(large, 0, true);
    for (std::uint64_t seq = 1; seq <= 2; ++seq) {
        pool.add(of_client(2, seq), 0, true);
        (void)order_block(pool);
    }
    EXPECT_EQ(pool.find(large.digest), nullptr);
}

// The backup replicas' timers allow for the relays of all of them, but not for any number of keys or parties.
TEST(RequestPool, a_request_forwarded_by_a_backup_enters_the_next_block_however_many_clients_are_waiting) {
    for (const bool is_one_party : {true, false}) {
        EnvelopePool pool;
        const auto full = [](std::uint8_t key, std::uint64_t seq) {
            return envelope_of(seq, 250, 8, 1, Hlc(1000, 0), key);
        };
        for (std::uint8_t key = 1; key <= 100; ++key) {
            add_for(pool, is_one_party ? "0" : std::to_string(key), full(key, 1));
        }
        add_for(pool, "0", full(101, 1), true, member_at(2));
        add_for(pool, "0", full(101, 251), true, member_at(2));
        (void)order_block(pool);
        EXPECT_EQ(pool.find(full(101, 251).digest), nullptr) << is_one_party;
    }
}

TEST(RequestPool, a_backup_forwards_equally_many_requests_for_each_client_group_regardless_of_group_size) {
    EnvelopePool pool;
    for (std::uint8_t key = 10; key < 210; ++key) {
        add_for(pool, "many", of_client(key, 1), false);
    }
    for (std::uint64_t seq = 1; seq <= 100; ++seq) {
        add_for(pool, "one", of_client(1, seq), false);
    }
    const std::vector<Envelope> relayed = pool.to_relay(10, {5, 1'000}).relay;
    const auto of_one = std::ranges::count_if(relayed, [](const Envelope& each) { return each.key.bytes[0] == 1; });
    EXPECT_EQ(2 * of_one, std::ssize(relayed));
    EXPECT_GT(of_one, 0);
}

TEST(RequestPool, a_backup_that_forwards_too_many_requests_cannot_take_priority_from_those_of_other_backups) {
    EnvelopePool pool(limits::envelope_pool_bytes_max, 256);
    const auto full = [](std::uint64_t session) { return envelope_of(1, 256, 8, session); };
    const auto first_sessions = [&] {
        const std::vector<Envelope> batch = pool.next_batch();
        return std::pair(batch.at(0).session.value, batch.at(1).session.value);
    };
    using Sessions = std::pair<std::uint64_t, std::uint64_t>;
    pool.add(full(100), 0, true);
    for (std::uint64_t session = 1; session <= 100; ++session) {
        pool.add(full(session), 0, true, member_at(3));
    }
    pool.add(full(100), 0, true, member_at(1));
    EXPECT_EQ(first_sessions(), Sessions(1, 100)) << "R3 relayed it first, beyond its quota";

    // R1 relays its next envelope before the primary has proposed or executed the previous one.
    pool.add(full(200), 0, true, member_at(1));
    pool.mark_in_chain(block_with({full(1), full(100)}));
    EXPECT_EQ(first_sessions(), Sessions(200, 2));

    pool.executed(block_with({full(2), full(3), full(200)}));
    pool.restart_timers(1, true);
    pool.add(full(50), 1, true, member_at(3));
    EXPECT_EQ(first_sessions(), Sessions(50, 4));
}

TEST(RequestPool, a_backup_limits_how_many_forwarded_requests_it_has_outstanding_at_the_primary) {
    EnvelopePool pool;
    for (std::uint64_t seq = 1; seq <= 2 * EnvelopePool::relayed_envelopes_max; ++seq) {
        pool.add(of_client(1, seq), 0, false);
    }
    std::size_t relayed = 0;
    for (std::uint64_t tick = 10; tick < 20; ++tick) {
        relayed += pool.to_relay(tick, {5, 1'000}).relay.size();
    }
    EXPECT_EQ(relayed, EnvelopePool::relayed_envelopes_max);
    EXPECT_EQ(
        pool.given_ticks(block_with({of_client(1, 1), of_client(1, 2 * EnvelopePool::relayed_envelopes_max)})).size(),
        1U)
        << "the leader is not late with what it was not given";
    pool.executed(block_with({of_client(1, 1)}));
    EXPECT_EQ(pool.to_relay(20, {5, 1'000}).relay.size(), 1U);
}

TEST(RequestPool, a_backup_forwards_requests_to_the_primary_fairly_across_clients_up_to_an_operation_limit) {
    EnvelopePool pool;
    for (std::uint64_t session = 1; session <= 10; ++session) {
        pool.add(envelope_of(1, 200, 8, session), 0, false);
    }
    const Envelope other = of_client(2, 1);
    pool.add(other, 0, false);
    EnvelopePool::RelayPolicy policy{5, 1'000};
    policy.operations_max = 500;
    const std::vector<Envelope> relayed = pool.to_relay(10, policy).relay;
    ASSERT_EQ(relayed.size(), 3U);
    EXPECT_EQ(relayed[0].digest, other.digest);
}

TEST(RequestPool, a_client_with_large_requests_cannot_keep_a_backup_from_forwarding_those_of_another_client) {
    EnvelopePool pool;
    for (std::uint64_t session = 1; session <= 10; ++session) {
        pool.add(envelope_of(1, 256, 8, session), 0, false);
    }
    const Envelope other = envelope_of(1, 256, 8, 1, Hlc(1000, 0), 2);
    pool.add(other, 0, false);
    EnvelopePool::RelayPolicy policy{5, 1'000};
    policy.operations_max = 256;
    pool.executed(block_with(pool.to_relay(10, policy).relay));
    EXPECT_EQ(pool.to_relay(11, policy).relay.at(0).digest, other.digest);
}

TEST(RequestPool, requests_that_fail_revalidation_cannot_keep_a_backup_from_forwarding_those_of_another_client) {
    EnvelopePool pool;
    for (std::uint64_t session = 1; session <= 10; ++session) {
        pool.add(envelope_of(1, 256, 8, session), 0, false);
    }
    const Envelope other = envelope_of(1, 256, 8, 1, Hlc(1000, 0), 2);
    pool.add(other, 0, false);
    pool.executed(block_with({}));
    EnvelopePool::RelayPolicy policy{5, 1'000};
    policy.operations_max = 256;
    policy.admission_lasts = 2;
    for (std::uint64_t tick = 10; tick < 13; ++tick) {
        for (const Envelope& envelope : pool.to_relay(tick, policy).readmit) {
            pool.readmitted(envelope.digest, envelope.digest == other.digest, tick);
        }
    }
    EXPECT_TRUE(pool.find(other.digest)->at_primary_tick);
}

TEST(RequestPool,
     requests_that_expire_during_revalidation_cannot_keep_a_backup_from_forwarding_those_of_another_client) {
    EnvelopePool pool;
    for (std::uint64_t session = 1; session <= 10; ++session) {
        pool.add(envelope_of(1, 256, 8, session, Hlc(session, 0)), 0, false);
    }
    const Envelope other = envelope_of(1, 256, 8, 1, Hlc(1000, 0), 2);
    pool.add(other, 0, false);
    pool.executed(block_with({}));
    EnvelopePool::RelayPolicy policy{5, 1'000};
    policy.operations_max = 256;
    policy.admission_lasts = 2;
    for (std::uint64_t tick = 10; tick < 13; ++tick) {
        for (const Envelope& envelope : pool.to_relay(tick, policy).readmit) {
            pool.expire(Hlc(tick - 8, 0));
            pool.readmitted(envelope.digest, true, tick);
        }
    }
    EXPECT_TRUE(pool.find(other.digest)->at_primary_tick);
}

TEST(RequestPool, a_flood_of_requests_forwarded_by_a_backup_cannot_keep_another_client_out_of_the_next_block) {
    EnvelopePool pool;
    for (std::uint64_t session = 1; session <= 20; ++session) {
        pool.add(envelope_of(1, 256, 8, session), 0, true, member_at(3));
    }
    pool.add(of_client(2, 1), 0, true);
    EXPECT_EQ(pool.next_batch().front().key.bytes[0], 2);
}

// The leader orders one of the other client's each time, and never so many that the long one fits.
TEST(RequestPool, a_stream_of_smaller_requests_cannot_keep_a_backup_from_forwarding_a_large_request) {
    EnvelopePool pool;
    std::uint64_t seq = 0;
    const auto short_one = [&] { return pool.add(of_client(1, ++seq, 300'000), 0, false); };
    for (int i = 0; i < 14; ++i) {
        ASSERT_TRUE(short_one());
    }
    std::size_t relayed = 0;
    for (int i = 0; i < 14; ++i) {
        relayed += pool.to_relay(10, {5, 1'000}).relay.size();
        pool.relays_queued(0, 0);
    }
    ASSERT_LT(relayed, 14U) << "there is no more room";
    const Envelope victim = of_client(2, 1, 1'000'000);
    pool.add(victim, 0, false);
    bool handed_over = false;
    for (std::uint64_t done = 1; done <= 20 && !handed_over; ++done) {
        pool.executed(block_with({of_client(1, done, 300'000)}));
        short_one();
        (void)pool.to_relay(10 + done, {5, 1'000});
        pool.relays_queued(0, 0);
        handed_over = pool.find(victim.digest)->at_primary_tick.has_value();
    }
    EXPECT_TRUE(handed_over);
}

TEST(RequestPool, the_primary_fills_a_block_with_pending_requests_round_robin_across_clients) {
    EnvelopePool pool;
    for (std::uint64_t seq = 1; seq <= 3'000; ++seq) {
        pool.add(of_client(1, seq), 0, true);
    }
    pool.add(of_client(2, 1), 0, true);
    pool.add(of_client(2, 2), 0, true);
    pool.add(of_client(3, 1), 0, true);
    const std::vector<Envelope> batch = pool.next_batch();
    ASSERT_EQ(batch.size(), limits::block_envelopes_max);
    const auto client = [&](std::size_t at) { return batch[at].key.bytes[0]; };
    EXPECT_EQ((std::vector<int>{client(0), client(1), client(2), client(3), client(4), client(5)}),
              (std::vector<int>{1, 2, 3, 1, 2, 1}));
    EXPECT_EQ(batch[3].seq0, Seq(2)) << "each client's in their order";
}

TEST(RequestPool, a_batch_may_exceed_its_target_size_to_include_a_request_forwarded_by_another_replica) {
    constexpr std::size_t large = 50'000;
    EnvelopePool pool;
    for (std::uint8_t client = 1; client <= 4; ++client) {
        pool.add(of_client(client, 1, large), 0, true);
    }
    EXPECT_EQ(pool.next_batch(0).size(), 1U);
    EXPECT_EQ(pool.next_batch(2 * large + 1'000).size(), 2U);
    pool.add(of_client(4, 2), 0, true);
    pool.mark_in_chain(block_with({}));
    pool.add(of_client(6, 1), 0, true);
    ASSERT_EQ(pool.next_batch(0).size(), 2U) << "client 4's small envelope must follow its large one";
    EXPECT_EQ(pool.next_batch(0).back().key.bytes[0], 6);
    pool.add(of_client(3, 1, large), 0, true, member_at(2));
    EXPECT_EQ(pool.next_batch(0).size(), 6U);
}

TEST(RequestPool, a_batch_taken_from_the_request_pool_stays_within_the_byte_and_operation_limits_of_a_block) {
    EnvelopePool pool;
    pool.add(envelope_of(1, 1, 2U << 20U), 0, true);  // larger than the target, alone
    pool.add(envelope_of(2, 1, 600'000), 0, true);
    pool.add(envelope_of(3, 1, 600'000), 0, true);
    std::vector<Envelope> batch = pool.next_batch();
    ASSERT_EQ(batch.size(), 1U);
    EXPECT_LE(make_body(batch).size(), limits::body_bytes_max);
    pool.mark_in_chain(block_with(batch));
    batch = pool.next_batch();
    ASSERT_EQ(batch.size(), 1U);
    EXPECT_EQ(batch.front().seq0, Seq(2));
    pool.clear_in_chain();
    EXPECT_EQ(pool.next_batch().front().seq0, Seq(1));

    EnvelopePool many;
    for (std::uint64_t i = 0; i < 100; ++i) {
        many.add(envelope_of(1 + 256 * i, 256), 0, true);
    }
    std::size_t operations = 0;
    for (const Envelope& envelope : many.next_batch()) {
        operations += envelope.count;
    }
    EXPECT_GE(operations, limits::block_ops_target);
    EXPECT_LE(operations, limits::block_ops_max);
}

TEST(RequestPool, expired_requests_are_removed_from_the_pending_request_pool) {
    EnvelopePool pool;
    pool.add(envelope_of(1, 1, 8, 1, Hlc(1000, 0)), 0, true);
    pool.add(envelope_of(2, 1, 8, 1, Hlc(2000, 0)), 0, true);
    pool.expire(Hlc(1000, 0));
    EXPECT_EQ(pool.size(), 2U);
    pool.expire(Hlc(1000, 1));
    EXPECT_EQ(pool.size(), 1U);
}

// ---- Hlc

TEST(HybridLogicalClockValue, orders_by_time_and_then_counter) {
    EXPECT_LT(Hlc(5, 0xFFFF), Hlc(6, 0));
    EXPECT_EQ(Hlc(Hlc(5, 0xFFFF).packed + 1), Hlc(6, 0));
    EXPECT_EQ(Hlc(1'700'000'000'000, 7).wall_ms(), 1'700'000'000'000U);
    EXPECT_EQ(Hlc(1'700'000'000'000, 7).counter(), 7U);
}

// ---- The choice of a base (V4)

ViewChange with_lock(std::int64_t view, std::uint64_t height, const std::string& name) {
    ViewChange change;
    change.lock.view.value = view;
    change.lock.block = {Height(height), crypto::digest_of("test", view_of(name))};
    return change;
}

TEST(NewViewStartingBlock, a_new_view_starts_from_the_highest_lock_ordered_by_view_and_then_by_height) {
    EXPECT_FALSE(select_base({}));
    const auto base = select_base({with_lock(0, 9, "tall"), with_lock(1, 2, "new"), with_lock(1, 1, "low")});
    ASSERT_TRUE(base);
    EXPECT_EQ(base->block, with_lock(1, 2, "new").lock.block);
}

TEST(NewViewStartingBlock,
     choosing_the_starting_block_of_a_new_view_fails_on_conflicting_locks_only_if_they_are_the_highest) {
    EXPECT_TRUE(select_base({with_lock(1, 2, "a"), with_lock(1, 2, "a")}));
    EXPECT_FALSE(select_base({with_lock(1, 2, "a"), with_lock(1, 2, "b")}));
    EXPECT_TRUE(select_base({with_lock(1, 2, "a"), with_lock(1, 2, "b"), with_lock(2, 1, "c")}))
        << "a tie below the top does not matter";
    EXPECT_FALSE(select_base({with_lock(2, 1, "c"), with_lock(1, 2, "a"), with_lock(2, 1, "d")}));
}

}  // namespace
}  // namespace loyal::consensus::test
