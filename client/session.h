// Session is the client side of the protocol without any I/O. Both the client library and the simulator use it. It
// batches operations into signed envelopes, sends each to the primary, and resends it to the other replicas if the
// outcome is overdue. It accepts an outcome when f+1 replicas agree on it; the code calls this threshold `w`, and in
// the crash fault model it is 1. It also runs quorum reads and watches (protocol.md C1, C2, C4, P2, R1 to R4;
// docs/develop/watch.md). Its timers and windows follow the measured distance to the replicas (W3).
//
// Session is single-threaded. Its owner feeds it events and sends the messages that it produces, and callbacks run
// inside those calls. All times are the owner's monotonic clock in ms. The wall clock is never read: an envelope's
// expiry time (`not_after`) is derived from the time that f+1 replicas report.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/cluster_view.h"
#include "client/session_outbox.h"
#include "client/session_reads.h"
#include "client/session_types.h"
#include "client/session_watches.h"
#include "client/session_writes.h"
#include "client/watch.h"
#include "consensus/verifier.h"

namespace loyal::client {

class Session {
 public:
    // `membership` and `signer` must outlive the session. `signer` is null in the crash fault model.
    Session(const consensus::Membership& membership, const crypto::Signer* signer, SessionOptions options);
    Session(const Session&) = delete;  // Not copyable, because its members refer to each other.
    Session& operator=(const Session&) = delete;

    using OnWrite = client::OnWrite;
    using OnRead = client::OnRead;

    // Queues a write. `done` runs exactly once, inside a later call such as receive() or tick().
    void write(kvstore::Operation operation, std::uint64_t now_ms, OnWrite done, const CallOptions& call = {});
    // Goes on waiting for a write (see Client::resume). The session must own `pending`, which must not be awaited.
    void resume(PendingWrite& pending, std::uint64_t now_ms, OnWrite done, const CallOptions& call = {});
    [[nodiscard]] bool owns(const PendingWrite& pending) const { return pending.owner == options_.session; }
    // Queues a linearizable read (protocol rules R1 to R4). If `stale_from` is given, reads from that one replica
    // instead and returns its response unverified.
    void read(kvstore::Query query, std::uint64_t now_ms, OnRead done,
              std::optional<consensus::ReplicaIndex> stale_from = {}, const CallOptions& call = {});
    // Queues a read that goes straight through consensus like a write. It is slower than read(), but the replicas also
    // agree on the revision in the result.
    void read_in_order(kvstore::Query query, std::uint64_t now_ms, OnRead done, const CallOptions& call = {});

    // Starts a watch that delivers key changes to the callback `on_watch` until unwatch() is called or the watch fails
    // (client/watch.h). The caller chooses `id`, which must be new for every watch. The callback runs inside calls such
    // as receive() or tick().
    void watch(WatchId id, WatchOptions watched, std::uint64_t now_ms, OnWatch on_watch);
    void unwatch(WatchId id, std::uint64_t now_ms);
    void await_progress(WatchId id, kvstore::Revision revision, std::uint64_t now_ms);  // See Client.

    // Switches the session to the new membership after a membership change. The caller must first update the Membership
    // passed to the constructor and close every connection. Pending operations continue with the new members, and
    // responses from the old membership are discarded (protocol rule G12).
    void enter_epoch(std::uint64_t now_ms);
    // Records the round-trip time of a new connection's handshake. Call it just before connected(). The call is
    // optional, because the session also learns round trips from responses (protocol rule W3).
    void measured(consensus::ReplicaIndex replica, std::uint64_t round_trip_us);
    void connected(consensus::ReplicaIndex replica, std::uint64_t now_ms);
    void disconnected(consensus::ReplicaIndex replica, std::uint64_t now_ms);
    void receive(consensus::ReplicaIndex from, const wire::ReplicaMessage& message, std::uint64_t now_ms);
    // Handles timeouts and retries. Call it at least every 10 ms while busy() is true and may_skip_ticks() is not.
    void tick(std::uint64_t now_ms);
    // Notifies the session that connection attempts to all disconnected replicas have failed. If that leaves fewer than
    // f+1 replicas connected, the session fails its unsent requests as "not applied". Requests submitted after the time
    // `submitted_by_ms` are not affected. `denied` is true if a quorum rejects this client's key, which also fails the
    // writes that were sent and the watches that are running.
    void unreachable(std::uint64_t submitted_by_ms, const std::string& why, bool denied, std::uint64_t now_ms);
    // Notifies the session that a connection attempt to this replica failed. Stale reads addressed to that replica then
    // fail.
    void not_reached(consensus::ReplicaIndex replica, const std::string& why, bool denied, std::uint64_t now_ms);
    // Signs and starts as many queued requests as the in-flight limits allow. Call it after submitting requests or
    // passing in a batch of events.
    void launch();
    // Returns the messages to send, in order, and clears the list.
    [[nodiscard]] std::vector<Outgoing> take_outgoing();
    // Without `now_ms`, the status is that at the time of the last event.
    [[nodiscard]] SessionStatus status(std::uint64_t now_ms = 0) const;
    // Returns the shortest recent round trip to a connected replica, or 0 if the replica is on a local network.
    [[nodiscard]] std::uint64_t distance_ms(consensus::ReplicaIndex replica) const {
        return cluster_.distances.distance_ms(replica);
    }
    [[nodiscard]] bool is_wide_area() const { return cluster_.distances.is_wide_area(); }
    [[nodiscard]] const PrefixReports& encrypted_prefixes() const { return cluster_.encrypted; }
    // Returns true if any operation or watch is pending, in which case the owner must keep calling tick().
    [[nodiscard]] bool busy() const;
    // Returns true if tick() has nothing to do up to the time `until_ms`. Any other call can change that.
    [[nodiscard]] bool may_skip_ticks(std::uint64_t until_ms) const;
    // Fails all pending operations and watches, and runs their callbacks. No request may be submitted afterwards.
    void close(const std::string& why);

 private:
    void run_callbacks();
    void send_probes();
    // Returns false if the message is not the response to a probe.
    [[nodiscard]] bool take_probe_response(consensus::ReplicaIndex from, const wire::ReplicaMessage& message);

    const SessionOptions options_;
    ClusterView cluster_;
    SessionOutbox outbox_;
    SessionWrites writes_;
    SessionReads reads_;
    SessionWatches watches_;
    bool closed_ = false;
};

}  // namespace loyal::client
