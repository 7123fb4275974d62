// Implements StateEngine for state format 2, which keeps each table's records in an LMDB table of its own.
#include "kvstore/format2/checkpoint_tables.h"
#include "kvstore/format2/generation_writer.h"
#include "kvstore/format2/linked_layout.h"
#include "kvstore/state/state_engine.h"

namespace loyal::kvstore {

namespace {

class LinkedRecordCursor final : public RecordCursor {
 public:
    LinkedRecordCursor(const ReadTxn& txn, StateTable table, bool reverse)
        : cursor_(linked_table(table), txn, reverse) {}

    Result<void> start(ByteView from) { return cursor_.start(from); }
    [[nodiscard]] ByteView key() const override { return cursor_.entry() ? cursor_.entry()->key : ByteView(); }
    [[nodiscard]] ByteView content() const override { return cursor_.entry()->content; }
    Result<void> advance() override { return cursor_.advance(); }
    Result<void> skip_to(ByteView from) override { return cursor_.start(from); }

 private:
    LinkedCursor cursor_;
};

class LinkedRecords final : public StoredRecords {
 public:
    explicit LinkedRecords(Store& store) : store_(store) {}

    Result<std::optional<StateMeta>> meta() override {
        TRY(begin());
        const auto transfer = TRY(read_transfer(*txn_));
        if (transfer) {
            return fail(Errc::unavailable, "the transfer or restore of the state at height " +
                                               std::to_string(transfer->height.value) + " is incomplete");
        }
        auto meta = TRY(read_meta(*txn_));
        for (std::size_t i = 0; !meta && i < rooted_tables.size(); ++i) {
            const auto cursor = TRY(scan(rooted_tables[i].id, {}, false));
            if (!cursor->key().empty()) {
                return fail(Errc::corrupted, "the state store holds records but its meta record is missing");
            }
        }
        return meta;
    }

    Result<std::optional<ByteView>> find(StateTable table, ByteView key) override {
        TRY(begin());
        return linked_table(table).find(*txn_, key);
    }

    Result<std::unique_ptr<RecordCursor>> scan(StateTable table, ByteView from, bool reverse) override {
        TRY(begin());
        auto cursor = std::make_unique<LinkedRecordCursor>(*txn_, table, reverse);
        TRY(cursor->start(from));
        return cursor;
    }

 private:
    Result<void> begin() {
        if (!txn_) {
            txn_ = TRY(store_.begin_read());
        }
        return {};
    }

    Store& store_;
    std::unique_ptr<ReadTxn> txn_;
};

constexpr FlushPolicy linked_flush_policy{.batch_bytes = 16U << 20U,
                                          .overlay_bytes_max = limits::overlay_bytes_max,
                                          .replay_batch_bytes = 8U << 20U,
                                          .is_postponed = false};

class LinkedEngine final : public StateEngine {
 public:
    LinkedEngine(Store& store, CheckpointOptions options) : store_(store), options_(std::move(options)) {}

    Access access(StateView& view) const override {
        return {std::make_unique<LinkedRecords>(store_), linked_layout(view)};
    }

    Result<void> write(const Generation& generation, consensus::Height from, Durability durability,
                       bool sparing) override {
        const auto txn = TRY(store_.begin_write());
        TRY(write_generation(*txn, generation, from, options_, sparing, &checkpoint_seen_));
        return txn->commit(durability);
    }

    const FlushPolicy& flush_policy() const override { return linked_flush_policy; }
    Result<void> free_garbage(std::size_t) override { return {}; }  // write() replaces records in place.

 private:
    Store& store_;
    CheckpointOptions options_;
    CheckpointSeen checkpoint_seen_;
};

}  // namespace

std::unique_ptr<StateEngine> linked_tables_engine(Store& store, const CheckpointOptions& options) {
    return std::make_unique<LinkedEngine>(store, options);
}

}  // namespace loyal::kvstore
