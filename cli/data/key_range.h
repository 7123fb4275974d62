// The arguments that select keys for `loyal get` and `loyal watch`: KEY, --prefix PREFIX, or KEY --to END.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "cli/terminal/failure.h"
#include "cli/terminal/output.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
class Option;
}  // namespace CLI

namespace loyal::cli {

struct KeyRange {
    Bytes begin;
    // The exclusive end of the key range. If absent, only the start key is selected. If empty, the range has no upper
    // bound.
    std::optional<Bytes> end;
};

// Holds the key, --prefix and --to arguments of a command. The parser writes into this object, so the object must
// outlive the parser.
class KeyRangeArguments {
 public:
    void add_to(CLI::App* command);
    // Checks that the user selected keys in exactly one way: a key, --prefix, or a key with --to. Otherwise fails with
    // exit code 2 and a message that names `command`.
    [[nodiscard]] Answer<void> check(std::string_view command) const;
    [[nodiscard]] Answer<KeyRange> read(TextForm form) const;
    // Returns true if the user selected a key range with the option --to.
    [[nodiscard]] bool is_range() const;

 private:
    std::string key_, prefix_, to_;
    const CLI::Option* key_given_ = nullptr;
    const CLI::Option* prefix_given_ = nullptr;
    const CLI::Option* to_given_ = nullptr;
};

// Checks that a `del` selects every key if, and only if, it has --all. An empty prefix does not count for `names_keys`.
[[nodiscard]] Answer<void> check_delete_all(bool is_empty_prefix, bool names_keys, bool all);

}  // namespace loyal::cli
