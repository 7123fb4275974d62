// A correct replica whose memory fails once: one bit of the digest that it computes for one block flips. The replica
// must find out by itself, from the first certified header that names the digest of that block (S1), stop
// serving, and get its state from the others. The bit flips in the first block that is executed after the fault began.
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
    {"bad-memory", "", "is correct, but one bit of what it computed flips, once", "has a faulty memory chip"},
    make<BadMemory>};

}  // namespace loyal::faults
