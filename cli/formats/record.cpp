#include "cli/formats/record.h"

#include <fmt/format.h>

#include "cli/terminal/connection.h"

namespace loyal::cli {

Answer<Record> checked_record(Bytes key, Bytes value) {
    TRY(check_key(key));
    TRY(check_value(value));
    return Record{std::move(key), std::move(value)};
}

void Reading::warn(const LineTally& lines, std::string_view what) {
    if (lines) {
        warnings.push_back(fmt::format("line {}: {}", lines.first_line, what));
    }
}

tl::unexpected<Failure> refuse_keys_only() {
    return refuse_input(
        "no key has a value, as in the output of `etcdctl get --keys-only`; get the keys again without --keys-only, or "
        "give --empty-values to store them with empty values");
}

}  // namespace loyal::cli
