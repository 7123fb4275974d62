// Formats the signed messages in a piece of evidence as text for reports. The function is pure and thread-safe.
#pragma once

#include <string>
#include <vector>

#include "consensus/evidence.h"

namespace loyal::lab {

// Describes the signed messages in a piece of evidence against a replica, one line per message. Messages that cannot be
// decoded are omitted. It does not verify the evidence; consensus::check_evidence() does that.
[[nodiscard]] std::vector<std::string> words_of(const consensus::Evidence& evidence);

}  // namespace loyal::lab
