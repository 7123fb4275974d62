// Any file that `import` takes, as lines of records (cli/records/record_format.h). One that is such lines already is
// read where it is, a pipe of them as it comes. Everything else is converted first, whole, into a temporary file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cli/records/record_format.h"
#include "cli/records/text_file.h"
#include "cli/records/tsv_survey.h"

namespace loyal::cli {

struct RecordInput {
    TextFile text;
    RecordFormat format = RecordFormat::tsv;
    std::optional<std::uint64_t> size;  // none: a pipe, of which `head` was read
    std::string head;
    bool converted = false;  // its lines are records, not the user's lines
    Reading reading;
    FileHandle copy;  // what `text` is in, unless that is the caller's file
};

// From where the descriptor stands; it stays the caller's. Of `name` the extension counts.
[[nodiscard]] Answer<RecordInput> open_records(int descriptor, const std::string& name, const Dialect& told);

// One at a time for an input, and only one for a pipe.
class RecordReader {
 public:
    [[nodiscard]] static Answer<RecordReader> open(const RecordInput& input);

    // Nothing at the end. Errors name the line.
    [[nodiscard]] Answer<std::optional<Record>> next();
    [[nodiscard]] LineReader& lines() { return lines_; }
    [[nodiscard]] const LineReader& lines() const { return lines_; }
    // A pipe was judged by its head: what all of it says.
    void add_warnings(Reading& reading, const Dialect& told) const;

 private:
    RecordReader(LineReader lines, RecordFormat format) : lines_(std::move(lines)), format_(format) {}

    LineReader lines_;
    RecordFormat format_;
    std::optional<TsvSurvey> survey_;
};

}  // namespace loyal::cli
