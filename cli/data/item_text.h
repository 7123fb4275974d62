// Output formatting for keys, values and their metadata, shared by commands such as `get`, `history` and `txn`.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "cli/terminal/connection.h"
#include "cli/terminal/output.h"
#include "client/client.h"

namespace loyal::cli {

[[nodiscard]] Json item_json(const kvstore::Item& item, bool keys_only);
// Formats each key and its value as one TSV line. Plain text is escaped as in `loyal export`, so an item takes a single
// line whatever bytes it contains. A terminal gets listed_key() and listed_value().
[[nodiscard]] std::string item_lines(std::span<const kvstore::Item> items, TextForm form, bool keys_only);
[[nodiscard]] std::string item_table(const std::vector<kvstore::Item>& items, TextForm form, bool keys_only);
// Formats a value without its key, escaped in the same way as in item_lines().
[[nodiscard]] std::string value_line(ByteView value, TextForm form);
// Prints a value. Plain output to a file or pipe is byte for byte, so that a redirect captures exactly the stored
// value. A newline is added on a terminal, in `loyal shell`, and with --hex or --base64.
void print_value(const Globals& globals, ByteView value, TextForm form);

// These two functions format the author of a write, which is the name of the client that signed it. The JSON has the
// fields "author" and "organization", which are null if empty. The text is "NAME (ORGANIZATION)", "NAME" or "-".
[[nodiscard]] Json author_json(const std::string& author, const std::string& organization);
[[nodiscard]] std::string author_text(const std::string& author, const std::string& organization);
// Formats the author's column of tab-separated output. A terminal gets author_text(). A pipe gets only the name,
// because scripts compare it, and the organization goes to standard error as a note whenever it is new for that name.
class AuthorColumn {
 public:
    [[nodiscard]] std::string text(const std::string& author, const std::string& organization);

 private:
    std::map<std::string, std::string> noted_;  // The last organization of each author.
};
// Formats the names of approvers or parties.
[[nodiscard]] std::string party_names_text(const std::vector<std::string>& names);
// Returns the fields of author_json(), and "rules", "approvers", "erased" and "maintained_by_replicas".
[[nodiscard]] Json provenance_json(const kvstore::Item& item);
// Returns one line, such as "written by app (org-a) at TIME; rules: write-once".
[[nodiscard]] std::string provenance_text(const kvstore::Item& item);

// Returns the JSON fields that describe a completed write: "revision", "timestamp", "sequence", "view" and "replicas".
[[nodiscard]] Json write_json(const client::WriteResult& result);
// Returns the name of a read path for JSON output: "fast", "ordered" or "stale".
[[nodiscard]] const char* name_of(client::ReadPath path);

}  // namespace loyal::cli
