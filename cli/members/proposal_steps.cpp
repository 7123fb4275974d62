#include "cli/members/proposal_steps.h"

#include <algorithm>
#include <cstdio>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "cli/cluster/known_clients.h"
#include "cli/members/change_text.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/keyring_option.h"
#include "crypto/encrypted_value.h"
#include "crypto/random.h"
#include "kvstore/operation/rights.h"

namespace loyal::cli {
namespace {

using ProposalStepKind = kvstore::ProposalStep::Kind;

template <class Kind>
bool has_action(const kvstore::Proposal& proposal) {
    return std::ranges::any_of(proposal.actions,
                               [](const kvstore::Action& each) { return std::holds_alternative<Kind>(each); });
}

// Warns of a grant or rule that is probably a typo, because nobody can write a key that no organization owns.
void warn_of_unowned_prefixes(const consensus::Roster& roster, const kvstore::Proposal& proposal) {
    const auto warn_if_unowned = [&roster](std::string_view prefix) {
        const auto overlaps = [prefix](std::string_view owned) {
            return kvstore::overlap(view_of(owned), view_of(prefix));
        };
        const auto owns_part = [&](const consensus::Organization& each) {
            return std::ranges::any_of(each.prefixes, overlaps);
        };
        if (roster.policy && std::ranges::none_of(roster.policy->organizations, owns_part)) {
            print_error(
                fmt::format("warning: no organization owns {}, so keys there cannot be written; check the prefix, or "
                            "first assign it with `loyal members set prefixes.ORG=...` and then propose again\n",
                            printable(view_of(prefix), TextForm::plain)));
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

// ---- Steps

// Fails if the step was not executed, or not allowed. The caller interprets any other status.
Answer<client::WriteResult> send_proposal_step(client::Client& client, ProposalStepKind kind,
                                               const ProposalRecord& record) {
    const bool proposes = kind == ProposalStepKind::propose;
    client::WriteResult result = client.write_sync(
        kvstore::ProposalStep{kind, record.key, proposes ? kvstore::encode_proposal(*record.content) : Bytes()});
    if (result.certainty == client::Certainty::maybe_applied) {
        return refuse(Exit::maybe_applied, "timed_out",
                      fmt::format("{}; `loyal proposals --past` shows whether the request for change {} was applied",
                                  result.why, record.id()));
    }
    const bool is_denied = result.denied || result.outcome.status == kvstore::Status::denied;
    if (is_denied && !kvstore::decode_violation(result.outcome.result)) {
        if (record.rule_prefix().empty()) {
            return refuse_no_approver(client.cluster().membership().roster());
        }
        return refuse(Exit::not_allowed, "not_allowed",
                      "this client does not belong to a party that the rule names, or may not write the key; `loyal "
                      "rule list` shows the parties. Select another client with --as or --key");
    }
    TRY(is_denied || result.certainty != client::Certainty::done ? judge(result) : Answer<void>());
    return result;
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

// Explains the statuses of kvstore/state/proposal_desk.h. The replicas do not say which action caused one.
Answer<void> judge_proposal_step(const client::WriteResult& result, const kvstore::Proposal& proposal, bool is_new) {
    const auto refused = [is_new](const char* code, const std::string& why) {
        return refuse(Exit::negative, code, (is_new ? "nothing was proposed: " : "nothing was approved: ") + why);
    };
    const auto causes = [&](const std::string& of_approval, const std::string& of_rule) {
        const bool has_rule = has_action<kvstore::PrefixRule>(proposal);
        return is_new ? of_rule : has_rule ? of_approval + "; or " + of_rule : of_approval;
    };
    const kvstore::Status status = result.outcome.status;
    if (status == kvstore::Status::invalid) {
        return refuse_input(
            fmt::format("the replicas rejected the proposal as invalid; {}check that this machine's clock is correct. "
                        "Operations on "
                        "clients and compactions can be proposed only in a governed cluster",
                        has_action<kvstore::LockIdleTime>(proposal)
                            ? "the lock idle time needs feature version 8, so finish upgrading the replicas; or else "
                            : ""));
    }
    if (status == kvstore::Status::mismatch) {
        return refused("comparison_failed",
                       proposal.key_change() != nullptr
                           ? "the key has another revision, or its rule has changed; read the key and propose again"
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
        return refused("exists",
                       causes("your party has withdrawn from this change, which is final, so propose it again",
                              "a new rule needs a prefix that has no keys and overlaps no other rule (see "
                              "`loyal rule list`)"));
    }
    if (status == kvstore::Status::too_large) {
        return refused("too_large", "the proposal exceeds the work limit; split it into smaller proposals");
    }
    return status == kvstore::Status::no_client ? refused("no_client", why_no_such_client(proposal)) : judge(result);
}

// Marks the proposal as done if the successful step supplied its last approval.
void note_execution(ProposalRecord& record, const client::WriteResult& result) {
    if (kvstore::decode_count(result.outcome.result).value_or(1) == 0) {
        record.state = ProposalState::done;
        record.ended = result.outcome.revision;
    }
}

// Returns the proposal with its latest approvals, or unchanged if they cannot be read.
ProposalRecord refreshed_proposal(client::Client& client, const ProposalRecord& record) {
    const ProposalRecord latest = reread_proposal(client, record).value_or(record);
    return record.state == ProposalState::done && latest.state != ProposalState::done ? record : latest;
}

// ---- Waiting

void print_proposal_json(ApproverClient& approver, const ProposalFormatter& formatter, const ProposalRecord& record) {
    const Outlook outlook = approver.ask_members();
    Json document = formatter.json(record);
    if (record.state == ProposalState::done) {
        document["confirmed_by"] = confirming(outlook.cluster, outlook.members);
    }
    document.update(roster_json(outlook.cluster, outlook.roster));
    print_json(document);
}

Answer<Exit> follow_proposal(ApproverClient& approver, const ProposalFormatter& formatter, ProposalRecord record,
                             const Waiting& waiting) {
    using namespace std::chrono_literals;
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    std::string told, line = formatter.progress(record);
    for (auto pause = 50ms;; pause = std::min(pause + 10ms, 1000ms)) {
        if (waiting.format != OutputFormat::json && std::exchange(told, line) != line) {
            print(line + "\n");
            (void)std::fflush(stdout);
        }
        if (record.state != ProposalState::proposed || interrupted ||
            std::chrono::steady_clock::now() >= waiting.deadline) {
            break;
        }
        std::this_thread::sleep_for(pause);
        const Answer<ProposalRecord> latest = reread_proposal(approver.client(), record);
        if (!latest && latest.error().exit != Exit::not_applied) {
            return tl::unexpected(latest.error());
        }
        record = latest.value_or(record);
        line = latest ? formatter.progress(record) : "the cluster is not responding; still waiting";
    }
    if (record.state != ProposalState::proposed && record.state != ProposalState::done) {
        return refuse(Exit::negative, "change_over",
                      fmt::format("change {} was not applied: it {}", record.id(),
                                  record.state == ProposalState::expired     ? "expired"
                                  : record.state == ProposalState::withdrawn ? "was withdrawn"
                                                                             : "is stale, so propose it again"));
    }
    if (waiting.format == OutputFormat::json) {
        print_proposal_json(approver, formatter, record);
    }
    if (record.state == ProposalState::proposed) {
        return refuse(Exit::maybe_applied, "change_under_way",
                      fmt::format("change {0} has not taken effect yet. It stays pending: `loyal members` shows its "
                                  "progress, and `loyal members approve {0}` resumes waiting",
                                  record.id()));
    }
    if (record.content && has_action<kvstore::RecordErasure>(*record.content)) {
        print_error(
            fmt::format("note: the erased value stays in the history until you run: loyal {}compact {} --erase\n",
                        formatter.roster.policy ? "propose " : "", record.ended.value));
    }
    return Exit::done;
}

// ---- Proposing

Answer<void> look_up_revision(client::Client& client, const Bytes& key, kvstore::Revision& revision, bool must_exist) {
    if (revision.value == present_revision) {
        Answer<kvstore::Revision> read = read_revision_of(client, key);
        if (!read && read.error().exit == Exit::not_allowed) {
            read.error().message =
                "this client may not read the key's revision; pass it with --revision, or select "
                "another client with --as or --key";
        }
        revision = TRY(std::move(read));
    }
    if (must_exist && revision.value == 0) {
        return refuse(Exit::negative, "not_found", "key not found: " + printable(key, TextForm::plain));
    }
    return {};
}

Answer<std::vector<kvstore::Action>> complete_actions(client::Client& client, const consensus::Actions& on_clients,
                                                      std::vector<kvstore::Action> on_records) {
    std::vector<kvstore::Action> actions(on_clients.clients.begin(), on_clients.clients.end());
    for (kvstore::Action& action : on_records) {
        if (auto* erasure = std::get_if<kvstore::RecordErasure>(&action)) {
            TRY(look_up_revision(client, erasure->key, erasure->revision, true));
        } else if (auto* change = std::get_if<kvstore::KeyChange>(&action)) {
            TRY(look_up_revision(client, change->key, change->revision, !change->value));
        }
        actions.push_back(std::move(action));
    }
    if (on_clients.compact_revision != 0) {
        actions.emplace_back(
            kvstore::Compact{.revision = kvstore::Revision(on_clients.compact_revision), .erase = on_clients.erase});
    }
    return actions;
}

// Returns an encoding that is equal for identical commands. Each encryption of a value gives a different ciphertext.
Bytes intent_of(kvstore::Proposal proposal, const crypto::Keyring& keyring) {
    proposal.nonce = {};
    proposal.expires_ms = 0;
    auto* change = std::get_if<kvstore::KeyChange>(&proposal.actions.front());
    const bool is_valid =
        change == nullptr || !change->value || crypto::decrypt_value(keyring, change->key, *change->value).has_value();
    proposal.nonce.front() = is_valid ? 1 : 0;  // Plaintext under an encrypted prefix is not the same value.
    return kvstore::encode_proposal(proposal);
}

// Approves the oldest pending proposal that is identical to `own` and older, and returns it. Returns nullopt if there
// is none that the caller's party can approve.
Answer<std::optional<ProposalRecord>> join_identical(client::Client& client, const ProposalFormatter& formatter,
                                                     const kvstore::PrefixRule* rule, const ProposalRecord& own) {
    Answer<std::vector<ProposalRecord>> listed = list_proposals_under(client, formatter.rules, rule);
    if (!listed && listed.error().exit == Exit::not_allowed) {
        return rule == nullptr ? refuse_no_approver(formatter.roster)
                               : refuse(Exit::not_allowed, "not_allowed",
                                        "proposing a change needs the read permission on the rule's whole prefix, " +
                                            printable(rule->prefix, TextForm::plain));
    }
    std::vector<ProposalRecord> records = TRY(std::move(listed));
    const Bytes intent = intent_of(*own.content, formatter.keyring);
    for (ProposalRecord& record : records) {
        if (record.key == own.key) {
            break;
        }
        if (record.state == ProposalState::proposed && intent_of(*record.content, formatter.keyring) == intent) {
            const client::WriteResult result = TRY(send_proposal_step(client, ProposalStepKind::approve, record));
            if (result.outcome.status == kvstore::Status::ok) {
                note_execution(record, result);
                return std::optional(record);
            }
        }
    }
    return std::optional<ProposalRecord>();
}

Answer<ProposalRecord> submit_proposal(client::Client& client, const ProposalFormatter& formatter,
                                       const kvstore::PrefixRule* rule, const kvstore::Proposal& proposal) {
    ProposalRecord own{kvstore::proposal_key(kvstore::proposal_id(kvstore::encode_proposal(proposal)), rule), proposal};
    const std::optional<ProposalRecord> joined = TRY(join_identical(client, formatter, rule, own));
    if (joined) {
        return *joined;
    }
    const client::WriteResult result = TRY(send_proposal_step(client, ProposalStepKind::propose, own));
    TRY(judge_proposal_step(result, proposal, true));
    note_execution(own, result);
    if (own.state == ProposalState::done) {
        return own;
    }
    // If another party proposed the same at the same time, all parties converge on the older proposal.
    const std::optional<ProposalRecord> older = join_identical(client, formatter, rule, own).value_or(std::nullopt);
    TRY(older ? send_proposal_step(client, ProposalStepKind::withdraw, own) : result);
    return older.value_or(own);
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
        TRY(formatter.keyring.check_cluster(cluster).map_error(failure_of));
    }
    if (change.value && !globals.raw_values) {
        TRY(crypto::encrypt_value(formatter.keyring, change.key, *change.value).map_error(failure_of));
    }
    return *rule;
}

Answer<Exit> propose_without_epoch(const Globals& globals, ApproverClient& approver,
                                   std::vector<kvstore::Action> actions, std::uint64_t lifetime_ms,
                                   const Waiting& waiting) {
    client::Client& client = approver.client();
    kvstore::RuleBook rules = TRY(read_prefix_rules(client));
    ProposalFormatter formatter = formatter_for(globals, client, std::move(rules));
    kvstore::Proposal proposal;
    proposal.cluster = client.cluster().cluster_id;
    crypto::fill_random(proposal.nonce);
    proposal.expires_ms = hlc_in(lifetime_ms).wall_ms();
    proposal.actions = std::move(actions);
    std::optional<kvstore::PrefixRule> rule;
    if (auto* change = std::get_if<kvstore::KeyChange>(&proposal.actions.front())) {
        rule = TRY(prepare_key_change(globals, proposal.cluster, formatter, *change));
    }
    proposal.approvers = rule ? kvstore::approvers_digest(*rule) : kvstore::approvers_digest(formatter.roster);
    TRY(kvstore::check_proposal(proposal).map_error(failure_of));
    warn_of_unowned_prefixes(formatter.roster, proposal);

    ProposalRecord record = TRY(submit_proposal(client, formatter, rule ? &*rule : nullptr, proposal));
    record = refreshed_proposal(client, record);
    print(globals.format == OutputFormat::json ? "" : formatter.text(record));
    return follow_proposal(approver, formatter, record, waiting);
}

// Returns true if an approver has already proposed these actions as a membership change.
bool is_pending_as_epoch(const Outlook& outlook, const consensus::Actions& actions) {
    consensus::Roster next = outlook.roster.successor();
    next.actions = actions;
    return std::ranges::any_of(outlook.proposals, [&](const auto& each) { return is_same_change(each.roster, next); });
}

Answer<bool> needs_epoch(ApproverClient& approver, const Outlook& outlook, const consensus::Actions& actions) {
    if (!outlook.roster.policy || is_pending_as_epoch(outlook, actions)) {
        return true;
    }
    const Answer<void> supported = require_shared_records(approver.client());
    if (!supported && supported.error().exit != Exit::negative) {
        return tl::unexpected(supported.error());
    }
    return !supported;
}

// Returns true if the proposer has retracted a membership change that would still be open.
Answer<bool> replaces_membership_change(client::Client& client, const consensus::Roster& roster,
                                        const ProposalRecord& record) {
    if (!record.rule_prefix().empty() || std::ranges::count(record.parties(), record.party) == 0) {
        return false;
    }
    const consensus::Governance governance = TRY(read_retractions(client));
    return std::ranges::any_of(governance.retractions, [&](const consensus::Retraction& each) {
        return each.until >= hlc_in(0) && approver_name(roster, each.author) == record.party;
    });
}

}  // namespace

ProposalFormatter formatter_for(const Globals& globals, const client::Client& client, kvstore::RuleBook rules) {
    return {client.cluster().membership().roster(), std::move(rules), keyring_of(globals).value_or(crypto::Keyring())};
}

Answer<Exit> propose_operations(const Globals& globals, const ProposedOperations& operations) {
    const Waiting waiting = waiting_of(globals, operations.no_wait);
    const std::uint64_t lifetime_ms = TRY(lifetime_ms_of(operations));
    if (operations.new_epoch) {
        return operations.on_records.empty()
                   ? propose_change(globals, operations)
                   : refuse_input(
                         "--new-epoch cannot be used with the operations rule, erase, lock-idle-time, put and del");
    }
    ApproverClient approver = TRY(ApproverClient::open(globals));
    consensus::Actions on_clients;
    if (operations.words.actions != consensus::Actions()) {
        const Outlook outlook = TRY(approver.look());
        const std::vector<kvstore::ClientRecord> clients = TRY(known_clients(approver.client()));
        on_clients = TRY(actions_with_organizations(operations.words, clients));
        const bool as_epoch = TRY(operations.on_records.empty() ? needs_epoch(approver, outlook, on_clients) : false);
        if (as_epoch) {
            return propose_change(globals, operations, approver);
        }
    }
    TRY(operations.on_records.empty() ? Answer<void>() : require_shared_records(approver.client()));
    std::vector<kvstore::Action> actions = TRY(complete_actions(approver.client(), on_clients, operations.on_records));
    return propose_without_epoch(globals, approver, std::move(actions), lifetime_ms, waiting);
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
    if (record.state == ProposalState::proposed) {
        warn_of_unowned_prefixes(formatter.roster, *record.content);
        // A client does not know for which party it approves a key change, so only an approver skips the confirmation.
        const std::vector<std::string> parties = record.parties();
        const bool has_approved = record.rule_prefix().empty() &&
                                  std::ranges::count(parties, approver_name(formatter.roster, approver.key())) > 0;
        const bool replaces_change = TRY(replaces_membership_change(approver.client(), formatter.roster, record));
        const bool replaces_another =
            replaces_change || list.has_retracted(record.party, record.organization, record.key);
        TRY(has_approved ? Answer<void>()
                         : confirm_approval(globals, choice, record.id(), formatter.text(record), replaces_another));
        const client::WriteResult result =
            TRY(send_proposal_step(approver.client(), ProposalStepKind::approve, record));
        const Answer<void> judged = judge_proposal_step(result, *record.content, false);
        if (judged) {
            note_execution(latest, result);
        }
        latest = refreshed_proposal(approver.client(), latest);
        // Other parties may have completed the approvals while the user was reading.
        TRY(latest.state == ProposalState::done ? Answer<void>() : judged);
    }
    return follow_proposal(approver, formatter, latest, waiting_of(globals, choice.no_wait));
}

Answer<Exit> withdraw_proposal(const Globals& globals, ApproverClient& approver, const ProposalRecord& record) {
    const client::WriteResult result = TRY(send_proposal_step(approver.client(), ProposalStepKind::withdraw, record));
    const ProposalRecord left = TRY(reread_proposal(approver.client(), record));
    if (result.outcome.status == kvstore::Status::not_found) {
        return left.state == ProposalState::done
                   ? refuse_decided_change()
                   : refuse(Exit::negative, "not_found",
                            fmt::format("change {} has no approval of yours to withdraw", record.id()));
    }
    TRY(judge(result));
    return report_withdrawal(globals, record.id(), left.parties());
}

std::optional<ProposalRecord> find_past_proposal(const Globals& globals, client::Client& client,
                                                 const std::string& id) {
    std::optional<ProposalRecord> found;
    if (id.empty() || !require_shared_records(client)) {
        return found;
    }
    const ProposalList past =
        ProposalFeed(client).start(true, globals.timeout_or(default_timeout_ms)).value_or(ProposalList());
    for (const ProposalRecord& record : past.records) {
        if (record.ended.value != 0 && record.full_id().starts_with(id)) {
            found = record;
        }
    }
    return found;
}

}  // namespace loyal::cli
