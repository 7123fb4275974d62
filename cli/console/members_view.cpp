#include "cli/console/members_view.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "cli/console/untrusted.h"
#include "cli/members/change_progress.h"
#include "cli/members/change_text.h"
#include "cli/members/proposal_steps.h"

namespace loyal::cli {
namespace {

constexpr std::uint64_t usage_timeout_ms = 2'000;
constexpr std::size_t key_changes_max = 64, key_changes_bytes_max = 4U << 20U;

Json change_card(const ApproverClient& approver, const MembersSnapshot& snapshot, const consensus::Proposal& proposal,
                 const CommandLines& commands) {
    const ChangeProgress progress = progress_of(approver, snapshot, proposal);
    Json change = change_json(snapshot.cluster, snapshot.configuration, proposal.roster, progress);
    // Differences are never truncated, because an approver must see all of a change.
    change["differences"] = display_lines(
        differences(snapshot.cluster, snapshot.configuration, proposal.roster, progress.faulty), SIZE_MAX);
    change["proposer"] = approver_name(snapshot.configuration, proposal.author);
    change["warnings"] =
        warnings_of_change(snapshot.cluster.fault_model, snapshot.configuration, proposal.roster, snapshot.faulty);
    const bool is_approver = snapshot.configuration.approver(approver.key()) != nullptr;
    const bool has_approved = client::has_approved(proposal, approver.key());
    const auto line = [&](const std::string& verb, bool with_own_key) {
        return commands.as_approver("members " + verb + " " + proposal.roster.id().hex(), with_own_key);
    };
    change["commands"] = Json::array();
    if (!proposal.approved) {
        change["commands"].push_back({{"label", "Approve"}, {"line", line("approve", is_approver && !has_approved)}});
    }
    if (!snapshot.decided) {
        change["commands"].push_back(
            {{"label", "Withdraw"}, {"line", line("withdraw", is_approver && (has_approved || proposal.approved))}});
    }
    return change;
}

Json proposal_card(const ProposalFormatter& formatter, const ProposalRecord& record, const crypto::PublicKey& own_key,
                   const CommandLines& commands) {
    const std::vector<std::string> approved = record.parties();
    const bool changes_key = !record.rule_prefix().empty();
    const bool is_approver = !changes_key && formatter.configuration.approver(own_key) != nullptr;
    const bool has_approved =
        is_approver && std::ranges::contains(approved, approver_name(formatter.configuration, own_key));
    const auto command = [&](const char* label, const std::string& verb, bool with_own_key) {
        return Json{{"label", label},
                    {"line", commands.as_approver("proposals " + verb + " " + record.full_id(), with_own_key)}};
    };
    Json card = {{"id", record.id()},
                 {"state", state_name(record.state)},
                 {"proposer", display_text(record.proposer)},
                 {"organization", display_text(record.organization)},
                 {"expires_ms", record.content ? Json(record.content->expires_ms) : Json()},
                 {"actions", display_lines(formatter.differences(record), SIZE_MAX)},
                 {"approvals_needed", approvals_needed(record, formatter.configuration, formatter.rules)},
                 {"approved_by", display_lines(approved)},
                 {"progress", display_text(formatter.progress(record), SIZE_MAX)},
                 {"commands", Json::array()}};
    if (record.state == ProposalState::proposed && record.executed_before.value == 0) {
        card["commands"] = Json::array({command("Approve", "approve", is_approver && !has_approved),
                                        command("Withdraw", "withdraw", has_approved)});
    }
    return card;
}

// Adds the proposals that start no epoch to `document`.
Answer<void> add_proposals(const Globals& globals, ApproverClient& approver, const CommandLines& commands,
                           MembersDenials& denials, Json& document) {
    const client::ProposalFilter page{.count_max = key_changes_max, .bytes_max = key_changes_bytes_max};
    const ProposalList list =
        TRY(list_proposals(approver.client(), page, denials.proposals).transform_error(failure_of_read));
    if (denials.changes && !list.reads_changes) {
        return std::unexpected(*denials.changes);
    }
    ProposalFormatter formatter = formatter_for(globals, approver.client(), list.rules);
    formatter.abbreviates = true;
    for (const ProposalRecord& record : list.records) {
        if (is_outstanding(record)) {
            document["proposals"].push_back(proposal_card(formatter, record, approver.key(), commands));
        }
    }
    document["more_proposals"] = list.next_after.value != 0;
    const auto hides_keys = [](const auto& read) { return !read.second; };
    document["hidden_proposals"] = denials.changes || std::ranges::any_of(denials.proposals, hides_keys);
    return {};
}

// Returns the storage usage by organization. The replicas omit an organization if the client has no permission on its
// prefixes. Returns null if the read fails for another reason than a denial.
Json usage_json(client::Client& client) {
    Json usage = Json::array();
    const client::ReadResult read = client.read_sync(kvstore::UsageQuery{}, {.timeout_ms = usage_timeout_ms});
    if (const auto checked = check_result(read); !checked) {
        return checked.error().exit == Exit::not_allowed ? usage : Json();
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

Json members_view(const Globals& globals, ApproverClient& approver, const CommandLines& commands,
                  MembersDenials& denials) {
    MembersSnapshot snapshot = approver.query_members();
    Answer<void> queried =
        denials.changes ? Answer<void>()
                        : approver.query_proposals(snapshot, QueryTimeout::brief).transform_error(failure_of_read);
    if (!queried && queried.error().exit == Exit::not_allowed) {
        denials.changes = queried.error();
    }
    Json document = configuration_json(snapshot.cluster, snapshot.configuration);
    document["timers"] = consensus::timers_as<Json>(snapshot.timers);
    document["changes"] = Json::array();
    for (const consensus::Proposal& proposal : snapshot.proposals) {
        document["changes"].push_back(change_card(approver, snapshot, proposal, commands));
    }
    document.update(Json{{"proposals", Json::array()}, {"more_proposals", false}, {"hidden_proposals", false}});
    if (queried || denials.changes) {
        queried = add_proposals(globals, approver, commands, denials, document);
    }
    document["changes_failure"] = queried ? Json() : failure_json(queried.error());
    const bool has_quorum = queried || queried.error().exit == Exit::not_allowed;
    document["usage"] = snapshot.configuration.policy && has_quorum ? usage_json(approver.client()) : Json();
    return document;
}

}  // namespace loyal::cli
