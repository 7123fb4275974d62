#include "cli/formats/field_splitter.h"

#include <algorithm>

namespace loyal::cli {

bool FieldSplitter::read(std::string_view text, std::vector<std::string>& fields) {
    return std::ranges::all_of(text, [&](char next) { return read(next, fields); });
}

bool FieldSplitter::finish(std::vector<std::string>& fields) {
    return state_ != State::quoted && read('\n', fields);
}

bool FieldSplitter::read(char next, std::vector<std::string>& fields) {
    const bool is_quote = syntax_.quotes && next == '"';
    if (state_ == State::quoted && is_quote) {
        state_ = State::after_quote;
    } else if (state_ == State::quoted || (state_ == State::after_quote && is_quote)) {
        field_ += next;
        state_ = State::quoted;
    } else if (next == '\r' || next == '\n') {
        if (state_ != State::before_row) {
            end_field(fields);
        }
        state_ = State::before_row;
    } else if (next == syntax_.delimiter) {
        end_field(fields);
        state_ = State::before_field;
    } else if (next == ' ' && syntax_.trim && state_ != State::unquoted) {
        state_ = state_ == State::after_quote ? State::after_closed : state_;
    } else if (state_ == State::after_quote || state_ == State::after_closed ||
               (state_ == State::unquoted && is_quote)) {
        return false;
    } else if (is_quote) {
        state_ = State::quoted;
    } else {
        field_ += next;
        state_ = State::unquoted;
    }
    return true;
}

void FieldSplitter::end_field(std::vector<std::string>& fields) {
    if (state_ == State::unquoted && syntax_.trim) {
        field_.erase(field_.find_last_not_of(' ') + 1);
    }
    if (fields.size() < fields_max_) {
        fields.push_back(field_);
    }
    field_.clear();
}

}  // namespace loyal::cli
