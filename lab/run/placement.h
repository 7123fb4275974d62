// Placement: where runs on real processes take place, if not in a new cluster on this machine. Either the lab creates
// each cluster on other hosts over SSH, or it attaches to a cluster that is already running.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/client.h"
#include "config/remote_replica.h"
#include "lab/plan/scenario.h"

namespace loyal::lab {

struct Placement {
    // The running cluster and an admin's key, if the lab attaches.
    std::optional<client::ClientOptions> attached;
    // The hosts of the new clusters, or those on which `loyal cluster up --ssh` has started the attached one.
    std::optional<config::SshLayout> ssh;
    std::uint16_t base_port = 0;  // Of the new clusters.

    // prepare_placement() fills in the rest. Destroying the connections removes what the lab has copied to the hosts.
    std::vector<std::string> addresses;
    std::vector<config::RemoteReplica> hosts;
};

// Fails with Errc::invalid_argument, before it contacts any machine, unless all settings and steps of the scenarios are
// known to work there. Then connects to the hosts that the scenarios need, and copies loyald to them once for all runs.
[[nodiscard]] Result<void> prepare_placement(Placement& placement, std::span<const Scenario> scenarios,
                                             const std::atomic<bool>* stop);

}  // namespace loyal::lab
