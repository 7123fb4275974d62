// Input line by line, within bounds.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "cli/terminal/failure.h"

namespace loyal::cli {

// "line 3: " and what is wrong there.
[[nodiscard]] Failure in_line(std::uint64_t line, Failure failure);
[[nodiscard]] tl::unexpected<Failure> refuse_in_line(std::uint64_t line, const std::string& why);

// The longest line of a record within the limits (a JSON escape takes 6 bytes for one), with room for spaces.
inline constexpr std::size_t line_bytes_max = 8U << 20U;

// Lines of a file or a pipe, each as soon as it has come. A line over line_bytes_max is an error, before it is held in
// memory.
class LineReader {
 public:
    // The descriptor stays the caller's. `offset` and `line`: where it stands, when that is not the beginning.
    explicit LineReader(int descriptor, std::uint64_t offset = 0, std::uint64_t line = 0)
        : descriptor_(descriptor), number_(line), offset_(offset) {}
    // `head` was read from it already. With a descriptor of -1 that is all.
    LineReader(int descriptor, std::string head) : LineReader(descriptor) { buffer_ = std::move(head); }

    // Once `stop` is true, a signal ends the wait for more input, as an error.
    void stop_when(const std::atomic<bool>& stop) { stop_ = &stop; }
    // Empty at the end of the input. What it gives is valid until the next call. Errors name the line.
    [[nodiscard]] Answer<std::optional<std::string_view>> next();
    // Of the line that next() gave last, from 1.
    [[nodiscard]] std::uint64_t number() const { return number_; }
    // Of the input, behind that line and its newline.
    [[nodiscard]] std::uint64_t offset() const { return offset_; }
    // False when that line was the last one and lacks its newline.
    [[nodiscard]] bool terminated() const { return terminated_; }

 private:
    // False at the end of the input.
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
