#include "sim/connections.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "consensus/rules.h"

namespace loyal::sim {
namespace {

constexpr std::size_t keepalive_frame_bytes = 48;  // The approximate size of an encrypted keepalive.

}  // namespace

Connections::Connections(const Scenario& scenario, Outside outside)
    : outside_(std::move(outside)),
      is_active_(scenario.runs_keepalives),
      has_rule_(consensus::RuleSet(scenario.core.rules_off).has("W4")) {}

Connections::Connection* Connections::find_open(ProcessIndex a, ProcessIndex b) {
    const auto found = connections_.find(std::minmax(a, b));
    return found == connections_.end() || found->second.id == 0 ? nullptr : &found->second;
}

std::uint64_t Connections::disturbances() const {
    return outside_.network.counters().lost + outside_.network.counters().blocked + paused_checks_;
}

// Sets up each end as ReplicaLink, ClientLinks and PeerTransport do.
void Connections::open(ProcessIndex a, ProcessIndex b) {
    if (!is_active_ || find_open(a, b) != nullptr) {
        return;
    }
    const auto [lower, higher] = std::minmax(a, b);
    Connection& connection = connections_[{lower, higher}];
    connection.id = ++opened_;
    connection.has_client = higher >= outside_.first_client;
    connection.client.connected();
    const auto set_up = [&](End& end, ProcessIndex address) {
        const wire::SilenceDetector detector = connection.has_client
                                                   ? wire::SilenceDetector(wire::ReplicaKeepalive::client_limit)
                                                   : end.replica.silence().successor();
        end = {.address = address, .disturbances = disturbances(), .replica = {}};
        end.replica.detect_silence(detector);
    };
    set_up(connection.dialer, connection.has_client ? higher : lower);
    set_up(connection.acceptor, connection.has_client ? lower : higher);
    if (has_rule_) {
        await_check(connection);
    }
}

void Connections::close(ProcessIndex a, ProcessIndex b) {
    if (Connection* connection = find_open(a, b)) {
        connection->id = 0;
    }
}

void Connections::set_reachable(ProcessIndex a, ProcessIndex b, bool is_reachable) {
    if (is_reachable) {
        open(a, b);
    } else if (Connection* connection = find_open(a, b); connection != nullptr && !connection->is_silent()) {
        connection->id = 0;
    }
}

void Connections::silence(ProcessIndex target, ProcessIndex other, Silenced directions) {
    if (Connection* connection = find_open(target, other)) {
        End& own = connection->dialer.address == target ? connection->dialer : connection->acceptor;
        own.is_deaf |= directions != Silenced::outgoing;
        connection->other(own).is_deaf |= directions != Silenced::incoming;
    }
}

// ---- Frames

bool Connections::send(ProcessIndex from, ProcessIndex to, Network::Deliver deliver, Payload payload) {
    Connection* connection = find_open(from, to);
    if (connection == nullptr) {
        return outside_.network.send(from, to, std::move(deliver), std::move(payload));
    }
    End& receiver = connection->dialer.address == to ? connection->dialer : connection->acceptor;
    if (connection->is_client(connection->other(receiver))) {
        connection->client.sent_request();
    }
    return transmit(*connection, receiver, std::move(deliver), std::move(payload));
}

// Between replicas, each fragment of a large message is a frame. A client's connection carries it as one frame.
bool Connections::transmit(Connection& connection, End& to, Network::Deliver deliver, Payload payload) {
    End& from = connection.other(to);
    from.replica.wrote();
    if (to.is_deaf) {
        return true;
    }
    // Returns false if the bytes are lost, because the connection went silent while they were in flight.
    const auto arrives = [this, &connection, &to, id = connection.id](bool completes_frame) {
        if (connection.id != id) {
            return true;
        }
        if (!to.is_deaf) {
            received(connection, to, completes_frame);
        }
        return !to.is_deaf;
    };
    if (payload.bytes > Bandwidth::fragment_bytes) {
        payload.progress = [arrives, is_frame = !connection.has_client, progress = std::move(payload.progress)](
                               std::size_t bytes, TimeUs elapsed_us) {
            if (arrives(is_frame) && progress) {
                progress(bytes, elapsed_us);
            }
        };
    }
    const auto deliver_frame = [arrives, deliver = std::move(deliver)](const Arrival& arrival) {
        if (arrives(true)) {
            deliver(arrival);
        }
    };
    return outside_.network.send(from.address, to.address, deliver_frame, std::move(payload));
}

void Connections::received(Connection& connection, End& end, bool completes_frame) {
    end.buffered_bytes = completes_frame ? 0 : end.buffered_bytes + Bandwidth::fragment_bytes;
    end.disturbances = completes_frame ? disturbances() : end.disturbances;
    if (connection.is_client(end)) {
        return connection.client.received(completes_frame, end.buffered_bytes);
    }
    end.replica.read_bytes();
    end.replica.received(completes_frame, end.buffered_bytes);
}

// A replica sends no keepalive while other frames are on their way. A client queues it behind its requests.
void Connections::send_keepalive(Connection& connection, End& from) {
    End& to = connection.other(from);
    if (!connection.is_client(from) && outside_.network.queued_bytes(from.address, to.address) > 0) {
        return;
    }
    const auto deliver = [this, &connection, &to, id = connection.id](const Arrival&) {
        if (connection.has_client && !connection.is_client(to)) {
            respond(connection, id);
        }
    };
    transmit(connection, to, deliver,
             {keepalive_frame_bytes, connection.has_client ? SendClass::relay : SendClass::control});
}

// Responds to a client's keepalive, as soon as the replica runs.
void Connections::respond(Connection& connection, std::uint64_t id) {
    if (connection.id != id) {
        return;
    }
    if (outside_.is_paused(connection.acceptor.address)) {
        return outside_.scheduler.after(10 * ms, [this, &connection, id] { respond(connection, id); });
    }
    send_keepalive(connection, connection.acceptor);
}

// ---- Checks

void Connections::await_check(Connection& connection) {
    outside_.scheduler.after(second, [this, &connection, id = connection.id] {
        for (End* end : {&connection.dialer, &connection.acceptor}) {
            if (connection.id == id) {
                check(connection, *end);
            }
        }
        if (connection.id == id) {
            await_check(connection);
        }
    });
}

// A simulated replica never holds back the bytes of a connection.
void Connections::check(Connection& connection, End& end) {
    using Step = wire::ClientKeepalive::Step;
    Step step = Step::wait;
    if (connection.is_client(end)) {
        step = connection.client.check();
    } else if (outside_.is_paused(end.address)) {
        ++paused_checks_;
    } else if (end.replica.must_close(true)) {
        step = Step::close;
    } else if (end.replica.must_send(true, !connection.has_client)) {
        step = Step::send;
    }
    if (step == Step::close) {
        expire(connection, end);
    } else if (step == Step::send) {
        send_keepalive(connection, end);
    }
}

// Only the dialer can replace a connection, and a silent direction does not tell it that the other end has closed.
void Connections::expire(Connection& connection, End& end) {
    if (&end == &connection.acceptor && connection.dialer.is_deaf) {
        return;
    }
    const ProcessIndex remote = connection.other(end).address;
    outside_.trace.event("silent too long", end.address, remote);
    if (!connection.is_silent() && end.disturbances == disturbances()) {
        const auto name = [first = outside_.first_client](ProcessIndex address) {
            return address < first ? fmt::format("replica {}", address) : fmt::format("client {}", address - first);
        };
        outside_.violation(
            fmt::format("KEEPALIVE: {} closed its healthy connection to {}", name(end.address), name(remote)));
    }
    connection.id = 0;
    outside_.reconnect(connection.dialer.address, connection.acceptor.address);
}

}  // namespace loyal::sim
