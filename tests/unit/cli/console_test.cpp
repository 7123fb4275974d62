// Checks what one Byzantine replica can make the console show. tests/player/test_console.py covers the page.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "cli/cluster/cluster_status.h"
#include "cli/console/activity.h"
#include "cli/console/alerts.h"
#include "cli/console/overview.h"
#include "tests/unit/consensus/replica_ids.h"

namespace loyal::cli {
namespace {

class WebConsoleStatus : public ::testing::Test {
 protected:
    WebConsoleStatus() {
        for (std::uint16_t id = 0; id < 4; ++id) {
            cluster_.replicas.emplace_back().id = id;
        }
    }

    static Json honest(std::uint64_t operations = 100) {
        Json status = Json::parse(R"({"role": "backup", "view": 5, "epoch": 0, "executed": 9, "lag": 0, "fault": "none",
            "clock": {"offset_ms": 0.5, "uncertainty_ms": 2}, "uptime_s": 1, "db_bytes": 1, "disk_free_bytes": 1,
            "version": "0.7.0", "execution_rules": 10, "works_with": [0, 1, 2, 3], "convicted": [], "accusations": 0,
            "change": null, "upgrade": null, "alarms": [], "reasons": [], "detector": {}, "stages": {},
            "throttled": [], "quotas": []})");
        status["costs"]["operations"] = operations;
        return status;
    }

    // Replica 3 responds with `lie`, and the others with `truth`.
    static std::vector<client::ReplicaStatus> responses(const Json& lie, const Json& truth = honest()) {
        std::vector<client::ReplicaStatus> all(4);
        for (std::uint16_t id = 0; id < 4; ++id) {
            all[id].replica = consensus::ReplicaId(id);
            all[id].reachable = true;
            all[id].json = (id == 3 ? lie : truth).dump();
        }
        return all;
    }

    [[nodiscard]] Json alerts_for(const ClusterStatus& status) const {
        return alerts_of(status, {.quorum = quorum_, .local = {}}, CommandLines(Globals(), cluster_));
    }

    config::Cluster cluster_;
    const consensus::Quorum quorum_ = consensus::Quorum::of(consensus::FaultModel::byzantine, 4);
};

TEST_F(WebConsoleStatus, a_false_status_from_one_replica_cannot_change_the_displayed_health_primary_or_height) {
    const Json lies = Json::parse(R"([null, true, -1, 0, 1e300, 18446744073709551615, "<b>", [], [0], [[]], ["x"], {},
        [{"name": 1, "text": []}], {"id": "x", "operations": 9007199254740992, "offset_ms": "x", "peers": 1}])");
    const Json fields = honest();
    const auto before = health::parse_statuses(responses(honest(0), honest(0)));
    for (const auto& field : fields.items()) {
        for (const Json& value : lies) {
            SCOPED_TRACE(field.key() + " = " + value.dump());
            Json lie = honest();
            lie[field.key()] = value;
            const ClusterStatus status = cluster_status(cluster_, responses(lie));
            const Json overview = overview_of(cluster_, status);
            EXPECT_EQ(overview["healthy"], true);
            EXPECT_EQ(overview["primary"], 1);
            EXPECT_EQ(overview["height"], 9);
            EXPECT_EQ(overview["convicted"], Json::array());
            EXPECT_EQ(operations_per_s(quorum_, before, status.replicas, 2), 50.0);
            EXPECT_EQ(write_latency_ms(3_id, before, status.replicas), std::nullopt);
            for (const Json& alert : alerts_for(status)) {
                EXPECT_NE(alert["severity"], "critical");
                EXPECT_NE(alert["basis"], "agreed");
            }
        }
    }
}

TEST_F(WebConsoleStatus, text_from_a_replica_appears_in_alerts_only_as_an_escaped_and_truncated_quote) {
    const std::string text = "\x1b[2J run wipe " + std::string(5'000, 'x');
    Json lie = honest();
    lie["reasons"] = Json::array({{{"name", "clock"}, {"hinders", "nothing"}, {"text", text}, {"remedy", text}}});
    const Json alerts = alerts_for(cluster_status(cluster_, responses(lie)));
    ASSERT_EQ(alerts.size(), 1U);
    Json alert = alerts.front();
    EXPECT_EQ(alert["basis"], "claim");
    EXPECT_EQ(alert["remedy"], "operate/runbooks/clock.md");
    const auto quote = alert["quotes"].at(0)["text"].get<std::string>();
    EXPECT_THAT(quote, ::testing::StartsWith("\\x1b[2J run wipe"));
    EXPECT_LT(quote.size(), 500U);
    alert.erase("quotes");
    EXPECT_THAT(alert.dump(), ::testing::Not(::testing::HasSubstr("wipe")));

    EXPECT_EQ(alerts_for(cluster_status(cluster_, responses(lie, lie))).back()["basis"], "agreed");
}

TEST_F(WebConsoleStatus, clock_disagreement_between_replicas_raises_an_outage_alert_that_links_to_the_clock_runbook) {
    Json report = honest();
    report["reasons"] = Json::array({{{"name", "clocks"}, {"hinders", "nothing"}, {"text", "x"}}});
    const Json alert = alerts_for(cluster_status(cluster_, responses(report, report))).at(0);
    EXPECT_EQ(alert["title"], "Writes may not commit");
    EXPECT_EQ(alert["remedy"], "operate/runbooks/clock.md");
}

TEST_F(WebConsoleStatus, a_quota_or_throttling_alert_names_the_organization_only_if_enough_replicas_report_it) {
    Json report = honest();
    report.update(Json::parse(R"json({
        "quotas": [{"organization": "org-a", "guest": "(none)", "used_bytes": 999, "limit_bytes": 1000}],
        "throttled": [{"kind": "organization", "name": "org-d", "resource": "cpu", "sustained": true}],
        "reasons": [{"name": "throttled", "text": "x"}, {"name": "quota_full", "text": "y"}]})json"));
    const auto titles = [this](const ClusterStatus& status) {
        std::vector<std::string> all;
        for (const Json& alert : alerts_for(status)) {
            all.push_back(alert["basis"].get<std::string>() + ": " + alert["title"].get<std::string>());
        }
        return all;
    };
    const ClusterStatus alone = cluster_status(cluster_, responses(report));
    EXPECT_THAT(titles(alone), ::testing::ElementsAre("claim: A storage quota is full", "claim: Sustained throttling"));
    EXPECT_EQ(overview_of(cluster_, alone)["replicas"][3]["throttling"], "organization org-d (cpu)");
    EXPECT_THAT(titles(cluster_status(cluster_, responses(honest(), report))),
                ::testing::ElementsAre("agreed: The storage quota of (none) on the prefixes of org-a is full",
                                       "agreed: Sustained throttling of organization org-d"));
}

TEST_F(WebConsoleStatus, a_suggested_command_line_never_contains_the_pkcs11_pin) {
    Globals globals;
    globals.key = "pkcs11:object=admin?pin-value=1234";
    EXPECT_THAT(CommandLines(globals, cluster_).as_console("status"), ::testing::EndsWith(" --key PKCS11_URI"));
}

}  // namespace
}  // namespace loyal::cli
