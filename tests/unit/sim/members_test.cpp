// Schedules that break a careless change of members (docs/internals/protocol/membership.md), in whole clusters. Where a
// rule can be left out, the same schedule runs without it and has to end in a violation. Schedules 4 and 15 are in
// tests/unit/consensus/epoch_certificate_test.cpp, 11 to 13 in tests/unit/kvstore/state/governor_test.cpp.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "crypto/identity.h"
#include "sim/swarm.h"
#include "tests/unit/tested_format.h"

namespace loyal::sim {
namespace {

using consensus::Height;
using consensus::PeerMessage;
using consensus::View;
using testing::HasSubstr;

// Four replicas on a good network, W = 8, and two clients that are busy for ten seconds.
Scenario calm(const std::vector<std::string>& rules_off = {}) {
    crypto::initialize();
    Scenario scenario;
    scenario.seed = 1;
    scenario.state_format = tested_format();
    scenario.members_may_change = true;
    scenario.faults_end_us = 3'600 * second;  // a schedule ends them itself
    scenario.clocks.resize(scenario.n);
    scenario.core.tenure_ms = scenario.core.tenure_blocks = 0;
    scenario.core.progress_max_ms = 2'000;
    scenario.core.recovery_rotation_ms = 300;
    scenario.core.rules_off = scenario.state_rules_off = rules_off;
    scenario.workload.operations = 100;
    scenario.workload.think_us = 100 * ms;
    return scenario;
}

// What a schedule is made of. One that does not go as it is written throws, unless a promise was broken before.
class Schedule {
 public:
    explicit Schedule(Scenario scenario = calm()) : world(std::move(scenario)) { world.run_for(300 * ms); }

    [[nodiscard]] Host& operator[](std::size_t number) { return world.host(number); }
    [[nodiscard]] consensus::CoreState core_state(std::size_t number) {
        return (*this)[number].process.node().core_state();
    }

    void until(const char* what, const std::function<bool()>& done) {
        if (!world.run_until(done, 30 * second) && !world.failure()) {
            throw std::runtime_error(std::string("it never happened that ") + what);
        }
    }
    // By hosts that run, and get the next numbers. None: a change of nothing.
    void replace(const std::vector<std::size_t>& places) {
        consensus::Configuration next = world.next_configuration();
        for (const std::size_t place : places) {
            Host& heir = world.add_host();
            heir.start();
            next.members.at(place).key = heir.key.public_key();
        }
        world.propose(next);
    }
    // s.
    Height until_decided() {
        const std::uint32_t epoch = world.membership().epoch().value;
        until("a change was decided", [&] { return world.end_of(epoch).has_value(); });
        return world.end_of(epoch).value_or(Height());
    }
    [[nodiscard]] bool votes_in(std::size_t number, std::uint32_t epoch) {
        Host& host = (*this)[number];
        return host.is_member() && host.epoch() == epoch && !core_state(number).lock.view.is_genesis();
    }
    void until_it_votes(std::size_t number, std::uint32_t epoch) {
        until("it voted in the next epoch", [&] { return votes_in(number, epoch); });
        world.run_for(20 * ms);
    }
    // They stay in the epoch that they are in.
    void hold(const std::vector<std::size_t>& hosts, bool stays = true) {
        for (const std::size_t number : hosts) {
            (*this)[number].ends_epochs = (*this)[number].learns_of_epochs = !stays;
        }
    }
    // The test speaks with its key, too.
    void corrupt(std::size_t number) {
        (*this)[number].lies = [](consensus::ReplicaIndex, std::size_t) { return faults::Mend{}; };
    }
    void switch_off(std::size_t number) {
        (*this)[number].gone = true;
        (*this)[number].process.crash();
    }
    // Empty: every promise was kept.
    [[nodiscard]] std::string outcome() {
        const RunResult result = world.finish();
        numbers = result.numbers;
        return result.failure;
    }

    World world;
    RunNumbers numbers;
};

bool commits(const PeerMessage& message, Height height) {
    const auto* vote = std::get_if<consensus::Vote>(&message);
    const auto* blocks = std::get_if<consensus::Blocks>(&message);
    return (vote != nullptr && vote->com.height >= height) ||
           (blocks != nullptr && blocks->commit && blocks->commit->target.height >= height);
}

bool is_of_first_epoch(const Host& host) {
    return host.epoch() == 0;
}

// ---- One end: G5

// The leader, host 0, gives `victim` a chain of its own, up to `top`, that is as good as the victim can tell.
void plant_chain(Schedule& run, std::size_t victim, consensus::BlockPtr parent, const consensus::Envelope& envelope,
                 Height top) {
    const consensus::ClusterContext& context = run[0].membership.context;
    const auto body = std::make_shared<const Bytes>(consensus::make_body({envelope}));
    while (parent->header.height < top && !run.world.failure()) {
        consensus::Header header;
        header.height = parent->header.height.next();
        header.parent = parent->id;
        header.body_root = consensus::body_root_of(*body);
        header.body_bytes = static_cast<std::uint32_t>(body->size());
        header.envelopes = 1;
        header.hlc = consensus::Hlc(run[0].process.wall_us() / ms + 1, 0);
        header.executed = header.height.minus(run.world.scenario().window);
        for (const auto& [height, digest] : run[victim].process.node().state().recent_states) {
            header.executed_digest = height == header.executed ? digest : header.executed_digest;
        }
        header.feature_version = consensus::feature_version_newest;
        const crypto::Digest id = header_id(context, header);
        const auto signature = run[0].key.sign(signed_bytes(context, consensus::SignDomain::propose, id.view()));
        parent = make_block(context, header, signature, body).value();
        EXPECT_TRUE(run.world.inject(run[0], run[victim], consensus::Propose{parent, {}}));
        run.world.run_for(5 * ms);
    }
}

std::string propose_beyond_the_end(const std::vector<std::string>& rules_off, bool victim_has_heard) {
    Schedule run(calm(rules_off));
    std::map<Height, consensus::BlockPtr> proposed;
    std::optional<consensus::Envelope> envelope;
    bool deaf = false;
    run.corrupt(0);
    run.hold({0, 1, 2, 3});
    run.world.drops = [&](const Host&, const Host& to, const PeerMessage& message) {
        const auto* proposal = std::get_if<consensus::Propose>(&message);
        if (proposal == nullptr) {
            return deaf && to.number == 2;
        }
        const consensus::Block& block =
            *proposed.emplace(proposal->block->header.height, proposal->block).first->second;
        envelope = block.envelopes.empty() ? envelope : block.envelopes.front();
        return (deaf && to.number == 2) || block.header.height > run.world.end_of(0).value_or(block.header.height);
    };
    run.until("something was proposed", [&] { return envelope.has_value(); });
    run.world.run_for(20 * ms);
    deaf = !victim_has_heard;
    run.replace({});
    const Height last = run.until_decided();
    run.until("s was executed", [&] { return run.core_state(1).executed == last; });
    run.world.run_for(10 * ms);

    plant_chain(run, 2, proposed.at(run.core_state(2).prep.height), *envelope, last.next());
    if (!run.world.failure()) {
        EXPECT_EQ(run.core_state(2).prep.height, victim_has_heard ? last : run.core_state(2).executed.plus(8));
    }
    return run.outcome();
}

TEST(EpochEndBoundSchedule1, a_proposal_beyond_the_last_block_of_the_epoch_is_rejected) {
    EXPECT_EQ(propose_beyond_the_end({}, true), "");
    EXPECT_THAT(propose_beyond_the_end({"G5"}, true), HasSubstr("BEYOND"));
}

TEST(EpochEndBoundSchedule1, a_replica_unaware_of_the_epoch_end_does_not_vote_beyond_it) {
    EXPECT_EQ(propose_beyond_the_end({}, false), "");
    EXPECT_THAT(propose_beyond_the_end({"G5-wait"}, false),
                HasSubstr("no correct replica has computed its execution digest"));
}

// ---- The next epoch begins on a certified last block: G6, G7

TEST(ReconfigActivationSchedule2, a_decided_change_takes_effect_only_after_the_last_block_of_the_epoch) {
    Schedule run;
    run.replace({2});
    const Height last = run.until_decided();
    run.world.drops = [&](const Host&, const Host&, const PeerMessage& message) {
        const auto* blocks = std::get_if<consensus::Blocks>(&message);
        const auto* proposal = std::get_if<consensus::Propose>(&message);
        return (proposal != nullptr && proposal->block->header.height == last) ||
               (blocks != nullptr && !blocks->blocks.empty() && blocks->blocks.back()->header.height == last);
    };
    run.world.run_for(2 * second);
    EXPECT_EQ(run.world.chain().height(), last.minus(1));
    EXPECT_EQ(run.world.membership().epoch().value, 0U);
    EXPECT_EQ(run.outcome(), "");
    EXPECT_EQ(run.world.membership().first_block().height, last);
}

TEST(EpochLastBlockSchedule3, the_epoch_ends_safely_if_only_one_replica_saw_its_last_block_prepared) {
    Schedule run;
    run.replace({2});
    const Height last = run.until_decided();
    run.world.drops = [&](const Host&, const Host& to, const PeerMessage& message) {
        const auto* vote = std::get_if<consensus::Vote>(&message);
        const auto* blocks = std::get_if<consensus::Blocks>(&message);
        const bool shows_it = (vote != nullptr && vote->view == View(0) && vote->prep.height == last) ||
                              (blocks != nullptr && blocks->prepare && blocks->prepare->view == View(0));
        return shows_it && to.number != 1;
    };
    run.until("it locked s", [&] { return run.core_state(1).lock.block.height == last; });
    run.world.isolate(run[1]);
    run.until("the others ended the epoch", [&] { return run.world.membership().epoch().value == 1; });
    EXPECT_GT(run.world.membership().handovers.at(0)->commit->view, View(0));
    EXPECT_EQ(run[1].epoch(), 0U);
    EXPECT_FALSE(run[1].process.own_epoch_certificate());
    EXPECT_EQ(run.outcome(), "");
}

TEST(EpochEndVoteResendSchedule7,
     a_replica_resends_its_vote_for_the_last_block_of_an_epoch_while_it_lacks_a_valid_certificate) {
    Schedule run;
    run.corrupt(3);
    run.replace({});
    const Height last = run.until_decided();
    std::optional<consensus::Vote> liars;
    std::size_t said_again = 0;
    run.world.drops = [&](const Host& from, const Host& to, const PeerMessage& message) {
        const auto* vote = std::get_if<consensus::Vote>(&message);
        if (vote != nullptr && commits(message, last)) {
            liars = from.number == 3 ? *vote : liars;
            said_again += from.number == 0 && to.number == 1 ? 1 : 0;
        }
        return commits(message, last) && (from.number != 1 || to.number != 0);
    };
    run.until("the liar voted to commit s", [&] { return liars.has_value(); });
    run.world.run_for(10 * ms);
    liars->signature = {};  // its link vouches for it, and nobody else would believe it
    EXPECT_TRUE(run.world.inject(run[3], run[0], *liars));
    run.switch_off(3);
    said_again = 0;
    run.world.run_for(350 * ms);
    EXPECT_EQ(run.world.membership().epoch().value, 0U);
    EXPECT_GT(said_again, 0U);
    EXPECT_EQ(run.outcome(), "");
}

TEST(MemberRemovalSchedule8, a_removed_member_stays_until_a_quorum_has_the_epoch_change_certificate) {
    Schedule run;
    run.replace({0});
    const Height last = run.until_decided();
    run.hold({1, 2, 3, 4});
    run.world.drops = [&](const Host& from, const Host& to, const PeerMessage& message) {
        return is_of_first_epoch(from) && to.number != 0 && commits(message, last);
    };
    run.until("it had the handover", [&] { return run[0].epoch() == 1; });
    run.world.run_for(3 * second);
    EXPECT_LT(run.core_state(1).committed.height, last);
    run.hold({1, 4}, false);
    run.world.run_for(3 * second);
    EXPECT_TRUE(run[0].up()) << "two of four have it";

    run.hold({2}, false);
    run.until("it retired", [&] { return run[0].retired; });
    for (const std::size_t member : {1U, 2U, 4U}) {
        EXPECT_GE(run.core_state(member).executed, last);
    }
    EXPECT_EQ(run.outcome(), "");
}

enum class Moment : std::uint8_t { before, entering, after };

bool is_at(Schedule& run, std::size_t number, Moment moment, Height last) {
    if (!run[number].up()) {
        return false;
    }
    const bool entered = run[number].epoch() == 1;
    switch (moment) {
        case Moment::before: return entered || run.core_state(number).lock.block.height == last;
        case Moment::entering: return entered;
        case Moment::after: return entered && run.core_state(number).prep.height > last;
    }
    return false;
}

constexpr std::array<std::size_t, 4> next_members{0, 1, 4, 3};

Scenario short_run(std::uint64_t seed) {
    Scenario scenario = calm();
    scenario.seed = seed;
    scenario.workload.operations = 30;
    return scenario;
}

TEST(EpochChangeCrashSchedule14, an_epoch_change_survives_replica_crashes_before_during_and_after_entering_the_epoch) {
    for (unsigned combination = 0; combination < 81; ++combination) {
        Schedule run(short_run(combination));
        run.replace({2});
        const Height last = run.until_decided();
        std::map<std::size_t, Moment> doomed;
        unsigned digits = combination;
        for (const std::size_t member : next_members) {
            doomed[member] = static_cast<Moment>(std::exchange(digits, digits / 3) % 3);
        }
        run.until("all were killed", [&] {
            std::erase_if(doomed, [&](const auto& each) {
                const bool due = is_at(run, each.first, each.second, last);
                if (due) {
                    run[each.first].process.crash();
                    run[each.first].start();
                }
                return due;
            });
            return doomed.empty();
        });
        EXPECT_EQ(run.outcome(), "") << "combination " << combination;
    }
}

TEST(EpochChangeCrashSchedule14, an_epoch_change_survives_a_power_failure_of_all_replicas) {
    for (const Moment moment : {Moment::before, Moment::entering, Moment::after}) {
        for (const std::size_t member : next_members) {
            Schedule run(short_run(member));
            run.replace({2});
            const Height last = run.until_decided();
            run.until("the moment came", [&] { return is_at(run, member, moment, last); });
            for (Host& each : run.world.hosts()) {
                each.process.crash();
            }
            EXPECT_EQ(run.outcome(), "") << "host " << member << ", moment " << static_cast<int>(moment);
        }
    }
}

TEST(NewEpochPrimarySchedule20, a_new_member_that_crashes_as_the_first_primary_is_replaced) {
    Schedule run;
    run.replace({0});
    run.until("it entered", [&] { return run[4].epoch() == 1; });
    ASSERT_EQ(run.core_state(4).primary, run[4].process.id());
    run.switch_off(4);
    EXPECT_EQ(run.outcome(), "");
    EXPECT_GT(run.core_state(1).entered, consensus::first_view_of(consensus::Epoch(1)));
}

TEST(NewEpochPrimarySchedule20, an_epoch_progresses_if_its_primary_proposes_before_the_others_have_entered) {
    Schedule run(calm({"G8-echo"}));  // a correct one would wait for their echoes
    run.hold({1, 2, 3});
    run.replace({});
    const Height last = run.until_decided();
    run.until("it proposed", [&] { return run[0].epoch() == 1 && run.core_state(0).prep.height > last; });
    run.world.run_for(second);
    EXPECT_EQ(run.outcome(), "");
}

// ---- Nobody votes twice: G8

// What those say who have heard nothing of it, or lie.
void silence_echoes(Schedule& run, std::size_t number) {
    run.world.drops = [number](const Host&, const Host& to, const PeerMessage& message) {
        return to.number == number && std::holds_alternative<consensus::Echo>(message);
    };
}

std::string join_twice(const std::vector<std::string>& rules_off) {
    Schedule run(calm(rules_off));
    run.replace({2});
    run.until_it_votes(4, 1);
    silence_echoes(run, 4);
    run[4].lose_disk(DiskPart::all, run.world.new_directory());
    run[4].start();
    run.until("it learnt of epoch 1", [&] { return run[4].epoch() == 1; });
    run.world.run_for(20 * ms);
    for (const std::size_t peer : {0U, 3U}) {
        EXPECT_TRUE(run.world.inject(run[peer], run[4], consensus::Echo{}));
    }
    run.world.run_for(second);
    return run.outcome();
}

TEST(NewMemberDiskLossSchedule5, a_new_member_that_loses_its_disk_and_rejoins_never_votes_twice) {
    EXPECT_EQ(join_twice({}), "");
    EXPECT_THAT(join_twice({"G8-folder"}), HasSubstr("TWICE"));
}

std::string put_an_old_image_back(const std::vector<std::string>& rules_off) {
    Schedule run(calm(rules_off));
    run[1].keep_image();
    for (const std::uint32_t epoch : {1U, 2U}) {
        run.replace({});
        run.until_it_votes(1, epoch);
    }
    silence_echoes(run, 1);  // for a while
    run[1].roll_back(DiskPart::all);
    run[1].start();
    run.until("it learnt of epoch 2", [&] { return run[1].epoch() == 2; });
    run.world.run_for(second);
    return run.outcome();
}

TEST(OldEpochRestoreSchedule6, a_replica_restored_from_two_epochs_ago_never_votes_twice) {
    EXPECT_EQ(put_an_old_image_back({}), "");
    EXPECT_THAT(put_an_old_image_back({"G8-echo"}), HasSubstr("TWICE"));
}

std::string recover_in_the_epoch_before(const std::vector<std::string>& rules_off) {
    Schedule run(calm(rules_off));
    run.hold({0, 2, 3});
    run.replace({0, 2, 3});
    run.until_it_votes(1, 1);
    run[1].lose_disk(DiskPart::all);
    run.hold({1});
    run[1].start();
    run.world.run_for(8 * second);
    if (!run.world.failure()) {
        EXPECT_GT(run.core_state(1).lock.view, consensus::LockView(View(2))) << "a lock that ends any other amnesia";
        run.hold({1}, false);
        run.until("it learnt of epoch 1", [&] { return run[1].epoch() == 1; });
        EXPECT_TRUE(run[1].is_amnesiac());
    }
    return run.outcome();
}

TEST(OldEpochRecoverySchedule21,
     a_replica_that_lost_its_disk_cannot_regain_its_right_to_vote_by_recovering_in_an_outdated_epoch) {
    EXPECT_EQ(recover_in_the_epoch_before({}), "");
    EXPECT_THAT(recover_in_the_epoch_before({"G8-end"}), HasSubstr("has lost what it signed"));
}

// ---- Who comes late: G2, G11

// A correct replica's frame that is refused is a violation.
TEST(LateEpochChangeSchedule16, a_replica_that_applies_a_membership_change_late_reports_no_peer_as_byzantine) {
    Schedule run;
    run.hold({1});
    run.replace({2});
    run.until_it_votes(0, 1);
    run.world.run_for(10 * second);
    EXPECT_EQ(run[1].epoch(), 0U);
    EXPECT_EQ(run.outcome(), "");
    EXPECT_EQ(run.numbers.accusations, 0U);
}

TEST(MembershipCatchUpSchedule17, a_replica_catches_up_after_all_others_were_replaced_while_it_was_down) {
    Schedule run;
    run[1].process.crash();
    for (const std::size_t place : {0U, 2U, 3U}) {
        run.replace({place});
        run.until("the one before retired", [&] { return run[place].retired; });
    }
    EXPECT_EQ(run[1].epoch(), 0U);
    EXPECT_EQ(run.outcome(), "");
    EXPECT_EQ(run[1].epoch(), 3U);
}

// The primary's proposals stand in for its heartbeats, and without it the two backup replicas hear no quorum (G4).
TEST(SimMemberReplacementUnderLoad, a_dead_member_is_replaced_while_clients_write_without_a_pause) {
    Scenario scenario = calm();
    scenario.workload.clients = scenario.workload.outstanding = 1;
    scenario.workload.operations = 10'000;
    scenario.workload.pause_us = 20 * ms;
    scenario.workload.mix.puts = 100;
    Schedule run(scenario);
    run.switch_off(1);
    run.world.run_for(3 * second);  // the primary's last heartbeat is too old by then
    run.replace({1});
    EXPECT_TRUE(run.world.run_until([&] { return run.world.end_of(0).has_value(); }, 2 * second));
    EXPECT_EQ(run.outcome(), "");
}

// ---- Settings: G15

// One member is away all the time, and has to find its way by checkpoints of other intervals than it knows.
TEST(ReconfigCatchUpSchedule18,
     a_replica_catches_up_after_missing_reconfigurations_of_pipeline_depth_and_checkpoint_interval) {
    for (const std::uint64_t seed : {1U, 2U}) {
        Scenario scenario = calm();
        scenario.checkpoint_interval = 32;
        scenario.workload.operations = 1'000;
        scenario.workload.think_us = 10 * ms;
        Schedule run(scenario);
        run[1].process.crash();
        run.world.run_for(seed * 70 * ms);
        for (const auto& [window, interval] : {std::pair(32U, 130U), std::pair(8U, 33U), std::pair(2U, 8U)}) {
            consensus::Configuration next = run.world.next_configuration();
            next.window = window;
            next.checkpoint_interval = interval;
            run.world.propose(next);
            const Height last = run.until_decided();
            run.until("the next epoch had blocks", [&] { return run.world.chain().height() > last.plus(20 * seed); });
        }
        const Height last = run.world.membership().first_block().height;
        run.until("a checkpoint was stable", [&] { return run.core_state(0).stable_checkpoint > last.plus(64); });
        EXPECT_EQ(run.outcome(), "") << "seed " << seed;
        EXPECT_GT(run.numbers.installs, 0U);
    }
}

// ---- Clients: G12

std::string read_from_those_behind(const std::vector<std::string>& rules_off) {
    Scenario scenario = calm(rules_off);
    scenario.workload.keys = 1;
    scenario.workload.outstanding = 6;
    scenario.workload.operations = 150;
    scenario.workload.think_us = 20 * ms;
    scenario.workload.mix = {.puts = 20, .cas = 0, .deletes = 0, .ranges = 0, .ordered_one_in = 0};
    Schedule run(scenario);
    run.hold({0, 1, 3});
    run.world.parts = [](std::size_t client, const Host& host) { return client == 0 && !is_of_first_epoch(host); };
    run.replace({0, 1, 3});
    run.until_it_votes(2, 1);
    run.world.run_for(3 * second);
    return run.outcome();
}

TEST(OldEpochStaleReadSchedule9, a_client_rejects_a_stale_read_from_a_quorum_in_the_old_epoch) {
    EXPECT_EQ(read_from_those_behind({}), "");
    EXPECT_THAT(read_from_those_behind({"G12"}), HasSubstr("STALE"));
}

TEST(CrossEpochQuorumSchedule10, matching_false_responses_from_different_epochs_do_not_form_a_quorum) {
    Schedule run;
    run.replace({2});
    run.until_it_votes(4, 1);
    consensus::Membership known = run.world.membership().in(consensus::Epoch());
    const SimSigner key = run.world.new_key();
    client::Session session(known, &key, {key.public_key(), consensus::SessionId(7)});
    const consensus::Hlc now(SimClock::epoch_ms, 0);
    const auto connect = [&] {
        for (consensus::ReplicaIndex place; place.value < 4; place = place.next()) {
            session.connected(place, 0);
            session.receive(place, wire::Welcome{place, first_view_of(known.epoch()), {}, now}, 0);
        }
        session.launch();
    };
    std::optional<client::WriteResult> believed;
    session.write(kvstore::Put{bytes_of("k"), bytes_of("v")}, 0, [&](const auto& result) { believed = result; });
    connect();
    const kvstore::Outcome lie{.seq = std::get<wire::Submit>(session.take_outgoing().at(0).message).envelope.seq0,
                               .height = Height(1),
                               .view = {},
                               .hlc = now,
                               .revision = kvstore::Revision(9),
                               .result = {}};
    const auto tell = [&](std::uint16_t place) {
        const consensus::ReplicaIndex from(place);
        session.receive(from,
                        wire::Reply{from, consensus::SessionId(7), {}, now, {{lie.seq, lie, outcome_digest(lie)}}}, 0);
    };

    tell(2);
    known = run.world.membership();
    session.enter_epoch(0);
    connect();
    tell(3);
    EXPECT_FALSE(believed);
    tell(1);
    EXPECT_TRUE(believed) << "two of one epoch are believed";
}

std::string retry_across_the_change(const std::vector<std::string>& rules_off) {
    Scenario scenario = calm(rules_off);
    scenario.workload.operations = 150;
    scenario.workload.outstanding = 4;
    scenario.workload.think_us = 10 * ms;
    scenario.workload.watches = 2;
    scenario.workload.mix.leases = 20;
    Schedule run(scenario);
    run.until("a write was under way", [&] { return run.core_state(0).pending_envelopes > 0; });
    for (std::size_t host = 0; host < 4; ++host) {  // what is under way is executed, and its answers are lost
        for (std::size_t client = 0; client < scenario.workload.clients; ++client) {
            run.world.network().block(host, run.world.client_address(client));
        }
    }
    run.replace({0, 1, 2, 3});
    run.until_it_votes(4, 1);
    run.world.run_for(second);
    std::string outcome = run.outcome();
    EXPECT_GT(run.numbers.changes_delivered, 0U);
    return outcome;
}

TEST(ReconfigAtMostOnceSchedule19, no_operation_executes_twice_while_all_members_are_replaced) {
    EXPECT_EQ(retry_across_the_change({}), "");
    EXPECT_THAT(retry_across_the_change({"C4"}), HasSubstr("DUPLICATE"));
}

// ---- By chance

TEST(SimMembershipChangeRetry, a_membership_change_blocked_by_full_disks_is_retried_and_completes) {
    Schedule run;
    run[2].process.refuse_writes(true);
    run[3].process.refuse_writes(true);
    run.world.run_for(2 * second);
    run.replace({});
    run.world.run_for(500 * ms);
    run[2].process.refuse_writes(false);
    run[3].process.refuse_writes(false);
    run.until_it_votes(0, 1);
    EXPECT_EQ(run.outcome(), "");
}

SwarmReport changing_swarm(std::uint64_t first, std::uint64_t seeds, const std::vector<std::string>& rules_off = {}) {
    crypto::initialize();
    SwarmOptions options;
    options.first = first;
    options.seeds = seeds;
    options.failures_max = 1;
    options.mix.members_every = 1;
    options.edit = [&](Scenario& scenario) { scenario.core.rules_off = rules_off; };
    return run_swarm(options);
}

TEST(SimMembershipChangeRandomRuns, random_runs_with_membership_changes_and_faults_violate_no_invariant) {
    const SwarmReport report = changing_swarm(1, 40);
    EXPECT_TRUE(report.failures.empty()) << report.failures.front().seed << ": " << report.failures.front().reason;
    EXPECT_GT(report.totals.epochs, 40U);
}

TEST(SimMembershipChangeRandomRuns, random_runs_cover_lock_evictions_and_governance_proposals_without_violations) {
    const SwarmReport report = changing_swarm(41, 60);
    EXPECT_TRUE(report.failures.empty()) << report.failures.front().seed << ": " << report.failures.front().reason;
    EXPECT_GT(report.totals.evictions, 0U);
    EXPECT_GT(report.totals.executed_proposals, 0U);
    EXPECT_GT(report.totals.journal_entries, 0U);
}

TEST(SimMembershipChangeRandomRuns, random_runs_detect_blocks_beyond_the_end_of_an_epoch_if_the_safeguard_is_disabled) {
    const SwarmReport report = changing_swarm(1, 100, {"G5"});
    ASSERT_FALSE(report.failures.empty());
    EXPECT_THAT(report.failures.front().reason, HasSubstr("BEYOND"));
}

}  // namespace
}  // namespace loyal::sim
