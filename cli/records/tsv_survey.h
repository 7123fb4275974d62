// Who wrote this TSV? `export` writes any bytes as they are, so a carriage return, a quote or a byte that is no UTF-8
// may be data there, and a backslash is an escape. From a spreadsheet each means the opposite. One line cannot tell;
// all lines together mostly do, and otherwise the user is asked. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cli/records/header_row.h"
#include "cli/records/record.h"

namespace loyal::cli {

struct TsvVerdict {
    bool plain = true;  // to be read as `export` writes; otherwise as a table, with:
    bool quotes = false;
    bool escapes = true;
    std::vector<std::string> warnings;
};

class TsvSurvey {
 public:
    // Without its newline; `terminated`: it had one.
    void take(std::string_view line, std::uint64_t number, bool terminated = true);
    // Refuses what can be read in two ways unless `told` says which.
    [[nodiscard]] Answer<TsvVerdict> verdict(const Dialect& told) const;
    // Whether `import` takes these lines byte for byte without being told.
    [[nodiscard]] bool reads_back() const;

 private:
    struct Sign {
        std::uint64_t count = 0;
        std::uint64_t first_line = 0;
        explicit operator bool() const { return count > 0; }
    };
    void see(Sign& sign) const;
    void look_at_bytes(std::string_view field);
    void look_at_quotes(std::string_view field, bool is_key);
    void look_at_backslashes(std::string_view field);

    [[nodiscard]] Answer<void> judge_bytes(TsvVerdict& verdict) const;
    // `saved`: an editor or a spreadsheet has had the file.
    [[nodiscard]] Answer<void> judge_quotes(TsvVerdict& verdict, bool saved) const;
    [[nodiscard]] Answer<void> judge_backslashes(TsvVerdict& verdict, bool saved) const;

    std::uint64_t number_ = 0;
    std::string last_key_;
    std::string legacy_field_;  // the first
    std::string head_;
    bool in_quotes_ = false;
    HeaderSigns header_signs_;
    Sign rows_, unsorted_, header_;
    Sign narrow_, wide_;  // not two columns
    Sign lf_, crlf_, cr_;
    Sign control_, utf8_, legacy_;
    Sign quoted_, quoted_key_, doubled_quote_, needless_quotes_, bare_quote_;
    Sign long_quote_;  // over a tab or the end of a line
    Sign escape_, bad_escape_, windows_path_;
};

}  // namespace loyal::cli
