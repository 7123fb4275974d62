#include "consensus/guard.h"

namespace loyal::consensus {

[[gnu::weak]] bool is_guard_skipped(const char* /*name*/) {
    return false;
}

}  // namespace loyal::consensus
