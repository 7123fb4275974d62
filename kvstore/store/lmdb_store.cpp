#include "kvstore/store/lmdb_store.h"

#include <fcntl.h>
#include <lmdb.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <set>
#include <span>
#include <system_error>

#include "base/assert.h"
#include "base/files.h"
#include "kvstore/store/disk_calls.h"
#include "kvstore/store/free_pages.h"
#include "kvstore/store/lmdb_format.h"
#include "kvstore/store/lmdb_version.h"
#include "kvstore/store/readable_map.h"
#include "kvstore/store/reader_table.h"

namespace loyal::kvstore {

namespace {

// The thread sanitizer's address space has no room for two maps of a tebibyte.
#if defined(LOYAL_THREAD_SANITIZER)
constexpr std::size_t map_bytes_max = std::size_t{16} << 30U;
#else
constexpr std::size_t map_bytes_max = limits::lmdb_map_bytes;
#endif

// Readers at one time: executor, log reader, background threads and their idle, pooled transactions.
constexpr unsigned readers_max = 126;
constexpr std::size_t idle_readers_max = 8;

// A synced store keeps this much of its data file written with zeros beyond the last page in use. A commit into blocks
// that the file system has already given to the file flushes data alone; one that must take new blocks waits for the
// file system's journal, too. Measured on ext4: 0.35 instead of 0.54 ms for 20 KB.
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

MDB_val value_of(ByteView bytes) {
    // LMDB does not write through the pointers of keys and values that it is given.
    return {bytes.size(), const_cast<std::uint8_t*>(bytes.data())};
}
ByteView view_of_value(const MDB_val& value) {
    return {static_cast<const std::uint8_t*>(value.mv_data), value.mv_size};
}

// Folders of the environments that this process has open.
class OpenFolders {
 public:
    static OpenFolders& instance() {
        static OpenFolders folders;
        return folders;
    }
    [[nodiscard]] bool add(const std::string& folder) {
        const std::lock_guard guard(mutex_);
        return folders_.insert(folder).second;
    }
    void remove(const std::string& folder) {
        const std::lock_guard guard(mutex_);
        folders_.erase(folder);
    }

 private:
    std::mutex mutex_;
    std::set<std::string> folders_;
};

}  // namespace

struct LmdbStore::Environment {
    std::string path;
    std::string registered;  // in OpenFolders
    MDB_env* env = nullptr;
    std::vector<MDB_dbi> tables;
    bool lazy = false;
    std::mutex mutex;
    std::vector<MDB_txn*> idle_readers;  // reset, to be renewed: a fifth of the price of a new one
    std::uint64_t zeroed_end = 0;        // the data file is written up to here; of the writing thread
    ReaderTable reader_table;
    std::optional<ReadableMap> map;
    FreePages free_pages;  // of the thread that gives back room

    Environment() = default;
    Environment(const Environment&) = delete;
    Environment& operator=(const Environment&) = delete;
    ~Environment() {
        for (MDB_txn* txn : idle_readers) {
            mdb_txn_abort(txn);
        }
        map.reset();
        if (env != nullptr) {
            mdb_env_close(env);
        }
        if (!registered.empty()) {
            OpenFolders::instance().remove(registered);
        }
    }

    [[nodiscard]] tl::unexpected<Error> error(int rc, const std::string& what) const {
        // LMDB hides a failure to read the list of tables, and rejects the transaction's next call instead.
        if (rc == MDB_BAD_TXN && map && map->has_zeros()) {
            return fail(Errc::corrupted, "cannot " + what + " in " + path + ": a page is unreadable");
        }
        const Errc code = rc == EIO && write_was_cut_short() ? Errc::disk_full : code_of(rc);
        return fail(code, "cannot " + what + " in " + path + ": " +
                              (code == Errc::disk_full && rc == EIO ? "the disk is full" : mdb_strerror(rc)));
    }
    // A failed sync is never retried, whatever its cause, because the contents of the disk are unknown.
    [[nodiscard]] tl::unexpected<Error> sync_error(int rc) const {
        return fail(Errc::io, "cannot sync " + path + ": " + mdb_strerror(rc));
    }
    // Classifies a failed commit. `syncs_failed` is the value of failed_syncs() before the commit. A failed write of
    // the meta page also counts as a failed sync; it shows in LMDB refusing to begin another transaction.
    [[nodiscard]] tl::unexpected<Error> commit_error(int rc, std::uint64_t syncs_failed,
                                                     const std::string& what) const {
        MDB_txn* txn = nullptr;
        const int next = failed_syncs() == syncs_failed ? mdb_txn_begin(env, nullptr, 0, &txn) : MDB_PANIC;
        if (next == MDB_SUCCESS) {
            mdb_txn_abort(txn);
        }
        return next == MDB_PANIC ? sync_error(rc) : error(rc, what);
    }
    [[nodiscard]] std::uint64_t used_bytes() const {
        MDB_envinfo info{};
        MDB_stat stat{};
        mdb_env_info(env, &info);
        mdb_env_stat(env, &stat);
        return (info.me_last_pgno + 1) * stat.ms_psize;
    }
    // Of pages that were freed and will be used again.
    [[nodiscard]] std::uint64_t free_bytes() {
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
    [[nodiscard]] Result<void> check_free_pages() {
        if (!map || !map->has_zeros() || TRY(lists_free_pages())) {
            return {};
        }
        map->look_again();  // perhaps the disk reads them by now
        return TRY(lists_free_pages())
                   ? Result<void>()
                   : Result<void>(fail(Errc::corrupted, "cannot read the list of free pages in " + path));
    }
    [[nodiscard]] Result<bool> lists_free_pages() {
        MDB_txn* txn = TRY(take_reader());
        const bool sound = FreePages::are_lists(env, txn);
        give_back(txn);
        return sound;
    }
    // Only while a write transaction that wrote nothing yet keeps other writers out, and only beyond the last page that
    // any transaction ever had: nothing of value is overwritten. A failure is no harm; the commit that runs into it
    // says what is wrong. The zeros reach the disk with the next commit's sync.
    void write_zeros_ahead() {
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
    [[nodiscard]] Result<MDB_txn*> take_reader() {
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
    void give_back(MDB_txn* txn) {
        mdb_txn_reset(txn);
        const std::lock_guard guard(mutex);
        if (idle_readers.size() < idle_readers_max) {
            idle_readers.push_back(txn);
        } else {
            mdb_txn_abort(txn);
        }
    }
};

namespace {

using Environment = LmdbStore::Environment;

// Look-ups of both kinds of transaction. Cursors are made on first use, one a table.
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
        if (rc != MDB_SUCCESS) {
            return environment_.error(rc, "read a record");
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
            return tl::unexpected(found.error());
        }
        const ByteView at_view = view_of_value(at);
        if (*found && after && std::equal(at_view.begin(), at_view.end(), key.begin(), key.end())) {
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

    // The only cursor of that table in the transaction: it goes along with what is written through it, and finds a
    // neighbour of the last record without a search from the root.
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

    // Those of a write transaction must not outlive it.
    void drop_cursors() {
        for (MDB_cursor*& cursor : cursors_) {
            if (cursor != nullptr) {
                mdb_cursor_close(cursor);
                cursor = nullptr;
            }
        }
    }

 private:
    Result<bool> move(TableIndex table, MDB_val& key, MDB_val& value, MDB_cursor_op op) {
        MDB_cursor* at = TRY(cursor(table));
        const int rc = mdb_cursor_get(at, &key, &value, op);
        if (rc != MDB_SUCCESS && rc != MDB_NOTFOUND) {
            return environment_.error(rc, "scan a table");
        }
        return rc == MDB_SUCCESS;
    }
    static Result<std::optional<RawEntry>> entry(const Result<bool>& found, const MDB_val& key, const MDB_val& value) {
        if (!found) {
            return tl::unexpected(found.error());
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
        MDB_val room{};
        for (const ByteView part : parts) {
            room.mv_size += part.size();
        }
        TRY(write(table, key, room, MDB_RESERVE));
        auto* out = static_cast<std::uint8_t*>(room.mv_data);
        for (const ByteView part : parts) {
            out = std::copy(part.begin(), part.end(), out);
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
        TRY(environment_.check_free_pages());  // which the transaction may have been the first to read
        const std::uint64_t syncs_failed = failed_syncs();
        if (const int rc = mdb_txn_commit(std::exchange(txn_, nullptr)); rc != MDB_SUCCESS) {
            return environment_.commit_error(rc, syncs_failed, "commit");
        }
        if (environment_.map) {
            environment_.map->look_again();
        }
        if (environment_.lazy && durability == Durability::synced) {
            if (const int rc = mdb_env_sync(environment_.env, 1); rc != MDB_SUCCESS) {
                return environment_.sync_error(rc);
            }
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
        return {};
    }

    Environment& environment_;
    MDB_txn* txn_;
    mutable Lookup lookup_;
};

// Extends a truncated data file to its last page. Reading a mapped page beyond the end of the file causes a SIGBUS, as
// does an unallocated page on a full tmpfs. Zeros are rejected by LMDB and by our checksums.
Result<void> cover_last_page(Environment& environment) {
    const std::uint64_t wanted = environment.used_bytes();
    mdb_filehandle_t file = -1;
    struct stat status {};
    if (mdb_env_get_fd(environment.env, &file) != MDB_SUCCESS || ::fstat(file, &status) != 0) {
        return environment.error(errno, "stat the data file");
    }
    const auto size = static_cast<std::uint64_t>(status.st_size);
    if (size < wanted) {
        const int rc = ::posix_fallocate(file, status.st_size, static_cast<off_t>(wanted - size));
        if (rc != 0) {
            return environment.error(rc, "extend the data file");
        }
    }
    environment.zeroed_end = std::max(wanted, size);
    return {};
}

Result<void> open_tables(Environment& environment, const std::vector<std::string>& names) {
    MDB_txn* txn = nullptr;
    if (const int rc = mdb_txn_begin(environment.env, nullptr, 0, &txn); rc != MDB_SUCCESS) {
        return environment.error(rc, "begin a write transaction");
    }
    for (const std::string& name : names) {
        MDB_dbi table = 0;
        if (const int rc = mdb_dbi_open(txn, name.c_str(), MDB_CREATE, &table); rc != MDB_SUCCESS) {
            mdb_txn_abort(txn);
            return environment.error(rc, "open the table " + name);
        }
        environment.tables.push_back(table);
    }
    const std::uint64_t syncs_failed = failed_syncs();
    if (const int rc = mdb_txn_commit(txn); rc != MDB_SUCCESS) {
        return environment.commit_error(rc, syncs_failed, "create the tables");
    }
    return {};
}

// LMDB does not report the address of its map. Returns it, given the first key of a leaf page, whose header holds the
// page's number. LMDB's pages have at most 32 KiB, and the file may come from another machine, so they need not have
// the size or the alignment of this machine's pages. Each possible start of the page is therefore compared with the
// file.
const std::uint8_t* find_map(const MDB_val& first_key, std::size_t page_bytes, int file) {
    using lmdb_format::load;
    const auto* node = static_cast<const std::uint8_t*>(first_key.mv_data) - lmdb_format::node_header_bytes;
    const std::size_t step = lmdb_format::page_bytes_min;
    for (std::size_t offset = reinterpret_cast<std::uintptr_t>(node) % step; offset < page_bytes; offset += step) {
        std::array<std::uint8_t, lmdb_format::page_header_bytes + sizeof(std::uint16_t)> stored{};
        const ByteView start(node - offset, stored.size());
        if (offset < stored.size() || load<std::uint16_t>(start, lmdb_format::page_header_bytes) != offset) {
            continue;
        }
        const std::uint64_t position = load<lmdb_format::PageHeader>(start, 0).number * page_bytes;
        if (::pread(file, stored.data(), stored.size(), static_cast<off_t>(position)) == std::ssize(stored) &&
            std::ranges::equal(stored, start)) {
            return start.data() - position;
        }
    }
    return nullptr;
}

// Protects the map against SIGBUS (readable_map.h). A store that has tables is never opened without that protection.
Result<void> watch_map(Environment& environment, std::size_t map_bytes) {
    if (environment.tables.empty()) {
        return {};
    }
    MDB_stat stat{};
    mdb_env_stat(environment.env, &stat);
    mdb_filehandle_t file = -1;
    mdb_env_get_fd(environment.env, &file);
    MDB_txn* txn = TRY(environment.take_reader());
    constexpr MDB_dbi table_of_tables = 1;
    MDB_cursor* cursor = nullptr;
    MDB_val key{}, value{};
    int rc = mdb_cursor_open(txn, table_of_tables, &cursor);
    if (rc == MDB_SUCCESS) {
        rc = mdb_cursor_get(cursor, &key, &value, MDB_FIRST);
        mdb_cursor_close(cursor);
    }
    const std::uint8_t* begin = rc == MDB_SUCCESS ? find_map(key, stat.ms_psize, file) : nullptr;
    environment.give_back(txn);
    if (begin == nullptr) {
        return environment.error(rc == MDB_SUCCESS ? MDB_CORRUPTED : rc, "locate the list of tables");
    }
    environment.map.emplace(begin, map_bytes, file);
    return {};
}

Result<void> open_environment(Environment& environment, const LmdbOptions& options) {
    const std::filesystem::path data = options.path / "data.mdb";
    std::error_code unknown;
    const bool is_new = !std::filesystem::exists(data, unknown) && !unknown;
    const std::size_t map_bytes = std::min(options.map_bytes, map_bytes_max);
    if (const int rc = mdb_env_create(&environment.env); rc != MDB_SUCCESS) {
        environment.env = nullptr;
        return environment.error(rc, "initialize LMDB");
    }
    mdb_env_set_mapsize(environment.env, map_bytes);
    mdb_env_set_maxdbs(environment.env, static_cast<MDB_dbi>(options.tables.size()));
    mdb_env_set_maxreaders(environment.env, readers_max);
    const unsigned flags = MDB_NOTLS | (options.lazy ? MDB_NOMETASYNC : 0U);
    TRY(environment.reader_table.show(options.path));
    const int opened = mdb_env_open(environment.env, environment.path.c_str(), flags, 0600);
    environment.reader_table.hide();
    if (opened != MDB_SUCCESS && is_new) {
        std::filesystem::remove(data, unknown);  // half a file would be a damaged one at the next start
    }
    if (opened == ENOMEM) {
        return no_address_space(options.path, map_bytes);
    }
    if (opened != MDB_SUCCESS) {
        return environment.error(opened, "open the LMDB environment");
    }
    int dead_readers = 0;
    if (const int rc = mdb_reader_check(environment.env, &dead_readers); rc != MDB_SUCCESS) {
        return environment.error(rc, "check for dead readers");
    }
    TRY(cover_last_page(environment));
    TRY(open_tables(environment, options.tables));
    TRY(watch_map(environment, map_bytes));
    if (is_new) {
        TRY(sync_folder(options.path));
        TRY(sync_folder_of(options.path));
    }
    return {};
}

}  // namespace

tl::unexpected<Error> no_address_space(const std::filesystem::path& folder, std::size_t map_bytes) {
    rlimit limit{};
    const bool limited = ::getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
    return fail(
        Errc::system,
        "cannot map " + std::to_string(map_bytes >> 30U) + " GiB of virtual address space for " + folder.string() +
            " (the mapping itself uses no memory): " +
            (limited ? "this process is limited to " + std::to_string(limit.rlim_cur >> 20U) +
                           " MiB; remove the limit (`ulimit -v unlimited`, or LimitAS=infinity in its "
                           "systemd unit)"
                     : "the kernel's address space is too small; use a kernel with at least 47-bit virtual addresses"));
}

Result<std::unique_ptr<LmdbStore>> LmdbStore::open(const LmdbOptions& options) {
    TRY(check_lmdb_library());
    if (const auto made = make_folder(options.path, 0700); !made && made.error().code != Errc::conflict) {
        return tl::unexpected(made.error());
    }
    std::error_code error;
    const std::filesystem::path canonical = std::filesystem::canonical(options.path, error);
    if (error) {
        return fail(Errc::io, "cannot resolve the directory " + options.path.string() + ": " + error.message());
    }
    auto environment = std::make_unique<Environment>();
    const bool first = OpenFolders::instance().add(canonical.string());
    LOYAL_ASSERT(first, "an LMDB environment must be opened at most once per process");
    environment->registered = canonical.string();
    environment->path = options.path.string();
    environment->lazy = options.lazy;
    TRY(open_environment(*environment, options));
    return std::unique_ptr<LmdbStore>(new LmdbStore(std::move(environment)));
}

LmdbStore::LmdbStore(std::unique_ptr<Environment> environment) : environment_(std::move(environment)) {}
LmdbStore::~LmdbStore() = default;

Result<std::unique_ptr<ReadTxn>> LmdbStore::begin_read() {
    return environment_->take_reader().map(
        [this](MDB_txn* txn) -> std::unique_ptr<ReadTxn> { return std::make_unique<LmdbReadTxn>(*environment_, txn); });
}

Result<std::unique_ptr<WriteTxn>> LmdbStore::begin_write() {
    MDB_txn* txn = nullptr;
    if (const int rc = mdb_txn_begin(environment_->env, nullptr, 0, &txn); rc != MDB_SUCCESS) {
        return environment_->error(rc, "begin a write transaction");
    }
    auto begun = std::make_unique<LmdbWriteTxn>(*environment_, txn);
    TRY(environment_->check_free_pages());
    if (!environment_->lazy) {
        environment_->write_zeros_ahead();
    }
    return std::unique_ptr<WriteTxn>(std::move(begun));
}

Result<void> LmdbStore::sync() {
    if (const int rc = mdb_env_sync(environment_->env, 1); rc != MDB_SUCCESS) {
        return environment_->sync_error(rc);
    }
    return {};
}

Result<std::uint64_t> LmdbStore::give_back_room() {
    // A synced store wants the blocks behind its last page (write_zeros_ahead).
    const GivenBack given = environment_->free_pages.give_back(environment_->env, environment_->lazy);
    if (given.more_with_next_commit) {
        TRY(commit_something());
    }
    return given.bytes;
}

// Forces a commit by rewriting one small record unchanged.
Result<void> LmdbStore::commit_something() {
    constexpr std::size_t small_bytes = 1024;
    const auto txn = TRY(begin_write());
    for (TableIndex table = environment_->tables.size(); table-- > 0;) {
        const auto first = TRY(txn->seek(table, {}));
        if (first && first->value.size() <= small_bytes) {
            const Bytes key(first->key.begin(), first->key.end());
            TRY(txn->put(table, key, Bytes(first->value.begin(), first->value.end())));
            return txn->commit(Durability::lazy);
        }
    }
    return {};
}

std::uint64_t LmdbStore::written_bytes() const {
    return environment_->used_bytes();
}

std::uint64_t LmdbStore::used_bytes() const {
    const std::uint64_t all = environment_->used_bytes();
    return all - std::min(all, environment_->free_bytes());
}

}  // namespace loyal::kvstore
