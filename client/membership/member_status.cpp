#include "client/membership/member_status.h"

#include <algorithm>

#include "base/safe_text.h"
#include "base/text/numbers.h"
#include "client/membership/change_request.h"
#include "consensus/membership.h"
#include "health/reported_status.h"

namespace loyal::client {
namespace {

constexpr std::size_t problem_bytes_max = 300;

std::string reported_problem(const std::string& text) {
    return terminal_safe(text.substr(0, problem_bytes_max), Lines::escaped);
}

void read_learner_status(const health::ReportedStatus::Learner& learner, MemberStatus& status) {
    for (const config::LearnerReasonText& each : config::learner_reasons) {
        if (learner.reason == each.name) {
            status.learner = &each;
        }
    }
    status.learner_detail = reported_problem(learner.detail);
    status.bytes = learner.bytes;
    status.bytes_left = learner.bytes_left;
}

void read_reported_timers(const health::ReportedStatus& reported, MemberStatus& status) {
    for (const auto& [name, text] : reported.timers) {
        if (const consensus::TimerSetting* setting = consensus::timer_named(name)) {
            if (const auto value = timer_value_of(*setting, text)) {
                status.settings[name] = *value;
            }
        }
    }
}

// Returns the value of a setting that replicas report most often, or `local` if fewer than `enough` report that value.
std::uint64_t reported_setting(const std::vector<MemberStatus>& members, const char* name, std::uint64_t local,
                               std::size_t enough) {
    std::map<std::uint64_t, std::size_t> report_counts;
    for (const MemberStatus& member : members) {
        if (const auto value = member.settings.find(name); value != member.settings.end()) {
            ++report_counts[value->second];
        }
    }
    std::uint64_t chosen = local;
    std::size_t most = std::max(report_counts[local], enough - 1);
    for (const auto& [value, replicas] : report_counts) {
        if (replicas > most) {
            most = replicas;
            chosen = value;
        }
    }
    return chosen;
}

}  // namespace

std::optional<std::uint64_t> timer_value_of(const consensus::TimerSetting& setting, const std::string& text) {
    if (setting.kind == consensus::TimerSetting::Kind::integer) {
        return parse_number<std::uint64_t>(text);
    }
    consensus::Timers timers;
    timers.adaptive = text == "adaptive";
    const std::optional<double> threshold = parse_number<double>(text);
    timers.phi_threshold = threshold.value_or(0);
    const bool is_valid = setting.kind == consensus::TimerSetting::Kind::detector ? timers.adaptive || text == "fixed"
                                                                                  : threshold.has_value();
    return is_valid ? std::optional(setting.get(timers)) : std::nullopt;
}

MemberStatus member_status_of(const ReplicaStatus& answer) {
    const health::ReportedStatus reported = health::parse_status(answer);
    MemberStatus status;
    status.number = reported.id;
    status.reachable = reported.reachable;
    status.denied = answer.denied;
    const auto& in_force = reported.feature_version_in_force;
    status.removes_approvers = in_force && *in_force >= consensus::feature_version_replaced_approvers;
    status.epoch = reported.epoch.value_or(0);
    status.executed = reported.executed.value_or(0);
    status.state_bytes = reported.db_bytes.value_or(0);
    status.free_bytes = reported.disk_free_bytes;
    // A replica that waits for no member has not seen the last approval yet, and reports only the missing approvals.
    if (reported.change && !reported.change->waits_for.empty()) {
        status.problem = reported_problem(reported.change->problem);
    }
    read_learner_status(reported.learner, status);
    for (const AgreedSetting& setting : agreed_settings) {
        if (const auto value = reported.settings.find(setting.name); value != reported.settings.end()) {
            status.settings.insert(*value);
        }
    }
    read_reported_timers(reported, status);
    return status;
}

std::vector<consensus::MemberNumber> confirming(const config::Cluster& cluster,
                                                const std::vector<MemberStatus>& members) {
    const consensus::Membership membership = cluster.membership();
    std::vector<consensus::MemberNumber> numbers;
    for (const MemberStatus& member : members) {
        if (member.reachable && cluster.replica(member.number) != nullptr && member.epoch == membership.epoch().value &&
            member.executed >= membership.first_block().height.value) {
            numbers.push_back(member.number);
        }
    }
    return numbers;
}

bool removes_former_approvers(const config::Cluster& cluster, const std::vector<MemberStatus>& members) {
    const auto upgraded = std::ranges::count(members, true, &MemberStatus::removes_approvers);
    return static_cast<std::size_t>(upgraded) >= cluster.membership().quorum().w;
}

consensus::Configuration configuration_in_force(const config::Cluster& cluster,
                                                const std::vector<MemberStatus>& members) {
    const consensus::Membership membership = cluster.membership();
    consensus::Configuration configuration = membership.configuration();
    if (configuration.epoch.value > 0) {
        return configuration;
    }
    for (const AgreedSetting& setting : agreed_settings) {
        configuration.*setting.value =
            reported_setting(members, setting.name, configuration.*setting.value, membership.quorum().w);
    }
    return configuration;
}

consensus::Timers timers_in_force(const config::Cluster& cluster, const std::vector<MemberStatus>& members) {
    const consensus::Membership membership = cluster.membership();
    consensus::Timers timers = cluster.timers;
    if (membership.agreed_timers()) {
        return timers;
    }
    // A replica that is still in an earlier epoch may report timers that were agreed then.
    std::vector<MemberStatus> current = members;
    std::erase_if(current, [&](const MemberStatus& each) { return each.epoch != membership.epoch().value; });
    for (const consensus::TimerSetting& setting : consensus::timer_settings) {
        setting.set(timers, reported_setting(current, setting.name, setting.get(timers), membership.quorum().w));
    }
    return timers;
}

}  // namespace loyal::client
