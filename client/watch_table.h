// WatchTable runs the watches of a Session, without I/O. It registers each watch with all replicas, compares the
// changes that they send, and delivers those on which f+1 replicas agree.
//
// For each watch, each replica sends a gapless stream of messages, starting at the requested position in the history. A
// message holds either the next changes, or a statement that nothing changed up to some position. A change is delivered
// once f+1 replicas have sent it as the next change. At least one of them is honest, so Byzantine, silent or slow
// replicas cannot affect the result. If a message is lost or reordered, the client requests that replica's stream again
// from the watch's current position.
//
// The number of outstanding watch requests per replica is limited; each response lets the next request go out.
//
// Memory is bounded: at most limits::watch_ahead_bytes_max of unconfirmed changes are buffered per replica, across all
// watches. A stream that would exceed the limit is canceled, and requested again once its buffer has drained.
//
// A watch is *waiting* after add(), *running* after begin(), and *ended* after end(), until its last notification has
// been delivered. No method but deliver_news() runs a callback. After each event, the owner calls deliver_news() and
// sends what take_outgoing() returns.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "client/session_types.h"
#include "client/watch.h"
#include "consensus/quorum.h"

namespace loyal::client {

struct WatchBounds {
    std::size_t ahead_bytes = limits::watch_ahead_bytes_max;
    std::uint64_t retry_ms = 100;
    bool confirms_progress = true;  // False only in tests that disable protocol rule R7.
};

class WatchTable {
 public:
    WatchTable(const consensus::Quorum& quorum, WatchBounds bounds);
    ~WatchTable();

    // Adds a watch. If the options give a start revision (`from`), the watch starts immediately. Otherwise it waits
    // until the caller has determined the start position and called begin().
    void add(WatchId id, WatchOptions options, OnWatch on_watch, std::uint64_t now_ms);
    void begin(WatchId id, const kvstore::ChangeId& after);
    void remove(WatchId id);
    void await_progress(WatchId id, kvstore::Revision revision);  // See Client::await_progress().
    // Terminates a watch and queues a last notification with the reason.
    void end(WatchId id, WatchNews::Ending ending, kvstore::Revision revision, std::string why,
             bool rolled_back = false);
    // Called when too few replicas are reachable. Terminates the watches that have not yet received events from any
    // replica, or all if the key is `denied`. Watches added after the time `submitted_by_ms` are not affected.
    void fail_unreachable(std::uint64_t submitted_by_ms, const std::string& why, bool denied);
    // Returns and clears the list of watches for which f+1 replicas have denied permission. Those replicas may simply
    // not have applied a recent permission change yet. So the caller must verify each denial with a read, and then call
    // end() to terminate the watch or allowed() to resume it.
    [[nodiscard]] std::vector<WatchId> take_denied() { return std::exchange(denied_, {}); }
    void allowed(WatchId id);
    // Returns the highest revision that f+1 replicas have confirmed to any watch since the last call, or 0.
    [[nodiscard]] kvstore::Revision take_confirmed() { return std::exchange(confirmed_, {}); }
    [[nodiscard]] const WatchOptions* find(WatchId id) const;
    [[nodiscard]] std::vector<WatchId> all() const;
    [[nodiscard]] std::size_t size() const { return watches_.size(); }

    // Switches to a new membership epoch. All connections must be closed first.
    void enter_epoch(const consensus::Quorum& quorum);
    void connected(consensus::ReplicaIndex replica, std::uint64_t now_ms);
    void disconnected(consensus::ReplicaIndex replica);
    void receive(consensus::ReplicaIndex from, const wire::WatchEvents& events, std::uint64_t now_ms);
    void receive(consensus::ReplicaIndex from, const wire::WatchProgress& progress, std::uint64_t now_ms);
    void receive(consensus::ReplicaIndex from, const wire::WatchEnd& end, std::uint64_t now_ms);
    void tick(std::uint64_t now_ms);
    // Sets the round trip to the nearest quorum, which is 0 on a local network. The timeouts grow with it (W3).
    void set_round_trip(std::uint64_t round_trip_ms) { round_trip_ms_ = round_trip_ms; }

    // Returns the messages to send that were produced since the last call.
    [[nodiscard]] std::vector<Outgoing> take_outgoing() { return std::exchange(outgoing_, {}); }
    [[nodiscard]] bool has_news() const { return !news_.empty(); }
    // Delivers the queued notifications. The callbacks may add and remove watches.
    void deliver_news();

    [[nodiscard]] std::size_t ahead_bytes(consensus::ReplicaIndex replica) const;

 private:
    struct Stream;
    struct Link;
    struct Watch;

    [[nodiscard]] std::uint64_t retry_ms() const { return bounds_.retry_ms + round_trip_ms_; }
    [[nodiscard]] std::uint64_t delivery_ms() const;
    void send_request(WatchId id, Watch& watch, std::size_t replica);
    void schedule_request(WatchId id, Stream& stream, std::size_t replica, std::uint64_t delay_ms);
    void send_due_requests(std::size_t replica);
    void stop_awaiting(WatchId id, Stream& stream, std::size_t replica);
    void clear_buffer(Stream& stream, std::size_t replica);
    void cancel_streams(WatchId id, Watch& watch);
    void cancel_request(WatchId id, Stream& stream, std::size_t replica);
    [[nodiscard]] kvstore::ChangeId reported_position(const Stream& stream, std::size_t replica) const;
    void append(WatchId id, Stream& stream, std::size_t replica, const wire::WatchEvents& events);
    void move_to(Watch& watch, const kvstore::ChangeId& confirmed);
    void confirm_position(Watch& watch);
    void advance(WatchId id, Watch& watch);
    void drop_delivered(WatchId id, Watch& watch);
    [[nodiscard]] const kvstore::Change* agreed_next(const Watch& watch) const;
    void evaluate_endings(WatchId id, Watch& watch);
    [[nodiscard]] std::size_t count_endings(const Watch& watch, wire::WatchEndReason reason) const;
    void record_number(Link& link, std::uint64_t number) const;
    void apply_progress(Link& link) const;
    void requeue_timed_out(std::size_t replica);
    void reschedule_all_requests(std::size_t replica, std::uint64_t delay_ms);
    void tick_link(std::size_t replica);
    void check_silence(std::size_t replica);
    void tick_watch(WatchId id, Watch& watch);
    void notify_progress(WatchId id, Watch& watch);
    WatchNews& queue_news(WatchId id, WatchNews::Kind kind, kvstore::Revision revision = {});

    consensus::Quorum quorum_;
    WatchBounds bounds_;
    std::uint64_t now_ms_ = 0, scanned_ms_ = 0;
    std::uint64_t round_trip_ms_ = 0;
    std::uint64_t next_nonce_ = 1;
    std::vector<Link> links_;  // Per-connection state, by replica index.
    std::map<WatchId, Watch> watches_;
    std::vector<Outgoing> outgoing_;
    std::vector<std::pair<WatchId, WatchNews>> news_;
    std::vector<WatchId> denied_;
    kvstore::Revision confirmed_;
};

}  // namespace loyal::client
