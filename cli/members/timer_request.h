// Reads the timers of `loyal members set`, and computes the change that they ask for (protocol rule G18). The functions
// do no I/O.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "cli/terminal/failure.h"
#include "consensus/configuration.h"

namespace loyal::cli {

struct TimerRequest {
    enum class Reset : std::uint8_t {
        none,
        to_defaults,  // timers=default: the timers that the request does not name get their built-in defaults.
        to_file,      // timers=file: each replica uses its cluster.toml again.
    };
    Reset reset = Reset::none;
    std::map<std::string, std::uint64_t> values;  // By name, as the integers of consensus::TimerSetting.
};

// Returns true if `name` is the name of a timer, or "timers".
[[nodiscard]] bool is_timer_setting(const std::string& name);
// Parses a timer's value as users write it. Returns nullopt if it is malformed. The range is not checked.
[[nodiscard]] std::optional<std::uint64_t> timer_value_of(const consensus::TimerSetting& setting,
                                                          const std::string& text);
// Adds NAME=VALUE to the request. Requires is_timer_setting(name). An error names the allowed values.
[[nodiscard]] Answer<void> read_timer_setting(TimerRequest& request, const std::string& name, const std::string& value);
// Returns the change of timers that fulfills the request, or nullopt if none is needed. `in_force` are the timers that
// the replicas run with, and `are_agreed` is true if those come from an earlier membership change.
[[nodiscard]] std::optional<consensus::TimerChange> timer_change_of(const TimerRequest& request,
                                                                    const consensus::Timers& in_force, bool are_agreed);

}  // namespace loyal::cli
