// The replica-to-replica messages as typed values, with their hashes and signed encodings
// (docs/internals/protocol/messages.md). wire/ handles their transport, and verifier.h checks their authenticity. The
// message numbers in the comments are those of the protocol document.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "consensus/envelope.h"
#include "consensus/feature_version.h"
#include "consensus/types.h"
#include "crypto/digest.h"
#include "crypto/signature.h"

namespace loyal::consensus {

// The cluster identity that goes into every signature and block ID, so that they are invalid in any other cluster.
struct ClusterContext {
    crypto::Digest cluster_id;
    // The fixed `epoch` setting in cluster.toml, normally 0. It is not the membership epoch, and membership changes do
    // not affect it.
    Epoch epoch;
    // The current membership epoch, which is the number of membership changes so far
    // (docs/internals/protocol/membership.md). It is included in what replicas sign, but not in block IDs or in what
    // clients sign.
    Epoch changes = {};
};

enum class SignDomain : std::uint8_t {
    propose = 1,
    vote = 2,
    view_change = 3,
    new_view = 4,
    submit = 5,
    receipt = 9,
    hello = 12,
    birth = 19,
    // The signing domain for the state hash of a backup snapshot. In the crash fault model, the state hashes of
    // checkpoints are signed in this domain too (kvstore/checkpoint/state_proof.h).
    state_root = 26,
    approval = 27,
    description = 28,  // The signing domain for a replica's or client's description (config/description.h).
    state_gap = 29,    // A replica's statement that a range of keys is empty (kvstore/checkpoint/tree_proof.h).
};
// Returns the bytes that a signature covers: "LKV1" | domain | cluster ID | epoch | body
// (docs/internals/protocol/messages.md).
[[nodiscard]] Bytes signed_bytes(const ClusterContext& context, SignDomain domain, ByteView body);

// Flags in a block header:
// - flag_end marks an END block, the last block of a view before a planned rotation of the primary.
// - flag_empty marks an EMPTY block, which contains no client requests.
// - flag_last marks a LAST block, the last one before a membership change. It is empty, and its body_root field holds
//   the ID of that change (Decision in configuration.h).
enum HeaderFlags : std::uint8_t { flag_none = 0, flag_end = 1, flag_empty = 2, flag_last = 4 };

struct Header {
    View view;
    Height height;
    crypto::Digest parent;
    crypto::Digest body_root;  // Hash of the block body: H("body", body).
    std::uint32_t body_bytes = 0;
    std::uint32_t envelopes = 0;
    Hlc hlc;
    // Each header confirms the execution results of an earlier block, because execution lags behind ordering. This is
    // the height of that block: this block's height minus the pipeline depth (Membership::window), or 0 at the start of
    // the chain.
    Height executed;
    // Hash of all execution results up to the earlier block at height `executed`. Each replica compares this hash with
    // its own to detect that its state has diverged.
    crypto::Digest executed_digest;
    // If this block is at a checkpoint height, the next two fields hold the height and state hash of the previous
    // checkpoint (protocol rule S4). So does the block that certifies an extra checkpoint (S8). In all other blocks
    // both are zero.
    Height checkpoint;
    crypto::Digest checkpoint_root;
    std::uint8_t flags = flag_none;
    // The cluster feature version by which this block is executed. It is never lower than the parent block's. In the
    // encoded header, it occupies the top byte of the `executed` height field.
    std::uint8_t feature_version = 0;
    friend bool operator==(const Header&, const Header&) = default;
};
inline constexpr std::size_t header_bytes = 8 + 8 + 32 + 32 + 4 + 4 + 8 + 8 + 32 + 8 + 32 + 1;
[[nodiscard]] Bytes encode_header(const Header& header);
[[nodiscard]] Result<Header> decode_header(ByteView bytes);
[[nodiscard]] crypto::Digest header_id(const ClusterContext& context, const Header& header);
[[nodiscard]] BlockRef genesis_block(const ClusterContext& context);
[[nodiscard]] crypto::Digest body_root_of(ByteView body);

// A block as it is proposed, logged and fetched. `signature` is made by the primary of the header's view.
struct Block {
    Header header;
    crypto::Signature signature;
    SharedBytes body;
    crypto::Digest id;                // Cached header_id(), computed once when the block is created or decoded.
    std::vector<Envelope> envelopes;  // The block's client request batches (envelopes), parsed as views into its body.
    [[nodiscard]] BlockRef ref() const { return {header.height, id}; }
};
using BlockPtr = std::shared_ptr<const Block>;

// Message 1, PROPOSE: the primary proposes a block (PBFT's pre-prepare).
struct Propose {
    BlockPtr block;
    // The height up to which the primary has committed. Receivers trust it in crash mode, and treat it as a hint in the
    // Byzantine model.
    Height committed;
};

// Message 2, VOTE: combines PBFT's prepare and commit messages. A vote is cumulative: it also covers earlier blocks of
// the same chain.
struct Vote {
    View view;
    // The highest block that the sender votes to prepare (its "prepare head"). The vote also covers the earlier blocks
    // of this view, and the block that the view started from.
    BlockRef prep;
    // The highest block that the sender votes to commit, or all zeros if there is none. The vote also covers that
    // block's ancestors.
    BlockRef com;
    ReplicaIndex voter;
    crypto::Signature signature;
    [[nodiscard]] bool has_commit() const { return com.height.value != 0; }
    friend bool operator==(const Vote&, const Vote&) = default;
};

enum class CertKind : std::uint8_t { prepare = 1, commit = 2 };

// A quorum certificate, which proves that a quorum voted to prepare or commit the block `target`. A vote for a
// descendant of that block counts too. To prove the descent, `path` holds the headers from the child of `target` up to
// the highest block voted for.
struct Certificate {
    CertKind kind = CertKind::prepare;
    View view;  // The view in which the votes were cast. The certified block may have been proposed in an earlier view.
    Header target;
    std::vector<Header> path;
    std::vector<Vote> votes;
    friend bool operator==(const Certificate&, const Certificate&) = default;
};

// Message 3, VIEW-CHANGE: the sender stops voting in views below `new_view`. It reports its highest prepared block (its
// lock) and its last prepare vote.
struct ViewChange {
    View new_view;
    Lock lock;
    Prepared last_prep;
    ReplicaIndex voter;
    crypto::Signature signature;
    // The sender's highest prepare certificate, which proves the lock reported in this message. The signature does not
    // cover it. Absent in crash mode, and if the lock is still the genesis block.
    std::optional<Certificate> certificate;
    // Headers of the last block that the sender voted to prepare and of its ancestors, highest first. The new primary
    // needs them to find blocks that may have been committed in one round (protocol rule V4). The signature does not
    // cover them. They are omitted for peers whose release may be too old to parse them.
    std::vector<Header> headers = {};
    [[nodiscard]] bool has_attachments() const { return certificate || !headers.empty(); }
    void drop_attachments() {
        certificate.reset();
        headers.clear();
    }
};

// Message 4, NEW-VIEW: the primary of `view` starts that view. `base` is the block from which the view continues.
struct NewView {
    View view;
    Lock base;
    // A quorum of VIEW-CHANGE messages, without their attached certificates and headers.
    std::vector<ViewChange> view_changes;
    // The highest prepare certificate (lock) that any of the included VIEW-CHANGE messages reports. Absent in crash
    // mode, and if that lock is the genesis block.
    std::optional<Certificate> certificate;
    ReplicaIndex leader;
    crypto::Signature signature;
    // Block headers that let a receiver check that the primary chose the right block for the new view to continue from
    // (protocol rule V4). The headers form the chains from each sender's last prepare vote down to the height of the
    // highest prepared block. They are sorted by height and ID, and the signature does not cover them.
    std::vector<Header> headers = {};
};
// Returns the header of the block from which a NEW-VIEW continues (its base). Returns null if the message does not
// contain that header, which is the case for the genesis block and in crash mode.
[[nodiscard]] const Header* header_of_base(const ClusterContext& context, const NewView& message);

// Message 5, RELAY: a backup replica forwards a client's envelope to the primary.
struct Relay {
    Envelope envelope;
};

// The extent to which a replica participates in the cluster, as reported in its own heartbeats.
enum class Part : std::uint32_t {
    unknown = 0,         // No recent heartbeat states whether the replica participates.
    full = 1,            // The replica votes and accepts client writes.
    refuses_writes = 2,  // The replica votes but rejects client writes.
    none = 3,            // The replica does not participate, because it is recovering or is far behind.
};

// Message 13, HEARTBEAT: the sender's current views and heights. Receivers treat them as hints.
struct Heartbeat {
    View entered;
    View promised;
    Height committed;
    Height prepared;
    // The core does not use the next two fields. They are for status reports, and for refusing writes (rule C8).
    std::uint32_t hears = 0;  // A bit for each peer that the sender receives from. Its own bit means a full disk.
    // The sender's participation level (enum Part), which shows if it votes and accepts writes. Later releases may add
    // values.
    std::uint32_t part = 0;
    // The sender's readiness for a rolling upgrade. Two cluster feature versions are packed into this field
    // (VersionReport in feature_version.h):
    // - the newest version that the sender is ready for
    // - the newest version that all members are ready for, as far as the sender knows
    std::uint32_t version_report = 0;
    // The ID of the block at height `prepared`, if the sender is the primary and is about to send that block; otherwise
    // zero. A large block can take seconds to arrive, so receivers judge its timestamp by when this announcement
    // arrived (protocol rule H2).
    crypto::Digest proposed = {};
    // The sender's credit and witnessed time for the block at height `committed`, and 1 if the sender is stalled
    // (protocol rule H7). A credit is at least 1. If `credit_ms` is absent or 0, the sender reports neither figure.
    std::uint32_t credit_ms = 0;
    std::uint32_t witnessed_ms = 0;
    std::uint32_t is_stalled = 0;
};

// Message 10, FETCH: requests committed blocks, specific blocks by ID, or the peer's current NEW-VIEW.
struct Fetch {
    enum class What : std::uint8_t { committed = 1, by_id = 2, new_view = 3 };
    What what = What::committed;
    Height from;                      // For What::committed: the first height requested.
    std::vector<crypto::Digest> ids;  // For What::by_id: the block IDs, at most limits::fetch_ids_max.
    // For What::committed: limits on the number and the total size of the block bodies in the response. The first body
    // may exceed `bytes_max`.
    std::uint32_t blocks_max = 0;
    std::uint32_t bytes_max = 0;
};

// The Merkle root of the state after executing the block at `height` (protocol rule S2).
struct StateRoot {
    Height height;
    crypto::Digest root;
    friend auto operator<=>(const StateRoot&, const StateRoot&) = default;
};

// Proves that a quorum agreed on the hash (root) of the state at a checkpoint (protocol rule S4). The hash is stored in
// the header of a later block (CheckpointGrid::carrier_of), so the proof shows that this later block was committed.
struct CheckpointProof {
    // Header of the block at the checkpoint's height. The proof does not cover it; it can be verified only after the
    // state has been fetched, because the state contains that block's ID.
    Header block;
    // A chain of at most limits::fetch_blocks_max block headers. The first contains the checkpoint's state hash, and
    // the last is the one that the commit certificate is for.
    std::vector<Header> headers;
    std::optional<Certificate> commit;  // Commit certificate for the last header in this proof. Absent in crash mode.
    [[nodiscard]] StateRoot root() const {
        return headers.empty() ? StateRoot{} : StateRoot{headers.front().checkpoint, headers.front().checkpoint_root};
    }
    friend bool operator==(const CheckpointProof&, const CheckpointProof&) = default;
};

// Message 11, BLOCKS: the response to a FETCH.
struct Blocks {
    // The next three fields hold the requested committed blocks:
    // - `headers` is the chain of their headers, starting at the requested height.
    // - `commit` is the commit certificate for the last header. It is absent in crash mode.
    // - `blocks` holds the full blocks, from the first header on, as many as fit.
    // A response to a request for specific block IDs uses only `blocks`.
    std::vector<Header> headers;
    std::optional<Certificate> commit;
    std::vector<BlockPtr> blocks;
    // If all requested committed blocks fit in the response, the sender also adds its uncommitted blocks. This field
    // then holds the sender's highest prepare certificate from its current view.
    std::optional<Certificate> prepare;
    // The sender's newest stable checkpoint, sent if its log no longer contains the requested blocks. All other fields
    // are then empty.
    std::optional<CheckpointProof> checkpoint;
};

// Message 20, PRE-VOTE: the sender has timed out and wants to change to `new_view`, but keeps voting in its current
// view. In crash mode it sends VIEW-CHANGE only after a quorum has granted the pre-vote (Raft thesis §9.6). In the
// Byzantine model the message is called a complaint, and complaints from f+1 replicas start a view change (protocol
// rule V1).
struct PreVote {
    View new_view;
};
// Message 21, PRE-VOTE-GRANT: agrees to a PRE-VOTE. Used only in crash mode.
struct PreVoteGrant {
    View new_view;
};

// Messages 22 and 23, CLOCK-PROBE and CLOCK-ANSWER, compare clocks as NTP does (RFC 5905 §8): four timestamps give the
// offset and its error bound. Times are microseconds since 1970. The node handles these messages; the core never sees a
// peer's clock (protocol rule H4).
struct ClockProbe {
    std::uint64_t sent_us = 0;
    // The number of filler bytes that the probe carries, at most padding_bytes_max. A padded probe lets the receiver
    // measure the connection's rate, and gets no response (protocol rule W1).
    std::uint32_t padding_bytes = 0;
    static constexpr std::uint32_t padding_bytes_max = 128U << 10U;
};
struct ClockAnswer {
    std::uint64_t probe_us = 0;     // Time at which the probe was sent, on the requester's clock.
    std::uint64_t received_us = 0;  // Arrival time of the probe, on the responder's clock.
    std::uint64_t sent_us = 0;
    // The responder's system clock at `sent_us` (protocol rule H6), or 0 if it is unknown.
    std::uint64_t system_us = 0;
};

// ---- Recovery of a replica that has lost its record of its votes (docs/internals/protocol/recovery.md)

// A numeric setting from cluster.toml that should be equal on all replicas.
struct Setting {
    std::string name;
    std::uint64_t value = 0;
    friend bool operator==(const Setting&, const Setting&) = default;
};

// Message 12, ECHO: when two replicas connect, each sends back the newest VOTE and VIEW-CHANGE that it has received
// from the other. A replica that has no record of sending the echoed messages knows that it has lost part of its voting
// state (protocol rule A1).
struct Echo {
    std::optional<Vote> vote;
    // The receiver's own newest VIEW-CHANGE, without its attached certificate and headers.
    std::optional<ViewChange> view_change;
    // The sender's cluster.toml settings, for the receiver to compare with its own. Release 0.1.0 does not send them.
    std::vector<Setting> settings = {};
};
// Message 17, RECOVER: the sender may have lost its record of its votes, and requests proof of the receiver's view
// (protocol rule A3).
struct Recover {
    // Identifies the request, and is repeated in the response.
    //
    // A nonce of 0 requests an ECHO instead, in which the peer returns the latest messages that it has received from
    // the requester. A replica sends this request on entering a new epoch, to check whether it has lost its record of
    // any votes (protocol rule G8).
    std::uint64_t nonce = 0;
};
// Message 18, RECOVER-ACK: the response to a RECOVER request from a replica that has lost its record of its votes. It
// proves that the cluster has reached view `proven`. The proof must be recent: a correct sender proves the highest view
// that it has moved to, or the view just before that.
struct RecoverAck {
    std::uint64_t nonce = 0;
    View proven;
    // The NEW-VIEW that started view `proven`. If it is absent, `view_changes` is the proof instead.
    std::optional<NewView> new_view;
    // If `new_view` is absent, these VIEW-CHANGE messages prove that the cluster has reached view `proven`. There must
    // be f+1 of them (one in crash mode), each for that view or a later one, without its attached certificate and
    // headers. The first view of an epoch needs no proof.
    std::vector<ViewChange> view_changes;
};

// ---- State transfer (protocol rule S6). The node handles these messages; the core never sees them.

inline constexpr std::size_t leaf_name_bytes = 16;
// Identifies one record of the state; see kvstore/tables/state_digest.h.
using LeafName = std::array<std::uint8_t, leaf_name_bytes>;

enum class StatePart : std::uint8_t {
    // Requests the hashes of the 256 grandchildren of one node in the state's 16-ary Merkle tree. StateRequest::index
    // selects the node: 0 is the root, and 1 + i is the root's i-th grandchild.
    subtree = 1,
    // Requests the ID (LeafName) and hash of every record in a range of buckets. Buckets are the groups of records at
    // the bottom of the state's Merkle tree. The range is StateRequest::count buckets, starting at StateRequest::index.
    // The response holds as many buckets as fit.
    leaves = 2,
    // Requests the contents of the records listed in StateRequest::names. The response holds as many as fit.
    // StateRequest::index is the Merkle tree bucket that contains the first of those records.
    records = 3,
};
// Message 24, STATE-REQUEST: requests a part of the state at a checkpoint.
struct StateRequest {
    Height checkpoint;
    StatePart part = StatePart::subtree;
    std::uint32_t index = 0;
    // For StatePart::records: the IDs of the requested records, at most limits::state_names_max.
    std::vector<LeafName> names;
    // For StatePart::leaves: how many buckets of the Merkle tree are requested, from 1 to limits::state_buckets_max.
    std::uint32_t count = 1;
};
// Message 25, STATE-CHUNK: the response to a STATE-REQUEST.
struct StateChunk {
    Height checkpoint;
    StatePart part = StatePart::subtree;
    std::uint32_t index = 0;
    bool available = false;  // False if the sender does not have this checkpoint.
    // The requested part of the state, encoded as in kvstore/tables/state_digest.h. At most
    // limits::state_chunk_bytes_max bytes.
    SharedBytes content;
};

using PeerMessage =
    std::variant<Propose, Vote, ViewChange, NewView, Relay, Heartbeat, Fetch, Blocks, PreVote, PreVoteGrant, ClockProbe,
                 ClockAnswer, Echo, Recover, RecoverAck, StateRequest, StateChunk>;
[[nodiscard]] const char* name_of(const PeerMessage& message);

// These return the part of each message that its signature covers. Two messages are the same if these bytes are equal.
[[nodiscard]] Bytes vote_content(const Vote& vote);
[[nodiscard]] Bytes view_change_content(const ViewChange& message);
[[nodiscard]] Bytes new_view_content(const NewView& message);

// Canonical encodings, used in the log and on the wire. The decoders reject any other encoding of the same value
// (docs/internals/protocol/messages.md). Nested certificates and votes include their signatures.
[[nodiscard]] Bytes encode_vote(const Vote& vote);
[[nodiscard]] Result<Vote> decode_vote(ByteView bytes);
[[nodiscard]] Bytes encode_certificate(const Certificate& certificate);
[[nodiscard]] Result<Certificate> decode_certificate(ByteView bytes);
[[nodiscard]] Bytes encode_view_change(const ViewChange& message);
[[nodiscard]] Result<ViewChange> decode_view_change(ByteView bytes);
[[nodiscard]] Bytes encode_checkpoint_proof(const CheckpointProof& proof);
[[nodiscard]] Result<CheckpointProof> decode_checkpoint_proof(ByteView bytes);
[[nodiscard]] Bytes encode_new_view(const NewView& message);
[[nodiscard]] Result<NewView> decode_new_view(ByteView bytes);
// Encodes a block as header | signature | body.
[[nodiscard]] Bytes encode_block(const Block& block);
// Encodes header | signature without the body, which is enough as evidence that a primary equivocated.
[[nodiscard]] Bytes encode_signed_header(const Block& block);
// decode_block and make_block parse the body, compute the block ID, and check the body against the header's hash, size
// and envelope count. They do not verify signatures.
[[nodiscard]] Result<BlockPtr> decode_block(const ClusterContext& context, ByteView bytes);
[[nodiscard]] Result<BlockPtr> make_block(const ClusterContext& context, const Header& header,
                                          const crypto::Signature& signature, SharedBytes body);

}  // namespace loyal::consensus
