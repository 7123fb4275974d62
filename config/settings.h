// The table of the settings in [limits] and [timers] of cluster.toml. The parser, the range checks, the generated file
// and the comparison after a restore all follow it.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "base/limits.h"
#include "config/cluster.h"

namespace loyal::config {

struct Setting {
    std::string_view table, name;
    std::uint64_t least = 0, most = 0;  // The range in cluster.toml. The default value is the field's own.
    // The comment in a generated file. It may contain {least}, {most} and {log_quota}.
    std::string_view comment;
    // Exactly one of these two is set. A timer has its own description, because replicas can agree on its value.
    std::uint64_t Cluster::* limit = nullptr;
    const consensus::TimerSetting* timer = nullptr;
};

[[nodiscard]] constexpr Setting limit_setting(std::string_view name, std::uint64_t Cluster::* field,
                                              std::uint64_t least, std::uint64_t most, std::string_view comment) {
    return {"limits", name, least, most, comment, field};
}

// Does not compile if consensus::timer_settings has no timer of this name.
[[nodiscard]] consteval Setting timer_setting(std::string_view name, std::string_view comment = {}) {
    const consensus::TimerSetting& timer =
        *std::ranges::find_if(consensus::timer_settings, [name](const auto& each) { return name == each.name; });
    return {"timers", timer.name, timer.least_in_file(), timer.most_in_file(), comment, nullptr, &timer};
}

// The order is that of a generated file.
inline constexpr std::array cluster_settings{
    limit_setting("window", &Cluster::window, 1, limits::window_max,
                  "maximum number of blocks in flight, {least} to {most}"),
    limit_setting("log_quota_bytes", &Cluster::log_quota_bytes, 0, limits::lmdb_map_bytes,
                  "maximum size of a replica's log; 0 derives it from checkpoint_interval ({log_quota} here)"),
    limit_setting("checkpoint_interval", &Cluster::checkpoint_interval, 0, limits::checkpoint_interval_max,
                  "blocks between two checkpoints of the state; must be the same on every replica"),
    limit_setting("history_revisions", &Cluster::history_revisions, limits::history_revisions_min,
                  limits::history_revisions_max,
                  "revisions kept before compaction, {least} to {most}; must be the same on every replica"),
    timer_setting("heartbeat_ms"),
    timer_setting("order_latency_ms", "expected time from a request to its commit"),
    timer_setting("progress_min_ms", "shortest timeout before a primary that makes no progress is replaced"),
    timer_setting("progress_max_ms"),
    timer_setting("precision_ms", "maximum clock skew between replicas"),
    timer_setting("message_delay_ms", "maximum network delay of a proposal"),
    timer_setting("detector",
                  R"("adaptive": timeouts follow measured latency; "fixed": they use only the values above)"),
    timer_setting("phi_threshold",
                  "adaptive only: threshold of the phi accrual failure detector for the primary's heartbeats"),
    timer_setting("tenure_ms", "Byzantine model only: a busy primary is rotated after this time; 0 disables rotation"),
    timer_setting("tenure_blocks", "... or after this many blocks; 0 means no limit on blocks"),
    timer_setting("recovery_rotation_ms",
                  "minimum interval between view changes that let a replica recover from lost votes"),
};
static_assert(std::ranges::count(cluster_settings, "timers", &Setting::table) == std::ssize(consensus::timer_settings));

}  // namespace loyal::config
