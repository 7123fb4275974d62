// AuditFile: where audit entries go: a file of their own, or the log of the process. One thread's; it waits for the
// disk.
#pragma once

#include <string>
#include <vector>

#include "base/files.h"

namespace loyal::replica {

class AuditFile {
 public:
    // Empty: the log of the process.
    [[nodiscard]] static Result<AuditFile> open(const std::filesystem::path& path);

    // Its disk is so full that a replica on it will soon refuse writes.
    [[nodiscard]] bool is_short_of_room() const;
    // In a file they are durable then. After an error some of them may be there, and a part of one.
    [[nodiscard]] Result<void> append(const std::vector<std::string>& entries);

 private:
    [[nodiscard]] bool ends_within_line() const;

    std::filesystem::path path_;
    FileHandle file_;
};

}  // namespace loyal::replica
