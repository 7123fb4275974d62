// Creates, opens and recovers a replica's data directory. The directory contains:
// - the identity file `birth` and a lock file;
// - the consensus log in `log`, which the first start converts if it has the format of release 0.1.0;
// - the state (state_directory.h);
// - the marker file `opened`, which records that the log and state exist, so that their later absence means data loss;
// - the marker file `running`, which a clean shutdown removes, so that its presence at startup reveals a crash (with
//   crash_mode = "stop", the replica may then not restart);
// - the file `nonce`, random bytes that distinguish this directory from any other one used with the same key.
//
// Only --init creates a directory for a replica that has never voted. If the directory or its log is lost later, it is
// recreated here. The replica may then have forgotten votes, so it is durably marked as amnesiac before it sends any
// message (protocol rule A1). A state that is missing, corrupt or incomplete is fetched from the other replicas while
// the process runs (Recovered::state_lost).
//
// A directory that has foreign files and no identity file is refused. The directory itself is never moved, and unusable
// files are moved to damaged.N inside it rather than deleted (config/data_directory.h).
//
// Every failure is returned as a StartError, which carries the matching exit code.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "config/cluster.h"
#include "kvstore/log/consensus_log.h"
#include "kvstore/log/file_log_records.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/store/data_lock.h"
#include "kvstore/store/store.h"
#include "replica/disk/start_plan.h"
#include "replica/disk/state_directory.h"
#include "replica/faults/faulty_store.h"

namespace loyal::replica {

struct OpenedData {
    std::filesystem::path path;
    kvstore::DataLock lock;
    // Injected disk faults, shared by the log and all stores. Null unless the cluster allows experiments.
    std::shared_ptr<DiskFaults> disk_faults = {};
    std::unique_ptr<kvstore::ConsensusLog> log = {};
    // Non-owning pointer to the low-level record storage of the consensus log. The log object owns it.
    const kvstore::FileLogRecords* log_records = nullptr;
    // The open key-value state. If the state was found to be lost or corrupt at startup, its `machine` pointer is null.
    OpenState state = {};
    consensus::Recovered recovered = {};
    // Random ID of this data directory. Zero if it could not be written, for example on a full disk.
    crypto::Digest nonce = {};
    bool crashed_before = false;  // True if the previous process did not shut down cleanly.
    std::uint64_t opened_in_ms = 0;
    std::uint64_t executed_again = 0;        // Number of blocks replayed from the log while opening.
    std::vector<std::string> warnings = {};  // Problems found while opening, which the caller should log one per line.
    // Observer that is notified of every executed block (the audit log). May be null.
    ExecutionWitness* witness = nullptr;
};

// Carries out plan_start(): afterwards the directory exists and has this replica's identity file. A directory that is
// created gets mode 0700. This is all that `--init` does. It can be repeated after an interruption at any point.
// Returns warnings for the log.
[[nodiscard]] StartResult<std::vector<std::string>> prepare_data_directory(const config::Cluster& cluster,
                                                                           const config::DataDirIdentity& birth,
                                                                           const std::filesystem::path& path,
                                                                           StartMode mode);
// Opens the data directory and recovers the log and state. A missing directory or log is normally recreated. If the
// cluster forbids restarts after a crash (crash_mode = "stop"), the call fails with FatalCode::data_missing instead.
[[nodiscard]] StartResult<OpenedData> open_data_directory(const config::Cluster& cluster,
                                                          const config::DataDirIdentity& birth,
                                                          const std::filesystem::path& path,
                                                          ExecutionWitness* witness = nullptr);
// Like open_data_directory(), but for a learner (a replica that is joining the cluster). If the learner's log is
// missing or may be incomplete, its files are moved aside and it starts over with a new directory ID (protocol rule
// G9). With such a log it could never declare itself ready to become a member.
[[nodiscard]] StartResult<OpenedData> open_learner_directory(const config::Cluster& cluster,
                                                             const config::DataDirIdentity& birth,
                                                             const std::filesystem::path& path,
                                                             ExecutionWitness* witness = nullptr);
// Reopens the data directory after a membership change. All threads that used it must have stopped cleanly. If the
// key-value state is intact (`state_is_whole`), the log and the state store are kept open, so that reopening is fast
// whatever their size.
[[nodiscard]] StartResult<void> reopen_data_directory(const config::Cluster& cluster, OpenedData& data,
                                                      bool state_is_whole);
// Records a clean shutdown by removing the marker file `running`.
void mark_stopped(const std::filesystem::path& path);

}  // namespace loyal::replica
