// Replay is a scratch copy of the state in which blocks are re-executed during a restore. It is kept in a
// ScratchStore, and converts from format 2 to format 3 where the cluster did. Not thread-safe.
//
// Errors: Errc::corrupted if the initial state is corrupt or does not match what was expected; disk_full; io.
#pragma once

#include <filesystem>
#include <memory>

#include "client/backup/founding.h"
#include "client/backup/scratch_store.h"
#include "config/cluster.h"
#include "kvstore/state/machine/state_machine.h"

namespace loyal::backup {

class Replay {
 public:
    // Creates the scratch state in the directory `beside`. If `copy_of` names a database file (data.mdb), the state
    // starts as a copy of that file; otherwise it starts empty. `cluster` must outlive the object.
    [[nodiscard]] static Result<std::unique_ptr<Replay>> open(const config::Cluster& cluster,
                                                              const std::filesystem::path& beside,
                                                              const std::filesystem::path& copy_of = {});
    // Copies the state at `checkpoint` into this empty Replay, record by record, and verifies it against the
    // checkpoint's root.
    [[nodiscard]] Result<void> load(const kvstore::Checkpoints& from, const kvstore::StateRoot& checkpoint);

    // Executes the blocks that follow the current state. It calls `next` to get the block for each height, and stops
    // when `next` returns null. The results are checked against the execution digests in the block headers.
    [[nodiscard]] Result<void> execute(const std::function<Result<consensus::BlockPtr>(consensus::Height)>& next);

    // ---- The methods below may be called only after execute() has run, except that `next` may call machine().
    [[nodiscard]] const kvstore::StateMachine& machine() const { return *machine_; }
    // Returns the root of the state, computed from its records.
    [[nodiscard]] Result<crypto::Digest> root() const;
    // Converts the state to format 3, unless it has that format already.
    [[nodiscard]] Result<void> convert();
    // Returns the state, which must have format 3.
    [[nodiscard]] TreeStream tree() const { return stream_of(store_); }

 private:
    Replay(const config::Cluster& cluster, std::unique_ptr<ScratchStore> scratch);
    [[nodiscard]] Result<void> write();
    [[nodiscard]] bool is_tree() const { return is_converted_ || machine_->format() == consensus::StateFormat::tree; }
    // Passes every record of a state of format 2 to `take`, in Merkle tree order. Uses at most 128 MiB of memory.
    [[nodiscard]] Result<void> records(const TakeRecord& take) const;

    const config::Cluster& cluster_;
    kvstore::Salt salt_;
    std::unique_ptr<ScratchStore> scratch_;
    kvstore::Store& store_;
    std::unique_ptr<kvstore::StateMachine> machine_;
    bool is_converted_ = false;  // True after convert(), which `machine_` does not know of.
};

}  // namespace loyal::backup
