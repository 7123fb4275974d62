#include "health/cluster_health.h"

#include <algorithm>

#include "base/untrusted_json.h"
#include "health/injected_faults.h"

namespace loyal::health {
namespace {

bool has_reason(const Json& row, const char* field, const char* value) {
    return std::ranges::any_of(list_in(row, "reasons"),
                               [=](const Json& reason) { return json_field(reason, field) == value; });
}

// What one replica reports. Older releases and replicas that have just started omit some of it.
struct Claims {
    std::uint16_t id = 0;
    bool reachable = false;
    bool able = false;     // It reports no problem of its own that keeps it from voting.
    bool working = false;  // It is able, and reports neither a missing quorum nor a stall.
    bool refuses_writes = false, clock_off = false, clocks_split = false;
    bool sees_refusals = false;  // It reports that too many replicas refuse writes.
    std::optional<ReplicaIds> works_with;
    ReplicaIds unheard;  // The peers whose heartbeats it does not receive.
};

Claims claims_of(const Json& row, const Json& rows) {
    Claims claims;
    claims.id = id_of(row);
    claims.reachable = row["reachable"] == true;
    if (!claims.reachable) {
        return claims;
    }
    claims.able = (row["role"] == "primary" || row["role"] == "backup") && !has_reason(row, "hinders", "part");
    claims.working = claims.able && !has_reason(row, "hinders", "all");
    // The field "hinders" is unsuitable, because it also says "writes" when other replicas refuse them.
    claims.refuses_writes = json_field(row, "takes_writes") == false;
    claims.sees_refusals = has_reason(row, "name", "room");
    claims.clocks_split = has_reason(row, "name", "clocks");
    claims.clock_off = claims.clocks_split || has_reason(row, "name", "clock");
    if (json_field(row, "works_with").is_array()) {
        claims.works_with.emplace();
    }
    for (const Json& peer : rows) {
        const bool is_unheard = lists(row, "silent_peers", id_of(peer));
        if (is_unheard) {
            claims.unheard.insert(id_of(peer));
        }
        // The list is kept through a view change, so it still has a primary that has just crashed.
        if (claims.works_with && lists(row, "works_with", id_of(peer)) && (!is_unheard || peer["reachable"] == true)) {
            claims.works_with->insert(id_of(peer));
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

// A replica's own word is enough to count it out. Any other conclusion needs w replicas, so at least one correct one.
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
    const bool is_unheard =
        count_claims(all, [&](const Claims& each) { return each.unheard.contains(replica.id); }) > quorum.n - quorum.q;
    return is_unheard || count_claims(all, excludes) >= quorum.w ? Participation::no : Participation::unknown;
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

void add_fault(Faults& faulty, std::uint16_t id, FaultKind kind) {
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
        std::ranges::count_if(health.taking_part, [&](std::uint16_t id) { return !health.faulty.contains(id); }));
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
                             const Json& rows, const Faults& known) {
    ClusterHealth health;
    health.model = members.fault_model;
    health.quorum = members.quorum();
    health.faulty = known;
    std::vector<Claims> all;
    for (const Json& row : rows) {
        all.push_back(claims_of(row, rows));
    }
    count_participants(all, health);
    for (const auto& [id, kind] : injected_faults(health.quorum, rows)) {
        add_fault(health.faulty, id, kind);
    }
    for (const std::uint16_t id : convicted_members(members, signatures, rows)) {
        add_fault(health.faulty, id, FaultKind::convicted);
    }
    health.disagreement = find_disagreement(members, signatures, rows);
    if (health.disagreement && health.byzantine() <= health.quorum.fb) {  // More could outvote a correct replica.
        for (const std::uint16_t id : health.disagreement->outvoted) {
            add_fault(health.faulty, id, FaultKind::outvoted);
        }
    }
    health.condition = condition_of(health);
    health.tolerates = faults_left(health);
    return health;
}

}  // namespace loyal::health
