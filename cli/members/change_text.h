// Formats cluster configurations, and the differences between them, as text and as JSON. The functions do no I/O.
#pragma once

#include <string>
#include <vector>

#include "cli/terminal/output.h"
#include "config/cluster.h"
#include "health/cluster_health.h"

namespace loyal::cli {

// Returns the short ID of a membership change: the first digits of the hash of the new configuration.
[[nodiscard]] std::string change_id(const consensus::Configuration& configuration);
// Returns the first 16 hexadecimal digits of a public key.
[[nodiscard]] std::string key_prefix(const crypto::PublicKey& key);
// Returns the name of the approver (an admin that may approve membership changes) with this key. If no approver has the
// key, returns the abbreviated key.
[[nodiscard]] std::string approver_name(const consensus::Configuration& configuration, const crypto::PublicKey& key);
// Returns the sorted names of the admins that may approve membership changes, such as "admin, org-a-admin".
[[nodiscard]] std::string approver_names(const consensus::Configuration& configuration);

// The client that proposed a change, and its organization. Each is empty if it is unknown, or if there is none.
struct Proposer {
    std::string name = {}, organization = {};
};
[[nodiscard]] Proposer proposer_with(const consensus::Configuration& configuration, const crypto::PublicKey& key);
// Returns a line such as "proposed by org-a-admin (org-a)", or an empty string if the proposer is unknown.
[[nodiscard]] std::string proposer_line(const consensus::Configuration& configuration, const Proposer& proposer);
// Returns an object with the fields proposer and proposer_organization.
[[nodiscard]] Json proposer_json(const Proposer& proposer);

// Formats the cluster-wide settings, such as "window = 8, checkpoint_interval = ...".
[[nodiscard]] std::string settings_text(const consensus::Configuration& configuration);

// Returns one line for each difference between two configurations. The list must be complete, because approvers review
// it before they sign the change.
[[nodiscard]] std::vector<std::string> differences(const config::Cluster& cluster, const consensus::Configuration& now,
                                                   const consensus::Configuration& next,
                                                   const health::Faults& faulty = {},
                                                   Audience audience = Audience::person);
// Returns warnings about a membership change that is allowed but risky. For example, if later changes would need the
// signature of every approver, losing one key would block them.
[[nodiscard]] std::vector<std::string> warnings_of_change(consensus::FaultModel model,
                                                          const consensus::Configuration& now,
                                                          const consensus::Configuration& next,
                                                          const health::Faults& faulty = {});

// Returns a configuration as a JSON object with the fields epoch, n, f, quorum, members, settings, timers,
// timers_agreed, approvals, approvers and governance.
[[nodiscard]] Json configuration_json(const config::Cluster& cluster, const consensus::Configuration& configuration);

}  // namespace loyal::cli
