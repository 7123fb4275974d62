// Migrates the consensus log of release 0.1.0, which is an LMDB environment (DATA/log/data.mdb), to segment files in
// the same directory (file_log_records.h). The migration runs at startup, once the cluster feature version is above 0
// and there is enough disk space. As long as data.mdb exists, it is the authoritative log: an interrupted migration
// starts over, and a replica without enough disk space keeps using data.mdb.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kvstore/log/consensus_log.h"

namespace loyal::kvstore {

[[nodiscard]] bool has_released_log(const std::filesystem::path& directory);
// Opens the LMDB log of release 0.1.0 for continued use, without migrating it.
[[nodiscard]] Result<std::unique_ptr<LogRecords>> open_released_log(const std::filesystem::path& directory);

struct TakenOverLog {
    // The free disk space that is needed to migrate the LMDB log to segment files, if the migration was skipped for
    // lack of space. It is 0 if the migration succeeded.
    std::uint64_t bytes_needed = 0;
    // Descriptions of the corruption found in the LMDB log while migrating it to segment files. The migration repairs
    // the corruption, so a later startup does not report it.
    std::vector<std::string> damage;
    // The reason why the migrated LMDB log may have lost votes, or empty if it lost none. Only the migration reports
    // this reason; a later startup does not.
    std::string votes_lost;
};
// Migrates the LMDB log of release 0.1.0 in `directory` to segment files. The caller must already have checked the LMDB
// file's page structure (store_check.h). The function first opens the old log as a ConsensusLog with `options`. Opening
// it repairs corrupt records in place, and marks the replica as amnesiac if votes were lost. The function then copies
// the records unchanged.
//
// The callback `free_bytes` returns the available disk space. On Errc::io or disk_full, the old log remains
// authoritative.
[[nodiscard]] Result<TakenOverLog> take_over_released_log(const std::filesystem::path& directory,
                                                          const consensus::ClusterContext& context,
                                                          const LogOptions& options,
                                                          const std::function<std::uint64_t()>& free_bytes);

}  // namespace loyal::kvstore
