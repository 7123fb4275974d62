// SentEnvelope tracks one envelope (a signed batch of operations) that is in flight, and the replicas' responses for
// each of its operations. The client accepts an outcome when f+1 replicas have sent its digest and one of them has sent
// the full outcome that hashes to it (protocol.md P2).
//
// Memory is bounded: there is one digest per replica and operation, and one full outcome per distinct digest. A
// replica's later response replaces its earlier one, because responses to different copies of the envelope may
// legitimately differ ("expired" and "executed"). Only each replica's latest response is counted.
//
// This is a part of Session. It does no I/O and is not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/replica_set.h"
#include "client/session_types.h"
#include "consensus/envelope.h"

namespace loyal::client {

// An operation that the caller has submitted, with its callback and deadline.
struct SubmittedOperation {
    Bytes encoded;  // This single operation, serialized with kvstore::encode_operations.
    bool is_query = false;
    // True if the operation is a query, transaction or range delete. Replicas may reject those for returning too much
    // data or doing too much work.
    bool may_be_too_large = false;
    // True if the operation needs no disk space, so replicas with a full disk still accept it.
    bool needs_no_space = false;
    // True if the operation must be sent in a request batch (envelope) by itself, because its result was too large to
    // share a response with other operations.
    bool alone = false;
    std::uint64_t submitted_ms = 0;
    Deadline deadline;
    OnWrite done;
    Order order = Order::any;
    // The lowest cluster feature version that supports the operation. A cluster may lack it during an upgrade.
    std::uint8_t feature_version = 0;
    std::weak_ptr<PendingWrite> pending = {};  // Set while the caller can resume the write, or has resumed it.
};

struct Agreed {
    kvstore::Outcome outcome;
    ReplicaSet replicas = 0;
};

// Collects the replicas' responses for one operation, and detects when enough of them match.
class OutcomeVotes {
 public:
    explicit OutcomeVotes(std::size_t replicas) : digests_(replicas) {}

    // Records a replica's response. A response holds the digest of the operation's outcome, and may hold the outcome
    // itself. It is ignored if that outcome does not match the digest or belongs to another operation.
    void add(consensus::ReplicaIndex from, const wire::OutcomeReply& reply);
    [[nodiscard]] std::optional<Agreed> agreed(std::size_t w) const;
    [[nodiscard]] std::size_t voters() const { return count_of(voted_); }
    void clear();

 private:
    [[nodiscard]] ReplicaSet voters_for(const crypto::Digest& digest) const;
    void drop_unused();

    // The digest of the outcome that each replica reported last, by replica index. An entry is valid only if that
    // replica has responded.
    std::vector<crypto::Digest> digests_;
    ReplicaSet voted_ = 0;
    std::vector<std::pair<crypto::Digest, kvstore::Outcome>> outcomes_;
};

struct SentOperation {
    SubmittedOperation submitted;
    OutcomeVotes votes;
    // Position and length of this operation in SentEnvelope::encoded.
    std::size_t encoded_at = 0;
    std::size_t encoded_size = 0;
    bool open = true;
    // True once f+1 replicas agree that all copies of this operation sent so far have expired without being executed.
    bool expired = false;
};

// Why backup replicas got a copy of an envelope from the start (sample_copies.h).
enum class SampleKind : std::uint8_t { none, requested, to_all };

// A point in time by both of the session's clocks.
struct Moment {
    std::uint64_t local_ms = 0;               // The monotonic clock, which stops while a virtual machine is paused.
    std::optional<std::uint64_t> cluster_ms;  // The estimate of the cluster's time, if there was one.
};

struct SentEnvelope {
    static constexpr std::size_t small_bytes_max = 4'096;

    consensus::SessionId session;
    consensus::Seq seq0;
    Bytes encoded;  // The encoded operations.
    std::vector<SentOperation> operations;
    std::size_t open = 0;  // Number of operations in this envelope that have no result yet.

    // The latest signed copy of the envelope. Signing it again, for example to extend its expiry time, replaces this
    // copy.
    consensus::Envelope newest;
    Moment first_signed;
    std::uint64_t first_sent_ms = 0;  // The time at which the envelope was first sent, in ms.
    consensus::Seq first_ack_low;     // The `ack_low` of the first signed copy.
    std::uint64_t timeout_ms = 0;     // The shortest timeout of its operations.
    std::size_t bytes_ahead = 0;      // The bytes in flight when the envelope was first sent, including its own.
    std::optional<consensus::ReplicaIndex> primary;  // The last replica that got the envelope because it was primary.
    std::optional<std::uint64_t> all_sent_ms;        // The time at which the envelope was first sent to all replicas.
    SampleKind sample = SampleKind::none;
    // True if a view change, a lost connection or a rejection has delayed the envelope, so its latency is not typical.
    bool disturbed = false;
    bool measured = false;  // True once the session has learned from the envelope's latency.

    std::uint64_t waiting_since_ms = 0;  // The start of the current wait for the outcome.
    std::uint64_t next_resend_ms = 0;
    // True if an event, and not an estimate, has set `next_resend_ms`. The resend is then not postponed.
    bool resend_is_certain = false;
    // The time at which probes were sent behind a large envelope, or 0. A response shows that the envelope arrived.
    std::uint64_t arrival_checked_ms = 0;
    unsigned resends = 0;
    // True if the envelope is sent to all replicas, including those that connect later, rather than only to the
    // primary.
    bool to_all = false;
    bool sign_again = false;  // True if the envelope needs a new expiry time and signature before it is resent.
    // True if the envelope was sent before a membership change, so former members may still hold a copy.
    bool of_earlier_epoch = false;
    // True if an operation was reported as not applied on the assumption that the envelope is never sent again.
    bool is_withdrawn = false;
    ReplicaSet sent = 0;  // The replicas to which the envelope has been sent at least once.
    // The replicas that got the latest signed copy on their current connection, and have not rejected it.
    ReplicaSet holders = 0;
    // For each replica index, the number of times that the envelope was sent to that replica, minus the number of times
    // that the replica rejected it. At most one rejection counts between two sendings, because it may be duplicated.
    std::vector<unsigned> unrejected;
    ReplicaSet refused_expired = 0;  // The replicas that rejected the latest signed copy of the envelope as expired.
    // The replicas that rejected the envelope for lack of permission since it was last sent.
    ReplicaSet refused_denied = 0;
    std::string refusal;  // The error message from the replica that most recently rejected the envelope.

    [[nodiscard]] bool is_held_by(consensus::ReplicaIndex replica) const { return (holders & bit_of(replica)) != 0; }
    [[nodiscard]] std::uint16_t count() const { return static_cast<std::uint16_t>(operations.size()); }
    // Returns true if needless copies of the envelope would burden a slow line.
    [[nodiscard]] bool is_large() const { return encoded.size() > small_bytes_max; }
    void resend_at(std::uint64_t at_ms) {
        next_resend_ms = at_ms;
        resend_is_certain = true;
    }
    [[nodiscard]] consensus::Seq seq_of(const SentOperation& operation) const {
        return seq0.plus(static_cast<std::uint64_t>(&operation - operations.data()));
    }
    [[nodiscard]] bool contains(consensus::Seq seq) const {
        return seq >= seq0 && seq.value - seq0.value < operations.size();
    }
    // Returns true if every copy of the envelope that was sent has been rejected by its recipient. A Byzantine replica
    // may have kept its copy regardless.
    [[nodiscard]] bool refused_by_all() const;
};

}  // namespace loyal::client
