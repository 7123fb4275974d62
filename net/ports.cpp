#include "net/ports.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <set>
#include <system_error>
#include <utility>

#include "base/files.h"
#include "base/text/numbers.h"
#include "crypto/random.h"

namespace loyal::net {
namespace {

using AddressList = std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)>;

AddressList resolve(const std::string& address) {
    addrinfo hints{};
    hints.ai_flags = AI_NUMERICHOST | AI_PASSIVE;  // never asks a name server
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* list = nullptr;
    if (::getaddrinfo(address.c_str(), nullptr, &hints, &list) != 0) {
        list = nullptr;
    }
    return {list, &::freeaddrinfo};
}

bool has_ipv6() {
    const FileHandle socket(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
    return socket.valid() || errno != EAFNOSUPPORT;
}

// First port of the range for outgoing connections.
std::uint16_t outgoing_ports_begin() {
    constexpr std::uint16_t linux_default = 32768;
    std::array<std::uint8_t, 64> buffer{};
    const auto size = read_file("/proc/sys/net/ipv4/ip_local_port_range", buffer, Secrecy::open_to_all);
    const auto text = text_of(ByteView(buffer).first(size.value_or(0)));
    return parse_leading_number<std::uint16_t>(text).number.value_or(linux_default);
}

void set_port(sockaddr_storage& address, std::uint16_t port) noexcept {
    if (address.ss_family == AF_INET6) {
        reinterpret_cast<sockaddr_in6*>(&address)->sin6_port = htons(port);
    } else {
        reinterpret_cast<sockaddr_in*>(&address)->sin_port = htons(port);
    }
}

std::uint16_t port_of(const sockaddr_storage& address) noexcept {
    return ntohs(address.ss_family == AF_INET6 ? reinterpret_cast<const sockaddr_in6*>(&address)->sin6_port
                                               : reinterpret_cast<const sockaddr_in*>(&address)->sin_port);
}

class PortFinder {
 public:
    PortFinder() : range_end_(outgoing_ports_begin()) {}

    [[nodiscard]] Result<std::uint16_t> find(const std::string& wanted_host) {
        const std::string host = wanted_host == "::" && !has_ipv6() ? "0.0.0.0" : wanted_host;  // as a replica binds it
        const AddressList list = resolve(host);
        if (list == nullptr) {
            return fail(Errc::invalid_argument, host + " is not an IP address");
        }
        sockaddr_storage address{};
        std::memcpy(&address, list->ai_addr, list->ai_addrlen);
        constexpr int attempts_max = 200;
        for (int attempt = 0; attempt < attempts_max; ++attempt) {
            // In case the range is crowded, the later attempts let the kernel choose the port.
            const std::uint16_t wanted = attempt < attempts_max / 2 ? random_port() : 0;
            const int error = bind_to(address, list->ai_addrlen, wanted);
            if (error == 0) {
                return chosen_;
            }
            if (error != EADDRINUSE && error != EACCES) {
                return fail(Errc::unavailable, "cannot bind " + host +
                                                   " to find a free port: " + std::generic_category().message(error) +
                                                   "; for other machines, choose the ports with --base-port");
            }
        }
        return fail(Errc::unavailable, "found no free port on " + host + "; choose the ports with --base-port");
    }

 private:
    [[nodiscard]] std::uint16_t random_port() const noexcept {
        constexpr std::uint16_t range_begin = 10240;  // Well above the ports of common services.
        if (range_end_ < range_begin + 1000) {
            return 0;
        }
        return static_cast<std::uint16_t>(range_begin + crypto::random_u64() % (range_end_ - range_begin));
    }

    // Binds a socket and keeps it open, which reserves the port. Returns 0 or errno.
    [[nodiscard]] int bind_to(sockaddr_storage& address, socklen_t size, std::uint16_t port) {
        FileHandle socket(::socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
        if (!socket.valid()) {
            return errno;
        }
        set_port(address, port);
        if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), size) != 0) {
            return errno;
        }
        sockaddr_storage bound{};
        socklen_t bound_size = sizeof bound;
        if (::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&bound), &bound_size) != 0) {
            return errno;
        }
        chosen_ = port_of(bound);
        if (!taken_.insert(chosen_).second) {  // This port was already chosen for another address.
            return EADDRINUSE;
        }
        held_.push_back(std::move(socket));
        return 0;
    }

    std::uint16_t range_end_;
    std::uint16_t chosen_ = 0;
    std::set<std::uint16_t> taken_;
    std::vector<FileHandle> held_;
};

}  // namespace

Result<std::vector<std::uint16_t>> find_free_ports(const std::vector<std::string>& addresses) {
    PortFinder finder;
    std::vector<std::uint16_t> ports;
    for (const auto& address : addresses) {
        const auto port = TRY(finder.find(address));
        ports.push_back(port);
    }
    return ports;
}

int try_to_bind(const std::string& address, std::uint16_t port) {
    const AddressList list = resolve(address == "::" && !has_ipv6() ? "0.0.0.0" : address);
    if (list == nullptr) {
        return EADDRNOTAVAIL;
    }
    sockaddr_storage wanted{};
    std::memcpy(&wanted, list->ai_addr, list->ai_addrlen);
    set_port(wanted, port);
    const FileHandle socket(::socket(wanted.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const int yes = 1;
    const bool bound = socket.valid() && ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
                       ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&wanted), list->ai_addrlen) == 0;
    return bound ? 0 : errno;
}

bool is_address(const std::string& host) {
    return resolve(host) != nullptr;
}

bool is_loopback(const std::string& host) {
    const AddressList list = resolve(host);
    if (list == nullptr) {
        return host == "localhost";
    }
    if (list->ai_family == AF_INET6) {
        return IN6_IS_ADDR_LOOPBACK(&reinterpret_cast<const sockaddr_in6*>(list->ai_addr)->sin6_addr);
    }
    return ntohl(reinterpret_cast<const sockaddr_in*>(list->ai_addr)->sin_addr.s_addr) >> 24U == IN_LOOPBACKNET;
}

}  // namespace loyal::net
