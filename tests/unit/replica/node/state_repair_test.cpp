// State recovery on a disk that has no space for a second copy of the state.
#include <gtest/gtest.h>

#include <map>
#include <random>

#include "replica/state/state_recovery.h"
#include "sim/devices/sim_store.h"
#include "tests/unit/kvstore/store_log_writer.h"
#include "tests/unit/kvstore/tree/tree_support.h"

namespace loyal::replica {
namespace {

using consensus::Height;
using consensus::StateFormat;
using consensus::StateLoss;
using kvstore::TableIndex;
using kvstore::test::MemoryStore;
using kvstore::test::must;

std::uint64_t bytes_in(const MemoryStore& store) {
    std::uint64_t bytes = 0;
    for (const MemoryStore::Table& table : store.tables) {
        for (const auto& [key, value] : table) {
            bytes += key.size() + value.size();
        }
    }
    return bytes;
}

// A store whose commits fail unless `fits` returns true for their result.
class BoundedStore final : public kvstore::Store {
 public:
    BoundedStore(MemoryStore& inner, std::function<bool()> fits) : inner_(inner), fits_(std::move(fits)) {}

    Result<std::unique_ptr<kvstore::ReadTxn>> begin_read() override { return inner_.begin_read(); }
    Result<std::unique_ptr<kvstore::WriteTxn>> begin_write() override {
        return std::make_unique<Txn>(must(inner_.begin_write()), fits_);
    }
    Result<void> sync() override { return inner_.sync(); }
    [[nodiscard]] std::uint64_t used_bytes() const override { return bytes_in(inner_); }

 private:
    class Txn final : public kvstore::WriteTxn {
     public:
        Txn(std::unique_ptr<WriteTxn> inner, std::function<bool()> fits)
            : inner_(std::move(inner)), fits_(std::move(fits)) {}
        [[nodiscard]] Result<std::optional<ByteView>> get(TableIndex table, ByteView key) const override {
            return inner_->get(table, key);
        }
        [[nodiscard]] Result<std::optional<kvstore::RawEntry>> seek(TableIndex table, ByteView key,
                                                                    bool after) const override {
            return inner_->seek(table, key, after);
        }
        [[nodiscard]] Result<std::optional<kvstore::RawEntry>> seek_before(TableIndex table,
                                                                           ByteView key) const override {
            return inner_->seek_before(table, key);
        }
        Result<void> put(TableIndex table, ByteView key, ByteView value) override {
            return inner_->put(table, key, value);
        }
        Result<void> append(TableIndex table, ByteView key, ByteView value) override { return put(table, key, value); }
        Result<void> erase(TableIndex table, ByteView key) override { return inner_->erase(table, key); }
        Result<void> commit(kvstore::Durability durability) override {
            return fits_() ? inner_->commit(durability) : fail(Errc::disk_full, "the disk is full");
        }

     private:
        std::unique_ptr<WriteTxn> inner_;
        std::function<bool()> fits_;
    };

    MemoryStore& inner_;
    std::function<bool()> fits_;
};

// The peers have executed 20 blocks, and the replica fetches their checkpoint at height 16.
class StateRepair : public ::testing::Test, public StateStorage, public RecoveryListener {
 protected:
    static constexpr std::uint64_t top = 20, stable = 16, margin_bytes = 40'000;

    void SetUp() override { use_format(StateFormat::tree); }

    void use_format(StateFormat format) {
        options_.machine = kvstore::test::in_format(format);
        options_.checkpoints.formats = options_.machine.formats;
        options_.checkpoints.salt = options_.machine.salt;
        options_.machine.checkpoints = options_.checkpoints.grid = consensus::CheckpointGrid(4);
        chain_ = chain_with(top + 1);
        source_.close();
        source_store_ = state_after(chain_, top);
        source_.store = unbounded(source_store_);
        must(open_machine(options_, source_));
    }

    // Long keys make the tree three levels deep. From the height `differs_from` on, the blocks write other values.
    static std::vector<consensus::BlockPtr> chain_with(std::uint64_t differs_from) {
        std::mt19937_64 random(1);
        std::vector<consensus::BlockPtr> chain;
        for (std::uint64_t height = 1, seq = 1; height <= top; ++height) {
            kvstore::test::Submission submission{kvstore::test::key_of('o'), 1, seq, {}};
            submission.ack_low = seq;
            for (int i = height <= 8 ? 60 : 8; i > 0; --i) {
                const std::string key = std::to_string(random() % 600) + std::string(250, 'k');
                const std::string value(random() % 1'500, height < differs_from ? 'v' : 'w');
                submission.operations.emplace_back(kvstore::test::put(key, value));
            }
            if (height > 4) {
                submission.operations.emplace_back(kvstore::Compact{kvstore::Revision(seq - 30)});
            }
            seq += submission.operations.size();
            chain.push_back(kvstore::test::block_on(chain.empty() ? nullptr : chain.back(),
                                                    {kvstore::test::envelope_of(submission)},
                                                    kvstore::test::start_ms + height));
        }
        return chain;
    }

    static std::shared_ptr<kvstore::Store> unbounded(MemoryStore& store) {
        return std::make_shared<BoundedStore>(store, [] { return true; });
    }

    static void execute(OpenState& state, const std::vector<consensus::BlockPtr>& chain, std::uint64_t height) {
        while (state.machine->executed().value < height) {
            (void)must(state.machine->execute(*chain.at(state.machine->executed().value)));
            if (state.machine->freeze()) {
                must(state.machine->write_frozen(kvstore::Durability::synced));
                state.machine->drop_frozen();
            }
            while (must(state.checkpoints->work(4'096))) {
            }
        }
    }

    [[nodiscard]] MemoryStore state_after(const std::vector<consensus::BlockPtr>& chain, std::uint64_t height) const {
        MemoryStore store;
        OpenState state;
        state.store = unbounded(store);
        must(open_machine(options_, state));
        execute(state, chain, height);
        must(store.sync());
        return store;
    }

    // Gives the replica this state, on a disk that has `spare` bytes free beyond the margin.
    void install_disk(MemoryStore state, std::uint64_t spare) {
        recovery_.reset();
        stores_ = {{first_generation, std::move(state)}};
        active_generation_ = first_generation;
        mark_.reset();
        peak_bytes_ = used_bytes();
        capacity_bytes_ = used_bytes() + margin_bytes + spare;
        retries_.clear();
    }

    // Starts the process, which finds that its state is lost.
    void start(StateLoss kind, std::uint64_t height = stable) {
        rebuilt_.reset();
        requests_.clear();
        RecoveryOptions options{options_, kvstore::test::test_context(), consensus::ReplicaIndex(0), 4};
        options.tree_limits = {.transaction_bytes = 10'000, .version_batch = 100, .parts_per_step = 4};
        recovery_.emplace(options, *log_, *this, *this);
        recovery_->adopt(active_generation_, must(open(active_generation_)), nullptr);
        consensus::FetchState target;
        for (const kvstore::StateRoot& root : source_.checkpoints->roots()) {
            target = root.height == Height(height) ? consensus::FetchState{root, chain_[height - 1]->header} : target;
        }
        recovery_->fetch(target, now_ms_);
        must(StateRecovery::record_loss(*this, active_generation_, {"lost", kind}));
        recovery_->lose(kind);
    }

    // Returns true if the state has been rebuilt within ten minutes, and before `stops` returned true.
    bool run(const std::function<bool()>& stops = [] { return false; }) {
        for (const std::uint64_t end_ms = now_ms_ + 600'000; !rebuilt_ && now_ms_ < end_ms && !stops();) {
            now_ms_ += std::max<std::uint64_t>(must(recovery_->step(now_ms_, [] { return true; })).value(), 1);
            for (const auto& [peer, request] : std::exchange(requests_, {})) {
                const auto chunk = peers_serve_ ? kvstore::serve_state_part(*source_.checkpoints, request).chunk
                                                : kvstore::no_such_checkpoint(request);
                recovery_->receive(peer, chunk, now_ms_);
            }
        }
        return rebuilt_.has_value();
    }

    // Installs the rebuilt state, and checks that it is intact and reaches the peers' root with the next blocks.
    void expect_recovered() {
        ASSERT_TRUE(run()) << recovery_->status().error;
        EXPECT_EQ(recovery_->status().missing_bytes, 0U);
        sim::SimStore log_store(kvstore::StoreLogRecords::tables().size());
        const auto log = must(kvstore::test::open_log_in(log_store, kvstore::test::test_context()));
        OpenState active;
        (void)must(StateRecovery::install(*std::exchange(rebuilt_, std::nullopt), active, *log, *this, nullptr));
        EXPECT_FALSE(mark_);
        const auto scrubbed = must(active.checkpoints->scrub(SIZE_MAX));
        EXPECT_EQ(scrubbed.damage, std::nullopt);
        const std::uint64_t peak = peak_bytes_;
        capacity_bytes_ = UINT32_MAX;
        execute(active, chain_, top);
        peak_bytes_ = peak;
        EXPECT_EQ(active.checkpoints->roots().back(), source_.checkpoints->roots().back());
        EXPECT_TRUE(active.machine->format() != StateFormat::tree ||
                    kvstore::test::holds_only_what_is_needed(stores_.at(active_generation_)));
    }

    // Flips a bit in a record's value or in the end of its key, or makes the record disappear.
    void corrupt(MemoryStore& store, const kvstore::TreeTable& which) {
        MemoryStore::Table& table = store.tables[which.index];
        ASSERT_FALSE(table.empty()) << which.name;
        auto record = table.extract(std::next(table.begin(), static_cast<std::ptrdiff_t>(random_() % table.size())));
        Bytes& value = record.mapped();
        const auto bit = static_cast<std::uint8_t>(1U << (random_() % 8));
        switch (random_() % 5) {
            case 0: return;
            case 1: record.key()[random_() % record.key().size()] ^= bit; break;
            case 2: value[random_() % std::min<std::size_t>(value.size(), 40)] ^= bit; break;
            default: value[random_() % value.size()] ^= bit; break;
        }
        table.insert(std::move(record));
    }

    // Returns the state with a flipped bit in a version of the checkpoint.
    [[nodiscard]] MemoryStore with_corrupt_value() const {
        MemoryStore store = source_store_;
        const kvstore::ChangeId id = *kvstore::test::TreeContents::needed_in(store).versions.begin();
        const ByteView encoded = must(kvstore::read_encoded_version(*must(store.begin_read()), id));
        Bytes& segment = store.tables[kvstore::tree_versions.index].lower_bound(kvstore::history_key(id))->second;
        segment[static_cast<std::size_t>(&encoded.back() - segment.data())] ^= 1U;
        return store;
    }

    [[nodiscard]] std::uint64_t used_bytes() const {
        std::uint64_t bytes = 0;
        for (const auto& [generation, store] : stores_) {
            bytes += bytes_in(store);
        }
        return bytes;
    }

    Result<std::shared_ptr<kvstore::Store>> open(std::uint64_t generation) override {
        return std::make_shared<BoundedStore>(stores_[generation], [this, generation] {
            EXPECT_TRUE(generation != active_generation_ || mark_ || !recovery_->lost() ||
                        capacity_bytes_ == UINT32_MAX)
                << "the active state was changed without a mark";
            peak_bytes_ = std::max(peak_bytes_, used_bytes());
            return used_bytes() <= std::min(capacity_bytes_, quota_bytes_);
        });
    }
    Result<void> remove(std::uint64_t generation) override {
        stores_.erase(generation);
        return {};
    }
    Result<void> activate(std::uint64_t generation) override {
        active_generation_ = generation;
        return {};
    }
    Result<void> mark_lost(std::uint64_t /*generation*/, const consensus::StateLost& loss) override {
        mark_ = loss;
        return {};
    }
    void remove_obsolete(std::uint64_t /*active*/) override { mark_.reset(); }
    std::int64_t spare_bytes() override {
        return static_cast<std::int64_t>(capacity_bytes_) - static_cast<std::int64_t>(used_bytes() + margin_bytes);
    }
    std::uint64_t stored_bytes(std::uint64_t generation) override {
        return stores_.contains(generation) ? bytes_in(stores_.at(generation)) : 0;
    }
    Result<void> prepare_repair(std::uint64_t /*generation*/, const consensus::StateLost& loss) override {
        if (has_corrupt_pages_) {
            return fail(Errc::corrupted, "a page is corrupt");
        }
        mark_ = mark_.value_or(loss);
        return {};
    }

    void request_part(consensus::ReplicaIndex peer, consensus::StateRequest request) override {
        requests_.emplace_back(peer, std::move(request));
    }
    void peer_dropped(const kvstore::DroppedPeer& dropped) override { ADD_FAILURE() << dropped.why; }
    void retrying(const Error& error) override { retries_.push_back(error.code); }
    void rebuilt(StateRebuilt state) override { rebuilt_ = std::move(state); }
    void progress(const std::string& /*line*/, bool /*is_warning*/) override {}

    std::mt19937_64 random_{7};
    StateOptions options_;
    std::vector<consensus::BlockPtr> chain_;
    MemoryStore source_store_;
    OpenState source_;
    sim::SimStore log_store_{kvstore::StoreLogRecords::tables().size()};
    std::unique_ptr<kvstore::ConsensusLog> log_ =
        must(kvstore::test::open_log_in(log_store_, kvstore::test::test_context()));

    std::map<std::uint64_t, MemoryStore> stores_;
    std::uint64_t active_generation_ = first_generation;
    std::optional<consensus::StateLost> mark_;
    std::uint64_t capacity_bytes_ = 0, peak_bytes_ = 0;
    std::uint64_t quota_bytes_ = UINT64_MAX;  // A limit that the free space does not show.
    bool has_corrupt_pages_ = false;
    bool peers_serve_ = true;

    std::optional<StateRecovery> recovery_;
    std::uint64_t now_ms_ = 1;
    std::vector<std::pair<consensus::ReplicaIndex, consensus::StateRequest>> requests_;
    std::vector<Errc> retries_;
    std::optional<StateRebuilt> rebuilt_;
};

TEST_F(StateRepair, repairing_a_corrupt_value_fetches_one_record_and_needs_no_extra_disk_space) {
    install_disk(with_corrupt_value(), 0);
    const std::uint64_t before = used_bytes();
    start(StateLoss::damaged);
    expect_recovered();
    EXPECT_EQ(recovery_->status().progress.records_fetched, 1U);
    EXPECT_EQ(active_generation_, first_generation);
    EXPECT_LE(peak_bytes_, before);
}

TEST_F(StateRepair, repair_builds_a_copy_and_leaves_the_old_state_unchanged_if_disk_space_allows) {
    install_disk(with_corrupt_value(), 2 * bytes_in(source_store_));
    start(StateLoss::damaged);
    expect_recovered();
    EXPECT_EQ(active_generation_, first_generation + 1);
    EXPECT_TRUE(stores_.at(first_generation).tables == with_corrupt_value().tables);
}

TEST_F(StateRepair, corrupt_and_missing_records_of_every_table_are_repaired_in_place) {
    for (std::size_t round = 0; round < 100 && !HasFailure(); ++round) {
        SCOPED_TRACE(round);
        MemoryStore store = source_store_;
        corrupt(store, kvstore::tree_tables[round % kvstore::tree_tables.size()]);
        for (std::size_t more = round < 60 ? 0 : 4; more > 0; --more) {
            corrupt(store, more % 2 == 0 ? kvstore::tree_nodes : kvstore::tree_versions);
        }
        // A segment with a corrupt key can hold versions that are fetched again before it is erased.
        install_disk(std::move(store), bytes_in(source_store_) / (round < 60 ? 6 : 2));
        start(StateLoss::damaged);
        expect_recovered();
        EXPECT_EQ(active_generation_, first_generation);
        EXPECT_TRUE(retries_.empty());
    }
}

TEST_F(StateRepair, a_corrupt_inner_merkle_node_is_repaired_without_fetching_its_subtree) {
    std::size_t repaired = 0;
    for (const auto& [key, value] : source_store_.tables[kvstore::tree_nodes.index]) {
        if (value[sizeof(crypto::Digest)] > 0) {  // The node's level.
            install_disk(source_store_, 0);
            stores_.at(first_generation).tables[kvstore::tree_nodes.index].at(key).back() ^= 1U;
            start(StateLoss::damaged);
            expect_recovered();
            EXPECT_LE(recovery_->status().progress.records_fetched, 1U);
            repaired += recovery_->status().progress.records_fetched;
        }
    }
    EXPECT_GT(repaired, 2U);
}

TEST_F(StateRepair, a_diverged_or_lagging_state_is_repaired_in_place_with_little_free_disk_space) {
    for (const StateLoss kind : {StateLoss::diverged, StateLoss::fell_behind}) {
        install_disk(kind == StateLoss::diverged ? state_after(chain_with(14), top) : state_after(chain_, 14),
                     bytes_in(source_store_) / 4);
        start(kind);
        expect_recovered();
        EXPECT_EQ(active_generation_, first_generation);
        EXPECT_TRUE(retries_.empty());
    }
}

TEST_F(StateRepair, a_corrupt_state_is_rebuilt_in_place_from_the_log_if_no_checkpoint_is_stable) {
    install_disk(with_corrupt_value(), 0);
    start(StateLoss::damaged, 0);
    expect_recovered();
    EXPECT_EQ(active_generation_, first_generation);
}

TEST_F(StateRepair, a_store_that_was_emptied_for_a_log_replay_still_supports_repair_in_place) {
    install_disk(with_corrupt_value(), 0);
    start(StateLoss::damaged, 0);
    ASSERT_TRUE(run());
    rebuilt_.reset();
    EXPECT_TRUE(must(kvstore::TreeBuilder::can_repair_in_place(stores_.at(first_generation))));
}

TEST_F(StateRepair, rebuilding_the_state_from_a_long_log_leaves_no_obsolete_merkle_nodes) {
    install_disk(with_corrupt_value(), 0);
    options_.machine.checkpoints = options_.checkpoints.grid = consensus::CheckpointGrid(1'000);
    for (consensus::BlockPtr block; !block || block->header.height < Height(300);) {
        block = kvstore::test::block_on(block, {}, kvstore::test::start_ms + (block ? block->header.height.value : 0));
        must(log_->append({{{}, {consensus::BlockRecord{block}, consensus::CommitRecord{block->ref(), {}}}}}));
    }
    start(StateLoss::damaged, 0);
    ASSERT_TRUE(run()) << recovery_->status().error;
    EXPECT_EQ(rebuilt_->state.machine->executed(), Height(300));
    EXPECT_TRUE(kvstore::test::holds_only_what_is_needed(stores_.at(first_generation)));
}

TEST_F(StateRepair, a_power_failure_during_repair_leaves_the_state_marked_as_lost_and_a_checkpoint_intact) {
    const MemoryStore behind = state_after(chain_, 14);
    std::size_t commits = 0;
    for (; !HasFailure(); ++commits) {
        SCOPED_TRACE(commits);
        install_disk(behind, bytes_in(behind) / 4);
        MemoryStore& store = stores_.at(first_generation);
        store.commits_left = commits;
        start(StateLoss::fell_behind);
        if (run([this] { return !retries_.empty(); })) {
            break;
        }
        store.crash(random_() % 3);
        EXPECT_TRUE(mark_);
        EXPECT_FALSE(kvstore::test::roots_in(store).kept.empty());
        EXPECT_NO_THROW((void)kvstore::test::TreeContents::needed_in(store));
        start(StateLoss::damaged, commits % 2 == 0 ? stable : top);
        capacity_bytes_ += bytes_in(behind) / 4;
        expect_recovered();
    }
    EXPECT_GT(commits, 8U);
}

TEST_F(StateRepair, the_old_state_is_kept_while_no_peer_can_supply_the_corrupt_part) {
    install_disk(with_corrupt_value(), 0);
    peers_serve_ = false;
    start(StateLoss::damaged);
    EXPECT_FALSE(run([this] { return recovery_->status().has_no_source; }));
    EXPECT_TRUE(recovery_->status().has_no_source);
    EXPECT_TRUE(recovery_->status().in_place);
    EXPECT_TRUE(stores_.at(first_generation).tables == with_corrupt_value().tables);
    peers_serve_ = true;
    expect_recovered();
}

TEST_F(StateRepair, repair_resets_the_secure_erasure_progress_so_that_freed_pages_are_erased_again) {
    install_disk(with_corrupt_value(), 0);
    MemoryStore::Table& roots = stores_.at(first_generation).tables[kvstore::tree_roots.index];
    roots[bytes_of("erased")] = bytes_of("round");
    start(StateLoss::damaged);
    expect_recovered();
    EXPECT_FALSE(stores_.at(first_generation).tables[kvstore::tree_roots.index].contains(bytes_of("erased")));
}

TEST_F(StateRepair, a_state_copy_that_exceeds_the_disk_quota_falls_back_to_repair_in_place) {
    install_disk(with_corrupt_value(), 2 * bytes_in(source_store_));
    quota_bytes_ = used_bytes() * 3 / 2;
    start(StateLoss::damaged);
    ASSERT_TRUE(run());
    quota_bytes_ = UINT64_MAX;
    expect_recovered();
    EXPECT_EQ(stores_.size(), 1U);
    EXPECT_EQ(retries_, std::vector{Errc::disk_full});
}

TEST_F(StateRepair, a_repair_that_needs_a_full_state_copy_waits_for_free_space_without_filling_the_disk) {
    for (const bool is_disk_new : {false, true}) {
        const std::uint64_t size = bytes_in(source_store_);
        install_disk(is_disk_new ? MemoryStore() : with_corrupt_value(), size / 2);
        has_corrupt_pages_ = !is_disk_new;
        start(StateLoss::damaged);
        EXPECT_FALSE(run());
        EXPECT_TRUE(retries_.empty());
        EXPECT_LT(peak_bytes_, capacity_bytes_);
        const std::uint64_t missing = recovery_->status().missing_bytes;
        EXPECT_GT(missing, size / 8);
        EXPECT_LT(missing, size);
        const std::uint64_t transfers = recovery_->status().transfers;
        capacity_bytes_ += missing + missing / 4;
        expect_recovered();
        EXPECT_EQ(recovery_->status().transfers, transfers);
    }
}

TEST_F(StateRepair, repair_of_a_legacy_format_state_reports_missing_disk_space_and_backs_off) {
    use_format(StateFormat::linked_tables);
    install_disk(source_store_, bytes_in(source_store_) / 4);
    start(StateLoss::damaged);
    EXPECT_FALSE(run([this] { return retries_.size() == 4; }));
    EXPECT_GT(recovery_->status().missing_bytes, 0U);
    EXPECT_GT(must(recovery_->step(now_ms_, [] { return true; })), 4 * RecoveryOptions().retry_ms);
    EXPECT_TRUE(stores_.at(first_generation).tables == source_store_.tables);
    capacity_bytes_ += 2 * bytes_in(source_store_);
    expect_recovered();
}

}  // namespace
}  // namespace loyal::replica
