// LatencyChecker: checks that every client operation ends within the time that the run's delays, and the faults that
// overlap the operation, can explain. sim/README.md derives the bound.
#pragma once

#include <map>
#include <vector>

#include "sim/checkers/signing_ledger.h"
#include "sim/disturbances.h"

namespace loyal::sim {

class LatencyChecker {
 public:
    LatencyChecker(const Scenario& scenario, const Disturbances& disturbances)
        : scenario_(scenario), disturbances_(disturbances) {}

    // Notes a request of a malicious client to one replica. Other operations may wait while the cluster handles it.
    void rogue_request(std::size_t bytes, TimeUs now);
    // Checks an operation of `client` that has been pending since `since`. No bound applies before `from`.
    [[nodiscard]] Finding waits(std::size_t client, TimeUs since, TimeUs from, TimeUs now);
    // Returns the largest share of its bound that an operation has used.
    [[nodiscard]] double closest() const { return closest_; }

 private:
    struct RogueWork {
        TimeUs ends = 0;
        TimeUs before = 0;  // The duration of all earlier work.
    };
    struct ClientLatency {
        TimeUs since = 0, pending = 0;  // When its oldest operation began, and for how long that has been pending.
        TimeUs longest = 0;             // The longest latency of its earlier operations.
    };
    [[nodiscard]] TimeUs for_clients(const ClientLatency& client, TimeUs start) const;
    [[nodiscard]] TimeUs for_primaries(TimeUs start) const;
    [[nodiscard]] TimeUs for_rogues(TimeUs start) const;

    const Scenario& scenario_;
    const Disturbances& disturbances_;
    std::vector<RogueWork> rogue_work_;
    TimeUs rogue_total_ = 0;
    std::map<std::size_t, ClientLatency> clients_;
    double closest_ = 0;
};

}  // namespace loyal::sim
