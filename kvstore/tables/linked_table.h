// A linked table stores in every record a hash of the preceding key (the "link"), so that a missing record is always
// detected. LMDB has no integrity checks, and one flipped bit in a branch page can hide a whole range of keys. A linked
// table proves that a key is absent the way DNSSEC's NSEC records do (RFC 4034 §4): the first record above the key must
// link to the last record below it. A scan checks the link of every record that it passes. See protocol.md A6 and
// kvstore/format2/FORMAT.md.
//
//   record    link 16 | content | checksum    the checksum covers table, key, link and content (crypto/checksum.h)
//   link      first 16 bytes of H("link", preceding key in the table); zeros in the table's first record
//   end       an end marker without content. Its key is 500 bytes of 0xff, which sorts after every valid key
//
// Only the content is covered by the state's Merkle root (state_digest.h); links and checksums are local to a replica.
// A table without an end marker has never been written to. If the meta table has records nevertheless, the table was
// lost.
//
// An overwrite changes one record; an insert or erase also rewrites the following record. A lookup that hits verifies
// one checksum, and a miss reads the two neighboring records. Thread safety and the lifetime of returned views are
// those of the transaction. Besides the store's own errors, methods fail with Errc::corrupted, naming the table and the
// key.
//
// Only state format 2 has linked tables, so the functions are defined in kvstore/format2/.
#pragma once

#include <array>
#include <optional>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

inline constexpr std::size_t link_bytes = 16;
using Link = std::array<std::uint8_t, link_bytes>;

struct LinkedEntry {
    ByteView key;
    Link link{};
    ByteView content;
};

// Returns the key of the end marker, which sorts after every valid key.
[[nodiscard]] ByteView end_key();
// Returns the link (predecessor hash) that the record after `before` must hold. If `before` is nullopt, returns the
// link of a table's first record.
[[nodiscard]] Link link_to(const std::optional<RawEntry>& before);

class LinkedTable {
 public:
    constexpr LinkedTable(TableIndex index, std::string_view name) : index_(index), name_(name) {}

    // Writes the end marker, which must exist before the first record is inserted. Does nothing if the table is not
    // empty.
    [[nodiscard]] Result<void> create(WriteTxn& txn) const;

    // Returns the content stored under `key`, or nullopt after verifying from the neighboring records that the key is
    // absent.
    [[nodiscard]] Result<std::optional<ByteView>> find(const ReadTxn& txn, ByteView key) const;
    [[nodiscard]] Result<void> put(WriteTxn& txn, ByteView key, ByteView content) const;
    // Erases a record. Erasing a key that does not exist is not an error.
    [[nodiscard]] Result<void> erase(WriteTxn& txn, ByteView key) const;

    // ---- The individual steps of put() and erase(), for callers that have already looked up the record
    // Returns the record stored under `key`. Unlike find(), it does not verify that a missing key is really absent.
    [[nodiscard]] Result<std::optional<LinkedEntry>> get(const ReadTxn& txn, ByteView key) const;
    [[nodiscard]] Result<void> prove_absent(const ReadTxn& txn, ByteView key) const;
    // These two methods require that `key` exists and that `link` is its current predecessor hash.
    [[nodiscard]] Result<void> overwrite(WriteTxn& txn, ByteView key, const Link& link, ByteView content) const;
    [[nodiscard]] Result<void> remove(WriteTxn& txn, ByteView key, const Link& link) const;
    // Like remove(), for a caller that will remove the key `then` next. Returns true if `then` directly follows `key`.
    // In that case the record of `then` was not rewritten, and the caller must remove it, passing the same `link`,
    // before using the table for anything else.
    [[nodiscard]] Result<bool> remove_before(WriteTxn& txn, ByteView key, const Link& link, ByteView then) const;
    // Inserts a record under a key that does not exist yet, after verifying that the key is absent.
    [[nodiscard]] Result<void> insert(WriteTxn& txn, ByteView key, ByteView content) const;

    // Returns a record in its stored form: predecessor hash, content and checksum.
    [[nodiscard]] Bytes stored(ByteView key, const Link& link, ByteView content) const;
    [[nodiscard]] TableIndex index() const { return index_; }
    [[nodiscard]] std::string_view name() const { return name_; }
    [[nodiscard]] Result<LinkedEntry> open(const RawEntry& entry) const;
    [[nodiscard]] std::unexpected<Error> damaged(ByteView key, const char* what) const;
    // Call this when a seek finds no record, not even the end marker. Fails with Errc::corrupted unless the state has
    // never been written to.
    [[nodiscard]] Result<void> expect_untouched(const ReadTxn& txn, ByteView key) const;

 private:
    [[nodiscard]] Result<void> write(WriteTxn& txn, ByteView key, const Link& link, ByteView content) const;
    // Returns the first record after the missing key `key`, having verified its predecessor hash. Returns nullopt if
    // the table is completely empty.
    [[nodiscard]] Result<std::optional<LinkedEntry>> above(const ReadTxn& txn, ByteView key) const;

    TableIndex index_;
    std::string_view name_;
};

// Encodes the records of a table that is bulk-loaded in key order, followed by its end marker, so that no record has to
// be rewritten. The caller stores the returned bytes with WriteTxn::append, immediately or later.
class LinkedAppender {
 public:
    explicit LinkedAppender(const LinkedTable& table) : table_(table) {}

    // Resumes after the last stored record. The table's existing records must also have come from a LinkedAppender.
    [[nodiscard]] Result<void> start(const ReadTxn& txn);
    [[nodiscard]] const LinkedTable& table() const { return table_; }
    [[nodiscard]] const Bytes& last() const { return last_; }  // The last key appended, or empty if there is none yet.
    [[nodiscard]] bool ended() const { return ended_; }
    // Returns the stored form of the next record. Asserts that `key` is greater than the previous key.
    [[nodiscard]] Bytes next(ByteView key, ByteView content);
    [[nodiscard]] Bytes end();

 private:
    const LinkedTable& table_;
    Bytes last_;
    bool ended_ = false;
};

// Iterates over a table in ascending or reverse order. Each step verifies the predecessor hash, so a record cannot be
// skipped unnoticed. `table` and `txn` must outlive the cursor. The views in entry() are valid as long as the
// transaction is.
class LinkedCursor {
 public:
    LinkedCursor(const LinkedTable& table, const ReadTxn& txn, bool reverse = false)
        : table_(table), txn_(txn), reverse_(reverse) {}

    // Positions a forward cursor at the first key >= `from`. Positions a reverse cursor at the last key < `from`, or at
    // the table's last key if `from` is empty.
    [[nodiscard]] Result<void> start(ByteView from);
    [[nodiscard]] Result<void> advance();  // Moves to the next record. Asserts that entry() has a value.
    // Returns the current record, or nullopt once the cursor has moved past the last record in its direction.
    [[nodiscard]] const std::optional<LinkedEntry>& entry() const { return entry_; }

 private:
    [[nodiscard]] Result<void> start_forward(ByteView from);
    [[nodiscard]] Result<void> start_reverse(ByteView from);
    [[nodiscard]] Result<void> step_back(ByteView below, const Link& link);
    [[nodiscard]] Result<void> arrive(const RawEntry& next, const Link& expected);

    const LinkedTable& table_;
    const ReadTxn& txn_;
    bool reverse_;
    std::optional<LinkedEntry> entry_;
};

}  // namespace loyal::kvstore
