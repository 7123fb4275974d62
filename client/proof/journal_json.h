// The JSON line of a journal entry (docs/develop/journal.md), and the forms of its fields, which all JSON output of
// `loyal` shares. journal_copy.h reads such lines back.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "base/bytes.h"
#include "consensus/types.h"

namespace loyal::proof {

struct JournalChange;

// Returns a JSON string if the bytes are valid UTF-8, and otherwise the object {"base64": "..."}.
[[nodiscard]] nlohmann::ordered_json json_of(ByteView bytes);
// Returns a timestamp as the object {"hlc":"<wall ms>.<counter>","rfc3339":"..."}.
[[nodiscard]] nlohmann::ordered_json json_of(consensus::Hlc timestamp);
[[nodiscard]] nlohmann::ordered_json rule_names_json(std::uint8_t flags);
[[nodiscard]] nlohmann::ordered_json party_names_json(const std::vector<std::string>& names);
// Returns all fields of the line except for "position".
[[nodiscard]] nlohmann::ordered_json journal_change_json(const JournalChange& change);

}  // namespace loyal::proof
