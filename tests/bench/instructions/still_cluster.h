// StillCluster: replicas and one client's session in one thread. Messages arrive a turn later, over encrypted links;
// the clock moves only when nothing else does.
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
    // Made in `directory`, which is the caller's to remove. Throws std::runtime_error when anything fails.
    StillCluster(const std::filesystem::path& directory, std::size_t replicas, consensus::FaultModel model);
    ~StillCluster();

    // So many callers that each write so many keys one after the other, as those of `loyal bench` do. Returns when all
    // writes are answered; throws when one is not applied.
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
    std::vector<std::function<void()>> arriving_;  // in the next turn
    std::uint64_t now_ms_ = 1'800'000'000'000;
    std::uint64_t next_key_ = 0;
    std::size_t unanswered_ = 0, still_turns_ = 0;
};

}  // namespace loyal::instructions
