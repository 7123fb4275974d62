// Parses the command-line arguments of `loyal members` into a membership change request.
#pragma once

#include "cli/members/local_learners.h"
#include "client/membership/change_request.h"
#include "kvstore/operation/rights.h"

namespace loyal::cli {

using client::ChangeRequest;

struct ChangeArguments {
    // The replicas to replace, one entry each. An entry is either ID=FILE or just ID. ID is the old replica's ID, and
    // FILE is the new replica's public description file. Without FILE, the new replica is created on this machine.
    std::vector<std::string> replace;
    std::vector<std::string> add;     // Paths of the public description files of the replicas to add.
    std::size_t add_here = 0;         // Number of new replicas to create on this machine and add to the cluster.
    std::vector<std::string> remove;  // IDs of the replicas to remove.
    // New addresses for replicas. Each entry is ID=HOST or ID=HOST/BASE_PORT. An empty HOST keeps the current host.
    std::vector<std::string> move;
    std::vector<std::string> set;  // Settings to change, each NAME=VALUE.
    consensus::Actions actions;    // The operations of `loyal propose`, without the organizations of their clients.
    // The organization of the client of each of those actions. If nullopt, it is looked up.
    std::vector<std::optional<std::string>> organizations;
    bool keep_approvers = false, keep_permissions = false, fewer_faults = false;
};

// Parses the arguments that can be checked without contacting the cluster, so that mistakes are reported immediately.
[[nodiscard]] Answer<ChangeRequest> read_change_request(const ChangeArguments& words);
// Returns the actions of `words` with the organization of each client.
[[nodiscard]] Answer<consensus::Actions> actions_with_organizations(const ChangeArguments& words,
                                                                    const std::vector<kvstore::ClientRecord>& clients);
// Completes a membership change request with the parts that depend on the cluster. It resolves new replica addresses,
// looks up the clients named as approvers or in actions, and creates keys for the new replicas that will run on this
// machine.
[[nodiscard]] Answer<void> complete_change_request(ChangeRequest& request, const ChangeArguments& words,
                                                   const config::Cluster& cluster,
                                                   const std::vector<kvstore::ClientRecord>& clients,
                                                   LocalLearners& learners);

}  // namespace loyal::cli
