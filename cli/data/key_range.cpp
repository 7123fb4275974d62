#include "cli/data/key_range.h"

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "base/limits.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/connection.h"
#include "kvstore/operation/long_keys.h"
#include "kvstore/operation/operation.h"

namespace loyal::cli {

void KeyRangeArguments::add_to(CLI::App* command) {
    key_given_ = command->add_option("key", key_, "A single key or, with --to, the first key of a range");
    prefix_given_ =
        command->add_option("--prefix", prefix_, "Select all keys with this prefix; \"\" selects every key");
    to_given_ =
        command->add_option("--to", to_, "Select the range from the key argument up to, but not including, this key");
}

bool KeyRangeArguments::is_range() const {
    return to_given_->count() > 0;
}

Answer<void> KeyRangeArguments::check(std::string_view command) const {
    const bool has_key = key_given_->count() > 0;
    const bool by_prefix = prefix_given_->count() > 0;
    if (by_prefix && (has_key || is_range())) {
        return refuse_input("--prefix cannot be combined with a key argument or with --to");
    }
    if (!by_prefix && !has_key) {
        return refuse_input(fmt::format("{} requires KEY, --prefix PREFIX, or KEY --to END", command));
    }
    return {};
}

Answer<KeyRange> KeyRangeArguments::read(TextForm form) const {
    const bool by_prefix = prefix_given_->count() > 0;
    KeyRange range;
    range.begin = TRY(by_prefix    ? decode_text(prefix_, form, "prefix")
                      : is_range() ? decode_text(key_, form, "key")
                                   : key_argument(key_, form));
    if (range.begin.size() > limits::tree_key_bytes_max) {
        return refuse_input(kvstore::explain_oversized_key(by_prefix ? "prefix" : "key", range.begin.size()));
    }
    if (by_prefix) {
        range.end = kvstore::end_of_prefix(range.begin);
    } else if (is_range()) {
        range.end = TRY(key_argument(to_, form));
        TRY(check_range(range.begin, *range.end));
    }
    return range;
}

Answer<void> check_delete_all(bool is_empty_prefix, bool names_keys, bool all) {
    if (all && names_keys) {
        return refuse_input("--all deletes every key, so it cannot be combined with a key, a range or a prefix");
    }
    if (is_empty_prefix && !all) {
        return refuse_input(
            "an empty prefix would delete every key, and may come from an unset variable; to delete every key, use "
            "`del --all`");
    }
    return {};
}

}  // namespace loyal::cli
