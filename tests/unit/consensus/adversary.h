// Runs the production consensus core under random schedules, against Byzantine replicas that sign any message that may
// help them. The seed determines the schedule.
#pragma once

#include <cstdint>
#include <functional>
#include <random>
#include <string>
#include <vector>

#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test {

struct Chaos {
    std::size_t n = 4;
    FaultModel fault_model = FaultModel::byzantine;
    std::uint64_t window = 8;
    std::vector<std::string> rules_off;
    int views = 6;
    std::size_t turns = 3;     // The maximum number of proposals per view.
    bool must_recover = true;  // If true, all correct replicas must execute a final operation.
    std::function<void(const TestCluster&)> afterwards = {};  // Inspects the cluster after the run.
    std::optional<std::size_t> traitors = {};  // The number of Byzantine replicas; the default is Quorum::fb.
    // If not 0, the run also delays state roots, and loses and transfers states.
    std::uint64_t checkpoint_interval = 0;
    std::size_t losses_at_once = 0;  // The limit on simultaneous amnesiacs; 0 disables disk loss.
};

struct Verdict {
    bool safe = true;
    bool live = true;
    std::string why;
    std::uint64_t height = 0;
    std::uint64_t view = 0;
    std::uint64_t transfers = 0;  // Completed state transfers.
    std::uint64_t losses = 0;     // Disks lost.
    std::uint64_t recovered = 0;  // Disk losses from which the replica recovered.
};

[[nodiscard]] Verdict run_chaos(const Chaos& chaos, std::uint64_t seed);

}  // namespace loyal::consensus::test
