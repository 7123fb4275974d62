#include "cli/data/proof_expectations.h"

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/overloaded.h"
#include "base/safe_text.h"
#include "base/text/phrases.h"
#include "cli/terminal/output.h"
#include "kvstore/checkpoint/tree_proof_check.h"

namespace loyal::cli {

namespace {

// Returns true if the operation succeeded, and wrote exactly this key, or read its value or its history.
bool receipt_shows_key(const proof::ProvenOperation& proven, const Bytes& key) {
    const Overloaded names_key{[&](const kvstore::Put& put) { return put.key == key; },
                               [&](const kvstore::CompareAndSet& cas) { return cas.key == key; },
                               [&](const kvstore::Delete& erase) { return erase.key == key && !erase.end; },
                               [&](const kvstore::Range& read) {
                                   return read.begin == key && !read.end && !read.selection && !read.count_only &&
                                          (read.history || !read.keys_only);
                               },
                               [](const auto&) { return false; }};
    return proven.outcome.status == kvstore::Status::ok && std::visit(names_key, proven.operation);
}

// Returns true if the proof covers all of [begin, end). An empty `end` means no upper bound.
bool record_covers(const proof::ProvenRecord& record, const Bytes& begin, const Bytes& end) {
    const Bytes last = record.range ? record.range->end : kvstore::bound_after(record.key);
    return text_of(record.key) <= text_of(begin) && (last.empty() || (!end.empty() && text_of(end) <= text_of(last)));
}

Result<void> check_proof_age(consensus::Hlc time, std::uint64_t max_age_ms) {
    const std::int64_t age = age_ms(time);
    if (std::cmp_greater(std::abs(age), max_age_ms)) {
        return fail(Errc::conflict,
                    fmt::format("its time, {}, is {:.1f} s {} this machine's clock, which is more than --max-age; {}",
                                rfc3339(time.wall_ms()), static_cast<double>(std::abs(age)) / 1'000,
                                age > 0 ? "behind" : "ahead of", age > 0 ? "ask for a new proof" : "check the clocks"));
    }
    return {};
}

}  // namespace

Result<void> check_expectations(const ProofExpectations& expected, const proof::Proven& proven,
                                const std::vector<proof::ProvenJournal>& journals) {
    const auto* receipt = std::get_if<proof::ProvenOperation>(&proven.what);
    const auto* record = std::get_if<proof::ProvenRecord>(&proven.what);
    if (const std::optional<Bytes>& key = expected.key) {
        const auto is_history = [&](const proof::ProvenJournal& each) {
            return each.key == key && each.from_start && each.to_end;
        };
        const bool shows_key = receipt != nullptr ? receipt_shows_key(*receipt, *key)
                                                  : record_covers(*record, *key, kvstore::bound_after(*key)) ||
                                                        std::ranges::any_of(journals, is_history);
        if (!shows_key) {
            return fail(Errc::conflict, "it does not show the state of the key " + shown_key(text_of(*key)));
        }
    }
    if (const std::optional<Bytes>& prefix = expected.prefix;
        prefix && (record == nullptr || !record_covers(*record, *prefix, kvstore::end_of_prefix(*prefix)))) {
        return fail(Errc::conflict, "it does not cover all keys with the prefix " + shown_key(text_of(*prefix)));
    }
    if (!expected.max_age_ms) {
        return {};
    }
    const auto* read = receipt != nullptr ? std::get_if<kvstore::Range>(&receipt->operation) : nullptr;
    if (read != nullptr && (read->revision || read->at)) {
        return fail(Errc::conflict, "it shows a read at a chosen revision or time, which cannot satisfy --max-age");
    }
    if (!std::ranges::all_of(journals, &proof::ProvenJournal::to_end)) {
        return fail(Errc::conflict,
                    "it may omit the newest entries of its journal, which cannot satisfy --max-age; ask for a proof "
                    "that was made without --limit");
    }
    return check_proof_age(receipt != nullptr ? receipt->outcome.hlc : record->facts.hlc, *expected.max_age_ms);
}

}  // namespace loyal::cli
