// Connection moves bytes between a client's socket and a Protocol. It stays alive as long as a read, a write, a
// task or a timer is pending, or while it has paused reading.
#pragma once

#include <array>
#include <optional>
#include <unordered_set>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/steady_timer.hpp>

#include "base/connection_slots.h"
#include "gateway/transport/protocol.h"
#include "net/tls.h"

namespace loyal::gateway {

class Connection;

// The state that a server shares with all its connections. It must outlive them.
struct ServerState {
    Routes& routes;
    Turns& turns;
    BufferBudget& buffers;
    std::shared_ptr<const net::TlsContext> tls{};  // Null if connections are unencrypted.
    std::unordered_set<Connection*> connections{};
};

class Connection : public std::enable_shared_from_this<Connection> {
 public:
    Connection(boost::asio::ip::tcp::socket socket, ServerState& server, Routes& routes, std::string url,
               std::unique_ptr<ConnectionSlots::Slot> slot);
    ~Connection();
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    void start(bool uses_tls, std::string account_refusal);  // See Caller::account_refusal.
    // Closes the connection if the server's current TLS context does not trust the client's certificate.
    void check_client();
    // Closes the connection once its unary calls have finished (Protocol::drain).
    void drain();
    void close();

 private:
    void shake_hands();
    void handshake_ended(boost::system::error_code error);
    void read();
    void received(std::string_view bytes);
    void wake();
    void schedule_write(bool is_bulk);
    void write();
    void release_protocol();
    void set_protocol_timer();
    void close_within(std::chrono::milliseconds time);

    ServerState& server_;
    boost::asio::ip::tcp::socket socket_;
    std::optional<boost::asio::ssl::stream<boost::asio::ip::tcp::socket&>> tls_;
    boost::asio::steady_timer timer_, protocol_timer_;
    std::optional<Clock::time_point> protocol_timer_due_;
    Line line_;
    std::unique_ptr<ConnectionSlots::Slot> slot_;
    std::unique_ptr<Protocol> protocol_;
    std::array<char, 16U << 10U> in_{};
    std::string first_bytes_, out_;
    bool writes_ = false;    // True if a write is in progress or scheduled.
    bool is_woken_ = false;  // True if wake() was called since the last write began.
    bool reads_ = false, is_established_ = false, is_draining_ = false, over_ = false;
    bool is_known_ = false;  // True once a request has come from a caller that the routes know.
};

}  // namespace loyal::gateway
