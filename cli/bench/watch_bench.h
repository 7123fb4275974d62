// Implements `loyal bench --watchers`. It opens many watches, each on its own prefix, and writes at a fixed rate so
// that each write matches exactly one watch. It counts events that are lost, duplicated or delivered out of order.
// Latency is measured from the scheduled start of a write to the delivery of its event.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cli/bench/histogram.h"
#include "cli/terminal/failure.h"
#include "client/client.h"

namespace loyal::cli {

struct WatchBenchPlan {
    std::size_t watches = 1'000;
    double rate_per_s = 1'000.0;
    double seconds = 10.0;
    std::size_t value_bytes = 256;
    std::string prefix;
    // Time limit, in ms, for the outstanding writes and watch events to complete after the last write is sent.
    std::uint64_t drain_ms = 10'000;
};
struct WatchBenchReport {
    double begun_seconds = 0.0;  // Time that it took to establish all watches, in seconds.
    double seconds = 0.0;        // Time that the benchmark spent sending writes, in seconds.
    std::uint64_t written = 0, failed = 0, unknown = 0;
    std::uint64_t delivered = 0;
    std::uint64_t lost = 0;        // Number of successful writes whose watch event was never delivered.
    std::uint64_t repeated = 0;    // Number of times that a watch event was delivered a second time.
    std::uint64_t disordered = 0;  // Number of events that a watch delivered out of revision order.
    // Number of unexpected events: they match no write, or were delivered to the wrong watch.
    std::uint64_t strange = 0;
    // Number of times that a watch fell behind the live events and had to catch up by reading past revisions.
    std::uint64_t behind = 0;
    Histogram write_ns, delivery_ns;
};

// Runs the watch benchmark and then closes the clients. The watches are distributed evenly over the clients in
// `watchers`. All clients must outlive the call.
[[nodiscard]] Answer<WatchBenchReport> run_watch_bench(const WatchBenchPlan& plan,
                                                       const std::vector<client::Client*>& watchers,
                                                       client::Client& writer,
                                                       const std::function<void(const std::string&)>& progress,
                                                       const std::atomic<bool>& stop);
[[nodiscard]] std::string watch_bench_text(const WatchBenchPlan& plan, const WatchBenchReport& report);
[[nodiscard]] std::string watch_bench_json(const WatchBenchPlan& plan, const WatchBenchReport& report);

}  // namespace loyal::cli
