#include "base/connection_slots.h"

#include <arpa/inet.h>

#include <algorithm>
#include <map>
#include <tuple>

namespace loyal {
namespace {

// A progressing connection is evicted before another host's idle one only if its own host has this many times more
// pending connections.
constexpr std::size_t idle_connection_weight = 8;

}  // namespace

std::string host_of_address(const std::string& address) {
    in6_addr parsed{};
    if (::inet_pton(AF_INET6, address.substr(0, address.find('%')).c_str(), &parsed) != 1 ||
        IN6_IS_ADDR_V4MAPPED(&parsed)) {
        return address;
    }
    return std::string(parsed.s6_addr, parsed.s6_addr + 8) + "/64";
}

struct ConnectionSlots::State {
    using Hosts = std::map<std::string, std::size_t>;
    struct Pending {
        Hosts::iterator host;
        Clock::time_point active;  // When the connection was opened, or last made progress.
        bool has_progressed = false;
        std::function<void()> close = {};

        [[nodiscard]] bool is_progressing(Clock::time_point now) const {
            return has_progressed && now - active < grace;
        }
        // The connection with the highest rank is evicted.
        [[nodiscard]] auto rank(Clock::time_point now) const {
            const bool is_long_silent = !has_progressed && now - active >= grace;
            const std::size_t weight = host->second * (is_progressing(now) ? 1 : idle_connection_weight);
            return std::tuple(is_long_silent, weight, now - active);
        }
    };

    // Returns false if the connection is not pending.
    bool remove(std::uint64_t id) {
        const auto node = pending.extract(id);
        if (!node.empty() && --node.mapped().host->second == 0) {
            hosts.erase(node.mapped().host);
        }
        return !node.empty();
    }

    std::size_t total_max = 0, pending_max = 0, established = 0;
    std::uint64_t next_id = 0;
    Hosts hosts;                               // The number of pending connections of each host.
    std::map<std::uint64_t, Pending> pending;  // Oldest first.
};

ConnectionSlots::Slot::~Slot() {
    state_->remove(id_);
    state_->established -= established_ ? 1U : 0U;
}

void ConnectionSlots::Slot::on_eviction(std::function<void()> close) {
    if (const auto own = state_->pending.find(id_); own != state_->pending.end()) {
        own->second.close = std::move(close);
    }
}

void ConnectionSlots::Slot::progressed(Clock::time_point now) {
    if (const auto own = state_->pending.find(id_); own != state_->pending.end()) {
        own->second.active = now;
        own->second.has_progressed = true;
    }
}

void ConnectionSlots::Slot::establish() {
    if (state_->remove(id_)) {
        established_ = true;
        ++state_->established;
    }
}

ConnectionSlots::ConnectionSlots(std::size_t total_max, std::size_t pending_max) : state_(std::make_shared<State>()) {
    resize(total_max, pending_max);
}

void ConnectionSlots::resize(std::size_t total_max, std::size_t pending_max) {
    state_->total_max = total_max;
    state_->pending_max = pending_max;
}

bool ConnectionSlots::is_full() const {
    const std::size_t pending = state_->pending.size();
    return pending >= state_->pending_max || pending + state_->established >= state_->total_max;
}

std::size_t ConnectionSlots::total_max() const {
    return state_->total_max;
}

std::unique_ptr<ConnectionSlots::Slot> ConnectionSlots::take(const std::string& address, Clock::time_point now) {
    const std::string host = host_of_address(address);
    if (is_full() && !evict_for(host, now)) {
        return nullptr;
    }
    const auto counted = state_->hosts.try_emplace(host, 0).first;
    ++counted->second;
    state_->pending.emplace(state_->next_id, State::Pending{counted, now});
    return std::make_unique<Slot>(state_, state_->next_id++);
}

bool ConnectionSlots::evict_for(const std::string& host, Clock::time_point now) {
    // max_element returns the oldest of equal connections.
    const auto victim = std::ranges::max_element(
        state_->pending, [now](const auto& a, const auto& b) { return a.second.rank(now) < b.second.rank(now); });
    if (victim == state_->pending.end()) {
        return false;
    }
    State::Pending& chosen = victim->second;
    const auto own = state_->hosts.find(host);
    if (chosen.is_progressing(now) && own != state_->hosts.end() && chosen.host->second <= own->second) {
        return false;
    }
    const std::function<void()> close = std::move(chosen.close);
    state_->remove(victim->first);
    if (close) {
        close();
    }
    return true;
}

}  // namespace loyal
