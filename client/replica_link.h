// ReplicaLink maintains the client's encrypted connection to one replica. It connects, reconnects with exponential
// backoff and jitter, and passes decrypted frames to an observer. It replaces a connection that has gone silent
// (protocol rule W4). This header uses Boost.Asio, so only the implementation of Client includes it.
//
// Everything runs on the thread of the io_context. The observer may call back into the ReplicaLink, but must not
// destroy it.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <memory>
#include <random>
#include <string>

#include "base/bytes.h"
#include "client/loop/handler_guard.h"
#include "config/address_overrides.h"
#include "consensus/types.h"
#include "crypto/link.h"
#include "net/dialer.h"
#include "wire/keepalive.h"

namespace loyal::client {

class LinkObserver {
 public:
    virtual ~LinkObserver() = default;
    virtual void link_up(consensus::ReplicaIndex replica) = 0;
    virtual void link_down(consensus::ReplicaIndex replica, const std::string& why) = 0;
    // Called when a connection attempt fails. `denied` is true if the replica does not know our key.
    virtual void link_failed(consensus::ReplicaIndex replica, const std::string& why, bool denied) = 0;
    // Called before link_failed() if the attempt failed because our key could not sign the handshake.
    virtual void signing_failed(const std::string& why) = 0;
    virtual void frame_received(consensus::ReplicaIndex replica, const Bytes& frame) = 0;
    // Called after the last event of an event-loop wake-up, which is a good moment to send queued messages.
    virtual void link_idle() = 0;
};

struct ReplicaLinkOptions {
    crypto::PublicKey key;  // The replica's key.
    config::HostPort address;
    consensus::ReplicaIndex replica_index;  // The replica's index, which is passed to the observer's callbacks.
    crypto::LinkOptions link;
    std::uint64_t connect_timeout_ms = 2'000;  // Extended by two round trips once TCP has measured one.
    std::uint64_t backoff_max_ms = 1'000;
    std::uint64_t jitter_seed = 0;
    std::chrono::milliseconds check_interval{1'000};  // The time between the checks of wire::SilenceDetector.
};

class ReplicaLink {
 public:
    ReplicaLink(boost::asio::io_context& io, ReplicaLinkOptions options, LinkObserver& observer);
    ~ReplicaLink();  // Closes the connection. The observer gets no further calls.
    ReplicaLink(const ReplicaLink&) = delete;
    ReplicaLink& operator=(const ReplicaLink&) = delete;

    void start();
    // Closes the connection as if it had broken. The link reconnects after the backoff delay.
    void drop(const std::string& why);
    // Skips the rest of the backoff delay and starts the next connection attempt now.
    void hurry();
    [[nodiscard]] bool is_up() const { return up_; }
    // Returns the round-trip time that the latest TCP or encrypted handshake measured, or 0 if there has been none.
    [[nodiscard]] std::chrono::microseconds round_trip() const { return round_trip_; }
    // Returns true while the first TCP handshake is unanswered, and a distant replica could not have responded yet.
    [[nodiscard]] bool awaits_first_contact() const;
    // Returns true while the first encrypted handshake is unanswered, and its response is not overdue yet.
    [[nodiscard]] bool is_about_to_open() const;
    // Returns true if the connection is down and an attempt to open it has failed since.
    [[nodiscard]] bool is_unreachable() const { return unreachable_; }
    [[nodiscard]] std::uint64_t bytes_received() const { return bytes_received_; }  // Over all connections.
    // Returns the error of the last failed attempt or lost connection.
    [[nodiscard]] const std::string& last_error() const { return last_error_; }
    // Queues a message, or discards it if the connection is down. flush() writes the queued messages.
    void send(ByteView message);
    void flush();

 private:
    struct Attempt;
    using AttemptPtr = std::shared_ptr<Attempt>;

    void begin_attempt();
    void give_up_after(std::chrono::microseconds time);
    void dialed(const AttemptPtr& attempt, Result<net::Dialer::Socket> socket);
    void connected(const AttemptPtr& attempt);
    void await_check(const AttemptPtr& attempt);
    void check(const AttemptPtr& attempt);
    void read(const AttemptPtr& attempt);
    void received(const AttemptPtr& attempt, std::size_t size);
    void write(const AttemptPtr& attempt);
    void lose(const AttemptPtr& attempt, const std::string& why, bool denied);
    void pause();
    [[nodiscard]] std::string address() const { return options_.address.text(); }
    [[nodiscard]] bool is_current(const AttemptPtr& attempt) const { return attempt_ == attempt; }

    boost::asio::io_context& io_;
    ReplicaLinkOptions options_;
    LinkObserver& observer_;
    HandlerGuard guard_;
    // Timer for the connect timeout, then for check(), and after a failure for the delay before the next attempt.
    boost::asio::steady_timer timer_;
    net::Dialer dialer_;
    std::size_t failed_attempts_ = 0;  // Never reset. It rotates the addresses of a name.
    AttemptPtr attempt_;
    wire::ClientKeepalive keepalive_;
    const Bytes replica_keepalive_ = wire::replica_keepalive();
    bool up_ = false;
    bool pausing_ = false;
    bool unreachable_ = false;
    bool has_lost_ = false;  // True once any attempt or connection has ended.
    std::chrono::microseconds round_trip_{0};
    std::uint64_t bytes_received_ = 0;
    unsigned failures_ = 0;  // Number of consecutive connection failures, which determines the reconnect delay.
    std::chrono::steady_clock::time_point up_since_;
    std::string last_error_ = "not tried yet";
    std::minstd_rand jitter_;
};

}  // namespace loyal::client
