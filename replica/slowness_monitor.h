// SlownessMonitor detects what is slowing this replica down: its disk, a peer, or contention for the CPU. It evaluates
// the last ten seconds, so that a short burst of load is not reported. Used on the event loop only.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "consensus/messages.h"
#include "replica/workers/durations.h"

namespace loyal::replica {

struct SlownessReport {
    // True if more than half of the recent log syncs took longer than SlownessMonitor::slow_sync_ms.
    bool slow_disk = false;
    // For each replica index, how late that replica's votes arrive on average, in ms. Lateness is measured from the
    // moment at which f+1 votes for the same block had arrived. Nullopt if there are too few votes to tell.
    std::vector<std::optional<std::uint64_t>> vote_late_ms;
    // For each replica index, true if that replica is slow. A replica is slow if more than half of its votes are late,
    // that is, arrive at least 100 ms plus its round trip after the first f+1 votes for the same block. The mean delay
    // is not used, because a single very late vote after a restart would distort it.
    std::vector<bool> slow_peers;
    // Percentages of the time that the event loop spent running, and waiting for a CPU core.
    unsigned loop_ran_percent = 0, loop_waited_percent = 0;
};

class SlownessMonitor {
 public:
    using Time = std::chrono::steady_clock::time_point;
    static constexpr std::uint64_t slow_sync_ms = 100, late_vote_ms = 100;
    static constexpr std::chrono::seconds span{10};

    // `liars` is f, the number of Byzantine replicas tolerated.
    SlownessMonitor(std::size_t replicas, std::size_t liars);

    // Sets the shortest recent round trip to a peer. A block reaches the peer at most half a round trip later than this
    // replica, and the vote needs the other half, so distance alone explains that much lateness.
    void set_round_trip(std::size_t peer, std::uint64_t round_trip_us);
    // Records the arrival of a vote. Votes above the height `highest` are ignored, because no correct replica can have
    // cast them.
    void voted(const consensus::Vote& vote, consensus::Height highest, Time now);

    // A thread's total time running and waiting for a CPU, as reported by the kernel.
    struct ThreadTimes {
        std::uint64_t ran_ns = 0, waited_ns = 0;
    };
    // Returns the scheduler times of the main thread, which runs the event loop, or zeros if the kernel does not report
    // them.
    [[nodiscard]] static ThreadTimes main_thread();

    // Takes a sample of the log sync durations and the event loop's CPU times. Call it once per second.
    void look(const Durations& syncs, const ThreadTimes& loop, Time now);
    [[nodiscard]] SlownessReport view() const;

 private:
    struct Votes {
        std::uint64_t count = 0, late = 0, late_us = 0;
    };
    struct Sample {  // A reading of the running totals of log syncs, late votes and CPU time, taken once per second.
        Time at;
        std::uint64_t syncs = 0, slow_syncs = 0;
        std::vector<Votes> votes;
        ThreadTimes loop;
    };
    struct FirstVotes {
        consensus::Height height;
        std::size_t count = 0;
        // Arrival time of vote number f+1 for this block, or of the latest vote if fewer have arrived.
        Time at;
    };

    std::size_t liars_;
    std::vector<Votes> votes_;                   // Cumulative vote statistics, by replica index.
    std::vector<consensus::Height> voted_;       // The highest block that each replica has voted for, by replica index.
    std::vector<std::uint64_t> round_trips_us_;  // By replica index.
    std::array<FirstVotes, 64> first_votes_;     // Ring buffer that records the earliest votes for each recent height.
    std::deque<Sample> samples_;
};

}  // namespace loyal::replica
