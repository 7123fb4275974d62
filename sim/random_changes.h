// RandomChanges: a seed's changes of members, keys and settings. It runs beside the scenario's plan of faults, and adds
// the faults that a plan cannot name in advance because they depend on who is a member: Byzantine members, faults of
// learners and removed members, hosts that hear of an epoch late. In each epoch at most one member is faulty for good:
// it is Byzantine, has a twin, is dead, or loses its disk. The host that replaces a Byzantine one may be Byzantine too.
#pragma once

#include "sim/world.h"

namespace loyal::sim {

class RandomChanges {
 public:
    // Schedules itself in `world`, which has not started yet, and acts until the faults end.
    explicit RandomChanges(World& world);
    RandomChanges(const RandomChanges&) = delete;
    RandomChanges& operator=(const RandomChanges&) = delete;

 private:
    void step();
    void later(TimeUs at_most, Scheduler::Action action);
    [[nodiscard]] Host& any_host() { return world_.host(random_.below(world_.hosts().size())); }
    void betray(Host& host);
    void change();
    [[nodiscard]] Host& new_host();
    void replace(consensus::Member& member);
    void disturb();
    void lose(Host& victim);

    World& world_;
    Random random_;
    std::size_t left_;  // changes
    TimeUs pause_max_ = 0;
    bool may_lose_one_ = false;
};

}  // namespace loyal::sim
