#include "cli/data/export_file.h"

#include <algorithm>

#include <fmt/format.h>

#include "cli/formats/export_format.h"
#include "cli/formats/line_reader.h"

namespace loyal::cli {

namespace {

// Returns the next line, or the next row of CSV, in which a quoted field may span lines. Returns nullopt at the end.
Answer<std::optional<std::string>> next_entry(LineReader& lines, FileFormat format) {
    std::optional<std::string> entry;
    for (bool in_quotes = false; !entry || in_quotes;) {
        const std::optional<std::string_view> line = TRY(lines.next());
        if (!line) {
            break;
        }
        (entry ? entry->append("\n") : entry.emplace()).append(*line);
        if (entry->size() > line_bytes_max) {
            return refuse_in_line(lines.number(), "a quote is not closed");
        }
        in_quotes = format == FileFormat::csv && in_quotes != (std::ranges::count(*line, '"') % 2 == 1);
    }
    return entry;
}

bool is_cut_short(const std::string& entry, const LineReader& lines, FileFormat format) {
    return !lines.terminated() || (format == FileFormat::csv && std::ranges::count(entry, '"') % 2 == 1);
}

// Returns exit code 7 for every error of an open file.
Failure export_write_failure(const Error& error) {
    return {Exit::internal, error.code == Errc::disk_full ? "disk_full" : "io", error.message};
}

}  // namespace

Answer<ExportFile> ExportFile::create(const std::filesystem::path& path) {
    Result<OutputFile> file = OutputFile::create_resumable(path);
    if (!file && file.error().code == Errc::conflict) {
        return refuse(
            Exit::usage, "conflict",
            fmt::format("{} already exists; choose another file name, or use --resume to continue an earlier export",
                        path.string()));
    }
    if (!file) {
        return refuse_input(file.error().message);
    }
    return ExportFile(std::move(*file));
}

Answer<OutputFile> ExportFile::lock(const std::filesystem::path& path) {
    return OutputFile::resume(path).transform_error([](const Error& error) {
        return Failure{Exit::usage, error.code == Errc::conflict ? "conflict" : "bad_input", error.message};
    });
}

Answer<ExportFile> ExportFile::resume(OutputFile file, FileFormat format, ByteView prefix) {
    ExportFile opened(std::move(file));
    TRY(opened.check(format, prefix));
    return opened;
}

Answer<void> ExportFile::check_record(std::string_view text, FileFormat format, ByteView prefix) {
    Record record = TRY(read_export_entry(text, format));
    if (last_key_ && record.key <= *last_key_) {
        return refuse_input("the key does not sort after the previous key");
    }
    if (!std::ranges::starts_with(record.key, prefix)) {
        return refuse_input("the key does not begin with the prefix given by --prefix");
    }
    last_key_ = std::move(record.key);
    ++records_;
    return {};
}

Answer<void> ExportFile::check(FileFormat format, ByteView prefix) {
    LineReader lines(file_.descriptor());
    const auto wrong = [&](const std::string& why) {
        return refuse_input(
            fmt::format("{}: line {}: {}; cannot resume this export from that file, which was left unchanged",
                        path_.string(), lines.number(), why));
    };
    const std::string_view opening = export_opening(format);
    for (bool closed = false;;) {
        const Answer<std::optional<std::string>> next = next_entry(lines, format);
        if (!next) {
            return refuse_input(
                fmt::format("{}: {}; the file was left unchanged", path_.string(), next.error().message));
        }
        if (!*next) {
            break;
        }
        std::string_view entry = **next;
        if (closed) {
            return wrong("unexpected text after the end of the array");
        }
        if (bytes_ == 0 && !opening.empty() && entry != opening) {
            return wrong(
                fmt::format("expected the line {} (if the export was begun in another format, give --format {})",
                            opening, format == FileFormat::csv ? "tsv" : "jsonl"));
        }
        if (is_cut_short(**next, lines, format)) {
            if (bytes_ == 0) {  // without one complete line, this may be an unrelated file
                return wrong("the file contains no complete record (delete it to start over)");
            }
            break;
        }
        if (bytes_ == 0 && !opening.empty()) {
            bytes_ = lines.offset();
            continue;
        }
        closed = format == FileFormat::json && entry == "]";
        if (closed) {
            continue;
        }
        // In a JSON array, the comma and newline after a record are written with the next record.
        std::size_t separator = 0;
        if (format == FileFormat::json) {
            separator = entry.ends_with(',') ? 2 : 1;
            entry.remove_suffix(separator - 1);
        }
        if (const Answer<void> checked = check_record(entry, format, prefix); !checked) {
            return wrong(checked.error().message);
        }
        bytes_ = lines.offset() - separator;
    }
    return file_.continue_after(bytes_).transform_error(export_write_failure);
}

Answer<void> ExportFile::append(std::string_view text) {
    return file_.write(view_of(text)).transform_error(export_write_failure);
}

Answer<void> ExportFile::sync() {
    return file_.commit().transform_error(export_write_failure);
}

}  // namespace loyal::cli
