// Replicas that could be left behind for ever, and messages of one traitor that could stop an honest replica: what a
// review of the core found, each as a schedule.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "tests/unit/consensus/schedules.h"
#include "tests/unit/consensus/timed_cluster.h"

namespace loyal::consensus::test {
namespace {

// R3 was away while the others changed the view and committed there. It hears of the blocks before the NEWVIEW.
TEST(ConsensusViewRejoin, a_lagging_replica_joins_a_new_view_even_if_it_gets_the_blocks_before_the_new_view_message) {
    for (const std::uint64_t blocks : {3UL, 60UL}) {  // the base is still known, and long forgotten
        Shape shape = shape_of({}, {});
        shape.window = 2;
        TestCluster cluster(shape);
        propose_to(cluster, 0, {1, 2}, "in view 0", 1);
        exchange_prepare_votes(cluster, {0, 1, 2});
        cut(cluster);
        promise_alone(cluster, {0, 1, 2}, View(1));
        cluster.run(5, {0, 1, 2});
        for (std::uint64_t seq = 2; seq < 2 + blocks; ++seq) {
            cluster.submit(1, "v" + std::to_string(seq), seq);
            cluster.run(2, {0, 1, 2});
        }
        const Height top = cluster.status(1).committed.height;
        ASSERT_GE(top.value, blocks);
        cut(cluster);
        for (int i = 0; i < 300 && cluster.status(3).committed.height < top; ++i) {
            cluster.tick_all();
            cluster.deliver([](const Packet& packet) { return !is<NewView>(packet) && !is<ViewChange>(packet); });
        }
        ASSERT_EQ(cluster.status(3).committed.height, top);
        ASSERT_EQ(cluster.status(3).entered, View(0));
        cluster.bag.clear();
        cluster.run(300);
        EXPECT_EQ(cluster.status(3).entered, cluster.status(1).entered);
        // Its vote counts: R0 is gone.
        cluster.submit(primary_of(cluster.status(1).entered, 4).value, "last", 1000);
        cluster.run(20, {1, 2, 3});
        EXPECT_TRUE(cluster.executed_text(3, "last"));
    }
}

// The base's body is on its way while votes commit it: R2 knows the base by its certificate's header only.
TEST(ConsensusViewRejoin, a_replica_missing_the_starting_block_of_a_new_view_fetches_it_even_after_peers_commit_it) {
    TestCluster cluster(shape_of({}, {}));
    propose_to(cluster, 0, {1, 3}, "b");
    exchange_prepare_votes(cluster, {0, 1, 3});
    cut(cluster);
    promise_alone(cluster, {0, 1, 2, 3}, View(1));
    const auto no_bodies = [](const Packet& packet) {
        return !is<Blocks>(packet) && !is<Fetch>(packet) && !is<Heartbeat>(packet);
    };
    cluster.deliver(no_bodies);
    ASSERT_TRUE(cluster.executed_text(1, "b"));
    EXPECT_EQ(cluster.status(2).entered, View(1));
    EXPECT_TRUE(votes_of(cluster, 2, View(1)).empty()) << "voted for a block that it does not have";
    cluster.run(100);
    EXPECT_TRUE(cluster.executed_text(2, "b"));
    EXPECT_EQ(cluster.status(2).entered, View(1));
}

// Nobody lies. R2 is cut off for a while under steady load; blocks go on coming while it asks for what it lacks. True:
// half a second later it still votes for less than half of them.
bool silent_after(std::uint64_t away_ms, const std::vector<std::string>& rules_off) {
    Shape shape = shape_of(rules_off, {});
    shape.tick_ms = 1;
    shape.window = 2;
    shape.tune = [](Options& options) { options.tenure_ms = 0; };
    TimedCluster timed(shape);
    timed.load = {4, 0, {0}, 0};
    bool away = false;
    std::set<Height> voted;
    timed.network = [&](const Packet& packet) -> std::optional<std::uint64_t> {
        const bool of_r2 = packet.from == ReplicaIndex(2) || packet.to == ReplicaIndex(2);
        if (const auto* vote = std::get_if<Vote>(&packet.message); vote != nullptr && packet.from == ReplicaIndex(2)) {
            voted.insert(vote->prep.height);
        }
        return away && of_r2 ? std::nullopt : std::optional<std::uint64_t>(1);
    };
    timed.run(500);
    away = true;
    timed.run(away_ms);
    away = false;
    timed.run(500);
    const Height before = timed.cluster.status(0).committed.height;
    voted.clear();
    timed.run(500);
    EXPECT_EQ(timed.cluster.status(0).promised, View(0));
    return 2 * voted.size() < timed.cluster.status(0).committed.height.value - before.value;
}

TEST(ConsensusViewRejoin, a_replica_that_was_partitioned_under_load_votes_again_in_the_same_view) {
    expect_rule_matters([](const std::vector<std::string>& off) { return silent_after(300, off); }, {"N10-gap"});
}

// Long enough for its time-outs.
TEST(ConsensusViewRejoin, a_replica_that_times_out_alone_keeps_voting) {
    expect_rule_matters([](const std::vector<std::string>& off) { return silent_after(800, off); }, {"V1-complaint"});
}

// R0 is mute towards two of three. They take R3 along, which saw nothing wrong.
TEST(ConsensusViewRejoin, a_replica_joins_a_view_change_when_f_plus_one_peers_time_out_on_the_primary) {
    TimedCluster timed(shape_of({}, {}));
    timed.network = [](const Packet& packet) {
        const bool mute = packet.from == ReplicaIndex(0) && packet.to != ReplicaIndex(3);
        return mute ? std::nullopt : std::optional<std::uint64_t>(1);
    };
    EXPECT_TRUE(timed.run_until([&] { return timed.cluster.status(3).entered == View(1); }, 3'000));
}

// R1 voted for one of the leader's two blocks, the others committed the other one.
TEST(ConsensusViewRejoin, a_replica_that_voted_for_the_losing_block_of_an_equivocation_executes_the_committed_one) {
    TestCluster cluster(shape_of({}, {0}));
    const BlockPtr a = cluster.block(0, View(0), cluster.genesis(), Hlc(), "a");
    const BlockPtr c = cluster.block(0, View(0), cluster.genesis(), Hlc(), "c");
    cluster.inject(0, 1, Propose{a, Height()});
    cluster.inject(0, 2, Propose{c, Height()});
    cluster.inject(0, 3, Propose{c, Height()});
    cut(cluster);
    // R2 and R3, with R0's help, commit c.
    for (int round = 0; round < 3; ++round) {
        for (const std::size_t i : {2UL, 3UL}) {
            cluster.inject(0, i, cluster.vote(0, View(0), c->ref(), round == 0 ? BlockRef{} : c->ref()));
        }
        for (const Vote& vote : votes_of(cluster, 2, View(0))) {
            cluster.inject(2, 3, vote);
        }
        for (const Vote& vote : votes_of(cluster, 3, View(0))) {
            cluster.inject(3, 2, vote);
        }
    }
    ASSERT_TRUE(cluster.executed_text(2, "c"));
    ASSERT_EQ(cluster.status(1).prep, a->ref());
    cut(cluster);
    // R1 gets the commit votes and, as an answer to its question, the body.
    for (const std::size_t i : {2UL, 3UL}) {
        for (const Vote& vote : votes_of(cluster, i, View(0))) {
            cluster.inject(i, 1, vote);
        }
    }
    cluster.inject(0, 1, cluster.vote(0, View(0), c->ref(), c->ref()));
    cluster.run(50, {1, 2, 3});
    EXPECT_TRUE(cluster.executed_text(1, "c"));
    EXPECT_FALSE(cluster.status(1).halted);
    cluster.submit(2, "after", 9);
    cluster.run(300, {1, 2, 3});
    EXPECT_TRUE(cluster.executed_text(1, "after"));
    cluster.check_agreement();
}

// R3 leads view 3 and starts it twice: base a for R0, genesis for R1 and R2, who commit x. R0 was misled, not wrong.
TEST(ConsensusByzantineLiveness, two_new_view_messages_for_one_view_halt_no_replica) {
    TestCluster cluster(shape_of({}));
    const BlockRef a = propose_to(cluster, 0, {1, 2}, "a");
    cluster.deliver([](const Packet& packet) { return is_prepare_vote(packet) && packet.to == ReplicaIndex(0); });
    ASSERT_EQ(cluster.status(0).lock.block, a);
    cut(cluster);
    promise(cluster, {0, 1, 2}, View(3));
    const Prepared nothing{View(0), cluster.genesis()};
    const ViewChange lie = cluster.view_change(3, View(3), genesis_lock_of(cluster), nothing);
    const ViewChange of_r0 = *cluster.last_view_change(0);
    const ViewChange of_r1 = *cluster.last_view_change(1);
    const ViewChange of_r2 = *cluster.last_view_change(2);
    ASSERT_EQ(of_r0.lock.block, a);
    ASSERT_TRUE(cluster.inject(3, 0, cluster.new_view(3, View(3), {of_r0, of_r1, lie}, of_r0.lock, of_r0.certificate)));
    for (const std::size_t i : {1UL, 2UL}) {
        ASSERT_TRUE(cluster.inject(3, i, cluster.new_view(3, View(3), {of_r1, of_r2, lie}, genesis_lock_of(cluster))));
    }
    const BlockPtr x = cluster.block(3, View(3), cluster.genesis(), Hlc(), "x");
    const BlockPtr y = cluster.block(3, View(3), x->ref(), x->header.hlc, "y");
    for (const BlockPtr& block : {x, y}) {
        for (const std::size_t i : {1UL, 2UL}) {
            cluster.inject(3, i, Propose{block, Height()});
        }
    }
    settle(cluster, {1, 2});
    ASSERT_TRUE(cluster.executed_text(1, "y"));
    cluster.submit(1, "after", 9);
    cluster.run(600, {0, 1, 2});
    EXPECT_FALSE(cluster.status(0).halted);
    EXPECT_TRUE(cluster.executed_text(0, "y"));
    EXPECT_TRUE(cluster.executed_text(0, "after"));
    cluster.check_agreement();
}

// The same, and the misled replica does not have the body of its base when it learns what the others committed.
TEST(ConsensusByzantineLiveness,
     a_replica_that_got_a_different_new_view_message_than_its_peers_catches_up_without_halting) {
    TestCluster cluster(shape_of({}));
    const BlockRef a = propose_to(cluster, 0, {1}, "a");
    cluster.deliver([](const Packet& packet) { return is_prepare_vote(packet) && packet.to == ReplicaIndex(0); });
    cluster.inject(3, 0, cluster.vote(3, View(0), a));
    ASSERT_EQ(cluster.status(0).lock.block, a);
    cut(cluster);
    promise(cluster, {0, 1, 2}, View(3));
    const Prepared nothing{View(0), cluster.genesis()};
    const ViewChange lie = cluster.view_change(3, View(3), genesis_lock_of(cluster), nothing);
    const ViewChange of_r0 = *cluster.last_view_change(0);
    const ViewChange of_r1 = *cluster.last_view_change(1);
    const ViewChange of_r2 = *cluster.last_view_change(2);
    ASSERT_TRUE(cluster.inject(3, 2, cluster.new_view(3, View(3), {of_r0, of_r2, lie}, of_r0.lock, of_r0.certificate)));
    for (const std::size_t i : {0UL, 1UL}) {
        ASSERT_TRUE(cluster.inject(3, i, cluster.new_view(3, View(3), {of_r1, of_r2, lie}, genesis_lock_of(cluster))));
    }
    const BlockPtr x = cluster.block(3, View(3), cluster.genesis(), Hlc(), "x");
    for (const std::size_t i : {0UL, 1UL}) {
        cluster.inject(3, i, Propose{x, Height()});
    }
    settle(cluster, {0, 1});
    ASSERT_TRUE(cluster.executed_text(0, "x"));
    for (int i = 0; i < 20; ++i) {
        cluster.tick_all();
        cluster.deliver([](const Packet& packet) {
            const auto* blocks = std::get_if<Blocks>(&packet.message);
            return among(packet, {0, 1, 2}) && (blocks == nullptr || !blocks->headers.empty());
        });
        cluster.bag.clear();
    }
    EXPECT_TRUE(cluster.executed_text(2, "x"));
    EXPECT_FALSE(cluster.status(2).halted);
    cluster.submit(1, "after", 9);
    cluster.run(600, {0, 1, 2});
    EXPECT_TRUE(cluster.executed_text(2, "after"));
    cluster.check_agreement();
}

// n = 7: R6 claims a view that does not exist, R0 is dead and was ahead. R3 lags; it must still ask the living.
TEST(ConsensusByzantineLiveness, a_byzantine_and_a_dead_peer_do_not_starve_catch_up) {
    Shape shape;
    shape.n = 7;
    shape.traitors = {6};
    TestCluster cluster(shape);
    const Members others{0, 1, 2, 4, 5};
    for (std::uint64_t seq = 1; seq <= 20; ++seq) {
        cluster.submit(0, "v" + std::to_string(seq), seq);
        cluster.run(1, others);
    }
    cluster.run(50, others);
    ASSERT_TRUE(cluster.executed_text(1, "v20"));
    cut(cluster);
    const auto to_r3 = [](const Packet& packet) {
        return packet.to == ReplicaIndex(3) || packet.from == ReplicaIndex(3);
    };
    cluster.inject(0, 3, Heartbeat{View(0), View(0), Height(20), Height(20)});
    cluster.crash(0);
    for (int i = 0; i < 40; ++i) {  // less than the silence of R0 that the others would notice
        cluster.tick_all();
        cluster.inject(6, 3, Heartbeat{View(1ULL << 40U), View(1ULL << 40U), Height(1ULL << 40U), Height()});
        cluster.deliver(to_r3);
        cluster.bag.clear();
    }
    EXPECT_TRUE(cluster.executed_text(3, "v20"));
}

// The committed block at `next` as `donor` can prove it, and nothing behind it.
std::optional<Blocks> one_block(const TestCluster& cluster, std::size_t donor, Height next) {
    const TestCluster::Replica& from = cluster.replicas[donor];
    for (const LogRecord& record : from.log) {
        const auto* commit = std::get_if<CommitRecord>(&record);
        if (commit == nullptr || !commit->certificate || commit->block.height < next) {
            continue;
        }
        Blocks answer;
        answer.commit = commit->certificate;
        for (Height height = next; height <= answer.commit->target.height; height = height.next()) {
            answer.headers.push_back(from.executed_ever.at(height)->header);
        }
        answer.blocks.push_back(from.executed_ever.at(next));
        return answer;
    }
    return std::nullopt;
}

// R2 was away. R3 gives it one block every 40 ms, unasked, and empty answers in between.
TEST(ConsensusByzantineLiveness, a_peer_that_trickles_blocks_cannot_keep_a_replica_behind) {
    const auto stays_behind = [](const std::vector<std::string>& rules_off) {
        TestCluster cluster(shape_of(rules_off, {}));
        for (std::uint64_t seq = 1; seq <= 200; ++seq) {
            cluster.submit(0, "v" + std::to_string(seq), seq);
            cluster.run(1, {0, 1, 3});
        }
        cluster.run(10, {0, 1, 3});
        const Height top = cluster.status(0).committed.height;
        cut(cluster);
        for (int i = 0; i < 100 && cluster.status(2).committed.height < top; ++i) {
            cluster.tick_all();
            cluster.deliver([](const Packet& packet) { return !(from_to(packet, 3, 2) && is<Blocks>(packet)); });
            cluster.bag.clear();
            const auto fed = one_block(cluster, 3, cluster.status(2).committed.height.next());
            cluster.inject(3, 2, i % 4 == 0 && fed ? *fed : Blocks{});
        }
        return cluster.status(2).committed.height < top;
    };
    expect_rule_matters(stays_behind, {"N10-behind"});
}

// R0 keeps the only certificate of b to itself. R1 and R2 voted for b, went on without it, and were restarted: nothing
// but their logs has its body when R0 shows its lock in each view change.
TEST(ConsensusByzantineLiveness,
     a_view_change_completes_when_restarted_replicas_have_the_highest_locked_block_only_on_disk) {
    const auto never_ends = [](const std::vector<std::string>& rules_off) {
        TestCluster cluster(shape_of(rules_off, {0}));
        const Members good{1, 2, 3};
        const BlockPtr b = cluster.block(0, View(0), cluster.genesis(), Hlc(), "b");
        cluster.inject(0, 1, Propose{b, Height()});
        cluster.inject(0, 2, Propose{b, Height()});
        const std::vector<Vote> votes{cluster.vote(0, View(0), b->ref()), votes_of(cluster, 1, View(0)).back(),
                                      votes_of(cluster, 2, View(0)).back()};
        const Certificate certificate{CertKind::prepare, View(0), b->header, {}, votes};
        cut(cluster);
        promise(cluster, {1, 2}, View(1), 0);
        cluster.deliver([](const Packet& packet) { return among(packet, {1, 2}); });
        EXPECT_EQ(cluster.status(2).entered, View(1));
        cut(cluster);
        cluster.restart(1);
        cluster.restart(2);
        cluster.submit(1, "first", 2);
        cluster.submit(2, "first", 2);
        cluster.submit(3, "first", 2);
        std::map<std::size_t, View> told;
        for (int i = 0; i < 3'000 && !cluster.executed_text(3, "first"); ++i) {
            for (const std::size_t to : good) {
                const Status status = cluster.status(to);
                // Of the next view that R0 does not lead: it lies ready before the others' arrive.
                View wanted = status.promised == status.entered ? status.promised.next() : status.promised;
                wanted = primary_of(wanted, 4) == ReplicaIndex(0) ? wanted.next() : wanted;
                if (told[to] < wanted) {
                    told[to] = wanted;
                    cluster.inject(0, to,
                                   cluster.view_change(0, wanted, Lock{LockView(View(0)), b->ref()},
                                                       {View(0), b->ref()}, certificate));
                }
            }
            cluster.run(1, good);
        }
        return !cluster.executed_text(3, "first");
    };
    expect_rule_matters(never_ends, {"V6-log"});
}

// In each view R3 votes for a block that nobody knows, R0 asks for it, and gets one whose height nobody will reach.
TEST(ConsensusByzantineLiveness, bogus_blocks_from_a_byzantine_peer_do_not_accumulate_in_memory_across_views) {
    const auto pile_up = [](const std::vector<std::string>& rules_off) {
        TestCluster cluster(shape_of(rules_off));
        propose_to(cluster, 0, {1, 2}, "first");
        settle(cluster, {0, 1, 2});
        std::vector<BlockPtr> planted;
        std::size_t asked = 0;
        for (std::uint64_t view = 1; view <= 10; ++view) {
            go_on_without(cluster, {0, 1, 2}, View(view), "v" + std::to_string(view));
            const Status status = cluster.status(0);
            const BlockRef far{Height((1ULL << 40U) + view), crypto::digest_of("test", view_of("nowhere"))};
            planted.push_back(cluster.block(3, View(3), far, Hlc(), "planted"));
            const crypto::Digest& id = planted.back()->id;
            cluster.inject(3, 0, cluster.vote(3, status.entered, {status.prep.height, id}));
            asked += std::any_of(cluster.history.begin(), cluster.history.end(), [&](const Packet& packet) {
                const auto* fetch = std::get_if<Fetch>(&packet.message);
                return fetch != nullptr && fetch->ids == std::vector{id};
            });
            Blocks answer;
            answer.blocks.push_back(planted.back());
            cluster.inject(3, 0, answer);
            cluster.injected.clear();
        }
        EXPECT_GE(asked, 8U);
        // Whoever else points to them has them in memory.
        return std::count_if(planted.begin(), planted.end(),
                             [](const BlockPtr& block) { return block.use_count() > 1; }) > 1;
    };
    expect_rule_matters(pile_up, {"N10-wanted", "V6-forks"});
    EXPECT_FALSE(pile_up({"N10-wanted"})) << "a view's entry drops it, too";
}

// A traitor's heartbeat of an absurd height, answers that nobody asked for, and garbage of every kind: nothing moves.
TEST(ConsensusByzantineLiveness, huge_view_numbers_and_heights_from_a_byzantine_replica_cause_no_stall_or_view_change) {
    TestCluster cluster(shape_of({}));
    const std::uint64_t huge = 1ULL << 61U;
    const BlockRef nowhere{Height(huge), crypto::digest_of("test", view_of("nowhere"))};
    for (std::size_t i = 0; i < 3; ++i) {
        cluster.inject(3, i, Heartbeat{View(huge), View(huge), Height(huge), Height(huge)});
        cluster.inject(3, i, cluster.vote(3, View(huge), nowhere, nowhere));
        cluster.inject(3, i, cluster.vote(3, View(0), nowhere, nowhere));
        cluster.inject(3, i, cluster.vote(3, View(0), {Height(1), nowhere.id}, {}));
        cluster.inject(3, i, cluster.view_change(3, View(huge), genesis_lock_of(cluster), {View(0), nowhere}));
        cluster.inject(3, i, Fetch{Fetch::What::committed, Height(huge), {}});
        cluster.inject(3, i, Fetch{Fetch::What::by_id, Height(), {nowhere.id}});
        cluster.inject(3, i, Fetch{Fetch::What::new_view, Height(), {}});
        cluster.inject(3, i, PreVote{View(huge)});
        cluster.inject(3, i, PreVoteGrant{View(huge)});
        cluster.inject(3, i, Blocks{});
    }
    cluster.submit(0, "a");
    cluster.run(100, {0, 1, 2});
    for (std::size_t i = 0; i < 3; ++i) {
        EXPECT_TRUE(cluster.executed_text(i, "a"));
        EXPECT_EQ(cluster.status(i).promised, View(0));
    }
}

// Crash mode: R0 leads a view that the others left, its word is old, and R1 is dead. R2 needs R0's agreement.
TEST(ConsensusCrashMode, the_stuck_primary_of_an_old_view_does_not_block_a_view_change) {
    Shape shape = shape_of({}, {});
    shape.n = 3;
    shape.fault_model = FaultModel::crash;
    TestCluster cluster(shape);
    cluster.submit(0, "a");
    cluster.run(3, {0, 1, 2});
    cluster.submit(0, "lost?", 2);  // reaches nobody
    cut(cluster);
    cluster.run(300, {1, 2});
    ASSERT_GE(cluster.status(2).entered, View(1));
    cluster.crash(1);
    cut(cluster);
    const View before = cluster.status(2).entered;
    for (int i = 0; i < 300; ++i) {
        cluster.tick_all();
        cluster.deliver([&](const Packet& packet) {
            const auto* new_view = std::get_if<NewView>(&packet.message);
            return among(packet, {0, 2}) && (new_view == nullptr || new_view->view > before);
        });
        cluster.bag.clear();
    }
    EXPECT_GT(cluster.status(2).entered, before);
    cluster.submit(2, "b", 3);
    cluster.submit(0, "b", 3);
    cluster.run(300, {0, 2});
    EXPECT_TRUE(cluster.executed_text(2, "b"));
}

void run_while_r0_sends(TimedCluster& timed, std::uint64_t ms) {
    for (const std::uint64_t end = timed.now_ms() + ms; timed.now_ms() < end;) {
        timed.run(20);
        for (std::size_t i = 1; i < 4; ++i) {
            timed.cluster.transfer(0, i);
        }
    }
}

// R0's block takes 700 ms to arrive, which is longer than a leader may take; for so long parts of it do.
View highest_view_while(std::uint64_t transfer_ms, std::uint64_t block_ms, const std::vector<std::string>& off) {
    TimedCluster timed(shape_of(off, {}));
    timed.network = [&](const Packet& packet) -> std::optional<std::uint64_t> {
        return is<Propose>(packet) || is<Blocks>(packet) ? block_ms : 1;
    };
    for (std::size_t i = 0; i < 4; ++i) {
        timed.cluster.submit(i, "long");
    }
    run_while_r0_sends(timed, transfer_ms);
    timed.run(100);
    return timed.highest_view();
}

TEST(ConsensusBlockAndStateTransfer, a_large_block_in_transit_counts_as_a_heartbeat) {
    expect_rule_matters([](const std::vector<std::string>& off) { return highest_view_while(700, 700, off) > View(0); },
                        {"T1-transfer"});
}

// Four callers write a mebibyte each, again and again, and each block takes a quarter of a second to get through.
TEST(ConsensusBlockAndStateTransfer, a_primary_is_not_replaced_for_the_transfer_time_of_large_blocks) {
    Shape shape = shape_of({}, {});
    shape.tune = [](Options& options) { options.tenure_ms = 0; };
    TimedCluster timed(shape);
    timed.cluster.probe_bytes_per_ms = 24'000;  // The other connections are no faster.
    timed.cluster.measure_rates();
    timed.load = {0, 4, {0, 1, 2, 3}, 1, 1'000'000};
    timed.network = [](const Packet& packet) -> std::optional<std::uint64_t> {
        return is<Propose>(packet) || is<Blocks>(packet) ? 240 : 1;
    };
    run_while_r0_sends(timed, 8'000);
    EXPECT_EQ(timed.highest_view(), View(0));
}

// As many bytes are committed as a slow link would carry, but R0 only holds them back, and its messages come at once.
TEST(ConsensusBlockAndStateTransfer, a_primary_that_holds_back_large_blocks_is_replaced) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            Shape shape = shape_of(off, {});
            shape.tune = [](Options& options) { options.tenure_ms = 0; };
            TimedCluster timed(shape);
            timed.load = {0, 20, {0, 1, 2, 3}, 1, 100'000};
            timed.network = [](const Packet& packet) -> std::optional<std::uint64_t> {
                return is<Propose>(packet) || is<Blocks>(packet) ? 300 : 1;
            };
            timed.run(12'000);
            return timed.highest_view() == View(0);
        },
        {"T7"});
}

// R0's block leaves for longer than a time-out, parts of it arrive everywhere, and R3 wants another view all the time.
TEST(ConsensusBlockAndStateTransfer, a_primary_does_not_time_out_while_it_is_sending_its_block) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TimedCluster timed(shape_of(off));
            timed.network = [](const Packet& packet) -> std::optional<std::uint64_t> {
                return is<Propose>(packet) || is<Blocks>(packet) ? 525 : 1;
            };
            for (std::size_t i = 0; i < 3; ++i) {
                timed.cluster.submit(i, "long");
            }
            while (timed.now_ms() < 1'000 && !timed.cluster.executed_text(1, "long")) {
                const ViewChange promise = timed.cluster.view_change(3, View(1), genesis_lock_of(timed.cluster),
                                                                     {View(0), timed.cluster.genesis()});
                for (std::size_t i = 0; i < 3; ++i) {
                    timed.cluster.inject(3, i, PreVote{View(1)});
                    timed.cluster.inject(3, i, promise);
                }
                run_while_r0_sends(timed, 20);
            }
            return timed.cluster.status(1).promised > View(0);
        },
        {"T1-leader"});
}

TEST(ConsensusBlockAndStateTransfer, a_primary_whose_message_never_finishes_is_replaced) {
    EXPECT_GT(highest_view_while(3'000, 1'000'000, {}), View(0));
}

}  // namespace
}  // namespace loyal::consensus::test
