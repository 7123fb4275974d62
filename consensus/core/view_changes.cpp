#include "consensus/core/view_changes.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/assert.h"

namespace loyal::consensus {
namespace {

// At least one of this many retransmissions is expected to arrive. After that many resend intervals, a complaint
// expires and the resending of a VIEW-CHANGE slows down.
constexpr std::uint64_t repetitions = 4;

}  // namespace

// ---- VIEW-CHANGE

const ViewChange& ViewChanges::make(const VotingState& decided, const std::optional<Certificate>& lock_certificate,
                                    std::vector<Header> headers) {
    LOYAL_ASSERT((decided.lock.view.before(decided.promised) && decided.prep.view < decided.promised) ||
                     !setup_.rules.is_sound(),
                 "V3: peers reject a VIEW-CHANGE that is not for a view after its lock and its last vote");
    ViewChange message;
    message.new_view = decided.promised;
    // A test can disable N5-lock to simulate a replica that forgets its lock.
    message.lock = setup_.rules.has("N5-lock") ? decided.lock : Lock{LockView(), setup_.genesis};
    message.last_prep = decided.prep;
    message.voter = setup_.options.self;
    if (!setup_.crash_mode) {
        message.signature =
            setup_.signer.sign(signed_bytes(setup_.context, SignDomain::view_change, view_change_content(message)));
        if (!message.lock.view.is_genesis()) {
            message.certificate = lock_certificate;
        }
        message.headers = std::move(headers);
    }
    own_ = std::move(message);
    latest_[setup_.own_index()] = own_;
    return *own_;
}

const ViewChange& ViewChanges::start(const VotingState& decided, const std::optional<Certificate>& lock_certificate,
                                     std::vector<Header> headers, std::uint64_t tick) {
    LOYAL_ASSERT(decided.promised > decided.entered, "V2: the promise must precede its VIEW-CHANGE");
    own_sent_ = tick;
    resends_ = 0;
    stop_waiting();
    cancel_pre_vote();
    withdraw();  // The VIEW-CHANGE supersedes the complaint.
    ++started_;
    return make(decided, lock_certificate, std::move(headers));
}

const ViewChange* ViewChanges::restart(const VotingState& decided, const std::optional<Certificate>& lock_certificate,
                                       std::vector<Header> headers) {
    if (!own_ || decided.promised <= decided.entered) {
        return nullptr;
    }
    if (!setup_.rules.has("V2-frozen")) {
        // Test only: report the current state instead of the logged message (pitfall 14, third variant).
        make(decided, lock_certificate, {});
    }
    if (own_->last_prep == decided.prep) {
        own_->headers = std::move(headers);
    }
    latest_[setup_.own_index()] = own_;
    return &*own_;
}

const ViewChange* ViewChanges::resend(std::uint64_t tick, std::uint64_t interval) {
    if (!own_ || tick - own_sent_ < interval) {
        return nullptr;
    }
    own_sent_ = tick;
    ++resends_;
    return &*own_;
}

bool ViewChanges::skips(MemberIndex peer) const {
    return resends_ > repetitions && resends_ % repetitions != 0 && latest_[peer] &&
           latest_[peer]->new_view >= own_->new_view && ReplicaIndex(peer) != setup_.primary_of(own_->new_view);
}

bool ViewChanges::take(MemberIndex from, const ViewChange& message) {
    LOYAL_ASSERT(message.voter == ReplicaIndex(from) && !setup_.is_self(from),
                 "a VIEW-CHANGE must be counted for the peer that signed it");
    auto& known = latest_[from];
    if (known && known->new_view >= message.new_view) {
        if (message.headers.size() > known->headers.size() &&
            view_change_content(message) == view_change_content(*known)) {
            known->headers = message.headers;
        }
        return false;
    }
    resends_ = own_ && message.new_view == own_->new_view ? 0 : resends_;
    known = message;
    return true;
}

std::size_t ViewChanges::count_wanting(View view) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(latest_, [&](const auto& change) { return change && change->new_view >= view; }));
}

// If w other replicas have promised a higher view, at least one of them is correct, so the w-th highest of these views
// was reached by a correct replica (V1; Bracha's amplification). No smaller group of peers can advance this replica's
// view by VIEW-CHANGE messages (pitfall 28).
std::optional<View> ViewChanges::view_to_join(View promised) const {
    std::vector<View> ahead;
    for (const MemberIndex member : setup_.members) {
        if (latest_[member] && !setup_.is_self(member) && latest_[member]->new_view > promised) {
            ahead.push_back(latest_[member]->new_view);
        }
    }
    if (ahead.size() < setup_.quorum.w) {
        return std::nullopt;
    }
    std::ranges::sort(ahead, std::greater<>());
    return ahead[setup_.quorum.w - 1];
}

// ---- Complaints

bool ViewChanges::complain(View view, std::uint64_t tick) {
    LOYAL_ASSERT(!setup_.crash_mode, "crash mode uses pre-votes and not complaints");
    auto& own = complaints_[setup_.own_index()];
    if (own && own->view == view && tick - own->tick < setup_.resend_ticks()) {
        return false;
    }
    own = {view, tick};
    return true;
}

std::size_t ViewChanges::complaints(View view, std::uint64_t tick) const {
    std::size_t wanting = 0;
    for (const MemberIndex member : setup_.members) {
        const auto& complaint = complaints_[member];
        const bool complains =
            complaint && complaint->view >= view && tick - complaint->tick <= repetitions * setup_.resend_ticks();
        wanting += complains || (latest_[member] && latest_[member]->new_view >= view) ? 1 : 0;
    }
    return wanting;
}

// ---- NEW-VIEW

std::optional<NewView> ViewChanges::compose(View view, Choice choice) const {
    LOYAL_ASSERT(setup_.leads(view), "only its primary may start a view");
    std::vector<ViewChange> wanting;
    Headers headers;
    for (const auto& change : latest_) {
        if (change && change->new_view == view) {
            wanting.push_back(*change);
        }
    }
    if (wanting.size() < setup_.quorum.q) {
        return std::nullopt;
    }
    for (const ViewChange& change : wanting) {
        add_headers(setup_.context, change.headers, headers);
    }
    if (choice == Choice::lowest_locks) {
        std::ranges::stable_sort(wanting, [](const ViewChange& one, const ViewChange& other) {
            return one.lock.rank() < other.lock.rank();
        });
    }
    NewView message;
    message.view = view;
    message.leader = setup_.options.self;
    // Select a quorum. Drop each VIEW-CHANGE that reports a vote above the highest lock without the headers that link
    // the two, and try again.
    for (;;) {
        if (wanting.size() < setup_.quorum.q) {
            return std::nullopt;
        }
        message.view_changes.assign(wanting.begin(), wanting.begin() + static_cast<std::ptrdiff_t>(setup_.quorum.q));
        const auto highest = select_base(message.view_changes, setup_.rules);
        if (!highest) {
            return std::nullopt;
        }
        message.base = *highest;
        message.certificate.reset();
        for (const ViewChange& change : message.view_changes) {
            if (change.lock == *highest && change.certificate) {
                message.certificate = change.certificate;
            }
        }
        if (!message.certificate || !may_hide_fast_commits(message.certificate->target, setup_.rules)) {
            break;
        }
        const auto vague = std::ranges::find_if(wanting, [&](const ViewChange& change) {
            return !reported_above(*highest, change, headers, setup_.window);
        });
        if (vague == wanting.end()) {
            take_up_votes(message, headers);
            break;
        }
        wanting.erase(vague);
    }
    for (ViewChange& change : message.view_changes) {
        LOYAL_ASSERT(change.lock.rank() <= message.base.rank() || !setup_.rules.is_sound(),
                     "V4: no reported lock may outrank the base");
        change.drop_attachments();
    }
    if (!setup_.crash_mode) {
        message.signature =
            setup_.signer.sign(signed_bytes(setup_.context, SignDomain::new_view, new_view_content(message)));
    }
    return message;
}

// Raises the base to the highest block that may have been fast-committed, and attaches the headers that justify it
// (V4).
void ViewChanges::take_up_votes(NewView& message, const Headers& headers) const {
    const Lock highest = message.base;
    message.headers = headers_of_reports(highest, message.view_changes, headers, setup_.window);
    message.base =
        raise_base(highest, message.view_changes, headers, setup_.quorum.fb, setup_.window).value_or(highest);
}

void ViewChanges::entered(const NewView& message) {
    new_view_ = message;
    stop_waiting();
    cancel_pre_vote();
}

void ViewChanges::wait_for_base(const NewView& message) {
    waiting_ = message;
    early_proposals_.clear();
}

void ViewChanges::stop_waiting() {
    waiting_.reset();
    early_proposals_.clear();
}

void ViewChanges::proposed_early(View view, const BlockRef& block, std::uint64_t wall_ms) {
    if (waiting_ && waiting_->view == view && early_proposals_.size() < 4 * setup_.window) {
        early_proposals_.emplace_back(block, wall_ms);
    }
}

// ---- Pre-votes

PreVote ViewChanges::start_pre_vote(View view, std::uint64_t tick) {
    LOYAL_ASSERT(setup_.crash_mode, "only crash mode uses pre-votes");
    pre_vote_for_ = view;
    pre_vote_sent_ = tick;
    std::ranges::fill(pre_vote_grants_, false);
    pre_vote_grants_[setup_.own_index()] = true;
    return PreVote{view};
}

bool ViewChanges::granted(MemberIndex from, View view) {
    if (pre_vote_for_ != view) {
        return false;
    }
    pre_vote_grants_[from] = true;
    const auto grants = std::ranges::count(pre_vote_grants_, true);
    return static_cast<std::size_t>(grants) >= setup_.quorum.q;
}

bool ViewChanges::may_retry_pre_vote(std::uint64_t tick) const {
    return !pre_vote_for_ || tick - pre_vote_sent_ >= setup_.resend_ticks();
}

// ---- Helping replicas that have lost their votes

std::optional<ViewChange> ViewChanges::echo(MemberIndex from) const {
    std::optional<ViewChange> newest = latest_[from];
    if (new_view_) {
        for (const ViewChange& change : new_view_->view_changes) {
            if (change.voter == ReplicaIndex(from) && (!newest || change.new_view > newest->new_view)) {
                newest = change;
            }
        }
    }
    if (newest) {
        newest->drop_attachments();
    }
    return newest;
}

// This replica may be one of the quorum whose VIEW-CHANGE messages let the amnesiac advance. It proves a view at most
// one below its own promise, so the amnesiac promised at most two views above the highest proven one (M+2). The
// response includes this replica's own state only once that state is durable.
std::optional<RecoverAck> ViewChanges::prove_view(std::uint64_t nonce, const VotingState& decided,
                                                  const VotingState& durable) const {
    LOYAL_ASSERT(!decided.amnesiac, "A3: an amnesiac does not know which view it has promised");
    if (!setup_.rules.has("A3-proof")) {
        return RecoverAck{nonce, View(0), std::nullopt, {}};
    }
    const View least = decided.promised.minus(1);
    const View entered = decided.entered;
    if (entered >= least && durable.entered == entered && (entered == setup_.first_view || new_view_)) {
        return RecoverAck{nonce, entered, entered == setup_.first_view ? std::nullopt : new_view_, {}};
    }
    RecoverAck ack{nonce, least, std::nullopt, {}};
    for (const auto& change : latest_) {
        const bool durable_here = change && (!setup_.is_self(change->voter) || change->new_view <= durable.promised);
        if (durable_here && change->new_view >= least && ack.view_changes.size() < setup_.quorum.w) {
            ack.view_changes.push_back(*change);
            ack.view_changes.back().drop_attachments();
        }
    }
    return ack.view_changes.size() == setup_.quorum.w ? std::optional(std::move(ack)) : std::nullopt;
}

}  // namespace loyal::consensus
