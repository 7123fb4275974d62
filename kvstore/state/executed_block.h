// What the execution of a block gives back: replies for its clients, what changed, and what receipts are made of.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "base/limits.h"
#include "consensus/governance.h"
#include "kvstore/operation/history.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/result_tree.h"
#include "kvstore/operation/rights.h"

namespace loyal::kvstore {

// Outcomes of one envelope's operations, in sequence order; goes back to its client as one frame.
struct Replies {
    consensus::ClientId client;
    consensus::SessionId session;
    std::vector<Outcome> outcomes;
    bool asked_again = false;  // a query among them was answered before
};
// Whether ExecutedBlock has them, which only watches need.
enum class Changes : std::uint8_t { listed, left_out };
struct ExecutedBlock {
    consensus::Height height;
    crypto::Digest digest;  // exec_dig_h (result_tree.h)
    consensus::Hlc hlc;
    Revision revision;  // of the store after the block
    std::vector<Replies> replies;
    // What the block changed, in order; null when that was left out.
    std::shared_ptr<const std::vector<Change>> changes;
    // Something is due by the cluster's clock from this time on (a lease, a compaction): if nobody writes, a block
    // without envelopes is wanted then (rule B5).
    std::optional<consensus::Hlc> due;
    std::shared_ptr<const ClientDirectory> clients;         // when the block changed who may do what; otherwise null
    std::shared_ptr<const BlockResults> results = nullptr;  // what receipts are made of
    std::shared_ptr<const consensus::Governance> governance = nullptr;  // when the block changed it
};

// Test switches (StateMachineOptions::rules_off).
struct ExecutionRules {
    bool dedupe = true;   // C4
    bool horizon = true;  // not_after's two bounds
    bool margin = true;   // H5: a lease ends later than its time to live says
    bool lean = true;     // S1: results are hashed for receipts only
    // By how much, in a block of these execution rules (consensus/messages.h).
    [[nodiscard]] std::uint64_t lease_margin_ms(std::uint8_t execution_rules) const {
        return margin && execution_rules >= 1 ? limits::lease_margin_ms : 0;
    }
};

}  // namespace loyal::kvstore
