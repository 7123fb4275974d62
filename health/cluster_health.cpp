#include "health/cluster_health.h"

#include <algorithm>

#include "health/convictions.h"
#include "health/injected_faults.h"

namespace loyal::health {
namespace {

// What one replica reports. A replica that has just started omits some of it.
struct Claims {
    MemberNumber id = {};
    bool reachable = false;
    bool able = false;     // It reports no problem of its own that keeps it from voting.
    bool working = false;  // It is able, and reports neither a missing quorum nor a stall.
    bool refuses_writes = false, clock_off = false, clocks_split = false;
    bool sees_refusals = false;  // It reports that too many replicas refuse writes.
    std::optional<ReplicaIds> works_with;
    ReplicaIds silent_peers;  // The peers whose heartbeats it does not receive.
};

Claims claims_of(const ReportedStatus& status, const ReportedStatuses& statuses) {
    Claims claims;
    claims.id = status.id;
    claims.reachable = status.reachable;
    using Reason = ReportedStatus::Reason;
    claims.able = status.is_voting() && !status.has_reason(&Reason::hinders, "part");
    claims.working = claims.able && !status.has_reason(&Reason::hinders, "all");
    // Do not use the field "hinders" here, because it is also "writes" when only other replicas refuse writes.
    claims.refuses_writes = status.refuses_writes;
    claims.sees_refusals = status.has_reason(&Reason::name, "room");
    claims.clocks_split = status.has_reason(&Reason::name, "clocks");
    claims.clock_off = claims.clocks_split || status.has_reason(&Reason::name, "clock");
    if (status.works_with) {
        claims.works_with.emplace();
    }
    for (const ReportedStatus& peer : statuses) {
        const bool is_silent = status.silent_peers.contains(peer.id);
        if (is_silent) {
            claims.silent_peers.insert(peer.id);
        }
        // `works_with` is kept through a view change, so it may still list a primary that has just crashed.
        if (status.works_with && status.works_with->contains(peer.id) && (!is_silent || peer.reachable)) {
            claims.works_with->insert(peer.id);
        }
    }
    return claims;
}

template <class Test>
std::size_t count_claims(const std::vector<Claims>& all, Test test) {
    return static_cast<std::size_t>(std::ranges::count_if(all, test));
}

bool reports_quorum(const Claims& claims, const consensus::Quorum& quorum) {
    return claims.working && claims.works_with && claims.works_with->size() >= quorum.q;
}

enum class Participation : std::uint8_t { yes, no, unknown };

// A replica's own report is enough to show that it does not participate. Conclusions from the reports of others need w
// replicas, so that at least one of them is correct.
Participation participation_of(const Claims& replica, const std::vector<Claims>& all, const consensus::Quorum& quorum) {
    if (replica.reachable && !replica.working) {
        return Participation::no;
    }
    const auto confirms = [&](const Claims& each) {
        return each.works_with && each.works_with->contains(replica.id) && (replica.reachable || each.working);
    };
    const auto excludes = [&](const Claims& each) { return reports_quorum(each, quorum) && !confirms(each); };
    const std::size_t reporters = count_claims(all, [](const Claims& each) { return each.works_with.has_value(); });
    if (count_claims(all, confirms) >= (replica.reachable ? std::min(quorum.w, reporters) : quorum.w)) {
        return Participation::yes;
    }
    // Fewer replicas than this could themselves be the minority that is cut off.
    const bool is_silent = count_claims(all, [&](const Claims& each) {
                               return each.silent_peers.contains(replica.id);
                           }) > quorum.n - quorum.q;
    return is_silent || count_claims(all, excludes) >= quorum.w ? Participation::no : Participation::unknown;
}

// A cause counts if it affects more than n - q replicas: every quorum then has one of them, and one of them is correct.
Writes writes_of(const ClusterHealth& health, const std::vector<Claims>& all, const ReplicaIds& absent) {
    const std::size_t spare = health.quorum.n - health.quorum.q;
    if (absent.size() > spare) {
        return Writes::no_quorum;
    }
    const std::size_t see_refusals = count_claims(all, [](const Claims& each) { return each.sees_refusals; });
    if (see_refusals >= health.quorum.w ||
        count_claims(all, [](const Claims& each) { return each.refuses_writes; }) > spare) {
        return Writes::refused;
    }
    if (count_claims(all, [](const Claims& each) { return each.clocks_split; }) > spare) {
        return Writes::clocks_split;
    }
    const bool works = (health.taking_part.size() >= health.quorum.q && see_refusals == 0) ||
                       health.witnesses.size() >= health.quorum.w;
    return works ? Writes::commit : Writes::unknown;
}

std::optional<FaultKind> observed_fault(const Claims& replica, bool is_absent, Writes writes) {
    if (!replica.reachable) {
        return is_absent ? std::optional(FaultKind::missing) : std::nullopt;
    }
    if (replica.refuses_writes) {
        return FaultKind::disk;
    }
    if (replica.clock_off) {  // It rejects the primary's proposals, so it cannot replace a failed replica.
        return FaultKind::clock;
    }
    // While no quorum works, a correct replica cannot vote either.
    const bool is_to_blame = !replica.able || (is_absent && writes == Writes::commit);
    return is_to_blame ? std::optional(FaultKind::not_voting) : std::nullopt;
}

void add_fault(Faults& faulty, MemberNumber id, FaultKind kind) {
    FaultKind& first = faulty.try_emplace(id, kind).first->second;
    first = std::min(first, kind);
}

Condition condition_of(const ClusterHealth& health) {
    if (health.disagreement && health.disagreement->proof != ForkProof::none) {
        return Condition::forked;
    }
    if (health.byzantine() > health.quorum.fb) {
        return Condition::unsafe;
    }
    if (health.writes != Writes::commit) {
        return health.writes == Writes::unknown ? Condition::unknown : Condition::unavailable;
    }
    if (health.exceeds_model()) {
        return Condition::too_many_faults;
    }
    const bool is_whole = health.taking_part.size() == health.quorum.n && health.unreachable.empty();
    return is_whole && health.faulty.empty() && !health.disagreement ? Condition::healthy : Condition::degraded;
}

std::size_t faults_left(const ClusterHealth& health) {
    const auto reliable = static_cast<std::size_t>(
        std::ranges::count_if(health.taking_part, [&](MemberNumber id) { return !health.faulty.contains(id); }));
    const bool is_unattributed = health.disagreement && health.disagreement->outvoted.empty();
    if (!health.is_usable() || is_unattributed || reliable <= health.quorum.q) {
        return 0;
    }
    return std::min(health.quorum.f - health.byzantine(), reliable - health.quorum.q);
}

void count_participants(const std::vector<Claims>& all, ClusterHealth& health) {
    ReplicaIds absent;
    for (const Claims& replica : all) {
        const Participation participation = participation_of(replica, all, health.quorum);
        if (participation == Participation::yes) {
            health.taking_part.insert(replica.id);
            health.refusing += replica.refuses_writes ? 1 : 0;
            health.clocks_off += replica.clock_off ? 1 : 0;
        } else if (participation == Participation::no) {
            absent.insert(replica.id);
        }
        if (!replica.reachable) {
            health.unreachable.insert(replica.id);
        } else if (reports_quorum(replica, health.quorum) && !replica.sees_refusals) {
            health.witnesses.insert(replica.id);
        }
    }
    health.writes = writes_of(health, all, absent);
    for (const Claims& replica : all) {
        if (const auto kind = observed_fault(replica, absent.contains(replica.id), health.writes)) {
            add_fault(health.faulty, replica.id, *kind);
        }
    }
}

}  // namespace

ReplicaIds ClusterHealth::with(FaultKind kind) const {
    ReplicaIds ids;
    for (const auto& [id, each] : faulty) {
        if (each == kind) {
            ids.insert(id);
        }
    }
    return ids;
}

ClusterHealth cluster_health(const consensus::Membership& members, const crypto::SignatureVerifier& signatures,
                             const ReportedStatuses& statuses, const Faults& known) {
    ClusterHealth health;
    health.model = members.fault_model;
    health.quorum = members.quorum();
    health.faulty = known;
    std::vector<Claims> all;
    for (const ReportedStatus& status : statuses) {
        all.push_back(claims_of(status, statuses));
    }
    count_participants(all, health);
    for (const auto& [id, kind] : injected_faults(health.quorum, statuses)) {
        add_fault(health.faulty, id, kind);
    }
    for (const MemberNumber id : convicted_members(members, signatures, statuses)) {
        add_fault(health.faulty, id, FaultKind::convicted);
    }
    health.disagreement = find_disagreement(members, signatures, statuses);
    // Ignore `outvoted` if too many replicas are Byzantine, because they could outvote a correct replica.
    if (health.disagreement && health.byzantine() <= health.quorum.fb) {
        for (const MemberNumber id : health.disagreement->outvoted) {
            add_fault(health.faulty, id, FaultKind::outvoted);
        }
    }
    health.condition = condition_of(health);
    health.tolerates = faults_left(health);
    return health;
}

}  // namespace loyal::health
