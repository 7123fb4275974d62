// Builds a scheduled fault from the lab's command syntax, for example planned(300 * ms, "kill", "0").
#pragma once

#include <gtest/gtest.h>

#include "sim/scenario.h"

namespace loyal::sim {

[[nodiscard]] inline PlannedFault planned(TimeUs at, std::string_view word, std::string_view value) {
    constexpr std::size_t replicas_max = 31;
    const auto orders = faults::parse_orders(word, value, replicas_max);
    EXPECT_TRUE(orders) << word << " " << value << ": " << orders.error().message;
    return {at, orders ? orders->front() : faults::Order{}};
}

}  // namespace loyal::sim
