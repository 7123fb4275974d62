#include "replica/report.h"

#include <gtest/gtest.h>

#include <limits>
#include <nlohmann/json.hpp>

#include "replica/evidence_store.h"
#include "replica/health.h"
#include "tests/unit/consensus/replica_ids.h"

namespace loyal::replica {
namespace {

Report healthy() {
    Report report;
    report.id = 2_id;
    report.replicas = 4;
    report.quorum = 3;
    report.peer_links = 3;
    report.executed = 10;
    report.core.committed.height = consensus::Height(10);
    report.peers.committed = consensus::Height(10);
    report.executed_digest = std::string(64, 'a');
    return report;
}

// The contract's `status -w json` element.
TEST(ReplicaStatusAndMetricsTest, the_status_json_contains_every_required_field) {
    const auto json = nlohmann::json::parse(status_json(healthy()));
    for (const char* field : {"id", "reachable", "role", "view", "executed", "stable_checkpoint", "lag", "clock",
                              "suspicion", "fault", "uptime_s", "db_bytes", "state_digest", "alarms"}) {
        EXPECT_TRUE(json.contains(field)) << field;
    }
    EXPECT_EQ(json["id"], 2);
    EXPECT_EQ(json["reachable"], true);
    EXPECT_EQ(json["role"], "backup");
    EXPECT_EQ(json["executed"], 10);
    EXPECT_EQ(json["lag"], 0);
    EXPECT_EQ(json["fault"], "none");
    EXPECT_EQ(json["stable_checkpoint"], 0);
    EXPECT_TRUE(json["transfer"].is_null());
    EXPECT_TRUE(json["clock"].contains("offset_ms"));
    EXPECT_TRUE(json["clock"].contains("uncertainty_ms"));
    EXPECT_TRUE(json["suspicion"].is_object());
    EXPECT_TRUE(json["alarms"].is_array());
}

Report with_numbers() {
    Report report = healthy();
    report.core.suspicion.resize(4);
    report.core.suspicion[0] = {8.25, 51.5, 3.5, 2, 62.5, 250'000, true, false};
    report.core.suspicion[1] = {std::numeric_limits<double>::infinity(), 0, std::nullopt, 0};
    report.core.suspicion[2] = {99, 99, 99.0, 99};  // its own entry
    report.core.progress_timeout_ms = 800;
    report.core.last_time_out = "no heartbeat";
    report.core.view_changes = 5;
    report.clock.verdict = ClockVerdict::outside;
    report.clock.offset_us = -1'500'250;
    report.clock.uncertainty_us = 125;
    report.clock.outside_by_us = 1'500'000;
    report.clock.peers.resize(4);
    report.clock.peers[0] = PeerClock{1'500'300, 90, 180, 40};
    report.clock.peer_jumps = {3, 0, 0, 0};
    report.clock.own_jumps = 1;
    report.clock.probes = 30;
    report.clock.answers = 20;
    report.clock.unsolicited = 2;
    report.clock.impossible = 4;
    report.clock_steps = 6;
    report.peer_frames_out = 11;
    report.peer_bytes_out = 12;
    report.node.signatures = 13;
    report.verifications = 14;
    report.log_transactions = 15;
    report.node.operations_executed = 16;
    report.accusations = 17;
    report.fault = "byzantine silent";
    return report;
}

TEST(ReplicaStatusAndMetricsTest, status_reports_clock_offsets_failure_detector_state_and_message_counts) {
    const auto json = nlohmann::json::parse(status_json(with_numbers()));
    EXPECT_EQ(json["clock"]["offset_ms"], -1500.25);
    EXPECT_EQ(json["clock"]["uncertainty_ms"], 0.125);
    EXPECT_EQ(json["clock"]["verdict"], "outside");
    EXPECT_EQ(json["clock"]["outside_by_ms"], 1500);
    EXPECT_EQ(json["clock"]["jumps"], 1);
    EXPECT_EQ(json["clock"]["wall_clock_steps"], 6);
    EXPECT_EQ(json["clock"]["peers"].size(), 1U) << "of those that answered";
    EXPECT_EQ(json["clock"]["peers"]["0"]["offset_ms"], 1500.3);
    EXPECT_EQ(json["clock"]["peers"]["0"]["uncertainty_ms"], 0.09);
    EXPECT_EQ(json["clock"]["peers"]["0"]["round_trip_ms"], 0.18);
    EXPECT_EQ(json["clock"]["peers"]["0"]["jumps"], 3);
    EXPECT_EQ(json["suspicion"].size(), 3U) << "of each peer, not of itself";
    EXPECT_EQ(json["suspicion"]["0"], 8.25);
    EXPECT_TRUE(json["suspicion"]["1"].is_null()) << "JSON knows no infinity";
    EXPECT_EQ(json["suspicion"]["3"], 0);
    EXPECT_EQ(json["detector"]["progress_timeout_ms"], 800);
    EXPECT_EQ(json["detector"]["last_time_out"], "no heartbeat");
    EXPECT_EQ(json["detector"]["view_changes"], 5);
    EXPECT_EQ(json["detector"]["peers"]["0"]["heartbeat_interval_ms"], 51.5);
    EXPECT_EQ(json["detector"]["peers"]["0"]["order_latency_ms"], 3.5);
    EXPECT_EQ(json["detector"]["peers"]["0"]["deposed"], 2);
    EXPECT_EQ(json["detector"]["peers"]["0"]["round_trip_ms"], 62.5);
    EXPECT_EQ(json["detector"]["peers"]["0"]["bytes_per_s"], 250'000);
    EXPECT_EQ(json["detector"]["peers"]["0"]["on_trial"], true);
    EXPECT_EQ(json["detector"]["peers"]["0"]["passed_over"], false);
    EXPECT_TRUE(json["detector"]["peers"]["1"]["order_latency_ms"].is_null());
    EXPECT_EQ(json["costs"], nlohmann::json({{"messages", 11},
                                             {"bytes", 12},
                                             {"signatures", 13},
                                             {"verifications", 14},
                                             {"syncs", 15},
                                             {"operations", 16}}));
    EXPECT_EQ(json["fault"], "byzantine silent");
}

TEST(ReplicaStatusAndMetricsTest, status_reports_a_null_clock_offset_if_no_majority_of_clocks_agrees) {
    for (const ClockVerdict verdict : {ClockVerdict::unknown, ClockVerdict::scattered}) {
        Report report = with_numbers();
        report.clock.verdict = verdict;
        const auto json = nlohmann::json::parse(status_json(report));
        EXPECT_TRUE(json["clock"]["offset_ms"].is_null());
        EXPECT_TRUE(json["clock"]["uncertainty_ms"].is_null());
        EXPECT_EQ(json["clock"]["verdict"], name_of(verdict));
    }
}

TEST(ReplicaStatusAndMetricsTest, metrics_report_clock_offsets_failure_detector_state_and_signature_counts) {
    const std::string text = metrics_text(with_numbers());
    for (const char* line : {"loyal_suspicion_phi{peer=\"0\"} 8.25",
                             "loyal_suspicion_phi{peer=\"1\"} +Inf",
                             "loyal_heartbeat_interval_seconds{peer=\"0\"} 0.0515",
                             "loyal_order_latency_seconds{peer=\"0\"} 0.0035",
                             "loyal_deposed_total{peer=\"0\"} 2",
                             "loyal_peer_smoothed_round_trip_seconds{peer=\"0\"} 0.0625",
                             "loyal_peer_bytes_per_second{peer=\"0\"} 250000",
                             "loyal_peer_on_trial{peer=\"0\"} 1",
                             "loyal_peer_passed_over{peer=\"0\"} 0",
                             "loyal_progress_timeout_seconds 0.8",
                             "loyal_fault{fault=\"byzantine silent\"} 1",
                             "loyal_clock_state{state=\"outside\"} 1",
                             "loyal_clock_offset_seconds -1.50025",
                             "loyal_clock_uncertainty_seconds 0.000125",
                             "loyal_clock_outside_seconds 1.5",
                             "loyal_peer_clock_offset_seconds{peer=\"0\"} 1.5003",
                             "loyal_peer_clock_uncertainty_seconds{peer=\"0\"} 9",
                             "loyal_peer_round_trip_seconds{peer=\"0\"} 0.00018",
                             "loyal_peer_clock_jumps_total{peer=\"0\"} 3",
                             "loyal_clock_jumps_total 1",
                             "loyal_clock_steps_total 6",
                             "loyal_clock_probes_total 30",
                             "loyal_clock_answers_total{result=\"impossible\"} 4",
                             "loyal_clock_answers_total{result=\"unasked\"} 2",
                             "loyal_clock_answers_total{result=\"used\"} 20",
                             "loyal_verifications_total 14",
                             "loyal_signatures_total 13"}) {
        EXPECT_NE(text.find(line), std::string::npos) << line << "\n" << text;
    }
    for (const char* line :
         {"peer=\"2\"", "loyal_order_latency_seconds{peer=\"1\"}", "loyal_peer_clock_offset_seconds{peer=\"1\"}"}) {
        EXPECT_EQ(text.find(line), std::string::npos) << line;
    }
}

TEST(ReplicaStatusAndMetricsTest, a_halted_or_recovering_primary_reports_its_role_as_halted_or_recovering) {
    Report report = healthy();
    report.core.is_primary = true;
    EXPECT_EQ(role_of(report), "primary");
    report.peers.committed = consensus::Height(1'000);
    EXPECT_EQ(role_of(report), "recovering");
    EXPECT_EQ(lag_of(report), 990U);
    report.core.halted = true;
    EXPECT_EQ(role_of(report), "halted");
}

TEST(ReplicaStatusAndMetricsTest, a_replica_whose_disk_is_full_is_not_healthy) {
    Report report = healthy();
    EXPECT_EQ(nlohmann::json::parse(status_json(report))["takes_writes"], true);
    report.refuses_writes = true;
    report.alarms["disk_full"] = "no room";
    EXPECT_FALSE(is_healthy(report));
    EXPECT_EQ(nlohmann::json::parse(status_json(report))["takes_writes"], false);
    EXPECT_EQ(nlohmann::json::parse(health_json(report))["status"], "unhealthy");
}

TEST(ReplicaStatusAndMetricsTest, a_recovering_replica_reports_its_role_and_progress_and_is_unhealthy) {
    Report report = healthy();
    report.core.stable_checkpoint = consensus::Height(640);
    report.core.state_lost = "a record does not match its seal";
    report.state.transferring = true;
    report.state.phase = TransferPhase::fetching;
    report.state.target = consensus::Height(640);
    report.state.progress.buckets_done = 32'768;
    EXPECT_EQ(role_of(report), "recovering");
    EXPECT_FALSE(is_healthy(report));
    EXPECT_EQ(progress_text(report.state), "fetching the state at height 640, 50 %");
    const auto json = nlohmann::json::parse(status_json(report));
    EXPECT_EQ(json["stable_checkpoint"], 640);
    EXPECT_EQ(json["transfer"]["buckets"], 32'768);
    report.core.state_loss = consensus::StateLoss::diverged;
    EXPECT_EQ(role_of(report), "diverged");
    EXPECT_FALSE(is_healthy(report));
    report.core.state_lost.clear();
    EXPECT_TRUE(is_healthy(report));
    report.core.amnesiac = true;
    EXPECT_EQ(role_of(report), "recovering");
    EXPECT_FALSE(is_healthy(report));
}

TEST(ReplicaStatusAndMetricsTest, a_replica_is_healthy_only_if_it_is_connected_to_a_quorum_and_executes_blocks) {
    EXPECT_TRUE(is_healthy(healthy()));
    Report report = healthy();
    report.peer_links = 2;
    EXPECT_TRUE(is_healthy(report)) << "itself and two others are a quorum of three";
    report.peer_links = 1;
    EXPECT_FALSE(is_healthy(report));
    EXPECT_EQ(nlohmann::json::parse(health_json(report))["status"], "unhealthy");
    EXPECT_EQ(nlohmann::json::parse(health_json(report))["alarms"].size(), 1U);
    report = healthy();
    report.executes = false;
    EXPECT_FALSE(is_healthy(report));
    report = healthy();
    report.core.halted = true;
    EXPECT_FALSE(is_healthy(report));
    EXPECT_EQ(nlohmann::json::parse(health_json(healthy()))["status"], "ok");
}

Report with_shares() {
    Report report = healthy();
    report.throttled = {{"replica", "3", consensus::Resource::cpu, 40},
                        {"organization", "org-b", consensus::Resource::queue, 40},
                        {"client", "org-c-admin", consensus::Resource::reads, 2},
                        {"unauthenticated", "", consensus::Resource::connections, 2}};
    report.quotas = {{"org-a", "", 500, 1'000},
                     {"org-a", "org-b", 100, 400},
                     {"org-a", "org-c", 100, 0},
                     {"org-b", "(none)", 0, 250},
                     {"org-b", "", 1'000, 1'000}};
    return report;
}

TEST(ReplicaStatusAndMetricsTest, metrics_report_quota_usage_and_which_replicas_and_organizations_are_throttled) {
    Report report = with_shares();
    report.throttled.push_back(report.throttled.front());
    report.throttle_counts.at(static_cast<std::size_t>(consensus::Resource::watches)) = 7;
    report.charged_ns = {1'500'000'000, 0, 250'000'000};
    report.queued_bytes = {0, 4'096, 0};
    const std::string text = metrics_text(report);
    for (const std::string line :
         {R"(loyal_throttled{kind="replica",name="3",resource="cpu"} 1)",
          R"(loyal_throttled{kind="organization",name="org-b",resource="queue"} 1)",
          R"(loyal_throttled_total{resource="watches"} 7)", R"(loyal_throttled_total{resource="connections"} 0)",
          R"(loyal_charged_cpu_seconds_total{kind="replica"} 1.5)",
          R"(loyal_charged_cpu_seconds_total{kind="unauthenticated"} 0.25)",
          R"(loyal_queued_input_bytes{kind="client"} 4096)",
          R"(loyal_quota_used_bytes{organization="org-a",guest=""} 500)",
          R"(loyal_quota_limit_bytes{organization="org-a",guest="org-b"} 400)", "loyal_healthy 1"}) {
        EXPECT_NE(text.find(line + "\n"), std::string::npos) << line;
        EXPECT_EQ(text.find(line + "\n"), text.rfind(line + "\n")) << line;
    }
    EXPECT_EQ(text.find(R"(loyal_quota_limit_bytes{organization="org-a",guest="org-c"})"), std::string::npos);
}

TEST(ReplicaStatusAndMetricsTest, status_and_metrics_list_only_the_128_fullest_storage_quotas) {
    Report report = healthy();
    for (std::uint64_t used = 0; used < 1'024; ++used) {
        report.quotas.push_back({std::string(64, 'o'), std::string(60, 'g') + std::to_string(used), used, 1'000});
    }
    const std::string text = status_json(report);
    EXPECT_LT(text.size(), 32'000U);
    const auto quotas = nlohmann::json::parse(text)["quotas"];
    ASSERT_EQ(quotas.size(), 128U);
    EXPECT_EQ(quotas.front()["used_bytes"], 1'023);
    EXPECT_EQ(quotas.back()["used_bytes"], 896);
    EXPECT_EQ(metrics_text(report).find("g895\""), std::string::npos);
}

TEST(ReplicaStatusAndMetricsTest,
     status_filters_quota_and_throttling_entries_by_the_permissions_of_the_requesting_client) {
    consensus::Policy policy;
    policy.organizations = {{"org-a", "org-a-admin", {"a/"}}, {"org-b", "org-b-admin", {"b/"}}};
    const auto seen_by = [&policy](const kvstore::ClientRecord* reader) {
        const auto status = nlohmann::json::parse(status_json(visible_to(with_shares(), reader, policy)));
        std::string seen;
        for (const auto& each : status["throttled"]) {
            seen += each["kind"].get<std::string>() + " ";
        }
        for (const auto& each : status["quotas"]) {
            seen += each["organization"].get<std::string>() +
                    (each["guest"].is_null() ? " " : "/" + each["guest"].get<std::string>() + " ");
        }
        for (const auto& each : status["reasons"]) {
            seen += each["name"] == "throttled" ? "" : each["name"].get<std::string>();
        }
        return seen;
    };
    const auto seen_with = [&](const char* prefix, std::uint8_t rights, std::optional<kvstore::Affiliation> place) {
        const kvstore::ClientRecord reader{"app", {}, {{bytes_of(prefix), rights}}, std::move(place)};
        return seen_by(&reader);
    };
    using kvstore::Affiliation;
    EXPECT_EQ(seen_by(nullptr), "replica unauthenticated ");
    EXPECT_EQ(seen_with("a/x", kvstore::right_read, Affiliation{"org-a"}),
              "replica unauthenticated org-a org-a/org-b org-a/org-c ");
    EXPECT_EQ(seen_with("b/", kvstore::right_read, Affiliation{"org-b"}),
              "replica organization unauthenticated org-b org-b/(none) quota_full");
    EXPECT_EQ(seen_with("a/x", kvstore::right_write, Affiliation{"org-c"}),
              "replica unauthenticated org-a org-a/org-c ")
        << "a guest";
    EXPECT_EQ(seen_with("c/", kvstore::rights_all, Affiliation{"org-c", true, true}),
              "replica organization client unauthenticated ")
        << "an approver";
    EXPECT_EQ(
        seen_with("", kvstore::right_auditor, Affiliation{}),
        "replica organization client unauthenticated org-b org-a org-a/org-b org-a/org-c org-b/(none) quota_full");
    EXPECT_EQ(seen_with("b/x", kvstore::right_write, Affiliation{}),
              "replica unauthenticated org-b org-b/(none) quota_full");
    EXPECT_EQ(seen_with("", kvstore::rights_all, std::nullopt), "replica unauthenticated ")
        << "permissions from before the cluster was governed";

    const kvstore::ClientRecord throttled = kvstore::client_with("org-c-admin", {}, kvstore::right_read);
    EXPECT_EQ(visible_to(with_shares(), &throttled, std::nullopt).throttled.at(1).name, "org-c-admin");
}

TEST(ReplicaStatusAndMetricsTest, metrics_are_prometheus_text) {
    Report report = healthy();
    report.core.entered = consensus::View(7);
    report.rejected["peer: not authentic"] = 3;
    report.node.rejected["stale vote"] = 2;
    Durations durations;
    durations.add(std::chrono::microseconds(60));
    durations.add(std::chrono::seconds(60));
    report.log_durations = &durations;
    const std::string text = metrics_text(report);
    for (const char* line :
         {"loyal_view 7", "loyal_committed_height 10", "loyal_executed_height 10", "loyal_is_primary 0",
          "loyal_links_up 3", "loyal_healthy 1", "loyal_rejected_total{reason=\"peer: not authentic\"} 3",
          "loyal_rejected_total{reason=\"stale vote\"} 2", "loyal_log_sync_seconds_count 2",
          "loyal_log_sync_seconds_bucket{le=\"+Inf\"} 2", "# TYPE loyal_commits_total counter"}) {
        EXPECT_NE(text.find(line), std::string::npos) << line << "\n" << text;
    }
}

TEST(EvidenceResponseTest, an_empty_list_is_marked_until_the_stored_evidence_has_been_read) {
    const consensus::Membership membership;
    EvidenceStore store(membership);
    store.mark_unreadable();
    EXPECT_EQ(nlohmann::json::parse(store.json(2_id))["unreadable"], true);
    store.replace({});
    EXPECT_EQ(nlohmann::json::parse(store.json(2_id))["unreadable"], false);
}

}  // namespace
}  // namespace loyal::replica
