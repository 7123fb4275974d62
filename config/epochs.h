// Applies membership changes to a Cluster (docs/internals/protocol/membership.md), and reads and writes the files that
// store epoch-change certificates ("handovers"). A replica keeps such a file in its data directory, and a client keeps
// one as a cache. The file contains, in order:
// - the string "LKVE" and the format version, 1 (u16)
// - the cluster ID (32 bytes)
// - the certificates, as encoded by Membership::epoch_certificates_from
// - a hash of all the preceding bytes, computed with the tag "epochs" (32 bytes)
#pragma once

#include <filesystem>

#include "config/cluster.h"
#include "consensus/membership.h"

namespace loyal::config {

// Returns a copy of `cluster` as it is in another epoch: its members and settings are replaced by those in
// `membership`, which must belong to the same cluster.
[[nodiscard]] Cluster in_epoch(const Cluster& cluster, const consensus::Membership& membership);
// Verifies `epoch_certificates`, the encoded certificates of membership changes, and returns a copy of `cluster` with
// those changes applied. Fails with the errors of Membership::learn.
[[nodiscard]] Result<Cluster> with_epoch_certificates(const Cluster& cluster, ByteView epoch_certificates,
                                                      const consensus::Vouched& vouched = {});
// Returns the advertised and listening addresses of `member`, which may belong to any epoch or to a proposed change.
[[nodiscard]] ReplicaEntry entry_of(const Cluster& cluster, const consensus::Member& member);

// Writes the epoch-change certificates of `membership` to `file`, replacing its content. The file is durable when this
// returns.
[[nodiscard]] Result<void> write_epochs(const std::filesystem::path& file, const consensus::Membership& membership);
// Returns a copy of `cluster` with the membership changes applied whose certificates are stored in `file`. Changes that
// `cluster` already includes are skipped. Fails with Errc::not_found if the file is missing, and with Errc::corrupted
// if it is corrupt or belongs to another cluster.
[[nodiscard]] Result<Cluster> with_epochs_of(const Cluster& cluster, const std::filesystem::path& file);
// Returns the path of a replica's file of epoch-change certificates, DATA/epochs. It exists after the first membership
// change.
[[nodiscard]] inline std::filesystem::path epochs_file(const std::filesystem::path& data) {
    return data / "epochs";
}

// ---- The client's epoch cache
//
// The cache is the file cluster.epochs next to cluster.toml. If that is not writable, it is a file named after the
// cluster ID in systemd's $CACHE_DIRECTORY, or else under loyalkv/ in the user's cache directory. If the environment
// variable below names a directory, the cache is written only there.
inline constexpr const char* cache_directory_variable = "LOYAL_CACHE_DIR";

// Returns a copy of `cluster` with the membership changes applied that clients have cached on this machine. A cache
// file that cannot be read is ignored.
[[nodiscard]] Cluster with_cached_epochs(const Cluster& cluster);
// Saves the cluster's membership changes in the client-side cache on this machine. Call it right after a quorum of
// replicas has confirmed that there is no newer change (protocol rule G13). The error names each place that
// was tried, the consequence and the remedy.
[[nodiscard]] Result<void> cache_epochs(const Cluster& cluster);
// Returns the error that cache_epochs would return, without changing the cache or its age.
[[nodiscard]] Result<void> check_epoch_cache(const Cluster& cluster);
// Returns the age, in milliseconds, of this machine's client-side cache of membership changes, measured from its last
// write. Returns 0 if there is no cache.
[[nodiscard]] std::uint64_t ms_since_epochs_cached(const Cluster& cluster);

}  // namespace loyal::config
