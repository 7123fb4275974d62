#include "cli/members/departure_text.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/cluster/known_clients.h"
#include "cli/members/proposal_text.h"
#include "client/membership/change_request.h"
#include "kvstore/operation/former_approvers.h"
#include "kvstore/operation/governed_clients.h"

namespace loyal::cli {
namespace {

void add_departing_clients(std::vector<std::string>& lines, const consensus::Organization& leaving,
                           const kvstore::ClientDirectory& before, const kvstore::ClientDirectory& after) {
    std::set<std::string> own, sponsored;
    for (const auto& [id, client] : before.all()) {
        const std::string name = client.name + (after.find(id) != nullptr ? " (stays an approver)" : "");
        if (client.affiliation->organization == leaving.name) {
            own.insert(name);
        } else if (client.affiliation->sponsor == leaving.name) {
            sponsored.insert(name);
        }
    }
    if (!leaving.admin.empty()) {
        lines.push_back(
            fmt::format("the clients of {} lose all access{}; only its admin and auditors can list them all",
                        leaving.name, own.empty() ? "" : fmt::format(", including {}", fmt::join(own, ", "))));
    }
    if (!sponsored.empty()) {
        lines.push_back(
            fmt::format("the clients that {} sponsored are removed: {}", leaving.name, fmt::join(sponsored, ", ")));
    }
}

void add_affected_rules(std::vector<std::string>& lines, const std::string& leaving, const kvstore::RuleBook& book,
                        const consensus::Policy& next) {
    for (const kvstore::PrefixRule& rule : book.rules) {
        if (!rule.clients.empty() || !std::ranges::contains(rule.parties, leaving)) {
            continue;
        }
        const auto remaining =
            std::ranges::count_if(rule.parties, [&](const std::string& party) { return next.named(party) != nullptr; });
        lines.push_back(fmt::format(
            "the rule on {} ({}) still names {}; {}", listed_key(rule.prefix, TextForm::plain), rule_text(rule),
            leaving,
            remaining < rule.approvals ? "too few parties remain, so no key changes until `loyal rule set` names others"
                                       : "change its parties with `loyal rule set`"));
    }
}

Answer<void> add_departures(std::vector<std::string>& lines, client::Client& client,
                            const consensus::Configuration& now, const consensus::Configuration& next,
                            const std::string& sponsor) {
    const std::vector<kvstore::ClientRecord> clients = TRY(known_clients(client, true));
    const kvstore::RuleBook book = TRY(read_prefix_rules(client).transform_error(failure_of_read));
    kvstore::ClientDirectory before;
    for (const kvstore::ClientRecord& each : clients) {
        if (each.affiliation) {
            before.put(consensus::client_id_of(each.key), each);
        }
    }
    const kvstore::ClientDirectory after = kvstore::clients_after_change(before, now, next, sponsor);
    const char* fate_of_leases =
        client::state_format_under(client.cluster(), now) == consensus::StateFormat::tree
            ? "end at once and delete their keys, except those that a remaining organization wrote last"
            : "end at once and delete all their keys";
    for (const consensus::Organization& each : now.policy->organizations) {
        if (next.policy->named(each.name) == nullptr) {
            add_departing_clients(lines, each, before, after);
            lines.push_back(fmt::format("the leases of {} {}", each.name, fate_of_leases));
            add_affected_rules(lines, each.name, book, *next.policy);
        }
    }
    std::set<std::string> unsponsored;
    for (const auto& [id, each] : after.all()) {
        if (*each.affiliation == kvstore::Affiliation() && !each.grants.empty()) {
            unsponsored.insert(each.name);
        }
    }
    if (!unsponsored.empty()) {
        lines.push_back(fmt::format("these clients have no organization or sponsor, and keep their permissions: {}",
                                    fmt::join(unsponsored, ", ")));
    }
    return {};
}

}  // namespace

std::vector<std::string> departure_lines(client::Client& client, const MembersSnapshot& snapshot,
                                         const consensus::Configuration& next, const std::string& sponsor) {
    const consensus::Configuration& now = snapshot.configuration;
    std::vector<std::string> lines;
    if (!client::former_approvers(now.approvers, now, next).empty() && !kvstore::keeps_permissions(next)) {
        lines.emplace_back(
            removes_former_approvers(snapshot.cluster, snapshot.members)
                ? "a listed approver that can approve now, but not afterwards, is removed with all its permissions"
                : "before feature version 10, a former approver keeps its permissions");
    }
    const auto stays = [&](const consensus::Organization& each) { return next.policy->named(each.name) != nullptr; };
    if (!now.policy || !next.policy || std::ranges::all_of(now.policy->organizations, stays)) {
        return lines;
    }
    if (const Answer<void> added = add_departures(lines, client, now, next, sponsor); !added) {
        lines.push_back("cannot list what the removed organizations leave behind: " + added.error().message);
    }
    return lines;
}

}  // namespace loyal::cli
