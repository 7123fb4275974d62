// Dialer opens an outgoing TCP connection to a host name or an IP address. Replicas and clients use it for all of their
// connections.
//
// It tries every address of a name, as in RFC 8305: the next one starts when the previous one has failed or has been
// silent for a moment, and the first to connect wins. If the lookup is slow, it starts with the name's last good
// addresses (net/resolver.h).
//
// It has no timeout, and a lookup does not count as work of the event loop, so the owner must run a timer. Everything
// runs on the thread of the io_context, which must outlive this object.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "net/resolver.h"

namespace loyal::net {

class Dialer {
 public:
    using Socket = boost::asio::ip::tcp::socket;
    using Done = std::function<void(Result<Socket>)>;

    explicit Dialer(boost::asio::io_context& loop, Resolver& resolver = Resolver::shared())
        : loop_(loop), resolver_(resolver) {}
    ~Dialer() { cancel(); }
    Dialer(const Dialer&) = delete;
    Dialer& operator=(const Dialer&) = delete;

    // Starts connecting, and cancels any previous attempt. `done` is called from the event loop with the socket, with
    // Errc::not_found if the name cannot be resolved, or with Errc::unavailable if no address accepts the connection.
    //
    // `turn` selects which of a name's addresses comes first. Increase it after a failure, so that an address that
    // accepts connections but has the wrong server behind it cannot hide the others.
    void dial(const std::string& host, std::uint16_t port, std::size_t turn, Done done);
    // Cancels the attempt, if any. Its callback will not be called.
    void cancel();
    // Returns true if an attempt is pending and has no address to connect to yet.
    [[nodiscard]] bool awaits_lookup() const;
    // Returns true if an address refused the last attempt, as a reachable host does if nothing listens on the port.
    [[nodiscard]] bool was_refused() const;

 private:
    struct Race;
    boost::asio::io_context& loop_;
    Resolver& resolver_;
    std::shared_ptr<Race> race_;
};

// The longest round trip for which connection timeouts are extended. A slower host gains nothing more by its delay.
inline constexpr std::chrono::microseconds round_trip_allowed_max = std::chrono::seconds(1);

// Returns the kernel's round-trip time for a connected socket, at most round_trip_allowed_max. Directly after
// connecting, that is the duration of the TCP handshake.
[[nodiscard]] std::chrono::microseconds tcp_round_trip(Dialer::Socket& socket);

}  // namespace loyal::net
