#include "cli/console/alerts.h"

#include <algorithm>
#include <array>
#include <map>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "cli/cluster/status_report.h"
#include "cli/console/untrusted.h"
#include "health/verdict.h"

namespace loyal::cli {
namespace {

using health::ReportedStatus;

enum class Severity : std::uint8_t { critical, warning, notice };

struct Alert {
    Severity severity = Severity::warning;
    const char* basis = "agreed";  // The type Basis of lab/player/console/data.ts.
    std::string title;
    std::string text = {};
    std::string remedy;       // A page of the manual, relative to its directory "operate".
    std::string advice = {};  // The console's own text, in which backticks enclose code.
    std::string command = {};
    const char* command_label = "Restart";
    std::string tab = {};                             // The tab of the console that has the details.
    std::map<MemberNumber, std::string> quotes = {};  // By replica ID.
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
    {"quota_filling", "A storage quota will soon be full", "runbooks/quota-full.md"},
    {"state_filling", "State file will soon be full", "runbooks/quota-full.md"},
    {"throttled", "Sustained throttling", "runbooks/throttled.md"},
    {"slow_disk", "Disk is slow", "runbooks/slow-disk.md"},
    {"slow_peer", "A peer votes late", other_remedies},
    {"busy_processor", "Short of CPU time", other_remedies},
};

const ReasonKind& kind_of_reason(std::string_view name) {
    const auto* const found = std::ranges::find(reason_kinds, name, &ReasonKind::name);
    return found == std::end(reason_kinds) ? unknown_reason : *found;
}

std::size_t replicas_reporting(const ClusterStatus& status, const char* name) {
    return static_cast<std::size_t>(std::ranges::count_if(status.replicas, [name](const ReportedStatus& replica) {
        return replica.has_reason(&ReportedStatus::Reason::name, name);
    }));
}

Alert outage_alert(const ClusterStatus& status, const consensus::Quorum& quorum) {
    Alert alert{.severity = Severity::critical,
                .basis = "observed",
                .title = "Writes cannot commit",
                .text = fmt::format("Replicas that participate in consensus: {} of {}. A write needs {}.",
                                    status.health.taking_part.size(), quorum.n, quorum.q),
                .remedy = "runbooks/no-quorum.md"};
    if (status.health.writes == health::Writes::unknown) {
        alert.title = "Unknown whether writes commit";
        alert.text =
            "Too few replicas report a working quorum. If the unreachable ones are running, check this machine's "
            "connection to them.";
    } else if (status.health.writes == health::Writes::clocks_split) {
        alert.title = "Writes may not commit";
        alert.text = "Too few of the replicas' clocks agree.";
        alert.remedy = "runbooks/clock.md";
    } else if (status.health.writes == health::Writes::refused) {
        alert.text = "Too many replicas refuse writes because they are out of disk space.";
        alert.remedy = "runbooks/disk-full.md";
    } else if (replicas_reporting(status, "stalled") >= quorum.q &&
               replicas_reporting(status, "links") + replicas_reporting(status, "quorum") < quorum.w) {
        alert.text = "The replicas are connected, but no block commits.";
        alert.remedy = "runbooks/no-commit.md";
    }
    return alert;
}

void add_model_alerts(const ClusterStatus& status, std::vector<Alert>& alerts) {
    if (const auto& disagreement = status.health.disagreement) {
        const bool forked = status.health.condition == health::Condition::forked;
        const char* fork_basis = disagreement->proof == health::ForkProof::certificates ? "verified" : "agreed";
        alerts.push_back({.severity = forked ? Severity::critical : Severity::warning,
                          .basis = forked ? fork_basis : "claim",
                          .title = forked ? "The cluster has forked" : "Replicas report different states",
                          .text = health::disagreement_text(*disagreement) + ".",
                          .remedy = verdict_remedies});
    }
    // An outage has its own alert.
    if (status.health.exceeds_model() && status.health.condition != health::Condition::unavailable) {
        alerts.push_back({.severity = Severity::critical,
                          .basis = "observed",
                          .title = "More faults than the cluster tolerates",
                          .text = health::excess_text(status.health) + ".",
                          .remedy = verdict_remedies});
    }
}

void add_conviction_alerts(const ClusterStatus& status, const consensus::Quorum& quorum, std::vector<Alert>& alerts) {
    const health::ReplicaIds convicted = status.health.with(health::FaultKind::convicted);
    for (const MemberNumber id : convicted) {
        // If fewer than `quorum.w` replicas report a conviction, it rests on a proof that the console has verified.
        const auto accusers = std::ranges::count_if(
            status.replicas, [id](const ReportedStatus& replica) { return replica.convicted.contains(id); });
        alerts.push_back(
            {.severity = Severity::critical,
             .basis = static_cast<std::size_t>(accusers) >= quorum.w ? "agreed" : "verified",
             .title = fmt::format("Replica {} is convicted of misbehavior", id),
             .text =
                 "It signed messages that no correct replica would sign. It counts as a fault until you replace it.",
             .remedy = "runbooks/liar.md",
             .tab = "evidence"});
    }
    // The accused replica is not named, because the accuser may be the faulty one.
    for (const ReportedStatus& replica : status.replicas) {
        if (!std::ranges::includes(convicted, replica.convicted)) {
            alerts.push_back({.basis = "claim",
                              .title = fmt::format("Replica {} accuses a member without proof", replica.id),
                              .text = "Only evidence that the console has verified appears under Evidence.",
                              .remedy = "runbooks/liar.md",
                              .tab = "evidence"});
        }
    }
}

Alert down_alert(const ClusterStatus& status, const ReportedStatus& replica, bool is_local,
                 const CommandLines& commands) {
    Alert alert{.basis = "observed",
                .title = fmt::format("Replica {} is unreachable", replica.id),
                .text = display_text(replica.why),
                .remedy = "runbooks/replica-down.md",
                .advice = crash_stop_remedy(status, replica.id)};
    if (is_local && alert.advice.empty()) {
        alert.command = commands.without_key(fmt::format("cluster up --only {}", replica.id));
    } else if (is_local && status.health.writes == health::Writes::commit) {
        alert.command = commands.without_key(fmt::format("members replace {}", replica.id));
        alert.command_label = "Replace";
    }
    return alert;
}

void add_absence_alerts(const ClusterStatus& status, const AlertContext& context, const CommandLines& commands,
                        std::vector<Alert>& alerts) {
    for (const ReportedStatus& replica : status.replicas) {
        const MemberNumber id = replica.id;
        const bool takes_part = status.health.taking_part.contains(id);
        if (!replica.reachable && takes_part) {
            alerts.push_back(
                {.basis = "observed",
                 .title = fmt::format("The console cannot reach replica {}", id),
                 .text = "Its peers report that it takes part, so check this machine's connection to it: " +
                         display_text(replica.why),
                 .remedy = verdict_remedies});
        } else if (!replica.reachable) {
            alerts.push_back(down_alert(status, replica, context.local.contains(id), commands));
        } else if (status.health.writes == health::Writes::commit && !takes_part) {
            alerts.push_back({.basis = "observed",
                              .title = fmt::format("Replica {} does not participate in consensus", id),
                              .text = "It responds to the console, but is not part of the working quorum.",
                              .remedy = "runbooks/peer-missing.md"});
        }
    }
}

void add_quota_alerts(const ClusterStatus& status, std::vector<Alert>& alerts) {
    for (const QuotaWarning& warning : quota_warnings(status.quotas)) {
        alerts.push_back({.severity = warning.is_full ? Severity::critical : Severity::warning,
                          .title = "T" + warning.text.substr(1),
                          .text = warning.usage + (warning.is_full ? ". Writes that count toward it may fail."
                                                                   : ". Writes that count toward it still work."),
                          .remedy = "runbooks/quota-full.md",
                          .tab = "members"});
    }
}

// The title names a party only if `quorum.w` replicas report it, because one replica could accuse an innocent party.
void name_throttled_parties(const std::vector<ThrottledParty>& parties, Alert& alert) {
    alert.basis = parties.empty() ? "claim" : "agreed";
    if (!parties.empty()) {
        alert.title += " of " + parties.front().text() +
                       (parties.size() > 1 ? fmt::format(" and {} more", parties.size() - 1) : "");
    }
}

// Adds one alert for each kind of health reason, with at most one quotation per replica.
void add_reason_alerts(const ClusterStatus& status, const consensus::Quorum& quorum, std::vector<Alert>& alerts) {
    std::map<std::string_view, Alert> by_name;
    const auto quote = [&](const ReasonKind& kind, MemberNumber id, const std::string& text) {
        Alert& alert = by_name[kind.name];
        alert.title = kind.title;
        alert.remedy = kind.remedy;
        alert.quotes.try_emplace(id, display_text(text));
    };
    const bool has_quota_alerts = !quota_warnings(status.quotas).empty();
    for (const ReportedStatus& replica : status.replicas) {
        for (const ReportedStatus::Reason& reason : replica.reasons) {
            if (reason.name != "convicted" && !(has_quota_alerts && is_quota_reason(reason))) {
                quote(kind_of_reason(reason.name), replica.id, reason.text);
            }
        }
    }
    for (auto& [name, alert] : by_name) {
        alert.basis = !name.empty() && alert.quotes.size() >= quorum.w ? "agreed" : "claim";
        if (name == "throttled") {
            name_throttled_parties(status.throttled, alert);
        }
        alerts.push_back(std::move(alert));
    }
}

void add_notices(const ClusterStatus& status, std::vector<Alert>& alerts) {
    if (status.change() != nullptr) {
        alerts.push_back({.severity = Severity::notice,
                          .title = "A proposal is pending",
                          .text = "A change to the members, settings or policy has not taken effect yet.",
                          .remedy = "runbooks/change-waits.md",
                          .tab = "members"});
    }
    if (status.upgrade) {
        alerts.push_back(
            {.severity = Severity::notice,
             .basis = "claim",
             .title = status.upgrade->is_unsupported ? "A replica's release is too old" : "An upgrade is in progress",
             .text = display_text(status.upgrade->text),
             .remedy = status.upgrade->is_unsupported ? "upgrade.md" : "runbooks/upgrade-waits.md"});
    }
    for (const MemberNumber id : status.peers.passed_over) {
        alerts.push_back({.severity = Severity::notice,
                          .title = fmt::format("Replica {} is skipped as primary", id),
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
            {"advice", alert.advice},
            {"command", alert.command},
            {"command_label", alert.command_label},
            {"tab", alert.tab},
            {"quotes", std::move(quotes)}};
}

}  // namespace

Json alerts_of(const ClusterStatus& status, const AlertContext& context, const CommandLines& commands) {
    std::vector<Alert> alerts;
    if (context.key_unknown) {
        alerts.push_back({.severity = Severity::critical,
                          .basis = "observed",
                          .title = "The replicas reject the console's key",
                          .text = "The console cannot see the cluster. Restart it with another key.",
                          .remedy = "console.md#permissions"});
    } else {
        add_model_alerts(status, alerts);
        if (status.health.writes != health::Writes::commit) {
            alerts.push_back(outage_alert(status, context.quorum));
        }
        add_conviction_alerts(status, context.quorum, alerts);
        add_absence_alerts(status, context, commands, alerts);
        add_quota_alerts(status, alerts);
        add_reason_alerts(status, context.quorum, alerts);
        add_notices(status, alerts);
    }
    std::ranges::stable_sort(alerts, {}, &Alert::severity);
    Json list = Json::array();
    for (const Alert& alert : alerts) {
        list.push_back(alert_json(alert));
    }
    return list;
}

}  // namespace loyal::cli
