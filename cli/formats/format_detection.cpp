#include "cli/formats/format_detection.h"

#include <algorithm>

#include <fmt/format.h>

#include "cli/formats/env_lines.h"
#include "cli/formats/etcdctl_lines.h"
#include "cli/formats/file_names.h"
#include "cli/formats/header_row.h"
#include "cli/formats/record_format.h"
#include "cli/formats/table_rows.h"

namespace loyal::cli {

namespace {

bool has_any_of(std::string_view text, std::string_view characters) {
    return text.find_first_of(characters) != std::string_view::npos;
}

// Returns true if the line assigns to a name without lowercase letters, as environment variables usually have.
bool assigns_variable(std::string_view line) {
    const std::string_view name = assigned_name(line);
    return !name.empty() && std::ranges::none_of(name, [](char c) { return c >= 'a' && c <= 'z'; });
}

bool has_other_extension(const std::string& name, std::string_view extension) {
    return is_named(unsupported_extension(name).value_or(""), extension);
}

// Returns true if the line starts a YAML document, list or mapping.
bool starts_as_yaml(std::string_view line) {
    const std::size_t end = std::min(line.find_first_of(" \t\r"), line.size());
    const std::string_view word = line.substr(0, end);
    return word == "---" || word == "%YAML" || word == "-" || (word.ends_with(':') && !has_any_of(word, ",;={["));
}

bool is_all_tsv_records(const TextFile& text) {
    Answer<LineReader> lines = text.lines();
    while (lines) {
        const Answer<std::optional<std::string_view>> line = lines->next();
        if (!line || !*line) {
            return line.has_value();
        }
        if (!read_record(**line, RecordFormat::tsv)) {
            break;
        }
    }
    return false;
}

bool parses_as_csv(const TextFile& text, RowSyntax syntax) {
    const auto parses_with = [&](char delimiter) {
        syntax.delimiter = delimiter;
        return read_rows(text, syntax, [](const TableRow&) { return Answer<void>(); }).has_value();
    };
    return parses_with(',') || parses_with(';');
}

// Returns true if `specified` has an option that applies to tables and not to .env files.
bool rules_out_env(Dialect specified) {
    specified.quotes = specified.escapes = specified.comments = std::nullopt;
    return specified.speaks_of_table();
}

// `format` is what the file would otherwise be read as. An export under a YAML name is not YAML.
bool is_yaml(const TextFile& text, const std::string& name, std::string_view line, std::optional<FileFormat> format) {
    if (has_other_extension(name, ".yaml") || has_other_extension(name, ".yml")) {
        return format != FileFormat::json && (starts_as_yaml(line) || !is_all_tsv_records(text));
    }
    return !format_of_name(name) && format.value_or(FileFormat::csv) == FileFormat::csv && starts_as_yaml(line);
}

// Returns true if `loyal export` could have written the text, whose first line is `line`.
bool looks_like_export(const TextFile& text, const std::string& line) {
    return line.starts_with('{') || line.starts_with('[') || line.starts_with("key,value") ||
           (has_any_of(line, "\t") && is_all_tsv_records(text));
}

std::unexpected<Failure> refuse_extension(const std::string& extension) {
    return refuse_input(
        fmt::format("{} files are not supported; convert the file to JSON or CSV, or give --format env if it has only "
                    "NAME=VALUE lines, or --format csv if it is a table",
                    extension));
}

// Releases 0.1.0 and 0.2.0 export TSV to a file named *.csv or *.env. This function decides between TSV and the format
// of the name (`named`) for a file that is valid TSV but whose first line also fits `named`.
Answer<FileFormat> tsv_or_named(const TextFile& text, FileFormat named, Reading& reading) {
    if (named == FileFormat::env) {
        reading.warnings.emplace_back(
            "every line has one tab, so the file is read as TSV; otherwise give --format env");
    } else if (parses_as_csv(text, {})) {
        return refuse_in_line(text.lines_before + 1,
                              "the file is valid both as CSV and as TSV; give --format csv or --format tsv");
    }
    return FileFormat::tsv;
}

Answer<FileFormat> guessed_format(const TextFile& text, const std::string& name, const std::string& line,
                                  const Dialect& specified, Reading& reading) {
    std::optional<FileFormat> format = format_by(name, line, {});
    const std::optional<std::string> unsupported = unsupported_extension(name);
    if (is_yaml(text, name, line, format)) {
        return refuse_in_line(
            text.lines_before + 1,
            fmt::format("YAML is not supported; convert the input to a flat JSON object that maps keys to values{}",
                        unsupported ? "" : ", or give --format csv if it is a table that only starts like YAML"));
    }
    if (format == FileFormat::properties && looks_like_export(text, line)) {
        return refuse_in_line(text.lines_before + 1,
                              "the file is named *.properties, but looks like JSON or a table; give --format with its "
                              "real format, or --format env if it has NAME=VALUE lines");
    }
    const bool table_or_env = format == FileFormat::csv || format == FileFormat::env;
    if (unsupported && table_or_env) {
        return refuse_extension(*unsupported);
    }
    if (table_or_env && has_any_of(line, "\t") && is_all_tsv_records(text)) {
        return tsv_or_named(text, *format, reading);
    }
    if (format == FileFormat::env && format_of_name(name) != FileFormat::env &&
        parses_as_csv(
            text,
            {.quotes = specified.quotes.value_or(true), .trim = specified.trim.value_or(false), .comments = true})) {
        format = FileFormat::csv;  // Rejected below, unless an option confirms it.
    }
    if (format == FileFormat::csv && !assigned_name(line).empty() && format_of_name(name) != FileFormat::csv &&
        !rules_out_env(specified)) {
        return refuse_in_line(text.lines_before + 1,
                              "the input could be NAME=VALUE lines, or a table whose keys contain =; give --format "
                              "env or --format csv");
    }
    if (format) {
        return *format;
    }
    if (looks_like_etcdctl_lines(text)) {
        return FileFormat::etcdctl;
    }
    if (unsupported) {
        return refuse_extension(*unsupported);
    }
    return refuse_in_line(
        text.lines_before + 1,
        "no tab, comma or semicolon between key and value; give --delimiter for another delimiter, --skip N to "
        "skip title lines, or --format etcdctl if keys and values are on separate lines");
}

Answer<void> check_options_apply(FileFormat format, Dialect specified) {
    if (format == FileFormat::etcdctl && specified.leased == LeasedKeys::skip) {
        return refuse_input(
            "--skip-leased cannot work, because the plain output of etcdctl shows no leases; import the output of "
            "`etcdctl get -w json`");
    }
    if (format == FileFormat::properties) {
        specified.escapes.reset();
    }
    const bool needs_table = format == FileFormat::env ? rules_out_env(specified) : specified.speaks_of_table();
    if (needs_table && format != FileFormat::tsv && format != FileFormat::csv) {
        return refuse_input(
            fmt::format("the input is read as {}, so table options such as --columns do not apply; remove them, or "
                        "give --format csv",
                        format == FileFormat::env || format == FileFormat::properties ? "NAME=VALUE lines"
                                                                                      : "JSON or etcdctl output"));
    }
    return {};
}

}  // namespace

std::string first_line_in(LineReader lines) {
    std::string comment;
    for (auto line = lines.next(); line && *line; line = lines.next()) {
        if (is_blank_line(**line)) {
            continue;
        }
        // A line with a tab may be a record of an export, in which # is an ordinary character.
        if (!starts_as_comment(**line) || has_any_of(**line, "\t")) {
            return std::string(**line);
        }
        if (comment.empty()) {
            comment = **line;
        }
    }
    return comment;
}

std::optional<FileFormat> format_by(const std::string& name, std::string_view line, const Dialect& specified) {
    if (specified.delimiter && specified.format.value_or(FileFormat::tsv) == FileFormat::tsv) {
        return *specified.delimiter == '\t' ? FileFormat::tsv : FileFormat::csv;
    }
    if (specified.format) {
        return specified.format;
    }
    if (has_other_extension(name, ".properties")) {
        return FileFormat::properties;
    }
    const std::optional<FileFormat> named = format_of_name(name);
    if (named == FileFormat::jsonl || named == FileFormat::json) {
        return named;
    }
    const bool named_csv = named == FileFormat::csv;
    const bool has_tab = has_any_of(line, "\t");
    const bool opens = line.find_first_of("{[") == line.find_first_not_of(' ') && !line.empty();
    if (opens && !named_csv && (!has_tab || detect_format(name, line) == RecordFormat::jsonl)) {
        return FileFormat::json;
    }
    const bool assigns = !assigned_name(line).empty();
    if (named == FileFormat::env && (!has_tab || assigns || starts_as_comment(line))) {
        return FileFormat::env;
    }
    const std::string_view before_tab = line.substr(0, line.find('\t'));
    const bool tab_in_quotes = named_csv && (before_tab.contains(",\"") || before_tab.contains(";\""));
    if (line.empty() || (has_tab && !tab_in_quotes)) {
        return FileFormat::tsv;
    }
    const bool has_delimiter = has_any_of(line, ",;");
    if (assigns && (!has_delimiter || (!named_csv && assigns_variable(line)))) {
        return FileFormat::env;
    }
    return named_csv || has_delimiter ? std::optional(FileFormat::csv) : std::nullopt;
}

Answer<FileFormat> format_of_file(const TextFile& text, const std::string& name, const Dialect& specified,
                                  Reading& reading) {
    Chunks chunks(text);
    const std::string head(TRY(chunks.next()));
    const std::string line = first_line_in(LineReader(-1, head));
    const std::optional<FileFormat> given =
        specified.format || specified.delimiter ? format_by(name, line, specified) : std::nullopt;
    const FileFormat format =
        TRY(given ? Answer<FileFormat>(*given) : guessed_format(text, name, line, specified, reading));
    TRY(check_options_apply(format, specified));
    return format;
}

}  // namespace loyal::cli
