// A non-blocking, authenticated connection to a replica. It can reach only 127.0.0.1.
#pragma once

#include <chrono>
#include <vector>

#include "config/cluster.h"
#include "crypto/identity.h"
#include "wire/fragments.h"
#include "wire/secure_channel.h"

namespace loyal::floods {

using Clock = std::chrono::steady_clock;

class Connection {
 public:
    // Connects to the peer port if `key` is a replica's, and otherwise to the client port. A small `send_buffer_bytes`
    // keeps the sender from spending CPU time on bytes that only wait in the kernel.
    Connection(const config::Cluster& cluster, const config::ReplicaEntry& replica, const crypto::KeyFile& key,
               int send_buffer_bytes);
    ~Connection();
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    [[nodiscard]] int descriptor() const { return socket_; }
    [[nodiscard]] bool established() const { return channel_.established(); }
    [[nodiscard]] std::size_t unsent_bytes() const { return out_.size() - written_; }

    // Requires established().
    void queue(ByteView frame) { channel_.seal_frame(frame, out_); }
    // The next two functions return false if the connection has ended.
    [[nodiscard]] bool flush();
    // Reassembles fragments and leaves out keepalives. If `frames` is null, everything after the handshake is discarded
    // without being copied or decrypted.
    [[nodiscard]] bool receive(std::vector<Bytes>* frames);

 private:
    int socket_;
    wire::SecureChannel channel_;
    wire::Reassembler reassembler_;
    Bytes out_;
    std::size_t written_ = 0;
};

}  // namespace loyal::floods
