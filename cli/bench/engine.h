// The load generator of `loyal bench`. It simulates many concurrent users ("callers"), which share a smaller number of
// Client objects. A caller needs no thread: it starts each operation from the completion callback of its previous one.
//
// By default the load is closed-loop. With a target rate, each operation has a scheduled start time, and its latency is
// measured from that time. A cluster stall then counts against every operation that should have started during it,
// which avoids coordinated omission.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "cli/bench/histogram.h"
#include "cli/bench/history.h"
#include "cli/bench/workload.h"
#include "client/client.h"

namespace loyal::cli {

struct BenchPlan {
    WorkloadShape shape;
    Mix mix;
    double zipf = 0.0;
    std::size_t callers = 64;
    double seconds = 10.0;
    // Target rate in operations per second. If 0, each simulated user starts its next operation as soon as its previous
    // one completes (a closed loop).
    double rate_per_s = 0.0;
    std::uint64_t seed = 0;
    // How long to wait for operations still in flight when the run is over. It should exceed the operation timeout.
    std::uint64_t drain_ms = 7'000;
    // How long the load runs before the measured `seconds` begin. Only the errors of this warm-up are reported.
    double warm_up_seconds = 0.0;
};

enum class BenchOp : std::uint8_t { put, get, cas };
inline constexpr std::size_t bench_ops = 3;
[[nodiscard]] const char* name_of(BenchOp op);

struct BenchTally {
    Histogram latency_ns;       // Latencies of the operations that received a response, in ns.
    std::uint64_t failed = 0;   // Number of operations that failed and were definitely not applied.
    std::uint64_t unknown = 0;  // Number of operations that may or may not have been applied.
    // Number of compare-and-set operations whose comparison failed. They do not count as errors.
    std::uint64_t mismatched = 0;
};
struct BenchProgress {
    double seconds = 0.0;
    std::uint64_t answered = 0;
    std::uint64_t errors = 0;
};
struct BenchReport {
    double seconds = 0.0;
    std::vector<BenchTally> by_op = std::vector<BenchTally>(bench_ops);
    std::string last_error;
    std::uint64_t begin_ns = 0;  // The end of the warm-up on the monotonic clock, which a history uses too.
};

// Runs a benchmark against a cluster. The clients and the optional history file must outlive the engine.
class BenchEngine {
 public:
    BenchEngine(BenchPlan plan, std::vector<client::Client*> clients, HistoryFile* history);
    ~BenchEngine();

    // Writes every key once before the run, so that reads and compare-and-set operations find existing keys.
    [[nodiscard]] Answer<void> load(const std::atomic<bool>& stop);
    // Runs the workload and returns its statistics. `progress` is called about once per second on the calling thread.
    // Setting `stop` finishes the run early. An error that retrying cannot fix, such as a missing permission, aborts
    // the run and is returned.
    [[nodiscard]] Answer<BenchReport> run(const std::function<void(const BenchProgress&)>& progress,
                                          const std::atomic<bool>& stop);

 private:
    struct State;
    std::shared_ptr<State> state_;
};

}  // namespace loyal::cli
