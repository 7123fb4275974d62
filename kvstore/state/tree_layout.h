// The layout of keys and history in state format 3: each version is stored once, and the tables `keys` and `history`
// refer to it by its ID and digest (tree/tree_entries.h).
#pragma once

#include <memory>

#include "kvstore/state/key_layout.h"
#include "kvstore/state/tree_records.h"

namespace loyal::kvstore {

// Both arguments must outlive the layout.
[[nodiscard]] std::unique_ptr<KeyLayout> tree_layout(StateView& view, TreeRecords& stored);

}  // namespace loyal::kvstore
