// Writes the operation history of `loyal bench --history`, the input for a linearizability checker. Each line is a JSON
// object that describes one single-key operation. Times are nanoseconds of CLOCK_MONOTONIC. HistoryFile is thread-safe.
#pragma once

#include <cstdio>
#include <memory>
#include <mutex>
#include <string>

#include "cli/terminal/failure.h"
#include "lab/verdict/record.h"

namespace loyal::cli {

class HistoryFile {
 public:
    [[nodiscard]] static Answer<std::unique_ptr<HistoryFile>> create(const std::string& path);
    void add(const lab::Operation& operation);
    // Flushes the history file. Fails if any write to it has failed since it was created.
    [[nodiscard]] Answer<void> close();

 private:
    using File = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;
    HistoryFile(File file, std::string path) : file_(std::move(file)), path_(std::move(path)) {}

    std::mutex mutex_;
    File file_;
    std::string path_;
};

}  // namespace loyal::cli
