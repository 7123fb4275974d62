// JSON as it was written, which a parsed document forgets: the digits of numbers, the line of each value, a name that
// is there twice. The parser is nlohmann's.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cli/terminal/failure.h"

namespace loyal::cli {

struct JsonNode {
    enum class Kind : std::uint8_t { null, literal, string, array, object };  // literal: a number, true, false
    Kind kind = Kind::null;
    std::uint64_t line = 0;
    std::string name;  // within an object
    std::string text;
    std::vector<JsonNode> children;

    [[nodiscard]] const JsonNode* find(std::string_view member) const;
    // As JSON without blanks.
    [[nodiscard]] std::string dump() const;
};

// The next piece of the text; empty at its end.
using JsonSource = std::function<Answer<std::string_view>()>;
// A value is complete; `parents` are those around it, the outermost first. True: it is dealt with, and its parent does
// not keep it, so that long lists take no memory.
using OnJsonNode = std::function<Answer<bool>(const JsonNode& node, std::span<const JsonNode> parents)>;

// Any number of documents, one after the other. `line` counts along, and stays where an error is.
[[nodiscard]] Answer<void> parse_json(const JsonSource& source, std::uint64_t& line, const OnJsonNode& on_node);

}  // namespace loyal::cli
