#include "sim/rules/rule_table.h"

namespace loyal::sim {
namespace {

using Faults = RuleSearch::Faults;

void add_safety_rules(std::vector<RuleEntry>& table) {
    const auto add = [&table](std::string_view name, auto evidence) {
        table.push_back({name, RuleClass::safety, evidence});
    };
    // Votes, locks, view changes and reads.
    for (const char* name : {"8a", "8a-accept", "8c", "8c-own"}) {
        add(name, RuleSearch{"rounds", Faults::crashes});
    }
    for (const char* name : {"D1", "D3", "N5-lock", "N8", "V2-frozen"}) {
        add(name, RuleSearch{"rounds", Faults::of_mix, "guard"});
    }
    for (const char* name : {"N6", "N6-locked", "N6-second", "R2", "R2-vote", "V2", "V4", "V4-fast", "V5-distinct",
                             "V5-view", "base-durable", "cert-base", "cert-path", "quorum-overlap"}) {
        add(name, RuleSearch{"rounds"});
    }
    // Without this vote, a replica also continues from its old head instead of the view's base.
    add("V5-revote", RuleSearch{"ordinary"});
    add("V5-lock-view", Redundant{"The highest lock needs a certificate. One from the new view or a later one extends "
                                  "all commits of earlier views, so it is a safe base."});
    add("guard", Redundant{"It refuses only messages that A2, D1, D3, N5-lock, N8 and V2-frozen already prevent. Each "
                           "of those rules is removed together with it."});

    // The validity of blocks and certificates, and time.
    for (const char* name : {"G5-wait", "H2", "H5-margin", "N3-equal", "S3-wait", "S4-root"}) {
        add(name, RuleSearch{"bad-primary"});
    }
    // This needs an idle cluster, a long lease, an outage and a lying primary together.
    add("H7", DirectedTest{"ConsensusLeaseTimer.a_primary_cannot_state_an_outage_that_the_backup_replicas_observed"});
    add("H7-credit", RuleSearch{"leases", Faults::byzantine});
    add("V1", RuleSearch{"rounds"});
    add("N9", RuleSearch{"ordinary", Faults::byzantine});

    // Clients.
    add("C4", RuleSearch{"ordinary"});
    add("C6", RuleSearch{"ordinary"});
    add("R6", RuleSearch{"steady", Faults::byzantine});  // In the other mixes, a client makes too few reads.
    add("R7", RuleSearch{"ordinary", Faults::byzantine});
    add("horizon", RuleSearch{"hostile-client"});

    // Lost disks and state transfer.
    add("A1-echo", RuleSearch{"ordinary", Faults::disks});
    add("A2", RuleSearch{"ordinary", Faults::disks, "guard"});
    add("A3-proof", RuleSearch{"ordinary", Faults::disks});
    // This needs a Byzantine replica, a partition and a lost disk together.
    add("A5-M2",
        DirectedTest{
            "LostVotesPitfall10.recovery_from_disk_loss_skips_every_view_that_the_replica_may_have_requested_before"});
    add("S6-forward", RuleSearch{"ordinary", Faults::disks_and_crashes});

    // Membership changes.
    add("G5", RuleSearch{"ordinary", Faults::members});
    add("G2", DirectedTest{
                  "OldEpochViewChangeSchedule4.a_new_view_based_on_a_certificate_from_the_previous_epoch_is_rejected"});
    add("G8-echo", DirectedTest{"OldEpochRestoreSchedule6.a_replica_restored_from_two_epochs_ago_never_votes_twice"});
    add("G8-end",
        DirectedTest{
            "OldEpochRecoverySchedule21.a_replica_that_lost_its_disk_cannot_regain_its_right_to_vote_by_recovering_"
            "in_an_outdated_epoch"});
    add("G8-folder",
        DirectedTest{"NewMemberDiskLossSchedule5.a_new_member_that_loses_its_disk_and_rejoins_never_votes_twice"});
    add("G12", DirectedTest{"OldEpochStaleReadSchedule9.a_client_rejects_a_stale_read_from_a_quorum_in_the_old_epoch"});
}

// Only the rules whose removal a swarm finds within seconds have a search.
void add_liveness_rules(std::vector<RuleEntry>& table) {
    const auto add = [&table](std::string_view name, RuleSearch search) {
        table.push_back({name, RuleClass::liveness, search});
    };
    add("A4-rate", {"ordinary", Faults::disks});
    add("A6-repair", {"ordinary", Faults::disks});
    add("C2-readmit", {"hostile-client"});
    add("H1-parent", {"ordinary"});
    add("H6", {"ordinary"});
    add("H7-all", {"leases"});
    add("H7-monotonic", {"leases"});
    add("N6-provable", {"ordinary", Faults::byzantine});
    add("T8-disk", {"slow-disks"});
    add("W4", {"ordinary"});
    // clang-format off
    for (const char* name : {
             "A4-longer", "C2", "C2-room", "H2-announced", "H3", "H4-kept", "H7-adopt", "H7-committed", "H7-complete",
             "H7-early", "H7-unknown",
             "L2-transfer", "N10", "N10-asked",
             "N10-budget", "N10-gap", "N10-wanted", "N2-rules", "N3-oldest", "N3-rules", "S6-own", "T1", "T1-behind",
             "T1-executing", "T1-leader", "T1-pending", "T1-transfer", "T4-backoff",
             "T5", "T6", "T6-keep", "T8-votes", "V1-complaint", "V2-after-commit", "V2-headers", "V4-body",
             "V4-time", "V5-lower-base", "V6-forks", "V6-log", "W1", "quorum-available"}) {
        // clang-format on
        table.push_back({name, RuleClass::liveness});
    }
}

void add_speed_rules(std::vector<RuleEntry>& table) {
    // clang-format off
    for (const char* name : {
             "B3", "B3-bytes", "C2-copy", "L1", "L2", "L3", "L4", "L4-once", "L5",
             "N10-arrives", "N10-behind", "N10-transit",
             "N5-settle", "N5-wait", "N6-fast", "N9-late", "S1-lean", "S6-others",
             "T4-phi", "T7", "V1-end", "W2-quorum"}) {
        // clang-format on
        table.push_back({name, RuleClass::speed});
    }
}

}  // namespace

const std::vector<RuleEntry>& rule_table() {
    static const std::vector<RuleEntry> table = [] {
        std::vector<RuleEntry> entries;
        add_safety_rules(entries);
        add_liveness_rules(entries);
        add_speed_rules(entries);
        return entries;
    }();
    return table;
}

}  // namespace loyal::sim
