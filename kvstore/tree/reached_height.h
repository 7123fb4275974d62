// Detects a store whose tree goes back in time while the process runs. Checksums cannot detect that: a store that has
// lost all its records looks like a new one, and a store that has lost a write looks like an older one.
#pragma once

#include <atomic>
#include <string>

#include "kvstore/tree/tree_roots.h"

namespace loyal::kvstore {

// The highest height at which a store's tree has been seen. It is thread-safe.
class ReachedHeight {
 public:
    // A reader must call this before it begins its transaction, because a writer can raise the height at any time.
    [[nodiscard]] consensus::Height get() const { return consensus::Height(height_.load()); }

    void raise(consensus::Height height) {
        std::uint64_t known = height_.load();
        while (known < height.value && !height_.compare_exchange_weak(known, height.value)) {
        }
    }

 private:
    std::atomic<std::uint64_t> height_ = 0;
};

// Fails with Errc::corrupted if `current` is older than a height that its store has reached.
[[nodiscard]] inline Result<void> check_tree_reaches(const TreeRoot& current, consensus::Height reached) {
    if (current.height < reached) {
        return fail(Errc::corrupted, "the state store has gone back from height " + std::to_string(reached.value) +
                                         " to " + std::to_string(current.height.value));
    }
    return {};
}

}  // namespace loyal::kvstore
