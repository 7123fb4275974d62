#include "cli/formats/text_file.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>

#include <fmt/format.h>

namespace loyal::cli {

namespace {

constexpr std::size_t chunk_bytes = Chunks::bytes_max;
constexpr std::chrono::milliseconds head_wait(250);

std::unexpected<Failure> unreadable_input() {
    return refuse_input(fmt::format("cannot read the input: {}", std::strerror(errno)));
}

std::string scratch_directory() {
    const char* named = std::getenv("TMPDIR");
    return named != nullptr && *named != '\0' ? named : "/tmp";
}

std::unexpected<Failure> no_scratch_file(int error) {
    return refuse(Exit::internal, error == ENOSPC ? "disk_full" : "io",
                  fmt::format("cannot write a temporary copy of the input in {}: {}; set TMPDIR to another directory",
                              scratch_directory(), std::strerror(error)));
}

// Appends the next chunk to `text`. Returns false at the end of the input.
Answer<bool> read_more(int descriptor, std::string& text) {
    const std::size_t before = text.size();
    text.resize(before + chunk_bytes);
    const ssize_t got = ::read(descriptor, &text[before], chunk_bytes);
    if (got < 0) {
        return unreadable_input();
    }
    text.resize(before + static_cast<std::size_t>(got));
    return got > 0;
}

bool has_more_before(int descriptor, std::chrono::steady_clock::time_point end) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(end - std::chrono::steady_clock::now());
    pollfd poll_entry{descriptor, POLLIN, 0};
    return left.count() > 0 && ::poll(&poll_entry, 1, static_cast<int>(left.count())) > 0;
}

}  // namespace

Answer<LineReader> TextFile::lines() const {
    if (::lseek(descriptor, static_cast<off_t>(begin), SEEK_SET) < 0) {
        return unreadable_input();
    }
    return LineReader(descriptor, begin, lines_before);
}

Answer<std::string_view> Chunks::next() {
    buffer_.resize(chunk_bytes);
    const ssize_t got = ::pread(descriptor_, buffer_.data(), buffer_.size(), static_cast<off_t>(offset_));
    if (got < 0) {
        return unreadable_input();
    }
    offset_ += static_cast<std::uint64_t>(got);
    return std::string_view(buffer_.data(), static_cast<std::size_t>(got));
}

Answer<ScratchFile> ScratchFile::create() {
    std::string path = scratch_directory() + "/loyal-import-XXXXXX";
    FileHandle file(::mkostemp(path.data(), O_CLOEXEC));
    if (!file.valid() || ::unlink(path.c_str()) != 0) {
        return no_scratch_file(errno);
    }
    return ScratchFile(std::move(file));
}

Answer<void> ScratchFile::append(std::string_view text) {
    waiting_ += text;
    return waiting_.size() < chunk_bytes ? Answer<void>() : flush();
}

Answer<void> ScratchFile::flush() {
    if (const int error = write_all(file_.get(), view_of(waiting_)); error != 0) {
        return no_scratch_file(error);
    }
    waiting_.clear();
    return {};
}

Answer<FileHandle> ScratchFile::finish() {
    TRY(flush());
    return std::move(file_);
}

Answer<std::string> head_of_pipe(int descriptor) {
    std::string head;
    std::optional<std::chrono::steady_clock::time_point> end;
    for (bool more = true; more && head.size() <= line_bytes_max && (!end || has_more_before(descriptor, *end));) {
        const std::size_t before = head.size();
        more = TRY(read_more(descriptor, head));
        if (!end && head.find('\n', before) != std::string::npos) {
            end = std::chrono::steady_clock::now() + head_wait;
        }
    }
    return head;
}

Answer<FileHandle> copy_of_pipe(int descriptor, std::string head) {
    ScratchFile copy = TRY(ScratchFile::create());
    while (!head.empty()) {
        TRY(copy.append(head));
        head.clear();
        TRY(read_more(descriptor, head));
    }
    return copy.finish();
}

}  // namespace loyal::cli
