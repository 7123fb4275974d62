#include "base/daemon/usable_cores.h"

#include <sched.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <string>
#include <thread>

namespace loyal {
namespace {

std::size_t cores_in_affinity_mask() {
    cpu_set_t mask;
    CPU_ZERO(&mask);
    return ::sched_getaffinity(0, sizeof mask, &mask) == 0 ? static_cast<std::size_t>(CPU_COUNT(&mask))
                                                           : std::thread::hardware_concurrency();
}

// Reads a cgroup of version 2 or 1, in which "max" and -1 mean no limit.
std::size_t cores_in_quota(const std::filesystem::path& cgroup) {
    std::int64_t quota = 0, period = 0;
    if (!(std::ifstream(cgroup / "cpu.max") >> quota >> period)) {
        std::ifstream(cgroup / "cpu.cfs_quota_us") >> quota;
        std::ifstream(cgroup / "cpu.cfs_period_us") >> period;
    }
    return quota > 0 && period > 0 ? static_cast<std::size_t>((quota - 1) / period + 1) : SIZE_MAX;
}

}  // namespace

// The limits of all ancestors apply too. A container may see its own cgroup at the root of the hierarchy.
std::size_t usable_cores(const std::filesystem::path& root) {
    std::size_t cores = cores_in_affinity_mask();
    std::ifstream cgroups(root / "proc/self/cgroup");
    for (std::string id, controllers, path;
         std::getline(cgroups, id, ':') && std::getline(cgroups, controllers, ':') && std::getline(cgroups, path);) {
        std::filesystem::path cgroup = root / "sys/fs/cgroup" / controllers;
        for (const std::filesystem::path& name : std::filesystem::path(path)) {
            cgroup /= name.relative_path();
            cores = std::min(cores, cores_in_quota(cgroup));
        }
    }
    return std::max<std::size_t>(cores, 1);
}

}  // namespace loyal
