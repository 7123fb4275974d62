// Decides whether the database of a stopped etcd member has every write that etcd acknowledged. etcd acknowledges a
// write once it is in the write-ahead log (WAL) of a quorum, and saves its database only every 100 ms and at a clean
// shutdown. A restore does not replay the WAL.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "base/result.h"

namespace loyal::backup {

// Returns why the etcd database `file` may lack acknowledged writes. Returns nullopt for a snapshot, and for the
// database in the data directory of a cluster's only member that shut down cleanly. Fails as BoltFile does.
[[nodiscard]] Result<std::optional<std::string>> why_etcd_may_lack_writes(const std::filesystem::path& file);

}  // namespace loyal::backup
