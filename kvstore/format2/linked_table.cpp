// Implements LinkedTable, its appender and its cursor. Each record holds a predecessor hash, which reveals missing
// records.
#include "kvstore/tables/linked_table.h"

#include <algorithm>
#include <string>

#include "base/assert.h"
#include "base/limits.h"
#include "crypto/checksum.h"
#include "crypto/digest.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::kvstore {

namespace {

constexpr std::size_t end_key_bytes = limits::table_key_bytes_max;

constexpr std::array<std::uint8_t, end_key_bytes> make_end_key() {
    std::array<std::uint8_t, end_key_bytes> key{};
    for (std::uint8_t& byte : key) {
        byte = 0xFF;
    }
    return key;
}
constexpr std::array<std::uint8_t, end_key_bytes> end_key_value = make_end_key();

bool is_end(ByteView key) {
    return key.size() == end_key_bytes;
}

Link link_of(ByteView key) {
    const crypto::Digest digest = crypto::digest_of("link", key);
    Link link{};
    std::copy_n(digest.bytes.begin(), link.size(), link.begin());
    return link;
}

}  // namespace

ByteView end_key() {
    return end_key_value;
}

Link link_to(const std::optional<RawEntry>& before) {
    return before ? link_of(before->key) : Link{};
}

std::unexpected<Error> LinkedTable::damaged(ByteView key, const char* what) const {
    constexpr std::size_t shown_bytes_max = 32;
    const std::string shown = key.empty()   ? std::string("the beginning")
                              : is_end(key) ? std::string("the end")
                                            : "key " + to_hex(key.first(std::min(key.size(), shown_bytes_max)));
    return fail(Errc::corrupted, "table " + std::string(name_) + " at " + shown + ": " + what);
}

Result<LinkedEntry> LinkedTable::open(const RawEntry& raw) const {
    const auto verified = TRY(crypto::verify_checksum(name_, raw.key, raw.value));
    if (verified.size() < link_bytes) {
        return damaged(raw.key, "the record is shorter than its predecessor hash");
    }
    LinkedEntry entry;
    entry.key = raw.key;
    std::copy_n(verified.begin(), link_bytes, entry.link.begin());
    entry.content = verified.subspan(link_bytes);
    return entry;
}

Result<void> LinkedTable::expect_untouched(const ReadTxn& txn, ByteView key) const {
    for (const TableIndex table : {index_, meta_table}) {
        const auto first = TRY(txn.seek(table, {}));
        if (first) {
            return damaged(key, "the table's end marker is missing");
        }
    }
    return {};
}

Result<std::optional<LinkedEntry>> LinkedTable::get(const ReadTxn& txn, ByteView key) const {
    const auto value = TRY(txn.get(index_, key));
    if (!value) {
        return std::optional<LinkedEntry>();
    }
    return open({key, *value}).transform([](const LinkedEntry& entry) { return std::optional(entry); });
}

Result<std::optional<LinkedEntry>> LinkedTable::above(const ReadTxn& txn, ByteView key) const {
    const auto next = TRY(txn.seek(index_, key));
    if (!next) {
        return expect_untouched(txn, key).transform([] { return std::optional<LinkedEntry>(); });
    }
    const auto before = TRY(txn.seek_before(index_, key));
    if (!key_less(key, next->key) || (before && !key_less(before->key, key))) {
        return damaged(key, "keys are out of order");
    }
    auto entry = TRY(open(*next));
    if (entry.link != link_to(before)) {
        return damaged(
            key, "the predecessor hash of the next record does not match, so records around this key are missing");
    }
    return std::optional(entry);
}

Result<void> LinkedTable::prove_absent(const ReadTxn& txn, ByteView key) const {
    return above(txn, key).transform([](const std::optional<LinkedEntry>&) {});
}

Result<std::optional<ByteView>> LinkedTable::find(const ReadTxn& txn, ByteView key) const {
    if (key.empty()) {
        return std::optional<ByteView>();  // no record has an empty key
    }
    const auto entry = TRY(get(txn, key));
    if (entry) {
        return std::optional(entry->content);
    }
    return prove_absent(txn, key).transform([] { return std::optional<ByteView>(); });
}

// ---- Writing

Bytes LinkedTable::stored(ByteView key, const Link& link, ByteView content) const {
    Bytes record;
    record.reserve(link.size() + content.size() + crypto::checksum_bytes);
    record.insert(record.end(), link.begin(), link.end());
    record.insert(record.end(), content.begin(), content.end());
    crypto::append_checksum(name_, key, record);
    return record;
}

Result<void> LinkedTable::write(WriteTxn& txn, ByteView key, const Link& link, ByteView content) const {
    const crypto::Checksum checksum = crypto::checksum_of(name_, key, link, content);
    return txn.put_parts(index_, key, std::array<ByteView, 3>{link, content, checksum});
}

Result<void> LinkedTable::create(WriteTxn& txn) const {
    const auto first = TRY(txn.seek(index_, {}));
    return first ? Result<void>() : write(txn, end_key(), Link{}, {});
}

Result<void> LinkedTable::put(WriteTxn& txn, ByteView key, ByteView content) const {
    const auto entry = TRY(get(txn, key));
    return entry ? overwrite(txn, key, Link(entry->link), content) : insert(txn, key, content);
}

Result<void> LinkedTable::erase(WriteTxn& txn, ByteView key) const {
    const auto entry = TRY(get(txn, key));
    return entry ? remove(txn, key, Link(entry->link)) : prove_absent(txn, key);
}

Result<void> LinkedTable::overwrite(WriteTxn& txn, ByteView key, const Link& link, ByteView content) const {
    return write(txn, key, link, content);
}

Result<void> LinkedTable::insert(WriteTxn& txn, ByteView key, ByteView content) const {
    LOYAL_ASSERT(!key.empty() && key.size() < end_key_bytes,
                 "a key must be non-empty and shorter than the end marker's key");
    const auto next = TRY(above(txn, key));
    if (!next) {
        return damaged(key, "the table's end marker is missing");
    }
    const Link link = next->link;
    const Bytes next_key(next->key.begin(), next->key.end());
    const Bytes next_content(next->content.begin(), next->content.end());
    return write(txn, key, link, content).and_then([&] { return write(txn, next_key, link_of(key), next_content); });
}

Result<void> LinkedTable::remove(WriteTxn& txn, ByteView key, const Link& link) const {
    return remove_before(txn, key, link, {}).transform([](bool) {});
}

Result<bool> LinkedTable::remove_before(WriteTxn& txn, ByteView key, const Link& link, ByteView then) const {
    const auto raw = TRY(txn.seek(index_, key, true));
    if (!raw || !key_less(key, raw->key)) {
        return damaged(key, "the next record is missing");
    }
    const auto next = TRY(open(*raw));
    if (next.link != link_of(key)) {
        return damaged(key,
                       "the predecessor hash of the next record does not match, so records after this key are missing");
    }
    const bool goes_too = std::ranges::equal(then, next.key);
    if (!goes_too) {
        const Bytes next_key(next.key.begin(), next.key.end());
        const Bytes next_content(next.content.begin(), next.content.end());
        TRY(write(txn, next_key, link, next_content));
    }
    TRY(txn.erase(index_, key));
    return goes_too;
}

// ---- LinkedAppender

Result<void> LinkedAppender::start(const ReadTxn& txn) {
    const auto last = TRY(txn.seek_before(table_.index(), {}));
    last_.clear();
    ended_ = false;
    if (last) {
        last_.assign(last->key.begin(), last->key.end());
        ended_ = is_end(last_);
    }
    return {};
}

Bytes LinkedAppender::next(ByteView key, ByteView content) {
    LOYAL_ASSERT(!ended_ && key_less(last_, key) && !is_end(key), "records must be appended in key order");
    const Link link = last_.empty() ? Link{} : link_of(last_);
    last_.assign(key.begin(), key.end());
    return table_.stored(key, link, content);
}

Bytes LinkedAppender::end() {
    const Link link = last_.empty() ? Link{} : link_of(last_);
    ended_ = true;
    return table_.stored(end_key(), link, {});
}

// ---- LinkedCursor

Result<void> LinkedCursor::start(ByteView from) {
    entry_.reset();
    return reverse_ ? start_reverse(from) : start_forward(from);
}

Result<void> LinkedCursor::advance() {
    LOYAL_ASSERT(entry_.has_value(), "advance() requires a current record");
    if (reverse_) {
        return step_back(entry_->key, Link(entry_->link));
    }
    const ByteView last = entry_->key;
    const auto next = TRY(txn_.seek(table_.index(), last, true));
    if (!next || !key_less(last, next->key)) {
        return table_.damaged(last, "the next record is missing");
    }
    return arrive(*next, link_of(last));
}

Result<void> LinkedCursor::arrive(const RawEntry& next, const Link& expected) {
    const auto entry = TRY(table_.open(next));
    if (entry.link != expected) {
        return table_.damaged(next.key, "the predecessor hash does not match, so records before this key are missing");
    }
    entry_.reset();
    if (!is_end(next.key)) {
        entry_ = entry;
    }
    return {};
}

Result<void> LinkedCursor::start_forward(ByteView from) {
    const auto next = TRY(txn_.seek(table_.index(), from));
    if (!next) {
        return table_.expect_untouched(txn_, from);
    }
    std::optional<RawEntry> before;
    if (!from.empty()) {
        before = TRY(txn_.seek_before(table_.index(), from));
    }
    if (key_less(next->key, from) || (before && !key_less(before->key, from))) {
        return table_.damaged(from, "keys are out of order");
    }
    return arrive(*next, link_to(before));
}

Result<void> LinkedCursor::start_reverse(ByteView from) {
    const ByteView bound = from.empty() ? end_key() : from;
    const auto next = TRY(txn_.seek(table_.index(), bound));
    if (!next) {
        return table_.expect_untouched(txn_, from);
    }
    if (key_less(next->key, bound)) {
        return table_.damaged(from, "keys are out of order");
    }
    const auto entry = TRY(table_.open(*next));
    return step_back(bound, entry.link);
}

// Moves to the last record before `below`, and checks it against `link`, the predecessor hash in the record after it.
Result<void> LinkedCursor::step_back(ByteView below, const Link& link) {
    const auto before = TRY(txn_.seek_before(table_.index(), below));
    if ((before && !key_less(before->key, below)) || link_to(before) != link) {
        return table_.damaged(below, "the predecessor hash does not match, so records before this key are missing");
    }
    entry_.reset();
    if (!before) {
        return {};
    }
    return table_.open(*before).transform([&](const LinkedEntry& entry) { entry_ = entry; });
}

// ---- The functions of kv_tables.h that access linked tables

const LinkedTable& linked_table(StateTable id) {
    for (const RootedTable& rooted : rooted_tables) {
        if (rooted.id == id) {
            return rooted.table;
        }
    }
    LOYAL_ASSERT(false, "every StateTable must be listed in rooted_tables");
    return rooted_tables.front().table;
}

Result<void> create_tables(WriteTxn& txn) {
    for (const RootedTable& rooted : rooted_tables) {
        TRY(rooted.table.create(txn));
    }
    return {};
}

Result<std::optional<StateMeta>> read_meta(const ReadTxn& txn) {
    const auto content = TRY(linked_table(StateTable::meta).find(txn, view_of(meta_key)));
    if (!content) {
        return std::optional<StateMeta>();
    }
    return decode_meta(*content).transform([](StateMeta&& meta) { return std::optional(std::move(meta)); });
}

}  // namespace loyal::kvstore
