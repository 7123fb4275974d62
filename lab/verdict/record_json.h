// Converts a Record to and from the file record.json. The round trip is lossless, even for binary keys and values:
// valid UTF-8 is written as a JSON string, and other bytes as {"base64": "..."}. The functions are pure and
// thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

[[nodiscard]] std::string record_to_json(const Record& record);
// Parses a record. Fails with Errc::invalid_argument and a message that names the missing or malformed field.
[[nodiscard]] Result<Record> record_from_json(std::string_view text);

}  // namespace loyal::lab
