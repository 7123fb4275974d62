// The behavior `bad-memory`: a correct replica with a single memory error. One bit flips in the execution digest of
// the first block that it executes after the fault is set. The replica must detect the divergence from the first
// certified header that carries that block's digest (S1), stop serving, and fetch the state from its peers.
#include "faults/traitors/behaviours.h"

namespace loyal::faults {
namespace {

class BadMemory final : public FaultModel {
 public:
    void executed(kvstore::ExecutedBlock& block) override {
        if (!flipped_) {
            block.digest.bytes[0] ^= 1U;
            flipped_ = true;
        }
    }

 private:
    bool flipped_ = false;
};

}  // namespace

const BehaviourKind traitors::bad_memory{
    {"bad-memory", "", "follows the protocol, but one bit flips in the execution digest of one block",
     "has a faulty memory chip"},
    make<BadMemory>,
    nullptr,
    {"a write to execute"}};

}  // namespace loyal::faults
