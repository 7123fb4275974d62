// Creates a new cluster from an etcd snapshot, or from the database of a stopped etcd member. etcd_state.h describes
// what becomes of the data.
#pragma once

#include <variant>

#include "client/backup/etcd/etcd_state.h"
#include "client/backup/etcd/etcd_users.h"
#include "config/cluster.h"
#include "config/description.h"
#include "config/init.h"

namespace loyal::backup {

class Reproduction;

struct EtcdRestoreOptions {
    std::filesystem::path file;
    std::filesystem::path directory;  // The directory of the new cluster.
    config::InitOptions init;
    std::vector<config::Description> members;  // If empty, the restore generates the replicas' keys.
    std::optional<consensus::Policy> policy;
    // The name of a client of the new cluster, or the key of a client that is registered later. By default the client
    // `default` owns the leases, if the cluster has it.
    std::variant<std::monostate, std::string, crypto::PublicKey> lease_owner;
    std::uint64_t above_revision = 0;  // See RestoreParameters.
    CheckedProgress on_progress = EtcdConversion().on_progress;
    decltype(EtcdConversion::on_obstacle) on_obstacle = EtcdConversion().on_obstacle;
};

struct EtcdRestoreReport {
    config::InitReport made;
    bool has_checksum = false;  // False for a member's database.
    std::uint64_t keys = 0, leases = 0, dropped_versions = 0, etcd_revision = 0;
    kvstore::Revision revision;
    EtcdUsers users;
};

// Leaves nothing behind on failure. Returns the errors of BoltFile, convert_etcd_state() and config::init_cluster().
[[nodiscard]] Result<EtcdRestoreReport> restore_etcd(const EtcdRestoreOptions& options);
// Repeats a restore to check it (reproduction.h). `options` must name the `file` and an existing `directory` for
// temporary files.
[[nodiscard]] Result<EtcdRestoreReport> reproduce_restore(const EtcdRestoreOptions& options,
                                                          const Reproduction& reproduction);

}  // namespace loyal::backup
