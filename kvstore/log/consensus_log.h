// ConsensusLog is a replica's write-ahead log for consensus (docs/internals/protocol/normal-case.md). It stores blocks,
// certificates, view change messages and the voting state. Each record is appended under a local record number. An
// in-memory index, rebuilt at startup, maps block IDs and committed heights to record numbers. The records are stored
// through the LogRecords interface (log_records.h).
//
// Corruption never prevents a replica from starting (protocol rule A6; Alagappan et al., "Protocol-Aware Recovery for
// Consensus-Based Storage", FAST'18). A corrupt block is fetched from peers by its ID. If a vote may have been lost,
// the log durably marks the replica as amnesiac before the consensus core starts. An amnesiac replica does not vote
// until that is safe again (protocol rule A1). docs/internals/storage.md explains why this is sufficient for each kind
// of corruption.
//
// The log is truncated below the stable checkpoint, a few records with each append (protocol rule S5).
//
// append() must be called from a single thread, the log thread. Unless noted otherwise, the other methods may be called
// concurrently from any thread.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string>
#include <utility>
#include <vector>

#include "consensus/checkpoint_grid.h"
#include "consensus/input_effect.h"
#include "kvstore/log/log_index.h"
#include "kvstore/log/log_records.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

// A range of committed blocks, as sent to a peer that is catching up.
struct CommittedRange {
    // The headers of the blocks in the range, in height order, beginning at the requested height.
    std::vector<consensus::Header> headers;
    // The commit certificate of the last block in `headers`. Absent in the crash fault model, which has no
    // certificates.
    std::optional<consensus::Certificate> certificate;
    // The full blocks that belong to the headers, starting with the first. There may be fewer blocks than headers,
    // because the response has a size limit.
    std::vector<consensus::BlockPtr> blocks;
};

// The result of one step of the scrub, which re-reads and verifies the whole log in the background.
struct LogScrub {
    // The record number at which the next scrub step starts, or 0 if the scrub has reached the end of the log.
    std::uint64_t next = 0;
    // The number of records that this step checked.
    std::size_t records = 0;
};

// Counts the repairs made since the log was opened.
struct LogRepairs {
    // Number of corrupt or missing blocks that were repaired by writing a good copy to the log.
    std::uint64_t blocks = 0;
    // Number of corrupt or missing records that were replaced by a placeholder (RecordKind::lost).
    std::uint64_t records = 0;
};

// A bounded list of human-readable descriptions of the corruption found in the log.
class DamageBook {
 public:
    void add(std::string what);
    [[nodiscard]] std::vector<std::string> lines() const;
    [[nodiscard]] bool empty() const { return lines_.empty(); }

 private:
    std::vector<std::string> lines_;
    std::uint64_t more_ = 0;
};

struct Suspect;  // Defined in record_reader.h.

struct LogOptions {
    // True if the data directory was lost and has been recreated. Before writing anything else, the log then marks the
    // replica as amnesiac: it may have forgotten votes, and must not vote until that is safe again (protocol rule A1).
    bool lost = false;
    // The heights at which checkpoints are taken.
    consensus::CheckpointGrid checkpoints = {};
    // The cluster's fault model, which determines whether the log should contain certificates (crash mode has none). If
    // nullopt, it is inferred from the log's contents where possible.
    std::optional<consensus::FaultModel> fault_model;
    bool read_only = false;  // If true, opening the log writes no repairs, and nothing may be appended.
    // The cluster feature version recorded in the data directory, which keeps older releases from opening data that
    // they cannot read. It must be at least the version of every block in the log.
    // Before the log appends a record of a newer version, it therefore calls `raise_feature_version`, on the appending
    // thread, to record that version in the data directory. If the callback fails, the append fails too.
    std::uint8_t feature_version = consensus::feature_version_newest;
    std::function<Result<void>(std::uint8_t feature_version)> raise_feature_version = {};
};

class ConsensusLog {
 public:
    // Opens the log and rebuilds its index. Corrupt content is not an error: damage() lists it, and if votes may have
    // been lost, the result of recover() gives the reason in `votes_lost`. Fails with Errc::io or disk_full if the
    // records cannot be read, or if votes were lost and that fact cannot be recorded on disk.
    [[nodiscard]] static Result<std::unique_ptr<ConsensusLog>> open(std::unique_ptr<LogRecords> records,
                                                                    const consensus::ClusterContext& context,
                                                                    const LogOptions& options = {});

    // Durably writes the records of all the requests in `group`, in one atomic write (group commit). The same write
    // also performs one step of any pending log truncation, even if `group` is empty. On Errc::disk_full or Errc::io,
    // none of the records counts as written. After a failed sync the process must exit, because the contents of the
    // disk are unknown. It must also exit on Errc::conflict, which reports a commit that contradicts an earlier one.
    [[nodiscard]] Result<void> append(const std::vector<consensus::Persist>& group);

    // Sets the height at which a recreated log starts. This is for a replica that lost its log but still has its state
    // store. `executed` is the last block applied to the store, and the log will start with the block after it. Earlier
    // blocks are not needed, and peers may have truncated them.
    //
    // Call it at startup. It does nothing unless the replica is amnesiac and the log holds neither the block `executed`
    // nor any committed block. Returns the same errors as append().
    [[nodiscard]] Result<void> begin_above(const consensus::BlockRef& executed);

    // Returns the state that the consensus core needs to restart. `executed` is the last block applied to the state
    // machine, including any blocks replayed at startup.
    // - The result's committed block is the highest one for which the log holds every block from just above `executed`
    //   up to that block.
    // - The log does not store execution results. The caller must therefore fill in the hashes of those results
    //   (`executed_digests`) and the checkpoints' state roots (`roots`).
    // - Corrupt or missing blocks that the replica voted for are omitted. Those votes remain valid, and the core
    //   fetches the blocks from peers before it votes again.
    //
    // The voting state depends on three records: the highest prepare certificate (the lock), the current view's NEWVIEW
    // and this replica's latest VIEW-CHANGE. Fails with Errc::corrupted if one of them became corrupt after the log was
    // opened and has no copy in memory. The caller should then reopen the log.
    [[nodiscard]] Result<consensus::Recovered> recover(const consensus::BlockRef& executed) const;
    // Like recover(), but returns only the voting state, without blocks and messages.
    [[nodiscard]] consensus::Recovered votes() const;

    // Returns the block with this ID, or nullopt if the log does not have it. Fails with Errc::corrupted if its record
    // is corrupt (see damaged_blocks()).
    [[nodiscard]] Result<std::optional<consensus::BlockPtr>> block(const crypto::Digest& id) const;
    // Returns the committed block at this height, for replay. Returns nullopt if the log does not record which block
    // was committed there, or does not hold that block.
    [[nodiscard]] Result<std::optional<consensus::BlockPtr>> committed_block(consensus::Height height) const;
    // Reads a range of committed blocks for a peer that is catching up. The range starts at height `from`, and should
    // end at height `top` if possible.
    // - In the Byzantine fault model, the last block must have a commit certificate, and not every block has its own.
    //   The range ends at the highest block up to `top` that has one. If there is none, it ends at the first block
    //   above `top` that has one.
    // - In the crash fault model, which has no certificates, the range ends at `top`.
    // - The result has at most limits::fetch_blocks_max headers.
    // - The result includes as many full blocks as fit in `bytes_max`, but at least one.
    // - The result is empty if `from` is not committed yet or has been truncated.
    //
    // Fails with Errc::corrupted if the block at `from` is corrupt.
    [[nodiscard]] Result<CommittedRange> committed_range(consensus::Height from, consensus::Height top,
                                                         std::size_t bytes_max) const;
    // Returns all intact evidence of misbehavior by peers, oldest first.
    [[nodiscard]] Result<std::vector<consensus::Evidence>> evidence() const;
    // Returns the highest committed height up to which the log holds all blocks without a gap.
    [[nodiscard]] consensus::Height committed() const;
    // Returns the lowest height that committed_range() can serve. Lower blocks were truncated or skipped by a state
    // transfer.
    [[nodiscard]] consensus::Height first_height() const;
    [[nodiscard]] std::uint64_t used_bytes() const { return records_->used_bytes(); }
    // Returns the cluster feature version recorded for the log (see LogOptions). No record has a newer version.
    [[nodiscard]] std::uint8_t feature_version() const { return feature_version_.load(std::memory_order_relaxed); }
    // Does work, such as preallocating file space, that the next append() would otherwise wait for. The appending
    // thread calls it after it has reported the completion of the last append(). Fails like append().
    [[nodiscard]] Result<void> prepare() { return records_->prepare(); }

    // ---- Methods for proving checkpoints and truncating the log below them (protocol rules S4 and S5)
    // Sets the heights at which checkpoints are taken. Call it only between epochs, while no other thread uses the log.
    void set_checkpoints(consensus::CheckpointGrid grid) { options_.checkpoints = std::move(grid); }
    [[nodiscard]] const consensus::CheckpointGrid& checkpoints() const { return options_.checkpoints; }
    // Returns the proof that a quorum certified the checkpoint's state root, or nullopt if the log lacks any part of
    // it. The root is published in the header of a later block, so the proof consists of block headers and a commit
    // certificate that covers that block.
    [[nodiscard]] Result<std::optional<consensus::CheckpointProof>> checkpoint_proof(
        consensus::Height checkpoint) const;
    // Returns the highest checkpoint for which checkpoint_proof() succeeds, or 0 if there is none.
    [[nodiscard]] consensus::Height newest_checkpoint() const;
    // Allows the log to be truncated below `height`. That height must not exceed a stable checkpoint, and the state
    // store must have durably stored the results of all blocks up to it. This call deletes nothing itself. Instead,
    // each later append deletes at most 64 old records, after copying any that are still needed to the end of the log.
    //
    // The log keeps the last 2 * limits::window_max + 2 blocks up to `height`, because certificates can refer that far
    // back. window_max is the largest allowed number of blocks in progress at one time.
    void release_below(consensus::Height height);
    // Returns true if truncation or repair work is pending. Only append() does that work, so a caller that has nothing
    // to write should call append() with an empty list.
    [[nodiscard]] bool wants_append() const {
        return truncating_.load(std::memory_order_acquire) || repairing_.load(std::memory_order_acquire) ||
               erasable_.load() > erased_.load();
    }

    // ---- Methods that erase truncated blocks from the disk
    // Requests that no byte of the blocks up to `height` stays in the log's files. It does nothing until they have been
    // truncated, so repeat the call, from one thread, until erased() has reached `height`.
    void erase_up_to(consensus::Height height);
    // Does one bounded step of that work, if there is any. The appending thread calls it after append(). Fails with
    // Errc::io; on a full disk, a later call tries again.
    [[nodiscard]] Result<void> erase_step();
    // Returns the highest height for which erase_up_to() has been completed since the log was opened.
    [[nodiscard]] consensus::Height erased() const { return consensus::Height(erased_.load()); }

    // ---- Methods for finding and reporting corruption in the log
    // Returns one line for each corruption found since the log was opened. The list is bounded; its last line counts
    // the omitted entries.
    [[nodiscard]] std::vector<std::string> damage() const;
    // Returns up to 64 committed blocks whose log records are corrupt or missing, lowest first. To repair such a block,
    // the caller appends it again; the log stores it under its original record number if that is known.
    //
    // If the ID of a block is unknown, its entry has only a height and a zero ID. At most 32 such entries are returned.
    // The ID becomes known once the next higher block is repaired, because that block contains its parent's ID.
    [[nodiscard]] std::vector<consensus::BlockRef> damaged_blocks() const;
    // Runs one step of the scrub: checks the voting state and one portion of the log for corruption. The portion starts
    // at record number `from`, and ends after `records_max` records or about 1 MiB, whichever comes first. The caller
    // must fetch corrupt blocks from peers (see damaged_blocks()); later appends repair other corruption. Fails with
    // Errc::io on an I/O error.
    [[nodiscard]] Result<LogScrub> scrub(std::uint64_t from, std::size_t records_max) const;
    [[nodiscard]] LogRepairs repairs() const;

 private:
    // ---- Implementation. The types are defined in log_inside.h, and the functions in consensus_log_startup.cpp,
    // consensus_log_writing.cpp and consensus_log_reading.cpp.
    struct Draft;
    struct Gap;
    struct ProofPlan;
    struct RangePlan;
    struct Walk;
    enum class Fate : std::uint8_t;
    using View = LogRecords::View;
    // The progress of log truncation.
    struct Truncation {
        consensus::Height released;  // The height of the stable checkpoint below which the log is being truncated.
        consensus::Height floor;     // Records of blocks up to this height may be deleted.
        // Truncation deletes records oldest first, and stops at this record number. It is initially the end of the log
        // when the truncation began, so that records copied to the end are not visited again.
        LogSequence cut = 0;
    };
    // A run of consecutive corrupt or missing log records that is waiting to be repaired.
    struct Hole {
        LogSequence first = 0;
        // If the run is a single record that held a block, that block. Nullopt if the record held something else or its
        // content is unknown.
        std::optional<consensus::BlockRef> block;
    };

    ConsensusLog(std::unique_ptr<LogRecords> records, const consensus::ClusterContext& context,
                 const LogOptions& options);

    // ---- Methods that load and check the log at startup
    [[nodiscard]] Result<void> load();
    [[nodiscard]] Result<void> load_records(const View& view, const LogRecords::FoundState& found, Walk& walk);
    void load_record(const LogRecords::Record& record, Walk& walk);
    void note_missing(LogSequence first, LogSequence last, Walk& walk);
    void assess_votes(const View& view, const std::string& doubt, bool lost_unknown);
    [[nodiscard]] std::string lost_support(const View& view, bool lost_unknown) const;
    void load_supports(const View& view);
    [[nodiscard]] Result<void> repair();

    // ---- Methods that rebuild the consensus state after a restart
    template <class Record>
    [[nodiscard]] Result<Record> read_support(const View& view, LogSequence number) const;
    [[nodiscard]] std::optional<consensus::Certificate> lock_certificate(const View& view) const;
    [[nodiscard]] Result<void> recover_messages(const View& view, consensus::Recovered& out) const;
    [[nodiscard]] Result<std::vector<consensus::BlockPtr>> recover_blocks(const View& view,
                                                                          const consensus::Recovered& state) const;
    [[nodiscard]] consensus::BlockRef whole_above(const consensus::BlockRef& executed, std::string& mismatch) const;

    // ---- Methods that append records
    // A callback that adds records to a pending write, `draft`. `before` is a snapshot of the log before that write.
    using Fill = std::function<Result<void>(const View& before, Draft& draft)>;
    [[nodiscard]] Result<void> write(const Fill& fill);
    [[nodiscard]] Result<void> admit_feature_version(const std::vector<consensus::Persist>& group);
    [[nodiscard]] Draft new_draft() const;
    void add_record(const consensus::LogRecord& record, Draft& draft) const;
    void add_block(const consensus::BlockRecord& record, Draft& draft) const;
    void follow(Draft& draft);

    // ---- Methods that truncate the log
    // Returns the checkpoint height below which the log may be truncated. The caller must hold `mutex_`.
    [[nodiscard]] consensus::Height releasable() const;
    void plan_truncation(Draft& draft) const;
    [[nodiscard]] Result<void> truncate(const View& before, Draft& draft) const;
    [[nodiscard]] Fate fate_of(const LogRecords::Record& record, Draft& draft,
                               std::optional<consensus::LogRecord>& moving) const;
    [[nodiscard]] Fate fate_of(LogSequence number, const consensus::LogRecord& record, Draft& draft) const;
    [[nodiscard]] bool is_support(LogSequence number, const Draft& draft) const;

    // ---- Methods that find and repair corrupt records
    // The caller must hold `mutex_` when calling note_hole(), awaits_block() or can_repair().
    void note_hole(LogSequence first, LogSequence last) const;
    [[nodiscard]] bool awaits_block(LogSequence last, const Hole& hole) const;
    [[nodiscard]] bool can_repair(LogSequence last, const Hole& hole,
                                  const std::optional<consensus::VotingState>& voting) const;
    [[nodiscard]] std::optional<LogSequence> hole_of(const crypto::Digest& block) const;
    void repair_holes(Draft& draft) const;
    void repair_hole(LogSequence last, const Hole& hole, Draft& draft) const;
    [[nodiscard]] Result<std::vector<Gap>> look_through(LogSequence from, std::size_t records_max,
                                                        LogScrub& done) const;
    [[nodiscard]] Result<void> confirm(Gap gap) const;
    void note_damaged_record(LogSequence number, const Error& error, ByteView stored) const;

    // ---- Methods that read blocks and checkpoint proofs
    // Runs the function `read` in a way that tolerates concurrent appends. If `read` finds corruption, it is retried
    // while no append is in progress. The corruption is recorded only if the retry finds it too.
    template <class Read>
    [[nodiscard]] auto steady(Read read) const -> decltype(read(std::declval<Suspect&>()));
    // Runs the function `read`. If it hits a corrupt record, marks that record as corrupt in the index and runs `read`
    // once more. The second run may succeed, because it avoids the marked record, for example by returning fewer
    // blocks.
    template <class Read>
    [[nodiscard]] auto despite_damage(Read read) const -> decltype(read(std::declval<Suspect&>()));
    void note_damage(const Suspect& suspect, const Error& error) const;
    [[nodiscard]] bool has_certificates() const;
    [[nodiscard]] Result<std::optional<consensus::BlockPtr>> read_by_id(const crypto::Digest& id,
                                                                        Suspect& suspect) const;
    [[nodiscard]] Result<RangePlan> plan_range(consensus::Height from, consensus::Height top) const;
    [[nodiscard]] Result<CommittedRange> read_range(consensus::Height from, consensus::Height top,
                                                    std::size_t bytes_max, Suspect& suspect) const;
    [[nodiscard]] std::optional<ProofPlan> plan_proof(consensus::Height checkpoint) const;
    [[nodiscard]] Result<std::optional<consensus::CheckpointProof>> read_proof(consensus::Height checkpoint,
                                                                               Suspect& suspect) const;

    std::unique_ptr<LogRecords> records_;
    consensus::ClusterContext context_;
    LogOptions options_;

    // The following fields are owned by the thread that calls append().
    std::optional<consensus::VotingState> voting_;
    LogSequence next_ = 1;
    LogSequence first_ = 1;
    bool fresh_ = true;  // True if nothing has ever been written to this log.
    // The reason why votes may have been lost, if this startup marked the replica as amnesiac (unable to vote safely).
    // Otherwise empty.
    std::string votes_lost_;
    // In-memory copies of the records that the voting state depends on, keyed by record number: the highest prepare
    // certificate (the lock), the current view's NEWVIEW and this replica's latest VIEW-CHANGE. They are used if the
    // record on disk becomes corrupt. Modified only while holding `commit_mutex_`.
    std::map<LogSequence, consensus::LogRecord> supports_;

    std::atomic<std::uint8_t> feature_version_{options_.feature_version};
    std::atomic<std::uint64_t> released_{0};
    std::atomic<bool> truncating_{false};
    std::atomic<std::uint64_t> erasable_{0}, erased_{0};
    // The height that the running pass of LogRecords::clear_deleted() covers. Owned by the appending thread.
    std::optional<consensus::Height> erase_pass_;
    mutable std::atomic<bool> repairing_{false};

    // The appending thread holds this mutex from the start of a disk write until it has updated the index to match.
    // Readers normally do not take it, so they can look for a record at a number from which that write has just moved
    // it. A reader that does not find its record takes this mutex and retries.
    mutable std::mutex commit_mutex_;
    // Guards the fields below: the truncation progress, the index, and the records of corruption and repairs.
    mutable std::shared_mutex mutex_;
    Truncation truncation_;
    mutable LogIndex index_;
    mutable DamageBook damage_;
    // The runs of corrupt or missing records that are waiting for repair, keyed by their last record number.
    mutable std::map<LogSequence, Hole> holes_;
    LogRepairs repairs_;
};

}  // namespace loyal::kvstore
