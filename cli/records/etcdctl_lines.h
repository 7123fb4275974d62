// What `etcdctl get` prints: a key on one line, its value on the next, keys in ascending order. It does not show where
// a value of several lines ends; that the order breaks mostly gives one away.
#pragma once

#include "cli/records/record.h"
#include "cli/records/text_file.h"

namespace loyal::cli {

[[nodiscard]] Answer<Reading> read_etcdctl_lines(const TextFile& text, const OnRecord& on_record);
// It can be read so, and is no list or table: its keys begin alike, and its values do not.
[[nodiscard]] bool looks_like_etcdctl_lines(const TextFile& text);

}  // namespace loyal::cli
