// OldState lets a state transfer reuse data from the local state that it is replacing, by reading whatever is still
// readable in that state's checkpoints. It does not verify records, because StateFetch checks each one against the
// target's digests. Thread safety is the same as for Checkpoints.
#pragma once

#include <vector>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/format2/state_fetch.h"

namespace loyal::kvstore {

class OldState final : public LocalState {
 public:
    // `checkpoints` gives access to the local state that the state transfer is replacing, and must outlive this object.
    // Pass null if nothing is left of that state.
    explicit OldState(const Checkpoints* checkpoints);
    [[nodiscard]] std::vector<std::vector<crypto::Digest>> subtrees(std::uint32_t index) override;
    [[nodiscard]] std::vector<std::vector<Leaf>> leaves(Bucket bucket) override;
    [[nodiscard]] std::vector<StateRecord> records(const std::vector<Leaf>& wanted) override;

 private:
    const Checkpoints* checkpoints_;
    // The checkpoints of the local state that the state transfer is replacing, newest first.
    std::vector<StateRoot> roots_;
};

}  // namespace loyal::kvstore
