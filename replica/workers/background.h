// Background runs the work that is not on the path of a request, on two threads. Both have normal priority, because a
// lagging peer must catch up on a busy machine too. One thread only serves committed blocks to such peers, so that they
// never wait for a checkpoint or a disk sync. The other, the background thread, has these jobs:
// - It takes checkpoints and runs state transfers, through StateKeeper.
// - It scrubs the log, which means rereading it to detect corruption.
// - It measures disk usage once per second, or more often when the disk could fill up soon.
// - It defragments the state and erases compacted values, through StateKeeper's Reclaimer.
// - When the disk is nearly full, it returns the state file's free pages to the file system, and frees preallocated
//   space for threads whose writes are blocked.
#pragma once

#include <array>
#include <atomic>
#include <filesystem>
#include <thread>
#include <variant>

#include "consensus/input_effect.h"
#include "consensus/membership.h"
#include "kvstore/log/consensus_log.h"
#include "replica/disk/disk_reserve.h"
#include "replica/shares/account.h"
#include "replica/shares/fair_queue.h"
#include "replica/state/disk_watch.h"
#include "replica/workers/clock_record.h"
#include "replica/workers/defragment_requests.h"
#include "replica/workers/disk_space.h"
#include "replica/workers/inbox.h"
#include "replica/workers/scrub_pace.h"
#include "replica/workers/state_keeper.h"
#include "replica/workers/work_queue.h"

namespace loyal::replica {

struct ServedRange {
    consensus::ReplicaIndex to;
    Result<consensus::Blocks> blocks;
    consensus::Height log_first{};  // The lowest height that the log held.
};

struct KeepState {
    std::uint64_t generation = first_generation;
    std::shared_ptr<kvstore::Store> store;
    std::unique_ptr<kvstore::Checkpoints> checkpoints;
};
struct LoseState {
    consensus::StateLoss kind = consensus::StateLoss::damaged;
};
struct ReleaseBelow {
    consensus::Height height;
};
struct ServeState {
    consensus::ReplicaIndex to;
    consensus::StateRequest request;
};
struct ServeClient {
    std::uint64_t link = 0;
    std::uint64_t nonce = 0;
    // The part of a checkpoint that the client wants for a backup. If it is nullopt, the client wants the certificate
    // of the newest checkpoint.
    std::optional<consensus::StateRequest> request;
    // If set, the client wants a state proof rather than checkpoint data.
    std::optional<ProofTask> proof = std::nullopt;
    // If not 0, the client wants the snapshot that it requested for a backup, not one of the periodic checkpoints. The
    // value is the lowest block height at which that snapshot may have been taken.
    consensus::Height snapshot = {};
    // If set, the client wants a defragmentation instead, which it identifies by this number.
    std::optional<std::uint64_t> defragment = std::nullopt;
};
struct TakeChunk {
    consensus::ReplicaIndex from;
    consensus::StateChunk chunk;
};
struct LookForDiskSpace {};  // Wakes the thread because another thread has started waiting for disk space.
using BackgroundTask = std::variant<KeepState, LoseState, ReleaseBelow, consensus::FetchState, ServeState, ServeClient,
                                    TakeChunk, LookForDiskSpace>;

class Background {
 public:
    // All references must outlive this object.
    Background(const kvstore::ConsensusLog& log, KeeperOptions options, Inbox<ServedRange>& served,
               Inbox<KeeperEvent>& events, Inbox<DiskUse>& disk, DiskSpace& disk_space);
    ~Background();
    Background(const Background&) = delete;
    Background& operator=(const Background&) = delete;

    // Queues a task for the background thread. Must always be called from the same thread. The principals take turns
    // with their ServeState and ServeClient tasks, and the Scheduler limits their number. A peer's chunk is dropped if
    // too many of its chunks are queued; the transfer then retries or uses another peer.
    void submit(BackgroundTask task, ChargePtr charge = nullptr);
    // Queues a peer's request for blocks. The caller limits their number (BlockRequests).
    void submit(const consensus::ServeCommitted& request, ChargePtr charge = nullptr) {
        block_requests_.push({request, std::move(charge)});
    }
    void stop();
    // Returns the file that saves the clock across restarts. This thread writes it once per second; after stop(), the
    // caller may write it.
    [[nodiscard]] ClockRecordFile& clock_record() { return clock_record_; }
    void chunk_arriving(consensus::ReplicaIndex from) { keeper_.chunk_arriving(from); }
    [[nodiscard]] KeeperStatus state() const { return keeper_.status(); }
    [[nodiscard]] const std::atomic<bool>& keeper_works() const { return keeper_.works(); }
    [[nodiscard]] std::uint64_t log_scrubbed() const { return log_scrubbed_.load(std::memory_order_relaxed); }
    [[nodiscard]] std::uint64_t log_scrubs() const { return log_scrubs_.load(std::memory_order_relaxed); }

 private:
    template <class Task>
    struct Charged {
        Task task;
        ChargePtr charge;
    };
    void run();
    // Returns the CPU time that the task took.
    CpuTime run_task(Charged<BackgroundTask>& work);
    void serve_blocks();
    void handle(KeepState& task);
    void handle(const LoseState& task) { keeper_.lost(task.kind); }
    void handle(const ReleaseBelow& task) { keeper_.stable(task.height); }
    void handle(const consensus::FetchState& target) { keeper_.fetch(target); }
    void handle(const ServeState& task);
    void handle(const ServeClient& task);
    void handle(const TakeChunk& task);
    void handle(const LookForDiskSpace&) {}
    [[nodiscard]] DiskUse disk_use() const;
    // Measures and reports disk usage, and preallocates reserve space again if some was freed. Returns the delay until
    // the next measurement.
    [[nodiscard]] std::chrono::milliseconds look_at_disk();
    using Time = std::chrono::steady_clock::time_point;
    [[nodiscard]] Time look_for_disk_space(Time due);
    [[nodiscard]] ScrubPace::Step scrub_log();

    const kvstore::ConsensusLog& log_;
    std::filesystem::path data_;
    Inbox<ServedRange>& served_;
    Inbox<KeeperEvent>& events_;
    Inbox<DiskUse>& disk_;
    DiskSpace& disk_space_;
    DiskReserve reserve_;
    ClockRecordFile clock_record_;
    StateKeeper keeper_;
    DefragmentRequests defragments_;
    WorkQueue<Charged<BackgroundTask>> queue_;
    FairQueue<Charged<BackgroundTask>> requests_;  // Only the background thread uses this queue.
    WorkQueue<Charged<consensus::ServeCommitted>> block_requests_;
    // Total size of each peer's state transfer chunks in the queue, by replica index.
    std::array<std::atomic<std::size_t>, consensus::places_max> chunk_bytes_{};
    ScrubPace log_pace_;
    // Number of the next log record that the background check for corruption (the scrub) will read.
    std::uint64_t next_scrubbed_ = 0;
    // Total number of log records that have been reread to check for corruption (scrubbed).
    std::atomic<std::uint64_t> log_scrubbed_{0};
    // Number of completed passes of the background check for corruption (the scrub) over the whole log.
    std::atomic<std::uint64_t> log_scrubs_{0};
    std::thread thread_, block_thread_;
};

// Returns the disk space that the files under `path` occupy. Holes in sparse files do not count.
[[nodiscard]] std::uint64_t allocated_bytes(const std::filesystem::path& path);

}  // namespace loyal::replica
