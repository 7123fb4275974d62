// The output of `loyal lab rules`: every change that a simulated run can make to the protocol, with its sentence.
#pragma once

#include <string>

namespace loyal::lab {

[[nodiscard]] std::string rule_listing_text();
[[nodiscard]] std::string rule_listing_json();

}  // namespace loyal::lab
