// The requests and responses between clients and replicas, as typed values (docs/internals/protocol/messages.md). They
// travel over the client's authenticated, encrypted connection, so the messages themselves are not signed. Only some
// payloads are, such as envelopes and receipts.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "consensus/envelope.h"
#include "consensus/messages.h"
#include "consensus/types.h"
#include "kvstore/checkpoint/snapshot_proof.h"
#include "kvstore/checkpoint/state_proof.h"
#include "kvstore/operation/operation.h"
#include "wire/receipt_messages.h"
#include "wire/watch_messages.h"

namespace loyal::wire {

// ---- Client to replica
// Message 5, SUBMIT: submits an envelope of operations for ordering.
struct Submit {
    consensus::Envelope envelope;
};
// Message 7, READ: requests a read that the replica serves from its own state, without ordering it.
struct Read {
    std::uint64_t nonce = 0;  // Chosen by the client, and repeated in the response.
    kvstore::Query query;
    // The replica responds only once it has executed the block at this height. A client sets it when it retries a read
    // (protocol rule R4).
    consensus::Height min_executed;
    bool want_result = true;  // If false, the replica sends only the digest of the result.
    bool stale = false;       // If true, the replica responds immediately from its executed state, which may be stale.
    // The newest membership epoch that the client knows, encoded as epoch + 1. A replica serves the read only
    // if it is in the same epoch as the client (protocol rule G12).
    std::uint32_t epochs = 0;
    // If the result is larger than this, the replica sends only its digest (protocol rule R5). 0 means no limit.
    std::uint32_t result_bytes_max = 0;
    // The client accepts a page of stored versions as the result (protocol rule R6). Required, except in a probe (C7).
    bool takes_versions = false;

    [[nodiscard]] bool wants(std::size_t result_bytes) const {
        return want_result && (result_bytes_max == 0 || result_bytes <= result_bytes_max);
    }
};
struct StatusRequest {
    std::uint64_t nonce = 0;
};
// An admin command for the receiving replica, as one line of text in the syntax of faults/control.h. It is rejected
// unless the connection's client has the admin permission. Fault injection commands also require a cluster that allows
// experiments.
struct Control {
    std::uint64_t nonce = 0;
    std::string command;
};
// The two requests used to take a backup (client/backup/). CheckpointAsk requests the newest stable checkpoint or
// snapshot, and StateAsk requests a part of its state. Both require the admin permission, because the state includes
// the sessions of all clients.
struct CheckpointAsk {
    std::uint64_t nonce = 0;
    // Selects the state to back up. If this height is 0, the client requests the newest stable checkpoint. Otherwise it
    // requests the replica's newest backup snapshot, which must be at this height or above.
    consensus::Height snapshot = {};
    // The client can fetch a state of format 3, and verify an extra checkpoint (protocol rule S8). Required (C7).
    bool reads_tree = false;
    bool knows_extra_checkpoints = false;
};
struct StateAsk {
    std::uint64_t nonce = 0;
    consensus::StateRequest request;
};
// Requests a proof of a key's record, or of the key's absence, at the newest stable checkpoint. In state format 3, it
// can also request one page of the proof of a range.
struct StateProofAsk {
    std::uint64_t nonce = 0;
    Bytes key;
    // The client can verify a proof of state format 3. Required (protocol rule C7).
    bool knows_format_3 = false;
    std::optional<Bytes> end = {};  // Selects the range [key, end). An empty `end` means no upper bound.
    std::uint32_t limit = 0;        // The maximum number of existing keys in the page; 0 means a full page.
    bool reverse = false;           // If true, the page covers the end of the range instead of its beginning.
    // If not 0, the client already has the root of this checkpoint or snapshot, and requests only a page of its state.
    consensus::Height checkpoint = {};
    // If true, the client requests a signed statement that the range holds no record at `checkpoint`, and no page.
    bool wants_gap = false;
    // If true, the proof is for the replica's newest snapshot, and has only that replica's signature on its root.
    bool from_snapshot = false;
};
using ClientMessage = std::variant<Submit, Read, StatusRequest, Control, CheckpointAsk, StateAsk, ReceiptAsk,
                                   StateProofAsk, Watch, Unwatch>;

// ---- Replica to client
// The first message that a replica sends on a client connection, repeated after each view change. Its fields are only
// hints, because a single replica may be faulty. The client computes the expiry time of its requests from the
// timestamps (`hlc`) that f+1 replicas report (protocol rule C4).
struct Welcome {
    consensus::ReplicaIndex replica;
    consensus::View view;
    consensus::ReplicaIndex primary;
    // The cluster's time: the timestamp of the last executed block. If that is more than a second old, the replica
    // sends its own clock reading instead.
    consensus::Hlc hlc;
    // The encoded list of kvstore/operation/encrypted_prefixes.h. The message is repeated when that list changes.
    Bytes encrypted_prefixes = {};
};
// The outcome of one operation, either in full or only as a digest that the client matches against other replicas'
// responses.
struct OutcomeReply {
    consensus::Seq seq;
    std::optional<kvstore::Outcome> outcome;
    crypto::Digest digest;  // The outcome's hash, from outcome_digest().
};
// Message 6, REPLY: the outcomes of the operations in one executed request batch (envelope).
struct Reply {
    consensus::ReplicaIndex replica;
    consensus::SessionId session;
    consensus::View view;  // The replica's current view, as a hint.
    // The timestamp of the last executed block. If that is more than a second old, the replica sends its own clock
    // reading instead.
    consensus::Hlc hlc;
    std::vector<OutcomeReply> outcomes;
    // True if this backup replica asks for a copy of the client's next envelope, with which it measures how quickly the
    // primary orders requests (protocol rule C2).
    bool wants_copy = false;
};
enum class RefusalCode : std::uint8_t {
    busy = 1,  // A queue is full; retry later.
    // The request is past its expiry time. This code and the next three mirror the results of the admission checks
    // (kvstore::Admission).
    expired = 2,
    window = 3,
    invalid = 4,
    denied = 5,
    disk_full = 6,
    rate = 7,
    // The client lacks the admin permission, or it requested fault injection or tracing in a cluster that was created
    // without --experiments.
    not_allowed = 8,
    starting = 9,
};
// Reports that this replica rejected a request. Other replicas may still accept it. The `nonce` field identifies the
// request: it holds the request's nonce or, for a batch of writes, the first sequence number.
struct Refusal {
    consensus::ReplicaIndex replica;
    RefusalCode code = RefusalCode::busy;
    bool is_read = false;
    consensus::SessionId session;
    std::uint64_t nonce = 0;
    std::string why;
    // Set when a request is rejected because the disk is full: true if the replica still accepts operations that need
    // no additional space, such as deletes (kvstore::takes_no_room).
    bool takes_deletes = false;
};
// Message 8, READ-REPLY: one replica's response to a READ.
struct ReadReply {
    consensus::ReplicaIndex replica;
    std::uint64_t nonce = 0;
    crypto::Digest digest;  // Hash of the result, from kvstore::read_digest().
    // The encoded result of the read (kvstore/tree/read_result.h). Absent if the replica sends only its hash.
    std::optional<Bytes> result;
    kvstore::Revision revision;  // The revision of the state that was read.
    consensus::Height executed;  // Height of the state that was read.
    // The height of the block that the replica had to execute before serving this read, so that the read is
    // linearizable (protocol rule R2).
    consensus::Height lock;
    consensus::Hlc hlc;
};
struct StatusReply {
    std::uint64_t nonce = 0;
    std::string json;  // This replica's element of `replicas[]` in the output of `loyal status -w json`.
};
struct ControlReply {
    std::uint64_t nonce = 0;
    // The output of the admin command: the resulting settings or the requested information (see faults/control.h).
    std::string text;
};
// The response to a request for a checkpoint or snapshot to back up (CheckpointAsk). The client can verify the proof in
// it with the cluster's public keys.
struct CheckpointAnswer {
    std::uint64_t nonce = 0;
    // Proof of the newest stable checkpoint; nullopt if there is none yet.
    std::optional<consensus::CheckpointProof> proof;
    consensus::Height executed;  // The replica's executed height, as a hint.
    // Proof of the requested snapshot, signed by this replica only. It is absent while the replica is still hashing the
    // snapshot. Meanwhile, `looked_at` reports the progress as the number of Merkle tree buckets hashed so far.
    std::optional<kvstore::SnapshotProof> snapshot = {};
    std::uint32_t looked_at = 0;
};
// The response to a request for a part of the state during a backup (StateAsk). The client must verify the chunk
// against the checkpoint's Merkle root.
struct StateAnswer {
    std::uint64_t nonce = 0;
    consensus::StateChunk chunk;
};
// The response to a StateProofAsk. If the request named a checkpoint, `page` or `gap` is set and `proof` is unused.
struct StateProofAnswer {
    std::uint64_t nonce = 0;
    kvstore::StateProof proof;
    std::optional<kvstore::RangeProof> page = {};
    std::optional<kvstore::SignedGap> gap = {};
};
using ReplicaMessage = std::variant<Welcome, Reply, Refusal, ReadReply, StatusReply, ControlReply, CheckpointAnswer,
                                    StateAnswer, ReceiptAnswer, StateProofAnswer, WatchEvents, WatchProgress, WatchEnd>;

[[nodiscard]] const char* name_of(RefusalCode code);

}  // namespace loyal::wire
