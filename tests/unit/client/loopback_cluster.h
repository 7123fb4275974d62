// Replicas on 127.0.0.1, each a real listening socket with real handshakes and frames, that agree among themselves by
// sharing one variable. For tests of the client's transport; consensus is tested elsewhere.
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

    // The key that the replicas know, or another one.
    [[nodiscard]] ClientOptions options(bool known_key = true) const;
    void stop(std::size_t replica);   // closes its links and its socket
    void start(std::size_t replica);  // on the same port
    void cut_links(std::size_t replica);
    void set_knows_client(std::size_t replica, bool knows);  // Also closes the replica's connections.
    void set_silent(bool silent);                            // takes everything, answers no write or read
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
