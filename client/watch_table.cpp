#include "client/watch_table.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <tuple>
#include <utility>

#include "client/replica_distances.h"
#include "client/replica_set.h"

namespace loyal::client {

using consensus::ReplicaIndex;
using kvstore::Change;
using kvstore::ChangeId;
using kvstore::Revision;

namespace {

constexpr std::uint64_t watch_backoff_max_ms = 30'000;
// If a replica sends nothing for this long, the client sends it the watch requests again. The timeout doubles with each
// retry.
constexpr std::uint64_t watch_silence_ms = 5'000;
constexpr std::size_t watch_early_numbers_max = 4'096;

std::uint64_t watch_backoff(std::uint64_t base_ms, unsigned tries) {
    return std::min(watch_backoff_max_ms, base_ms << std::min(tries, 10U));
}

// Returns the last revision whose changes all lie at or before `position`. A position in the history can point into the
// middle of a revision, in which case the result is the previous revision.
kvstore::Revision whole_revision(const kvstore::ChangeId& position) {
    return position == wire::end_of(position.revision) ? position.revision : position.revision.minus(1);
}

std::size_t bytes_of_change(const kvstore::Change& change) {
    return sizeof(kvstore::Change) + change.key.size() + change.now.value.size() +
           (change.previous ? change.previous->value.size() : 0);
}

}  // namespace

// The state of one watch at one replica: the request sent to it and the changes received from it.
struct WatchTable::Stream {
    enum class State : std::uint8_t {
        unanswered,   // There is no request, or the replica has not responded to it.
        catching_up,  // The replica has responded, but its progress reports do not cover this watch.
        live,         // They do.
        paused,       // Too many changes were buffered. The stream is requested again once the buffer has drained.
    };
    State state = State::unanswered;
    std::uint64_t nonce = 0;  // The ID of the current watch request to this replica, or 0 if there is none.
    // The sequence number of the last message that the client processed from this replica for this watch.
    std::uint64_t number = 0;
    // The time by which the replica must respond to the watch request, or 0 if no response is awaited.
    std::uint64_t respond_by_ms = 0;
    std::uint64_t request_at_ms = 0;  // The time at which to resend the watch request, or 0 if no resend is scheduled.
    unsigned tries = 0;  // Number of consecutive watch requests that made no progress. It determines the retry delay.
    // The position in the history up to which this replica has reported all changes for this watch. The client has
    // either delivered or buffered each of those changes.
    kvstore::ChangeId upto;
    std::deque<kvstore::Change> buffer;
    std::optional<wire::WatchEnd> ended;

    [[nodiscard]] bool is_live() const { return state == State::live; }
    [[nodiscard]] bool accepts(std::uint64_t request) const { return nonce == request && state != State::paused; }
    void drop_request() {
        nonce = 0;
        state = state == State::paused ? state : State::unanswered;
    }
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
    std::uint64_t last_received_ms = 0;
    unsigned silences = 0, losses = 0;
    // The schedule of watch requests to send to this replica, as pairs of send time and watch ID. An entry is ignored
    // if its request was later rescheduled.
    std::set<std::pair<std::uint64_t, WatchId>> scheduled_requests;
    // The watch requests that this replica has not responded to yet, as (deadline, watch ID).
    std::set<std::pair<std::uint64_t, WatchId>> unanswered;
    std::set<WatchId> prompt;  // The watches on this connection that report their progress immediately.
    std::uint64_t lost_ms = 0;
    std::size_t ahead_bytes = 0;
};

struct WatchTable::Watch {
    WatchOptions options;
    OnWatch on_watch;
    enum class State : std::uint8_t { waiting, running, ended };
    State state = State::waiting;
    bool has_received = false;
    // True if replicas denied permission for this watch, and a read is in progress to confirm the denial.
    bool is_verifying_denial = false;
    std::uint64_t requested_ms = 0;
    bool behind = false;
    ReplicaSet reconnected = 0;  // For a prompt watch, the replicas that have connected since it began.
    // The watch's position in the history: f+1 replicas have confirmed all changes up to here. The value is updated
    // lazily, so it may not reflect the replicas' latest progress reports.
    kvstore::ChangeId at;
    std::vector<Stream> streams;
    std::vector<kvstore::Change> held;  // Accepted changes that are held back until their revision is complete.
    std::uint64_t progress_notified_ms = 0;
    kvstore::ChangeId progress_notified;
    // The time since which f+1 replicas have been reporting that they compacted the history that this watch needs. It
    // is 0 if there are not that many reports.
    std::uint64_t compacted_since_ms = 0;
    kvstore::Revision awaited;  // See await_progress().

    [[nodiscard]] bool is_running() const { return state == State::running; }
    [[nodiscard]] bool has_ended() const { return state == State::ended; }
    [[nodiscard]] bool awaits_progress() const { return whole_revision(progress_notified) < awaited; }
};

// ==== Requests and timers

namespace {

constexpr std::uint64_t scan_ms = 100, long_scan_ms = 500;
constexpr std::size_t long_scan_watches = 1'000;
// Limits on the outstanding watch requests per replica, on a local network and on a wide-area network.
constexpr std::size_t requests_max = 256, distant_requests_max = 1'024;
constexpr std::uint64_t response_wait_ms = 3'000;  // Timeout for the first response to a request; doubles on retry.

}  // namespace

WatchTable::WatchTable(const consensus::Quorum& quorum, WatchBounds bounds)
    : quorum_(quorum), bounds_(bounds), links_(quorum.n) {}
WatchTable::~WatchTable() = default;

// ---- Adding and removing watches

void WatchTable::add(WatchId id, WatchOptions options, OnWatch on_watch, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    Watch& watch = watches_[id];
    watch.options = std::move(options);
    watch.on_watch = std::move(on_watch);
    watch.requested_ms = now_ms;
    watch.streams.resize(quorum_.n);
    if (watch.options.from) {
        begin(id, wire::end_of(watch.options.from->minus(1)));
    }
}

void WatchTable::begin(WatchId id, const ChangeId& after) {
    const auto found = watches_.find(id);
    if (found == watches_.end() || found->second.state != Watch::State::waiting) {
        return;
    }
    Watch& watch = found->second;
    watch.state = Watch::State::running;
    watch.at = watch.progress_notified = after;
    watch.progress_notified_ms = now_ms_;
    queue_news(id, WatchNews::Kind::started, whole_revision(after));
    for (std::size_t replica = 0; replica < links_.size(); ++replica) {
        schedule_request(id, watch.streams[replica], replica, 0);
        send_due_requests(replica);
    }
}

void WatchTable::remove(WatchId id) {
    if (const auto found = watches_.find(id); found != watches_.end()) {
        cancel_streams(id, found->second);
        watches_.erase(found);
    }
}

void WatchTable::cancel_streams(WatchId id, Watch& watch) {
    for (std::size_t replica = 0; replica < links_.size(); ++replica) {
        clear_buffer(watch.streams[replica], replica);
        cancel_request(id, watch.streams[replica], replica);
    }
}

void WatchTable::await_progress(WatchId id, Revision revision) {
    const auto found = watches_.find(id);
    if (found == watches_.end() || found->second.has_ended() || found->second.options.progress_ms == 0) {
        return;
    }
    Watch& watch = found->second;
    watch.awaited = std::max(watch.awaited, revision);
    if (!watch.is_running()) {
        return;
    }
    notify_progress(id, watch);
    if (watch.awaits_progress()) {
        for (Link& link : links_) {
            link.prompt.insert(id);
        }
    }
}

void WatchTable::end(WatchId id, WatchNews::Ending ending, Revision revision, std::string why, bool rolled_back) {
    const auto found = watches_.find(id);
    if (found == watches_.end() || found->second.has_ended()) {
        return;
    }
    found->second.state = Watch::State::ended;
    cancel_streams(id, found->second);
    WatchNews& news = queue_news(id, WatchNews::Kind::ended, revision);
    news.ending = ending;
    news.why = std::move(why);
    news.rolled_back = rolled_back;
}

void WatchTable::fail_unreachable(std::uint64_t submitted_by_ms, const std::string& why, bool denied) {
    for (const auto& [id, watch] : watches_) {
        if ((denied || (watch.is_running() && !watch.has_received)) && watch.requested_ms <= submitted_by_ms) {
            end(id, denied ? WatchNews::Ending::denied : WatchNews::Ending::unavailable, {}, why);
        }
    }
}

const WatchOptions* WatchTable::find(WatchId id) const {
    const auto found = watches_.find(id);
    return found == watches_.end() || found->second.has_ended() ? nullptr : &found->second.options;
}

std::vector<WatchId> WatchTable::all() const {
    return std::ranges::to<std::vector>(std::views::keys(watches_));
}

// ---- Requests to replicas

// Returns how long a message may be on its way, beyond the time on a local network. Every replica sends each change, so
// the largest value can arrive n times over the slowest line.
std::uint64_t WatchTable::delivery_ms() const {
    if (round_trip_ms_ == 0) {
        return 0;
    }
    return round_trip_ms_ + slow_start_ms(limits::value_bytes_max, round_trip_ms_) +
           quorum_.n * limits::value_bytes_max / ConnectionEstimate::uplink_bytes_per_ms_min;
}

void WatchTable::clear_buffer(Stream& stream, std::size_t replica) {
    for (const Change& change : stream.buffer) {
        links_[replica].ahead_bytes -= bytes_of_change(change);
    }
    stream.buffer.clear();
}

void WatchTable::cancel_request(WatchId id, Stream& stream, std::size_t replica) {
    if (stream.nonce != 0 && links_[replica].up) {
        outgoing_.push_back({ReplicaIndex(static_cast<std::uint16_t>(replica)), wire::Unwatch{id, stream.nonce}});
    }
    stop_awaiting(id, stream, replica);
    links_[replica].prompt.erase(id);
    stream.drop_request();
}

void WatchTable::send_request(WatchId id, Watch& watch, std::size_t replica) {
    Stream& stream = watch.streams[replica];
    stream.request_at_ms = 0;
    if (!links_[replica].up || watch.has_ended()) {
        return;
    }
    confirm_position(watch);
    clear_buffer(stream, replica);
    stream.nonce = next_nonce_++;
    stream.state = Stream::State::unanswered;
    stop_awaiting(id, stream, replica);
    stream.respond_by_ms = now_ms_ + watch_backoff(response_wait_ms, stream.tries) + delivery_ms();
    links_[replica].unanswered.emplace(stream.respond_by_ms, id);
    stream.upto = watch.at;
    if (watch.options.prompt || watch.awaits_progress()) {
        links_[replica].prompt.insert(id);
    }
    wire::Watch request;
    request.id = id;
    request.nonce = stream.nonce;
    request.after = watch.at;
    request.begin = watch.options.begin;
    request.end = watch.options.end;
    request.want_previous = watch.options.want_previous;
    request.want_authors = request.want_organizations = watch.options.want_authors;
    request.keys_only = watch.options.keys_only;
    outgoing_.push_back({ReplicaIndex(static_cast<std::uint16_t>(replica)), std::move(request)});
}

void WatchTable::schedule_request(WatchId id, Stream& stream, std::size_t replica, std::uint64_t delay_ms) {
    stream.state = stream.is_live() ? Stream::State::catching_up : stream.state;
    if (stream.request_at_ms == 0 && links_[replica].up) {
        stream.request_at_ms = now_ms_ + delay_ms;
        links_[replica].scheduled_requests.emplace(stream.request_at_ms, id);
    }
}

void WatchTable::send_due_requests(std::size_t replica) {
    Link& link = links_[replica];
    const std::size_t most = round_trip_ms_ == 0 ? requests_max : distant_requests_max;
    while (!link.scheduled_requests.empty() && link.scheduled_requests.begin()->first <= now_ms_ &&
           link.unanswered.size() < most) {
        const auto [at, id] = *link.scheduled_requests.begin();
        link.scheduled_requests.erase(link.scheduled_requests.begin());
        const auto found = watches_.find(id);
        if (found != watches_.end() && found->second.streams[replica].request_at_ms == at) {
            send_request(id, found->second, replica);
        }
    }
}

void WatchTable::stop_awaiting(WatchId id, Stream& stream, std::size_t replica) {
    if (stream.respond_by_ms != 0) {
        links_[replica].unanswered.erase({std::exchange(stream.respond_by_ms, 0), id});
    }
}

// Requeues the requests that timed out, behind those already waiting.
void WatchTable::requeue_timed_out(std::size_t replica) {
    Link& link = links_[replica];
    while (!link.unanswered.empty() && link.unanswered.begin()->first <= now_ms_) {
        const WatchId id = link.unanswered.begin()->second;
        link.unanswered.erase(link.unanswered.begin());
        Stream& stream = watches_.at(id).streams[replica];
        stream.respond_by_ms = 0;
        ++stream.tries;
        schedule_request(id, stream, replica, 0);
    }
}

void WatchTable::reschedule_all_requests(std::size_t replica, std::uint64_t delay_ms) {
    for (auto& [id, watch] : watches_) {
        if (watch.streams[replica].nonce != 0) {
            schedule_request(id, watch.streams[replica], replica, delay_ms);
        }
    }
}

void WatchTable::enter_epoch(const consensus::Quorum& quorum) {
    for (auto& [id, watch] : watches_) {
        if (watch.is_running()) {
            confirm_position(watch);
        }
        watch.streams.assign(quorum.n, {});
        watch.compacted_since_ms = 0;
    }
    quorum_ = quorum;
    links_.assign(quorum.n, {});
}

void WatchTable::connected(ReplicaIndex replica, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    Link& link = links_[replica.value];
    const std::size_t bytes = link.ahead_bytes;
    link = Link();
    link.ahead_bytes = bytes;
    link.up = true;
    link.last_received_ms = now_ms;
    for (auto& [id, watch] : watches_) {
        watch.streams[replica.value].number = 0;
        if (!watch.is_running()) {
            continue;
        }
        schedule_request(id, watch.streams[replica.value], replica.value, 0);
        watch.reconnected |= watch.options.prompt ? bit_of(replica) : 0;
        if (count_of(watch.reconnected) >= quorum_.w) {
            watch.reconnected = 0;
            queue_news(id, WatchNews::Kind::behind).reconnected = true;
        }
    }
    send_due_requests(replica.value);
}

void WatchTable::disconnected(ReplicaIndex replica) {
    for (auto& [id, watch] : watches_) {
        Stream& stream = watch.streams[replica.value];
        stream.upto = reported_position(stream, replica.value);
        stream.request_at_ms = stream.respond_by_ms = 0;
        stream.drop_request();
    }
    Link& link = links_[replica.value];
    link.up = false;
    link.scheduled_requests.clear();
    link.unanswered.clear();
}

// ---- Time

void WatchTable::tick(std::uint64_t now_ms) {
    now_ms_ = now_ms;
    for (std::size_t replica = 0; replica < links_.size(); ++replica) {
        if (links_[replica].up) {
            tick_link(replica);
        }
    }
    if (now_ms < scanned_ms_ + (watches_.size() < long_scan_watches ? scan_ms : long_scan_ms)) {
        return;
    }
    scanned_ms_ = now_ms;
    for (std::size_t replica = 0; replica < links_.size(); ++replica) {
        if (links_[replica].up) {
            check_silence(replica);
        }
    }
    for (auto& [id, watch] : watches_) {
        if (watch.is_running()) {
            tick_watch(id, watch);
        }
    }
}

void WatchTable::tick_link(std::size_t replica) {
    requeue_timed_out(replica);
    Link& link = links_[replica];
    const bool lost = (!link.due.empty() && now_ms_ >= link.due_since_ms + retry_ms()) ||
                      link.early.size() >= watch_early_numbers_max;
    if (lost) {
        // Lost messages are not requested individually. All watches are requested again from their positions.
        link.contiguous = link.due.empty() ? *link.early.rbegin() : std::max(link.contiguous, link.due.front().sent);
        link.early.erase(link.early.begin(), link.early.upper_bound(link.contiguous));
        while (!link.due.empty() && link.due.front().sent <= link.contiguous) {
            link.due.pop_front();
        }
        link.due_since_ms = link.lost_ms = now_ms_;
        reschedule_all_requests(replica,
                                watch_backoff(bounds_.retry_ms, std::min(link.losses++, 6U)) - bounds_.retry_ms);
    }
    send_due_requests(replica);
}

// A replica with live watches sends a message at least every second, so a long silence means lost requests.
void WatchTable::check_silence(std::size_t replica) {
    Link& link = links_[replica];
    const bool some =
        std::ranges::any_of(watches_, [replica](const auto& each) { return each.second.streams[replica].is_live(); });
    if (some && now_ms_ >= link.last_received_ms + watch_backoff(watch_silence_ms, link.silences) + delivery_ms()) {
        ++link.silences;
        link.last_received_ms = now_ms_;
        reschedule_all_requests(replica, 0);
    }
}

void WatchTable::tick_watch(WatchId id, Watch& watch) {
    std::size_t live = 0;
    std::size_t catching_up = 0;
    for (const Stream& stream : watch.streams) {
        live += stream.is_live() ? 1 : 0;
        catching_up += stream.state == Stream::State::catching_up && stream.request_at_ms == 0 ? 1 : 0;
    }
    if (watch.compacted_since_ms != 0) {
        evaluate_endings(id, watch);
    }
    if (!watch.behind && live < quorum_.w && catching_up >= quorum_.w) {
        watch.behind = true;
        queue_news(id, WatchNews::Kind::behind);
    } else if (live >= quorum_.w) {
        watch.behind = false;
    }
    if (!watch.held.empty()) {
        advance(id, watch);
    }
    if (watch.options.progress_ms != 0 && now_ms_ >= watch.progress_notified_ms + watch.options.progress_ms) {
        notify_progress(id, watch);
    }
}

// ---- Notifications

void WatchTable::notify_progress(WatchId id, Watch& watch) {
    advance(id, watch);
    watch.progress_notified_ms = now_ms_;
    if (watch.at > watch.progress_notified) {
        watch.progress_notified = watch.at;
        queue_news(id, WatchNews::Kind::progress, whole_revision(watch.at));
    }
    if (!watch.options.prompt && !watch.awaits_progress()) {
        for (Link& link : links_) {
            link.prompt.erase(id);
        }
    }
}

WatchNews& WatchTable::queue_news(WatchId id, WatchNews::Kind kind, Revision revision) {
    WatchNews& news = news_.emplace_back(id, WatchNews()).second;
    news.kind = kind;
    news.revision = revision;
    return news;
}

void WatchTable::deliver_news() {
    while (!news_.empty()) {
        for (auto& [id, news] : std::exchange(news_, {})) {
            const auto found = watches_.find(id);
            if (found == watches_.end()) {
                continue;  // The watch was removed meanwhile.
            }
            const OnWatch on_watch = found->second.on_watch;  // A copy, because the callback may remove its watch.
            if (news.kind == WatchNews::Kind::ended) {
                watches_.erase(found);
            }
            on_watch(news);
        }
    }
}

std::size_t WatchTable::ahead_bytes(ReplicaIndex replica) const {
    return links_[replica.value].ahead_bytes;
}

// ==== Messages from replicas
//
// Processes the replicas' watch messages, and decides which changes to accept.

namespace {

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
            if (&other.buffer != &own && other.buffer.size() > own.size() &&
                std::equal(own.begin(), own.end(), other.buffer.begin())) {
                others_.push_back(&other.buffer);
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

void WatchTable::record_number(Link& link, std::uint64_t number) const {
    link.last_received_ms = now_ms_;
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
ChangeId WatchTable::reported_position(const Stream& stream, std::size_t replica) const {
    const wire::WatchProgress& progress = links_[replica].progress;
    return stream.is_live() && progress.sent >= stream.number ? std::max(stream.upto, progress.upto) : stream.upto;
}

void WatchTable::receive(ReplicaIndex from, const wire::WatchEvents& events, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    const std::size_t replica = from.value;
    const auto found = watches_.find(events.id);
    if (found == watches_.end()) {
        outgoing_.push_back({from, wire::Unwatch{events.id, events.nonce}});
    } else if (Stream& stream = found->second.streams[replica]; stream.accepts(events.nonce)) {
        found->second.has_received = true;
        stream.state = stream.is_live() ? stream.state : Stream::State::catching_up;
        stop_awaiting(events.id, stream, replica);
        stream.ended.reset();
        if (events.after > reported_position(stream, replica)) {
            schedule_request(events.id, stream, replica, retry_ms());  // An earlier message was lost or is late.
        } else if (stream.request_at_ms == 0) {
            append(events.id, stream, replica, events);
        }
    }
    // Record the message number only now, because a progress report that waits for it covers its changes.
    record_number(links_[replica], events.number);
    if (found != watches_.end()) {
        if (Watch& watch = found->second; watch.is_running() && watch.awaits_progress()) {
            notify_progress(events.id, watch);
        } else {
            advance(events.id, watch);
        }
    }
    send_due_requests(replica);
}

// A change that k other replicas have reported may fill k+1 times the replica's buffer, and always fits if it completes
// w reports, because advance() then delivers it. With one fixed limit, each replica could fill its buffer with another
// watch, and no change would ever get w reports.
void WatchTable::append(WatchId id, Stream& stream, std::size_t replica, const wire::WatchEvents& events) {
    Link& link = links_[replica];
    const Watch& watch = watches_.at(id);
    std::optional<Confirmations> confirmations;  // Counted only once the buffer is full.
    stream.upto = reported_position(stream, replica);
    for (const Change& change : events.changes) {
        if (change.now.id <= std::max(stream.upto, watch.at)) {
            continue;
        }
        const std::size_t bytes = bytes_of_change(change);
        if (!confirmations && link.ahead_bytes + bytes > bounds_.ahead_bytes) {
            confirmations.emplace(watch.streams, stream.buffer);
        }
        const std::size_t reports = 1 + (confirmations ? confirmations->count(change) : 0);
        if (reports < quorum_.w && link.ahead_bytes + bytes > reports * bounds_.ahead_bytes) {
            cancel_request(id, stream, replica);
            stream.state = Stream::State::paused;
            return;
        }
        link.ahead_bytes += bytes;
        stream.upto = change.now.id;
        stream.buffer.push_back(change);
        stream.tries = 0;
    }
    stream.tries = 0;
    stream.upto = std::max(stream.upto, events.upto);
    if (events.number > stream.number) {
        stream.number = events.number;
        stream.state = events.live ? Stream::State::live : Stream::State::catching_up;
    }
}

void WatchTable::receive(ReplicaIndex from, const wire::WatchProgress& progress, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    Link& link = links_[from.value];
    link.last_received_ms = now_ms;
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
    std::ranges::sort(claims, std::greater<>());
    const ChangeId credible = std::min(link.progress.upto, claims[quorum_.w - 1]);
    for (auto next = link.prompt.begin(); next != link.prompt.end();) {
        const WatchId id = *next++;  // The watch may leave the set.
        if (Watch& watch = watches_.at(id); watch.progress_notified < credible) {
            watch.progress_notified_ms = 0;
            tick_watch(id, watch);
        }
    }
}

void WatchTable::receive(ReplicaIndex from, const wire::WatchEnd& end, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    const auto found = watches_.find(end.id);
    if (found != watches_.end()) {
        Stream& stream = found->second.streams[from.value];
        if (stream.accepts(end.nonce)) {
            stream.state = Stream::State::catching_up;
            stop_awaiting(end.id, stream, from.value);
            stream.ended = end;
            schedule_request(end.id, stream, from.value, ended_retry_ms);
        }
    }
    record_number(links_[from.value], end.number);
    if (found != watches_.end()) {
        evaluate_endings(end.id, found->second);
    }
    send_due_requests(from.value);
}

// ---- Agreement

// Advances the watch, and records the revision as confirmed only if it lies beyond the current position. The start
// position confirms nothing, because the caller may have chosen a future revision.
void WatchTable::move_to(Watch& watch, const ChangeId& confirmed) {
    if (confirmed > watch.at) {
        watch.at = confirmed;
        confirmed_ = std::max(confirmed_, confirmed.revision);
    }
}

// Advances to the w-th furthest position up to which replicas report no further change. One of them is honest (R7).
void WatchTable::confirm_position(Watch& watch) {
    std::vector<ChangeId> clear;
    clear.reserve(quorum_.n);
    for (std::size_t replica = 0; replica < quorum_.n; ++replica) {
        const Stream& stream = watch.streams[replica];
        clear.push_back(stream.buffer.empty() ? reported_position(stream, replica)
                                              : before(stream.buffer.front().now.id));
    }
    const auto confirmed = clear.begin() + static_cast<std::ptrdiff_t>(bounds_.confirms_progress ? quorum_.w - 1 : 0);
    std::ranges::nth_element(clear, confirmed, std::greater<>());
    move_to(watch, *confirmed);
}

const Change* WatchTable::agreed_next(const Watch& watch) const {
    for (std::size_t i = 0; i + quorum_.w <= quorum_.n; ++i) {
        if (watch.streams[i].buffer.empty()) {
            continue;
        }
        const Change& next = watch.streams[i].buffer.front();
        const auto same = std::ranges::count_if(watch.streams, [&next](const Stream& other) {
            return !other.buffer.empty() && (&other.buffer.front() == &next || other.buffer.front() == next);
        });
        if (static_cast<std::size_t>(same) >= quorum_.w) {
            return &next;
        }
    }
    return nullptr;
}

void WatchTable::advance(WatchId id, Watch& watch) {
    if (watch.has_ended()) {
        return;
    }
    std::vector<Change> changes = std::exchange(watch.held, {});
    confirm_position(watch);
    drop_delivered(id, watch);
    while (const Change* next = agreed_next(watch)) {
        move_to(watch, next->now.id);
        changes.push_back(*next);
        drop_delivered(id, watch);
    }
    if (watch.options.whole_revisions) {
        confirm_position(watch);
        drop_delivered(id, watch);
        const auto rest = std::ranges::partition_point(
            changes, [&](const Change& change) { return change.now.id.revision <= whole_revision(watch.at); });
        watch.held.assign(std::make_move_iterator(rest), std::make_move_iterator(changes.end()));
        changes.erase(rest, changes.end());
    }
    if (!changes.empty()) {
        queue_news(id, WatchNews::Kind::changes, whole_revision(watch.at)).changes = std::move(changes);
    }
}

// Drops buffered changes at or before the watch's position. They were either delivered or forged.
void WatchTable::drop_delivered(WatchId id, Watch& watch) {
    for (std::size_t replica = 0; replica < quorum_.n; ++replica) {
        Stream& stream = watch.streams[replica];
        while (!stream.buffer.empty() && stream.buffer.front().now.id <= watch.at) {
            links_[replica].ahead_bytes -= bytes_of_change(stream.buffer.front());
            stream.buffer.pop_front();
        }
        if (stream.state == Stream::State::paused && stream.buffer.empty() && stream.request_at_ms == 0) {
            schedule_request(id, stream, replica, watch_backoff(bounds_.retry_ms, stream.tries++));
        }
    }
}

std::size_t WatchTable::count_endings(const Watch& watch, wire::WatchEndReason reason) const {
    const auto count = std::ranges::count_if(
        watch.streams, [reason](const Stream& stream) { return stream.ended && stream.ended->reason == reason; });
    return static_cast<std::size_t>(count);
}

// The replicas that denied the watch are already scheduled to get the request again.
void WatchTable::allowed(WatchId id) {
    const auto found = watches_.find(id);
    if (found == watches_.end()) {
        return;
    }
    found->second.is_verifying_denial = false;
    for (Stream& stream : found->second.streams) {
        if (stream.ended && stream.ended->reason == wire::WatchEndReason::denied) {
            stream.ended.reset();
        }
    }
}

void WatchTable::evaluate_endings(WatchId id, Watch& watch) {
    if (watch.has_ended()) {
        return;
    }
    if (count_endings(watch, wire::WatchEndReason::denied) >= quorum_.w && !watch.is_verifying_denial) {
        watch.is_verifying_denial = true;
        denied_.push_back(id);
    }
    if (count_endings(watch, wire::WatchEndReason::invalid) >= quorum_.w) {
        return end(id, WatchNews::Ending::invalid, {}, "the replicas rejected the watch as invalid");
    }
    // This limit is per replica, so it takes a quorum of rejections: the others may still have capacity.
    if (count_endings(watch, wire::WatchEndReason::too_many) >= quorum_.q) {
        return end(id, WatchNews::Ending::too_many, {},
                   "the replicas have reached their limit on watches; cancel some watches");
    }
    // A "compacted" response is obsolete once other replicas have supplied the missing changes.
    confirm_position(watch);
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
    std::ranges::sort(oldest, std::greater<>());
    const Revision restart = oldest[quorum_.w - 1].next();
    end(id, WatchNews::Ending::compacted, restart,
        "the changes after revision " + std::to_string(whole_revision(watch.at).value) +
            " were compacted; read the current state and watch again from revision " + std::to_string(restart.value));
}

}  // namespace loyal::client
