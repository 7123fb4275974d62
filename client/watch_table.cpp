#include "client/watch_table.h"

#include <utility>

#include "client/replica_distances.h"
#include "client/watch_table_state.h"

namespace loyal::client {
namespace {

using consensus::ReplicaId;
using kvstore::Change;
using kvstore::ChangeId;
using kvstore::Revision;

constexpr std::uint64_t scan_ms = 100, long_scan_ms = 500;
constexpr std::size_t long_scan_watches = 1'000;
// Outstanding watch requests per replica, on a local network and over a distance.
constexpr std::size_t askings_max = 256, distant_askings_max = 1'024;
constexpr std::uint64_t answer_wait_ms = 3'000;  // Timeout for the first response to a request; doubles on retry.

}  // namespace

WatchTable::WatchTable(const consensus::Quorum& quorum, WatchBounds bounds)
    : quorum_(quorum), bounds_(bounds), links_(quorum.n) {}
WatchTable::~WatchTable() = default;

// ---- Adding and removing watches

void WatchTable::add(WatchId id, WatchOptions options, OnWatch told, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    Watch& watch = watches_[id];
    watch.options = std::move(options);
    watch.told = std::move(told);
    watch.asked_ms = now_ms;
    watch.streams.resize(quorum_.n);
    if (watch.options.from) {
        begin(id, wire::end_of(watch.options.from->minus(1)));
    }
}

void WatchTable::begin(WatchId id, const ChangeId& after) {
    const auto found = watches_.find(id);
    if (found == watches_.end() || found->second.begun || found->second.over) {
        return;
    }
    Watch& watch = found->second;
    watch.begun = true;
    watch.at = watch.progress_told = after;
    watch.progress_told_ms = now_ms_;
    WatchNews news;
    news.kind = WatchNews::Kind::started;
    news.revision = whole_revision(after);
    tell(id, std::move(news));
    for (std::size_t replica = 0; replica < links_.size(); ++replica) {
        ask_later(id, watch.streams[replica], replica, 0);
        ask_due(replica);
    }
}

void WatchTable::remove(WatchId id) {
    const auto found = watches_.find(id);
    if (found == watches_.end()) {
        return;
    }
    for (std::size_t replica = 0; replica < links_.size(); ++replica) {
        Stream& stream = found->second.streams[replica];
        forget_ahead(stream, replica);
        give_up(id, stream, replica);
    }
    watches_.erase(found);
}

void WatchTable::end(WatchId id, WatchNews::Ending ending, Revision revision, std::string why, bool rolled_back) {
    const auto found = watches_.find(id);
    if (found == watches_.end() || found->second.over) {
        return;
    }
    Watch& watch = found->second;
    watch.over = true;
    for (std::size_t replica = 0; replica < links_.size(); ++replica) {
        forget_ahead(watch.streams[replica], replica);
        give_up(id, watch.streams[replica], replica);
    }
    WatchNews news;
    news.kind = WatchNews::Kind::ended;
    news.ending = ending;
    news.revision = revision;
    news.why = std::move(why);
    news.rolled_back = rolled_back;
    tell(id, std::move(news));
}

void WatchTable::fail_unheard(std::uint64_t asked_by_ms, const std::string& why, bool denied) {
    for (const auto& [id, watch] : watches_) {
        if (!watch.heard && !watch.over && watch.begun && watch.asked_ms <= asked_by_ms) {
            end(id, denied ? WatchNews::Ending::denied : WatchNews::Ending::unavailable, {}, why);
        }
    }
}

const WatchOptions* WatchTable::find(WatchId id) const {
    const auto found = watches_.find(id);
    return found == watches_.end() || found->second.over ? nullptr : &found->second.options;
}

std::vector<WatchId> WatchTable::all() const {
    std::vector<WatchId> ids;
    for (const auto& [id, watch] : watches_) {
        ids.push_back(id);
    }
    return ids;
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

void WatchTable::forget_ahead(Stream& stream, std::size_t replica) {
    for (const Change& change : stream.ahead) {
        links_[replica].ahead_bytes -= bytes_of_change(change);
    }
    stream.ahead.clear();
}

void WatchTable::give_up(WatchId id, Stream& stream, std::size_t replica) {
    if (stream.nonce != 0 && links_[replica].up) {
        outgoing_.push_back({ReplicaId(static_cast<std::uint16_t>(replica)), wire::Unwatch{id, stream.nonce}});
    }
    answered(id, stream, replica);
    links_[replica].prompt.erase(id);
    stream.nonce = 0;
    stream.live = stream.answered = false;
}

void WatchTable::ask(WatchId id, Watch& watch, std::size_t replica) {
    Stream& stream = watch.streams[replica];
    stream.ask_at_ms = 0;
    if (!links_[replica].up || watch.over) {
        return;
    }
    settle_position(watch);
    forget_ahead(stream, replica);
    stream.nonce = next_nonce_++;
    stream.answered = stream.live = stream.full = false;
    answered(id, stream, replica);
    stream.answer_by_ms = now_ms_ + watch_backoff(answer_wait_ms, stream.tries) + delivery_ms();
    links_[replica].unanswered.emplace(stream.answer_by_ms, id);
    stream.upto = watch.at;
    if (watch.options.prompt) {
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
    outgoing_.push_back({ReplicaId(static_cast<std::uint16_t>(replica)), std::move(request)});
}

void WatchTable::ask_later(WatchId id, Stream& stream, std::size_t replica, std::uint64_t delay_ms) {
    stream.live = false;
    if (stream.ask_at_ms == 0 && links_[replica].up) {
        stream.ask_at_ms = now_ms_ + delay_ms;
        links_[replica].to_ask.emplace(stream.ask_at_ms, id);
    }
}

void WatchTable::ask_due(std::size_t replica) {
    Link& link = links_[replica];
    const std::size_t most = round_trip_ms_ == 0 ? askings_max : distant_askings_max;
    while (!link.to_ask.empty() && link.to_ask.begin()->first <= now_ms_ && link.unanswered.size() < most) {
        const auto [at, id] = *link.to_ask.begin();
        link.to_ask.erase(link.to_ask.begin());
        const auto found = watches_.find(id);
        if (found != watches_.end() && found->second.streams[replica].ask_at_ms == at) {
            ask(id, found->second, replica);
        }
    }
}

void WatchTable::answered(WatchId id, Stream& stream, std::size_t replica) {
    if (stream.answer_by_ms != 0) {
        links_[replica].unanswered.erase({std::exchange(stream.answer_by_ms, 0), id});
    }
}

// Requeues the requests that timed out, behind those already waiting.
void WatchTable::give_up_on_answers(std::size_t replica) {
    Link& link = links_[replica];
    while (!link.unanswered.empty() && link.unanswered.begin()->first <= now_ms_) {
        const WatchId id = link.unanswered.begin()->second;
        link.unanswered.erase(link.unanswered.begin());
        Stream& stream = watches_.at(id).streams[replica];
        stream.answer_by_ms = 0;
        ++stream.tries;
        ask_later(id, stream, replica, 0);
    }
}

void WatchTable::ask_all_again(std::size_t replica, std::uint64_t delay_ms) {
    for (auto& [id, watch] : watches_) {
        if (watch.streams[replica].nonce != 0) {
            ask_later(id, watch.streams[replica], replica, delay_ms);
        }
    }
}

void WatchTable::enter_epoch(const consensus::Quorum& quorum) {
    for (auto& [id, watch] : watches_) {
        if (watch.begun && !watch.over) {
            settle_position(watch);
        }
        watch.streams.assign(quorum.n, {});
        watch.compacted_since_ms = 0;
    }
    quorum_ = quorum;
    links_.assign(quorum.n, {});
}

void WatchTable::connected(ReplicaId replica, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    Link& link = links_[replica.value];
    const std::size_t bytes = link.ahead_bytes;
    link = Link();
    link.ahead_bytes = bytes;
    link.up = true;
    link.heard_ms = now_ms;
    for (auto& [id, watch] : watches_) {
        watch.streams[replica.value].number = 0;
        if (!watch.begun || watch.over) {
            continue;
        }
        ask_later(id, watch.streams[replica.value], replica.value, 0);
        watch.reconnected |= watch.options.prompt ? bit_of(replica) : 0;
        if (count_of(watch.reconnected) >= quorum_.w) {
            watch.reconnected = 0;
            WatchNews news;
            news.kind = WatchNews::Kind::behind;
            tell(id, std::move(news));
        }
    }
    ask_due(replica.value);
}

void WatchTable::disconnected(ReplicaId replica) {
    for (auto& [id, watch] : watches_) {
        Stream& stream = watch.streams[replica.value];
        stream.upto = reach(stream, replica.value);
        stream.nonce = stream.ask_at_ms = stream.answer_by_ms = 0;
        stream.live = stream.answered = false;
    }
    Link& link = links_[replica.value];
    link.up = false;
    link.to_ask.clear();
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
            look_for_losses(replica);
        }
    }
    for (auto& [id, watch] : watches_) {
        if (watch.begun && !watch.over) {
            tick_watch(id, watch);
        }
    }
}

void WatchTable::tick_link(std::size_t replica) {
    give_up_on_answers(replica);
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
        ask_all_again(replica, watch_backoff(bounds_.retry_ms, std::min(link.losses++, 6U)) - bounds_.retry_ms);
    }
    ask_due(replica);
}

// A replica with live watches sends a message at least every second, so a long silence means lost requests.
void WatchTable::look_for_losses(std::size_t replica) {
    Link& link = links_[replica];
    const bool some = std::any_of(watches_.begin(), watches_.end(),
                                  [replica](const auto& each) { return each.second.streams[replica].live; });
    if (some && now_ms_ >= link.heard_ms + watch_backoff(watch_silence_ms, link.silences) + delivery_ms()) {
        ++link.silences;
        link.heard_ms = now_ms_;
        ask_all_again(replica, 0);
    }
}

void WatchTable::tick_watch(WatchId id, Watch& watch) {
    std::size_t live = 0;
    std::size_t fed = 0;
    for (const Stream& stream : watch.streams) {
        live += stream.live ? 1 : 0;
        fed += stream.answered && !stream.live && stream.ask_at_ms == 0 ? 1 : 0;
    }
    if (watch.compacted_since_ms != 0) {
        judge_endings(id, watch);
    }
    if (!watch.behind && live < quorum_.w && fed >= quorum_.w) {
        watch.behind = true;
        WatchNews news;
        news.kind = WatchNews::Kind::behind;
        tell(id, std::move(news));
    } else if (live >= quorum_.w) {
        watch.behind = false;
    }
    if (!watch.held.empty()) {
        advance(id, watch);
    }
    if (watch.options.progress_ms != 0 && now_ms_ >= watch.progress_told_ms + watch.options.progress_ms) {
        advance(id, watch);
        watch.progress_told_ms = now_ms_;
        if (watch.at > watch.progress_told) {
            watch.progress_told = watch.at;
            WatchNews news;
            news.kind = WatchNews::Kind::progress;
            news.revision = whole_revision(watch.at);
            tell(id, std::move(news));
        }
    }
}

// ---- Notifications

void WatchTable::tell(WatchId id, WatchNews news) {
    news_.emplace_back(id, std::move(news));
}

void WatchTable::tell_news() {
    while (!news_.empty()) {
        for (auto& [id, news] : std::exchange(news_, {})) {
            const auto found = watches_.find(id);
            if (found == watches_.end()) {
                continue;  // The watch was removed meanwhile.
            }
            const OnWatch told = found->second.told;  // A copy, because the callback may remove its watch.
            if (news.kind == WatchNews::Kind::ended) {
                watches_.erase(found);
            }
            told(news);
        }
    }
}

std::size_t WatchTable::ahead_bytes(ReplicaId replica) const {
    return links_[replica.value].ahead_bytes;
}

ChangeId WatchTable::position(WatchId id) const {
    const auto found = watches_.find(id);
    return found == watches_.end() ? ChangeId() : found->second.at;
}

}  // namespace loyal::client
