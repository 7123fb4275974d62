#include "cli/formats/record.h"

#include <fmt/format.h>

#include "base/safe_text.h"
#include "cli/terminal/connection.h"

namespace loyal::cli {

Answer<Record> checked_record(Bytes key, Bytes value) {
    TRY(check_key(key));
    TRY(check_value(value));
    return Record{std::move(key), std::move(value)};
}

Answer<bool> copies_leased_key(ByteView key, LeasedKeys choice) {
    if (choice == LeasedKeys::refuse) {
        return refuse_input(
            fmt::format("the key {} has a lease, but its copy would never expire; give --skip-leased to "
                        "leave out such keys, or --keep-leased to copy them as permanent keys",
                        quoted_key(text_of(key))));
    }
    return choice == LeasedKeys::keep;
}

std::unexpected<Failure> refuse_keys_only() {
    return refuse_input(
        "no key has a value, as in the output of `etcdctl get --keys-only`; get the keys again without --keys-only, or "
        "give --empty-values to store them with empty values");
}

}  // namespace loyal::cli
