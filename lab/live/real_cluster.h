// RealCluster: runs a scenario on real replica processes in a background thread, for the web page of `loyal lab live`.
// The run stops when the scenario is over, when this object is destroyed, or when the time given to keep_for() has
// passed.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <thread>

#include "lab/verdict/verdict.h"

namespace loyal::lab {

class RealCluster {
 public:
    RealCluster(Scenario scenario, std::uint64_t seed);
    ~RealCluster();
    RealCluster(const RealCluster&) = delete;
    RealCluster& operator=(const RealCluster&) = delete;

    void perform(Step step);
    // Lets the run continue for `seconds` from now, unless a later call sets another time.
    void keep_for(double seconds) { kept_until_s_ = now_s_ + seconds; }
    // Returns true until the run begins to stop.
    [[nodiscard]] bool takes_steps() const { return !stop_ && !over_ && now_s_ < total_s_; }
    struct Sight {
        std::optional<Run> run;  // The results of the run so far. Absent while the cluster is starting.
        bool over = false;
    };
    // Returns a snapshot of the run so far and whether it is over. Fails if the cluster could not be started.
    [[nodiscard]] Result<Sight> look();
    [[nodiscard]] double now_s() const { return now_s_; }

 private:
    void work(const Scenario& scenario, std::uint64_t seed);

    std::atomic<bool> stop_{false}, over_{false};
    // These times are seconds since the run started.
    const double total_s_;
    std::atomic<double> now_s_{0}, kept_until_s_{total_s_};
    std::mutex mutex_;
    std::vector<Step> steps_;
    Scenario scenario_;
    std::optional<Record> record_;
    std::optional<Error> error_;
    std::jthread thread_;  // Declared last, so that it is joined before the other members are destroyed.
};

}  // namespace loyal::lab
