// Network: simulates the directed links between the processes of a run (replicas first, then clients). It decides
// whether, when and how many times each message arrives, without looking at its content. With a geography, it adds
// the distances between the sites, and queues messages for their bandwidth. It is single-threaded.
#pragma once

#include <functional>
#include <vector>

#include "faults/fault.h"
#include "faults/geography.h"
#include "sim/devices/bandwidth.h"
#include "sim/devices/random.h"
#include "sim/devices/scheduler.h"

namespace loyal::sim {

using ProcessIndex = std::size_t;

struct LinkQuality {
    TimeUs delay_min_us = 50;
    TimeUs delay_spread_us = 200;
    // Number of messages per million that are unusually slow, as if they were retransmitted or stuck in a queue. Each
    // gets a random extra delay of up to `slow_us` microseconds.
    std::uint32_t slow_ppm = 0;
    TimeUs slow_us = 0;
    std::uint32_t loss_ppm = 0;
    std::uint32_t duplicate_ppm = 0;
    // The rate of corrupted messages, per million. One or more bytes of such a message are changed.
    std::uint32_t corrupt_ppm = 0;
    bool ordered = true;  // If true, messages arrive in order, as over TCP. Otherwise they can overtake each other.
};

struct Arrival {
    bool corrupted = false;
    std::uint64_t entropy = 0;  // Random bits for decisions on the receiving side, such as which byte to corrupt.
};

// Reports that another fragment of a large message has arrived, `elapsed_us` after the previous one. Both arguments are
// 0 for the first fragment.
using Progress = std::function<void(std::size_t bytes, TimeUs elapsed_us)>;

// The properties of a message that matter only on a link with a limited rate.
struct Payload {
    std::size_t bytes = 0;
    SendClass kind = SendClass::relay;
    Progress progress = {};  // May be empty.
    // The encoding of a message that is not queued again while an equal one is leaving (W2). Null for other messages.
    SharedBytes unique = {};
};

struct NetworkCounters {
    std::uint64_t sent = 0, lost = 0, blocked = 0, duplicated = 0, corrupted = 0;
    TimeUs slowest_us = 0;  // The longest delay of any message so far, not counting the wait for bandwidth.
};

class Network {
 public:
    Network(Scheduler& scheduler, Random random, std::size_t processes)
        : scheduler_(scheduler), random_(random), processes_(processes), links_(processes * processes) {}

    using Deliver = std::function<void(const Arrival&)>;

    // Places each process at a site. Traffic within a site does not use the site's uplink or downlink.
    void set_geography(const faults::Geography& geography, std::vector<std::size_t> sites);

    // Sends a message through the simulated network, and calls `deliver` for each copy that arrives (zero, one or two).
    // Returns false if the link is blocked, its queue is full, or the network's ordinary random loss drops the message.
    // The caller may treat these cases as a broken connection. If an injected link fault drops the message, the loss is
    // silent and the function returns true.
    bool send(ProcessIndex from, ProcessIndex to, Deliver deliver, Payload payload = {});
    // Returns the round trip between two processes that is due to the geography.
    [[nodiscard]] TimeUs round_trip_us(ProcessIndex a, ProcessIndex b) const {
        return 2 * links_[a * processes_ + b].distance_us;
    }
    // Returns the number of bytes that wait for bandwidth on the link.
    [[nodiscard]] std::size_t queued_bytes(ProcessIndex from, ProcessIndex to) const {
        return bandwidth_.queued_bytes({from, to});
    }
    [[nodiscard]] std::size_t queued_bytes(ProcessIndex from, ProcessIndex to, SendClass kind) const {
        return bandwidth_.queued_bytes({from, to}, kind);
    }
    // Lets only `bytes` more of proposals leave on the link. Nullopt removes the limit.
    void limit_proposals(ProcessIndex from, ProcessIndex to, std::optional<std::size_t> bytes) {
        bandwidth_.limit_proposals({from, to}, bytes);
    }
    [[nodiscard]] bool is_leaving(ProcessIndex from, ProcessIndex to, const Payload& payload) const {
        return payload.unique && bandwidth_.holds({from, to}, payload.kind, *payload.unique);
    }
    // Drops the messages that wait for bandwidth between two processes, as happens when their connection closes.
    void reset(ProcessIndex a, ProcessIndex b);

    void set_quality(const LinkQuality& quality) { quality_ = quality; }
    [[nodiscard]] const LinkQuality& quality() const { return quality_; }
    // Blocks the link from one process to another, so that all messages on it are lost, including those already in
    // flight.
    void block(ProcessIndex from, ProcessIndex to);
    void unblock(ProcessIndex from, ProcessIndex to) { link(from, to).blocked = false; }
    [[nodiscard]] bool blocked(ProcessIndex from, ProcessIndex to) const {
        return links_[from * processes_ + to].blocked;
    }
    // Injects a fault on one link, replacing its previous fault. The fault applies on top of the ordinary delay and
    // loss that all links share.
    void set_fault(ProcessIndex from, ProcessIndex to, const faults::LinkFault& fault);
    [[nodiscard]] bool has_rate(ProcessIndex from, ProcessIndex to) const {
        return links_[from * processes_ + to].fault.rate_bytes_s != 0 || crosses_sites(from, to);
    }
    // Unblocks all links and clears their injected faults. The ordinary delay and loss rates are unchanged.
    void heal();
    [[nodiscard]] const NetworkCounters& counters() const { return counters_; }

 private:
    struct Link {
        bool blocked = false;
        faults::LinkFault fault;
        TimeUs last_arrival = 0;
        TimeUs distance_us = 0;  // The one-way delay that the geography adds.
    };
    [[nodiscard]] Link& link(ProcessIndex from, ProcessIndex to) { return links_[from * processes_ + to]; }
    [[nodiscard]] bool likely(double probability) {
        return random_.chance(static_cast<std::uint32_t>(probability * 1'000'000));
    }
    [[nodiscard]] bool crosses_sites(ProcessIndex from, ProcessIndex to) const {
        return !sites_.empty() && sites_[from] != sites_[to];
    }
    void transmit(ProcessIndex from, ProcessIndex to, Deliver deliver, Payload payload);
    void propagate(ProcessIndex from, ProcessIndex to, const Deliver& deliver);
    [[nodiscard]] TimeUs arrival_time(Link& link);

    Scheduler& scheduler_;
    Random random_;
    std::size_t processes_;
    std::vector<Link> links_;
    std::vector<std::size_t> sites_;  // The site of each process. Empty without a geography.
    Bandwidth bandwidth_{scheduler_};
    LinkQuality quality_;
    NetworkCounters counters_;
};

}  // namespace loyal::sim
