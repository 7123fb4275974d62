// LogIndex is the in-memory index of the consensus log, rebuilt at startup. It finds blocks by ID (different views can
// have different blocks at one height), committed blocks and certificates by height, and view change messages by view.
// It uses about 120 bytes per block. It is not thread-safe; its owner does the locking.
//
// The committed chain can have holes where a record is corrupt. The ID of a missing block is known from its child's
// parent hash or from a commit record, and storing the block again closes the hole.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/result.h"
#include "consensus/types.h"
#include "kvstore/log/record_format.h"

namespace loyal::kvstore {

// The index's entry for one block. `sequence` is the number of the log record that holds the block, and `parent` is the
// ID of the block's parent.
struct BlockEntry {
    LogSequence sequence = 0;
    consensus::Height height;
    crypto::Digest parent;
    bool damaged = false;  // True if the block's body is corrupt although its header is intact.
};

// The log location of one block on the committed chain.
struct ChainStep {
    crypto::Digest id;
    LogSequence sequence = 0;
    bool damaged = false;
};

class LogIndex {
 public:
    // Creates an empty index. `base` is the parent of the oldest committed block in the log. Pass nullopt if it is
    // unknown. The first call to add_commit() then follows parent hashes back from its block, and the committed chain
    // starts at the oldest ancestor that the index holds.
    explicit LogIndex(std::optional<consensus::BlockRef> base) : base_(std::move(base)) {
        if (base_) {
            committed_ = whole_ = *base_;
        }
    }

    // Indexes a block. A newer record replaces an older one with the same ID, so a corrupt block can be stored again.
    [[nodiscard]] Result<void> add_block(const consensus::BlockRef& block, const crypto::Digest& parent,
                                         LogSequence sequence);
    // Notes that an indexed block's header carries the root of `checkpoint`, if that is not 0.
    void add_carrier(const consensus::BlockRef& block, consensus::Height checkpoint);
    void add_lock(consensus::View view, consensus::Height target, LogSequence sequence);
    void add_new_view(consensus::View view, LogSequence sequence) { new_views_[view] = sequence; }
    void add_view_change(consensus::View view, LogSequence sequence) { view_changes_[view] = sequence; }
    void add_evidence(const crypto::Digest& id, LogSequence sequence) { evidence_[id] = sequence; }
    void add_certificate(consensus::Height target, LogSequence sequence);
    // Marks `block` and its ancestors as committed. Fails with Errc::conflict if a different block is already committed
    // at one of those heights.
    [[nodiscard]] Result<void> add_commit(const consensus::BlockRef& block, bool certified);
    // Records that a state transfer installed the state as of `block`. The log does not need the blocks up to `block`,
    // so its committed chain then starts with the next one. If the chain already reaches the height of `block`, it is
    // left as it is.
    [[nodiscard]] Result<void> add_installed(const consensus::BlockRef& block, LogSequence sequence);

    // Returns what base() would be after a state transfer to the block `installed`, without modifying the index. The
    // base is the parent of the first block in the log's chain of committed blocks.
    [[nodiscard]] consensus::BlockRef base_with(const consensus::BlockRef& installed) const;

    // ---- Methods that remove entries from the index
    // Removes the entries of prepare certificates (locks), NEWVIEW messages and VIEW-CHANGE messages that are older
    // than the ones that `voting` refers to.
    void forget_below(const consensus::VotingState& voting);
    // Moves the start of the indexed committed chain up, so that it begins just above the block `base`. Does nothing if
    // it already starts higher.
    void raise_base(const consensus::BlockRef& base);
    // The following functions remove the index entry of a log record that has been deleted. If the same block or commit
    // was stored again in a later record, its entry is kept.
    void forget_record(LogSequence sequence, const crypto::Digest& block);
    void forget_commit(LogSequence sequence, consensus::Height height);
    void forget_certificate(consensus::Height height) { certificates_.erase(height); }
    void mark_damaged(const crypto::Digest& id, bool header_too);
    // Removes all entries that point to the records `first` to `last`, whose contents are lost.
    void forget_records(LogSequence first, LogSequence last);

    [[nodiscard]] const BlockEntry* block(const crypto::Digest& id) const;
    // Returns all indexed blocks above `height`, from any view.
    [[nodiscard]] std::vector<consensus::BlockRef> blocks_above(consensus::Height height) const;
    [[nodiscard]] bool has_block_up_to(consensus::Height height) const;
    // Returns the block stored in the given record, if any. This is a linear search over all blocks.
    [[nodiscard]] std::optional<consensus::BlockRef> block_in(LogSequence sequence) const;
    [[nodiscard]] std::optional<LogSequence> lock(const consensus::Lock& lock) const;
    [[nodiscard]] std::optional<LogSequence> new_view(consensus::View view) const;
    [[nodiscard]] std::optional<LogSequence> view_change(consensus::View view) const;
    // Returns the newest checkpoint whose root is in a committed header at or below height `top`, or 0.
    [[nodiscard]] consensus::Height newest_carried(consensus::Height top) const;
    [[nodiscard]] const std::map<consensus::Height, LogSequence>& certificates() const { return certificates_; }
    [[nodiscard]] const std::map<crypto::Digest, LogSequence>& evidence() const { return evidence_; }
    [[nodiscard]] std::optional<LogSequence> installed(consensus::Height height) const;
    // Returns the highest height, up to `top`, for which the log has a commit certificate. Heights up to base(), whose
    // blocks were truncated or skipped by a state transfer, count as having one.
    [[nodiscard]] consensus::Height certified(consensus::Height top) const;
    // has_certificates() returns true if the log has ever held a certificate, and has_bare_commits() if it has held a
    // commit record without one. Only the Byzantine fault model uses certificates, so the two reveal the fault model in
    // which the log was written.
    [[nodiscard]] bool has_certificates() const { return any_certificate_; }
    [[nodiscard]] bool has_bare_commits() const { return any_bare_commit_; }
    // Returns the highest committed block, even if blocks below it are missing from the log.
    [[nodiscard]] const consensus::BlockRef& committed() const { return committed_; }
    // Returns the highest committed block up to which the log holds the whole chain, with no block missing.
    [[nodiscard]] const consensus::BlockRef& whole() const { return whole_; }
    [[nodiscard]] consensus::BlockRef base() const { return base_.value_or(consensus::BlockRef()); }
    // Returns the ID of the committed block at `height`, or zero if that block is unknown or outside the indexed chain.
    [[nodiscard]] crypto::Digest committed_id(consensus::Height height) const;
    // Returns the committed blocks at heights `from` to `last`, stopping before the first one that is missing.
    [[nodiscard]] std::vector<ChainStep> steps(consensus::Height from, consensus::Height last) const;
    // Returns true if the record numbered `sequence` is one of the three records that the voting state depends on:
    // - the highest prepare certificate (the lock)
    // - the NEWVIEW message of the current view
    // - this replica's VIEW-CHANGE message for the highest view that it has agreed to enter
    [[nodiscard]] bool leans_on(const consensus::VotingState& voting, LogSequence sequence) const;

 private:
    [[nodiscard]] Result<void> fill(consensus::BlockRef at);
    void extend(const consensus::BlockRef& block);
    void advance();
    [[nodiscard]] crypto::Digest* slot(consensus::Height height);

    std::unordered_map<crypto::Digest, BlockEntry> blocks_;
    std::optional<consensus::BlockRef> base_;
    // The IDs of the committed blocks in height order, beginning with the first block of the indexed chain.
    std::deque<crypto::Digest> chain_;
    consensus::BlockRef committed_;
    consensus::BlockRef whole_;
    std::map<consensus::Height, LogSequence> certificates_;
    // Maps the (view, height) of each prepare certificate (lock) to the number of the log record that holds it.
    std::map<std::pair<std::int64_t, std::uint64_t>, LogSequence> locks_;
    bool any_certificate_ = false;
    bool any_bare_commit_ = false;
    std::map<consensus::View, LogSequence> new_views_;
    std::map<consensus::View, LogSequence> view_changes_;
    std::map<crypto::Digest, LogSequence> evidence_;
    std::map<consensus::Height, LogSequence> installed_;
    // Maps the height and ID of each block above base() that carries a state root to that root's checkpoint.
    std::map<std::pair<consensus::Height, crypto::Digest>, consensus::Height> carriers_;
};

// A function that updates the index once a record is durable. change_of() builds the update for a given record. If the
// record is a voting state, which is not indexed, change_of() returns an empty std::function.
using IndexChange = std::function<Result<void>(LogIndex&)>;
[[nodiscard]] IndexChange change_of(const consensus::ClusterContext& context, const consensus::LogRecord& record,
                                    LogSequence sequence);

}  // namespace loyal::kvstore
