// The premises about the base of a new view. They do not call select_base or raise_base, so that they can test them.
#pragma once

#include "sim/premises/history.h"

namespace loyal::sim::premises {

struct BaseChoice {
    const std::vector<consensus::ViewChange>& reports;
    consensus::Lock highest;
    BlockRef base;
};

void check_highest_lock(const Event& event, const BaseChoice& choice, const Headers& known);
// For the Byzantine model. `attached` are the headers that the NEW-VIEW carries, a part of `known`.
void check_raised_base(const Event& event, const BaseChoice& choice, const Headers& known, const Headers& attached,
                       std::size_t fb, std::uint64_t window);

}  // namespace loyal::sim::premises
