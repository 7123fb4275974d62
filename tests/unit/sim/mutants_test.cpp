// Tests the table of rule switches and the search for removed rules, and runs the seeds that once found a bug.
// `loyal-sim rules` runs the search for all rules.
#include <gmock/gmock.h>

#include "consensus/rules.h"
#include "crypto/identity.h"
#include "sim/rules/rule_search.h"
#include "sim/swarm.h"

namespace loyal::sim {
namespace {

TEST(SimProtocolMutationTable, lists_every_protocol_rule_that_can_be_disabled_exactly_once) {
    std::vector<std::string> names;
    for (const RuleEntry& entry : rule_table()) {
        names.emplace_back(entry.name);
    }
    EXPECT_THAT(names, ::testing::UnorderedElementsAreArray(consensus::rule_switches()));
}

TEST(SimProtocolMutationTable, every_protocol_safety_rule_lists_evidence_that_the_rule_is_necessary) {
    for (const RuleEntry& entry : rule_table()) {
        EXPECT_FALSE(entry.kind == RuleClass::safety && std::holds_alternative<std::monostate>(entry.evidence))
            << entry.name;
        if (const auto* search = std::get_if<RuleSearch>(&entry.evidence)) {
            EXPECT_TRUE(find_removal(entry.name, entry.kind, *search, 1, 0).has_value()) << entry.name;
            EXPECT_TRUE(search->masked_by.empty() || std::ranges::count(consensus::rule_switches(), search->masked_by))
                << entry.name;
        }
    }
}

bool finds(std::string_view rule, RuleClass kind, const RuleSearch& search, std::uint64_t seeds) {
    crypto::initialize();
    return find_removal(rule, kind, search, 1, seeds).value().has_value();
}

TEST(SimProtocolMutationSearch, a_stall_caused_by_disabling_a_protocol_rule_is_classified_as_liveness_and_not_safety) {
    EXPECT_TRUE(finds("T8-disk", RuleClass::liveness, {"slow-disks"}, 3));
    EXPECT_FALSE(finds("T8-disk", RuleClass::safety, {"slow-disks"}, 3));
}

TEST(SimProtocolMutationSearch, a_failure_caused_by_another_disabled_rule_is_not_attributed_to_the_rule_under_test) {
    EXPECT_TRUE(finds("horizon", RuleClass::safety, {"hostile-client"}, 10));
    EXPECT_FALSE(finds("S1-lean", RuleClass::safety, {"hostile-client", RuleSearch::Faults::of_mix, "horizon"}, 10));
}

TEST(SimProtocolMutationSearch, an_unknown_scenario_mix_name_is_an_error) {
    EXPECT_FALSE(find_removal("C4", RuleClass::safety, {"no-such-mix"}, 1, 1).has_value());
}

struct FoundSeed {
    std::uint64_t seed = 0;
    MixKind mix = MixKind::ordinary;
    bool basic = true;
    const char* geography = Mix::geography_none;
};
void PrintTo(const FoundSeed& found, std::ostream* out) {
    *out << found.seed;
}

class SimRegressionSeeds : public ::testing::TestWithParam<FoundSeed> {};

TEST_P(SimRegressionSeeds, seeds_that_once_failed_now_pass) {
    crypto::initialize();
    SwarmOptions options;
    options.first = GetParam().seed;
    options.mix.kind = GetParam().mix;
    options.seeds = 1;
    options.mix.basic = GetParam().basic;
    options.mix.geography = GetParam().geography;
    // The format changes the schedule, so this includes the one in which the seed was found.
    for (const auto format : {consensus::StateFormat::linked_tables, consensus::StateFormat::tree}) {
        options.mix.state_format = format;
        const SwarmReport report = run_swarm(options);
        EXPECT_EQ(report.ran, 1U);
        EXPECT_TRUE(report.failures.empty()) << report.failures.front().reason;
    }
}

// N10: the leader was more than four windows further before a gap was asked for again.
INSTANTIATE_TEST_SUITE_P(WideGap, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{2'012'069, MixKind::steady},
                                           FoundSeed{2'030'833, MixKind::steady}));
// N10: correct peers were avoided, because they could not serve blocks whose certificate was still being written.
INSTANTIATE_TEST_SUITE_P(UnwrittenCertificate, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{750'000'003, MixKind::steady},
                                           FoundSeed{750'000'143, MixKind::steady}));
// N10: blocks that were requested by ID came back into memory after they had been committed and evicted.
INSTANTIATE_TEST_SUITE_P(CommittedMeanwhile, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{771'000'252, MixKind::ordinary, false}));
// T1: a progress timer that started before the first round trip was measured kept the timeout of a LAN.
INSTANTIATE_TEST_SUITE_P(EarlyTimer, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{772'002'315, MixKind::ordinary, false, Mix::geography_some},
                                           FoundSeed{772'023'166, MixKind::ordinary, false, Mix::geography_some}));
// H2: the announcement of a large block expired while the progress timer was still waiting for the block.
INSTANTIATE_TEST_SUITE_P(ExpiredAnnouncement, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{772'029'828, MixKind::ordinary, false, Mix::geography_some},
                                           FoundSeed{772'043'286, MixKind::ordinary, false, Mix::geography_some}));
// N10: a new primary requested its large base again, although two peers were already sending it.
INSTANTIATE_TEST_SUITE_P(PrimaryFetchesBase, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{772'019'622, MixKind::ordinary, false, Mix::geography_some}));
// W3: lost connections caused two resends at once, and each doubled the wait for the next.
INSTANTIATE_TEST_SUITE_P(EarlyResends, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{773'005'574, MixKind::ordinary, false, Mix::geography_some}));
// N6: a distant replica, whose vote was needed, fetched a commit certificate although it had the votes and the blocks.
INSTANTIATE_TEST_SUITE_P(VotesForHeldProposal, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{774'014'764, MixKind::ordinary, false, Mix::geography_some}));

// The simulator aborted when it forged a NEW-VIEW from a report whose headers it had not seen.
INSTANTIATE_TEST_SUITE_P(ForgedNewView, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{882'001'735, MixKind::rounds, false}));
// A simulated replica kept refusing writes, because it did not repeat an empty append that had lacked disk space.
INSTANTIATE_TEST_SUITE_P(EmptyAppendOnFullDisk, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{885'030'443, MixKind::ordinary, false, Mix::geography_some}));
// The simulated operator did not repeat a proposal whose outcome a clock step had made unknown.
INSTANTIATE_TEST_SUITE_P(ProposalInDoubt, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{885'030'540, MixKind::ordinary, false, Mix::geography_some}));

// N10: pauses had inflated all round trips, so a Byzantine peer kept the newest range for longer than the view lasted.
INSTANTIATE_TEST_SUITE_P(InflatedRoundTrips, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{781'013'688, MixKind::ordinary, false, Mix::geography_some}));
// N10: a fragment was reported after its proposal, so the replica waited for another proposal and did not fetch it.
INSTANTIATE_TEST_SUITE_P(LateFragment, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{781'001'020, MixKind::ordinary, false, Mix::geography_some}));
// N10: before the distances were known, an announced block got only the time that its first chunk needs on a LAN.
INSTANTIATE_TEST_SUITE_P(EarlyAnnouncement, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{781'038'944, MixKind::ordinary, false, Mix::geography_some}));
// N10: two replicas fetched an announced block just before its second chunk arrived.
INSTANTIATE_TEST_SUITE_P(SecondChunk, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{790'017'828, MixKind::ordinary, false, Mix::geography_some}));
// N10: a distant replica, whose vote was needed, granted a pre-vote while it waited for a source that had crashed.
INSTANTIATE_TEST_SUITE_P(CrashedSource, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{790'032'328, MixKind::ordinary, false, Mix::geography_some}));
// L1: the grace period expired on a fast replica while a large block was still reaching the rest of the quorum.
INSTANTIATE_TEST_SUITE_P(LargeBlockBeforeEnd, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{790'041'951, MixKind::ordinary, false, Mix::geography_some}));
// The simulator's own: the aftermath of a clock fault left out the time to relay a hostile client's request of 2 MiB.
INSTANTIATE_TEST_SUITE_P(HostileLargeRelay, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{790'000'413, MixKind::ordinary, false, Mix::geography_some}));

// P1, S6: of the two who answered an ordered read in full one was dead, and the other's transfer waited for it.
INSTANTIATE_TEST_SUITE_P(DeadPeer, SimRegressionSeeds, ::testing::Values(FoundSeed{2'027'867, MixKind::steady}));

// V2: before any heartbeat, the victim of an equivocation sent the next primary a view change without headers.
INSTANTIATE_TEST_SUITE_P(EarlyEquivocation, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{9'634, MixKind::ordinary, false}));

// The simulator's own: a crash that began just before the end of the faults.
INSTANTIATE_TEST_SUITE_P(LateCrash, SimRegressionSeeds, ::testing::Values(FoundSeed{5'677}));

// The simulator's own: an operation with long keys was larger than the whole pool of the scenario.
INSTANTIATE_TEST_SUITE_P(SmallPool, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{772'000'905, MixKind::ordinary, false}));

// The simulator's own: it expected a paused replica to keep counting a client's silence.
INSTANTIATE_TEST_SUITE_P(SilenceDuringPause, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{777'048'190, MixKind::ordinary, false, Mix::geography_some}));

// The simulator's own: it compared a state that is larger than one page with a single read.
INSTANTIATE_TEST_SUITE_P(LargeState, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{774'013'200, MixKind::ordinary, false, Mix::geography_some}));

// H2: a replica that the quorum needed kept the time of a fast clock after that clock was corrected.
INSTANTIATE_TEST_SUITE_P(CorrectedClock, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{5'726, MixKind::ordinary, false}));

// C4: after the clocks had stepped forward, a client that only wrote never learned the new time.
INSTANTIATE_TEST_SUITE_P(ClockStep, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{772'029'589, MixKind::ordinary, false}));

// C4: all replicas had rejected a large envelope as expired, but the client still waited for its transfer.
INSTANTIATE_TEST_SUITE_P(ExpiredLargeEnvelope, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{781'036'260, MixKind::ordinary, false, Mix::geography_some}));

// R4: the pause after rejections by busy replicas included the time to transfer the largest result.
INSTANTIATE_TEST_SUITE_P(BusyPause, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{772'022'482, MixKind::ordinary, false, Mix::geography_some}));

// R5: a silent source of a short result got the time to transfer the largest result.
INSTANTIATE_TEST_SUITE_P(SilentSource, SimRegressionSeeds,
                         ::testing::Values(FoundSeed{772'020'221, MixKind::ordinary, false, Mix::geography_some}));

}  // namespace
}  // namespace loyal::sim
