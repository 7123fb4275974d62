// Connections: simulates connections that go silent, as behind a dead proxy, and runs the production code of protocol
// rule W4 (wire/keepalive.h) at both ends of every connection. A silent connection never recovers, but a new one works.
//
// The class also checks that W4 closes no healthy connection. A connection is healthy for one of its ends unless it is
// silent, or the network has lost a message or a replica was paused since that end last received a frame.
//
// Without Scenario::runs_keepalives, the class only passes messages to the network.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "sim/devices/trace.h"
#include "sim/scenario.h"
#include "wire/keepalive.h"

namespace loyal::sim {

class Connections {
 public:
    struct Outside {  // The parts of the simulation that this class uses. All of them must outlive it.
        Scheduler& scheduler;
        Network& network;
        Trace& trace;
        ProcessIndex first_client = 0;  // The lower addresses are those of replicas.
        std::function<bool(ProcessIndex replica)> is_paused;
        // Called when W4 has closed a connection. Its dialer is the client, or the replica with the lower address.
        std::function<void(ProcessIndex dialer, ProcessIndex acceptor)> reconnect;
        std::function<void(const std::string&)> violation;
    };
    Connections(const Scenario& scenario, Outside outside);

    // These functions take the two ends in either order. They do nothing if the connection is already in that state.
    void open(ProcessIndex a, ProcessIndex b);
    void close(ProcessIndex a, ProcessIndex b);
    // Opens or closes the connection between two replicas. A silent one stays open, because its proxy hides a
    // partition.
    void set_reachable(ProcessIndex a, ProcessIndex b, bool is_reachable);
    // Makes the current connection go silent, if there is one.
    void silence(ProcessIndex target, ProcessIndex other, Silenced directions);

    // Works like Network::send(). A silent connection accepts the message and loses it.
    bool send(ProcessIndex from, ProcessIndex to, Network::Deliver deliver, Payload payload);

 private:
    struct End {
        ProcessIndex address = 0;
        bool is_deaf = false;  // True if the direction towards this end is silent.
        std::size_t buffered_bytes = 0;
        std::uint64_t disturbances = 0;  // The value of disturbances() when the last frame arrived.
        wire::ReplicaKeepalive replica;  // Unused at a client's end.
    };
    // The successive connections between two processes.
    struct Connection {
        std::uint64_t id = 0;  // The ID of the current connection, or 0 if there is none.
        End dialer, acceptor;
        bool has_client = false;
        wire::ClientKeepalive client;

        [[nodiscard]] bool is_silent() const { return dialer.is_deaf || acceptor.is_deaf; }
        [[nodiscard]] bool is_client(const End& end) const { return has_client && &end == &dialer; }
        [[nodiscard]] End& other(const End& end) { return &end == &dialer ? acceptor : dialer; }
    };

    [[nodiscard]] Connection* find_open(ProcessIndex a, ProcessIndex b);
    [[nodiscard]] std::uint64_t disturbances() const;
    bool transmit(Connection& connection, End& to, Network::Deliver deliver, Payload payload);
    void received(Connection& connection, End& end, bool completes_frame);
    void send_keepalive(Connection& connection, End& from);
    void respond(Connection& connection, std::uint64_t id);
    void await_check(Connection& connection);
    void check(Connection& connection, End& end);
    void expire(Connection& connection, End& end);

    Outside outside_;
    bool is_active_, has_rule_;
    std::map<std::pair<ProcessIndex, ProcessIndex>, Connection> connections_;  // By lower and higher address.
    std::uint64_t opened_ = 0;
    std::uint64_t paused_checks_ = 0;
};

}  // namespace loyal::sim
