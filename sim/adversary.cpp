#include "sim/adversary.h"

#include <algorithm>
#include <utility>

namespace loyal::sim {

using consensus::PeerMessage;
using consensus::ReplicaIndex;
using consensus::View;

void Adversary::schedule(ReplicaIndex from, ReplicaIndex to, const PeerMessage& message, Scheduler::Action go) {
    if (scheming_ == Scheming::shuffle) {
        const TimeUs delay = shuffled_delay(from, to, message.index());
        return delay == 0 ? go() : scheduler_.after(delay, std::move(go));
    }
    const auto what = scheming_ == Scheming::starve ? wanted(message) : std::nullopt;
    if (!what || too_late(to, *what)) {
        return go();
    }
    held_.push_back({to, *what, std::move(go)});
}

void Adversary::tick() {
    const auto late = std::ranges::stable_partition(held_, [this](const Held& held) {
                          return !too_late(held.to, held.what);
                      }).begin();
    std::vector<Held> going(std::make_move_iterator(late), std::make_move_iterator(held_.end()));
    held_.erase(late, held_.end());
    for (const Held& held : going) {
        held.go();
    }
}

void Adversary::leave() {
    scheming_ = Scheming::none;
    for (const Held& held : std::exchange(held_, {})) {
        held.go();
    }
}

// Picks the messages to withhold in `view` at random. The first view of an epoch has no NEWVIEW. Withholding proposals
// implies withholding votes too, because votes for the view's base block need no proposal.
Adversary::Target Adversary::target_in(View view) const {
    Random draw(salt_, view.value);
    return static_cast<Target>(draw.below(consensus::opens_epoch(view) ? 2 : 3));
}

std::optional<Adversary::Wanted> Adversary::wanted(const PeerMessage& message) const {
    if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        const View view = propose->block->header.view;
        return target_in(view) == Target::proposals ? std::optional(Wanted{view}) : std::nullopt;
    }
    if (const auto* vote = std::get_if<consensus::Vote>(&message)) {
        return target_in(vote->view) != Target::new_views ? std::optional(Wanted{vote->view}) : std::nullopt;
    }
    if (const auto* view = std::get_if<consensus::NewView>(&message)) {
        return target_in(view->view) == Target::new_views ? std::optional(Wanted{view->view, true}) : std::nullopt;
    }
    if (const auto* blocks = std::get_if<consensus::Blocks>(&message)) {  // Fetched blocks count as proposals.
        View newest;
        for (const consensus::BlockPtr& block : blocks->blocks) {
            newest = std::max(newest, block->header.view);
        }
        const bool is_wanted = !blocks->blocks.empty() && target_in(newest) == Target::proposals;
        return is_wanted ? std::optional(Wanted{newest}) : std::nullopt;
    }
    return {};
}

// Returns true if the receiver can no longer use the message. A replica ignores a NEWVIEW once it has promised a later
// view. It counts the votes of its current view until it enters another, because they can still form a valid
// certificate.
bool Adversary::too_late(ReplicaIndex to, const Wanted& what) const {
    const Views views = views_of_(to);
    return (what.is_new_view ? views.promised : views.entered) > what.view;
}

// Returns a random delay. Its limit is redrawn periodically for each link and message kind, and is 0 half of the time.
TimeUs Adversary::shuffled_delay(ReplicaIndex from, ReplicaIndex to, std::size_t kind) {
    LinkDelay& chosen = delays_[{from.value * n_ + to.value, kind}];
    if (scheduler_.now() >= chosen.until) {
        static constexpr std::array<TimeUs, 6> bounds{0, 0, 0, 20 * ms, 300 * ms, 3 * second};
        chosen.until = scheduler_.now() + random_.between(20, 800) * ms;
        chosen.delay_max_us = random_.pick(bounds);
    }
    return random_.below(chosen.delay_max_us + 1);
}

}  // namespace loyal::sim
