// LmdbStore implements the Store interface on one LMDB environment (docs/internals/storage.md; Howard Chu, "MDB: A
// Memory-Mapped Database and Backend for OpenLDAP", 2011).
//
// It follows these rules to use LMDB safely:
// - The map is large and sparse, and its size is set once. Calling mdb_env_set_mapsize while a reader is open succeeds
//   but leaves dangling pointers.
// - A process never has the same environment open twice (asserted), because closing the second handle would drop LMDB's
//   file locks.
// - MDB_NOTLS is set, so a read transaction belongs to an object rather than to a thread.
// - mdb_reader_check runs at startup to clear the reader slots of killed processes.
// - A data file that ends before its last page (a torn copy of a disk) is extended with zeros before it is read, and
//   unreadable sectors also read as zeros (readable_map.h). Both cases produce errors instead of a SIGBUS.
// - LMDB's lock file is kept in memory (reader_table.h).
// - The directory of a new environment is synced.
//
// Durability: unless the store is `lazy`, every commit syncs the data and the meta page, regardless of the Durability
// argument. A `lazy` store (MDB_NOMETASYNC) may lose its entire last commit in a power failure, unless that commit used
// Durability::synced, which calls mdb_env_sync. Neither kind loses a commit on kill -9.
//
// Errors name the directory and use these codes:
//   Errc::disk_full   a write failed with ENOSPC, EDQUOT, EFBIG or MDB_MAP_FULL
//   Errc::corrupted   LMDB found a corrupt page
//   Errc::permission  the system denied access (EACCES, EPERM)
//   Errc::system      there is not enough virtual address space for the map
//   Errc::io          any other error, and every failed sync whatever its cause
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/limits.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

struct LmdbOptions {
    // The environment's directory. It is created with mode 0700 if missing, but its parent must exist.
    std::filesystem::path path;
    std::vector<std::string> tables;  // Table names, in TableIndex order. Missing tables are created.
    bool lazy = false;
    std::size_t map_bytes = 0;  // Size of the sparse memory map. Only tests set it; 0 selects the size in map_size.h.
    // If false, only sync() syncs, and a power failure before it can corrupt the store. That suits a temporary store,
    // or a new one that nothing refers to yet. It requires `lazy`.
    bool syncs_commits = true;
};

class LmdbStore final : public Store {
 public:
    [[nodiscard]] static Result<std::unique_ptr<LmdbStore>> open(const LmdbOptions& options);
    // All transactions must have finished before the store is destroyed.
    ~LmdbStore() override;

    [[nodiscard]] Result<std::unique_ptr<ReadTxn>> begin_read() override;
    [[nodiscard]] Result<std::unique_ptr<WriteTxn>> begin_write() override;
    [[nodiscard]] Result<void> sync() override;
    // Returns the size of the data file up to its last page, minus the free pages that are waiting for reuse.
    [[nodiscard]] std::uint64_t used_bytes() const override;
    // Returns the size of the data file up to its last page, including free pages.
    [[nodiscard]] std::uint64_t written_bytes() const override;
    [[nodiscard]] Result<std::uint64_t> give_back_room() override;
    [[nodiscard]] Result<bool> clear_unused_space(bool is_first) override;

    struct Environment;  // Holds LMDB's handles, so that this header does not need to include lmdb.h.

 private:
    explicit LmdbStore(std::unique_ptr<Environment> environment);
    [[nodiscard]] Result<void> commit_something();
    std::unique_ptr<Environment> environment_;
};

// Returns the Errc::system error for a map that does not fit in the address space. It names the limit and the remedy.
[[nodiscard]] std::unexpected<Error> no_address_space(const std::filesystem::path& directory, std::size_t map_bytes);

}  // namespace loyal::kvstore
