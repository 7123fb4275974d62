// A safety check is a named condition that rejects a message or prevents a vote. To show that every check is covered by
// a test, the script tests/guards/skip-each disables them one at a time and expects some test to fail.
#pragma once

namespace loyal::consensus {

// Returns true if a test has disabled the safety check with this name. The programs link the definition in
// safety_check.cpp, which always returns false. Only the unit tests link a different one
// (tests/unit/consensus/skipped_safety_check.cpp).
[[nodiscard]] bool is_safety_check_skipped(const char* name);

// Returns true if the safety check `name` is violated, which is when `condition` holds and no test has disabled the
// check. `name` must be a string literal that no other check uses.
[[nodiscard]] inline bool violates(const char* name, bool condition) {
    return condition && !is_safety_check_skipped(name);
}

}  // namespace loyal::consensus
