// Converts the keys and leases in etcd's database into the initial state of a cluster, in state format 3.
//
// Each key keeps its value, version and lease. Its revisions are lowered by one, which the gateway adds again. The
// history is dropped, and the store's revision skips ahead as in any restore (restore.h). All earlier revisions count
// as compacted, including those that etcd issued after the snapshot.
#pragma once

#include "client/backup/etcd/bolt_file.h"
#include "client/backup/etcd/record_sorter.h"
#include "client/backup/tree_stream.h"
#include "consensus/policy.h"

namespace loyal::backup {

struct EtcdConversion {
    std::filesystem::path scratch;  // The directory for temporary files.
    std::optional<consensus::ClientId> lease_owner;
    std::optional<consensus::Policy> policy;  // If present, the data must fit its prefixes and quotas.
    std::uint64_t now_ms = 0;                 // The timestamp of all keys, in ms since 1970.
    CheckedProgress on_progress = [](double) { return Result<void>(); };
    // Gets each reason for which the data cannot be restored. `key` is empty if the reason is not about one key.
    std::function<void(ByteView key, const std::string& why)> on_obstacle = [](ByteView, const std::string&) {};
    RecordSorter::Limits sorting = {};
    std::uint64_t above_revision = 0;  // See RestoreParameters.
};

struct EtcdState {
    std::uint64_t keys = 0, leases = 0;
    std::uint64_t dropped_versions = 0;  // Overwritten values and deletions.
    std::uint64_t etcd_revision = 1;
    kvstore::Revision revision;  // The revision at which the new cluster starts.
    RecordSorter items;          // The records and versions, for visit().

    // Works like a TreeStream.
    [[nodiscard]] Result<void> visit(const TreeVisitor& visitor);
};

// Returns how far revisions, fencing tokens and lease IDs skip ahead in a restore at `now_ms`.
[[nodiscard]] std::uint64_t numbers_to_skip_from_etcd(std::uint64_t now_ms, std::uint64_t above_revision);

// Fails with Errc::corrupted if the file is damaged, and with Errc::invalid_argument if there was an obstacle.
[[nodiscard]] Result<EtcdState> convert_etcd_state(const BoltFile& file, const EtcdConversion& conversion);

}  // namespace loyal::backup
