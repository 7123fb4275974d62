// The table `tree_versions` stores versions (tree_entries.h) in the order of their IDs, in segments of up to 64 KiB:
//
//   key      an upper bound of the segment's IDs: revision u64 big-endian | part u32 big-endian
//   content  count u32 | (revision u64 | part u32 | end u32)* | checksum | (version | checksum)*
//
// Each version has its own checksum, seeded with its ID, so a point read does not verify a whole segment. The functions
// fail with Errc::corrupted or with the store's errors.
#pragma once

#include <optional>
#include <vector>

#include "kvstore/store/store.h"
#include "kvstore/tree/tree_entries.h"

namespace loyal::kvstore {

// A segment in the store. The view is valid as long as the bytes that it was parsed from.
class SegmentView {
 public:
    [[nodiscard]] static Result<SegmentView> parse(const RawEntry& stored);
    // Verifies the checksum of the index. A point read need not: a wrong index leads it to a wrong checksum.
    [[nodiscard]] Result<void> verify_index() const;

    [[nodiscard]] ByteView key() const { return key_; }
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] ChangeId id(std::size_t index) const;
    [[nodiscard]] std::optional<std::size_t> find(const ChangeId& id) const;
    // Returns the position of a version in the segment. Fails if it is not there.
    [[nodiscard]] Result<std::size_t> position_of(const ChangeId& id) const;
    // Returns a version with its checksum, unverified. The result is empty if the index points outside the segment.
    [[nodiscard]] ByteView stored(std::size_t index) const;
    // Returns an encoded version after verifying its checksum.
    [[nodiscard]] Result<ByteView> version(std::size_t index) const;

 private:
    ByteView key_, index_, versions_;
    std::size_t size_ = 0;
};

// Returns the segment that must hold the version `id`.
[[nodiscard]] Result<SegmentView> segment_of(const ReadTxn& txn, const ChangeId& id);
// Returns an encoded version after verifying its checksum. Only call it for a version that the tree refers to, because
// a missing version counts as corruption.
[[nodiscard]] Result<ByteView> read_encoded_version(const ReadTxn& txn, const ChangeId& id);
// Works like read_encoded_version(), but returns nullopt for a version that the store does not hold.
[[nodiscard]] Result<std::optional<ByteView>> find_encoded_version(const ReadTxn& txn, const ChangeId& id);

// A segment in memory. Versions must be added in the order of their IDs.
class SegmentBuilder {
 public:
    // Returns true if a version of this encoded size fits. The first version always does.
    [[nodiscard]] bool fits(std::size_t version_bytes) const;
    // Adds a version that fits, and returns its encoding, which stays valid as long as the builder.
    ByteView add(const Version& version);
    void add_encoded(const ChangeId& id, ByteView encoded);
    // Copies a version from another segment, together with its checksum.
    void copy(const SegmentView& from, std::size_t index);

    [[nodiscard]] bool empty() const { return slots_.empty(); }
    [[nodiscard]] std::size_t bytes() const;
    [[nodiscard]] const ChangeId& last() const { return slots_.back().id; }
    [[nodiscard]] std::optional<ByteView> find(const ChangeId& id) const;
    [[nodiscard]] Result<void> write(WriteTxn& txn, ByteView key) const;

 private:
    struct Slot {
        ChangeId id;
        std::uint32_t end = 0;
    };
    // Completes the version that makes up the last `size` bytes of `versions_`.
    ByteView end_version(const ChangeId& id, std::size_t size);

    std::vector<Slot> slots_;
    Bytes versions_;
};

// The versions that have been created but not flushed yet, already laid out as segments.
class VersionBuffer {
 public:
    // Adds a version whose ID is higher than all earlier ones.
    VersionRef add(const Version& version);
    void add_encoded(const ChangeId& id, ByteView encoded);
    // Moves the versions of a buffer with higher IDs to the end of this one.
    void append(VersionBuffer&& newer);
    // Returns an encoded version, which stays valid as long as the buffer, or nullopt if the buffer does not hold it.
    [[nodiscard]] std::optional<ByteView> find(const ChangeId& id) const;
    [[nodiscard]] const std::vector<SegmentBuilder>& segments() const { return segments_; }
    // Returns the total size of the versions that are larger than a regular segment.
    [[nodiscard]] std::size_t large_bytes() const { return large_bytes_; }

 private:
    SegmentBuilder& segment_for(const ChangeId& id, std::size_t version_bytes);

    std::vector<SegmentBuilder> segments_;
    std::vector<ChangeId> first_ids_;  // One per segment, so that a search touches only the segment that it finds.
    std::size_t large_bytes_ = 0;
};

}  // namespace loyal::kvstore
