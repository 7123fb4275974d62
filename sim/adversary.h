// Adversary: chooses the delay of every message between replicas when the simulator models an asynchronous network. It
// never drops, modifies or forges a message, and eventually delivers every one. It has two strategies:
// - `starve` prevents progress indefinitely, which is always possible (Fischer, Lynch and Paterson, JACM'85). In each
//   view it withholds messages that a commit needs: NEWVIEW, or the votes and sometimes also the proposals. It delivers
//   them once the receiver has timed out and moved to a later view, when they are useless.
// - `shuffle` explores message orders. For a while it delays one message type on one link, by up to several seconds.
//
// In this class a ReplicaIndex is the replica's network address. The class is deterministic and single-threaded.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "consensus/messages.h"
#include "sim/devices/random.h"
#include "sim/devices/scheduler.h"
#include "sim/scenario.h"

namespace loyal::sim {

class Adversary {
 public:
    // A replica's progress through the views. `promised` is the highest view for which it has requested a view change,
    // and `entered` is the highest view that it has entered. While the replica is down, both hold the maximum value, so
    // that the adversary withholds no messages from it.
    struct Views {
        consensus::View promised, entered;
    };
    using ViewsOf = std::function<Views(consensus::ReplicaIndex)>;

    Adversary(Scheming scheming, std::size_t n, Scheduler& scheduler, Random random, ViewsOf views_of)
        : scheming_(scheming), n_(n), scheduler_(scheduler), random_(random), views_of_(std::move(views_of)) {}

    // Decides when a message is sent. The callback `go` hands the message to the network, and is called exactly once,
    // immediately or after a delay.
    void schedule(consensus::ReplicaIndex from, consensus::ReplicaIndex to, const consensus::PeerMessage& message,
                  Scheduler::Action go);
    // Delivers each withheld message whose receiver has already moved on to a later view, so that the message is
    // useless. Call it periodically.
    void tick();
    // Releases all held messages and stops interfering with the network.
    void leave();
    [[nodiscard]] std::size_t holding() const { return held_.size(); }

 private:
    enum class Target : std::uint8_t { proposals, votes, new_views };
    struct Wanted {
        consensus::View view;
        bool is_new_view = false;
    };
    struct Held {
        consensus::ReplicaIndex to;
        Wanted what;
        Scheduler::Action go;
    };

    [[nodiscard]] Target target_in(consensus::View view) const;
    // Checks whether the adversary wants to withhold this message. If so, returns the view in which the message is
    // needed for progress. Otherwise returns nullopt.
    [[nodiscard]] std::optional<Wanted> wanted(const consensus::PeerMessage& message) const;
    [[nodiscard]] bool too_late(consensus::ReplicaIndex to, const Wanted& what) const;
    [[nodiscard]] TimeUs shuffled_delay(consensus::ReplicaIndex from, consensus::ReplicaIndex to, std::size_t kind);

    Scheming scheming_;
    std::size_t n_;
    Scheduler& scheduler_;
    Random random_;
    ViewsOf views_of_;
    std::uint64_t salt_ = random_.next();
    std::vector<Held> held_;  // Messages being withheld, in the order in which they were sent.
    // The extra delay that the adversary's `shuffle` strategy currently applies to one message type on one network
    // link. Each message is delayed by at most `delay_max_us`. At the time `until`, a new limit is chosen at random.
    struct LinkDelay {
        TimeUs until = 0;
        TimeUs delay_max_us = 0;
    };
    // The current delay for each pair of network link and message type.
    std::map<std::pair<std::size_t, std::size_t>, LinkDelay> delays_;
};

}  // namespace loyal::sim
