// Builds the voting state with which a replica starts: its view, its last accepted block and its lock. The state is
// taken from what was recovered from the replica's log. If the replica has lost votes and the recovered parts do not
// fit together, the state is reset to that of the epoch's start (protocol.md D2, D3, A1).
#pragma once

#include <optional>

#include "consensus/core/setup.h"

namespace loyal::consensus {

struct VotingStart {
    VotingState decided;
    // The voting state as it is stored on disk. It normally equals `decided`, the voting state in memory. The two
    // differ if this startup has found that votes were lost: the amnesiac flag is then set in memory, but not on disk
    // yet.
    VotingState durable;
    // The block that this replica's current view started from, copied from that view's NEW-VIEW message. If there is no
    // such message, it is the block that the epoch started from.
    Lock base;
    bool base_ready = true;
    std::optional<Certificate> lock_certificate;
    std::optional<NewView> new_view;  // The NEW-VIEW that started this replica's current view.
    // The VIEW-CHANGE that this replica sent for the highest view that it has moved to.
    std::optional<ViewChange> view_change;
};

[[nodiscard]] VotingStart voting_start(const Setup& setup, const Recovered& recovered);

}  // namespace loyal::consensus
