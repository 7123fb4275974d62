// BackupDirectory names the scheduled backups of one cluster, and deletes the old ones. A backup is called
// loyalkv-CLUSTER-TIME.lkv, for example loyalkv-20aabf9f-20260301T120000.125Z.lkv. Files with any other name, including
// the backups of other clusters, are never deleted.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "base/files.h"
#include "crypto/digest.h"

namespace loyal::backup {

class BackupDirectory {
 public:
    // Creates the directory with mode 0700 if it is missing, locks it until the object is destroyed, and deletes the
    // temporary files of interrupted backups. Fails with Errc::conflict if another backup holds the lock.
    [[nodiscard]] static Result<BackupDirectory> open(const std::filesystem::path& path,
                                                      const crypto::Digest& cluster_id);

    // Returns the path for a backup that starts `now_ms` after 1970.
    [[nodiscard]] std::filesystem::path path_at(std::uint64_t now_ms) const;
    // Keeps the backup `newest` and the `keep` - 1 others with the latest times. Deletes the rest, and returns their
    // paths. `newest` is named explicitly because the clock may have been set back.
    [[nodiscard]] Result<std::vector<std::filesystem::path>> prune(const std::filesystem::path& newest,
                                                                   std::size_t keep) const;

 private:
    BackupDirectory(std::filesystem::path path, std::string prefix, FileHandle lock)
        : path_(std::move(path)), prefix_(std::move(prefix)), lock_(std::move(lock)) {}
    // Returns the regular files whose names are those of a backup, oldest first.
    [[nodiscard]] Result<std::vector<std::filesystem::path>> list() const;

    std::filesystem::path path_;
    std::string prefix_;
    FileHandle lock_;
};

}  // namespace loyal::backup
