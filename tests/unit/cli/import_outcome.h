// Helpers that read a text as `loyal import` does and describe the outcome.
#pragma once

#include <fcntl.h>

#include <gmock/gmock.h>
#include <rapidcheck/gtest.h>

#include "cli/formats/record_input.h"
#include "tests/unit/cli/memory_file.h"

namespace loyal::cli::record_input_test {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

inline std::string shown(std::string_view key, std::string_view value) {
    return "<" + std::string(key) + "|" + std::string(value) + ">";
}

inline Answer<std::string> read_to_end(RecordInput& input) {
    RecordReader reader = TRY(RecordReader::open(input));
    std::string text;
    for (;;) {
        const std::optional<Record> record = TRY(reader.next());
        if (!record) {
            break;
        }
        text += shown(text_of(record->key), text_of(record->value));
    }
    for (const std::string& warning : input.reading.warnings) {
        text += " warning: " + warning;
    }
    return text;
}

inline std::string outcome_of(int descriptor, const std::string& name, const Dialect& told) {
    Answer<RecordInput> input = open_records(descriptor, name, told);
    const Answer<std::string> read = input ? read_to_end(*input) : std::unexpected(input.error());
    EXPECT_TRUE(read || read.error().exit == Exit::usage);
    return read ? *read : read.error().message;
}

struct Pipe {
    explicit Pipe(std::string_view text) {
        int ends[2] = {-1, -1};
        EXPECT_EQ(::pipe2(ends, O_CLOEXEC), 0);
        out = FileHandle(ends[0]);
        in = FileHandle(ends[1]);
        EXPECT_EQ(write_all(in.get(), view_of(text)), 0);
    }
    FileHandle out;
    FileHandle in;
};

inline std::string from_file(std::string_view text, const Dialect& told = {}, const std::string& name = "file") {
    return outcome_of(MemoryFile(text).descriptor(), name, told);
}

// Returns "<key|value>" for each record followed by the warnings, or else the error message. Also checks that reading
// from a file and from a pipe gives the same result.
inline std::string read(std::string_view text, const Dialect& told = {}, const std::string& name = "file") {
    Pipe pipe(text);
    pipe.in = FileHandle();
    std::string outcome = from_file(text, told, name);
    EXPECT_EQ(outcome_of(pipe.out.get(), name, told), outcome);
    return outcome;
}

template <class Field, class Value>
Dialect with(Field Dialect::* field, Value value) {
    Dialect dialect;
    dialect.*field = std::move(value);
    return dialect;
}

inline auto asks(int line, const char* remedy) {
    return AllOf(StartsWith("line " + std::to_string(line) + ": "), HasSubstr(remedy));
}

inline std::string made_of(const std::vector<std::string>& pieces, std::size_t least, std::size_t most) {
    std::string text;
    for (auto count = *rc::gen::inRange(least, most + 1); count > 0; --count) {
        text += *rc::gen::elementOf(pieces);
    }
    return text;
}

inline std::string misleading_text(std::size_t least, std::size_t most) {
    return made_of({"a",
                    "key",
                    "value",
                    "\t",
                    "\n",
                    "\r",
                    "\"",
                    "\\",
                    "C:",
                    "emp",
                    ",",
                    ";",
                    " ",
                    "{",
                    "}",
                    "[",
                    ":",
                    "sep=",
                    "\xFC",
                    "ü",
                    "\xFF\xFE",
                    "\xEF\xBB\xBF",
                    std::string(1, '\0')},
                   least, most);
}

}  // namespace loyal::cli::record_input_test
