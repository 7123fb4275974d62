// LogRecords is the storage interface beneath the consensus log. It stores opaque numbered records, plus the log's
// metadata and voting state (LogState). ConsensusLog decides what to write, and verifies and repairs it.
//
// Each call to write() stores a group, which is a set of records together with a new LogState. An implementation makes
// each group durable atomically, and identifies the newest LogState after a restart. A replica uses files
// (file_log_records.h). The LMDB log of release 0.1.0 is only read (store_log_records.h).
//
// Durability: when write() returns, the whole group is on disk. After a crash during write(), either all of the group
// is present or none of it is.
//
// Errors: corruption affects only the record that it hits, which fails with Errc::corrupted; all other records can
// still be read and written. Errc::io and disk_full mean that the disk failed the request. If write() fails, none of
// its records counts as written. After Errc::io the process must exit, because the contents of the disk are unknown.
//
// Threads: look() and used_bytes() may be called from any thread, even during a write. write() and prepare() must be
// called by one thread at a time. A LogRecords::View (a read handle) must stay on the thread that created it and should
// be short-lived.
//
// Every implementation must pass the contract test in tests/unit/kvstore/log/log_records_test.cpp.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/log/record_format.h"

namespace loyal::kvstore {

class LogRecords {
 public:
    struct Record {
        LogSequence number = 0;
        ByteView bytes;
    };
    // The result of reading back the log's metadata and voting state (LogState), including any corruption found.
    struct FoundState {
        // The newest intact copy of the log's metadata, which includes the voting state.
        std::optional<LogState> state;
        // The reason to suspect that a newer version of the log's metadata was lost. Empty if there is no such reason.
        std::string doubt;
        // The metadata is stored in two copies. This lists a description of each corruption found in them.
        std::vector<std::string> damage;
        // True if both copies of the log's metadata are intact. Otherwise the next write() restores them.
        bool complete = true;

        [[nodiscard]] bool never_written() const { return !state && doubt.empty(); }
    };
    // A consistent snapshot of the records. Bytes returned by read() are valid for the lifetime of the View; bytes
    // returned by next() are valid until its next call.
    class View {
     public:
        static constexpr std::size_t whole = ~std::size_t{0};
        virtual ~View() = default;
        // Returns the highest record number, or 0 if there are no records. Fails with Errc::corrupted if the end of the
        // log is unreadable.
        [[nodiscard]] virtual Result<LogSequence> last() const = 0;
        // Returns the record with this number, or nullopt if there is none. A caller that needs only the start of the
        // record passes its length as `bytes_max`, and the implementation may then omit the rest.
        [[nodiscard]] virtual Result<std::optional<ByteView>> read(LogSequence number, std::size_t bytes_max) const = 0;
        [[nodiscard]] Result<std::optional<ByteView>> read(LogSequence number) const { return read(number, whole); }
        // Returns the first record whose number is at least `number`, or nullopt if there is none. Fails with
        // Errc::corrupted if corruption prevents finding it.
        [[nodiscard]] virtual Result<std::optional<Record>> next(LogSequence number, std::size_t bytes_max) const = 0;
        [[nodiscard]] Result<std::optional<Record>> next(LogSequence number) const { return next(number, whole); }
        [[nodiscard]] virtual Result<FoundState> voting_state() const = 0;
    };
    // Everything that one call to write() stores atomically.
    struct Group {
        std::map<LogSequence, Bytes> records;  // New records, and replacements for corrupt or missing ones.
        LogState state;  // The log's metadata after this write. Records with a number below `state.first` are deleted.
    };
    // A callback that write() calls to obtain the records and metadata that it should store. `before` is a snapshot of
    // the log before the write. If the callback returns an error, the write is aborted.
    using Compose = std::function<Result<Group>(const View& before)>;

    virtual ~LogRecords() = default;
    [[nodiscard]] virtual Result<std::unique_ptr<const View>> look() const = 0;
    [[nodiscard]] virtual Result<void> write(const Compose& compose) = 0;
    // Does work in advance, such as preallocating file space, so that the next write() is faster. Call it after
    // reporting the previous write as complete. The call is optional, because write() does that work itself if
    // necessary. Returns the same errors as write(), except that a full disk is not an error.
    [[nodiscard]] virtual Result<void> prepare() { return {}; }
    // Does one bounded step of a pass that removes the bytes of deleted records from the disk. A pass covers the
    // records that were deleted before its first step, for which `is_first` must be set. Returns false once the pass is
    // complete and durable. It runs on the thread that calls write(), and returns the same errors.
    [[nodiscard]] virtual Result<bool> clear_deleted(bool /*is_first*/) { return false; }
    [[nodiscard]] virtual std::uint64_t used_bytes() const = 0;
};

}  // namespace loyal::kvstore
