// Converts a state from format 2 to format 3 within its store (protocol rule G19, docs/internals/storage.md).
#pragma once

#include "consensus/state_format.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tree/version_scan.h"

namespace loyal::kvstore {

// Returns the format of the state in `store`, which is format 3 from the moment that a conversion has finished.
// Fails with Errc::conflict if the store has format 2 although the cluster never had it.
[[nodiscard]] Result<consensus::StateFormat> stored_format(Store& store, const consensus::StateFormats& formats);

// Builds the tree from the tables of format 2, makes it durable, and returns its metadata. The result depends only on
// the replicated state, so it is the same on every replica. The old tables are not modified, and nothing else may
// modify them meanwhile. After an error or a crash, the call can be repeated. Fails with Errc::corrupted or with the
// store's errors.
[[nodiscard]] Result<StateMeta> convert_to_tree(Store& store, std::size_t version_batch = version_batch_default);

}  // namespace loyal::kvstore
