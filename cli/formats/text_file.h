// Helpers for reading the input of `loyal import` more than once, including temporary copies of pipes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/files.h"
#include "cli/formats/line_reader.h"

namespace loyal::cli {

// Refers to the part of a regular file that starts at byte offset `begin`. Does not own the file descriptor.
struct TextFile {
    int descriptor = -1;
    std::uint64_t begin = 0;
    std::uint64_t lines_before = 0;

    // Returns a reader for the lines of this text, starting at its first line. Readers share the file descriptor's
    // position, so only one may be in use at a time.
    [[nodiscard]] Answer<LineReader> lines() const;
};

class Chunks {
 public:
    static constexpr std::size_t bytes_max = 64U << 10U;

    explicit Chunks(const TextFile& text) : descriptor_(text.descriptor), offset_(text.begin) {}
    // Returns the next chunk of the file, or an empty view at the end. The view is valid until the next call.
    [[nodiscard]] Answer<std::string_view> next();

 private:
    int descriptor_;
    std::uint64_t offset_;
    std::string buffer_;
};

// A temporary file in TMPDIR. It is unlinked on creation, so it disappears when the process exits.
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

// Reads and returns the first bytes of a pipe, for format detection. It waits for the first line, and then keeps
// reading for 250 ms or until it has line_bytes_max bytes, whichever comes first.
[[nodiscard]] Answer<std::string> head_of_pipe(int descriptor);
// Copies a pipe into a temporary file and returns that file. `head` holds the bytes that were already read from the
// pipe.
[[nodiscard]] Answer<FileHandle> copy_of_pipe(int descriptor, std::string head);

}  // namespace loyal::cli
