// A state machine in either state format, which executes the operations of an operator.
#pragma once

#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore::test {

class FormatMachine {
 public:
    explicit FormatMachine(StateFormats formats, StateMachineOptions options = two_clients())
        : store_(
              must(LmdbStore::open({directory_.path() / "kv", StateMachine::state_tables(formats.newest()), true}))) {
        options.formats = formats;
        machine_ = must(StateMachine::open(*store_, std::move(options)));
    }

    StateMachine* operator->() { return machine_.get(); }

    // Executes one block with one envelope.
    std::vector<Outcome> run(std::vector<Operation> operations) {
        if (machine_->freeze_due()) {
            flush();
        }
        Submission submission{key_of('o'), 1, next_seq_, std::move(operations)};
        submission.ack_low = next_seq_;
        next_seq_ += submission.operations.size();
        last_ = block_on(last_, {envelope_of(submission)}, start_ms + next_seq_);
        return must(machine_->execute(*last_)).replies.at(0).outcomes;
    }
    void flush() {
        if (machine_->freeze()) {
            must(machine_->write_frozen(Durability::lazy));
            machine_->drop_frozen();
        }
    }

 private:
    TemporaryDirectory directory_;
    std::unique_ptr<LmdbStore> store_;
    std::unique_ptr<StateMachine> machine_;
    consensus::BlockPtr last_;
    std::uint64_t next_seq_ = 1;
};

}  // namespace loyal::kvstore::test
