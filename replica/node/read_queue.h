// ReadQueue holds linearizable reads until the local state is recent enough to answer them, much like Raft's ReadIndex
// (protocol rule R2).
//
// Each read waits for a target block to be executed. The target is the last block that this replica had voted for when
// the read arrived or, if there is none, the block from which the current view started. A read also waits for the
// minimum height that the client asked for. After a view change, all targets are recomputed. A read that waits too long
// is refused as busy. When the queue is full, so are the newest reads of the principal that occupies the most of it, in
// reads or in bytes (consensus::Holdings).
//
// Each submit() leads to one call of Ready or Busy, unless drop_link() discards the read first. The call comes from
// submit() itself, from progress() or view_entered() once the target is executed, from tick() on a timeout, or from a
// later submit() that evicts the read.
//
// Single-threaded. The queue inspects the consensus core through the ReadView interface.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/core.h"
#include "consensus/holdings.h"
#include "wire/client_messages.h"

namespace loyal::replica {

class ReadView {
 public:
    virtual ~ReadView() = default;
    [[nodiscard]] virtual consensus::ReadTarget target() const = 0;
    // Returns true if the block is on the committed chain and has been executed.
    [[nodiscard]] virtual bool contains(const consensus::BlockRef& block) const = 0;
    [[nodiscard]] virtual consensus::Height executed() const = 0;
    // Returns the principal that is charged for the reads of this connection.
    [[nodiscard]] virtual consensus::Principal principal_of(std::uint64_t link) const = 0;
};

class ReadQueue {
 public:
    struct Waiting {
        std::uint64_t link = 0;
        wire::Read request;
        consensus::ReadTarget target;
        std::uint64_t since_tick = 0;
        consensus::Principal owner = {};
        // The height of the extra block that submit() waits for with `wants_block`, or 0. Such a read was answerable on
        // arrival, and waits only to get a newer result.
        consensus::Height wanted = {};
    };
    // Callback for a read that is ready to be executed. Its parameter `lock` is the height of the read's target block
    // (see above; not a mutex), which the reply reports to the client.
    using Ready = std::function<void(std::uint64_t link, wire::Read&& request, consensus::Height lock)>;
    // Callback for a read that is refused because it waited too long or the queue is full. `why` is the error message.
    using Busy = std::function<void(std::uint64_t link, const wire::Read& request, const std::string& why)>;
    // Callback for a principal whose read was refused or evicted because the queue is full.
    using Throttle = std::function<void(const consensus::Principal& principal)>;
    // Limit on the total size of the waiting queries. Queries of up to 1 KiB count only toward `reads_max`.
    static constexpr std::size_t query_bytes_max = 8U << 20U;

    ReadQueue(std::size_t reads_max, std::uint64_t wait_ticks_max, Ready ready, Busy busy, Throttle throttle);

    // Submits a read, and returns true if it could not run immediately because the state is not recent enough. Such a
    // read is queued, or refused as busy if the queue is full.
    // With `wants_block`, a linearizable read that could run now waits for one more block, but runs without it on
    // timeout. Lease queries use this to get a newer block timestamp (H7).
    bool submit(std::uint64_t link, wire::Read request, const ReadView& view, bool wants_block = false);
    // Releases the reads that have become answerable. Call it after a block was executed or committed.
    void progress(const ReadView& view);
    // Recomputes, for every waiting read, which block must be executed before the read can run. Call it when the
    // replica enters a new view.
    void view_entered(const ReadView& view);
    void tick();
    void drop_link(std::uint64_t link);
    [[nodiscard]] std::size_t size() const { return waiting_.size(); }

 private:
    [[nodiscard]] static consensus::Height needed(const Waiting& read);
    [[nodiscard]] static bool answerable(const Waiting& read, const ReadView& view);

    [[nodiscard]] Waiting take(std::uint64_t id);
    void crowd_out(const Waiting& read);
    void release(std::vector<Waiting> reads);

    std::uint64_t wait_ticks_max_;
    Ready ready_;
    Busy busy_;
    Throttle throttle_;
    std::uint64_t now_ = 0;
    std::uint64_t next_id_ = 0;
    std::map<std::uint64_t, Waiting> waiting_;  // By ID, which is the order of arrival.
    // The IDs of the waiting reads, by the height that must be executed first, and by connection.
    std::set<std::pair<consensus::Height, std::uint64_t>> by_height_;
    std::set<std::pair<std::uint64_t, std::uint64_t>> by_link_;
    consensus::Holdings<std::uint64_t> holdings_;
};

}  // namespace loyal::replica
