// Takes a backup of a running cluster (docs/operate/backup.md; protocol.md rule S6) in three steps:
// 1. The client submits a snapshot operation, which is ordered like any write. Every replica retains its state at that
//    point, so the backup contains every write acknowledged before it.
// 2. f+1 replicas sign the Merkle root of that state.
// 3. The client fetches the state from all replicas in parallel, and verifies each chunk against the root.
//
// The cluster keeps running meanwhile. If it discards the snapshot before the fetch is complete, the backup switches to
// a newer one and fetches only the differences. If the cluster does not support snapshots, the backup uses its newest
// stable checkpoint. If the newer state has another format, the fetch starts again.
//
// take_backup() blocks. The Source may run its callbacks on any thread, even after take_backup() has returned. A backup
// needs the memory of a state fetch (kvstore/transfer/state_fetcher.h) plus 5 MiB, and disk space for two copies of the
// state, one of them compressed.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/backup/verify.h"
#include "config/cluster.h"
#include "consensus/messages.h"
#include "wire/client_messages.h"

namespace loyal::backup {

// The interface through which a backup sends requests to replicas, which are identified by their permanent IDs. Each
// request's callback runs exactly once, with the response or an error.
class Source {
 public:
    virtual ~Source() = default;
    using OnCheckpoint = std::function<void(const Result<wire::CheckpointAnswer>&)>;
    using OnPart = std::function<void(const Result<consensus::StateChunk>&)>;
    virtual void checkpoint(consensus::ReplicaId replica, OnCheckpoint done) = 0;
    virtual void part(consensus::ReplicaId replica, consensus::StateRequest request, OnPart done) = 0;

    // Makes the replicas retain a snapshot of the current state, including all acknowledged writes, and returns its
    // height. Returns 0 if the cluster does not support snapshots. The call is synchronous.
    [[nodiscard]] virtual Result<consensus::Height> keep_state() { return consensus::Height(0); }
    // Requests a replica's signed root of its newest snapshot at or above the height `from`.
    virtual void snapshot(consensus::ReplicaId /*replica*/, consensus::Height /*from*/, OnCheckpoint done) {
        done(fail(Errc::unavailable, "there are no snapshots"));
    }
    // Returns the newest known membership if its epoch is later than `epoch`, and nullopt otherwise.
    [[nodiscard]] virtual std::optional<consensus::Membership> later_than(consensus::Epoch /*epoch*/) {
        return std::nullopt;
    }
};

struct TakeProgress {
    consensus::Height height;
    double fraction = 0;  // The fraction of the state fetched so far, from 0 to 1.
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;  // Bytes fetched so far.
};

struct TakeOptions {
    config::Cluster cluster;
    std::string cluster_text;    // The text of cluster.toml, which is stored in the backup.
    std::filesystem::path path;  // The backup file. It gets this name only when it is complete.
    bool force = false;          // If true, overwrite an existing file.
    // If true, back up the newest stable checkpoint instead of a fresh snapshot. That needs no write and no quorum.
    bool checkpoint = false;
    // If not empty, the backup is encrypted to these public keys, and no plaintext is written to any file.
    std::vector<crypto::PublicKey> recipients;
    // If true, the file is read back and verified before it gets its name. An encrypted backup always is, because
    // verifying it later needs a private key.
    bool read_back = false;
    std::uint64_t patience_ms = 30'000;  // Timeout in ms: the backup fails if it makes no progress for this long.
    std::function<void(const TakeProgress&)> on_progress;
    // Called with a notice, for example when a replica sends invalid data or the backup switches to a newer checkpoint.
    std::function<void(const std::string&)> on_note;
    // If set, the backup is written to this descriptor, such as a pipe, and is not read back. `path` then only selects
    // the directory of the temporary files. After a failure, the stream may hold a part of a backup.
    std::optional<int> stream = {};
    std::stop_token stop = {};  // Cancels the backup, which then fails with Errc::unavailable.
};

struct TakeReport {
    consensus::StateRoot root;
    consensus::Hlc time;  // Timestamp of the last block in the backup.
    // True if the backup contains all writes acknowledged before it began; false if it was taken from an older
    // checkpoint.
    bool is_current = false;
    consensus::Epoch epoch;     // The latest membership epoch that the backup file records.
    std::uint64_t records = 0;  // In state format 3, this includes the versions.
    std::uint64_t fetched_bytes = 0;
    std::uint64_t file_bytes = 0;
    std::vector<std::string> notes;
    consensus::StateFormat format = consensus::StateFormat::tree;
};

// Takes a backup. The file is durable when this returns. Errors:
// - Errc::not_found: no checkpoint is stable yet; the message explains what to do.
// - Errc::permission: the client lacks the admin permission.
// - Errc::unavailable: the replicas do not respond.
// - Errc::conflict: the file exists.
// - Errc::invalid_argument: the recipients are invalid (see check_recipients).
// - Errc::corrupted: the fetched state does not match the certified root.
[[nodiscard]] Result<TakeReport> take_backup(const TakeOptions& options, Source& source);

}  // namespace loyal::backup
