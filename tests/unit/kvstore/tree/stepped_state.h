// State machines for the tests of state format 3, and comparisons between them.
#pragma once

#include <gtest/gtest.h>

#include "tests/unit/kvstore/state/block_generator.h"
#include "tests/unit/kvstore/tree/tree_support.h"

namespace loyal::kvstore::test {

inline std::uint64_t seed_count() {
    const char* wanted = std::getenv("LOYAL_TREE_SEEDS");
    return wanted != nullptr ? std::stoull(wanted) : 12;
}

// A state machine whose flushes advance one step at a time.
class SteppedState {
 public:
    SteppedState(StateMachineOptions options, StateFormats formats) : options_(std::move(options)) {
        options_.formats = formats;
        open();
    }
    SteppedState(StateMachineOptions options, StateFormat format)
        : SteppedState(std::move(options), StateFormats::always(format)) {}

    StateMachine* operator->() { return machine_.get(); }
    StateMachine& operator*() { return *machine_; }

    ExecutedBlock execute(const consensus::Block& block) {
        while (machine_->freeze_due()) {
            advance_flush();
        }
        return must(machine_->execute(block));
    }

    void advance_flush() {
        if (step_ == 1) {
            must(machine_->write_frozen(Durability::lazy));
        } else if (step_ == 2) {
            machine_->drop_frozen();
        }
        step_ = step_ == 0 && !machine_->freeze() ? 0 : (step_ + 1) % 3;
    }

    void flush() {
        for (int round = 0; round < 2; ++round) {
            do {
                advance_flush();
            } while (step_ != 0);
        }
        must(store.sync());
    }

    bool thaw() {
        if (step_ != 1 || !machine_->may_thaw()) {
            return false;
        }
        machine_->thaw();
        step_ = 0;
        return true;
    }

    void open() {
        machine_ = must(StateMachine::open(store, options_));
        step_ = 0;
    }

    [[nodiscard]] std::unique_ptr<Checkpoints> open_checkpoints() {
        return must(Checkpoints::open(store, {options_.salt, options_.checkpoints, {}, options_.formats}));
    }

    MemoryStore store;

 private:
    StateMachineOptions options_;
    std::unique_ptr<StateMachine> machine_;
    int step_ = 0;  // 1 once a generation is frozen, and 2 once it is written.
};

// Only state format 3 records the organization of an author.
inline std::vector<Change> without_organizations(std::vector<Change> changes) {
    for (Change& change : changes) {
        change.organization.clear();
    }
    return changes;
}

inline void expect_same_block(const ExecutedBlock& actual, const ExecutedBlock& expected) {
    EXPECT_EQ(actual.digest, expected.digest);  // The digest covers all responses.
    EXPECT_TRUE(without_organizations(*actual.changes) == without_organizations(*expected.changes));
}

inline std::vector<Change> history_of(const StateMachine& machine) {
    std::vector<Change> changes;
    ChangeQuery query{{machine.compacted(), UINT32_MAX}, {}, Bytes()};
    for (bool more = true; more;) {
        const ChangePage page = must(machine.changes(query));
        changes.insert(changes.end(), page.changes.begin(), page.changes.end());
        query.after = page.upto;
        more = page.more;
    }
    return without_organizations(std::move(changes));
}

inline void expect_same_reads(const StateMachine& actual, const StateMachine& expected, BlockGenerator& generate) {
    Range count = between("", "");
    count.count_only = true;
    Range earlier = count;
    earlier.revision = std::max(expected.compacted(), expected.revision().minus(5));
    for (const Query& query : {generate.query(expected), generate.query(expected), Query(count), Query(earlier)}) {
        EXPECT_TRUE(must(actual.read(query)).result == must(expected.read(query)).result);
    }
}

// A state with a checkpoint every `interval` blocks, which a test fills with operations.
class WrittenState : public SteppedState {
 public:
    static StateMachineOptions options_with(std::uint64_t interval) {
        StateMachineOptions options = two_clients();
        options.checkpoints = interval;
        return options;
    }

    explicit WrittenState(std::uint64_t interval, StateFormats formats = StateFormats::always(StateFormat::tree))
        : SteppedState(options_with(interval), formats), checkpoints(open_checkpoints()) {}

    // Executes one block and flushes it. Blocks are a second apart, so each may request a snapshot.
    void write(std::vector<Operation> operations) {
        Submission submission{key_of('o'), 1, next_seq_, std::move(operations)};
        const std::uint64_t now_ms = start_ms + 1'000 * (*this)->executed().value;
        submission.not_after = consensus::Hlc(now_ms + 1'000, std::uint16_t{0});
        submission.ack_low = next_seq_;
        next_seq_ += submission.operations.size();
        last_ = block_on(last_, {envelope_of(submission)}, now_ms);
        const ExecutedBlock executed = execute(*last_);
        for (const Outcome& outcome : executed.replies.at(0).outcomes) {
            EXPECT_TRUE(outcome.status == Status::ok || outcome.status == Status::not_found);
        }
        flush();
    }

    void write_until(std::uint64_t height) {
        while ((*this)->executed().value < height) {
            write({put("height", std::to_string((*this)->executed().value))});
            work();
        }
    }

    void work() const {
        while (must(checkpoints->work(512))) {
        }
    }

    std::unique_ptr<Checkpoints> checkpoints;

 private:
    consensus::BlockPtr last_;
    std::uint64_t next_seq_ = 1;
};

}  // namespace loyal::kvstore::test
