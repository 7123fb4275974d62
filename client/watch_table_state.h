// The private types of WatchTable. They are shared by watch_table.cpp (requests and timers) and watch_events.cpp
// (messages from replicas).
#pragma once

#include <algorithm>

#include "client/replica_set.h"
#include "client/watch_table.h"

namespace loyal::client {

inline constexpr std::uint64_t watch_backoff_max_ms = 30'000;
// If a replica sends nothing for this long, the client sends it the watch requests again. The timeout doubles with each
// retry.
inline constexpr std::uint64_t watch_silence_ms = 5'000;
inline constexpr std::size_t watch_early_numbers_max = 4'096;

[[nodiscard]] inline std::uint64_t watch_backoff(std::uint64_t base_ms, unsigned tries) {
    return std::min(watch_backoff_max_ms, base_ms << std::min(tries, 10U));
}

// Returns the last revision whose changes all lie at or before `position`. A position in the history can point into the
// middle of a revision, in which case the result is the previous revision.
[[nodiscard]] inline kvstore::Revision whole_revision(const kvstore::ChangeId& position) {
    return position == wire::end_of(position.revision) ? position.revision : position.revision.minus(1);
}

[[nodiscard]] inline std::size_t bytes_of_change(const kvstore::Change& change) {
    return sizeof(kvstore::Change) + change.key.size() + change.now.value.size() +
           (change.previous ? change.previous->value.size() : 0);
}

// The state of one watch at one replica: the request sent to it and the changes received from it.
struct WatchTable::Stream {
    std::uint64_t nonce = 0;  // The ID of the current watch request to this replica, or 0 if there is none.
    bool answered = false, live = false;
    // True if the client canceled this replica's stream of changes because too many of them were buffered. The client
    // requests the stream again once it has consumed the buffered changes.
    bool full = false;
    // The sequence number of the last message that the client processed from this replica for this watch.
    std::uint64_t number = 0;
    // The time by which the replica must respond to the watch request, or 0 if no response is awaited.
    std::uint64_t answer_by_ms = 0;
    std::uint64_t ask_at_ms = 0;  // The time at which to resend the watch request, or 0 if no resend is scheduled.
    unsigned tries = 0;  // Number of consecutive watch requests that made no progress. It determines the retry delay.
    // The position in the history up to which this replica has reported all changes for this watch. The client has
    // either delivered or buffered each of those changes.
    kvstore::ChangeId upto;
    std::deque<kvstore::Change> ahead;
    std::optional<wire::WatchEnd> ended;
};

struct WatchTable::Link {
    bool up = false;
    // The highest message number up to which all of this replica's watch messages have been received, without gaps.
    std::uint64_t contiguous = 0;
    // The sequence numbers of messages that arrived while an earlier message was still missing.
    std::set<std::uint64_t> early;
    // The replica's progress reports that the client cannot process yet, because earlier messages are still missing.
    std::deque<wire::WatchProgress> due;
    std::uint64_t due_since_ms = 0;
    wire::WatchProgress progress;  // The newest report that the client has processed.
    std::uint64_t heard_ms = 0;
    unsigned silences = 0, losses = 0;
    // The schedule of watch requests to send to this replica, as pairs of send time and watch ID. An entry is ignored
    // if its request was later rescheduled.
    std::set<std::pair<std::uint64_t, WatchId>> to_ask;
    // The watch requests that this replica has not responded to yet, as (deadline, watch ID).
    std::set<std::pair<std::uint64_t, WatchId>> unanswered;
    std::set<WatchId> prompt;  // The prompt watches (watch.h) that were requested on this connection.
    std::uint64_t lost_ms = 0;
    std::size_t ahead_bytes = 0;
};

struct WatchTable::Watch {
    WatchOptions options;
    OnWatch told;
    bool begun = false, over = false, heard = false;
    // True if replicas denied permission for this watch, and a read is in progress to confirm the denial.
    bool in_doubt = false;
    std::uint64_t asked_ms = 0;
    bool behind = false;
    ReplicaSet reconnected = 0;  // For a prompt watch, the replicas that have connected since it began.
    // The watch's position in the history: f+1 replicas have confirmed all changes up to here. The value is updated
    // lazily, so it may not reflect the replicas' latest progress reports.
    kvstore::ChangeId at;
    std::vector<Stream> streams;
    std::vector<kvstore::Change> held;  // Accepted changes that are held back until their revision is complete.
    std::uint64_t progress_told_ms = 0;
    kvstore::ChangeId progress_told;
    // The time since which f+1 replicas have been reporting that they compacted the history that this watch needs. It
    // is 0 if there are not that many reports.
    std::uint64_t compacted_since_ms = 0;
};

}  // namespace loyal::client
