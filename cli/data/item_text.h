// How keys and their versions are printed, by get, history and txn alike.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "cli/terminal/connection.h"
#include "cli/terminal/output.h"
#include "client/client.h"

namespace loyal::cli {

[[nodiscard]] Json item_json(const kvstore::Item& item, bool keys_only);
// As `export` writes it, so that each item is one line whatever its bytes are; without the line's end.
[[nodiscard]] std::string item_line(const kvstore::Item& item, TextForm form, bool keys_only);
[[nodiscard]] std::string item_table(const std::vector<kvstore::Item>& items, TextForm form, bool keys_only);
// The value alone, escaped as in item_line.
[[nodiscard]] std::string value_line(ByteView value, TextForm form);
// Byte for byte, so that a redirection holds exactly what was put; for a person and in a shell with a newline.
void print_value(const Globals& globals, ByteView value, TextForm form);

// Where none is known: null, and "-".
[[nodiscard]] Json author_json(const std::string& author);
[[nodiscard]] std::string author_text(const std::string& author);

// {"revision","timestamp","sequence","view","replicas"} of a write that was done.
[[nodiscard]] Json write_json(const client::WriteResult& result);
// "fast", "ordered" or "stale".
[[nodiscard]] const char* name_of(client::ReadPath path);

}  // namespace loyal::cli
