// FreePages inspects LMDB's free list (its table 0), which holds the pages that are waiting to be reused. When the disk
// is nearly full, and for a defragmentation or an erasure, it returns those pages to the file system by punching holes,
// so that other files can use the space. This is safe because LMDB writes a reused page before reading it, at which
// point the file system allocates a new block.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

struct MDB_env;
struct MDB_txn;

namespace loyal::kvstore {

struct GivenBack {
    std::uint64_t bytes = 0;
    // True if the last commit freed many pages. Their disk space can be returned to the file system only after one more
    // commit.
    bool more_with_next_commit = false;
};

struct Clearing {
    int error = 0;  // An errno value or one of LMDB's codes.
    bool has_more = false;
    bool needs_commit = false;  // True if some of the pages can be cleared only after another commit.
};

class FreePages {
 public:
    // Returns the number of pages on the free list. `reading` must be a read transaction.
    [[nodiscard]] static std::uint64_t count(MDB_txn* reading);

    // Returns true if LMDB's list of free pages is well-formed. The check matters because the list has no checksum, and
    // LMDB overwrites whichever pages it names.
    [[nodiscard]] static bool are_lists(MDB_env* env, MDB_txn* reading);

    // Returns the disk space of free pages to the file system by punching holes, for a bounded time per call. Call it
    // from one thread at a time and outside any write transaction. If `behind_last` is true, it also releases the space
    // after the database's last page, which a transaction leaves allocated when it fails on a full disk.
    [[nodiscard]] GivenBack give_back(MDB_env* env, bool behind_last);
    // Does one step of Store::clear_unused_space(), except for the final sync. Call it like give_back().
    [[nodiscard]] Clearing clear(MDB_env* env, bool is_first);

 private:
    struct Step;
    [[nodiscard]] Clearing clear_listed(const Step& step, MDB_txn* reading, std::uint64_t oldest, bool is_first);
    void punch(const Step& step, MDB_txn* reading, std::uint64_t oldest, GivenBack& given);

    // For each page number, whether the page's disk space has already been released. Reset periodically, because LMDB
    // reuses pages.
    std::vector<bool> holes_;
    std::chrono::steady_clock::time_point anew_at_;
    // For each page number, false if the page was free when the current pass of clear() began and is not cleared yet.
    std::vector<bool> cleared_;
    std::uint64_t cleared_up_to_ = 0;  // The last transaction before that pass.
    bool refused_ = false;             // True if the file system does not support punching holes.
};

}  // namespace loyal::kvstore
