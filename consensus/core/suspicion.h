// Statistics for failure detection (protocol.md T4, T5 and T8). They record:
// - how regular a peer's heartbeats are (phi accrual: Hayashibara, Défago, Yared, Katayama, SRDS'04)
// - how long the cluster needs to vote on a block
//
// These are estimates and can be wrong, so they are used only to decide when to replace the primary (Chandra and Toueg,
// JACM'96).
//
// The classes do no I/O, use bounded memory and are not thread-safe. Times are milliseconds on a clock that the caller
// supplies.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "consensus/types.h"

namespace loyal::consensus {

// A ring buffer of the most recent `capacity` samples, with summary statistics.
class Samples {
 public:
    explicit Samples(std::size_t capacity) : capacity_(capacity) {}
    void add(std::uint64_t value);
    void clear();
    [[nodiscard]] std::size_t size() const { return values_.size(); }
    // Returns the given percentile of the samples (nearest rank), or nullopt if there are no samples.
    [[nodiscard]] std::optional<std::uint64_t> percentile(std::uint64_t percent) const;
    // These return the mean and the standard deviation of the samples in the buffer.
    [[nodiscard]] double mean() const;
    [[nodiscard]] double deviation() const;

 private:
    std::size_t capacity_;
    std::vector<std::uint64_t> values_;  // The samples. Once the buffer is full, each new one overwrites the oldest.
    std::size_t next_ = 0;
    std::uint64_t sum_ = 0, sum_of_squares_ = 0;
};

// phi_of() returns how strongly a peer is suspected to have failed after `elapsed_ms` without a heartbeat, from 0 to
// phi_max. The value is -log10 of the probability of so long a silence, assuming normally distributed intervals.
inline constexpr double phi_max = 100;
[[nodiscard]] double phi_of(double elapsed_ms, double mean_ms, double deviation_ms);

// A phi accrual failure detector for one peer, based on the last 200 measured intervals between its heartbeats.
// restart() sets the interval that is expected. Each measured interval is clamped to between one and four times the
// expected one, so that neither bursts of heartbeats nor slowly growing pauses can skew the result. The standard
// deviation is never taken to be less than the expected interval, so that a short pause of a very regular peer does not
// look like a failure.
class HeartbeatWindow {
 public:
    // Discards all samples and sets the expected heartbeat interval. Called when the peer becomes or stops being the
    // primary, because the primary sends heartbeats more often than a backup replica.
    void restart(std::uint64_t now_ms, std::uint64_t expected_ms);
    void arrived(std::uint64_t now_ms);
    [[nodiscard]] std::uint64_t silence_ms(std::uint64_t now_ms) const {
        return now_ms > last_ms_ ? now_ms - last_ms_ : 0;
    }
    // Returns true if enough heartbeats have arrived for the suspicion level, phi(), to be meaningful.
    [[nodiscard]] bool trained() const;
    // Returns how strongly the peer is suspected to have failed (the phi value of the accrual detector). Until enough
    // heartbeats have arrived, it is computed from the configured heartbeat interval alone.
    [[nodiscard]] double phi(std::uint64_t now_ms) const;
    // Returns the peer's heartbeat interval as an exponentially weighted moving average (Jacobson, SIGCOMM'88).
    [[nodiscard]] double interval_ms() const { return average_ms_; }

 private:
    std::uint64_t expected_ms_ = 1;
    std::uint64_t last_ms_ = 0;
    // Time at which the last heartbeat interval was sampled. Heartbeats that arrive in a burst count as one sample.
    std::uint64_t sampled_ms_ = 0;
    // The longest gap between two of the peer's heartbeats since the last sample was taken. A sample is taken at most
    // once per expected heartbeat interval, and this gap becomes the next sample.
    std::uint64_t longest_ms_ = 0;
    double average_ms_ = 0;
    Samples intervals_{200};
};

// A counter that can report how much was added since a recent tick, for example the bytes of committed blocks.
class LatelyAdded {
 public:
    void add(std::uint64_t tick, std::uint64_t amount);
    // Returns the total added at or after `tick`.
    [[nodiscard]] std::uint64_t since(std::uint64_t tick) const;
    // Returns the tick at which the total added since `tick` reached `amount`, or nullopt if it has not yet. `amount`
    // must be at least 1.
    [[nodiscard]] std::optional<std::uint64_t> reached(std::uint64_t tick, std::uint64_t amount) const;

 private:
    // Maximum length of the counter's history, which has one entry for each tick in which something was added.
    static constexpr std::size_t ticks_max = 4096;

    // The counter's history. Each entry holds a tick and the counter's total just before that tick.
    std::deque<std::pair<std::uint64_t, std::uint64_t>> before_;
    std::uint64_t total_ = 0;
};

// The largest sample of the current and the previous period. Only a new sample starts a period, so an idle cluster
// keeps its value.
class RecentPeak {
 public:
    void add(std::uint64_t value, std::uint64_t now_ms);
    [[nodiscard]] std::uint64_t value() const { return std::max(current_, previous_); }

    static constexpr std::uint64_t period_ms = 10'000;

 private:
    std::uint64_t current_ = 0, previous_ = 0;
    std::uint64_t period_began_ms_ = 0;
};

// VotingTimes records how long blocks took from their proposal to their commit under each primary (protocol rule T8).
class VotingTimes {
 public:
    VotingTimes(std::size_t replicas, std::size_t faults)
        : longest_ms_(replicas, 0), recent_of_(replicas), faults_(faults) {}
    void add(ReplicaIndex primary, std::uint64_t ms, std::uint64_t now_ms);
    // Returns the longest time that f+1 primaries needed. At least one of them is correct.
    [[nodiscard]] std::uint64_t confirmed_ms() const { return confirmed_ms_; }
    [[nodiscard]] std::uint64_t latest_ms() const { return latest_ms_; }

 private:
    std::vector<std::uint64_t> longest_ms_;  // For each primary. No entry exceeds `recent_`.
    std::vector<RecentPeak> recent_of_;      // For each primary, from its own turns only.
    std::size_t faults_;
    RecentPeak recent_;
    std::uint64_t confirmed_ms_ = 0, latest_ms_ = 0;
};

}  // namespace loyal::consensus
