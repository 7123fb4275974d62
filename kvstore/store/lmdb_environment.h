// LmdbStore::Environment holds the handles of one open LMDB environment. It classifies LMDB's errors, pools read
// transactions, and keeps track of the space in the data file. Only the files of LmdbStore include this header.
#pragma once

#include <lmdb.h>

#include <atomic>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/store/free_pages.h"
#include "kvstore/store/lmdb_store.h"
#include "kvstore/store/readable_map.h"
#include "kvstore/store/reader_table.h"

namespace loyal::kvstore {

struct LmdbStore::Environment {
    std::string path;
    std::string registered;  // The path under which OpenDirectories lists this environment.
    MDB_env* env = nullptr;
    std::vector<MDB_dbi> tables;
    // If true, LMDB runs with MDB_NOMETASYNC: a commit syncs its data pages but not its meta page, so a power failure
    // can undo the last commit unless sync() follows.
    bool lazy = false;
    bool syncs_commits = true;  // If false, LMDB runs with MDB_NOSYNC.
    std::size_t page_bytes = 0;
    std::mutex mutex;  // Guards idle_readers.
    std::mutex sync_mutex;
    mutable std::atomic<int> sync_failure{MDB_SUCCESS};
    // True once check_disk_hooks() has checked, at the first commit that wrote, that LMDB's I/O uses disk_calls.h.
    bool are_hooks_checked = false;      // Guarded by sync_mutex.
    std::vector<MDB_txn*> idle_readers;  // Reset transactions. Renewing one costs a fifth of a new one.
    std::uint64_t zeroed_end = 0;        // The data file is written up to this offset. Writer thread only.
    ReaderTable reader_table;
    std::optional<ReadableMap> map;
    FreePages free_pages;  // Used only by the thread that releases disk space.

    Environment() = default;
    Environment(const Environment&) = delete;
    Environment& operator=(const Environment&) = delete;
    ~Environment();

    // Records that this process has the directory open, until this object is destroyed. Asserts that it was not open.
    void register_directory(const std::string& canonical_path);

    [[nodiscard]] std::unexpected<Error> error(int rc, const std::string& what) const;
    // A failed sync is never retried, whatever its cause, because the contents of the disk are unknown.
    [[nodiscard]] std::unexpected<Error> sync_error(int rc) const;
    // Syncs the data file, or fails at once if a sync has failed before. The kernel reports a lost write only once, so
    // another thread's sync could succeed, and report lost data as durable, before the process has exited.
    [[nodiscard]] Result<void> sync();
    // Commits and frees `txn`. Aborts it instead after a failed sync, because even a lazy commit syncs its data pages.
    [[nodiscard]] Result<void> commit(MDB_txn* txn, const std::string& what);

    [[nodiscard]] std::uint64_t used_bytes() const;
    // Returns the size of the pages that were freed and will be used again.
    [[nodiscard]] std::uint64_t free_bytes();
    // Fails with Errc::corrupted if unreadable pages were replaced by zeros (ReadableMap) and LMDB's list of free pages
    // is malformed, even after retrying the disk. Writer thread only.
    [[nodiscard]] Result<void> check_free_pages();
    // Returns true if LMDB's list of free pages is well-formed.
    [[nodiscard]] Result<bool> lists_free_pages();
    // Zero-fills the data file beyond the last used page, so that later commits need not allocate blocks and sync
    // faster. Call it only in a write transaction that has not written yet.
    void write_zeros_ahead();

    // Begins a read transaction, which must be passed to give_back() when it is finished.
    [[nodiscard]] Result<MDB_txn*> take_reader();
    void give_back(MDB_txn* txn);
};

}  // namespace loyal::kvstore
