// The part of ReferenceModel that keeps journals (protocol rule G25). It builds their keys and bytes itself, so every
// entry, salt and hash of the real store is compared with a second implementation.
#include <fmt/format.h>

#include <algorithm>

#include "crypto/canonical.h"
#include "sim/checkers/reference_model.h"

namespace loyal::sim {
namespace {

using crypto::CanonicalWriter;

enum EntryKind : std::uint8_t { put_entry = 1, delete_entry = 2, erasure_entry = 3, rule_entry = 4 };

CanonicalWriter& add_name(CanonicalWriter& out, std::string_view name) {
    return out.number(static_cast<std::uint8_t>(name.size())).raw(view_of(name));
}

CanonicalWriter& add_names(CanonicalWriter& out, const std::vector<std::string>& names) {
    out.number(static_cast<std::uint8_t>(names.size()));
    for (const std::string& name : names) {
        add_name(out, name);
    }
    return out;
}

CanonicalWriter with_length(ByteView bytes) {
    CanonicalWriter out;
    out.number(static_cast<std::uint16_t>(bytes.size())).raw(bytes);
    return out;
}

// A copy is a system key below !loyal/kept/ that repeats journal entry `number` under the key that the entry is about.
// The copy of a put also holds the salt and the value, until an erasure removes them.
Bytes key_of_copy(const Bytes& key, std::uint64_t number) {
    return bytes_of(fmt::format("!loyal/kept/{}{}{:020}", string_of(key), '\0', number));
}

std::pair<std::string, std::string> party_named(const std::string& client, const std::string& organization) {
    return {organization, organization.empty() ? client : ""};
}

// Returns the bytes that a put uses of its party's journal share: the value, plus an overhead of 4 bytes per key byte
// and 768 bytes, which is doubled if the put creates the key. An erasure refunds only the value.
std::uint64_t share_of_put(const Bytes& key, std::size_t value_bytes, bool creates) {
    return value_bytes + (creates ? 8 * key.size() + 1'536 : 4 * key.size() + 768);
}

}  // namespace

std::optional<ReferenceModel::Answer> ReferenceModel::violation_of_shares(
    const std::vector<std::pair<Bytes, std::size_t>>& puts, const Author& payer) const {
    std::map<Bytes, std::uint64_t> totals;
    for (const auto& [key, value_bytes] : puts) {
        const Bytes* prefix = journal_of(key);
        if (prefix == nullptr || journals_.at(*prefix).share.value_or(0) == 0) {
            continue;
        }
        const Journal& journal = journals_.at(*prefix);
        const auto used = journal.used.find(party_named(payer.name, payer.organization));
        std::uint64_t& total = totals.try_emplace(*prefix, used != journal.used.end() ? used->second : 0).first->second;
        total += share_of_put(key, value_bytes, true);
        if (total > *journal.share) {
            return Answer{kvstore::Status::denied,
                          kvstore::encode_violation({kvstore::journal_share_is_used, *prefix})};
        }
    }
    return std::nullopt;
}

std::optional<ReferenceModel::Answer> ReferenceModel::violation_of_shares(
    const std::vector<kvstore::TxnOperation>& steps) const {
    std::vector<std::pair<Bytes, std::size_t>> puts;
    for (const kvstore::TxnOperation& step : steps) {
        if (const auto* put = std::get_if<kvstore::Put>(&step)) {
            const kvstore::Item* kept = put->keep_value ? current(put->key) : nullptr;
            puts.emplace_back(put->key, kept != nullptr ? kept->value.size() : put->value.size());
        }
    }
    return violation_of_shares(puts, author_);
}

ReferenceModel::Answer ReferenceModel::list_shares(const Author& payer) const {
    kvstore::ShareReport report;
    for (const auto& [prefix, journal] : journals_) {
        if (const auto used = journal.used.find(party_named(payer.name, payer.organization));
            journal.share.value_or(0) != 0) {
            report.shares.push_back({prefix, *journal.share, used != journal.used.end() ? used->second : 0});
        }
    }
    return {kvstore::Status::ok, kvstore::encode_share_report(report)};
}

const Bytes* ReferenceModel::journal_of(const Bytes& key) const {
    const auto found = std::ranges::find_if(
        journals_, [&](const auto& each) { return loyal::text_of(key).starts_with(loyal::text_of(each.first)); });
    return found == journals_.end() ? nullptr : &found->first;
}

std::set<Bytes> ReferenceModel::journals() const {
    std::set<Bytes> prefixes;
    for (const auto& [prefix, head] : journals_) {
        prefixes.insert(prefix);
    }
    return prefixes;
}

Bytes ReferenceModel::add_entry(const Bytes& prefix, std::uint8_t kind, ByteView fields) {
    step();
    Journal& journal = journals_.at(prefix);
    CanonicalWriter out;
    out.numbers(kind, ++journal.entries).digest(journal.hash).numbers(revision().value, now_.packed);
    add_name(out, loyal::text_of(prefix));
    add_name(add_name(out, author_.name), author_.organization).raw(author_.client.bytes);
    add_name(add_name(out, author_.proposer), author_.proposer_organization);
    Bytes entry = add_names(out, author_.approvers).raw(fields).take();
    journal.hash = crypto::digest_of("journal-entry", entry);
    set_system_key(bytes_of(fmt::format("!loyal/journal/{}!{:020}", string_of(prefix), journal.entries)), entry, {});
    ++journal_entries_;
    return entry;
}

// `tail` follows the entry in the copy only: the salt and value of a put, and empty for other entries.
void ReferenceModel::add_entry_and_copy(const Bytes& key, std::uint8_t kind, ByteView fields, ByteView tail) {
    const Bytes& prefix = *journal_of(key);
    const Bytes entry = add_entry(prefix, kind, with_length(key).raw(fields).view());
    const std::uint64_t number = journals_.at(prefix).entries;
    // Remember what an erasure will leave of this copy: the entry without the tail.
    unerased_[key][number] = with_length(entry).take();
    if (kind == erasure_entry) {
        written_since_erasure_.erase(key);
    } else {
        written_since_erasure_.insert(key);
    }
    set_system_key(key_of_copy(key, number), with_length(entry).raw(tail).take(), {});
}

void ReferenceModel::journal_change(const Bytes& key) {
    const Bytes* prefix = journal_of(key);
    if (prefix == nullptr) {
        return;
    }
    const kvstore::Item* item = current(key);
    if (item == nullptr) {
        return add_entry_and_copy(key, delete_entry, {}, {});
    }
    if (Journal& journal = journals_.at(*prefix); journal.share) {
        const Party party = author_.proposer.empty() ? party_named(author_.name, author_.organization)
                                                     : party_named(author_.proposer, author_.proposer_organization);
        journal.used[party] += share_of_put(key, item->value.size(), item->version == 1);
        journal.refunds[journal.entries + 1] = {party, item->value.size()};
    }
    crypto::Digest& secret = journals_.at(*prefix).secret;
    const Bytes source = CanonicalWriter().digest(secret).signature(author_.signature).take();
    secret = crypto::digest_of("journal-next", source);
    const Bytes salted = CanonicalWriter().digest(crypto::digest_of("journal-salt", source)).raw(item->value).take();
    const kvstore::PrefixRule* rule = rule_of(key);
    CanonicalWriter fields;
    fields.numbers(item->version, rule != nullptr ? rule->kinds : std::uint8_t{0});
    add_entry_and_copy(key, put_entry, fields.digest(crypto::digest_of("journal-value", salted)).view(), salted);
}

void ReferenceModel::journal_rule(const kvstore::PrefixRule& rule, ByteView nonce) {
    if (rule.journal && journals_.try_emplace(rule.prefix).second) {
        CanonicalWriter list;
        list.number(static_cast<std::uint16_t>(journals_.size()));
        for (const auto& [prefix, head] : journals_) {
            add_name(list, loyal::text_of(prefix));
        }
        set_system_key(bytes_of("!loyal/journals"), list.take(), {});
    }
    if (!journals_.contains(rule.prefix)) {
        return;
    }
    // A share of 0 means no limit. Usage is counted from the first nonzero share on, even if the share returns to 0.
    if (auto& share = journals_.at(rule.prefix).share; rule.journal_share && (share || *rule.journal_share != 0)) {
        share = rule.journal_share;
    }
    crypto::Digest& secret = journals_.at(rule.prefix).secret;
    secret = crypto::digest_of(
        "journal-seed",
        CanonicalWriter().digest(secret).raw(nonce).signature(author_.signature).raw(rule.prefix).view());
    CanonicalWriter fields;
    (void)add_entry(rule.prefix, rule_entry,
                    add_names(fields.numbers(rule.kinds, rule.approvals), rule.parties).view());
}

bool ReferenceModel::erase_copies(const Bytes& key, std::size_t& budget) {
    if (!has_copies_to_erase(key) || budget == 0) {
        return !has_copies_to_erase(key);
    }
    remove(key, false);
    std::map<std::uint64_t, Bytes>& copies = unerased_.at(key);
    // The erasure entry records that the key's copies are erased up to and including entry number `through`. If no copy
    // is left to erase, that is the number of the erasure entry itself.
    std::uint64_t through = 0;
    for (; budget > 0 && !copies.empty(); --budget) {
        const auto oldest = copies.extract(copies.begin());
        through = oldest.key();
        Journal& journal = journals_.at(*journal_of(key));
        if (const auto refund = journal.refunds.extract(through)) {
            journal.used[refund.mapped().first] -= refund.mapped().second;
        }
        if (const Bytes copy = key_of_copy(key, through); current(copy)->value != oldest.mapped()) {
            set_system_key(copy, oldest.mapped(), {});
        }
    }
    const bool is_complete = copies.empty();
    through = is_complete ? journals_.at(*journal_of(key)).entries + 1 : through;
    add_entry_and_copy(key, erasure_entry, crypto::little_endian(through), {});
    if (is_complete) {
        unerased_.erase(key);
    }
    return is_complete;
}

}  // namespace loyal::sim
