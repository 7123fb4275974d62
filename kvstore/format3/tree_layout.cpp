// The layout of keys and history in state format 3: each version is stored once, and the tables `keys` and `history`
// refer to it by its ID and digest (tree/tree_entries.h).
#include "base/assert.h"
#include "kvstore/operation/operation.h"
#include "kvstore/state/state_view.h"
#include "kvstore/state/tree_records.h"
#include "kvstore/tree/read_result.h"

namespace loyal::kvstore {

namespace {

// The work units for counting a range: two descents of the tree, and binary searches in the overlay.
constexpr std::uint64_t count_units = 4 * price::seek;

// About what a key's entry in the tree and its version's metadata take.
constexpr std::uint64_t counted_key_overhead_bytes = 128;

class TreeRecorder final : public ChangeRecorder {
 public:
    TreeRecorder(Overlay& overlay, StateMeta& meta) : overlay_(overlay), meta_(meta) {}

    Result<void> record(const ChangeView& change, std::optional<ByteView> replaced) override {
        Version version{change.key, change.now, {}, change.author};
        KeyEntry before;
        if (replaced) {
            before = TRY(decode_key_entry(*replaced));
            version.previous = before.version.id;
        }
        const HistoryEntry entry =
            history_entry_of(version, change.previous ? change.previous->value.size() : 0, before.version.digest);
        const VersionRef added = overlay_.add_version(version);
        overlay_.put(StateTable::keys, change.key, encode_key_entry({added, !change.now.deleted()}));
        if (entry.kind != HistoryEntry::Kind::updated) {
            overlay_.count_key(change.key, entry.kind == HistoryEntry::Kind::created);
        }
        meta_.history_bytes += entry.previous_bytes;
        if (meta_.growth) {
            const auto size_of = [&](const KeyView& view) -> std::uint64_t {
                return view.deleted() ? 0 : counted_key_overhead_bytes + change.key.size() + view.value.size();
            };
            std::uint64_t& bytes = meta_.growth->data_bytes;
            const bool was_counted = change.previous && before.version.id.revision > meta_.growth->counted_from;
            bytes -= was_counted ? std::min(bytes, size_of(*change.previous)) : 0;
            bytes += size_of(change.now);
            meta_.growth->has_put = meta_.growth->has_put || !change.now.deleted();
        }
        if (group_.add(meta_.hlc, entry, version_bytes(version))) {
            flush();
        }
        return {};
    }

    void flush() override {
        if (group_.empty()) {
            return;
        }
        HistoryGroup::Record record = group_.take();
        meta_.history_bytes += record.content.size();
        overlay_.put(StateTable::history, record.key, std::move(record.content));
        ++records_;
    }

    void release(const ChangeId& id) override { overlay_.release_version(id); }
    // A block deletes more records than it adds, so that no sequence of blocks outruns compaction.
    [[nodiscard]] std::size_t deletable_records() const override { return deleted_history_records + records_; }

 private:
    Overlay& overlay_;
    StateMeta& meta_;
    std::size_t records_ = 0;  // The number of history records that this block has added.
    HistoryGroup group_;
};

class TreeLayout final : public KeyLayout {
 public:
    TreeLayout(StateView& view, TreeRecords& stored) : view_(view), stored_(stored) {}

    Result<KeyView> version_in(ByteView key_record) override {
        const KeyEntry entry = TRY(decode_key_entry(key_record));
        last_entry_ = entry.version;
        return read(entry.version.id).transform([](const Version& version) { return version.now; });
    }

    // A key's entry has the digest of its newest version. An older version is hashed.
    Result<StoredVersion> stored_version(const ChangeId& id) override {
        if (id != last_read_) {
            return fail(Errc::internal, "only the version that was read last can be returned as stored");
        }
        return StoredVersion{last_encoded_, id == last_entry_.id ? last_entry_.digest : version_digest(last_encoded_)};
    }

    [[nodiscard]] bool is_skippable(ByteView key_record) const override {
        const auto entry = decode_key_entry(key_record);
        return entry && !entry->exists;  // version_in() reports a malformed record.
    }

    Result<ChangeView> change(const ChangeId& id) override {
        TRY(view_.meter().check());
        view_.count_scanned(1);
        const Version version = TRY(read(id));
        ChangeView change = change_of(version);
        return fill_previous(change).transform([&] { return change; });
    }

    Result<std::vector<ChangeView>> changes_in(ByteView history_record) override {
        const auto entries = TRY(decode_history_entries(history_record));
        std::vector<ChangeView> changes;
        for (const HistoryEntry& entry : entries) {
            const Version version = TRY(read(entry.id));
            changes.push_back(change_of(version));
        }
        return changes;
    }

    Result<void> fill_previous(ChangeView& change) override {
        if (std::exchange(change.previous_apart, false)) {
            LOYAL_ASSERT(change.previous.has_value(), "a previous version that is stored apart must have an ID");
            const Version previous = TRY(read(change.previous->id));
            change.previous = previous.now;
        }
        return {};
    }

    Result<HistorySummary> summarize(ByteView history_record) override {
        const auto entries = TRY(decode_history_entries(history_record));
        const auto timestamp = TRY(decode_history_time(history_record));
        HistorySummary summary{entries.back().id, timestamp, history_record.size()};
        for (const HistoryEntry& entry : entries) {
            summary.bytes += entry.previous_bytes;
            if (entry.previous) {
                summary.releases.push_back(entry.previous->id);
            }
            if (entry.kind == HistoryEntry::Kind::deleted) {
                const Version tombstone = TRY(read(entry.id));
                summary.deletions.emplace_back(Bytes(tombstone.key.begin(), tombstone.key.end()), entry.id);
            }
        }
        return summary;
    }

    Result<std::optional<std::uint64_t>> count(ByteView begin, ByteView end, Revision at,
                                               std::uint64_t changes_since) override {
        if (!end.empty() && !key_less(begin, end)) {
            return std::optional<std::uint64_t>(0);
        }
        TRY(view_.meter().check());
        view_.count_read(count_units, 0);
        std::uint64_t keys = TRY(stored_.count_keys(begin, end));
        const consensus::Height stored_height = TRY(stored_.height());
        const Generation* frozen = view_.overlay().frozen();
        for (const Generation* each :
             {frozen != nullptr && frozen->meta.height > stored_height ? frozen : nullptr, &view_.overlay().active()}) {
            keys += each == nullptr ? 0 : each->created.count(begin, end) - each->deleted.count(begin, end);
        }
        if (changes_since == 0) {
            return std::optional(keys);
        }
        const bool is_scan_cheaper = keys < changes_since / price::entries_per_unit;
        return is_scan_cheaper ? std::optional<std::uint64_t>() : count_back(begin, end, at, keys);
    }

    [[nodiscard]] bool can_erase() const override { return true; }

    std::unique_ptr<ChangeRecorder> recorder(Overlay& overlay, StateMeta& meta, std::uint8_t) override {
        return std::make_unique<TreeRecorder>(overlay, meta);
    }

 private:
    // The previous version has only its ID, until fill_previous() reads it.
    static ChangeView change_of(const Version& version) {
        ChangeView change{version.key, version.now, {}, false, version.previous.has_value(), version.author};
        if (version.previous) {
            change.previous.emplace().id = *version.previous;
        }
        return change;
    }

    Result<Version> read(const ChangeId& id) {
        std::optional<ByteView> encoded = view_.overlay().find_version(id);
        if (!encoded) {
            encoded = TRY(stored_.encoded_version(id));
        }
        view_.count_read(price::row, encoded->size());
        const Version version = TRY(decode_version(*encoded));
        last_read_ = version.now.id;
        last_encoded_ = *encoded;
        return version;
    }

    // Undoes the creations and deletions after revision `at` in the current number of keys. It gives up after half of
    // the work allowance, so that a scan can still make progress.
    Result<std::optional<std::uint64_t>> count_back(ByteView begin, ByteView end, Revision at, std::uint64_t keys) {
        WorkMeter& meter = view_.meter();
        const std::optional<Bytes> range_end = Bytes(end.begin(), end.end());
        bool gave_up = false;
        const auto visit = [&](ByteView, ByteView content) -> Result<bool> {
            const auto entries = TRY(decode_history_entries(content));
            meter.add(entries.size() / price::entries_per_unit);
            for (const HistoryEntry& entry : entries) {
                if (entry.id.revision > at && entry.kind != HistoryEntry::Kind::updated) {
                    const Version version = TRY(read(entry.id));
                    const std::uint64_t counted = covers(begin, range_end, version.key) ? 1 : 0;
                    keys = version.now.deleted() ? keys + counted : keys - counted;
                }
            }
            gave_up = meter.used() > meter.limit() / 2;
            return !gave_up && entries.front().id.revision > at;
        };
        TRY(view_.walk(StateTable::history, {}, {}, true, visit));
        return gave_up ? std::nullopt : std::optional(keys);
    }

    StateView& view_;
    TreeRecords& stored_;
    VersionRef last_entry_;
    ChangeId last_read_;
    ByteView last_encoded_;
};

}  // namespace

std::unique_ptr<KeyLayout> tree_layout(StateView& view, TreeRecords& stored) {
    return std::make_unique<TreeLayout>(view, stored);
}

}  // namespace loyal::kvstore
