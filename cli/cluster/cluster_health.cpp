#include "cli/cluster/cluster_health.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

namespace loyal::cli {

const Json& list_in(const Json& row, const char* field) {
    static const Json none = Json::array();
    return row.contains(field) && row[field].is_array() ? row[field] : none;
}

namespace {

bool is_hindered(const Json& row, const char* what) {
    const Json& reasons = list_in(row, "reasons");
    return std::any_of(reasons.begin(), reasons.end(), [what](const Json& reason) {
        return reason.is_object() && reason.contains("hinders") && reason["hinders"] == what;
    });
}

// Returns true if the replica itself reports that it refuses writes; release 0.1.0 does not report this. The "hinders"
// field is unsuitable, because it also says "writes" when other replicas refuse them.
bool refuses_writes(const Json& row) {
    return row.contains("takes_writes") && row["takes_writes"] == false;
}

bool has_reason_named(const Json& row, const char* name) {
    return std::ranges::any_of(list_in(row, "reasons"), [name](const Json& reason) {
        return reason.is_object() && reason.contains("name") && reason["name"] == name;
    });
}

// A replica whose clock disagrees with the primary's rejects its proposals, so it cannot replace a failed replica.
bool has_clock_off(const Json& row) {
    return has_reason_named(row, "clock") || has_reason_named(row, "clocks");
}

// Returns true if w replicas, so at least one honest one, report that they work with this replica. If fewer than w
// replicas report `works_with` at all, all of those must list it. Replicas that run release 0.1.0 or have just started
// do not report the field.
bool is_worked_with(const Json& row, const Json& rows, const consensus::Quorum& quorum) {
    std::size_t witnesses = 0, confirmed = 0;
    for (const Json& witness : rows) {
        const Json& works_with = list_in(witness, "works_with");
        witnesses += witness.contains("works_with") && witness["works_with"].is_array() ? 1 : 0;
        confirmed += std::find(works_with.begin(), works_with.end(), row["id"]) != works_with.end() ? 1 : 0;
    }
    return confirmed >= std::min(quorum.w, witnesses);
}

std::string further_faults(std::size_t count) {
    return count == 0   ? "no further fault is tolerated"
           : count == 1 ? "1 further fault is tolerated"
                        : fmt::format("{} further faults are tolerated", count);
}

std::string convicted_clause(const std::vector<std::uint16_t>& convicted, std::size_t tolerated) {
    if (convicted.empty()) {
        return "";
    }
    return fmt::format(", replica{} {} {} convicted{}", convicted.size() == 1 ? "" : "s", fmt::join(convicted, " and "),
                       convicted.size() == 1 ? "is" : "are",
                       convicted.size() > tolerated ? " (MORE THAN TOLERATED: results may be wrong)" : "");
}

}  // namespace

bool takes_part(const Json& row, const Json& rows, const consensus::Quorum& quorum) {
    return row["reachable"] == true && (row["role"] == "primary" || row["role"] == "backup") &&
           !is_hindered(row, "part") && !is_hindered(row, "all") && is_worked_with(row, rows, quorum);
}

ClusterHealth cluster_health(const consensus::Quorum& quorum, const Json& rows,
                             const std::vector<std::uint16_t>& convicted) {
    ClusterHealth health;
    health.convicted = convicted;
    std::size_t reliable = 0, see_clocks_split = 0;
    for (const Json& row : rows) {
        if (takes_part(row, rows, quorum)) {
            ++health.taking_part;
            health.refusing += refuses_writes(row) ? 1 : 0;
            health.clocks_off += has_clock_off(row) ? 1 : 0;
            see_clocks_split += has_reason_named(row, "clocks") ? 1 : 0;
            const bool is_convicted = std::ranges::any_of(convicted, [&](std::uint16_t id) { return row["id"] == id; });
            reliable += refuses_writes(row) || has_clock_off(row) || is_convicted ? 0 : 1;
        }
    }
    // A client abandons a write when more than n - q replicas refuse it.
    const bool quorum_takes_writes = health.taking_part >= quorum.q && health.refusing <= quorum.n - quorum.q;
    // More than n - q replicas include a correct one, so Byzantine replicas cannot fake a split.
    health.clocks_split = quorum_takes_writes && see_clocks_split > quorum.n - quorum.q;
    health.writes_commit = quorum_takes_writes && !health.clocks_split;
    const std::size_t faults_left = quorum.f - std::min(quorum.f, convicted.size());
    health.tolerates = health.writes_commit && reliable > quorum.q ? std::min(faults_left, reliable - quorum.q) : 0;
    return health;
}

std::string verdict(const ClusterHealth& health, const consensus::Quorum& quorum, consensus::FaultModel model) {
    const std::string parameters = fmt::format("{} fault model", config::name_of(model));
    const std::string problems =
        (health.refusing == 0 ? std::string() : fmt::format(", {} of them refuse writes", health.refusing)) +
        (health.clocks_off == 0 ? std::string()
                                : fmt::format(", {} of them with a clock that disagrees", health.clocks_off)) +
        convicted_clause(health.convicted, quorum.f);
    if (health.writes_commit && health.taking_part == quorum.n && problems.empty()) {
        return fmt::format("healthy: {} replicas, {}, tolerates {} faulty, quorum {}", quorum.n, parameters,
                           health.tolerates, quorum.q);
    }
    if (health.writes_commit) {
        return fmt::format("writes commit, and {}: {} of {} replicas take part{}, {}, quorum {}",
                           further_faults(health.tolerates), health.taking_part, quorum.n, problems, parameters,
                           quorum.q);
    }
    return fmt::format("NOT HEALTHY, writes {} commit: {} of {} replicas take part{}, {}, quorum {}",
                       health.clocks_split ? "may not" : "cannot", health.taking_part, quorum.n, problems, parameters,
                       quorum.q);
}

}  // namespace loyal::cli
