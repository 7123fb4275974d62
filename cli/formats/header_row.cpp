#include "cli/formats/header_row.h"

#include <algorithm>
#include <array>
#include <cctype>

#include <fmt/format.h>

#include "cli/terminal/terminal_text.h"

namespace loyal::cli {

namespace {

constexpr std::array key_column_names{"key", "name", "id", "setting", "parameter", "property", "variable", "option"};
constexpr std::size_t shown_cell_columns = 60;

std::string_view without_padding(std::string_view field) {
    field.remove_prefix(std::min(field.find_first_not_of(' '), field.size()));
    return field.substr(0, field.find_last_not_of(' ') + 1);
}

bool is_year_cell(std::string_view cell) {
    return cell.size() == 4 && (cell.starts_with("19") || cell.starts_with("20"));
}

// Returns true for a number or version, such as -5, 1.50 or 1:2.3-1ubuntu2. Years and dates often name columns.
bool is_number_cell(std::string_view cell) {
    constexpr std::string_view decimal_digits = "0123456789";
    cell.remove_prefix(cell.starts_with('-') || cell.starts_with('+') ? 1 : 0);
    const std::size_t digits = std::min(cell.find_first_not_of(decimal_digits), cell.size());
    const std::string_view last_part = cell.substr(cell.find_last_of(".-") + 1);
    if (digits == 0 || is_year_cell(cell.substr(0, digits)) || is_year_cell(last_part) || cell.contains(' ')) {
        return false;
    }
    const std::string_view rest = cell.substr(digits);
    return rest.empty() || (rest.find_first_of(".,:-") == 0 && rest.find_first_of(decimal_digits) == 1);
}

// Returns true for app/name or /etc/hosts, but not for a column name such as Country/Region or "speed km/h".
bool is_path_cell(std::string_view cell) {
    const std::size_t end = cell.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-.");
    return end != std::string_view::npos && cell[end] == '/' && !cell.contains(' ');
}

bool cannot_name_column(std::string_view cell) {
    return is_number_cell(cell) || cell.contains("://") || cell.starts_with("{\"") || cell.contains("\\x{");
}

std::string shown_cell(std::string_view cell) {
    return shortened_to_columns(terminal_safe(cell, Lines::escaped), shown_cell_columns);
}

}  // namespace

bool is_padded(std::string_view field) {
    return field.starts_with(' ') || field.ends_with(' ');
}

bool is_named(std::string_view field, std::string_view name) {
    return std::ranges::equal(without_padding(field), name,
                              [](unsigned char a, unsigned char b) { return std::tolower(a) == std::tolower(b); });
}

bool is_key_value_header(std::string_view key, std::string_view value) {
    return (is_named(key, "key") && is_named(value, "value")) || (is_named(key, "value") && is_named(value, "key"));
}

RowKind kind_of_row(std::string_view key, std::string_view value) {
    const auto names_key = [key](const char* name) { return is_named(key, name); };
    if (is_key_value_header(key, value) ||
        (is_named(value, "value") && std::ranges::any_of(key_column_names, names_key))) {
        return RowKind::header;
    }
    const bool is_record = is_path_cell(without_padding(key)) || cannot_name_column(without_padding(key)) ||
                           cannot_name_column(without_padding(value));
    return is_record ? RowKind::record : RowKind::ambiguous;
}

std::string header_prompt(std::string_view key, std::string_view value) {
    return fmt::format(R"("{}" and "{}" could be column names or a record; give --header to skip this row, )"
                       "--no-header to import it, or --skip N if the table starts below a title",
                       shown_cell(key), shown_cell(value));
}

}  // namespace loyal::cli
