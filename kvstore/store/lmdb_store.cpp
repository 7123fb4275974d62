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
#include <system_error>

#include "base/disk_call.h"
#include "base/files.h"
#include "kvstore/store/lmdb_environment.h"
#include "kvstore/store/lmdb_format.h"
#include "kvstore/store/lmdb_transactions.h"
#include "kvstore/store/lmdb_version.h"
#include "kvstore/store/map_size.h"

namespace loyal::kvstore {

namespace {

// The limit on concurrent readers: the executor, the log reader, background threads and their idle, pooled
// transactions.
constexpr unsigned readers_max = 126;

using Environment = LmdbStore::Environment;

// Extends a truncated data file to its last page. Reading a mapped page beyond the end of the file causes a SIGBUS, as
// does an unallocated page on a full tmpfs. Zeros are rejected by LMDB and by our checksums.
Result<void> cover_last_page(Environment& environment) {
    const std::uint64_t wanted = environment.used_bytes();
    mdb_filehandle_t file = -1;
    struct stat status{};
    if (mdb_env_get_fd(environment.env, &file) != MDB_SUCCESS || ::fstat(file, &status) != 0) {
        return environment.error(errno, "stat the data file");
    }
    const auto size = static_cast<std::uint64_t>(status.st_size);
    if (size < wanted) {
        const DiskCall call;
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
    return environment.commit(txn, "create the tables");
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

// A file that has outgrown the usual map, because it was written with a larger one, still needs space for deletes.
std::size_t map_bytes_for(const std::filesystem::path& data) {
    std::error_code missing;
    const std::uintmax_t size = std::filesystem::file_size(data, missing);
    const std::size_t needed = missing ? 0 : std::min<std::uintmax_t>(size + size / 8, limits::lmdb_map_bytes);
    constexpr std::size_t unit = std::size_t{1} << 20U;  // The size must be a multiple of the page size.
    return (std::max(store_map_bytes(), needed) + unit - 1) / unit * unit;
}

Result<void> open_environment(Environment& environment, const LmdbOptions& options) {
    const std::filesystem::path data = options.path / "data.mdb";
    std::error_code unknown;
    const bool is_new = !std::filesystem::exists(data, unknown) && !unknown;
    const std::size_t map_bytes = options.map_bytes != 0 ? options.map_bytes : map_bytes_for(data);
    if (const int rc = mdb_env_create(&environment.env); rc != MDB_SUCCESS) {
        environment.env = nullptr;
        return environment.error(rc, "initialize LMDB");
    }
    mdb_env_set_mapsize(environment.env, map_bytes);
    mdb_env_set_maxdbs(environment.env, static_cast<MDB_dbi>(options.tables.size()));
    mdb_env_set_maxreaders(environment.env, readers_max);
    const unsigned flags = MDB_NOTLS | (options.lazy ? MDB_NOMETASYNC : 0U) | (options.syncs_commits ? 0U : MDB_NOSYNC);
    TRY(environment.reader_table.show(options.path));
    const int opened = mdb_env_open(environment.env, environment.path.c_str(), flags, 0600);
    environment.reader_table.hide();
    if (opened != MDB_SUCCESS && is_new) {
        std::filesystem::remove(data, unknown);  // A partly created file would look corrupt at the next start.
    }
    if (opened == ENOMEM) {
        return no_address_space(options.path, map_bytes);
    }
    if (opened != MDB_SUCCESS) {
        return environment.error(opened, "open the LMDB environment");
    }
    MDB_stat stat{};
    mdb_env_stat(environment.env, &stat);
    environment.page_bytes = stat.ms_psize;
    int dead_readers = 0;
    if (const int rc = mdb_reader_check(environment.env, &dead_readers); rc != MDB_SUCCESS) {
        return environment.error(rc, "check for dead readers");
    }
    TRY(cover_last_page(environment));
    TRY(open_tables(environment, options.tables));
    TRY(watch_map(environment, map_bytes));
    if (is_new) {
        TRY(sync_directory(options.path));
        TRY(sync_directory_of(options.path));
    }
    return {};
}

}  // namespace

std::unexpected<Error> no_address_space(const std::filesystem::path& directory, std::size_t map_bytes) {
    rlimit limit{};
    const bool limited = ::getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
    return fail(
        Errc::system,
        "cannot map " + std::to_string(map_bytes >> 20U) + " MiB of virtual address space for " + directory.string() +
            " (the mapping itself uses no memory): " +
            (limited ? "this process is limited to " + std::to_string(limit.rlim_cur >> 20U) +
                           " MiB; remove the limit (`ulimit -v unlimited`, or LimitAS=infinity in its "
                           "systemd unit)"
                     : "the kernel's address space is too small; use a kernel with at least 47-bit virtual addresses") +
            ", or lower [storage] map_bytes if the replica's local file sets it");
}

Result<std::unique_ptr<LmdbStore>> LmdbStore::open(const LmdbOptions& options) {
    TRY(check_lmdb_library());
    if (const auto made = make_directory(options.path, 0700); !made && made.error().code != Errc::conflict) {
        return std::unexpected(made.error());
    }
    std::error_code error;
    const std::filesystem::path canonical = std::filesystem::canonical(options.path, error);
    if (error) {
        return fail(Errc::io, "cannot resolve the directory " + options.path.string() + ": " + error.message());
    }
    auto environment = std::make_unique<Environment>();
    environment->register_directory(canonical.string());
    environment->path = options.path.string();
    environment->lazy = options.lazy;
    environment->syncs_commits = options.syncs_commits;
    TRY(open_environment(*environment, options));
    return std::unique_ptr<LmdbStore>(new LmdbStore(std::move(environment)));
}

LmdbStore::LmdbStore(std::unique_ptr<Environment> environment) : environment_(std::move(environment)) {}
LmdbStore::~LmdbStore() = default;

Result<std::unique_ptr<ReadTxn>> LmdbStore::begin_read() {
    return environment_->take_reader().transform([this](MDB_txn* txn) { return wrap_read_txn(*environment_, txn); });
}

Result<std::unique_ptr<WriteTxn>> LmdbStore::begin_write() {
    MDB_txn* txn = nullptr;
    if (const int rc = mdb_txn_begin(environment_->env, nullptr, 0, &txn); rc != MDB_SUCCESS) {
        return environment_->error(rc, "begin a write transaction");
    }
    auto begun = wrap_write_txn(*environment_, txn);
    TRY(environment_->check_free_pages());
    if (!environment_->lazy) {
        environment_->write_zeros_ahead();
    }
    return begun;
}

Result<void> LmdbStore::sync() {
    return environment_->sync();
}

Result<std::uint64_t> LmdbStore::give_back_room() {
    // A synced store keeps the blocks after its last page (see write_zeros_ahead()).
    const GivenBack given = environment_->free_pages.give_back(environment_->env, environment_->lazy);
    if (given.more_with_next_commit) {
        TRY(commit_something());
    }
    return given.bytes;
}

Result<bool> LmdbStore::clear_unused_space(bool is_first) {
    const Clearing done = environment_->free_pages.clear(environment_->env, is_first);
    if (done.error != 0) {
        return environment_->error(done.error, "clear the free pages");
    }
    if (done.needs_commit) {
        TRY(commit_something());
    }
    return done.has_more ? Result<bool>(true) : sync().transform([] { return false; });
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
