// Fake replicas on 127.0.0.1 for tests of the client's transport. Sockets, handshakes and frames are real, but the
// replicas share one variable instead of running consensus.
#pragma once

#include <chrono>
#include <memory>

#include "client/client.h"
#include "crypto/identity.h"

namespace loyal::client::test {

class LoopbackCluster {
 public:
    explicit LoopbackCluster(std::size_t n = 4);
    ~LoopbackCluster();

    // Returns client options with a key that the replicas accept, or with an unknown key if `known_key` is false.
    [[nodiscard]] ClientOptions options(bool known_key = true) const;
    void stop(std::size_t replica);   // Closes the replica's connections and its listening socket.
    void start(std::size_t replica);  // Restarts the replica on the same port.
    void cut_links(std::size_t replica);
    void set_knows_client(std::size_t replica, bool knows);  // Also closes the replica's connections.
    void set_silent(bool silent);                            // Silent replicas accept requests but never respond.
    // Delays everything that the replicas send, except for TCP's own handshake.
    void set_delay(std::chrono::milliseconds delay);
    // Makes the replicas send their WELCOME with the second handshake frame, and not again.
    void greet_early();
    // Makes a replica announce a later epoch on new connections, and never respond to the request for its proof.
    void announce_false_epoch(std::size_t replica);
    // Makes `answer` serve all range reads, ordered or not. It runs on the cluster's thread, and returns the store's
    // revision with each answer.
    using RangeServer = std::function<std::pair<kvstore::QueryAnswer, kvstore::Revision>(const kvstore::Range&)>;
    void serve_ranges(RangeServer answer);
    [[nodiscard]] std::size_t executed() const;

 private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace loyal::client::test
