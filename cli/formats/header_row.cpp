#include "cli/formats/header_row.h"

#include <algorithm>
#include <array>
#include <cctype>

#include <fmt/format.h>

#include "cli/terminal/terminal_text.h"

namespace loyal::cli {

namespace {

constexpr std::size_t column_name_bytes_max = 60;
constexpr std::array usual_column_names{"key", "keys", "name", "id", "value", "values", "val"};
// Each of these alone is also a plausible key or value.
constexpr std::array frequent_column_names{"setting", "settings", "parameter",   "param",   "property", "variable",
                                           "option",  "field",    "attribute",   "item",    "label",    "code",
                                           "path",    "config",   "description", "content", "data",     "text",
                                           "default", "comment",  "schlüssel",   "wert",    "clé",      "nom",
                                           "valeur",  "clave",    "nombre",      "valor",   "chiave",   "valore"};

bool is_words(std::string_view field) {
    return !field.empty() && field.size() <= column_name_bytes_max && std::ranges::all_of(field, [](char c) {
        const auto byte = static_cast<unsigned char>(c);
        return byte >= 0x80 || std::isalpha(byte) != 0 || std::string_view(" _-#()\n").contains(c);
    });
}

bool is_usual_name(std::string_view field) {
    return std::ranges::any_of(usual_column_names, [&](const char* name) { return is_named(field, name); });
}

bool is_frequent_name(std::string_view field) {
    return std::ranges::any_of(frequent_column_names, [&](const char* name) { return is_named(field, name); });
}

bool has_letter(std::string_view field) {
    return std::ranges::any_of(field, [](unsigned char c) { return c >= 0x80 || std::isalpha(c) != 0; });
}

}  // namespace

bool is_padded(std::string_view field) {
    return field.starts_with(' ') || field.ends_with(' ');
}

bool is_named(std::string_view field, std::string_view name) {
    field.remove_prefix(std::min(field.find_first_not_of(' '), field.size()));
    field = field.substr(0, field.find_last_not_of(' ') + 1);
    return std::ranges::equal(field, name,
                              [](unsigned char a, unsigned char b) { return std::tolower(a) == std::tolower(b); });
}

bool is_header_row(std::string_view key, std::string_view value) {
    return (is_named(key, "key") && is_named(value, "value")) || (is_named(key, "value") && is_named(value, "key"));
}

bool could_name_columns(std::string_view key, std::string_view value) {
    return is_words(key) && is_words(value);
}

void HeaderSigns::take(std::string_view key, std::string_view value) {
    if (++rows_ == 1) {
        first_key_ = key.substr(0, column_name_bytes_max + 1);
        first_value_ = value.substr(0, column_name_bytes_max + 1);
        return;
    }
    const bool updates_key = key == first_key_ && value != first_value_;
    const bool repeats_value = rows_ == 2 && key != first_key_ && value == first_value_ && !value.empty();
    recurs_as_data_ = recurs_as_data_ || updates_key || repeats_value;
    words_among_keys_ = words_among_keys_ || is_words(key);
    words_among_values_ = words_among_values_ || is_words(value);
    values_are_numbers_ = values_are_numbers_ && !has_letter(value);
}

bool HeaderSigns::may_be_header(KeyOrder order) const {
    if (rows_ < 2) {
        return order == KeyOrder::any && (is_usual_name(first_key_) || is_frequent_name(first_key_)) &&
               (is_usual_name(first_value_) || is_frequent_name(first_value_));
    }
    if (recurs_as_data_) {
        return false;
    }
    const bool all_words = could_name_columns(first_key_, first_value_);
    const bool stands_out = all_words && !(words_among_keys_ && words_among_values_);
    const bool is_title = first_value_.empty() && first_key_.contains(' ');
    const bool names_columns = is_usual_name(first_key_) || is_usual_name(first_value_) ||
                               (is_frequent_name(first_key_) && is_frequent_name(first_value_));
    const bool above_numbers = rows_ >= rows_to_suspect && values_are_numbers_ && has_letter(first_value_);
    if (order == KeyOrder::any) {
        return is_title || names_columns || above_numbers || stands_out || (all_words && first_key_.size() > 1);
    }
    const bool is_capitalized = stands_out && std::isupper(static_cast<unsigned char>(first_key_.front())) != 0;
    return (is_title && is_words(first_key_)) || is_capitalized || (all_words && (names_columns || above_numbers));
}

std::string HeaderSigns::hint() const {
    return fmt::format(
        R"("{}" and "{}" may be a title or column names; give --header to skip this row, or --no-header to import it)",
        terminal_safe(first_key_, Lines::escaped), terminal_safe(first_value_, Lines::escaped));
}

}  // namespace loyal::cli
