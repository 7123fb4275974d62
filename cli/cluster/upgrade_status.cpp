#include "cli/cluster/upgrade_status.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "consensus/feature_version.h"

namespace loyal::cli {

namespace {

// One replica's claim must not make the operator stop a cluster that works. Such a cluster has either activated this
// release's feature version, or runs 0.7.0, which works beside 0.6.0.
std::string remedy_for(const health::ReplicaIds& too_old, const health::ReportedStatuses& replicas,
                       const consensus::Quorum& quorum) {
    std::size_t activated = 0, previous_release = 0;
    bool can_roll_back = true;
    for (const health::ReportedStatus& replica : replicas) {
        activated += replica.feature_version_in_force.value_or(0) >= consensus::feature_version_oldest_made ? 1U : 0U;
        previous_release += replica.version.value_or("").starts_with("0.7.") ? 1U : 0U;
        // Release 0.1.0 reports no feature version, and cannot read its log once this release has converted it.
        can_roll_back = can_roll_back && !(replica.reachable && replica.feature_version == 0);
    }
    const bool is_one = too_old.size() == 1;
    const char* const named = is_one ? "that replica" : "those replicas";
    if (activated >= quorum.w) {
        return fmt::format("restart {} with this release", named);
    }
    if (previous_release >= quorum.w) {
        const std::string install = fmt::format("install 0.7.0 on {}", named);
        return too_old.size() + quorum.q > quorum.n
                   ? install
                   : fmt::format("{}, or finish the upgrade to 0.7.0 with --upgrade-without {}", install,
                                 fmt::join(too_old, ","));
    }
    return fmt::format("stop all replicas and start them with this release{}",
                       can_roll_back ? ", or start the old release again on the upgraded ones" : "");
}

// Names the replicas that report an unsupported release, and the remedy. Returns nullopt if there are none.
std::optional<UpgradeProgress> unsupported_releases(const health::ReportedStatuses& replicas,
                                                    const consensus::Quorum& quorum) {
    health::ReplicaIds too_old;
    for (const health::ReportedStatus& replica : replicas) {
        if (replica.reachable && replica.feature_version < consensus::feature_version_oldest_made) {
            too_old.insert(replica.id);
        }
    }
    if (too_old.empty()) {
        return std::nullopt;
    }
    const bool is_one = too_old.size() == 1;
    return UpgradeProgress{
        .waits_for = too_old,
        .text =
            fmt::format("{} {} {} a release older than 0.7.0; this release cannot run beside releases before 0.7.0: {}",
                        is_one ? "replica" : "replicas", fmt::join(too_old, ", "), is_one ? "reports" : "report",
                        remedy_for(too_old, replicas, quorum)),
        .is_unsupported = true};
}

// Returns why this replica blocks activation of the newest feature version, or an empty string if it does not.
std::string why_waited_for(const health::ReportedStatus& replica, std::uint64_t newest) {
    if (!replica.reachable) {
        return "unreachable";
    }
    if (replica.feature_version < newest) {
        return "older release";
    }
    return replica.upgrade_is_held ? "--hold-upgrade" : "";
}

}  // namespace

std::optional<UpgradeProgress> upgrade_progress(const health::ReportedStatuses& replicas,
                                                const consensus::Quorum& quorum) {
    if (auto unsupported = unsupported_releases(replicas, quorum)) {
        return unsupported;
    }
    std::set<std::string> versions;
    std::uint64_t newest = 0;
    bool pending = false;
    for (const health::ReportedStatus& replica : replicas) {
        if (replica.version) {
            versions.insert(*replica.version);
        }
        newest = std::max(newest, replica.feature_version);
        pending = pending || replica.upgrade_is_pending;
    }
    if (!pending && versions.size() < 2) {
        return std::nullopt;
    }
    health::ReplicaIds waits_for;
    std::string names;
    for (const health::ReportedStatus& replica : replicas) {
        if (const std::string why = why_waited_for(replica, newest); !why.empty()) {
            waits_for.insert(replica.id);
            names += fmt::format("{}{} ({})", names.empty() ? "" : ", ", replica.id, why);
        }
    }
    const std::string text = !names.empty() ? "waiting for replica " + names
                             : pending      ? "waiting until all replicas are connected to each other"
                                            : "replicas run different versions";
    return UpgradeProgress{waits_for, "upgrade incomplete: " + text};
}

}  // namespace loyal::cli
