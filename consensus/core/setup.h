// Setup holds the immutable configuration of a core: its options, the cluster's membership, and values derived from
// them. Every component of the core reads it.
#pragma once

#include "consensus/core.h"
#include "consensus/core/member_index.h"
#include "consensus/rules.h"

namespace loyal::consensus {

// A point in time on both of the core's clocks. Ticks are reliable but coarse; the wall clock is precise but may jump.
struct Instant {
    std::uint64_t tick = 0;
    std::uint64_t wall_ms = 0;
};

struct Setup {
    Setup(const Options& core_options, const MessageVerifier& message_verifier, const crypto::Signer& core_signer);

    const Options options;
    const MessageVerifier& verifier;
    const crypto::Signer& signer;
    const Quorum quorum;
    const MemberSet members;
    const bool crash_mode;
    // The pipeline window: how many blocks the primary may propose beyond the last executed one.
    const std::uint64_t window;
    const CheckpointGrid grid;
    const RuleSet rules;
    const ClusterContext context;
    const BlockRef origin;  // The first block of the whole chain, at height 0.
    // The block from which the current epoch starts. In this epoch, replicas vote only for blocks above it (protocol
    // rule G7).
    const BlockRef genesis;
    const View first_view;
    // Proof of the membership change that started the current epoch (the epoch-change certificate); null in epoch 0.
    const EpochCertificate* const epoch_certificate;

    // Returns true if this replica is a learner or a removed member, which only follows the committed
    // chain (protocol rules G9, G10).
    [[nodiscard]] bool is_non_voter() const { return options.self.value >= quorum.n; }
    // Returns this replica's index. Asserts that it is a voting member.
    [[nodiscard]] MemberIndex own_index() const;
    // Returns the number of replicas from which blocks can be fetched. These are the current members, plus the replicas
    // that the most recent membership change removed.
    [[nodiscard]] std::size_t sources() const { return verifier.membership().first_learner(); }

    [[nodiscard]] ReplicaIndex primary_of(View view) const { return consensus::primary_of(view, quorum.n); }
    [[nodiscard]] MemberIndex primary_index(View view) const { return *members.find(primary_of(view)); }
    [[nodiscard]] bool leads(View view) const { return is_self(primary_of(view)); }
    [[nodiscard]] bool is_self(ReplicaIndex replica) const { return replica == options.self; }
    // Converts milliseconds to ticks, rounding up so that a timeout never expires early.
    [[nodiscard]] std::uint64_t ticks_of(std::uint64_t ms) const {
        return (ms + options.tick_ms - 1) / options.tick_ms;
    }
    [[nodiscard]] std::uint64_t ms_of(std::uint64_t ticks) const { return ticks * options.tick_ms; }
    // Returns the wall-clock time between two instants, corrected to within one tick of the ticks between them.
    [[nodiscard]] std::uint64_t elapsed_ms(Instant from, Instant to) const;
    // Returns the interval, in ticks, at which messages that may have been lost are resent.
    [[nodiscard]] std::uint64_t resend_ticks() const { return ticks_of(4 * options.heartbeat_ms); }
};

// The heights up to which this replica has committed and executed blocks, and the current time in timer ticks. It is
// passed to the components that need to know nothing else about the replica's state.
struct Now {
    Height committed;
    Height executed;
    std::uint64_t tick = 0;
};

}  // namespace loyal::consensus
