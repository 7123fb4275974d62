// ConnectionSlots limits the incoming connections of one port, in such a way that callers without credentials cannot
// lock out the others by holding connections open.
//
// A connection is pending until its owner declares it established. When the port is full, a new connection evicts a
// pending one. Connections that have been silent for `grace` since they were opened go first. Next come those of the
// host with the most pending connections, where a connection that has just made progress weighs less. Established
// connections are never evicted. An IPv6 /64 counts as one host. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace loyal {

// Returns a key that is equal for the IP addresses of one host. One machine can use every address of its IPv6 /64.
[[nodiscard]] std::string host_of_address(const std::string& address);

class ConnectionSlots {
    struct State;

 public:
    using Clock = std::chrono::steady_clock;
    // For this long after it made progress, a connection is evicted only if its host has more pending connections than
    // the host of the new connection. Otherwise the connections of a burst could keep evicting each other.
    static constexpr std::chrono::seconds grace{1};

    // The slot of one connection, which is freed on destruction. It may outlive the ConnectionSlots.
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

    // Returns a slot for a new connection from the IP address `address`, or null if it must be refused.
    [[nodiscard]] std::unique_ptr<Slot> take(const std::string& address, Clock::time_point now = Clock::now());
    [[nodiscard]] bool is_full() const;
    [[nodiscard]] std::size_t total_max() const;

 private:
    [[nodiscard]] bool evict_for(const std::string& host, Clock::time_point now);

    std::shared_ptr<State> state_;
};

}  // namespace loyal
