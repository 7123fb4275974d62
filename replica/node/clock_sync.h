// ClockSync estimates the offset of each peer's clock from the local clock, with an error bound, and checks whether the
// local clock agrees with the majority.
//
// The method has three steps:
// 1. Each peer is probed periodically, as in NTP. The four timestamps of a probe and its response give an interval that
//    contains the peer's offset (Mills, RFC 5905 §8).
// 2. For each peer, the most precise recent interval is used (§10). It is widened with age to allow for clock drift.
// 3. The correct clocks lie in the range that at least n - f of the intervals cover, including that of the local clock
//    (Marzullo and Owicki, PODC'83). Up to f Byzantine replicas cannot move that range away from the correct clocks.
//
// These estimates are for monitoring only. The responses also carry the peers' system clocks, which decide whether the
// local clock may step to its own system clock (protocol rule H6). No peer's time is ever adopted.
//
// The class is single-threaded and does no I/O: the caller reads the clock, sends the probes and passes in the
// responses. An offset is the peer's clock minus the local clock, in microseconds, so a positive offset means that the
// peer is ahead. Peer input is untrusted: unsolicited and impossible responses are dropped and counted. Memory is
// bounded by a few probes and samples per peer.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/messages.h"

namespace loyal::replica {

struct ClockInterval {
    std::int64_t low_us = 0, high_us = 0;
    [[nodiscard]] std::int64_t middle_us() const { return low_us + (high_us - low_us) / 2; }
    [[nodiscard]] std::int64_t half_us() const { return (high_us - low_us + 1) / 2; }
    [[nodiscard]] ClockInterval widened(std::int64_t by_us) const { return {low_us - by_us, high_us + by_us}; }
    // Returns the distance from this interval to `other`: positive if `other` lies above, negative if it lies below,
    // and 0 if the two overlap.
    [[nodiscard]] std::int64_t gap_to(const ClockInterval& other) const;
    friend bool operator==(const ClockInterval&, const ClockInterval&) = default;
};
// Returns the range from the lowest to the highest point that lies in at least `need` of the intervals, or nullopt if
// there is no such point. The range contains the true value if at least `need` of the intervals do.
[[nodiscard]] std::optional<ClockInterval> agreement(const std::vector<ClockInterval>& intervals, std::size_t need);

struct PeerClock {
    std::int64_t offset_us = 0;
    // Error bound of the estimated offset of the peer's clock, in microseconds in either direction.
    std::int64_t uncertainty_us = 0;
    std::int64_t round_trip_us = 0;  // Round-trip time of the probe that this estimate is based on.
    // Age of this estimate: milliseconds since the peer answered the probe that it is based on.
    std::uint64_t age_ms = 0;
    bool is_apart = false;  // True if the two clocks certainly differ by more than the protocol allows.
};

enum class ClockVerdict : std::uint8_t {
    unknown,    // Too few clocks (fewer than n - f) have been measured to judge the local clock.
    inside,     // The local clock agrees with a majority of n - f clocks.
    outside,    // A majority of n - f clocks agree, but the local clock is not among them.
    scattered,  // There is no majority: no n - f clocks agree within the precision that the protocol assumes.
};
[[nodiscard]] const char* name_of(ClockVerdict verdict);

struct ClockView {
    ClockVerdict verdict = ClockVerdict::unknown;
    // The local clock's offset from the majority's time, and the error bound of that offset. The majority's time is an
    // interval: `offset_us` is measured from its middle, and `uncertainty_us` is half of its width. Both are set only
    // if a majority of the clocks agree.
    std::int64_t offset_us = 0;
    std::int64_t uncertainty_us = 0;
    // How far the local clock lies outside the time interval that the majority of replicas agree on. It is 0 if the
    // clock is inside that interval, or if there is no majority.
    std::int64_t outside_by_us = 0;
    // Estimate of each peer's clock, by replica index. The entry for this replica is empty.
    std::vector<std::optional<PeerClock>> peers;

    // Number of clock probes sent, and of responses to them. These and the following counters start at 0 when ClockSync
    // is created.
    std::uint64_t probes = 0, answers = 0;
    std::uint64_t unsolicited = 0;  // Number of clock probe responses that matched no outstanding probe.
    std::uint64_t impossible = 0;   // Number of clock probe responses with timestamps that no real clock could produce.
    std::uint64_t own_jumps = 0;
    std::vector<std::uint64_t> peer_jumps;  // Number of detected jumps of each peer's clock, by replica index.
};

// A clock that is at most this far from its system clock needs no step, because it slews there within a minute.
inline constexpr std::int64_t clock_step_min_us = 1'000'000;
inline constexpr std::int64_t automatic_clock_step_max_us = 2 * 3'600 * std::int64_t{1'000'000};
// How long a quorum of system clocks must agree before the first replicas step.
inline constexpr std::uint64_t clock_agreement_ms = 10'000;

// Whether a replica's clock may step to its system clock (protocol rule H6).
enum class ClockStep : std::uint8_t {
    needless,     // The system clock is within clock_step_min_us.
    unconfirmed,  // No quorum of system clocks agrees with the local one.
    on_command,   // The step is too large to be automatic, or the cluster's feature version is too old.
    automatic,    // The replica steps once the agreement has lasted.
};

struct ClockSyncOptions {
    consensus::ReplicaIndex self;  // At least `replicas` for a learner, whose own clocks count toward no majority.
    std::size_t replicas = 0;
    std::size_t faults = 0;         // Number of faulty replicas tolerated (f).
    std::size_t quorum = SIZE_MAX;  // Number of system clocks that must agree before a step.
    // The protocol's assumed limit on how far a correct clock can be from real time. It is half of the difference that
    // the protocol allows between two correct clocks.
    std::int64_t spread_max_us = 0;
    std::uint64_t interval_ms = 1'000;
    std::uint64_t first_interval_ms = 250;  // Shorter probe interval that is used for the first few probes.
    std::int64_t drift_ppm = 500;           // Maximum assumed drift between two clocks, in parts per million.
    std::vector<std::uint16_t> ids;  // The replica ID at each index, for log messages. If empty, IDs equal indexes.
};

class ClockSync {
 public:
    explicit ClockSync(const ClockSyncOptions& options);

    // Returns the clock probes that are due, each with the peer to send it to. Every peer is probed once per interval,
    // at staggered times. `now_ms` is monotonic time. `own_us`, here and in the other methods, is the current reading
    // of the local clock.
    [[nodiscard]] std::vector<std::pair<consensus::ReplicaIndex, consensus::ClockProbe>> tick(std::uint64_t now_ms,
                                                                                              std::uint64_t own_us);
    // Returns the response to a peer's probe, or nullopt if the peer exceeds the rate limit for probes. `lead_us`,
    // here and below, is how far the system clock is ahead of the local clock.
    [[nodiscard]] std::optional<consensus::ClockAnswer> probed(consensus::ReplicaIndex from,
                                                               const consensus::ClockProbe& probe, std::uint64_t own_us,
                                                               std::optional<std::int64_t> lead_us = std::nullopt);
    // Records a peer's response. Returns the time since the probe was sent, or nullopt if the response is dropped.
    std::optional<std::uint64_t> answered(consensus::ReplicaIndex from, const consensus::ClockAnswer& answer,
                                          std::uint64_t own_us);

    [[nodiscard]] ClockView view(std::uint64_t own_us) const;
    // Returns true if the system clocks of a quorum, including this replica, agree with the local system clock.
    [[nodiscard]] bool confirms_system_clock(std::int64_t lead_us) const;
    // Returns true if f+1 peers, or enough to form a quorum with this replica, already run on the time of the local
    // system clock.
    [[nodiscard]] bool peers_have_stepped(std::int64_t lead_us) const;
    // Returns for how many ms a quorum has confirmed the local system clock, without a break and without that clock
    // being set. Call it after every tick().
    [[nodiscard]] std::uint64_t track_agreement(std::int64_t lead_us);
    // Discards the outstanding probes and the samples. Call it when the local clock has jumped.
    void forget_samples();
    // Returns and clears the pending log messages about detected clock jumps. The messages are rate-limited.
    [[nodiscard]] std::vector<std::string> take_notes();

 private:
    struct Sample {
        ClockInterval offset;
        std::int64_t round_trip_us = 0;
        std::uint64_t own_us = 0, at_ms = 0;
        std::optional<ClockInterval> system;  // The offset of the peer's system clock, if the peer reported it.
    };
    struct Jump {
        ClockInterval by;
        std::uint64_t at_ms = 0;
    };
    struct Peer {
        std::deque<std::uint64_t> under_way;  // Send times of the probes that this peer has not answered yet.
        std::deque<Sample> samples;
        std::uint64_t next_probe_ms = 0;
        std::uint64_t probes = 0;
        // A sudden change in the measured offset to this peer, kept until it is known whether the peer's clock or the
        // local clock jumped.
        std::optional<Jump> jump;
        std::uint64_t jumps = 0;
        std::optional<std::uint64_t> noted_ms;
    };
    struct ProbeWindow {  // The probes received from one sender in the current second.
        std::uint64_t since_ms = 0, count = 0;
    };

    [[nodiscard]] bool is_member() const { return options_.self.value < options_.replicas; }
    // Returns true if `sample` is recent, and its interval `clock` is within the allowed skew of `offset_us`.
    [[nodiscard]] bool shows(const Sample& sample, const ClockInterval& clock, std::int64_t offset_us) const;
    void observe_own(std::uint64_t own_us);
    [[nodiscard]] std::optional<Sample> sample_of(const consensus::ClockAnswer& answer, std::uint64_t own_us) const;
    [[nodiscard]] ClockInterval aged(const Sample& sample, std::uint64_t own_us) const;
    [[nodiscard]] const Sample* best_of(const Peer& peer, std::uint64_t own_us) const;
    [[nodiscard]] std::vector<ClockInterval> intervals(std::uint64_t own_us) const;
    void on_jump(std::size_t index, const ClockInterval& by);
    void explain_jumps();
    void blame(std::size_t index);
    void own_jump(std::int64_t by_us);
    void note(std::optional<std::uint64_t>& last_ms, std::string text);

    ClockSyncOptions options_;
    std::vector<Peer> peers_;  // State for each peer, by replica index. The entry for this replica is unused.
    std::map<consensus::ReplicaIndex, ProbeWindow> probed_;  // One entry for each member or learner that has probed.
    std::uint64_t agreed_since_ms_ = 0;
    std::int64_t last_lead_us_ = 0;
    std::uint64_t now_ms_ = 0;
    std::uint64_t last_own_us_ = 0;
    std::optional<Jump> last_own_jump_;
    std::optional<std::uint64_t> own_noted_ms_;
    std::vector<std::string> notes_;
    std::uint64_t probes_ = 0, answers_ = 0, unsolicited_ = 0, impossible_ = 0, own_jumps_ = 0;
};

}  // namespace loyal::replica
