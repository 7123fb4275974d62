#include "cli/console/alerts.h"

#include <algorithm>
#include <array>
#include <map>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"
#include "cli/cluster/share_status.h"
#include "cli/console/untrusted.h"
#include "health/reports.h"

namespace loyal::cli {
namespace {

using health::list_in;

enum class Severity : std::uint8_t { critical, warning, notice };

struct Alert {
    Severity severity = Severity::warning;
    const char* basis = "agreed";  // The type Basis of lab/player/console/data.ts.
    std::string title;
    std::string text = {};
    std::string remedy;  // A page of the manual, relative to its directory "operate".
    std::string command = {};
    std::string tab = {};                              // The tab of the console that has the details.
    std::map<std::uint16_t, std::string> quotes = {};  // By replica ID.
};

struct ReasonKind {
    std::string_view name;  // The name of a health reason (docs/reference/status.md).
    const char* title;
    const char* remedy;
};
constexpr const char* other_remedies = "console.md#alerts-without-a-runbook";
constexpr const char* verdict_remedies = "monitoring.md#check-the-clusters-health";
constexpr ReasonKind unknown_reason = {"", "Other problem", other_remedies};
constexpr ReasonKind reason_kinds[] = {
    {"links", "Not connected to a quorum", "runbooks/no-quorum.md"},
    {"quorum", "Not part of a working quorum", "runbooks/no-quorum.md"},
    {"stalled", "Requests are not committing", "runbooks/no-commit.md"},
    {"halted", "Halted after a conflicting block", "runbooks/takes-no-part.md"},
    {"state", "State is unreadable or being recovered", "runbooks/takes-no-part.md"},
    {"votes", "Recovering after lost votes", "runbooks/takes-no-part.md"},
    {"behind", "Far behind the other replicas", "runbooks/takes-no-part.md"},
    {"execution", "Committed blocks are not executing", "runbooks/takes-no-part.md"},
    {"disk_hangs", "Disk hangs", "runbooks/slow-disk.md"},
    {"newcomer", "Still joining the cluster", "runbooks/change-waits.md"},
    {"leaver", "Removed from the cluster", "membership.md"},
    {"epoch", "Could not follow a membership change", "membership.md"},
    {"change", "Membership change is overdue", "runbooks/change-waits.md"},
    {"disk_full", "Disk is full", "runbooks/disk-full.md"},
    {"log_quota", "Log quota is reached", "runbooks/disk-full.md"},
    {"state_quota", "State file is full", "runbooks/disk-full.md"},
    {"room", "Too many replicas are out of disk space", "runbooks/disk-full.md"},
    {"log_damage", "Log is corrupt", "runbooks/disk-damaged.md"},
    {"log", "Log cannot be read", "runbooks/disk-damaged.md"},
    {"evidence", "Stored evidence cannot be read", "runbooks/disk-damaged.md"},
    {"lmdb_hooks", "LMDB library is unsuitable", other_remedies},
    {"bans", "A peer is banned for invalid messages", other_remedies},
    {"clone", "Two processes use one replica's key", "runbooks/clone.md"},
    {"settings", "Settings differ between replicas", "runbooks/settings-differ.md"},
    {"timers", "Timers differ between replicas", "runbooks/settings-differ.md"},
    {"clock", "Clock is wrong", "runbooks/clock.md"},
    {"clocks", "Clocks disagree", "runbooks/clock.md"},
    {"clock_step", "Wall clock was changed", "runbooks/clock.md"},
    {"time_ahead", "Cluster time is ahead of the wall clock", "runbooks/clock.md"},
    {"quota_full", "A storage quota is full", "runbooks/quota-full.md"},
    {"quota_low", "A storage quota is nearly full", "runbooks/quota-full.md"},
    {"throttled", "Sustained throttling", "runbooks/throttled.md"},
    {"slow_disk", "Disk is slow", "runbooks/slow-disk.md"},
    {"slow_peer", "A peer votes late", other_remedies},
    {"busy_processor", "Short of CPU time", other_remedies},
};

const ReasonKind& kind_of_reason(const Json& name) {
    const auto* const found = std::find_if(std::begin(reason_kinds), std::end(reason_kinds), [&](const auto& kind) {
        return name.is_string() && name.get_ref<const std::string&>() == kind.name;
    });
    return found == std::end(reason_kinds) ? unknown_reason : *found;
}

std::size_t replicas_reporting(const Json& status, const char* name) {
    const auto has_name = [name](const Json& reason) { return json_field(reason, "name") == name; };
    const Json& rows = status["replicas"];
    return static_cast<std::size_t>(std::count_if(rows.begin(), rows.end(), [&](const Json& row) {
        const Json& reasons = list_in(row, "reasons");
        return std::any_of(reasons.begin(), reasons.end(), has_name);
    }));
}

Alert outage_alert(const Json& status, const consensus::Quorum& quorum) {
    Alert alert{.severity = Severity::critical,
                .basis = "observed",
                .title = "Writes cannot commit",
                .text = fmt::format("Replicas that participate in consensus: {} of {}. A write needs {}.",
                                    status["taking_part"].dump(), quorum.n, quorum.q),
                .remedy = "runbooks/no-quorum.md"};
    if (status["writes"] == "unknown") {
        alert.title = "Unknown whether writes commit";
        alert.text =
            "Too few replicas report a working quorum. If the unreachable ones are running, check this machine's "
            "connection to them.";
    } else if (status["writes"] == "clocks_split") {
        alert.title = "Writes may not commit";
        alert.text = "Too few of the replicas' clocks agree.";
        alert.remedy = "runbooks/clock.md";
    } else if (status["writes"] == "refused") {
        alert.text = "Too many replicas refuse writes because they are out of disk space.";
        alert.remedy = "runbooks/disk-full.md";
    } else if (replicas_reporting(status, "stalled") >= quorum.q &&
               replicas_reporting(status, "links") + replicas_reporting(status, "quorum") < quorum.w) {
        alert.text = "The replicas are connected, but no block commits.";
        alert.remedy = "runbooks/no-commit.md";
    }
    return alert;
}

void add_model_alerts(const Json& status, std::vector<Alert>& alerts) {
    if (const Json& disagreement = status["disagreement"]; disagreement.is_object()) {
        const bool forked = status["condition"] == "forked";
        const char* fork_basis = disagreement["fork_proof"] == "certificates" ? "verified" : "agreed";
        alerts.push_back({.severity = forked ? Severity::critical : Severity::warning,
                          .basis = forked ? fork_basis : "claim",
                          .title = forked ? "The cluster has forked" : "Replicas report different states",
                          .text = disagreement["text"].get<std::string>() + ".",
                          .remedy = verdict_remedies});
    }
    // An outage has its own alert.
    if (const Json& excess = status["too_many_faults"]; excess.is_string() && status["condition"] != "unavailable") {
        alerts.push_back({.severity = Severity::critical,
                          .basis = "observed",
                          .title = "More faults than the cluster tolerates",
                          .text = excess.get<std::string>() + ".",
                          .remedy = verdict_remedies});
    }
}

void add_conviction_alerts(const Json& status, const consensus::Quorum& quorum, std::vector<Alert>& alerts) {
    const Json& convicted = status["convicted"];
    const Json& rows = status["replicas"];
    for (const Json& id : convicted) {
        // A conviction that fewer than w replicas report rests on a proof that the console has verified.
        const auto accusers = std::count_if(rows.begin(), rows.end(), [&id](const Json& row) {
            const Json& accused = list_in(row, "convicted");
            return std::find(accused.begin(), accused.end(), id) != accused.end();
        });
        alerts.push_back(
            {.severity = Severity::critical,
             .basis = static_cast<std::size_t>(accusers) >= quorum.w ? "agreed" : "verified",
             .title = fmt::format("Replica {} is convicted of misbehavior", id.dump()),
             .text =
                 "It signed messages that no correct replica would sign. It counts as a fault until you replace it.",
             .remedy = "runbooks/liar.md",
             .tab = "evidence"});
    }
    // The accused replica is not named, because the accuser may be the faulty one.
    const auto is_proven = [&](const Json& id) {
        return std::find(convicted.begin(), convicted.end(), id) != convicted.end();
    };
    for (const Json& row : status["replicas"]) {
        const Json& accused = list_in(row, "convicted");
        if (!std::all_of(accused.begin(), accused.end(), is_proven)) {
            alerts.push_back({.basis = "claim",
                              .title = fmt::format("Replica {} accuses a member without proof", row["id"].dump()),
                              .text = "Only evidence that the console has verified appears under Evidence.",
                              .remedy = "runbooks/liar.md",
                              .tab = "evidence"});
        }
    }
}

void add_absence_alerts(const Json& status, const AlertContext& context, const CommandLines& commands,
                        std::vector<Alert>& alerts) {
    for (const Json& row : status["replicas"]) {
        const auto id = row["id"].get<std::uint16_t>();
        if (row["reachable"] != true && row["takes_part"] == true) {
            alerts.push_back(
                {.basis = "observed",
                 .title = fmt::format("The console cannot reach replica {}", id),
                 .text = "Its peers report that it takes part, so check this machine's connection to it: " +
                         display_text(row["why"].get<std::string>()),
                 .remedy = verdict_remedies});
        } else if (row["reachable"] != true) {
            alerts.push_back({.basis = "observed",
                              .title = fmt::format("Replica {} is unreachable", id),
                              .text = display_text(row["why"].get<std::string>()),
                              .remedy = "runbooks/replica-down.md",
                              .command = context.local.contains(id)
                                             ? commands.without_key(fmt::format("cluster up --only {}", id))
                                             : ""});
        } else if (status["writes"] == "commit" && row["takes_part"] != true) {
            alerts.push_back({.basis = "observed",
                              .title = fmt::format("Replica {} does not participate in consensus", id),
                              .text = "It responds to the console, but is not part of the working quorum.",
                              .remedy = "runbooks/peer-missing.md"});
        }
    }
}

void add_quota_alerts(const Json& status, std::vector<Alert>& alerts) {
    for (const QuotaWarning& warning : quota_warnings(status)) {
        alerts.push_back({.severity = warning.is_full ? Severity::critical : Severity::warning,
                          .title = "T" + warning.text.substr(1),
                          .text = warning.usage + (warning.is_full ? ". Writes that count toward it may fail."
                                                                   : ". Writes that count toward it still work."),
                          .remedy = "runbooks/quota-full.md",
                          .tab = "members"});
    }
}

// The title names a party only if w replicas report it, because one replica could accuse an innocent party.
void name_throttled_parties(const Json& parties, Alert& alert) {
    alert.basis = parties.empty() ? "claim" : "agreed";
    if (!parties.empty()) {
        alert.title += " of " + throttled_party_text(parties.front()) +
                       (parties.size() > 1 ? fmt::format(" and {} more", parties.size() - 1) : "");
    }
}

// Adds one alert for each kind of health reason, with at most one quotation per replica.
void add_reason_alerts(const Json& status, const consensus::Quorum& quorum, std::vector<Alert>& alerts) {
    std::map<std::string_view, Alert> by_name;
    const auto quote = [&](const ReasonKind& kind, const Json& row, const Json& text) {
        Alert& alert = by_name[kind.name];
        alert.title = kind.title;
        alert.remedy = kind.remedy;
        alert.quotes.try_emplace(row["id"].get<std::uint16_t>(),
                                 text.is_string() ? display_text(text.get_ref<const std::string&>()) : "");
    };
    const bool has_quota_alerts = !quota_warnings(status).empty();
    for (const Json& row : status["replicas"]) {
        for (const Json& reason : list_in(row, "reasons")) {
            const Json& name = json_field(reason, "name");
            if (name != "convicted" && !(has_quota_alerts && is_quota_reason(reason))) {
                quote(kind_of_reason(name), row, json_field(reason, "text"));
            }
        }
        if (const Json& alarms = list_in(row, "alarms"); !row.contains("reasons") && !alarms.empty()) {
            quote(unknown_reason, row, alarms.front());  // Release 0.1.0 does not name its reasons.
        }
    }
    for (auto& [name, alert] : by_name) {
        alert.basis = !name.empty() && alert.quotes.size() >= quorum.w ? "agreed" : "claim";
        if (name == "throttled") {
            name_throttled_parties(status["throttled"], alert);
        }
        alerts.push_back(std::move(alert));
    }
}

void add_notices(const Json& status, std::vector<Alert>& alerts) {
    if (status["change"].is_object()) {
        alerts.push_back({.severity = Severity::notice,
                          .title = "A proposal is pending",
                          .text = "A change to the members, settings or policy has not taken effect yet.",
                          .remedy = "runbooks/change-waits.md",
                          .tab = "members"});
    }
    if (const Json& text = json_field(status["upgrade"], "text"); text.is_string()) {
        alerts.push_back({.severity = Severity::notice,
                          .basis = "claim",
                          .title = "An upgrade is in progress",
                          .text = display_text(text.get<std::string>()),
                          .remedy = "runbooks/upgrade-waits.md"});
    }
    for (const Json& id : status["passed_over"]) {
        alerts.push_back({.severity = Severity::notice,
                          .title = fmt::format("Replica {} is skipped as primary", id.dump()),
                          .text = "Its last turns as primary failed or were too slow.",
                          .remedy = other_remedies});
    }
}

Json alert_json(const Alert& alert) {
    constexpr std::array<const char*, 3> severities = {"critical", "warning", "notice"};
    Json quotes = Json::array();
    for (const auto& [replica, text] : alert.quotes) {
        quotes.push_back({{"replica", replica}, {"text", text}});
    }
    return {{"severity", severities.at(static_cast<std::size_t>(alert.severity))},
            {"basis", alert.basis},
            {"title", alert.title},
            {"text", alert.text},
            {"remedy", "operate/" + alert.remedy},
            {"command", alert.command},
            {"tab", alert.tab},
            {"quotes", std::move(quotes)}};
}

}  // namespace

Json alerts_of(const Json& status, const AlertContext& context, const CommandLines& commands) {
    std::vector<Alert> alerts;
    if (context.key_unknown) {
        alerts.push_back({.severity = Severity::critical,
                          .basis = "observed",
                          .title = "The replicas reject the console's key",
                          .text = "The console cannot see the cluster. Restart it with another key.",
                          .remedy = "console.md#permissions"});
    } else {
        add_model_alerts(status, alerts);
        if (status["writes"] != "commit") {
            alerts.push_back(outage_alert(status, context.quorum));
        }
        add_conviction_alerts(status, context.quorum, alerts);
        add_absence_alerts(status, context, commands, alerts);
        add_quota_alerts(status, alerts);
        add_reason_alerts(status, context.quorum, alerts);
        add_notices(status, alerts);
    }
    std::stable_sort(alerts.begin(), alerts.end(),
                     [](const Alert& a, const Alert& b) { return a.severity < b.severity; });
    Json list = Json::array();
    for (const Alert& alert : alerts) {
        list.push_back(alert_json(alert));
    }
    return list;
}

}  // namespace loyal::cli
