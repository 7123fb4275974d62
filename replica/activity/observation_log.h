// ObservationLog records what a replica did in response to its peers: the blocks that it voted for and executed, the
// results that it returned, and its reactions to each peer. `loyal fault report` compares these with the actions of the
// Byzantine replicas. The log is bounded, and unlike the message trace it is not displaced by the heartbeats of an idle
// cluster. Single-threaded.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "replica/activity/message_changes.h"
#include "replica/node/node.h"

namespace loyal::replica {

class ObservationLog {
 public:
    enum class Reaction : std::uint8_t { rejected, banned, evidence, replaced, diverged };

    // `node` must outlive this object. `now_ms` reads the system clock.
    ObservationLog(const Node& node, std::function<std::uint64_t()> now_ms) : node_(node), now_ms_(std::move(now_ms)) {}

    void sent(const consensus::PeerMessage& message);
    // Call it before the node gets the message.
    void received(consensus::ReplicaIndex from, const consensus::PeerMessage& message);
    void answered(ClientResult result);
    void committed(const consensus::Block& block);
    void reacted(Reaction reaction, consensus::ReplicaIndex peer, std::string_view reason);
    // Records what has changed in the node's view and state. Call it before a lost state is replaced.
    void follow_node();

    // Returns the response to the admin command `activity`, without its field "traitor".
    [[nodiscard]] nlohmann::ordered_json json();

 private:
    struct Candidate {
        crypto::Digest id, parent;
        consensus::View view;
        bool voted = false;  // True if this replica voted for the block, or a descendant, in `view`.
    };
    struct Slot {
        std::vector<Candidate> candidates;
        crypto::Digest first_seen;
        bool contested = false;  // True if messages named different blocks at this height.
        std::optional<crypto::Digest> committed;
        std::uint64_t committed_ms = 0;
    };
    struct Reactions {
        std::uint64_t count = 0, first_ms = 0, last_ms = 0;
        std::string reason;  // That of the last one.
    };

    // These two return null if the block is far from the replica's own height.
    Slot* slot_of(const consensus::BlockRef& block);
    Candidate* candidate_of(const consensus::BlockRef& block, consensus::View view);
    void learn(const consensus::Block& block);
    void voted(consensus::BlockRef block, consensus::View view);

    const Node& node_;
    const std::function<std::uint64_t()> now_ms_;
    std::map<consensus::Height, Slot> recent_, older_contested_;
    std::deque<std::pair<ClientResult, std::uint64_t>> results_;
    std::map<std::pair<consensus::ReplicaIndex, Reaction>, Reactions> reactions_;
    consensus::View view_;
    std::set<consensus::ReplicaIndex> view_requesters_;  // The peers that asked to leave `view_`.
    bool complained_ = false;                            // True if this replica asked to leave `view_`.
    std::vector<std::uint64_t> times_replaced_;          // By replica index.
    bool diverged_ = false;
};

}  // namespace loyal::replica
