// BlockExecutor executes the request batches (envelopes) of one block and writes the changes to the in-memory write
// buffer (protocol.md N7, C1, C4). There is one object per block, used by one thread. It is deterministic: the result
// depends only on the state and the block.
//
// Each operation is handled according to the first case that applies. `low` is the session's oldest unacknowledged
// sequence number, `not_after` is the envelope's expiry time, and E is limits::session_horizon_ms.
//   sequence number below `low`          skipped without an outcome; the client has acknowledged it
//   already executed                     returns the cached outcome; a query is executed again
//   block timestamp > not_after          expired (*)
//   not_after > block timestamp + E      beyond_horizon (*)
//   sequence number > low + 1023         window (*)
//   no new session can be opened         no_session (*)
//   block has replaced too many bytes    no_session (*); does not apply to queries (limits::replaced_block_bytes)
//   work budget is used up               no_session (*), or too_large for a query (block_budget.h)
//   otherwise                            executed and recorded, even if the status is invalid or denied
// (*) The operation is definitely not executed, and the session does not record it.
//
// Each envelope also acknowledges the client's earlier operations: if it passes both time checks, `low` advances to the
// envelope's `ack_low`. An unknown client gets the status denied, and no session is created for it.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "consensus/messages.h"
#include "consensus/state_format.h"
#include "kvstore/state/block_budget.h"
#include "kvstore/state/executed_block.h"
#include "kvstore/state/live_state.h"
#include "kvstore/state/operation_applier.h"
#include "kvstore/state/overlay.h"
#include "kvstore/state/state_view.h"
#include "kvstore/state/state_writer.h"

namespace loyal::kvstore {

class BlockExecutor {
 public:
    struct Context {
        const StateEngine& engine;
        Overlay& overlay;
        // The in-memory state as of the previous block. The executor updates all of it for the current block, except
        // for the running hash of execution results (the execution digest).
        LiveState& live;
        const Charter& charter;
        ExecutionRules rules;
        std::uint64_t history_revisions = 0;
        Changes changes = Changes::listed;
        WorkLimits work_limits = {};
        consensus::StateFormat format = consensus::StateFormat::tree;
    };
    BlockExecutor(const Context& context, const consensus::Block& block);

    // Call this before the first envelope.
    [[nodiscard]] Result<void> begin();
    // Executes an envelope and returns the outcomes of its operations. Operations that the client has already
    // acknowledged have no outcome.
    [[nodiscard]] Result<Replies> execute(const consensus::Envelope& envelope);
    // Runs the end-of-block work, such as lease expiry. Call it after the last envelope; execute() must not be called
    // afterwards.
    [[nodiscard]] Result<void> finish();
    [[nodiscard]] const ReadCounts& reads() const { return view_.reads(); }
    [[nodiscard]] bool changed_clients() const { return writer_.changed_clients(); }
    [[nodiscard]] std::shared_ptr<const std::vector<Change>> take_changes() { return writer_.take_changes(); }
    [[nodiscard]] std::vector<Bytes> take_executed_proposals() { return std::move(writer_.executed_proposals()); }
    // Returns the operations that the block has executed or rejected so far, in order, and clears the list. They become
    // the leaves of the Merkle tree of the block's results.
    [[nodiscard]] std::vector<ExecutedOperationRef> take_results();
    // Returns the Merkle root of the block's results, for inclusion in the running hash of execution results (the
    // execution digest). From cluster feature version 3 on, that hash omits the root, so this function returns zeros.
    [[nodiscard]] crypto::Digest take_results_root();

 private:
    struct Submission;

    [[nodiscard]] Result<Outcome> execute_operation(Submission& submission, std::size_t index);
    void note_result(const Submission& submission, std::size_t index, const Outcome& outcome);
    // Opens a session for the envelope. Returns null if the client or its organization is at its session limit, and
    // none of its sessions can be evicted.
    [[nodiscard]] Result<ExecutedWindow*> open_session(Submission& submission);
    [[nodiscard]] Result<ExecutedWindow*> find_session(const SessionKey& key);
    void touch_session(const Submission& submission);
    void evict_session(const SessionKey& key);
    void reclaim_sessions_and_clients();
    void pass_retention_time(consensus::Hlc parent, std::uint64_t elapsed_ms);
    // Returns true if the client and its organization are below their limits on cached outcomes.
    [[nodiscard]] bool may_remember(const consensus::ClientId& client) const;
    // Evicts a few idle sessions other than `key` while may_remember() is false for its client.
    void free_outcomes(const SessionKey& key);
    [[nodiscard]] Status refusal_of(const Submission& submission, consensus::Seq seq) const;
    [[nodiscard]] Outcome outcome_of(consensus::Seq seq, Status status, Bytes result = {}) const;

    [[nodiscard]] Result<Applied> apply(Submission& submission, std::size_t index);
    [[nodiscard]] Result<Applied> apply_within_budget(Submission& submission, const ClientRecord& client,
                                                      const Operation& operation);
    [[nodiscard]] Result<void> settle_ledger();
    [[nodiscard]] bool has_budget() const {
        return block_.header.feature_version >= consensus::feature_version_block_budget;
    }
    [[nodiscard]] bool hashes_results() const {
        return !context_.rules.lean || block_.header.feature_version < consensus::feature_version_lean_results;
    }

    Context context_;
    const consensus::Block& block_;
    StateView view_;
    StateWriter writer_;
    Governor governor_;
    OperationApplier applier_;
    BlockBudget budget_;
    std::vector<ExecutedOperationRef> executed_;
    // Leaf hashes for the Merkle tree of the block's results. They are collected only if the tree's root has to be
    // computed during execution, as in old cluster feature versions.
    std::vector<crypto::Digest> leaves_;
};

// Returns the hash of all replies that a block produced. It is an input to the execution digest, by which replicas
// compare their results (protocol.md S1).
[[nodiscard]] crypto::Digest effects_digest(const std::vector<Replies>& replies);

}  // namespace loyal::kvstore
