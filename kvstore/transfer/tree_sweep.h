// The last step of a state transfer in format 3. It reads the assembled state back, which finds records that the disk
// has lost since an interrupted attempt. It also lists as garbage what only earlier targets of the transfer needed.
#pragma once

#include "kvstore/tree/tree_roots.h"

namespace loyal::kvstore {

// Returns the revision of the state under `root`. Fails with Errc::corrupted if that state is not at `root.height`.
[[nodiscard]] Result<Revision> read_assembled_revision(const ReadTxn& txn, const TreeRoot& root);

// Makes `root` the current and only kept version of the tree, durably. `root.revision` is taken from the state. Fails
// with Errc::corrupted if the state is incomplete or not at `root.height`, and with the store's errors.
[[nodiscard]] Result<void> complete_transferred_tree(Store& store, TreeRoot root, std::size_t version_batch);

}  // namespace loyal::kvstore
