#include "cli/console/key_browser.h"

#include <algorithm>
#include <cctype>
#include <chrono>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "cli/console/untrusted.h"
#include "client/encryption/system_values.h"
#include "client/proof/collect.h"
#include "client/recipes/range_reader.h"
#include "crypto/digest.h"
#include "crypto/encrypted_value.h"
#include "crypto/identity.h"

namespace loyal::cli {
namespace {

constexpr std::uint32_t entries_per_page = 100, versions_per_page = 20;
// Each large directory costs one read. A listing that takes longer than this is returned as a shorter page.
constexpr auto listing_time_max = std::chrono::seconds(2);
constexpr std::size_t text_value_bytes_max = 16U << 10U, binary_value_bytes_max = 512;

// Returns the start of `key` up to and including the first "/" after the prefix, or nullopt if there is none.
std::optional<ByteView> directory_of(ByteView key, std::size_t prefix_bytes) {
    const std::size_t slash = text_of(key).find('/', prefix_bytes);
    return slash == std::string_view::npos ? std::nullopt : std::optional(key.first(slash + 1));
}

// Returns the parts of a prefix between its slashes, each with the prefix that ends there.
Json breadcrumbs_of(ByteView prefix) {
    Json crumbs = Json::array();
    constexpr std::size_t crumbs_max = 16;
    for (std::size_t begin = 0; begin < prefix.size();) {
        const ByteView part = crumbs.size() + 1 < crumbs_max ? directory_of(prefix, begin).value_or(prefix) : prefix;
        crumbs.push_back({{"hex", to_hex(part)}, {"text", display_key(part.subspan(begin))}});
        begin = part.size();
    }
    return crumbs;
}

// The entry's name omits the directory that is being listed, unless nothing would be left.
Json entry_json(ByteView path, ByteView prefix) {
    const std::size_t slash = text_of(prefix).rfind('/');
    const std::size_t omitted = slash == std::string_view::npos || slash + 1 == path.size() ? 0 : slash + 1;
    return {{"hex", to_hex(path)}, {"text", display_key(path.subspan(omitted))}};
}

bool is_text(std::string_view value) {
    for (std::size_t at = 0; at < std::min(value.size(), text_value_bytes_max);) {
        const Utf8Character character = character_at(value.substr(at));
        if (character.length == 0 || character.point == 0) {
            return false;
        }
        at += character.length;
    }
    return true;
}

Json value_json(ByteView value) {
    const bool text = is_text(text_of(value));
    return {{"bytes", value.size()},
            {"binary", !text},
            {"truncated", value.size() > (text ? text_value_bytes_max : binary_value_bytes_max)},
            {"text", text ? display_value(value, text_value_bytes_max)
                          : to_hex(value.first(std::min(value.size(), binary_value_bytes_max)))}};
}

// Returns the type Content of lab/player/console/data.ts. A value that fails to decrypt is not included.
Json content_json(const crypto::Keyring& keyring, ByteView key, Bytes value) {
    if (client::is_system_value(key, value)) {
        return {{"kind", "plain"}, {"value", value_json(value)}};
    }
    const bool is_covered = keyring.covers(key);
    const Result<void> decrypted = crypto::decrypt_value(keyring, key, value);
    if (decrypted) {
        return {{"kind", is_covered ? "decrypted" : "plain"}, {"value", value_json(value)}};
    }
    if (!is_covered) {
        return {{"kind", "encrypted"}};
    }
    constexpr std::size_t why_bytes_max = 1'200;  // The message quotes the key before it gives the cause.
    return {{"kind", "undecryptable"}, {"why", display_text(decrypted.error().message, why_bytes_max)}};
}

Json history_entry_json(const kvstore::Item& item, const kvstore::Range& range, const crypto::Keyring& keyring) {
    return {{"revision", item.revision.value},
            {"version", item.version},
            {"at_ms", item.timestamp.wall_ms()},
            {"author", display_text(item.author)},
            {"organization", display_text(item.seal.organization)},
            {"rules", kvstore::rule_names(item.seal.flags)},
            {"approvers", display_lines(item.seal.approvers)},
            {"erased", item.seal.has(kvstore::seal_erased)},
            {"lease", item.lease.value == 0 ? Json() : Json(std::to_string(item.lease.value))},
            {"content", item.version == 0 ? Json{{"kind", "deleted"}}
                        : range.keys_only ? Json{{"kind", "hidden"}}
                                          : content_json(keyring, range.begin, item.value)}};
}

CommandLines::Values values_of(const kvstore::Range& range, const crypto::Keyring& keyring,
                               const std::vector<kvstore::Item>& versions) {
    using Values = CommandLines::Values;
    if (range.keys_only) {
        return Values::hidden;
    }
    if (keyring.covers(range.begin)) {
        return Values::own_keyring;
    }
    const auto is_encrypted = [](const kvstore::Item& item) { return crypto::has_encrypted_value_marker(item.value); };
    return std::ranges::any_of(versions, is_encrypted) ? Values::other_keyring : Values::plain;
}

// The name needs no quoting in a shell. Its hash tells apart the keys whose readable parts are equal.
std::string proof_file_name(ByteView key, kvstore::Revision revision) {
    constexpr std::size_t readable_bytes_max = 32, hash_digits = 12;
    std::string readable(text_of(key).substr(0, readable_bytes_max));
    std::ranges::replace_if(readable, [](unsigned char each) { return each > 0x7FU || std::isalnum(each) == 0; }, '_');
    return fmt::format("key-{}-{}-at-{}.proof", readable,
                       crypto::digest_of("proof-file-name", key).hex().substr(0, hash_digits), revision.value);
}

}  // namespace

Answer<Json> list_keys(client::Client& client, const Bytes& prefix, const Bytes& from, bool backward) {
    if (from.empty() ? backward : !text_of(from).starts_with(text_of(prefix))) {
        return refuse_input("the first key of the page does not start with the prefix");
    }
    const auto deadline = std::chrono::steady_clock::now() + listing_time_max;
    kvstore::Range range{.begin = from.empty() || backward ? prefix : from,
                         .end = backward ? from : kvstore::end_of_prefix(prefix),
                         .reverse = backward};
    Bytes& cursor = backward ? *range.end : range.begin;  // The bound that moves past each listed entry.
    range.keys_only = true;
    range.limit = entries_per_page;
    Json entries = Json::array();
    bool more = true;
    while (more && entries.size() < entries_per_page && std::chrono::steady_clock::now() < deadline) {
        client::RangeReader reader(client, range);
        const client::ReadResult page = reader.next_sync();
        if (page.status == kvstore::Status::compacted && !entries.empty()) {
            break;  // The next page of the listing has a newer revision.
        }
        TRY(check_result(page));
        range.revision = reader.rest().revision;
        more = page.range.more && !page.range.items.empty();
        for (const kvstore::Item& item : page.range.items) {
            if (!text_of(item.key).starts_with(text_of(prefix))) {
                return refuse_malformed_answer();
            }
            if (backward ? text_of(item.key) >= text_of(cursor) : text_of(item.key) < text_of(cursor)) {
                continue;  // The key is in the directory of the previous entry.
            }
            if (entries.size() == entries_per_page) {
                more = true;
                break;
            }
            const std::optional<ByteView> directory = directory_of(item.key, prefix.size());
            entries.push_back(entry_json(directory.value_or(item.key), prefix));
            entries.back()["at_ms"] = directory ? Json() : Json(item.timestamp.wall_ms());
            entries.back()["directory"] = directory.has_value();
            cursor = backward    ? bytes_of(text_of(directory.value_or(item.key)))
                     : directory ? kvstore::end_of_prefix(*directory)
                                 : kvstore::key_after(item.key);
        }
        more = more && cursor.size() > prefix.size() && text_of(cursor).starts_with(text_of(prefix));
    }
    const Json start = from.empty() ? Json() : Json(to_hex(from)), rest = more ? Json(to_hex(cursor)) : Json();
    if (backward) {
        std::ranges::reverse(entries);
    }
    return Json{{"prefix", key_json(prefix)},
                {"breadcrumbs", breadcrumbs_of(prefix)},
                {"entries", std::move(entries)},
                {"previous", backward ? rest : start},
                {"next", backward ? start : rest}};
}

Answer<Json> key_history(client::Client& client, const crypto::Keyring& keyring, const CommandLines& commands,
                         const HistoryRequest& request) {
    TRY(check_key(request.key));
    kvstore::Range range{.begin = request.key, .limit = versions_per_page, .revision = request.revision};
    range.history = range.authors = range.seals = true;
    range.keys_only = request.keys_only;
    client::ReadResult page = client.read_sync(range);
    if (page.denied && !range.keys_only) {
        range.keys_only = true;
        page = client.read_sync(range);
    }
    if (page.status != kvstore::Status::compacted) {
        TRY(check_result(page));
    }
    Json versions = Json::array();
    for (const kvstore::Item& item : page.range.items) {
        versions.push_back(history_entry_json(item, range, keyring));
    }
    const std::uint64_t oldest = page.range.items.empty() ? 0 : page.range.items.back().revision.value;
    return Json{{"key", key_json(request.key)},
                {"keys_only", range.keys_only},
                {"versions", std::move(versions)},
                {"older", page.range.more && oldest > 1 ? Json(oldest - 1) : Json()},
                {"commands", commands.for_key(request.key, values_of(range, keyring, page.range.items))}};
}

Answer<Json> key_proof(client::Client& client, const CommandLines& commands, const Bytes& key,
                       std::uint64_t timeout_ms) {
    TRY(check_key(key));
    const proof::ProofVerifier verifier(client.cluster());
    const Result<proof::Proof> collected =
        proof::collect_state_proof(client, verifier, key, timeout_ms,
                                   {.from_checkpoint_name = "`loyal get --proof-state FILE --checkpoint`",
                                    .boundary_keys_name = "`loyal get --proof-state FILE --boundary-keys`"});
    const auto proven = TRY(
        collected.and_then([&](const proof::Proof& each) { return verifier.check(each); }).transform_error(failure_of));
    const kvstore::StateFacts& facts = std::get<proof::ProvenRecord>(proven.what).facts;
    const std::string name = proof_file_name(key, facts.revision);
    return Json{{"revision", facts.revision.value},
                {"file_name", name},
                {"base64", crypto::to_base64(proof::encode_proof(*collected))},
                {"verify", commands.without_key("verify " + name)}};
}

}  // namespace loyal::cli
