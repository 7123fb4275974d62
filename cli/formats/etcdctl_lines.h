// Reads the default output of `etcdctl get`: each key on one line and its value on the next, with keys in ascending
// order. The format does not mark the end of a multi-line value. Such a value usually breaks the key order and is
// rejected, but it is not always detected.
#pragma once

#include "cli/formats/record.h"
#include "cli/formats/text_file.h"

namespace loyal::cli {

[[nodiscard]] Answer<Reading> read_etcdctl_lines(const TextFile& text, const Dialect& dialect,
                                                 const OnRecord& on_record);
// Returns true if the file is probably the output of `etcdctl get`, with keys and values on alternating lines. All of
// these must hold:
// - The file parses in that format.
// - All keys start with the same byte.
// - At least one value starts with a different byte.
[[nodiscard]] bool looks_like_etcdctl_lines(const TextFile& text);

}  // namespace loyal::cli
