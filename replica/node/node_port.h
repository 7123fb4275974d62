// NodePort: everything that a Node asks of the world around it: links, the log, the executor and the background. loyald
// answers with sockets and threads, the simulator with events. Called in the middle of a node's step: an implementation
// must not call back into the node before it returned.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "consensus/input_effect.h"
#include "kvstore/operation/history.h"
#include "replica/node/outgoing_frame.h"
#include "wire/client_messages.h"

namespace loyal::replica {

using LinkId = std::uint64_t;  // of a client's connection, never reused

// Stands for the replica that handed an envelope over: far above the numbers of connections.
inline constexpr LinkId first_relay = LinkId{1} << 63U;
[[nodiscard]] constexpr LinkId relay_from(consensus::ReplicaId replica) {
    return first_relay + replica.value;
}
[[nodiscard]] constexpr std::optional<consensus::ReplicaId> relayed_by(LinkId link) {
    return link < first_relay ? std::nullopt
                              : std::optional(consensus::ReplicaId(static_cast<std::uint16_t>(link - first_relay)));
}

// Stands for the core's own pool, when an envelope in it passes admission again (consensus::Readmit).
inline constexpr LinkId from_pool = first_relay - 1;

class NodePort {
 public:
    virtual ~NodePort() = default;
    virtual void send(consensus::ReplicaId to, const OutgoingFrame& frame) = 0;
    virtual void send_each(const std::vector<consensus::ReplicaId>& to, const OutgoingFrame& frame) {
        for (const consensus::ReplicaId replica : to) {
            send(replica, frame);
        }
    }
    virtual void to_client(LinkId link, const wire::ReplicaMessage& message) = 0;
    // One synced transaction for this and whatever else waits; answered by Node::persisted.
    virtual void persist(consensus::Persist persist) = 0;
    virtual void execute(consensus::BlockPtr block) = 0;                                  // -> executed
    virtual void admit(LinkId link, crypto::Verified<consensus::Envelope> envelope) = 0;  // -> admitted
    virtual void read(LinkId link, wire::Read request, consensus::Height lock) = 0;       // -> read_done
    // A watch needs older changes of the state -> changes_read.
    virtual void read_changes(LinkId link, std::uint64_t ticket, kvstore::ChangeQuery query) = 0;
    // Bytes that wait to be written to this client.
    [[nodiscard]] virtual std::size_t client_backlog(LinkId) { return 0; }
    // Reads a committed range from the durable log, appends `tail` if it fits, and answers with BLOCKS by way of
    // Node::served.
    virtual void serve_committed(const consensus::ServeCommitted& request) = 0;
    // S5: what lies below may be forgotten.
    virtual void stable(const consensus::Stable& stable) = 0;
    // S6: fetch and install this state in the background, then Node::restart. A later call replaces an earlier one.
    virtual void fetch_state(const consensus::FetchState& target) = 0;
    // A peer asks for a part of a checkpoint that is kept here: read it and answer, by way of Node::state_served.
    virtual void serve_state(consensus::ReplicaId to, consensus::StateRequest request) = 0;
    // An answer of a peer; nobody checked it but for its size.
    virtual void state_chunk(consensus::ReplicaId from, consensus::StateChunk chunk) = 0;
    virtual void accuse(const consensus::Accuse& evidence) = 0;
    // A line for the log file.
    virtual void log(const std::string& text) = 0;
    // This replica's physical clock (that of the HLC), for comparison with its peers' clocks.
    [[nodiscard]] virtual std::uint64_t wall_us() = 0;
};

}  // namespace loyal::replica
