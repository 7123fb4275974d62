// FaultyLinks: carries out what LinkFaults decide, for all outgoing links of a replica: above the links' cipher, so
// that a lost or late frame leaves the cipher's counters alone. Links to peers have a fault each; all clients share one
// setting, but every connection is a link of its own. Frames that wait for their moment are bounded in bytes; beyond it
// they are lost. What clients ask can suffer in the same ways, after it was checked and before it is acted on. A link
// without a fault costs one look-up. Everything runs on the event loop.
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
#include "replica/links/link_faults.h"

namespace boost::asio {
class io_context;
}

namespace loyal::replica {

using ClientLinkId = std::uint64_t;
using LinkEnd = std::variant<consensus::ReplicaId, ClientLinkId>;

class FaultyLinks {
 public:
    // `leave` hands a frame to its socket; `flush` writes what was handed over; both are called from the loop, `leave`
    // also inside send(). The frames that a timer lets go are flushed here.
    // `numbers`: of the members, by place; orders and texts name those.
    FaultyLinks(boost::asio::io_context& loop, std::vector<std::uint16_t> numbers, consensus::ReplicaId self,
                std::uint64_t seed, std::function<void(const LinkEnd&, SharedBytes)> leave,
                std::function<void()> flush);

    void send(consensus::ReplicaId to, SharedBytes frame);
    // How late its first copy is; absent: it is lost.
    using Delay = std::optional<std::uint64_t>;  // us
    Delay send(ClientLinkId to, SharedBytes frame);
    // A request of so many bytes has come. `take` is called for each copy: here, or from the loop.
    Delay hear(ClientLinkId from, std::size_t bytes, const std::function<void()>& take);
    [[nodiscard]] bool spoils_requests() const { return !requests_.fault.none(); }
    void closed(ClientLinkId link) {
        answers_.links.erase(link);
        requests_.links.erase(link);
    }

    // Replaces what was in force for these links. Frames that wait already keep their moment; a cut link loses them.
    void set(const faults::Links& links);
    // Nothing is wrong any more; what waits leaves at once.
    void heal();
    // "net to=1 drop=0.3; net to=clients delay=20ms"; empty: nothing is in force.
    [[nodiscard]] std::string in_force() const;
    // {"links": [{"to": 1, "fault": "drop=0.3", "frames": ..., "lost": ..., "duplicated": ..., "delayed": ...}, ...]},
    // every peer and "clients"; and "requests": {"fault", "frames", ...}.
    [[nodiscard]] std::string json() const;
    [[nodiscard]] std::size_t held_bytes() const { return held_bytes_; }

    static constexpr std::size_t held_bytes_max = std::size_t{64} << 20U;

 private:
    struct Held {
        std::uint64_t at_us = 0;
        std::uint64_t number = 0;  // equal times leave in order
        std::size_t bytes = 0;
        std::function<void()> go_on;
    };
    struct Direction {  // of all clients' links
        faults::LinkFault fault;
        std::map<ClientLinkId, LinkFaults> links;  // with a fault only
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
    consensus::ReplicaId self_;
    std::uint64_t seed_;
    std::function<void(const LinkEnd&, SharedBytes)> leave_;
    std::function<void()> flush_;
    boost::asio::steady_timer timer_;
    std::vector<LinkFaults> peers_;
    Direction answers_, requests_;
    std::priority_queue<Held, std::vector<Held>, Later> held_;
    std::size_t held_bytes_ = 0;
    std::uint64_t next_number_ = 0;
    std::uint64_t armed_us_ = 0;  // 0: the timer is idle
};

}  // namespace loyal::replica
