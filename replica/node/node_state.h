// NodeState holds what the parts of a Node share: the replica's index in the cluster, its current view, and the last
// block that it executed. Only Node modifies it; the parts read it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/core.h"
#include "consensus/verifier.h"
#include "kvstore/state/machine/state_machine.h"

namespace loyal::replica {

struct NodeOptions {
    // Options of the consensus core. They include `rules_off`, a list of safeguards to disable for testing. The node
    // itself implements these entries of that list:
    // - "guard" disables the check against signing contradictory messages.
    // - "D1" sends messages before their log records are durable.
    // - "N10-asked" accepts blocks that were not requested.
    // - "R2" serves reads without waiting until the state is recent enough.
    // - "W2-quorum" sends a large proposal to all peers at the same rate.
    consensus::Options core;
    std::size_t pending_reads_max = 0;       // Maximum number of waiting reads; 0 selects limits::pending_reads_max.
    std::uint64_t read_wait_max_ms = 1'000;  // A read that has waited this long is refused as busy.
    // Settings that must be equal on all replicas. Replicas that differ in one of them ignore each other, because they
    // would compute different states or reject each other's blocks.
    std::vector<consensus::Setting> settings = {};
    // Timer settings that should be equal on all replicas, because the backups' timeouts decide when the primary is
    // replaced. Replicas that differ in one of them keep working together, and report the mismatch.
    std::vector<consensus::Setting> timers = {};
    // Random ID of this replica's data directory, generated when the directory was created. It distinguishes two data
    // directories that use the same replica key.
    crypto::Digest directory = {};
};

struct NodeState {
    // Number of recently executed blocks for which the node keeps the digest of the execution result.
    static constexpr std::size_t recent_states_max = 64;

    NodeState(NodeOptions node_options, const consensus::Membership& cluster)
        : options(std::move(node_options)), membership(cluster), quorum(cluster.quorum()), self(options.core.self) {}

    [[nodiscard]] bool rule_off(std::string_view rule) const {
        const auto& off = options.core.rules_off;
        return std::ranges::contains(off, rule);
    }
    [[nodiscard]] bool is_non_voter() const { return self.value >= quorum.n; }
    [[nodiscard]] bool has_left() const { return is_non_voter() && self.value < membership.first_learner(); }
    // Returns the approved membership change of the current epoch, or null if there is none.
    [[nodiscard]] const consensus::Proposal* change() const {
        return governance && governance->epoch() == membership.epoch() ? governance->approved() : nullptr;
    }
    // Returns the replicas that the approved membership change will add (the learners), ordered by replica index.
    [[nodiscard]] std::vector<consensus::Member> learners() const {
        return change() == nullptr ? std::vector<consensus::Member>()
                                   : change()->roster.members_not_in(membership.configuration());
    }
    // Returns true if this replica has executed the last block of the current epoch.
    [[nodiscard]] bool is_over() const {
        const auto last = governance ? governance->end_of(membership.epoch()) : std::nullopt;
        return last && executed_height >= *last;
    }

    // Initializes the fields from what was recovered from the log and the state. Called whenever the core starts.
    void begin(const consensus::Recovered& recovered, const consensus::CoreState& core) {
        executed_height = recovered.executed;
        executed_hlc = std::max(executed_hlc, recovered.executed_hlc);
        executed_digest = {};
        for (const auto& [height, digest] : recovered.executed_digests) {
            if (height == executed_height) {
                executed_digest = digest;
            }
        }
        governance = recovered.governance;
        view = core.entered;
        primary = core.primary;
    }
    void executed(const kvstore::ExecutedBlock& block) {
        executed_height = block.height;
        executed_digest = block.digest;
        if (block.governance) {
            governance = block.governance;
        }
        executed_hlc = std::max(executed_hlc, block.hlc);
        recent_states.emplace_back(block.height, block.digest);
        if (recent_states.size() > recent_states_max) {
            recent_states.pop_front();
        }
    }

    // Returns true if the newest block's timestamp is further ahead of the local clock than clock skew explains.
    [[nodiscard]] bool is_behind_timestamps() const {
        return executed_hlc.wall_ms() > wall_ms + 2 * options.core.precision_ms;
    }

    const NodeOptions options;
    const consensus::Membership& membership;
    const consensus::Quorum quorum;
    const consensus::ReplicaIndex self;

    consensus::View view;
    consensus::ReplicaIndex primary;
    consensus::Height executed_height;
    crypto::Digest executed_digest;
    consensus::Hlc executed_hlc;  // The highest timestamp of any executed block.
    // Height and execution digest of the most recently executed blocks, oldest first.
    std::deque<std::pair<consensus::Height, crypto::Digest>> recent_states;
    std::uint64_t wall_ms = 0;
    // The cluster's membership and its proposed changes, as of the last executed block. Null while the replica has no
    // usable key-value state.
    std::shared_ptr<const consensus::Governance> governance;
    // True during the startup check for forgotten votes (the roll call). The consensus core does not start until enough
    // peers have sent back the latest messages that they hold from this replica (see EpochEntryCheck).
    bool checking_epoch_entry = false;
};

}  // namespace loyal::replica
