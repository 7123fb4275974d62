#include "cli/members/change_steps.h"

#include <algorithm>
#include <cstdio>
#include <functional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/duration.h"
#include "cli/cluster/known_clients.h"
#include "cli/members/change_progress.h"
#include "cli/members/change_text.h"
#include "cli/members/client_ports.h"
#include "cli/members/conversion_request.h"
#include "cli/members/departure_text.h"
#include "client/membership/change_risks.h"
#include "client/proposals/proposal_steps.h"
#include "config/assemble.h"
#include "kvstore/operation/former_approvers.h"
#include "kvstore/operation/governed_clients.h"

namespace loyal::cli {
namespace {

std::unexpected<Failure> refuse_second_change(const std::string& which) {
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
        return std::ranges::find_if(
            clients, [&](const auto& each) { return each.key == key && kvstore::is_operator_or_approver(each); });
    };
    std::vector<consensus::Approver> active = configuration.approvers;
    if (!configuration
             .policy) {  // In a governed cluster, only a change removes an approver, and `clients` is incomplete.
        std::erase_if(active, [&](const auto& each) { return operator_with(each.key) == clients.end(); });
    }
    if (active.empty() && configuration.approvals == 0 && operator_with(own) != clients.end()) {
        active.push_back({operator_with(own)->name, own});
    }
    if (std::ranges::none_of(active, [&](const auto& each) { return each.key == own; })) {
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
        warnings.append_range(conversion_warnings(snapshot.cluster, snapshot.members));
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
    std::string text = change_text(snapshot, next,
                                   departure_lines(approver.client(), snapshot, next, proposer.organization), proposer);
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

}  // namespace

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
    const MembersSnapshot snapshot = TRY(approver.query().transform_error(failure_of_read));
    const std::vector<kvstore::ClientRecord> clients = TRY(known_clients(approver.client()));
    const auto active = TRY(check_active_approver(snapshot.configuration, clients, approver.key()));
    LocalLearners learners(snapshot.cluster);
    TRY(complete_change_request(request, arguments.words, snapshot.cluster, clients, learners));

    const consensus::Proposal* approved =
        !snapshot.proposals.empty() && snapshot.proposals.front().approved ? &snapshot.proposals.front() : nullptr;
    std::optional<consensus::Configuration> next =
        TRY(next_configuration(snapshot.cluster, snapshot.configuration, active, snapshot.timers, request)
                .transform_error(std::bind_front(failure_of_change, snapshot.cluster)));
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

Answer<Exit> await_change(const Globals& globals, const ChangeChoice& choice, ApproverClient& approver,
                          const MembersSnapshot& snapshot, const consensus::Proposal& proposal) {
    const Proposer proposer = proposer_with(snapshot.configuration, proposal.author);
    show_change(globals, approver, snapshot, proposal.roster, proposer);
    return follow_change(approver, snapshot.configuration, proposal.roster, waiting_of(globals, choice), proposer,
                         snapshot.faulty);
}

Answer<Exit> approve_change(const Globals& globals, const ChangeChoice& choice, ApproverClient& approver,
                            const MembersSnapshot& snapshot, const consensus::Proposal& proposal) {
    const consensus::Configuration& next = proposal.roster;
    const Proposer proposer = proposer_with(snapshot.configuration, proposal.author);
    const std::vector<kvstore::ClientRecord> clients = TRY(known_clients(approver.client()));
    const auto active = TRY(check_active_approver(snapshot.configuration, clients, approver.key()));
    warn_of_lost_permissions(clients, snapshot.configuration, next);
    warn_of_risks(snapshot, next, approver.key());
    const std::string text = show_change(globals, approver, snapshot, next, proposer);
    const bool approves = !proposal.approved && !client::has_approved(proposal, approver.key());
    if (approves) {
        TRY(client::check_members_differ(snapshot.cluster, next)
                .transform_error(std::bind_front(failure_of_change, snapshot.cluster)));
        TRY(check_permissions_end(snapshot, active, next));
        print_error(
            client::has_approved(proposal, proposal.author) ? "" : "note: the proposer has withdrawn its approval\n");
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

Answer<Exit> withdraw_change(const Globals& globals, ApproverClient& approver, const consensus::Proposal& proposal) {
    const std::string id = change_id(proposal.roster);
    const kvstore::Status status = TRY(take_step(approver, ChangeStep::withdraw, proposal.roster));
    const MembersSnapshot after = TRY(approver.query().transform_error(failure_of_read));
    if (status == kvstore::Status::exists || after.epoch_made_by(id)) {
        return refuse_decided_change();
    }
    const consensus::Proposal* left = after.proposal(proposal.roster);
    if (left == nullptr) {
        std::set<crypto::PublicKey> unwanted;
        for (const consensus::Member& member : proposal.roster.members_not_in(after.configuration)) {
            if (std::ranges::none_of(after.proposals,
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
                                  proposal.roster.id().hex()));
    }
    return left != nullptr ? report_withdrawal(globals, id, client::ProposalState::proposed,
                                               progress_of(approver, after, *left).approved_by)
                           : report_withdrawal(globals, id, client::ProposalState::withdrawn, {});
}

}  // namespace loyal::cli
