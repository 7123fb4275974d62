#include "base/fatal.h"

#include <unistd.h>

#include <array>
#include <cstdio>
#include <ctime>

#include "base/last_line.h"
#include "base/safe_text.h"

namespace loyal {
namespace {

// Returns the current time in the format that starts a log line: "time=2026-01-31T09:15:00.250+01:00 ".
std::string time_now() {
    timespec now{};
    ::clock_gettime(CLOCK_REALTIME, &now);
    tm local{};
    ::localtime_r(&now.tv_sec, &local);
    std::array<char, 32> second{};
    std::strftime(second.data(), second.size(), "%Y-%m-%dT%H:%M:%S", &local);
    const long minutes = local.tm_gmtoff / 60;
    const long distance = minutes < 0 ? -minutes : minutes;
    std::array<char, 96> line{};
    std::snprintf(line.data(), line.size(), "time=%s.%03ld%c%02ld:%02ld ", second.data(), now.tv_nsec / 1'000'000,
                  minutes < 0 ? '-' : '+', distance / 60, distance % 60);
    return line.data();
}

void print_line(std::string_view name, int code, const std::string& message) noexcept {
    try {
        std::string line = time_now();
        line.append("fatal: ").append(name).append(" (exit ").append(std::to_string(code)).append("): ");
        for (const char letter : message) {
            line.push_back(letter == '\n' || letter == '\r' ? ' ' : letter);
        }
        write_last_line(terminal_safe(line, Lines::escaped));
    } catch (...) {  // NOLINT(bugprone-empty-catch): out of memory, so the exit code alone has to report the failure
    }
}

}  // namespace

std::string_view name_of(FatalCode code) noexcept {
    switch (code) {
        case FatalCode::config: return "config";
        case FatalCode::key: return "key";
        case FatalCode::corrupted: return "corrupted";
        case FatalCode::internal: return "internal";
        case FatalCode::port_in_use: return "port_in_use";
        case FatalCode::data_missing: return "data_missing";
        case FatalCode::data_foreign: return "data_foreign";
        case FatalCode::data_in_use: return "data_in_use";
        case FatalCode::disk_full: return "disk_full";
        case FatalCode::io: return "io";
        case FatalCode::crash_stop: return "crash_stop";
        case FatalCode::system: return "system";
        case FatalCode::retired: return "retired";
    }
    return "unknown";
}

void fatal(FatalCode code, const std::string& message) noexcept {
    print_line(name_of(code), static_cast<int>(code), message);
    ::_exit(static_cast<int>(code));
}

}  // namespace loyal
