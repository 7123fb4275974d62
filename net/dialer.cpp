#include "net/dialer.h"

#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <deque>
#include <functional>
#include <utility>

namespace loyal::net {
namespace {

constexpr std::chrono::milliseconds next_address_after{250};

// Asio would open the socket without SOCK_CLOEXEC, so every program that this process starts would inherit it.
boost::system::error_code open_close_on_exec(Dialer::Socket& socket, const boost::asio::ip::tcp& protocol) {
    const int descriptor = ::socket(protocol.family(), protocol.type() | SOCK_CLOEXEC, protocol.protocol());
    if (descriptor < 0) {
        return {errno, boost::system::system_category()};
    }
    boost::system::error_code error;
    socket.assign(protocol, descriptor, error);
    if (error) {
        ::close(descriptor);
    }
    return error;
}

}  // namespace

// The connection attempts to the addresses of one host.
struct Dialer::Race : std::enable_shared_from_this<Race> {
    using ErrorCode = boost::system::error_code;
    using Address = boost::asio::ip::address;

    Race(boost::asio::io_context& loop, std::uint16_t to_port, std::size_t first, Done then)
        : timer(loop), port(to_port), turn(first), done(std::move(then)) {}

    void add(const Resolver::Addresses& found) {
        for (std::size_t i = 0; i < found.size(); ++i) {
            ErrorCode invalid;
            const Address address = boost::asio::ip::make_address(found[(i + turn) % found.size()], invalid);
            if (!invalid && !std::ranges::contains(addresses, address)) {
                addresses.push_back(address);
            }
        }
    }

    void resolved(const Result<Resolver::Addresses>& found) {
        if (found) {
            // Last good addresses that have not been tried yet are outdated.
            addresses.resize(sockets.size());
            add(*found);
        } else {
            failure = found.error();
        }
        advance();
    }

    // Connects to the next address, or fails if all have failed.
    void advance() {
        if (!done) {
            return;
        }
        if (sockets.size() == addresses.size()) {
            if (connecting == 0) {
                finish(std::unexpected(failure));
            }
            return;
        }
        const boost::asio::ip::tcp::endpoint endpoint(addresses[sockets.size()], port);
        Socket& socket = sockets.emplace_back(timer.get_executor());
        ++connecting;
        auto connected = [self = shared_from_this(), &socket](const ErrorCode& error) {
            --self->connecting;
            if (error) {
                self->failed(socket, error);
            } else {
                self->finish(std::move(socket));
            }
        };
        if (const ErrorCode error = open_close_on_exec(socket, endpoint.protocol())) {
            boost::asio::post(timer.get_executor(), std::bind_front(std::move(connected), error));
        } else {
            socket.async_connect(endpoint, std::move(connected));
        }
        if (sockets.size() < addresses.size()) {
            advance_after(next_address_after);
        }
    }

    void advance_after(std::chrono::milliseconds delay) {
        timer.expires_after(delay);
        timer.async_wait([self = shared_from_this()](const ErrorCode& canceled) {
            if (!canceled) {
                self->advance();
            }
        });
    }

    // A refusal says more than the error of an address whose family this machine cannot reach, so it is kept.
    void failed(Socket& socket, const ErrorCode& error) {
        ErrorCode ignored;
        socket.close(ignored);
        if (!refused) {
            failure = {Errc::unavailable, error.message()};
            refused = error == boost::asio::error::connection_refused;
        }
        advance();
    }

    void finish(Result<Socket> result) {
        const Done callback = std::exchange(done, nullptr);
        stop();
        if (callback) {
            callback(std::move(result));
        }
    }

    void stop() {
        done = nullptr;
        lookup.reset();
        timer.cancel();
        for (Socket& socket : sockets) {
            ErrorCode ignored;
            socket.close(ignored);
        }
    }

    boost::asio::steady_timer timer;
    std::uint16_t port;
    std::size_t turn;
    Done done;  // Null once the race has finished or was canceled.
    Resolver::Ticket lookup;
    std::vector<Address> addresses;
    std::deque<Socket> sockets;  // One for each address that has been tried, in the same order.
    std::size_t connecting = 0;
    Error failure{Errc::not_found, "the host has no usable address"};
    bool refused = false;
};

void Dialer::dial(const std::string& host, std::uint16_t port, std::size_t turn, Done done) {
    cancel();
    race_ = std::make_shared<Race>(loop_, port, turn, std::move(done));
    race_->add({host});
    if (!race_->addresses.empty()) {
        return race_->advance();  // An IP address needs no lookup.
    }
    race_->add(resolver_.last_good(host));
    if (!race_->addresses.empty()) {
        race_->advance_after(Resolver::patience);
    }
    race_->lookup =
        resolver_.resolve(host, [&loop = loop_, weak = std::weak_ptr(race_)](const Result<Resolver::Addresses>& found) {
            boost::asio::post(loop, [weak, found] {
                if (const auto race = weak.lock()) {
                    race->resolved(found);
                }
            });
        });
}

void Dialer::cancel() {
    if (const auto race = std::exchange(race_, nullptr)) {
        race->stop();
    }
}

bool Dialer::awaits_lookup() const {
    return race_ && race_->done && race_->addresses.empty();
}

bool Dialer::was_refused() const {
    return race_ && race_->refused;
}

std::chrono::microseconds tcp_round_trip(Dialer::Socket& socket) {
    tcp_info info{};
    socklen_t size = sizeof info;
    (void)::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &size);
    return std::min(std::chrono::microseconds(info.tcpi_rtt), round_trip_allowed_max);
}

}  // namespace loyal::net
