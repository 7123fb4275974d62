// Bandwidth: the send queues of the simulated connections, and the uplinks and downlinks that they share.
//
// A connection transmits one fragment at a time, chosen by the send priorities of protocol rule W2. All connections
// that are transmitting share the uplinks and downlinks with max-min fairness, which is the ideal that TCP approaches.
// Slow start and retransmissions are not modeled. The class knows nothing about distances: Network adds those.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "sim/devices/scheduler.h"
#include "wire/fragments.h"

namespace loyal::sim {

// Messages of one class leave in order. All messages between a client and a replica are of the class `relay`.
using wire::SendClass;

class Bandwidth {
 public:
    static constexpr std::size_t fragment_bytes = wire::fragment_bytes;
    using Ends = std::pair<std::size_t, std::size_t>;  // The sending and the receiving process.
    // The resources that one connection uses.
    struct Route {
        // The sites at both ends. Absent if the connection does not pass through their uplink and downlink.
        std::optional<std::pair<std::size_t, std::size_t>> sites;
        std::uint64_t bytes_per_s = 0;  // A limit on this connection alone; 0 means none.
    };
    // Called when a fragment of `bytes` has been transmitted. It must not call back into this class.
    using OnFragment = std::function<void(std::size_t bytes, bool is_last)>;

    explicit Bandwidth(Scheduler& scheduler) : scheduler_(scheduler) {}

    // Sets the rate of each site's uplink and downlink in bytes per second; 0 means unlimited.
    void set_sites(std::vector<std::uint64_t> bytes_per_s) { sites_ = std::move(bytes_per_s); }
    // Queues a message. `frame` is its encoding, and may be null unless holds() must find the message.
    void send(const Ends& ends, const Route& route, SendClass kind, std::size_t bytes, SharedBytes frame,
              OnFragment on_fragment);
    // Returns true if an equal frame is waiting or partly sent.
    [[nodiscard]] bool holds(const Ends& ends, SendClass kind, const Bytes& frame) const;
    // Changes the limit of a connection for the messages that are queued on it.
    void set_limit(const Ends& ends, std::uint64_t bytes_per_s);
    // Lets only `bytes` more of proposals leave, rounded up to a fragment. Nullopt removes the limit.
    void limit_proposals(const Ends& ends, std::optional<std::size_t> bytes);
    // Drops the messages that are queued on a connection, and its limit on proposals.
    void discard(const Ends& ends);
    // Returns the number of bytes that the connection has not transmitted yet.
    [[nodiscard]] std::size_t queued_bytes(const Ends& ends) const;
    [[nodiscard]] std::size_t queued_bytes(const Ends& ends, SendClass kind) const;

 private:
    struct Queued {
        std::size_t bytes_left = 0;
        SharedBytes frame;
        OnFragment on_fragment;
    };
    struct Connection {
        Route route;
        std::array<std::deque<Queued>, wire::send_classes> queues;  // Indexed by SendClass.
        std::size_t queued_bytes = 0;
        std::optional<std::size_t> proposal_limit;  // The bytes of proposals that may still leave.
        bool is_busy = false;
        std::size_t turn = 0;  // Position in the rotation of the classes other than `control`.
        // The class and the size of the fragment in transmission.
        std::size_t kind = 0, bytes = 0;
        std::uint64_t microbytes_left = 0;  // In millionths of a byte, which is a rate multiplied by microseconds.
        std::uint64_t bytes_per_s = 0;      // The connection's current share.

        [[nodiscard]] bool is_ready(std::size_t send_class) const;
        [[nodiscard]] bool has_ready() const;
    };

    void resume(Connection& connection);
    static void begin_fragment(Connection& connection);
    static void end_fragment(Connection& connection);
    void advance();
    void share();
    void plan();
    void wake();

    Scheduler& scheduler_;
    std::vector<std::uint64_t> sites_;
    std::map<Ends, Connection> connections_;
    std::vector<Connection*> busy_;  // The connections that are transmitting.
    TimeUs advanced_ = 0;            // The time up to which transmission has been accounted for.
    std::uint64_t plans_ = 0;        // Only the wake-up of the latest plan counts.
};

}  // namespace loyal::sim
