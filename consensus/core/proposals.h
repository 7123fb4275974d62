// Proposals manages the candidates for the next block (protocol.md N1 to N3; B1 to B5; C2; H1 and H2). It pools the
// client request batches (envelopes) that wait to be ordered. On the primary, it builds blocks from them. On a backup
// replica, it buffers ("holds") the primary's proposals until they can be accepted. The Dispatcher, which coordinates
// the components of the consensus core, passes in envelopes and verified proposals, and appends the returned blocks to
// the chain.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "consensus/core/checkpoints.h"
#include "consensus/core/distances.h"
#include "consensus/core/envelope_pool.h"
#include "consensus/core/outbox.h"
#include "consensus/core/pipeline.h"
#include "consensus/core/setup.h"
#include "consensus/elapsed_time.h"

namespace loyal::consensus {

class Proposals {
 public:
    Proposals(const Setup& setup, const Distances& distances, const Checkpoints& checkpoints, const BlockRef& head);

    // Describes the place in the chain where the next block goes, directly after the last accepted block, and what that
    // block's header must contain.
    struct Place {
        View view;
        BlockRef parent;
        const Header* parent_header = nullptr;  // Null if the parent's header is unknown.
        // Each block header contains a hash of the execution results up to an earlier height. This field is that
        // earlier height for the next block. It equals the block's own height minus the setting `window`.
        Height executed;
        // The hash of execution results that the next header must contain; nullopt if this replica has not executed
        // that far yet.
        std::optional<crypto::Digest> executed_digest;
        // Time at which the next block must be proposed even without client writes, for example to expire a lease
        // (protocol rule B5).
        std::optional<Hlc> due;
        // The elapsed time after which the next block is needed even without client writes, whatever the timestamps
        // show.
        std::optional<std::uint64_t> wait_ms = {};
        // True if no further block may be added, because the previous block was marked as the last of its view or of
        // its epoch.
        bool closed = false;
        // The cluster feature version to propose for the next block. If the parent block has a higher version, that one
        // is used instead.
        std::uint8_t feature_version = 0;
        // If the next block is the last one of the epoch, this is the ID of the membership change that ends the epoch.
        // The block must contain that ID. Nullopt for any other block.
        std::optional<crypto::Digest> decision = {};
        // Highest cluster feature version that this replica accepts when the primary proposes an upgrade (protocol rule
        // N3).
        std::uint8_t feature_version_max = 0;
        // The oldest cluster feature version that this replica proposes, or accepts without a certificate (protocol
        // rules N2 and N3).
        std::uint8_t feature_version_min = 0;
        // True if the next block may raise the cluster feature version. It is false in two cases: the previous block
        // already uses the newest version that this replica supports, or the next block is the first block of a new
        // cluster.
        bool may_upgrade = false;
        // The elapsed time that this replica proposes to count for leases (protocol rule H7).
        std::uint64_t elapsed_ms = 0;
        [[nodiscard]] bool upgrades(std::uint8_t version) const {
            return may_upgrade && parent_header != nullptr && version > parent_header->feature_version;
        }
        [[nodiscard]] Height height() const { return parent.height.next(); }
        [[nodiscard]] bool is_due(Hlc now) const { return due && now >= *due; }
    };

    // ---- Proposing
    // Starts this replica's turn as primary. `persist` is the ID of the log write that records that it is the primary
    // of this view. No proposal is sent until that write is durable.
    void lead(PersistId persist) { leading_persist_ = persist; }
    [[nodiscard]] PersistId leading_persist() const { return leading_persist_; }
    [[nodiscard]] bool may_go_on() const;
    // Returns true if a block is needed even without client writes, for example to expire a lease (protocol rule B5).
    [[nodiscard]] bool is_due(const Place& place, std::uint64_t wall_ms) const;
    // Builds and signs the next block, or returns null if it should not be proposed yet (see Pipeline). `settled` is
    // the height of the highest block that a quorum has prepared (in crash mode, that is committed). If `ends` is true,
    // the new block is marked as the last of this view.
    [[nodiscard]] BlockPtr propose(const Place& place, Height settled, bool ends, Instant now);
    // Returns true if the newest proposal may take so long to arrive that its ID should be sent ahead (protocol rule
    // H2).
    [[nodiscard]] bool needs_announcement() const;

    // ---- Proposals received from the primary
    // Buffers a proposal until it can be accepted, and checks its timestamp against the local clock (protocol rule H2).
    // `floor` is the height of the block after which this replica will accept its next block. To bound memory, a
    // proposal is buffered only if its height is from floor + 1 to floor + 2 * window.
    void hold(const BlockPtr& block, Height floor, std::uint64_t wall_ms, std::uint64_t message_delay_ms);
    // Records when the primary announced the ID of a block that it is about to send. `floor` is as for hold().
    void expect(const BlockRef& block, Height floor, std::uint64_t wall_ms);
    struct Candidate {
        BlockPtr block;
        bool needs_certificate = false;  // True if the block may be accepted only after a quorum has voted for it.
    };
    [[nodiscard]] bool holds_next_to(const BlockRef& head) const { return held_.contains(head.height.next()); }
    [[nodiscard]] std::optional<Candidate> next(const Place& place, std::uint64_t wall_ms) const;
    void drop_held() { held_.clear(); }
    void drop_held(Height up_to) { held_.erase(held_.begin(), held_.upper_bound(up_to)); }
    // Records the height of the newest proposal received from the primary in this view, even if that proposal was not
    // buffered. Proposals arrive in order, so a lower one that is still missing will not arrive by itself and has to be
    // fetched.
    void announced(Height height) { announced_ = height; }
    [[nodiscard]] bool lacks_any(const BlockRef& head) const;
    [[nodiscard]] BlockPtr held_at(Height height) const;
    [[nodiscard]] BlockPtr held(const crypto::Digest& id) const;
    [[nodiscard]] bool holds_any() const { return !held_.empty(); }
    // Returns the buffered proposals that form a chain on top of the block `head`, in ascending order.
    [[nodiscard]] std::vector<BlockPtr> chain_on(const BlockRef& head) const;

    // ---- Pending client request batches (envelopes)
    // Returns true if the envelope is new and fits into the pool. Reports refusals and evictions to `out`.
    bool submit(const Envelope& envelope, std::uint64_t tick, bool at_primary, std::optional<MemberIndex> relayed_by,
                const std::optional<Principal>& principal, Outbox& out);
    [[nodiscard]] EnvelopePool::Due to_relay(std::uint64_t tick, std::uint64_t patience, std::uint64_t again,
                                             std::uint64_t bytes_per_ms);
    // Returns true if `envelope`, which was just submitted to this backup replica, should be relayed to `primary`
    // immediately, as a sample of the primary's speed (protocol rule T7).
    [[nodiscard]] bool take_sample(const Envelope& envelope, ReplicaIndex primary, std::uint64_t tick);
    void readmitted(const Readmitted& verdict, std::uint64_t tick) {
        pool_.readmitted(verdict.envelope, verdict.accepted, tick);
    }
    void relays_queued(std::size_t bytes, std::size_t sent_min) { pool_.relays_queued(bytes, sent_min); }
    [[nodiscard]] const EnvelopePool& pool() const { return pool_; }

    // ---- Block and view events
    void voted(ReplicaIndex peer, Height height, Instant now) { pipeline_.voted(peer, height, now); }
    void accepted(const Block& block);
    // Called when this replica has fallen behind and skips forward to the committed block `head`, which becomes its
    // last accepted block.
    void committed(const BlockRef& head);
    void executed(const Block& block, Instant now);
    void expire(Hlc committed) { pool_.expire(committed); }
    void entered(const BlockRef& base, std::uint64_t tick, bool leading);
    // Returns true if the buffered proposals and the pending client requests are within their memory limits.
    [[nodiscard]] bool within_bounds() const;

 private:
    enum class Time { timely, early, far, late };
    struct Held {
        BlockPtr block;
        // How the block's timestamp compared with the local clock when the block arrived:
        // - `timely`: within the tolerance.
        // - `early`: slightly in the future. The block becomes acceptable as the clock advances.
        // - `far` (far in the future) or `late` (too old): the block is accepted only if a quorum has prepared it.
        Time time = Time::timely;
    };
    [[nodiscard]] std::optional<Hlc> next_hlc(Hlc parent, std::uint64_t wall_ms) const;
    [[nodiscard]] bool fits(const Header& header, const Place& place) const;

    const Setup& setup_;
    const Distances& distances_;
    const Checkpoints& checkpoints_;
    EnvelopePool pool_;
    std::map<Height, Held> held_;  // Proposals of the current view that are not accepted yet; one per height.
    Height announced_;
    // The ID of each announced block that is not accepted yet, and the time at which the announcement arrived.
    std::map<Height, std::pair<crypto::Digest, std::uint64_t>> expected_;
    Pipeline pipeline_;
    // The tick from which the next sample may be relayed, and the tick until which every small request is one.
    std::uint64_t next_sample_tick_ = 0, eager_until_tick_ = 0;
    BlockRef last_proposed_;
    PersistId leading_persist_;
    bool end_proposed_ = false;
    bool follows_large_block_ = false;  // True if the newest proposal can wait behind a large one on some connection.
};

}  // namespace loyal::consensus
