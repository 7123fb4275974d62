// Each rule left out must be noticed by the swarm: a checker that cannot fail checks nothing. Rules whose absence needs
// a schedule that random runs do not find are tested one by one in tests/unit/consensus (protocol.md §21).
#include <gtest/gtest.h>

#include "crypto/identity.h"
#include "sim/swarm.h"

namespace loyal::sim {
namespace {

struct Mutant {
    std::string name;
    std::vector<std::string> rules_off;
    std::string expected;     // part of the reason
    std::uint64_t first = 1;  // where the search begins: at the seed that found it last, if that is far
    bool disk_faults = false;
    MixKind mix = MixKind::ordinary;
};
void PrintTo(const Mutant& mutant, std::ostream* out) {
    *out << mutant.name;
}

class MutantsTest : public ::testing::TestWithParam<Mutant> {};

TEST_P(MutantsTest, is_found_within_a_thousand_seeds) {
    crypto::initialize();
    SwarmOptions options;
    options.first = GetParam().first;
    options.seeds = 1'000;
    options.jobs = 1;  // the first failing seed is then always the same
    options.failures_max = 1;
    options.mix.kind = GetParam().mix;
    options.mix.basic = GetParam().mix != MixKind::hostile_client;
    options.mix.disk_faults = GetParam().disk_faults;
    if (options.first != 1) {  // The seed was found in format 2, and the format changes the schedule.
        options.mix.state_format = consensus::StateFormat::linked_tables;
    }
    options.edit = [](Scenario& scenario) {
        scenario.core.rules_off = GetParam().rules_off;
        scenario.state_rules_off = GetParam().rules_off;
    };
    const SwarmReport report = run_swarm(options);
    ASSERT_FALSE(report.failures.empty()) << report.ran << " seeds passed without " << GetParam().name;
    EXPECT_NE(report.failures.front().reason.find(GetParam().expected), std::string::npos)
        << "seed " << report.failures.front().seed << ": " << report.failures.front().reason;
}

INSTANTIATE_TEST_SUITE_P(
    Swarm, MutantsTest,
    ::testing::Values(
        Mutant{"deduplication", {"C4"}, "DUPLICATE"},  // a retry executes again
        Mutant{"read_target", {"R2"}, "STALE"},        // a read does not wait for its lock
        Mutant{"new_views_take_up_votes", {"V4-fast"}, "a certified block conflicts", 9553},
        Mutant{"durable_before_send", {"D1", "guard"}, "durable"},
        Mutant{"restarted_leader", {"D3", "guard"}, "durable"},        // it goes on leading
        Mutant{"trusted_committed_height", {"8c"}, "AGREEMENT", 629},  // crash mode, pitfall 18
        Mutant{"base_is_a_lock", {"8a"}, ""},                          // crash mode, pitfall 17
        Mutant{"accepting_is_locking", {"8a-accept"}, "lock"},
        Mutant{"base_is_voted_for_again", {"V5-revote"}, ""},  // pitfall 11; in crash mode a base is a lock
        Mutant{"path_of_a_certificate", {"cert-path"}, ""},    // pitfall 8
        Mutant{"time_counts_on", {"H1-parent"}, "LIVENESS", 261},
        Mutant{"clocks_outlive_processes", {"H4-kept"}, "LIVENESS", 383},
        Mutant{"clocks_learn_from_what_is_committed", {"H4-merge"}, "CLOCK", 99},
        Mutant{"the_door_ends_nothing", {"C6"}, "denied", 430},
        // In this seed a slow disk causes the lone timeout. The seed passes if only T8-disk is off.
        Mutant{"a_lone_time_out_is_no_promise", {"V1-complaint", "T8-disk"}, "SILENT", 997, false, MixKind::steady},
        Mutant{"gaps_are_asked_for", {"N10-gap"}, "SILENT", 710, false, MixKind::steady},
        Mutant{"backups_repeat_admission", {"C2-readmit"}, "VIEW CHANGE", 1, false, MixKind::hostile_client},
        Mutant{"timeouts_follow_the_disks", {"T8-disk"}, "VIEW CHANGE", 1, false, MixKind::slow_disks},
        Mutant{"margin_of_leases", {"H5-margin"}, "LEASE", 1911}, Mutant{"amnesia_is_silent", {"A2"}, "", 1, true},
        Mutant{"rotations_for_amnesiacs_are_rare", {"A4-rate"}, "LIVENESS", 1, true}),
    [](const auto& one) { return one.param.name; });

TEST(ClockStepsInSimulation, corrected_clocks_are_followed_only_with_rule_H6) {
    crypto::initialize();
    std::uint64_t seed = 1;
    while (!make_scenario(seed).steps_clocks || make_scenario(seed).ending != Ending::recover) {
        ASSERT_LT(++seed, 1'000U);
    }
    SwarmOptions options;
    options.first = seed;
    options.seeds = 1;
    EXPECT_TRUE(run_swarm(options).failures.empty()) << "seed " << seed;
    options.edit = [](Scenario& scenario) { scenario.core.rules_off = {"H6"}; };
    const SwarmReport report = run_swarm(options);
    ASSERT_EQ(report.failures.size(), 1U) << "seed " << seed;
    EXPECT_NE(report.failures.front().reason.find("has not stepped"), std::string::npos);
}

struct FoundSeed {
    std::uint64_t seed = 0;
    MixKind mix = MixKind::ordinary;
    bool basic = true;
};
void PrintTo(const FoundSeed& found, std::ostream* out) {
    *out << found.seed;
}

class FoundSeeds : public ::testing::TestWithParam<FoundSeed> {};

TEST_P(FoundSeeds, pass) {
    crypto::initialize();
    SwarmOptions options;
    options.first = GetParam().seed;
    options.mix.kind = GetParam().mix;
    options.seeds = 1;
    options.mix.basic = GetParam().basic;
    // The format changes the schedule, so this includes the one in which the seed was found.
    for (const auto format : {consensus::StateFormat::linked_tables, consensus::StateFormat::tree}) {
        options.mix.state_format = format;
        const SwarmReport report = run_swarm(options);
        EXPECT_EQ(report.ran, 1U);
        EXPECT_TRUE(report.failures.empty()) << report.failures.front().reason;
    }
}

// N10: the leader was more than four windows further before a gap was asked for again.
INSTANTIATE_TEST_SUITE_P(WideGap, FoundSeeds,
                         ::testing::Values(FoundSeed{2'012'069, MixKind::steady},
                                           FoundSeed{2'030'833, MixKind::steady}));
// P1, S6: of the two who answered an ordered read in full one was dead, and the other's transfer waited for it.
INSTANTIATE_TEST_SUITE_P(DeadPeer, FoundSeeds, ::testing::Values(FoundSeed{2'027'867, MixKind::steady}));

// V2: before any heartbeat, the victim of an equivocation sent the next primary a view change without headers.
INSTANTIATE_TEST_SUITE_P(EarlyEquivocation, FoundSeeds, ::testing::Values(FoundSeed{9'634, MixKind::ordinary, false}));

// The simulator's own: a crash that began just before the end of the faults.
INSTANTIATE_TEST_SUITE_P(LateCrash, FoundSeeds, ::testing::Values(FoundSeed{5'677}));

}  // namespace
}  // namespace loyal::sim
