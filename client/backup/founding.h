// A new cluster that is born with a state: what restoring a backup and restoring from data folders have in common.
#pragma once

#include <filesystem>
#include <functional>

#include "config/description.h"
#include "config/founders.h"
#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/store/store.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::backup {

using TakeRecord = std::function<Result<void>(kvstore::StateRecord)>;
// Gives all records of a state, in ascending order of their names.
using Records = std::function<Result<void>(const TakeRecord&)>;

// In an empty store. Errc::corrupted: they do not give that root.
[[nodiscard]] Result<void> build_state(kvstore::Store& store, const kvstore::CheckpointOptions& options,
                                       const kvstore::StateRoot& root, const Records& records);

// These members; who has an admin key becomes client NAME-admin, and a change of members needs a quorum of them.
// Errc::invalid_argument: one is no replica's description, or there twice.
[[nodiscard]] Result<config::Founders> founders_of(const std::vector<config::Description>& members,
                                                   consensus::FaultModel model);

// `records` give `root`, with the salt of `old`. Leaves nothing behind when it fails.
[[nodiscard]] Result<config::InitReport> found_cluster(const std::filesystem::path& directory, config::InitOptions init,
                                                       config::Founders founders, const config::Cluster& old,
                                                       const crypto::Digest& root, const Records& records);

}  // namespace loyal::backup
