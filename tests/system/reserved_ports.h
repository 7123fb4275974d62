// ReservedPorts keeps concurrent tests from picking the ports of a cluster while one of its replicas is down. A socket
// that is bound with SO_REUSEADDR and does not listen makes a port look taken, but still lets a server listen on it.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <string>
#include <vector>

namespace loyal::system_test {

class ReservedPorts {
 public:
    ReservedPorts() = default;
    ~ReservedPorts() { std::ranges::for_each(sockets_, ::close); }
    ReservedPorts(const ReservedPorts&) = delete;
    ReservedPorts& operator=(const ReservedPorts&) = delete;

    // Reserves the ports in the text of a cluster file. Returns false if another process has taken one since `cluster
    // init` chose it. The option is set only after the bind, which would otherwise succeed beside another reservation.
    [[nodiscard]] bool reserve(const std::string& cluster_file) {
        const std::string field = "_port = ";
        for (std::size_t at = cluster_file.find(field); at != std::string::npos;
             at = cluster_file.find(field, at + 1)) {
            sockaddr_in address{};
            address.sin_family = AF_INET;
            address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
            address.sin_port = htons(static_cast<std::uint16_t>(std::stoi(cluster_file.substr(at + field.size(), 5))));
            const int holder = sockets_.emplace_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
            if (::bind(holder, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
                errno == EADDRINUSE) {
                return false;
            }
            const int yes = 1;
            ::setsockopt(holder, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
        }
        return true;
    }

 private:
    std::vector<int> sockets_;
};

}  // namespace loyal::system_test
