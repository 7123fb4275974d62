// What the readers of all formats have in common: what they are told, and what they give.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "cli/terminal/failure.h"

namespace loyal::cli {

struct Record {
    Bytes key;
    Bytes value;
    friend bool operator==(const Record&, const Record&) = default;
};
using OnRecord = std::function<Answer<void>(const Record&)>;

// Within the limits of keys and values.
[[nodiscard]] Answer<Record> checked_record(Bytes key, Bytes value);

enum class FileFormat : std::uint8_t { tsv, csv, jsonl, json, etcdctl };

// How a file is written. What is not said is found out, or asked for.
struct Dialect {
    bool exact = false;  // as `export` writes: nothing is to be found out
    std::optional<FileFormat> format;
    std::string encoding;    // as iconv names it
    std::uint64_t skip = 0;  // lines
    // Of tables:
    std::optional<char> delimiter;
    std::optional<bool> header;
    std::optional<bool> quotes;
    std::optional<bool> escapes;
    std::optional<bool> trim;
    std::vector<std::string> columns;  // none, or those of key and value: names, or numbers from 1

    [[nodiscard]] bool speaks_of_table() const {
        return delimiter || header || quotes || escapes || trim || !columns.empty();
    }
};

// How a file was understood, for its user.
struct Reading {
    std::vector<std::string> as;  // such as "CSV with semicolons", "a header row"
    std::vector<std::string> warnings;
};

}  // namespace loyal::cli
