#include "client/proposals/proposal_steps.h"

#include <algorithm>

#include "client/recipes/keys.h"
#include "client/recipes/range_pages.h"
#include "consensus/membership.h"
#include "crypto/encrypted_value.h"
#include "crypto/random.h"
#include "kvstore/journal/journal.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::client {
namespace {

using StepKind = kvstore::ProposalStep::Kind;

// Marks the proposal as done if the step supplies its last approval.
StepOutcome send_step(Client& client, StepKind kind, ProposalRecord record) {
    WriteResult result = client.write_sync(kvstore::ProposalStep{
        kind, record.key, kind == StepKind::propose ? kvstore::encode_proposal(*record.content) : Bytes()});
    const bool takes_steps = kvstore::is_unfinished(result.outcome);
    while (result.verdict() == Verdict::success && kvstore::is_unfinished(result.outcome)) {
        result = client.write_sync(kvstore::ProposalStep{StepKind::approve, record.key});
    }
    if (result.verdict() != Verdict::success) {
        return {std::move(record), std::move(result), takes_steps};
    }
    if (kvstore::decode_count(result.outcome.result).value_or(1) == 0) {
        record.state = ProposalState::done;
        record.ended = result.outcome.revision;
    }
    return {std::move(record)};
}

// Returns false if the step was not allowed, or got no response.
bool was_evaluated(const StepOutcome& step) {
    return !step.failed || (step.failed->certainty == Certainty::done && !step.failed->denied &&
                            step.failed->outcome.status != kvstore::Status::denied);
}

StepOutcome with_latest_record(Client& client, StepOutcome step) {
    if (was_evaluated(step)) {
        Answer<ProposalRecord> latest = reread_proposal(client, step.record);
        if (latest && (step.record.state != ProposalState::done || latest->state == ProposalState::done)) {
            step.record = std::move(*latest);
        }
    }
    return step;
}

// Each encryption of a value gives a different ciphertext. Plaintext under an encrypted prefix is not the same value.
bool is_same_value(const crypto::Keyring& keyring, const Bytes& key, std::optional<Bytes> one,
                   std::optional<Bytes> other) {
    return one == other || (one && other && crypto::decrypt_value(keyring, key, *one) &&
                            crypto::decrypt_value(keyring, key, *other) && one == other);
}

// Returns true if the proposals differ only in their nonces, expiry times and ciphertexts.
bool is_identical(const kvstore::Proposal& own, const kvstore::Proposal& other, const crypto::Keyring& keyring) {
    if (own.cluster != other.cluster || own.approvers != other.approvers) {
        return false;
    }
    const kvstore::KeyChange *change = own.key_change(), *others = other.key_change();
    if (change != nullptr && others != nullptr) {
        return change->key == others->key && change->revision == others->revision &&
               is_same_value(keyring, change->key, change->value, others->value);
    }
    kvstore::Proposal renamed = own;
    renamed.actions = other.actions;
    return kvstore::encode_proposal(renamed) == kvstore::encode_proposal(own);
}

const kvstore::PrefixRule* rule_of(const kvstore::Proposal& proposal, const kvstore::RuleBook& rules) {
    return proposal.key_change() != nullptr ? rules.covering(proposal.key_change()->key) : nullptr;
}

Bytes key_of(const kvstore::Proposal& proposal, const kvstore::RuleBook& rules) {
    return kvstore::proposal_key(kvstore::proposal_id(kvstore::encode_proposal(proposal)), rule_of(proposal, rules));
}

// Approves the first of these proposals that is pending. Returns nullopt if the caller's party can approve none.
std::optional<StepOutcome> join_oldest(Client& client, const std::vector<ProposalRecord>& records) {
    for (const ProposalRecord& record : records) {
        if (record.state == ProposalState::proposed && record.executed_before.value == 0) {
            StepOutcome step = give_approval(client, record);
            // A proposal counts toward its proposer's share of a journal, so the caller's own may still fit.
            const auto violation = step.failed && step.failed->violates_rule
                                       ? kvstore::decode_violation(step.failed->outcome.result)
                                       : std::nullopt;
            if (violation && violation->flag == kvstore::journal_share_is_used) {
                continue;
            }
            if (!step.failed || !was_evaluated(step) || kvstore::decode_obstacle(step.failed->outcome.result)) {
                return step;
            }
        }
    }
    return std::nullopt;
}

bool is_result_of(const kvstore::Item& version, const kvstore::KeyChange& change, const crypto::Keyring& keyring) {
    return version.seal.has(kvstore::seal_approved) && !version.seal.has(kvstore::seal_erased) &&
           is_same_value(keyring, change.key, change.value,
                         version.version == 0 ? std::nullopt : std::optional(version.value));
}

// A journal still shows a change whose history has been compacted.
Answer<std::optional<kvstore::Item>> find_journaled_change(Client& client, const kvstore::KeyChange& change,
                                                           const crypto::Keyring& keyring, kvstore::Revision after) {
    std::optional<kvstore::Item> found;
    if (!kvstore::fits_journal(change.key)) {
        return found;
    }
    RangePages pages(client, with_prefix(text_of(kvstore::journal_copies_prefix(change.key))), 0, std::nullopt,
                     {.raw_values = true});
    bool is_erased = false;
    kvstore::Revision current;  // The key's revision after the copies so far, or 0 if it is absent.
    for (ReadResult page;;) {
        const Answer<bool> read = pages.next(page);
        // A client that may only write the key cannot read its copies.
        const bool has_page = TRY(!read && read.error().status == kvstore::Status::denied ? false : read);
        if (!has_page && !found && is_erased) {
            return std::unexpected(Failure{Verdict::refused, kvstore::Status::mismatch,
                                           "an approved change of this key and revision was applied, and its value is "
                                           "erased, so this may repeat it"});
        }
        if (!has_page) {
            return found;
        }
        for (const kvstore::Item& item : page.range.items) {
            const auto copy = kvstore::decode_journal_copy(item.value);
            if (!copy) {
                continue;
            }
            const kvstore::JournalEntry& entry = copy->entry;
            const bool puts = entry.kind == kvstore::JournalEntry::Kind::put, lacks_value = puts && !copy->kept;
            const kvstore::Revision before = std::exchange(current, puts ? entry.revision : kvstore::Revision());
            const bool may_be_same = change.value
                                         ? lacks_value || (puts && is_same_value(keyring, change.key, change.value,
                                                                                 bytes_of(text_of(copy->kept->value))))
                                         : entry.kind == kvstore::JournalEntry::Kind::deletion;
            if ((entry.version == 1 ? kvstore::Revision() : before) != change.revision || entry.approvers.empty() ||
                !may_be_same || entry.revision <= after) {
                continue;
            }
            const ReadResult sealed = client.read_sync(kvstore::Range{
                .begin = item.key, .limit = 1, .keys_only = true, .history = true, .authors = true, .seals = true});
            TRY(answer_to(sealed));
            if (!sealed.range.items.empty() && sealed.range.items.front().revision == item.revision &&
                sealed.range.items.front().seal.has(kvstore::seal_system)) {
                if (lacks_value) {
                    is_erased = true;
                    continue;
                }
                found = sealed.range.items.front();
                found->key = change.key;
                found->seal = {.flags = kvstore::seal_approved,
                               .organization = copy->entry.organization,
                               .approvers = copy->entry.approvers};
            }
        }
    }
}

}  // namespace

kvstore::Proposal draft_proposal(const Client& client, const kvstore::PrefixRule* rule,
                                 std::vector<kvstore::Action> actions, std::uint64_t lifetime_ms) {
    const config::Cluster cluster = client.cluster();
    kvstore::Proposal proposal;
    proposal.cluster = cluster.cluster_id;
    crypto::fill_random(proposal.nonce);
    proposal.expires_ms = local_time_ms() + std::min(lifetime_ms, proposal_lifetime_ms_max);
    proposal.approvers = rule != nullptr ? kvstore::approvers_digest(*rule)
                                         : kvstore::approvers_digest(cluster.membership().configuration());
    proposal.actions = std::move(actions);
    return proposal;
}

Answer<std::optional<kvstore::Item>> find_applied_change(Client& client, const kvstore::KeyChange& change,
                                                         const crypto::Keyring& keyring, kvstore::Revision after) {
    const bool creates = change.revision.value == 0;
    kvstore::Range versions{.begin = change.key, .limit = 2, .history = true, .authors = true, .seals = true};
    std::optional<kvstore::Item> match;  // The last version visited, if it has the change's value.
    for (bool more = true; more; versions.limit = 0) {
        ReadResult page = client.read_sync(versions, {.raw_values = true});
        TRY(page.status == kvstore::Status::compacted ? Answer<void>() : answer_to(page));
        more = page.range.more && !page.range.items.empty();
        for (kvstore::Item& item : page.range.items) {
            if (item.revision <= change.revision) {
                return item.revision == change.revision && item.version != 0 ? match : std::nullopt;
            }
            versions.revision = item.revision.minus(1);
            match.reset();
            if (item.revision > after && is_result_of(item, change, keyring)) {
                item.value.clear();
                match = std::move(item);
            }
            if (creates && match && match->version == 1) {
                return match;
            }
        }
    }
    // A key's second version is known to have replaced the one that created it.
    if (match && match->version == 2 && match->created == change.revision) {
        return match;
    }
    return find_journaled_change(client, change, keyring, after);
}

Answer<std::optional<kvstore::Item>> find_current_result(Client& client, const kvstore::KeyChange& change,
                                                         const crypto::Keyring& keyring) {
    ReadResult read = client.read_sync(
        kvstore::Range{.begin = change.key, .limit = 1, .history = true, .authors = true, .seals = true},
        {.raw_values = true});
    TRY(answer_to(read));
    if (read.range.items.empty()) {
        return std::nullopt;
    }
    kvstore::Item& newest = read.range.items.front();
    if (is_result_of(newest, change, keyring)) {
        newest.value.clear();
        return std::move(newest);
    }
    const Result<void> decrypted = crypto::decrypt_value(keyring, change.key, newest.value);
    if (change.value && newest.revision == change.revision && !decrypted && decrypted.error().code == Errc::not_found) {
        return std::unexpected(Failure{Verdict::refused, kvstore::Status::mismatch,
                                       "the key may already have this value, because its current one is encrypted with "
                                       "a key that this client lacks"});
    }
    return std::nullopt;
}

Answer<std::vector<ProposalRecord>> list_identical(Client& client, const kvstore::RuleBook& rules,
                                                   const kvstore::Proposal& proposal, const crypto::Keyring& keyring) {
    const Bytes own_key = key_of(proposal, rules);
    bool is_older = true;
    ProposalFilter filter{.selects = [&](const ProposalRecord& each) {
        is_older = is_older && each.key != own_key;
        return is_older && is_identical(proposal, *each.content, keyring);
    }};
    if (const kvstore::KeyChange* change = proposal.key_change()) {
        filter.narrow_to(*change);
    }
    return list_proposals_under(client, rules, rule_of(proposal, rules), filter);
}

const ProposalRecord* find_ended_approval(const std::vector<ProposalRecord>& identical) {
    const ProposalRecord* found = nullptr;
    for (const ProposalRecord& record : identical) {
        const ProposalRecord::Approval* own = record.own_vote();
        if (own != nullptr && own->state == kvstore::ApprovalState::counted &&
            record.state == ProposalState::proposed) {
            return nullptr;
        }
        const bool has_ended = own != nullptr && (own->state == kvstore::ApprovalState::rejected ||
                                                  record.is_overtaken || record.state == ProposalState::rejected);
        if (has_ended && (found == nullptr || own->revision > found->own_vote()->revision)) {
            found = &record;
        }
    }
    return found;
}

Answer<StepOutcome> submit_proposal(Client& client, const kvstore::RuleBook& rules, const kvstore::Proposal& proposal,
                                    const crypto::Keyring& keyring, std::optional<KnownProposals> known) {
    const ProposalRecord own{key_of(proposal, rules), proposal};
    if (!known) {
        known.emplace().records = TRY(list_identical(client, rules, proposal, keyring));
    }
    const std::optional<StepOutcome> joined = known->may_join ? join_oldest(client, known->records) : std::nullopt;
    if (joined) {
        return *joined;
    }
    StepOutcome step = send_step(client, StepKind::propose, own);
    if (step.failed) {
        return step;
    }
    if (step.record.state != ProposalState::done && known->may_join) {
        // If another party proposed the same at the same time, all parties converge on the older proposal.
        const auto older = join_oldest(
            client, list_identical(client, rules, proposal, keyring).value_or(std::vector<ProposalRecord>()));
        if (older && !older->failed) {
            step = send_step(client, StepKind::withdraw, own);
            if (!step.failed) {
                return *older;
            }
            if (step.failed->certainty != Certainty::maybe_applied) {
                step.failed.reset();  // The caller's own proposal is still pending, or has been executed.
            }
        }
    }
    return with_latest_record(client, std::move(step));
}

StepOutcome give_approval(Client& client, ProposalRecord record) {
    if (record.executed_before.value != 0) {
        record.state = ProposalState::done;
        record.ended = record.executed_before;
        return with_latest_record(client, {std::move(record)});
    }
    if (record.state == ProposalState::done) {
        return {std::move(record)};
    }
    StepOutcome step = with_latest_record(client, send_step(client, StepKind::approve, std::move(record)));
    if (step.record.state == ProposalState::done) {
        step.failed.reset();  // Other parties have completed the approvals meanwhile.
    }
    return step;
}

StepOutcome withdraw_approval(Client& client, const ProposalRecord& record) {
    return with_latest_record(client, send_step(client, StepKind::withdraw, record));
}

StepOutcome reject_proposal(Client& client, const ProposalRecord& record) {
    return with_latest_record(client, send_step(client, StepKind::reject, record));
}

}  // namespace loyal::client
