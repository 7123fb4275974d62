#include "replica/state/state_recovery.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "sim/devices/sim_store.h"
#include "tests/unit/kvstore/log_support.h"
#include "tests/unit/kvstore/store_log_writer.h"

namespace loyal::replica {
namespace {

using consensus::FetchState;
using consensus::Height;
using consensus::ReplicaIndex;
using consensus::StateLoss;
using kvstore::test::must;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

// A replica with an empty log and state, whose peers have executed ten blocks and hold the checkpoints 4 and 8.
class StateRecoveryTest : public ::testing::Test, public StateStorage, public RecoveryListener {
 protected:
    StateRecoveryTest() {
        options_.machine.checkpoints = options_.checkpoints.grid = consensus::CheckpointGrid(4);
        options_.machine.formats = options_.checkpoints.formats = consensus::StateFormats::always(tested_format());
        source_.store = new_store();
        must(open_machine(options_, source_));
        for (const consensus::BlockPtr& block : chain_) {
            (void)must(source_.machine->execute(*block));
            if (source_.machine->freeze()) {
                must(source_.machine->write_frozen(kvstore::Durability::synced));
                source_.machine->drop_frozen();
            }
            while (must(source_.checkpoints->work(256))) {
            }
        }
        active_.store = new_store();
        must(open_machine(options_, active_));
        recovery_.emplace(RecoveryOptions{options_, kvstore::test::test_context(), ReplicaIndex(0), 4}, *log_, *this,
                          *this);
        recovery_->adopt(active_.generation, active_.store, std::move(active_.checkpoints));
    }

    static std::shared_ptr<kvstore::Store> new_store() {
        return std::make_shared<sim::SimStore>(kvstore::StateMachine::state_tables().size());
    }
    [[nodiscard]] FetchState checkpoint(std::uint64_t height) const {
        const auto roots = source_.checkpoints->roots();
        const auto root = std::ranges::find(roots, Height(height), &kvstore::StateRoot::height);
        return {roots.at(static_cast<std::size_t>(root - roots.begin())), chain_.at(height - 1)->header};
    }
    [[nodiscard]] FetchState with_false_header(std::uint64_t height) const {
        FetchState target = checkpoint(height);
        target.block.body_bytes += 1;
        return target;
    }
    // Steps, and answers the requests, until the recovery is in that phase or has nothing left to do.
    bool run_until(TransferPhase phase) {
        for (int steps = 0; steps < 10'000 && recovery_->status().phase != phase; ++steps) {
            const auto delay = must(recovery_->step(now_ms_, [] { return true; }));
            if (!delay) {
                break;
            }
            now_ms_ += *delay;
            for (const auto& [peer, request] : std::exchange(requests_, {})) {
                recovery_->receive(peer, kvstore::serve_state_part(*source_.checkpoints, request).chunk, now_ms_);
            }
        }
        return recovery_->status().phase == phase;
    }
    Result<consensus::Recovered> install() {
        calls_.clear();
        return StateRecovery::install(std::move(rebuilt_.value()), active_, *log_, *this, nullptr);
    }

    Result<std::shared_ptr<kvstore::Store>> open(std::uint64_t generation) override {
        if (open_error_) {
            return std::unexpected(*open_error_);
        }
        return stores_.try_emplace(generation, new_store()).first->second;
    }
    Result<void> remove(std::uint64_t generation) override {
        stores_.erase(generation);
        return {};
    }
    Result<void> activate(std::uint64_t generation) override {
        calls_.push_back("activate " + std::to_string(generation) + ", log at " +
                         std::to_string(log_->committed().value));
        return activate_fails_ ? Result<void>(fail(Errc::io, "no rename")) : Result<void>();
    }
    Result<void> mark_lost(std::uint64_t /*generation*/, const consensus::StateLost& loss) override {
        calls_.push_back("mark " + loss.why);
        return {};
    }
    void remove_obsolete(std::uint64_t active) override { calls_.push_back("remove below " + std::to_string(active)); }
    std::int64_t spare_bytes() override { return std::int64_t{1} << 40U; }
    std::uint64_t stored_bytes(std::uint64_t /*generation*/) override { return 0; }
    Result<void> prepare_repair(std::uint64_t /*generation*/, const consensus::StateLost& /*loss*/) override {
        ADD_FAILURE() << "the disk has space for a copy";
        return {};
    }

    void request_part(ReplicaIndex peer, consensus::StateRequest request) override {
        requests_.emplace_back(peer, std::move(request));
    }
    void peer_dropped(const kvstore::DroppedPeer& dropped) override { ADD_FAILURE() << dropped.why; }
    void retrying(const Error& error) override { retries_.push_back(error.code); }
    void rebuilt(StateRebuilt state) override { rebuilt_ = std::move(state); }
    void progress(const std::string& /*line*/, bool /*is_warning*/) override {}

    const std::vector<consensus::BlockPtr> chain_ = kvstore::test::chain_on(nullptr, 10);
    StateOptions options_;
    OpenState source_, active_;
    sim::SimStore log_store_{kvstore::StoreLogRecords::tables().size()};
    std::unique_ptr<kvstore::ConsensusLog> log_ =
        must(kvstore::test::open_log_in(log_store_, kvstore::test::test_context()));
    std::map<std::uint64_t, std::shared_ptr<kvstore::Store>> stores_;
    std::optional<StateRecovery> recovery_;
    std::uint64_t now_ms_ = 1;
    std::optional<Error> open_error_;
    bool activate_fails_ = false;
    std::vector<std::pair<ReplicaIndex, consensus::StateRequest>> requests_;
    std::vector<std::string> calls_;
    std::vector<Errc> retries_;
    std::optional<StateRebuilt> rebuilt_;
};

TEST_F(StateRecoveryTest, install_updates_the_log_then_activates_the_new_state_then_deletes_the_old_one) {
    recovery_->fetch(checkpoint(8), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::handed_over));
    const consensus::Recovered recovered = must(install());
    EXPECT_THAT(calls_, ElementsAre("activate 2, log at 8", "remove below 2"));
    EXPECT_EQ(active_.machine->executed_block(), chain_[7]->ref());
    EXPECT_EQ(recovered.installed, chain_[7]->header);
}

TEST_F(StateRecoveryTest, the_old_state_is_not_deleted_if_activating_the_new_one_fails) {
    recovery_->fetch(checkpoint(8), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::handed_over));
    activate_fails_ = true;
    EXPECT_FALSE(install());
    EXPECT_THAT(calls_, ElementsAre("activate 2, log at 8"));
}

TEST_F(StateRecoveryTest, a_state_transfer_that_completed_but_was_not_activated_is_redone_after_a_restart) {
    recovery_->fetch(checkpoint(4), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::handed_over));
    rebuilt_.reset();
    recovery_->adopt(first_generation, nullptr, nullptr);  // as after a restart
    recovery_->fetch(checkpoint(8), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::handed_over));
    EXPECT_THAT(retries_, ElementsAre(Errc::conflict));
    EXPECT_EQ(rebuilt_->state.machine->executed(), Height(8));
}

TEST_F(StateRecoveryTest, state_transfer_rejects_a_forged_checkpoint_header_and_resumes_with_the_genuine_one) {
    recovery_->fetch(with_false_header(8), now_ms_);
    EXPECT_FALSE(run_until(TransferPhase::handed_over));
    recovery_->fetch(checkpoint(8), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::handed_over));
    EXPECT_EQ(rebuilt_->from.block, chain_[7]->header);
    EXPECT_EQ(recovery_->status().transfers, 1U);
}

TEST_F(StateRecoveryTest, a_checkpoint_header_cannot_be_replaced_once_it_is_verified) {
    recovery_->fetch(with_false_header(8), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::opening));
    recovery_->fetch(checkpoint(8), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::executing));
    recovery_->fetch(with_false_header(8), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::handed_over));
    EXPECT_EQ(rebuilt_->from.block, chain_[7]->header);
}

TEST_F(StateRecoveryTest, state_transfer_switches_to_a_newer_checkpoint_if_the_current_one_has_a_forged_header) {
    recovery_->fetch(with_false_header(4), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::opening));
    recovery_->fetch(checkpoint(8), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::handed_over));
    EXPECT_EQ(rebuilt_->state.machine->executed(), Height(8));
}

TEST_F(StateRecoveryTest, a_retried_state_transfer_uses_the_most_recently_requested_checkpoint) {
    recovery_->fetch(with_false_header(4), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::opening));
    recovery_->fetch(with_false_header(8), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::waiting));
    recovery_->fetch(checkpoint(8), now_ms_);
    ASSERT_TRUE(run_until(TransferPhase::handed_over));
    EXPECT_EQ(rebuilt_->from.block, chain_[7]->header);
}

TEST_F(StateRecoveryTest, state_transfer_retries_after_a_disk_full_error) {
    open_error_ = Error{Errc::disk_full, "no space"};
    recovery_->lose(StateLoss::fell_behind);
    recovery_->fetch(checkpoint(8), now_ms_);
    EXPECT_EQ(must(recovery_->step(now_ms_, [] { return true; })), RecoveryOptions().retry_ms);
    open_error_.reset();
    EXPECT_TRUE(run_until(TransferPhase::handed_over));
    EXPECT_THAT(retries_, ElementsAre(Errc::disk_full));
}

TEST_F(StateRecoveryTest, corrupt_and_diverged_states_are_marked_as_lost_and_a_diverged_one_is_not_served_to_peers) {
    must(StateRecovery::record_loss(*this, first_generation, {"old", StateLoss::fell_behind}));
    EXPECT_THAT(calls_, IsEmpty());
    must(StateRecovery::record_loss(*this, first_generation, {"corrupt", StateLoss::damaged}));
    must(StateRecovery::record_loss(*this, first_generation, {"wrong", StateLoss::diverged}));
    EXPECT_THAT(calls_, ElementsAre("mark corrupt", "mark wrong"));

    consensus::StateRequest request{Height(8), consensus::StatePart::subtree, 0, {}};
    if (source_.machine->format() == consensus::StateFormat::tree) {
        request.part = consensus::StatePart::records;
        request.names = {kvstore::name_of_node(kvstore::root_level, 0)};
    }
    recovery_->adopt(first_generation, source_.store, std::move(source_.checkpoints));
    recovery_->lose(StateLoss::damaged);
    EXPECT_EQ(recovery_->maintained(), nullptr);
    EXPECT_TRUE(recovery_->serve(request).chunk.available);
    recovery_->lose(StateLoss::diverged);
    EXPECT_FALSE(recovery_->serve(request).chunk.available);
}

}  // namespace
}  // namespace loyal::replica
