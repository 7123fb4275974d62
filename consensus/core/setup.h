// Setup: what a core is given once and never changes: its options, the cluster it belongs to, and the arithmetic that
// follows from these. Every part reads it.
#pragma once

#include "consensus/core.h"
#include "consensus/core/member_index.h"
#include "consensus/rules.h"

namespace loyal::consensus {

struct Setup {
    Setup(const Options& core_options, const MessageVerifier& message_verifier, const crypto::Signer& core_signer);

    const Options options;
    const MessageVerifier& verifier;
    const crypto::Signer& signer;
    const Quorum quorum;
    const MemberSet members;
    const bool crash_mode;
    const std::uint64_t window;  // W
    const CheckpointGrid grid;
    const RuleSet rules;
    const ClusterContext context;
    const BlockRef origin;   // of the chain, at height 0
    const BlockRef genesis;  // of this epoch: no vote, lock or certificate of it is at or below (G7)
    const View first_view;
    const Handover* const handover;  // that began it; null in epoch 0

    // It follows what is committed, and has no voice (G9, G10).
    [[nodiscard]] bool is_guest() const { return options.self.value >= quorum.n; }
    // This replica is not a guest (asserted).
    [[nodiscard]] MemberIndex own_index() const;
    // Who can be asked for blocks: members, and those who just left.
    [[nodiscard]] std::size_t sources() const { return verifier.membership().first_newcomer(); }

    [[nodiscard]] ReplicaId leader_of(View view) const { return consensus::leader_of(view, quorum.n); }
    [[nodiscard]] MemberIndex leader_index(View view) const { return *members.find(leader_of(view)); }
    [[nodiscard]] bool leads(View view) const { return is_self(leader_of(view)); }
    [[nodiscard]] bool is_self(ReplicaId replica) const { return replica == options.self; }
    // Rounded up: a time-out never ends early.
    [[nodiscard]] std::uint64_t ticks_of(std::uint64_t ms) const {
        return (ms + options.tick_ms - 1) / options.tick_ms;
    }
    [[nodiscard]] std::uint64_t ms_of(std::uint64_t ticks) const { return ticks * options.tick_ms; }
    // What may have been lost on the way is said again after so long (N10, V7, C2).
    [[nodiscard]] std::uint64_t resend_ticks() const { return ticks_of(4 * options.heartbeat_ms); }
};

// How far this replica is, for parts that need to know no more.
struct Now {
    Height committed;
    Height executed;
    std::uint64_t tick = 0;
};

}  // namespace loyal::consensus
