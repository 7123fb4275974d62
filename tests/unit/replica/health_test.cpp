// What a replica finds wrong, and whether it hinders writes.
#include "replica/health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <nlohmann/json.hpp>

#include "tests/unit/consensus/replica_ids.h"

namespace loyal::replica {
namespace {

using consensus::Part;
using ::testing::HasSubstr;

// Replica 2 of four that work together.
Report well() {
    Report report;
    report.id = 2_id;
    report.replicas = 4;
    report.quorum = 3;
    report.peer_links = 3;
    report.executed = 10;
    report.core.committed.height = consensus::Height(10);
    report.peers.committed = consensus::Height(10);
    report.peers.circle = 0b1111;
    report.peers.statuses.resize(4);
    for (PeerStatus& peer : report.peers.statuses) {
        peer.silent = false;
        peer.part = Part::full;
    }
    return report;
}

TEST(HealthReportOnSlowNetwork, a_request_may_wait_longer_before_health_fails_only_if_the_quorum_needs_a_slow_peer) {
    for (const bool is_narrow : {false, true}) {
        consensus::PeerSuspicion slow;
        slow.round_trip_ms = is_narrow ? 1.0 : 1'000.0;
        slow.bytes_per_s = is_narrow ? 300'000U : 100'000'000U;
        Report report = well();
        report.oldest_request_ms = 7'000;
        report.core.suspicion.resize(4);
        report.core.suspicion[0] = slow;
        EXPECT_FALSE(is_healthy(report));
        report.core.suspicion[1] = slow;
        EXPECT_TRUE(is_healthy(report));
        report.oldest_request_ms = 30'000;
        EXPECT_FALSE(is_healthy(report));
    }
}

struct Case {
    const char* name;
    Hinders hinders;
    const char* text;    // a part of it
    const char* remedy;  // likewise
    std::function<void(Report&)> spoil;
};

const std::vector<Case>& cases() {
    static const std::vector<Case> all = {
        {"halted", Hinders::part, "halted: two certificates", "evidence list",
         [](Report& report) {
             report.core.halted = true;
             report.core.halt_reason = "two certificates";
         }},
        {"state", Hinders::part, "a record does not match its seal; waiting for a checkpoint", "rejoins automatically",
         [](Report& report) { report.core.state_lost = "a record does not match its seal"; }},
        {"state", Hinders::part, "at height 64 needs about 3 MiB more disk space", "free that much space",
         [](Report& report) {
             report.core.state_lost = "corrupt";
             report.executes = false;
             report.state.transferring = true;
             report.state.target = consensus::Height(64);
             report.state.missing_bytes = (2U << 20U) + 1;
         }},
        {"state", Hinders::part, "no connected peer has the state", "start the replicas that are down",
         [](Report& report) {
             report.core.state_lost = "corrupt";
             report.state.transferring = report.state.has_no_source = true;
         }},
        {"state", Hinders::part, "(permission denied)", "remove its cause",
         [](Report& report) {
             report.core.state_lost = "corrupt";
             report.state.transferring = true;
             report.state.phase = TransferPhase::waiting;
             report.state.error = "permission denied";
         }},
        {"votes", Hinders::part, "may have lost votes", "view changes",
         [](Report& report) { report.core.amnesiac = true; }},
        {"behind", Hinders::part, "990 blocks behind", "catches up",
         [](Report& report) { report.peers.committed = consensus::Height(1'000); }},
        {"execution", Hinders::part, "not being executed", "restart it",
         [](Report& report) { report.executes = false; }},
        {"links", Hinders::all, "2 of 4 replicas are connected, including this one, and a quorum is 3",
         "start the replicas that are down", [](Report& report) { report.peer_links = 1; }},
        {"quorum", Hinders::all, "not been part of a working quorum for 7 s", "loyal status",
         [](Report& report) { report.peers.apart_ms = 7'500; }},
        {"stalled", Hinders::all, "no block has been committed for 6 s, and a request has been waiting for 9 s",
         "clocks",
         [](Report& report) {
             report.last_commit_ms = 6'000;
             report.oldest_request_ms = 9'000;
         }},
        {"room", Hinders::writes, "writes are refused by 2 of 4 replicas", "loyal status",
         [](Report& report) { report.peers.full_peers = 2; }},
        {"settings", Hinders::nothing, "replica 0 has window 4, this replica has 8, so the two ignore each other",
         "copy the correct cluster.toml",
         [](Report& report) { report.peers.statuses[0].refused = "replica 0 has window 4, this replica has 8"; }},
        {"settings", Hinders::nothing, "replica 0 reports a feature version below 10, so its messages are ignored",
         "if it runs 0.7.0, restart it without --hold-upgrade; otherwise stop all replicas of its release",
         [](Report& report) {
             report.peers.statuses[0].refused = "replica 0 reports a feature version below 10";
             report.peers.statuses[0].must_upgrade = true;
         }},
        {"timers", Hinders::nothing, "replica 0 has tenure_ms 4, this replica has 8", "use the same timer settings",
         [](Report& report) { report.peers.statuses[0].unlike = "replica 0 has tenure_ms 4, this replica has 8"; }},
        {"bans", Hinders::nothing, "replica 3 is banned for another 8 s", "clear its injected fault",
         [](Report& report) { report.bans_ms = {{3_id, 7'100}}; }},
        {"convicted", Hinders::nothing, "replica 3 is convicted", "`loyal members replace 3`",
         [](Report& report) { report.convicted = {3_id}; }},
        {"slow_disk", Hinders::nothing, "most log syncs taking longer than 100 ms", "a faster one",
         [](Report& report) { report.pace.slow_disk = true; }},
        {"slow_disk", Hinders::nothing, "of the consensus log took over 1.4 s", "a faster one",
         [](Report& report) { report.long_disk_call = {DiskCall::Target::consensus_log, 1'400, false}; }},
        {"slow_disk", Hinders::nothing, "hangs, and a write or sync in the data directory", "a restart does not help",
         [](Report& report) { report.long_disk_call = {DiskCall::Target::data, 25'000, true}; }},
        {"disk_hangs", Hinders::part, "of the consensus log has been pending for 25.0 s", "a restart does not help",
         [](Report& report) { report.long_disk_call = {DiskCall::Target::consensus_log, 25'000, true}; }},
        {"slow_peer", Hinders::nothing, "replica 3 is slow, with its votes arriving 250 ms after",
         "the network path to it is slow",
         [](Report& report) {
             report.pace.vote_late_ms = {0, 190, std::nullopt, 250};
             report.pace.slow_peers = {false, false, false, true};
         }},
        {"busy_processor", Hinders::nothing, "waited for a core for 40 %", "move other programs off",
         [](Report& report) { report.pace.loop_waited_percent = 40; }},
        {"busy_processor", Hinders::nothing, "was busy for 95 %", "faster cores",
         [](Report& report) { report.pace.loop_ran_percent = 95; }},
        {"throttled", Hinders::nothing, "has been throttling organization org-d for 30 s (queue)", "reduce that load",
         [](Report& report) { report.throttled = {{"organization", "org-d", consensus::Resource::queue, 30}}; }},
        {"throttled", Hinders::nothing, "unauthenticated callers for 99 s (cpu), and 14 more", "reduce that load",
         [](Report& report) { report.throttled.assign(16, {"unauthenticated", "", consensus::Resource::cpu, 99}); }},
        {"quota_low", Hinders::nothing, "the storage quota of org-a is nearly full", "raise the quota",
         [](Report& report) { report.quotas = {{"org-a", "", 800, 1'000}}; }},
        {"quota_low", Hinders::nothing, "the storage quota of org-a is nearly full", "raise the quota",
         [](Report& report) { report.quotas = {{"org-a", "", 990'000'000, 1'000'000'000}}; }},
        {"quota_full", Hinders::nothing, "quota of org-b on the prefixes of org-a is full", "raise the quota",
         [](Report& report) { report.quotas = {{"org-a", "org-b", 951, 1'000}}; }},
        {"quota_full", Hinders::nothing, "the storage quota of org-a is full", "raise the quota",
         [](Report& report) { report.quotas = {{"org-a", "", 5'000, 1'000}}; }},
        {"quota_filling", Hinders::nothing,
         "org-b on the prefixes of org-a will be full in about 1 h 5 min at the rate",
         "ask org-a to run `loyal auth limit 'org-b' SIZE`",
         [](Report& report) {
             report.quotas = {{"org-a", "", 100, 1'000, kvstore::QuotaForecast{9'000, 360}},
                              {"org-a", "org-b", 100, 250, kvstore::QuotaForecast{3'900, 138}},
                              {"org-b", "", 100, 1'000}};
         }},
        {"state_filling", Hinders::nothing, "the state file will be full in about 1 min", "map_bytes",
         [](Report& report) { report.state_quota.forecast = {1, 1}; }},
        {"disk_full", Hinders::writes, "nearly full", "larger disk",
         [](Report& report) { report.alarms["disk_full"] = "the disk is nearly full"; }},
        {"log_quota", Hinders::writes, "log", "log_quota_bytes",
         [](Report& report) { report.alarms["log_quota"] = "the log is too large"; }},
        {"state_quota", Hinders::writes, "state", "",
         [](Report& report) { report.alarms["state_quota"] = "the state fills its file"; }},
        {"clock", Hinders::nothing, "clock", "", [](Report& report) { report.alarms["clock"] = "the clock is off"; }},
    };
    return all;
}

TEST(ReplicaHealthReport, a_replica_that_works_with_the_others_is_healthy) {
    EXPECT_TRUE(reasons_of(well()).empty());
    EXPECT_TRUE(is_healthy(well()));
    EXPECT_EQ(works_with(well()), (std::vector<std::size_t>{0, 1, 2, 3}));
    EXPECT_EQ(spare_replicas(well()), 1U);
}

TEST(ReplicaHealthReport, a_peer_with_clock_skew_does_not_count_toward_the_remaining_fault_tolerance) {
    Report report = well();
    report.clock.peers.resize(4);
    report.clock.peers[0] = PeerClock{.is_apart = true};
    EXPECT_EQ(spare_replicas(report), 0U);
}

TEST(ReplicaHealthReport, brief_client_throttling_and_quota_usage_below_80_percent_raise_no_alarm) {
    Report report = well();
    report.throttled = {{"client", "app", consensus::Resource::queue, 29}};
    report.quotas = {{"org-a", "", 799, 1'000}, {"org-a", "org-b", 799, 0}};
    EXPECT_TRUE(reasons_of(report).empty());
}

TEST(ReplicaHealthReport, every_health_problem_is_reported_with_a_description_a_remedy_and_an_impact) {
    for (const Case& wanted : cases()) {
        SCOPED_TRACE(wanted.name);
        Report report = well();
        wanted.spoil(report);
        const std::vector<Reason> reasons = reasons_of(report);
        ASSERT_EQ(reasons.size(), 1U);
        EXPECT_EQ(reasons[0].name, wanted.name);
        EXPECT_EQ(reasons[0].hinders, wanted.hinders) << name_of(reasons[0].hinders);
        EXPECT_THAT(reasons[0].text, HasSubstr(wanted.text));
        EXPECT_THAT(reasons[0].remedy, HasSubstr(wanted.remedy));
        EXPECT_EQ(is_healthy(report), wanted.hinders == Hinders::nothing);
        // Everything that a replica says of itself follows.
        const auto health = nlohmann::json::parse(health_json(report));
        EXPECT_EQ(health["status"], is_healthy(report) ? "ok" : "unhealthy");
        EXPECT_EQ(health["alarms"], nlohmann::json::array({sentence(reasons[0])}));
        const auto status = nlohmann::json::parse(status_json(report));
        EXPECT_EQ(status["healthy"], is_healthy(report));
        EXPECT_EQ(status["alarms"], health["alarms"]);
        EXPECT_EQ(status["reasons"][0]["name"], wanted.name);
        EXPECT_EQ(status["reasons"][0]["hinders"], std::string(name_of(wanted.hinders)));
        const std::string metrics = metrics_text(report);
        EXPECT_THAT(metrics, HasSubstr(is_healthy(report) ? "loyal_healthy 1\n" : "loyal_healthy 0\n"));
        EXPECT_THAT(metrics, HasSubstr("reason=\"" + std::string(wanted.name) + "\""));
    }
}

// The disk may say that it has room: a quota, or the metadata of the file system, has none.
TEST(ReplicaHealthReport, a_replica_whose_log_has_no_disk_space_is_reported_as_not_participating_in_consensus) {
    Report report = well();
    report.log_waits = true;
    report.refuses_writes = true;
    report.peers.apart_ms = 9'000;
    report.alarms["disk_full"] = "the disk takes nothing more";
    const std::vector<Reason> reasons = reasons_of(report);
    ASSERT_EQ(reasons.size(), 1U) << "it knows why it works in no quorum";
    EXPECT_EQ(reasons[0].name, "disk_full");
    EXPECT_EQ(reasons[0].hinders, Hinders::part);
    EXPECT_THAT(reasons[0].remedy, HasSubstr("quota"));
}

TEST(ReplicaHealthReport, every_alarm_caused_by_a_hung_disk_warns_that_a_restart_does_not_help) {
    Report report = well();
    report.long_disk_call = {DiskCall::Target::consensus_log, 25'000, true};
    report.executes = false;
    report.peers.committed = consensus::Height(1'000);
    const std::vector<Reason> reasons = reasons_of(report);
    ASSERT_EQ(reasons.size(), 3U);
    EXPECT_EQ(reasons[0].name, "disk_hangs");
    for (const Reason& reason : reasons) {
        EXPECT_THAT(reason.remedy, HasSubstr("a restart does not help"));
    }
}

TEST(ReplicaHealthReport, data_loss_alarms_do_not_promise_automatic_recovery_if_too_few_peers_are_reachable) {
    Report report = well();
    report.core.amnesiac = true;
    report.core.state_lost = "corrupt";
    report.peers.statuses[0].silent = true;
    const std::vector<Reason> reasons = reasons_of(report);
    ASSERT_EQ(reasons.size(), 2U);
    for (const Reason& reason : reasons) {
        EXPECT_THAT(reason.remedy, HasSubstr("start or repair"));
        EXPECT_THAT(reason.remedy, ::testing::Not(HasSubstr("automatically")));
    }
}

TEST(ReplicaHealthReport, advises_mounting_the_volumes_when_too_many_replicas_have_lost_their_data) {
    Report report = well();
    report.peers.apart_ms = 7'500;
    report.peers.statuses[0].amnesiac = true;
    EXPECT_THAT(reasons_of(report).at(0).remedy, HasSubstr("check the other replicas")) << "one can recover";
    for (const bool is_amnesiac : {false, true}) {
        report.core.amnesiac = is_amnesiac;
        report.peers.statuses[1].amnesiac = !is_amnesiac;
        const Reason reason = reasons_of(report).at(0);
        EXPECT_THAT(reason.remedy, HasSubstr("2 of 4 replicas have lost their data, too many to recover"));
        EXPECT_THAT(reason.remedy, HasSubstr("mount the volumes"));
        EXPECT_LE(sentence(reason).size(), 300U) << "`loyal status` truncates longer alarms";
    }
}

TEST(ReplicaHealthReport, a_brief_absence_of_the_primary_is_not_a_problem) {
    Report report = well();
    report.peers.apart_ms = 900;
    report.oldest_request_ms = 900;
    report.last_commit_ms = 60'000;
    EXPECT_TRUE(reasons_of(report).empty());
    EXPECT_EQ(works_with(report)->size(), 4U);
    report.peers.apart_ms = 10'000;
    EXPECT_TRUE(works_with(report)->empty());
    EXPECT_EQ(spare_replicas(report), 0U);
}

TEST(ReplicaHealthReport, a_long_pending_request_does_not_make_a_replica_unhealthy_while_blocks_still_commit) {
    Report report = well();
    report.oldest_request_ms = 60'000;
    report.last_commit_ms = 10;
    EXPECT_TRUE(is_healthy(report));
    report.last_commit_ms.reset();
    EXPECT_FALSE(is_healthy(report)) << "nothing was committed since start";
}

TEST(ReplicaHealthReport, an_isolated_replica_names_the_missing_peers) {
    Report report = well();
    report.peers.apart_ms = 7'500;
    report.peers.statuses[0].silent = true;
    report.peers.statuses[1].part = report.peers.statuses[3].part = Part::none;
    EXPECT_THAT(reasons_of(report).at(0).text,
                HasSubstr("; no heartbeat from replicas: 0; replicas not participating: 1 3"));
    report.core.amnesiac = true;
    EXPECT_EQ(reasons_of(report).size(), 1U) << "who takes no part itself misses no quorum";
}

TEST(ReplicaHealthReport, the_alarm_for_a_quorum_lost_to_mismatched_settings_advises_fixing_cluster_toml) {
    Report report = well();
    report.peers.statuses[0].refused = "replica 0 has window 4, this replica has 8";
    report.peers.statuses[1].refused = "replica 1 has window 4, this replica has 8";
    const std::vector<Reason> reasons = reasons_of(report);
    ASSERT_EQ(reasons.size(), 3U);
    EXPECT_EQ(reasons[0].name, "links");
    EXPECT_THAT(reasons[0].text, HasSubstr("2 of 4 replicas are connected"));
    EXPECT_THAT(reasons[0].remedy, HasSubstr("cluster.toml"));
    EXPECT_FALSE(is_healthy(report));
}

TEST(ReplicaHealthReport, status_reports_null_for_the_list_of_working_peers_right_after_startup) {
    Report report = well();
    report.peers.circle = 0;
    report.peers.apart_ms = 100;
    EXPECT_FALSE(works_with(report));
    EXPECT_TRUE(nlohmann::json::parse(status_json(report))["works_with"].is_null());
}

}  // namespace
}  // namespace loyal::replica
