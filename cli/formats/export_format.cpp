#include "cli/formats/export_format.h"

#include <fmt/format.h>

#include "cli/formats/csv_record.h"
#include "cli/formats/file_names.h"
#include "cli/formats/record_format.h"
#include "cli/formats/tsv_export.h"

namespace loyal::cli {

Answer<FileFormat> export_format_of(const std::string& path) {
    const std::optional<FileFormat> named = format_of_name(path);
    const std::optional<std::string> unsupported = unsupported_extension(path);
    if (unsupported || named == FileFormat::env) {
        return refuse_input(
            fmt::format("cannot export to a {} file; use a name that ends in .tsv, .csv, .jsonl or "
                        ".json, or give --format to write one of those formats under this name",
                        unsupported.value_or(".env")));
    }
    return named.value_or(FileFormat::tsv);
}

std::string_view export_opening(FileFormat format) {
    if (format == FileFormat::csv) {
        return csv_header;
    }
    return format == FileFormat::json ? "[" : "";
}

std::string export_entries(std::span<const Record> records, FileFormat format, bool first) {
    std::string text;
    for (const Record& record : records) {
        switch (format) {
            case FileFormat::csv: text += write_csv_record(record.key, record.value) + "\n"; break;
            case FileFormat::json:
                text += (first ? "" : ",\n") + write_record(record.key, record.value, RecordFormat::jsonl);
                break;
            case FileFormat::jsonl: text += write_record(record.key, record.value, RecordFormat::jsonl) + "\n"; break;
            default: text += write_tsv_line(record, first) + "\n";
        }
        first = false;
    }
    return text;
}

std::string_view export_closing(FileFormat format, bool empty) {
    if (format != FileFormat::json) {
        return "";
    }
    return empty ? "]\n" : "\n]\n";
}

Answer<Record> read_export_entry(std::string_view text, FileFormat format) {
    if (format == FileFormat::csv) {
        return read_csv_record(text);
    }
    return read_record(text, format == FileFormat::tsv ? RecordFormat::tsv : RecordFormat::jsonl);
}

}  // namespace loyal::cli
