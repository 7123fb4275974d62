#include "gateway/etcd/key_proposals.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/safe_text.h"
#include "client/recipes/keys.h"
#include "crypto/encrypted_value.h"
#include "kvstore/journal/journal.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::gateway {

namespace {

using client::ProposalRecord;
using client::ProposalState;
using kvstore::ApprovalState;

constexpr std::int64_t proposal_page_default = 100, proposal_page_max = 1'000;
constexpr std::size_t proposal_page_bytes = 4U << 20U;  // A page ends with the value that reaches this size.
constexpr std::uint64_t proposal_lifetime_default_ms = 86'400'000;

// Unlike outer(), keeps 0 for "none".
std::int64_t outer_or_none(kvstore::Revision revision) {
    return revision.value == 0 ? 0 : outer(revision);
}

Ending invalid_proposal(const Error& error) {
    return {Code::invalid_argument, error.message};
}

const kvstore::KeyChange* change_in(const ProposalRecord& record) {
    return record.content ? record.content->key_change() : nullptr;
}

Reply<kvstore::KeyChange> requested_change(const etcd::ProposeRequest& request) {
    if (request.key().empty()) {
        return errors::empty_key;
    }
    if (request.has_value() == request.delete_()) {
        return refuse(Code::invalid_argument, R"(pass either "value" or "delete": true)");
    }
    if (request.repeat() && request.delete_()) {
        return refuse(Code::invalid_argument, R"("repeat" applies only to a value; omit it)");
    }
    // etcd's revision 1 is the empty store.
    if (request.mod_revision() < 2 && (request.mod_revision() != 0 || request.delete_())) {
        return refuse(
            Code::invalid_argument,
            "mod_revision must be the one that /v3/kv/range returns for the key; omit it only to create a key");
    }
    if (request.after_revision() < 0 || request.expires() < 0) {
        return refuse(Code::invalid_argument, "expires and after_revision must not be negative");
    }
    return kvstore::KeyChange{bytes_of(request.key()), inner(request.mod_revision()),
                              request.has_value() ? std::optional(bytes_of(request.value())) : std::nullopt};
}

Reply<std::uint64_t> lifetime_ms_until(std::int64_t expires_s) {
    if (expires_s == 0) {
        return proposal_lifetime_default_ms;
    }
    const auto now_ms = static_cast<std::int64_t>(client::local_time_ms());
    if (expires_s <= now_ms / 1'000) {
        return refuse(Code::failed_precondition, "the time in expires has passed; pass a later one to propose again");
    }
    if (expires_s > (now_ms + static_cast<std::int64_t>(limits::proposal_ms_max)) / 1'000) {
        return refuse(Code::invalid_argument, "expires must be in seconds since 1970, and at most 30 days from now");
    }
    return static_cast<std::uint64_t>(expires_s * 1'000 - now_ms);
}

std::unexpected<Ending> refuse_unreadable_proposals() {
    return refuse(
        Code::permission_denied,
        "this needs the read permission on the whole prefix of the `approved` rule; grant it to the user's client");
}

ProposalError error_of_proposal_read(const client::Failure& failure) {
    return failure.status == kvstore::Status::denied ? ProposalError(refuse_unreadable_proposals().error()) : failure;
}

std::unexpected<Ending> refuse_closed_proposal(ProposalState state) {
    return refuse(Code::failed_precondition,
                  fmt::format("nothing was approved: the proposal {}; read the key and propose again",
                              state == ProposalState::stale ? "is stale, because its key, rule or cluster has changed"
                              : state == ProposalState::withdrawn ? "was withdrawn"
                              : state == ProposalState::expired   ? "has expired"
                              : state == ProposalState::rejected  ? "was rejected"
                                                                  : "is no longer pending"));
}

std::unexpected<Ending> refuse_applied_change() {
    return refuse(Code::failed_precondition, "the change has already been applied; propose another one to undo it");
}

// Explains the statuses of kvstore/state/proposal_executor.h.
std::unexpected<ProposalError> refuse_proposal_step(const client::StepOutcome& step) {
    const auto refused = [](Code code, const char* why) { return std::unexpected<ProposalError>(Ending{code, why}); };
    const client::Failure failure = client::answer_to(*step.failed).error();
    if (failure.violates_rule || failure.verdict != client::Verdict::refused) {
        return std::unexpected<ProposalError>(failure);
    }
    switch (failure.status) {
        case kvstore::Status::denied:
            return refused(Code::permission_denied,
                           "the user's client must belong to a party of the rule (see `loyal rule list`), and have the "
                           "write permission on the key");
        case kvstore::Status::mismatch:
            return refused(Code::failed_precondition,
                           "the key has another mod_revision, or its rule has just changed; read the key, and unless "
                           "it already has this change, propose with its mod_revision");
        case kvstore::Status::exists:
            return refused(Code::failed_precondition,
                           "the user's party has withdrawn from this proposal or rejected it, which is final; propose "
                           "the change again");
        case kvstore::Status::invalid:
            return refused(Code::failed_precondition,
                           "the replicas rejected the proposal's expiry time; check expires and the gateway's clock");
        case kvstore::Status::not_found:
            return std::unexpected<ProposalError>(refuse_closed_proposal(step.record.state).error());
        default: return std::unexpected<ProposalError>(failure);
    }
}

// Returns the ID of the proposal that got an approval in the revision before `executed`. Returns an empty string if
// there is none, or if that revision is compacted.
client::Answer<std::string> id_approved_before(client::Client& client, const kvstore::PrefixRule& rule,
                                               kvstore::Revision executed) {
    const kvstore::Revision approved = executed.minus(1);
    kvstore::Range keys = client::with_prefix(text_of(kvstore::changes_prefix_of(rule.prefix)));
    keys.limit = 1;
    keys.keys_only = true;
    keys.revision = approved;
    keys.selection = kvstore::Selection{.modified = {approved, approved}};
    const client::ReadResult read = client.read_sync(keys);
    const bool is_unknown = read.status == kvstore::Status::compacted || read.status == kvstore::Status::too_large;
    TRY(is_unknown ? client::Answer<void>() : client::answer_to(read));
    return read.range.items.empty()
               ? std::string()
               : string_of(read.range.items.front().key).substr(keys.begin.size(), client::proposal_id_digits);
}

// Returns true if the key may have been created and deleted after the revision `after` without leaving evidence. Any
// other change names a revision of its key, and so cannot be applied twice.
ProposalReply<bool> may_repeat_unseen(client::Client& client, const kvstore::PrefixRule& rule,
                                      const kvstore::KeyChange& change, kvstore::Revision after) {
    if (change.revision.value != 0 || rule.has(kvstore::seal_write_once)) {
        return false;
    }
    const client::ReadResult past = client.read_sync(
        kvstore::Range{.begin = change.key, .keys_only = true, .revision = std::max(after, kvstore::Revision(1))});
    if (past.status == kvstore::Status::future_revision) {
        return refuse(Code::invalid_argument, "after_revision must not exceed the current revision");
    }
    if (past.status != kvstore::Status::compacted) {
        TRY(client::answer_to(past));
        return false;
    }
    const client::ReadResult journal =
        client.read_sync(kvstore::Range{.begin = kvstore::journal_entry_key(rule.prefix, 1),
                                        .limit = 1,
                                        .keys_only = true,
                                        .history = true,
                                        .authors = true,
                                        .seals = true});
    TRY(journal.verdict() == client::Verdict::refused ? client::Answer<void>() : client::answer_to(journal));
    return journal.range.items.empty() || !journal.range.items.front().seal.has(kvstore::seal_system);
}

// Fails if the version that the change replaces has the same value.
ProposalReply<void> check_value_differs(client::Client& client, const kvstore::KeyChange& change,
                                        const crypto::Keyring& keyring) {
    if (!change.value || change.revision.value == 0) {
        return {};
    }
    const auto current = client::find_current_result(client, change, keyring);
    if (!current && current.error().status != kvstore::Status::mismatch) {
        return std::unexpected(error_of_proposal_read(current.error()));
    }
    if (current && (!*current || (*current)->revision != change.revision)) {
        return {};
    }
    return refuse(Code::failed_precondition,
                  fmt::format(R"(nothing was proposed or approved: {}; to write it again, add "repeat": true)",
                              current ? "the key already has this value" : current.error().why));
}

bool is_full_proposal_id(std::string_view id) {
    return id.size() == client::proposal_id_digits &&
           id.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

// Returns the caller's party if its approval has this state, and otherwise an empty string.
std::string own_party(const ProposalRecord& record, ApprovalState state) {
    for (const std::string& party : record.parties(state)) {
        if (record.approvals.at(party).is_own) {
            return party;
        }
    }
    return {};
}

}  // namespace

std::expected<std::string, std::string> plain_value(const crypto::Keyring* keyring, ByteView key, Bytes value) {
    const Result<void> decrypted = keyring != nullptr ? crypto::decrypt_value(*keyring, key, value) : Result<void>();
    if (decrypted) {
        return string_of(value);
    }
    if (decrypted.error().code == Errc::not_found) {
        return std::unexpected<std::string>(
            "the value is encrypted, and the user lacks its keyring or key; give the user the writer's keyring");
    }
    return std::unexpected(fmt::format("the value {}; it must be written or proposed again with the keyring",
                                       crypto::has_encrypted_value_marker(value)
                                           ? "is not a valid ciphertext for this key"
                                           : "is plaintext under an encrypted prefix"));
}

// ---- Requests

ProposalReply<etcd::Proposal> KeyProposals::propose(const etcd::ProposeRequest& request) {
    kvstore::KeyChange change = TRY(requested_change(request));
    if (change.value && keyring_) {
        TRY(crypto::encrypt_value(*keyring_, change.key, *change.value).transform_error(invalid_proposal));
    }
    kvstore::Proposal proposal;
    proposal.actions.emplace_back(change);
    TRY(kvstore::check_proposal(proposal).transform_error(invalid_proposal));

    rules_ = TRY(client::read_prefix_rules(client_));
    const kvstore::Revision after = inner(request.after_revision());
    std::optional<etcd::Proposal> applied = TRY(find_applied(change, after));
    if (applied) {
        return *applied;
    }
    TRY(request.repeat() ? ProposalReply<void>() : check_value_differs(client_, change, keyring()));
    ProposalReply<etcd::Proposal> submitted = submit(change, request.expires(), after);
    // Another party may have completed the same change meanwhile, which then caused the refusal.
    if (submitted ? submitted->state() == client::state_name(ProposalState::stale)
                  : std::holds_alternative<Ending>(submitted.error())) {
        applied = TRY(find_applied(change, after));
    }
    return applied ? *applied : submitted;
}

ProposalReply<etcd::ProposalListResponse> KeyProposals::list(const etcd::ProposalListRequest& request) {
    if (request.limit() < 0 || request.limit() > proposal_page_max || request.after_revision() < 0) {
        return refuse(Code::invalid_argument,
                      fmt::format("limit must be 1 to {}, and after_revision must not be negative", proposal_page_max));
    }
    const client::ProposalFilter filter{
        .only_key_changes = true,
        .key = bytes_of(request.prefix()),
        .is_prefix = true,
        .after = inner(request.after_revision()),
        .count_max = static_cast<std::size_t>(request.limit() != 0 ? request.limit() : proposal_page_default),
        .bytes_max = proposal_page_bytes};
    client::ProposalList listed = TRY(client::list_proposals(client_, filter));
    rules_ = std::move(listed.rules);
    const auto needs_approvals = [](const kvstore::PrefixRule& rule) { return rule.has(kvstore::seal_approved); };
    if (!listed.reads_changes && std::ranges::any_of(rules_.rules, needs_approvals)) {
        return refuse_unreadable_proposals();
    }
    etcd::ProposalListResponse response;
    response.set_next_after_revision(outer_or_none(listed.next_after));
    for (const ProposalRecord& record : listed.records) {
        *response.add_proposals() = describe(record);
    }
    return response;
}

ProposalReply<etcd::Proposal> KeyProposals::get(const etcd::ProposalRequest& request) {
    const ProposalRecord record = TRY(find(request.id()));
    return describe(record);
}

ProposalReply<etcd::Proposal> KeyProposals::approve(const etcd::ApproveRequest& request) {
    const ProposalRecord record = TRY(find(request.id()));
    if (!record.content) {
        return refuse_unreadable_proposals();
    }
    if (record.state != ProposalState::done) {
        if (record.state != ProposalState::proposed) {
            return refuse_closed_proposal(record.state);
        }
        // Refuse a value that cannot be decrypted: the caller cannot have seen it, and readers with the same keyring
        // could not use it.
        if (const std::string why = describe(record).value_error(); !why.empty()) {
            return refuse(Code::failed_precondition, "nothing was approved: " + why);
        }
        if (const kvstore::KeyChange* change = change_in(record); change != nullptr && !request.repeat()) {
            TRY(check_value_differs(client_, *change, keyring()));
        }
    }
    TRY(check_not_canceled());
    const client::StepOutcome step = client::give_approval(client_, record);
    if (step.failed) {
        return refuse_proposal_step(step);
    }
    return describe(step.record);
}

ProposalReply<etcd::Proposal> KeyProposals::withdraw(const etcd::ProposalRequest& request) {
    ProposalRecord record = TRY(find(request.id()));
    if (record.ended.value == 0 && record.state != ProposalState::expired) {
        TRY(check_not_canceled());
        const client::StepOutcome step = client::withdraw_approval(client_, record);
        if (step.failed && step.failed->outcome.status != kvstore::Status::not_found) {
            return refuse_proposal_step(step);
        }
        record = TRY(find(request.id()));
    }
    if (record.state == ProposalState::done) {
        return refuse_applied_change();
    }
    const std::string party = own_party(record, ApprovalState::withdrawn);
    if (party.empty() && record.state != ProposalState::withdrawn && record.state != ProposalState::expired) {
        return refuse(
            Code::failed_precondition,
            "this proposal has no approval that the user may withdraw; /v3/loyal/proposals/get shows its approvals");
    }
    if (!party.empty() && change_in(record) != nullptr) {
        TRY(withdraw_duplicates(record, party));
    }
    return describe(record);
}

ProposalReply<etcd::Proposal> KeyProposals::reject(const etcd::ProposalRequest& request) {
    ProposalRecord record = TRY(find(request.id()));
    if (record.ended.value == 0 && record.executed_before.value == 0 && record.state != ProposalState::expired) {
        TRY(check_not_canceled());
        const client::StepOutcome step = client::reject_proposal(client_, record);
        // These two statuses mean that the proposal has ended, or that its rule has changed.
        if (step.failed && step.failed->outcome.status != kvstore::Status::not_found &&
            step.failed->outcome.status != kvstore::Status::mismatch) {
            return refuse_proposal_step(step);
        }
        record = TRY(find(request.id()));
    }
    if (record.state == ProposalState::done || record.executed_before.value != 0) {
        return refuse_applied_change();
    }
    const std::string party = own_party(record, ApprovalState::rejected);
    if (!party.empty() && change_in(record) != nullptr) {
        TRY(withdraw_duplicates(record, party));
    }
    return describe(record);
}

// ---- Helpers for the requests

const crypto::Keyring& KeyProposals::keyring() const {
    static const crypto::Keyring none;
    return keyring_ ? *keyring_ : none;
}

Reply<void> KeyProposals::check_not_canceled() const {
    return canceled_.stop_requested() ? Reply<void>(errors::timed_out) : Reply<void>();
}

ProposalReply<ProposalRecord> KeyProposals::find(const std::string& id) {
    if (!is_full_proposal_id(id)) {
        return refuse(Code::invalid_argument,
                      "id must be the full ID of 64 lowercase hexadecimal digits, as in /v3/loyal/proposals/list");
    }
    rules_ = TRY(client::read_prefix_rules(client_));
    std::optional<ProposalRecord> record = TRY(client::find_proposal(client_, rules_, id, true));
    if (!record) {
        return refuse(Code::not_found,
                      "no change of a key that the user may read has this ID. If the proposal is compacted or its rule "
                      "removed, read the key instead. Other kinds of proposals need `loyal proposals`");
    }
    return std::move(*record);
}

ProposalReply<std::optional<etcd::Proposal>> KeyProposals::find_applied(const kvstore::KeyChange& change,
                                                                        kvstore::Revision after) {
    const auto found = client::find_applied_change(client_, change, keyring(), after);
    if (!found && found.error().status == kvstore::Status::mismatch) {
        return refuse(Code::failed_precondition,
                      found.error().why + "; if it is a new change, pass the current revision as after_revision");
    }
    const std::optional<kvstore::Item> version = TRY(found.transform_error(error_of_proposal_read));
    if (!version) {
        return std::nullopt;
    }
    etcd::Proposal applied = describe(change);
    applied.set_state(std::string(client::state_name(ProposalState::done)));
    applied.set_revision(outer(version->revision));
    applied.mutable_approved_by()->Add(version->seal.approvers.begin(), version->seal.approvers.end());
    if (const kvstore::PrefixRule* rule = rules_.covering(change.key)) {
        const std::string id =
            TRY(id_approved_before(client_, *rule, version->revision).transform_error(error_of_proposal_read));
        const std::optional<ProposalRecord> record =
            TRY(is_full_proposal_id(id) ? client::find_proposal(client_, rules_, id, true)
                                        : std::optional<ProposalRecord>());
        if (record && record->ended == version->revision) {
            applied = describe(*record);
        }
    }
    const kvstore::Revision now = TRY(client::read_revision_of(client_, change.key));
    applied.set_superseded(now != (change.value ? version->revision : kvstore::Revision()));
    return applied;
}

ProposalReply<etcd::Proposal> KeyProposals::submit(const kvstore::KeyChange& change, std::int64_t expires_s,
                                                   kvstore::Revision after) {
    const kvstore::PrefixRule* rule = rules_.covering(change.key);
    if (rule == nullptr || !rule->has(kvstore::seal_approved)) {
        return refuse(Code::failed_precondition,
                      fmt::format("the key {} is not under the rule `approved`; write it directly",
                                  shown_key(text_of(change.key))));
    }
    const std::vector<ProposalRecord> records = TRY(proposals_of(change));
    TRY(check_not_withdrawn(records, after));
    if (const ProposalRecord* ended = client::find_ended_approval(records);
        ended != nullptr && ended->own_vote()->revision > after) {
        return refuse(
            Code::failed_precondition,
            fmt::format(
                R"(the user's party has already voted on this change, and {}; to propose it again, add "after_revision": {})",
                ended->is_overtaken ? "another change of the key came first" : "it was rejected",
                outer(ended->own_vote()->revision)));
    }
    Reply<std::uint64_t> lifetime_ms = lifetime_ms_until(expires_s);
    // Without after_revision, a new request looks like a late retry. It may then open a proposal, which takes effect
    // only if another party approves its new ID.
    const bool may_repeat = TRY(may_repeat_unseen(client_, *rule, change, after));
    if (lifetime_ms && may_repeat &&
        (after.value != 0 || rule->approvals == 1 ||
         std::ranges::contains(records, ProposalState::proposed, &ProposalRecord::state))) {
        lifetime_ms = refuse(
            Code::failed_precondition,
            "the history is compacted and the prefix has no journal, so this may repeat a change whose key was deleted "
            "since; if it is a new change, pass the current revision as after_revision, or approve it by its id");
    }
    if (!lifetime_ms) {
        // An earlier attempt may have approved a proposal that is still pending.
        for (const ProposalRecord& record : records) {
            const std::string party = own_party(record, ApprovalState::counted);
            if (!party.empty() && record.state == ProposalState::proposed) {
                return describe(record);
            }
        }
        return std::unexpected(lifetime_ms.error());
    }
    const kvstore::Proposal proposal = client::draft_proposal(client_, rule, {change}, *lifetime_ms);
    TRY(check_not_canceled());
    const client::KnownProposals known{records, !may_repeat};
    const client::StepOutcome step = TRY(client::submit_proposal(client_, rules_, proposal, keyring(), known));
    if (step.failed) {
        return refuse_proposal_step(step);
    }
    return describe(step.record);
}

ProposalReply<std::vector<ProposalRecord>> KeyProposals::proposals_of(const kvstore::KeyChange& change) {
    const etcd::Proposal wanted = describe(change);
    const auto is_same = [&](const ProposalRecord& record) {
        const kvstore::KeyChange* other = change_in(record);
        if (other == nullptr || other->key != change.key || other->revision != change.revision) {
            return false;
        }
        const etcd::Proposal found = describe(*other);
        return other->value == change.value ||
               (found.has_value() && wanted.has_value() && found.value() == wanted.value());
    };
    client::ProposalFilter filter{.selects = is_same};
    filter.narrow_to(change);
    return client::list_proposals_under(client_, rules_, rules_.covering(change.key), filter)
        .transform_error(error_of_proposal_read);
}

ProposalReply<void> KeyProposals::withdraw_duplicates(const ProposalRecord& record, const std::string& party) {
    const std::vector<ProposalRecord> records = TRY(proposals_of(*change_in(record)));
    for (const ProposalRecord& other : records) {
        const auto own = other.approvals.find(party);
        if (own != other.approvals.end() && own->second.state != ApprovalState::withdrawn &&
            own->second.state != ApprovalState::rejected &&
            own->second.revision < record.approvals.at(party).revision) {
            const client::StepOutcome step = client::withdraw_approval(client_, other);
            if (step.record.state == ProposalState::done) {
                return refuse_applied_change();
            }
            if (step.failed && step.failed->outcome.status != kvstore::Status::not_found) {
                return refuse_proposal_step(step);
            }
        }
    }
    return {};
}

ProposalReply<void> KeyProposals::check_not_withdrawn(const std::vector<ProposalRecord>& records,
                                                      kvstore::Revision after) {
    kvstore::Revision withdrawn;
    for (const ProposalRecord& record : records) {
        const std::string party = own_party(record, ApprovalState::withdrawn);
        // After simultaneous proposals, a party withdraws from its own one only to approve the oldest.
        const auto is_approved = [&party](const ProposalRecord& each) {
            return each.state == ProposalState::proposed && std::ranges::contains(each.parties(), party);
        };
        if (!party.empty() && std::ranges::none_of(records, is_approved)) {
            withdrawn = std::max(withdrawn, record.approvals.at(party).revision);
        }
    }
    if (withdrawn <= after) {
        return {};
    }
    return refuse(
        Code::failed_precondition,
        fmt::format(R"(the user's party has withdrawn from this change; to propose it again, add "after_revision": {})",
                    outer(withdrawn)));
}

// ---- Responses

etcd::Proposal KeyProposals::describe(const kvstore::KeyChange& change) const {
    etcd::Proposal described;
    described.set_key(string_of(change.key));
    described.set_mod_revision(outer_or_none(change.revision));
    described.set_delete_(!change.value);
    if (!change.value) {
        return described;
    }
    const auto value = plain_value(keyring_.get(), change.key, *change.value);
    value ? described.set_value(*value) : described.set_value_error(value.error());
    return described;
}

etcd::Proposal KeyProposals::describe(const ProposalRecord& record) const {
    const kvstore::KeyChange* change = change_in(record);
    etcd::Proposal described = change != nullptr ? describe(*change) : etcd::Proposal();
    described.set_id(record.full_id());
    // A proposal that a party has sent again after its execution must not look like one that waits for approvals.
    const kvstore::Revision executed = record.state == ProposalState::done ? record.ended : record.executed_before;
    described.set_state(std::string(client::state_name(executed.value != 0 ? ProposalState::done : record.state)));
    described.set_revision(outer_or_none(executed));
    described.set_prefix(string_of(record.rule_prefix()));
    described.set_proposer(record.proposer);
    described.set_organization(record.organization);
    described.set_proposed_revision(outer_or_none(record.created));
    if (record.content) {
        described.set_expires(static_cast<std::int64_t>(record.content->expires_ms / 1'000));
    }
    const kvstore::PrefixRule* rule = rules_.covering(record.rule_prefix());
    if (rule != nullptr && (!record.content || record.content->approvers == kvstore::approvers_digest(*rule))) {
        described.set_approvals_needed(rule->approvals);
    }
    for (const auto& [party, approval] : record.approvals) {
        if (approval.state == ApprovalState::counted) {
            described.add_approved_by(party);
        } else if (approval.state == ApprovalState::lapsed) {
            described.add_void_approvals(party);
        } else if (approval.state == ApprovalState::rejected) {
            described.add_rejected_by(party);
        } else {
            described.add_withdrawn_by(party);
            described.set_withdrawn_revision(std::max(described.withdrawn_revision(), outer(approval.revision)));
        }
    }
    return described;
}

}  // namespace loyal::gateway
