// The writes with which a state of format 3 is repaired in its own store (TreeBuilder::begin_in_place). The store may
// hold corrupt, missing or foreign records in any table, but its pages must be intact. It must be durably marked as
// lost until the repair is complete, because the functions use many transactions, so that they need little disk space.
//
// They fail with Errc::corrupted or with the store's errors, after which the repair can begin again.
#pragma once

#include <map>

#include "kvstore/tree/tree_roots.h"

namespace loyal::kvstore {

using EncodedVersions = std::map<ChangeId, Bytes>;

// Stores `versions` in the segments where their IDs belong, replacing any versions with the same IDs. The other intact
// versions of those segments stay.
[[nodiscard]] Result<void> insert_versions(Store& store, EncodedVersions versions, std::size_t transaction_bytes);

// Makes `root` the current and only kept version of the tree, durably, and erases every record that it does not need.
// `root` may be the empty tree. Nothing is changed unless all of its nodes are present and it is at `root.height`.
[[nodiscard]] Result<void> complete_repaired_tree(Store& store, TreeRoot root, std::size_t version_batch,
                                                  std::size_t transaction_bytes);

}  // namespace loyal::kvstore
