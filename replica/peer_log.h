// PeerLog writes the log and audit entries about peer connections. Every connect and disconnect is logged. Each reason
// for a failure is logged only once, so that retries and unauthenticated callers cannot flood the log. Runs on the
// event loop.
#pragma once

#include <string>

#include "base/refusal_log_limiter.h"
#include "replica/epoch_transition.h"
#include "replica/learner_status.h"
#include "replica/links/link.h"
#include "replica/node/node.h"
#include "replica/operations/audit_log.h"

namespace loyal::replica {

class PeerLog {
 public:
    // All references must outlive this object.
    PeerLog(const Node& node, const EpochTransition& transition, AuditLog& audit)
        : node_(node), transition_(transition), audit_(audit) {}

    void up(consensus::ReplicaIndex peer, const std::string& address);
    void down(consensus::ReplicaIndex peer, const std::string& why);
    void unreachable(consensus::ReplicaIndex peer, const std::string& why);
    void refused(const FailedHandshake& failure);
    // Logs, at debug level, that a peer's frame failed to decode or verify.
    void rejected(consensus::ReplicaIndex peer, const std::string& why) const;
    // Logs the peers that are ignored because their cluster.toml differs from this replica's.
    void check_settings();
    // Logs why this learner is not a member yet, if the reason has changed.
    void learner(const LearnerStatus& status);

 private:
    [[nodiscard]] const char* guest_field(consensus::ReplicaIndex peer) const;

    const Node& node_;
    const EpochTransition& transition_;
    AuditLog& audit_;
    RefusalLogLimiter unreachable_, callers_refused_, settings_refused_;
    std::optional<config::LearnerReason> learner_reason_;
};

}  // namespace loyal::replica
