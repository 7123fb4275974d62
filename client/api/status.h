// What a Client reports about itself and the cluster.
#pragma once

#include <optional>
#include <string>

#include "kvstore/operation/outcome.h"

namespace loyal::client {

// One replica's response to a status request, or the reason why it did not respond.
struct ReplicaStatus {
    consensus::ReplicaId replica;
    bool reachable = false;
    // The replica's status as JSON, as in `replicas[]` of `loyal status -w json`. Empty if the replica is unreachable.
    std::string json;
    std::string why;      // The error message, if the replica is unreachable.
    bool denied = false;  // True if the replica does not know this client's key.
};

// A snapshot of a client's connections to the replicas.
struct Connections {
    std::uint32_t epoch = 0;  // The newest membership epoch that the client knows. The counts refer to its members.
    std::size_t replicas = 0, quorum = 0;
    std::size_t open = 0;
    // Number of replicas whose latest connection attempt failed. A connection that has just closed does not count until
    // an attempt to reopen it has failed.
    std::size_t unreachable = 0;
    // The round trip to the most distant replica as measured by handshakes and responses, ignoring the f slowest
    // because they may be faulty. It is at most 1 s, and 0 on a local network or until a replica has responded.
    std::uint64_t round_trip_ms = 0;
    std::size_t rejecting = 0;  // Number of the unreachable replicas that respond, but reject the handshake's key.
};

// A prefix that the cluster records as encrypted, as a client knows it (docs/develop/encryption.md#recorded-prefixes).
struct AnnouncedPrefix {
    Bytes prefix;
    bool has_several_writers = false;
    // True if a quorum announces the prefix. Every client that connects from then on learns it before it sends a value.
    bool is_settled = false;
};

// The rollbacks of the whole cluster that a client has detected (docs/operate/runbooks/rollback.md).
struct Rollbacks {
    std::uint64_t count = 0;
    // For the last one: the highest revision that f+1 replicas had confirmed, and the lower one that a read then found.
    kvstore::Revision from, to;

    [[nodiscard]] std::string text() const {
        return "the cluster was rolled back from revision " + std::to_string(from.value) + " to " +
               std::to_string(to.value) + ", probably to a snapshot of its machines, and has lost committed writes; " +
               "discard cached data, read the current state, and watch again";
    }
};

struct SessionStatus {
    std::optional<consensus::ReplicaId> primary;  // The presumed primary; absent until a replica reports its view.
    consensus::View view;
    // Number of operations that were sent to the cluster for ordering and have no result yet.
    std::size_t in_flight = 0;
    std::size_t waiting = 0;    // Number of operations that are queued in the client, waiting to be sent for ordering.
    std::uint64_t resends = 0;  // Total number of times that an envelope was resent.
    std::size_t connected = 0;  // Number of connected replicas.
    bool disks_full = false;    // True if the cluster rejects writes because too many replicas report a full disk.
    std::uint64_t large_reads = 0;  // Total number of reads whose result was large (protocol rule R5).
    // Time since a quorum is last known to have worked: it responded to a read, or it ordered an operation that had not
    // been sent before then. Absent if that has never happened, or if fewer than f+1 replicas are connected.
    std::optional<std::uint64_t> since_quorum_ms = {};
    // How long operations have been in flight without any agreed outcome, or 0 if none is in flight. Replicas that
    // cannot reach each other still serve reads, so only this shows that they cannot order operations.
    std::uint64_t ordering_stalled_ms = 0;
    consensus::ClientId client = {};  // This client's ID, as it appears in lock and lease reports.
    Rollbacks rollbacks = {};
    std::uint64_t outcomes = 0;  // Total number of outcomes that the replicas have agreed on, including refusals.
};

}  // namespace loyal::client
