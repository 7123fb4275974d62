// Reads JSON that a peer may have forged, such as a replica's status. The text is bounded before it is parsed, and the
// accessors accept a document of any shape. Only the programs use this header: the client library has no JSON parser.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include <nlohmann/json.hpp>

#include "base/nesting.h"

namespace loyal {

// Parses `text`. If it is malformed or exceeds the default JsonBounds, returns a discarded value, which is not an
// object and has no fields. nlohmann::json reads wide objects faster than the default type, but sorts their fields.
template <class Document = nlohmann::ordered_json>
[[nodiscard]] Document parse_untrusted_json(std::string_view text) {
    return Document::parse(bounded_json(text), nullptr, false);
}

// Returns a field of `object`, or null if it is missing or `object` is not an object.
[[nodiscard]] inline const nlohmann::ordered_json& json_field(const nlohmann::ordered_json& object, const char* name) {
    static const nlohmann::ordered_json missing;
    return object.is_object() && object.contains(name) ? object[name] : missing;
}

// Returns a field of `object` if it is a non-negative integer, and otherwise nullopt.
[[nodiscard]] inline std::optional<std::uint64_t> json_unsigned(const nlohmann::ordered_json& object,
                                                                const char* name) {
    const nlohmann::ordered_json& value = json_field(object, name);
    return value.is_number_unsigned() ? std::optional(value.get<std::uint64_t>()) : std::nullopt;
}

}  // namespace loyal
