// Reads key-value records from JSON for `loyal import`. The input may be a sequence or array of objects with "key" and
// "value" fields, a single object that maps keys to values, or the output of `loyal get -w json`, `etcdctl get -w
// json` or `consul kv export`.
#pragma once

#include <string_view>

#include "cli/formats/record.h"
#include "cli/formats/text_file.h"

namespace loyal::cli {

// Parses a line that holds exactly one object with only the fields "key" and "value". Error messages do not include a
// line number.
[[nodiscard]] Answer<Record> read_json_line(std::string_view line);
// Parses a JSON file and calls `on_record` for each record. If `format` is jsonl, a lone top-level object is read as
// one record rather than as a map of keys to values. If it is consul, entries need no "flags". On error, the caller
// must discard the records received so far.
[[nodiscard]] Answer<Reading> read_json(const TextFile& text, FileFormat format, const Dialect& dialect,
                                        const OnRecord& on_record);

}  // namespace loyal::cli
