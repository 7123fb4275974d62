// A naive replicated store for comparison, with no log and no consensus. Each replica timestamps writes with its own
// wall clock, and the later timestamp wins ("last write wins", as in Dynamo-style stores). The lab uses it to show
// which writes such a store loses under the same clock skew, and what it returns during a partition. It runs in
// virtual time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/plan/scenario.h"
#include "lab/run/run.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

// A last-write-wins store without consensus. Every write instantly reaches all replicas on the same side of any
// partition, and each replica serves reads from its own copy.
class NaiveStore {
 public:
    explicit NaiveStore(std::uint16_t replicas) : clocks_(replicas), copies_(replicas) {}

    // A value that one replica has sent to another after a partition.
    struct Repair {
        std::uint16_t from = 0, to = 0;
        std::string key;
    };

    // Injects a fault. Only clock faults are supported.
    [[nodiscard]] Result<void> apply(std::uint16_t replica, const faults::Fault& fault, std::uint64_t now_us);
    // Flips `bits` random bits in `replica`'s values, which have no checksums. Returns the previous values by key.
    std::map<std::string, std::string> rot(std::uint16_t replica, std::uint64_t bits, std::mt19937_64& random);
    // Clears all clock faults.
    void mend();
    void partition(const sim::Split& split) { splits_.push_back(split); }
    // Ends all partitions, and gives every replica the value with the latest timestamp of each key (anti-entropy).
    std::vector<Repair> reconnect();
    // Returns true if no partition separates the two replicas or clients, which are numbered as in sim/cue.h.
    [[nodiscard]] bool connected(std::uint16_t one, std::uint16_t other) const;
    [[nodiscard]] std::int64_t wall_us(std::uint16_t replica, std::uint64_t now_us) const;

    [[nodiscard]] std::optional<std::string> get(std::uint16_t replica, const std::string& key) const;
    [[nodiscard]] std::int64_t stamp_us(std::uint16_t replica, const std::string& key) const {
        return copies_[replica].at(key).stamp_us;
    }
    // Writes `value` with a timestamp from `replica`'s clock, or deletes the key if `value` is absent. Returns false if
    // the write was discarded as older. The client gets an acknowledgment in either case.
    bool put(std::uint16_t replica, const std::string& key, std::optional<std::string> value, std::uint64_t now_us);
    // Returns the number of acknowledged writes that were discarded.
    [[nodiscard]] std::uint64_t lost() const { return lost_; }
    [[nodiscard]] std::string digest(std::uint16_t replica) const;

 private:
    struct Clock {
        std::int64_t offset_us = 0;
        std::int64_t drift_ppm = 0;
        std::uint64_t drift_from_us = 0;
        std::optional<std::int64_t> frozen_us;
    };
    struct Cell {
        std::int64_t stamp_us = 0;
        std::uint16_t writer = 0;  // The replica that wrote this value. Its ID breaks ties between equal timestamps.
        std::optional<std::string> value;
    };
    // Stores `cell` at `replica` unless that replica has a later write of the key. Returns true if it was stored.
    bool merge(std::uint16_t replica, const std::string& key, const Cell& cell);

    std::vector<Clock> clocks_;
    std::vector<std::map<std::string, Cell>> copies_;  // The data of each replica.
    std::vector<sim::Split> splits_;
    std::uint64_t lost_ = 0;
};

// Runs a scenario against the naive last-write-wins store instead of a LoyalKV cluster. The run uses virtual time even
// if real processes were requested.
[[nodiscard]] Result<Record> run_naive(const Scenario& scenario, const RunOptions& options);

}  // namespace loyal::lab
