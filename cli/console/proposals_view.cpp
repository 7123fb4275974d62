#include "cli/console/proposals_view.h"

#include <future>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "cli/console/untrusted.h"
#include "cli/members/change_text.h"
#include "client/recipes/page_read.h"
#include "kvstore/operation/proposal.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::cli {
namespace {

constexpr std::size_t listed_proposals_max = 64;

struct ListedProposal {
    std::string key;
    kvstore::Proposal proposal;
    std::vector<std::string> approved_by = {};
    std::future<client::ReadResult> seal = {};
};

std::string listed_rule_text(const kvstore::PrefixRule& rule) {
    if (rule.kinds == 0) {
        return fmt::format("the rule of keys that begin with {} is removed", text_of(rule.prefix));
    }
    const std::string parties =
        rule.parties.empty() ? "" : fmt::format(" (by {} of {})", rule.approvals, fmt::join(rule.parties, ", "));
    return fmt::format("keys that begin with {} get the rule {}{}", text_of(rule.prefix),
                       kvstore::rule_names(rule.kinds), parties);
}

// The lines are never truncated, because an approver must see all of a proposal.
Json listed_actions(const config::Cluster& cluster, const consensus::Roster& roster,
                    const kvstore::Proposal& proposal) {
    std::vector<std::string> lines;
    for (const kvstore::Action& action : proposal.actions) {
        consensus::Roster next = roster.successor();
        if (const auto* rule = std::get_if<kvstore::PrefixRule>(&action)) {
            lines.push_back(listed_rule_text(*rule));
        } else if (const auto* erasure = std::get_if<kvstore::RecordErasure>(&action)) {
            lines.push_back(fmt::format("the write-once record {} of revision {} is erased", text_of(erasure->key),
                                        erasure->revision.value));
        } else if (const auto* compact = std::get_if<kvstore::Compact>(&action)) {
            next.actions = {{}, compact->revision.value, compact->erase};
        } else if (const auto* on_client = std::get_if<consensus::ClientAction>(&action)) {
            next.actions.clients = {*on_client};
        }
        if (next.actions != consensus::Actions()) {
            std::ranges::move(differences(cluster, roster, next), std::back_inserter(lines));
        }
    }
    Json escaped = Json::array();
    for (const std::string& line : lines) {
        escaped.push_back(display_text(line, SIZE_MAX));
    }
    return escaped;
}

// Groups the keys into proposals. An approval is genuine if it has its proposal's lease, which no client can use.
std::vector<ListedProposal> listed_proposals(const std::vector<kvstore::Item>& items) {
    std::vector<ListedProposal> listed;
    kvstore::LeaseId lease;
    for (const kvstore::Item& item : items) {
        const std::string key = string_of(item.key);
        if (!listed.empty() && item.lease == lease && key.starts_with(listed.back().key + "/")) {
            if (text_of(item.value) == kvstore::approval_given) {
                listed.back().approved_by.push_back(display_text(key.substr(listed.back().key.size() + 1)));
            }
        } else if (auto proposal = kvstore::decode_proposal(item.value);
                   proposal && item.key == kvstore::proposal_key(kvstore::proposal_id(item.value), nullptr)) {
            listed.push_back({key, std::move(*proposal)});
            lease = item.lease;
        }
    }
    return listed;
}

}  // namespace

Answer<Json> proposals_view(client::Client& client) {
    const ByteView prefix = view_of(kvstore::proposals_prefix);
    const client::ReadResult page =
        client::read_page_sync(client, {Bytes(prefix.begin(), prefix.end()), kvstore::end_of_prefix(prefix)});
    TRY(judge(page));
    const config::Cluster cluster = client.cluster();
    const consensus::Roster roster = cluster.membership().roster();
    std::vector<ListedProposal> listed = listed_proposals(page.range.items);
    if (page.range.more && !listed.empty()) {
        listed.pop_back();  // Some of its approvals may be on the next page.
    }
    // Such proposals stay until they expire, but cannot be executed. A restore leaves those of the old cluster behind.
    std::erase_if(listed, [&](const ListedProposal& each) {
        return each.approved_by.empty() || each.proposal.cluster != cluster.cluster_id ||
               each.proposal.approvers != kvstore::approvers_digest(roster);
    });
    const bool more = page.range.more || listed.size() > listed_proposals_max;
    listed.resize(std::min(listed.size(), listed_proposals_max));
    for (ListedProposal& each : listed) {
        each.seal = client.read(kvstore::Range{.begin = bytes_of(each.key),
                                               .limit = 1,
                                               .keys_only = true,
                                               .history = true,
                                               .authors = true,
                                               .seals = true});
    }
    Json proposals = Json::array();
    for (ListedProposal& each : listed) {
        const client::ReadResult read = each.seal.get();
        TRY(judge(read));
        const kvstore::Item* made = read.range.items.empty() ? nullptr : &read.range.items.front();
        if (made != nullptr && made->version != 0 && made->seal.has(kvstore::seal_system)) {
            proposals.push_back({{"id", each.key.substr(prefix.size())},
                                 {"proposer", display_text(made->author)},
                                 {"organization", display_text(made->seal.organization)},
                                 {"expires_ms", each.proposal.expires_ms},
                                 {"actions", listed_actions(cluster, roster, each.proposal)},
                                 {"approvals_needed", roster.approvals_needed()},
                                 {"approved_by", each.approved_by}});
        }
    }
    return Json{{"proposals", std::move(proposals)}, {"more_proposals", more}};
}

}  // namespace loyal::cli
