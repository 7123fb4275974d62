// A range delete that is too large for one operation runs in parts. So that a violation of a prefix rule deletes
// nothing, the caller first sends each part as a dry run. The functions do no I/O.
#pragma once

#include <algorithm>
#include <cstdint>

#include "client/client.h"
#include "kvstore/operation/prefix_rules.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::client {

// Returns true if a rule or the system keys overlap `keys`, or if that is unknown. `read` is the result of reading
// kvstore::rules_key with CallOptions::raw_values.
[[nodiscard]] inline bool needs_dry_run(const ReadResult& read, const kvstore::Delete& keys) {
    if (!read.ok) {
        return !read.denied;  // Only a cluster that is too old for rules denies that read.
    }
    const auto overlaps_keys = [&keys](ByteView prefix) {
        return text_of(keys.key).starts_with(text_of(prefix)) || kvstore::covers(keys.key, keys.end, prefix);
    };
    if (overlaps_keys(view_of(kvstore::system_prefix))) {
        return true;  // Proposals are system keys too, and can exist without any rule.
    }
    if (read.range.items.empty()) {
        return false;
    }
    const Result<kvstore::RuleBook> book = kvstore::decode_rule_book(read.range.items.front().value);
    return book &&
           std::any_of(book->rules.begin(), book->rules.end(),
                       [&overlaps_keys](const kvstore::PrefixRule& rule) { return overlaps_keys(rule.prefix); });
}

// The status of a dry run whose delete the replicas would have accepted.
inline constexpr kvstore::Status dry_run_passed = kvstore::Status::future_revision;

// Returns a transaction that never has an effect, because it reads a revision that cannot exist. The replicas check its
// steps in order, so it fails like `part` if they would refuse that, and otherwise with dry_run_passed.
[[nodiscard]] inline kvstore::Txn dry_run_of(const kvstore::Delete& part) {
    kvstore::Txn txn;
    txn.then.emplace_back(part);
    txn.then.emplace_back(
        kvstore::Range{.begin = part.key, .keys_only = true, .revision = kvstore::Revision(std::uint64_t{INT64_MAX})});
    return txn;
}

}  // namespace loyal::client
