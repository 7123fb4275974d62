#include "sim/checkers/recovery_checker.h"

#include <fmt/format.h>

#include <algorithm>

namespace loyal::sim {

void RecoveryChecker::sent(const consensus::PeerMessage& message, consensus::ReplicaIndex self) {
    std::optional<consensus::View> view;
    if (const auto* vote = std::get_if<consensus::Vote>(&message); vote != nullptr && vote->voter == self) {
        view = vote->view;
    } else if (const auto* change = std::get_if<consensus::ViewChange>(&message);
               change != nullptr && change->voter == self) {
        view = change->new_view;
    }
    signed_view_ = std::max(signed_view_, view);
}

void RecoveryChecker::received(const consensus::PeerMessage& message, consensus::ReplicaIndex self, bool from_correct) {
    if (const auto* echo = std::get_if<consensus::Echo>(&message);
        echo != nullptr && from_correct && echo->vote && echo->vote->voter == self) {
        returned_ = std::max(returned_, std::optional(std::pair(echo->vote->view, echo->vote->prep.height)));
    } else if (const auto* blocks = std::get_if<consensus::Blocks>(&message);
               blocks != nullptr && blocks->checkpoint && !blocks->checkpoint->headers.empty()) {
        offered_ = std::max(offered_, blocks->checkpoint->root().height);
    }
}

void RecoveryChecker::crashed() {
    returned_.reset();
    offered_ = {};
    intact_at_.reset();
}

Finding RecoveryChecker::durable(const consensus::VotingState& voting) {
    const bool has_recovered = std::exchange(amnesiac_, voting.amnesiac) && !voting.amnesiac;
    if (has_recovered && signed_view_ && voting.lock.view.before(signed_view_->next())) {
        return fmt::format("votes again with a lock from view {}, but has lost what it signed in view {} (A5)",
                           voting.lock.view.value, signed_view_->value);
    }
    return {};
}

// The view and the prepare head only advance, so a vote that is beyond them now was beyond them when it arrived.
Finding RecoveryChecker::stepped(const consensus::CoreState& state) {
    const auto returned = std::exchange(returned_, std::nullopt);
    if (returned && !state.amnesiac && !state.halted && *returned > std::pair(state.entered, state.prep.height)) {
        return fmt::format(
            "keeps voting, but a peer has returned its lost vote for height {} in view {}, which a new vote could "
            "contradict (A1)",
            returned->second.value, returned->first.value);
    }
    const bool is_intact = state.state_lost.empty();
    const auto before = std::exchange(intact_at_, is_intact ? std::optional(state.committed.height) : std::nullopt);
    if (before && !is_intact && state.state_loss == consensus::StateLoss::fell_behind && offered_ <= *before) {
        return fmt::format(
            "has committed height {}, but gives up its state for checkpoint {}, which is not newer, and so loses any "
            "later blocks (S6)",
            before->value, offered_.value);
    }
    return {};
}

}  // namespace loyal::sim
