#include "sim/devices/bandwidth.h"

#include <algorithm>
#include <utility>

namespace loyal::sim {
namespace {

constexpr std::uint64_t unlimited_bytes_per_s = std::uint64_t{1} << 40U;
// The payload of an IP packet, and the bytes that IP, TCP and the connection's framing add to it.
constexpr std::size_t packet_payload_bytes = 1'448, packet_header_bytes = 72;
constexpr auto proposal_class = static_cast<std::size_t>(SendClass::proposal);
// While all three classes have data, proposals get three fifths of the fragments.
constexpr std::array class_rotation{SendClass::proposal, SendClass::relay, SendClass::proposal, SendClass::bulk,
                                    SendClass::proposal};

std::uint64_t or_unlimited(std::uint64_t bytes_per_s) {
    return bytes_per_s == 0 ? unlimited_bytes_per_s : bytes_per_s;
}

}  // namespace

void Bandwidth::send(const Ends& ends, const Route& route, SendClass kind, std::size_t bytes, SharedBytes frame,
                     OnFragment on_fragment) {
    Connection& connection = connections_[ends];
    if (connection.queued_bytes == 0) {
        connection.route = route;
    }
    const std::size_t size = std::max<std::size_t>(bytes, 1);
    connection.queues.at(std::to_underlying(kind)).push_back({size, std::move(frame), std::move(on_fragment)});
    connection.queued_bytes += size;
    resume(connection);
}

void Bandwidth::limit_proposals(const Ends& ends, std::optional<std::size_t> bytes) {
    if (const auto found = connections_.find(ends); found != connections_.end()) {
        found->second.proposal_limit = bytes;
        resume(found->second);
    }
}

bool Bandwidth::Connection::is_ready(std::size_t send_class) const {
    return !queues.at(send_class).empty() && (send_class != proposal_class || proposal_limit != 0U);
}

bool Bandwidth::Connection::has_ready() const {
    for (std::size_t send_class = 0; send_class < queues.size(); ++send_class) {
        if (is_ready(send_class)) {
            return true;
        }
    }
    return false;
}

void Bandwidth::resume(Connection& connection) {
    if (!connection.is_busy && connection.has_ready()) {
        advance();
        connection.is_busy = true;
        begin_fragment(connection);
        busy_.push_back(&connection);
        plan();
    }
}

bool Bandwidth::holds(const Ends& ends, SendClass kind, const Bytes& frame) const {
    const auto found = connections_.find(ends);
    return found != connections_.end() &&
           std::ranges::any_of(found->second.queues.at(std::to_underlying(kind)),
                               [&](const Queued& each) { return each.frame && *each.frame == frame; });
}

void Bandwidth::set_limit(const Ends& ends, std::uint64_t bytes_per_s) {
    if (queued_bytes(ends) > 0) {
        advance();
        connections_.at(ends).route.bytes_per_s = bytes_per_s;
        plan();
    }
}

void Bandwidth::discard(const Ends& ends) {
    if (queued_bytes(ends) > 0) {
        advance();
        std::erase(busy_, &connections_.at(ends));
        connections_.erase(ends);
        plan();
    } else {
        limit_proposals(ends, std::nullopt);
    }
}

std::size_t Bandwidth::queued_bytes(const Ends& ends) const {
    const auto found = connections_.find(ends);
    return found == connections_.end() ? 0 : found->second.queued_bytes;
}

std::size_t Bandwidth::queued_bytes(const Ends& ends, SendClass kind) const {
    std::size_t bytes = 0;
    if (const auto found = connections_.find(ends); found != connections_.end()) {
        for (const Queued& message : found->second.queues.at(std::to_underlying(kind))) {
            bytes += message.bytes_left;
        }
    }
    return bytes;
}

void Bandwidth::begin_fragment(Connection& connection) {
    connection.kind = static_cast<std::size_t>(SendClass::control);
    while (!connection.is_ready(connection.kind)) {
        connection.kind = static_cast<std::size_t>(class_rotation.at(connection.turn++ % class_rotation.size()));
    }
    connection.bytes = std::min(connection.queues.at(connection.kind).front().bytes_left, fragment_bytes);
    const std::size_t packets = (connection.bytes + packet_payload_bytes - 1) / packet_payload_bytes;
    const std::size_t headers = connection.route.sites ? packets * packet_header_bytes : 0;
    connection.microbytes_left = (connection.bytes + headers) * second;
}

void Bandwidth::end_fragment(Connection& connection) {
    std::deque<Queued>& queue = connection.queues.at(connection.kind);
    Queued& message = queue.front();
    message.bytes_left -= connection.bytes;
    connection.queued_bytes -= connection.bytes;
    if (connection.kind == proposal_class && connection.proposal_limit) {
        *connection.proposal_limit -= std::min(*connection.proposal_limit, connection.bytes);
    }
    message.on_fragment(connection.bytes, message.bytes_left == 0);
    if (message.bytes_left == 0) {
        queue.pop_front();
    }
}

void Bandwidth::advance() {
    const TimeUs elapsed = scheduler_.now() - std::exchange(advanced_, scheduler_.now());
    for (Connection* connection : busy_) {
        connection->microbytes_left -= std::min(connection->microbytes_left, elapsed * connection->bytes_per_s);
    }
}

// Progressive filling: the connections with the tightest bottleneck get their equal share of it, and the others divide
// the remaining capacity in the same way.
void Bandwidth::share() {
    struct Capacity {
        std::uint64_t left = 0, users = 0;
    };
    std::vector<Capacity> capacities;  // The uplink and the downlink of each site.
    capacities.reserve(2 * sites_.size());
    for (const std::uint64_t bytes_per_s : sites_) {
        capacities.insert(capacities.end(), 2, Capacity{or_unlimited(bytes_per_s), 0});
    }
    const auto for_capacities = [&](const Connection* connection, const auto& visit) {
        if (const auto& sites = connection->route.sites) {
            visit(capacities[2 * sites->first]);
            visit(capacities[2 * sites->second + 1]);
        }
    };
    std::vector<Connection*> open = busy_;
    for (const Connection* connection : open) {
        for_capacities(connection, [](Capacity& capacity) { ++capacity.users; });
    }
    while (!open.empty()) {
        std::uint64_t lowest = UINT64_MAX;
        for (Connection* connection : open) {
            std::uint64_t rate = or_unlimited(connection->route.bytes_per_s);
            for_capacities(connection, [&](Capacity& each) { rate = std::min(rate, each.left / each.users); });
            connection->bytes_per_s = rate;
            lowest = std::min(lowest, rate);
        }
        for (const Connection* connection : open) {
            if (connection->bytes_per_s == lowest) {
                for_capacities(connection, [&](Capacity& each) { each = {each.left - lowest, each.users - 1}; });
            }
        }
        std::erase_if(open, [&](const Connection* connection) { return connection->bytes_per_s == lowest; });
    }
}

// Schedules a wake-up for the end of the next fragment.
void Bandwidth::plan() {
    ++plans_;
    if (busy_.empty()) {
        return;
    }
    share();
    TimeUs soonest = UINT64_MAX;
    for (const Connection* connection : busy_) {
        soonest =
            std::min(soonest, (connection->microbytes_left + connection->bytes_per_s - 1) / connection->bytes_per_s);
    }
    scheduler_.after(soonest, [this, planned = plans_] {
        if (planned == plans_) {
            wake();
        }
    });
}

void Bandwidth::wake() {
    advance();
    for (Connection* connection : busy_) {
        if (connection->microbytes_left == 0) {
            end_fragment(*connection);
            connection->is_busy = connection->has_ready();
            if (connection->is_busy) {
                begin_fragment(*connection);
            }
        }
    }
    std::erase_if(busy_, [](const Connection* connection) { return !connection->is_busy; });
    plan();
}

}  // namespace loyal::sim
