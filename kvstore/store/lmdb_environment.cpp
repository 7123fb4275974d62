#include "kvstore/store/lmdb_environment.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <set>

#include "base/assert.h"
#include "kvstore/store/disk_calls.h"

namespace loyal::kvstore {

namespace {

constexpr std::size_t idle_readers_max = 8;

// A synced store keeps this much of its data file zero-filled beyond the last page in use. A commit into blocks that
// are already allocated flushes only data, whereas one that allocates blocks also waits for the file system's journal.
// Measured on ext4: 0.35 instead of 0.54 ms for 20 KB.
constexpr std::uint64_t zeroed_ahead_bytes = 4U << 20U;
constexpr std::size_t zeroed_step_bytes = 1U << 20U;

Errc code_of(int rc) {
    switch (rc) {
        case ENOSPC:
        case EDQUOT:
        case EFBIG:
        case MDB_MAP_FULL: return Errc::disk_full;
        case MDB_CORRUPTED:
        case MDB_PAGE_NOTFOUND:
        case MDB_INVALID:
        case MDB_VERSION_MISMATCH:
        case MDB_INCOMPATIBLE:
        case MDB_CURSOR_FULL:
        case MDB_BAD_DBI: return Errc::corrupted;
        case EACCES:
        case EPERM: return Errc::permission;
        default: return Errc::io;
    }
}

// The directories of the environments that this process has open.
class OpenDirectories {
 public:
    static OpenDirectories& instance() {
        static OpenDirectories directories;
        return directories;
    }
    [[nodiscard]] bool add(const std::string& directory) {
        const std::lock_guard guard(mutex_);
        return directories_.insert(directory).second;
    }
    void remove(const std::string& directory) {
        const std::lock_guard guard(mutex_);
        directories_.erase(directory);
    }

 private:
    std::mutex mutex_;
    std::set<std::string> directories_;
};

}  // namespace

void LmdbStore::Environment::register_directory(const std::string& canonical_path) {
    const bool first = OpenDirectories::instance().add(canonical_path);
    LOYAL_ASSERT(first, "an LMDB environment must be opened at most once per process");
    registered = canonical_path;
}

LmdbStore::Environment::~Environment() {
    for (MDB_txn* txn : idle_readers) {
        mdb_txn_abort(txn);
    }
    map.reset();
    if (env != nullptr) {
        mdb_env_close(env);
    }
    if (!registered.empty()) {
        OpenDirectories::instance().remove(registered);
    }
}

std::unexpected<Error> LmdbStore::Environment::error(int rc, const std::string& what) const {
    // LMDB hides a failure to read the list of tables, and rejects the transaction's next call instead.
    if (rc == MDB_BAD_TXN && map && map->has_zeros()) {
        return fail(Errc::corrupted, "cannot " + what + " in " + path + ": a page is unreadable");
    }
    const Errc code = rc == EIO && write_was_cut_short() ? Errc::disk_full : code_of(rc);
    return fail(code, "cannot " + what + " in " + path + ": " +
                          (code == Errc::disk_full && rc == EIO ? "the disk is full" : mdb_strerror(rc)));
}

std::unexpected<Error> LmdbStore::Environment::sync_error(int rc) const {
    sync_failure = rc;
    return fail(Errc::io, "cannot sync " + path + ": " + mdb_strerror(rc));
}

Result<void> LmdbStore::Environment::sync() {
    const std::lock_guard lock(sync_mutex);
    const int rc = sync_failure != MDB_SUCCESS ? sync_failure.load() : mdb_env_sync(env, 1);
    return rc == MDB_SUCCESS ? Result<void>() : sync_error(rc);
}

Result<void> LmdbStore::Environment::commit(MDB_txn* txn, const std::string& what) {
    std::unique_lock lock(sync_mutex);
    if (sync_failure != MDB_SUCCESS) {
        mdb_txn_abort(txn);
        return sync_error(sync_failure);
    }
    const std::uint64_t syncs_failed = failed_syncs();
    const HookedCalls calls = hooked_calls();
    const std::size_t id = mdb_txn_id(txn);
    const int rc = mdb_txn_commit(txn);
    if (rc == MDB_SUCCESS) {
        // A transaction without changes writes nothing, and does not use up its ID.
        if (MDB_envinfo info{};
            syncs_commits && !are_hooks_checked && mdb_env_info(env, &info) == 0 && info.me_last_txnid == id) {
            check_disk_hooks(calls);
            are_hooks_checked = true;
        }
        return {};
    }
    if (failed_syncs() != syncs_failed) {
        return sync_error(rc);
    }
    lock.unlock();  // The next writer may hold LMDB's lock already, and wait for this one.
    // A failed write of the meta page also counts as a failed sync. LMDB then refuses to begin another transaction.
    const int next = mdb_txn_begin(env, nullptr, 0, &txn);
    if (next == MDB_SUCCESS) {
        mdb_txn_abort(txn);
    }
    return next == MDB_PANIC ? sync_error(rc) : error(rc, what);
}

std::uint64_t LmdbStore::Environment::used_bytes() const {
    MDB_envinfo info{};
    MDB_stat stat{};
    mdb_env_info(env, &info);
    mdb_env_stat(env, &stat);
    return (info.me_last_pgno + 1) * stat.ms_psize;
}

std::uint64_t LmdbStore::Environment::free_bytes() {
    const Result<MDB_txn*> txn = take_reader();
    if (!txn) {
        return 0;
    }
    MDB_stat stat{};
    mdb_env_stat(env, &stat);
    const std::uint64_t pages = FreePages::count(*txn);
    give_back(*txn);
    return pages * stat.ms_psize;
}

// If the disk cannot read the free list, LMDB would take the zeros for page numbers and overwrite its meta page.
// Called on the writer thread.
Result<void> LmdbStore::Environment::check_free_pages() {
    if (!map || !map->has_zeros() || TRY(lists_free_pages())) {
        return {};
    }
    map->look_again();  // The disk may be able to read the pages by now.
    return TRY(lists_free_pages())
               ? Result<void>()
               : Result<void>(fail(Errc::corrupted, "cannot read the list of free pages in " + path));
}

Result<bool> LmdbStore::Environment::lists_free_pages() {
    MDB_txn* txn = TRY(take_reader());
    const bool sound = FreePages::are_lists(env, txn);
    give_back(txn);
    return sound;
}

// Call this only inside a write transaction that has not written yet, which keeps other writers out. The zeros go
// beyond the last page that any transaction has used, so no data is overwritten. A failure is ignored, because a commit
// that hits the same problem reports it. The zeros reach the disk with the next commit's sync.
void LmdbStore::Environment::write_zeros_ahead() {
    static const Bytes zeros(zeroed_step_bytes);
    const std::uint64_t used_end = used_bytes();
    zeroed_end = std::max(zeroed_end, used_end);
    mdb_filehandle_t file = -1;
    if (zeroed_end - used_end >= zeroed_ahead_bytes || mdb_env_get_fd(env, &file) != MDB_SUCCESS) {
        return;
    }
    const ssize_t written = ::pwrite(file, zeros.data(), zeros.size(), static_cast<off_t>(zeroed_end));
    zeroed_end += written > 0 ? static_cast<std::uint64_t>(written) : 0;
}

Result<MDB_txn*> LmdbStore::Environment::take_reader() {
    {
        const std::lock_guard guard(mutex);
        if (!idle_readers.empty()) {
            MDB_txn* txn = idle_readers.back();
            idle_readers.pop_back();
            if (const int rc = mdb_txn_renew(txn); rc != MDB_SUCCESS) {
                mdb_txn_abort(txn);
                return error(rc, "begin a read transaction");
            }
            return txn;
        }
    }
    MDB_txn* txn = nullptr;
    if (const int rc = mdb_txn_begin(env, nullptr, MDB_RDONLY, &txn); rc != MDB_SUCCESS) {
        return error(rc, "begin a read transaction");
    }
    return txn;
}

void LmdbStore::Environment::give_back(MDB_txn* txn) {
    mdb_txn_reset(txn);
    const std::lock_guard guard(mutex);
    if (idle_readers.size() < idle_readers_max) {
        idle_readers.push_back(txn);
    } else {
        mdb_txn_abort(txn);
    }
}

}  // namespace loyal::kvstore
