// Chooses the implementation of Checkpoints, and combines both while a cluster converts its state.
#include "kvstore/checkpoint/checkpoints.h"

#include "kvstore/checkpoint/state_proof.h"
#include "kvstore/checkpoint/tree_checkpoints.h"
#include "kvstore/checkpoint/tree_proof_check.h"
#include "kvstore/tree/tree_tables.h"
#include "kvstore/tree/tree_writer.h"

namespace loyal::kvstore {

namespace {

using consensus::Height;

// The last checkpoints of format 2 become stable only after the conversion, and a lagging peer may still fetch them.
// They are kept until a checkpoint of format 3 is stable. The tables of format 2 are then erased.
class ConvertingCheckpoints final : public Checkpoints {
 public:
    // `linked` is null if the store has no checkpoints of format 2 any more.
    ConvertingCheckpoints(Store& store, CheckpointOptions options, std::unique_ptr<Checkpoints> linked,
                          std::unique_ptr<Checkpoints> tree)
        : store_(store), options_(std::move(options)), linked_(std::move(linked)), tree_(std::move(tree)) {}

    Result<bool> work(std::size_t records_max) override {
        const bool is_obsolete = linked_ && TRY(are_linked_obsolete());
        if (is_obsolete) {
            TRY(update_tree_roots(store_, [](TreeRoots& roots) { roots.phase = TreePhase::normal; }));
            linked_.reset();
        }
        if (linked_) {  // It goes first, because roots must become known in the order of their heights.
            const bool worked = TRY(linked_->work(records_max));
            return worked ? true : tree_->work(records_max);
        }
        const bool worked = TRY(tree_->work(records_max));
        return worked ? true : erase_linked_tables(records_max);
    }

    std::vector<StateRoot> roots() const override {
        std::vector<StateRoot> roots = linked_ ? linked_->roots() : std::vector<StateRoot>();
        // A replica that has lost its epoch-change certificates can have executed too far in format 2.
        std::erase_if(roots, [this](const StateRoot& root) { return format_at(root.height) == StateFormat::tree; });
        const std::vector<StateRoot> newer = tree_->roots();
        roots.insert(roots.end(), newer.begin(), newer.end());
        roots.erase(roots.begin(), roots.end() - std::min<std::ptrdiff_t>(std::ssize(roots), 2));
        return roots;
    }

    void release_below(Height height) override {
        is_tree_stable_ = is_tree_stable_ || (format_at(height) == StateFormat::tree && !tree_->roots().empty());
        tree_->release_below(height);
        if (linked_) {
            linked_->release_below(height);
        }
    }

    std::optional<Snapshot> snapshot() const override {
        const auto newer = tree_->snapshot();
        return newer || !linked_ ? newer : linked_->snapshot();
    }

    std::optional<StateRoot> snapshot_for_proofs() const override { return tree_->snapshot_for_proofs(); }
    void note_backup(Height height) override { holder_of(height).note_backup(height); }

    std::optional<crypto::Digest> genesis_root() const override {
        return linked_ ? linked_->genesis_root() : std::nullopt;
    }
    Result<void> prove(const PageRequest& request, const ClientRecord& reader, StateProof& proof) const override {
        return holder_of(proof.root().height).prove(request, reader, proof);
    }
    StateFormat format_at(Height height) const override { return options_.formats.at(height); }
    Result<KeptTree> tree(Height height) const override { return tree_->tree(height); }
    Result<KeptTree> peek_tree(Height height) const override { return tree_->peek_tree(height); }

    Result<std::vector<crypto::Digest>> subtree(Height checkpoint, std::uint32_t index) const override {
        return for_format_2().subtree(checkpoint, index);
    }
    Result<std::vector<Leaf>> leaves(Height checkpoint, Bucket bucket) const override {
        return for_format_2().leaves(checkpoint, bucket);
    }
    Result<std::vector<StateRecord>> records(Height checkpoint, const std::vector<LeafName>& names,
                                             std::size_t bytes_max) const override {
        return for_format_2().records(checkpoint, names, bytes_max);
    }

    Result<std::uint64_t> give_back_room() override {
        const std::uint64_t bytes = TRY(tree_->give_back_room());
        return linked_ ? linked_->give_back_room().transform([&](std::uint64_t more) { return bytes + more; }) : bytes;
    }

    Result<void> evict_for_compaction(std::uint64_t bytes_min) override {
        return tree_->evict_for_compaction(bytes_min);
    }
    bool is_evicted(Height checkpoint) const override { return tree_->is_evicted(checkpoint); }

    bool supports_erasure() const override { return true; }
    Result<bool> evict_below(Height height, bool is_overdue) override {
        return next_erased_ < tree_tables.front().index ? Result<bool>(false) : tree_->evict_below(height, is_overdue);
    }

    Result<ScrubStep> scrub(std::size_t records_max) override {
        ScrubStep step = TRY((linked_ && scrubs_linked_ ? linked_ : tree_)->scrub(records_max));
        if (step.wrapped && linked_) {
            step.wrapped = std::exchange(scrubs_linked_, !scrubs_linked_);
        }
        return step;
    }

 private:
    [[nodiscard]] const Checkpoints& for_format_2() const { return linked_ ? *linked_ : *tree_; }
    [[nodiscard]] Checkpoints& holder_of(Height height) const {
        return linked_ && format_at(height) != StateFormat::tree ? *linked_ : *tree_;
    }

    [[nodiscard]] Result<bool> are_linked_obsolete() const {
        if (options_.grid.any()) {
            // A checkpoint proves that the one before it is stable, unless it is an extra one that replaces it (S8).
            const std::vector<StateRoot> roots = tree_->roots();
            return is_tree_stable_ || (roots.size() > 1 && (options_.grid.has(roots.back().height) ||
                                                            !options_.grid.has(roots.front().height)));
        }
        const auto txn = TRY(store_.begin_read());
        return read_tree_roots(*txn).transform(
            [](const TreeRoots& roots) { return roots.phase == TreePhase::converted; });
    }

    [[nodiscard]] Result<bool> erase_linked_tables(std::size_t records_max) {
        constexpr std::size_t erased_per_record = 16;  // Erasing in key order is much cheaper than hashing.
        while (next_erased_ < tree_tables.front().index) {
            const auto txn = TRY(store_.begin_write());
            const std::size_t erased = TRY(erase_from(*txn, next_erased_, {}, records_max * erased_per_record));
            if (erased > 0) {
                return txn->commit(Durability::lazy).transform([] { return true; });
            }
            ++next_erased_;
        }
        return false;
    }

    Store& store_;
    CheckpointOptions options_;
    std::unique_ptr<Checkpoints> linked_, tree_;
    bool is_tree_stable_ = false;
    bool scrubs_linked_ = false;
    TableIndex next_erased_ = 0;  // The tables before this one are empty.
};

Result<bool> has_linked_checkpoints(Store& state) {
    const auto txn = TRY(state.begin_read());
    const TreeRoots roots = TRY(read_tree_roots(*txn));
    return roots.current.node.number == 0 || roots.phase == TreePhase::converted;
}

}  // namespace

Result<void> check_first_interval(const CheckpointOptions& options, std::uint64_t stored) {
    if (stored == options.grid.first_interval()) {
        return {};
    }
    return fail(Errc::conflict, "checkpoint_interval is " + std::to_string(options.grid.first_interval()) +
                                    ", but this state was created with " + std::to_string(stored) +
                                    ", and only `loyal members set` can change it; set it back to " +
                                    std::to_string(stored) + " in cluster.toml");
}

Result<void> check_provable(const CheckpointOptions& options, std::optional<Height> height,
                            const PageRequest& request) {
    const StateFormat format = height ? options.formats.at(*height) : options.formats.newest();
    if (format == StateFormat::tree || (!request.end && request.begin.size() <= limits::key_bytes_max)) {
        return {};
    }
    if (options.formats.newest() == StateFormat::tree) {
        return fail(Errc::unavailable,
                    "this proof needs a checkpoint of state format 3, and none has become stable since the "
                    "conversion; try again after two checkpoint intervals");
    }
    return fail(Errc::invalid_argument, needs_format_3_text(request.end ? "a proof of a range" : "a key this long"));
}

Result<std::unique_ptr<Checkpoints>> Checkpoints::open(Store& state, CheckpointOptions options) {
    if (options.formats.newest() == StateFormat::linked_tables) {
        return open_linked_checkpoints(state, options);
    }
    auto tree = TRY(open_tree_checkpoints(state, options));
    if (options.formats.at(Height(0)) == StateFormat::tree) {
        return tree;
    }
    std::unique_ptr<Checkpoints> linked;
    if (TRY(has_linked_checkpoints(state))) {
        linked = TRY(open_linked_checkpoints(state, options));
    }
    return std::make_unique<ConvertingCheckpoints>(state, options, std::move(linked), std::move(tree));
}

std::unexpected<Error> Checkpoints::no_checkpoint(Height height) {
    return fail(Errc::not_found, "this replica has no checkpoint at height " + std::to_string(height.value));
}

Result<void> Checkpoints::prove(const PageRequest&, const ClientRecord&, StateProof& proof) const {
    return no_checkpoint(proof.root().height);
}

Result<KeptTree> Checkpoints::tree(Height height) const {
    return peek_tree(height);
}

Result<KeptTree> Checkpoints::peek_tree(Height height) const {
    return no_checkpoint(height);
}

}  // namespace loyal::kvstore
