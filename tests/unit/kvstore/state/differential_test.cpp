// Differential execution: two production state machines execute the same generated blocks. The steady one keeps running
// and writes its overlay only at checkpoints. The disturbed one is flushed, restarted, checkpointed and rebuilt by
// state transfer at random. Nothing that a client or a peer can observe may differ.
//
// LOYAL_SEEDS=FIRST-LAST runs other seeds than the fixed ones.
#include <gtest/gtest.h>

#include <set>
#include <sstream>

#include "kvstore/state/block_budget.h"
#include "kvstore/transfer/serve_state.h"
#include "kvstore/transfer/tree_fetch.h"
#include "tests/unit/kvstore/memory_store.h"
#include "tests/unit/kvstore/state/block_generator.h"

namespace loyal::kvstore {
namespace {

using consensus::Height;
using test::must;

// Ends the seed at its first difference.
void require(bool holds, const std::string& what) {
    if (!holds) {
        throw std::runtime_error(what);
    }
}

// A state machine with its store and its checkpoints, driven as the executor and the state keeper drive them.
class StateUnderTest {
 public:
    explicit StateUnderTest(const StateMachineOptions& options) : options_(options) { open(); }

    StateMachine& machine() { return *machine_; }
    Checkpoints& checkpoints() { return *checkpoints_; }

    ExecutedBlock execute(const consensus::Block& block) {
        flush_if_due();
        return must(machine_->execute(block));
    }
    void flush_if_due() {
        while (machine_->freeze_due() || (phase_ != Phase::idle && machine_->executed() == frozen_at_checkpoint_)) {
            advance_flush(Durability::lazy);
        }
    }
    // Does the next of the three steps of a flush, between which blocks can be executed.
    void advance_flush(Durability durability) {
        switch (phase_) {
            case Phase::idle:
                frozen_at_checkpoint_ = machine_->freeze_due() ? machine_->executed() : Height();
                phase_ = machine_->freeze() ? Phase::frozen : Phase::idle;
                break;
            case Phase::frozen:
                must(machine_->write_frozen(durability));
                phase_ = Phase::written;
                break;
            case Phase::written:
                machine_->drop_frozen();
                phase_ = Phase::idle;
                break;
        }
    }
    // As after a write that failed on a full disk. Returns false if that is not possible now.
    bool thaw() {
        if (phase_ != Phase::frozen || !machine_->may_thaw()) {
            return false;
        }
        machine_->thaw();
        phase_ = Phase::idle;
        return true;
    }
    // Returns false if there is nothing to do.
    bool work_on_checkpoints(std::size_t records_max) {
        if (const auto roots = checkpoints_->roots(); !roots.empty()) {
            checkpoints_->release_below(roots.back().height);
        }
        return must(checkpoints_->work(records_max));
    }
    void restart(std::size_t lost_commits) {
        close();
        store_->crash(lost_commits);
        open();
    }
    // Replaces the state with `target`, fetched from `source`.
    void transfer(const Checkpoints& source, const StateRoot& target, bool reuses_old_state) {
        auto fresh = std::make_unique<test::MemoryStore>();
        const FetchOptions fetching{consensus::ReplicaIndex(0), 4, options_.salt, {}};
        if (tests_format_2()) {
            const Checkpoints* old = reuses_old_state ? checkpoints_.get() : nullptr;
            run_fetch(*must(begin_linked_fetch(fetching, target, *fresh, checkpoint_options(), old)), source);
        } else {
            Store* old = reuses_old_state ? store_.get() : nullptr;
            TreeFetch fetch(fetching, target, must(TreeBuilder::begin(*fresh, old, target)));
            run_fetch(fetch, source);
        }
        close();
        store_ = std::move(fresh);
        open();
    }

 private:
    enum class Phase : std::uint8_t { idle, frozen, written };

    [[nodiscard]] CheckpointOptions checkpoint_options() const {
        return {.salt = options_.salt, .grid = options_.checkpoints, .formats = options_.formats};
    }
    static void run_fetch(StateFetcher& fetch, const Checkpoints& source) {
        for (std::uint64_t now_ms = 1; !fetch.done(); ++now_ms) {
            require(!fetch.failed() && now_ms < 10'000, "the state transfer fails");
            fetch.tick(now_ms);
            while (fetch.work()) {
            }
            for (const auto& [peer, request] : fetch.take_requests()) {
                fetch.on_chunk(peer, serve_state_part(source, request).chunk);
            }
        }
    }
    void open() {
        machine_ = must(StateMachine::open(*store_, options_));
        checkpoints_ = must(Checkpoints::open(*store_, checkpoint_options()));
        phase_ = Phase::idle;
    }
    void close() {
        machine_.reset();
        checkpoints_.reset();
    }

    const StateMachineOptions& options_;
    std::unique_ptr<test::MemoryStore> store_ = std::make_unique<test::MemoryStore>();
    std::unique_ptr<StateMachine> machine_;
    std::unique_ptr<Checkpoints> checkpoints_;
    Phase phase_ = Phase::idle;
    Height frozen_at_checkpoint_;
};

// What the seeds have exercised together.
struct Coverage {
    std::set<std::size_t> succeeded;          // indexes of Operation
    std::set<std::size_t> succeeded_since_6;  // those among them in a form that needs feature version 6
    std::set<Status> statuses;
    std::set<std::uint8_t> feature_versions;
    std::map<std::string, std::uint64_t> events;
};

class DifferentialRun {
 public:
    // Every second group of 16 seeds has prefix rules and proposals.
    DifferentialRun(std::uint64_t seed, Coverage& coverage)
        : dice_(~seed), generate_(seed, /*long_keys=*/false, (seed - 1) / 16 % 2 == 1), coverage_(coverage) {}

    void run(std::uint64_t blocks) {
        while (chain_.size() < blocks) {
            extend_chain();
            catch_up();
            disturb();
            catch_up();
            compare_reads();
        }
        disturbed_.flush_if_due();
        while (disturbed_.work_on_checkpoints(records_per_step)) {
            compare_roots();
        }
        require(disturbed_.checkpoints().roots().back() == steady_.checkpoints().roots().back(),
                "the last checkpoints differ");
        coverage_.events["membership change"] += steady_.machine().governance()->epoch().value;
    }
    [[nodiscard]] std::size_t height() const { return chain_.size(); }

 private:
    static constexpr std::size_t records_per_step = 100'000;

    void extend_chain() {
        const consensus::BlockPtr block = generate_.next_block(steady_.machine());
        chain_.emplace_back(block, execute_bounded(steady_, *block));
        steady_.flush_if_due();
        while (steady_.work_on_checkpoints(records_per_step)) {
            for (const StateRoot& each : roots_of(steady_)) {
                roots_.emplace(each.height, each.root);
            }
        }
        coverage_.feature_versions.insert(block->header.feature_version);
        for (const ExecutedOperationRef& each : chain_.back().second.results->operations) {
            coverage_.statuses.insert(each.outcome.status);
            if (each.outcome.status == Status::denied && !each.outcome.result.empty()) {
                ++coverage_.events[each.outcome.result.front() == prefix_is_encrypted ? "plaintext" : "violation"];
            }
        }
        note_successes(chain_.back().second);
    }
    void note_successes(const ExecutedBlock& executed) {
        for (const ExecutedOperationRef& each : executed.results->operations) {
            if (each.outcome.status == Status::ok) {
                const Operation operation = decode_operations(each.operations, each.count)->at(each.index).operation;
                coverage_.succeeded.insert(operation.index());
                if (feature_version_of(operation) == consensus::feature_version_etcd_limits) {
                    coverage_.succeeded_since_6.insert(operation.index());
                }
            }
        }
    }
    ExecutedBlock execute_bounded(StateUnderTest& state, const consensus::Block& block) {
        ExecutedBlock executed = state.execute(block);
        require(is_work_bounded(block, executed.work, generate_.options().work_limits),
                "the block's work is not bounded: its operations read " +
                    std::to_string(executed.work.operations.rows) + " rows");
        return executed;
    }

    void catch_up() {
        while (disturbed_.machine().executed().value < chain_.size()) {
            const auto& [block, expected] = chain_[disturbed_.machine().executed().value];
            const ExecutedBlock actual = execute_bounded(disturbed_, *block);
            const auto same_outcomes = [](const Replies& a, const Replies& b) { return a.outcomes == b.outcomes; };
            require(std::ranges::equal(actual.replies, expected.replies, same_outcomes), "the outcomes differ");
            require(actual.digest == expected.digest, "the execution digests differ");
            require(*actual.changes == *expected.changes, "the changes for watches differ");
            require(actual.due == expected.due, "the next block is due at different times");
            require(actual.work.total.rows == expected.work.total.rows, "the numbers of rows read differ");
        }
    }

    void disturb() {
        coverage_.events["thaw"] += dice_.one_in(2) && disturbed_.thaw() ? 1 : 0;
        for (std::uint64_t steps = dice_.below(3); steps > 0; --steps) {
            disturbed_.advance_flush(dice_.one_in(3) ? Durability::synced : Durability::lazy);
        }
        for (std::uint64_t steps = dice_.below(3); steps > 0; --steps) {
            (void)disturbed_.work_on_checkpoints(dice_.one_in(2) ? records_per_step : 20);
            compare_roots();
        }
        if (dice_.one_in(8)) {
            disturbed_.restart(dice_.below(3));
            ++coverage_.events["restart"];
        } else if (const auto roots = steady_.checkpoints().roots(); !roots.empty() && dice_.one_in(40)) {
            disturbed_.transfer(steady_.checkpoints(), roots.back(), dice_.one_in(2));
            ++coverage_.events["transfer"];
        }
    }

    static std::vector<StateRoot> roots_of(StateUnderTest& state) {
        std::vector<StateRoot> roots = state.checkpoints().roots();
        if (const auto snapshot = state.checkpoints().snapshot(); snapshot && snapshot->whole) {
            roots.push_back(snapshot->state);
        }
        return roots;
    }
    void compare_roots() {
        for (const StateRoot& each : roots_of(disturbed_)) {
            const auto expected = roots_.find(each.height);
            require(expected != roots_.end() && expected->second == each.root,
                    "the state roots of height " + std::to_string(each.height.value) + " differ");
            ++coverage_.events[generate_.options().checkpoints.has(each.height) ? "checkpoint root" : "snapshot root"];
        }
    }

    void compare_reads() {
        const StateMachine& steady = steady_.machine();
        const StateMachine& disturbed = disturbed_.machine();
        const consensus::ClientId client = consensus::client_id_of(generate_.sender(steady));
        const Query query = generate_.query(steady);
        require(must(steady.read(client, query)).result == must(disturbed.read(client, query)).result,
                "the answers to an unordered read differ");
        for (const consensus::Envelope& envelope : chain_[dice_.below(chain_.size())].first->envelopes) {
            const AdmissionResult expected = must(steady.admit(envelope));
            const AdmissionResult actual = must(disturbed.admit(envelope));
            require(actual.verdict == expected.verdict && actual.replies.outcomes == expected.replies.outcomes,
                    "the admissions of an envelope differ");
        }
    }

    test::Dice dice_;
    test::BlockGenerator generate_;
    Coverage& coverage_;
    StateUnderTest steady_{generate_.options()};
    StateUnderTest disturbed_{generate_.options()};
    std::vector<std::pair<consensus::BlockPtr, ExecutedBlock>> chain_;  // with the steady machine's results
    std::map<Height, crypto::Digest> roots_;                            // of the steady machine
};

Coverage run_seeds(std::uint64_t first, std::uint64_t last) {
    constexpr std::uint64_t blocks = 64;
    Coverage coverage;
    for (std::uint64_t seed = first; seed <= last; ++seed) {
        DifferentialRun run(seed, coverage);
        try {
            run.run(blocks);
        } catch (const std::runtime_error& difference) {
            ADD_FAILURE() << "seed " << seed << ", height " << run.height() << ": " << difference.what()
                          << "; replay it with LOYAL_SEEDS=" << seed << '-' << seed;
            break;
        }
    }
    return coverage;
}

TEST(DifferentialExecution, restarts_and_state_transfers_do_not_change_execution_results) {
    if (const char* seeds = std::getenv("LOYAL_SEEDS"); seeds != nullptr) {
        std::istringstream text(seeds);
        std::uint64_t first = 0, last = 0;
        char dash = 0;
        ASSERT_TRUE(text >> first >> dash >> last && dash == '-' && first <= last) << "use LOYAL_SEEDS=FIRST-LAST";
        (void)run_seeds(first, last);
        return;
    }
    Coverage coverage = run_seeds(1, tests_format_2() ? 17 : 24);
    if (HasFailure()) {
        return;
    }
    EXPECT_EQ(coverage.succeeded.size(), std::variant_size_v<Operation> - (tests_format_2() ? 2U : 0U))
        << "BlockGenerator lacks an operation; only format 2 has no proposals and approvals";
    EXPECT_EQ(coverage.events["violation"] > 0, !tests_format_2());
    for (const Operation& added : std::vector<Operation>{Put{}, Txn{}, LeaseGrant{}, Compact{}}) {
        EXPECT_TRUE(coverage.succeeded_since_6.contains(added.index())) << added.index();
    }
    EXPECT_EQ(coverage.feature_versions.size(), consensus::feature_version_newest + 1U);
    for (std::uint8_t number = 0; is_status(number); ++number) {
        EXPECT_TRUE(coverage.statuses.contains(Status(number))) << "no outcome was: " << to_string(Status(number));
    }
    for (const char* event :
         {"restart", "transfer", "thaw", "checkpoint root", "snapshot root", "membership change", "plaintext"}) {
        EXPECT_GT(coverage.events[event], 0U) << event;
    }
}

}  // namespace
}  // namespace loyal::kvstore
