// Heuristics for deciding whether the first row of an imported table is a header row. Only the column names "key" and
// "value" identify a header with certainty. This code does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace loyal::cli {

// Returns true if `field` equals `name`, ignoring case and any spaces around `field`.
[[nodiscard]] bool is_named(std::string_view field, std::string_view name);
[[nodiscard]] bool is_header_row(std::string_view key, std::string_view value);
// Returns true if `field` starts or ends with a space.
[[nodiscard]] bool is_padded(std::string_view field);

// Returns true if both fields are short texts without digits.
[[nodiscard]] bool could_name_columns(std::string_view key, std::string_view value);

// `ascending` is the order of every TSV export.
enum class KeyOrder : std::uint8_t { any, ascending };

class HeaderSigns {
 public:
    // With ascending keys, the rows after this many can only clear the first row of suspicion.
    static constexpr std::size_t rows_to_suspect = 3;

    // Examines the next row. Call this for every row of the table, in order.
    void take(std::string_view key, std::string_view value);
    // Returns true if the first row might be a header or title. Any of these signs is enough:
    // - It contains a common column name such as "id", or two words that often name columns, such as "Setting".
    // - It has text above a column of numbers.
    // - It looks like a title: a phrase in the key column and no value.
    // - It is all words. With ascending keys, it must also be capitalized, and one column must have no other words.
    [[nodiscard]] bool may_be_header(KeyOrder order) const;
    [[nodiscard]] std::string hint() const;

 private:
    std::string first_key_;
    std::string first_value_;
    std::uint64_t rows_ = 0;
    // True if the key in some row after the first looks like a column name: short text without digits.
    bool words_among_keys_ = false;
    bool words_among_values_ = false;
    bool values_are_numbers_ = true;  // in all rows after the first
    // True if a later row gives the first key another value, or the second row has the value of the first.
    bool recurs_as_data_ = false;
};

}  // namespace loyal::cli
