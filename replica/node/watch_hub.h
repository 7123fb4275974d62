// WatchHub serves the watches of a replica's clients (docs/develop/watch.md). It tracks each watch's position and sends
// it the changes after that position.
//
// A watch is either live or catching up. A live watch receives a block's changes as soon as the block is executed. A
// watch has to catch up if it starts at an older revision, if its connection is congested, or after the replica's state
// was replaced. Such watches take turns reading from an in-memory buffer of recent changes, or from the stored history.
//
// For a slow client the hub stores only a position, never a queue of events. Every new watch starts with one history
// read, in which the executor checks the client's read permission.
//
// Invariant: every live watch has received all changes up to the newest one, so a single WatchProgress message per
// connection covers them all. Single-threaded, without I/O.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "base/result.h"
#include "kvstore/state/state_machine.h"
#include "replica/node/watch_index.h"
#include "wire/client_messages.h"

namespace loyal::replica {

class WatchPort {
 public:
    virtual ~WatchPort() = default;
    virtual void tell(std::uint64_t link, const wire::ReplicaMessage& message) = 0;
    // Returns the number of bytes queued for sending on this connection.
    [[nodiscard]] virtual std::size_t backlog(std::uint64_t link) = 0;
    // Starts reading past changes from the stored history, for a watch that is catching up. The result goes to
    // WatchHub::changes_read(), and is Errc::permission if the client may not read the range. Results and executed
    // blocks must reach the hub in the order in which the executor produced them.
    virtual void read_changes(std::uint64_t link, std::uint64_t ticket, kvstore::ChangeQuery query) = 0;
};

struct WatchBounds {
    std::size_t per_link = limits::watches_per_link_max;
    std::size_t total = limits::watches_max;
    std::size_t recent_bytes = limits::watch_recent_bytes_max;
    std::size_t backlog_bytes = limits::watch_backlog_bytes_max;
    std::size_t reads = limits::watch_reads_max;
    // Limits on the bytes by which keys and range ends exceed limits::key_bytes_max, in all watches and in those of one
    // connection.
    std::size_t long_key_bytes = std::size_t{64} << 20U;
    std::size_t long_key_bytes_per_link = std::size_t{8} << 20U;
};

struct WatchCounters {         // Counters of watch activity, for metrics. They only increase.
    std::uint64_t events = 0;  // Number of change events sent to clients, summed over all watches.
    // Number of batches of change events (WatchEvents messages) sent to clients, including empty ones.
    std::uint64_t runs = 0;
    std::uint64_t fell_back = 0;  // Number of times that an up-to-date watch fell behind and had to catch up.
    std::uint64_t reads = 0;      // Number of reads of the stored change history made for watches.
    // Number of watches that were refused or canceled, because of missing permission, an invalid request, too many
    // watches or a compacted revision.
    std::uint64_t refused = 0;
};

class WatchHub {
 public:
    WatchHub(WatchPort& port, std::uint64_t seed, WatchBounds bounds = {});
    ~WatchHub();

    void ask(std::uint64_t link, wire::Watch request);
    void unwatch(std::uint64_t link, const wire::Unwatch& request);
    void drop_link(std::uint64_t link);
    // Checks the read permission of every watch again, and cancels those for which the callback `may` returns false.
    // Call it when permissions change, before sending any newer events.
    void recheck(const std::function<bool(std::uint64_t link, const kvstore::ChangeQuery& watched)>& may);
    // Returns the mode in which to execute the next block: `listed` (record its key changes) if any watch exists, and
    // `left_out` otherwise. A watch created later misses nothing, because it starts by reading the stored history after
    // that block.
    [[nodiscard]] kvstore::Changes wanted() const {
        return watches_.empty() ? kvstore::Changes::left_out : kvstore::Changes::listed;
    }
    void executed(const kvstore::ExecutedBlock& block);
    // Handles the result of WatchPort::read_changes(). `revision` is the revision of the state that was read.
    void changes_read(std::uint64_t ticket, const Result<kvstore::ChangePage>& page, kvstore::Revision revision);
    // Resets the hub after the state was replaced. Pending history reads will not complete, so all watches catch up
    // again from the history.
    void restart();
    void tick(std::uint64_t now_ms);

    [[nodiscard]] std::size_t size() const { return watches_.size(); }
    [[nodiscard]] std::size_t behind() const { return behind_.size() + to_read_.size() + reads_.size(); }
    [[nodiscard]] const WatchCounters& counters() const { return counters_; }

 private:
    using Handle = WatchIndex::Handle;
    struct Watch {
        std::uint64_t link = 0;
        wire::Watch asked;
        // Position in the change history up to which events have been sent to this watch. It is updated only while the
        // watch is catching up. A watch that has caught up needs no position, because it has received every change.
        kvstore::ChangeId told;
        bool allowed = false;  // True once the executor has confirmed that the client may read the range.
        // True if the watch is caught up and receives changes as blocks execute. Otherwise it is queued to catch up, or
        // is waiting for a history read.
        bool live = false;
        // True if the watch is behind and is waiting in a queue for its turn to catch up.
        bool queued = false;
        std::uint64_t ticket = 0;    // ID of the pending history read, or 0 if there is none.
        std::uint64_t retry_at = 0;  // After a failed history read, the earliest time to retry, in ms.
    };
    struct LinkState {
        std::unordered_map<std::uint64_t, Handle> watches;  // This connection's watches, keyed by WatchId.
        std::size_t long_key_bytes = 0;
        std::uint64_t sent = 0;
        // True if a message was sent on this connection since its last progress notification (WatchProgress).
        bool told_since = false;
        kvstore::ChangeId progress;  // The highest position in any progress notification on this connection.
        std::uint64_t progress_at = 0;
    };
    struct Recent {
        std::shared_ptr<const std::vector<kvstore::Change>> changes;
        kvstore::ChangeId upto;
        std::size_t bytes = 0;
    };
    struct Budget {
        std::size_t looks, runs, bytes, changes;
    };

    void remember(const kvstore::ExecutedBlock& block, const kvstore::ChangeId& before);
    void tell_live(const std::vector<kvstore::Change>& changes, const kvstore::ChangeId& before);
    void fall_back(Handle handle, Watch& watch, const kvstore::ChangeId& position);
    void queue(Handle handle, Watch& watch);
    void queue_read(Handle handle, Watch& watch);
    void feed();
    void forget_recent();
    [[nodiscard]] bool is_behind_progress(std::uint64_t link) const;
    [[nodiscard]] bool feed_one(Handle handle, Watch& watch, Budget& budget);
    void feed_recent(Watch& watch, Budget& budget);
    void begin_reads();
    void begin_read(Handle handle, Watch& watch);
    void tell(Watch& watch, std::vector<kvstore::Change> changes, const kvstore::ChangeId& upto, bool live);
    void end(Handle handle, wire::WatchEndReason reason, kvstore::Revision oldest = {});
    void remove(Handle handle);
    void drop_gone(std::deque<Handle>& queue) const;
    void tell_progress(std::uint64_t link, LinkState& state);
    [[nodiscard]] bool congested(std::uint64_t link) { return port_.backlog(link) > bounds_.backlog_bytes; }

    WatchPort& port_;
    WatchBounds bounds_;
    WatchIndex index_;
    std::map<Handle, Watch> watches_;
    std::map<std::uint64_t, LinkState> links_;
    // Watches that need to catch up, each listed at most once. Entries for removed watches are skipped.
    std::deque<Handle> behind_;
    // Watches that need to read the stored history, and are waiting because too many such reads are pending.
    std::deque<Handle> to_read_;
    std::map<std::uint64_t, Handle> reads_;  // Watches with a pending history read, keyed by the read's ID.
    Handle next_handle_ = 1;
    std::uint64_t next_ticket_ = 1;
    // Position in the change history just after the last executed block, or nullopt if it is not known yet.
    std::optional<kvstore::ChangeId> newest_;
    std::deque<Recent> recent_;
    // Start of the in-memory buffer of recent changes: the buffer holds every change after this position.
    kvstore::ChangeId recent_after_;
    std::size_t recent_bytes_ = 0;
    std::size_t long_key_bytes_ = 0;
    std::uint64_t now_ms_ = 0;
    WatchCounters counters_;
};

}  // namespace loyal::replica
