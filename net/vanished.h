// Detects that the host at the other end of a TCP connection is down or unreachable. TCP_USER_TIMEOUT is unsuitable,
// because it also closes the connection to a live process that is merely not reading. In that case the remote kernel
// still acknowledges data and zero-window probes, whereas a dead host acknowledges neither.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <chrono>

namespace loyal::net {

// Minimum number of unanswered TCP retransmissions before the remote host can be considered dead. A long time without
// an acknowledgment is not enough, because that also occurs on an idle connection that has just lost a packet or two.
inline constexpr unsigned unanswered_repeats_min = 4;  // Four retransmissions take about 3 s on a fast network.
// Minimum number of unanswered TCP probes before the remote host can be considered dead. The number is low because
// probes can be rare: the longer a receiver accepts no data, the less often the kernel probes it.
inline constexpr unsigned unanswered_probes_min = 2;

[[nodiscard]] inline bool has_vanished(const tcp_info& info, std::chrono::milliseconds silence_max) {
    const bool unanswered =
        info.tcpi_retransmits >= unanswered_repeats_min || info.tcpi_probes >= unanswered_probes_min;
    return unanswered && std::chrono::milliseconds(info.tcpi_last_ack_recv) >= silence_max;
}

[[nodiscard]] inline bool has_vanished(int socket, std::chrono::milliseconds silence_max) {
    tcp_info info{};
    socklen_t size = sizeof info;
    return ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && has_vanished(info, silence_max);
}

}  // namespace loyal::net
