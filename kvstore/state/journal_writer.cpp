#include "kvstore/state/journal_writer.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "kvstore/state/state_writer.h"
#include "kvstore/tables/upkeep_records.h"

namespace loyal::kvstore {

Result<std::optional<JournalCopy>> journal_copy_in(const Version& version) {
    if (version.now.deleted() || !seal_in(version.author).has(seal_system)) {
        return std::nullopt;
    }
    return decode_journal_copy(version.now.value);
}

// ---- Planning

std::optional<RuleViolation> JournalWriter::violation_by_put(ByteView key, std::size_t value_bytes,
                                                             bool has_lease) const {
    if (journals_.prefixes.empty()) {
        return std::nullopt;
    }
    const Bytes* prefix = journals_.covering(key);
    if (prefix == nullptr) {
        return is_journal_key(key) ? std::optional(RuleViolation{seal_system}) : std::nullopt;
    }
    for (const auto& [is_violated, reason] :
         {std::pair(!has_salts(), journal_needs_signatures), std::pair(has_lease, journal_refuses_lease),
          std::pair(!fits_journal(key), journal_refuses_key),
          std::pair(value_bytes > journaled_value_bytes_max, journal_refuses_value)}) {
        if (is_violated) {
            return RuleViolation{reason, *prefix};
        }
    }
    return std::nullopt;
}

// A short range delete writes each key three more times, so the price of the keys' bytes has to bound its memory.
std::uint64_t JournalWriter::work_units(ByteView key) const {
    const std::uint64_t units = 2 * (price::seek + price::change) + key.size() / written_bytes_per_unit;
    return journals_.covering(key) != nullptr ? units : 0;
}

Result<bool> JournalWriter::can_erase(ByteView key) {
    if (!fits_journal(key)) {
        return false;
    }
    bool has_copy = false;
    const auto visit = [&](ByteView, ByteView content) -> Result<bool> {
        const Version version = TRY(newest_version(writer_.view(), content));
        has_copy = seal_in(version.author).has(seal_system);
        return !has_copy;
    };
    const std::uint64_t through = TRY(erased_through(key));
    TRY(walk_copies(key, through, visit));
    return has_copy;
}

Result<std::optional<Revision>> JournalWriter::last_write(ByteView key) {
    std::optional<Revision> revision;
    const auto visit = [&](ByteView, ByteView content) -> Result<bool> {
        const Version version = TRY(newest_version(writer_.view(), content));
        const auto copy = TRY(journal_copy_in(version));
        if (copy) {
            revision = copy->entry.kind == JournalEntry::Kind::erasure ? Revision() : copy->entry.revision;
        }
        return !copy;
    };
    const Bytes copies = journal_copies_prefix(key);
    TRY(writer_.view().walk_keys(copies, end_of_prefix(copies), true, visit));
    return revision;
}

// ---- Appending

Result<JournalWriter::Head*> JournalWriter::head_of(const Bytes& prefix) {
    if (const auto found = heads_.find(prefix); found != heads_.end()) {
        return &found->second;
    }
    const auto stored = TRY(writer_.view().find(StateTable::lease_items, upkeep_key(Upkeep::journal_head, prefix)));
    crypto::CanonicalReader in(stored.value_or(ByteView()));
    const Head head{in.number<std::uint64_t>(), in.digest(), in.digest()};
    if (!in.finish()) {
        return fail(Errc::corrupted, "the record of a journal's head is missing or malformed");
    }
    return &heads_.emplace(prefix, head).first->second;
}

std::uint64_t JournalWriter::end_envelope() {
    return std::exchange(written_bytes_, 0) / written_bytes_per_unit;
}

void JournalWriter::end_block() {
    for (const auto& [prefix, head] : heads_) {
        writer_.put(StateTable::lease_items, upkeep_key(Upkeep::journal_head, prefix),
                    crypto::CanonicalWriter().number(head.number).digest(head.hash).digest(head.secret).take());
    }
}

void JournalWriter::set_proposal(ExecutedProposal proposal) {
    proposal_ = std::move(proposal);
    visited_copies_ = visited_bytes_ = 0;
}

JournalEntry JournalWriter::next_entry(JournalEntry::Kind kind, const Bytes& prefix, const Head& head) const {
    JournalEntry entry{.kind = kind,
                       .number = head.number + 1,
                       .previous = head.hash,
                       .revision = writer_.operation_revision(),
                       .time = writer_.meta().hlc,
                       .prefix = prefix,
                       .author = writer_.client_name(),
                       .organization = writer_.author().organization,
                       .client = writer_.author().client};
    if (proposal_) {
        entry.proposer = proposal_->proposer;
        entry.proposer_organization = proposal_->organization;
        entry.approvers = proposal_->approvers;
    }
    return entry;
}

Result<void> JournalWriter::append(const JournalEntry& entry, const std::optional<SaltedValue>& kept, Head& head) {
    const Bytes encoded = encode_journal_entry(entry);
    head.number = entry.number;
    head.hash = journal_entry_hash(encoded);
    TRY(writer_.put_journal_key(journal_entry_key(entry.prefix, entry.number), encoded));
    if (entry.kind == JournalEntry::Kind::rule) {
        return {};
    }
    const Bytes key = journal_copy_key(entry.key, entry.number), copy = encode_journal_copy(encoded, kept);
    constexpr std::size_t key_weight = 8;  // Unlike a value, a key is hashed and written again with its whole leaf.
    written_bytes_ += encoded.size() + key_weight * key.size() + copy.size();
    return writer_.put_journal_key(key, copy);
}

Result<void> JournalWriter::record_change(ByteView key, const KeyView& now) {
    const Bytes* prefix = journals_.covering(key);
    if (prefix == nullptr || !fits_journal(key)) {  // Only release 0.4.0, after a restore, can have put such a key.
        return {};
    }
    Head* head = TRY(head_of(*prefix));
    JournalEntry entry =
        next_entry(now.deleted() ? JournalEntry::Kind::deletion : JournalEntry::Kind::put, *prefix, *head);
    entry.key.assign(key.begin(), key.end());
    if (now.deleted()) {
        return append(entry, std::nullopt, *head);
    }
    LOYAL_ASSERT(has_salts(), "a put must pass violation_by_put() before it is journaled");
    std::array<std::uint8_t, sizeof(crypto::Digest) + sizeof(crypto::Signature)> input{};
    std::ranges::copy(signature_->bytes, std::ranges::copy(head->secret.bytes, input.begin()).out);
    const SaltedValue kept{crypto::digest_of("journal-salt", input), now.value};
    head->secret = crypto::digest_of("journal-next", input);

    const PrefixRule* rule = writer_.prefix_rules().covering(key);
    entry.rules = rule != nullptr ? rule->kinds : std::uint8_t{0};
    entry.version = now.version;
    entry.commitment = journal_commitment(kept);
    writer_.ledger().add_copy(entry, now.value.size());
    writer_.journal_shares().add_copy(writer_, entry, now.value.size());
    return append(entry, kept, *head);
}

Result<void> JournalWriter::record_rule(const PrefixRule& rule, bool starts) {
    if (starts && journals_.overlapping(rule.prefix) == nullptr) {
        journals_.add(rule.prefix);
        heads_.emplace(rule.prefix, Head());
        TRY(writer_.put_key(view_of(journals_key), encode_journal_list(journals_), LeaseId(), Seal{seal_system}));
    }
    if (const Bytes* prefix = journals_.covering(rule.prefix); prefix == nullptr || *prefix != rule.prefix) {
        return {};
    }
    LOYAL_ASSERT(proposal_.has_value(), "only a proposal can change a rule");
    Head* head = TRY(head_of(rule.prefix));
    const crypto::Signature signature = has_salts() ? *signature_ : crypto::Signature();
    crypto::Hasher seed("journal-seed");
    head->secret =
        seed.update(head->secret.bytes).update(proposal_->nonce).update(signature.bytes).update(rule.prefix).finish();

    JournalEntry entry = next_entry(JournalEntry::Kind::rule, rule.prefix, *head);
    entry.rules = rule.kinds;
    entry.approvals = rule.approvals;
    entry.parties = rule.parties;
    if (rule.journal_share) {
        writer_.journal_shares().set(writer_, entry, *rule.journal_share);
    }
    return append(entry, std::nullopt, *head);
}

// ---- Erasing

Result<std::uint64_t> JournalWriter::erased_through(ByteView key) {
    const auto mark = TRY(writer_.view().find(StateTable::lease_items, upkeep_key(Upkeep::journal_erased, key)));
    return mark ? crypto::CanonicalReader(*mark).number<std::uint64_t>() : 0;
}

Result<void> JournalWriter::walk_copies(ByteView key, std::uint64_t after, const StateView::Visitor& visit) {
    return writer_.view().walk_keys(journal_copy_key(key, after + 1), end_of_prefix(journal_copies_prefix(key)), false,
                                    visit);
}

Result<std::optional<std::uint64_t>> JournalWriter::strip_copies(ByteView key) {
    std::uint64_t through = TRY(erased_through(key));
    bool is_complete = true;
    struct Stripped {
        Bytes key, copy;
        JournalEntry entry;
        std::size_t value_bytes = 0;
    };
    std::vector<Stripped> stripped;  // A walk must not write.
    const auto visit = [&](ByteView copy_key, ByteView content) -> Result<bool> {
        const Version version = TRY(newest_version(writer_.view(), content));
        const auto copy = TRY(journal_copy_in(version));
        if (!copy) {
            return true;  // If keys from before the first journal counted, they could stall the erasure.
        }
        is_complete = may_strip_more();
        if (!is_complete) {
            return false;
        }
        ++visited_copies_;
        visited_bytes_ += copy_key.size() + version.now.value.size();
        through = copy->entry.number;
        if (copy->kept) {
            writer_.ledger().strip_copy(copy->entry, copy->kept->value.size(), writer_.operation_revision(),
                                        writer_.meta().hlc);
            stripped.push_back({Bytes(copy_key.begin(), copy_key.end()),
                                encode_journal_copy(copy->encoded_entry, std::nullopt), copy->entry,
                                copy->kept->value.size()});
        }
        return true;
    };
    TRY(walk_copies(key, through, visit));
    for (const Stripped& each : stripped) {
        writer_.journal_shares().strip_copy(writer_, each.entry, each.value_bytes);
        TRY(writer_.put_journal_key(each.key, each.copy));
    }
    return is_complete ? std::nullopt : std::optional(through);
}

Result<void> JournalWriter::erase(ByteView key) {
    const Bytes* prefix = journals_.covering(key);
    LOYAL_ASSERT(prefix != nullptr && proposal_.has_value(), "only a proposal can erase, and only a journaled key");
    if (const bool has_copies = TRY(can_erase(key)); !has_copies || !may_strip_more()) {
        return {};
    }
    const SealedVersion current = TRY(writer_.sealed_version(key));
    TRY(writer_.delete_without_entry(key,
                                     current.seal.has(seal_write_once) ? Seal{seal_write_once | seal_erased} : Seal()));
    const std::optional<std::uint64_t> stopped_at = TRY(strip_copies(key));

    Head* head = TRY(head_of(*prefix));
    JournalEntry entry = next_entry(JournalEntry::Kind::erasure, *prefix, *head);
    entry.key.assign(key.begin(), key.end());
    entry.erased_through = stopped_at.value_or(entry.number);
    writer_.put(StateTable::lease_items, upkeep_key(Upkeep::journal_erased, key),
                crypto::CanonicalWriter().number(entry.erased_through).take());
    return append(entry, std::nullopt, *head);
}

}  // namespace loyal::kvstore
