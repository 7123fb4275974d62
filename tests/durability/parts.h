// The parts of the durability test. Each creates its clusters in `directory`, reports its actions and measurements, and
// cleans up. Run only one at a time.
#pragma once

#include <cstdint>
#include <filesystem>

#include "tests/durability/report.h"

namespace loyal::durability {

struct Settings {
    bool full = false;  // Run at the scale of the documented figures, instead of the short CI run.
    std::uint64_t seed = 1;
    std::filesystem::path directory;
};

void power_cuts(const Settings& settings, Report& report);
void kill_points(const Settings& settings, Report& report);
void full_disks(const Settings& settings, Report& report);
void churn(const Settings& settings, Report& report);
void bit_flips(const Settings& settings, Report& report);
void catch_up(const Settings& settings, Report& report);

}  // namespace loyal::durability
