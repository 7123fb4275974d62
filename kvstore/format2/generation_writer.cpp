#include "kvstore/format2/generation_writer.h"

#include <utility>

#include "kvstore/format2/checkpoint_tables.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::kvstore {

namespace {

class GenerationWriter {
 public:
    // `snapshot` is the height of the snapshot being kept, or 0 if there is none. `base_revision` is the store's
    // revision at the last checkpoint, if known.
    GenerationWriter(WriteTxn& txn, consensus::Height from, consensus::Height snapshot,
                     std::optional<Revision> base_revision, const CheckpointOptions& options, bool sparing)
        : txn_(txn), options_(options), sparing_(sparing), snapshot_(snapshot), base_revision_(base_revision) {
        if (options.grid.any()) {
            base_ = options.grid.up_to(from);
        }
    }

    Result<void> put(StateTable table, ByteView key, ByteView content) { return change(table, key, content); }
    // `then` is the key that the next call will erase from the same table, or empty if the next call is not an erase.
    Result<void> erase(StateTable table, ByteView key, ByteView then = {}) {
        return change(table, key, std::nullopt, then);
    }
    // Must be called after the last put() or erase().
    Result<void> finish() {
        if (kept_ == 0) {
            return {};
        }
        auto count = TRY(read_changed_count(txn_, *base_));
        count.stored += kept_;
        return write_changed_count(txn_, *base_, count);
    }

 private:
    Result<void> change(StateTable id, ByteView key, std::optional<ByteView> content, ByteView then = {}) {
        const LinkedTable& table = linked_table(id);
        const auto before = TRY(table.get(txn_, key));
        const std::optional<Link> inherited = std::exchange(inherited_, std::nullopt);
        if (!before && inherited) {
            return table.damaged(key, "a scan finds this record, but a lookup by its key does not");
        }
        if (!before && !content) {
            return table.prove_absent(txn_, key);
        }
        const std::optional<Link> link = before ? std::optional(inherited.value_or(before->link)) : std::nullopt;
        TRY(keep(id, key, before));
        if (!link) {
            return table.insert(txn_, key, *content);
        }
        if (content) {
            return table.overwrite(txn_, key, *link, *content);
        }
        const bool next_inherits = TRY(table.remove_before(txn_, key, *link, then));
        inherited_ = next_inherits ? link : std::nullopt;
        return {};
    }

    // Saves the record's old content in the table `pre` if this is its first change since the checkpoint or snapshot.
    Result<void> keep(StateTable table, ByteView key, const std::optional<LinkedEntry>& before) {
        const std::optional<bool> known = base_ ? is_kept(table, key, before) : true;
        if (known && *known) {
            return {};
        }
        PreRecord record;
        record.name = leaf_name(options_.salt, table, key);
        record.table = table;
        record.key = key;
        if (before && sparing_ && before->content.size() > sizeof(crypto::Digest)) {
            record.spared = leaf_digest(table, key, before->content);
        } else if (before) {
            record.content = before->content;
        }
        // What `before` points to may move with the first write.
        const auto of_checkpoint = TRY(to_keep(*base_, record, known.has_value()));
        const auto of_snapshot = snapshot_ == consensus::Height(0)
                                     ? std::optional<Kept>()
                                     : TRY(to_keep(snapshot_base(snapshot_), record, false));
        if (of_checkpoint) {
            ++kept_;
            TRY(txn_.put(pre_table, of_checkpoint->key, of_checkpoint->checksummed));
        }
        return of_snapshot ? txn_.put(pre_table, of_snapshot->key, of_snapshot->checksummed) : Result<void>();
    }
    // Returns whether the record's content at the checkpoint has already been saved, or nullopt if that requires a
    // lookup. A key's record holds the revision of its last change. A history record is written once and deleted once,
    // and its key holds the revision at which it was written.
    [[nodiscard]] std::optional<bool> is_kept(StateTable table, ByteView key,
                                              const std::optional<LinkedEntry>& before) const {
        if (!base_revision_ || snapshot_ != consensus::Height(0)) {
            return std::nullopt;
        }
        if (table == StateTable::keys && before) {
            const auto view = decode_key_record(before->content);
            return view ? std::optional(view->id.revision > *base_revision_) : std::nullopt;
        }
        if (table == StateTable::history) {
            const auto at = parse_history_key(key);
            return at ? std::optional(before && at->first.revision > *base_revision_) : std::nullopt;
        }
        return std::nullopt;
    }
    struct Kept {
        Bytes key;
        Bytes checksummed;
    };
    // Returns the `pre` record to write, or nullopt if one already exists. `is_first` means that the caller knows there
    // is none, which saves the lookup.
    Result<std::optional<Kept>> to_keep(consensus::Height base, const PreRecord& record, bool is_first) const {
        Bytes key = pre_key(base, record.name);
        if (!is_first) {
            const auto older = TRY(txn_.get(pre_table, key));
            if (older) {
                return std::optional<Kept>();
            }
        }
        Bytes checksummed = checksummed_pre(key, record);
        return std::optional(Kept{std::move(key), std::move(checksummed)});
    }

    WriteTxn& txn_;
    const CheckpointOptions& options_;
    bool sparing_;
    std::optional<consensus::Height> base_;
    consensus::Height snapshot_;
    std::optional<Revision> base_revision_;
    std::uint64_t kept_ = 0;
    std::optional<Link> inherited_;  // The predecessor hash that passes to the record that is erased next.
};

}  // namespace

Result<void> write_generation(WriteTxn& txn, const Generation& generation, consensus::Height from,
                              const CheckpointOptions& options, bool sparing, CheckpointSeen* seen) {
    // The very first batch also creates each table's end marker.
    const auto meta = TRY(read_meta(txn));
    if (!meta) {
        TRY(create_tables(txn));
    }
    const auto snapshot = TRY(read_snapshot(txn));
    std::optional<Revision> base_revision;
    if (seen != nullptr && options.grid.any()) {
        if (options.grid.has(from)) {
            *seen = {from, meta ? meta->revision : Revision()};
        }
        if (seen->height == options.grid.up_to(from)) {
            base_revision = seen->revision;
        }
    }
    GenerationWriter writer(txn, from, snapshot, base_revision, options, sparing);
    for (const RootedTable& rooted : rooted_tables) {
        const ChangedRecords::Ordered& records = generation.table(rooted.id).ordered();
        for (std::size_t i = 0; i < records.size(); ++i) {
            const ChangedRecords::Record* record = records[i];
            const ByteView then = i + 1 < records.size() && !records[i + 1]->content ? records[i + 1]->key : ByteView();
            auto done = record->content ? writer.put(rooted.id, record->key, *record->content)
                                        : writer.erase(rooted.id, record->key, then);
            if (!done) {
                return done;
            }
        }
    }
    for (const auto& [key, session] : generation.sessions) {
        const Bytes name = encode_session_key(key);
        auto done = session ? writer.put(StateTable::sessions, name, encode_session(*session))
                            : writer.erase(StateTable::sessions, name);
        if (!done) {
            return done;
        }
    }
    TRY(writer.put(StateTable::meta, view_of(meta_key), encode_meta(generation.meta)));
    if (options.grid.any() && generation.meta.snapshot == generation.meta.hlc) {
        TRY(write_snapshot(txn, generation.meta.height));
    }
    return writer.finish();
}

}  // namespace loyal::kvstore
