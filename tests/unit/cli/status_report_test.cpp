#include "cli/cluster/status_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>
#include <sstream>

namespace loyal::cli {
namespace {

using ::testing::HasSubstr;

config::Cluster cluster_of(std::uint16_t n) {
    config::Cluster cluster;
    for (std::uint16_t id = 0; id < n; ++id) {
        cluster.replicas.emplace_back().id = id;
    }
    return cluster;
}

client::ReplicaStatus answer(std::uint16_t id, const std::string& role) {
    client::ReplicaStatus status;
    status.replica = consensus::ReplicaId(id);
    status.reachable = true;
    status.json =
        R"({"id":)" + std::to_string(id) + R"(,"role":")" + role +
        R"(","view":3,"executed":9,"lag":0,"clock":{"offset_ms":0.5,"uncertainty_ms":2},"suspicion":{"0":1.25},"extra":1,)"
        R"("version":"0.7.0","execution_rules":10})";
    return status;
}

client::ReplicaStatus silence(std::uint16_t id) {
    client::ReplicaStatus status;
    status.replica = consensus::ReplicaId(id);
    status.why = "connection refused";
    return status;
}

// Both outputs of `loyal status`, for a cluster of four replicas.
struct StatusOutput {
    Json document;
    std::string table;
};

StatusOutput output_for(const std::vector<client::ReplicaStatus>& responses) {
    const ClusterStatus status = cluster_status(cluster_of(4), responses);
    return {status_document(status, responses), status_table(status)};
}

TEST(CliStatusReport, a_quorum_of_primary_and_backups_is_healthy) {
    const auto [document, table] =
        output_for({answer(0, "primary"), answer(1, "backup"), answer(2, "backup"), silence(3)});
    EXPECT_EQ(document["healthy"], true);
    EXPECT_EQ(document["quorum"], 3);
    EXPECT_EQ(document["n"], 4);
    EXPECT_EQ(document["f"], 1);
    EXPECT_EQ(document["fault_model"], "byzantine");
}

TEST(CliStatusReport, recovering_unreachable_or_halted_replicas_do_not_count_towards_a_healthy_quorum) {
    EXPECT_EQ(output_for({answer(0, "primary"), answer(1, "backup"), answer(2, "recovering"), silence(3)})
                  .document["healthy"],
              false);
    EXPECT_EQ(output_for({answer(0, "primary"), answer(1, "backup"), answer(2, "diverged"), answer(3, "halted")})
                  .document["healthy"],
              false);
}

client::ReplicaStatus answer_with(std::uint16_t id, const std::string& members) {
    client::ReplicaStatus status = answer(id, "backup");
    status.json.insert(1, members + ",");
    return status;
}

client::ReplicaStatus with_peers(std::uint16_t id, const std::string& peers) {
    return answer_with(id, R"("detector":{"peers":)" + peers + "}");
}

TEST(CliStatusReport, shows_round_trip_times_between_members_and_omits_implausible_values) {
    const auto [document, table] =
        output_for({with_peers(0, R"({"1":{"round_trip_ms":65.2},"2":{"round_trip_ms":0.31},"3":{}})"),
                    with_peers(1, R"({"0":{"round_trip_ms":1e300},"1":{"round_trip_ms":1},"2":{"round_trip_ms":-1},)"
                                  R"("3":{"round_trip_ms":"x"},"9":{"round_trip_ms":1}})"),
                    with_peers(2, "[7]"), answer(3, "backup")});
    EXPECT_EQ(document["round_trips_ms"].dump(), R"({"0":{"1":65.2,"2":0.31}})");
    EXPECT_THAT(table, HasSubstr("\nROUND TRIP (ms)    to 0    to 1    to 2    to 3\n"
                                 "from 0                -      65     0.3       -\n"));
}

TEST(CliStatusReport, a_member_is_shown_as_a_failed_or_skipped_primary_only_if_enough_replicas_report_it) {
    const auto [document, table] =
        output_for({with_peers(0, R"({"2":{"on_trial":true},"3":{"on_trial":true,"passed_over":true}})"),
                    with_peers(1, R"({"0":{"on_trial":true},"2":{"on_trial":true,"passed_over":true},)"
                                  R"("3":{"on_trial":true,"passed_over":true}})"),
                    with_peers(2, R"({"0":{"on_trial":1}})"), silence(3)});
    EXPECT_EQ(document["on_trial"].dump(), "[2,3]");
    EXPECT_EQ(document["passed_over"].dump(), "[3]");
    EXPECT_THAT(table, HasSubstr("\nreplica 2 is on trial"));
    EXPECT_THAT(table, HasSubstr("\nreplica 3 is passed over"));
}

std::string quota_entry(const std::string& organization, std::uint64_t used, std::uint64_t limit = 1'000) {
    return Json{{"organization", organization}, {"used_bytes", used}, {"limit_bytes", limit}}.dump();
}

client::ReplicaStatus with_quotas(std::uint16_t id, const std::string& entries) {
    return answer_with(id, R"("alarms":["own words"],"reasons":[{"name":"quota_full"}],"quotas":[)" + entries + "]");
}

TEST(CliStatusReport, a_full_storage_quota_reported_by_enough_replicas_is_shown_and_the_cluster_stays_healthy) {
    const std::string low = quota_entry("org-b", 800) + "," + quota_entry("org-c", 799) + ",";
    const auto [document, table] =
        output_for({with_quotas(0, low + quota_entry("org-a", 990)), with_quotas(1, low + quota_entry("org-a", 980)),
                    with_quotas(2, quota_entry("org-a", 0)), with_quotas(3, quota_entry("org-a", 0, 5))});
    EXPECT_EQ(document["healthy"], true);
    ASSERT_EQ(document["quotas"].size(), 3U);
    EXPECT_EQ(document["quotas"][0].dump(),
              R"({"organization":"org-a","guest":null,"used_bytes":980,"limit_bytes":1000,"level":"full"})");
    EXPECT_THAT(table,
                ::testing::EndsWith(
                    "\nthe storage quota of org-a is full (980 B of 1000 B used), so writes may fail; see `loyal usage`"
                    "\nthe storage quota of org-b is nearly full (800 B of 1000 B used); see `loyal usage`\n"));
    EXPECT_THAT(table, ::testing::Not(HasSubstr("own words")));
}

client::ReplicaStatus with_forecast(std::uint16_t id, std::uint64_t full_in_s, std::uint64_t bytes_per_hour) {
    Json entry = Json::parse(quota_entry("org-a", 100));
    entry.update(Json{{"full_in_s", full_in_s}, {"bytes_per_hour", bytes_per_hour}});
    return with_quotas(id, entry.dump());
}

TEST(CliStatusReport, a_quota_forecast_says_when_and_what_to_change_and_one_replica_cannot_exaggerate_it) {
    const auto [document, table] = output_for({with_forecast(0, 8'100, 400), with_forecast(1, 8'200, 395),
                                               with_quotas(2, quota_entry("org-a", 100)), with_forecast(3, 1, 999)});
    EXPECT_EQ(document["healthy"], true);
    EXPECT_EQ(document["quotas"][0]["full_in_s"], 8'100);
    EXPECT_THAT(table,
                HasSubstr("\nthe storage quota of org-a will be full in about 2 h 15 min at the rate observed in "
                          "the last 10 minutes (100 B of 1000 B used, 400 B more per hour); write less, run "
                          "`loyal members set quota.org-a=SIZE`"));
    const StatusOutput alone = output_for({with_quotas(0, quota_entry("org-a", 100)), with_forecast(3, 1, 999)});
    EXPECT_FALSE(alone.document["quotas"][0].contains("full_in_s"));
}

TEST(CliStatusReport, one_replica_cannot_inflate_quota_usage_or_invent_a_quota) {
    const std::string twice = quota_entry("org-a", 1'000) + "," + quota_entry("org-a", 1'000) + "," +
                              quota_entry("org-x", 1'000) + "," + quota_entry("org-x", 1'000);
    const auto [document, table] =
        output_for({answer_with(0, R"("quotas":[)" + quota_entry("org-a", 7) + "]"),
                    with_quotas(3, twice + R"(,7,[],{"organization":1},{"organization":"a","used_bytes":-1})")});
    ASSERT_EQ(document["quotas"].size(), 1U);
    EXPECT_EQ(document["quotas"][0]["used_bytes"], 7);
    EXPECT_THAT(table, ::testing::EndsWith("\nreplica 3: alarm: own words\n"));
}

std::string throttle_entry(const std::string& name, const std::string& resource, bool sustained) {
    return Json{{"kind", "client"}, {"name", name}, {"resource", resource}, {"sustained", sustained}}.dump();
}

TEST(CliStatusReport, throttling_is_shown_per_replica_and_cluster_wide_only_if_sustained_on_enough_replicas) {
    const std::string honest =
        R"("throttled":[)" + throttle_entry("flood", "queue", true) + "," + throttle_entry("busy", "cpu", false) + "]";
    std::string lies = throttle_entry("\x1b[2J", "queue", true) + "," + throttle_entry("x", "wipe", true) + ",7";
    for (int i = 0; i < 1'000; ++i) {
        lies += "," + throttle_entry("busy", "reads", true);
    }
    const auto [document, table] = output_for({answer_with(0, honest), answer_with(1, honest), answer(2, "primary"),
                                               answer_with(3, R"("throttled":[)" + lies + "]")});
    EXPECT_EQ(document["healthy"], true);
    EXPECT_EQ(document["throttled"].dump(), R"([{"kind":"client","name":"flood","replicas":[0,1]}])");
    EXPECT_THAT(table,
                ::testing::EndsWith(
                    "\nreplica 1: throttling client flood (queue), client busy (cpu)"
                    "\nreplica 3: throttling client busy (reads), client busy (reads), client busy (reads), and 10 more"
                    "\nsustained throttling of client flood, reported by replicas 0, 1\n"));
}

TEST(CliStatusReport, one_replica_cannot_accuse_another_without_proof) {
    const std::string claim = R"("epoch":0,"convicted":[1,1],"reasons":[{"name":"convicted"}],)"
                              R"("alarms":["replica 1 is convicted"],"conviction_proofs":)";
    for (const char* proofs : {"[]", R"(["", "0100", "zz", 1, null, {}])", "7"}) {
        const auto [document, table] = output_for(
            {answer(0, "primary"), answer(1, "backup"), answer(2, "backup"), answer_with(3, claim + proofs)});
        EXPECT_EQ(document["convicted"], Json::array());
        EXPECT_EQ(document["tolerates"], 1);
        EXPECT_THAT(table, HasSubstr("replica 3: claims to hold evidence"));
        EXPECT_THAT(table, ::testing::Not(HasSubstr("replica 1")));
    }
}

TEST(CliStatusReport, a_replica_is_shown_as_byzantine_if_f_plus_1_replicas_in_the_current_epoch_accuse_it) {
    const auto output_with = [](const std::string& epoch) {
        return output_for({answer(0, "primary"), answer(1, "backup"), answer_with(2, R"("epoch":0,"convicted":[1])"),
                           answer_with(3, R"("convicted":[1],"epoch":)" + epoch)});
    };
    EXPECT_EQ(output_with("1").document["convicted"], Json::array());
    const auto [document, table] = output_with("0");
    EXPECT_EQ(document["convicted"], Json::array({1}));
    EXPECT_EQ(document["healthy"], true);
    EXPECT_THAT(table, HasSubstr("`loyal members replace 1`"));
}

TEST(CliStatusReport, an_unreachable_replica_has_a_row_with_every_field) {
    const auto row = output_for({silence(2)}).document["replicas"][0];
    EXPECT_EQ(row["id"], 2);
    EXPECT_EQ(row["reachable"], false);
    for (const char* field : {"role", "view", "executed", "stable_checkpoint", "lag", "clock", "suspicion", "fault",
                              "uptime_s", "db_bytes", "state_digest"}) {
        ASSERT_TRUE(row.contains(field)) << field;
        EXPECT_TRUE(row[field].is_null()) << field;
    }
    EXPECT_TRUE(row["alarms"].is_array());
    EXPECT_EQ(row["why"], "connection refused");
}

TEST(CliStatusReport, a_replica_cannot_spoof_its_id_and_is_shown_as_unreachable_if_its_status_is_malformed) {
    client::ReplicaStatus liar = answer(0, "primary");
    liar.json = R"({"id":7,"reachable":false,"role":"backup"})";
    client::ReplicaStatus babbler = answer(1, "backup");
    babbler.json = "[[[";
    const auto [document, table] = output_for({liar, babbler});
    EXPECT_EQ(document["replicas"][0]["id"], 0);
    EXPECT_EQ(document["replicas"][0]["reachable"], true);
    EXPECT_EQ(document["replicas"][1]["reachable"], false);
}

TEST(CliStatusReport, the_table_has_one_row_per_replica_even_with_odd_values) {
    client::ReplicaStatus odd = answer(1, "backup");
    odd.json = R"({"execution_rules":10,"role":["x"],"view":"many","clock":7,)"
               R"("suspicion":[],"alarms":[{"a":1}],"db_bytes":"big"})";
    const std::string text = output_for({answer(0, "primary"), odd, silence(2)}).table;
    EXPECT_EQ(std::count(text.begin(), text.end(), '\n'), 6);
    EXPECT_THAT(text, HasSubstr("primary"));
    EXPECT_THAT(text, HasSubstr("+0.5±2.0 ms"));
    EXPECT_THAT(text, HasSubstr("0:1.2"));
    EXPECT_THAT(text, HasSubstr("unreachable"));
    EXPECT_THAT(text, HasSubstr("\nreplica 1: alarm: {\"a\":1}\n"));
    EXPECT_THAT(text, HasSubstr("\nreplica 2: connection refused\n"));
}

std::string row_with(const std::string& members) {
    client::ReplicaStatus one = answer(0, "backup");
    one.json = R"({"role":"backup","view":12,"executed":1234567,"lag":0,"fault":"none","uptime_s":86399,)"
               R"("db_bytes":123456789,"execution_rules":10,)" +
               members + "}";
    return output_for({one}).table;
}

TEST(CliStatusReport, the_table_shows_each_clock_offset_from_the_majority) {
    EXPECT_THAT(row_with(R"("clock":{"offset_ms":-0.04,"uncertainty_ms":0.26})"), HasSubstr(" +0.0±0.3 ms "));
    EXPECT_THAT(row_with(R"("clock":{"offset_ms":-9000.4,"uncertainty_ms":0.26})"), HasSubstr(" -9000±0.3 ms "));
    EXPECT_THAT(row_with(R"("clock":{"offset_ms":null,"uncertainty_ms":null,"verdict":"scattered"})"),
                HasSubstr(" scattered "));
    EXPECT_THAT(row_with(R"("clock":{"offset_ms":"x","uncertainty_ms":[],"verdict":{}})"), HasSubstr(" - "));
}

TEST(CliStatusReport, suggests_defragmenting_a_database_that_is_mostly_free_space) {
    EXPECT_THAT(row_with(R"("db_used_bytes":2097152)"),
                HasSubstr("\nreplica 0: the state uses 2.0 MiB of its 117.7 MiB"));
    EXPECT_EQ(row_with(R"("db_used_bytes":100000000)").find("defragment"), std::string::npos);
}

TEST(CliStatusReport, the_table_lists_peers_by_descending_failure_detector_suspicion) {
    EXPECT_THAT(row_with(R"("suspicion":{"0":0.04,"1":12.61,"3":0.2})"), HasSubstr(" 1:13 3:0.2 0:0.0 "));
    EXPECT_THAT(row_with(R"("suspicion":{"0":0,"1":1,"2":2,"3":3,"4":4})"), HasSubstr(" 4:4.0 3:3.0 2:2.0 … "));
    EXPECT_THAT(row_with(R"("suspicion":{"0":null,"1":0.5})"), HasSubstr(" 1:0.5 0:0.0 "));
}

TEST(CliStatusReport, the_table_shows_state_transfer_progress) {
    client::ReplicaStatus recovering = answer(1, "recovering");
    recovering.json.insert(
        1, R"("transfer":{"checkpoint":640,"buckets":20316,"of":65536,"records_fetched":12,"records_local":5},)");
    const std::string table = output_for({answer(0, "primary"), recovering}).table;
    EXPECT_THAT(table,
                HasSubstr("replica 1: fetching the state at height 640 from its peers: 31 %, 12 records fetched"));
    client::ReplicaStatus garbled = answer(1, "recovering");
    garbled.json.insert(1, R"("transfer":{"checkpoint":640,"of":"x","records_fetched":[]},)");
    EXPECT_THAT(output_for({garbled}).table, HasSubstr(" 0 %"));
}

TEST(CliStatusReport, a_long_description_of_an_injected_fault_is_printed_below_the_table_to_keep_rows_narrow) {
    const std::string fault = "byzantine lie-to-clients equivocate bad-view-change seed=17";
    const std::string text = row_with(
        R"("suspicion":{"0":10.2,"1":10.6,"3":11.2},"clock":{"offset_ms":-9000.4,"uncertainty_ms":0.26},"fault":")" +
        fault + R"(","alarms":["a","b"])");
    EXPECT_THAT(text, HasSubstr("\nreplica 0: fault " + fault + "\n"));
    EXPECT_THAT(text, HasSubstr("\nreplica 0: alarm: b\n"));
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
        EXPECT_LE(line.size(), 123U) << line << " (± and … are two and three bytes)";
    }
}

// `fields` replace the fields about versions.
client::ReplicaStatus with_versions(std::uint16_t id, const std::string& fields) {
    client::ReplicaStatus status = answer(id, "backup");
    Json json = Json::parse(status.json);
    json.erase("version");
    json.erase("execution_rules");
    json.update(Json::parse("{" + fields + "}"));
    status.json = json.dump();
    return status;
}

TEST(CliStatusReport, shows_versions_and_the_replicas_that_block_an_upgrade) {
    const auto upgraded = [](std::uint16_t id, const std::string& upgrade) {
        return with_versions(id, R"("version":"9.0.0","execution_rules":11,"upgrade":)" + upgrade);
    };
    const auto half = output_for({upgraded(0, "{}"), upgraded(1, R"({"held":true})"),
                                  with_versions(2, R"("version":"0.7.0","execution_rules":10)"), silence(3)});
    EXPECT_EQ(half.document["replicas"][2]["version"], "0.7.0");
    EXPECT_EQ(half.document["replicas"][2]["execution_rules"], 10);
    EXPECT_TRUE(half.document["replicas"][3]["version"].is_null());
    EXPECT_THAT(half.table, HasSubstr(" 9.0.0\n"));
    EXPECT_THAT(half.table, HasSubstr("upgrade incomplete: waiting for replica 1 (--hold-upgrade), 2 (older "
                                      "release), 3 (unreachable)\n"));
    EXPECT_TRUE(output_for({upgraded(0, "null"), silence(1)}).document["upgrade"].is_null());
}

TEST(CliStatusReport, names_the_replicas_whose_release_is_too_old_and_the_remedy) {
    const auto upgraded = [](std::uint16_t id, int in_force) {
        return with_versions(
            id, R"("execution_rules":10,"upgrade":{},"execution_rules_in_force":)" + std::to_string(in_force));
    };
    const auto old = [](std::uint16_t id) { return with_versions(id, R"("version":"0.6.0","execution_rules":9)"); };
    const auto text_for = [](const std::vector<client::ReplicaStatus>& responses) {
        return output_for(responses).document["upgrade"]["text"].get<std::string>();
    };
    const StatusOutput mixed = output_for({upgraded(0, 10), old(1), old(2), silence(3)});
    EXPECT_EQ(mixed.document["upgrade"]["waits_for"], Json::parse("[1, 2]"));
    EXPECT_EQ(
        mixed.document["upgrade"]["text"],
        "replicas 1, 2 report a release older than 0.7.0; this release cannot run beside releases before 0.7.0: "
        "stop all replicas and start them with this release, or start the old release again on the upgraded ones");
    EXPECT_THAT(mixed.table, HasSubstr("replicas 1, 2 report a release older than 0.7.0"));
    EXPECT_THAT(text_for({upgraded(0, 0), with_versions(1, "")}), testing::EndsWith("start them with this release"));
    EXPECT_THAT(text_for({upgraded(0, 10), upgraded(1, 10), upgraded(2, 10), old(3)}),
                testing::EndsWith(": restart that replica with this release"));

    const auto previous = [](std::uint16_t id) {
        return with_versions(id, R"("version":"0.7.0","execution_rules":10,"execution_rules_in_force":9)");
    };
    EXPECT_THAT(
        text_for({previous(0), previous(1), previous(2), old(3)}),
        testing::EndsWith(": install 0.7.0 on that replica, or finish the upgrade to 0.7.0 with --upgrade-without 3"));
    EXPECT_THAT(text_for({previous(0), previous(1), old(2), old(3)}),
                testing::EndsWith(": install 0.7.0 on those replicas"));
    EXPECT_THAT(text_for({previous(0), upgraded(1, 9), old(2), old(3)}), HasSubstr(": stop all replicas"));
}

TEST(CliStatusReport, one_replica_cannot_fill_the_terminal) {
    std::string alarms;
    for (int i = 0; i < 5'000; ++i) {
        alarms += (i == 0 ? "\"" : ",\"") + std::string(1'000, 'x') + "\"";
    }
    EXPECT_LT(row_with("\"alarms\":[" + alarms + "]").size(), 4'000U);
}

}  // namespace
}  // namespace loyal::cli
