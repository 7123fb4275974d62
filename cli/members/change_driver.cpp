#include "cli/members/change_driver.h"

#include <iostream>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "cli/members/proposal_steps.h"
#include "client/proposals/proposal_feed.h"

namespace loyal::cli {
namespace {

constexpr std::size_t change_id_digits_min = 4;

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
    const Answer<void> queried = approver.query_proposals(chosen.snapshot).transform_error(failure_of_read);
    TRY(!queried && queried.error().exit == Exit::not_allowed ? Answer<void>() : queried);
    chosen.list = TRY(list_proposals(approver.client(), {.id = id}).transform_error(failure_of_read));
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

// Returns the latest proposal whose ID starts with `id`, if the retained history has one that the client may read.
Answer<std::optional<ProposalRecord>> find_past_proposal(const Globals& globals, client::Client& client,
                                                         const std::string& id) {
    std::optional<ProposalRecord> found;
    const Answer<void> supported = id.empty() ? Answer<void>() : require_shared_records(client);
    if (id.empty() || (!supported && supported.error().exit != Exit::not_applied)) {
        return found;
    }
    TRY(supported);
    const kvstore::RuleBook rules = TRY(read_prefix_rules(client).transform_error(failure_of_read));
    found = TRY(find_proposal(client, rules, id).transform_error(failure_of_read));
    if (found) {
        return found;
    }
    // If the ID is short, or the proposal's rule has been removed, only a search of the whole history finds it.
    const ProposalList past = TRY(client::ProposalFeed(client)
                                      .start(true, globals.timeout_or(default_timeout_ms), {id})
                                      .transform_error(failure_of_read));
    for (const ProposalRecord& record : past.records) {
        if (record.ended.value != 0) {
            found = record;
        }
    }
    return found;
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

std::unexpected<Failure> refuse_unknown_change(const std::string& id) {
    return refuse(
        Exit::negative, "not_found",
        id.empty()
            ? "no membership change or other proposal is pending"
            : fmt::format("change {} is not pending: it was withdrawn, has expired, or never existed, or it ended "
                          "before the retained history. Check whether it took effect before you propose it again",
                          id));
}

}  // namespace

Answer<Exit> run_change_command(const Globals& globals, ChangeCommand command, const ChangeChoice& choice) {
    TRY(check_change_id(choice.id));
    if (command == ChangeCommand::approve && choice.yes && choice.id.size() < client::short_id_digits) {
        return refuse_input(
            fmt::format("nothing was approved: --yes needs the ID of the change that you reviewed, with at least {} "
                        "digits, because a proposer can prepare two changes that share fewer. Run `loyal members "
                        "approve ID --yes` with the ID that `loyal members` or `loyal proposals` shows",
                        client::short_id_digits));
    }
    ApproverClient approver = TRY(open_approver(globals));
    const ChosenChange chosen = TRY(choose_change(approver, choice.id));
    if (chosen.change) {
        switch (command) {
            case ChangeCommand::approve:
                return approve_change(globals, choice, approver, chosen.snapshot, *chosen.change);
            case ChangeCommand::wait: return await_change(globals, choice, approver, chosen.snapshot, *chosen.change);
            case ChangeCommand::withdraw: return withdraw_change(globals, approver, *chosen.change);
            case ChangeCommand::reject:
                return refuse_input(
                    "a membership change cannot be rejected; it expires unless it gets its approvals, and `loyal "
                    "members withdraw` removes yours");
        }
    }
    const bool cancels = command == ChangeCommand::withdraw || command == ChangeCommand::reject;
    if (cancels && chosen.record) {
        return command == ChangeCommand::withdraw ? withdraw_proposal(globals, approver, *chosen.record)
                                                  : reject_proposal(globals, approver, chosen.list, *chosen.record);
    }
    if (const auto made = chosen.snapshot.epoch_made_by(choice.id); made && !chosen.record) {
        const consensus::Membership membership = chosen.snapshot.cluster.membership();
        return cancels ? refuse_decided_change()
                       : follow_change(approver, membership.configuration(made->minus(1)),
                                       membership.configuration(*made), waiting_of(globals, choice));
    }
    const auto record = TRY(chosen.record ? chosen.record : find_past_proposal(globals, approver.client(), choice.id));
    if (cancels || !record) {
        return record && record->state == ProposalState::done ? refuse_decided_change()
                                                              : refuse_unknown_change(choice.id);
    }
    if (command == ChangeCommand::wait || record->executed_before.value != 0) {
        return await_proposal(globals, choice, approver, chosen.list, *record);
    }
    const bool is_over = record->state == ProposalState::withdrawn || record->state == ProposalState::expired;
    return is_over ? refuse_unknown_change(choice.id)
                   : approve_proposal(globals, choice, approver, chosen.list, *record);
}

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

std::unexpected<Failure> refuse_decided_change() {
    return refuse(
        Exit::negative, "too_late",
        "that change is already decided and cannot be withdrawn or rejected; propose another change to undo it");
}

}  // namespace loyal::cli
