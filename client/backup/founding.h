// Creates a new cluster whose initial state is not empty. Every kind of restore uses this code.
#pragma once

#include <filesystem>
#include <functional>

#include "client/backup/restore_parameters.h"
#include "client/backup/tree_stream.h"
#include "config/description.h"
#include "config/founders.h"
#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/store/store.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::backup {

using TakeRecord = std::function<Result<void>(kvstore::StateRecord)>;
// A function that enumerates all records of a state of format 2 by calling the given callback once for each. The
// records come in Merkle tree order, that is, sorted by a salted hash of their table and key.
using Records = std::function<Result<void>(const TakeRecord&)>;

[[nodiscard]] Result<crypto::Digest> root_of(const kvstore::Salt& salt, const Records& records);
// Writes `records` into `store`, which must be empty. Fails with Errc::corrupted if they do not hash to `root`.
[[nodiscard]] Result<void> build_state(kvstore::Store& store, const kvstore::CheckpointOptions& options,
                                       const kvstore::StateRoot& root, const Records& records);

// Builds the initial membership of a new cluster from the replicas' description files, which hold their public keys and
// addresses. If a description includes an admin key, that key becomes a client called NAME-admin. Later membership
// changes need approval from a quorum of those admin clients.
//
// Fails with Errc::invalid_argument if a description is a duplicate or does not describe a replica.
[[nodiscard]] Result<config::Founders> founders_of(const std::vector<config::Description>& members,
                                                   consensus::FaultModel model,
                                                   const std::optional<consensus::Policy>& policy = {});

// The initial state of a new cluster, in state format 3.
struct Genesis {
    crypto::Digest origin = {};  // The new cluster's `genesis_cluster`.
    crypto::Digest root = {};
    TreeStream stream = {};
};

// Initializes a new cluster in `directory`, with `state` in every replica's data directory, and records `parameters`
// there. `old` is the cluster that the state comes from, or null for etcd. On failure, removes everything that it
// created.
[[nodiscard]] Result<config::InitReport> found_cluster(const std::filesystem::path& directory, config::InitOptions init,
                                                       config::Founders founders, const config::Cluster* old,
                                                       Genesis state, const RestoreParameters& parameters);
// Creates `data`, which must be absent or empty, as found_cluster() does for the replica `id` of `cluster`.
[[nodiscard]] Result<void> create_data_directory(const config::Cluster& cluster, std::uint16_t id,
                                                 const std::filesystem::path& data, const Genesis& state);

}  // namespace loyal::backup
