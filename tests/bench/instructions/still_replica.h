// StillReplica is a replica without threads, sockets or a real clock, so that two runs execute almost exactly the same
// number of instructions. It uses the production node, verifier, log, state and encryption of `loyald`. The work of a
// real replica's threads runs sequentially, one batch at a time.
#pragma once

#include <deque>
#include <filesystem>
#include <functional>
#include <vector>

#include "config/cluster.h"
#include "consensus/verifier.h"
#include "crypto/identity.h"
#include "replica/disk/data_directory.h"
#include "replica/node/node.h"
#include "wire/client_messages.h"

namespace loyal::instructions {

// The connection ID of the only client, which is the same on every replica.
inline constexpr replica::LinkId client_link = 1;

class StillReplica final : private replica::NodePort {
 public:
    struct Outbox {  // Callbacks that receive the outgoing frames in order.
        std::function<void(consensus::ReplicaIndex to, ByteView frame)> to_peer;
        std::function<void(ByteView frame)> to_client;
    };
    // Opens the replica's data folder. Throws std::runtime_error when that fails.
    StillReplica(const config::Cluster& cluster, std::uint16_t id, Outbox outbox);

    void start(std::uint64_t now_ms);
    void peer_up(consensus::ReplicaIndex peer) { node_.peer_up(peer); }
    void client_up(const consensus::ClientId& client) { node_.client_connected(client_link, client); }
    void from_peer(consensus::ReplicaIndex from, Bytes frame) { peer_frames_.emplace_back(from, std::move(frame)); }
    void from_client(const consensus::ClientId& client, Bytes frame) {
        client_frames_.emplace_back(client, std::move(frame));
    }
    void tick() { node_.tick(); }
    // Processes the received frames and the pending log and state work as one batch.
    void run(std::uint64_t now_ms);
    [[nodiscard]] bool idle() const {
        return peer_frames_.empty() && client_frames_.empty() && to_log_.empty() && to_state_.empty();
    }

 private:
    void send(consensus::ReplicaIndex to, const replica::OutgoingFrame& frame) override;
    void to_client(replica::LinkId link, const wire::ReplicaMessage& message) override;
    void persist(consensus::Persist persist) override { to_log_.push_back(std::move(persist)); }
    void execute(consensus::BlockPtr block) override;
    void admit(replica::LinkId link, crypto::Verified<consensus::Envelope> envelope) override;
    void read(replica::LinkId, wire::Read, consensus::Height) override {}
    void read_changes(replica::LinkId, std::uint64_t, kvstore::ChangeQuery) override {}
    void serve_committed(const consensus::ServeCommitted&) override {}
    void stable(const consensus::Stable&) override {}
    void fetch_state(const consensus::FetchState&) override {}
    void serve_state(consensus::ReplicaIndex, consensus::StateRequest) override {}
    void state_chunk(consensus::ReplicaIndex, consensus::StateChunk) override {}
    void accuse(const consensus::Accuse&) override {}
    void log(const std::string&) override {}
    std::uint64_t wall_us() override { return now_ms_ * 1'000; }

    void write_log();
    void run_state();
    void write_state();
    void take_frames();

    const consensus::Membership membership_;
    const crypto::Ed25519Verifier signatures_;
    const consensus::MessageVerifier verifier_;
    const crypto::Identity identity_;
    Outbox outbox_;
    replica::OpenedData data_;
    replica::Node node_;
    std::uint64_t now_ms_ = 0;
    std::deque<std::pair<consensus::ReplicaIndex, Bytes>> peer_frames_;
    std::deque<std::pair<consensus::ClientId, Bytes>> client_frames_;
    std::vector<consensus::Persist> to_log_;
    std::deque<std::function<void()>> to_state_;
    std::uint64_t operations_ = 0;  // Operations executed since the state was last written.
};

}  // namespace loyal::instructions
