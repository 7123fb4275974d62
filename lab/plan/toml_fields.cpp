#include "lab/plan/toml_fields.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "faults/fault.h"

namespace loyal::lab {

namespace {

void keep_first_error(std::optional<Error>& error, const toml::node& at, const std::string& message) {
    if (!error) {
        const auto line = at.source().begin.line;
        error = Error{Errc::invalid_argument, (line == 0 ? "" : fmt::format("line {}: ", line)) + message};
    }
}

}  // namespace

TomlFields::TomlFields(const toml::table& table, std::string where, std::optional<Error>& error, const Names& known)
    : TomlReader(
          table, std::move(where),
          Wording{.not_text = "expected a quoted string", .not_integer = "expected an integer", .before_range = "use"},
          [&table, &error](const toml::node* node, std::string_view /*key*/, const std::string& message) {
              keep_first_error(error, node != nullptr ? *node : table, message);
          }),
      error_(error) {
    refuse_unknown(known, fmt::format("unknown field; expected one of: {}", fmt::join(known, ", ")));
}

std::string TomlFields::needed_text(std::string_view key) {
    std::string value = text(key, "");
    if (value.empty()) {
        refuse(key, "is required; set it to a non-empty string");
    }
    return value;
}

bool TomlFields::is_flag(std::string_view key) const {
    const toml::node* node = own_table().get(key);
    return node != nullptr && node->is_boolean();
}

std::uint64_t TomlFields::duration_ms(std::string_view key, std::uint64_t min, std::uint64_t max,
                                      std::uint64_t absent) {
    if (!has(key)) {
        return absent;
    }
    const Result<std::uint64_t> value = faults::parse_duration_ms(text(key, "-"));
    if (!value) {
        refuse(key, "expected a duration such as \"250ms\" or \"2s\"");
        return absent;
    }
    if (*value < min || *value > max) {
        refuse(key, fmt::format("{} ms is out of range; use {} to {} ms", *value, min, max));
        return absent;
    }
    return *value;
}

std::size_t TomlFields::choice(std::string_view key, const Names& words, std::size_t absent) {
    if (!has(key)) {
        return absent;
    }
    const std::string word = text(key, "");
    const auto found = std::ranges::find(words, word);
    if (found == words.end()) {
        refuse(key, fmt::format("invalid value \"{}\"; expected one of: {}", word, fmt::join(words, ", ")));
        return absent;
    }
    return static_cast<std::size_t>(found - words.begin());
}

std::vector<std::string> TomlFields::texts(std::string_view key) {
    const toml::node* node = own_table().get(key);
    if (node == nullptr) {
        return {};
    }
    const toml::array* list = node->as_array();
    if (list == nullptr) {
        return {text(key, "")};
    }
    std::vector<std::string> all;
    for (const toml::node& item : *list) {
        const auto value = item.value_exact<std::string>();
        if (!value) {
            refuse(key, "expected a list of strings, such as [\"agreement\"]");
            return {};
        }
        all.push_back(*value);
    }
    return all;
}

std::string TomlFields::ids(std::string_view key) {
    const toml::node* node = own_table().get(key);
    if (node == nullptr) {
        return "";
    }
    if (const auto one = node->value_exact<std::int64_t>()) {
        return std::to_string(*one);
    }
    if (const toml::array* list = node->as_array()) {
        std::vector<std::int64_t> all;
        for (const toml::node& item : *list) {
            const auto value = item.value_exact<std::int64_t>();
            if (!value) {
                refuse(key, "expected replica IDs, such as [0, 1]");
                return "";
            }
            all.push_back(*value);
        }
        return fmt::format("{}", fmt::join(all, ","));
    }
    return text(key, "");
}

const toml::table& TomlFields::table(std::string_view key) {
    static const toml::table empty;
    const toml::node* node = own_table().get(key);
    if (node != nullptr && !node->is_table()) {
        refuse(key, fmt::format("expected a table, written as [{}]", key));
    }
    return node != nullptr && node->is_table() ? *node->as_table() : empty;
}

std::vector<const toml::table*> TomlFields::tables(std::string_view key, std::size_t count_max) {
    const toml::node* node = own_table().get(key);
    if (node == nullptr) {
        return {};
    }
    const toml::array* list = node->as_array();
    if (list == nullptr || (!list->empty() && !list->is_homogeneous<toml::table>())) {
        refuse(key, fmt::format("expected an array of tables, written as [[{}]]", key));
        return {};
    }
    if (list->size() > count_max) {
        refuse(key, fmt::format("{} tables are too many; the limit is {}", list->size(), count_max));
        return {};
    }
    std::vector<const toml::table*> all;
    for (const toml::node& item : *list) {
        all.push_back(item.as_table());
    }
    return all;
}

void TomlFields::refuse_verbatim(const std::string& message) {
    keep_first_error(error_, own_table(), message);
}

toml::table with_variant(const toml::table& root, const toml::table& changes) {
    toml::table merged = root;
    merged.erase("variant");
    for (const auto& [key, node] : changes) {
        const toml::table* table = node.as_table();
        toml::node* below = merged.get(key.str());
        if (key.str() == "name") {
            continue;
        }
        if (table != nullptr && below != nullptr && below->is_table()) {
            for (const auto& [inner, value] : *table) {
                below->as_table()->insert_or_assign(inner.str(), value);
            }
        } else {
            merged.insert_or_assign(key.str(), node);
        }
    }
    return merged;
}

}  // namespace loyal::lab
