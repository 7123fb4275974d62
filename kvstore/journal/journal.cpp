#include "kvstore/journal/journal.h"

#include <algorithm>
#include <utility>

#include "kvstore/operation/operation_codec.h"
#include "kvstore/operation/prefix_rules.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::kvstore {
namespace {

static_assert(kept_prefix.size() + journaled_key_bytes_max + 1 + journal_number_digits <= limits::tree_key_bytes_max);

void write_journal_names(crypto::CanonicalWriter& out, const std::vector<std::string>& names) {
    out.number(static_cast<std::uint8_t>(names.size()));
    for (const std::string& name : names) {
        write_short(out, view_of(name));
    }
}

std::vector<std::string> read_journal_names(crypto::CanonicalReader& in) {
    std::vector<std::string> names;
    for (auto left = in.number<std::uint8_t>(); left > 0 && in.ok(); --left) {
        names.push_back(string_of(read_short(in)));
    }
    return names;
}

bool is_valid_journal_entry(const JournalEntry& entry) {
    using EntryKind = JournalEntry::Kind;
    const bool is_rule = entry.kind == EntryKind::rule;
    const bool has_its_key = fits_journal(entry.key) && text_of(entry.key).starts_with(text_of(entry.prefix));
    const bool is_first = entry.number == 1 && is_rule && entry.previous == crypto::Digest{};
    return entry.kind >= EntryKind::put && entry.kind <= EntryKind::rule && (entry.number > 1 || is_first) &&
           is_journal_prefix(entry.prefix) && (is_rule || has_its_key) &&
           (entry.kind != EntryKind::put || entry.version != 0) && entry.rules < seal_erased &&
           entry.erased_through <= entry.number;
}

Bytes journal_key_stem(std::string_view directory, ByteView name, std::uint8_t separator) {
    crypto::CanonicalWriter out(directory.size() + name.size() + 1 + journal_number_digits);
    return out.raw(view_of(directory)).raw(name).number(separator).take();
}

Bytes with_journal_number(Bytes key, std::uint64_t number) {
    key.resize(key.size() + journal_number_digits, '0');
    for (auto digit = key.rbegin(); number != 0; number /= 10) {
        *digit++ = static_cast<std::uint8_t>('0' + number % 10);
    }
    return key;
}

auto first_journal_after(const std::vector<Bytes>& prefixes, ByteView key) {
    return std::ranges::upper_bound(prefixes, text_of(key), {}, [](const Bytes& each) { return text_of(each); });
}

}  // namespace

// ---- Entries and copies

const char* journal_change_name(const JournalEntry& entry) {
    constexpr const char* names[] = {"put", "del", "erase", "rule"};
    return names[static_cast<std::size_t>(entry.kind) - 1];
}

Bytes encode_journal_entry(const JournalEntry& entry) {
    crypto::CanonicalWriter out(256 + entry.key.size());
    out.numbers(std::to_underlying(entry.kind), entry.number).digest(entry.previous);
    write_short(out.numbers(entry.revision.value, entry.time.packed), entry.prefix);
    write_short(out, view_of(entry.author));
    write_short(out, view_of(entry.organization));
    write_short(out.raw(entry.client.bytes), view_of(entry.proposer));
    write_short(out, view_of(entry.proposer_organization));
    write_journal_names(out, entry.approvers);
    if (entry.kind == JournalEntry::Kind::rule) {
        write_journal_names(out.numbers(entry.rules, entry.approvals), entry.parties);
    } else {
        write_key(out, entry.key);
    }
    if (entry.kind == JournalEntry::Kind::put) {
        out.numbers(entry.version, entry.rules).digest(entry.commitment);
    } else if (entry.kind == JournalEntry::Kind::erasure) {
        out.number(entry.erased_through);
    }
    return out.take();
}

Result<JournalEntry> decode_journal_entry(ByteView encoded) {
    crypto::CanonicalReader in(encoded);
    JournalEntry entry;
    entry.kind = static_cast<JournalEntry::Kind>(in.number<std::uint8_t>());
    entry.number = in.number<std::uint64_t>();
    entry.previous = in.digest();
    entry.revision = Revision(in.number<std::uint64_t>());
    entry.time = consensus::Hlc(in.number<std::uint64_t>());
    entry.prefix = bytes_of(text_of(read_short(in)));
    entry.author = string_of(read_short(in));
    entry.organization = string_of(read_short(in));
    std::ranges::copy(in.raw(entry.client.bytes.size()), entry.client.bytes.begin());
    entry.proposer = string_of(read_short(in));
    entry.proposer_organization = string_of(read_short(in));
    entry.approvers = read_journal_names(in);
    if (entry.kind == JournalEntry::Kind::rule) {
        entry.rules = in.number<std::uint8_t>();
        entry.approvals = in.number<std::uint8_t>();
        entry.parties = read_journal_names(in);
    } else {
        entry.key = read_key(in, false);
    }
    if (entry.kind == JournalEntry::Kind::put) {
        entry.version = in.number<std::uint64_t>();
        entry.rules = in.number<std::uint8_t>();
        entry.commitment = in.digest();
    } else if (entry.kind == JournalEntry::Kind::erasure) {
        entry.erased_through = in.number<std::uint64_t>();
    }
    if (!in.finish() || !is_valid_journal_entry(entry)) {
        return fail(Errc::corrupted, "a journal entry is malformed");
    }
    return entry;
}

crypto::Digest journal_entry_hash(ByteView encoded) {
    return crypto::digest_of("journal-entry", encoded);
}

crypto::Digest journal_commitment(const SaltedValue& salted) {
    return crypto::Hasher("journal-value").update(salted.salt.bytes).update(salted.value).finish();
}

Bytes encode_journal_copy(ByteView encoded_entry, const std::optional<SaltedValue>& kept) {
    crypto::CanonicalWriter out(2 + encoded_entry.size() + (kept ? sizeof kept->salt + kept->value.size() : 0));
    out.number(static_cast<std::uint16_t>(encoded_entry.size())).raw(encoded_entry);
    if (kept) {
        out.digest(kept->salt).raw(kept->value);
    }
    return out.take();
}

Result<JournalCopy> decode_journal_copy(ByteView encoded) {
    crypto::CanonicalReader in(encoded);
    JournalCopy copy;
    copy.encoded_entry = in.raw(in.number<std::uint16_t>());
    copy.entry = TRY(decode_journal_entry(copy.encoded_entry));
    if (copy.entry.kind == JournalEntry::Kind::put && in.left() > 0) {
        copy.kept = SaltedValue{in.digest(), in.raw(in.left())};
    }
    if (!in.finish() || copy.entry.kind == JournalEntry::Kind::rule) {
        return fail(Errc::corrupted, "a journal's copy of a change is malformed");
    }
    if (copy.kept && journal_commitment(*copy.kept) != copy.entry.commitment) {
        return fail(Errc::corrupted, "a journal's copy of a value does not match the hash in its entry");
    }
    return copy;
}

// The two records hold the key or its prefix four times. The constant stands for their other fields and their indexes.
std::uint64_t journal_charge(ByteView key, std::size_t value_bytes, bool creates) {
    return (creates ? 2 : 1) * (4 * key.size() + 768) + value_bytes;
}

// ---- Keys

bool is_journal_prefix(ByteView prefix) {
    return fits_journal(prefix) && prefix.size() <= rule_prefix_bytes_max && !text_of(prefix).contains('!');
}

bool fits_journal(ByteView key) {
    return !key.empty() && key.size() <= journaled_key_bytes_max && !text_of(key).contains('\0');
}

Bytes journal_entries_prefix(ByteView prefix) {
    return journal_key_stem(journal_prefix, prefix, '!');
}

Bytes journal_entry_key(ByteView prefix, std::uint64_t number) {
    return with_journal_number(journal_entries_prefix(prefix), number);
}

Bytes journal_copies_prefix(ByteView key) {
    return journal_key_stem(kept_prefix, key, 0);
}

Bytes journal_copy_key(ByteView key, std::uint64_t number) {
    return with_journal_number(journal_copies_prefix(key), number);
}

// ---- The list of journals

const Bytes* JournalList::covering(ByteView key) const {
    const auto after = first_journal_after(prefixes, key);
    return after != prefixes.begin() && text_of(key).starts_with(text_of(*(after - 1))) ? &*(after - 1) : nullptr;
}

const Bytes* JournalList::overlapping(ByteView prefix) const {
    const auto after = first_journal_after(prefixes, prefix);
    return after != prefixes.end() && overlap(*after, prefix) ? &*after : covering(prefix);
}

void JournalList::add(ByteView prefix) {
    if (overlapping(prefix) == nullptr) {
        prefixes.emplace(first_journal_after(prefixes, prefix), prefix.begin(), prefix.end());
    }
}

Bytes encode_journal_list(const JournalList& list) {
    crypto::CanonicalWriter out;
    out.number(static_cast<std::uint16_t>(list.prefixes.size()));
    for (const Bytes& prefix : list.prefixes) {
        write_short(out, prefix);
    }
    return out.take();
}

Result<JournalList> decode_journal_list(ByteView encoded) {
    crypto::CanonicalReader in(encoded);
    JournalList list;
    for (auto left = in.number<std::uint16_t>(); left > 0 && in.ok(); --left) {
        const ByteView prefix = read_short(in);
        const bool is_next = list.prefixes.empty() || (text_of(list.prefixes.back()) < text_of(prefix) &&
                                                       !overlap(list.prefixes.back(), prefix));
        if (!is_next || !is_journal_prefix(prefix) || left > journals_max) {
            in.reject();
        }
        list.prefixes.emplace_back(prefix.begin(), prefix.end());
    }
    if (!in.finish()) {
        return fail(Errc::corrupted, "the list of journals is malformed");
    }
    return list;
}

}  // namespace loyal::kvstore
