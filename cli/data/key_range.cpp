#include "cli/data/key_range.h"

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "base/limits.h"
#include "cli/terminal/bytes_argument.h"
#include "kvstore/operation/operation.h"

namespace loyal::cli {

void KeyRangeArguments::add_to(CLI::App* command) {
    key_given_ = command->add_option("key", key_, "The key, or the first one of a range with --to");
    prefix_given_ = command->add_option("--prefix", prefix_, "All keys that begin with this; \"\" means all keys");
    to_given_ = command->add_option("--to", to_, "All keys from the given one up to, but not including, this one");
}

bool KeyRangeArguments::is_range() const {
    return to_given_->count() > 0;
}

Answer<void> KeyRangeArguments::check(std::string_view command) const {
    const bool has_key = key_given_->count() > 0;
    const bool by_prefix = prefix_given_->count() > 0;
    if (by_prefix && (has_key || is_range())) {
        return refuse_input("--prefix goes without a key and without --to");
    }
    if (!by_prefix && !has_key) {
        return refuse_input(fmt::format("{} takes a key, --prefix P, or a key and --to B", command));
    }
    return {};
}

Answer<KeyRange> KeyRangeArguments::read(TextForm form) const {
    const bool by_prefix = prefix_given_->count() > 0;
    KeyRange range;
    range.begin = TRY(by_prefix    ? decode_text(prefix_, form, "prefix")
                      : is_range() ? decode_text(key_, form, "key")
                                   : key_argument(key_, form));
    if (range.begin.size() > limits::key_bytes_max) {
        return refuse_input(fmt::format("no key is longer than {} bytes", limits::key_bytes_max));
    }
    if (by_prefix) {
        range.end = kvstore::end_of_prefix(range.begin);
    } else if (is_range()) {
        range.end = TRY(key_argument(to_, form));
    }
    return range;
}

}  // namespace loyal::cli
