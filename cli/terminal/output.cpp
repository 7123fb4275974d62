#include "cli/terminal/output.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "cli/terminal/terminal_text.h"
#include "crypto/identity.h"

namespace loyal::cli {

namespace {

// A column of numbers is padded on the left, so a very long run of digits counts as text.
bool is_number(const std::string& cell) {
    return !cell.empty() && cell.size() <= cell_columns_max && std::ranges::all_of(cell, [](char c) {
        return std::isdigit(static_cast<unsigned char>(c)) != 0 || c == '.' || c == '-' || c == '+';
    });
}

}  // namespace

Json json_of(const std::vector<consensus::ReplicaId>& replicas) {
    Json list = Json::array();
    for (const consensus::ReplicaId replica : replicas) {
        list.push_back(replica.value);
    }
    return list;
}

std::int64_t age_ms(consensus::Hlc timestamp) {
    const auto now =
        std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch());
    return now.count() - static_cast<std::int64_t>(timestamp.wall_ms());
}

std::string text_in_form(ByteView bytes, TextForm form) {
    switch (form) {
        case TextForm::hex: return to_hex(bytes);
        case TextForm::base64: return crypto::to_base64(bytes);
        case TextForm::plain: break;
    }
    return string_of(bytes);
}

std::string printable(ByteView bytes, TextForm form) {
    if (form != TextForm::plain) {
        return text_in_form(bytes, form);
    }
    return terminal_safe(text_of(bytes), Lines::escaped);
}

std::string listed_key(ByteView key, TextForm form) {
    return form == TextForm::plain && output_is_terminal() ? shown_key(text_of(key)) : printable(key, form);
}

std::string listed_value(ByteView value, TextForm form) {
    return form == TextForm::plain && output_is_terminal() ? shown_text(text_of(value)) : printable(value, form);
}

std::string key_for(Audience audience, ByteView key) {
    return audience == Audience::person ? shown_key(text_of(key)) : printable(key, TextForm::plain);
}

std::string value_for(Audience audience, ByteView value) {
    return audience == Audience::person && !is_plain_word(text_of(value)) ? quoted_text(text_of(value))
                                                                          : printable(value, TextForm::plain);
}

std::string table(const std::vector<std::vector<std::string>>& rows) {
    return table(rows, output_is_terminal() ? cell_columns_max : SIZE_MAX);
}

std::string table(std::vector<std::vector<std::string>> rows, std::size_t cell_columns) {
    std::vector<std::size_t> widths;
    std::vector<bool> numeric;
    for (std::size_t r = 0; r < rows.size(); ++r) {
        widths.resize(std::max(widths.size(), rows[r].size()), 0);
        numeric.resize(widths.size(), true);
        for (std::size_t c = 0; c < rows[r].size(); ++c) {
            if (rows[r][c].size() > cell_columns) {
                rows[r][c] = shortened_to_columns(rows[r][c], cell_columns);
            }
            widths[c] = std::max(widths[c], columns_of(rows[r][c]));
            numeric[c] = numeric[c] && (r == 0 || is_number(rows[r][c]));
        }
    }
    std::string text;
    for (const auto& row : rows) {
        std::string line;
        for (std::size_t c = 0; c < row.size(); ++c) {
            const bool is_padded = numeric[c] || c + 1 < row.size();
            const std::string padding(is_padded ? widths[c] - columns_of(row[c]) : 0, ' ');
            line += (c == 0 ? "" : "  ");
            line += numeric[c] ? padding + row[c] : row[c] + padding;
        }
        line.erase(line.find_last_not_of(' ') + 1);
        text += line + "\n";
    }
    return text;
}

void print(std::string_view text) {
    if (output_is_terminal()) {
        const std::string safe = terminal_safe(text, Lines::kept);
        (void)std::fwrite(safe.data(), 1, safe.size(), stdout);
        return;
    }
    (void)std::fwrite(text.data(), 1, text.size(), stdout);
}

void print_json(const Json& document) {
    std::string text = document.dump(-1, ' ', false, Json::error_handler_t::replace);
    if (output_is_terminal() && terminal_safe(text, Lines::escaped) != text) {
        text = document.dump(-1, ' ', true, Json::error_handler_t::replace);  // \uNNNN is JSON, \xNN is not
    }
    print(text + "\n");
}

void print_error(std::string_view text) {
    print_control(terminal_safe(text, Lines::kept));
}

void print_control(std::string_view text) {
    (void)std::fwrite(text.data(), 1, text.size(), stderr);
    (void)std::fflush(stderr);
}

std::size_t error_terminal_columns() {
    winsize size{};
    return ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 20 ? size.ws_col : 80U;
}

bool output_is_terminal() {
    return ::isatty(STDOUT_FILENO) == 1;
}

bool error_is_terminal() {
    return ::isatty(STDERR_FILENO) == 1;
}

bool input_is_terminal() {
    return ::isatty(STDIN_FILENO) == 1;
}

Answer<void> finish_output() {
    errno = 0;
    if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) {
        return refuse(Exit::internal, "io",
                      fmt::format("cannot write to standard output: {}",
                                  errno == 0 ? "an earlier write failed" : std::strerror(errno)));
    }
    return {};
}

}  // namespace loyal::cli
