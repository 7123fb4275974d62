// Observer: what the lab sees of a running cluster: status of every replica about ten times a second, changes of view,
// deaths, evidence, and the messages of the times that it is told to follow. It asks as any operator would and never
// waits; answers come on the client's thread. The owner calls `look` often.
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
#include "lab/judge/record.h"

namespace loyal::lab {

// Seconds of the run's clock, which began at `start_ns` of CLOCK_MONOTONIC.
struct RunClock {
    std::uint64_t start_ns = 0;
    [[nodiscard]] static std::uint64_t now_ns();
    [[nodiscard]] double now_s() const;
    [[nodiscard]] double seconds_of(std::uint64_t ns) const;
};

class Observer {
 public:
    // `admin` outlives it and is closed before it.
    Observer(client::Client& admin, const consensus::Membership& membership, RunClock clock);

    // Asks when it is time to; cheap.
    void look();
    // Asks who holds proof against whom, at all replicas.
    void ask_evidence();
    // Fetches the messages between two moments, as they come. Times that follow one another; `parties` as in answers.h.
    void follow(double from_s, double to_s, const std::map<std::string, std::uint16_t>& parties);
    void add_event(Event event);
    void add_facts(const std::vector<Fact>& facts);

    // The newest word of each replica that answered lately.
    [[nodiscard]] std::map<std::uint16_t, Sample> latest() const;
    // The replica that calls itself primary in the highest view; the one that would be by its number when none does.
    [[nodiscard]] std::uint16_t primary() const;
    // Every replica of `ids` answers and has executed the same height.
    [[nodiscard]] bool level(const std::vector<std::uint16_t>& ids) const;
    // Everything that was seen so far.
    void add_to(Record& record) const;

 private:
    struct Shared;
    void ask_traces();

    client::Client& admin_;
    std::uint16_t replicas_;
    RunClock clock_;
    std::shared_ptr<Shared> shared_;  // answers may come late
};

}  // namespace loyal::lab
