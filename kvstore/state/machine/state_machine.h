// StateMachine is the replicated key-value state, including client sessions and their cached replies (protocol.md N7,
// C4, S1). It is deterministic: the same blocks in the same order produce the same state, outcomes and execution
// digests on every replica.
//
// Writes go to an in-memory write buffer, the overlay (overlay.h), which reads check before the store. No protocol
// message waits for a flush, because after a crash the unflushed blocks are executed again from the log. The buffer is
// flushed in bounded batches called generations, one at a time, and blocks can execute in each state of a flush:
// 1. Idle. freeze() closes the current batch. A batch must end at each checkpoint and snapshot, so whenever
//    freeze_due() is true, the caller must call freeze() before it executes the next block.
// 2. Frozen. write_frozen() writes the batch atomically, along with its height. After an error, the caller retries, or
//    returns to idle with thaw() if may_thaw() is true.
// 3. Written. drop_frozen() frees the batch, and returns to idle.
//
// All methods must be called on the executor thread, except write_frozen(), which may run on another thread while the
// executor continues to execute blocks and serve reads.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "consensus/envelope.h"
#include "consensus/input_effect.h"
#include "consensus/messages.h"
#include "kvstore/checkpoint/extra_checkpoints.h"
#include "kvstore/operation/quota_use.h"
#include "kvstore/state/executed_block.h"
#include "kvstore/state/governor.h"
#include "kvstore/state/live_state.h"
#include "kvstore/state/machine/block_schedule.h"
#include "kvstore/state/overlay.h"
#include "kvstore/state/state_engine.h"
#include "kvstore/state/work_meter.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

enum class Admission : std::uint8_t {
    // The request batch (envelope) should go to consensus, because it has a new operation or a query that must run
    // again.
    admit,
    // Every operation in the request was already executed. The replica responds with the cached outcomes that the
    // client has not acknowledged.
    already_executed,
    expired,  // The request contains an operation that has not been executed, but its deadline has passed.
    window,   // An operation's sequence number is too far ahead of the session's oldest unacknowledged one.
    // The request is malformed or exceeds a limit. Admission checks for this only in tests that disable protocol rule
    // C6. In production, the check happens when the request is executed.
    invalid,
    denied,  // The client is unknown. Tests that disable protocol rule C6 also get this value for a missing permission.
    unavailable,  // The replica cannot check the request, because it currently has no usable state.
    busy,         // The sender has too much expensive work waiting to be ordered on this replica.
};
struct AdmissionResult {
    Admission verdict = Admission::admit;
    Replies replies;  // The cached outcomes to respond with, if the request's operations were all executed before.
    // The remaining members are set only with the verdict `admit`.
    // True if the request needs no additional disk space, so it may be accepted even when the disk is nearly full.
    bool needs_no_disk_space = false;
    // True if the request's size says little about its cost (EnvelopeCost).
    bool scans = false;
};

struct ReadAnswer {
    consensus::Height executed;  // The height of the state that was read.
    consensus::Hlc hlc;
    Revision revision;
    Bytes result;  // An encoded QueryAnswer, or a page of versions. Empty if only the page's digest was wanted.
    std::optional<crypto::Digest> digest{};  // Set for a page of versions.
    std::size_t withheld_bytes = 0;          // The size of a page that was read only for its digest.
};

struct StateMachineOptions {
    // The clients registered at genesis. A client that is neither listed here nor added later is denied everything.
    ClientDirectory::Clients clients;
    // Protocol rules to disable in tests, as in consensus::Options:
    //   "C4"          retries are not deduplicated
    //   "horizon"     an envelope's `not_after` deadline is ignored
    //   "C6"          permissions are also checked at admission, before the operation is ordered
    //   "H5-margin"   leases expire as soon as their TTL has elapsed, without the safety margin
    //   "S1-lean"     the result tree is built for every block
    std::vector<std::string> rules_off;
    SessionBounds session_bounds;
    consensus::CheckpointGrid checkpoints = {};
    // Number of revisions to keep in the key history, unless a membership change sets another value. Older revisions
    // are compacted automatically. This field and the next two are fixed when the cluster is created.
    std::uint64_t history_revisions = limits::history_revisions_default;
    crypto::Digest salt;  // The salt for the hashes in the state's Merkle tree (see state_digest.h).
    Charter charter = {};
    WorkLimits work_limits = {};
    StateFormats formats = {};
    // What each organization of a governed cluster may hold. It must be the same on every replica; only tests lower it.
    Holding organization_limit = organization_holding_max;
    LogLimits log_limits = {};
};

class StateMachine {
 public:
    // Opens the state in `kv`, which must have the tables listed by state_tables() and must outlive the state machine.
    // An empty store is the genesis state. Fails with Errc::unavailable if a state transfer or restore into the store
    // is incomplete (state_builder.h), and with Errc::corrupted if a record that is loaded at startup, such as a
    // session or the meta record, is corrupt. Corruption elsewhere is detected when the record is read.
    [[nodiscard]] static Result<std::unique_ptr<StateMachine>> open(Store& kv, StateMachineOptions options);
    // Pass StateFormats::newest(). The tables of format 3 include those of format 2.
    [[nodiscard]] static std::vector<std::string> state_tables(StateFormat format = StateFormat::tree);
    // Returns the tables that a store of any format has.
    [[nodiscard]] static std::vector<std::string> required_tables() { return state_tables(StateFormat::linked_tables); }

    // Executes a block. Asserts that it directly follows the last executed block and that freeze_due() is false.
    //
    // The result has one reply per request batch (envelope), in block order. There is no reply if the client has
    // already acknowledged all operations in the batch.
    //
    // Only a storage failure causes an error. The block may then be partly executed, so every later call returns the
    // same error and freeze() does nothing.
    [[nodiscard]] Result<ExecutedBlock> execute(const consensus::Block& block, Changes changes = Changes::listed);
    [[nodiscard]] Result<AdmissionResult> admit(const consensus::Envelope& envelope) const;
    // Serves one page of a query from this replica's current state, doing at most the work allowed for one operation.
    // For a linearizable read, the caller must first wait until the replica has executed far enough (protocol rule R2).
    // If the client lacks permission, the result is a normal response with Status::denied. A long read calls `cancel`
    // at intervals, and fails with Errc::unavailable if that returns true.
    [[nodiscard]] Result<ReadAnswer> read(const consensus::ClientId& client, const Query& query,
                                          const ReadCancel& cancel = {}) const;
    [[nodiscard]] Result<ReadAnswer> read(const Query& query) const;
    // Like read(), but returns a page of versions where protocol rule R6 allows one. Of a page that is larger than
    // `bytes_max`, it returns only the digest.
    [[nodiscard]] Result<ReadAnswer> read_versions(const consensus::ClientId& client, const Query& query,
                                                   std::size_t bytes_max, const ReadCancel& cancel = {}) const;
    // Returns a page of key changes from the history, up to the last block that this replica has executed.
    [[nodiscard]] Result<ChangePage> changes(const ChangeQuery& query) const;
    [[nodiscard]] bool may_query(const consensus::ClientId& client, const Query& query) const;
    // Returns an immutable copy of the clients as of the last executed block, for use by other threads. Never returns
    // null.
    [[nodiscard]] std::shared_ptr<const ClientDirectory> clients() const {
        return std::make_shared<const ClientDirectory>(live_.clients);
    }

    [[nodiscard]] const std::shared_ptr<const consensus::Governance>& governance() const { return live_.governance; }
    [[nodiscard]] Bytes encrypted_prefixes() const { return encode_encrypted_prefixes(live_.encryption.list()); }
    // Returns the usage of every storage quota and guest limit, from memory. Empty unless the cluster is governed.
    [[nodiscard]] std::vector<QuotaUse> quota_use() const { return live_.ledger.quota_use(); }
    [[nodiscard]] std::uint64_t lock_idle_ms() const { return live_.free_locks.idle_ms(); }
    // Returns the format of the state that reads currently use.
    [[nodiscard]] StateFormat format() const { return format_; }
    // Returns true if a cluster with these formats has converted its state, and this replica has yet to.
    [[nodiscard]] bool awaits_conversion(const StateFormats& formats) const { return format_ != formats.newest(); }
    // Returns true if the next flush converts the state. Reads fail with Errc::unavailable from its end until
    // drop_frozen().
    [[nodiscard]] bool is_conversion_due() const { return is_conversion_due(live_.meta); }
    [[nodiscard]] consensus::Height executed() const { return live_.meta.height; }
    // Returns the height and ID of the last executed block. The ID is zero at height 0.
    [[nodiscard]] consensus::BlockRef executed_block() const { return {live_.meta.height, live_.meta.block}; }
    [[nodiscard]] consensus::Hlc hlc() const { return live_.meta.hlc; }  // Timestamp of the last executed block.
    [[nodiscard]] Revision revision() const { return live_.meta.revision; }
    // Returns the compaction revision: the oldest revision that can be read. All later changes are in the history.
    [[nodiscard]] Revision compacted() const { return live_.meta.compacted; }
    // Takes the cluster feature version of the last executed block from the log, if the log holds that block. Call it
    // at startup, so that reads outside consensus give the same responses as on replicas that did not restart.
    // Without that block it takes `log_version`, the newest version that the log may hold.
    void recall_feature_version(const consensus::Recovered& recovered, std::uint8_t log_version) {
        last_feature_version_ = log_version;
        last_feature_version_ = feature_version_in(recovered);
    }
    // Returns the time at which the next block is needed even if no client writes, for example to expire a lease. The
    // consensus core needs this time at startup. `recovered` is the state recovered from the log. It supplies the last
    // block's cluster feature version, which affects the time and is stored only in the log.
    [[nodiscard]] std::optional<consensus::Hlc> due(const consensus::Recovered& recovered) const;
    // Likewise returns ExecutedBlock::wait_ms.
    [[nodiscard]] std::optional<std::uint64_t> wait_ms(const consensus::Recovered& recovered) const;
    // Returns the height of the last extra checkpoint (protocol rule S8), or 0 if there is none that is still kept.
    [[nodiscard]] consensus::Height extra_checkpoint() const { return extra_checkpoint_; }
    // Returns the last regular checkpoint that has been flushed, if the state records its root (protocol rule S8).
    [[nodiscard]] std::optional<StateRoot> regular_checkpoint() const { return regular_; }
    // Returns true if executing a block with timestamp `next` may involve substantial maintenance work, namely expiring
    // leases or deleting compacted history.
    [[nodiscard]] bool has_work_behind(consensus::Hlc next) const;
    // Returns the height up to which the state survives a power failure. This is the height of the last batch written
    // with Durability::synced, or the height found by open(). Safe to call from any thread.
    [[nodiscard]] consensus::Height durable_height() const { return consensus::Height(durable_height_.load()); }
    // Returns the execution digests (running hashes of the results) of the last 2 * limits::window_max + 2 executed
    // blocks, or of all blocks if there are fewer. The digests are stored with the state, because new block headers
    // need them after a restart.
    [[nodiscard]] std::vector<std::pair<consensus::Height, crypto::Digest>> recent_digests() const {
        return live_.meta.digests;
    }

    // ---- Methods for flushing the in-memory write buffer (overlay) to the store in the background
    [[nodiscard]] const FlushPolicy& flush_policy() const { return *flush_policy_; }  // Safe to call from any thread.
    [[nodiscard]] std::size_t overlay_bytes() const { return overlay_.bytes(); }
    // Returns the size of the large values (about 64 KiB or more) that the next flush would write, if they make up at
    // least four fifths of it. Returns 0 otherwise, and always in format 2 or before feature version 7.
    [[nodiscard]] std::size_t bulk_bytes() const;
    // Returns true if freeze() must be called before the next block, because the last executed block is at a checkpoint
    // or requested a snapshot. If the state must be converted to format 3 before the next block, it returns true until
    // drop_frozen(), and write_frozen() does the conversion.
    [[nodiscard]] bool freeze_due() const;
    // Closes the current batch of buffered changes so that it can be written to disk, and starts a new one. Call it
    // between blocks. Returns false if there is nothing to write, or if the previous batch has not been released with
    // drop_frozen() yet.
    [[nodiscard]] bool freeze();
    // Writes the batch of changes closed by freeze() to the store atomically. On error the state is unchanged, and
    // the call may be retried.
    //
    // Normally the store keeps the old content of overwritten records, so that earlier checkpoints stay readable. Set
    // `sparing` when disk space is low to keep only their hashes. Earlier checkpoints then cannot serve those records.
    [[nodiscard]] Result<void> write_frozen(Durability durability, bool sparing = false);
    // Frees the batch of changes closed by freeze(). Asserts that write_frozen() has written it.
    void drop_frozen();
    // Returns true if the caller should call thaw(), which merges the frozen batch (the changes waiting to be written
    // to disk) back into the newer changes. That is the case if both of these conditions hold:
    // - The frozen batch does not end at a checkpoint or snapshot.
    // - The key history has shrunk since the batch was frozen, so the merged batch may need less disk space.
    [[nodiscard]] bool may_thaw() const;
    // Undoes freeze(), as an alternative to retrying a failed write_frozen(). The frozen changes are merged with the
    // newer ones, so the next freeze() covers both.
    void thaw();
    [[nodiscard]] Result<void> free_garbage(std::size_t step_bytes) { return engine_->free_garbage(step_bytes); }

 private:
    StateMachine(Store& store, StateFormat format, StateMachineOptions options);

    [[nodiscard]] Result<ReadAnswer> read_as(const ClientRecord* caller, const Query& query,
                                             const ReadCancel& cancel) const;
    void classify(const consensus::Envelope& envelope, AdmissionResult& result) const;
    [[nodiscard]] Result<ExecutedBlock> execute_all(const consensus::Block& block, Changes changes);
    [[nodiscard]] BlockSchedule schedule(std::uint8_t feature_version) const;
    [[nodiscard]] std::uint8_t feature_version_in(const consensus::Recovered& recovered) const;
    [[nodiscard]] Result<bool> has_history_to_drop() const;
    [[nodiscard]] bool needs_disk_space(const Operation& operation) const;
    [[nodiscard]] bool ends_generation(const StateMeta& meta) const;
    [[nodiscard]] bool is_conversion_due(const StateMeta& meta) const;
    [[nodiscard]] Result<std::optional<StateRoot>> read_regular(const StateMeta& stored) const;
    void record_regular();
    void use_format(StateFormat format);
    [[nodiscard]] AdmissionResult check_admission(const consensus::Envelope& envelope,
                                                  const ExecutedWindow* session) const;
    [[nodiscard]] std::optional<Admission> refusal_on_admission(const consensus::Envelope& envelope) const;

    Store& store_;
    StateFormat format_ = StateFormat::tree;
    std::unique_ptr<StateEngine> engine_;
    std::atomic<const FlushPolicy*> flush_policy_;  // That of `engine_`, which a conversion replaces.
    StateMachineOptions options_;
    ExecutionRules rules_;
    // The cluster feature version of the last executed block. After startup, it is the newest version until
    // recall_feature_version() is called or another block is executed.
    std::uint8_t last_feature_version_ = consensus::feature_version_newest;
    // True if permissions are checked when a request arrives, before it is ordered. Only tests that disable protocol
    // rule C6 do this.
    bool checks_rights_on_admission_ = false;
    LiveState live_;  // The in-memory state after the last executed block.
    Overlay overlay_;
    consensus::Height extra_checkpoint_;
    std::optional<StateRoot> regular_;
    std::optional<StateRoot> written_regular_;  // The next `regular_`, from write_frozen() until drop_frozen().
    // The height of the last block whose changes have been handed over for writing to the store (frozen). The write may
    // still be in progress.
    consensus::Height frozen_height_;
    consensus::Height stored_height_;     // All blocks up to this height are in the store. Owned by the writer thread.
    std::optional<StateMeta> converted_;  // The result of a conversion, from write_frozen() until drop_frozen().
    std::optional<Error> failed_;
    // True once the batch of changes closed by freeze() has been written to the store.
    std::atomic<bool> written_{false};
    std::atomic<std::uint64_t> durable_height_{0};
};

}  // namespace loyal::kvstore
