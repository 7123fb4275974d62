// Why a learner is not a member yet. The learner reports the reason's name in its status, and `loyal members` looks up
// the cause and the remedy here, so that a learner cannot make up instructions for an approver.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

namespace loyal::config {

// A learner reports the first of these that applies.
enum class LearnerReason : std::uint8_t {
    halted,
    disk_space,
    slow_disk,
    settings,
    peer_port,
    clock,
    transfer_failed,
    no_checkpoint,
    copying,
    replaying,
    not_added,
    address,
    confirming,
    ready,
};

struct LearnerReasonText {
    std::string_view name;    // Part of the JSON output, so it never changes.
    std::string_view cause;   // A predicate whose subject is the learner.
    std::string_view remedy;  // Empty if waiting is enough.
};

inline constexpr std::array<LearnerReasonText, static_cast<std::size_t>(LearnerReason::ready) + 1> learner_reasons{{
    {"halted", "has halted", "check `loyal status` and `loyal evidence list`, and keep its data directory"},
    {"disk_space", "is out of disk space", "free space on its disk, or enlarge the disk or its quota"},
    {"slow_disk", "is waiting for its disk", "check that disk and the kernel log"},
    {"settings", "has a cluster file whose settings differ from the members'",
     "restart it with the members' cluster.toml and an empty data directory"},
    {"peer_port", "is not connected to a quorum of the members",
     "they connect once the change is approved; open its peer port to all of them"},
    {"clock", "has a clock that differs from the members' clocks",
     "fix time synchronization (NTP) on its machine, unless `loyal status` shows that the members' clocks are wrong"},
    {"transfer_failed", "could not copy the state, and will retry", "if the error persists, remove its cause"},
    {"no_checkpoint", "is waiting for a member to serve a checkpoint",
     "start the members that are down, and free disk space on those that are short of it"},
    {"copying", "is copying the state", ""},
    {"replaying", "is executing the log",
     "if the number of blocks does not fall, reduce the write load, or give it a faster machine or network"},
    {"not_added", "has not seen an approved change that adds it", "check `loyal members`"},
    {"address", "cannot reach another new address of this change",
     "start that replica, and open its peer port to this one"},
    {"confirming", "has caught up, and is waiting for the members to record that",
     "if this lasts, check that `loyal status` shows that writes commit"},
    {"ready", "is ready, and is waiting for the other replicas", ""},
}};

[[nodiscard]] constexpr const LearnerReasonText& describe(LearnerReason reason) {
    return learner_reasons.at(std::to_underlying(reason));
}

}  // namespace loyal::config
