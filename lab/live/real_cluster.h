// RealCluster: a run on real processes that somebody watches, on a thread of its own. It ends with its scenario, with
// this object, or when nobody has looked for a while.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <thread>

#include "lab/judge/verdict.h"

namespace loyal::lab {

class RealCluster {
 public:
    RealCluster(Scenario scenario, std::uint64_t seed);
    ~RealCluster();
    RealCluster(const RealCluster&) = delete;
    RealCluster& operator=(const RealCluster&) = delete;

    void perform(Step step);
    struct Sight {
        std::optional<Run> run;  // absent: it is starting
        bool over = false;
    };
    // Error: it could not be started.
    [[nodiscard]] Result<Sight> look();
    [[nodiscard]] double now_s() const { return now_s_; }

 private:
    void work(const Scenario& scenario, std::uint64_t seed);

    std::atomic<bool> stop_{false};
    std::atomic<double> now_s_{0}, looked_s_{0};  // of the run
    std::mutex mutex_;
    std::vector<Step> steps_;
    Scenario scenario_;
    std::optional<Record> record_;
    std::optional<Error> error_;
    bool over_ = false;
    std::thread thread_;
};

}  // namespace loyal::lab
