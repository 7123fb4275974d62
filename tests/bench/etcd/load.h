// Generates the load of `loyal bench` (cli/bench/engine.h) for etcd, with the same callers, keys, values and target
// rate. It uses one thread, to leave the other cores to the servers.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "cli/bench/engine.h"

namespace loyal::etcd_load {

struct Target {
    std::vector<std::uint16_t> ports;  // etcd's ports on 127.0.0.1. Connections are spread over them.
    std::size_t connections_max = 1;   // each one is a client, like an identity of `loyal bench`
    // If not 0, the keys are divided into ranges of this many keys, and each read returns one range.
    std::uint64_t list_keys = 0;
    // Reads each key or range once, in random order. The run ends early when all have been read.
    bool once = false;
    // The number of watches on the workload's prefix, each on a stream of its own. With watches, the plan must have one
    // caller that only writes, and a write is complete when its response and all its events have arrived.
    std::size_t watchers = 0;
};

// Runs the workload until its time is over or `stop` is set, and then waits up to plan.drain_ms for the operations in
// flight. The mix `cas` runs guarded updates. If the mix needs keys and they do not exist yet, it stores them first.
// `history` may be null; its entries omit the values. Throws std::runtime_error if a connection breaks.
[[nodiscard]] cli::BenchReport run_load(const cli::BenchPlan& plan, const Target& target, bool keys_are_there,
                                        cli::HistoryFile* history, const std::atomic<bool>& stop);

}  // namespace loyal::etcd_load
