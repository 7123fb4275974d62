// LogRateLimit bounds how often each kind of log line is written, so that neither a peer nor a client can fill the disk
// or push other lines out of the log. Lines are of one kind if they have the same `event=` field and, where one follows
// it, the same `peer=`, `culprit=` or `name=` field. Not thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace loyal {

class LogRateLimit {
 public:
    using Clock = std::chrono::steady_clock;
    static constexpr int burst = 200;

    // After a burst, one line of each kind is allowed per `spacing`.
    explicit LogRateLimit(Clock::duration spacing) : spacing_(spacing) {}

    // Returns nullopt if the line must be suppressed. Otherwise returns the number of lines of its kind that were
    // suppressed since the previous one.
    [[nodiscard]] std::optional<std::uint64_t> admit(std::string_view line, Clock::time_point now) {
        const std::string name(kind_of(line));
        Kind& kind = kinds_[kinds_.size() < kinds_max || kinds_.contains(name) ? name : std::string()];
        if (kind.paid_until > now + (burst - 1) * spacing_) {
            ++kind.suppressed;
            return std::nullopt;
        }
        kind.paid_until = std::max(kind.paid_until, now) + spacing_;
        return std::exchange(kind.suppressed, 0);
    }

 private:
    static constexpr std::size_t kinds_max = 1024;  // Further kinds share one allowance.
    struct Kind {
        Clock::time_point paid_until = Clock::time_point::min();  // Each line moves this forward by `spacing_`.
        std::uint64_t suppressed = 0;
    };

    static std::string_view kind_of(std::string_view line) {
        const std::size_t first_end = line.find(' ');
        const std::string_view rest = first_end == std::string_view::npos ? "" : line.substr(first_end + 1);
        const bool has_subject = rest.starts_with("peer=") || rest.starts_with("culprit=") || rest.starts_with("name=");
        return line.substr(0, has_subject ? line.find(' ', first_end + 1) : first_end);
    }

    Clock::duration spacing_;
    std::map<std::string, Kind> kinds_;
};

}  // namespace loyal
