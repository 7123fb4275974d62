#include "kvstore/format2/state_scrubber.h"

#include <algorithm>
#include <array>

#include "crypto/checksum.h"

namespace loyal::kvstore {

namespace {

constexpr std::array plain_tables{pre_table, leaves_table, nodes_table, progress_table};
// One stage per table. The table `runs` is skipped, because its records are read within minutes of being written.
constexpr std::size_t stages = rooted_tables.size() + plain_tables.size();

// Returns the smallest key above `key`. An empty `key` stays empty, which selects the start of the table.
Bytes resume_key(const Bytes& key) {
    Bytes after = key;
    if (!after.empty()) {
        after.push_back(0);
    }
    return after;
}

std::string_view name_of_plain(TableIndex table) {
    return table == pre_table      ? pre_table_name
           : table == leaves_table ? leaves_table_name
           : table == nodes_table  ? nodes_table_name
                                   : progress_table_name;
}

}  // namespace

Result<Checkpoints::ScrubStep> StateScrubber::step(std::size_t records_max) {
    Checkpoints::ScrubStep step;
    auto txn = TRY(store_.begin_read());
    const auto meta = read_meta(*txn);
    if (!meta && meta.error().code != Errc::corrupted) {
        return std::unexpected(meta.error());
    }
    complete_ = meta && *meta ? (*meta)->height : consensus::Height(0);
    while (step.records < records_max && !step.wrapped) {
        const auto more = check_next(*txn);
        if (!more && more.error().code != Errc::corrupted) {
            return std::unexpected(more.error());
        }
        if (!more) {
            step.damage = more.error().message;
            ++step.records;
            TRY(skip(*txn));
            return step;
        }
        if (*more) {
            ++step.records;
            continue;
        }
        at_.clear();
        stage_ = (stage_ + 1) % stages;
        step.wrapped = stage_ == 0;
    }
    return step;
}

TableIndex StateScrubber::table() const {
    return stage_ < rooted_tables.size() ? rooted_tables[stage_].table.index()
                                         : plain_tables[stage_ - rooted_tables.size()];
}

Result<bool> StateScrubber::check_next(const ReadTxn& txn) {
    return stage_ < rooted_tables.size() ? check_linked(txn, rooted_tables[stage_]) : check_plain(txn, table());
}

Result<bool> StateScrubber::check_linked(const ReadTxn& txn, const RootedTable& rooted) {
    LinkedCursor cursor(rooted.table, txn);
    TRY(cursor.start(resume_key(at_)));
    if (!cursor.entry()) {
        return false;
    }
    TRY(check_leaf(txn, rooted, *cursor.entry()));
    at_.assign(cursor.entry()->key.begin(), cursor.entry()->key.end());
    return true;
}

Result<void> StateScrubber::check_leaf(const ReadTxn& txn, const RootedTable& rooted, const LinkedEntry& entry) const {
    if (!taker_.grid().any()) {
        return {};
    }
    const LeafName name = leaf_name(salt_, rooted.id, entry.key);
    const CheckpointReader reader(txn, taker_.kept().back().height, complete_, taker_.grid());
    const auto changed = reader.changed_since(name);
    if (!changed || *changed) {
        return changed.transform([](bool) {});
    }
    const auto leaves = TRY(read_leaves(txn, bucket_of(name)));
    const Leaf expected{name, leaf_digest(rooted.id, entry.key, entry.content)};
    const bool agrees = std::ranges::contains(leaves, expected, &LeafRecord::leaf);
    return agrees ? Result<void>()
                  : rooted.table.damaged(entry.key, "the record does not match its digest in the checkpoint");
}

Result<bool> StateScrubber::check_plain(const ReadTxn& txn, TableIndex table) {
    const auto entry = TRY(txn.seek(table, at_, !at_.empty()));
    if (!entry) {
        return false;
    }
    TRY(crypto::verify_checksum(name_of_plain(table), entry->key, entry->value));
    if (table == leaves_table) {
        const auto bucket = TRY(parse_bucket_key(entry->key));
        TRY(open_checked_leaves(txn, bucket, entry->value));
    }
    at_.assign(entry->key.begin(), entry->key.end());
    return true;
}

Result<void> StateScrubber::skip(const ReadTxn& txn) {
    const auto next = txn.seek(table(), at_, !at_.empty());
    const bool goes_on = next && *next && key_less(at_, (*next)->key);
    if (goes_on && (*next)->key.size() < end_key().size()) {
        at_.assign((*next)->key.begin(), (*next)->key.end());
        return {};
    }
    at_.clear();
    stage_ = (stage_ + 1) % stages;
    return {};
}

}  // namespace loyal::kvstore
