// A safety check is a named condition that rejects a message or prevents a vote. To show that every check is covered by
// a test, the script tests/guards/skip-each disables them one at a time and expects some test to fail.
#pragma once

namespace loyal::consensus {

// Returns true if a test has disabled the safety check with this name. It always returns false in production; only the
// unit tests link a different definition (tests/unit/consensus/skipped_safety_check.cpp).
[[nodiscard]] bool is_safety_check_skipped(const char* name);

// Wraps the condition of a safety check so that a test can disable the check. Returns `applies`, or false if the check
// is disabled. `name` must be a string literal that no other check uses.
[[nodiscard]] inline bool safety_check(const char* name, bool applies) {
    return applies && !is_safety_check_skipped(name);
}

}  // namespace loyal::consensus
