// Statistics for failure detection (protocol.md T2 to T4, T8 and L2). They record:
// - how regular a peer's heartbeats are (phi accrual: Hayashibara, Défago, Yared, Katayama, SRDS'04)
// - how fast each primary orders requests
// - how long the cluster needs to vote on a block
// - which primaries failed recently
//
// These are estimates and can be wrong, so they are used only to decide when to replace the primary (Chandra and Toueg,
// JACM'96).
//
// The classes do no I/O, use bounded memory and are not thread-safe. Times are milliseconds on a clock that the caller
// supplies.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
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

// PrimaryStats records the ordering latency and throughput of each primary as this replica observes them, and detects
// when the current primary is much slower than the others (protocol rules T2, T3). Each of the other replicas has a
// result from its own time as primary, and the current primary is compared with the (f+1)-th best of these results. As
// in the Prime protocol (Amir et al., DSN'08), f Byzantine replicas cannot control that value. The current primary's
// own results are left out, so it cannot lengthen its own timeout by being slow.
class PrimaryStats {
 public:
    struct Limits {
        std::size_t replicas = 4;
        std::size_t faults = 1;  // Number of faulty replicas tolerated (f).
        std::uint64_t order_latency_ms = 50;
        std::uint64_t order_latency_max_ms = 20'000;  // Latency samples are capped at this value.
        // Test only: if true, a primary's own latency counts toward its timeout, which lets it inflate that timeout.
        bool own_samples_count = false;
    };
    explicit PrimaryStats(const Limits& limits);

    // Records the statistics of the previous primary's turn, and starts measuring the turn of `primary`.
    void begin_tenure(ReplicaIndex primary, std::uint64_t now_ms);
    // Records the latency of one client request batch: the time from when the primary was given it until its commit.
    void ordered(std::uint64_t latency_ms);
    // Adds a committed block to the current primary's throughput. `work` is the block's size in work units, where each
    // new operation and each KiB counts as one (see WorkMeter).
    void committed(std::uint64_t work);
    // Called on every tick. `backlog` is true if a client request is waiting that the primary should already have
    // proposed.
    void waiting(bool backlog);
    // The verdict on the current primary's speed: `no` if it is fast enough, `late` if its latency is too high, and
    // `few` if its throughput is too low. check() is called on every tick. It reports a slow primary only after three
    // slow two-second periods in a row.
    enum class Slow : std::uint8_t { no, late, few };
    [[nodiscard]] Slow check(std::uint64_t now_ms);

    // Returns the ordering latency to expect from the primary `primary`, judged by how the other replicas performed as
    // primary (protocol rule T2).
    //
    // Each other replica contributes the 90th percentile latency of its last turn, or the configured order_latency_ms
    // if it has never been primary. The result is the (f+1)-th smallest of these values, so f Byzantine replicas cannot
    // move it outside the range of the correct ones.
    [[nodiscard]] std::uint64_t expected_latency_ms(ReplicaIndex primary) const;
    // Returns the ordering latency that counts as normal for the primary `primary`. It is the latency expected from
    // other primaries' measurements, but never less than the configured order_latency_ms. A backup replica waits
    // order_latency_ms before it forwards a client's request to the primary. Without the minimum, a client could
    // therefore make a correct primary look slow by sending its requests to the backup replicas first.
    [[nodiscard]] std::uint64_t normal_latency_ms(ReplicaIndex primary) const;
    // Returns the throughput to expect from the primary `primary`: the (f+1)-th highest that the other replicas
    // achieved as primary. The unit is work per second, where each operation and each KiB counts as one.
    [[nodiscard]] std::uint64_t expected_rate(ReplicaIndex primary) const;
    [[nodiscard]] std::optional<std::uint64_t> latency_ms(ReplicaIndex primary) const;
    // Returns true if the current primary's last period had less than half of the throughput of the others' last
    // turns.
    [[nodiscard]] bool has_low_throughput() const { return low_throughput_; }
    // Sets the latency that the distance between the replicas adds to the configured order_latency_ms.
    void set_distance(std::uint64_t ms) { distance_ms_ = ms; }

    static constexpr std::uint64_t window_ms = 2'000;
    static constexpr std::uint64_t slow_windows_max = 3;
    // A period is slow if its median latency exceeds the normal latency by this factor (T3).
    static constexpr std::uint64_t slow_factor = 4;

 private:
    struct Record {
        // The replica's 90th percentile ordering latency in its last turn as primary that had enough samples.
        std::optional<std::uint64_t> latency_ms;
        std::uint64_t rate = 0;
        std::uint64_t last_rate = 0;  // The best rate of its last turn, however light the load was.
    };
    void end_tenure();
    void close_window(std::uint64_t now_ms);
    [[nodiscard]] std::vector<std::uint64_t> of_others(ReplicaIndex primary,
                                                       std::uint64_t (*value)(const Limits&, const Record&)) const;

    Limits limits_;
    std::uint64_t distance_ms_ = 0;
    std::vector<Record> records_;
    // The following fields hold the measurements of the current primary's turn.
    std::optional<ReplicaIndex> primary_;
    Samples tenure_latencies_{1024};
    std::uint64_t best_rate_ = 0;
    bool had_backlog_ = false;
    bool low_throughput_ = false;
    // The following fields hold the measurements of the current two-second period.
    std::uint64_t window_began_ms_ = 0;
    Samples window_latencies_{256};
    std::uint64_t window_work_ = 0;
    std::uint64_t ticks_ = 0, backlog_ticks_ = 0;
    std::uint64_t slow_windows_ = 0;
    Slow last_slow_ = Slow::no;
};

// WorkMeter measures how much new work committed blocks contain, for the primary's throughput statistics. Each
// operation counts as one unit and each KiB as another, so that small and large values are comparable. An operation
// that was ordered before counts nothing, so a primary cannot appear busy by repeating old requests. Repeats are
// detected by sequence number, for a bounded number of recent sessions.
class WorkMeter {
 public:
    [[nodiscard]] std::uint64_t work_of(const ClientId& client, SessionId session, Seq first, std::size_t count,
                                        std::size_t bytes);
    static constexpr std::size_t sessions_max = 4096;

 private:
    using Key = std::pair<ClientId, SessionId>;
    std::map<Key, std::uint64_t> reached_;  // For each session, one more than the highest sequence number seen.
    std::deque<Key> order_;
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

// Suspects lists the last f primaries that were replaced after a timeout. When such a replica becomes primary again, it
// gets a shorter timeout than usual, which this class estimates (protocol rule L2). The list resembles the blacklist of
// the Spinning protocol (SRDS'09), but each replica keeps its own, so no agreement is needed.
class Suspects {
 public:
    explicit Suspects(std::size_t replicas, std::size_t faults) : deposed_(replicas, 0), faults_(faults) {}
    void deposed(ReplicaIndex primary);
    // Removes a primary from the list because it has committed a block.
    void cleared(ReplicaIndex primary);
    [[nodiscard]] bool suspected(ReplicaIndex primary) const;
    [[nodiscard]] std::uint64_t times_deposed(ReplicaIndex primary) const { return deposed_.at(primary.value); }

    void synced(std::uint64_t ms) { syncs_.add(ms); }  // Records the duration of a log sync.
    // Records the time, in ms, from the arrival of a proposal until a quorum had voted to prepare it.
    void prepared(std::uint64_t ms) { phases_.add(ms); }
    // Returns the short timeout that a recently replaced primary gets on its next turn. The timeout is the time that a
    // healthy primary needs to start a view: 2 network round trips plus 4 log syncs (at the 99th percentile of the sync
    // time). If the one-way network delay or the sync time has not been measured yet, `unknown_ms` is used for it.
    [[nodiscard]] std::uint64_t first_timeout_ms(std::uint64_t unknown_ms) const;

 private:
    std::deque<ReplicaIndex> recent_;  // The suspected primaries, most recent first; at most f.
    std::vector<std::uint64_t> deposed_;
    std::size_t faults_;
    Samples syncs_{256};
    Samples phases_{256};
};

}  // namespace loyal::consensus
