// StateView: the state's tables as of now, read through the overlay: the active generation hides the frozen one, which
// hides the store. Kept for one block or one read; it holds a read transaction of the store from its first look there
// on. Between the commit of a frozen generation and its drop both hold the same data, so it does not matter which of
// the two a transaction sees. What the records of a table mean is for others (key_reader.h).
//
// What is not there is proved to be absent, and a walk proves that it passed everything (linked_table.h): a record that
// the store hides is an error and never 'not found'.
//
// Errors: Errc::corrupted when a record does not match its seal or its neighbours, Errc::io. One thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "kvstore/state/executed_block.h"
#include "kvstore/state/overlay.h"
#include "kvstore/state/work_meter.h"
#include "kvstore/store/store.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::kvstore {

class StateView {
 public:
    // Both outlive the view.
    StateView(Store& store, const Overlay& overlay) : store_(store), overlay_(overlay) {}

    // The view in the answer lives until the overlay changes that record or the view ends.
    [[nodiscard]] Result<std::optional<ByteView>> find(StateTable table, ByteView key);
    // Null when there is none.
    [[nodiscard]] Result<std::shared_ptr<const ExecutedWindow>> session(const SessionKey& key);

    // `visit` says whether to go on. Calls it for every record of begin <= key < end (an empty `end`: no bound), in
    // order or in reverse. The overlay does not change meanwhile.
    using Visitor = std::function<Result<bool>(ByteView key, ByteView content)>;
    [[nodiscard]] Result<void> walk(StateTable table, ByteView begin, ByteView end, bool reverse, const Visitor& visit);
    // Records that walks of this view visited so far. Outcomes in blocks without a work budget depend on it, so it
    // must not depend on what is written yet.
    [[nodiscard]] std::uint64_t scanned() const { return scanned_; }
    void count_scanned(std::uint64_t entries) { scanned_ += entries; }
    // find() and walk() are charged here.
    [[nodiscard]] WorkMeter& meter() { return meter_; }
    [[nodiscard]] const ReadCounts& reads() const { return reads_; }

 private:
    class MarkerRun;

    [[nodiscard]] Result<std::optional<ByteView>> look_up(StateTable table, ByteView key);
    // Walks until it reaches a span that is known to be empty, and returns the far bound of that span. Returns nullopt
    // when the walk is complete.
    [[nodiscard]] Result<std::optional<Bytes>> walk_part(StateTable table, ByteView begin, ByteView end, bool reverse,
                                                         const Visitor& visit, MarkerRun& markers);
    void count_read(std::uint64_t units, std::size_t bytes);
    [[nodiscard]] Result<const ReadTxn*> transaction();

    Store& store_;
    const Overlay& overlay_;
    std::unique_ptr<ReadTxn> transaction_;
    std::uint64_t scanned_ = 0;
    WorkMeter meter_;
    ReadCounts reads_;
};

}  // namespace loyal::kvstore
