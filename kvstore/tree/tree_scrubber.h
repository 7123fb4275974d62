// TreeScrubber reads a store of state format 3 in small steps, so that corruption is found before the data is needed.
// It first verifies every stored record, which includes those that only a checkpoint needs. It then walks the current
// tree, to find missing records, and versions that were already wrong when their checksum was computed. The tree may
// change between two steps.
#pragma once

#include "kvstore/tree/tree_roots.h"

namespace loyal::kvstore {

class TreeScrubber {
 public:
    struct Step {
        std::uint64_t records = 0;
        bool wrapped = false;  // True if the step completed a pass over the store.
    };
    // Verifies the next stored record, or the next few records of the tree. After Errc::corrupted, the next call
    // continues behind the corrupt record where that is possible.
    [[nodiscard]] Result<Step> step(const ReadTxn& txn);

 private:
    enum class Stage : std::uint8_t { nodes, segments, marks, garbage, references };
    // These two methods return the number of records verified, which is 0 at the end of the stage.
    [[nodiscard]] Result<std::uint64_t> check_stored(const ReadTxn& txn);
    [[nodiscard]] Result<std::uint64_t> check_references(const ReadTxn& txn, const TreeRoot& current);

    Stage stage_ = Stage::nodes;
    Bytes last_key_;
};

}  // namespace loyal::kvstore
