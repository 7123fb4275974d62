#include "cli/cluster/upgrade_status.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include <fmt/format.h>

namespace loyal::cli {

namespace {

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

std::optional<UpgradeProgress> upgrade_progress(const health::ReportedStatuses& replicas) {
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

std::string upgrade_lines(const health::ReportedStatuses& replicas, const std::optional<UpgradeProgress>& upgrade) {
    std::string lines;
    for (const health::ReportedStatus& replica : replicas) {
        if (replica.can_convert_log) {
            lines += fmt::format(
                "replica {}: its log still uses the slower format of an earlier release; restart the replica to "
                "convert it\n",
                replica.id);
        }
    }
    return upgrade ? lines + upgrade->text + "\n" : lines;
}

}  // namespace loyal::cli
