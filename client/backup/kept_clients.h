// Carries the clients of an old cluster over to a restored one, with their final keys and permissions. Removed clients
// stay removed, and exactly those clients that could approve a membership change still can. This code does no I/O.
#pragma once

#include <string>
#include <vector>

#include "client/backup/founding.h"
#include "config/founders.h"
#include "kvstore/operation/rights.h"

namespace loyal::backup {

// Carries the old cluster's `clients` over to a restored cluster, by adding them to `founders` (the contents of the new
// cluster.toml). That file cannot restrict a client to some of the keys, or keep an admin from approving membership
// changes. The function returns a record for each client that needs such a restriction, and the caller must store those
// records in the replicated state.
//
// - `configuration` is the old cluster's configuration. It lists the approvers, the clients that may approve membership
//   changes.
// - Any clients that `founders` already lists become the approvers instead. Each also replaces an old client that has
//   the same name or key. With `drops_approvers`, the other former approvers are removed too.
// - `made` lists additional clients to create with new keys. The function fails with Errc::invalid_argument if one of
//   their names is taken.
//
// A governed cluster stays governed. An organization whose admin is not among the new approvers loses its admin.
[[nodiscard]] Result<std::vector<kvstore::ClientRecord>> keep_clients(const kvstore::ClientDirectory& clients,
                                                                      const consensus::Configuration& configuration,
                                                                      const std::vector<config::ClientRequest>& made,
                                                                      config::Founders& founders,
                                                                      bool drops_approvers = false);
// Fails with Errc::invalid_argument if the old cluster is governed, because a cluster with new clients is not. `remedy`
// says how to keep the clients.
[[nodiscard]] Result<void> check_not_governed(const consensus::Configuration& configuration, const std::string& remedy);

// Returns how many of the old `clients` can still use their key, given the results of keep_clients().
[[nodiscard]] std::size_t count_kept(const kvstore::ClientDirectory& clients, const config::Founders& founders,
                                     const std::vector<kvstore::ClientRecord>& records);

// Reconstructs the clients and the configuration of a cluster from the records of its state, given in any order.
class ClientCollector {
 public:
    explicit ClientCollector(const config::Cluster& cluster);

    // Ignores records that concern neither. Fails with Errc::corrupted if a record is malformed.
    [[nodiscard]] Result<void> add(const kvstore::StateRecord& record);
    [[nodiscard]] kvstore::ClientDirectory clients() const { return kvstore::ClientDirectory(clients_); }
    [[nodiscard]] const consensus::Configuration& configuration() const { return configuration_; }

 private:
    kvstore::ClientDirectory::Clients clients_;
    consensus::Configuration configuration_;
};

// These two functions insert the records for `clients` at the right places into a state that has no such records.
[[nodiscard]] TreeStream tree_with_clients(TreeStream stream, const std::vector<kvstore::ClientRecord>& clients);
[[nodiscard]] Records records_with_clients(Records records, const kvstore::Salt& salt,
                                           const std::vector<kvstore::ClientRecord>& clients);

}  // namespace loyal::backup
