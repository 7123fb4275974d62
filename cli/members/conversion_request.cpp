#include "cli/members/conversion_request.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/limits.h"

namespace loyal::cli {
namespace {

// A cautious figure for the size of the old state that a replica converts per second (docs/operate/upgrade.md).
constexpr std::uint64_t converted_bytes_per_s = std::uint64_t{50} << 20U;

std::uint64_t whole_mib(std::uint64_t bytes) {
    return (bytes >> 20U) + 1;
}

}  // namespace

// The new state can be a little larger than the old one, and a replica accepts no writes without its reserve.
Answer<void> check_conversion_space(const std::vector<MemberStatus>& members, const consensus::Configuration& next) {
    for (const MemberStatus& member : members) {
        const std::uint64_t needed_mib = whole_mib(member.state_bytes) * 5 / 4 + (limits::disk_reserve_bytes >> 20U);
        if (next.member(member.number) != nullptr && member.free_bytes && *member.free_bytes >> 20U < needed_mib) {
            return refuse(Exit::negative, "disk_space",
                          fmt::format("replica {} reports {} MiB of free disk space, but needs {} MiB to convert its "
                                      "state; free some space on that replica, or stop or replace it",
                                      member.number, *member.free_bytes >> 20U, needed_mib));
        }
    }
    return {};
}

// Writes resume when a quorum has converted. The median size is used, because a Byzantine replica can report any size.
std::vector<std::string> conversion_warnings(const config::Cluster& cluster, const std::vector<MemberStatus>& members) {
    std::vector<std::uint64_t> sizes;
    for (const MemberStatus& member : members) {
        if (member.reachable) {
            sizes.push_back(member.state_bytes);
        }
    }
    std::ranges::sort(sizes);
    const std::uint64_t bytes = sizes.empty() ? 0 : sizes[sizes.size() / 2];
    std::vector<std::string> warnings{
        fmt::format("reads and writes pause for about {} s while each replica converts its {} MiB of state",
                    bytes / converted_bytes_per_s + 1, whole_mib(bytes))};
    if (sizes.size() < cluster.replicas.size()) {
        warnings.emplace_back("the disk space of the replicas that do not respond has not been checked");
    }
    return warnings;
}

}  // namespace loyal::cli
