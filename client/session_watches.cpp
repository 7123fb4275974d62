#include "client/session_watches.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "client/long_keys.h"

namespace loyal::client {

SessionWatches::SessionWatches(const SessionOptions& options, ClusterView& cluster, SessionWrites& writes,
                               SessionReads& reads)
    : options_(options),
      cluster_(cluster),
      writes_(writes),
      reads_(reads),
      table_(cluster.quorum, {limits::watch_ahead_bytes_max, options_.retry_ms, options_.has_rule("R7")}) {}

void SessionWatches::watch(WatchId id, WatchOptions watched, OnWatch on_watch) {
    std::string wrong;
    const std::size_t longest = std::max(watched.begin.size(), watched.end ? watched.end->size() : std::size_t{0});
    if (longest > limits::tree_key_bytes_max) {
        wrong = kvstore::explain_oversized_key("key", longest);
    } else if (watched.begin.empty() && !watched.end) {
        wrong = "the key is empty";
    } else if (watched.from && watched.from->value == 0) {
        wrong = "the start revision is 0; it must be at least 1";
    } else if (table_.size() >= limits::watches_per_link_max) {
        table_.add(id, std::move(watched), std::move(on_watch), cluster_.now_ms());
        table_.end(id, WatchNews::Ending::too_many, {},
                   "too many watches: a client may have at most " + std::to_string(limits::watches_per_link_max) +
                       " watches; cancel some first");
        return;
    }
    const bool from_now = !watched.from;
    if (!wrong.empty() || closed_) {
        watched.from.reset();
        table_.add(id, std::move(watched), std::move(on_watch), cluster_.now_ms());
        table_.end(id, closed_ ? WatchNews::Ending::closed : WatchNews::Ending::invalid, {},
                   closed_ ? "the session is closed" : wrong);
        return;
    }
    if (!watched.end && longest > limits::key_bytes_max && !takes_long_keys(cluster_.membership)) {
        // The key is too long for the known state format. A read through consensus shows whether the cluster has since
        // converted to a format that accepts long keys (client/long_keys.h).
        auto done = [this, id, longest, from = std::exchange(watched.from, {})](const WriteResult& result) {
            if (is_long_key_rejected(result)) {
                table_.end(id, WatchNews::Ending::invalid, {}, kvstore::explain_long_key(longest));
            } else if (result.certainty == Certainty::done) {
                table_.begin(id, wire::end_of(from ? from->minus(1) : result.outcome.revision));
            } else if (result.denied && result.certainty != Certainty::maybe_applied) {
                deny(id);
            } else {
                table_.end(id, WatchNews::Ending::unavailable, {}, "cannot start the watch: " + result.why);
            }
        };
        kvstore::Range key{.begin = watched.begin, .keys_only = true};
        table_.add(id, std::move(watched), std::move(on_watch), cluster_.now_ms());
        return writes_.write(std::move(key), Deadline(cluster_.now_ms(), options_), std::move(done));
    }
    table_.add(id, std::move(watched), std::move(on_watch), cluster_.now_ms());
    if (from_now) {
        to_start_.push_back(id);
    }
}

void SessionWatches::disconnected(consensus::ReplicaIndex replica) {
    lost_ |= options_.reads_after_reconnecting ? bit_of(replica) : 0;
    table_.disconnected(replica);
}

void SessionWatches::follow_history() {
    const kvstore::Revision confirmed = table_.take_confirmed();
    const Rollbacks& rollbacks = cluster_.history.rollbacks();
    if (std::exchange(rollbacks_, rollbacks.count) == rollbacks.count) {
        return cluster_.history.confirm(confirmed);
    }
    for (const WatchId id : table_.all()) {
        table_.end(id, WatchNews::Ending::compacted, rollbacks.to.next(), rollbacks.text(), true);
    }
}

// A client that only watches would never read, and its watches would silently skip the revisions that are used again.
// A rollback breaks the connections, so one read follows whenever f+1 replicas have reconnected.
void SessionWatches::look_for_rollback() {
    if (looks_for_rollback_ || table_.size() == 0 || count_of(lost_ & cluster_.connected()) < cluster_.quorum.w) {
        return;
    }
    follow_history();
    const ReplicaSet reconnected = lost_ & cluster_.connected();
    lost_ &= ~reconnected;
    if (cluster_.history.floor().revision.value == 0) {
        return;
    }
    looks_for_rollback_ = true;
    const auto done = [this, reconnected](const ReadResult& result) {
        looks_for_rollback_ = false;
        lost_ |= result.verdict() == Verdict::not_applied ? reconnected : 0;
    };
    // Permission to read any key suffices for this query.
    reads_.read(kvstore::LeaseQuery{.lease = kvstore::LeaseId(UINT64_MAX), .limit = 1}, done, {},
                {.exact_revision = true});
}

void SessionWatches::start() {
    look_for_rollback();
    for (const WatchId id : table_.take_denied()) {
        find_out_if_denied(id);
    }
    if (starting_ || to_start_.empty()) {
        return;
    }
    std::vector<WatchId> ids;
    for (const WatchId id : std::exchange(to_start_, {})) {
        if (table_.find(id) != nullptr) {
            ids.push_back(id);
        }
    }
    if (ids.empty()) {
        return;
    }
    // The read uses the first watch's key. If it is denied, only that watch fails, and the others try again.
    kvstore::Range range;
    range.begin = table_.find(ids.front())->begin;
    if (range.begin.empty()) {
        range.begin.push_back(0);
    } else if (range.begin.size() > limits::key_bytes_max && !takes_long_keys(cluster_.membership)) {
        range.begin.resize(limits::key_bytes_max);
    }
    range.keys_only = true;
    starting_ = true;
    writes_.write(kvstore::Operation(std::move(range)), Deadline(cluster_.now_ms(), options_),
                  [this, ids](const WriteResult& result) { begin(ids, result); });
}

void SessionWatches::deny(WatchId id) {
    table_.end(id, WatchNews::Ending::denied, {}, "this client does not have permission to read the watched keys");
}

// Confirms a denial by reading the same keys, because read responses carry heights and can be verified (C6).
void SessionWatches::find_out_if_denied(WatchId id) {
    const WatchOptions* watched = table_.find(id);
    if (watched == nullptr) {
        return;
    }
    if (!options_.has_rule("C6")) {
        return deny(id);
    }
    kvstore::Range range;
    range.begin = watched->begin;
    range.end = watched->end;
    range.limit = 1;
    range.keys_only = watched->keys_only;
    reads_.read(std::move(range),
                [this, id](const ReadResult& result) {
                    if (result.denied) {
                        deny(id);
                    } else {
                        table_.allowed(id);
                    }
                },
                {}, {});
}

void SessionWatches::begin(const std::vector<WatchId>& ids, const WriteResult& result) {
    starting_ = false;
    // With maybe_applied, `denied` only reflects rejections at admission, which are never final (C6).
    const bool denied = (result.denied && result.certainty != Certainty::maybe_applied) ||
                        (result.certainty == Certainty::done && result.outcome.status == kvstore::Status::denied);
    if (denied) {
        deny(ids.front());
        to_start_.insert(to_start_.end(), ids.begin() + 1, ids.end());
        return;
    }
    for (const WatchId id : ids) {
        if (result.certainty == Certainty::done) {
            table_.begin(id, wire::end_of(result.outcome.revision));
        } else {
            table_.end(id, closed_ ? WatchNews::Ending::closed : WatchNews::Ending::unavailable, {},
                       "cannot determine the watch's start revision: " + result.why);
        }
    }
}

void SessionWatches::close(const std::string& why) {
    closed_ = true;
    for (const WatchId id : table_.all()) {
        table_.end(id, WatchNews::Ending::closed, {}, why);
    }
    (void)table_.take_outgoing();
}

}  // namespace loyal::client
