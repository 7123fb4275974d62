// ClusterClock is the client's estimate of the cluster's time (its hybrid logical clock, HLC). The client needs it to
// set the expiry time of its requests, because its own wall clock may be hours off (protocol.md C4). Each replica's
// latest reported time is advanced by the time elapsed since the report. The estimate is the (f+1)-th highest of these
// times; the code calls f+1 `w`.
//
// The (f+1)-th highest time is safe because at most f replicas are Byzantine:
// - If they report too high a time, they take only the top f ranks, so the estimate never exceeds the highest honest
//   report.
// - If they report too low a time, they have no effect once f+1 honest replicas have reported. Until then the estimate
//   may be too low, which only makes a request expire unexecuted and be signed again.
//
// Replicas may be Byzantine one after another, so a report that is far above the estimate expires unless others confirm
// it. Otherwise the false times of former liars would add up to f+1.
//
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "consensus/types.h"

namespace loyal::client {

class ClusterClock {
 public:
    ClusterClock(std::size_t replicas, std::size_t w) : reports_(replicas), welcomed_ms_(replicas), w_(w) {}

    // Records the cluster time `hlc` that a replica reported at the local monotonic time `now_ms`. The report is
    // ignored if it is behind the client's running estimate of that replica's clock, because it is then just the
    // timestamp of an older block.
    void report(consensus::ReplicaIndex replica, consensus::Hlc hlc, std::uint64_t now_ms);
    // Records the time in a WELCOME, which is always current. If it is no later than in the previous WELCOME, the
    // replica's time has stepped back or stands still (H6), and an estimate that has run far ahead returns to it.
    void welcomed(consensus::ReplicaIndex replica, consensus::Hlc hlc, std::uint64_t now_ms);
    // Stops counting the replica's report in is_disputed() until its next one, because this machine may have been
    // paused.
    void disconnected(consensus::ReplicaIndex replica) { reports_.at(replica.value).is_current = false; }
    // Ensures that the estimated cluster time is at least `hlc`, a block timestamp that f+1 replicas have confirmed.
    void at_least(consensus::Hlc hlc, std::uint64_t now_ms);
    // Discards all times that replicas have reported, and restarts the estimate of the cluster time from `hlc`. Call it
    // when a block timestamp confirmed by f+1 replicas shows that the estimate is far ahead.
    void restart(consensus::Hlc hlc, std::uint64_t now_ms);
    // Returns the estimated cluster time in ms since 1970. Returns nullopt until f+1 replicas have either reported
    // their time or confirmed a block timestamp.
    [[nodiscard]] std::optional<std::uint64_t> estimate_ms(std::uint64_t now_ms) const;
    // Returns true if a reported time is far above the estimate, and too few replicas have reported to tell whether
    // that report is too high or the estimate too low. Only reports from current connections count.
    [[nodiscard]] bool is_disputed(std::uint64_t now_ms) const;

 private:
    struct Report {
        bool given = false;
        std::uint64_t wall_ms = 0;
        std::uint64_t at_ms = 0;
        bool is_current = false;  // True if the replica has reported on its present connection.
        [[nodiscard]] std::uint64_t carried_to(std::uint64_t now_ms) const {
            return wall_ms + (now_ms > at_ms ? now_ms - at_ms : 0);
        }
    };
    void expire_unconfirmed(consensus::ReplicaIndex sender, consensus::Hlc hlc, std::uint64_t now_ms);

    std::vector<Report> reports_;
    std::vector<std::uint64_t> welcomed_ms_;  // The time in each replica's last WELCOME.
    Report agreed_;
    std::size_t w_;
};

}  // namespace loyal::client
