// Listener: accepts TCP connections on one address for an owner on the event loop. When accept fails, because file
// descriptors are used up for example, it waits a moment and goes on.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <memory>
#include <string>

#include "base/result.h"
#include "replica/links/kept_ports.h"

namespace loyal::replica {

class Listener : public std::enable_shared_from_this<Listener> {
 public:
    using Socket = boost::asio::ip::tcp::socket;
    // Errc::conflict: the port is taken, or the address is not of this machine; the message names both. With `kept` the
    // socket is taken from there, or stays open there.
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
    bool stopped_ = false;
};

}  // namespace loyal::replica
