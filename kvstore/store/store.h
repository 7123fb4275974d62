// Store is the interface to an ordered, transactional key-value store with named tables and a single writer. The
// production implementation uses LMDB (lmdb_store.h). The simulator has one that loses unsynced writes in a crash.
//
// begin_read() and begin_write() may be called from any thread. A transaction must stay on the thread that started it
// and should be short. Only one WriteTxn exists at a time; begin_write() blocks until the previous one has finished.
// Views returned by a transaction are valid until it finishes or, in a WriteTxn, until its next write.
//
// Methods fail with Errc::io, Errc::disk_full or Errc::corrupted. If commit() fails, nothing was applied. After a
// failed sync, however, the contents of the disk are unknown and the caller must exit the process.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <span>

#include "base/bytes.h"
#include "base/result.h"

namespace loyal::kvstore {

using TableIndex = std::size_t;  // A table's position in the list of tables that the store was opened with.

struct RawEntry {
    ByteView key;
    ByteView value;
};

// Compares keys in the store's order, which is bytewise lexicographic.
struct KeyLess {
    using is_transparent = void;
    bool operator()(ByteView a, ByteView b) const noexcept { return std::ranges::lexicographical_compare(a, b); }
};
[[nodiscard]] inline bool key_less(ByteView a, ByteView b) {
    return KeyLess()(a, b);
}

class ReadTxn {
 public:
    virtual ~ReadTxn() = default;
    [[nodiscard]] virtual Result<std::optional<ByteView>> get(TableIndex table, ByteView key) const = 0;
    // Returns the first entry whose key is >= `key` (> `key` if `after` is set), or nullopt if there is none.
    [[nodiscard]] virtual Result<std::optional<RawEntry>> seek(TableIndex table, ByteView key,
                                                               bool after = false) const = 0;
    // Returns the last entry whose key is < `key`. If `key` is empty, returns the table's last entry.
    [[nodiscard]] virtual Result<std::optional<RawEntry>> seek_before(TableIndex table, ByteView key) const = 0;
};

enum class Durability {
    synced,  // The transaction is on disk when commit() returns.
    // The transaction is on disk no later than the next synced commit or Store::sync(). Until then, a crash may lose it
    // as a whole.
    lazy,
};

class WriteTxn : public ReadTxn {
 public:
    [[nodiscard]] virtual Result<void> put(TableIndex table, ByteView key, ByteView value) = 0;
    // Writes a value that is the concatenation of `parts`. No part may point into data returned by this transaction.
    [[nodiscard]] virtual Result<void> put_parts(TableIndex table, ByteView key, std::span<const ByteView> parts) {
        Bytes value;
        for (const ByteView part : parts) {
            value.append_range(part);
        }
        return put(table, key, value);
    }
    // Like put(), but `key` must be greater than every key already in the table.
    [[nodiscard]] virtual Result<void> append(TableIndex table, ByteView key, ByteView value) = 0;
    // Erases a record. Erasing a key that does not exist is not an error.
    [[nodiscard]] virtual Result<void> erase(TableIndex table, ByteView key) = 0;
    // Commits and finishes the transaction. Destroying a transaction without committing it rolls it back.
    [[nodiscard]] virtual Result<void> commit(Durability durability) = 0;
};

class Store {
 public:
    virtual ~Store() = default;
    [[nodiscard]] virtual Result<std::unique_ptr<ReadTxn>> begin_read() = 0;
    [[nodiscard]] virtual Result<std::unique_ptr<WriteTxn>> begin_write() = 0;
    [[nodiscard]] virtual Result<void> sync() = 0;
    // Returns the number of bytes that records and tables currently occupy.
    [[nodiscard]] virtual std::uint64_t used_bytes() const = 0;
    // Returns the high-water mark of used_bytes(), as far as the store can determine it.
    [[nodiscard]] virtual std::uint64_t written_bytes() const { return used_bytes(); }
    // Returns some unused disk space to the file system, doing a bounded amount of work per call. The result is the
    // number of bytes released.
    [[nodiscard]] virtual Result<std::uint64_t> give_back_room() { return 0; }
    // Does one bounded step of a pass that removes the old contents of all unused space from the store's files, and
    // returns that space to the file system. A pass covers what was unused at its first step, for which `is_first` must
    // be set. Returns false once the pass is complete and durable. Call it from the thread that calls give_back_room().
    [[nodiscard]] virtual Result<bool> clear_unused_space(bool /*is_first*/) { return false; }
};

}  // namespace loyal::kvstore
