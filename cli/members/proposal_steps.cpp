#include "cli/members/proposal_steps.h"

#include <algorithm>
#include <cstdio>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "cli/cluster/grants.h"
#include "cli/cluster/known_clients.h"
#include "cli/members/change_text.h"
#include "cli/members/rule_steps.h"
#include "cli/terminal/keyring_option.h"
#include "client/proposals/proposal_steps.h"
#include "crypto/encrypted_value.h"
#include "kvstore/operation/rights.h"

namespace loyal::cli {
namespace {

template <class Kind>
bool has_action(const kvstore::Proposal& proposal) {
    return std::ranges::any_of(proposal.actions,
                               [](const kvstore::Action& each) { return std::holds_alternative<Kind>(each); });
}

// Warns of a grant or rule that is probably a typo, because nobody can write a key that no organization owns.
void warn_of_unowned_prefixes(const consensus::Configuration& configuration, const kvstore::Proposal& proposal) {
    const auto warn_if_unowned = [&configuration](std::string_view prefix) {
        const auto overlaps = [prefix](std::string_view owned) {
            return kvstore::overlap(view_of(owned), view_of(prefix));
        };
        const auto owns_part = [&](const consensus::Organization& each) {
            return std::ranges::any_of(each.prefixes, overlaps);
        };
        if (configuration.policy && std::ranges::none_of(configuration.policy->organizations, owns_part)) {
            print_error(
                fmt::format("warning: no organization owns {}, so keys there cannot be written; check the prefix, or "
                            "first assign it with `loyal members set prefixes.ORG=...` and then propose again\n",
                            shown_key(prefix)));
        }
    };
    for (const kvstore::Action& action : proposal.actions) {
        const auto* grant = std::get_if<consensus::ClientAction>(&action);
        const auto* rule = std::get_if<kvstore::PrefixRule>(&action);
        if (grant != nullptr && grant->kind == consensus::ClientAction::Kind::grant &&
            (grant->rights & kvstore::right_write) != 0) {
            warn_if_unowned(grant->prefix);
        } else if (rule != nullptr && rule->kinds != 0) {
            warn_if_unowned(text_of(rule->prefix));
        }
    }
}

// Describes the access that the proposal's revocations leave. An approver may see a grant that the proposer could not.
std::string access_left_by(client::Client& client, const kvstore::Proposal& proposal) {
    std::vector<consensus::ClientAction> actions;
    for (const kvstore::Action& action : proposal.actions) {
        if (const auto* on_client = std::get_if<consensus::ClientAction>(&action)) {
            actions.push_back(*on_client);
        }
    }
    const auto clients = actions.empty() ? std::vector<kvstore::ClientRecord>() : known_clients(client);
    return clients ? remaining_access(*clients, actions, actions) : "";
}

// ---- Steps

// Fails if the step was not executed, or not allowed. The caller interprets any other status.
Answer<void> check_step_executed(client::Client& client, const client::StepOutcome& step) {
    if (!step.failed) {
        return {};
    }
    const client::WriteResult& result = *step.failed;
    const ProposalRecord& record = step.record;
    if (result.certainty == client::Certainty::maybe_applied) {
        return refuse(Exit::maybe_applied, "timed_out",
                      fmt::format("{}; `loyal members wait {}` shows whether the request was applied", result.why,
                                  record.full_id()));
    }
    if (step.is_partial) {
        const std::string partial = fmt::format(
            "the change has already deleted or erased some data, but is not complete; `loyal members approve {}` "
            "continues it",
            record.full_id());
        if (result.certainty != client::Certainty::done) {
            return refuse(Exit::maybe_applied, "change_under_way", partial + ". Its next step was " + result.why);
        }
        print_error("note: " + partial + "\n");
    }
    const bool is_denied = result.denied || result.outcome.status == kvstore::Status::denied;
    if (is_denied && !kvstore::decode_violation(result.outcome.result)) {
        if (record.rule_prefix().empty()) {
            return refuse_no_approver(client.cluster().membership().configuration());
        }
        return refuse(Exit::not_allowed, "not_allowed",
                      "this client does not belong to a party that the rule names, or may not write the key; `loyal "
                      "rule list` shows the parties. Select another client with --as or --key");
    }
    return is_denied || (result.certainty != client::Certainty::done && !result.malformed) ? check_result(result)
                                                                                           : Answer<void>();
}

std::string why_no_such_client(const kvstore::Proposal& proposal) {
    consensus::Actions actions;
    std::vector<std::string> causes;
    for (const kvstore::Action& action : proposal.actions) {
        if (const auto* on_client = std::get_if<consensus::ClientAction>(&action)) {
            actions.clients.push_back(*on_client);
        } else if (const auto* rule = std::get_if<kvstore::PrefixRule>(&action); rule && !rule->parties.empty()) {
            causes.push_back(
                fmt::format("one of the parties {} is unknown: a party is an organization with an admin, "
                            "or a client if the cluster is not governed",
                            fmt::join(rule->parties, ", ")));
        }
    }
    if (!actions.clients.empty()) {
        causes.push_back(why_inapplicable(actions));
    }
    return fmt::format("{}", fmt::join(causes, "; or "));
}

// Explains the statuses of kvstore/state/proposal_executor.h. The replicas do not always say which action caused one.
Answer<void> check_proposal_step(const client::WriteResult& result, const kvstore::Proposal& proposal, bool is_new) {
    TRY(check_rule_step(result, proposal, is_new));
    const auto refused = [is_new](const char* code, const std::string& why) {
        return refuse(Exit::negative, code, (is_new ? "nothing was proposed: " : "nothing was approved: ") + why);
    };
    const auto causes = [&](const std::string& of_approval, const std::string& of_rule) {
        const bool has_rule = has_action<kvstore::PrefixRule>(proposal);
        return !has_rule ? of_approval : is_new ? of_rule : of_approval + "; or " + of_rule;
    };
    const kvstore::Status status = result.outcome.status;
    if (status == kvstore::Status::invalid) {
        const std::uint8_t version = kvstore::feature_version_of(proposal.actions);
        return refuse_input(fmt::format(
            "the replicas rejected the proposal as invalid; {}check that this machine's clock is correct. "
            "Operations on clients, compactions and encrypted prefixes can be proposed only in a governed cluster",
            version >= consensus::feature_version_encrypted_prefixes
                ? fmt::format("it needs feature version {}, so finish upgrading the replicas; or else ", version)
                : ""));
    }
    if (status == kvstore::Status::mismatch) {
        return refused(
            "comparison_failed",
            proposal.key_change() != nullptr
                ? std::string("the key has another revision, or its rule has changed; read the key and propose again") +
                      (is_new ? revision_numberings : "")
            : has_action<kvstore::RecordErasure>(proposal)
                ? "the key to erase is not a write-once record of that revision, or the approvers have "
                  "changed"
                : "the approvers have changed; propose the change again");
    }
    if (status == kvstore::Status::not_found) {
        return refused("not_found", causes("the change is no longer pending (see `loyal proposals --past`)",
                                           "no rule has exactly the prefix to remove (see `loyal rule list`)"));
    }
    if (status == kvstore::Status::exists) {
        return refused(
            "exists",
            causes("your party has withdrawn from this change or rejected it, which is final, so propose it again",
                   "a new rule needs a prefix that has no keys and overlaps no other rule (see "
                   "`loyal rule list`), and a key !loyal/rules that a client wrote must be deleted"));
    }
    if (status == kvstore::Status::too_large) {
        return refused("too_large", "the proposal exceeds the work limit; split it into smaller proposals");
    }
    return status == kvstore::Status::no_client ? refused("no_client", why_no_such_client(proposal))
                                                : check_result(result);
}

// Returns true if the change creates a key that was created with the same value before, and deleted since.
client::Answer<bool> was_created_before(client::Client& client, const kvstore::KeyChange& change,
                                        const crypto::Keyring& keyring) {
    if (change.revision.value != 0 || !change.value) {
        return false;
    }
    const auto applied = find_applied_change(client, change, keyring);
    if (!applied && applied.error().status != kvstore::Status::mismatch) {
        return std::unexpected(applied.error());
    }
    return applied && applied->has_value();
}

Answer<ProposalRecord> latest_state_of(client::Client& client, const ProposalRecord& record) {
    return reread_proposal(client, record).transform_error([](const client::Failure& failure) {
        return failure.status == kvstore::Status::compacted
                   ? Failure{Exit::maybe_applied, "outcome_unknown", failure.why}
                   : failure_of_read(failure);
    });
}

// A put of a value that the key was already given may have come from a repeated command. Warns of it before the prompt,
// and fails if there is no prompt.
Answer<void> check_value_is_new(client::Client& client, const ChangeChoice& choice, const ProposalRecord& record,
                                const crypto::Keyring& keyring) {
    const kvstore::KeyChange* change = record.content->key_change();
    if (choice.repeat || change == nullptr || !change->value ||
        (!find_current_result(client, *change, keyring).value_or(std::nullopt) &&
         !was_created_before(client, *change, keyring).value_or(false))) {
        return {};
    }
    // This very proposal may have written the value since it was listed.
    const ProposalRecord latest = TRY(latest_state_of(client, record));
    if (latest.state != ProposalState::proposed) {
        return {};
    }
    const std::string finding = fmt::format("{} was already given this value, and this change writes it a second time",
                                            shown_key(text_of(change->key)));
    if (choice.yes) {
        return refuse(Exit::negative, "repeated",
                      "nothing was approved: " + finding + "; pass --repeat if that is intended");
    }
    print_error("warning: " + finding + "\n");
    return {};
}

// ---- Waiting

bool can_take_steps(const kvstore::Action& action) {
    const auto* rule = std::get_if<kvstore::PrefixRule>(&action);
    return rule != nullptr ? rule->deletes != kvstore::KeysToDelete::none
                           : std::holds_alternative<kvstore::RecordErasure>(action);
}

Json proposal_document(ApproverClient& approver, const ProposalFormatter& formatter, const ProposalRecord& record) {
    const MembersSnapshot snapshot = approver.query_members();
    Json document = formatter.json(record);
    if (record.state == ProposalState::done) {
        document["confirmed_by"] = confirming(snapshot.cluster, snapshot.members);
    }
    document.update(configuration_json(snapshot.cluster, snapshot.configuration));
    return document;
}

Answer<Exit> follow_proposal(ApproverClient& approver, const ProposalFormatter& formatter, ProposalRecord record,
                             const Waiting& waiting) {
    ChangePoller poller(waiting);
    std::vector<std::string> printed;
    poller.print_new({formatter.progress(record)}, printed);
    while (record.state == ProposalState::proposed && !poller.must_stop()) {
        poller.pause();
        const Answer<ProposalRecord> latest = latest_state_of(approver.client(), record);
        if (!latest && latest.error().exit != Exit::not_applied) {
            return std::unexpected(latest.error());
        }
        record = latest.value_or(record);
        poller.print_new({latest ? formatter.progress(record) : "the cluster is not responding; still waiting"},
                         printed);
    }
    if (record.state != ProposalState::proposed && record.state != ProposalState::done) {
        if (record.content &&
            record.approvals.size() >=
                (formatter.configuration.policy ? formatter.configuration.approvals_needed() : 1U) &&
            std::ranges::any_of(record.content->actions, can_take_steps)) {
            print_error(
                "note: if the change had all its approvals for a time, it may have deleted or erased some data\n");
        }
        return refuse_change_over(
            record.id(),
            record.state == ProposalState::expired    ? "it expired"
            : record.state == ProposalState::rejected ? "it was rejected"
            : record.state == ProposalState::withdrawn
                ? "it was withdrawn"
                : "it is stale; check that no other change has had the same effect, and then propose it again");
    }
    if (waiting.format == OutputFormat::json) {
        print_json(proposal_document(approver, formatter, record));
    }
    if (record.state == ProposalState::proposed) {
        return refuse(Exit::maybe_applied, "change_under_way",
                      fmt::format("change {} has not taken effect yet. It stays pending: `loyal members` shows its "
                                  "progress, and `loyal members wait {}` resumes waiting",
                                  record.id(), record.full_id()));
    }
    if (record.content && has_action<kvstore::RecordErasure>(*record.content)) {
        print_error(
            fmt::format("note: the erased value stays in the history until you run: loyal {}compact {} --erase\n",
                        formatter.configuration.policy ? "propose " : "", record.ended.value));
        const auto needs_proposals = [&](const kvstore::Action& action) {
            const auto* erasure = std::get_if<kvstore::RecordErasure>(&action);
            const kvstore::PrefixRule* rule = erasure != nullptr ? formatter.rules.covering(erasure->key) : nullptr;
            return rule != nullptr && rule->has(kvstore::seal_approved);
        };
        if (std::ranges::any_of(record.content->actions, needs_proposals)) {
            print_error(
                "note: a proposal to write the key keeps its value while `loyal proposals` lists it; if there "
                "is one, have it withdrawn, and compact again once it is gone\n");
        }
    }
    return Exit::done;
}

// ---- Proposing

Answer<void> look_up_revision(client::Client& client, const Bytes& key, kvstore::Revision& revision) {
    if (revision.value == present_revision) {
        Answer<kvstore::Revision> read = read_revision_of(client, key).transform_error(failure_of_read);
        if (!read && read.error().exit == Exit::not_allowed) {
            read.error().message =
                "this client may not read the key's revision; pass it with --revision, or select "
                "another client with --as or --key";
        }
        revision = TRY(std::move(read));
    }
    return {};
}

Answer<std::vector<kvstore::Action>> complete_actions(client::Client& client, const consensus::Actions& on_clients,
                                                      std::vector<kvstore::Action> on_records) {
    std::vector<kvstore::Action> actions(on_clients.clients.begin(), on_clients.clients.end());
    for (kvstore::Action& action : on_records) {
        if (auto* erasure = std::get_if<kvstore::RecordErasure>(&action)) {
            TRY(look_up_revision(client, erasure->key, erasure->revision));
            TRY(complete_erasure(client, *erasure));
        } else if (auto* change = std::get_if<kvstore::KeyChange>(&action)) {
            TRY(look_up_revision(client, change->key, change->revision));
        }
        actions.push_back(std::move(action));
    }
    if (on_clients.compact_revision != 0) {
        actions.emplace_back(
            kvstore::Compact{.revision = kvstore::Revision(on_clients.compact_revision), .erase = on_clients.erase});
    }
    return actions;
}

// Returns the rules, erasures and key changes to propose. With --once, a put without a revision requires that the key
// is absent, so that a repeated command means the same change.
Answer<std::vector<kvstore::Action>> record_actions_of(const ProposedOperations& operations) {
    std::vector<kvstore::Action> actions = operations.on_records;
    auto* change = operations.once ? std::get_if<kvstore::KeyChange>(&actions.front()) : nullptr;
    if (change != nullptr && change->revision.value == present_revision) {
        if (!change->value) {
            return refuse_input("--once needs the --revision to delete, which `loyal get KEY -w table` shows");
        }
        change->revision = kvstore::Revision();
    }
    return actions;
}

// Reports that `version` is the result of the proposal's key change. Returns the description of that result.
std::string report_applied(const Globals& globals, ApproverClient& approver, const ProposalFormatter& formatter,
                           const kvstore::Proposal& proposal, const kvstore::Item& version) {
    ProposalRecord record{kvstore::proposal_key({}, formatter.rules.covering(proposal.key_change()->key)), proposal,
                          ProposalState::done};
    record.ended = version.revision;
    for (const std::string& party : version.seal.approvers) {
        record.approvals[party] = {};
    }
    if (globals.format == OutputFormat::json) {
        Json document = proposal_document(approver, formatter, record);
        document["change"] = document["id"] = document["expires"] = nullptr;  // A record does not name its proposal.
        print_json(document);
    }
    return formatter.progress(record);
}

// Returns true, and reports the outcome, if the proposal's key change has been applied already.
Answer<bool> report_if_applied(const Globals& globals, ApproverClient& approver, const ProposalFormatter& formatter,
                               const kvstore::Proposal& proposal) {
    const auto explained = [](const client::Failure& failure) {
        return failure.status == kvstore::Status::mismatch
                   ? Failure{Exit::negative, "comparison_failed",
                             "nothing was proposed: " + failure.why + "; omit --once if it is a new change"}
                   : failure_of_read(failure);
    };
    const auto applied = TRY(
        find_applied_change(approver.client(), *proposal.key_change(), formatter.keyring).transform_error(explained));
    if (applied) {
        const std::string result = report_applied(globals, approver, formatter, proposal, *applied);
        print(globals.format == OutputFormat::json ? ""
                                                   : "nothing was proposed: this change is already " + result + "\n");
    }
    return applied.has_value();
}

// Returns true, and says so after `lead`, if the key already is as the proposal's change would leave it.
client::Answer<bool> report_if_current(const Globals& globals, ApproverClient& approver,
                                       const ProposalFormatter& formatter, const kvstore::Proposal& proposal,
                                       std::string_view lead) {
    const kvstore::KeyChange& change = *proposal.key_change();
    const auto current = TRY(find_current_result(approver.client(), change, formatter.keyring));
    if (current) {
        const std::string line =
            fmt::format("{}: the key {} ({}){}\n", lead, change.value ? "already has this value" : "is already deleted",
                        report_applied(globals, approver, formatter, proposal, *current),
                        change.value ? "; pass --repeat to write it again" : "");
        globals.format == OutputFormat::json ? print_error(line) : print(line);
    }
    return current.has_value();
}

std::unexpected<Failure> refuse_unlisted(const ProposalFormatter& formatter,
                                         const std::optional<kvstore::PrefixRule>& rule,
                                         const client::Failure& failure) {
    if (failure.status != kvstore::Status::denied) {
        return std::unexpected(failure_of_read(failure));
    }
    return rule ? refuse(Exit::not_allowed, "not_allowed",
                         "proposing a change needs the read permission on the rule's whole prefix, " +
                             shown_key(text_of(rule->prefix)))
                : refuse_no_approver(formatter.configuration);
}

// Completes a key change with the keyring, and returns its rule.
Answer<kvstore::PrefixRule> prepare_key_change(const Globals& globals, const crypto::Digest& cluster,
                                               ProposalFormatter& formatter, kvstore::KeyChange& change) {
    const kvstore::PrefixRule* rule = formatter.rules.covering(change.key);
    if (rule == nullptr || !rule->has(kvstore::seal_approved)) {
        return refuse(
            Exit::negative, "no_rule",
            "the key is not under the rule `approved` (see `loyal rule list`); use `loyal put` or `loyal del`");
    }
    formatter.keyring = TRY(keyring_of(globals));
    if (!formatter.keyring.keys().empty()) {
        TRY(formatter.keyring.check_cluster(cluster).transform_error(failure_of));
    }
    if (change.value && !globals.raw_values) {
        TRY(crypto::encrypt_value(formatter.keyring, change.key, *change.value).transform_error(failure_of));
    }
    return *rule;
}

Answer<Exit> submit_and_follow(const Globals& globals, ApproverClient& approver, const ProposalFormatter& formatter,
                               const kvstore::Proposal& proposal, const std::optional<kvstore::PrefixRule>& rule,
                               bool once, const Waiting& waiting) {
    client::Client& client = approver.client();
    const auto identical = list_identical(client, formatter.rules, proposal, formatter.keyring);
    if (!identical) {
        return refuse_unlisted(formatter, rule, identical.error());
    }
    if (const ProposalRecord* ended = once ? find_ended_approval(*identical) : nullptr) {
        return refuse(
            Exit::negative, "change_over",
            fmt::format("nothing was proposed: your party has already voted on this as change {}, and {}; omit --once "
                        "to propose it again",
                        ended->id(), ended->is_overtaken ? "another change of the key came first" : "it was rejected"));
    }
    const auto step =
        submit_proposal(client, formatter.rules, proposal, formatter.keyring, client::KnownProposals{*identical});
    if (!step) {
        return refuse_unlisted(formatter, rule, step.error());
    }
    if (once && step->failed && step->failed->verdict() == client::Verdict::refused) {
        const bool was_overtaken = TRY(report_if_applied(globals, approver, formatter, proposal));
        if (was_overtaken) {
            return Exit::done;
        }
        if (step->failed->outcome.status == kvstore::Status::mismatch) {
            return refuse(Exit::negative, "comparison_failed",
                          "nothing was proposed: the key has another revision, and its retained history does not show "
                          "this change. To change an existing key with --once, pass its --revision");
        }
    }
    TRY(check_step_executed(client, *step));
    TRY(step->failed ? check_proposal_step(*step->failed, proposal, true) : Answer<void>());
    print(globals.format == OutputFormat::json ? "" : formatter.text(step->record));
    return follow_proposal(approver, formatter, step->record, waiting);
}

// Returns true if a key change needs no proposal, and fails if it may repeat an earlier one by mistake.
Answer<bool> is_needless(const Globals& globals, ApproverClient& approver, const ProposalFormatter& formatter,
                         const kvstore::Proposal& proposal, const kvstore::PrefixRule& rule,
                         const ProposedOperations& operations) {
    const kvstore::KeyChange& change = *proposal.key_change();
    const bool is_applied = TRY(operations.once ? report_if_applied(globals, approver, formatter, proposal) : false);
    if (is_applied || operations.repeat) {
        return is_applied;
    }
    const auto explained = [&](const client::Failure& failure) {
        return failure.status == kvstore::Status::mismatch
                   ? Failure{Exit::negative, "repeated",
                             "nothing was proposed: " + failure.why + "; pass --repeat to write the value in any case"}
                   : refuse_unlisted(formatter, rule, failure).error();
    };
    // A creation is looked up first, so that one which happens in between is reported as the current value.
    const bool was_created =
        TRY(was_created_before(approver.client(), change, formatter.keyring).transform_error(explained));
    const bool is_current = TRY(
        report_if_current(globals, approver, formatter, proposal, "nothing was proposed").transform_error(explained));
    if (!is_current && was_created) {
        return refuse(Exit::negative, "repeated",
                      "nothing was proposed: the key was created with this value before, and has changed since; pass "
                      "--repeat to write it again");
    }
    if (!is_current && !change.value && change.revision.value == 0) {
        return refuse(Exit::negative, "not_found", "key not found: " + shown_key(text_of(change.key)));
    }
    return is_current;
}

Answer<Exit> propose_without_epoch(const Globals& globals, ApproverClient& approver,
                                   std::vector<kvstore::Action> actions, std::uint64_t lifetime_ms,
                                   const ProposedOperations& operations, const Waiting& waiting) {
    client::Client& client = approver.client();
    kvstore::RuleBook rules = TRY(read_prefix_rules(client).transform_error(failure_of_read));
    ProposalFormatter formatter = formatter_for(globals, client, std::move(rules));
    std::optional<kvstore::PrefixRule> rule;
    if (auto* change = std::get_if<kvstore::KeyChange>(&actions.front())) {
        rule = TRY(prepare_key_change(globals, client.cluster().cluster_id, formatter, *change));
    }
    const kvstore::Proposal proposal = draft_proposal(client, rule ? &*rule : nullptr, std::move(actions), lifetime_ms);
    const bool is_done = TRY(rule ? is_needless(globals, approver, formatter, proposal, *rule, operations) : false);
    if (is_done) {
        return Exit::done;
    }
    TRY(kvstore::check_proposal(proposal).transform_error(failure_of));
    warn_of_unowned_prefixes(formatter.configuration, proposal);
    Answer<Exit> outcome = submit_and_follow(globals, approver, formatter, proposal, rule, operations.once, waiting);
    // Other parties may have completed the same change meanwhile, which then refused this one or made it stale.
    if (!outcome && outcome.error().exit == Exit::negative && rule && !operations.repeat &&
        report_if_current(globals, approver, formatter, proposal, "another proposal came first").value_or(false)) {
        return Exit::done;
    }
    return outcome;
}

// Returns true if an approver has already proposed these actions as a membership change.
bool is_pending_as_epoch(const MembersSnapshot& snapshot, const consensus::Actions& actions) {
    consensus::Configuration next = snapshot.configuration.successor();
    next.expires = {};
    next.actions = actions;
    return snapshot.same_change(next) != nullptr;
}

Answer<bool> needs_epoch(ApproverClient& approver, const MembersSnapshot& snapshot, const consensus::Actions& actions) {
    if (!snapshot.configuration.policy || is_pending_as_epoch(snapshot, actions)) {
        return true;
    }
    const Answer<void> supported = require_shared_records(approver.client());
    if (!supported && supported.error().exit != Exit::negative) {
        return std::unexpected(supported.error());
    }
    return !supported;
}

// Turns the outcome of a proposal that was or may be executed into a failure if it leaves the access `left`.
Answer<Exit> unless_access_remains(const Answer<Exit>& outcome, const std::string& left) {
    if (left.empty() || (!outcome && outcome.error().exit != Exit::maybe_applied)) {
        return outcome;
    }
    return refuse(
        Exit::negative, "still_granted",
        fmt::format(
            "{}. However, {}. Revoke that too if the access must end; if it may stay, --narrow avoids this error",
            outcome ? "the change has taken effect" : outcome.error().message, left));
}

}  // namespace

ProposalFormatter formatter_for(const Globals& globals, const client::Client& client, kvstore::RuleBook rules) {
    return {client.cluster().membership().configuration(), std::move(rules),
            keyring_of(globals).value_or(crypto::Keyring())};
}

Answer<Exit> propose_operations(const Globals& globals, const ProposedOperations& operations) {
    const Waiting waiting = waiting_of(globals, operations);
    const std::uint64_t lifetime_ms = TRY(lifetime_ms_of(operations));
    if (operations.on_records.empty() && operations.words.actions == consensus::Actions()) {
        return refuse_input("nothing to propose: a compaction needs a revision of at least 1");
    }
    const std::vector<kvstore::Action> on_records = TRY(record_actions_of(operations));
    ApproverClient approver = TRY(open_approver(globals));
    consensus::Actions on_clients;
    std::string left;
    if (operations.words.actions != consensus::Actions()) {
        const MembersSnapshot snapshot = TRY(approver.query().transform_error(failure_of_read));
        const std::vector<kvstore::ClientRecord> clients = TRY(known_clients(approver.client()));
        on_clients = TRY(actions_with_organizations(operations.words, clients));
        left = remaining_access(clients, on_clients.clients, operations.revoked);
        const bool as_epoch = TRY(on_records.empty() ? needs_epoch(approver, snapshot, on_clients) : false);
        if (as_epoch) {
            return unless_access_remains(propose_change(globals, operations, approver), left);
        }
    }
    TRY(on_records.empty() ? Answer<void>() : require_shared_records(approver.client()));
    std::vector<kvstore::Action> actions = TRY(complete_actions(approver.client(), on_clients, on_records));
    return unless_access_remains(
        propose_without_epoch(globals, approver, std::move(actions), lifetime_ms, operations, waiting), left);
}

Answer<Exit> approve_proposal(const Globals& globals, const ChangeChoice& choice, ApproverClient& approver,
                              const ProposalList& list, const ProposalRecord& record) {
    const ProposalFormatter formatter = formatter_for(globals, approver.client(), list.rules);
    if (!record.content) {
        return refuse(Exit::not_allowed, "not_allowed",
                      "approving a key change needs the read permission on the rule's whole prefix; select another "
                      "client with --as or --key");
    }
    print(globals.format == OutputFormat::json ? "" : formatter.text(record));
    (void)std::fflush(stdout);
    ProposalRecord latest = record;
    std::string left;
    if (record.state == ProposalState::proposed) {
        warn_of_unowned_prefixes(formatter.configuration, *record.content);
        TRY(check_value_is_new(approver.client(), choice, record, formatter.keyring));
        left = choice.narrow ? "" : access_left_by(approver.client(), *record.content);
        print_error(left.empty() || choice.yes ? "" : "warning: after this change, " + left + "\n");
        // A client does not know for which party it approves a key change, so only an approver skips the confirmation.
        const std::vector<std::string> parties = record.parties();
        const bool has_approved =
            record.rule_prefix().empty() &&
            std::ranges::contains(parties, approver_name(formatter.configuration, approver.key()));
        TRY(has_approved ? Answer<void>()
                         : confirm_approval(globals, choice, record.full_id(), formatter.text(record)));
        const client::StepOutcome step = give_approval(approver.client(), record);
        TRY(check_step_executed(approver.client(), step));
        TRY(step.failed ? check_proposal_step(*step.failed, *record.content, false) : Answer<void>());
        latest = step.record;
    } else if (record.state == ProposalState::stale) {
        latest = TRY(latest_state_of(approver.client(), record));  // It may have been executed while it was listed.
    }
    return unless_access_remains(follow_proposal(approver, formatter, latest, waiting_of(globals, choice)),
                                 choice.yes ? left : "");
}

Answer<Exit> await_proposal(const Globals& globals, const ChangeChoice& choice, ApproverClient& approver,
                            const ProposalList& list, const ProposalRecord& record) {
    const ProposalFormatter formatter = formatter_for(globals, approver.client(), list.rules);
    const ProposalRecord latest = TRY(latest_state_of(approver.client(), record));
    print(globals.format == OutputFormat::json ? "" : formatter.text(latest));
    return follow_proposal(approver, formatter, latest, waiting_of(globals, choice));
}

Answer<Exit> withdraw_proposal(const Globals& globals, ApproverClient& approver, const ProposalRecord& record) {
    const client::StepOutcome step = withdraw_approval(approver.client(), record);
    TRY(check_step_executed(approver.client(), step));
    if (step.failed && step.failed->outcome.status == kvstore::Status::not_found) {
        return step.record.state == ProposalState::done
                   ? refuse_decided_change()
                   : refuse(Exit::negative, "not_found",
                            fmt::format("change {} has no approval of yours to withdraw", record.id()));
    }
    TRY(step.failed ? check_result(*step.failed) : Answer<void>());
    const ProposalRecord latest = TRY(latest_state_of(approver.client(), record));
    std::vector<std::string> left = latest.parties();
    for (const std::string& party : latest.parties(kvstore::ApprovalState::lapsed)) {
        left.push_back(party + " (void)");
    }
    return report_withdrawal(globals, record.id(), latest.state, left);
}

Answer<Exit> reject_proposal(const Globals& globals, ApproverClient& approver, const ProposalList& list,
                             const ProposalRecord& record) {
    if (record.executed_before.value != 0) {
        return refuse_decided_change();
    }
    const client::StepOutcome step = client::reject_proposal(approver.client(), record);
    TRY(check_step_executed(approver.client(), step));
    if (step.failed && step.record.state == ProposalState::done) {
        return refuse_decided_change();
    }
    if (step.failed && (step.failed->outcome.status == kvstore::Status::not_found ||
                        step.failed->outcome.status == kvstore::Status::mismatch)) {
        return refuse(Exit::negative, "change_over",
                      fmt::format("nothing was rejected: change {} has expired or is stale", record.id()));
    }
    TRY(step.failed ? check_result(*step.failed) : Answer<void>());
    const ProposalFormatter formatter = formatter_for(globals, approver.client(), list.rules);
    if (globals.format == OutputFormat::json) {
        print_json(formatter.json(step.record));
    } else {
        print(formatter.text(step.record) + formatter.progress(step.record) + "\n");
    }
    return Exit::done;
}

}  // namespace loyal::cli
