// StateView reads the current contents of the state's tables. It looks in the in-memory write buffer (overlay.h) first,
// newest changes first, and then in the store. A view is used for one block or one read, and it holds a read
// transaction from its first access to the store onward. A concurrent flush of the buffer does not affect the result,
// because the flushed changes stay in the buffer until after the commit. StateView treats records as opaque bytes;
// key_reader.h and others interpret them.
//
// Reads fail with Errc::corrupted if a record is corrupt or corruption hides it, and with Errc::io on an I/O error.
// The class is not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "kvstore/state/executed_block.h"
#include "kvstore/state/overlay.h"
#include "kvstore/state/state_engine.h"
#include "kvstore/state/work_meter.h"

namespace loyal::kvstore {

class StateView {
 public:
    // The engine and the overlay must outlive the view.
    StateView(const StateEngine& engine, const Overlay& overlay) : overlay_(overlay), access_(engine.access(*this)) {}
    StateView(const StateView&) = delete;
    StateView& operator=(const StateView&) = delete;

    [[nodiscard]] KeyLayout& layout() { return *access_.layout; }
    [[nodiscard]] StoredRecords& stored() { return *access_.stored; }
    [[nodiscard]] const Overlay& overlay() const { return overlay_; }

    // Returns the content of a record, or nullopt if there is none. The bytes are valid until that record is modified
    // or the StateView is destroyed.
    [[nodiscard]] Result<std::optional<ByteView>> find(StateTable table, ByteView key);
    // Returns the session, or null if it does not exist.
    [[nodiscard]] Result<std::shared_ptr<const ExecutedWindow>> session(const SessionKey& key);

    // walk() calls a Visitor for each record in [begin, end), in ascending or reverse order. An empty `end` means no
    // upper bound. The Visitor returns false to stop the scan. The overlay must not change during the scan, and a key
    // is valid only during its visit.
    using Visitor = std::function<Result<bool>(ByteView key, ByteView content)>;
    [[nodiscard]] Result<void> walk(StateTable table, ByteView begin, ByteView end, bool reverse, const Visitor& visit);
    // Like walk() of the table `keys`, but in state format 3 it neither visits nor charges the tombstones of deleted
    // keys. Passing a run of them takes one descent of the tree. Tombstones that are still in the overlay are passed
    // one by one, but a long run only once (empty_spans.h).
    [[nodiscard]] Result<void> walk_keys(ByteView begin, ByteView end, bool reverse, const Visitor& visit);
    // Returns the number of records that this view's scans have visited. Before cluster feature version 6, this count
    // limits reads and so affects their outcomes. It must therefore be the same on every replica, whether a record is
    // still buffered in memory or already on disk.
    [[nodiscard]] std::uint64_t scanned() const { return scanned_; }
    void count_scanned(std::uint64_t entries) { scanned_ += entries; }
    // Returns the work meter that find() and walk() charge their work to.
    [[nodiscard]] WorkMeter& meter() { return meter_; }
    [[nodiscard]] const ReadCounts& reads() const { return reads_; }
    // Charges one read of `bytes` to the meter, in addition to its fixed cost of `units`.
    void count_read(std::uint64_t units, std::size_t bytes);

 private:
    struct Walk {
        StateTable table = StateTable::keys;
        bool reverse = false;
        bool skips_tombstones = false;
    };

    [[nodiscard]] Result<std::optional<ByteView>> look_up(StateTable table, ByteView key);
    [[nodiscard]] Result<void> walk_all(const Walk& walk, ByteView begin, ByteView end, const Visitor& visit);

    const Overlay& overlay_;
    StateEngine::Access access_;
    std::uint64_t scanned_ = 0;
    WorkMeter meter_;
    ReadCounts reads_;
};

}  // namespace loyal::kvstore
