#include "lab/run/experiment.h"

#include <algorithm>

#include <fmt/format.h>

#include "lab/run/naive_store.h"
#include "lab/run/runner.h"
#include "lab/run/sim_plan.h"
#include "lab/run/sim_runner.h"
#include "lab/run/step_facts.h"
#include "lab/verdict/evaluate.h"
#include "lab/verdict/moments.h"

namespace loyal::lab {

Result<void> check_runner(const Scenario& scenario, Runner runner) {
    if (runner == Runner::processes) {
        return scenario.runs_real
                   ? Result<void>()
                   : fail(Errc::invalid_argument, fmt::format("scenario {} runs only in the simulator", scenario.name));
    }
    if (!scenario.runs_simulated) {
        return fail(Errc::invalid_argument, fmt::format("scenario {} needs real processes", scenario.name));
    }
    if (scenario.cluster.store == Store::loyal) {
        TRY(plan_for_simulator(scenario, 0));
    }
    return {};
}

Result<Run> run_experiment(const Scenario& scenario, Runner runner, const RunOptions& options) {
    Record record = TRY(scenario.cluster.store == Store::last_write_wins ? run_naive(scenario, options)
                        : runner == Runner::simulator                    ? run_in_simulator(scenario, options)
                                                                         : run_on_processes(scenario, options));
    Scenario as_run = scenario;
    if (!record.simulated) {
        postpone_faults(as_run, record.during_from_s);
    }
    return make_evaluated_run(as_run, std::move(record));
}

Run make_evaluated_run(const Scenario& scenario, Record record) {
    std::ranges::stable_sort(record.facts, {}, &Fact::at_s);
    Run run{scenario, std::move(record), {}};
    run.verdict = evaluate_run(run.scenario, run.record);
    run.record.events.append_range(violation_events(run.verdict, run.record.end_s));
    keep_notable_moments(run.record, run.verdict);
    return run;
}

Run not_run(const Scenario& scenario, std::uint64_t seed, const std::string& why) {
    Record record = record_for(scenario, seed);
    record.unfinished = true;
    record.failures = {why};
    return make_evaluated_run(scenario, std::move(record));
}

}  // namespace loyal::lab
