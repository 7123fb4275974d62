#include "cli/keyring/prefix_records.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/safe_text.h"
#include "client/recipes/answer.h"

namespace loyal::cli {

namespace {

using AnnouncedPrefixes = std::vector<client::AnnouncedPrefix>;

// The keyring's file may not exist yet.
Answer<Connection> connect_without_keyring(Globals globals, const std::string& fallback_key) {
    globals.keyring.clear();
    return connect(globals, {.fallback_key = fallback_key});
}

// Returns the announced prefixes, once `is_awaited` accepts it. Each read waits for a quorum's responses.
Answer<AnnouncedPrefixes> announced_prefixes(const Globals& globals, client::Client& client,
                                             const std::function<bool(const AnnouncedPrefixes&)>& is_awaited) {
    const auto deadline =
        std::chrono::steady_clock::now() + std::chrono::milliseconds(globals.timeout_or(default_timeout_ms));
    do {
        TRY(client::answer_to(client.read_sync(kvstore::UsageQuery{})).transform_error(failure_of_read));
        if (AnnouncedPrefixes list = client.encrypted_prefixes(); is_awaited(list)) {
            return list;
        }
    } while (std::chrono::steady_clock::now() < deadline);
    return refuse(Exit::not_applied, "unavailable", "the replicas did not announce the change in time");
}

bool is_protected(const AnnouncedPrefixes& list, const Bytes& prefix) {
    return std::ranges::any_of(list, [&prefix](const client::AnnouncedPrefix& each) {
        return each.is_settled && text_of(prefix).starts_with(text_of(each.prefix));
    });
}

Answer<void> change_record(const Globals& globals, client::Client& client, const kvstore::PrefixEncryption& change) {
    const client::WriteResult result = client.write_sync(change);
    const std::string prefix = quoted_key(text_of(change.prefix));
    if (result.malformed) {
        return refuse(Exit::negative, "upgrade_needed",
                      "recording an encrypted prefix needs feature version 10; upgrade all replicas to release 0.7.0");
    }
    if (result.outcome.status == kvstore::Status::not_found) {
        return refuse(
            Exit::negative, "not_found",
            fmt::format("the prefix {} is not recorded; `loyal keyring recorded` lists those that are", prefix));
    }
    if (result.outcome.status == kvstore::Status::denied) {
        return refuse(Exit::not_allowed, "not_allowed",
                      fmt::format("only the admin of the prefix {} can change its record; select that client with --as "
                                  "or --key, or use `loyal propose encryption` if the prefix has no admin",
                                  prefix));
    }
    TRY(client::answer_to(result).transform_error(failure_of_write));
    const auto is_applied = [&change](const AnnouncedPrefixes& list) {
        return change.remove ? !std::ranges::contains(list, change.prefix, &client::AnnouncedPrefix::prefix)
                             : is_protected(list, change.prefix);
    };
    if (!announced_prefixes(globals, client, is_applied)) {
        return refuse(Exit::maybe_applied, "timed_out",
                      fmt::format("the record of the prefix {} was changed, but too few replicas announce that yet; "
                                  "check `loyal status` and `loyal keyring recorded`",
                                  prefix));
    }
    return {};
}

bool any_list(const AnnouncedPrefixes& /*list*/) {
    return true;
}

}  // namespace

Answer<void> record_prefixes(const Globals& globals, const std::vector<Bytes>& prefixes) {
    const Connection connection = TRY(connect_without_keyring(globals, "admin"));
    const AnnouncedPrefixes recorded = TRY(announced_prefixes(globals, *connection.client, any_list));
    for (const Bytes& prefix : prefixes) {
        if (!is_protected(recorded, prefix)) {
            TRY(change_record(globals, *connection.client, {prefix}));
        }
    }
    return {};
}

Answer<void> unrecord_prefix(const Globals& globals, const Bytes& prefix) {
    const Connection connection = TRY(connect_without_keyring(globals, "admin"));
    return change_record(globals, *connection.client, {.prefix = prefix, .remove = true});
}

Answer<Exit> print_recorded_prefixes(const Globals& globals, TextForm form) {
    const Connection connection = TRY(connect_without_keyring(globals, "default"));
    const AnnouncedPrefixes recorded = TRY(announced_prefixes(globals, *connection.client, any_list));
    Json listed = Json::array();
    std::vector<std::vector<std::string>> rows;
    for (const client::AnnouncedPrefix& each : recorded) {
        listed.push_back({{"prefix", json_of(each.prefix)}, {"several_writers", each.has_several_writers}});
        rows.push_back({each.prefix.empty() ? "(all keys)" : listed_key(each.prefix, form),
                        each.has_several_writers ? "several writers" : "at most one writer"});
    }
    if (globals.format == OutputFormat::json) {
        print_json({{"prefixes", listed}});
    } else {
        print(table(rows, SIZE_MAX));
    }
    return Exit::done;
}

}  // namespace loyal::cli
