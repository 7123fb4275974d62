// Input that can be read more than once, and temporary files that make such input.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/files.h"
#include "cli/records/line_reader.h"

namespace loyal::cli {

// A regular file from some byte on. The descriptor stays the caller's.
struct TextFile {
    int descriptor = -1;
    std::uint64_t begin = 0;
    std::uint64_t lines_before = 0;

    // Moves the descriptor's position: one at a time.
    [[nodiscard]] Answer<LineReader> lines() const;
};

class Chunks {
 public:
    static constexpr std::size_t bytes_max = 64U << 10U;

    explicit Chunks(const TextFile& text) : descriptor_(text.descriptor), offset_(text.begin) {}
    // Valid until the next call; empty at the end.
    [[nodiscard]] Answer<std::string_view> next();

 private:
    int descriptor_;
    std::uint64_t offset_;
    std::string buffer_;
};

// A file in TMPDIR that has no name, so that it ends with the process.
class ScratchFile {
 public:
    [[nodiscard]] static Answer<ScratchFile> create();
    [[nodiscard]] Answer<void> append(std::string_view text);
    [[nodiscard]] Answer<FileHandle> finish();

 private:
    explicit ScratchFile(FileHandle file) : file_(std::move(file)) {}
    [[nodiscard]] Answer<void> flush();

    FileHandle file_;
    std::string waiting_;
};

// What a pipe gives up to its first line's end and for a moment after it, or some MiB of that.
[[nodiscard]] Answer<std::string> head_of_pipe(int descriptor);
// `head` and all that follows.
[[nodiscard]] Answer<FileHandle> copy_of_pipe(int descriptor, std::string head);

}  // namespace loyal::cli
