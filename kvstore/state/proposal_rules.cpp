// The part of ProposalExecutor that handles rules and erasures (protocol rule G23).
#include <algorithm>

#include "kvstore/operation/long_keys.h"
#include "kvstore/operation/system_keys.h"
#include "kvstore/state/proposal_executor.h"

namespace loyal::kvstore {
namespace {

bool can_have_clients(const consensus::Policy* policy, const std::string& name) {
    const consensus::Organization* organization = policy != nullptr ? policy->named(name) : nullptr;
    return organization != nullptr && !organization->admin.empty();
}

}  // namespace

Status ProposalExecutor::refuse(Status status, Obstacle::Cause cause, ByteView name) {
    if (has_rule_options()) {
        result_ = encode_obstacle({cause, static_cast<std::uint8_t>(action_), {name.begin(), name.end()}});
    }
    return status;
}

// Until a proposal has its approvals, a refusal must not tell an approver about keys that it may not list.
bool ProposalExecutor::may_look_at(const Bytes& begin, const std::optional<Bytes>& end) const {
    const Query names = Range{.begin = begin, .end = end, .keys_only = true};
    return executes_ || allows(*writer_.clients().find(writer_.author().client), names);
}

// An admin usually may not list the shared records that it proposes to erase, but takes their revisions from its
// organization's applications. A refusal then tells the organization nothing new.
bool ProposalExecutor::may_organization_look_at(const Bytes& key) {
    const std::string& organization = writer_.author().organization;
    if (lease_.value != 0 || organization.empty() || !are_proposals_final()) {
        return false;
    }
    if (!colleagues_) {
        colleagues_.emplace();
        writer_.meter().add(writer_.clients().all().size() / price::entries_per_unit);
        for (const auto& [id, client] : writer_.clients().all()) {
            if (client.affiliation && client.affiliation->organization == organization) {
                colleagues_->push_back(&client);
            }
        }
    }
    std::size_t grants = 0;
    const Query name = Range{.begin = key, .keys_only = true};
    const bool is_allowed = std::ranges::any_of(*colleagues_, [&](const ClientRecord* client) {
        grants += 1 + client->grants.size();
        return allows(*client, name);
    });
    writer_.meter().add(grants / price::entries_per_unit);
    return is_allowed;
}

// ---- Planning rules

Result<Status> ProposalExecutor::plan_rule(const PrefixRule& proposed) {
    if (!book_) {
        book_ = writer_.prefix_rules();
        const SealedVersion stored = TRY(writer_.sealed_version(view_of(rules_key)));
        if (stored.exists() && !stored.is_system() && !has_rule_options()) {
            return Status::exists;  // Later feature versions overwrite the imitation.
        }
    }
    std::vector<PrefixRule>& rules = book_->rules;
    writer_.meter().add(rules.size() + proposed.parties.size());
    action_units_ += writer_.journal().work_units(proposed.prefix);
    if (proposed.kinds == 0) {
        return plan_rule_removal(proposed.prefix);
    }
    PrefixRule rule{proposed.prefix, proposed.kinds, proposed.approvals, proposed.parties};
    if (const Status status = resolve_parties(rule); status != Status::ok) {
        return status;
    }
    const bool starts_journal = proposed.journal && writer_.journals().covering(rule.prefix) == nullptr;
    const auto other = std::ranges::find_if(
        rules, [&](const PrefixRule& each) { return each.kinds != 0 && overlap(each.prefix, rule.prefix); });
    const bool is_new = other == rules.end();
    const bool may_change = rule.has(seal_approved) || starts_journal || proposed.journal_share;
    if (!is_new && (other->prefix != rule.prefix || other->kinds != rule.kinds || !may_change)) {
        return refuse(Status::exists, Obstacle::Cause::other_rule, other->prefix);
    }
    Status status = plan_journal(proposed);
    // If only the parties or the share change, the prefix may have keys.
    if (status == Status::ok && (is_new || starts_journal || proposed.deletes != KeysToDelete::none)) {
        status = TRY(plan_empty_prefix(proposed));
    }
    if (status != Status::ok) {
        return status;
    }
    if (is_new && rules.size() == prefix_rules_max) {
        return refuse(Status::exhausted, Obstacle::Cause::too_many_rules);
    }
    (is_new ? rules.emplace_back() : *other) = std::move(rule);
    return Status::ok;
}

Status ProposalExecutor::resolve_parties(PrefixRule& rule) {
    const consensus::Policy* policy = governor_.policy();
    for (const std::string& party : rule.parties) {
        if (const auto id = policy == nullptr ? writer_.clients().find_name(party) : std::nullopt) {
            rule.clients.push_back(*id);
        } else if (!can_have_clients(policy, party)) {
            return refuse(Status::no_client, Obstacle::Cause::unknown_party, view_of(party));
        }
    }
    return Status::ok;
}

// A journal records the rules of exactly its prefix, so no other rule may cover any of its keys.
Status ProposalExecutor::plan_journal(const PrefixRule& rule) {
    const Bytes* stored = writer_.journals().overlapping(rule.prefix);
    if (const Bytes* other = stored != nullptr ? stored : new_journals_.overlapping(rule.prefix)) {
        return *other == rule.prefix ? Status::ok : refuse(Status::exists, Obstacle::Cause::other_journal, *other);
    }
    if (!rule.journal) {
        return Status::ok;
    }
    if (!writer_.journal().has_salts()) {
        return refuse(Status::mismatch, Obstacle::Cause::unsigned_requests);
    }
    const std::size_t journals = writer_.journals().prefixes.size() + new_journals_.prefixes.size();
    if (journals >= journals_max) {
        return refuse(Status::exhausted, Obstacle::Cause::too_many_journals);
    }
    new_journals_.add(rule.prefix);
    action_units_ += 3 * price::key_change + journals / price::entries_per_unit;
    return Status::ok;
}

Result<Status> ProposalExecutor::plan_empty_prefix(const PrefixRule& rule) {
    const Bytes end = end_of_prefix(rule.prefix);
    if (!may_look_at(rule.prefix, end)) {
        return Status::ok;
    }
    std::vector<Bytes> keys;
    bool keeps_last = false;
    const auto visit = [&](ByteView key, const KeyView& view) {
        keeps_last =
            rule.deletes == KeysToDelete::none || (rule.deletes == KeysToDelete::newer && view.created <= proposed_at_);
        if (!keeps_last &&
            (deletions_.size() + keys.size() == step_deleted_keys_max || deleted_bytes_ >= step_deleted_bytes_max)) {
            leaves_keys_ = true;
            return false;
        }
        keys.emplace_back(key.begin(), key.end());
        deleted_bytes_ += step_key_byte_weight * key.size() + view.value.size();
        replaced_bytes_ += executes_ ? replaced_size(key, view.value) : 0;
        return !keeps_last;
    };
    // Reading one large value for each further rule could exceed the work limit.
    if (!leaves_keys_ || rule.deletes == KeysToDelete::none) {
        TRY(writer_.reader().walk(rule.prefix, end, false, visit));
    }
    for (const Bytes& key : keys) {
        const PrefixRule* earlier = has_rule_options() ? writer_.prefix_rules().covering(key) : nullptr;
        const SealedVersion current = TRY(earlier != nullptr ? writer_.sealed_version(key) : SealedVersion());
        const bool is_protected = earlier != nullptr && (earlier->kinds != 0 || current.seal.has(seal_write_once));
        if (is_protected || (keeps_last && &key == &keys.back())) {
            return refuse(Status::exists, is_protected ? Obstacle::Cause::protected_key : Obstacle::Cause::key,
                          ByteView(key).subspan(rule.prefix.size()));
        }
        action_units_ += price::key_change + 2 * long_key_units(key) + writer_.journal().work_units(key);
        deletions_.push_back(key);
    }
    return Status::ok;
}

// A write-once rule stays in the book without effect if its prefix has records or markers, so that writes check them.
Result<Status> ProposalExecutor::plan_rule_removal(const Bytes& prefix) {
    std::vector<PrefixRule>& rules = book_->rules;
    const auto rule =
        std::ranges::find_if(rules, [&](const PrefixRule& each) { return each.prefix == prefix && each.kinds != 0; });
    if (rule == rules.end()) {
        return refuse(Status::not_found, Obstacle::Cause::no_rule);
    }
    const bool was_write_once = rule->has(seal_write_once);
    rules.erase(rule);
    bool has_records = false;
    const auto note_record = [&](ByteView, ByteView) -> Result<bool> { return !(has_records = true); };
    TRY(writer_.view().walk(StateTable::keys, prefix, end_of_prefix(prefix), false, note_record));
    if (was_write_once && has_records && !std::ranges::contains(rules, PrefixRule{prefix})) {
        rules.push_back({prefix});
    }
    return Status::ok;
}

// ---- Planning erasures

bool ProposalExecutor::has_left(const Seal& creator) const {
    return creator.organization.empty() ? writer_.clients().find(creator.client) == nullptr
                                        : !can_have_clients(governor_.policy(), creator.organization);
}

Result<Status> ProposalExecutor::plan_erasure(const RecordErasure& erasure) {
    if (!may_look_at(erasure.key, std::nullopt) && !may_organization_look_at(erasure.key)) {
        return Status::ok;
    }
    const SealedVersion current = TRY(writer_.sealed_version(erasure.key));
    const bool is_journaled = writer_.journals().covering(erasure.key) != nullptr;
    const bool has_copies = TRY(is_journaled ? writer_.journal().can_erase(erasure.key) : Result<bool>(false));
    bool is_begun = resumes_ && is_journaled && !current.exists();  // The first step deletes the record.
    std::optional<Revision> last_write;
    if (has_copies && !current.exists() && (is_begun || are_proposals_final())) {
        last_write = TRY(writer_.journal().last_write(erasure.key));
        is_begun = is_begun && last_write == Revision();  // No approval covers a later write.
    }
    if (!is_begun && !current.exists() && !has_copies) {
        return refuse(Status::mismatch, Obstacle::Cause::no_record);
    }
    if (!current.seal.has(seal_write_once) && !(erasure.any_rule && is_journaled)) {
        const PrefixRule* rule = writer_.prefix_rules().covering(erasure.key);
        if (!erasure.any_rule || rule == nullptr || !rule->has(seal_creator_only)) {
            return refuse(Status::mismatch, Obstacle::Cause::not_erasable);
        }
        if (!has_left(current.seal)) {
            return refuse(Status::mismatch, Obstacle::Cause::creator_remains);
        }
    }
    // A deleted key has the revision 0 again if it was created and deleted since the proposal.
    const bool is_written_since = are_proposals_final() && last_write > proposed_at_;
    if (!is_begun && !erasure.any_revision &&
        (is_written_since || erasure.revision != (current.exists() ? current.now.id.revision : Revision()))) {
        return refuse(Status::mismatch, Obstacle::Cause::other_revision);
    }
    if (has_copies && executes_) {
        if (journal_erasures_.empty()) {  // All erasures of a step share the journal's limits.
            replaced_bytes_ += journal_erasure_bytes_max;
            action_units_ +=
                journal_erasure_copies_max * price::key_change + 2 * journal_erasure_bytes_max / price::bytes_per_unit;
        }
        journal_erasures_.push_back(erasure.key);
        action_units_ += writer_.journal().work_units(erasure.key);
    }
    replaced_bytes_ += replaced_size(erasure.key, current.now.value);
    return writer_.may_replace(replaced_bytes_) ? Status::ok : Status::too_large;
}

// ---- Applying them

Result<bool> ProposalExecutor::delete_and_erase() {
    for (const Bytes& key : deletions_) {
        TRY(writer_.delete_key(key));
    }
    if (leaves_keys_) {
        return false;
    }
    for (const Bytes& key : journal_erasures_) {
        TRY(writer_.journal().erase(key));
        const bool has_copies = TRY(writer_.journal().can_erase(key));
        if (has_copies) {
            return false;
        }
    }
    return true;
}

// Between the steps, a writer could otherwise add keys faster than the proposal deletes them. A closure ends by itself,
// in case the proposal is withdrawn, becomes stale or is abandoned.
Result<void> ProposalExecutor::update_closed_prefixes(bool is_finished) {
    if (!book_ || !has_rule_options()) {
        return {};
    }
    const std::uint64_t now_ms = writer_.meta().hlc.wall_ms();
    std::vector<ClosedPrefix> closed = writer_.closed_prefixes();
    std::erase_if(closed, [&](const ClosedPrefix& each) { return each.until_ms <= now_ms; });
    for (const Action& action : proposal_.actions) {
        const auto* rule = std::get_if<PrefixRule>(&action);
        if (rule == nullptr || (!is_finished && rule->deletes == KeysToDelete::none)) {
            continue;
        }
        std::erase_if(closed, [&](const ClosedPrefix& each) { return each.prefix == rule->prefix; });
        if (!is_finished) {
            closed.push_back({rule->prefix, now_ms + ClosedPrefix::duration_ms});
        }
        if (closed.size() > prefix_rules_max) {
            closed.erase(closed.begin());
        }
    }
    return closed == writer_.closed_prefixes() ? Result<void>() : writer_.set_closed_prefixes(std::move(closed));
}

}  // namespace loyal::kvstore
