// Pacemaker decides when to replace the primary (protocol.md rules T1, T4 to T6, T8, L1, L2, L5, H3). It implements:
// - timeouts for a primary that commits nothing, is slow, sends no messages, or omits a client request
// - the timeout for a stalled view change, and the exponential backoff of timeouts
// - longer timeouts while the disks, or anything else that votes depend on, are slow
// - planned rotation of the primary, and the deadline of a turn
// - a shorter timeout for a primary that was recently replaced, when its turn comes again
// - the assumed upper bound on network delay, which is used to check block timestamps and grows with the backoff
//
// Timeouts affect only liveness, never safety (FLP; Dwork, Lynch, Stockmeyer 1988).
//
// Planned rotation: a primary's turn ("tenure") starts with the first work in its view. When the turn is over, the
// primary proposes a block that is marked as the last of the view (an END block). When that block commits, all replicas
// send VIEW-CHANGE for the next view. They do not lengthen their timeouts, and do not count the primary as failed. If
// no END block commits before the turn's deadline, which no allowance extends, the backup replicas complain.
//
// Time is counted in timer ticks. The Dispatcher, which coordinates the components of the consensus core, reports each
// event with its tick. It also calls why_leave() on every tick, and acts on the result. Pacemaker works only from the
// values passed to it, and all protocol timeouts are in pacemaker.cpp.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/core/distances.h"
#include "consensus/core/setup.h"
#include "consensus/core/suspicion.h"

namespace loyal::consensus {

// The reason why a replica starts a view change.
enum class ViewChangeReason : std::uint8_t {
    timed_out,     // The primary of the current view timed out.
    no_new_view,   // The next primary did not send NEW-VIEW in time, so the view change stalled.
    equivocation,  // The primary signed two different blocks for one height.
    tenure_ended,  // Planned rotation: the block that ends the primary's turn (an END block) was committed.
    joined,        // Enough other replicas have started a view change.
    restarted,     // This replica was the primary and has restarted (protocol rule D3).
    // A peer has lost its record of its votes, and can safely vote again only after several view changes (protocol rule
    // A4).
    recovering,
    // The view is skipped or shortened because of its primary's rank, and not because it failed (protocol rules L3,
    // L4).
    passed_over,
    state_lost,  // This replica is the primary but has lost its state, so it cannot build block headers.
};

class Pacemaker {
 public:
    Pacemaker(const Setup& setup, const Distances& distances);

    // A snapshot of the current view, from which why_leave() decides whether to replace the primary.
    struct ViewFacts {
        View view;
        std::uint64_t blocks = 0;  // Number of new blocks that this replica has accepted in this view.
        // True if the last accepted block is marked as the final block of the primary's turn (an END block, L1).
        bool end_in_chain = false;
        bool has_work = false;  // True if a client request or a block is waiting to be ordered or committed.
        // The tick at which the primary was given the oldest client request that it has not proposed yet. It is used to
        // detect a primary that omits requests. Nullopt if there is no such request.
        std::optional<std::uint64_t> left_out_since;
        std::optional<std::uint64_t> oldest_request;  // The tick at which the oldest pending request arrived.
        // True if this replica is behind and must catch up before it can judge the primary's progress.
        bool catches_up = false;
        bool may_retry_pre_vote =
            true;                // Crash mode only: true if enough time has passed to send another pre-vote request.
        bool executing = false;  // True if committed blocks are waiting to be executed on this replica.
        bool delays_requests = false;  // True if the primary's turnaround time is too long (protocol rule T7).
        // The size of the largest uncommitted block, which other replicas may still be receiving. It can delay the
        // blocks before it too, because a replica cannot count a vote that names a block that it lacks.
        std::uint64_t block_bytes = 0;
        // The size of the requests that this replica has relayed and that the primary has not proposed yet.
        std::uint64_t relayed_bytes = 0;
    };

    // ---- Views
    void start(View view, std::uint64_t tick);
    // Records that this replica is starting a view change. `entered` is the last view that it entered, and `promised`
    // is the highest view that it had agreed to move to before this call. The two differ if an earlier view change is
    // unfinished.
    //
    // `by_plan` is true if the view change is a planned rotation: the primary's turn has ended, or a peer that has lost
    // its votes needs a new view. A planned rotation does not increase the timeout backoff.
    void left_view(ViewChangeReason why, View entered, View promised, bool by_plan);
    // Returns the primaries that were replaced after a timeout on the way to this view.
    std::vector<ReplicaIndex> entered(const NewView& message, View former, std::uint64_t tick);
    void stop_timers();

    // ---- Events
    void record_heartbeat(ReplicaIndex peer, std::uint64_t tick);
    void note_primary_alive(ReplicaIndex primary,
                            std::uint64_t tick);  // Records a sign of life from the current primary.
    // Records that another `bytes` of a large message from the primary arrived.
    void receives(std::uint64_t tick, std::uint64_t bytes = 0);
    void progressed(std::uint64_t tick);  // Records that at least one block was committed.
    // Records a committed block. `given` holds the ticks at which the primary was given its envelopes, where known.
    void ordered(const Block& block, View view, const std::vector<std::uint64_t>& given, std::uint64_t tick);
    // Records that a block of the current view was committed, after ordered(). `appended_tick` is when this replica
    // accepted the proposal, or 0 if the block did not arrive as a proposal.
    void voted(std::uint64_t appended_tick, std::uint64_t tick);
    void executed(std::uint64_t tick) { executed_blocks_.add(tick, 1); }
    void persisting(PersistId id, std::uint64_t tick) { syncing_.emplace_back(id, tick); }
    void persisted(PersistId id, std::uint64_t tick);
    void heartbeat_sent(Height committed, std::uint64_t tick);
    // Records that this replica sent a proposal as primary, which postpones its next heartbeat.
    void proposal_sent(Height committed, std::uint64_t tick);

    // ---- Checks made on every tick
    // Returns the reason why the current primary should be replaced, or null if it should stay.
    [[nodiscard]] const char* why_leave(const ViewFacts& facts, std::uint64_t tick);
    // Returns true if the NEW-VIEW message for view `promised` is overdue (protocol rule T6). The first call starts the
    // timer, so call it only once a quorum has sent VIEW-CHANGE for that view.
    [[nodiscard]] bool new_view_overdue(View promised, bool fetches_base, std::uint64_t tick);
    // Returns true if the new primary of view `promised` may wait a little longer before it sends NEW-VIEW. It waits in
    // order to collect VIEW-CHANGE messages beyond the quorum.
    [[nodiscard]] bool new_view_may_wait(std::uint64_t tick) const;
    [[nodiscard]] bool heartbeat_due(bool leading, Height committed, std::uint64_t tick) const;
    void decay_backoff(View view, std::uint64_t tick);
    // Measures a log write that is still pending, so that a stalled disk counts before the write completes (T8).
    void watch_disk(std::uint64_t tick);
    void timed_out(std::string why) { last_time_out_ = std::move(why); }

    // ---- Queries from other components
    [[nodiscard]] bool tenure_over(std::uint64_t blocks) const;
    // Returns true if the primary has had work for a whole turn, so that the end of its view is no failure (L5).
    [[nodiscard]] bool had_full_turn() const { return rotates() && turn_.ms >= setup_.options.tenure_ms; }
    // Returns how long the oldest uncommitted block or pending request has waited in the current view.
    [[nodiscard]] std::uint64_t waited_ms() const { return turn_.waited_ms; }
    // Returns true if no message has arrived from the primary for several heartbeat intervals. In crash mode, this
    // replica then agrees when a peer suggests a view change (it grants the peer's pre-vote, as in Raft).
    [[nodiscard]] bool misses_primary(std::uint64_t tick) const;
    // Returns true if the primary has made no progress for more than half of its timeout. In crash mode, this replica
    // then agrees when a peer suggests a view change (it grants the peer's pre-vote, as in Raft).
    [[nodiscard]] bool is_stuck(View view, std::uint64_t tick) const;
    // Returns the progress timeout in ticks: how long the primary of `view` may go without a commit while work is
    // pending.
    [[nodiscard]] std::uint64_t progress_ticks(View view) const;
    // Returns the same, or the shorter timeout that applies until the view's first commit (L2).
    [[nodiscard]] std::uint64_t current_progress_ticks(View view) const;
    // Returns the time that this replica's disk needs for both voting rounds, or 0 if the disk is fast (T8).
    [[nodiscard]] std::uint64_t slow_disk_ms() const;
    // Returns the voting time that f+1 primaries have recently needed, or 0 if the votes are fast (T8).
    [[nodiscard]] std::uint64_t slow_votes_ms() const;
    // Returns for how long the oldest pending log write has been running, or 0 if none is pending.
    [[nodiscard]] std::uint64_t pending_sync_ms(std::uint64_t tick) const;
    // Returns true if no block has been committed for so long that deferred log records should be written.
    [[nodiscard]] bool is_idle(std::uint64_t tick) const;
    // Returns the currently assumed upper bound on network delay. It is used to decide whether a proposal's timestamp
    // is too old.
    [[nodiscard]] std::uint64_t message_delay_ms() const;
    // Returns the rate at which a client's request is assumed to reach this replica again, inside a proposal.
    [[nodiscard]] std::uint64_t relay_bytes_per_ms(std::uint64_t tick) const;
    // Returns true, once, after a timeout was postponed for data that a fast network would have delivered by then.
    [[nodiscard]] bool take_needs_rates() { return std::exchange(needs_rates_, false); }
    // Returns how long the current primary has been proposing blocks in this view.
    [[nodiscard]] std::uint64_t tenure_ms(std::uint64_t tick) const {
        return setup_.ms_of(tick - tenure_began_.value_or(tick));
    }
    // relay_ticks() returns how long a backup replica waits before it forwards a pending client request to the primary.
    // relay_again_ticks() returns how long it waits before forwarding the same request again (protocol rule C2).
    [[nodiscard]] std::uint64_t relay_ticks(std::uint64_t tick) const;
    [[nodiscard]] std::uint64_t relay_again_ticks(View view, std::uint64_t relayed_bytes) const;
    [[nodiscard]] std::uint64_t last_commit() const { return last_commit_; }
    [[nodiscard]] std::uint64_t entered_tick() const { return entered_tick_; }
    void fill(Status& status, View view, std::uint64_t tick) const;

 private:
    void begin_tenure(ReplicaIndex former, ReplicaIndex primary, std::uint64_t tick);
    [[nodiscard]] std::vector<ReplicaIndex> remember_deposed(const NewView& message, View former);
    [[nodiscard]] std::uint64_t doubled(std::uint64_t ms) const;
    [[nodiscard]] std::uint64_t progress_ms(View view) const { return progress_ms(view, backoff_); }
    [[nodiscard]] std::uint64_t progress_ms(View view, std::uint64_t backoff) const;
    // Returns the time that the timeouts allow for the votes on one block, or 0 if the cluster is fast (T8).
    [[nodiscard]] std::uint64_t allowance_ms() const;
    [[nodiscard]] std::uint64_t least_progress_ms() const;
    [[nodiscard]] std::uint64_t first_progress_ticks(View view) const;
    // A primary that was recently replaced after a timeout gets a shorter timeout on its next turn. Returns the lower
    // limit of that timeout.
    [[nodiscard]] std::uint64_t shortest_ms() const;
    [[nodiscard]] std::uint64_t transfer_ticks(std::uint64_t bytes) const;
    [[nodiscard]] bool is_receiving(std::uint64_t tick) const;
    [[nodiscard]] std::uint64_t retransmission_ms() const;
    [[nodiscard]] bool is_overdue(std::uint64_t waited, std::uint64_t limit, std::uint64_t for_transfer);
    [[nodiscard]] bool leaves_out(const ViewFacts& facts, std::uint64_t tick);
    void start_progress(View view, std::uint64_t tick);
    void extend_progress(View view);
    [[nodiscard]] bool silent_primary(View view, std::uint64_t tick) const;
    [[nodiscard]] std::uint64_t ticks_waited(std::uint64_t since, std::uint64_t tick) const;
    [[nodiscard]] const char* no_progress(const ViewFacts& facts, std::uint64_t tick);
    [[nodiscard]] const char* find_failure(const ViewFacts& facts, std::uint64_t tick);
    [[nodiscard]] bool rotates() const;
    [[nodiscard]] std::uint64_t grace_ms() const;
    void time_turn(const ViewFacts& facts, std::uint64_t tick);
    void adapt_deadline(ReplicaIndex primary, bool has_ended);

    const Setup& setup_;
    const Distances& distances_;
    // The following fields describe the current view.
    ReplicaIndex primary_;
    std::uint64_t entered_tick_ = 0;
    std::uint64_t last_primary_sign_ = 0;        // Tick of the last message from the primary in this view.
    std::optional<std::uint64_t> tenure_began_;  // Tick at which the first block of the view arrived.
    struct Turn {
        std::optional<std::uint64_t> began;  // Tick since which the view has had work or a block.
        std::uint64_t ms = 0, waited_ms = 0, longest_block_ms = 0;
        bool has_failed = false;  // True while a timeout other than the deadline has expired.
    };
    Turn turn_;
    std::uint64_t deadline_ms_;
    std::vector<std::uint64_t> needed_ms_;            // The deadline that each replica's latest turn needed.
    std::optional<std::uint64_t> progress_deadline_;  // Tick at which the progress timeout expires (protocol rule T1).
    std::uint64_t progress_began_ = 0;                // Tick at which the progress timer was last started.
    std::optional<std::uint64_t> stalled_since_;
    // While a large message from the primary is arriving, each chunk postpones the timeout for lack of progress. This
    // is the number of ticks from the arrival of a chunk to the new deadline.
    std::uint64_t progress_patience_ = 0;
    // Latest tick to which the progress timeout can be postponed while a large message from the primary is arriving.
    std::uint64_t progress_latest_ = 0;
    std::uint64_t received_bytes_ = 0;  // Bytes of large messages from the primary since the last commit.
    std::uint64_t transit_ticks_ = 0;   // The time by which data in transit currently extends the progress timeout.
    bool needs_rates_ = false;
    std::optional<std::uint64_t> new_view_awaited_;  // Tick since which the NEW-VIEW has been due (protocol rule T6).
    bool committed_in_view_ = true;                  // True if a block was committed in the current view.
    std::uint64_t last_commit_ = 0;
    std::uint64_t last_heartbeat_sent_ = 0;
    std::uint64_t last_sign_sent_ = 0;  // Tick at which this replica last sent a heartbeat or a proposal.
    Height announced_;                  // The committed height in the last heartbeat or proposal sent.
    // The following fields implement the exponential backoff of the timeouts (protocol rule T6).
    std::uint64_t backoff_ = 0;  // Backoff exponent k: the timeouts are multiplied by 2^k.
    // True if the timeout backoff was increased when this replica left its most recent view. The increase is undone if
    // the next NEW-VIEW shows that the view had ended by planned rotation.
    bool backoff_raised_ = false;
    std::uint64_t last_backoff_decay_ = 0;
    // The following fields hold the statistics that detect a failed or slow primary.
    std::vector<HeartbeatWindow> heartbeats_;  // Heartbeat statistics for each peer (protocol rule T4).
    Samples latencies_ms_{1024};               // The ordering latencies in this turn. They are only reported.
    std::vector<PeerSuspicion> reported_;      // Each replica's latency as primary, and how often it was replaced.
    std::uint64_t block_ms_;                   // The time from accepting the latest block to committing it.
    LatelyAdded committed_bytes_;
    LatelyAdded receiving_;  // Counts the ticks in which a large message from the primary was arriving.
    LatelyAdded executing_;  // Counts the ticks in which committed blocks waited for the executor.
    LatelyAdded executed_blocks_;
    std::uint64_t last_piece_ = 0;
    // The last f primaries that were replaced after a timeout. They get a shorter timeout on their next turn.
    std::deque<ReplicaIndex> suspects_;
    // The primaries that timed out since this replica last entered a view. Its length is limited to the cluster size.
    std::vector<ReplicaIndex> left_by_time_out_;
    // Tick at which this replica stopped being the primary. Set only if it was the primary of the previous view.
    std::optional<std::uint64_t> led_until_;
    // Pending log writes, with the tick at which each started.
    std::deque<std::pair<PersistId, std::uint64_t>> syncing_;
    RecentPeak sync_ms_;
    VotingTimes voting_times_;
    std::string last_time_out_;
};

}  // namespace loyal::consensus
