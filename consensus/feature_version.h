// The table of cluster feature versions, and of the rules that each one introduced.
//
// Releases can execute the same operation differently, but all replicas must get the same result, even when they replay
// an old block. Each block therefore states which feature version to execute it with, and a rule applies to the blocks
// of its version and all later ones. A replica rejects a block whose version it does not support.
//
// A rule never changes its version, because stored blocks depend on it. Add a version only if the results of execution
// change. Version 0 is that of release 0.1.0. No release activates versions 1 to 4, but a faulty primary could choose
// them for a cluster's first block.
#pragma once

#include <cstdint>

namespace loyal::consensus {

inline constexpr std::uint8_t feature_version_newest = 10;
// The version of the previous release. Older blocks are replayed but never made, and older peers are refused (N2).
inline constexpr std::uint8_t feature_version_oldest_made = 10;
// The oldest version that the previous release makes. Its replicas report this one while they hold their upgrade.
inline constexpr std::uint8_t feature_version_oldest_of_previous_release = 9;

inline constexpr std::uint8_t
    // ---- Release 0.2.0
    feature_version_unique_envelopes = 1,  // A block must not contain the same envelope twice.
    feature_version_lease_margin = 1,      // Leases get a safety margin (H5).
    feature_version_replaced_bytes = 1,    // A block overwrites or deletes a limited number of bytes.
    feature_version_snapshots = 1,         // Backups read from a snapshot (S7).
    feature_version_fast_commits = 2,      // Blocks can commit in one round, and view changes preserve them (N6, V4).
    // Results are hashed only for receipts (S1), the history is packed into pages, and compaction continues in empty
    // blocks (B5).
    feature_version_lean_results = 3,
    feature_version_etcd = 4,     // The operations that etcd clients need (kvstore::feature_version_of).
    feature_version_authors = 4,  // Each change records its author.
    feature_version_members = 5,  // Membership changes (G16).

    // ---- Release 0.3.0
    feature_version_block_budget = 6,  // Every operation is charged to the block (kvstore/state/block_budget.h).
    // Values over 1 MiB, lease IDs that the client chooses, deeper transactions, and compactions that keep their last
    // changes.
    feature_version_etcd_limits = 6,
    feature_version_timers = 6,    // Membership changes can set the timers (G18).
    feature_version_governed = 6,  // Governed clusters (G20), and the roles auditor and backup.
    feature_version_tree = 6,      // State format 3.

    // ---- Release 0.4.0
    feature_version_live_scans = 7,           // A read of the current state is not charged for deleted keys.
    feature_version_extra_checkpoints = 7,    // Erasure takes checkpoints between the regular ones (S8).
    feature_version_proof_snapshots = 7,      // Readers can request snapshots for state proofs (S7).
    feature_version_organization_limits = 7,  // A governed cluster limits guests and organizations (G22).
    feature_version_provisional_nodes = 7,    // Only checkpoints and snapshots give the tree its canonical shape.
    feature_version_version_pages = 7,        // Replicas answer large reads with pages of versions (R6).
    feature_version_clock_steps = 7,          // A long gap between blocks uses up no lease time or retention (H8).
    // Prefix rules (G23) and proposals that start no epoch (G24). Withdrawing removes only the caller's approval (G3).
    feature_version_shared_records = 7,

    // ---- Release 0.5.0
    feature_version_byte_checkpoints = 8,    // The bytes in the log trigger checkpoints (S8).
    feature_version_reclaimed_locks = 8,     // The records of free locks are reclaimed.
    feature_version_reclaimed_sessions = 8,  // So are those of idle sessions (C4) and of removed clients.
    feature_version_lease_time = 8,          // An idle cluster keeps the time of its leases with fewer blocks (H8).
    feature_version_journal = 8,             // Journals (G25).
    feature_version_approval_states = 8,     // Clients can query the approvals of a proposal.
    feature_version_rule_options = 8,        // The actions of kinds 6 to 8 exist, and refusals name their Obstacle.

    // ---- Release 0.6.0
    feature_version_elapsed_time = 9,      // Blocks state the elapsed time that counts for leases (H7).
    feature_version_spare_leases = 9,      // A client at its limit of leases loses the unused ones of earlier puts.
    feature_version_lasting_sessions = 9,  // A session outlives the envelopes that its client may sign again (C4).
    feature_version_journal_shares = 9,    // A journal's rule can limit each party's share (G25; the action kind 9).
    // A write of its key, a change of its rule or the removal of its organization ends a proposal, and parties can
    // reject one (G24).
    feature_version_final_proposals = 9,

    // ---- Release 0.7.0
    feature_version_encrypted_prefixes = 10,  // The cluster records encrypted prefixes, and refuses plaintext (G26).
    feature_version_replaced_approvers = 10,  // A replaced approver or organization loses its permissions.
    feature_version_proposal_hashing = 10,    // A step is charged for hashing its proposal.
    // Withdrawals that leave too few parties end a proposal, and so does a change of its approvers (G24).
    feature_version_dead_proposals = 10;

// A replica's report of its readiness for a rolling upgrade. It consists of two cluster feature versions: one that the
// sender is ready for, and one that all members are ready for. Each heartbeat carries the report, in the lowest two
// bytes of Heartbeat::version_report.
struct VersionReport {
    std::uint8_t own = 0;  // The newest feature version that the sender is ready for.
    // The newest feature version that, as far as the sender knows, every member is ready for.
    std::uint8_t everybody = 0;
    [[nodiscard]] std::uint32_t packed() const { return own | std::uint32_t{everybody} << 8U; }
    [[nodiscard]] static VersionReport of(std::uint32_t packed) {
        return {static_cast<std::uint8_t>(packed), static_cast<std::uint8_t>(packed >> 8U)};
    }
};

}  // namespace loyal::consensus
