// The form in which the gateway serves a backup to `etcdctl snapshot save`. It wraps a whole backup file:
//
//   "LKVSNAP1" | backup file | 0 to 511 zero bytes | size of the backup file u64 | SHA-256 of all bytes before 32
//
// etcdctl accepts only a multiple of 512 bytes plus a SHA-256, which the zeros provide for. The file is deliberately
// not a bbolt database, so that etcd cannot mistake it for an empty store. BackupReader reads it like any backup.
#pragma once

#include "client/backup/take.h"

namespace loyal::backup {

struct SnapshotChunk {
    Bytes bytes;
    std::uint64_t remaining = 0;  // The size of all later chunks.
    kvstore::Revision revision;   // The store's revision in the backup.
};

// Takes a backup into an unlinked file in the directory of `options.path`, verifies that file, and only then passes
// the wrapped backup to `send`. Returns the errors of take_backup(), verify_backup() and `send`. `options` must have
// no recipients.
[[nodiscard]] Result<TakeReport> send_snapshot_file(TakeOptions options, Source& source,
                                                    const std::function<Result<void>(SnapshotChunk)>& send);

// Checks the wrapping of an untrusted file of `file_bytes`, and returns the size of the backup that follows the magic
// string. It does not move the descriptor's position. Fails with Errc::corrupted.
[[nodiscard]] Result<std::uint64_t> check_snapshot_file(int file, const std::filesystem::path& path,
                                                        std::uint64_t file_bytes);

}  // namespace loyal::backup
