// Trigger describes what must happen before a Byzantine behavior first acts. `loyal fault report` shows it for a
// replica that has not acted yet.
#pragma once

#include <string_view>

namespace loyal::faults {

struct Trigger {
    std::string_view event = "a message that it applies to";  // Worded to follow "waits for".
    bool as_primary = false;                                  // True if the replica must also be the primary.
    bool needs_straggler = false;  // True if the event needs a correct replica that falls behind.
};

// Returns the default for an unknown behavior.
[[nodiscard]] Trigger trigger_of(std::string_view behaviour);

}  // namespace loyal::faults
