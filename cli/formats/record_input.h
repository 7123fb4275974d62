// Presents any input that `loyal import` accepts as one record per line, in a format from cli/formats/record_format.h.
// A file that is already in such a format is read in place, and a pipe is streamed. Any other input is first converted
// completely into a temporary file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "cli/formats/record_format.h"
#include "cli/formats/text_file.h"
#include "cli/formats/tsv_survey.h"

namespace loyal::cli {

struct RecordInput {
    TextFile text;
    RecordFormat format = RecordFormat::tsv;
    // The size of the input in bytes, or nullopt if the input is streamed from a pipe.
    std::optional<std::uint64_t> size;
    std::string head;  // The start of a streamed pipe, from which its format was detected.
    Dialect specified;
    // True if the user's file was converted to a temporary file with one record per line. Line numbers then refer to
    // the temporary file.
    bool converted = false;
    Reading reading;
    FileHandle copy;  // Owns the temporary copy of the input, if one was needed.
};

// Opens the input of an import: detects its format and, if necessary, converts it to one record per line. Reading
// starts at the current position of `descriptor`, which the caller continues to own. `name` is the file name, of which
// only the extension matters. `specified` holds the format options that the user gave.
[[nodiscard]] Answer<RecordInput> open_records(int descriptor, const std::string& name, const Dialect& specified);

// Reads the records of a RecordInput in order. An input supports only one reader at a time, and a pipe can be read only
// once.
class RecordReader {
 public:
    [[nodiscard]] static Answer<RecordReader> open(const RecordInput& input);

    // Returns the next record, or nullopt at the end of the input. Error messages include the line number.
    [[nodiscard]] Answer<std::optional<Record>> next();
    [[nodiscard]] LineReader& lines() { return lines_; }
    [[nodiscard]] const LineReader& lines() const { return lines_; }

 private:
    RecordReader(LineReader lines, const RecordInput& input)
        : lines_(std::move(lines)),
          format_(input.format),
          specified_(input.specified),
          head_bytes_(input.head.size()) {}
    // Fails if `line` contradicts the format that was detected from the start of the pipe. Returns false if the
    // line's backslashes are data.
    [[nodiscard]] Answer<bool> check_streamed(std::string_view line);

    LineReader lines_;
    RecordFormat format_;
    Dialect specified_;
    std::uint64_t head_bytes_;
    std::optional<TsvSurvey> survey_;
};

}  // namespace loyal::cli
