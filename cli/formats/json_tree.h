// A JSON tree that keeps two things which an ordinary JSON parser discards: the exact digits of each number, and the
// line number of each value. It is built with nlohmann's SAX parser. Duplicate field names are reported as errors.
// Size limits apply while the text is read, so memory use does not grow with an oversized or wide value.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "cli/terminal/failure.h"

namespace loyal::cli {

struct JsonNode {
    enum class Kind : std::uint8_t { null, literal, string, array, object };  // A literal is a number, true or false.
    Kind kind = Kind::null;
    std::uint64_t line = 0;
    std::string name;  // The name under which this value appears in its parent, if the parent is a JSON object.
    // The content of a string or literal. For an array or object, the JSON text of the members that were folded.
    std::string text;
    // The members of an array or object. To save memory, they are folded into `text` if there are more than a record
    // can have, or if the node is more than one level below the node that the callback receives.
    std::vector<JsonNode> children;
    std::size_t bytes = 0;  // a lower bound of the size of this node as JSON text

    [[nodiscard]] const JsonNode* find(std::string_view member) const;
    // Serializes this node as JSON without whitespace.
    [[nodiscard]] std::string dump() const;
    // Moves the children into `text`.
    void fold();
};

// The most that one record can hold: the largest value in base64, its key, and some metadata.
inline constexpr std::size_t json_record_bytes_max = limits::value_bytes_max / 3 * 4 + (64U << 10U);
inline constexpr std::size_t json_record_fields_max = 32;

// Returns a field name as a JSON string for an error message, shortened if it is long.
[[nodiscard]] std::string quoted_name(const std::string& name);

// A callback that returns the next chunk of JSON text, or an empty view at the end of the input.
using JsonSource = std::function<Answer<std::string_view>()>;
// A callback that receives each JSON value once it is fully parsed. `parents` lists the enclosing arrays and objects,
// outermost first. The callback returns true to have the value discarded instead of stored in its parent. That way a
// long array does not accumulate in memory.
using OnJsonNode = std::function<Answer<bool>(const JsonNode& node, std::span<const JsonNode> parents)>;

// Parses any number of consecutive JSON documents and calls `on_node` for each value. `line` is advanced as the text is
// read; after a failure it holds the line of the error.
[[nodiscard]] Answer<void> parse_json(const JsonSource& source, std::uint64_t& line, const OnJsonNode& on_node);

}  // namespace loyal::cli
