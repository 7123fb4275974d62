// StillCluster runs replicas and one client session in a single thread. Messages pass through encrypted connections and
// arrive in the next turn. The clock advances only when everything is idle.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <vector>

#include "client/session.h"
#include "tests/bench/instructions/still_replica.h"
#include "wire/secure_channel.h"

namespace loyal::instructions {

class StillCluster {
 public:
    // Creates the cluster in `directory`, which the caller must remove. Throws std::runtime_error on failure.
    StillCluster(const std::filesystem::path& directory, std::size_t replicas, consensus::FaultModel model);
    ~StillCluster();

    // Runs `callers` concurrent callers that each write `writes` keys in sequence, as in `loyal bench`. Returns once
    // all writes have completed, and throws if one is not applied.
    void write(std::size_t callers, std::size_t writes, std::size_t value_bytes = 256);

 private:
    struct Wire;  // an encrypted link, in one direction

    [[nodiscard]] std::unique_ptr<Wire> connect(const crypto::LinkOptions& caller,
                                                const crypto::Identity& callee) const;
    void connect_all();
    void send(Wire& wire, ByteView frame, std::function<void(Bytes frame)> arrive);
    void put_next(std::size_t writes_left, std::size_t value_bytes);
    void pump_client();
    void turn();

    const config::Cluster cluster_;
    const consensus::Membership membership_;
    const crypto::Ed25519Verifier signatures_;
    const crypto::Identity client_key_;
    const consensus::ClientId client_;
    std::vector<crypto::Identity> replica_keys_;
    std::vector<std::vector<std::unique_ptr<Wire>>> between_replicas_;  // [from][to]
    std::vector<std::unique_ptr<Wire>> to_replicas_, to_client_;
    std::vector<std::unique_ptr<StillReplica>> replicas_;
    client::Session session_;
    std::vector<std::function<void()>> arriving_;  // The deliveries of the next turn.
    std::uint64_t now_ms_ = 1'800'000'000'000;
    std::uint64_t next_key_ = 0;
    std::size_t unanswered_ = 0, still_turns_ = 0;
};

}  // namespace loyal::instructions
