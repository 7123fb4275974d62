// UnsentLimit bounds the bytes that wait in a socket's kernel buffer before they are sent (TCP_NOTSENT_LOWAT), because
// no control frame can overtake those (protocol rule W2). It does not limit the bytes in flight. The limit follows the
// connection's rate, so that a fast connection does not run dry while the event loop is busy.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "wire/fragments.h"

namespace loyal::replica {

class UnsentLimit {
 public:
    static constexpr std::chrono::microseconds horizon{10'000};
    static constexpr std::uint64_t bytes_max = std::uint64_t{2} << 20U;

    // Returns about what the connection sends within `horizon`, at one congestion window per round trip.
    [[nodiscard]] static std::size_t bytes_for(const tcp_info& info) {
        const std::uint64_t window = std::uint64_t{info.tcpi_snd_cwnd} * info.tcpi_snd_mss;
        const std::uint64_t bytes =
            info.tcpi_rtt == 0 ? 0 : window * static_cast<std::uint64_t>(horizon.count()) / info.tcpi_rtt;
        return std::bit_floor(std::clamp<std::uint64_t>(bytes, wire::fragment_bytes, bytes_max));
    }

    // Adjusts the limit of `socket`. Makes no system call if the previous adjustment is more recent than `horizon`.
    void update(int socket) {
        const auto now = std::chrono::steady_clock::now();
        if (now < next_update_) {
            return;
        }
        next_update_ = now + horizon;
        tcp_info info{};
        socklen_t size = sizeof info;
        const std::size_t bytes = ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? bytes_for(info) : 0;
        if (bytes != 0 && bytes != bytes_) {
            bytes_ = bytes;
            const int value = static_cast<int>(bytes);
            ::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &value, sizeof value);
        }
    }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
    std::size_t bytes_ = bytes_max + 1;  // No limit is set on the socket until the first update.
    std::chrono::steady_clock::time_point next_update_;
};

}  // namespace loyal::replica
