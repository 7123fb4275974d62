// The output of executing a block: the replies for clients, the key changes for watches, and the data needed to build
// receipts.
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

// The outcomes of one envelope's operations, ordered by sequence number. They are sent to the client in one frame.
struct Replies {
    consensus::ClientId client;
    consensus::SessionId session;
    std::vector<Outcome> outcomes;
    // True if at least one of the outcomes is for a retried query. Such a query is executed again, because query
    // results are not cached.
    bool has_retried_query = false;
    std::uint64_t work_units = 0;  // The work that the operations took. Each replica charges it to the client.
    bool scans = false;            // See EnvelopeCost.
    crypto::Digest envelope{};     // The digest of the executed envelope.
};
// Counters for the reads from the state while a block is executed. They are independent of the block's work budget, so
// that tests can use them to check that the budget really limits the work.
struct ReadCounts {
    std::uint64_t rows = 0;   // Number of lookups, scans started, and records visited by scans.
    std::uint64_t bytes = 0;  // Total size of the records read.
    // Number of tombstones in the in-memory write buffer that scans skipped. This differs between replicas, because
    // each flushes its buffer at different times.
    std::uint64_t markers = 0;
};
struct BlockWork {
    ReadCounts operations;
    // All reads done for the block: those of its operations, plus those of lease expiry and history compaction.
    ReadCounts total;
};
// Limits on the work that executing operations may do. One work unit is about the CPU time of scanning one small record
// (work_meter.h). The limits must be the same on every replica of a cluster; only tests lower them.
struct WorkLimits {
    std::uint64_t own = 64;  // Work units that each operation may use before it draws on the block's shared budget.
    // Maximum work units for one operation, or for one read served outside consensus.
    std::uint64_t operation = 400'000;
    std::uint64_t client = 500'000;  // Maximum work units that one client may draw from a block's shared budget.
    [[nodiscard]] std::uint64_t pool() const { return 2 * client; }
};

// Selects whether executing a block also produces the list of its key changes, which only watches need.
enum class Changes : std::uint8_t { listed, left_out };
struct ExecutedBlock {
    consensus::Height height;
    // The execution digest: a running hash of all execution results up to and including this block (result_tree.h).
    crypto::Digest digest;
    consensus::Hlc hlc;
    Revision revision;  // The store's revision after the block.
    std::vector<Replies> replies;
    // The key changes that the block made, in order, for watches. Null if the caller did not request them.
    std::shared_ptr<const std::vector<Change>> changes;
    // The time at which another block must be executed, for example to expire a lease or to continue a compaction. If
    // no client has written by then, the primary should propose an empty block (protocol rule B5).
    std::optional<consensus::Hlc> due;
    std::optional<std::uint64_t> wait_ms = {};  // As in consensus::Executed.
    // The new set of clients if the block changed any client or permission; otherwise null.
    std::shared_ptr<const ClientDirectory> clients;
    std::shared_ptr<const BlockResults> results = nullptr;  // The data needed to build receipts for this block.
    // The updated configuration and pending membership changes, if this block modified them; otherwise null.
    std::shared_ptr<const consensus::Governance> governance = nullptr;
    BlockWork work = {};
    bool is_extra_checkpoint = false;  // True if the state after the block is an extra checkpoint (protocol rule S8).
    // The encoded proposals that the block executed, in order, for the audit log (protocol rule G24).
    std::vector<Bytes> executed_proposals = {};
    // True if the state records the last regular checkpoint's root, so that no extra checkpoint replaces it (S8).
    bool records_regular_root = false;
    // The encoded list of encrypted prefixes, if this block changed it (protocol rule G26).
    std::optional<Bytes> encrypted_prefixes = {};
};

// Switches that let tests disable individual protocol rules during execution (StateMachineOptions::rules_off).
struct ExecutionRules {
    bool dedupe = true;  // If true, a retried operation is recognized and not executed again (protocol rule C4).
    // If true, requests are rejected when their expiry time has passed or is too far in the future.
    bool horizon = true;
    bool margin = true;  // If true, a lease expires only after a safety margin beyond its TTL (protocol rule H5).
    // If true, the Merkle tree of a block's results is built only when a client requests a receipt (protocol rule S1).
    bool lean = true;
    // Returns the grace period, in ms, that is added to a lease's TTL before it expires. It depends on the block's
    // cluster feature version.
    [[nodiscard]] std::uint64_t lease_margin_ms(std::uint8_t feature_version) const {
        return margin && feature_version >= consensus::feature_version_lease_margin ? limits::lease_margin_ms : 0;
    }
};

}  // namespace loyal::kvstore
