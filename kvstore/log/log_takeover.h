// Converts the consensus log of release 0.1.0, which is an LMDB environment (DATA/log/data.mdb), to segment files in
// the same directory (file_log_records.h). As long as data.mdb exists, it is the authoritative log, so an interrupted
// conversion starts over.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "kvstore/log/consensus_log.h"
#include "kvstore/log/log_file.h"

namespace loyal::kvstore {

[[nodiscard]] bool has_released_log(const std::filesystem::path& directory);

// The disk space that a log in segment files needs besides its records, for the zeros that are written in advance.
inline constexpr std::uint64_t empty_log_space_bytes = 4 * LogFile::growth_bytes;

// Returns the free disk space that take_over_released_log() needs. The files of an interrupted conversion count as free
// space. It changes nothing in `directory`. The caller must have checked the LMDB file's pages (store_check.h).
[[nodiscard]] Result<std::uint64_t> space_to_take_over(const std::filesystem::path& directory);

// The findings in the LMDB log. The conversion repairs the log, so a later startup does not report them.
struct TakenOverLog {
    std::vector<std::string> damage;  // Descriptions of the corruption.
    std::string votes_lost;           // The reason why the log may have lost votes, or empty if it lost none.
};
// Copies the records and the voting state of the LMDB log in `directory` to segment files, and deletes the LMDB log.
// The copy gets the repairs that opening the log with `options` makes, so it marks the replica as amnesiac if votes
// were lost. The caller must have checked the LMDB file's pages (store_check.h).
//
// On Errc::io or disk_full, the call can be repeated.
[[nodiscard]] Result<TakenOverLog> take_over_released_log(const std::filesystem::path& directory,
                                                          const consensus::ClusterContext& context,
                                                          const LogOptions& options);

}  // namespace loyal::kvstore
