// Formats a cluster's health as text and as JSON. The results contain no text that a replica supplied.
#pragma once

#include <string>
#include <string_view>

#include <nlohmann/json_fwd.hpp>

#include "health/cluster_health.h"

namespace loyal::health {

using Json = nlohmann::ordered_json;

// Returns the last line of `loyal status`. It calls the fault model `model`, or by default "byzantine" or "crash".
[[nodiscard]] std::string verdict(const ClusterHealth& health, std::string_view model = {});
// Names the faulty replicas and the limit that they exceed. Returns an empty string if they exceed none.
[[nodiscard]] std::string excess_text(const ClusterHealth& health);
// Returns the fields of `loyal status -w json` that describe the cluster's health.
[[nodiscard]] Json health_fields(const ClusterHealth& health);
// Describes which replicas disagree, and at which height.
[[nodiscard]] std::string disagreement_text(const Disagreement& disagreement);

}  // namespace loyal::health
