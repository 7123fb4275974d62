// RetainedProofs keeps the proofs of regular checkpoints after an extra checkpoint has truncated their blocks (protocol
// rule S8). State proofs and released clients need them. They are local to a replica, in the table `tree_roots`:
//
//   "retained"  ->  (size u32 | CheckpointProof)* | checksum
//
// A proof has only the checkpoint's own header until the header with its root is committed. Clients verify the proofs,
// and recovery never uses them, so a corrupt record counts as empty.
#pragma once

#include <map>
#include <optional>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/log/consensus_log.h"

namespace loyal::replica {

class RetainedProofs {
 public:
    // Copies what the log has of the proofs of Checkpoints::retained(), and releases the checkpoints below a proven
    // one. Fails with the store's errors; the next call tries again.
    [[nodiscard]] Result<void> update(kvstore::Store& store, kvstore::Checkpoints& checkpoints,
                                      const kvstore::ConsensusLog& log);
    [[nodiscard]] std::optional<consensus::CheckpointProof> find(consensus::Height checkpoint) const;

 private:
    [[nodiscard]] Result<void> load(kvstore::Store& store);
    [[nodiscard]] Result<void> save(kvstore::Store& store);
    void copy_from(const kvstore::ConsensusLog& log, consensus::Height checkpoint);

    std::map<consensus::Height, consensus::CheckpointProof> proofs_;
    bool is_loaded_ = false, is_saved_ = true;
};

}  // namespace loyal::replica
