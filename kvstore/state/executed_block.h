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
// What a StateView has read. Measured apart from the work budget, so that tests can check the budget.
struct ReadCounts {
    std::uint64_t rows = 0;     // lookups, starts of scans, and records that scans visited
    std::uint64_t bytes = 0;    // of the records among them
    std::uint64_t markers = 0;  // of erased records that scans passed; depends on when this replica wrote its overlay
};
struct BlockWork {
    ReadCounts operations;
    ReadCounts total;  // with lease expiry and the trimming of the history
};
// In the units of work_meter.h; see block_budget.h. The same at every replica of a cluster; smaller in tests only.
struct WorkLimits {
    std::uint64_t own = 64;             // what each operation may use without the pool
    std::uint64_t operation = 400'000;  // the most for one operation or one unordered read
    std::uint64_t client = 500'000;     // the most that one client may draw from a block's pool
    [[nodiscard]] std::uint64_t pool() const { return 2 * client; }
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
    BlockWork work = {};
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
