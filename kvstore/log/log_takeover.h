// Release 2c1d6a4 had the consensus log in an LMDB environment, DATA/log/data.mdb. Once the cluster has left its rules,
// the first start that finds room copies what is there to files (file_log_records.h) in the same folder. As long as
// data.mdb is there, it is the log: an interrupted start begins anew, and a replica without room goes on with it.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kvstore/log/consensus_log.h"

namespace loyal::kvstore {

[[nodiscard]] bool has_released_log(const std::filesystem::path& folder);
// For going on with it.
[[nodiscard]] Result<std::unique_ptr<LogRecords>> open_released_log(const std::filesystem::path& folder);

struct TakenOverLog {
    std::uint64_t bytes_needed = 0;  // so many have to be free, and were not: nothing was copied. 0: it is done
    // What was wrong with the old log, as ConsensusLog::damage() and Recovered.votes_lost. It is mended, so that no
    // later start finds it.
    std::vector<std::string> damage;
    std::string votes_lost;
};
// `folder` has one, whose pages are sound (store_check.h). It is opened with these options first, which settles doubts
// about its voting state and mends its damage, in its own file; then it is copied as it is. `free_bytes` says how many
// may be written to its disk. Errors: Errc::io, disk_full; the old log is still the log then.
[[nodiscard]] Result<TakenOverLog> take_over_released_log(const std::filesystem::path& folder,
                                                          const consensus::ClusterContext& context,
                                                          const LogOptions& options,
                                                          const std::function<std::uint64_t()>& free_bytes);

}  // namespace loyal::kvstore
