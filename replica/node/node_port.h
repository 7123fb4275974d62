// NodePort is the interface through which a Node does all I/O: network connections, the log, the executor and
// background work. loyald implements it with sockets and threads, and the simulator with events. The node calls it in
// the middle of a step, so an implementation must not call back into the node before returning.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "consensus/input_effect.h"
#include "consensus/principal.h"
#include "kvstore/operation/history.h"
#include "replica/node/outgoing_frame.h"
#include "replica/node/quorum_first.h"
#include "replica/node/watch_scheduler.h"
#include "wire/client_messages.h"

namespace loyal::replica {

using LinkId = std::uint64_t;  // Identifies a client connection. IDs are never reused.

// The lowest of the pseudo connection IDs that mark client requests forwarded by another replica. A forwarded request
// has no client connection, so it gets this value plus the forwarding replica's index as its connection ID. Real client
// connection IDs are far lower.
inline constexpr LinkId first_relay = LinkId{1} << 63U;
[[nodiscard]] constexpr LinkId relay_from(consensus::ReplicaIndex replica) {
    return first_relay + replica.value;
}
[[nodiscard]] constexpr std::optional<consensus::ReplicaIndex> relayed_by(LinkId link) {
    return link < first_relay ? std::nullopt
                              : std::optional(consensus::ReplicaIndex(static_cast<std::uint16_t>(link - first_relay)));
}

// Pseudo connection ID for a client request that comes from the consensus core's pool of pending requests, rather than
// from a client. The core submits such a request to repeat the check for duplicates and expiry (consensus::Readmit).
inline constexpr LinkId from_pool = first_relay - 1;

class NodePort : public ProposalQueues {
 public:
    virtual void send(consensus::ReplicaIndex to, const OutgoingFrame& frame) = 0;
    virtual void send_each(const std::vector<consensus::ReplicaIndex>& to, const OutgoingFrame& frame) {
        for (const consensus::ReplicaIndex replica : to) {
            send(replica, frame);
        }
    }
    virtual void to_client(LinkId link, const wire::ReplicaMessage& message) = 0;
    // Writes these records to the log in one synced transaction, together with any other pending records. Completion is
    // reported through Node::persisted().
    virtual void persist(consensus::Persist persist) = 0;
    // Executes a committed block. The result goes to Node::executed().
    virtual void execute(consensus::BlockPtr block) = 0;
    // Runs the admission check on a client's request batch (envelope), which decides from the executed state whether
    // the batch may be ordered. The result goes to Node::admitted().
    virtual void admit(LinkId link, crypto::Verified<consensus::Envelope> envelope) = 0;
    // Runs a read against the executed state. The result goes to Node::read_done().
    virtual void read(LinkId link, wire::Read request, consensus::Height lock) = 0;
    // Reads older changes from the state's history for a watch. The result goes to Node::changes_read().
    virtual void read_changes(LinkId link, std::uint64_t ticket, kvstore::ChangeQuery query) = 0;
    // Returns the number of bytes queued for sending on this client connection.
    [[nodiscard]] virtual std::size_t client_backlog(LinkId) { return 0; }
    [[nodiscard]] virtual bool has_long_queue(LinkId) { return false; }  // See WatchPort.
    // The node calls this once, in its constructor. The result must outlive the node.
    [[nodiscard]] virtual WatchScheduler& watch_scheduler() {
        static WatchScheduler unlimited;
        return unlimited;
    }
    // Returns the principal that is charged for this client's requests. The result can change when a block changes the
    // clients, so a holder of a share must remember the principal that it charged.
    [[nodiscard]] virtual consensus::Principal principal_of(const consensus::ClientId& client) {
        return consensus::Principal::alone(client);
    }
    // Reports that a request or holding of this principal was refused or evicted, because it exceeded its share.
    virtual void throttled(const consensus::Principal& /*principal*/, consensus::Resource /*resource*/) {}
    // Reads committed blocks from the log for a lagging peer that requested them. If the response has space left, the
    // uncommitted blocks listed in `request` are appended. The result, or the failure, goes to Node::served().
    virtual void serve_committed(const consensus::ServeCommitted& request) = 0;
    // Signals that a checkpoint has become stable, so the blocks and checkpoints below it may be deleted.
    virtual void stable(const consensus::Stable& stable) = 0;
    // Starts a background state transfer to the checkpoint `target`. When the transfer has finished, Node::restart() is
    // called. If a transfer is already running, it switches to the new target.
    virtual void fetch_state(const consensus::FetchState& target) = 0;
    // Reads the part of a local checkpoint that a peer has requested. The response goes to Node::state_served().
    virtual void serve_state(consensus::ReplicaIndex to, consensus::StateRequest request) = 0;
    // Passes a chunk of a checkpoint, received from a peer, to the running state transfer. The chunk is unverified:
    // only its size has been checked.
    virtual void state_chunk(consensus::ReplicaIndex from, consensus::StateChunk chunk) = 0;
    // Reports that a part of a large message, which may be a state chunk, has arrived from a peer.
    virtual void state_chunk_arriving(consensus::ReplicaIndex /*from*/) {}
    virtual void accuse(const consensus::Accuse& evidence) = 0;
    // Writes a line to the replica's diagnostic log.
    virtual void log(const std::string& text) = 0;
    // Returns this replica's physical time in microseconds, for comparison with the peers' clocks. Block timestamps are
    // based on the same clock.
    [[nodiscard]] virtual std::uint64_t wall_us() = 0;
    // Returns the time of a clock that is neither set nor slewed. It times leases (protocol rule H7).
    [[nodiscard]] virtual std::uint64_t unslewed_us() { return wall_us(); }
    // Returns true if a proposal from this peer has arrived, but has not been verified and passed to the node yet.
    [[nodiscard]] virtual bool is_verifying_proposal(consensus::ReplicaIndex /*from*/) { return false; }
    // Returns the argument of Core::host_slowdown().
    [[nodiscard]] virtual std::uint64_t slowdown_percent() { return 100; }
    // Returns how far the machine's system clock was ahead of wall_us() at its last reading. A port that returns
    // nullopt takes no part in stepping the clocks (protocol rule H6).
    [[nodiscard]] virtual std::optional<std::int64_t> system_lead_us() { return std::nullopt; }
    // Moves wall_us() forward or back to the system clock.
    virtual void step_clock() {}
};

}  // namespace loyal::replica
