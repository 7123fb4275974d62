#include "cli/members/change_steps.h"

#include <algorithm>
#include <cstdio>
#include <functional>
#include <iostream>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/duration.h"
#include "cli/cluster/known_clients.h"
#include "cli/members/change_progress.h"
#include "cli/members/change_text.h"
#include "cli/members/client_ports.h"
#include "cli/members/conversion_request.h"
#include "cli/members/departure_text.h"
#include "cli/members/proposal_steps.h"
#include "client/membership/change_risks.h"
#include "client/proposals/proposal_steps.h"
#include "config/assemble.h"
#include "kvstore/operation/former_approvers.h"
#include "kvstore/operation/governed_clients.h"

namespace loyal::cli {
namespace {

constexpr std::size_t change_id_digits_min = 4;

tl::unexpected<Failure> refuse_second_change(const std::string& which) {
    return refuse(Exit::negative, "another_change",
                  which +
                      " is already approved, and only one membership change can run at a time; wait for it (see `loyal "
                      "members`) or cancel it with `loyal members withdraw`");
}

// Returns the approvers that still have admin permission on all keys, and fails if `own` is not among them. If
// cluster.toml does not set `approvals`, approvers can lose that permission; once all have, any client with it may
// approve (G3).
Answer<std::vector<consensus::Approver>> check_active_approver(const consensus::Configuration& configuration,
                                                               const std::vector<kvstore::ClientRecord>& clients,
                                                               const crypto::PublicKey& own) {
    const auto operator_with = [&clients](const crypto::PublicKey& key) {
        return std::find_if(clients.begin(), clients.end(), [&](const auto& each) {
            return each.key == key && kvstore::is_operator_or_approver(each);
        });
    };
    std::vector<consensus::Approver> active = configuration.approvers;
    if (!configuration
             .policy) {  // In a governed cluster, only a change removes an approver, and `clients` is incomplete.
        std::erase_if(active, [&](const auto& each) { return operator_with(each.key) == clients.end(); });
    }
    if (active.empty() && configuration.approvals == 0 && operator_with(own) != clients.end()) {
        active.push_back({operator_with(own)->name, own});
    }
    if (std::none_of(active.begin(), active.end(), [&](const auto& each) { return each.key == own; })) {
        return refuse_no_approver(configuration);
    }
    return active;
}

Answer<void> check_permissions_end(const MembersSnapshot& snapshot, const std::vector<consensus::Approver>& active,
                                   const consensus::Configuration& next) {
    const std::vector<std::string> names = client::former_approvers(active, snapshot.configuration, next);
    if (names.empty() || kvstore::keeps_permissions(next)) {
        return {};
    }
    if (snapshot.configuration.approver(active.front().key) == nullptr) {
        return refuse_input(
            fmt::format("{0} approves in place of the approvers of cluster.toml, so this change cannot end its "
                        "permissions; propose it with --keep-permissions, and afterwards run `loyal auth "
                        "remove-client {0}`",
                        names.front()));
    }
    if (removes_former_approvers(snapshot.cluster, snapshot.members)) {
        return {};
    }
    return refuse(Exit::negative, "upgrade_first",
                  fmt::format("the permissions of {} can end with this change only from feature version 10 on, which "
                              "too few replicas report. Complete the upgrade to release 0.7.0 (see `loyal status`), or "
                              "propose the change with --keep-permissions and afterwards run `loyal {} remove-client`",
                              fmt::join(names, ", "), next.policy ? "propose" : "auth"));
}

// Fails if nothing shows that any future approver's key exists. A current approver may yet show it by approving.
Answer<void> check_an_approver_is_proven(const MembersSnapshot& snapshot, const consensus::Configuration& next,
                                         const crypto::PublicKey& own) {
    const auto is_known = [&](const consensus::Approver& each) {
        return each.key == own ||
               (snapshot.configuration.approvals_needed() > 1 && snapshot.configuration.approver(each.key) != nullptr);
    };
    if (std::ranges::any_of(next.approvers, is_known) || !client::approver_keys_here(snapshot.cluster, next).empty()) {
        return {};
    }
    return refuse(
        Exit::negative, "unproven_approvers",
        "none of the future approvers has shown that it holds its key, and without one the membership could never "
        "be changed again. Let one of them propose this change, after adding it if it is not an approver yet, or use "
        "--unproven-approvers");
}

void note_competing_changes(const MembersSnapshot& snapshot, const consensus::Configuration& next,
                            const crypto::PublicKey& own) {
    std::vector<std::string> ids;
    for (const consensus::Proposal& each : snapshot.proposals) {
        const bool is_replaced =
            each.author == own && client::has_approved(each, own) && snapshot.proposal(next) == nullptr;
        if (is_replaced) {
            print_error(fmt::format("note: this proposal replaces your earlier change {}, which loses your approval\n",
                                    change_id(each.roster)));
        } else if (each.roster != next) {
            ids.push_back(change_id(each.roster));
        }
    }
    if (!ids.empty()) {
        print_error(fmt::format("note: once this change is approved, it discards the competing configurations: {}\n",
                                fmt::join(ids, ", ")));
    }
}

void warn_of_risks(const MembersSnapshot& snapshot, const consensus::Configuration& next,
                   const crypto::PublicKey& own) {
    std::vector<std::string> warnings =
        warnings_of_change(snapshot.cluster.fault_model, snapshot.configuration, next, snapshot.faulty);
    if (next.starts_tree) {
        std::ranges::move(conversion_warnings(snapshot.cluster, snapshot.members), std::back_inserter(warnings));
    }
    std::set<crypto::PublicKey> signers{own};
    if (const consensus::Proposal* pending = snapshot.proposal(next)) {
        for (const consensus::Approval& approval : pending->approvals) {
            signers.insert(approval.key);
        }
    }
    if (next.approvers != snapshot.configuration.approvers ||
        next.approvals_needed() != snapshot.configuration.approvals_needed()) {
        warnings.push_back(client::unproven_approvers_warning(snapshot.configuration, next, signers,
                                                              client::approver_keys_here(snapshot.cluster, next)));
    }
    for (const std::string& warning : warnings) {
        print_error(warning.empty() ? "" : "warning: " + warning + "\n");
    }
}

// Prints the description of the change, unless the output is JSON, and returns that description.
std::string show_change(const Globals& globals, ApproverClient& approver, const MembersSnapshot& snapshot,
                        const consensus::Configuration& next, const Proposer& proposer) {
    note_competing_changes(snapshot, next, approver.key());
    const consensus::Configuration in_file = snapshot.cluster.membership().configuration();
    if (in_file != snapshot.configuration) {
        print_error(fmt::format(
            "warning: the local cluster file has {}, but the replicas run with {}; the replicas' values apply\n",
            settings_text(in_file), settings_text(snapshot.configuration)));
    }
    if (const std::string local = consensus::timers_unlike(snapshot.cluster.timers, snapshot.timers);
        next.timers && !local.empty()) {
        print_error(fmt::format("warning: the local cluster file has {}, but the replicas run with {}\n", local,
                                consensus::timers_unlike(snapshot.timers, snapshot.cluster.timers)));
    }
    std::string text = change_text(snapshot, next);
    for (const std::string& line : departure_lines(approver.client(), snapshot, next, proposer.organization)) {
        text += "  " + line + "\n";
    }
    text += proposer_line(snapshot.configuration, proposer);
    if (globals.format != OutputFormat::json) {
        print(text);
        (void)std::fflush(stdout);
    }
    return text;
}

// Warns of the clients that would lose access if the cluster became governed with its current clients.
void warn_of_lost_permissions(const std::vector<kvstore::ClientRecord>& clients, const consensus::Configuration& now,
                              const consensus::Configuration& next) {
    if (!next.policy) {
        return;
    }
    kvstore::ClientDirectory before;
    for (const kvstore::ClientRecord& client : clients) {
        before.put(consensus::client_id_of(client.key), client);
    }
    std::set<std::string> names;
    if (now.policy) {
        const auto owner = [](const consensus::Configuration& configuration, const kvstore::Grant& grant) {
            const consensus::Organization* found = configuration.policy->owner_of(grant.prefix);
            return found != nullptr ? found->name : std::string();
        };
        for (const kvstore::ClientRecord& client : clients) {
            for (const kvstore::Grant& grant : client.grants) {
                if (owner(now, grant) != owner(next, grant) && !owner(next, grant).empty()) {
                    names.insert(client.name);
                }
            }
        }
        print_error(names.empty() ? ""
                                  : fmt::format("warning: a prefix gets a new owner, which revokes the permissions on "
                                                "it, including those of: {}\n",
                                                fmt::join(names, ", ")));
        return;
    }
    const kvstore::ClientDirectory after = kvstore::clients_after_change(before, now, next);
    for (const auto& [id, client] : before.all()) {
        if (!client.grants.empty() && after.find(id)->grants.empty()) {
            names.insert(client.name);
        }
    }
    if (!names.empty()) {
        print_error(
            fmt::format("warning: these clients lose all permissions, unless you first limit each to the "
                        "prefixes of one organization: {}\n",
                        fmt::join(names, ", ")));
    }
}

void note_unused_admin_keys(const ChangeRequest& request, const consensus::Configuration& next) {
    std::vector<config::Description> learners = request.add;
    for (const auto& replacement : request.replace) {
        learners.push_back(replacement.second);
    }
    for (const config::Description& each : learners) {
        if (each.admin_key && next.approver(*each.admin_key) == nullptr) {
            print_error(fmt::format(
                "note: {} gets no permissions; use `loyal members set approvers=...` to make it an approver\n",
                config::admin_name_of(each.name)));
        }
    }
}

// Proposes `next` and returns the configuration to wait for: `next`, or an equivalent one that another approver
// proposed just before, which then becomes the `author`.
Answer<consensus::Configuration> submit_change(ApproverClient& approver, const consensus::Configuration& next,
                                               crypto::PublicKey& author) {
    const kvstore::Status status = TRY(take_step(approver, ChangeStep::propose, next));
    if (status == kvstore::Status::mismatch) {
        return refuse(Exit::negative, "another_change",
                      "the membership has just changed; check `loyal members` and try again");
    }
    const auto snapshot = approver.query(QueryTimeout::brief);
    const consensus::Proposal* first = snapshot ? snapshot->same_change(next) : nullptr;
    if (first != nullptr && first->roster != next) {
        TRY(take_step(approver, ChangeStep::withdraw, next));
        TRY(take_step(approver, ChangeStep::approve, first->roster));
        author = first->author;
        return first->roster;
    }
    return status == kvstore::Status::ok ? Answer<consensus::Configuration>(next)
                                         : refuse_second_change("another change");
}

struct ChosenChange {
    MembersSnapshot snapshot;
    ProposalList list = {};
    // At most one of these is set: a pending membership change, or a listed proposal that starts no epoch.
    std::optional<consensus::Proposal> change = {};
    std::optional<ProposalRecord> record = {};
};

// Finds the change whose ID starts with `id`. Fails if several match.
Answer<ChosenChange> choose_change(ApproverClient& approver, const std::string& id) {
    ChosenChange chosen{approver.query_members()};
    // A party to a rule need not be allowed to read the membership changes.
    const Answer<void> queried = approver.query_proposals(chosen.snapshot).map_error(failure_of_read);
    TRY(!queried && queried.error().exit == Exit::not_allowed ? Answer<void>() : queried);
    chosen.list = TRY(list_proposals(approver.client(), {.id = id}).map_error(failure_of_read));
    TRY(chosen.list.reads_changes ? Answer<void>() : queried);
    std::vector<std::string> ids;
    for (const consensus::Proposal& proposal : chosen.snapshot.proposals) {
        if (proposal.roster.id().hex().starts_with(id)) {
            ids.push_back(proposal.roster.id().hex());
            chosen.change = proposal;
        }
    }
    for (const ProposalRecord& record : chosen.list.records) {
        if (id.empty() ? record.state == ProposalState::proposed : record.full_id().starts_with(id)) {
            ids.push_back(record.full_id());
            chosen.record = record;
        }
    }
    if (ids.size() > 1) {
        return refuse_input(fmt::format("more than one pending change matches; specify one of {} (see `loyal members`)",
                                        fmt::join(ids, ", ")));
    }
    return chosen;
}

Answer<void> check_change_id(const std::string& id) {
    if (!id.empty() &&
        (id.size() < change_id_digits_min || id.find_first_not_of("0123456789abcdef") != std::string::npos)) {
        return refuse_input(
            fmt::format("\"{}\" is not a valid change ID; use at least the first {} lowercase hexadecimal digits of "
                        "the ID that `loyal members` shows",
                        id, change_id_digits_min));
    }
    return {};
}

tl::unexpected<Failure> refuse_unknown_change(const std::string& id) {
    return refuse(
        Exit::negative, "not_found",
        id.empty()
            ? "no membership change or other proposal is pending"
            : fmt::format("change {} is not pending: it was withdrawn, has expired, or never existed, or it ended "
                          "before the retained history. Check whether it took effect before you propose it again",
                          id));
}

// Explains why no pending change has this ID.
Answer<Exit> refuse_ended_change(const Globals& globals, ApproverClient& approver, const ChosenChange& chosen,
                                 const std::string& id) {
    if (chosen.snapshot.epoch_made_by(id)) {
        return refuse_decided_change();
    }
    const std::optional<ProposalRecord> past = TRY(find_past_proposal(globals, approver.client(), id));
    return past && past->state == ProposalState::done ? refuse_decided_change() : refuse_unknown_change(id);
}

}  // namespace

Answer<void> confirm_approval(const Globals& globals, const ChangeChoice& choice, const std::string& id,
                              const std::string& text) {
    if (choice.yes) {
        return {};
    }
    if (!input_is_terminal()) {
        return refuse_input(fmt::format(
            "nothing was approved: standard input is not a terminal, so confirm with `loyal members approve {} --yes`",
            id));
    }
    print_error(globals.format == OutputFormat::json ? text : "");
    print_error("Approve this change? Type \"yes\": ");
    std::string typed;
    if (!std::getline(std::cin, typed) || typed != "yes") {
        return refuse(Exit::negative, "declined", "nothing was approved");
    }
    return {};
}

Exit report_withdrawal(const Globals& globals, const std::string& id, ProposalState state,
                       const std::vector<std::string>& approvers) {
    if (globals.format == OutputFormat::json) {
        print_json({{"change", id}, {"state", state_name(state)}});
    } else if (state == ProposalState::withdrawn) {
        print(fmt::format("change {} is withdrawn\n", id));
    } else if (state != ProposalState::proposed) {
        print(fmt::format("change {} no longer has your approval, and is {}\n", id, state_name(state)));
    } else {
        print(fmt::format("change {} no longer has your approval, and stays pending with the approval of {}\n", id,
                          fmt::join(approvers, ", ")));
    }
    return Exit::done;
}

tl::unexpected<Failure> refuse_decided_change() {
    return refuse(
        Exit::negative, "too_late",
        "that change is already decided and cannot be withdrawn or rejected; propose another change to undo it");
}

Answer<std::uint64_t> lifetime_ms_of(const ProposeArguments& arguments) {
    const auto within_ms = parse_duration_ms(arguments.within, limits::proposal_ms_max);
    if (!within_ms || *within_ms < 1'000) {
        return refuse_input(
            fmt::format("--within {}: expected a duration from 1s to 30d, such as 24h", arguments.within));
    }
    return std::min(*within_ms, client::proposal_lifetime_ms_max);
}

Answer<Exit> propose_change(const Globals& globals, const ProposeArguments& arguments) {
    // Mistakes in the arguments are reported before a key is unlocked.
    TRY(lifetime_ms_of(arguments));
    TRY(read_change_request(arguments.words));
    ApproverClient approver = TRY(open_approver(globals));
    return propose_change(globals, arguments, approver);
}

Answer<Exit> propose_change(const Globals& globals, const ProposeArguments& arguments, ApproverClient& approver) {
    Waiting waiting = waiting_of(globals, arguments);
    const std::uint64_t lifetime_ms = TRY(lifetime_ms_of(arguments));
    ChangeRequest request = TRY(read_change_request(arguments.words));
    const MembersSnapshot snapshot = TRY(approver.query().map_error(failure_of_read));
    const std::vector<kvstore::ClientRecord> clients = TRY(known_clients(approver.client()));
    const auto active = TRY(check_active_approver(snapshot.configuration, clients, approver.key()));
    LocalLearners learners(snapshot.cluster);
    TRY(complete_change_request(request, arguments.words, snapshot.cluster, clients, learners));

    const consensus::Proposal* approved =
        !snapshot.proposals.empty() && snapshot.proposals.front().approved ? &snapshot.proposals.front() : nullptr;
    std::optional<consensus::Configuration> next =
        TRY(next_configuration(snapshot.cluster, snapshot.configuration, active, snapshot.timers, request)
                .map_error(std::bind_front(failure_of_change, snapshot.cluster)));
    if (!next) {
        print(globals.format == OutputFormat::json
                  ? ""
                  : fmt::format("nothing to change: epoch {} already has the requested configuration\n",
                                snapshot.configuration.epoch.value));
        waiting.skips_client_ports |= request.replace.empty() && request.add.empty() && request.move.empty();
        return follow_change(approver, snapshot.configuration, snapshot.configuration, waiting, {}, snapshot.faulty);
    }
    crypto::PublicKey author = approver.key();
    if (const consensus::Proposal* same = snapshot.same_change(*next)) {
        author = same->author;
        next = same->roster;
        warn_of_risks(snapshot, *next, approver.key());
        if (!same->approved && !client::has_approved(*same, approver.key())) {
            TRY(check_permissions_end(snapshot, active, *next));
            TRY(await_client_ports(approver, snapshot, *next, waiting));
            TRY(take_step(approver, ChangeStep::approve, *next));
        }
    } else if (approved != nullptr) {
        return refuse_second_change("change " + change_id(approved->roster));
    } else {
        TRY(check_permissions_end(snapshot, active, *next));
        TRY(arguments.unproven_approvers ? Answer<void>()
                                         : check_an_approver_is_proven(snapshot, *next, approver.key()));
        if (next->starts_tree) {
            TRY(check_conversion_space(snapshot.members, *next));
        }
        warn_of_risks(snapshot, *next, approver.key());
        TRY(await_client_ports(approver, snapshot, *next, waiting));
        next->expires = consensus::Hlc(client::hlc_in(lifetime_ms).wall_ms(), next->expires.counter());
        Answer<consensus::Configuration> proposed = submit_change(approver, *next, author);
        if (proposed || proposed.error().exit == Exit::maybe_applied) {
            learners.keep();
        }
        next = TRY(std::move(proposed));
    }
    note_unused_admin_keys(request, *next);
    warn_of_lost_permissions(clients, snapshot.configuration, *next);
    const Proposer proposer = proposer_with(snapshot.configuration, author);
    show_change(globals, approver, snapshot, *next, proposer);
    TRY(start_local_learners(snapshot.cluster, *next));
    return follow_change(approver, snapshot.configuration, *next, waiting, proposer, snapshot.faulty);
}

Answer<Exit> approve_change(const Globals& globals, const ChangeChoice& choice) {
    TRY(check_change_id(choice.id));
    if (choice.yes && choice.id.size() < client::short_id_digits) {
        return refuse_input(
            fmt::format("nothing was approved: --yes needs the ID of the change that you reviewed, with at least {} "
                        "digits, because a proposer can prepare two changes that share fewer. Run `loyal members "
                        "approve ID --yes` with the ID that `loyal members` or `loyal proposals` shows",
                        client::short_id_digits));
    }
    ApproverClient approver = TRY(open_approver(globals));
    const ChosenChange chosen = TRY(choose_change(approver, choice.id));
    const MembersSnapshot& snapshot = chosen.snapshot;
    const std::optional<consensus::Proposal>& proposal = chosen.change;
    if (!proposal) {
        const consensus::Membership membership = snapshot.cluster.membership();
        if (const auto made = snapshot.epoch_made_by(choice.id); made && !chosen.record) {
            return follow_change(approver, membership.configuration(made->minus(1)), membership.configuration(*made),
                                 waiting_of(globals, choice));
        }
        const auto record =
            TRY(chosen.record ? chosen.record : find_past_proposal(globals, approver.client(), choice.id));
        if (record && (choice.only_waits || record->executed_before.value != 0)) {
            return await_proposal(globals, choice, approver, chosen.list, *record);
        }
        const bool is_over =
            !record || record->state == ProposalState::withdrawn || record->state == ProposalState::expired;
        return is_over ? refuse_unknown_change(choice.id)
                       : approve_proposal(globals, choice, approver, chosen.list, *record);
    }
    const consensus::Configuration& next = proposal->roster;
    const Proposer proposer = proposer_with(snapshot.configuration, proposal->author);
    if (choice.only_waits) {
        show_change(globals, approver, snapshot, next, proposer);
        return follow_change(approver, snapshot.configuration, next, waiting_of(globals, choice), proposer,
                             snapshot.faulty);
    }
    const std::vector<kvstore::ClientRecord> clients = TRY(known_clients(approver.client()));
    const auto active = TRY(check_active_approver(snapshot.configuration, clients, approver.key()));
    warn_of_lost_permissions(clients, snapshot.configuration, next);
    warn_of_risks(snapshot, next, approver.key());
    const std::string text = show_change(globals, approver, snapshot, next, proposer);
    const bool approves = !proposal->approved && !client::has_approved(*proposal, approver.key());
    if (approves) {
        TRY(client::check_members_differ(snapshot.cluster, next)
                .map_error(std::bind_front(failure_of_change, snapshot.cluster)));
        TRY(check_permissions_end(snapshot, active, next));
        print_error(
            client::has_approved(*proposal, proposal->author) ? "" : "note: the proposer has withdrawn its approval\n");
        TRY(confirm_approval(globals, choice, next.id().hex(), text));
    }
    const Waiting waiting = waiting_of(globals, choice);
    if (approves) {
        TRY(await_client_ports(approver, snapshot, next, waiting));
        TRY(take_step(approver, ChangeStep::approve, next));
    }
    TRY(start_local_learners(snapshot.cluster, next));
    return follow_change(approver, snapshot.configuration, next, waiting, proposer, snapshot.faulty);
}

Answer<Exit> reject_change(const Globals& globals, const ChangeChoice& choice) {
    TRY(check_change_id(choice.id));
    ApproverClient approver = TRY(open_approver(globals));
    const ChosenChange chosen = TRY(choose_change(approver, choice.id));
    if (chosen.record) {
        return reject_proposal(globals, approver, chosen.list, *chosen.record);
    }
    if (chosen.change) {
        return refuse_input(
            "a membership change cannot be rejected; it expires unless it gets its approvals, and `loyal members "
            "withdraw` removes yours");
    }
    return refuse_ended_change(globals, approver, chosen, choice.id);
}

Answer<Exit> withdraw_change(const Globals& globals, const ChangeChoice& choice) {
    TRY(check_change_id(choice.id));
    ApproverClient approver = TRY(open_approver(globals));
    const ChosenChange chosen = TRY(choose_change(approver, choice.id));
    if (chosen.record) {
        return withdraw_proposal(globals, approver, *chosen.record);
    }
    const std::optional<consensus::Proposal>& proposal = chosen.change;
    if (!proposal) {
        return refuse_ended_change(globals, approver, chosen, choice.id);
    }
    const std::string id = change_id(proposal->roster);
    const kvstore::Status status = TRY(take_step(approver, ChangeStep::withdraw, proposal->roster));
    const MembersSnapshot after = TRY(approver.query().map_error(failure_of_read));
    if (status == kvstore::Status::exists || after.epoch_made_by(id)) {
        return refuse_decided_change();
    }
    const consensus::Proposal* left = after.proposal(proposal->roster);
    if (left == nullptr) {
        std::set<crypto::PublicKey> unwanted;
        for (const consensus::Member& member : proposal->roster.members_not_in(after.configuration)) {
            if (std::none_of(after.proposals.begin(), after.proposals.end(),
                             [&](const auto& each) { return each.roster.member(member.key) != nullptr; })) {
                unwanted.insert(member.key);
            }
        }
        remove_local_learners(after.cluster, unwanted);
    } else if (left->approved) {
        return refuse(Exit::maybe_applied, "change_under_way",
                      fmt::format("withdrawals {} of {}: change {} is already approved, and continues until enough "
                                  "other approvers run: loyal members withdraw {}",
                                  left->withdrawals.size(), after.configuration.approvals_needed(), id,
                                  proposal->roster.id().hex()));
    }
    return left != nullptr ? report_withdrawal(globals, id, ProposalState::proposed,
                                               progress_of(approver, after, *left).approved_by)
                           : report_withdrawal(globals, id, ProposalState::withdrawn, {});
}

}  // namespace loyal::cli
