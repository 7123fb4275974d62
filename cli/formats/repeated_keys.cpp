#include "cli/formats/repeated_keys.h"

#include <functional>
#include <string_view>

#include <fmt/format.h>

#include "base/safe_text.h"

namespace loyal::cli {

Answer<void> RepeatedKeys::check(const Record& record, std::uint64_t line) {
    if (last_wins_) {
        return {};
    }
    const std::hash<std::string_view> hash;
    const FirstRow row{hash(text_of(record.value)), line};
    const FirstRow& first = rows_.try_emplace(hash(text_of(record.key)), row).first->second;
    if (first.value_hash != row.value_hash) {
        return refuse_input(
            fmt::format("the key {} already has another value in line {}; make the keys unique, or give "
                        "--last-wins to let later rows overwrite earlier ones",
                        quoted_key(text_of(record.key)), first.line));
    }
    return {};
}

}  // namespace loyal::cli
