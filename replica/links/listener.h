// Listener accepts TCP connections on one address and passes them to a callback on the event loop. If accept fails, for
// example because the process is out of file descriptors, it retries after a short pause.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <memory>
#include <string>

#include "base/refusal_log_limiter.h"
#include "base/result.h"
#include "replica/links/kept_ports.h"

namespace loyal::replica {

class Listener : public std::enable_shared_from_this<Listener> {
 public:
    using Socket = boost::asio::ip::tcp::socket;
    // Binds a listening socket. Fails with Errc::conflict, naming the address and port, if the port is in use or the
    // address is not local. `kept` is an optional set of sockets that stay open across membership changes: a matching
    // socket is reused from it, and a newly bound one is added to it.
    [[nodiscard]] static Result<std::shared_ptr<Listener>> open(boost::asio::io_context& loop, const std::string& what,
                                                                const std::string& address, std::uint16_t port,
                                                                std::function<void(Socket)> accepted,
                                                                KeptPorts* kept = nullptr);
    void start();
    void stop();
    [[nodiscard]] std::uint16_t port() const;

 private:
    Listener(boost::asio::io_context& loop, std::function<void(Socket)> accepted);

    boost::asio::ip::tcp::acceptor acceptor_;
    boost::asio::steady_timer pause_;
    std::function<void(Socket)> accepted_;
    OncePerMinute failure_warning_;
    bool stopped_ = false;
};

}  // namespace loyal::replica
