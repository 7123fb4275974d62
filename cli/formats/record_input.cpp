#include "cli/formats/record_input.h"

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "cli/formats/encoding.h"
#include "cli/formats/env_lines.h"
#include "cli/formats/etcdctl_lines.h"
#include "cli/formats/format_detection.h"
#include "cli/formats/json_records.h"
#include "cli/formats/properties_lines.h"
#include "cli/formats/repeated_keys.h"
#include "cli/formats/table_records.h"

namespace loyal::cli {

namespace {

std::optional<std::uint64_t> size_of_file(int descriptor) {
    struct stat status{};
    const bool regular = ::fstat(descriptor, &status) == 0 && S_ISREG(status.st_mode);
    return regular ? std::optional(static_cast<std::uint64_t>(status.st_size)) : std::nullopt;
}

void go_on_with(RecordInput& input, FileHandle copy) {
    input.copy = std::move(copy);
    input.text = {input.copy.get()};
    input.size = size_of_file(input.copy.get());
}

Answer<TsvVerdict> survey_all(LineReader lines, const Dialect& specified) {
    TsvSurvey survey;
    for (;;) {
        const std::optional<std::string_view> line = TRY(lines.next());
        if (!line) {
            return survey.verdict(specified);
        }
        survey.take(*line, lines.number(), lines.terminated());
    }
}

// Returns the record format of a pipe that can be streamed, judging by its first lines, or nullopt if it must be
// converted.
std::optional<RecordFormat> streamed_format(const std::string& first_lines, const std::string& name,
                                            const Dialect& specified) {
    const LineReader lines(-1, first_lines);
    const std::string first = first_line_in(lines);
    const std::optional<FileFormat> format = format_by(name, first, specified);
    if (first.empty() || !format) {
        return std::nullopt;
    }
    if (*format == FileFormat::tsv) {
        const Answer<TsvVerdict> verdict = survey_all(lines, specified);
        return verdict && verdict->is_export_format() ? std::optional(RecordFormat::tsv) : std::nullopt;
    }
    return is_json(*format) && !specified.speaks_of_table() && read_json_line(first)
               ? std::optional(RecordFormat::jsonl)
               : std::nullopt;
}

// Converts the input to UTF-8 if necessary. A byte order mark overrides --encoding, because it is more reliable.
Answer<void> decode_input(RecordInput& input, Dialect& dialect) {
    Chunks chunks(input.text);
    const std::string marked = TRY(chunks.next().and_then(encoding_of));
    dialect.encoding = marked.empty() ? dialect.encoding : marked;
    if (!dialect.encoding.empty()) {
        FileHandle decoded = TRY(decoded_copy(input.text, dialect.encoding, input.reading));
        go_on_with(input, std::move(decoded));
    }
    return {};
}

Answer<void> skip_lines(TextFile& text, std::uint64_t count) {
    LineReader lines = TRY(text.lines());
    for (std::uint64_t skipped = 0; skipped < count; ++skipped) {
        const std::optional<std::string_view> line = TRY(lines.next());
        if (!line) {
            return refuse_input(fmt::format("--skip {} is too large: the input has only {} lines", count, skipped));
        }
    }
    text = {text.descriptor, lines.offset(), lines.number()};
    return {};
}

// Handles a first line such as "sep=;", with which Excel declares the delimiter.
Answer<void> heed_sep_line(TextFile& text, Dialect& dialect) {
    Chunks chunks(text);
    const std::string_view head = TRY(chunks.next());
    if (!head.starts_with("sep=") || head.find_first_of("\r\n") != 5) {
        return {};
    }
    dialect.delimiter = dialect.delimiter.value_or(head[4]);
    return skip_lines(text, 1);
}

Answer<Reading> read_as_format(const TextFile& text, FileFormat format, const Dialect& dialect, const OnRecord& keep) {
    switch (format) {
        case FileFormat::consul:
        case FileFormat::json:
        case FileFormat::jsonl: return read_json(text, format, dialect, keep);
        case FileFormat::etcdctl: return read_etcdctl_lines(text, dialect, keep);
        case FileFormat::env: return read_env_lines(text, dialect, keep);
        case FileFormat::properties: return read_properties(text, dialect, keep);
        case FileFormat::tsv:
        case FileFormat::csv: break;
    }
    return read_table(text, dialect, keep);
}

// Rejects an endless line, such as /dev/zero, before it is copied to disk. Only JSON may have longer lines.
Answer<void> check_head_of_pipe(std::string_view head) {
    if (head.size() > line_bytes_max && head.find_first_of("\r\n") == std::string_view::npos &&
        head.substr(0, 64).find_first_of("{[") == std::string_view::npos) {
        return refuse_in_line(1, fmt::format("the line is longer than the maximum of {} bytes", line_bytes_max));
    }
    return {};
}

Answer<void> convert_input(RecordInput& input, FileFormat format, const Dialect& dialect) {
    ScratchFile records = TRY(ScratchFile::create());
    const OnRecord keep = [&](const Record& record) {
        return records.append(write_record(record.key, record.value, RecordFormat::tsv) + "\n");
    };
    const Reading reading = TRY(read_as_format(input.text, format, dialect, keep));
    input.reading.as.insert(input.reading.as.begin(), reading.as.begin(), reading.as.end());
    input.reading.warnings.insert(input.reading.warnings.end(), reading.warnings.begin(), reading.warnings.end());
    input.converted = true;
    FileHandle converted = TRY(records.finish());
    go_on_with(input, std::move(converted));
    return {};
}

void take_as_it_is(RecordInput& input, RecordFormat format) {
    input.format = format;
    input.reading.as = {format == RecordFormat::tsv ? "TSV in the format of `loyal export`" : "JSON lines"};
}

// Stops without an error at an invalid line, which the reader of the records reports.
Answer<void> check_repeated_keys(const RecordInput& input) {
    RecordReader reader = TRY(RecordReader::open(input));
    RepeatedKeys repeated(input.specified);
    for (;;) {
        const Answer<std::optional<Record>> record = reader.next();
        if (!record || !*record) {
            return {};
        }
        if (const Answer<void> checked = repeated.check(**record, reader.lines().number()); !checked) {
            return std::unexpected(in_line(reader.lines().number(), checked.error()));
        }
    }
}

std::string with_escaped_backslashes(std::string_view line) {
    std::string escaped;
    for (const char byte : line) {
        escaped.append(byte == '\\' ? 2 : 1, byte);
    }
    return escaped;
}

Answer<void> understand_file(RecordInput& input, const std::string& name, Dialect dialect) {
    const bool is_standard_input = input.text.descriptor == STDIN_FILENO;  // A redirected file counts as a stream.
    TRY(decode_input(input, dialect));
    TRY(skip_lines(input.text, dialect.skip));
    TRY(check_text(input.text));
    TRY(heed_sep_line(input.text, dialect));
    const FileFormat format = TRY(format_of_file(input.text, name, dialect, input.reading));
    LineReader lines = TRY(input.text.lines());
    if (format == FileFormat::tsv) {
        const TsvVerdict verdict = TRY(survey_all(std::move(lines), dialect));
        if (verdict.is_export_format()) {
            take_as_it_is(input, RecordFormat::tsv);
            return verdict.is_sorted || is_standard_input ? Answer<void>() : check_repeated_keys(input);
        }
        dialect.delimiter = '\t';
        dialect.quotes = verdict.quotes;
        dialect.escapes = verdict.escapes;
    } else if (is_json(format) && dialect.encoding.empty() && read_json_line(first_line_in(std::move(lines)))) {
        take_as_it_is(input, RecordFormat::jsonl);
        return {};
    }
    return convert_input(input, format, dialect);
}

}  // namespace

Answer<RecordInput> open_records(int descriptor, const std::string& name, const Dialect& specified) {
    RecordInput input;
    input.text.descriptor = descriptor;
    input.specified = specified;
    input.size = size_of_file(descriptor);
    if (input.size) {
        input.text.begin = static_cast<std::uint64_t>(::lseek(descriptor, 0, SEEK_CUR));
    }
    if (specified.exact) {
        take_as_it_is(input, RecordFormat::tsv);
        return input;
    }
    if (!input.size) {
        input.head = TRY(head_of_pipe(descriptor));
        TRY(check_head_of_pipe(input.head));
        if (specified.skip == 0 && specified.encoding.empty() && encoding_of(input.head).value_or("no text").empty()) {
            const std::string first_lines = input.head.substr(0, input.head.rfind('\n') + 1);
            TRY(check_text(first_lines, 1));
            if (const std::optional<RecordFormat> format = streamed_format(first_lines, name, specified)) {
                take_as_it_is(input, *format);
                return input;
            }
        }
        FileHandle copy = TRY(copy_of_pipe(descriptor, std::exchange(input.head, {})));
        go_on_with(input, std::move(copy));
    }
    TRY(understand_file(input, name, specified));
    return input;
}

Answer<RecordReader> RecordReader::open(const RecordInput& input) {
    LineReader lines = TRY(input.size ? input.text.lines() : LineReader(input.text.descriptor, input.head));
    RecordReader reader(std::move(lines), input);
    if (!input.head.empty() && input.format == RecordFormat::tsv) {
        reader.survey_.emplace();
    }
    return reader;
}

Answer<std::optional<Record>> RecordReader::next() {
    std::optional<std::string_view> line;
    do {
        line = TRY(lines_.next());
    } while (line && is_blank_line(*line));
    if (!line) {
        return std::nullopt;
    }
    if (head_bytes_ > 0) {  // Any other input has been checked as a whole, or is read with --exact.
        TRY(check_text(*line, lines_.number()));
    }
    const bool has_escapes = TRY(survey_ ? check_streamed(*line) : Answer<bool>(true));
    Answer<Record> record =
        has_escapes ? read_record(*line, format_) : read_record(with_escaped_backslashes(*line), format_);
    // A JSON object that was cut short does not parse; a TSV line does, with a shorter value.
    if (record && !lines_.terminated() && format_ == RecordFormat::tsv) {
        record = refuse_input(unterminated_line_message);
    }
    if (!record) {
        return std::unexpected(in_line(lines_.number(), record.error()));
    }
    return std::move(*record);
}

Answer<bool> RecordReader::check_streamed(std::string_view line) {
    survey_->take(line, lines_.number());
    if (lines_.offset() <= head_bytes_) {
        return true;
    }
    const Answer<TsvVerdict> verdict = survey_->verdict(specified_);
    if (verdict && verdict->plain) {
        return verdict->escapes;
    }
    return refuse_in_line(
        lines_.number(),
        fmt::format("the pipe began as plain TSV, but is ambiguous from here on ({})",
                    verdict ? "it looks like spreadsheet output; import it from a file, or give --exact"
                            : verdict.error().message));
}

}  // namespace loyal::cli
