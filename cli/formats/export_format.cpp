#include "cli/formats/export_format.h"

#include <fmt/format.h>

#include "cli/formats/csv_record.h"
#include "cli/formats/file_names.h"
#include "cli/formats/record_format.h"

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

std::string export_entry(ByteView key, ByteView value, FileFormat format, bool first) {
    switch (format) {
        case FileFormat::csv: return write_csv_record(key, value) + "\n";
        case FileFormat::json: return (first ? "" : ",\n") + write_record(key, value, RecordFormat::jsonl);
        case FileFormat::jsonl: return write_record(key, value, RecordFormat::jsonl) + "\n";
        default: return write_record(key, value, RecordFormat::tsv) + "\n";
    }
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
