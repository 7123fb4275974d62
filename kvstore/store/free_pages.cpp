#include "kvstore/store/free_pages.h"

#include <fcntl.h>
#include <lmdb.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <string_view>

#include "base/bytes.h"
#include "base/disk_call.h"
#include "kvstore/store/disk_calls.h"

namespace loyal::kvstore {

namespace {

constexpr MDB_dbi free_table = 0;
constexpr std::size_t meta_pages = 2;  // The first pages of the file, which are never free.
constexpr std::chrono::milliseconds step_time{30};
constexpr std::size_t hole_pages_max = 8192;  // Bounds the time of one system call.
constexpr std::chrono::seconds anew_every{10};
// Less unused space than this is not worth reclaiming: it may be file system metadata, or pages about to be reused.
constexpr std::uint64_t worthwhile_bytes = 2U << 20U;

// One entry of LMDB's free list: a count, followed by that many page numbers in descending order.
struct PageList {
    ByteView bytes;
    [[nodiscard]] std::size_t number(std::size_t at) const {
        std::size_t value = 0;
        std::memcpy(&value, bytes.data() + at * sizeof value, sizeof value);
        return value;
    }
    [[nodiscard]] std::size_t size() const {
        return bytes.size() < sizeof(std::size_t) ? 0 : std::min(number(0), bytes.size() / sizeof(std::size_t) - 1);
    }
    [[nodiscard]] bool is_sound(std::size_t last_page) const {
        if (bytes.size() < sizeof(std::size_t) || number(0) != size()) {
            return false;
        }
        std::size_t above = last_page + 1;
        for (std::size_t at = 1; at <= size(); ++at) {
            const std::size_t page = number(at);
            if (page < meta_pages || page >= above) {
                return false;
            }
            above = page;
        }
        return true;
    }
};

class Cursor {
 public:
    Cursor(MDB_txn* txn, MDB_dbi table) : code_(mdb_cursor_open(txn, table, &cursor_)) {}
    Cursor(const Cursor&) = delete;
    Cursor& operator=(const Cursor&) = delete;
    ~Cursor() {
        if (code_ == MDB_SUCCESS) {
            mdb_cursor_close(cursor_);
        }
    }
    [[nodiscard]] bool move(MDB_val& key, MDB_val& value, MDB_cursor_op op) {
        if (code_ == MDB_SUCCESS) {
            end_ = mdb_cursor_get(cursor_, &key, &value, op);
        }
        return code_ == MDB_SUCCESS && end_ == MDB_SUCCESS;
    }
    [[nodiscard]] bool met_the_end() const { return code_ == MDB_SUCCESS && end_ == MDB_NOTFOUND; }

 private:
    MDB_cursor* cursor_ = nullptr;
    int code_;
    int end_ = MDB_SUCCESS;
};

PageList list_in(const MDB_val& value) {
    return {{static_cast<const std::uint8_t*>(value.mv_data), value.mv_size}};
}

// Lowers `oldest` to a reader's snapshot. `line` is from mdb_reader_list(): process, thread and transaction ID.
int note_reader(const char* line, void* oldest) {
    const std::string_view text(line);
    const std::size_t space = text.find_last_of(' ');
    char* end = nullptr;
    const unsigned long long txn = space == std::string_view::npos ? 0 : std::strtoull(line + space, &end, 10);
    if (txn != 0) {  // Skips the heading, and the dash of an idle reader.
        auto& known = *static_cast<std::uint64_t*>(oldest);
        known = std::min<std::uint64_t>(known, txn);
    }
    return 0;
}

}  // namespace

struct FreePages::Step {
    int file = -1;
    std::uint64_t page_bytes = 0;
    bool must_clear = false;  // If true, zeros are written where the file system cannot punch holes.
    std::chrono::steady_clock::time_point end = std::chrono::steady_clock::now() + step_time;

    [[nodiscard]] std::uint64_t allocated() const {
        constexpr std::uint64_t stat_block_bytes = 512;  // stat(2)
        struct stat status{};
        return ::fstat(file, &status) == 0 ? static_cast<std::uint64_t>(status.st_blocks) * stat_block_bytes : 0;
    }
    [[nodiscard]] std::uint64_t size() const {
        struct stat status{};
        return ::fstat(file, &status) == 0 ? static_cast<std::uint64_t>(status.st_size) : 0;
    }
    // XFS preallocates blocks beyond the end of a growing file, and truncating the file to its size releases them. The
    // caller must hold the write transaction, so that the file cannot grow in between. A failure only costs space.
    void release_preallocation() const {
        if (const std::uint64_t bytes = size(); bytes != 0) {
            (void)!::ftruncate(file, static_cast<off_t>(bytes));
        }
    }
    [[nodiscard]] int make_hole(std::uint64_t from, std::uint64_t bytes) const {
        if (must_clear) {
            return clear_file_range(file, from, bytes);
        }
        const DiskCall call;
        const int result = ::fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(from),
                                       static_cast<off_t>(bytes));
        return result == 0 ? 0 : errno;
    }
    // Punches one hole per run of adjacent pages that are not holes yet. Returns 0 or an errno value; EAGAIN means that
    // the step ran out of time.
    [[nodiscard]] int punch(const PageList& list, std::vector<bool>& holes) const {
        const std::size_t count = list.size();
        for (std::size_t at = 1; at <= count;) {
            const std::size_t highest = list.number(at++);
            if (highest >= holes.size() || holes[highest]) {
                continue;
            }
            if (std::chrono::steady_clock::now() >= end) {
                return EAGAIN;
            }
            std::size_t lowest = highest;
            for (; at <= count && highest - lowest < hole_pages_max && list.number(at) + 1 == lowest &&
                   !holes[lowest - 1];
                 ++at) {
                --lowest;
            }
            if (const int error = make_hole(lowest * page_bytes, (highest - lowest + 1) * page_bytes); error != 0) {
                return error;
            }
            for (std::size_t page = lowest; page <= highest; ++page) {
                holes[page] = true;
            }
        }
        return 0;
    }
};

std::uint64_t FreePages::count(MDB_txn* reading) {
    std::uint64_t pages = 0;
    Cursor cursor(reading, free_table);
    MDB_val key{}, value{};
    while (cursor.move(key, value, MDB_NEXT)) {
        pages += list_in(value).size();
    }
    return pages;
}

bool FreePages::are_lists(MDB_env* env, MDB_txn* reading) {
    MDB_envinfo info{};
    mdb_env_info(env, &info);
    Cursor cursor(reading, free_table);
    MDB_val key{}, value{};
    while (cursor.move(key, value, MDB_NEXT)) {
        if (!list_in(value).is_sound(info.me_last_pgno)) {
            return false;
        }
    }
    return cursor.met_the_end();
}

// This uses LMDB's own rule for reusable pages (mdb_page_alloc): those freed before the last commit and before the
// oldest reader's snapshot. Neither meta page refers to them, so they are not needed after a crash either.
void FreePages::punch(const Step& step, MDB_txn* reading, std::uint64_t oldest, GivenBack& given) {
    std::uint64_t held = 0;
    Cursor cursor(reading, free_table);
    MDB_val key{}, value{};
    while (cursor.move(key, value, MDB_NEXT)) {
        std::uint64_t freed_by = 0;
        std::memcpy(&freed_by, key.mv_data, sizeof freed_by);
        if (freed_by >= oldest) {
            held += list_in(value).size() * step.page_bytes;
            continue;
        }
        if (const int error = step.punch(list_in(value), holes_); error != 0) {
            refused_ = error == EOPNOTSUPP;
            return;
        }
    }
    given.more_with_next_commit = held > worthwhile_bytes;
}

// LMDB moves pages between its lists, so the progress is kept by page. A page that has left the lists was overwritten,
// even if a newer transaction has freed it again.
Clearing FreePages::clear_listed(const Step& step, MDB_txn* reading, std::uint64_t oldest, bool is_first) {
    Clearing done;
    Cursor cursor(reading, free_table);
    MDB_val key{}, value{};
    while (cursor.move(key, value, MDB_NEXT)) {
        const PageList list = list_in(value);
        std::uint64_t freed_by = 0;
        std::memcpy(&freed_by, key.mv_data, sizeof freed_by);
        if (!is_first && freed_by < oldest) {
            if (const int error = step.punch(list, cleared_); error != 0) {
                return {error == EAGAIN ? 0 : error, true};
            }
            continue;
        }
        for (std::size_t at = 1; at <= list.size() && freed_by <= cleared_up_to_; ++at) {
            if (const std::size_t page = list.number(at); page >= meta_pages && page < cleared_.size()) {
                cleared_[page] = cleared_[page] && !is_first;
                done.has_more = done.has_more || !cleared_[page];
            }
        }
    }
    done.error = cursor.met_the_end() ? 0 : MDB_CORRUPTED;
    done.needs_commit = done.has_more && !is_first;
    return done;
}

Clearing FreePages::clear(MDB_env* env, bool is_first) {
    Step step{.must_clear = true};
    MDB_stat stat{};
    mdb_env_stat(env, &stat);
    step.page_bytes = stat.ms_psize;
    mdb_env_get_fd(env, &step.file);
    MDB_txn *writing = nullptr, *reading = nullptr;  // As in give_back().
    Clearing done{mdb_txn_begin(env, nullptr, 0, &writing)};
    if (done.error != MDB_SUCCESS) {
        return done;
    }
    step.end = std::chrono::steady_clock::now() + step_time;  // The wait for another writer does not count.
    MDB_envinfo info{};
    mdb_env_info(env, &info);
    if (is_first) {
        cleared_up_to_ = info.me_last_txnid;
        cleared_.assign(info.me_last_pgno + 1, true);
        // A transaction that failed or was lost in a crash leaves its pages after the last one.
        const std::uint64_t all = (info.me_last_pgno + 1) * step.page_bytes, size = step.size();
        done.error = size > all ? step.make_hole(all, size - all) : 0;
    }
    done.error = done.error != 0 ? done.error : mdb_txn_begin(env, nullptr, MDB_RDONLY, &reading);
    if (done.error == MDB_SUCCESS) {
        std::uint64_t oldest = mdb_txn_id(writing) - 1;
        mdb_reader_list(env, note_reader, &oldest);
        done = clear_listed(step, reading, oldest, is_first);
        mdb_txn_abort(reading);
    }
    if (!done.has_more) {  // In the last step, because the commits between the steps may extend the file.
        step.release_preallocation();
    }
    mdb_txn_abort(writing);
    return done;
}

GivenBack FreePages::give_back(MDB_env* env, bool behind_last) {
    Step step;
    MDB_stat stat{};
    mdb_env_stat(env, &stat);
    step.page_bytes = stat.ms_psize;
    GivenBack given;
    MDB_txn* writing = nullptr;  // Keeps other writers from reusing a free page meanwhile.
    if (refused_ || mdb_env_get_fd(env, &step.file) != MDB_SUCCESS ||
        mdb_txn_begin(env, nullptr, 0, &writing) != MDB_SUCCESS) {
        return given;
    }
    MDB_txn* reading = nullptr;  // LMDB allows only read transactions to open the free list.
    if (mdb_txn_begin(env, nullptr, MDB_RDONLY, &reading) == MDB_SUCCESS) {
        MDB_envinfo info{};
        mdb_env_info(env, &info);
        const std::uint64_t all = (info.me_last_pgno + 1) * step.page_bytes;
        const std::uint64_t used = all - std::min(all, count(reading) * step.page_bytes);
        const std::uint64_t before = step.allocated();
        if (before > used + worthwhile_bytes) {
            if (const auto now = std::chrono::steady_clock::now(); now >= anew_at_) {
                anew_at_ = now + anew_every;
                holes_.clear();
            }
            holes_.resize(info.me_last_pgno + 1);
            // Never punch the meta pages, even if a corrupt free list names them.
            std::fill_n(holes_.begin(), meta_pages, true);
            std::uint64_t oldest = mdb_txn_id(writing) - 1;
            mdb_reader_list(env, note_reader, &oldest);
            if (const std::uint64_t size = step.size(); behind_last && size > all) {
                (void)step.make_hole(all, size - all);
            }
            step.release_preallocation();
            punch(step, reading, oldest, given);
            given.bytes = before - std::min(before, step.allocated());
        }
        mdb_txn_abort(reading);
    }
    mdb_txn_abort(writing);
    return given;
}

}  // namespace loyal::kvstore
