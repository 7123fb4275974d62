// FieldSplitter splits the text of a table into fields. It follows RFC 4180, but accepts any delimiter and line ending.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cli/formats/table_rows.h"

namespace loyal::cli {

class FieldSplitter {
 public:
    // A row keeps at most `fields_max` fields; further ones are dropped.
    FieldSplitter(const RowSyntax& syntax, std::size_t fields_max) : syntax_(syntax), fields_max_(fields_max) {}

    // Reads more text, and appends each field that it completes to `fields`. Returns false if a quote is misplaced.
    [[nodiscard]] bool read(std::string_view text, std::vector<std::string>& fields);
    // Completes the last row. Returns false if a quote is not closed.
    [[nodiscard]] bool finish(std::vector<std::string>& fields);
    [[nodiscard]] bool is_between_rows() const { return state_ == State::before_row; }

 private:
    enum class State : std::uint8_t {
        before_row,
        before_field,
        unquoted,
        quoted,
        after_quote,   // The quote either closes the field or is the first of a pair.
        after_closed,  // Spaces have followed the closing quote.
    };

    [[nodiscard]] bool read(char next, std::vector<std::string>& fields);
    void end_field(std::vector<std::string>& fields);

    RowSyntax syntax_;
    std::size_t fields_max_;
    State state_ = State::before_row;
    std::string field_;
};

}  // namespace loyal::cli
