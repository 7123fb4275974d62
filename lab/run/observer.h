// Observer: monitors a cluster of real processes for the lab. It polls every replica's status about ten times per
// second, records view changes, crashes and evidence, and fetches message traces for selected time intervals. It uses
// ordinary admin requests and never blocks; responses arrive on the client's thread. The owner must call look()
// frequently.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "client/client.h"
#include "consensus/verifier.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

// Measures seconds since the start of the run, which is `start_ns` on CLOCK_MONOTONIC.
struct RunClock {
    std::uint64_t start_ns = 0;
    [[nodiscard]] static std::uint64_t now_ns();
    [[nodiscard]] double now_s() const;
    [[nodiscard]] double seconds_of(std::uint64_t ns) const;
};

class Observer {
 public:
    // Creates an observer that polls the replicas through the client `admin`. That client must outlive the observer,
    // and must be closed before the observer is destroyed.
    Observer(client::Client& admin, const consensus::Membership& membership, RunClock clock);

    // Polls the replicas if the next poll is due, and otherwise does nothing. It is cheap enough to call often.
    void look();
    // Requests the stored evidence from all replicas.
    void poll_evidence();
    // Schedules the tracing of all messages that are sent between the times `from_s` and `to_s`. Intervals must be
    // added in time order. `parties` maps client IDs (in hex) to the numbers that identify those clients in the run's
    // record.
    void follow(double from_s, double to_s, const std::map<std::string, std::uint16_t>& parties);
    void add_event(Event event);
    void add_facts(const std::vector<Fact>& facts);

    // Returns the latest status of each replica that responded within the last second.
    [[nodiscard]] std::map<std::uint16_t, Sample> latest() const;
    // Returns the ID of the current primary. If several replicas claim to be primary, the one in the highest view wins.
    // If none does, it returns the replica that should be primary in the highest view observed.
    [[nodiscard]] std::uint16_t primary() const;
    // Returns true if the replicas in `ids` are all responding and have all executed blocks up to the same height.
    [[nodiscard]] bool level(const std::vector<std::uint16_t>& ids) const;
    // Adds everything observed so far to `record`.
    void add_to(Record& record) const;

 private:
    struct Shared;
    void poll_traces();

    client::Client& admin_;
    std::uint16_t replicas_;
    RunClock clock_;
    // State that is shared with the response callbacks, so that it stays alive if one of them runs late.
    std::shared_ptr<Shared> shared_;
};

}  // namespace loyal::lab
