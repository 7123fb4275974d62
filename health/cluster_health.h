// Combines the status responses of all replicas into the verdict on the cluster, for `loyal status`, the console, the
// lab and the commands that inject faults. docs/reference/status.md describes the rules. The functions do no I/O.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "consensus/quorum.h"
#include "health/agreement.h"

namespace loyal::health {

// The first of these that applies.
enum class Condition : std::uint8_t {
    forked,
    unsafe,           // More replicas are Byzantine than the fault model allows.
    unavailable,      // Writes do not commit; ClusterHealth::writes has the cause.
    unknown,          // The responses do not show whether writes commit.
    too_many_faults,  // A quorum works, but only with the help of faulty replicas.
    degraded,
    healthy,
};
enum class Writes : std::uint8_t { commit, no_quorum, refused, clocks_split, unknown };

// Why a replica counts as faulty. It counts once, with the first of these that applies.
enum class FaultKind : std::uint8_t {
    convicted,
    byzantine,  // It reports an injected Byzantine behavior.
    outvoted,   // See Disagreement::outvoted.
    missing,    // Neither this client nor enough of its peers can reach it.
    crash,      // It reports an injected crash that is still to come.
    paused,
    network,  // Injected cuts leave it without a quorum.
    disk,
    clock,
    not_voting,
};
using Faults = std::map<MemberNumber, FaultKind>;  // By replica ID.

struct ClusterHealth {
    consensus::FaultModel model = consensus::FaultModel::byzantine;
    consensus::Quorum quorum;
    Condition condition = Condition::unknown;
    Writes writes = Writes::unknown;
    ReplicaIds unreachable;      // The replicas that did not respond to this client. They may still take part.
    ReplicaIds taking_part;      // The replicas that are confirmed to participate in consensus.
    ReplicaIds witnesses;        // The replicas that report being part of a working quorum.
    std::size_t refusing = 0;    // Number of participating replicas that refuse writes.
    std::size_t clocks_off = 0;  // Number of participating replicas whose clocks disagree with the others'.
    std::size_t tolerates = 0;   // Number of additional replica failures that the cluster tolerates.
    Faults faulty;
    std::optional<Disagreement> disagreement;

    [[nodiscard]] ReplicaIds with(FaultKind kind) const;
    [[nodiscard]] std::size_t byzantine() const {
        return with(FaultKind::convicted).size() + with(FaultKind::byzantine).size();
    }
    [[nodiscard]] bool exceeds_model() const { return byzantine() > quorum.fb || faulty.size() > quorum.n - quorum.q; }
    // Returns true if writes commit and nothing shows that their results may be wrong.
    [[nodiscard]] bool is_usable() const { return condition >= Condition::too_many_faults; }
};

// `known` has the faults that the caller knows of and that no response can show, such as a pause that it injects.
[[nodiscard]] ClusterHealth cluster_health(const consensus::Membership& members,
                                           const crypto::SignatureVerifier& signatures,
                                           const ReportedStatuses& statuses, const Faults& known = {});

}  // namespace loyal::health
