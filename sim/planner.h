// Planner: generates the random schedule of faults for a simulated run. It picks faults one at a time, within what the
// scenario's timing and failure models allow, and also schedules the end of each fault.
// A seed must give the same run with every compiler. Each random draw is therefore a separate statement, because C++
// does not specify the evaluation order of function arguments.
#pragma once

#include <vector>

#include "sim/scenario.h"

namespace loyal::sim {

// The kind of fault that a simulated run concentrates on. Runs specialize because some bugs show only when other kinds
// of fault do not interfere.
enum class Theme : std::uint8_t { calm, network, crashes, traitors, clocks, disks, everything };

class Planner {
 public:
    Planner(Scenario& scenario, Random& random, Theme theme)
        : s_(scenario), random_(random), theme_(theme), down_until_(scenario.n, 0) {}

    void write();
    // Adds a fault that makes the wall clocks of all machines wrong by the same amount. The clocks are later corrected,
    // before or during a restart of the replicas. Call it after write() has generated the main plan.
    void misset_clocks();
    // Adds attacks by a client that breaks the protocol's rules. There are `episodes` bursts, each of at most
    // `envelopes_max` request batches. Call it after write() has generated the main plan.
    void add_hostile_client(std::size_t episodes, std::uint64_t envelopes_max);
    // Adds an upgrade to the fault plan. Call it after write() has generated the main plan.
    void upgrade_replicas();
    // Leaves some or all replicas little free disk space. Call it after write() has generated the main plan.
    void fill_disks();
    // Generates a fault plan with enough colluding Byzantine replicas to break safety. Use it instead of write(), which
    // generates an ordinary plan.
    void write_betrayal();
    // Generates a fault plan in which the Byzantine replicas send randomly altered messages (MixKind::mutate). If
    // `leaves_one_behind` is true, one replica first stays down for so long that it needs a state transfer. Call it
    // instead of write(), which generates an ordinary plan.
    void write_mutations(bool leaves_one_behind);

 private:
    [[nodiscard]] bool synchronous() const { return s_.timing == Timing::synchronous; }
    [[nodiscard]] std::uint16_t any() { return static_cast<std::uint16_t>(random_.below(s_.n)); }
    // Returns a bit mask that selects at least one replica, but not all.
    [[nodiscard]] std::uint32_t some() {
        return static_cast<std::uint32_t>(random_.between(1, (std::uint64_t{1} << s_.n) - 2));
    }
    [[nodiscard]] TimeUs a_while() { return random_.between(30, 800) * ms; }
    // Schedules a fault for the time `at`. Returns false, and adds nothing, if that time is after the period in which
    // faults are injected.
    bool add(TimeUs at, std::variant<faults::Order, SimFault> what);
    bool order(TimeUs at, std::uint16_t who, std::variant<faults::Fault, faults::Machine> what) {
        return add(at, faults::Order{{faults::Who::Role::ids, {who}}, std::move(what)});
    }
    bool order_all(TimeUs at, std::variant<faults::Fault, faults::Machine> what) {
        return add(at, faults::Order{{}, std::move(what)});
    }
    [[nodiscard]] std::vector<std::uint16_t> ids_of(std::uint32_t mask) const;
    void sort_plan();

    void choose_traitors(std::size_t count);
    void turn_traitors();
    void keep_honest_apart();
    void one_fault(TimeUs now);
    void process_fault(TimeUs now);
    void network(TimeUs now);
    void bad_link(TimeUs now);
    void crash(TimeUs now);
    void crash_for_good(TimeUs now);
    void power_cut(TimeUs now);
    void die_somehow(TimeUs now, std::uint16_t victim);
    void pause(TimeUs now);
    void clock(TimeUs now);
    void disk(TimeUs now);

    // The following functions plan disk corruption and data loss. They keep the total number of
    // faulty replicas at or below f, counting those with faulty disks, Byzantine ones and permanently crashed ones.
    void choose_weak();
    void weak_disk(TimeUs now);
    void bad_disk(TimeUs now, std::uint16_t victim);
    void rot(TimeUs now, std::uint16_t victim);
    void lose_disk(TimeUs now, std::uint16_t victim);
    void roll_back(TimeUs now, std::uint16_t victim);
    void stay_away(TimeUs now, std::uint16_t victim);
    void back_up(TimeUs at, std::uint16_t victim);
    [[nodiscard]] DiskPart some_part();

    Scenario& s_;
    Random& random_;
    Theme theme_;
    std::vector<TimeUs> down_until_;
    std::size_t stopped_ = 0;
    std::vector<std::uint16_t> weak_;  // Replicas that were chosen to have faulty disks.
    TimeUs clock_until_ = 0;
};

}  // namespace loyal::sim
