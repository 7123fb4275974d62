// The options and progress reports that both scenario runners share. The runners have the same signature:
//  - run_on_processes() in runner.h uses real processes.
//  - run_in_simulator() in sim_runner.h uses the simulator.
// A runner returns an error only if it could not run the scenario at all (no free port, loyald not found, or an
// unsupported scenario). Problems during a run are listed in Record::failures.
#pragma once

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "lab/plan/scenario.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

struct Placement;

struct Progress {
    double at_s = 0, total_s = 1;
    // The current phase of the run. In order, the phases are "starting", "before", "during", "after", "reading back"
    // and "stopping". Faults are active in "during", and "reading back" reads the final value of each key.
    std::string phase;
    double ops_per_s = 0;
    std::vector<std::string> broken;  // Descriptions of the active faults, such as "replica 0: byzantine equivocate".
    std::string news;  // Describes the latest events of the run, for the progress display. Empty if nothing happened.
};

struct RunOptions {
    std::uint64_t seed = 0;
    bool keep = false;  // If true, the temporary directory of a cluster of real processes is not removed.
    // If set, real processes run on other machines. prepare_placement() must have accepted the scenario.
    Placement* placement = nullptr;
    // Optional callback that receives frequent progress reports during the run.
    std::function<void(const Progress&)> progress;
    // Optional cancellation flag. Setting it to true, for example from a signal handler, makes the run stop early and
    // clean up.
    const std::atomic<bool>* stop = nullptr;
    bool messages = true;  // If false, the simulator does not record messages.
    // The files to which the simulator writes all messages (see sim/export/message_log.h). Either may be empty.
    std::filesystem::path messages_file, shiviz_file;
    // Two callbacks for interactive runs on real processes. The runner polls `further_steps` for extra steps to perform
    // immediately. It passes the partial record of the run to `so_far` a few times per second.
    std::function<std::vector<Step>()> further_steps;
    std::function<void(const Scenario&, Record)> so_far;
};

}  // namespace loyal::lab
