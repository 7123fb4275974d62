// AuditFile is the destination of audit entries: either a dedicated file or the process's log. It blocks on disk I/O,
// and must be used by only one thread.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/files.h"

namespace loyal::replica {

class AuditFile {
 public:
    // Opens `path` for appending. If `path` is empty, entries go to the process's log instead.
    [[nodiscard]] static Result<AuditFile> open(const std::filesystem::path& path);

    [[nodiscard]] bool is_process_log() const { return !file_.valid(); }
    // Returns true if the file's disk is so full that a replica on the same disk would soon refuse writes.
    [[nodiscard]] bool is_low_on_disk_space() const;
    // Appends one line per entry. In a dedicated file, the entries are durable on return. After an error, some entries
    // may have been written, the last one only in part. Calls `progressed` after each write.
    [[nodiscard]] Result<void> append(const std::vector<std::string>& entries, const std::function<void()>& progressed);

 private:
    [[nodiscard]] bool ends_within_line() const;

    std::filesystem::path path_;
    FileHandle file_;
};

}  // namespace loyal::replica
