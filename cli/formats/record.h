// Types shared by the readers of all import formats: the format options that they take and the records that they
// produce.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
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

// Returns a record, or fails if the key is empty or the key or value exceeds its size limit.
[[nodiscard]] Answer<Record> checked_record(Bytes key, Bytes value);

enum class FileFormat : std::uint8_t { tsv, csv, jsonl, json, etcdctl, env, consul, properties };

// What an import or export does with a key that has a lease. A key that is kept becomes permanent.
enum class LeasedKeys : std::uint8_t { refuse, skip, keep };

[[nodiscard]] inline bool is_json(FileFormat format) {
    return format == FileFormat::json || format == FileFormat::jsonl;
}

// The format options for an imported file. An option that is not set is detected from the file. If the file is
// ambiguous, the import fails with a message that names the option to set.
struct Dialect {
    // If true, the file is read as TSV exactly as `loyal export` writes it, and its format is not auto-detected.
    bool exact = false;
    std::optional<FileFormat> format;
    // The file's character encoding, under the name that iconv uses. Empty means UTF-8. A byte order mark overrides it.
    std::string encoding;
    std::uint64_t skip = 0;  // number of lines to skip at the start of the file
    // If true, etcdctl output in which no key has a value is imported rather than taken for a list of keys.
    bool empty_values = false;
    // If true, a listing that says that it lacks further keys is imported, and so is a Consul entry without its flags.
    bool partial = false;
    bool keep_variables = false;  // If true, $NAME in a .env file is imported as written.
    bool last_wins = false;       // If true, rows may give one key different values.
    LeasedKeys leased = LeasedKeys::refuse;
    // The options from here on apply to tables (TSV or CSV). Quotes, escapes and comments also apply to .env files.
    std::optional<char> delimiter;
    std::optional<bool> header;
    std::optional<bool> quotes;
    std::optional<bool> escapes;
    std::optional<bool> trim;
    std::optional<bool> comments;
    std::optional<bool> apostrophes;  // whether to decode the marked cells of cli/formats/csv_record.h
    // The two table columns that hold the key and the value, each as a column name or a 1-based number. Empty if the
    // user did not choose them.
    std::vector<std::string> columns;

    [[nodiscard]] bool speaks_of_table() const {
        return delimiter || header || quotes || escapes || trim || comments || apostrophes || !columns.empty();
    }
};

// Counts the lines of an input that have some property, and remembers the first of them.
struct LineTally {
    std::uint64_t count = 0;
    std::uint64_t first_line = 0;

    void see(std::uint64_t line) { first_line = ++count == 1 ? line : first_line; }
    explicit operator bool() const { return count > 0; }
};

// Describes, for the user, which format `loyal import` assumed when it read a file, and any warnings about it.
struct Reading {
    std::vector<std::string> as;  // Phrases that say what the file was read as, such as "JSON lines" or "a header row".
    std::vector<std::string> warnings;
};

// Returns true if the leased key `key` is to be copied, and false if it is to be skipped. Fails if the user chose
// neither.
[[nodiscard]] Answer<bool> copies_leased_key(ByteView key, LeasedKeys choice);
// Returns the error for etcdctl output in which no key has a value.
[[nodiscard]] std::unexpected<Failure> refuse_keys_only();

}  // namespace loyal::cli
