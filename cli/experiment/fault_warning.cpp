#include "cli/experiment/fault_warning.h"

#include "config/fault_model_names.h"
#include "crypto/identity.h"
#include "health/verdict.h"

namespace loyal::cli {

std::string fault_warning(const Operator& admin, const ReplicaNumbers& pausing) {
    const health::ReportedStatuses statuses = health::parse_statuses(admin.poll_status());
    health::Faults known;
    for (const MemberNumber id : pausing) {
        known[id] = health::FaultKind::paused;
    }
    const auto found = health::cluster_health(admin.cluster().membership(), crypto::Ed25519Verifier(), statuses, known);
    if (found.exceeds_model()) {
        return "warning: " + health::excess_text(found) + "\n";
    }
    return found.is_usable() ? ""
                             : "warning: " + health::verdict(found, config::fault_model_name(admin.cluster())) + "\n";
}

}  // namespace loyal::cli
