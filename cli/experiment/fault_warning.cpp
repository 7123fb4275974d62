#include "cli/experiment/fault_warning.h"

#include <nlohmann/json.hpp>

#include "config/fault_model_names.h"
#include "crypto/identity.h"
#include "health/verdict.h"

namespace loyal::cli {

std::string fault_warning(const Operator& admin, const ReplicaNumbers& pausing) {
    health::Json rows = health::Json::array();
    for (const client::ReplicaStatus& status : admin.poll_status()) {
        rows.push_back(health::row_of(status.replica.value, status.reachable, status.json, status.why));
    }
    health::Faults known;
    for (const std::uint16_t id : pausing) {
        known[id] = health::FaultKind::paused;
    }
    const auto found = health::cluster_health(admin.cluster().membership(), crypto::Ed25519Verifier(), rows, known);
    if (found.exceeds_model()) {
        return "warning: " + health::excess_text(found) + "\n";
    }
    return found.is_usable() ? ""
                             : "warning: " + health::verdict(found, config::fault_model_name(admin.cluster())) + "\n";
}

}  // namespace loyal::cli
