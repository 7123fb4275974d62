#include "kvstore/tree/read_result.h"

#include "base/limits.h"
#include "crypto/canonical.h"
#include "kvstore/operation/item_codec.h"

namespace loyal::kvstore {

namespace {

// The first byte of a page of versions. That of a QueryAnswer is its status, which never has this value.
constexpr std::uint8_t version_page_tag = 0xFF;
constexpr unsigned versions_have_more = 1, versions_have_total = 2;

auto head_of(const VersionPage& page) {
    const unsigned flags = (page.more ? versions_have_more : 0) | (page.total ? versions_have_total : 0);
    return crypto::little_endian(version_page_tag, static_cast<std::uint8_t>(flags), page.total.value_or(0),
                                 static_cast<std::uint32_t>(page.versions.size()));
}

// Returns the page without its digests, or nullopt unless `result` is the canonical encoding of a page.
std::optional<VersionPage> parse_version_page(ByteView result) {
    crypto::CanonicalReader in(result);
    if (in.number<std::uint8_t>() != version_page_tag) {
        return std::nullopt;
    }
    VersionPage page;
    const auto flags = in.number<std::uint8_t>();
    const auto total = in.number<std::uint64_t>();
    const auto count = in.number<std::uint32_t>();
    page.more = (flags & versions_have_more) != 0;
    page.total = (flags & versions_have_total) != 0 ? std::optional(total) : std::nullopt;
    if (flags > (versions_have_more | versions_have_total) || total != page.total.value_or(0) ||
        count > limits::range_items_max) {
        return std::nullopt;
    }
    for (std::uint32_t i = 0; i < count; ++i) {
        const ByteView encoded = in.sized(limits::state_record_bytes_max);
        const auto version = decode_version(encoded);
        if (!version || version->now.deleted() || version->key.size() > limits::tree_key_bytes_max) {
            return std::nullopt;
        }
        page.versions.push_back({encoded, {}});
    }
    return in.finish() ? std::optional(std::move(page)) : std::nullopt;
}

}  // namespace

crypto::Digest VersionPage::digest() const {
    crypto::Hasher hasher("read versions");
    hasher.update(head_of(*this));
    for (const StoredVersion& version : versions) {
        hasher.update(version.digest.view());
    }
    return hasher.finish();
}

std::size_t VersionPage::encoded_bytes() const {
    std::size_t bytes = head_of(*this).size();
    for (const StoredVersion& version : versions) {
        bytes += sizeof(std::uint32_t) + version.encoded.size();
    }
    return bytes;
}

Bytes VersionPage::encode() const {
    crypto::CanonicalWriter out(encoded_bytes());
    out.raw(head_of(*this));
    for (const StoredVersion& version : versions) {
        out.sized(version.encoded);
    }
    return out.take();
}

crypto::Digest read_digest(ByteView result) {
    std::optional<VersionPage> page = parse_version_page(result);
    if (!page) {
        return crypto::digest_of("read", result);
    }
    for (StoredVersion& version : page->versions) {
        version.digest = version_digest(version.encoded);
    }
    return page->digest();
}

Result<QueryAnswer> decode_read_result(ByteView result) {
    const std::optional<VersionPage> page = parse_version_page(result);
    if (!page) {
        return decode_query_answer(result);
    }
    crypto::CanonicalWriter out(result.size() + sizeof(std::uint64_t));
    write_page_head(out, {{}, page->more, page->versions.size(), page->total}, page->versions.size());
    for (const StoredVersion& stored : page->versions) {
        const Version version = TRY(decode_version(stored.encoded));
        write_item(out, version.key, version.now);
    }
    return QueryAnswer{Status::ok, out.take()};
}

}  // namespace loyal::kvstore
