#include "base/connection_slots.h"

#include <algorithm>
#include <map>
#include <optional>

namespace loyal {

struct ConnectionSlots::State {
    using Hosts = std::map<std::string, std::size_t>;
    struct Pending {
        Hosts::iterator host;
        std::optional<Clock::time_point> progressed = {};
        std::function<void()> close = {};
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
        own->second.progressed = now;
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

std::unique_ptr<ConnectionSlots::Slot> ConnectionSlots::take(const std::string& host, Clock::time_point now) {
    if (is_full() && !evict_for(host, now)) {
        return nullptr;
    }
    const auto counted = state_->hosts.try_emplace(host, 0).first;
    ++counted->second;
    state_->pending.emplace(state_->next_id, State::Pending{counted});
    return std::make_unique<Slot>(state_, state_->next_id++);
}

bool ConnectionSlots::evict_for(const std::string& host, Clock::time_point now) {
    // An empty optional sorts first, and min_element returns the oldest of equal connections.
    const auto victim =
        std::min_element(state_->pending.begin(), state_->pending.end(), [](const auto& a, const auto& b) {
            const std::size_t of_a = a.second.host->second, of_b = b.second.host->second;
            return of_a != of_b ? of_a > of_b : a.second.progressed < b.second.progressed;
        });
    if (victim == state_->pending.end()) {
        return false;
    }
    State::Pending& chosen = victim->second;
    if (chosen.progressed && now - *chosen.progressed < grace && chosen.host->first == host) {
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
