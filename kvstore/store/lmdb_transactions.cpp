#include "kvstore/store/lmdb_transactions.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/assert.h"
#include "kvstore/store/disk_calls.h"
#include "kvstore/store/lmdb_format.h"

namespace loyal::kvstore {

namespace {

MDB_val value_of(ByteView bytes) {
    // LMDB does not write through the pointers of keys and values that it is given.
    return {bytes.size(), const_cast<std::uint8_t*>(bytes.data())};
}
ByteView view_of_value(const MDB_val& value) {
    return {static_cast<const std::uint8_t*>(value.mv_data), value.mv_size};
}

using Environment = LmdbStore::Environment;

// The lookups that read and write transactions share. Each table gets one cursor, on first use.
class Lookup {
 public:
    Lookup(const Environment& environment, MDB_txn* txn) : environment_(environment), txn_(txn) {}

    Result<std::optional<ByteView>> get(TableIndex table, ByteView key) const {
        if (key.empty()) {
            return std::optional<ByteView>();  // LMDB has no empty keys
        }
        MDB_val wanted = value_of(key);
        MDB_val found{};
        const int rc = mdb_get(txn_, environment_.tables.at(table), &wanted, &found);
        if (rc == MDB_NOTFOUND) {
            return std::optional<ByteView>();
        }
        if (rc != MDB_SUCCESS || leaves_map(found)) {
            return environment_.error(rc != MDB_SUCCESS ? rc : MDB_CORRUPTED, "read a record");
        }
        return std::optional(view_of_value(found));
    }

    // Like get(), but faster for callers that look up keys in ascending order.
    Result<std::optional<ByteView>> get_near(TableIndex table, ByteView key) {
        MDB_val at = value_of(key);
        MDB_val value{};
        if (key.empty() || !TRY(move(table, at, value, MDB_SET))) {
            return std::optional<ByteView>();
        }
        return std::optional(view_of_value(value));
    }

    Result<std::optional<RawEntry>> seek(TableIndex table, ByteView key, bool after) {
        MDB_val at = value_of(key);
        MDB_val value{};
        auto found = move(table, at, value, key.empty() ? MDB_FIRST : MDB_SET_RANGE);
        if (!found) {
            return std::unexpected(found.error());
        }
        const ByteView at_view = view_of_value(at);
        if (*found && after && std::ranges::equal(at_view, key)) {
            found = move(table, at, value, MDB_NEXT);
        }
        return entry(found, at, value);
    }

    Result<std::optional<RawEntry>> seek_before(TableIndex table, ByteView key) {
        MDB_val at = value_of(key);
        MDB_val value{};
        if (!key.empty()) {
            const auto found = TRY(move(table, at, value, MDB_SET_RANGE));
            if (found) {
                return entry(move(table, at, value, MDB_PREV), at, value);
            }
        }
        return entry(move(table, at, value, MDB_LAST), at, value);
    }

    // Returns the transaction's only cursor for `table`. The cursor follows the writes made through it, and finds a
    // neighbor of the last record without a search from the root.
    Result<MDB_cursor*> cursor(TableIndex table) {
        cursors_.resize(environment_.tables.size(), nullptr);
        MDB_cursor*& cursor = cursors_.at(table);
        if (cursor == nullptr) {
            if (const int rc = mdb_cursor_open(txn_, environment_.tables[table], &cursor); rc != MDB_SUCCESS) {
                cursor = nullptr;
                return environment_.error(rc, "open a cursor");
            }
        }
        return cursor;
    }

    // The cursors of a write transaction must be closed before the transaction finishes.
    void drop_cursors() {
        for (MDB_cursor*& cursor : cursors_) {
            if (cursor != nullptr) {
                mdb_cursor_close(cursor);
                cursor = nullptr;
            }
        }
    }

 private:
    // LMDB does not check a value's size, and a corrupt one can be up to 4 GiB.
    [[nodiscard]] bool leaves_map(const MDB_val& value) const {
        return environment_.map && environment_.map->ends_within(value.mv_data, value.mv_size);
    }
    Result<bool> move(TableIndex table, MDB_val& key, MDB_val& value, MDB_cursor_op op) {
        MDB_cursor* at = TRY(cursor(table));
        const int rc = mdb_cursor_get(at, &key, &value, op);
        if (rc != MDB_SUCCESS && rc != MDB_NOTFOUND) {
            return environment_.error(rc, "scan a table");
        }
        if (rc == MDB_SUCCESS && leaves_map(value)) {
            return environment_.error(MDB_CORRUPTED, "scan a table");
        }
        return rc == MDB_SUCCESS;
    }
    static Result<std::optional<RawEntry>> entry(const Result<bool>& found, const MDB_val& key, const MDB_val& value) {
        if (!found) {
            return std::unexpected(found.error());
        }
        if (!*found) {
            return std::optional<RawEntry>();
        }
        return std::optional(RawEntry{view_of_value(key), view_of_value(value)});
    }

    const Environment& environment_;
    MDB_txn* txn_;
    std::vector<MDB_cursor*> cursors_;
};

class LmdbReadTxn final : public ReadTxn {
 public:
    LmdbReadTxn(Environment& environment, MDB_txn* txn)
        : environment_(environment), txn_(txn), lookup_(environment, txn) {}
    LmdbReadTxn(const LmdbReadTxn&) = delete;
    LmdbReadTxn& operator=(const LmdbReadTxn&) = delete;
    ~LmdbReadTxn() override {
        lookup_.drop_cursors();
        environment_.give_back(txn_);
    }
    Result<std::optional<ByteView>> get(TableIndex table, ByteView key) const override {
        return lookup_.get(table, key);
    }
    Result<std::optional<RawEntry>> seek(TableIndex table, ByteView key, bool after) const override {
        return lookup_.seek(table, key, after);
    }
    Result<std::optional<RawEntry>> seek_before(TableIndex table, ByteView key) const override {
        return lookup_.seek_before(table, key);
    }

 private:
    Environment& environment_;
    MDB_txn* txn_;
    mutable Lookup lookup_;
};

class LmdbWriteTxn final : public WriteTxn {
 public:
    LmdbWriteTxn(Environment& environment, MDB_txn* txn)
        : environment_(environment), txn_(txn), lookup_(environment, txn) {}
    LmdbWriteTxn(const LmdbWriteTxn&) = delete;
    LmdbWriteTxn& operator=(const LmdbWriteTxn&) = delete;
    ~LmdbWriteTxn() override {
        if (txn_ != nullptr) {
            lookup_.drop_cursors();
            mdb_txn_abort(txn_);
        }
    }

    Result<std::optional<ByteView>> get(TableIndex table, ByteView key) const override {
        assert_open();
        return lookup_.get_near(table, key);
    }
    Result<std::optional<RawEntry>> seek(TableIndex table, ByteView key, bool after) const override {
        assert_open();
        return lookup_.seek(table, key, after);
    }
    Result<std::optional<RawEntry>> seek_before(TableIndex table, ByteView key) const override {
        assert_open();
        return lookup_.seek_before(table, key);
    }
    Result<void> put(TableIndex table, ByteView key, ByteView value) override {
        MDB_val content = value_of(value);
        return write(table, key, content, 0);
    }
    Result<void> put_parts(TableIndex table, ByteView key, std::span<const ByteView> parts) override {
        MDB_val reserved{};
        for (const ByteView part : parts) {
            reserved.mv_size += part.size();
        }
        TRY(write(table, key, reserved, MDB_RESERVE));
        auto* out = static_cast<std::uint8_t*>(reserved.mv_data);
        for (const ByteView part : parts) {
            out = std::ranges::copy(part, out).out;
        }
        return {};
    }
    Result<void> append(TableIndex table, ByteView key, ByteView value) override {
        MDB_val content = value_of(value);
        return write(table, key, content, MDB_APPEND);
    }
    Result<void> erase(TableIndex table, ByteView key) override {
        assert_open();
        lookup_.drop_cursors();
        MDB_val wanted = value_of(key);
        const int rc = mdb_del(txn_, environment_.tables.at(table), &wanted, nullptr);
        if (rc != MDB_SUCCESS && rc != MDB_NOTFOUND) {
            return environment_.error(rc, "erase a record");
        }
        return {};
    }
    Result<void> commit(Durability durability) override {
        assert_open();
        lookup_.drop_cursors();
        TRY(environment_.check_free_pages());  // This transaction may have been the first to read the free list.
        const CleanPageWrites cleaning(environment_.page_bytes);
        TRY(environment_.commit(std::exchange(txn_, nullptr), "commit"));
        if (environment_.map) {
            environment_.map->look_again();
        }
        if (environment_.lazy && environment_.syncs_commits && durability == Durability::synced) {
            return environment_.sync();
        }
        return {};
    }

 private:
    void assert_open() const { LOYAL_ASSERT(txn_ != nullptr, "a committed transaction was used"); }
    Result<void> write(TableIndex table, ByteView key, MDB_val& value, unsigned flags) {
        assert_open();
        MDB_cursor* cursor = TRY(lookup_.cursor(table));
        MDB_val at = value_of(key);
        const int rc = mdb_cursor_put(cursor, &at, &value, flags);
        if (rc == MDB_KEYEXIST) {
            return fail(Errc::corrupted,
                        "cannot append a record: its key is not greater than the last key of its table in " +
                            environment_.path);
        }
        if (rc != MDB_SUCCESS) {
            return environment_.error(rc, "write a record");
        }
        clear_overflow_tail(cursor);
        return {};
    }
    // A large record that was just written lies in a buffer of whole pages. The rest of that buffer can still hold
    // another record, or a longer version of this one.
    void clear_overflow_tail(MDB_cursor* cursor) const {
        using lmdb_format::page_header_bytes;
        MDB_val key{}, value{};
        if (mdb_cursor_get(cursor, &key, &value, MDB_GET_CURRENT) != MDB_SUCCESS ||
            value.mv_data == static_cast<std::uint8_t*>(key.mv_data) + key.mv_size) {
            return;  // The record is inside its leaf page.
        }
        std::uint8_t* first = static_cast<std::uint8_t*>(value.mv_data) - page_header_bytes;
        const auto header = lmdb_format::load<lmdb_format::PageHeader>({first, page_header_bytes}, 0);
        std::fill(first + page_header_bytes + value.mv_size, first + header.run() * environment_.page_bytes,
                  std::uint8_t{0});
    }

    Environment& environment_;
    MDB_txn* txn_;
    mutable Lookup lookup_;
};

}  // namespace

std::unique_ptr<ReadTxn> wrap_read_txn(Environment& environment, MDB_txn* txn) {
    return std::make_unique<LmdbReadTxn>(environment, txn);
}

std::unique_ptr<WriteTxn> wrap_write_txn(Environment& environment, MDB_txn* txn) {
    return std::make_unique<LmdbWriteTxn>(environment, txn);
}

}  // namespace loyal::kvstore
