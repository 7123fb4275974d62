// Implements StateEngine for state format 3, which keeps all records in one Merkle B+tree (kvstore/tree/).
#include <algorithm>
#include <deque>

#include "base/assert.h"
#include "consensus/messages.h"
#include "kvstore/state/state_engine.h"
#include "kvstore/state/tree_records.h"
#include "kvstore/tree/garbage.h"
#include "kvstore/tree/snapshot_pace.h"
#include "kvstore/tree/tree_commit.h"

namespace loyal::kvstore {

namespace {

// The changes of a generation in the order of the tree.
class SortedChanges {
 public:
    explicit SortedChanges(const Generation& generation) {
        for (const RootedTable& rooted : rooted_tables) {
            const std::size_t first = changes_.size();
            for (const ChangedRecords::Record* record : generation.table(rooted.id).ordered()) {
                changes_.push_back({rooted.id, record->key, record->content});
            }
            const std::size_t sorted_end = changes_.size();
            add_decoded(generation, rooted.id);
            if (changes_.size() > sorted_end) {
                std::sort(changes_.begin() + static_cast<std::ptrdiff_t>(first), changes_.end(),
                          [](const TreeChange& a, const TreeChange& b) { return key_less(a.key, b.key); });
            }
        }
    }

    [[nodiscard]] std::span<const TreeChange> changes() const { return changes_; }

 private:
    // Adds the records that a generation holds in decoded form.
    void add_decoded(const Generation& generation, StateTable table) {
        if (table == StateTable::meta) {
            changes_.push_back({table, view_of(meta_key), keep(encode_meta(generation.meta))});
        } else if (table == StateTable::sessions) {
            for (const auto& [key, session] : generation.sessions) {
                const auto content = session ? std::optional(keep(encode_session(*session))) : std::nullopt;
                changes_.push_back({table, keep(encode_session_key(key)), content});
            }
        }
    }

    ByteView keep(Bytes bytes) { return encoded_.emplace_back(std::move(bytes)); }

    std::deque<Bytes> encoded_;
    std::vector<TreeChange> changes_;
};

// A flush rewrites each changed leaf once. A replay holds the two batches that a crash can lose: the one that was being
// flushed, and the next one.
constexpr FlushPolicy tree_flush_policy{.batch_bytes = 48U << 20U,
                                        .overlay_bytes_max = 2 * limits::overlay_bytes_max,
                                        .replay_batch_bytes = 96U << 20U,
                                        .is_postponed = true};

class TreeEngine final : public StateEngine {
 public:
    TreeEngine(Store& store, consensus::CheckpointGrid grid) : store_(store), grid_(std::move(grid)) {}

    Access access(StateView& view) const override {
        auto stored = std::make_unique<TreeRecords>(store_, cache_, reached_, &pace_);
        auto layout = tree_layout(view, *stored);
        return {std::move(stored), std::move(layout)};
    }

    // `sparing` is ignored, because a tree commit copies no old values. Checkpoints::give_back_room() evicts them.
    Result<void> write(const Generation& generation, consensus::Height from, Durability durability, bool) override {
        const SortedChanges sorted(generation);
        const StateMeta& meta = generation.meta;
        LOYAL_ASSERT(from < meta.height, "a flush must advance the height");
        const bool is_only_for_proofs = grid_.any() && meta.snapshot == meta.hlc && !pace_.is_for_backup(meta.hlc) &&
                                        !grid_.has(meta.height) && !is_extra_checkpoint(meta, grid_);
        const bool is_kept = is_only_for_proofs ? !pace_.is_paused(meta.hlc) : is_kept_state(grid_, meta);
        TreeLabel label{meta.height, meta.revision, is_kept, is_kept && meta.snapshot == meta.hlc};
        label.is_extra_checkpoint = is_extra_checkpoint(meta, grid_);
        TreeCommit commit{label, sorted.changes(), generation.versions.segments(), generation.released};
        commit.base = from;
        // An earlier release, which could still open the data directory, would take provisional nodes for canonical.
        if (generation.feature_version >= consensus::feature_version_provisional_nodes) {
            commit.shifted_max = shifted_nodes_max;
        }
        TRY(is_kept && is_only_for_proofs ? commit_and_charge(commit, meta.hlc, durability)
                                          : commit_tree(store_, commit, durability));
        reached_.raise(meta.height);
        return {};
    }

    const FlushPolicy& flush_policy() const override { return tree_flush_policy; }

    Result<void> free_garbage(std::size_t step_bytes) override {
        for (bool has_more = true; has_more;) {
            has_more = TRY(collect_garbage(store_, {step_bytes}));
        }
        return {};
    }

 private:
    [[nodiscard]] Result<void> commit_and_charge(const TreeCommit& commit, consensus::Hlc block,
                                                 Durability durability) {
        const std::uint64_t before = TRY(next_node());
        TRY(commit_tree(store_, commit, durability));
        // An error must not be returned after the commit, because the caller would repeat that commit.
        const std::uint64_t after = next_node().value_or(before);
        const std::uint64_t free_up_to = before + commit.changes.size() * shifted_nodes_max;
        pace_.charge(block, after > free_up_to ? after - free_up_to : 0);
        return {};
    }

    [[nodiscard]] Result<std::uint64_t> next_node() const {
        const auto txn = TRY(store_.begin_read());
        const TreeRoots roots = TRY(read_tree_roots(*txn));
        return roots.current.next_node;
    }

    Store& store_;
    consensus::CheckpointGrid grid_;
    mutable InnerNodeCache cache_;  // Only reads use it, and they all run on one thread.
    mutable ReachedHeight reached_;
    mutable SnapshotPace pace_;
};

}  // namespace

std::unique_ptr<StateEngine> tree_engine(Store& store, const CheckpointOptions& options) {
    return std::make_unique<TreeEngine>(store, options.grid);
}

}  // namespace loyal::kvstore
