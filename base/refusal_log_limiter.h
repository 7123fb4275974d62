// RefusalLogLimiter decides which connection failures to log. Each reason is logged once per remote party, until that
// party connects successfully. The total number of lines is rate-limited, so unauthenticated callers cannot flood the
// log. Used on the event loop only.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <string>

namespace loyal {

class RefusalLogLimiter {
 public:
    using Clock = std::chrono::steady_clock;
    static constexpr std::size_t lines_max = 64;  // Maximum number of log lines per `period`.
    static constexpr std::chrono::hours period{1};

    [[nodiscard]] bool is_new(const std::string& who, const std::string& why, Clock::time_point now) {
        if (lines_ >= lines_max && now - begun_ >= period) {
            logged_.clear();
            lines_ = 0;
        }
        if (lines_ >= lines_max || !logged_[who].insert(why).second) {
            return false;
        }
        begun_ = lines_ == 0 ? now : begun_;
        ++lines_;
        return true;
    }
    void well(const std::string& who) { logged_.erase(who); }

 private:
    std::map<std::string, std::set<std::string>> logged_;
    std::size_t lines_ = 0;
    Clock::time_point begun_;
};

// Allows one log line per minute, for a condition that lasts, such as a full port.
class OncePerMinute {
 public:
    using Clock = std::chrono::steady_clock;

    [[nodiscard]] bool is_due(Clock::time_point now = Clock::now()) {
        const bool due = now >= next_;
        next_ = due ? now + std::chrono::minutes(1) : next_;
        return due;
    }

 private:
    Clock::time_point next_ = Clock::time_point::min();
};

}  // namespace loyal
