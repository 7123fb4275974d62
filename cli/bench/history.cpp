#include "cli/bench/history.h"

#include "lab/verdict/history_line.h"

namespace loyal::cli {

Answer<std::unique_ptr<HistoryFile>> HistoryFile::create(const std::string& path) {
    Result<OutputFile> file = OutputFile::overwrite(path, Secrecy::owner_only);
    // The file gets its name at once, so that it can be followed during the run.
    if (const Result<void> named = file.and_then(&OutputFile::commit); !named) {
        return refuse_input("cannot create the history file: " + named.error().message);
    }
    return std::unique_ptr<HistoryFile>(new HistoryFile(std::move(*file)));
}

void HistoryFile::add(const lab::Operation& operation) {
    constexpr std::size_t unwritten_bytes_max = 4096;
    const std::string line = lab::history_line(operation) + "\n";
    const std::lock_guard lock(mutex_);
    unwritten_ += line;
    if (unwritten_.size() >= unwritten_bytes_max) {
        flush();
    }
}

void HistoryFile::flush() {
    if (written_) {
        written_ = file_.write(view_of(unwritten_));
    }
    unwritten_.clear();
}

Answer<void> HistoryFile::close() {
    const std::lock_guard lock(mutex_);
    flush();
    if (const Result<void> done = written_.and_then([this] { return file_.commit(); }); !done) {
        return refuse(Exit::internal, "io", "cannot complete the history file: " + done.error().message);
    }
    return {};
}

}  // namespace loyal::cli
