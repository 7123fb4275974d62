#include "cli/console/proposals_view.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "cli/console/untrusted.h"
#include "cli/members/change_text.h"
#include "cli/members/proposal_text.h"

namespace loyal::cli {
namespace {

constexpr std::size_t listed_proposals_max = 64;

// The lines are never truncated, because an approver must see all of a proposal.
Json displayed_lines(const std::vector<std::string>& lines) {
    Json escaped = Json::array();
    for (const std::string& line : lines) {
        escaped.push_back(display_text(line, SIZE_MAX));
    }
    return escaped;
}

Json proposal_card(const ProposalFormatter& formatter, const ProposalRecord& record, const crypto::PublicKey& own_key,
                   const CommandLines& commands) {
    const std::vector<std::string> parties = record.parties();
    const bool is_approver = formatter.configuration.approver(own_key) != nullptr;
    const bool has_approved = std::ranges::count(parties, approver_name(formatter.configuration, own_key)) > 0;
    const auto command = [&](const char* label, const std::string& verb, bool with_own_key) {
        return Json{{"label", label},
                    {"line", commands.as_approver("members " + verb + " " + record.full_id(), with_own_key)}};
    };
    return Json{{"id", record.id()},
                {"proposer", display_text(record.proposer)},
                {"organization", display_text(record.organization)},
                {"expires_ms", record.content->expires_ms},
                {"actions", displayed_lines(formatter.differences(record))},
                {"approvals_needed", formatter.json(record).at("approvals_needed")},
                {"approved_by", displayed_lines(parties)},
                {"commands", Json::array({command("Approve", "approve", is_approver && !has_approved),
                                          command("Withdraw", "withdraw", has_approved)})}};
}

}  // namespace

Answer<Json> proposals_view(ApproverClient& approver, const CommandLines& commands) {
    const ProposalFormatter formatter{approver.client().cluster().membership().configuration(), kvstore::RuleBook()};
    std::vector<ProposalRecord> records =
        TRY(list_proposals_under(approver.client(), formatter.rules, nullptr).map_error(failure_of_read));
    std::erase_if(records, [](const ProposalRecord& each) { return each.state != ProposalState::proposed; });
    Json proposals = Json::array();
    for (std::size_t i = 0; i < std::min(records.size(), listed_proposals_max); ++i) {
        proposals.push_back(proposal_card(formatter, records[i], approver.key(), commands));
    }
    return Json{{"proposals", std::move(proposals)}, {"more_proposals", records.size() > listed_proposals_max}};
}

}  // namespace loyal::cli
