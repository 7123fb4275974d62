#include "consensus/core/amnesia.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "crypto/canonical.h"

namespace loyal::consensus {
namespace {

constexpr std::uint64_t answer_ms = 1'000;  // Minimum time between two responses to the same peer (A3).
// A peer counts as recovering for this long after its last RECOVER (A4).
constexpr std::uint64_t recovering_heartbeats = 12;

using Rank = std::pair<std::int64_t, std::uint64_t>;

Rank rank_in(View view, const BlockRef& block) {
    return {LockView(view).value, block.height.value};
}

// Returns true if an echoed vote goes beyond the local voting state, comparing by view and then by height. A replica
// votes for one chain per view, so a different block at the same rank also indicates a lost vote.
bool beyond(Rank reported_rank, const BlockRef& reported, Rank own_rank, const BlockRef& own) {
    return reported_rank > own_rank || (reported_rank == own_rank && reported.id != own.id);
}

}  // namespace

bool Amnesia::forgot(const VotingState& decided, const Vote& vote) {
    const Prepared& prep = decided.prep;
    return vote.view > decided.entered ||
           beyond(rank_in(vote.view, vote.prep), vote.prep, rank_in(prep.view, prep.block), prep.block) ||
           (vote.has_commit() &&
            beyond(rank_in(vote.view, vote.com), vote.com, decided.lock.rank(), decided.lock.block));
}

bool Amnesia::forgot(const VotingState& decided, const ViewChange& change) {
    return change.new_view > decided.promised || change.lock.rank() > decided.lock.rank() ||
           rank_in(change.last_prep.view, change.last_prep.block) > rank_in(decided.prep.view, decided.prep.block);
}

// ---- While this replica is amnesiac

void Amnesia::restart() {
    nonce_ = request_tick_ = 0;
    highest_.reset();
    std::ranges::fill(proven_, std::nullopt);
}

// The nonce is a hash of the replica index, the time and the tick, because the core has no random source. It only has
// to distinguish this process's requests from those of the previous process: every connection has fresh keys, which
// already prevents the replay of old responses.
std::optional<Recover> Amnesia::next_request(std::uint64_t tick, std::uint64_t wall_ms) {
    if (nonce_ != 0 && tick - request_tick_ < setup_.resend_ticks()) {
        return std::nullopt;
    }
    if (nonce_ == 0) {
        crypto::CanonicalWriter seed;
        seed.number(setup_.options.self.value);
        seed.number(wall_ms);
        seed.number(tick);
        const crypto::Digest digest = crypto::digest_of("recover", seed.view());
        nonce_ = crypto::CanonicalReader(digest.view()).number<std::uint64_t>() | 1U;
    }
    request_tick_ = tick;
    LOYAL_ASSERT(nonce_ != 0, "peers take the nonce 0 for a request of an ECHO");
    return Recover{nonce_};
}

View Amnesia::forgotten_up_to(View highest) const {
    return highest.plus(setup_.rules.has("A5-M2") ? 2 : 0);
}

// The verifier has checked that a correct replica promised the proven view. Only each peer's first response counts.
// Later responses reflect the view changes made for this recovery, and would keep raising the target.
std::optional<View> Amnesia::answered(MemberIndex from, const RecoverAck& message) {
    LOYAL_ASSERT(!setup_.is_self(from), "A3: an amnesiac's own view must not count");
    if (highest_ || nonce_ == 0 || message.nonce != nonce_) {
        return std::nullopt;
    }
    auto& first = proven_[from];
    first = first.value_or(message.proven);
    View highest;
    std::size_t answers = 0;
    for (const auto& view : proven_) {
        answers += view ? 1U : 0U;
        highest = std::max(highest, view.value_or(View()));
    }
    if (answers < setup_.quorum.n - setup_.quorum.q + setup_.quorum.fb + 1) {
        return std::nullopt;
    }
    highest_ = highest;
    return highest.plus(2);
}

// Recovery needs a lock from a view above every view in which this replica may have voted. The lock's prepare
// certificate was formed without this replica, which was silent. In crash mode, accepting that view's base or one of
// its blocks is equivalent (rule 8a). The genesis lock is never enough, even if nothing was committed: a VIEW-CHANGE
// that reports it could contradict a lost commit vote, which would be evidence against this replica (E4).
std::optional<View> Amnesia::silent_view(const VotingState& decided) const {
    if (!highest_ || decided.lock.view.before(forgotten_up_to(*highest_).next())) {
        return std::nullopt;
    }
    return View(static_cast<std::uint64_t>(decided.lock.view.value));
}

// ---- Helping amnesiac peers

void Amnesia::request_received(MemberIndex from, const Recover& message, std::uint64_t tick) {
    PeerRequest& request = requests_[from];
    request.nonce = message.nonce;
    request.received_tick = tick;
    request.open = true;
}

std::optional<std::uint64_t> Amnesia::pending_nonce(MemberIndex from, std::uint64_t tick) const {
    const PeerRequest& request = requests_[from];
    const bool too_soon = request.answered_tick && tick - *request.answered_tick < setup_.ticks_of(answer_ms);
    return request.open && !too_soon ? std::optional(request.nonce) : std::nullopt;
}

void Amnesia::answer_sent(MemberIndex to, std::uint64_t tick) {
    LOYAL_ASSERT(requests_[to].open, "only an open request gets a response");
    requests_[to].open = false;
    requests_[to].answered_tick = tick;
}

bool Amnesia::recovers(const PeerRequest& request, std::uint64_t tick) const {
    return request.received_tick &&
           tick - *request.received_tick < setup_.ticks_of(recovering_heartbeats * setup_.options.heartbeat_ms);
}

bool Amnesia::somebody_recovers(std::uint64_t tick) const {
    return std::ranges::any_of(requests_, [&](const PeerRequest& request) { return recovers(request, tick); });
}

// All correct replicas receive the same RECOVER and entered this view at about the same time, so they request the next
// view together (A4). They first let the view last for a while, so that a flood of RECOVER messages cannot force
// constant view changes. That does not apply if the primary itself is recovering, because it cannot lead.
bool Amnesia::wants_next_view(MemberIndex primary, bool may_cut, std::uint64_t tick) const {
    return may_cut || !setup_.rules.has("A4-rate") ? somebody_recovers(tick) : recovers(requests_[primary], tick);
}

}  // namespace loyal::consensus
