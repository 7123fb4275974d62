// LeaseTimer measures the time between blocks on the monotonic clock. It chooses the elapsed time that this replica's
// blocks state, and checks the statements of other primaries (consensus/elapsed_time.h, protocol rule H7).
//
// It keeps two figures for the head of the chain:
// - The *credit* is the time that has passed on this replica's clock and that no block has stated yet. No block may
//   state more, and only a little credit survives a block, so no lease expires early.
// - The *witnessed time* is how long the cluster has been available since the head block. A long statement must be
//   close to it, so that the statement neither counts an outage nor leaves out idle time.
//
// Nothing is stored on disk. Heartbeats report both figures, so that a replica that has restarted or received a block
// late can adopt those of its peers, and so that the primary states only what a quorum accepts at once. A replica that
// does not know its figures reports none, because one Byzantine replica could complete a quorum with too low a report.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "consensus/messages.h"
#include "consensus/quorum.h"
#include "consensus/rules.h"

namespace loyal::consensus {

class LeaseTimer {
 public:
    struct Settings {
        Quorum quorum;
        bool crash_mode = false;
        std::uint64_t heartbeat_ms = 0;
        RuleSet rules;
    };
    using HeaderOf = std::function<const Header*(const BlockRef&)>;  // Returns null for an unknown block.
    LeaseTimer(Settings settings, HeaderOf header_of);

    // ---- Observations
    // Passes a reading that was taken after all inputs so far had arrived. A new block is timed only between this call
    // and end_reading(), because an earlier reading would date it before the requests in it were sent.
    void begin_reading(std::uint64_t monotonic_ms);
    void end_reading() { has_reading_ = false; }
    // Times the blocks up to `head` that are new. The queries below refer to the block that follows `head`. There is
    // nothing to report unless `head` is or extends `committed`.
    void follow(const BlockRef& head, const BlockRef& committed);
    void on_heartbeat(ReplicaIndex from, const Heartbeat& beat);
    void add_report(Heartbeat& beat);
    // Returns true if the peers need a heartbeat before the regular one, because a long statement may soon follow.
    [[nodiscard]] bool owes_report() const;
    // `waits` is true if the replica is waiting for a commit or a new view, and `has_requests` if any are pooled.
    void tick(bool waits, bool has_requests);
    void outage() { has_outage_ = true; }
    void receives_proposal() { received_at_ = now_; }
    void committed();
    void left_view(bool has_ended);  // `has_ended` is true if the view ended with an END block.

    // ---- Empty blocks. `wait_ms` is the elapsed time after which the state needs one (protocol rule B5).
    void request_tick() { wants_tick_ = true; }
    [[nodiscard]] bool is_due(std::uint64_t wait_ms) const;
    [[nodiscard]] bool is_overdue(std::uint64_t wait_ms) const;
    // Returns true if the lease clock is out of date, because the next block is deferred.
    [[nodiscard]] bool is_stale(std::uint64_t wait_ms) const;

    // ---- On the primary
    [[nodiscard]] std::uint64_t to_state(std::optional<std::uint64_t> wait_ms) const;

    // ---- On a backup replica. `is_timed` is true if the state may be waiting for some time to pass.
    [[nodiscard]] bool confirms(std::uint64_t stated_ms, bool is_timed) const;
    void accepted(std::uint64_t stated_ms, bool is_timed);
    // Returns true if the blocks of this view have left out too much time that this replica has witnessed.
    [[nodiscard]] bool is_time_withheld() const { return now_ < complain_until_; }

 private:
    using Ms = std::int64_t;
    // Each figure is stored as the reading of its clock at which it was zero.
    struct Timed {
        BlockRef block;
        Ms stated = 0;
        Ms credit_kept = 0;  // The most credit that survives the block.
        Ms seen_at = 0;
        std::optional<Ms> committed_at = {};
        Ms credit_from = 0;     // On `now_`.
        Ms unstated_from = 0;   // On `now_`. The time that this replica would state as the primary.
        Ms witnessed_from = 0;  // On `stopwatch_`.
        Ms observed_from = 0;   // The same without the peers' figures.

        // Returns `credit_from` for a replica that had `before` for the parent, and gets this block at `at`.
        [[nodiscard]] Ms deduct(Ms before, Ms at) const { return std::max(before + stated, at - credit_kept); }
    };
    struct Figures {
        Height height;
        Ms credit_from = 0, witnessed_from = 0;
    };
    struct Peer {
        std::optional<Heartbeat> unread;  // It waits for the next reading.
        std::optional<Figures> reported;
        // An earlier report's credit, less the blocks that this replica has committed since.
        std::optional<Figures> carried;
        std::optional<Ms> last_seen_at;
        bool is_carried = false;  // True once `reported` has replaced `carried`.
        bool is_stalled = false;
    };

    [[nodiscard]] std::vector<BlockRef> rewind_to_ancestor_of(const BlockRef& head, Height committed);
    void append(const BlockRef& block, const Header* parent, const Header* header);
    void carry_reports(std::size_t committed);
    void adopt_reports(std::size_t committed);
    [[nodiscard]] const Timed* head() const { return is_following_ ? &chain_.back() : nullptr; }
    // Returns the committed block's index in `chain_`, or nullopt if the head does not extend that block.
    [[nodiscard]] std::optional<std::size_t> committed_index() const;
    [[nodiscard]] const Timed* reportable() const;  // Returns the committed block, or null if its figures are unknown.
    // Returns the `rank`-th smallest start of a figure that the peers have for the committed block, if enough do.
    [[nodiscard]] std::optional<Ms> ranked(std::optional<Figures> Peer::* source, Ms Figures::* from,
                                           std::size_t rank) const;
    [[nodiscard]] Ms witnessed() const;
    // These two return what a quorum has for the head. The witnessed time is 0 if that is unknown.
    [[nodiscard]] Ms quorum_time() const;
    [[nodiscard]] Ms quorum_credit() const;
    [[nodiscard]] Ms elapsed() const;
    [[nodiscard]] Ms covered() const;  // Returns the part of elapsed() for which a quorum has credit.
    [[nodiscard]] Ms statable() const;
    [[nodiscard]] bool outruns_witnesses() const;

    Settings settings_;
    HeaderOf header_of_;
    std::deque<Timed> chain_;  // The head and its ancestors, oldest first, down to a few committed ones.
    BlockRef committed_;
    Height reported_;  // The block to which this replica's last report referred.
    std::vector<Peer> peers_;
    std::optional<std::uint64_t> first_reading_ms_;
    Ms now_ = 0;        // The time since the first reading, less the allowance for drift.
    Ms stopwatch_ = 0;  // The part of `now_` in which the cluster was available.
    std::optional<Ms> waits_since_, committed_at_, received_at_;
    Ms withheld_ = 0, complain_until_ = 0;  // Both apply to the current view.
    bool has_reading_ = false, has_new_reports_ = false, is_following_ = false;
    bool has_outage_ = false, is_stalled_ = false, is_available_ = false;
    bool wants_tick_ = false;  // True if the next block should not be deferred.
};

}  // namespace loyal::consensus
