#include "client/proof/saved_position.h"

#include "base/safe_text.h"
#include "base/text/numbers.h"

namespace loyal::proof {

Result<SavedPosition> SavedPosition::parse(std::string_view text, ByteView prefix) {
    constexpr std::size_t hash_at = 1, hash_digits = 64, cluster_at = 75, cluster_digits = 32;
    SavedPosition saved;
    const auto [number, rest] = parse_leading_number<std::uint64_t>(text);
    saved.entry.number = number.value_or(0);
    if (saved.entry.number == 0 || rest.size() != cluster_at + cluster_digits ||
        rest.find_first_not_of("0123456789abcdef-") != std::string_view::npos || rest[hash_at + hash_digits] != '-' ||
        !parse_hex(rest.substr(hash_at, hash_digits), saved.entry.hash.bytes)) {
        return fail(Errc::invalid_argument, "the text is not a position in a journal");
    }
    saved.compared = rest.substr(cluster_at);
    if (saved.text(prefix) != text) {
        return fail(Errc::not_found, "the position is not from the journal of " + shown_key(text_of(prefix)) +
                                         "; keep one position per prefix");
    }
    return saved;
}

std::string SavedPosition::text(ByteView prefix) const {
    return std::to_string(entry.number) + "-" + entry.hash.hex() + "-" +
           crypto::digest_of("journal-prefix", prefix).short_hex() + "-" + compared;
}

}  // namespace loyal::proof
