// Fast paths are optimizations that do not affect any guarantee. Each can be disabled for a whole process, for example
// with LOYAL_WITHOUT=fast-commit,paced-state, so that `script/bench paths` can measure its benefit. No fast path omits
// a required check or disk sync, and processes with different settings interoperate.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/result.h"

namespace loyal {

enum class FastPath : std::uint8_t {
    fast_commit,  // Commit a block in one round when all replicas have voted to prepare it (protocol rule N6).
    // Delay writing a new prepare certificate (lock) to the log until a later block is written, so that both share one
    // disk sync.
    waiting_locks,
    late_signatures,  // Verify a vote's signature only when the vote goes into a certificate (protocol rule N9).
    paced_state,      // Write the key-value state to disk in small pieces, so that log writes can run in between.
    // Run small tasks (verification, block execution, reads, log writes) on the event loop instead of a worker thread.
    work_on_loop,
};

[[nodiscard]] bool takes(FastPath path) noexcept;

// Disables the optional optimizations (fast paths) in the comma-separated list `names`, and enables all others. Call it
// before starting a second thread.
[[nodiscard]] Result<void> leave_out_fast_paths(std::string_view names);
// Disables the optional optimizations (fast paths) listed in the environment variable LOYAL_WITHOUT.
[[nodiscard]] Result<void> leave_out_fast_paths();

}  // namespace loyal
