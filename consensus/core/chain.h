// Chain holds the recent blocks and tracks which of them are committed and executed (protocol.md N6 and N7; S1). A
// block is executed only when it is both committed and durable in the local log, so that it can be replayed after a
// restart. Only the Dispatcher, the class that coordinates the components of the consensus core, modifies the chain.
// The other components only read it.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/core/block_tree.h"
#include "consensus/core/journal.h"
#include "consensus/core/setup.h"

namespace loyal::consensus {

class Chain {
 public:
    Chain(const Setup& setup, const Journal& journal, const Recovered& recovered);

    [[nodiscard]] const BlockTree& tree() const { return tree_; }
    [[nodiscard]] const BlockRef& committed() const { return committed_; }
    // Returns the highest block whose commit this replica can prove to peers. The proof is a commit certificate: a
    // quorum of commit votes. The result can be lower than committed(), because a block also commits when all replicas
    // have voted to prepare it (a fast commit). Such a block gets its commit certificate only later (protocol rule N6).
    [[nodiscard]] const BlockRef& certified() const { return certified_; }
    void certify(const BlockRef& block) { certified_ = std::max(certified_, block); }
    [[nodiscard]] Height executed() const { return executed_; }
    [[nodiscard]] Now now(std::uint64_t tick) const { return {committed_.height, executed_, tick}; }

    // ---- Blocks
    void add(const BlockPtr& block) { tree_.add_block(block); }
    void add_proposal(const BlockPtr& block, std::uint64_t tick) { tree_.add_block(block).appended_tick = tick; }
    void add_header(const crypto::Digest& id, const Header& header) { tree_.add_header(id, header); }
    // Returns the block with this ID if it still has to be written to the log, and marks it as part of the next log
    // write. Returns null if the block is unknown or was already written.
    [[nodiscard]] BlockPtr take_unwritten(const crypto::Digest& id);
    // Returns true if all uncommitted blocks on the chain that ends in `head` are durable in the log.
    [[nodiscard]] bool is_durable(const BlockRef& head) const;

    // ---- Committing (protocol rule N6)
    // The result of extend(), which commits a block and its ancestors. `headers` lists the newly committed blocks, and
    // is empty if an ancestor is missing. `contradicts` is true if the block conflicts with the committed chain.
    struct Extension {
        std::vector<Header> headers;
        bool contradicts = false;
    };
    [[nodiscard]] Extension extend(const BlockRef& block);
    // Returns Relation::yes if `block` is committed or descends from the newest committed block, and Relation::no if it
    // conflicts with the committed blocks. Returns Relation::unknown if the blocks needed to decide that are not in
    // memory.
    [[nodiscard]] Relation relation(const BlockRef& block) const;
    [[nodiscard]] std::optional<crypto::Digest> committed_at(Height height) const;
    [[nodiscard]] const BlockTree::Node* committed_node(Height height) const;
    // Returns the height of the highest committed block that is `head` or an ancestor of `head`. Returns 0 if that
    // cannot be determined.
    [[nodiscard]] Height shared_with(const BlockRef& head) const;
    [[nodiscard]] std::vector<Header> committed_headers() const;
    [[nodiscard]] std::uint64_t blocks_committed() const { return blocks_committed_; }

    // ---- Executing (protocol rules N7, S1)
    // Returns the next committed block that is ready to execute, or null. Each block is returned once.
    [[nodiscard]] BlockPtr next_to_execute();
    void executed(const Executed& result);
    [[nodiscard]] bool is_executed(const BlockRef& block) const;
    // Returns the committed blocks that are not executed yet.
    [[nodiscard]] std::vector<BlockPtr> not_executed() const;
    [[nodiscard]] std::optional<crypto::Digest> executed_digest(Height height) const;
    // Executing a block can set a deadline at which the next block must be proposed even without client writes, for
    // example to expire a lease (protocol rule B5). Returns the deadline that applies after the block at `height`.
    // Returns nullopt if there is none, or if that block is not the last one executed.
    [[nodiscard]] std::optional<Hlc> due_after(Height height) const {
        return height == executed_ ? due_ : std::nullopt;
    }
    // Likewise returns the elapsed time after which the next block is needed (Executed::wait_ms).
    [[nodiscard]] std::optional<std::uint64_t> wait_after(Height height) const {
        return height == executed_ ? wait_ms_ : std::nullopt;
    }
    // Detects whether this replica's execution results differ from the cluster's. Each block header names an earlier
    // height, and contains a hash of the execution results up to that earlier height. This function takes the header of
    // the committed block at `height`, and compares its hash with the one that this replica computed. It returns the
    // earlier height if the hashes differ, and nullopt otherwise.
    [[nodiscard]] std::optional<Height> diverged_by(Height height) const;

    // Drops old blocks from memory. Normally these are the blocks far below the last executed block. If this replica is
    // not executing blocks because its state is lost (`executes` is false), they are the blocks far below the last
    // committed block. The ID of the committed block at height `keep` is remembered even if that block is dropped.
    void forget_old(bool executes, Height keep);

    // Drops abandoned forks from memory. It keeps the committed chain, the chains that end in one of `heads`, and any
    // block from which a later view could still continue.
    void forget_forks(std::vector<BlockRef> heads);

    // Returns an upper bound on the height of the blocks in this replica's memory, for the check that memory use is
    // bounded. For `head`, pass the greater of two heights: that of the last accepted block, and that of the block from
    // which the current view started.
    [[nodiscard]] Height reach(Height head) const {
        return std::max({head, committed_.height, recovered_top_}).plus(4 * setup_.window);
    }

    // ---- End of the epoch (protocol rule G5)
    struct EpochEnd {
        Height last;
        crypto::Digest decision;
    };
    // If a membership change has been decided, returns the ID of that change and the height of the current epoch's last
    // block. Otherwise returns nullopt. The replica learns of the change by executing blocks, always before it has to
    // vote on the epoch's last block.
    [[nodiscard]] const std::optional<EpochEnd>& end() const { return end_; }
    // Returns true if the block's header marks it as the last block of the current epoch.
    [[nodiscard]] bool is_last(const BlockRef& block) const;

    // Stops all further consensus decisions on this replica. Returns false if it was already halted.
    bool halt(const std::string& why);
    [[nodiscard]] bool halted() const { return !why_halted_.empty(); }
    [[nodiscard]] const std::string& why_halted() const { return why_halted_; }
    void check_invariants(bool executes) const;

 private:
    void learn_end(const Governance* governance);
    [[nodiscard]] bool is_durable(const BlockTree::Node* node) const;

    const Setup& setup_;
    const Journal& journal_;
    BlockTree tree_;
    BlockRef committed_;
    BlockRef certified_;
    // Height of the highest block loaded from the log at startup. If the log has gaps, it can be far above the
    // committed height.
    Height recovered_top_;
    // IDs of the recent committed blocks, by height.
    std::map<Height, crypto::Digest> committed_ids_;
    std::uint64_t blocks_committed_ = 0;  // Number of blocks committed since this core was created.
    Height executed_;                     // Highest height that the state machine has executed.
    Height execute_requested_;            // Height of the last block that was handed out for execution.
    std::map<Height, crypto::Digest> executed_digests_;
    // Time at which the next block must be proposed even without client writes, for example to expire a lease (protocol
    // rule B5).
    std::optional<Hlc> due_;
    std::optional<std::uint64_t> wait_ms_;
    std::optional<EpochEnd> end_;
    std::string why_halted_;
};

}  // namespace loyal::consensus
