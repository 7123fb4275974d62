#include "health/verdict.h"

#include <array>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

namespace loyal::health {
namespace {

// These tables follow the order of their enums.
constexpr std::array condition_names = {"forked",          "unsafe",   "unavailable", "unknown",
                                        "too_many_faults", "degraded", "healthy"};
constexpr std::array writes_names = {"commit", "no_quorum", "refused", "clocks_split", "unknown"};
constexpr std::array proof_names = {"none", "reports", "certificates"};
struct FaultWords {
    const char* name;
    const char* text;  // Follows "replica 2 is".
};
constexpr auto fault_words = std::to_array<FaultWords>({{"convicted", "convicted"},
                                                        {"byzantine", "set to be Byzantine"},
                                                        {"outvoted", "outvoted"},
                                                        {"missing", "down or cut off"},
                                                        {"crash", "set to crash"},
                                                        {"paused", "paused"},
                                                        {"network", "partitioned from a quorum"},
                                                        {"disk", "on a full or failing disk"},
                                                        {"clock", "on a wrong clock"},
                                                        {"not_voting", "not voting"}});
static_assert(fault_words.size() == static_cast<std::size_t>(FaultKind::not_voting) + 1);

const char* model_name(const ClusterHealth& health) {
    return health.model == consensus::FaultModel::byzantine ? "byzantine" : "crash";
}

// Returns "replica 1" or "replicas 1, 2 and 3". `ids` must not be empty.
std::string named(const ReplicaIds& ids) {
    return ids.size() == 1
               ? fmt::format("replica {}", *ids.begin())
               : fmt::format("replicas {} and {}", fmt::join(ids.begin(), std::prev(ids.end()), ", "), *ids.rbegin());
}

std::string faults_text(const ClusterHealth& health) {
    std::vector<std::string> parts;
    for (std::size_t kind = 0; kind < fault_words.size(); ++kind) {
        if (const ReplicaIds ids = health.with(static_cast<FaultKind>(kind)); !ids.empty()) {
            parts.push_back(named(ids) + (ids.size() == 1 ? " is " : " are ") + fault_words.at(kind).text);
        }
    }
    return fmt::format("{}", fmt::join(parts, ", "));
}

// Names the replicas that this client cannot reach but that are not known to be down, and where its information about
// the cluster comes from.
std::string reach_text(const ClusterHealth& health) {
    ReplicaIds ids = health.unreachable;
    for (const MemberNumber id : health.with(FaultKind::missing)) {
        ids.erase(id);
    }
    if (ids.empty()) {
        return "";
    }
    if (ids.size() == health.quorum.n) {
        return "this client cannot reach any replica";
    }
    const std::string text = "this client cannot reach " + named(ids);
    if (health.witnesses.empty()) {
        return text + ", and no other replica reports a working quorum";
    }
    return fmt::format("{}, {} {} report{} a working quorum", text,
                       health.writes == Writes::commit ? "but" : "and only", named(health.witnesses),
                       health.witnesses.size() == 1 ? "s" : "");
}

std::string headline(const ClusterHealth& health) {
    switch (health.condition) {
        case Condition::forked: return "FORKED, results may be wrong";
        case Condition::unsafe: return "UNSAFE, results may be wrong";
        case Condition::unavailable:
            return health.writes == Writes::clocks_split ? "NOT HEALTHY, writes may not commit"
                                                         : "NOT HEALTHY, writes cannot commit";
        case Condition::unknown: return "UNKNOWN from here whether writes commit";
        case Condition::too_many_faults: return "TOO MANY FAULTS, writes may stop";
        case Condition::degraded:
        case Condition::healthy: break;
    }
    return health.tolerates == 0 ? "writes commit, and no further fault is tolerated"
           : health.tolerates == 1
               ? "writes commit, and 1 further fault is tolerated"
               : fmt::format("writes commit, and {} further faults are tolerated", health.tolerates);
}

std::string limit_text(const ClusterHealth& health) {
    const bool by_byzantine = health.byzantine() > health.quorum.fb;
    if (by_byzantine && health.model == consensus::FaultModel::crash) {
        return "this cluster tolerates only crashes";
    }
    const std::size_t limit = by_byzantine ? health.quorum.fb : health.quorum.n - health.quorum.q;
    return limit == 0 ? "this cluster tolerates none" : fmt::format("this cluster tolerates only {}", limit);
}

}  // namespace

std::string disagreement_text(const Disagreement& disagreement) {
    std::vector<std::string> groups;
    groups.reserve(disagreement.groups.size());
    for (const ReplicaIds& group : disagreement.groups) {
        groups.push_back(named(group));
    }
    return fmt::format("{} disagree at height {} ({})",
                       disagreement.proof == ForkProof::certificates ? "valid commit certificates" : "reported states",
                       disagreement.height, fmt::join(groups, " against "));
}

std::string verdict(const ClusterHealth& health, std::string_view model) {
    model = model.empty() ? model_name(health) : model;
    const consensus::Quorum& quorum = health.quorum;
    if (health.condition == Condition::healthy) {
        return fmt::format("healthy: {} replicas, {} fault model, tolerates {} faulty, quorum {}", quorum.n, model,
                           health.tolerates, quorum.q);
    }
    std::vector<std::string> parts = {
        health.disagreement ? disagreement_text(*health.disagreement) : "",
        health.writes == Writes::unknown
            ? fmt::format("{} of {} replicas respond", quorum.n - health.unreachable.size(), quorum.n)
            : fmt::format("{} of {} replicas take part", health.taking_part.size(), quorum.n),
        health.refusing == 0 ? "" : fmt::format("{} of them refuse writes", health.refusing),
        health.clocks_off == 0 ? "" : fmt::format("{} of them with a clock that disagrees", health.clocks_off),
        faults_text(health) + (health.exceeds_model() ? " (" + limit_text(health) + ")" : ""),
        reach_text(health)};
    std::erase(parts, "");
    return fmt::format("{}: {}, {} fault model, quorum {}", headline(health), fmt::join(parts, ", "), model, quorum.q);
}

std::string excess_text(const ClusterHealth& health) {
    if (!health.exceeds_model()) {
        return "";
    }
    return fmt::format("{} of {} replicas {} now faulty ({}), but {}, so {}", health.faulty.size(), health.quorum.n,
                       health.faulty.size() == 1 ? "is" : "are", faults_text(health), limit_text(health),
                       health.byzantine() > health.quorum.fb ? "results may be wrong" : "writes may stop");
}

Json health_fields(const ClusterHealth& health) {
    Json faulty = Json::array();
    for (const auto& [id, kind] : health.faulty) {
        faulty.push_back({{"id", id}, {"kind", fault_words.at(std::to_underlying(kind)).name}});
    }
    Json disagreement;
    if (const auto& found = health.disagreement) {
        disagreement = {{"height", found->height},
                        {"groups", found->groups},
                        {"fork_proof", proof_names.at(static_cast<std::size_t>(found->proof))},
                        {"text", disagreement_text(*found)}};
    }
    return {{"healthy", health.is_usable()},
            {"condition", condition_names.at(static_cast<std::size_t>(health.condition))},
            {"writes", writes_names.at(static_cast<std::size_t>(health.writes))},
            {"quorum", health.quorum.q},
            {"fault_model", model_name(health)},
            {"n", health.quorum.n},
            {"f", health.quorum.f},
            {"taking_part", health.taking_part.size()},
            {"tolerates", health.tolerates},
            {"convicted", health.with(FaultKind::convicted)},
            {"faulty", std::move(faulty)},
            {"too_many_faults", health.exceeds_model() ? Json(excess_text(health)) : Json()},
            {"disagreement", std::move(disagreement)},
            {"verdict", verdict(health)}};
}

}  // namespace loyal::health
