// Assembles a cluster from the public descriptions of its replicas and clients, so that no single party needs all the
// private keys. The same descriptions in the same order produce the same cluster on every machine, so the party that
// assembles it need not be trusted. The functions are pure.
#pragma once

#include <optional>

#include "config/cluster.h"
#include "config/description.h"
#include "config/init.h"

namespace loyal::config {

struct DescribedClient {
    Description description;
    std::uint8_t rights = 0;
};

struct Parties {
    // The public description (name, keys and address) of each replica. Replica IDs are assigned in this order. Each
    // description also lists its operator's admin key, which becomes an approver. Unless the cluster is governed, it
    // also gets all permissions.
    std::vector<Description> replicas;
    std::vector<DescribedClient> clients;
    // Number of administrators (approvers) that must agree to a membership change. If it is not set, a quorum of them
    // is required.
    std::optional<std::uint8_t> approvals;
    std::optional<consensus::Policy> policy = {};  // Present if the cluster is governed.
};

// Builds and validates a cluster from the replica and client descriptions in `parties`. Of `options`, it uses only the
// fault model, crash mode, experiments flag, checkpoint interval, history length, timers and state format. Fails with
// Errc::invalid_argument.
[[nodiscard]] Result<Cluster> assemble_cluster(const Parties& parties, const InitOptions& options);

// Copies the replicas and clients described in `parties` into `cluster`, which must not have any yet. It also derives
// from the descriptions the `instance` string, which makes the cluster ID unique.
//
// Fails with Errc::invalid_argument if a client's description is given for a replica or vice versa, or if a replica
// name appears twice.
[[nodiscard]] Result<void> take_parties(const Parties& parties, Cluster& cluster);

// Returns the default number of approvals that a membership change needs, given the number of clients that may approve
// one. It is a quorum of those approvers, so faulty approvers can neither force nor block a change.
[[nodiscard]] std::uint8_t usual_approvals(consensus::FaultModel model, std::size_t approvers);
// Returns the name of the admin client that is created for the operator of the named replica. The operator approves
// membership changes under the same name.
[[nodiscard]] inline std::string admin_name_of(const std::string& replica) {
    return replica + "-admin";
}

}  // namespace loyal::config
