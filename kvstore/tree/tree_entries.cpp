#include "kvstore/tree/tree_entries.h"

#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "crypto/canonical.h"
#include "kvstore/tree/tree_digests.h"

namespace loyal::kvstore {

namespace {

constexpr std::size_t version_fixed_bytes = 2 + 44 + 12 + 1;
constexpr std::size_t key_entry_bytes = 1 + 12 + sizeof(crypto::Digest);
constexpr std::uint8_t has_previous_flag = 4;
// With this many entries, a history record nearly fills one leaf of the tree.
constexpr std::size_t history_entries_max = 60;

void write_ref(crypto::CanonicalWriter& out, const VersionRef& ref) {
    out.numbers(ref.id.revision.value, ref.id.part).digest(ref.digest);
}

ChangeId read_change_id(crypto::CanonicalReader& in) {
    const Revision revision(in.number<std::uint64_t>());
    return {revision, in.number<std::uint32_t>()};
}

VersionRef read_ref(crypto::CanonicalReader& in) {
    const ChangeId id = read_change_id(in);
    return {id, in.digest()};
}

crypto::Digest digest_of_record(std::uint8_t table, ByteView key, ByteView content) {
    return tree_entry_digest(table, key, tree_content_digest(content));
}

bool is_key_entry(ByteView tree_key, ByteView content) {
    LOYAL_ASSERT(!tree_key.empty(), "a tree key must begin with its table");
    return tree_key.front() == std::to_underlying(StateTable::keys) && content.size() == key_entry_bytes;
}

}  // namespace

Bytes tree_key(StateTable table, ByteView key) {
    return crypto::CanonicalWriter(1 + key.size()).number(std::to_underlying(table)).raw(key).take();
}

std::size_t version_bytes(const Version& version) {
    return version_fixed_bytes + version.key.size() + version.author.size() + version.now.value.size();
}

void append_version(Bytes& out, const Version& version) {
    const std::size_t before = out.size();
    crypto::CanonicalWriter writer(std::move(out));
    writer.number(static_cast<std::uint16_t>(version.key.size())).raw(version.key);
    write_version(writer, version.now);
    const ChangeId previous = version.previous.value_or(ChangeId{});  // No change has revision 0.
    writer.numbers(previous.revision.value, previous.part, static_cast<std::uint8_t>(version.author.size()));
    out = writer.raw(version.author).raw(version.now.value).take();
    LOYAL_ASSERT(out.size() - before == version_bytes(version), "version_bytes() must match the encoding");
}

Result<Version> decode_version(ByteView encoded) {
    crypto::CanonicalReader in(encoded);
    Version version;
    version.key = in.raw(in.number<std::uint16_t>());
    version.now = {read_version(in), {}};
    if (const ChangeId previous = read_change_id(in); previous != ChangeId{}) {
        version.previous = previous;
    }
    version.author = in.raw(in.number<std::uint8_t>());
    version.now.value = in.raw(in.left());
    // Reads follow `previous` until they reach an old enough version, so it must lead backwards.
    if (!in.finish() || version.key.empty() || (version.previous && *version.previous >= version.now.id)) {
        return fail(Errc::corrupted, "malformed version of a key");
    }
    return version;
}

crypto::Digest version_digest(ByteView encoded) {
    crypto::CanonicalReader in(encoded);
    const ByteView key = in.raw(in.number<std::uint16_t>());
    return digest_of_record(std::to_underlying(StateTable::keys), key, in.raw(in.left()));
}

Bytes encode_key_entry(const KeyEntry& entry) {
    crypto::CanonicalWriter out(key_entry_bytes);
    out.number(static_cast<std::uint8_t>(entry.exists));
    write_ref(out, entry.version);
    LOYAL_ASSERT(out.view().size() == key_entry_bytes, "a key's entry is recognized by its size");
    return out.take();
}

Result<KeyEntry> decode_key_entry(ByteView content) {
    crypto::CanonicalReader in(content);
    const auto exists = in.number<std::uint8_t>();
    const VersionRef version = read_ref(in);
    if (!in.finish() || exists > 1) {
        return fail(Errc::corrupted, "malformed record in the keys table");
    }
    return KeyEntry{version, exists == 1};
}

crypto::Digest entry_digest(ByteView tree_key, ByteView content) {
    if (is_key_entry(tree_key, content)) {
        return crypto::CanonicalReader(content.last(sizeof(crypto::Digest))).digest();
    }
    return digest_of_record(tree_key.front(), tree_key.subspan(1), content);
}

bool is_existing_key(ByteView tree_key, ByteView content) {
    return is_key_entry(tree_key, content) && content.front() == 1;
}

HistoryEntry history_entry_of(const Version& version, std::size_t previous_value_bytes,
                              const crypto::Digest& previous_digest) {
    using HistoryKind = HistoryEntry::Kind;
    const HistoryKind kind = version.now.deleted()      ? HistoryKind::deleted
                             : version.now.version == 1 ? HistoryKind::created
                                                        : HistoryKind::updated;
    if (!version.previous) {
        return {kind, version.now.id, {}, 0};
    }
    return {kind, version.now.id, VersionRef{*version.previous, previous_digest},
            static_cast<std::uint32_t>(version.key.size() + previous_value_bytes)};
}

// A watch reads all versions of a record, so their size is limited as well as their number.
bool HistoryGroup::add(consensus::Hlc timestamp, const HistoryEntry& entry, std::size_t version_bytes) {
    crypto::CanonicalWriter out(std::move(content_));
    if (entries_++ == 0) {
        out.number(timestamp.packed);
        first_ = entry.id;
    }
    const unsigned kind_and_flag = static_cast<unsigned>(entry.kind) | (entry.previous ? has_previous_flag : 0U);
    out.numbers(static_cast<std::uint8_t>(kind_and_flag), entry.id.revision.value, entry.id.part);
    if (entry.previous) {
        write_ref(out, *entry.previous);
        out.number(entry.previous_bytes);
    }
    content_ = out.take();
    versions_bytes_ += version_bytes;
    return entries_ == history_entries_max || versions_bytes_ >= limits::history_group_bytes;
}

// The content is copied, so that the record has no spare capacity and the buffer is reused.
HistoryGroup::Record HistoryGroup::take() {
    Record record{history_key(first_), content_};
    content_.clear();
    entries_ = versions_bytes_ = 0;
    return record;
}

Result<std::vector<HistoryEntry>> decode_history_entries(ByteView content) {
    crypto::CanonicalReader in(content);
    (void)in.number<std::uint64_t>();  // the timestamp
    std::vector<HistoryEntry> entries;
    while (in.ok() && in.left() > 0) {
        const auto flags = in.number<std::uint8_t>();
        HistoryEntry entry{static_cast<HistoryEntry::Kind>(flags % has_previous_flag), read_change_id(in), {}, 0};
        if ((flags & has_previous_flag) != 0) {
            entry.previous = read_ref(in);
            entry.previous_bytes = in.number<std::uint32_t>();
        }
        const bool ascends = entries.empty() || entries.back().id < entry.id;
        if (flags % has_previous_flag == 0 || flags >= 2 * has_previous_flag || !ascends) {
            in.reject();
        }
        entries.push_back(entry);
    }
    if (!in.finish() || entries.empty()) {
        return fail(Errc::corrupted, "malformed record in the key history");
    }
    return entries;
}

Result<void> append_versions_of(ByteView tree_key, ByteView content, std::vector<VersionRef>& versions) {
    const auto table = static_cast<StateTable>(tree_key.front());
    if (table == StateTable::keys) {
        const KeyEntry entry = TRY(decode_key_entry(content));
        versions.push_back(entry.version);
    } else if (table == StateTable::history) {
        const auto entries = TRY(decode_history_entries(content));
        for (const HistoryEntry& entry : entries) {
            if (entry.previous) {
                versions.push_back(*entry.previous);
            }
        }
    }
    return {};
}

}  // namespace loyal::kvstore
