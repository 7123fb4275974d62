// The rule that decides whether the first row of an imported table is a header row
// (docs/develop/import.md#header-rows). It looks only at that row's key and value. This code does no I/O.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace loyal::cli {

// Returns true if `field` equals `name`, ignoring case and any spaces around `field`.
[[nodiscard]] bool is_named(std::string_view field, std::string_view name);
// Returns true if `field` starts or ends with a space.
[[nodiscard]] bool is_padded(std::string_view field);
// Returns true if the fields are "key" and "value" in either order, as in the header row of a CSV export.
[[nodiscard]] bool is_key_value_header(std::string_view key, std::string_view value);

enum class RowKind : std::uint8_t { header, record, ambiguous };

[[nodiscard]] RowKind kind_of_row(std::string_view key, std::string_view value);
// Returns the error message for an ambiguous first row, which shows the row and names the options that settle it.
[[nodiscard]] std::string header_prompt(std::string_view key, std::string_view value);

}  // namespace loyal::cli
