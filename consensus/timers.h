// The timers of the protocol and the rules for their values. They come from the [timers] table of cluster.toml, unless
// a membership change has agreed on them (protocol rule G18).
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace loyal::consensus {

struct Options;

// The timers are in ms, with defaults for a LAN. The core counts them in ticks. Comments and tests also call the first
// six Thb, L0, Tmin, Tmax, PRECISION and MSGDELAY.
struct Timers {
    std::uint64_t heartbeat_ms = 50;      // Interval between the primary's heartbeats.
    std::uint64_t order_latency_ms = 50;  // Expected time to order a request in a healthy cluster.
    // Lower bound of the adaptive timeout after which a primary that commits nothing is replaced.
    std::uint64_t progress_min_ms = 400;
    // Upper bound of the adaptive timeout after which a primary that commits nothing is replaced.
    std::uint64_t progress_max_ms = 20'000;
    std::uint64_t precision_ms = 250;  // The largest clock skew between correct replicas that the protocol allows for.
    // The network delay that the protocol allows for a proposal. A proposal counts as late if, on arrival, its
    // timestamp is older than this delay plus the allowed clock skew.
    std::uint64_t message_delay_ms = 1'000;
    // Enables adaptive failure detection (detector = "adaptive" in cluster.toml), which consists of:
    // - timeouts derived from measured latency
    // - replacement of a slow primary
    // - a phi accrual detector for the primary's heartbeats
    // - a shorter timeout for a primary that was recently replaced, when its turn comes again
    // If false, the primary is replaced after 8 * order_latency_ms without progress (clamped to progress_min_ms and
    // progress_max_ms), or after 10 missed heartbeats.
    bool adaptive = true;
    // The primary counts as silent when the phi accrual detector reaches this value (protocol rule T4).
    double phi_threshold = 8;
    // Primary rotation: a primary ends its view after this time or this number of blocks, whichever comes first
    // (protocol rule L1). tenure_ms = 0 disables rotation, and tenure_blocks = 0 removes the block limit. Byzantine
    // fault model only.
    std::uint64_t tenure_ms = 30'000;
    std::uint64_t tenure_blocks = 50'000;
    // Minimum time between two view changes that are made to help a recovering replica. A replica that has lost its
    // record of its votes can vote again only after several view changes, so its peers trigger them on purpose
    // (protocol rule A4).
    std::uint64_t recovery_rotation_ms = 10'000;
    friend bool operator==(const Timers&, const Timers&) = default;
};

// The ranges in cluster.toml.
inline constexpr std::uint64_t timer_ms_max = 3'600'000;
inline constexpr double phi_threshold_min = 1, phi_threshold_max = 50;
inline constexpr std::uint64_t tenure_ms_max = 24 * timer_ms_max;
inline constexpr std::uint64_t tenure_blocks_max = 1'000'000'000;

// Describes one timer. Replicas agree on each timer as an integer: the detector is 1 if it is adaptive, and
// phi_threshold is in thousandths.
struct TimerSetting {
    enum class Kind : std::uint8_t { integer, detector, phi };

    const char* name;
    Kind kind;
    std::uint64_t Timers::* field;  // Null unless the kind is `integer`.
    // The range of an agreed value. It is narrower than in cluster.toml, because the cluster must still commit blocks
    // in order to correct a bad value.
    std::uint64_t least, most;

    // The range in cluster.toml. It is wider only for the durations that cannot be disabled.
    [[nodiscard]] constexpr bool is_duration() const { return kind == Kind::integer && least > 0; }
    [[nodiscard]] constexpr std::uint64_t least_in_file() const { return is_duration() ? 1 : least; }
    [[nodiscard]] constexpr std::uint64_t most_in_file() const { return is_duration() ? timer_ms_max : most; }

    [[nodiscard]] std::uint64_t get(const Timers& timers) const;
    void set(Timers& timers, std::uint64_t value) const;
    // Formats a value as users write it, such as "50", "adaptive" or "8.5".
    [[nodiscard]] std::string text(std::uint64_t value) const;
    // Describes the range of an agreed value, such as "an integer from 10 to 2000".
    [[nodiscard]] std::string range_text() const;
};

// The order is part of the encoding of a configuration, and the ranges are part of cluster feature version 6.
inline constexpr std::array<TimerSetting, 11> timer_settings{{
    {"heartbeat_ms", TimerSetting::Kind::integer, &Timers::heartbeat_ms, 10, 2'000},
    {"order_latency_ms", TimerSetting::Kind::integer, &Timers::order_latency_ms, 10, 2'000},
    {"progress_min_ms", TimerSetting::Kind::integer, &Timers::progress_min_ms, 100, 60'000},
    {"progress_max_ms", TimerSetting::Kind::integer, &Timers::progress_max_ms, 2'000, 600'000},
    {"precision_ms", TimerSetting::Kind::integer, &Timers::precision_ms, 100, 900},
    {"message_delay_ms", TimerSetting::Kind::integer, &Timers::message_delay_ms, 500, 2'100},
    {"detector", TimerSetting::Kind::detector, nullptr, 0, 1},
    {"phi_threshold", TimerSetting::Kind::phi, nullptr, 1'000, 50'000},
    {"tenure_ms", TimerSetting::Kind::integer, &Timers::tenure_ms, 0, tenure_ms_max},
    {"tenure_blocks", TimerSetting::Kind::integer, &Timers::tenure_blocks, 0, tenure_blocks_max},
    {"recovery_rotation_ms", TimerSetting::Kind::integer, &Timers::recovery_rotation_ms, 1'000, 600'000},
}};

// Returns the timer with this name, or null if there is none.
[[nodiscard]] const TimerSetting* timer_named(std::string_view name);

struct TimerProblem {
    const char* name;
    std::string why;
};
// Checks the range of each timer and their consistency, by the rules for cluster.toml.
[[nodiscard]] std::vector<TimerProblem> problems_of(const Timers& timers);
// Checks timers that a membership change sets. They must meet the rules for cluster.toml, lie in the ranges of
// `timer_settings`, and keep the lease margin sound (protocol rule H5). Fails with Errc::invalid_argument.
[[nodiscard]] Result<void> check_agreed_timers(const Timers& timers);

void apply_timers(const Timers& timers, Options& options);
// Formats all timers, such as "heartbeat_ms = 50, order_latency_ms = 50, ...".
[[nodiscard]] std::string timers_text(const Timers& timers);
// Formats the timers in which `timers` differs from `other`. Returns an empty string if there are none.
[[nodiscard]] std::string timers_unlike(const Timers& timers, const Timers& other);

// Returns a JSON object with the names and types of the [timers] table.
template <class Object>
[[nodiscard]] Object timers_as(const Timers& timers) {
    Object object;
    for (const TimerSetting& setting : timer_settings) {
        switch (setting.kind) {
            case TimerSetting::Kind::integer: object[setting.name] = setting.get(timers); break;
            case TimerSetting::Kind::detector: object[setting.name] = setting.text(setting.get(timers)); break;
            case TimerSetting::Kind::phi: object[setting.name] = timers.phi_threshold; break;
        }
    }
    return object;
}

}  // namespace loyal::consensus
