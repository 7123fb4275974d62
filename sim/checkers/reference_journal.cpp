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

Bytes key_of_copy(const Bytes& key, std::uint64_t number) {
    return bytes_of(fmt::format("!loyal/kept/{}{}{:020}", string_of(key), '\0', number));
}

}  // namespace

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

void ReferenceModel::add_entry_and_copy(const Bytes& key, std::uint8_t kind, ByteView fields, ByteView tail) {
    const Bytes& prefix = *journal_of(key);
    const Bytes entry = add_entry(prefix, kind, with_length(key).raw(fields).view());
    const std::uint64_t number = journals_.at(prefix).entries;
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
    std::uint64_t through = 0;
    for (; budget > 0 && !copies.empty(); --budget) {
        const auto oldest = copies.extract(copies.begin());
        through = oldest.key();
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
