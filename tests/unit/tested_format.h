// The state format on which the tests of code that both formats share are run. It is format 3, unless the environment
// has LOYAL_TEST_STATE_FORMAT=2. CTest runs those tests a second time with that setting (both_formats.cmake).
#pragma once

#include <cstdlib>
#include <stdexcept>
#include <string_view>

#include "consensus/state_format.h"

namespace loyal {

inline consensus::StateFormat tested_format() {
    const char* variable = std::getenv("LOYAL_TEST_STATE_FORMAT");
    const std::string_view wanted = variable != nullptr ? variable : "3";
    if (wanted != "2" && wanted != "3") {
        throw std::invalid_argument("LOYAL_TEST_STATE_FORMAT must be 2 or 3");
    }
    return wanted == "2" ? consensus::StateFormat::linked_tables : consensus::StateFormat::tree;
}

inline bool tests_format_2() {
    return tested_format() == consensus::StateFormat::linked_tables;
}

}  // namespace loyal
