// FaultyLinks injects network faults into all of a replica's outgoing connections, as decided by LinkFaults. It acts
// before encryption, so a dropped or delayed frame does not disturb the cipher's counters. A rate limit between
// replicas is left to the connection itself, so that send priorities and fragments work as on a slow network.
//
// Each peer connection has its own fault setting. All clients share one setting, but it is applied to each connection
// independently. Client requests can also be dropped or delayed, after verification and before processing. Delayed
// frames are bounded in total size, and the excess is dropped. A connection without a fault costs one lookup. Runs on
// the event loop.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <map>
#include <optional>
#include <queue>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "consensus/types.h"
#include "replica/faults/link_faults.h"

namespace boost::asio {
class io_context;
}

namespace loyal::replica {

using ClientLinkId = std::uint64_t;
using LinkEnd = std::variant<consensus::ReplicaIndex, ClientLinkId>;

class FaultyLinks {
 public:
    using Impair = std::function<void(consensus::ReplicaIndex, const faults::LinkFault&)>;
    // Creates the network fault injector.
    // - `numbers` maps each replica index to its replica ID, which admin commands and status texts use.
    // - `leave` must queue a frame on its socket. It is called from the event loop and from inside send().
    // - `flush` must write the queued frames. It is called from the event loop after delayed frames were released.
    // - `impair` must apply the rate limit of a peer's fault to the connection. It is called from inside set().
    FaultyLinks(boost::asio::io_context& loop, std::vector<std::uint16_t> numbers, consensus::ReplicaIndex self,
                std::uint64_t seed, std::function<void(const LinkEnd&, SharedBytes)> leave, std::function<void()> flush,
                Impair impair);

    void send(consensus::ReplicaIndex to, SharedBytes frame);
    // The delay injected into a frame, in microseconds, or nullopt if the frame was dropped. If the frame was
    // duplicated, this is the delay of the first copy.
    using Delay = std::optional<std::uint64_t>;
    Delay send(ClientLinkId to, SharedBytes frame);
    // Applies the injected network faults to an incoming client request of size `bytes`, which may drop, delay or
    // duplicate it. The callback `take` delivers the request, and is called once per copy, either immediately or later
    // from the event loop.
    Delay receive(ClientLinkId from, std::size_t bytes, const std::function<void()>& take);
    [[nodiscard]] bool spoils_requests() const { return !requests_.fault.none(); }
    void closed(ClientLinkId link) {
        answers_.links.erase(link);
        requests_.links.erase(link);
    }

    // Sets the injected network fault on the connections that `links` selects, replacing any previous one. Frames that
    // are already delayed are still sent at their scheduled time, but are dropped if the new fault cuts the connection.
    void set(const faults::Links& links);
    // Clears all network faults and immediately releases the delayed frames.
    void heal();
    // Returns the active faults as text, for example "net to=1 drop=0.3; net to=clients delay=20ms", or an empty string
    // if there are none.
    [[nodiscard]] std::string in_force() const;
    // Returns the faults and their counters as JSON. "links" has an entry for every peer and one for "clients", and
    // "requests" has the same fields for incoming client requests:
    // {"links": [{"to": 1, "fault": "drop=0.3", "frames": ..., "lost": ..., "duplicated": ..., "delayed": ...}, ...]}
    [[nodiscard]] std::string json() const;
    [[nodiscard]] std::size_t held_bytes() const { return held_bytes_; }

    static constexpr std::size_t held_bytes_max = std::size_t{64} << 20U;

 private:
    struct Held {
        std::uint64_t at_us = 0;
        // Sequence number of this delayed frame. It keeps frames with the same send time in order.
        std::uint64_t number = 0;
        std::size_t bytes = 0;
        std::function<void()> go_on;
    };
    struct Direction {  // Fault state for one direction (requests or replies) of all client connections.
        faults::LinkFault fault;
        // Fault state per connection, created only once a fault affects client traffic.
        std::map<ClientLinkId, LinkFaults> links;
        LinkFaultCounters counters;
    };
    struct Later {
        bool operator()(const Held& a, const Held& b) const {
            return std::pair(a.at_us, a.number) > std::pair(b.at_us, b.number);
        }
    };
    Delay let_pass(const std::vector<std::uint64_t>& moments, std::uint64_t now, std::size_t bytes,
                   const std::function<void()>& go_on);
    Delay pass(Direction& direction, ClientLinkId id, std::size_t bytes, const std::function<void()>& go_on);
    void let_go(bool all);
    void arm();

    std::vector<std::uint16_t> numbers_;
    consensus::ReplicaIndex self_;
    std::uint64_t seed_;
    std::function<void(const LinkEnd&, SharedBytes)> leave_;
    std::function<void()> flush_;
    Impair impair_;
    boost::asio::steady_timer timer_;
    std::vector<LinkFaults> peers_;
    Direction answers_, requests_;
    std::priority_queue<Held, std::vector<Held>, Later> held_;
    std::size_t held_bytes_ = 0;
    std::uint64_t next_number_ = 0;
    // Time, in microseconds, at which the timer that releases delayed frames will fire, or 0 if it is not set.
    std::uint64_t armed_us_ = 0;
};

}  // namespace loyal::replica
