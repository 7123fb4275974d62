// CatchUp decides which blocks or NEW-VIEW message this replica is missing, and from which peer to request them with a
// FETCH message (protocol.md N10). It also fetches replacements for corrupt blocks in the local log (A6). It tracks the
// progress that peers report, and paces each kind of FETCH request separately. It has these parts:
//
//   FetchedBlocks   the blocks that arrived before they can be used
//   ProposalFlow    the proposals that are in transit, and need not be fetched
//   RangeScheduler  which range of heights is requested from which peer
//   BlockSource     the outstanding requests to one peer, and their timeouts
//
// The consensus core informs this class of peers' heartbeats, responses to FETCH, and corrupt blocks. The core then
// sends the requests that this class returns, and commits the fetched blocks itself.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "consensus/core/distances.h"
#include "consensus/core/fetch/proposal_flow.h"
#include "consensus/core/range_scheduler.h"
#include "consensus/core/setup.h"

namespace loyal::consensus {

class CatchUp {
 public:
    CatchUp(const Setup& setup, const Distances& distances);

    // A snapshot of this replica's progress, from which CatchUp decides what to fetch.
    struct Position {
        Now now;
        View entered;
        bool in_view = false;
        bool base_ready = false;
        Height prepared;
        bool gap = false;  // True if this replica missed some proposals of the current view and has to fetch them.
        bool state_lost = false;
        std::optional<Height> missing_header;  // See Checkpoints::missing_header().
        std::size_t unsynced = 0;              // Number of log writes that are not durable yet.
        std::uint64_t last_commit = 0;         // Tick of the last commit.
        std::uint64_t timeout_ms = 0;          // The current progress timeout of the view.
        std::vector<BlockRef> missing;         // Blocks whose bodies this replica needs in order to vote or commit.
    };

    // ---- Tracking the progress of peers
    void observe(ReplicaIndex from, const Heartbeat& message) { peers_[from.value].latest = message; }
    // Buffers a proposal of the current view. It also updates the primary's progress, because a primary that is
    // proposing sends fewer heartbeats.
    void observe(ReplicaIndex from, const Propose& message);
    // Updates the recorded progress of peer `from`, using a vote that the peer cast in this replica's current view.
    void observe(ReplicaIndex from, const Vote& vote);
    // Records that `bytes` more of a large proposal from `primary` have arrived, or with 0 that one was announced.
    void receives_proposal(ReplicaIndex primary, std::uint64_t bytes);
    // Records that `bytes` more of another large message have arrived, which may be the response to a FETCH.
    // A relay does not show that the peer is serving this replica.
    void receives_response(ReplicaIndex from, std::uint64_t bytes, bool is_relay = false);
    void set_verifying(bool is_verifying) { is_verifying_ = is_verifying; }
    [[nodiscard]] std::size_t peers_beyond(Height committed) const;

    // ---- Sending requests
    // Returns the FETCH requests that are due. Called once per tick.
    [[nodiscard]] std::vector<FetchRequest> due_requests(const Position& position);
    // Returns true if a response has arrived, or buffered blocks were committed, since the last call of follow_up().
    [[nodiscard]] bool has_news() const { return has_news_; }
    // Returns the requests that need not wait for the next tick.
    [[nodiscard]] std::vector<FetchRequest> follow_up(const Position& position);
    // Returns a request to fetch `block` from `voter`. Call it when that peer has voted for `block` in the current
    // `view`, but this replica has a different block at the same height. The two blocks together may prove that the
    // primary equivocated. Returns nullopt if `voter` was already asked in this view.
    [[nodiscard]] std::optional<Fetch> request_sibling(MemberIndex voter, View view, const BlockRef& block);
    // Checks a block that arrived from peer `from`. Returns true if this replica requested the block by its ID, and the
    // block has the height and view that were expected when the request was made. The request is then no longer
    // pending. Of the blocks that request_sibling() requested, it returns true for only one in each view.
    [[nodiscard]] bool take_wanted(ReplicaIndex from, const Block& block);
    // Called when this replica enters a new view. Cancels the pending requests for individual blocks, and calls
    // needs_base().
    void entered(const NewView& message);
    // The NEW-VIEW `message` names the block that its view starts from, and contains VIEW-CHANGE messages in which
    // peers report their last accepted block. Peers that reported at least the starting block's height are the first to
    // be sent a request for it.
    void needs_base(const NewView& message);
    // Returns true if the buffered blocks and the outstanding requests for individual blocks are within their memory
    // limits. The second limit allows for the blocks needed to start a new view, and the blocks lost from the local
    // log.
    [[nodiscard]] bool within_bounds() const {
        return wanted_.size() <= 8 * setup_.window + 2 && buffer_.within_bounds();
    }

    // ---- Using responses
    // Buffers the blocks of a verified response. `known` finds the blocks that this replica already has.
    void answered(ReplicaIndex from, const Blocks& message, const Position& position,
                  const FetchedBlocks::Lookup& known);
    // Buffers a proposal of a view that this replica has left, if it was arriving at that time, or if it may be a
    // missing block and `from` was asked for missing blocks.
    void on_late_proposal(ReplicaIndex from, const BlockPtr& block, const Position& position);
    [[nodiscard]] const FetchedBlocks& buffer() const { return buffer_; }
    // Drops the buffered blocks up to the committed height.
    void committed(Height height);
    // Returns true if this replica has capacity to commit more fetched blocks. Normally it has none while too many
    // blocks are waiting to be executed. During a state transfer, it has none while too many log writes are pending.
    [[nodiscard]] bool takes_more(const Position& position) const;

    // ---- Repairing the local log (protocol rule A6)
    // Sets the list of committed blocks that cannot be read from the log, replacing the previous list.
    void log_damaged(const std::vector<BlockRef>& blocks);
    // Returns true if this block is corrupt in the local log, and removes it from the list of blocks to repair.
    [[nodiscard]] bool take_damaged(const crypto::Digest& id) { return damaged_.erase(id) > 0; }

    // ---- Responding to peers
    // A peer that missed a view change can request the current view's NEW-VIEW message. Returns true if that message
    // may be sent to peer `to` now. Each peer gets it at most once per second, because a tiny request triggers a large
    // response.
    [[nodiscard]] bool may_send_new_view(ReplicaIndex to, std::uint64_t tick);
    // Returns true if blocks that peer `to` requested by ID, which start with `first` and have `bytes`, may be sent
    // now. It returns false while too much, or the same response, is probably still in flight.
    [[nodiscard]] bool may_send_by_id(ReplicaIndex to, const crypto::Digest& first, std::uint64_t bytes);

 private:
    // A peer's reports of its progress. A report can overtake the messages that it describes, so it is acted on only
    // when those have had time to arrive.
    struct Reports {
        Heartbeat latest;
        Heartbeat waiting;                      // The latest report at the time `aged_ms_`.
        Heartbeat aged;                         // The report that was waiting before that.
        std::optional<std::uint64_t> chunk_ms;  // When a chunk of a large message other than a relay last arrived.
        bool is_queried = false;  // True if the peer was asked for more than headers since blocks became missing.
    };
    // The last request of a kind that goes to one peer at a time, in round-robin order. Each kind has its own order, so
    // a Byzantine peer that manages to be chosen for one kind cannot influence the choice for the others.
    struct Rotation {
        std::size_t turn = 0;
        std::optional<ReplicaIndex> target;
        std::uint64_t requested_ms = 0, chunk_ms = 0;
        std::uint64_t arrived_bytes = 0;               // The size of the chunks that have arrived from that peer since.
        std::map<std::size_t, FetchBackoff> backoffs;  // By replica index.
    };

    [[nodiscard]] std::uint64_t patience_ms(const Position& position) const;
    [[nodiscard]] std::uint64_t transit_ms(const Position& position) const;
    [[nodiscard]] bool is_fed(const Position& position) const;
    [[nodiscard]] bool has_gap(const Position& position) const;
    [[nodiscard]] std::uint64_t bytes_per_ms(ReplicaIndex peer) const;
    [[nodiscard]] bool is_stale(const Position& position) const;
    void age_reports(const Position& position);
    [[nodiscard]] RangeScheduler::Demand demand(const Position& position) const;
    template <class Ahead>
    [[nodiscard]] std::optional<ReplicaIndex> next_peer(Rotation& rotation, const Position& position, Height wanted,
                                                        const Ahead& ahead) const;
    [[nodiscard]] bool is_due(const Rotation& rotation, std::uint64_t interval_ms, std::uint64_t earned_ms_max) const;
    [[nodiscard]] bool is_serving(const Reports& peer) const;
    [[nodiscard]] bool is_being_served() const;
    [[nodiscard]] bool awaits_senders() const;
    [[nodiscard]] FetchRequest start_request(Rotation& rotation, ReplicaIndex peer, Fetch what) const;
    [[nodiscard]] std::optional<ReplicaIndex> next_body_source(const Position& position);
    [[nodiscard]] Fetch want_bodies(const std::vector<BlockRef>& missing);
    [[nodiscard]] bool awaits_sibling(ReplicaIndex from, const Block& block) const;
    [[nodiscard]] bool take_sibling(ReplicaIndex from, const Block& block);
    [[nodiscard]] std::optional<FetchRequest> request_repair(const Position& position);

    const Setup& setup_;
    const Distances& distances_;
    std::uint64_t now_ms_ = 0;  // The time of the last tick.
    std::vector<Reports> peers_;
    std::uint64_t aged_ms_ = 0;
    // A height that w peers have reported as committed, and since when. It is replaced once it is committed here.
    Height awaited_;
    std::uint64_t awaited_ms_ = 0;
    ProposalFlow flow_;
    ReplicaIndex proposer_;  // The sender of the chunks that `flow_` has recorded.
    FetchedBlocks buffer_;
    RangeScheduler ranges_;
    bool has_news_ = false;
    bool is_verifying_ = false;                // See Tick::is_verifying_proposal.
    std::map<crypto::Digest, Height> wanted_;  // Missing blocks that were requested by ID and have not arrived.
    // The peers to try first when fetching the block that the current view starts from (its base). Their VIEW-CHANGE
    // messages reported an accepted block at that height or above. A peer is removed from the list when it is sent a
    // request.
    std::vector<ReplicaIndex> base_reporters_;
    // The peer that has just delivered a requested block. Any blocks still missing are requested from it next.
    std::optional<ReplicaIndex> body_source_;
    Rotation new_view_rotation_, body_rotation_, repair_rotation_;
    struct Served {
        crypto::Digest first;        // The first block of the last response.
        std::uint64_t until_ms = 0;  // The time at which all responses should have been sent.
    };
    std::map<ReplicaIndex, Served> served_by_id_;
    // The block that each voter was asked for in the current view. A vote is only a claim, so it is kept apart from
    // `wanted_` and from the votes of other replicas.
    struct Sibling {
        View view;
        BlockRef block;
        bool has_arrived = false;
    };
    std::map<ReplicaIndex, Sibling> siblings_;
    bool keeps_sibling_ = false;                       // True once take_wanted() has returned true for one of them.
    std::vector<std::uint64_t> last_new_view_served_;  // For each peer, the tick at which it was last sent a NEW-VIEW.
    std::map<crypto::Digest, Height> damaged_;         // Committed blocks that are corrupt in the local log.
};

}  // namespace loyal::consensus
