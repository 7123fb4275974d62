// The part of WatchTable that processes the replicas' watch messages and decides which changes to accept.
#include <functional>
#include <tuple>
#include <utility>

#include "client/watch_table_state.h"

namespace loyal::client {
namespace {

using consensus::ReplicaId;
using kvstore::Change;
using kvstore::ChangeId;
using kvstore::Revision;

constexpr std::uint64_t ended_retry_ms = 5'000;
constexpr std::size_t early_progress_max = 16;

ChangeId before(const ChangeId& id) {
    return id.part > 0 ? ChangeId{id.revision, id.part - 1} : wire::end_of(id.revision.minus(1));
}

// Counts the other streams of a watch whose buffer begins with the same changes as that of one stream.
class Confirmations {
 public:
    using Buffer = std::deque<Change>;

    Confirmations(const auto& streams, const Buffer& own) : own_(own) {
        for (const auto& other : streams) {
            if (&other.ahead != &own && other.ahead.size() > own.size() &&
                std::equal(own.begin(), own.end(), other.ahead.begin())) {
                others_.push_back(&other.ahead);
            }
        }
    }
    // Returns how many of those streams continue with `change`. Call it for every change before it is buffered.
    std::size_t count(const Change& change) {
        std::erase_if(others_, [&](const Buffer* other) {
            return other->size() <= own_.size() || !((*other)[own_.size()] == change);
        });
        return others_.size();
    }

 private:
    const Buffer& own_;
    std::vector<const Buffer*> others_;
};

}  // namespace

// ---- Messages from replicas

void WatchTable::note(Link& link, std::uint64_t number) const {
    link.heard_ms = now_ms_;
    link.silences = 0;
    if (number <= link.contiguous) {
        return;
    }
    if (number == link.contiguous + 1) {
        ++link.contiguous;
    } else if (link.early.size() < watch_early_numbers_max) {
        link.early.insert(number);
    }
    while (!link.early.empty() && *link.early.begin() <= link.contiguous + 1) {
        link.contiguous = std::max(link.contiguous, *link.early.begin());
        link.early.erase(link.early.begin());
    }
    apply_progress(link);
}

void WatchTable::apply_progress(Link& link) const {
    while (!link.due.empty() && link.due.front().sent <= link.contiguous) {
        const wire::WatchProgress& report = link.due.front();
        if (std::tie(report.sent, report.upto) > std::tie(link.progress.sent, link.progress.upto)) {
            link.progress = report;
        }
        link.due.pop_front();
        link.due_since_ms = now_ms_;
    }
    if (link.due.empty() && now_ms_ >= link.lost_ms + watch_silence_ms) {
        link.losses = 0;
    }
}

// A progress report covers only the watches that were live when it was sent. It can be ahead of a watch that became
// live later, because a replica that rebuilds its state returns to an older revision.
ChangeId WatchTable::reach(const Stream& stream, std::size_t replica) const {
    const wire::WatchProgress& progress = links_[replica].progress;
    return stream.live && progress.sent >= stream.number ? std::max(stream.upto, progress.upto) : stream.upto;
}

void WatchTable::receive(ReplicaId from, const wire::WatchEvents& events, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    const std::size_t replica = from.value;
    const auto found = watches_.find(events.id);
    if (found == watches_.end()) {
        outgoing_.push_back({from, wire::Unwatch{events.id, events.nonce}});
    } else if (Stream& stream = found->second.streams[replica]; stream.nonce == events.nonce && !stream.full) {
        stream.answered = found->second.heard = true;
        answered(events.id, stream, replica);
        stream.ended.reset();
        if (events.after > reach(stream, replica)) {
            ask_later(events.id, stream, replica, retry_ms());  // An earlier message was lost or is late.
        } else if (stream.ask_at_ms == 0) {
            append(events.id, stream, replica, events);
        }
    }
    // Record the message number only now, because a progress report that waits for it covers its changes.
    note(links_[replica], events.number);
    if (found != watches_.end()) {
        advance(events.id, found->second);
    }
    ask_due(replica);
}

// A change that k other replicas have reported may fill k+1 times the replica's buffer, and always fits if it completes
// w reports, because advance() then delivers it. With one fixed limit, each replica could fill its buffer with another
// watch, and no change would ever get w reports.
void WatchTable::append(WatchId id, Stream& stream, std::size_t replica, const wire::WatchEvents& events) {
    Link& link = links_[replica];
    const Watch& watch = watches_.at(id);
    std::optional<Confirmations> confirmations;  // Counted only once the buffer is full.
    stream.upto = reach(stream, replica);
    for (const Change& sent : events.changes) {
        if (sent.now.id <= std::max(stream.upto, watch.at)) {
            continue;
        }
        // An older replica ignores `keys_only`, and its changes must still match those of the others.
        Change change = watch.options.keys_only ? kvstore::without_values(sent) : sent;
        const std::size_t bytes = bytes_of_change(change);
        if (!confirmations && link.ahead_bytes + bytes > bounds_.ahead_bytes) {
            confirmations.emplace(watch.streams, stream.ahead);
        }
        // A change that k other replicas have reported may fill the buffer to k+1 times its limit, and one that
        // completes f+1 reports is always accepted, so that full buffers cannot block each other.
        const std::size_t reports = 1 + (confirmations ? confirmations->count(change) : 0);
        if (reports < quorum_.w && link.ahead_bytes + bytes > reports * bounds_.ahead_bytes) {
            give_up(id, stream, replica);
            stream.full = true;
            return;
        }
        link.ahead_bytes += bytes;
        stream.upto = change.now.id;
        stream.ahead.push_back(std::move(change));
        stream.tries = 0;
    }
    stream.tries = 0;
    stream.upto = std::max(stream.upto, events.upto);
    if (events.number > stream.number) {
        stream.number = events.number;
        stream.live = events.live;
    }
}

void WatchTable::receive(ReplicaId from, const wire::WatchProgress& progress, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    Link& link = links_[from.value];
    link.heard_ms = now_ms;
    link.silences = 0;
    if (link.due.empty()) {
        link.due_since_ms = now_ms;
    }
    // Keep the old reports. If too many are waiting, the new one replaces the last, which it supersedes.
    if (link.due.size() >= early_progress_max) {
        link.due.pop_back();
    }
    if (link.due.empty() || link.due.back().sent <= progress.sent) {
        link.due.push_back(progress);
    }
    apply_progress(link);
    if (link.prompt.empty()) {
        return;
    }
    // A claim beyond the w-th highest advances no watch, so a Byzantine replica must not cause any work with it.
    std::vector<ChangeId> claims;
    claims.reserve(quorum_.n);
    for (std::size_t replica = 0; replica < quorum_.n; ++replica) {
        claims.push_back(links_[replica].progress.upto);
    }
    std::sort(claims.begin(), claims.end(), std::greater<>());
    const ChangeId credible = std::min(link.progress.upto, claims[quorum_.w - 1]);
    for (auto next = link.prompt.begin(); next != link.prompt.end();) {
        const WatchId id = *next++;  // A watch that ends leaves the set.
        if (Watch& watch = watches_.at(id); watch.progress_told < credible) {
            watch.progress_told_ms = 0;
            tick_watch(id, watch);
        }
    }
}

void WatchTable::receive(ReplicaId from, const wire::WatchEnd& end, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    const auto found = watches_.find(end.id);
    if (found != watches_.end()) {
        Stream& stream = found->second.streams[from.value];
        if (stream.nonce == end.nonce && !stream.full) {
            stream.answered = true;
            answered(end.id, stream, from.value);
            stream.ended = end;
            ask_later(end.id, stream, from.value, ended_retry_ms);
        }
    }
    note(links_[from.value], end.number);
    if (found != watches_.end()) {
        judge_endings(end.id, found->second);
    }
    ask_due(from.value);
}

// ---- Agreement

// The position at which a watch starts confirms nothing, because the caller may have chosen a future revision.
void WatchTable::move_to(Watch& watch, const ChangeId& confirmed) {
    if (confirmed > watch.at) {
        watch.at = confirmed;
        confirmed_ = std::max(confirmed_, confirmed.revision);
    }
}

// Advances to the w-th furthest position up to which replicas report no further change. One of them is honest (R7).
void WatchTable::settle_position(Watch& watch) {
    std::vector<ChangeId> clear;
    clear.reserve(quorum_.n);
    for (std::size_t replica = 0; replica < quorum_.n; ++replica) {
        const Stream& stream = watch.streams[replica];
        clear.push_back(stream.ahead.empty() ? reach(stream, replica) : before(stream.ahead.front().now.id));
    }
    const auto confirmed = clear.begin() + static_cast<std::ptrdiff_t>(bounds_.confirms_progress ? quorum_.w - 1 : 0);
    std::nth_element(clear.begin(), confirmed, clear.end(), std::greater<>());
    move_to(watch, *confirmed);
}

const Change* WatchTable::agreed_next(const Watch& watch) const {
    for (std::size_t i = 0; i + quorum_.w <= quorum_.n; ++i) {
        if (watch.streams[i].ahead.empty()) {
            continue;
        }
        const Change& next = watch.streams[i].ahead.front();
        const auto same = std::count_if(watch.streams.begin(), watch.streams.end(), [&next](const Stream& other) {
            return !other.ahead.empty() && (&other.ahead.front() == &next || other.ahead.front() == next);
        });
        if (static_cast<std::size_t>(same) >= quorum_.w) {
            return &next;
        }
    }
    return nullptr;
}

void WatchTable::advance(WatchId id, Watch& watch) {
    if (watch.over) {
        return;
    }
    WatchNews news;
    news.changes = std::exchange(watch.held, {});
    settle_position(watch);
    drop_told(id, watch);
    while (const Change* next = agreed_next(watch)) {
        move_to(watch, next->now.id);
        news.changes.push_back(*next);
        drop_told(id, watch);
    }
    if (watch.options.whole_revisions) {
        settle_position(watch);
        drop_told(id, watch);
        const auto rest = std::partition_point(news.changes.begin(), news.changes.end(), [&](const Change& change) {
            return change.now.id.revision <= whole_revision(watch.at);
        });
        watch.held.assign(std::make_move_iterator(rest), std::make_move_iterator(news.changes.end()));
        news.changes.erase(rest, news.changes.end());
    }
    if (!news.changes.empty()) {
        news.revision = whole_revision(watch.at);
        tell(id, std::move(news));
    }
}

// Drops buffered changes at or before the watch's position. They were either delivered or forged.
void WatchTable::drop_told(WatchId id, Watch& watch) {
    for (std::size_t replica = 0; replica < quorum_.n; ++replica) {
        Stream& stream = watch.streams[replica];
        while (!stream.ahead.empty() && stream.ahead.front().now.id <= watch.at) {
            links_[replica].ahead_bytes -= bytes_of_change(stream.ahead.front());
            stream.ahead.pop_front();
        }
        if (stream.full && stream.ahead.empty() && stream.ask_at_ms == 0) {
            ask_later(id, stream, replica, watch_backoff(bounds_.retry_ms, stream.tries++));
        }
    }
}

std::size_t WatchTable::endings(const Watch& watch, wire::WatchEndReason reason) const {
    const auto count = std::count_if(watch.streams.begin(), watch.streams.end(), [reason](const Stream& stream) {
        return stream.ended && stream.ended->reason == reason;
    });
    return static_cast<std::size_t>(count);
}

// The replicas that denied the watch are already scheduled to get the request again.
void WatchTable::allowed(WatchId id) {
    const auto found = watches_.find(id);
    if (found == watches_.end()) {
        return;
    }
    found->second.in_doubt = false;
    for (Stream& stream : found->second.streams) {
        if (stream.ended && stream.ended->reason == wire::WatchEndReason::denied) {
            stream.ended.reset();
        }
    }
}

void WatchTable::judge_endings(WatchId id, Watch& watch) {
    if (watch.over) {
        return;
    }
    if (endings(watch, wire::WatchEndReason::denied) >= quorum_.w && !watch.in_doubt) {
        watch.in_doubt = true;
        denied_.push_back(id);
    }
    if (endings(watch, wire::WatchEndReason::invalid) >= quorum_.w) {
        return end(id, WatchNews::Ending::invalid, {}, "the replicas rejected the watch as invalid");
    }
    // This limit is per replica, so it takes a quorum of rejections: the others may still have capacity.
    if (endings(watch, wire::WatchEndReason::too_many) >= quorum_.q) {
        return end(id, WatchNews::Ending::too_many, {},
                   "the replicas have reached their limit on watches; cancel some watches");
    }
    // A "compacted" response is obsolete once other replicas have supplied the missing changes.
    settle_position(watch);
    std::vector<Revision> oldest;
    for (Stream& stream : watch.streams) {
        if (stream.ended && stream.ended->reason == wire::WatchEndReason::compacted) {
            if (wire::end_of(stream.ended->oldest) <= watch.at) {
                stream.ended.reset();
            } else {
                oldest.push_back(stream.ended->oldest);
            }
        }
    }
    if (oldest.size() < quorum_.w) {
        watch.compacted_since_ms = 0;
        return;
    }
    if (watch.compacted_since_ms == 0) {
        watch.compacted_since_ms = now_ms_;
    }
    // Byzantine replicas may report too low a revision. With a quorum of reports, the w-th highest is at least as high
    // as one honest report.
    if (oldest.size() < quorum_.q && now_ms_ < watch.compacted_since_ms + 3 * retry_ms()) {
        return;
    }
    std::sort(oldest.begin(), oldest.end(), std::greater<>());
    const Revision restart = oldest[quorum_.w - 1].next();
    end(id, WatchNews::Ending::compacted, restart,
        "the changes after revision " + std::to_string(whole_revision(watch.at).value) +
            " were compacted; read the current state and watch again from revision " + std::to_string(restart.value));
}

}  // namespace loyal::client
