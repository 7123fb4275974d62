// Replay: a state of its own, in which blocks are executed again. It lies on the disk of a given folder, in files that
// have no name: nothing is left of it, however the process ends. One thread.
//
// Errors: Errc::corrupted: what it was begun with is damaged, or not what it should be; disk_full, io.
#pragma once

#include <filesystem>
#include <memory>

#include "client/backup/founding.h"
#include "config/cluster.h"
#include "kvstore/state/state_machine.h"

namespace loyal::backup {

class Replay {
 public:
    // Empty, or a copy of that data.mdb. `cluster` outlives it.
    [[nodiscard]] static Result<std::unique_ptr<Replay>> open(const config::Cluster& cluster,
                                                              const std::filesystem::path& beside,
                                                              const std::filesystem::path& copy_of = {});
    // Of one that is empty: the state at a checkpoint, record by record, which has to give that root.
    [[nodiscard]] Result<void> load(const kvstore::Checkpoints& from, const kvstore::StateRoot& checkpoint);

    // Executes the blocks that `next` gives for each height, until it gives none. What a header says of the execution
    // so far is compared.
    [[nodiscard]] Result<void> execute(const std::function<Result<consensus::BlockPtr>(consensus::Height)>& next);

    // ---- After execute()
    [[nodiscard]] const kvstore::StateMachine& machine() const { return *machine_; }
    // These become all records of the table of clients.
    [[nodiscard]] Result<void> set_clients(const std::vector<kvstore::ClientRecord>& clients);
    // As Records. Memory: 128 MiB at most.
    [[nodiscard]] Result<void> records(const TakeRecord& take) const;

 private:
    Replay(const config::Cluster& cluster, std::unique_ptr<kvstore::Store> store);
    [[nodiscard]] Result<void> write();

    const config::Cluster& cluster_;
    kvstore::Salt salt_;
    std::unique_ptr<kvstore::Store> store_;
    std::unique_ptr<kvstore::StateMachine> machine_;
};

}  // namespace loyal::backup
