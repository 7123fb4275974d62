#include "lab/live/real_cluster.h"

#include "lab/run/experiment.h"
#include "lab/run/runner.h"

namespace loyal::lab {

RealCluster::RealCluster(Scenario scenario, std::uint64_t seed)
    : total_s_(scenario.times.total()),
      scenario_(scenario),
      thread_([this, scenario = std::move(scenario), seed] { work(scenario, seed); }) {}

RealCluster::~RealCluster() {
    stop_ = true;
}

void RealCluster::work(const Scenario& scenario, std::uint64_t seed) {
    RunOptions options;
    options.seed = seed;
    options.stop = &stop_;
    options.progress = [this](const Progress& progress) {
        now_s_ = progress.at_s;
        if (now_s_ > kept_until_s_) {
            stop_ = true;
        }
    };
    options.further_steps = [this] {
        const std::lock_guard lock(mutex_);
        return std::exchange(steps_, {});
    };
    options.so_far = [this](const Scenario& grown, Record record) {
        const std::lock_guard lock(mutex_);
        scenario_ = grown;
        record_ = std::move(record);
    };
    Result<Record> whole = run_on_processes(scenario, options);
    const std::lock_guard lock(mutex_);
    over_ = true;
    if (whole) {
        record_ = std::move(*whole);
    } else {
        error_ = whole.error();
    }
}

void RealCluster::perform(Step step) {
    const std::lock_guard lock(mutex_);
    steps_.push_back(std::move(step));
}

Result<RealCluster::Sight> RealCluster::look() {
    std::unique_lock lock(mutex_);
    if (error_) {
        return std::unexpected(*error_);
    }
    if (!record_) {
        return Sight{};
    }
    const Scenario scenario = scenario_;
    Record record = *record_;
    const bool over = over_;
    lock.unlock();
    return Sight{make_evaluated_run(scenario, std::move(record)), over};
}

}  // namespace loyal::lab
