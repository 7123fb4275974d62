#include "cli/formats/record_format.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "cli/formats/json_records.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/output.h"

namespace loyal::cli {

namespace {

void append_escaped(std::string& line, ByteView bytes) {
    const std::string_view text = text_of(bytes);
    if (!text.contains('\t') && !text.contains('\n') && !text.contains('\\')) {
        line += text;  // Three searches are several times faster than the loop below.
        return;
    }
    for (const char c : text) {
        switch (c) {
            case '\t': line += "\\t"; break;
            case '\n': line += "\\n"; break;
            case '\\': line += "\\\\"; break;
            default: line.push_back(c);
        }
    }
}

Answer<Record> read_tsv(std::string_view line) {
    const std::size_t tab = line.find('\t');
    if (tab == std::string_view::npos) {
        return refuse_input("no tab between key and value");
    }
    if (line.find('\t', tab + 1) != std::string_view::npos) {
        return refuse_input("more than one tab; write a tab inside a key or value as \\x{09}");
    }
    Bytes key = TRY(unescape(line.substr(0, tab), "key"));
    Bytes value = TRY(unescape(line.substr(tab + 1), "value"));
    return checked_record(std::move(key), std::move(value));
}

}  // namespace

bool starts_with_hex_escape(std::string_view text) {
    return text.size() >= 6 && text.starts_with("\\x{") && hex_digit(text[3]) >= 0 && hex_digit(text[4]) >= 0 &&
           text[5] == '}';
}

Answer<Bytes> unescape(std::string_view text, std::string_view what) {
    Bytes bytes;
    bytes.reserve(text.size());
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] != '\\') {
            bytes.push_back(static_cast<std::uint8_t>(text[i]));
            continue;
        }
        if (const std::string_view hex = text.substr(i, 6); starts_with_hex_escape(hex)) {
            bytes.push_back(static_cast<std::uint8_t>(hex_digit(hex[3]) * 16 + hex_digit(hex[4])));
            i += hex.size() - 1;
            continue;
        }
        const char escape = ++i < text.size() ? text[i] : '\0';
        switch (escape) {
            case 't': bytes.push_back('\t'); break;
            case 'n': bytes.push_back('\n'); break;
            case '\\': bytes.push_back('\\'); break;
            default:
                return refuse_input(fmt::format(
                    "the {} contains a backslash that is not part of \\t, \\n, \\\\ or \\x{{HH}}; give --no-escapes "
                    "to import backslashes literally",
                    what));
        }
    }
    return bytes;
}

bool is_blank_line(std::string_view line) {
    line.remove_suffix(line.ends_with('\r') ? 1 : 0);
    return line.find_first_not_of(' ') == std::string_view::npos ||
           line.find_first_not_of('\t') == std::string_view::npos;
}

bool starts_as_comment(std::string_view line) {
    const std::size_t first = line.find_first_not_of(' ');
    return first != std::string_view::npos && line[first] == '#';
}

std::string write_record(ByteView key, ByteView value, RecordFormat format) {
    if (format == RecordFormat::jsonl) {
        return Json{{"key", json_of(key)}, {"value", json_of(value)}}.dump();
    }
    std::string line;
    line.reserve(key.size() + value.size() + 1);
    append_escaped(line, key);
    line.push_back('\t');
    append_escaped(line, value);
    return line;
}

Answer<Record> read_record(std::string_view line, RecordFormat format) {
    return format == RecordFormat::tsv ? read_tsv(line) : read_json_line(line);
}

RecordFormat detect_format(std::string_view path, std::string_view first_line) {
    const std::size_t dot = path.rfind('.');
    const std::string_view extension = dot == std::string_view::npos ? "" : path.substr(dot);
    if (extension == ".jsonl" || extension == ".ndjson" || extension == ".json") {
        return RecordFormat::jsonl;
    }
    if (extension == ".tsv") {
        return RecordFormat::tsv;
    }
    // A TSV key may also start with a brace. A line that contains a tab and is not valid JSON is therefore taken as
    // TSV.
    const bool brace = first_line.starts_with('{');
    const bool tab = first_line.contains('\t');
    return brace && (!tab || Json::accept(first_line.begin(), first_line.end())) ? RecordFormat::jsonl
                                                                                 : RecordFormat::tsv;
}

}  // namespace loyal::cli
