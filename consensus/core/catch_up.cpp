#include "consensus/core/catch_up.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"

namespace loyal::consensus {
namespace {

constexpr std::size_t unsynced_max = 16;  // Maximum pending log writes, each of which holds at most one response.
// A proposal may arrive this many times slower than expected, because the backup replicas get unequal shares.
constexpr std::uint64_t rate_tolerance = 2;
// After an announcement, nothing shows that the proposal is arriving until this much of it has. The value must equal
// wire::fragment_bytes, which is defined in a higher layer.
constexpr std::uint64_t first_chunk_bytes = 16U << 10U;
// A request by ID is not served while more than this many bytes of earlier responses are in flight to the same peer.
constexpr std::uint64_t by_id_bytes_max = 3 * limits::fetch_bytes_max;

constexpr auto anybody = [](const auto&) { return true; };

// Returns the height of the highest block that the sender of `report` can supply.
Height supplied_by(const Heartbeat& report, const CatchUp::Position& position) {
    const bool same_view = position.in_view && report.entered == position.entered;
    return same_view ? std::max(report.committed, report.prepared) : report.committed;
}

// Returns the highest of the members' heights that w of them reach. At least one of those members is correct.
Height reached_by_w(const Setup& setup, std::vector<std::uint64_t> heights) {
    heights.resize(setup.quorum.n);
    return Height(nth_smallest(std::move(heights), setup.quorum.n + 1 - setup.quorum.w));
}

}  // namespace

CatchUp::CatchUp(const Setup& setup, const Distances& distances)
    : setup_(setup),
      distances_(distances),
      peers_(setup.sources()),
      ranges_(setup, distances, buffer_),
      last_new_view_served_(setup.quorum.n, 0) {}

// ---- Tracking the progress of peers

void CatchUp::observe(ReplicaIndex from, const Propose& message) {
    LOYAL_ASSERT(from.value < setup_.quorum.n, "only a member proposes");
    const Header& header = message.block->header;
    Heartbeat& beat = peers_[from.value].latest;
    beat.entered = beat.promised = header.view;
    beat.prepared = header.height;
    // In crash mode a proposal can report less than is committed (rule 8c).
    beat.committed = std::max(beat.committed, message.committed);
    flow_.proposed(header.height, now_ms_);
    if (setup_.rules.has("N10-gap")) {
        const BlockPtr other = buffer_.proposal(header.height);
        buffer_.add_proposal(message.block, other != nullptr && other->header.view != header.view);
    }
}

// A backup replica sends only a few heartbeats per second but votes for every block, so its votes show its progress
// sooner. A replica that votes for a block has executed the block one window below it (N3).
void CatchUp::observe(ReplicaIndex from, const Vote& vote) {
    LOYAL_ASSERT(from.value < setup_.quorum.n, "only a member votes");
    Heartbeat& beat = peers_[from.value].latest;
    beat.prepared = std::max(beat.prepared, vote.prep.height);
    beat.committed = std::max(beat.committed, vote.com.height.minus(setup_.window));
}

void CatchUp::receives_proposal(ReplicaIndex primary, std::uint64_t bytes) {
    proposer_ = primary;
    if (setup_.rules.has("N10-transit")) {
        const std::uint64_t reach_ms = distances_.reach_ms(primary);
        const std::uint64_t rate = distances_.expected_bytes_per_ms(primary);
        const std::uint64_t first_chunk_rate = distances_.is_measured() ? bytes_per_ms(primary) : rate;
        const std::uint64_t first_chunk_ms = bytes == 0 ? first_chunk_bytes / first_chunk_rate : 0;
        // The first chunk is reported without a size and earns no time, so the wait also covers the second one. That
        // part is limited, because the progress timer may be running for a proposal that was lost.
        const std::uint64_t second_chunk_ms = std::min(first_chunk_ms, setup_.options.progress_min_ms / 4);
        const std::uint64_t slack_ms = setup_.options.heartbeat_ms + reach_ms + first_chunk_ms + second_chunk_ms;
        flow_.receives(bytes, rate / rate_tolerance, slack_ms, reach_ms, now_ms_);
    }
}

void CatchUp::receives_response(ReplicaIndex from, std::uint64_t bytes, bool is_relay) {
    if (!setup_.rules.has("N10-arrives")) {
        return;
    }
    if (!is_relay) {
        peers_[from.value].chunk_ms = now_ms_;
    }
    ranges_.receives(from, bytes, now_ms_);
    for (Rotation* rotation : {&new_view_rotation_, &body_rotation_, &repair_rotation_}) {
        if (rotation->target == from) {
            rotation->arrived_bytes = std::min<std::uint64_t>(rotation->arrived_bytes + bytes, limits::fetch_bytes_max);
            rotation->chunk_ms = now_ms_;
        }
    }
}

std::size_t CatchUp::peers_beyond(Height committed) const {
    return static_cast<std::size_t>(
        std::count_if(peers_.begin(), peers_.begin() + static_cast<std::ptrdiff_t>(setup_.quorum.n),
                      [&](const Reports& peer) { return peer.latest.committed > committed; }));
}

// ---- Deciding what is overdue

// Polling is slower during a state transfer, when responses only bring checkpoints, or blocks that go straight to the
// log.
std::uint64_t CatchUp::patience_ms(const Position& position) const {
    return position.state_lost ? setup_.ms_of(setup_.resend_ticks()) : setup_.options.heartbeat_ms;
}

// Returns true if this replica commits blocks that it received as proposals, or proposed itself.
bool CatchUp::is_fed(const Position& position) const {
    return now_ms_ - setup_.ms_of(position.last_commit) < patience_ms(position) &&
           (setup_.leads(position.entered) || flow_.proposed_within(patience_ms(position), now_ms_));
}

// Returns the time by which a peer's report may be ahead of the proposals and votes that it describes. It is 0 if
// nothing can be in transit: for a non-voter, and on a local network on which the primary has fallen silent.
std::uint64_t CatchUp::transit_ms(const Position& position) const {
    if (setup_.is_non_voter() || !setup_.rules.has("N10-transit")) {
        return 0;
    }
    const std::uint64_t heartbeat_ms = setup_.options.heartbeat_ms;
    if (is_verifying_ && position.in_view) {  // Reports still age, so the primary cannot renew this wait.
        return setup_.options.progress_min_ms + distances_.reach_ms(setup_.primary_of(position.entered));
    }
    if (distances_.is_wide_area()) {
        return heartbeat_ms + distances_.reach_ms(setup_.primary_of(position.entered));
    }
    return is_fed(position) || flow_.proposed_within(heartbeat_ms, now_ms_) ? heartbeat_ms : 0;
}

// Returns true if this replica has missed proposals, or is too far behind them to accept them.
bool CatchUp::has_gap(const Position& position) const {
    const Height reach = std::max(position.prepared, position.now.committed).plus(2 * setup_.window);
    return position.gap || (position.in_view && flow_.newest() > reach && setup_.rules.has("N10-gap"));
}

// Returns the rate that a wait for a large message from `peer` allows for.
std::uint64_t CatchUp::bytes_per_ms(ReplicaIndex peer) const {
    return std::max(distances_.expected_bytes_per_ms(peer),
                    distances_.is_wide_area() ? 0 : ConnectionEstimate::uplink_bytes_per_ms_min);
}

// Returns true if w peers have reported a height as committed for longer than one full block takes to arrive.
bool CatchUp::is_stale(const Position& position) const {
    if (awaited_ <= position.now.committed) {
        return false;
    }
    const ReplicaIndex primary = setup_.primary_of(position.entered);
    const std::uint64_t slow_start_ms =
        ProposalFlow::doublings(limits::body_bytes_target) * distances_.reach_ms(primary);
    return now_ms_ - awaited_ms_ > setup_.options.heartbeat_ms + slow_start_ms +
                                       rate_tolerance * limits::body_bytes_target / bytes_per_ms(primary);
}

void CatchUp::age_reports(const Position& position) {
    if (awaited_ <= position.now.committed) {
        std::vector<std::uint64_t> heights;
        heights.reserve(peers_.size());
        for (const Reports& peer : peers_) {
            heights.push_back(peer.latest.committed.value);
        }
        awaited_ = reached_by_w(setup_, std::move(heights));
        awaited_ms_ = now_ms_;
    }
    const std::uint64_t transit = transit_ms(position);
    if (now_ms_ - aged_ms_ < transit) {
        return;
    }
    aged_ms_ = now_ms_;
    for (Reports& peer : peers_) {
        peer.aged = transit == 0 ? peer.latest : peer.waiting;
        peer.waiting = peer.latest;
    }
}

// Determines what may be requested from each peer. A peer's report is "aged" once the messages that it describes have
// had time to arrive.
// - A missing body below the newest proposal was lost, and is requested immediately.
// - A higher body is requested once a report of it has aged, unless a large proposal is arriving.
// - While this replica is committing from proposals, w aged reports are needed. They suffice, so a primary that sends
//   proposals slowly cannot hold this replica back.
// - While chunks of a proposal arrive, however slowly, w reports are needed too. Of the primary's report, only the
//   committed height counts. The primary is not asked, because its response would share a connection with the proposal.
// - No bodies are requested while the missing blocks seem to be arriving, until the reports are stale.
RangeScheduler::Demand CatchUp::demand(const Position& position) const {
    const Height committed = position.now.committed;
    const std::uint64_t transit = transit_ms(position);
    const auto aged_of = [&](const Reports& peer) { return transit == 0 ? peer.latest : peer.aged; };
    std::vector<std::uint64_t> latest_heights, aged_heights, witnessed_heights;
    const Reports* const primary = &peers_[setup_.primary_of(position.entered).value];
    for (const Reports& peer : peers_) {
        witnessed_heights.push_back(
            (&peer == primary ? aged_of(peer).committed : supplied_by(aged_of(peer), position)).value);
        latest_heights.push_back(supplied_by(peer.latest, position).value);
        aged_heights.push_back(aged_of(peer).committed.value);
    }
    const Height reported = reached_by_w(setup_, std::move(latest_heights));
    const Height newest = position.in_view && setup_.rules.has("N10-gap") ? flow_.newest() : Height();
    const bool gap = has_gap(position);
    const std::uint64_t idle_ms = now_ms_ - setup_.ms_of(position.last_commit);
    Height overdue_max = is_fed(position) ? reached_by_w(setup_, std::move(aged_heights)) : Height(limits::height_max);
    if (idle_ms < patience_ms(position) && !setup_.rules.has("N10-behind")) {
        overdue_max = Height();
    }
    const bool has_chunks = flow_.has_chunks(now_ms_);
    const Height witnessed =
        has_chunks ? reached_by_w(setup_, std::move(witnessed_heights)) : Height(limits::height_max);
    const bool awaits_proposal = flow_.is_arriving(now_ms_) && !is_stale(position) &&
                                 reported <= std::max(flow_.newest(), committed).plus(4 * setup_.window);
    // A block that is held but not accepted may be waiting for a prepare certificate, which comes with the headers.
    const bool lacks_votes =
        idle_ms >= patience_ms(position) + transit && buffer_.proposal(position.prepared.next()) != nullptr;

    RangeScheduler::Demand wanted;
    wanted.now_ms = now_ms_;
    wanted.view = position.entered;
    wanted.committed = committed;
    wanted.accepted = position.base_ready ? position.prepared : committed;
    wanted.horizon = std::max({reported, buffer_.top(), newest});
    wanted.primary = setup_.is_non_voter() ? std::nullopt : std::optional(setup_.primary_of(position.entered));
    wanted.pause_ms = patience_ms(position);
    wanted.timeout_ms = position.timeout_ms;
    const bool may_wait = !is_stale(position);
    const bool is_served = is_being_served() || awaits_senders();
    for (const Reports& peer : peers_) {
        const Heartbeat aged = aged_of(peer);
        const Height overdue = std::min(supplied_by(aged, position), overdue_max);
        const Height lost = std::min(supplied_by(peer.latest, position), newest);
        const Height proven = gap ? peer.latest.committed : std::min(aged.committed, overdue_max);
        const bool waits = awaits_proposal || (has_chunks && &peer == primary);
        const Height bodies = waits ? lost : std::max(lost, std::min(overdue, witnessed));
        wanted.offers.push_back({may_wait && (is_served || is_serving(peer)) ? Height() : bodies,
                                 lacks_votes && overdue > position.prepared ? std::max(proven, overdue) : proven,
                                 peer.latest});
    }
    return wanted;
}

// ---- Sending requests

// Returns the next peer in round-robin order whose reports satisfy `ahead`, and that is due to be asked for the block
// at `wanted` again.
template <class Ahead>
std::optional<ReplicaIndex> CatchUp::next_peer(Rotation& rotation, const Position& position, Height wanted,
                                               const Ahead& ahead) const {
    for (std::size_t i = 1; i <= peers_.size(); ++i) {
        const std::size_t candidate = (rotation.turn + i) % peers_.size();
        const bool is_there = candidate < setup_.quorum.n || peers_[candidate].latest.committed.value != 0;
        FetchBackoff& backoff = rotation.backoffs[candidate];
        backoff.set_subject(
            {position.entered.value, peers_[candidate].latest.entered.value, wanted.value, position.missing.size()});
        if (is_there && candidate != setup_.options.self.value && ahead(peers_[candidate]) && !backoff.waits(now_ms_)) {
            backoff.add(now_ms_);
            rotation.turn = candidate;
            return ReplicaIndex(static_cast<std::uint16_t>(candidate));
        }
    }
    return std::nullopt;
}

// Returns true if the next peer may be asked, because the last one has had `interval_ms`, a round trip, and the time
// for the data that it has sent. The connections to the other peers bound that round trip and rate. The data may
// be padding, so it earns at most `earned_ms_max`.
bool CatchUp::is_due(const Rotation& rotation, std::uint64_t interval_ms, std::uint64_t earned_ms_max) const {
    if (!rotation.target) {
        return now_ms_ >= interval_ms;
    }
    const ReplicaIndex peer = *rotation.target;
    const std::uint64_t round_trip_ms =
        std::min(distances_.of(peer).overdue_us() / 1'000, 2 * distances_.reach_ms(peer));
    const std::uint64_t earned_ms =
        rotation.requested_ms + std::min(rotation.arrived_bytes / bytes_per_ms(peer), earned_ms_max);
    const std::uint64_t verified_ms = rotation.chunk_ms + rotation.arrived_bytes / limits::bytes_per_ms_min;
    return now_ms_ >= std::min(earned_ms, verified_ms) + interval_ms + round_trip_ms;
}

// Returns true if a large message is arriving from a peer that was asked for the missing blocks. Relays do not count,
// because a client can cause them. Returns false in crash mode, where the message may be a proposal of the awaited
// view.
bool CatchUp::is_serving(const Reports& peer) const {
    const std::uint64_t gap_ms = setup_.options.heartbeat_ms + first_chunk_bytes / distances_.lowest_bytes_per_ms();
    return !setup_.crash_mode && peer.is_queried && peer.chunk_ms && now_ms_ - *peer.chunk_ms < gap_ms;
}

// Returns true if w peers are serving this replica. One of them is correct, so a further request would probably only
// put another copy on the same downlink.
bool CatchUp::is_being_served() const {
    const auto members = std::span(peers_).first(setup_.quorum.n);
    const auto sending = std::ranges::count_if(members, [&](const Reports& peer) { return is_serving(peer); });
    return std::cmp_greater_equal(sending, setup_.quorum.w);
}

// Returns true if the missing blocks seem to be arriving, and only the peer that was asked last has not begun to send.
// A request for a range would then fetch them twice.
bool CatchUp::awaits_senders() const {
    const Reports* const last = body_rotation_.target ? &peers_[body_rotation_.target->value] : nullptr;
    const auto serves = [&](const Reports& peer) { return is_serving(peer); };
    const auto has_failed = [&](const Reports& peer) { return peer.is_queried && &peer != last && !serves(peer); };
    return std::ranges::any_of(peers_, serves) && std::ranges::none_of(peers_, has_failed);
}

FetchRequest CatchUp::start_request(Rotation& rotation, ReplicaIndex peer, Fetch what) const {
    rotation = {rotation.turn, peer, now_ms_, now_ms_, 0, std::move(rotation.backoffs)};
    return {peer, std::move(what)};
}

std::vector<FetchRequest> CatchUp::due_requests(const Position& position) {
    LOYAL_ASSERT(setup_.ms_of(position.now.tick) >= now_ms_, "ticks must not go back");
    now_ms_ = setup_.ms_of(position.now.tick);
    committed(position.now.committed);
    age_reports(position);
    std::vector<FetchRequest> requests;
    // The wait for a peer is extended while it sends data. This cap keeps all Byzantine peers together from gaining
    // half of the view's timeout that way.
    const std::uint64_t earned_ms_max = position.timeout_ms / (2 * setup_.quorum.w);
    const auto in_later_view = [&](const Reports& peer) {
        return std::min(peer.aged.entered, peer.latest.entered) > position.entered;
    };
    if (std::ranges::any_of(peers_, in_later_view) && takes_more(position) &&
        is_due(new_view_rotation_, patience_ms(position), earned_ms_max)) {
        if (const auto peer = next_peer(new_view_rotation_, position, Height(), in_later_view)) {
            requests.push_back(start_request(new_view_rotation_, *peer, {Fetch::What::new_view, Height(), {}}));
        }
    }
    if (!position.missing.empty() && takes_more(position) && !is_being_served() &&
        is_due(body_rotation_, patience_ms(position), earned_ms_max)) {
        if (const auto peer = next_body_source(position)) {
            requests.push_back(start_request(body_rotation_, *peer, want_bodies(position.missing)));
        }
    }
    for (FetchRequest& request : ranges_.plan(demand(position))) {
        requests.push_back(std::move(request));
    }
    if (auto repair_request = request_repair(position)) {
        requests.push_back(std::move(*repair_request));
    }
    for (const FetchRequest& request : requests) {
        const bool only_headers = request.what.what == Fetch::What::committed && request.what.blocks_max == 0;
        peers_[request.to.value].is_queried |= !only_headers;
    }
    for (Reports& peer : peers_) {
        peer.is_queried = peer.is_queried && !position.missing.empty();
    }
    return requests;
}

// A peer that has just delivered a block by its ID is asked for the blocks that are still missing. That does not
// postpone the next peer's turn, so that one peer cannot monopolize this replica with small responses.
std::vector<FetchRequest> CatchUp::follow_up(const Position& position) {
    committed(position.now.committed);
    has_news_ = false;
    std::vector<FetchRequest> requests = ranges_.plan(demand(position));
    const auto source = std::exchange(body_source_, std::nullopt);
    if (source && !position.missing.empty()) {
        requests.push_back({*source, want_bodies(position.missing)});
    }
    return requests;
}

void CatchUp::entered(const NewView& message) {
    wanted_.clear();
    siblings_.clear();
    keeps_sibling_ = false;
    new_view_rotation_.target.reset();
    body_rotation_.target.reset();
    buffer_.drop_proposals_above(message.base.block.height);
    needs_base(message);
    // The proposal that is still arriving is probably a missing block, so it counts as the response to a first request.
    if (flow_.has_chunks(now_ms_) && !setup_.crash_mode && setup_.rules.has("N10-arrives")) {
        body_rotation_ = {body_rotation_.turn, proposer_, now_ms_, now_ms_, 0, {}};
        peers_[proposer_.value].is_queried = true;
        std::ranges::stable_partition(base_reporters_, [&](ReplicaIndex reporter) { return reporter == proposer_; });
    }
    flow_ = {};
}

void CatchUp::needs_base(const NewView& message) {
    base_reporters_.clear();
    body_rotation_.backoffs.clear();
    for (const ViewChange& change : message.view_changes) {
        if (!setup_.is_self(change.voter) && change.last_prep.block.height >= message.base.block.height) {
            base_reporters_.push_back(change.voter);
        }
    }
}

std::optional<ReplicaIndex> CatchUp::next_body_source(const Position& position) {
    if (base_reporters_.empty()) {
        return next_peer(body_rotation_, position, position.missing.front().height, anybody);
    }
    const ReplicaIndex reporter = base_reporters_.back();
    base_reporters_.pop_back();
    return reporter;
}

// Requests many bodies in one FETCH. A base above the highest lock can need up to two windows of blocks that only one
// correct replica holds, and the view's timer is already running.
Fetch CatchUp::want_bodies(const std::vector<BlockRef>& missing) {
    LOYAL_ASSERT(!missing.empty(), "a request by ID must name a block");
    Fetch fetch{Fetch::What::by_id, Height(), {}};
    for (std::size_t i = 0; i < std::min(missing.size(), limits::fetch_ids_max); ++i) {
        wanted_.emplace(missing[i].id, missing[i].height);
        fetch.ids.push_back(missing[i].id);
    }
    return fetch;
}

// A voter is asked even if another one was asked for the same block, because that one may withhold it.
std::optional<Fetch> CatchUp::request_sibling(MemberIndex voter, View view, const BlockRef& block) {
    if (!siblings_.emplace(voter, Sibling{view, block}).second) {
        return std::nullopt;
    }
    return Fetch{Fetch::What::by_id, Height(), {block.id}};
}

bool CatchUp::awaits_sibling(ReplicaIndex from, const Block& block) const {
    const auto found = siblings_.find(from);
    return found != siblings_.end() && !found->second.has_arrived && found->second.block.id == block.id;
}

// ---- Using responses

// A block without a certificate is buffered only if it can matter: any replica can sign blocks for a view that it would
// lead, and a buffered block keeps its height from being fetched until a certified header contradicts it.
void CatchUp::answered(ReplicaIndex from, const Blocks& message, const Position& position,
                       const FetchedBlocks::Lookup& known) {
    committed(position.now.committed);
    peers_[from.value].chunk_ms.reset();
    buffer_.add_certified(setup_.context, message, known);
    bool may_be_by_id = false;
    for (const BlockPtr& block : message.blocks) {
        const Header& header = block->header;
        const bool is_wanted = wanted_.contains(block->id) || awaits_sibling(from, *block);
        may_be_by_id = may_be_by_id || is_wanted;
        const bool of_view = position.in_view && header.view == position.entered;
        const bool is_near = header.height <= std::max(buffer_.top(), position.prepared).plus(4 * setup_.window);
        const bool below_base = !position.missing.empty() && header.height <= position.missing.front().height;
        if (is_near && (of_view || below_base || setup_.is_non_voter()) && (!is_wanted || below_base)) {
            buffer_.add_proposal(block, false);
        }
    }
    for (Rotation* rotation : {&new_view_rotation_, &body_rotation_, &repair_rotation_}) {
        if (rotation->target == from) {
            rotation->arrived_bytes = 0;
        }
    }
    if (from == setup_.primary_of(position.entered)) {
        flow_.completed();
    }
    ranges_.answered(from, message, may_be_by_id, demand(position));
    has_news_ = true;
}

// The block is buffered like a block from a response, because its ID may not be known yet as an ancestor of the base.
void CatchUp::on_late_proposal(ReplicaIndex from, const BlockPtr& block, const Position& position) {
    const Header& header = block->header;
    const bool was_arriving = header.view == position.entered && from == proposer_ && flow_.has_chunks(now_ms_);
    const bool below_base = !position.missing.empty() && header.height <= position.missing.front().height;
    if (was_arriving) {
        flow_.completed();
    }
    if (was_arriving || (below_base && peers_[from.value].is_queried)) {
        committed(position.now.committed);
        buffer_.add_proposal(block, false);
    }
}

void CatchUp::committed(Height height) {
    has_news_ = has_news_ || buffer_.certified(height) != nullptr;
    buffer_.committed(height);
}

bool CatchUp::takes_more(const Position& position) const {
    return position.state_lost
               ? position.unsynced <= unsynced_max
               : position.now.committed <= position.now.executed.plus(4 * setup_.window + limits::fetch_blocks_max);
}

// A vote can name any block ID, so the fetched block must have the view and height that the vote claimed. A block with
// another view or height might never be pruned from memory. One sibling is kept, because the others may commit it.
// Further ones would let a Byzantine primary store a block for each voter, and are only examined for evidence.
bool CatchUp::take_sibling(ReplicaIndex from, const Block& block) {
    if (!awaits_sibling(from, block)) {
        return false;
    }
    Sibling& sibling = siblings_.at(from);
    sibling.has_arrived = true;
    const bool matches_expected = block.header.height == sibling.block.height && block.header.view == sibling.view;
    return (matches_expected || !setup_.rules.has("N10-wanted")) && !std::exchange(keeps_sibling_, true);
}

bool CatchUp::take_wanted(ReplicaIndex from, const Block& block) {
    const bool is_kept_sibling = take_sibling(from, block);
    const auto found = wanted_.find(block.id);
    if (found == wanted_.end()) {
        return is_kept_sibling;
    }
    const bool matches_expected = block.header.height == found->second;
    wanted_.erase(found);
    if (matches_expected) {
        body_source_ = from;
    }
    return matches_expected || is_kept_sibling || !setup_.rules.has("N10-wanted");
}

void CatchUp::log_damaged(const std::vector<BlockRef>& blocks) {
    damaged_.clear();
    if (!setup_.rules.has("A6-repair")) {
        return;
    }
    for (const BlockRef& block : blocks) {
        if (!block.id.is_zero()) {
            damaged_.emplace(block.id, block.height);
        }
    }
}

// Requests the lowest corrupt block from each peer in turn, because a peer may have truncated the block or may have a
// corrupt copy too. A header that a state transfer needs is requested in the same way.
std::optional<FetchRequest> CatchUp::request_repair(const Position& position) {
    if ((damaged_.empty() && !position.missing_header) ||
        !is_due(repair_rotation_, setup_.ms_of(setup_.resend_ticks()), setup_.options.progress_max_ms)) {
        return std::nullopt;
    }
    Fetch fetch{Fetch::What::committed, position.missing_header.value_or(Height()), {}, 1, limits::fetch_bytes_max};
    if (!damaged_.empty()) {
        const auto [lowest, highest] =
            std::ranges::minmax_element(damaged_, [](const auto& a, const auto& b) { return a.second < b.second; });
        fetch.from = lowest->second;
        fetch.blocks_max = static_cast<std::uint32_t>(
            std::min<std::uint64_t>(highest->second.value - lowest->second.value + 1, limits::fetch_blocks_max));
    }
    const auto peer = next_peer(repair_rotation_, position, fetch.from, anybody);
    return peer ? std::optional(start_request(repair_rotation_, *peer, fetch)) : std::nullopt;
}

// The core does not see the send queue, so a response counts as in flight for its estimated transfer time.
bool CatchUp::may_send_by_id(ReplicaIndex to, const crypto::Digest& first, std::uint64_t bytes) {
    Served& served = served_by_id_[to];
    const std::uint64_t rate =
        std::max(distances_.shared_bytes_per_ms(to), ConnectionEstimate::uplink_bytes_per_ms_min);
    const std::uint64_t busy_ms = served.until_ms - std::min(served.until_ms, now_ms_);
    if (busy_ms * rate > by_id_bytes_max || (busy_ms > 0 && served.first == first)) {
        return false;
    }
    served = {first, now_ms_ + busy_ms + bytes / rate};
    return true;
}

bool CatchUp::may_send_new_view(ReplicaIndex to, std::uint64_t tick) {
    LOYAL_ASSERT(to.value < last_new_view_served_.size(), "only a member may fetch a NEW-VIEW");
    std::uint64_t& served = last_new_view_served_[to.value];
    if (served != 0 && tick - served < setup_.ticks_of(1'000)) {
        return false;
    }
    served = tick;
    return true;
}

}  // namespace loyal::consensus
