// Records from JSON: objects with "key" and "value", one after the other or in an array; one object whose names are the
// keys; what `loyal get -w json` and `etcdctl get -w json` print.
#pragma once

#include <string_view>

#include "cli/records/record.h"
#include "cli/records/text_file.h"

namespace loyal::cli {

// One object with "key" and "value" and nothing else. Errors say what is wrong, not where.
[[nodiscard]] Answer<Record> read_json_line(std::string_view line);
// `format` jsonl: one object alone is a record as well. After an error none of the records counts.
[[nodiscard]] Answer<Reading> read_json(const TextFile& text, FileFormat format, const OnRecord& on_record);

}  // namespace loyal::cli
