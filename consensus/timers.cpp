#include "consensus/timers.h"

#include <cmath>

#include "base/limits.h"
#include "consensus/core.h"

namespace loyal::consensus {
namespace {

constexpr std::uint64_t phi_scale = 1'000;

void add_inconsistent_timers(const Timers& timers, std::vector<TimerProblem>& found) {
    const auto more_than = [](std::uint64_t value, const char* name, std::uint64_t bound) {
        return std::to_string(value) + " is more than " + name + ", which is " + std::to_string(bound);
    };
    if (timers.progress_min_ms > timers.progress_max_ms) {
        found.push_back(
            {"progress_min_ms", more_than(timers.progress_min_ms, "progress_max_ms", timers.progress_max_ms)});
    }
    if (timers.heartbeat_ms > timers.progress_min_ms) {
        found.push_back({"heartbeat_ms", more_than(timers.heartbeat_ms, "progress_min_ms", timers.progress_min_ms) +
                                             "; the primary would time out between two heartbeats"});
    }
    if (timers.order_latency_ms > timers.progress_max_ms) {
        found.push_back(
            {"order_latency_ms", more_than(timers.order_latency_ms, "progress_max_ms", timers.progress_max_ms)});
    }
    if (timers.tenure_ms != 0 && timers.tenure_ms < timers.progress_min_ms) {
        found.push_back({"tenure_ms", std::to_string(timers.tenure_ms) + " is less than progress_min_ms, which is " +
                                          std::to_string(timers.progress_min_ms) +
                                          "; use a larger value, or 0 to disable planned rotation of the primary"});
    }
}

void append_timer(std::string& text, const TimerSetting& setting, const Timers& timers) {
    text += std::string(text.empty() ? "" : ", ") + setting.name + " = " + setting.text(setting.get(timers));
}

}  // namespace

std::uint64_t TimerSetting::get(const Timers& timers) const {
    switch (kind) {
        case Kind::detector: return timers.adaptive ? 1 : 0;
        case Kind::phi:  // A negative value, NaN and an absurdly large value all yield 0, which is out of range.
            return timers.phi_threshold > 0 && timers.phi_threshold < 1e12
                       ? static_cast<std::uint64_t>(std::llround(timers.phi_threshold * phi_scale))
                       : 0;
        case Kind::integer: break;
    }
    return timers.*field;
}

void TimerSetting::set(Timers& timers, std::uint64_t value) const {
    switch (kind) {
        case Kind::detector: timers.adaptive = value != 0; break;
        case Kind::phi: timers.phi_threshold = static_cast<double>(value) / phi_scale; break;
        case Kind::integer: timers.*field = value; break;
    }
}

std::string TimerSetting::text(std::uint64_t value) const {
    if (kind != Kind::phi) {
        return kind == Kind::integer ? std::to_string(value) : value != 0 ? "adaptive" : "fixed";
    }
    std::string decimals = std::to_string(phi_scale + value % phi_scale).substr(1);
    decimals.erase(decimals.find_last_not_of('0') + 1);
    return std::to_string(value / phi_scale) + (decimals.empty() ? "" : "." + decimals);
}

std::string TimerSetting::range_text() const {
    if (kind == Kind::detector) {
        return "adaptive or fixed";
    }
    return (kind == Kind::phi ? "a number from " : "an integer from ") + text(least) + " to " + text(most);
}

const TimerSetting* timer_named(std::string_view name) {
    for (const TimerSetting& setting : timer_settings) {
        if (name == setting.name) {
            return &setting;
        }
    }
    return nullptr;
}

std::vector<TimerProblem> problems_of(const Timers& timers) {
    std::vector<TimerProblem> found;
    for (const TimerSetting& setting : timer_settings) {
        const std::uint64_t least = setting.least_in_file(), most = setting.most_in_file();
        if (const std::uint64_t value = setting.get(timers); value < least || value > most) {
            found.push_back({setting.name, setting.text(value) + " is out of range; expected " + setting.text(least) +
                                               " to " + setting.text(most)});
        }
    }
    add_inconsistent_timers(timers, found);
    return found;
}

Result<void> check_agreed_timers(const Timers& timers) {
    for (const TimerSetting& setting : timer_settings) {
        if (const std::uint64_t value = setting.get(timers); value < setting.least || value > setting.most) {
            return fail(Errc::invalid_argument, std::string(setting.name) + " would be " + setting.text(value) +
                                                    "; it must be " + setting.range_text());
        }
    }
    if (const std::vector<TimerProblem> problems = problems_of(timers); !problems.empty()) {
        return fail(Errc::invalid_argument, std::string(problems.front().name) + ": " + problems.front().why);
    }
    if (const std::uint64_t error_ms = 2 * timers.precision_ms + timers.message_delay_ms;
        error_ms > limits::lease_margin_ms) {
        return fail(Errc::invalid_argument, "2 x precision_ms + message_delay_ms would be " + std::to_string(error_ms) +
                                                "; it must be at most " + std::to_string(limits::lease_margin_ms) +
                                                ", or leases could expire early");
    }
    return {};
}

void apply_timers(const Timers& timers, Options& options) {
    static_cast<Timers&>(options) = timers;
}

std::string timers_text(const Timers& timers) {
    std::string text;
    for (const TimerSetting& setting : timer_settings) {
        append_timer(text, setting, timers);
    }
    return text;
}

std::string timers_unlike(const Timers& timers, const Timers& other) {
    std::string text;
    for (const TimerSetting& setting : timer_settings) {
        if (setting.get(timers) != setting.get(other)) {
            append_timer(text, setting, timers);
        }
    }
    return text;
}

}  // namespace loyal::consensus
