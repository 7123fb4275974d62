// Reads a file or pipe line by line, with a limit on the line length.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/limits.h"
#include "cli/terminal/failure.h"

namespace loyal::cli {

// Returns `failure` with the line number prepended to its message, as in "line 3: ...".
[[nodiscard]] Failure in_line(std::uint64_t line, Failure failure);
[[nodiscard]] std::unexpected<Failure> refuse_in_line(std::uint64_t line, const std::string& why);

// The maximum length of an input line. The largest valid key-value record fits, even if each of its bytes is written as
// a 6-byte JSON escape.
inline constexpr std::size_t line_bytes_max = 6 * limits::value_bytes_max + (64U << 10U);

// Reads lines from a file or pipe and returns each one as soon as it has arrived. A line longer than line_bytes_max is
// rejected without being loaded into memory in full.
class LineReader {
 public:
    // Creates a reader for `descriptor`, which the caller continues to own. If reading starts in the middle of the
    // file, pass the number of bytes (`offset`) and lines (`line`) that come before that point.
    explicit LineReader(int descriptor, std::uint64_t offset = 0, std::uint64_t line = 0)
        : descriptor_(descriptor), number_(line), offset_(offset) {}
    // Creates a reader for an input whose first bytes (`head`) the caller has already read from the descriptor. The
    // reader returns those bytes first. If the descriptor is -1, they are the entire input.
    LineReader(int descriptor, std::string head) : LineReader(descriptor) { buffer_ = std::move(head); }

    // Registers a cancellation flag. Once `stop` is true, a read that a signal interrupts fails instead of being
    // retried.
    void stop_when(const std::atomic<bool>& stop) { stop_ = &stop; }
    // Returns the next line without its newline, or nullopt at the end of the input. The view is valid until the next
    // call. Error messages include the line number.
    [[nodiscard]] Answer<std::optional<std::string_view>> next();
    // Returns the number of the line that next() returned last, starting at 1.
    [[nodiscard]] std::uint64_t number() const { return number_; }
    // Returns the byte offset in the input just past the last line read, including its newline.
    [[nodiscard]] std::uint64_t offset() const { return offset_; }
    // Returns true if the last line read ended with a newline. Only the final line of the input can lack one.
    [[nodiscard]] bool terminated() const { return terminated_; }
    // Returns true if input after the last line read has already arrived.
    [[nodiscard]] bool has_buffered_input() const { return position_ < buffer_.size(); }

 private:
    // Reads the next chunk into the buffer. Returns false at the end of the input.
    [[nodiscard]] Answer<bool> fill();

    int descriptor_;
    std::string line_;
    std::string buffer_;
    std::size_t position_ = 0;
    std::uint64_t number_;
    std::uint64_t offset_;
    bool terminated_ = true;
    const std::atomic<bool>* stop_ = nullptr;
};

}  // namespace loyal::cli
