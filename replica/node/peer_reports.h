// PeerReports is the part of Node that tracks what the other replicas report about themselves: their settings, which
// replicas they receive messages from, and whether they participate in consensus.
//
// A peer's messages are dropped if its settings would make it compute a different state, or if its latest heartbeat
// reports a feature version that this replica no longer makes blocks for. Reports of full disks decide whether
// clients' writes are refused (protocol rule C8). All other reports are used only for status and health output.
//
// A backup replica that sends false reports can make only itself appear disconnected. A Byzantine primary could make
// all replicas appear disconnected, because every working quorum includes the primary. The primary's reports are
// therefore ignored if the other replicas form a quorum without it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/limits.h"
#include "consensus/working_quorum.h"
#include "replica/node/node_state.h"

namespace loyal::replica {

// Returns true if a replica that lags by this many blocks is too far behind to vote and must catch up first.
[[nodiscard]] constexpr bool is_far(std::uint64_t blocks) {
    return blocks > 2 * limits::window_max;
}

// Returns the settings that must be equal on all replicas (NodeOptions::settings), from the values of epoch 0.
[[nodiscard]] std::vector<consensus::Setting> founding_settings(std::uint64_t window, std::uint64_t checkpoint_interval,
                                                                std::uint64_t history_revisions);

struct PeerStatus {
    // True if no heartbeat has arrived from this peer recently. A peer whose messages are dropped does not count as
    // silent.
    bool silent = true;
    // How the peer participates in consensus, according to its last heartbeat. The value is `unknown` if no
    // recent heartbeat has arrived.
    consensus::Part part = consensus::Part::unknown;
    // Describes why this peer's messages are dropped. Empty if they are not.
    std::string refused;
    // Describes how the peer's timer settings differ from this replica's. Empty if they are equal. Such a difference is
    // only reported, and the two replicas keep working together.
    std::string unlike;
    bool must_upgrade = false;  // True if the peer is refused because its feature version is too old.
    bool amnesiac = false;      // True if the peer has recently asked for help to recover from lost votes (A3).
};

struct PeersView {
    std::vector<PeerStatus> statuses;  // By replica index. The entry for this replica is unused.
    // The cluster's committed block height according to the peers: the highest height that at least f + 1 of them
    // report having reached, so that one of those reports is correct. In the crash fault model, one report is enough.
    consensus::Height committed;
    // Bit set of the replicas that form a working quorum with this one, meaning that they are connected and can commit
    // blocks together. If there is no such quorum at present, it holds the most recent one.
    consensus::ReplicaBits circle = 0;
    // Time in milliseconds since this replica was last part of a connected quorum that can commit blocks. Nullopt while
    // it is part of one.
    std::optional<std::uint64_t> apart_ms;
    std::size_t full_peers = 0;  // The last result of PeerReports::count_full_peers(), which the replica acts on.
};

class PeerReports {
 public:
    // `state`, the node's shared state, must outlive this object.
    explicit PeerReports(const NodeState& state);

    void link_up(consensus::ReplicaIndex peer);
    void link_down(consensus::ReplicaIndex peer) { peers_.at(peer.value) = {}; }
    // Records a message from a peer. Returns false if the message must be dropped.
    [[nodiscard]] bool take(consensus::ReplicaIndex from, const consensus::PeerMessage& message, std::uint64_t now_ms);
    // Fills in this replica's status in its outgoing heartbeat `own`. `serving` must be true if the replica can take
    // part in consensus. That requires an intact key-value state, an intact record of its past votes, and a log that it
    // can write to.
    void fill_heartbeat(consensus::Heartbeat& own, bool serving, bool refuses_writes, std::uint64_t now_ms);
    // Counts the peers whose recent heartbeat says that their own disk makes them refuse writes.
    [[nodiscard]] std::size_t count_full_peers(std::uint64_t now_ms);
    // Returns the settings that this replica sends to a peer on each new connection, for comparison.
    [[nodiscard]] std::vector<consensus::Setting> settings() const;

    [[nodiscard]] PeersView view(std::uint64_t now_ms) const;
    // Returns true if this replica is receiving messages from the peer: one has arrived recently, and was not dropped.
    [[nodiscard]] bool receives_from(std::size_t peer, std::uint64_t now_ms) const;

 private:
    struct Peer {
        // Arrival times of the peer's last message of any kind, of its last heartbeat, and of its last RECOVER.
        std::optional<std::uint64_t> received_at_ms, heartbeat_at_ms, recover_at_ms;
        consensus::Heartbeat last_heartbeat;
        std::string mismatch, unlike;
        bool must_upgrade = false;
        [[nodiscard]] bool is_refused() const { return must_upgrade || !mismatch.empty(); }
    };
    [[nodiscard]] bool is_recent(std::optional<std::uint64_t> at_ms, std::uint64_t now_ms) const {
        return at_ms && now_ms - *at_ms < silence_ms_;
    }
    // Returns true if the peer's consensus core is running, judged by a recent heartbeat. Other messages do not prove
    // that, because a replica sends clock probes even while its core is stopped.
    [[nodiscard]] bool works(std::size_t peer, std::uint64_t now_ms) const;
    [[nodiscard]] consensus::Height committed() const;
    [[nodiscard]] bool is_too_old(const consensus::Heartbeat& beat) const;
    void compare(consensus::ReplicaIndex peer, const std::vector<consensus::Setting>& theirs);
    [[nodiscard]] consensus::ReplicaBits circle_of(const consensus::Heartbeat& own, std::uint64_t now_ms) const;
    void look(const consensus::Heartbeat& own, std::uint64_t now_ms);

    const NodeState& state_;
    const std::uint64_t silence_ms_;
    std::vector<Peer> peers_;
    consensus::ReplicaBits circle_ = 0;
    std::size_t full_peers_ = 0;
    std::optional<std::uint64_t> apart_since_ms_ = 0;
};

}  // namespace loyal::replica
