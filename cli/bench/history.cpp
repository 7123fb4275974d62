#include "cli/bench/history.h"

#include <cerrno>
#include <cstring>

#include <fmt/format.h>

#include "base/files.h"
#include "lab/verdict/history_line.h"

namespace loyal::cli {

Answer<std::unique_ptr<HistoryFile>> HistoryFile::create(const std::string& path) {
    if (const Result<void> made = make_private_file(path); !made) {
        return refuse_input("cannot create the history file: " + made.error().message);
    }
    File file(std::fopen(path.c_str(), "wbe"), std::fclose);
    if (file == nullptr) {
        return refuse_input(fmt::format("cannot create the history file {}: {}", path, std::strerror(errno)));
    }
    return std::unique_ptr<HistoryFile>(new HistoryFile(std::move(file), path));
}

void HistoryFile::add(const lab::Operation& operation) {
    const std::string line = lab::history_line(operation) + "\n";
    const std::lock_guard lock(mutex_);
    (void)std::fwrite(line.data(), 1, line.size(), file_.get());
}

Answer<void> HistoryFile::close() {
    const std::lock_guard lock(mutex_);
    errno = 0;
    if (std::fflush(file_.get()) != 0 || std::ferror(file_.get()) != 0) {
        return refuse(Exit::internal, "io",
                      fmt::format("history file {} is incomplete: {}", path_, std::strerror(errno)));
    }
    return {};
}

}  // namespace loyal::cli
