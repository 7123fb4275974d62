// ConnectionSlots limits the incoming connections of one port, in such a way that callers without credentials cannot
// lock out the others by holding connections open.
//
// A connection is pending until its owner declares it established. When the port is full, a new connection evicts a
// pending one. The victim belongs to the host with the most pending connections; among those, a connection that has
// made no progress goes first, and then the oldest. Established connections are never evicted. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace loyal {

class ConnectionSlots {
    struct State;

 public:
    using Clock = std::chrono::steady_clock;
    // For this long after it made progress, a connection is not evicted by another one from the same host. Otherwise
    // the connections of a burst could keep evicting each other.
    static constexpr std::chrono::seconds grace{1};

    // The place of one connection, which is freed on destruction. It may outlive the ConnectionSlots.
    class Slot {
     public:
        Slot(std::shared_ptr<State> state, std::uint64_t id) : state_(std::move(state)), id_(id) {}
        ~Slot();
        Slot(const Slot&) = delete;
        Slot& operator=(const Slot&) = delete;

        // Sets the function that closes the connection's socket. It is called from take().
        void on_eviction(std::function<void()> close);
        // Records that the caller has sent something valid.
        void progressed(Clock::time_point now = Clock::now());
        void establish();

     private:
        std::shared_ptr<State> state_;
        std::uint64_t id_;
        bool established_ = false;
    };

    // `total_max` counts pending and established connections together.
    ConnectionSlots(std::size_t total_max, std::size_t pending_max);
    // Changes the limits for later connections.
    void resize(std::size_t total_max, std::size_t pending_max);

    // Returns a slot for a new connection from `host`, or null if the connection must be refused.
    [[nodiscard]] std::unique_ptr<Slot> take(const std::string& host, Clock::time_point now = Clock::now());
    [[nodiscard]] bool is_full() const;
    [[nodiscard]] std::size_t total_max() const;

 private:
    [[nodiscard]] bool evict_for(const std::string& host, Clock::time_point now);

    std::shared_ptr<State> state_;
};

}  // namespace loyal
