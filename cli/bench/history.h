// Writes the operation history of `loyal bench --history`, the input for a linearizability checker. Each line is a JSON
// object that describes one single-key operation. Times are nanoseconds of CLOCK_MONOTONIC. HistoryFile is thread-safe.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "base/files/output_file.h"
#include "cli/terminal/failure.h"
#include "lab/verdict/record.h"

namespace loyal::cli {

class HistoryFile {
 public:
    [[nodiscard]] static Answer<std::unique_ptr<HistoryFile>> create(const std::string& path);
    void add(const lab::Operation& operation);
    // Flushes the history file. Fails if any write to it has failed, or if another run has replaced it.
    [[nodiscard]] Answer<void> close();

 private:
    explicit HistoryFile(OutputFile file) : file_(std::move(file)) {}
    void flush();

    std::mutex mutex_;
    OutputFile file_;
    std::string unwritten_;
    Result<void> written_;  // The first error, if any.
};

}  // namespace loyal::cli
