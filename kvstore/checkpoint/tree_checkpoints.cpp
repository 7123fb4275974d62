#include "kvstore/checkpoint/tree_checkpoints.h"

#include <algorithm>
#include <map>
#include <set>

#include "kvstore/checkpoint/state_proof.h"
#include "kvstore/checkpoint/tree_prover.h"
#include "kvstore/tree/garbage.h"
#include "kvstore/tree/tree_scrubber.h"

namespace loyal::kvstore {

namespace {

using consensus::Height;

// An old checkpoint stays readable while it is being fetched, but at most for this many intervals or this many blocks,
// whichever is more. A Byzantine peer can therefore delay the freeing of garbage only by a bounded amount.
constexpr std::uint64_t fetched_intervals_max = 4, fetched_blocks_max = 2048;
constexpr std::size_t fetched_checkpoints_max = 5;
// A snapshot is discarded if no backup has read it for this many blocks, or to keep their number within the limit.
// The limit discards the least recently read one, but never the one that a backup has read last.
constexpr std::uint64_t unread_snapshot_blocks_max = 8192;
constexpr std::size_t snapshots_max = 8;
// The number of garbage lists, of up to 4,096 items each, that one call measures.
constexpr int measured_lists_max = 8;
// The collector's steps when disk space is low. Each transaction needs about this much free space.
constexpr std::size_t sparing_step_bytes = std::size_t{256} << 10U;

class TreeCheckpoints final : public Checkpoints {
 public:
    TreeCheckpoints(Store& store, CheckpointOptions options) : store_(store), options_(std::move(options)) {}

    [[nodiscard]] Result<void> load() {
        const TreeRoots stored = TRY(read_roots());
        if (stored.first_interval != 0) {
            TRY(check_first_interval(options_, stored.first_interval));
        }
        for (const TreeRoot& root : stored.kept) {
            adopt(root);
        }
        return {};
    }

    Result<bool> work(std::size_t) override {
        const TreeRoots stored = TRY(read_roots());
        if (stored.first_interval == 0 && options_.grid.any() && stored.current.node.number != 0) {
            TRY(update_tree_roots(store_,
                                  [&](TreeRoots& roots) { roots.first_interval = options_.grid.first_interval(); }));
        }
        const auto is_new = [this](const TreeRoot& root) { return !adopted_ || root.height > *adopted_; };
        // One root per call, so that the caller sees each checkpoint before the next two displace it.
        if (const auto next = std::ranges::find_if(stored.kept, is_new); next != stored.kept.end()) {
            TRY(store_.sync());
            adopt(*next);
            return true;
        }
        note_reads(stored.current.height);
        const auto is_unneeded = [this](const TreeRoot& root) { return root.height <= *adopted_ && !is_needed(root); };
        if (std::ranges::any_of(stored.kept, is_unneeded)) {
            TRY(update_tree_roots(store_, [&](TreeRoots& roots) { std::erase_if(roots.kept, is_unneeded); }));
            next_unpinned_.emplace();
            return true;
        }
        const bool has_collected = TRY(collect());
        if (has_collected || !next_unpinned_) {
            return has_collected;
        }
        next_unpinned_ = TRY(unpin_garbage(store_, *next_unpinned_));
        if (next_unpinned_) {
            pinned_ = {};
        }
        return next_unpinned_.has_value();
    }

    std::vector<StateRoot> roots() const override {
        std::vector<StateRoot> roots = checkpoints_;
        std::erase_if(roots, [](const StateRoot& root) { return root.height == Height(0); });
        return roots;
    }

    void release_below(Height height) override {
        while (checkpoints_.size() > 1 && checkpoints_.front().height < height) {
            checkpoints_.erase(checkpoints_.begin());
        }
    }

    std::optional<Snapshot> snapshot() const override {
        if (snapshots_.empty()) {
            return std::nullopt;
        }
        const auto& [height, newest] = *snapshots_.rbegin();
        return Snapshot{{height, newest.root}, true, buckets};
    }

    std::optional<StateRoot> snapshot_for_proofs() const override {
        return snapshot().transform([](const Snapshot& newest) { return newest.state; });
    }

    // Records a read by a backup. tree() does not record its reads this way, because a Byzantine peer could then keep a
    // snapshot and all later garbage forever.
    void note_backup(Height height) override {
        if (const auto found = snapshots_.find(height); found != snapshots_.end()) {
            found->second.backed_up = Clock::now();
            found->second.backed_up_at.reset();
            backup_snapshot_ = height;
        } else {
            backup_checkpoint_ = height;
        }
    }

    std::optional<crypto::Digest> genesis_root() const override {
        const bool is_kept = !checkpoints_.empty() && checkpoints_.front().height == Height(0);
        if (is_kept || (!adopted_ && options_.formats.at(Height(0)) == StateFormat::tree)) {
            return is_kept ? checkpoints_.front().root : crypto::Digest();
        }
        return std::nullopt;
    }

    Result<void> prove(const PageRequest& request, const ClientRecord& reader, StateProof& proof) const override {
        const KeptTree kept = TRY(peek_tree(proof.root().height));
        TreeProof records = TRY(make_tree_proof(kept, request, reader));
        if (records.range.begin != request.begin || records.range.end != request.end) {
            expect_reads(kept.root);  // The client will ask for the other pages.
        }
        proof.set_tree(std::move(records));
        return {};
    }

    StateFormat format_at(Height) const override { return StateFormat::tree; }

    Result<KeptTree> tree(Height height) const override {
        KeptTree kept = TRY(peek_tree(height));
        expect_reads(kept.root);
        return kept;
    }

    Result<KeptTree> peek_tree(Height height) const override {
        auto txn = TRY(store_.begin_read());
        const TreeRoots stored = TRY(read_tree_roots(*txn));
        for (const TreeRoot& root : stored.kept) {
            if (root.height == height && !root.is_evicted) {
                if (const auto snapshot = snapshots_.find(height); snapshot != snapshots_.end()) {
                    snapshot->second.use = ++uses_;
                }
                return KeptTree{std::move(txn), root};
            }
        }
        return no_checkpoint(height);
    }

    // Gives up only what no recovery needs: snapshots that no backup is reading, and old checkpoints that peers are
    // still fetching.
    Result<std::uint64_t> give_back_room() override {
        is_sparing_ = true;
        const TreeRoots stored = TRY(read_roots());
        discard_snapshots_below(stored.current.height.next(), false);
        TRY(evict(stored, checkpoints_.empty() ? stored.current.height : checkpoints_.front().height));
        return store_.give_back_room();
    }

    // On a full disk, no blocks are committed that would make the checkpoints obsolete. They are evicted instead, so
    // that deleting and compacting frees space.
    Result<void> evict_for_compaction(std::uint64_t bytes_min) override {
        const auto is_worth_it = [&] { return pinned_.has_versions && pinned_.bytes >= bytes_min; };
        bool has_more = true;
        for (int lists = 0; has_more && lists < measured_lists_max && (lists == 0 || !is_worth_it()); ++lists) {
            has_more = TRY(store_.begin_read().and_then([this](auto txn) { return pinned_.count_more(*txn); }));
        }
        if (!is_worth_it()) {
            return {};
        }
        const TreeRoots stored = TRY(read_roots());
        discard_snapshots_below(stored.current.height, false);
        std::erase_if(snapshots_, [&](const auto& each) {
            return each.first < stored.current.height && Clock::now() - each.second.taken >= options_.snapshot_age_max;
        });
        // Nothing newer than a snapshot is freed while a backup is reading it.
        return evict(stored, snapshots_.empty() ? stored.current.height : snapshots_.begin()->first);
    }

    bool is_evicted(Height checkpoint) const override { return evicted_.contains(checkpoint); }

    bool supports_erasure() const override { return true; }

    Result<bool> evict_below(Height height, bool is_overdue) override {
        if (!checkpoints_.empty() && checkpoints_.front().height < height) {
            return false;
        }
        discard_snapshots_below(height, is_overdue);
        const TreeRoots stored = TRY(read_roots());
        TRY(evict(stored, height));
        return stored.oldest_readable() >= height;
    }

    Result<ScrubStep> scrub(std::size_t records_max) override {
        const auto txn = TRY(store_.begin_read());
        ScrubStep total;
        while (total.records < records_max && !total.wrapped && !total.damage) {
            const auto step = scrubber_.step(*txn);
            if (step) {
                total.records += step->records;
                total.wrapped = step->wrapped;
            } else if (step.error().code == Errc::corrupted) {
                total.damage = step.error().message;
            } else {
                return std::unexpected(step.error());
            }
        }
        return total;
    }

 private:
    using Clock = std::chrono::steady_clock;

    // Taking a snapshot counts as a read by a backup, because the backup that requested it may be about to begin.
    struct KeptSnapshot {
        crypto::Digest root;
        Clock::time_point backed_up;           // When a backup last read it.
        std::uint64_t use = 0;                 // Orders the snapshots by the last read of any kind.
        std::optional<Height> backed_up_at{};  // The state's height at `backed_up`, or nullopt until the next work().
        Clock::time_point taken = Clock::now();
    };

    [[nodiscard]] Result<TreeRoots> read_roots() const {
        const auto txn = TRY(store_.begin_read());
        return read_complete_tree_roots(*txn);
    }

    void expect_reads(const TreeRoot& root) const {
        if (root.is_checkpoint(options_.grid)) {
            last_read_[root.height] = std::nullopt;
        }
    }

    void discard_snapshots_below(Height height, bool despite_backups) {
        std::erase_if(snapshots_, [&](const auto& each) {
            return each.first < height &&
                   (despite_backups || Clock::now() - each.second.backed_up >= options_.snapshot_rest);
        });
    }

    // Makes the roots below `height` unreadable, except for the snapshots, so that their garbage can be freed.
    [[nodiscard]] Result<void> evict(const TreeRoots& stored, Height height) {
        const auto is_evictable = [&](const TreeRoot& root) {
            return !root.is_evicted && root.height < height && root.height <= adopted_ &&
                   !snapshots_.contains(root.height);
        };
        if (std::ranges::none_of(stored.kept, is_evictable)) {
            return {};
        }
        std::set<Height> evicted;
        TRY(update_tree_roots(store_, [&](TreeRoots& roots) {
            for (TreeRoot& root : roots.kept) {
                root.is_evicted = root.is_evicted || is_evictable(root);
                if (root.is_evicted) {
                    evicted.insert(root.height);
                }
            }
        }));
        evicted_ = std::move(evicted);
        next_unpinned_.emplace();
        return {};
    }

    void adopt(const TreeRoot& root) {
        adopted_ = root.height;
        if (root.is_evicted) {
            evicted_.insert(root.height);
        } else if (root.is_snapshot) {
            adopt_snapshot(root);
        }
        if (root.is_checkpoint(options_.grid)) {
            checkpoints_.push_back({root.height, root.node.digest});
        }
        // A checkpoint is stable by the time that the next one is taken, so only the newest two can still be needed.
        // The exception is a regular checkpoint that an extra one follows: recovery never uses it (S8).
        if (checkpoints_.size() > 2) {
            const bool is_replaced = checkpoints_[1].height == options_.grid.up_to(root.height);
            checkpoints_.erase(checkpoints_.begin() + (is_replaced ? 1 : 0));
        }
    }

    void adopt_snapshot(const TreeRoot& root) {
        snapshots_[root.height] = {root.node.digest, Clock::now(), ++uses_};
        if (snapshots_.size() > snapshots_max) {
            const auto worth = [this](const auto& each) {
                return std::pair(each.first == backup_snapshot_, each.second.use);
            };
            snapshots_.erase(std::ranges::min_element(
                snapshots_, [&](const auto& a, const auto& b) { return worth(a) < worth(b); }));
        }
    }

    // Stamps the latest reads with the height `now`, and drops the reads that are too old to keep a root readable.
    void note_reads(Height now) {
        for (auto& [height, snapshot] : snapshots_) {
            snapshot.backed_up_at = snapshot.backed_up_at.value_or(now);
        }
        std::erase_if(snapshots_, [now](const auto& each) {
            return now > each.second.backed_up_at->plus(unread_snapshot_blocks_max);
        });
        const std::uint64_t interval = options_.grid.interval();
        const std::uint64_t age_max = std::max(fetched_blocks_max, fetched_intervals_max * interval);
        for (auto read = last_read_.begin(); read != last_read_.end();) {
            read->second = read->second.value_or(now);
            const std::uint64_t unread_max =
                options_.grid.has(read->first) ? interval : std::min(interval, fetched_blocks_max);
            const bool is_over = now > read->second->plus(unread_max) || now > read->first.plus(age_max);
            read = is_over ? last_read_.erase(read) : std::next(read);
        }
        const auto worth = [this](const auto& each) {
            return std::pair(each.first == backup_checkpoint_, *each.second);
        };
        while (last_read_.size() > fetched_checkpoints_max) {
            last_read_.erase(std::ranges::min_element(
                last_read_, [&](const auto& a, const auto& b) { return worth(a) < worth(b); }));
        }
    }

    [[nodiscard]] bool is_needed(const TreeRoot& root) const {
        const auto is_it = [&](const StateRoot& each) { return each.height == root.height; };
        return std::ranges::any_of(checkpoints_, is_it) || snapshots_.contains(root.height) ||
               (!root.is_evicted && last_read_.contains(root.height));
    }

    [[nodiscard]] Result<bool> collect() {
        CollectOptions options;
        if (is_sparing_) {
            options = {sparing_step_bytes, true};
        }
        const bool has_work =
            TRY(store_.begin_read().and_then([&](auto txn) { return has_free_garbage(*txn, options); }));
        if (!has_work) {
            is_sparing_ = false;
            return false;
        }
        auto collected = collect_garbage(store_, options);
        is_sparing_ = is_sparing_ || (!collected && collected.error().code == Errc::disk_full);
        return collected;
    }

    Store& store_;
    CheckpointOptions options_;
    std::optional<Height> adopted_;       // The height of the newest kept root that is known to be durable.
    std::vector<StateRoot> checkpoints_;  // In ascending order. The first one may be genesis.
    std::set<Height> evicted_;
    std::optional<Bytes> next_unpinned_ = Bytes();  // Where unpin_garbage() continues, after a root was released.
    mutable std::map<Height, KeptSnapshot> snapshots_;
    mutable std::uint64_t uses_ = 0;
    std::optional<Height> backup_snapshot_;    // The snapshot that a backup has read last.
    std::optional<Height> backup_checkpoint_;  // Likewise for checkpoints.
    PinnedGarbage pinned_;
    // For each checkpoint that has been read recently, the state's height at that time. It is nullopt until the next
    // work().
    mutable std::map<Height, std::optional<Height>> last_read_;
    bool is_sparing_ = false;  // True from a shortage of disk space until all garbage is freed.
    TreeScrubber scrubber_;
};

}  // namespace

Result<std::unique_ptr<Checkpoints>> open_tree_checkpoints(Store& state, const CheckpointOptions& options) {
    auto checkpoints = std::make_unique<TreeCheckpoints>(state, options);
    TRY(checkpoints->load());
    return checkpoints;
}

}  // namespace loyal::kvstore
