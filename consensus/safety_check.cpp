#include "consensus/safety_check.h"

namespace loyal::consensus {

bool is_safety_check_skipped(const char* /*name*/) {
    return false;
}

}  // namespace loyal::consensus
