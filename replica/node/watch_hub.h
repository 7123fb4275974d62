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
// Parties share the watches (consensus::Holdings), and take turns (consensus::Turns) for history reads and for a
// limited amount of work per block and tick. A party's first few watches are in an index that all parties share, and
// are served when a block is executed. Its further watches are in a *lane* of its own, which follows the recent changes
// in that party's turns, and can lag.
//
// Invariant: every live watch has received all changes up to the position of its party's lane, or up to the newest one
// if no lane lags. A single WatchProgress message per connection therefore covers them all. Single-threaded, without
// I/O.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "base/result.h"
#include "consensus/holdings.h"
#include "consensus/turns.h"
#include "kvstore/state/machine/state_machine.h"
#include "replica/node/watch_index.h"
#include "replica/node/watch_scheduler.h"
#include "wire/client_messages.h"

namespace loyal::replica {

class WatchPort {
 public:
    virtual ~WatchPort() = default;
    virtual void send_on_link(std::uint64_t link, const wire::ReplicaMessage& message) = 0;
    // Returns the number of bytes queued for sending on this connection.
    [[nodiscard]] virtual std::size_t backlog(std::uint64_t link) = 0;
    // Returns true if those bytes will keep the connection busy for a while, so that more would only delay responses.
    [[nodiscard]] virtual bool has_long_queue(std::uint64_t link) = 0;
    // Starts reading past changes from the stored history, for a watch that is catching up. The result goes to
    // WatchHub::changes_read(), and is Errc::permission if the client may not read the range. Results and executed
    // blocks must reach the hub in the order in which the executor produced them.
    virtual void read_changes(std::uint64_t link, std::uint64_t ticket, kvstore::ChangeQuery query) = 0;
    // Returns the principal that is charged for the watches of this connection.
    [[nodiscard]] virtual consensus::Principal principal_of(std::uint64_t link) const = 0;
    // Reports that a watch of this principal was refused or evicted.
    virtual void throttled(const consensus::Principal& principal) = 0;
};

struct WatchBounds {
    std::size_t total = limits::watches_max;
    std::size_t recent_bytes = limits::watch_recent_bytes_max;
    std::size_t backlog_bytes = limits::watch_backlog_bytes_max;
    std::size_t reads = limits::watch_reads_max;
    // The size of a watch's key and range end together that does not count toward `long_key_bytes`.
    static constexpr std::size_t short_key_bytes = 64;
    // Limit on the remaining bytes of all watches. It lets every watch have a key and a range end of 128 bytes each.
    std::size_t long_key_bytes = limits::watches_max * (256 - short_key_bytes);
    std::size_t shared_per_party = 32;  // Watches per party in the shared index. Each key gets at least one.
    // The work that the hub may do per millisecond, and in one call. One unit is about 50 ns, and a message costs 40.
    std::size_t work_per_ms = 8'000, work_max = 160'000;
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
    WatchHub(WatchPort& port, WatchScheduler& scheduler, std::uint64_t seed, WatchBounds bounds = {});
    ~WatchHub();

    void subscribe(std::uint64_t link, wire::Watch request);
    void unwatch(std::uint64_t link, const wire::Unwatch& request);
    void drop_link(std::uint64_t link);
    // Checks the read permission of every watch again, and cancels those for which the callback `may` returns false.
    // Call it when permissions change, before sending any newer events. The hub keeps the callback and checks a few
    // watches per tick, but each one before it sends that watch another event.
    using Permission = std::function<bool(std::uint64_t link, const kvstore::ChangeQuery& watched)>;
    void recheck(Permission may);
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
    // Call it before the response to a read. A range read with a limit of 1 and a revision also requests progress,
    // which the hub then sends immediately unless it has nothing new.
    void answering(std::uint64_t link, const kvstore::Query& query);
    void tick(std::uint64_t now_ms);

    [[nodiscard]] std::size_t size() const { return watches_.size(); }
    [[nodiscard]] std::size_t behind() const { return watches_.size() - live_; }
    [[nodiscard]] const WatchCounters& counters() const { return counters_; }

 private:
    using Handle = WatchIndex::Handle;
    // What a watch that is not live waits for: a turn to catch up, or a turn to read the stored history.
    enum Wait : std::uint8_t { for_work, for_read };
    struct Watch {
        std::uint64_t link = 0;
        wire::Watch spec;
        // Position in the change history up to which events have been sent to this watch. A live watch has also had
        // every matching change after that, but was not sent the new position if there was none.
        kvstore::ChangeId sent_upto;
        bool allowed = false;  // True once the executor has confirmed that the client may read the range.
        // True if the watch is caught up and receives changes as blocks execute. Otherwise it is queued to catch up, or
        // is waiting for a history read.
        bool live = false;
        bool in_lane = false;
        std::optional<Wait> waits;          // The queue of its connection that the watch is in, if any.
        std::list<Handle>::iterator place;  // Its place in that queue.
        std::uint64_t ticket = 0;           // ID of the pending history read, or 0 if there is none.
        std::uint64_t retry_at = 0;         // After a failed history read, the earliest time to retry, in ms.
        std::uint64_t checked = 0;          // The value of `rechecks_` when its permission was last checked.
    };
    struct Queue {
        std::list<Handle> watches;
        std::uint64_t turn = 0;  // The queue's ID in `turns_`, or 0 if it is empty or pauses until the next tick.
    };
    struct LinkState {
        consensus::Principal owner;               // Fixed while the connection has a watch.
        std::map<std::uint64_t, Handle> watches;  // This connection's watches, keyed by WatchId.
        std::array<Queue, 2> queues;              // Indexed by Wait.
        bool closed = false;                      // True while the watches of a closed connection are being removed.
        std::uint64_t sent = 0;
        // True if a message was sent on this connection since its last progress notification (WatchProgress).
        bool sent_since_progress = false;
        kvstore::ChangeId progress;  // The highest position in any progress notification on this connection.
        std::uint64_t progress_at = 0;
    };
    struct Match {
        Handle watch = 0;
        const kvstore::Change* change = nullptr;
    };
    // The watches that match the changes from just after position `after` up to `upto`, sorted by watch and change.
    struct Slice {
        kvstore::ChangeId after, upto;
        std::vector<Match> matches;
        std::size_t sent = 0;  // Number of matches that have been handled.
    };
    struct Lane {
        explicit Lane(std::uint64_t seed) : index(seed) {}
        WatchIndex index;
        std::set<Handle> watches;
        std::uint64_t turn = 0;  // The lane's ID in `turns_` while it lags, and otherwise 0.
        // While the lane lags, its live watches have received all changes up to `slice.after`. The matches point into
        // `recent_`, and are invalid once that position is before `recent_after_`.
        Slice slice;
        // Set while the watches fall back one by one, because the lane lagged beyond the recent changes. It is the
        // lowest handle that has not been visited.
        std::optional<Handle> falls_back_from;
    };
    struct Recent {
        std::shared_ptr<const std::vector<kvstore::Change>> changes;
        kvstore::ChangeId upto;
        std::size_t bytes = 0;
    };
    // An item's value is a connection. The lane of a party queues under a key that no client has.
    using Turns = consensus::Turns<std::uint64_t>;

    void add(std::uint64_t link, wire::Watch request);
    void add_to_lane(Handle handle, Watch& watch);
    void remove(Handle handle);
    void remove_closed(std::uint64_t link, std::size_t most);
    [[nodiscard]] bool confirm(Handle handle, Watch& watch);
    void check_permissions();

    void set_live(Watch& watch, bool live);
    void send_events(Watch& watch, std::vector<kvstore::Change> changes, const kvstore::ChangeId& upto, bool live);
    void end(Handle handle, wire::WatchEndReason reason, kvstore::Revision oldest = {});
    void fall_back(Handle handle, Watch& watch, const kvstore::ChangeId& position);
    void remember(const kvstore::ExecutedBlock& block, const kvstore::ChangeId& before);
    void forget_recent();
    template <class Visit>
    [[nodiscard]] kvstore::ChangeId visit_recent(const kvstore::ChangeId& after, const Visit& visit) const;
    void move_to_lanes(std::vector<Match>& matches);
    void dispatch_shared(const std::vector<kvstore::Change>& changes, const kvstore::ChangeId& before);
    // The next four functions do one step of work, and return its cost.
    [[nodiscard]] std::size_t send_next(Slice& slice, bool may_send);
    [[nodiscard]] std::size_t match_next(Lane& lane);
    [[nodiscard]] std::size_t advance(Lane& lane);
    [[nodiscard]] std::size_t feed_recent(Handle handle, Watch& watch);

    void queue(Handle handle, Watch& watch, Wait wait);
    void leave_queue(Watch& watch);
    [[nodiscard]] std::uint64_t join_turns(Wait wait, const consensus::Principal& owner, std::uint64_t link);
    void allow_work(std::size_t work);
    // A job that was posted for a party serves only that party, which pays for the job's measured time.
    void feed(const std::optional<consensus::Party>& in_turn_of = std::nullopt);
    [[nodiscard]] std::size_t feed_lane(const consensus::Party& party);
    [[nodiscard]] std::size_t feed_link(std::uint64_t link);
    void begin_reads();
    void end_read(const consensus::Principal& owner);
    void begin_read(Handle handle, Watch& watch);

    // Returns the position up to which all live watches of the party have received the changes. Requires `newest_`.
    [[nodiscard]] kvstore::ChangeId position_of(const consensus::Party& party) const;
    void send_progress(std::uint64_t link, LinkState& state);
    [[nodiscard]] bool is_not_reading(std::uint64_t link) {
        return links_.at(link).closed || port_.backlog(link) > bounds_.backlog_bytes;
    }
    [[nodiscard]] bool congested(std::uint64_t link) {
        return is_not_reading(link) || !scheduler_.may_send_events(link);
    }
    [[nodiscard]] bool may_catch_up(std::uint64_t link) { return !congested(link) && !port_.has_long_queue(link); }

    WatchPort& port_;
    WatchScheduler& scheduler_;
    WatchBounds bounds_;
    std::uint64_t seed_;
    std::map<Handle, Watch> watches_;
    std::size_t live_ = 0;
    bool is_feed_posted_ = false;
    consensus::Holdings<Handle> holdings_;
    WatchIndex shared_index_;
    consensus::Shares in_shared_index_;
    std::map<consensus::Party, Lane> lanes_;
    std::map<std::uint64_t, LinkState> links_;
    std::set<std::uint64_t> closed_;  // The closed connections that still have watches.
    std::array<Turns, 2> turns_;      // Indexed by Wait.
    std::uint64_t next_turn_ = 1;
    std::size_t work_left_;
    // The pending history reads, by ticket. A read stays listed if its watch is removed, because it still costs work.
    std::map<std::uint64_t, std::pair<Handle, consensus::Principal>> reads_;
    consensus::Shares reading_;
    Handle next_handle_ = 1;
    std::uint64_t next_ticket_ = 1;
    Permission may_;
    std::uint64_t rechecks_ = 0;
    // The background check of the permissions passes over all watches, and has reached the handle `check_from_`.
    std::size_t passes_left_ = 0;
    Handle check_from_ = 0;
    // Position in the change history just after the last executed block, or nullopt if it is not known yet.
    std::optional<kvstore::ChangeId> newest_;
    std::deque<Recent> recent_;
    // Start of the in-memory buffer of recent changes: the buffer holds every change after this position.
    kvstore::ChangeId recent_after_;
    std::size_t recent_bytes_ = 0;
    std::uint64_t now_ms_ = 0;
    WatchCounters counters_;
};

}  // namespace loyal::replica
