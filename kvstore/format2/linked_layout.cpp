#include "kvstore/format2/linked_layout.h"

#include <algorithm>

#include "base/limits.h"
#include "consensus/messages.h"
#include "kvstore/state/state_view.h"

namespace loyal::kvstore {

namespace {

// With its predecessor hash, checksum and LMDB's header, a record of this size fills whole pages exactly.
constexpr std::size_t group_in_pages_bytes = limits::history_group_bytes - 48;

class LinkedRecorder final : public ChangeRecorder {
 public:
    LinkedRecorder(Overlay& overlay, StateMeta& meta, std::uint8_t feature_version)
        : overlay_(overlay), meta_(meta), feature_version_(feature_version) {}

    Result<void> record(const ChangeView& given, std::optional<ByteView>) override {
        ChangeView change = given;
        if (change.previous && change.previous->value.size() > limits::history_group_bytes) {
            const ByteView previous = change.previous->value;
            change.previous_apart = true;
            flush();
            overlay_.put(StateTable::history, previous_value_key(change.now.id),
                         Bytes(previous.begin(), previous.end()));
            meta_.history_bytes += previous.size();
        }
        if (feature_version_ >= consensus::feature_version_lean_results &&
            group_.size() + change_bytes_max(change) > group_in_pages_bytes) {
            flush();
        }
        if (!group_first_) {
            group_first_ = change.now.id;
            group_ = encode_history_head(meta_.hlc);
        }
        append_change(group_, change);
        if (group_.size() >= limits::history_group_bytes) {
            flush();
        }
        overlay_.put(StateTable::keys, change.key, encode_key_record(change.now));
        return {};
    }

    void flush() override {
        if (!group_first_) {
            return;
        }
        meta_.history_bytes += group_.size();
        // Copy the buffer to drop its spare capacity.
        overlay_.put(StateTable::history, history_key(*group_first_), Bytes(group_.begin(), group_.end()));
        group_.clear();
        group_first_.reset();
    }

    void release(const ChangeId&) override {}  // Every record holds its own copy of a version.
    [[nodiscard]] std::size_t deletable_records() const override { return deleted_history_records; }

 private:
    Overlay& overlay_;
    StateMeta& meta_;
    std::uint8_t feature_version_;
    // The ID of the first change in the history record that is currently being filled.
    std::optional<ChangeId> group_first_;
    Bytes group_;
};

class LinkedLayout final : public KeyLayout {
 public:
    explicit LinkedLayout(StateView& view) : view_(view) {}

    Result<KeyView> version_in(ByteView key_record) override { return decode_key_record(key_record); }

    Result<ChangeView> change(const ChangeId& id) override {
        if (cached_ && !cached_changes_.empty() && cached_->first <= id && id <= cached_changes_.back().now.id) {
            view_.meter().add(price::row);
        } else {
            TRY(load(id));
        }
        const auto is_before = [&](const ChangeView& each) { return each.now.id < id; };
        const auto found = std::ranges::partition_point(cached_changes_, is_before);
        if (found == cached_changes_.end() || found->now.id != id) {
            return missing_change(id);
        }
        ChangeView change = *found;
        return fill_previous(change).transform([&] { return change; });
    }

    Result<std::vector<ChangeView>> changes_in(ByteView history_record) override {
        return decode_history(history_record);
    }

    Result<void> fill_previous(ChangeView& change) override {
        if (!change.previous_apart) {
            return {};
        }
        const auto value = TRY(view_.find(StateTable::history, previous_value_key(change.now.id)));
        if (!value) {
            return missing_change(change.now.id);
        }
        change.previous->value = *value;
        change.previous_apart = false;
        return {};
    }

    Result<HistorySummary> summarize(ByteView history_record) override {
        const auto changes = TRY(decode_history(history_record));
        HistorySummary summary{changes.back().now.id, changes.back().now.timestamp, history_record.size()};
        for (const ChangeView& change : changes) {
            if (change.now.deleted()) {
                summary.deletions.emplace_back(Bytes(change.key.begin(), change.key.end()), change.now.id);
            }
        }
        return summary;
    }

    Result<std::optional<std::uint64_t>> count(ByteView, ByteView, Revision, std::uint64_t) override {
        return std::optional<std::uint64_t>();
    }

    std::unique_ptr<ChangeRecorder> recorder(Overlay& overlay, StateMeta& meta, std::uint8_t feature_version) override {
        return std::make_unique<LinkedRecorder>(overlay, meta, feature_version);
    }

 private:
    Result<void> load(const ChangeId& id) {
        auto record = TRY(history_record_at(view_, id));
        if (!record) {
            return missing_change(id);
        }
        cached_changes_.clear();
        cached_ = std::move(*record);
        cached_changes_ = TRY(decode_history(cached_->content));
        view_.count_scanned(cached_changes_.size());
        view_.meter().add(cached_changes_.size() / price::entries_per_unit);
        return {};
    }

    StateView& view_;
    // The most recently read history record and its decoded changes. They are cached because consecutive lookups
    // usually hit the same record.
    std::optional<HistoryRecord> cached_;
    std::vector<ChangeView> cached_changes_;
};

}  // namespace

std::unique_ptr<KeyLayout> linked_layout(StateView& view) {
    return std::make_unique<LinkedLayout>(view);
}

}  // namespace loyal::kvstore
