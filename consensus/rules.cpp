#include "consensus/rules.h"

namespace loyal::consensus {

// script/structure.py checks that this list matches the switch names used in the sources.
const std::vector<std::string>& rule_switches() {
    // clang-format off
    static const std::vector<std::string> names{
        "8a", "8a-accept", "8c", "8c-own", "A1-echo", "A2", "A3-proof", "A4-longer", "A4-rate", "A5-M2", "A6-repair",
        "B3", "B3-bytes", "C2", "C2-copy", "C2-readmit", "C2-room", "C4", "C6", "D1", "D3", "G12", "G2", "G5",
        "G5-wait", "G8-echo", "G8-end", "G8-folder", "H1-parent", "H2", "H2-announced", "H3", "H4-kept", "H5-margin",
        "H6", "H7", "H7-adopt", "H7-all", "H7-committed", "H7-complete", "H7-credit", "H7-early", "H7-monotonic",
        "H7-unknown",
        "L1", "L2", "L2-transfer", "L3", "L4", "L4-once", "L5",
        "N10", "N10-arrives", "N10-asked", "N10-behind",
        "N10-budget", "N10-gap", "N10-transit", "N10-wanted", "N2-rules", "N3-equal", "N3-oldest", "N3-rules",
        "N5-lock", "N5-settle", "N5-wait", "N6", "N6-fast", "N6-locked", "N6-provable", "N6-second", "N8", "N9",
        "N9-late", "R2", "R2-vote", "R6", "R7", "S1-lean", "S3-wait", "S4-root", "S6-forward", "S6-others", "S6-own",
        "T1", "T1-behind", "T1-executing", "T1-leader", "T1-pending", "T1-transfer",
        "T4-backoff", "T4-phi", "T5", "T6", "T6-keep", "T7",
        "T8-disk", "T8-votes", "V1", "V1-complaint", "V1-end", "V2", "V2-after-commit", "V2-frozen", "V2-headers",
        "V4", "V4-body", "V4-fast", "V4-time", "V5-distinct", "V5-lock-view", "V5-lower-base", "V5-revote", "V5-view",
        "V6-forks", "V6-log", "W1", "W2-quorum", "W4", "base-durable", "cert-base", "cert-path", "guard", "horizon",
        "quorum-available", "quorum-overlap"};
    // clang-format on
    return names;
}

}  // namespace loyal::consensus
