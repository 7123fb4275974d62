// Heuristics for deciding whether the first row of an imported table is a header row. Only the column names "key" and
// "value" identify a header with certainty. This code does no I/O.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace loyal::cli {

// Returns true if `field` equals `name`, ignoring case and any spaces around `field`.
[[nodiscard]] bool is_named(std::string_view field, std::string_view name);
[[nodiscard]] bool is_header_row(std::string_view key, std::string_view value);
// Returns true if `field` starts or ends with a space.
[[nodiscard]] bool is_padded(std::string_view field);

class HeaderSigns {
 public:
    // Examines the next row. Call this for every row of the table, in order.
    void take(std::string_view key, std::string_view value);
    // Returns true if the table has several rows and the first one might be a header or title. Any of these signs is
    // enough:
    // - The first row contains a common column name such as "id".
    // - The first row is all words, but one column has no words in later rows (only numbers, for example).
    // - The first row looks like a title: a phrase in the key column and no value.
    // - Both fields of the first row are words that often name columns, such as "Setting" and "Description".
    [[nodiscard]] bool may_be_header() const;
    // Returns true on weaker signs, which justify only a warning: the first row is all words, or it has text above a
    // column of numbers.
    [[nodiscard]] bool resembles_header() const;
    [[nodiscard]] std::string hint() const;

 private:
    std::string first_key_;
    std::string first_value_;
    std::uint64_t rows_ = 0;
    // True if the key in some row after the first looks like a column name: short text without digits.
    bool words_among_keys_ = false;
    bool words_among_values_ = false;
    bool values_are_numbers_ = true;  // in all rows after the first
};

}  // namespace loyal::cli
