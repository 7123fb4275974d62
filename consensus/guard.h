// Guards: the named conditions under which the verifier rejects a message or the voter refuses a step. The program
// tests/guards/skip-each skips them one at a time and expects a test to fail, which shows that each one is tested.
#pragma once

namespace loyal::consensus {

// Always false in the product. Only the unit tests link another definition (tests/unit/consensus/skipped_guard.cpp).
[[nodiscard]] bool is_guard_skipped(const char* name);

// Returns `applies`. `name` is a string literal that no other guard uses.
[[nodiscard]] inline bool guard(const char* name, bool applies) {
    return applies && !is_guard_skipped(name);
}

}  // namespace loyal::consensus
