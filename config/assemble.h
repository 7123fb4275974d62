// A cluster whose keys nobody has all of: put together from public descriptions. The same ones in the same order give
// the same cluster on every machine, so who does it is trusted with nothing. Pure.
#pragma once

#include <optional>

#include "config/cluster.h"
#include "config/description.h"

namespace loyal::config {

struct DescribedClient {
    Description description;
    std::uint8_t rights = 0;
};

struct Parties {
    std::vector<Description> replicas;  // numbered in this order; their admin keys become clients with all rights
    std::vector<DescribedClient> clients;
    std::optional<std::uint8_t> approvals;  // nothing: usual_approvals
};

// Of `options` it takes the fault model, crash mode, experiments and settings. Errc::invalid_argument.
[[nodiscard]] Result<Cluster> assemble_cluster(const Parties& parties, const InitOptions& options);

// Their replicas, clients and instance, into a cluster that has none yet. Errc::invalid_argument.
[[nodiscard]] Result<void> take_parties(const Parties& parties, Cluster& cluster);

// A quorum of the approvers: the faulty can neither make a change nor hinder one.
[[nodiscard]] std::uint8_t usual_approvals(consensus::FaultModel model, std::size_t approvers);
// What the admin key in a replica's description is called, as a client and as an approver.
[[nodiscard]] inline std::string admin_name_of(const std::string& replica) {
    return replica + "-admin";
}

}  // namespace loyal::config
