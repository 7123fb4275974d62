// The interface of the consensus core, which does no I/O itself. It consumes events (Input) and returns an ordered list
// of actions (Effect). The code that runs the core, called the driver, performs those actions.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "consensus/evidence.h"
#include "consensus/messages.h"
#include "consensus/principal.h"
#include "crypto/verified.h"

namespace loyal::consensus {

struct Governance;  // Defined in governance.h.

// ---- Inputs
struct Received {
    ReplicaIndex from;
    crypto::Verified<PeerMessage> message;
};
// A client's request batch (envelope) that has passed the admission checks and waits to be ordered.
struct Submitted {
    crypto::Verified<Envelope> envelope;
    // The backup replica that forwarded the request to this replica (protocol rule C2); nullopt if it came directly
    // from the client.
    std::optional<ReplicaIndex> relayed_by = {};
    // The principal that is charged for the request. By default its client is a party of its own.
    std::optional<Principal> principal = {};
};
// The result of repeating the admission checks for a pending request batch (envelope), which the core requested with a
// Readmit effect.
struct Readmitted {
    crypto::Digest envelope;
    bool accepted = false;
};
// Reports that a large message from this peer is still arriving: another chunk of it has just been received.
struct Transfer {
    ReplicaIndex from;
    // The size of the chunk, and the time since the previous chunk of the same message arrived. Both are 0 if that time
    // is unknown, as for a message's first chunk.
    std::uint64_t bytes = 0;
    std::uint64_t elapsed_us = 0;
    // True if the message is a proposal, or may be one. Otherwise it is a response to a request for blocks or state, a
    // relayed request or a padded probe.
    bool is_proposal = true;
    bool is_relay = false;  // True if the message is known to be a relayed request.
};
// Reports a measured round trip to a peer.
struct RoundTrip {
    ReplicaIndex peer;
    std::uint64_t elapsed_us = 0;
};
// Advances the core's timers by Options::tick_ms.
struct Tick {
    bool is_verifying_proposal = false;  // True if a proposal from the primary has arrived, but is not verified yet.
};
// Gives the core the current wall-clock time, which is the physical part of this replica's hybrid logical clock.
struct ClockReading {
    std::uint64_t wall_ms = 0;
};
// Reports that the log write with this ID, and all earlier ones, are durable.
struct Persisted {
    PersistId id;
};
// Reports that the state machine has executed the block at `height`.
struct Executed {
    Height height;
    crypto::Digest digest;  // Hash of all execution results up to and including this block.
    // The time at which the primary must propose another block even without client writes, for example to expire a
    // lease (protocol rule B5). Nullopt if there is no such deadline.
    std::optional<Hlc> due{};
    // The members and pending membership changes after this block; null if the block did not change them.
    std::shared_ptr<const Governance> governance = {};
    bool is_extra_checkpoint = false;  // True if the state after this block is an extra checkpoint (protocol rule S8).
    // True if the state records the last regular checkpoint's root, so that no extra checkpoint replaces it (S8).
    bool records_regular_root = false;
    // The time after which a block is needed even if the timestamps stand still. From feature version 9 on, it replaces
    // `due` unless that is earlier.
    std::optional<std::uint64_t> wait_ms = {};
};
// Reports that the root hash of the local state at a checkpoint height has been computed and is durable (protocol rule
// S3).
struct CheckpointReady {
    StateRoot root;
};
// The reason why a replica cannot use its state.
enum class StateLoss : std::uint8_t {
    damaged,      // The state is corrupt or missing. The parts that still verify may be served to peers.
    diverged,     // The state differs from the one that a quorum certified, and must not be served.
    fell_behind,  // The state is correct, but too old to catch up from the peers' logs.
};
// Reports that the local state is corrupt or differs from the state that a quorum certified. The core stops executing
// blocks and serving reads, and requests a checkpoint. Once a new state is installed, the node creates a new core
// (Node::restart).
struct StateLost {
    std::string why;
    StateLoss kind = StateLoss::damaged;
};
// Lists the committed blocks that can no longer be read from the local log (protocol rule A6). Each list replaces the
// previous one.
struct LogDamaged {
    std::vector<BlockRef> blocks;
};
// Signals that no more inputs are queued. The core then requests a single log write for everything that it decided
// since the previous EndOfBatch, and proposes a block if it can (protocol rule N8).
struct EndOfBatch {
    std::uint64_t monotonic_ms = 0;  // Read after the last input had arrived. It times leases (protocol rule H7).
};

using Input = std::variant<Received, Submitted, Readmitted, Transfer, RoundTrip, Tick, ClockReading, Persisted,
                           Executed, CheckpointReady, StateLost, LogDamaged, EndOfBatch>;

// ---- Durable records
// The state that a replica must keep on disk so that it never contradicts its earlier votes (`vs` in protocol.md). The
// whole record is rewritten whenever a field changes.
struct VotingState {
    View promised;              // Highest view that this replica has moved to. It never votes in a lower view.
    View entered;               // Highest view whose NEW-VIEW this replica has accepted.
    std::int64_t leading = -1;  // Highest view in which this replica may have sent PROPOSE or NEW-VIEW as primary.
    // The last block that this replica decided to vote to prepare, and the view in which it decided that.
    Prepared prep;
    Lock lock;  // This replica's lock: the highest block for which it has seen a quorum of prepare votes.
    // True if this replica may have lost its record of the votes that it sent. It then signs nothing and serves no
    // reads until it has recovered.
    bool amnesiac = false;
    friend bool operator==(const VotingState&, const VotingState&) = default;
};

struct BlockRecord {
    BlockPtr block;
};
// A log record that stores this replica's highest prepare certificate. The block that it certifies is called the
// replica's lock.
struct LockRecord {
    Certificate certificate;
};
struct NewViewRecord {
    NewView message;
};
// This replica's own VIEW-CHANGE, stored so that it can be resent byte for byte after a restart.
struct ViewChangeRecord {
    ViewChange message;
};
// A log record that marks a block as committed. It does not trigger a disk sync of its own; it is written with the next
// log write.
struct CommitRecord {
    BlockRef block;
    // The commit certificate. Absent in crash mode, and if none is available yet.
    std::optional<Certificate> certificate;
};
// A log record that stores proof of a peer's misbehavior. It does not trigger a disk sync of its own; it is written
// with the next log write.
struct EvidenceRecord {
    Evidence evidence;
};
// Records that the state as of `block` was installed by state transfer. The log need not contain that block or any
// earlier one.
struct InstalledRecord {
    Header block;
};
using LogRecord = std::variant<VotingState, BlockRecord, LockRecord, NewViewRecord, ViewChangeRecord, CommitRecord,
                               EvidenceRecord, InstalledRecord>;

// ---- Effects
// Requests that the records be written to the log in one synced transaction.
struct Persist {
    PersistId id;
    std::vector<LogRecord> records;
};
struct Send {
    std::optional<ReplicaIndex> to;  // The recipient; nullopt broadcasts to all other replicas.
    PeerMessage message;
    PersistId after;  // The message must not be sent until the log write with this ID is durable.
};
// Requests execution of a committed block. Blocks are emitted in height order, each exactly once per process run.
struct Execute {
    BlockPtr block;
};
// Requests that the admission checks be repeated for a pending request batch (envelope), because the state may have
// changed since it arrived (protocol rule C2). The result comes back as a Readmitted input.
struct Readmit {
    Envelope envelope;
};
// Reports that the pool of pending requests was full, and refused or evicted a request of this principal.
struct CrowdedOut {
    Principal principal;
    std::optional<Envelope> refused = {};  // Set if the request has just come from its client, and was refused.
};
// Requests that committed blocks be read from the log and sent to a peer, in response to its FETCH.
struct ServeCommitted {
    ReplicaIndex to;
    Height from;
    Height top;  // Height of the highest block whose commit this replica can prove to the peer.
    // The current view's uncommitted blocks. The response to the peer's FETCH includes them only if there is space left
    // after all the requested committed blocks.
    Blocks tail;
    // The limits that the FETCH set on the block bodies in the response.
    std::uint32_t blocks_max = 0;
    std::uint32_t bytes_max = 0;
    // The most requests for committed blocks that a correct replica has outstanding at one peer.
    static constexpr std::size_t pipelined_max = 16;
};
// Announces a new stable checkpoint. The log below it may then be truncated and older checkpoints dropped (protocol
// rules S4, S5).
struct Stable {
    StateRoot checkpoint;
};
// Requests a state transfer: the state at this quorum-certified checkpoint is to be fetched from peers and installed
// (protocol rule S6). A later FetchState replaces an earlier one.
struct FetchState {
    StateRoot checkpoint;
    // Header of the block at the checkpoint's height. It cannot be trusted yet: it is verified after the transfer,
    // against the block ID that the fetched state contains.
    Header block;
};
// Reports newly found evidence that a peer is faulty. The core has already queued the evidence for the log.
struct Accuse {
    Evidence evidence;
};
// Reports that the core rejected a peer's message as a protocol violation. Rejections are counted, but never fatal.
struct Rejected {
    ReplicaIndex from;
    std::string why;
};
struct ViewEntered {
    View view;
    ReplicaIndex primary;
};
// A message for the replica's diagnostic log.
struct Trace {
    std::string text;
};
using Effect = std::variant<Persist, Send, Execute, Readmit, CrowdedOut, ServeCommitted, Stable, FetchState, Accuse,
                            Rejected, ViewEntered, Trace>;
using Effects = std::vector<Effect>;

// The data that a starting replica reads from its log and its state store, and passes to the core.
struct Recovered {
    bool fresh = true;  // True on the very first start, which begins at genesis.
    VotingState voting;
    std::optional<Certificate> lock_certificate;
    std::optional<NewView> new_view;  // The NEW-VIEW that started this replica's current view.
    // The VIEW-CHANGE that this replica sent for the highest view that it has moved to.
    std::optional<ViewChange> view_change;
    // The last committed block that can be reached by replaying the log from the last executed block without hitting a
    // gap.
    BlockRef committed;
    Height known_committed;  // Highest height that the log marks as committed. The log may have gaps below this height.
    Height certified;        // Highest height for which the log has a commit certificate. Unused in crash mode.
    // Height of the last block whose execution is durable in the state store. Execution resumes with the next block.
    Height executed;
    // ID of the last block whose execution is durable in the state store. Unused at height 0.
    crypto::Digest executed_id;
    // Timestamp of the last executed block. Before any block is executed it is zero or, in a cluster restored from a
    // backup, the time of that backup.
    Hlc executed_hlc;
    // The blocks that the core loads into memory at startup, in height order. They are:
    // - Three chain tips: the last accepted block, the block that the view started from, and the highest prepared
    //   block.
    // - The recent ancestors of those tips. These include all unexecuted blocks, and reach at least twice the pipeline
    //   depth (Membership::window) below the committed height.
    // - Every other block above the committed height, because a later view may continue from one of them.
    std::vector<BlockPtr> blocks;
    // For each recently executed height, the hash of all execution results up to that height. The list covers at least
    // one pipeline window of blocks.
    std::vector<std::pair<Height, crypto::Digest>> executed_digests;
    // Time at which the next block must be proposed even without client writes, for example to expire a lease.
    std::optional<Hlc> due;
    std::optional<std::uint64_t> wait_ms;  // As in Executed.
    // The Merkle root of the state at each checkpoint that this replica has hashed and stored.
    std::vector<StateRoot> roots;
    // Height of the last executed extra checkpoint (protocol rule S8). It may be 0 if a regular one has followed it.
    Height extra_checkpoint;
    std::optional<StateRoot> regular_checkpoint;  // The last regular checkpoint, if the state records its root (S8).
    // Proof of the newest stable checkpoint, read from the log. If it is absent, the core derives the stable checkpoint
    // from the headers of the recovered blocks.
    std::optional<CheckpointProof> stable;
    // If the state was installed by state transfer (protocol rule S6): the header of the last block that this state
    // includes. The log may lack that block and all earlier ones.
    std::optional<Header> installed;
    Bytes encrypted_prefixes = {};  // The state's encoded list (protocol rule G26). The core does not use it.
    std::string state_lost;         // The reason why the state store is unusable; empty if it is usable.
    // Why the state store is unusable, as a category. Meaningless if the store is usable.
    StateLoss state_loss = StateLoss::damaged;
    // If the startup checks found that this replica has lost its record of its own votes, this text gives the reason.
    // Otherwise it is empty.
    std::string votes_lost;
    // The members and pending membership changes that the executed state records; null if it records none.
    std::shared_ptr<const Governance> governance;
    // True if this replica has just entered a new epoch, which resets its voting state, and has not yet written the
    // reset voting state to disk (protocol rule G7).
    bool new_in_epoch = false;
};

}  // namespace loyal::consensus
