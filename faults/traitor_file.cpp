#include "faults/traitor_file.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/files.h"
#include "base/limits.h"
#include "base/nesting.h"
#include "base/safe_text.h"
#include "crypto/identity.h"

namespace loyal::faults {
namespace {

constexpr std::string_view script_prefix = "script=", content_marker = ":base64:";
constexpr std::size_t commented_file_bytes_max = 64 * 1024, file_name_bytes_max = 32;
constexpr std::size_t bracket_depth_max = 8, file_error_bytes_max = 600;
static_assert(traitor_file_bytes_max / 3 * 4 + 300 < limits::control_command_bytes_max);

bool fits_file_name(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '-' ||
           c == '_';
}

std::string_view path_in(std::string_view word) {
    return word.starts_with(script_prefix) ? word.substr(script_prefix.size()) : word;
}

Result<std::string> load_traitor_file(const std::filesystem::path& path) {
    Bytes buffer(commented_file_bytes_max);
    const auto size = read_file(path, buffer, Secrecy::open_to_all);
    if (!size) {
        return fail(Errc::invalid_argument, "traitor file: " + size.error().message);
    }
    return pack_traitor_file({path.filename().string(), string_of(ByteView(buffer).first(*size))});
}

}  // namespace

std::unexpected<Error> fail_at_line(std::string_view file, std::size_t line, std::string_view why) {
    const std::string message = fmt::format("{}, line {}: {}", file, line, why.substr(0, file_error_bytes_max));
    return fail(Errc::invalid_argument, terminal_safe(message, Lines::escaped));
}

Result<std::string> stripped_text(const TraitorFile& file) {
    const std::string_view text = file.text;
    std::string out;
    const auto refuse_here = [&](const std::string& why) {
        return fail_at_line(file.name, 1 + static_cast<std::size_t>(std::ranges::count(out, '\n')), why);
    };
    if (text.contains('\0')) {
        return refuse_here("the file is UTF-16 or binary; save it as UTF-8");
    }
    std::size_t depth = 0;
    char quote = 0;  // The character that opened the current string.
    for (std::size_t at = text.starts_with("\xEF\xBB\xBF") ? 3 : 0; at < text.size(); ++at) {
        const char c = text[at];
        if (c == '\r' || c == '\n') {
            at += text.substr(at, 2) == "\r\n" ? 1 : 0;
            out.erase(out.find_last_not_of(" \t") + 1);
            out += '\n';
            quote = 0;
        } else if (c == '#' && quote == 0) {
            at = std::min(text.find_first_of("\r\n", at), text.size()) - 1;
        } else if (static_cast<unsigned char>(c) > '~' || c == '\\' || text.substr(at, 3) == R"(""")" ||
                   text.substr(at, 3) == "'''") {
            // No valid value needs these, and without them a string ends at the next quote.
            return refuse_here(
                "outside comments, use only plain ASCII: no curly or triple quotes, no-break spaces or backslashes");
        } else {
            out += c;
            if (quote != 0) {
                quote = c == quote ? '\0' : quote;
            } else if (c == '"' || c == '\'') {
                quote = c;
            } else if ((c == '[' || c == '{') && ++depth > bracket_depth_max) {
                return refuse_here(fmt::format("brackets are nested more than {} deep", bracket_depth_max));
            } else if ((c == ']' || c == '}') && depth > 0) {
                --depth;
            }
        }
        if (out.size() > traitor_file_bytes_max) {
            return refuse_here(fmt::format("the file exceeds {} bytes here, not counting comments; use fewer rules",
                                           traitor_file_bytes_max));
        }
    }
    if (const auto line = line_of_deep_toml_key(out)) {
        return fail_at_line(file.name, *line, fmt::format("a key has more than {} dotted parts", toml_key_parts_max));
    }
    return out;
}

Result<std::string> pack_traitor_file(const TraitorFile& file) {
    std::string name = file.name.substr(0, file_name_bytes_max);
    std::ranges::replace_if(name, [](char c) { return !fits_file_name(c); }, '_');
    const std::string text = TRY(stripped_text(file));
    return fmt::format("{}{}{}{}", script_prefix, name, content_marker, crypto::to_base64(view_of(text)));
}

Result<TraitorFile> unpack_traitor_file(std::string_view argument) {
    const std::size_t marker = argument.find(content_marker);
    if (marker == std::string_view::npos) {
        return fail(Errc::invalid_argument,
                    "a path is not accepted here; name the traitor file in `loyal traitor`, in `loyald --fault` or in "
                    "a scenario file");
    }
    const std::string_view name = argument.substr(0, marker);
    const auto text = crypto::from_base64(argument.substr(marker + content_marker.size()));
    if (!text || name.empty() || name.size() > file_name_bytes_max || !std::ranges::all_of(name, fits_file_name)) {
        return fail(Errc::invalid_argument,
                    fmt::format("expected NAME:base64:CONTENT, with a name of 1 to {} letters, digits, dots, dashes "
                                "or underscores",
                                file_name_bytes_max));
    }
    return TraitorFile{std::string(name), string_of(*text)};
}

bool names_traitor_file(std::string_view word) {
    return word.starts_with(script_prefix) ? word != script_prefix && !word.contains(content_marker)
                                           : word.ends_with(".toml") && !word.contains('=');
}

Result<std::string> load_traitor_files(std::string_view line, const std::filesystem::path& directory) {
    std::error_code ignored;
    const bool is_one_path = names_traitor_file(line) && std::filesystem::exists(directory / path_in(line), ignored);
    std::string loaded;
    for (const std::string_view word : is_one_path ? Words{line} : words_of_line(line)) {
        loaded += loaded.empty() ? "" : " ";
        if (names_traitor_file(word)) {
            loaded += TRY(load_traitor_file(directory / path_in(word)));
        } else {
            loaded += word;
        }
    }
    return loaded;
}

std::string without_file_content(std::string line) {
    for (auto at = line.find(script_prefix); at != std::string::npos; at = line.find(script_prefix, at + 1)) {
        const std::size_t end = std::min(line.find(' ', at), line.size());
        if (const std::size_t marker = line.find(content_marker, at); marker < end) {
            line.erase(marker, end - marker);
        }
    }
    return line;
}

}  // namespace loyal::faults
