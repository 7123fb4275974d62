#include "client/recipes/delete_parts.h"

#include <algorithm>
#include <utility>

#include "kvstore/operation/prefix_rules.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::client {

// A part leaves one step for its dry run, and is small enough for replicas whose disks are full. A run has two bounds,
// each in a comparison and in a delete. Half of the size limit is kept for the key that fills the part.
bool DeleteParts::is_full() const {
    const std::size_t run_bytes =
        4 * part_.longest_key + (fence_ ? fence_->lock.size() : 0) + limits::operation_overhead_bytes_max;
    return part_.keys == keys_max_ || part_.runs.size() == limits::txn_parts_max - 1 ||
           part_.runs.size() * run_bytes > limits::roomless_bytes_max / 2;
}

std::optional<kvstore::Range> DeleteParts::next_page() const {
    if (part_.is_last || is_full()) {
        return std::nullopt;
    }
    return kvstore::Range{.begin = part_.next, .end = end_, .keys_only = true};
}

void DeleteParts::add(const kvstore::RangeResult& page) {
    for (const kvstore::Item& item : page.items) {
        if (is_full()) {
            return;
        }
        part_.next = kvstore::key_after(item.key);
        const bool was_in_run = std::exchange(part_.is_in_run, item.revision <= began_);
        if (part_.is_in_run) {
            if (!was_in_run) {
                part_.runs.push_back({.key = item.key, .fence = fence_});
            }
            part_.runs.back().end = part_.next;
            part_.longest_key = std::max(part_.longest_key, item.key.size());
            ++part_.keys;
        }
    }
    part_.is_last = !page.more || page.items.empty() || part_.next.empty();  // No key follows the greatest one.
}

kvstore::Txn DeleteParts::txn() const {
    kvstore::Txn txn;
    for (const kvstore::Delete& run : part_.runs) {
        txn.compares.push_back(
            {run.key, kvstore::CompareTarget::modified, kvstore::Relation::less, began_.next().value, {}, run.end});
        txn.then.emplace_back(run);
    }
    return txn;
}

kvstore::Txn DeleteParts::dry_run() const {
    kvstore::Txn txn{{}, {part_.runs.begin(), part_.runs.end()}, {}};
    txn.then.emplace_back(kvstore::Range{
        .begin = first_key(), .keys_only = true, .revision = kvstore::Revision(std::uint64_t{INT64_MAX})});
    return txn;
}

void DeleteParts::advance() {
    keys_max_ = std::min(2 * keys_max_, limits::delete_keys_max);
    part_ = Part{.next = part_.next, .is_last = part_.is_last};
}

void DeleteParts::shrink() {
    keys_max_ = std::max<std::size_t>(part_.keys / 8, 1);
    part_ = Part{.next = first_key()};
}

bool needs_dry_run(const ReadResult& read, const kvstore::Delete& keys) {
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
    return book && std::ranges::any_of(book->rules, overlaps_keys, &kvstore::PrefixRule::prefix);
}

}  // namespace loyal::client
