// Whether the first row of a table names its columns. Only "key" and "value" surely do. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace loyal::cli {

// Whatever its case and the blanks around it.
[[nodiscard]] bool is_named(std::string_view field, std::string_view name);
[[nodiscard]] bool is_header_row(std::string_view key, std::string_view value);

class HeaderSigns {
 public:
    // Each row, in order.
    void take(std::string_view key, std::string_view value);
    // The first row has a usual name of a column, or is words above a column that has none, or words without a value.
    [[nodiscard]] bool may_be_header() const;
    [[nodiscard]] std::string question() const;

 private:
    std::string first_key_;
    std::string first_value_;
    std::uint64_t rows_ = 0;
    bool words_among_keys_ = false;  // below the first row
    bool words_among_values_ = false;
};

}  // namespace loyal::cli
