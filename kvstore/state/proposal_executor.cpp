#include "kvstore/state/proposal_executor.h"

#include <algorithm>

#include "kvstore/operation/governed_clients.h"
#include "kvstore/operation/long_keys.h"
#include "kvstore/operation/system_keys.h"
#include "kvstore/state/protection.h"

namespace loyal::kvstore {
namespace {

// Returns the minimum lease TTL of a proposal that is not a key change. Such a proposal is charged to no quota, so that
// an organization whose quota is used up can still take part. Instead, while pending it counts toward its author's
// proposal limit for at least 10 minutes, plus 10 per 4 KiB, which bounds how fast it fills the history.
std::uint64_t cluster_proposal_ttl_ms_min(std::size_t bytes) {
    return 600'000 * (1 + bytes / 4'096);
}

// The longest time for which a key change stays stored after it has too few parties left, or no approvals. Until then,
// it is still charged to the quota, and clients can see its votes.
constexpr std::uint64_t withdrawn_change_ttl_ms = 3'600'000;

// Every step hashes its proposal, which takes several times as long as reading and decoding it. From feature version 10
// on, hashing this many bytes costs one work unit.
constexpr std::uint64_t hashed_bytes_per_unit = 256;

template <class Kind>
bool is_action(const Action& action) {
    return std::holds_alternative<Kind>(action);
}

}  // namespace

// ---- Planning a step

Result<void> ProposalExecutor::plan() {
    status_ = TRY(make_plan());
    return {};
}

Result<Status> ProposalExecutor::make_plan() {
    if (!writer_.has_seals() || !governor_.has_configuration()) {
        return Status::invalid;
    }
    if (const Status status = TRY(load()); status != Status::ok) {
        return status;
    }
    const Status status = check_approvers();
    if (step_.kind == ProposalStep::Kind::withdraw) {
        return plan_withdrawal(status == Status::ok);
    }
    if (status != Status::ok) {
        return status;
    }
    return step_.kind == ProposalStep::Kind::reject ? plan_rejection() : plan_approval();
}

// Proposing what is already pending approves it.
Result<Status> ProposalExecutor::load() {
    const bool proposes = step_.kind == ProposalStep::Kind::propose;
    // A seal is metadata of a key's version (flags, author's client and organization), not a checksum. is_system() is
    // true if the key exists and has the flag seal_system, which here means that the proposal is already stored.
    const SealedVersion stored = TRY(writer_.sealed_version(step_.key));
    if (!stored.is_system() && !proposes) {
        return Status::not_found;
    }
    const ByteView encoded = stored.is_system() ? stored.now.value : ByteView(step_.proposal);
    proposal_bytes_ = encoded.size();
    writer_.meter().add(price::key_change + proposal_bytes_ / price::result_bytes_per_unit);
    if (writer_.feature_version() >= consensus::feature_version_proposal_hashing) {
        hash_units_ = proposal_bytes_ / hashed_bytes_per_unit;
        writer_.meter().add(hash_units_);
    }
    auto decoded = decode_proposal(encoded);
    const bool is_known =  // Earlier releases cannot decode a newer action.
        decoded && feature_version_of(decoded->actions) <= writer_.feature_version();
    if (!is_known || !text_of(step_.key).ends_with(proposal_id(encoded).hex()) ||
        (proposes && !std::ranges::equal(encoded, step_.proposal))) {
        return proposes ? Status::invalid : Status::not_found;
    }
    proposal_ = std::move(*decoded);
    lease_ = stored.is_system() ? stored.now.lease : LeaseId();
    if (lease_.value != 0 && are_proposals_final()) {
        // Deleting the proposals of a removed organization can take several blocks.
        if (const auto lease = TRY(writer_.lease(lease_)); !lease || lease->ttl_ms == 0) {
            return Status::not_found;
        }
    }
    const Seal& proposer = stored.is_system() ? stored.seal : writer_.author();
    proposed_at_ = stored.is_system() ? stored.now.id.revision : writer_.meta().revision;
    proposer_ = stored.is_system() ? std::string(stored.author) : writer_.clients().find(proposer.client)->name;
    proposer_organization_ = proposer.organization;
    sponsor_ = proposer.organization.empty() ? sponsor_for(writer_.clients(), proposer.client) : proposer.organization;
    const std::vector<Bytes> keys =
        TRY(stored.is_system() ? writer_.items_of(lease_, LeaseItem::key) : std::vector<Bytes>());
    for (const Bytes& key : keys) {
        if (key.size() > step_.key.size()) {
            SealedVersion approval = TRY(writer_.sealed_version(key));
            approvals_.push_back({string_of(ByteView(key).subspan(step_.key.size() + 1)), std::move(approval.seal),
                                  text_of(approval.now.value) != approval_given,
                                  text_of(approval.now.value) == approval_rejected});
        }
    }
    return Status::ok;
}

Status ProposalExecutor::check_approvers() {
    const bool is_new = lease_.value == 0;
    const std::uint64_t now_ms = writer_.meta().hlc.wall_ms();
    if (proposal_.cluster != governor_.cluster_id() || proposal_.expires_ms <= now_ms) {
        return is_new ? Status::invalid : Status::not_found;
    }
    if (is_new && proposal_.expires_ms > now_ms + limits::proposal_ms_max) {
        return Status::invalid;
    }
    if (const KeyChange* change = proposal_.key_change()) {
        const PrefixRule* rule = writer_.prefix_rules().covering(change->key);
        if (rule == nullptr || !rule->has(seal_approved)) {
            return Status::mismatch;
        }
        rule_ = *rule;
    }
    if (proposal_.approvers != (rule_ ? approvers_digest(*rule_) : approvers_digest(governor_.configuration()))) {
        return Status::mismatch;
    }
    if (!is_new && !rule_ && writer_.proposals().have_approvers_changed_since(proposed_at_)) {
        return Status::mismatch;
    }
    const bool has_its_key =
        !is_new || step_.key == proposal_key(proposal_id(step_.proposal), rule_ ? &*rule_ : nullptr);
    return has_its_key ? Status::ok : Status::invalid;
}

// Without governance, one operator can change the rules.
std::size_t ProposalExecutor::approvals_needed() const {
    if (rule_) {
        return rule_->approvals;
    }
    const bool is_up_to_operator =
        governor_.policy() == nullptr && std::ranges::all_of(proposal_.actions, is_action<PrefixRule>);
    return is_up_to_operator ? 1 : governor_.configuration().approvals_needed();
}

std::string ProposalExecutor::party_of(const consensus::ClientId& id) const {
    const ClientRecord* client = writer_.clients().find(id);
    if (client == nullptr) {
        return "";
    }
    if (rule_) {
        return party_under(*rule_, proposal_.key_change()->key, id, *client);
    }
    if (!is_operator_or_approver(*client)) {
        return "";
    }
    if (const consensus::Approver* approver = governor_.configuration().approver(client->key)) {
        return approver->name;
    }
    const bool sets_rules =
        governor_.policy() == nullptr && std::ranges::all_of(proposal_.actions, is_action<PrefixRule>);
    return sets_rules || governor_.may_approve(client->key) ? client->name : "";
}

bool ProposalExecutor::has_too_few_parties() const {
    const auto rejections = static_cast<std::size_t>(std::ranges::count(approvals_, true, &Approval::is_rejection));
    // `refusals` counts withdrawals and rejections together, because a rejection also sets is_withdrawn.
    const auto refusals = static_cast<std::size_t>(std::ranges::count(approvals_, true, &Approval::is_withdrawn));
    const std::size_t withdrawals = refusals - rejections, needed = approvals_needed();
    const std::size_t parties = rule_ ? rule_->parties.size() : governor_.configuration().approvers.size();
    return (are_proposals_final() && is_rejected(rejections, withdrawals, parties, needed)) ||
           (writer_.feature_version() >= consensus::feature_version_dead_proposals &&
            is_ended_by_withdrawals(withdrawals, parties, needed));
}

Result<Status> ProposalExecutor::plan_approval() {
    const bool is_new = lease_.value == 0;
    party_ = party_of(writer_.author().client);
    if (party_.empty()) {
        return Status::denied;
    }
    // A proposal does not name its proposer, so another party can copy the request, get it ordered first and withdraw.
    // The original request must then reopen the proposal.
    reopens_ = !is_new && std::ranges::all_of(approvals_, &Approval::is_withdrawn);
    if (has_too_few_parties() || (reopens_ && step_.kind != ProposalStep::Kind::propose)) {
        return Status::not_found;
    }
    for (const Approval& each : approvals_) {
        if (each.party == party_ && each.is_withdrawn) {
            return Status::exists;
        }
        if (!each.is_withdrawn && party_of(each.author.client) == each.party) {
            approvers_.push_back(each.party);
        }
    }
    if (is_new &&
        writer_.leases().count_of(lease_owner()) >= (rule_ ? changes_per_party_max : proposals_per_approver_max)) {
        return Status::exhausted;
    }
    const std::size_t needed = approvals_needed();
    resumes_ = approvers_.size() >= needed;
    if (std::ranges::contains(approvers_, party_)) {
        party_.clear();
    } else {
        approvers_.insert(std::ranges::upper_bound(approvers_, party_), party_);
    }
    if (rule_ && !party_.empty()) {
        const std::uint64_t bytes = charged_bytes(step_.key, party_.size() + approval_given.size() + 1) +
                                    (is_new ? charged_bytes(step_.key, proposal_bytes_) : 0);
        if (const auto exceeded = writer_.ledger().exceeded_by_proposal(writer_.author().organization, bytes)) {
            return over_quota(*exceeded);
        }
    }
    executes_ = approvers_.size() >= needed;
    approvers_.resize(std::min(approvers_.size(), needed));
    const Status status = TRY(plan_actions());
    if (status == Status::ok) {
        result_ = encode_count(needed - approvers_.size());
    }
    return status;
}

// A party can withdraw even from a stale proposal, which earlier feature versions revive if its approvers return.
Status ProposalExecutor::plan_withdrawal(bool has_same_approvers) {
    const Seal& caller = writer_.author();
    const KeyChange* change = proposal_.key_change();
    const bool speaks_for_organization =
        change != nullptr && !caller.organization.empty() &&
        may(*writer_.clients().find(caller.client), {change->key, std::nullopt}, right_write);
    const auto own = std::ranges::find_if(approvals_, [&](const Approval& each) {
        return !each.is_withdrawn &&
               (each.author.client == caller.client || (speaks_for_organization && each.party == caller.organization));
    });
    if (own == approvals_.end()) {
        return Status::not_found;
    }
    party_ = own->party;
    own->is_withdrawn = true;
    closes_change_ = change != nullptr && (std::ranges::all_of(approvals_, &Approval::is_withdrawn) ||
                                           (has_same_approvers && has_too_few_parties()));
    return Status::ok;
}

// A rejection replaces the party's approval. No quota restricts it, because a party can reject each proposal only once.
Status ProposalExecutor::plan_rejection() {
    party_ = party_of(writer_.author().client);
    if (party_.empty()) {
        return Status::denied;
    }
    if (const auto own = std::ranges::find(approvals_, party_, &Approval::party);
        own != approvals_.end() && own->is_rejection) {
        party_.clear();
        return Status::ok;
    }
    std::erase_if(approvals_, [this](const Approval& each) { return each.party == party_; });
    approvals_.push_back({party_, writer_.author(), true, true});
    closes_change_ = rule_ && (std::ranges::all_of(approvals_, &Approval::is_withdrawn) || has_too_few_parties());
    return Status::ok;
}

Status ProposalExecutor::over_quota(const ExceededQuota& exceeded) {
    result_ = encode_exceeded_quota(exceeded);
    return Status::exhausted;
}

// ---- Planning the actions. Every approval checks them, and the last one executes them.

Result<Status> ProposalExecutor::plan_actions() {
    const consensus::Policy* policy = governor_.policy();
    replaced_bytes_ = executes_ ? proposal_bytes_ : 0;
    for (; action_ < proposal_.actions.size(); ++action_) {
        const Action& action = proposal_.actions[action_];
        Status status = Status::ok;
        if (const auto* rule = std::get_if<PrefixRule>(&action)) {
            status = TRY(plan_rule(*rule));
        } else if (const auto* erasure = std::get_if<RecordErasure>(&action)) {
            status = TRY(plan_erasure(*erasure));
        } else if (const auto* change = std::get_if<KeyChange>(&action)) {
            status = TRY(plan_key_change(*change));
        } else if (is_action<LockIdleTime>(action)) {
            continue;
        } else if (policy == nullptr) {
            status = Status::invalid;
        } else if (const auto* encryption = std::get_if<PrefixEncryption>(&action)) {
            status = plan_encryption(*encryption);
        } else if (const auto* compact = std::get_if<Compact>(&action)) {
            compaction_ = *compact;
            status = compact->revision > writer_.meta().revision ? Status::future_revision : Status::ok;
        } else {
            client_actions_.push_back(std::get<consensus::ClientAction>(action));
        }
        if (status != Status::ok) {
            return status;
        }
    }
    const auto adds = [](const consensus::ClientAction& each) {
        return each.kind == consensus::ClientAction::Kind::add;
    };
    if (std::ranges::any_of(client_actions_, adds) && !sponsor_.empty() && policy->named(sponsor_) == nullptr) {
        return Status::no_client;
    }
    // Client actions are checked against the existing clients only when the proposal is new. Otherwise one organization
    // could block a pending proposal by changing its own clients. Membership changes work the same way.
    writer_.meter().add(client_actions_.size() * limits::grants_per_client_max);
    const bool applies =
        lease_.value != 0 || client_actions_.empty() || actions_apply(writer_.clients(), client_actions_, *policy);
    return applies ? Status::ok : Status::no_client;
}

// The proposal's earlier actions count with the prefixes that they add, and not with those that they remove.
Status ProposalExecutor::plan_encryption(const PrefixEncryption& change) {
    const EncryptionRecords& records = writer_.encryption();
    if (change.remove) {
        return Status::ok;
    }
    writer_.meter().add(records.list().size());
    const bool fits = records.bytes_with(change.prefix) + encrypted_bytes_ <= encrypted_list_bytes_max;
    encrypted_bytes_ += change.prefix.size() + encrypted_prefix_overhead_bytes;
    return fits ? Status::ok : Status::exhausted;
}

Result<Status> ProposalExecutor::plan_key_change(const KeyChange& change) {
    const auto value_bytes = change.value ? std::optional(change.value->size()) : std::nullopt;
    // The prefix may have been recorded after the change was proposed.
    if (const auto violation =
            writer_.violation_of_encryption(CompareAndSet{.key = change.key, .value = change.value})) {
        result_ = encode_violation(*violation);
        return Status::denied;
    }
    if (const auto violation = TRY(violation_by(writer_, change.key, Intent::approved_change, value_bytes))) {
        result_ = encode_violation(*violation);
        return Status::denied;
    }
    const SealedVersion current = TRY(writer_.sealed_version(change.key));
    if (change.revision != (current.exists() ? current.now.id.revision : Revision())) {
        return Status::mismatch;
    }
    // A write of the key or a change of its rule ends a pending proposal. end_of() knows these only from feature
    // version 9 on, so the key's revision is checked too: its tombstone reveals an earlier write, until it is
    // compacted.
    if (lease_.value != 0 && are_proposals_final() &&
        (writer_.proposals().end_of(lease_) != ProposalEnd::none ||
         current.now.id.revision > std::max(proposed_at_, writer_.meta().discarded()))) {
        return Status::mismatch;
    }
    replaced_bytes_ += executes_ && current.exists() ? replaced_size(change.key, current.now.value) : 0;
    action_units_ += writer_.journal().work_units(change.key);
    const Growth growth = writer_.growth_of(change.key, value_bytes.value_or(0));
    const std::span<const Growth> puts(&growth, change.value ? 1 : 0);
    if (const auto violation = violation_of_shares(writer_, puts, JournalParty(proposer_, proposer_organization_))) {
        result_ = encode_violation(*violation);
        return Status::denied;
    }
    const auto exceeded = writer_.exceeded_quota(puts);
    return exceeded ? over_quota(*exceeded) : Status::ok;
}

// ---- Applying a step

std::uint64_t ProposalExecutor::work_units() const {
    // The first 2 is for writing the proposal's key and this step's vote. The second is for deleting both on execution.
    const std::size_t keys = 2 + (executes_ ? 2 + approvals_.size() + proposal_.actions.size() : 0);
    // Applying is estimated to repeat the work of planning, except for the hash.
    return writer_.meter().used() - hash_units_ + keys * price::key_change + (executes_ ? action_units_ : 0) +
           (proposal_bytes_ + replaced_bytes_) / price::bytes_per_unit;
}

Result<std::optional<Compact>> ProposalExecutor::apply() {
    const Seal system{seal_system};
    const auto ttl_ms = [this] { return proposal_.expires_ms - writer_.meta().hlc.wall_ms(); };
    if (lease_.value == 0) {
        lease_ = TRY(writer_.grant_unowned(
            lease_owner(), std::max(ttl_ms(), rule_ ? 0 : cluster_proposal_ttl_ms_min(proposal_bytes_))));
        TRY(writer_.put_key(step_.key, step_.proposal, lease_, system));
        if (const KeyChange* change = proposal_.key_change()) {
            writer_.proposals().add(step_.key, *change, lease_, writer_.meta().revision);
        }
    }
    if (!party_.empty()) {
        const std::string_view vote = step_.kind == ProposalStep::Kind::withdraw ? approval_withdrawn
                                      : step_.kind == ProposalStep::Kind::reject ? approval_rejected
                                                                                 : approval_given;
        TRY(writer_.put_key(view_of(string_of(step_.key) + "/" + party_), view_of(vote), lease_, system));
    }
    if (closes_change_ || reopens_) {
        LeaseRecord lease = TRY(writer_.lease(lease_)).value();
        const std::uint64_t now_ms = writer_.meta().lease_clock_ms;
        lease.expires_ms = reopens_ ? std::max(lease.expires_ms, now_ms + ttl_ms())
                                    : std::min(lease.expires_ms, now_ms + withdrawn_change_ttl_ms);
        writer_.put_lease(lease_, lease);
    }
    if (!executes_) {
        return std::nullopt;
    }
    writer_.end_revision();
    writer_.journal().set_proposal({proposer_, proposer_organization_, approvers_, proposal_.nonce});
    end_rivals();
    const bool is_finished = TRY(delete_and_erase());
    TRY(is_finished ? execute() : Result<void>());
    TRY(update_closed_prefixes(is_finished));
    if (!is_finished) {
        result_ = unfinished_result();
        return std::nullopt;
    }
    writer_.executed_proposals().push_back(encode_proposal(proposal_));
    const std::vector<Bytes> keys = TRY(writer_.items_of(lease_, LeaseItem::key));
    for (const Bytes& key : keys) {
        TRY(writer_.delete_key(key));
    }
    writer_.remove_lease(lease_);
    return compaction_;
}

// Ends the other pending proposals to change a key that this proposal writes or erases (from feature version 9 on).
void ProposalExecutor::end_rivals() {
    for (const Action& action : proposal_.actions) {
        if (const auto* erasure = std::get_if<RecordErasure>(&action)) {
            writer_.proposals().note_write(writer_, erasure->key);
        } else if (const auto* change = std::get_if<KeyChange>(&action)) {
            writer_.proposals().note_write(writer_, change->key);
        }
    }
}

Result<void> ProposalExecutor::execute() {
    for (const Action& action : proposal_.actions) {
        if (const auto* erasure = std::get_if<RecordErasure>(&action)) {
            const SealedVersion current = TRY(writer_.sealed_version(erasure->key));
            const Seal marker{seal_write_once | seal_erased};
            TRY(writer_.delete_key(erasure->key, current.seal.has(seal_write_once) ? marker : Seal()));
        } else if (const auto* rule = std::get_if<PrefixRule>(&action)) {
            TRY(writer_.journal().record_rule(*rule, rule->journal));
        } else if (const auto* change = std::get_if<KeyChange>(&action)) {
            const Seal approved{.flags = seal_approved, .approvers = approvers_};
            TRY(change->value ? writer_.put_key(change->key, *change->value, LeaseId(), approved)
                              : writer_.delete_key(change->key, approved).transform([](bool) {}));
        } else if (const auto* idle = std::get_if<LockIdleTime>(&action)) {
            writer_.free_locks().set_idle_time(writer_, idle->ms);
        } else if (const auto* encryption = std::get_if<PrefixEncryption>(&action);
                   encryption != nullptr && writer_.encryption().is_changed_by(*encryption)) {
            writer_.encryption().apply(writer_, *encryption);
            if (!encryption->remove) {
                writer_.encryption().assume_writes(writer_, encryption->prefix);
            }
        }
    }
    if (book_) {
        TRY(writer_.set_prefix_rules(std::move(*book_)));
    }
    if (!client_actions_.empty()) {
        for (auto& [id, client] : changes_by(writer_.clients(), client_actions_, *governor_.policy(), sponsor_)) {
            client ? writer_.put_client(id, std::move(*client)) : writer_.remove_client(id);
        }
    }
    return {};
}

}  // namespace loyal::kvstore
