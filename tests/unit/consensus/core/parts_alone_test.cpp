// Parts of the core that decide by what they are told: no replicas, no messages.
#include <gtest/gtest.h>

#include "base/limits.h"
#include "consensus/core/catch_up.h"
#include "consensus/core/chain.h"
#include "consensus/core/checkpoints.h"
#include "consensus/core/journal.h"
#include "consensus/core/pacemaker.h"
#include "consensus/core/unanimity.h"
#include "tests/unit/consensus/test_cluster.h"

namespace loyal::consensus::test {
namespace {

template <class Wanted>
std::vector<Wanted> all_of(const Effects& effects) {
    std::vector<Wanted> found;
    for (const Effect& effect : effects) {
        if (const auto* wanted = std::get_if<Wanted>(&effect)) {
            found.push_back(*wanted);
        }
    }
    return found;
}

// Replica 0 of four, with a tick of 10 ms and a heartbeat every 5 ticks.
class ConsensusComponentUnit : public ::testing::Test {
 protected:
    static Shape shape() {
        Shape shape;
        shape.checkpoint_interval = 10;
        return shape;
    }
    ConsensusComponentUnit() { out.open(effects); }

    TestCluster keys{shape()};
    consensus::Setup setup{Options{}, *keys.verifier, *keys.signers[0]};
    Distances distances{setup};
    Effects effects;
    Outbox out;
};

// ---- Unanimity

// Blocks that everybody votes for, while others still lock each of them at once; after how many it stops to count on
// everybody.
std::size_t blocks_until_it_stops(const consensus::Setup& setup) {
    Unanimity unanimity(setup);
    while (!unanimity.expected()) {
        unanimity.committed();
    }
    std::size_t blocks = 0;
    for (; unanimity.expected() && blocks < 1'000; ++blocks) {
        unanimity.overtaken();
        unanimity.committed();
    }
    return blocks;
}

TEST_F(ConsensusComponentUnit,
       a_replica_gives_up_the_fast_commit_path_after_a_bounded_number_of_blocks_if_peers_do_not_use_it) {
    constexpr std::size_t needed = 8;  // by those who begin now; twice as many by those who were disturbed once
    EXPECT_GT(blocks_until_it_stops(setup), 4 * needed);
    EXPECT_LT(blocks_until_it_stops(setup), 16 * needed) << "they lack votes";
    Options without;
    without.rules_off = {"N5-settle"};
    EXPECT_LE(blocks_until_it_stops(consensus::Setup(without, *keys.verifier, *keys.signers[0])), 2 * needed);
}

TEST_F(ConsensusComponentUnit, the_wait_for_the_last_fast_commit_vote_stays_bounded_after_a_long_disk_stall) {
    Unanimity unanimity(setup);
    while (!unanimity.expected()) {
        unanimity.committed();
    }
    std::uint64_t tick = 0;
    while (unanimity.expected() && tick < setup.ticks_of(60'000)) {
        unanimity.look(0, 1, 30'000, ++tick);
    }
    EXPECT_GT(tick, setup.ticks_of(1'500));
    EXPECT_LT(tick, setup.ticks_of(2'500));
}

// ---- Voting times

TEST(VoteLatencyEstimator, the_vote_latency_estimate_drops_again_when_votes_stay_slow_under_only_one_primary) {
    VotingTimes times(4, 1);
    times.add(ReplicaIndex(1), 2'000, 0);
    times.add(ReplicaIndex(0), 2'000, 0);
    EXPECT_EQ(times.confirmed_ms(), 2'000U);
    for (std::uint64_t turn = 1; turn <= 20; ++turn) {
        const ReplicaIndex primary(static_cast<std::uint16_t>(turn % 4));
        times.add(primary, primary.value == 0 ? 2'000 : 0, turn * 3'000);
    }
    EXPECT_EQ(times.confirmed_ms(), 0U);
}

// ---- Time

// A cluster that was restored begins where the time of its backup ended (H1).
TEST_F(ConsensusComponentUnit, the_genesis_block_of_a_restored_cluster_has_the_timestamp_of_the_restored_state) {
    const Hlc then(1'700'000'000'000, 7);
    Recovered restored;
    restored.executed_hlc = then;
    Journal journal(out, VotingState{});
    EXPECT_EQ(Chain(setup, journal, restored).tree().header(setup.genesis)->hlc, then);
    restored.executed = Height(3);  // that time is of a later block
    EXPECT_EQ(Chain(setup, journal, restored).tree().header(setup.genesis)->hlc, Hlc());
}

// H3 heals a setting that is too small, but leases count with no more than this.
TEST_F(ConsensusComponentUnit, the_adaptive_message_delay_bound_never_exceeds_the_lease_safety_margin) {
    Pacemaker pacemaker(setup, distances);
    pacemaker.start(View(0), 0);
    for (std::uint64_t view = 0; view < 40; ++view) {
        pacemaker.left_view(ViewChangeReason::no_new_view, View(0), View(view), false);
        EXPECT_LE(2 * setup.options.precision_ms + pacemaker.message_delay_ms(), limits::lease_margin_ms);
    }
    EXPECT_GT(pacemaker.message_delay_ms(), setup.options.message_delay_ms * 7 / 4);
}

// ---- Journal

class ConsensusWalWriter : public ConsensusComponentUnit {
 protected:
    Journal journal{out, VotingState{}};
};

TEST_F(ConsensusWalWriter, a_deferred_wal_record_is_flushed_only_together_with_the_next_urgent_record) {
    journal.write_lazily(CommitRecord{});
    EXPECT_FALSE(journal.flush(VotingState{}));
    EXPECT_TRUE(effects.empty());
    journal.write(BlockRecord{});
    journal.send_behind({std::nullopt, PreVote{View(1)}, journal.next_id()});
    const auto id = journal.flush(VotingState{});
    ASSERT_EQ(effects.size(), 2U);
    EXPECT_EQ(std::get<Persist>(effects[0]).records.size(), 2U);
    EXPECT_EQ(std::get<Send>(effects[1]).after, id);
}

TEST_F(ConsensusWalWriter, completing_a_wal_write_marks_it_and_all_earlier_writes_as_durable) {
    VotingState first, second;
    first.promised = View(1);
    second.promised = View(2);
    const auto one = journal.flush(first);
    const auto two = journal.flush(second);
    ASSERT_TRUE(one && two);
    EXPECT_EQ(journal.durable().promised, View(0));
    EXPECT_TRUE(journal.persisted(*two));
    EXPECT_EQ(journal.durable().promised, View(2));
    EXPECT_FALSE(journal.persisted(*one));
    EXPECT_EQ(journal.under_way(), 0U);
}

TEST_F(ConsensusWalWriter, flushing_evidence_of_misbehaviour_to_the_wal_does_not_flush_other_pending_records) {
    journal.write_lazily(CommitRecord{});
    journal.write_lazily(EvidenceRecord{});
    journal.flush_evidence();
    journal.flush_evidence();
    const auto written = all_of<Persist>(effects);
    ASSERT_EQ(written.size(), 1U);
    ASSERT_EQ(written[0].records.size(), 1U);
    EXPECT_TRUE(std::holds_alternative<EvidenceRecord>(written[0].records[0]));
}

// ---- Checkpoints

class ConsensusCheckpointTracker : public ConsensusComponentUnit {
 protected:
    static crypto::Digest root(const char* text) { return crypto::digest_of("test", view_of(text)); }
    // Of the committed block at `height`, which says that the state C below it has this root.
    static Header carrying(std::uint64_t height, const crypto::Digest& said) {
        Header header;
        header.height = Height(height);
        header.checkpoint = Height(height - 10);
        header.checkpoint_root = said;
        return header;
    }
    static CheckpointProof proof(std::uint64_t height) {
        return {Header{}, {carrying(height + 10, root("theirs"))}, {}};
    }

    Checkpoints checkpoints{setup, out, Recovered{}, {}, Height(0)};
};

TEST_F(ConsensusCheckpointTracker,
       a_replica_starts_a_state_transfer_if_its_state_root_differs_from_the_committed_root) {
    EXPECT_FALSE(checkpoints.computed({Height(10), root("mine")}, {Height(15), Height(15), 1}));
    EXPECT_TRUE(checkpoints.committed(carrying(20, root("theirs")), {Height(20), Height(19), 2}));
    EXPECT_TRUE(checkpoints.state_lost());
    EXPECT_EQ(all_of<FetchState>(effects).size(), 1U);
    EXPECT_TRUE(all_of<Stable>(effects).empty());
}

TEST_F(ConsensusCheckpointTracker, a_matching_local_root_makes_a_certified_checkpoint_stable) {
    EXPECT_FALSE(checkpoints.committed(carrying(20, root("same")), {Height(20), Height(19), 1}));
    checkpoints.certified(Height(20), {Height(20), Height(19), 1});
    EXPECT_TRUE(all_of<Stable>(effects).empty());
    EXPECT_FALSE(checkpoints.computed({Height(10), root("same")}, {Height(20), Height(19), 2}));
    EXPECT_EQ(all_of<Stable>(effects).size(), 1U);
}

// The cluster is idle, so the only checkpoint that peers serve is one whose block the log had lost.
TEST_F(ConsensusCheckpointTracker,
       a_diverged_replica_fetches_a_checkpoint_once_its_log_regains_the_block_at_that_height) {
    const Now now{Height(20), Height(20), 1};
    EXPECT_FALSE(checkpoints.computed({Height(10), root("mine")}, now));
    EXPECT_TRUE(checkpoints.restored(carrying(20, root("theirs")), Height(20), now));
    EXPECT_EQ(all_of<FetchState>(effects).back().checkpoint.height, Height(0));
    Header repaired;
    repaired.height = Height(10);
    EXPECT_FALSE(checkpoints.restored(repaired, Height(20), now));
    EXPECT_EQ(all_of<FetchState>(effects).back().checkpoint.height, Height(10));
}

TEST_F(ConsensusCheckpointTracker, a_checkpoint_offered_by_only_one_peer_is_accepted_after_a_one_second_wait) {
    EXPECT_FALSE(checkpoints.offered(ReplicaIndex(1), proof(50), {Height(5), Height(5), 100}));
    EXPECT_FALSE(checkpoints.offered(ReplicaIndex(1), proof(50), {Height(5), Height(5), 199}));
    EXPECT_TRUE(checkpoints.offered(ReplicaIndex(1), proof(50), {Height(5), Height(5), 200}));
}

TEST_F(ConsensusCheckpointTracker, a_checkpoint_offered_by_two_peers_is_accepted_immediately) {
    EXPECT_FALSE(checkpoints.offered(ReplicaIndex(1), proof(50), {Height(5), Height(5), 100}));
    EXPECT_TRUE(checkpoints.offered(ReplicaIndex(2), proof(60), {Height(5), Height(5), 100}));
    const auto wanted = all_of<FetchState>(effects);
    ASSERT_EQ(wanted.size(), 1U);
    EXPECT_EQ(wanted[0].checkpoint.height, Height(60));
}

// ---- Pacemaker

class PacemakerViewChangeTimer : public ConsensusComponentUnit {
 protected:
    PacemakerViewChangeTimer() { pacemaker.start(View(1), 0); }
    static NewView start_of(std::uint64_t view) {
        NewView message;
        message.view = View(view);
        return message;
    }
    static Pacemaker::ViewFacts in_view(std::uint64_t view) {
        Pacemaker::ViewFacts facts;
        facts.view = View(view);
        return facts;
    }
    Pacemaker pacemaker{setup, distances};
};

TEST_F(PacemakerViewChangeTimer, a_replica_times_out_on_a_silent_primary_but_never_on_itself) {
    pacemaker.note_primary_alive(ReplicaIndex(1), 100);
    EXPECT_EQ(pacemaker.why_leave(in_view(1), 120), nullptr);
    EXPECT_STREQ(pacemaker.why_leave(in_view(1), 150), "the primary is silent");
    EXPECT_EQ(pacemaker.why_leave(in_view(0), 150), nullptr);
}

TEST_F(PacemakerViewChangeTimer, timeouts_double_with_views_that_commit_nothing_and_shrink_with_commits) {
    const std::uint64_t first = pacemaker.progress_ticks(View(2));
    pacemaker.entered(start_of(2), View(1), 10);
    pacemaker.left_view(ViewChangeReason::timed_out, View(2), View(2), false);
    EXPECT_EQ(pacemaker.progress_ticks(View(2)), 2 * first);
    pacemaker.entered(start_of(3), View(2), 20);
    pacemaker.left_view(ViewChangeReason::tenure_ended, View(3), View(3), false);
    EXPECT_EQ(pacemaker.progress_ticks(View(2)), 2 * first);
    pacemaker.progressed(200);
    pacemaker.decay_backoff(View(2), 201);
    EXPECT_EQ(pacemaker.progress_ticks(View(2)), first);
}

TEST_F(PacemakerViewChangeTimer, pending_requests_start_the_view_change_timer_and_a_commit_resets_it) {
    Pacemaker::ViewFacts facts = in_view(1);
    facts.has_work = true;
    const std::uint64_t patience = pacemaker.progress_ticks(View(1));
    const auto why_at = [&](std::uint64_t tick) {
        pacemaker.note_primary_alive(ReplicaIndex(1), tick);
        return pacemaker.why_leave(facts, tick);
    };
    EXPECT_EQ(why_at(10), nullptr);
    EXPECT_EQ(why_at(10 + patience - 1), nullptr);
    EXPECT_STREQ(why_at(10 + patience), "no progress");
    pacemaker.progressed(10 + patience);
    EXPECT_EQ(why_at(10 + patience), nullptr);
}

// T5: each of three backups can relay seven envelopes that need a block each. Small blocks get no such allowance, and
// large ones only a bounded one.
TEST_F(PacemakerViewChangeTimer,
       backups_wait_a_bounded_extra_time_before_suspecting_censorship_while_large_blocks_execute) {
    const auto blocks_until_unfair = [&](std::uint32_t body_bytes) {
        Pacemaker alone(setup, distances);
        alone.start(View(1), 0);
        Pacemaker::ViewFacts facts = in_view(1);
        facts.has_work = facts.executing = true;
        facts.left_out_since = 1;
        Block block;
        block.header.body_bytes = body_bytes;
        const std::uint64_t block_ticks = 50;
        std::uint64_t tick = 1;
        do {
            alone.note_primary_alive(ReplicaIndex(1), ++tick);
            if (tick % block_ticks == 0) {
                alone.ordered(block, View(1), {}, tick);
                alone.executed(tick);
            }
        } while (alone.why_leave(facts, tick) == nullptr && tick < 100 * block_ticks);
        return tick / block_ticks;
    };
    EXPECT_GT(blocks_until_unfair(520U << 10), setup.window + 21);
    EXPECT_LT(blocks_until_unfair(limits::body_bytes_max), setup.window + 40);
    EXPECT_LT(blocks_until_unfair(100), setup.window + 16);
}

// L2: parts of a long message that never ends give a suspect no more than a multiple of its own short time.
TEST_F(PacemakerViewChangeTimer,
       a_recently_failed_primary_can_only_briefly_delay_its_timeout_by_never_finishing_a_message) {
    const auto leads_for = [&](std::vector<std::string> rules_off) {
        Options options;
        options.rules_off = std::move(rules_off);
        const consensus::Setup other{options, *keys.verifier, *keys.signers[0]};
        Pacemaker alone(other, distances);
        alone.start(View(1), 0);
        alone.persisting(PersistId(1), 1);  // disks and links are quick
        alone.persisted(PersistId(1), 1);
        alone.voted(1, 1);
        alone.progressed(1);
        alone.left_view(ViewChangeReason::timed_out, View(1), View(1), false);
        alone.entered(start_of(5), View(1), 10);
        Pacemaker::ViewFacts facts = in_view(5);
        facts.has_work = true;
        std::uint64_t tick = 10;
        while (alone.why_leave(facts, tick) == nullptr) {
            alone.receives(++tick);
        }
        return (tick - 10) * options.tick_ms;
    };
    EXPECT_EQ(leads_for({}), 400U);
    EXPECT_EQ(leads_for({"L2-transfer"}), 1'600U);
}

// L5: a backup replica of 31 has relayed a large request, which earns each primary minutes of transfer time.
class PrimaryCommitDeadline : public ::testing::Test {
 protected:
    static Shape largest() {
        Shape shape;
        shape.n = 31;
        return shape;
    }
    // Runs the next turn of another replica until this one complains, or an END block commits after `ends_ms`. Returns
    // the length of the turn.
    std::uint64_t turn_ms(std::uint64_t ends_ms = 1'000'000) {
        NewView start;
        start.view = view.plus(setup.leads(view.next()) ? 2 : 1);
        EXPECT_TRUE(pacemaker.entered(start, std::exchange(view, start.view), tick).empty()) << "no primary is blamed";
        Pacemaker::ViewFacts facts;
        facts.view = view;
        facts.has_work = true;
        facts.relayed_bytes = 2 * limits::envelope_bytes_max;
        const std::uint64_t began = tick;
        while (pacemaker.why_leave(facts, tick) == nullptr && setup.ms_of(tick - began) < ends_ms) {
            pacemaker.note_primary_alive(setup.primary_of(view), tick += 10);
        }
        const std::uint64_t ms = setup.ms_of(tick - began);
        pacemaker.left_view(ms < ends_ms ? ViewChangeReason::timed_out : ViewChangeReason::tenure_ended, view, view,
                            false);
        return ms;
    }
    TestCluster keys{largest()};
    consensus::Setup setup{Options{}, *keys.verifier, *keys.signers[0]};
    Distances distances{setup};
    Pacemaker pacemaker{setup, distances};
    View view;
    std::uint64_t tick = 1;
};

TEST_F(PrimaryCommitDeadline, is_not_extended_by_f_consecutive_primaries_that_commit_nothing) {
    for (int turn = 0; turn < 90; ++turn) {
        EXPECT_EQ(turn % 30 < 10 ? turn_ms() : turn_ms(30'000), turn % 30 < 10 ? 33'000U : 30'000U);
    }
}

TEST_F(PrimaryCommitDeadline, doubles_after_f_plus_one_primaries_commit_nothing_and_shrinks_when_commits_are_faster) {
    for (int turn = 0; turn < 11; ++turn) {
        (void)turn_ms(100);  // A Byzantine primary in between must not restart the count.
        EXPECT_EQ(turn_ms(), 33'000U);
    }
    EXPECT_EQ(turn_ms(), 66'000U);
    for (const std::uint64_t needed_ms : {50'000U, 50'000U, 30'000U}) {
        for (int turn = 0; turn < 30; ++turn) {
            EXPECT_EQ(turn_ms(needed_ms), needed_ms);
        }
    }
    EXPECT_EQ(turn_ms(), 33'000U);
}

// T4: the primary sends a heartbeat every 50 ms, and then crashes. Phi reaches 8 at 5.6 deviations of 50 ms above the
// mean interval. Without the detector, the cluster waits for ten missed heartbeats.
TEST_F(PacemakerViewChangeTimer, phi_accrual_detects_a_crashed_primary_sooner_than_the_fixed_limit) {
    const auto detected_after_ms = [&](std::vector<std::string> rules_off) {
        Options options;
        options.rules_off = std::move(rules_off);
        const consensus::Setup other{options, *keys.verifier, *keys.signers[0]};
        Pacemaker alone(other, distances);
        alone.start(View(1), 0);
        const std::uint64_t crash_tick = 200;
        for (std::uint64_t beat = 5; beat <= crash_tick; beat += 5) {
            alone.note_primary_alive(ReplicaIndex(1), beat);
        }
        std::uint64_t tick = crash_tick;
        while (tick < 2 * crash_tick && alone.why_leave(in_view(1), tick) == nullptr) {
            ++tick;
        }
        return other.ms_of(tick - crash_tick);
    };
    EXPECT_EQ(detected_after_ms({}), 340U);
    EXPECT_EQ(detected_after_ms({"T4-phi"}), 500U);
}

// ---- CatchUp

class CatchUpBlockFetcher : public ConsensusComponentUnit {
 protected:
    // Nothing moved for long.
    static CatchUp::Position at(std::uint64_t committed, std::uint64_t executed, std::uint64_t tick) {
        CatchUp::Position position;
        position.now = {Height(committed), Height(executed), tick};
        position.prepared = Height(committed);
        position.in_view = position.base_ready = true;
        position.timeout_ms = 400;
        return position;
    }
    void hear(std::uint16_t peer, std::uint64_t committed) {
        catch_up.observe(ReplicaIndex(peer), {View(0), View(0), Height(committed), Height(committed)});
    }
    Distances distances{setup};
    CatchUp catch_up{setup, distances};
};

TEST_F(CatchUpBlockFetcher, peers_with_an_unknown_round_trip_time_are_first_asked_only_for_headers) {
    hear(1, 9);
    hear(2, 5);
    hear(3, 9);
    std::vector<ReplicaIndex> asked;
    for (const FetchRequest& request : catch_up.due_requests(at(5, 5, 100))) {
        EXPECT_EQ(request.what.from, Height(6));
        EXPECT_EQ(request.what.blocks_max, 0U);
        asked.push_back(request.to);
    }
    EXPECT_EQ(asked, (std::vector{ReplicaIndex(1), ReplicaIndex(3)}));
}

TEST_F(CatchUpBlockFetcher, requests_for_a_missing_block_or_new_view_message_are_resent_at_most_once_per_round_trip) {
    for (std::uint16_t peer = 1; peer <= 3; ++peer) {
        distances.add_round_trip(ReplicaIndex(peer), 300'000, 100);
        catch_up.observe(ReplicaIndex(peer), Heartbeat{View(1), View(1), Height(5), Height(5)});
    }
    std::map<Fetch::What, std::size_t> asked;
    for (std::uint64_t tick = 100; tick < 300; ++tick) {
        CatchUp::Position position = at(5, 5, tick);
        position.missing = {{Height(6), crypto::digest_of("test", view_of("base"))}};
        for (const FetchRequest& request : catch_up.due_requests(position)) {
            ++asked[request.what.what];
        }
    }
    EXPECT_EQ(asked[Fetch::What::new_view], 3U);
    EXPECT_EQ(asked[Fetch::What::by_id], 4U);
}

TEST_F(CatchUpBlockFetcher, only_one_block_that_votes_have_named_is_kept_in_each_view) {
    for (const View view : {View(1), View(2)}) {
        NewView message;
        message.view = view;
        catch_up.entered(message);
        std::vector<bool> kept;
        for (std::uint16_t peer = 1; peer <= 3; ++peer) {
            const MemberIndex voter = setup.members.find(ReplicaIndex(peer)).value();
            const BlockPtr block = keys.block(view.value, view, keys.genesis(), Hlc(), std::to_string(peer));
            const Height claimed(peer == 1 ? 2 : 1);  // The first voter lies.
            ASSERT_TRUE(catch_up.request_sibling(voter, view, {claimed, block->id}));
            EXPECT_FALSE(catch_up.take_wanted(ReplicaIndex(peer % 3 + 1), *block)) << "another peer was not asked";
            kept.push_back(catch_up.take_wanted(voter, *block));
            EXPECT_FALSE(catch_up.request_sibling(voter, view, block->ref())) << "a response earns no further request";
        }
        EXPECT_EQ(kept, (std::vector{false, true, false}));
    }
}

TEST_F(CatchUpBlockFetcher, a_distant_peer_is_asked_for_blocks_after_a_near_peer_sends_an_empty_response) {
    for (std::uint16_t peer = 1; peer <= 3; ++peer) {
        distances.add_round_trip(ReplicaIndex(peer), peer == 1 ? 1'000 : 300'000, 100);
        hear(peer, peer == 3 ? 5 : 9);
    }
    std::vector<ReplicaIndex> asked;
    for (std::uint64_t tick = 100; tick < 300 && asked.size() < 3; ++tick) {
        for (const FetchRequest& request : catch_up.due_requests(at(5, 5, tick))) {
            asked.push_back(request.to);
            if (request.to == ReplicaIndex(1)) {
                catch_up.answered(request.to, {}, at(5, 5, tick), [](const auto&) { return BlockPtr(); });
            } else {
                for (std::uint64_t later = tick; later < tick + 30; ++later) {
                    EXPECT_TRUE(catch_up.due_requests(at(5, 5, later)).empty());
                }
                EXPECT_EQ(asked, (std::vector{ReplicaIndex(1), ReplicaIndex(2)}));
                return;
            }
        }
    }
    FAIL() << "the distant peer was not asked";
}

TEST_F(CatchUpBlockFetcher, a_block_fetch_switches_away_from_a_very_slow_peer_even_if_all_other_peers_are_in_backoff) {
    for (std::uint16_t peer = 1; peer <= 3; ++peer) {
        distances.add_round_trip(ReplicaIndex(peer), 1'000, 100);
        hear(peer, peer == 1 ? 5 : 9);
    }
    // Peers 2 and 3 lose requests until both are avoided for 32 s.
    std::uint64_t tick = 100;
    for (; tick < 3'000; ++tick) {
        (void)catch_up.due_requests(at(5, 5, tick));
    }
    hear(1, 9);
    std::optional<std::uint64_t> given, taken_away;
    for (; tick < 4'000 && !taken_away; ++tick) {
        catch_up.receives_response(ReplicaIndex(1), 10);
        for (const FetchRequest& request : catch_up.due_requests(at(5, 5, tick))) {
            if (request.to == ReplicaIndex(1)) {
                given = given.value_or(tick);
            } else if (given) {
                taken_away = tick;
            }
        }
    }
    ASSERT_TRUE(given && taken_away);
    EXPECT_LE(setup.ms_of(*taken_away - *given), 5'000U);
}

TEST_F(CatchUpBlockFetcher, an_unanswered_fetch_is_retried_promptly_even_if_pauses_inflated_all_round_trip_times) {
    for (std::uint16_t peer = 1; peer <= 3; ++peer) {
        distances.add_round_trip(ReplicaIndex(peer), 1'000, 100);
        distances.add_round_trip(ReplicaIndex(peer), 2'000'000, 100);
        hear(peer, peer == 1 ? 10'000 : 6);  // One peer reports a false height.
    }
    std::vector<std::uint64_t> asked_ms;
    for (std::uint64_t tick = 100; tick < 1'000; ++tick) {
        if (!catch_up.due_requests(at(5, 5, tick)).empty()) {
            asked_ms.push_back(setup.ms_of(tick));
        }
    }
    ASSERT_GE(asked_ms.size(), 2U);
    EXPECT_LT(asked_ms[1] - asked_ms[0], 400U);
}

// Pauses have inflated all round trips. Peer 1 reports commits that no other peer has, and ignores requests for them.
class CatchUpSilentPeer : public CatchUpBlockFetcher {
 protected:
    CatchUpSilentPeer() {
        for (std::uint16_t peer = 1; peer <= 3; ++peer) {
            distances.add_round_trip(ReplicaIndex(peer), 1'000, 100);
            distances.add_round_trip(ReplicaIndex(peer), 2'000'000, 100);
        }
    }
    // Returns the requests of the first tick that has any, or none after 1.5 s, which is less than a round trip.
    std::vector<FetchRequest> next_requests(std::uint64_t committed, std::uint64_t prepared) {
        CatchUp::Position position = at(committed, committed, tick);
        position.prepared = Height(prepared);
        std::vector<FetchRequest> requests;
        for (const auto end = tick + setup.ticks_of(1'500); requests.empty() && tick < end; ++tick) {
            position.now.tick = tick;
            requests = catch_up.due_requests(position);
        }
        return requests;
    }
    // The other peers have committed height 5 and voted for `height`, which this replica has to fetch from them.
    void expect_fetch_from_a_voter(std::uint64_t height) {
        for (std::uint16_t peer = 2; peer <= 3; ++peer) {
            catch_up.observe(ReplicaIndex(peer), {View(0), View(0), Height(5), Height(height)});
        }
        const std::vector<FetchRequest> requests = next_requests(5, height - 1);
        ASSERT_EQ(requests.size(), 1U);
        EXPECT_NE(requests[0].to, ReplicaIndex(1));
        EXPECT_EQ(requests[0].what.from, Height(height));
        EXPECT_EQ(requests[0].what.blocks_max, 1U);
    }
    std::uint64_t tick = 100;
};

TEST_F(CatchUpSilentPeer, a_request_for_headers_does_not_block_the_body_that_replaces_a_dropped_proposal) {
    hear(1, 7);
    ASSERT_EQ(next_requests(5, 7).at(0).what.blocks_max, 0U);
    expect_fetch_from_a_voter(7);
}

TEST_F(CatchUpSilentPeer, a_request_for_headers_does_not_block_the_request_behind_it) {
    hear(1, 5);
    ASSERT_EQ(next_requests(4, 4).size(), 1U);
    // A useful response lets the peer have two outstanding requests.
    catch_up.answered(ReplicaIndex(1), {}, at(5, 5, tick), [](const auto&) { return BlockPtr(); });
    catch_up.observe(ReplicaIndex(1), {View(0), View(0), Height(6), Height(7)});
    ASSERT_EQ(next_requests(5, 6).size(), 2U);
    expect_fetch_from_a_voter(7);
}

TEST_F(CatchUpBlockFetcher, one_peer_that_streams_an_endless_response_cannot_suppress_retries_for_a_missing_block) {
    std::size_t asked = 0;
    for (std::uint64_t tick = 100; tick < 140; ++tick) {
        CatchUp::Position position = at(5, 5, tick);
        position.missing = {{Height(6), crypto::digest_of("test", view_of("base"))}};
        asked += catch_up.due_requests(position).size();
        catch_up.receives_response(ReplicaIndex(1), 100'000);
    }
    EXPECT_GT(asked, 1U);
}

TEST_F(CatchUpBlockFetcher, a_missing_block_is_not_requested_again_while_f_plus_one_peers_are_sending_blocks) {
    std::uint64_t tick = 100;
    const auto requests = [&](View view, const std::vector<std::uint16_t>& senders, bool are_relays = false) {
        std::size_t count = 0;
        for (const std::uint64_t end = tick + 40; tick < end; ++tick) {
            for (const std::uint16_t sender : senders) {
                catch_up.receives_response(ReplicaIndex(sender), 16'384, are_relays);
            }
            CatchUp::Position position = at(5, 5, tick);
            position.entered = view;
            position.missing = {{Height(6), crypto::digest_of("test", view_of("base"))}};
            count += catch_up.due_requests(position).size();
        }
        return count;
    };
    EXPECT_GT(requests(View(1), {2, 3}), 0U) << "data that was not requested does not count";
    EXPECT_GT(requests(View(1), {2}), 1U) << "one peer may be sending padding";
    EXPECT_EQ(requests(View(1), {2, 3}), 0U);
    EXPECT_GT(requests(View(1), {}), 1U);
    EXPECT_GT(requests(View(4), {2, 3}, true), 1U) << "a client must not keep a primary from fetching its base";
    EXPECT_EQ(requests(View(4), {2, 3}), 0U);
}

// Replica 1 led view 1, and keeps sending chunks in view 2. The other peers never respond.
TEST_F(CatchUpBlockFetcher, a_fetch_waits_only_briefly_for_a_proposal_still_arriving_from_the_previous_primary) {
    const ReplicaIndex previous(1);
    (void)catch_up.due_requests(at(5, 5, 100));
    for (std::uint16_t peer = 1; peer <= 3; ++peer) {
        distances.add_round_trip(ReplicaIndex(peer), 1'000, 100);
        hear(peer, 6);
    }
    catch_up.receives_proposal(previous, 16'384);
    NewView start;
    start.view = View(2);
    catch_up.entered(start);
    std::map<Fetch::What, std::uint64_t> first_ms;
    for (std::uint64_t tick = 101; tick < 200; ++tick) {
        catch_up.receives_response(previous, 100'000);
        CatchUp::Position position = at(5, 5, tick);
        position.entered = start.view;
        position.missing = {{Height(6), crypto::digest_of("test", view_of("base"))}};
        for (const FetchRequest& request : catch_up.due_requests(position)) {
            if (request.what.what == Fetch::What::by_id || request.what.blocks_max > 0) {
                first_ms.emplace(request.what.what, setup.ms_of(tick - 100));
            }
        }
    }
    ASSERT_EQ(first_ms.size(), 2U);
    EXPECT_GE(first_ms[Fetch::What::by_id], 100U);
    EXPECT_LE(first_ms[Fetch::What::by_id], 200U) << "padding earns less than half of the timeout";
    EXPECT_GT(first_ms[Fetch::What::committed], first_ms[Fetch::What::by_id]);
    EXPECT_LT(first_ms[Fetch::What::committed], 400U);
}

// The messages may be padding and proposals, and the peers may have evicted the missing block.
TEST_F(CatchUpBlockFetcher, peers_that_never_finish_their_messages_delay_a_block_fetch_only_for_a_bounded_time) {
    std::optional<std::uint64_t> range_ms;
    for (std::uint64_t tick = 100; tick < 500 && !range_ms; ++tick) {
        CatchUp::Position position = at(5, 5, tick);
        position.missing = {{Height(6), crypto::digest_of("test", view_of("base"))}};
        for (std::uint16_t peer = 1; peer <= 3; ++peer) {
            distances.add_round_trip(ReplicaIndex(peer), 1'000, tick);
            hear(peer, tick < 150 ? 5 : 9);
            catch_up.receives_response(ReplicaIndex(peer), 16'384);
        }
        for (const FetchRequest& request : catch_up.due_requests(position)) {
            if (request.what.what == Fetch::What::committed && request.what.blocks_max > 0) {
                range_ms = setup.ms_of(tick - 150);
            }
        }
    }
    ASSERT_TRUE(range_ms);
    EXPECT_GT(*range_ms, 1'000U);
}

TEST_F(CatchUpBlockFetcher, a_late_proposal_is_kept_only_if_its_sender_was_asked_for_a_block_at_or_above_its_height) {
    CatchUp::Position position = at(5, 5, 100);
    position.missing = {{Height(7), crypto::digest_of("test", view_of("base"))}};
    const std::vector<FetchRequest> requests = catch_up.due_requests(position);
    ASSERT_EQ(requests.size(), 1U);
    const auto is_kept = [&](ReplicaIndex from, std::uint64_t height) {
        const BlockRef parent{Height(height - 1), {}};
        catch_up.on_late_proposal(from, keys.block(from.value, View(from.value), parent, Hlc(1, 0), "late"), position);
        return catch_up.buffer().proposal(Height(height)) != nullptr;
    };
    EXPECT_FALSE(is_kept(requests[0].to.next(), 6));
    EXPECT_FALSE(is_kept(requests[0].to, 8));
    EXPECT_TRUE(is_kept(requests[0].to, 6));
}

TEST_F(CatchUpBlockFetcher, a_primary_that_never_finishes_sending_a_proposal_delays_catch_up_only_for_a_bounded_time) {
    (void)catch_up.due_requests(at(5, 5, 99));
    hear(1, 9);
    hear(2, 9);
    hear(3, 9);
    const ReplicaIndex primary(1);
    distances.add_round_trip(ReplicaIndex(2), 100, 100);
    bool fetches = false;
    for (std::uint64_t tick = 100; tick < 400 && !fetches; ++tick) {
        CatchUp::Position position = at(5, 5, tick);
        position.entered = View(1);
        catch_up.receives_proposal(primary, 5'000);
        for (const FetchRequest& request : catch_up.due_requests(position)) {
            fetches = fetches || request.what.blocks_max > 0;
            EXPECT_GT(tick, 200U);
            EXPECT_NE(request.to, primary);
        }
    }
    EXPECT_TRUE(fetches);
}

TEST_F(CatchUpBlockFetcher, a_replica_refuses_block_requests_that_are_duplicates_or_exceed_the_per_peer_limit) {
    const auto may_send = [&](std::uint16_t peer, const std::string& name) {
        return catch_up.may_send_by_id(ReplicaIndex(peer), crypto::digest_of("test", view_of(name)), 3'000'000);
    };
    EXPECT_TRUE(may_send(1, "a"));
    EXPECT_FALSE(may_send(1, "a"));
    EXPECT_TRUE(may_send(1, "b") && may_send(1, "c") && may_send(1, "d"));
    EXPECT_FALSE(may_send(1, "e"));
    EXPECT_TRUE(may_send(2, "e"));
}

class BlockFetchBackoff : public CatchUpBlockFetcher {
 protected:
    // Returns the number of requests that peer 2 gets in the next `ms`.
    std::size_t requests_in(std::uint64_t ms) {
        std::size_t count = 0;
        for (const std::uint64_t end = position.now.tick + setup.ticks_of(ms); position.now.tick < end;) {
            ++position.now.tick;
            for (const FetchRequest& request : catch_up.due_requests(position)) {
                count += request.to == ReplicaIndex(2) ? 1 : 0;
                if (gets_empty_responses) {
                    catch_up.answered(request.to, {}, position, [](const auto&) { return BlockPtr(); });
                }
            }
        }
        return count;
    }
    // Ends just after a request, when a whole pause lies ahead.
    void expect_one_per_second() {
        EXPECT_GT(requests_in(6'000), 6U);
        ASSERT_EQ(requests_in(10'000), 10U);
        for (int i = 0; i < 100 && requests_in(10) == 0; ++i) {
        }
    }

    CatchUp::Position position = at(5, 5, 100);
    bool gets_empty_responses = false;
    const BlockRef block{Height(6), crypto::digest_of("test", view_of("block"))};
};

TEST_F(BlockFetchBackoff, block_requests_back_off_after_empty_responses_until_the_peer_reports_a_greater_height) {
    gets_empty_responses = true;
    hear(2, 9);
    expect_one_per_second();
    hear(2, 10);
    EXPECT_EQ(requests_in(50), 1U);
}

TEST_F(BlockFetchBackoff, header_requests_back_off_until_a_block_is_committed) {
    gets_empty_responses = true;
    position.prepared = Height(9);
    hear(2, 9);
    expect_one_per_second();
    position.now.committed = Height(6);
    EXPECT_EQ(requests_in(50), 1U);
}

TEST_F(BlockFetchBackoff, requests_to_a_silent_peer_back_off_whether_or_not_its_round_trip_time_is_known) {
    hear(2, 9);
    expect_one_per_second();
    distances.add_round_trip(ReplicaIndex(2), 1'000, position.now.tick);
    expect_one_per_second();
}

TEST_F(BlockFetchBackoff, requests_for_a_block_by_id_back_off_until_the_view_changes) {
    position.missing = {block};
    expect_one_per_second();
    position.entered = View(1);
    EXPECT_EQ(requests_in(150), 1U);
}

TEST_F(BlockFetchBackoff, unanswered_log_repair_requests_back_off_and_the_backoff_resets_after_two_idle_seconds) {
    catch_up.log_damaged({block});
    expect_one_per_second();
    catch_up.log_damaged({});
    EXPECT_EQ(requests_in(2'000), 0U);
    catch_up.log_damaged({block});
    EXPECT_EQ(requests_in(1'800), 3U);
}

TEST_F(BlockFetchBackoff, backoff_for_one_peer_does_not_delay_a_new_view_request_to_another_peer) {
    const Heartbeat later{View(1), View(1), Height(5), Height(5)};
    catch_up.observe(ReplicaIndex(1), later);
    EXPECT_EQ(requests_in(10'000), 0U);
    catch_up.observe(ReplicaIndex(2), later);
    EXPECT_EQ(requests_in(50), 1U);
    expect_one_per_second();
}

TEST_F(CatchUpBlockFetcher, a_replica_that_is_up_to_date_sends_no_fetch) {
    for (std::uint64_t tick = 100; tick < 200; ++tick) {
        for (std::uint16_t peer = 1; peer <= 3; ++peer) {
            hear(peer, tick + 1);
        }
        CatchUp::Position position = at(tick, tick, tick);
        position.last_commit = tick;
        EXPECT_TRUE(catch_up.due_requests(position).empty());
    }
}

TEST_F(CatchUpBlockFetcher, a_block_that_the_log_lost_is_requested_until_it_arrives) {
    const BlockRef lost{Height(3), crypto::digest_of("test", view_of("lost"))};
    catch_up.log_damaged({lost});
    const auto due_requests = catch_up.due_requests(at(5, 5, 100));
    ASSERT_EQ(due_requests.size(), 1U);
    EXPECT_EQ(due_requests[0].what.from, Height(3));
    EXPECT_TRUE(catch_up.take_damaged(lost.id));
    EXPECT_FALSE(catch_up.take_damaged(lost.id));
    EXPECT_TRUE(catch_up.due_requests(at(5, 5, 200)).empty());
}

}  // namespace
}  // namespace loyal::consensus::test
