#include "cli/console/members_view.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "cli/console/untrusted.h"
#include "cli/members/change_progress.h"
#include "cli/members/change_text.h"

namespace loyal::cli {
namespace {

constexpr std::uint64_t usage_timeout_ms = 2'000;

// Differences are never truncated, because an approver must see all of a change.
Json escaped_lines(const Json& lines) {
    Json escaped = Json::array();
    for (const Json& line : lines) {
        escaped.push_back(display_text(line.get<std::string>(), SIZE_MAX));
    }
    return escaped;
}

Json proposal_json(const ApproverClient& approver, const Outlook& outlook, const consensus::Proposal& proposal,
                   const CommandLines& commands) {
    const ChangeProgress progress = progress_of(approver, outlook, proposal);
    Json change = change_json(outlook.cluster, outlook.configuration, proposal.roster, progress);
    change["differences"] =
        escaped_lines(differences(outlook.cluster, outlook.configuration, proposal.roster, progress.faulty));
    change["proposer"] = approver_name(outlook.configuration, proposal.author);
    change["warnings"] =
        warnings_of_change(outlook.cluster.fault_model, outlook.configuration, proposal.roster, outlook.faulty);
    const bool is_approver = outlook.configuration.approver(approver.key()) != nullptr;
    const bool has_approved = std::ranges::any_of(
        proposal.approvals, [&](const consensus::Approval& approval) { return approval.key == approver.key(); });
    const auto line = [&](const std::string& verb, bool with_own_key) {
        return commands.as_approver("members " + verb + " " + proposal.roster.id().hex(), with_own_key);
    };
    change["commands"] = Json::array();
    if (!proposal.approved) {
        change["commands"].push_back({{"label", "Approve"}, {"line", line("approve", is_approver && !has_approved)}});
    }
    if (!outlook.decided) {
        change["commands"].push_back(
            {{"label", "Withdraw"}, {"line", line("withdraw", is_approver && (has_approved || proposal.approved))}});
    }
    return change;
}

// Returns the storage usage by organization. The replicas omit an organization if the client has no permission on its
// prefixes.
Json usage_json(client::Client& client) {
    Json usage = Json::array();
    const client::ReadResult read = client.read_sync(kvstore::UsageQuery{}, {.timeout_ms = usage_timeout_ms});
    if (!check_result(read)) {
        return usage;
    }
    const kvstore::UsageReport report = kvstore::decode_usage_report(read.result).value_or(kvstore::UsageReport());
    for (const kvstore::StorageUsage& each : report.organizations) {
        usage.push_back({{"name", each.organization},
                         {"data_bytes", each.data_bytes},
                         {"history_bytes", each.history_bytes},
                         {"counting", each.is_counting}});
    }
    return usage;
}

}  // namespace

Json members_view(ApproverClient& approver, const CommandLines& commands) {
    Outlook outlook = approver.query_members();
    const Answer<void> queried = approver.query_proposals(outlook, Patience::brief);
    Json document = configuration_json(outlook.cluster, outlook.configuration);
    document["timers"] = consensus::timers_as<Json>(outlook.timers);
    document["changes"] = Json::array();
    for (const consensus::Proposal& proposal : outlook.proposals) {
        document["changes"].push_back(proposal_json(approver, outlook, proposal, commands));
    }
    document["changes_failure"] = queried ? Json() : failure_json(queried.error());
    const bool has_quorum = queried || queried.error().exit == Exit::not_allowed;
    document["usage"] = outlook.configuration.policy && has_quorum ? usage_json(approver.client()) : Json::array();
    return document;
}

}  // namespace loyal::cli
