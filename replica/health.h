// Determines a replica's health: whether a write can commit, as far as this replica can tell, and if not, why. GET
// /health, the health metrics, and the alarms, reasons and exit code of `loyal status` are all derived from these
// functions, which have no side effects.
//
// To add a new kind of health problem (a reason), write a check in health.cpp and add it to the `checks` list there.
// Every alarm raised through Alarms is reported as a reason automatically. Add an alarm to the `known_alarms` table
// only if it should make the replica unhealthy or needs its own remedy text.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "replica/report.h"

namespace loyal::replica {

// What a health problem hinders, in increasing order of severity.
enum class Hinders : std::uint8_t {
    nothing,  // A warning only: the replica is still healthy.
    writes,   // This replica refuses client writes, but still votes on writes that other replicas accept.
    part,     // The problem keeps this replica from participating in consensus.
    all,      // The problem stops commits in the whole cluster, or cuts this replica off from the replicas that commit.
};
[[nodiscard]] std::string_view name_of(Hinders hinders) noexcept;

struct Reason {
    std::string name;  // Stable identifier of the problem, for scripts and metric labels.
    Hinders hinders = Hinders::nothing;
    std::string text;  // Human-readable description of the problem.
    // What the operator should do about the problem. Empty if the problem's description already includes that.
    std::string remedy;
};

[[nodiscard]] std::vector<Reason> reasons_of(const Report& report);
// Converts an alarm into a health reason, adding its impact and remedy if they are known.
[[nodiscard]] Reason reason_of(const std::string& name, const std::string& text);
// Returns what the operator should do about a peer whose messages this replica refuses.
[[nodiscard]] const char* refusal_remedy(const PeerStatus& peer);
// Returns the IDs of the connected replicas with which this replica forms a quorum that can commit, including its own
// ID. The list is empty if there is no such quorum. Returns nullopt shortly after startup, when that is not known yet.
[[nodiscard]] std::optional<std::vector<std::size_t>> works_with(const Report& report);
// Returns how many more replica failures the cluster can tolerate, as seen from this replica: the number by which the
// connected, working replicas exceed a quorum.
[[nodiscard]] std::size_t spare_replicas(const Report& report);
// Returns the problem and its remedy as one line of text.
[[nodiscard]] std::string sentence(const Reason& reason);
// Returns true if all reasons are only warnings, so that a write sent to this replica can be expected to commit.
[[nodiscard]] bool is_healthy(const std::vector<Reason>& reasons);
[[nodiscard]] bool is_healthy(const Report& report);

}  // namespace loyal::replica
