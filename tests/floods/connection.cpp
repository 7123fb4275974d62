#include "tests/floods/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "wire/keepalive.h"

namespace loyal::floods {
namespace {

wire::SecureChannel channel_to(const config::Cluster& cluster, const config::ReplicaEntry& replica,
                               const crypto::KeyFile& key) {
    static const crypto::Ed25519Verifier verifier;
    const auto role = key.kind == "replica" ? crypto::LinkRole::replica : crypto::LinkRole::client;
    return wire::SecureChannel::initiator({cluster.cluster_id, cluster.epoch, role, &key.identity, &verifier},
                                          {crypto::LinkRole::replica, replica.public_key});
}

}  // namespace

Connection::Connection(const config::Cluster& cluster, const config::ReplicaEntry& replica, const crypto::KeyFile& key,
                       int send_buffer_bytes)
    : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)),
      channel_(channel_to(cluster, replica, key)),
      out_(channel_.start()) {
    if (socket_ < 0) {
        throw std::system_error(errno, std::generic_category(), "cannot open a socket");
    }
    const int on = 1;
    ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ::setsockopt(socket_, SOL_SOCKET, SO_SNDBUF, &send_buffer_bytes, sizeof send_buffer_bytes);
    // close() resets the connection, so that the kernel does not continue the flood.
    const linger reset{1, 0};
    ::setsockopt(socket_, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(key.kind == "replica" ? replica.peer_port : replica.client_port);
    (void)::connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address);  // flush() sees a failure.
}

Connection::~Connection() {
    ::close(socket_);
}

bool Connection::flush() {
    while (unsent_bytes() > 0) {
        const ssize_t sent = ::send(socket_, out_.data() + written_, unsent_bytes(), MSG_NOSIGNAL);
        if (sent < 0) {
            return errno == EAGAIN;
        }
        written_ += static_cast<std::size_t>(sent);
    }
    out_.clear();
    written_ = 0;
    return true;
}

bool Connection::receive(std::vector<Bytes>* frames) {
    static Bytes buffer(limits::frame_bytes_max);
    const bool discards = frames == nullptr && established();
    const ssize_t count = ::recv(socket_, buffer.data(), buffer.size(), discards ? MSG_TRUNC : 0);
    if (count <= 0 || discards) {
        return count > 0 || (count < 0 && errno == EAGAIN);
    }
    auto received = channel_.receive(ByteView(buffer).first(static_cast<std::size_t>(count)));
    if (!received) {
        return false;
    }
    out_.insert(out_.end(), received->to_send.begin(), received->to_send.end());
    if (frames != nullptr) {
        static const Bytes to_client = wire::replica_keepalive(), to_peer = wire::peer_keepalive();
        frames->clear();
        for (Bytes& frame : received->frames) {
            auto progress = reassembler_.add(frame);
            if (progress && progress->frame) {
                frames->push_back(std::move(*progress->frame));
            } else if (!progress && frame != to_client && frame != to_peer) {
                frames->push_back(std::move(frame));
            }
        }
    }
    return true;
}

}  // namespace loyal::floods
