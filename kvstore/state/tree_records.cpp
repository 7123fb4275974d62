#include "kvstore/state/tree_records.h"

#include <utility>

#include "base/assert.h"

namespace loyal::kvstore {

namespace {

// Returns the tree key for an upper bound in a table. An empty bound stands for the table's end.
Bytes tree_bound(StateTable table, ByteView end) {
    return end.empty() ? Bytes{static_cast<std::uint8_t>(static_cast<unsigned>(table) + 1)} : tree_key(table, end);
}

class TreeRecordCursor final : public RecordCursor {
 public:
    TreeRecordCursor(const ReadTxn& txn, const NodeRef& root, StateTable table, bool reverse, TreeCursor::Visits visits)
        : cursor_(txn, root, reverse, visits), table_(std::to_underlying(table)) {}

    Result<void> start(ByteView from) { return cursor_.start(from); }
    [[nodiscard]] ByteView key() const override {
        return cursor_.at_end() || cursor_.key().front() != table_ ? ByteView() : cursor_.key().subspan(1);
    }
    [[nodiscard]] ByteView content() const override {
        LOYAL_ASSERT(!cursor_.at_end(), "content() requires a current record");
        return cursor_.content();
    }
    Result<void> advance() override { return cursor_.advance(); }
    Result<void> skip_to(ByteView from) override { return cursor_.skip_to(tree_key(StateTable(table_), from)); }

 private:
    TreeCursor cursor_;
    std::uint8_t table_;
};

}  // namespace

Result<void> TreeRecords::open() {
    if (!txn_) {
        const consensus::Height reached = reached_.get();
        auto txn = TRY(store_.begin_read());
        const TreeRoots roots = TRY(read_complete_tree_roots(*txn));
        TRY(check_tree_reaches(roots.current, reached));
        reached_.raise(roots.current.height);
        root_ = roots.current;
        txn_ = std::move(txn);
    }
    return {};
}

Result<std::optional<StateMeta>> TreeRecords::meta() {
    const auto content = TRY(find(StateTable::meta, view_of(meta_key)));
    if (root_.node.number == 0) {
        return std::optional<StateMeta>();
    }
    return decode_meta(content.value_or(ByteView())).transform([](StateMeta&& meta) {
        return std::optional(std::move(meta));
    });
}

Result<std::optional<ByteView>> TreeRecords::find(StateTable table, ByteView key) {
    TRY(open());
    return find_in_tree(*txn_, root_.node, tree_key(table, key), cache_, &last_leaf_);
}

Result<std::unique_ptr<RecordCursor>> TreeRecords::scan(StateTable table, ByteView from, bool reverse) {
    return open_cursor(table, from, reverse, TreeCursor::Visits::all_records);
}

Result<std::unique_ptr<RecordCursor>> TreeRecords::scan_keys(ByteView from, bool reverse) {
    return open_cursor(StateTable::keys, from, reverse, TreeCursor::Visits::existing_keys);
}

Result<std::unique_ptr<RecordCursor>> TreeRecords::open_cursor(StateTable table, ByteView from, bool reverse,
                                                               TreeCursor::Visits visits) {
    TRY(open());
    auto cursor = std::make_unique<TreeRecordCursor>(*txn_, root_.node, table, reverse, visits);
    TRY(cursor->start(reverse ? tree_bound(table, from) : tree_key(table, from)));
    return cursor;
}

Result<ByteView> TreeRecords::encoded_version(const ChangeId& id) {
    TRY(open());
    const bool is_next = next_position_ < last_segment_.size() && last_segment_.id(next_position_) == id;
    std::optional<std::size_t> position = is_next ? next_position_ : last_segment_.find(id);
    if (!position) {
        last_segment_ = TRY(segment_of(*txn_, id));
        position = TRY(last_segment_.position_of(id));
    }
    next_position_ = *position + 1;
    return last_segment_.version(*position);
}

Result<consensus::Height> TreeRecords::height() {
    TRY(open());
    return root_.height;
}

Result<std::uint64_t> TreeRecords::count_keys(ByteView begin, ByteView end) {
    LOYAL_ASSERT(end.empty() || !key_less(end, begin), "a range must not end before it begins");
    TRY(open());
    const std::uint64_t before = TRY(keys_below(*txn_, root_.node, tree_key(StateTable::keys, begin)));
    const std::uint64_t up_to = TRY(keys_below(*txn_, root_.node, tree_bound(StateTable::keys, end)));
    return up_to - before;
}

}  // namespace loyal::kvstore
