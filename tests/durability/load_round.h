// LoadRound runs concurrent callers on a fresh set of keys while a test injects faults. It then checks that a
// linearizable read finds every acknowledged write, that each key's history is linearizable, and that no write took
// effect twice. It reuses the load generator, history and checkers of the lab and the simulator.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "lab/run/load.h"
#include "lab/verdict/record.h"
#include "tests/durability/fleet.h"

namespace loyal::durability {

struct RoundCounts {
    std::uint64_t acknowledged = 0;  // Acknowledged writes.
    std::uint64_t refused = 0;       // Definitely not applied.
    std::uint64_t unknown = 0;
    std::uint64_t reads = 0;
    std::uint64_t lost = 0;        // Acknowledged writes that are missing.
    std::uint64_t violations = 0;  // Violations of linearizability or at-most-once execution.
    std::uint64_t undecided = 0;
    std::vector<std::string> texts;

    RoundCounts& operator+=(const RoundCounts& more);
};

// The value of each key at the end of its round, which must not change afterwards.
using Kept = std::map<std::string, std::string>;

// Checks a recorded round, without side effects. It is public so that a test can show that it detects violations.
[[nodiscard]] RoundCounts judge_round(const lab::Record& record);

class LoadRound {
 public:
    // Keys begin with `prefix`. Starts at once.
    LoadRound(const Fleet& fleet, std::string prefix, std::uint64_t seed, std::size_t callers = 8,
              std::size_t keys = 12, std::uint64_t pause_ms = 2);
    ~LoadRound();
    LoadRound(const LoadRound&) = delete;
    LoadRound& operator=(const LoadRound&) = delete;

    [[nodiscard]] std::uint64_t answered() const { return load_->counts().ok; }
    // Stops the load, reads every key back and checks the history. Adds the values read to `kept`.
    [[nodiscard]] RoundCounts finish(Kept& kept);

 private:
    class Prefixed;

    const Fleet& fleet_;
    std::string prefix_;
    std::unique_ptr<Prefixed> service_;
    std::unique_ptr<lab::Load> load_;
    std::atomic<bool> pumping_{true};
    std::thread pump_;
};

// Rereads all keys in `kept` through a quorum, and returns one message for each key that has changed.
[[nodiscard]] std::vector<std::string> compare(const Fleet& fleet, const Kept& kept);

}  // namespace loyal::durability
