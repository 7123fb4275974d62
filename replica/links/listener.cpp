#include "replica/links/listener.h"

#include <fcntl.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <utility>

#include "net/resolver.h"

namespace loyal::replica {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;

constexpr std::chrono::milliseconds pause_after_error{100};

// "::" means all IPv4 and IPv6 addresses of the machine, or only the IPv4 ones if the system has no IPv6.
void open_for(tcp::acceptor& acceptor, tcp::endpoint& endpoint, boost::system::error_code& error) {
    const bool all = endpoint.address().is_v6() && endpoint.address().is_unspecified();
    acceptor.open(endpoint.protocol(), error);
    if (all && error == asio::error::address_family_not_supported) {
        endpoint = tcp::endpoint(tcp::v4(), endpoint.port());
        acceptor.open(endpoint.protocol(), error);
    } else if (all && !error) {
        acceptor.set_option(asio::ip::v6_only(false), error);
    }
}

int copy_of(int descriptor) {
    return ::fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
}

tcp protocol_of(int socket) {
    int family = AF_INET;
    socklen_t size = sizeof family;
    (void)::getsockopt(socket, SOL_SOCKET, SO_DOMAIN, &family, &size);
    return family == AF_INET6 ? tcp::v6() : tcp::v4();
}

}  // namespace

Listener::Listener(asio::io_context& loop, std::function<void(Socket)> accepted)
    : acceptor_(loop), pause_(loop), accepted_(std::move(accepted)) {}

Result<std::shared_ptr<Listener>> Listener::open(asio::io_context& loop, const std::string& what,
                                                 const std::string& address, std::uint16_t port,
                                                 std::function<void(Socket)> accepted, KeptPorts* kept) {
    boost::system::error_code error;
    std::shared_ptr<Listener> listener(new Listener(loop, std::move(accepted)));
    if (kept != nullptr && kept->contains({address, port})) {
        const int socket = kept->at({address, port}).get();
        listener->acceptor_.assign(protocol_of(socket), copy_of(socket), error);
        if (!error) {
            return listener;
        }
        kept->erase({address, port});
    }
    const Result<std::string> found = net::address_to_bind(address);
    const std::string where = what + " on " + address + " port " + std::to_string(port);
    if (!found) {
        return fail(Errc::conflict, "cannot listen for " + where + ": " + found.error().message);
    }
    tcp::endpoint endpoint(asio::ip::make_address(*found, error), port);
    tcp::acceptor& acceptor = listener->acceptor_;
    open_for(acceptor, endpoint, error);
    if (!error) {
        acceptor.set_option(asio::socket_base::reuse_address(true), error);
    }
    if (!error) {
        acceptor.bind(endpoint, error);
    }
    if (!error) {
        acceptor.listen(asio::socket_base::max_listen_connections, error);
    }
    if (error) {
        const char* remedy =
            error == asio::error::address_in_use
                ? "stop the process that uses the port, or give this replica a different port in cluster.toml"
            : error == boost::system::errc::address_not_available ? net::foreign_address_remedy
                                                                  : "check this replica's listen address and ports";
        return fail(Errc::conflict, "cannot listen for " + where + ": " + error.message() + "; " + remedy);
    }
    if (kept != nullptr) {
        (*kept)[{address, port}] = FileHandle(copy_of(acceptor.native_handle()));
    }
    return listener;
}

void Listener::start() {
    acceptor_.async_accept([self = shared_from_this()](const boost::system::error_code& error, Socket socket) {
        if (self->stopped_) {
            return;
        }
        if (!error) {
            self->accepted_(std::move(socket));
            self->start();
            return;
        }
        if (self->failure_warning_.is_due()) {
            spdlog::warn("event=accept_failed port={} why={:?}", self->port(), error.message());
        }
        self->pause_.expires_after(pause_after_error);
        self->pause_.async_wait([self](const boost::system::error_code& cancelled) {
            if (!cancelled && !self->stopped_) {
                self->start();
            }
        });
    });
}

void Listener::stop() {
    stopped_ = true;
    boost::system::error_code ignored;
    // Closing one of two descriptors of a socket would leave it in the loop's epoll set.
    if (acceptor_.is_open()) {
        const FileHandle closed(acceptor_.release(ignored));
    }
    pause_.cancel();
}

std::uint16_t Listener::port() const {
    boost::system::error_code error;
    const auto endpoint = acceptor_.local_endpoint(error);
    return error ? std::uint16_t{0} : endpoint.port();
}

}  // namespace loyal::replica
