// The names by which a traitor file refers to the kinds of message and to their fields (fields.h). A field's name is a
// dotted path, such as "block.header.view". A path through a list refers to that field in every element.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace loyal::faults::mutation {

class Draft;

enum class EditKind : std::uint8_t { set, add, replace, flip, reverse, clear };
inline constexpr std::array<std::string_view, 6> edit_names{"set", "add", "replace", "flip", "reverse", "clear"};

struct NamedField {
    std::string path;
    std::vector<std::string_view> edits;  // The edit_names that apply to this field.
    // The range of a number. Only a lock's view can be negative: -1 stands for the genesis block.
    std::int64_t min = 0;
    std::uint64_t max = 0;
    bool is_timestamp = false;
};

struct NamedKind {
    std::size_t kind = 0;  // As kind_of() returns it.
    std::string_view name;
    std::string_view what;
    // The paths of the fields that a rule's `view` and `height` match. Empty if this kind has no such field.
    std::string_view view = {}, height = {};
    std::vector<NamedField> fields = {};
    [[nodiscard]] bool goes_to_clients() const;
};

[[nodiscard]] const std::vector<NamedKind>& named_kinds();
// Also accepts the spelling of traces, such as "READ_REPLY".
[[nodiscard]] Result<const NamedKind*> kind_named(std::string_view name);

// Returns the indexes of the fields at `path`. There are none if the path leads through an absent or empty field.
[[nodiscard]] std::vector<std::size_t> fields_at(const Draft& draft, std::string_view path);
// Returns the indexes of the values inside the list or optional at `index`. For any other field, returns `index`.
[[nodiscard]] std::vector<std::size_t> values_in(const Draft& draft, std::size_t index);

}  // namespace loyal::faults::mutation
