// The part of VotingPremises that checks how an epoch ends, and how the next one begins.
#include <algorithm>

#include "sim/premises/voting_premises.h"

namespace loyal::sim::premises {

void VotingPremises::decided(consensus::Epoch epoch, Height height) {
    std::optional<Height>& first = history_.epochs.at(epoch.value).decided_at;
    first = std::min(first.value_or(height), height);
}

// A replica that keeps to the window has executed the deciding block before it reaches the epoch's last height.
void VotingPremises::check_height(const Event& event, const consensus::Header& header) {
    const EpochHistory& epoch = history_.epoch_of(event.view);
    const Height known = std::max(history_.learned[event.actor], epoch.genesis.height);
    event.require("N3-window", header.height <= known.plus(epoch.window));
    event.require("G5-end", !epoch.end() || header.height <= *epoch.end());
    event.require("G5-last-flag", !is_last(header) || header.height == epoch.end());
}

void VotingPremises::epoch_certificate(std::size_t actor, bool by_client, consensus::Epoch ended,
                                       const consensus::EpochCertificate& certificate) {
    const consensus::Header& header = certificate.last;
    const BlockRef block{header.height, consensus::header_id(history_.context, header)};
    const View first_view = consensus::first_view_of(ended);
    const Event event{history_.on_breach, "epoch-change certificate", actor, first_view, block.height, by_client};
    history_.check_entry(event, ended);
    EpochHistory& epoch = history_.epochs.at(ended.value);
    event.require("G6-last", is_last(header) && block.height > epoch.genesis.height);
    const std::optional<consensus::Certificate>& votes = certificate.commit;
    if (!history_.byzantine) {
        event.require("G6-committed", history_.committed.contains(block));
    } else if (event.require("G6-committed", votes && votes->target == header)) {
        check_commit_certificate(event, block, *votes);
    }
    epoch.has_ended = true;
}

}  // namespace loyal::sim::premises
