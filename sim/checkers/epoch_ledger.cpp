#include "sim/checkers/epoch_ledger.h"

#include <fmt/format.h>

#include <algorithm>

namespace loyal::sim {

Finding EpochLedger::sent(const consensus::PeerMessage& message, const consensus::Membership& membership,
                          bool is_member, std::optional<consensus::Height> end) {
    const auto* vote = std::get_if<consensus::Vote>(&message);
    const auto* change = std::get_if<consensus::ViewChange>(&message);
    const auto* proposal = std::get_if<consensus::Propose>(&message);
    if (vote == nullptr && change == nullptr && proposal == nullptr) {
        return {};
    }
    const consensus::View view = vote != nullptr     ? vote->view
                                 : change != nullptr ? change->new_view
                                                     : proposal->block->header.view;
    if (!is_member || consensus::epoch_of(view) != membership.epoch()) {
        return "sent a consensus message for an epoch of which it is not a member";
    }
    if (view <= forgot_up_to_ && membership.epoch() >= knows_from_) {
        return fmt::format(
            "TWICE: sent a consensus message in view {}, although it has lost its earlier votes in that view",
            view.value);
    }
    spoke_in_ = std::max(spoke_in_, std::optional(view));
    const consensus::Height first =
        membership.handovers.empty() ? consensus::Height() : membership.handovers.back()->last.height;
    if (vote != nullptr && ((end && vote->prep.height > *end) || vote->prep.height <= first)) {
        return fmt::format(
            "voted for height {}, which is outside epoch {}, so the members of two epochs could commit different "
            "blocks there",
            vote->prep.height.value, membership.epoch().value);
    }
    return {};
}

}  // namespace loyal::sim
