#include "cli/formats/line_reader.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>

#include <fmt/format.h>

namespace loyal::cli {

Failure in_line(std::uint64_t line, Failure failure) {
    failure.message.insert(0, fmt::format("line {}: ", line));
    return failure;
}

std::unexpected<Failure> refuse_in_line(std::uint64_t line, const std::string& why) {
    return std::unexpected(in_line(line, refuse_input(why).error()));
}

Answer<bool> LineReader::fill() {
    if (descriptor_ < 0) {
        return false;
    }
    buffer_.resize(256U << 10U);
    position_ = 0;
    ssize_t got = 0;
    do {
        got = ::read(descriptor_, buffer_.data(), buffer_.size());
    } while (got < 0 && errno == EINTR && (stop_ == nullptr || !*stop_));
    buffer_.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
    if (got < 0) {
        return refuse_in_line(number_, fmt::format("cannot read the input: {}", std::strerror(errno)));
    }
    return got > 0;
}

Answer<std::optional<std::string_view>> LineReader::next() {
    line_.clear();
    ++number_;
    for (;;) {
        if (position_ == buffer_.size()) {
            const bool filled = TRY(fill());
            if (!filled) {
                terminated_ = line_.empty();
                return line_.empty() ? std::nullopt : std::optional<std::string_view>(line_);
            }
        }
        const std::size_t newline = buffer_.find('\n', position_);
        const std::size_t end = newline == std::string::npos ? buffer_.size() : newline;
        if (line_.size() + (end - position_) > line_bytes_max) {
            return refuse_in_line(number_,
                                  fmt::format("the line is longer than the maximum of {} bytes", line_bytes_max));
        }
        line_.append(buffer_, position_, end - position_);
        offset_ += end - position_ + (newline == std::string::npos ? 0 : 1);
        position_ = newline == std::string::npos ? end : end + 1;
        if (newline != std::string::npos) {
            return std::optional<std::string_view>(line_);
        }
    }
}

}  // namespace loyal::cli
