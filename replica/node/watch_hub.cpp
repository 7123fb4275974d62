#include "replica/node/watch_hub.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace loyal::replica {
namespace {

using kvstore::Change;
using kvstore::ChangeId;

// Costs of work (WatchBounds::work_per_ms). Looking at one change or match costs 1.
constexpr std::size_t message_cost = 40, event_cost = 8, lookup_cost = 8, bytes_per_cost = 32;
constexpr std::uint64_t ns_per_cost = 100;  // What a party is charged, including the encoding of its events.
constexpr std::size_t read_cost = 4 * message_cost;
constexpr std::size_t lane_turn_work = 16 * message_cost;  // A lane keeps its turn until it has done this much.
// After this much work, the hub continues in a turn of the party that is next, so that other input is not held up.
constexpr std::size_t feed_work_max = 8'192;
// Each block allows some work in proportion to its own cost, so that a party with few events never waits for a tick.
constexpr std::size_t block_work = 64 * message_cost, change_work = 2 * message_cost;
// A party's watches in the shared index may cost this much in a block. Beyond that they fall back if the hub is busy.
constexpr std::size_t shared_work_of_party = 8'192;
// Limits on one block's matches in the shared index, of one party and in total. Beyond them, watches move to lanes.
constexpr std::size_t shared_matches_of_party = 4'096, shared_matches_max = 1U << 16U;
// Limits on one step: the changes that one watch scans, and the changes and matches in the slice of a lane. A large
// lane gets several changes per watch into a slice, because they then share a message.
constexpr std::size_t scan_changes_max = 8'192, slice_changes_max = 1'024;
constexpr std::size_t slice_matches_max = 1U << 16U, slice_matches_per_watch = 8;
// Number of watches that one call removes after a disconnection, or whose permission it checks.
constexpr std::size_t chores_max = 256;
// A connection gets a progress message at least this often, even if nothing has changed.
constexpr std::uint64_t heartbeat_ms = 1'000;
constexpr std::uint64_t read_retry_ms = 100;

std::size_t bytes_of_change(const Change& change) {
    return 64 + change.author.size() + change.organization.size() + change.key.size() + change.now.value.size() +
           (change.previous ? change.previous->value.size() : 0);
}

// A page holds its first change whatever the size, so the limit on reads in progress does not bound the size of these.
bool is_oversized(const kvstore::ChangePage& page) {
    return !page.changes.empty() && bytes_of_change(page.changes.front()) > limits::watch_read_bytes_max;
}

std::size_t long_key_bytes_of(const wire::Watch& spec) {
    const std::size_t bytes = spec.begin.size() + (spec.end ? spec.end->size() : 0);
    return bytes - std::min(bytes, WatchBounds::short_key_bytes);
}

bool covers(const wire::Watch& spec, const Bytes& key) {
    if (!spec.end) {
        return key == spec.begin;
    }
    return spec.begin <= key && (spec.end->empty() || key < *spec.end);
}

consensus::Principal lane_of(const consensus::Party& party) {
    consensus::Principal lane{party, {}};
    lane.key.bytes.fill(UINT8_MAX);
    return lane;
}

kvstore::ChangeQuery query_of(const wire::Watch& spec) {
    kvstore::ChangeQuery query;
    query.begin = spec.begin;
    query.end = spec.end;
    query.keys_only = spec.keys_only;
    return query;
}

// The matches of each watch are in the order of their changes already.
void sort_by_watch(auto& matches) {
    std::ranges::stable_sort(matches, [](const auto& a, const auto& b) { return a.watch < b.watch; });
}

// Collects changes for one WatchEvents message, up to the message's size limit.
class Run {
 public:
    explicit Run(const wire::Watch& spec)
        : want_previous_(spec.want_previous), want_authors_(spec.want_authors), keys_only_(spec.keys_only) {}
    [[nodiscard]] bool full() const {
        return changes.size() >= limits::watch_run_changes_max || bytes >= limits::watch_run_bytes_max;
    }
    void add(const Change& change) { keys_only_ ? append(kvstore::without_values(change)) : append(change); }
    [[nodiscard]] std::size_t cost() const {
        return message_cost + changes.size() * event_cost + bytes / bytes_per_cost;
    }
    std::vector<Change> changes;
    std::size_t bytes = 0;

 private:
    void append(const Change& change) {
        bytes += bytes_of_change(change);
        Change& copy = changes.emplace_back();
        copy.key = change.key;
        copy.now = change.now;
        if (want_previous_) {
            copy.previous = change.previous;
            copy.previous_dropped = change.previous_dropped;
        }
        if (want_authors_) {
            copy.author = change.author;
            copy.organization = change.organization;
        }
    }

    bool want_previous_, want_authors_, keys_only_;
};

}  // namespace

WatchHub::WatchHub(WatchPort& port, WatchScheduler& scheduler, std::uint64_t seed, WatchBounds bounds)
    : port_(port),
      scheduler_(scheduler),
      bounds_(bounds),
      seed_(seed),
      holdings_(bounds.total, bounds.long_key_bytes),
      shared_index_(seed),
      work_left_(bounds.work_max) {}
WatchHub::~WatchHub() = default;

// ---- Watch requests

void WatchHub::subscribe(std::uint64_t link, wire::Watch request) {
    if (!closed_.empty()) {
        remove_closed(*closed_.begin(), 1);  // A client that reconnects must not be refused for its old watches.
    }
    LinkState& state = links_[link];
    if (state.watches.empty()) {
        state.owner = port_.principal_of(link);
    }
    const auto refuse = [&](wire::WatchEndReason reason) {
        ++counters_.refused;
        state.sent_since_progress = true;
        port_.send_on_link(link, wire::WatchEnd{request.id, request.nonce, ++state.sent, reason, {}});
    };
    if (request.is_from_old_client()) {
        return refuse(wire::WatchEndReason::invalid);
    }
    const auto known = state.watches.find(request.id.value);
    if (known != state.watches.end()) {
        const Handle old = known->second;
        Watch& watch = watches_.at(old);
        if (request.nonce <= watch.spec.nonce) {
            return;  // A newer request for this watch has already arrived.
        }
        // The watch keeps its confirmed permission, so the request must need the same one.
        if (request.begin == watch.spec.begin && request.end == watch.spec.end &&
            request.keys_only == watch.spec.keys_only) {
            watch.ticket = watch.retry_at = 0;
            watch.sent_upto = request.after;
            set_live(watch, false);
            watch.spec = std::move(request);
            if (!watch.waits) {
                queue(old, watch, watch.allowed ? for_work : for_read);
            }
            return begin_reads();
        }
        remove(old);
    }
    const auto evict = [this](const consensus::Principal& victim, Handle handle) {
        port_.throttled(victim);
        end(handle, wire::WatchEndReason::too_many);
    };
    if (!holdings_.make_room(state.owner, long_key_bytes_of(request), evict)) {
        port_.throttled(state.owner);
        return refuse(wire::WatchEndReason::too_many);
    }
    add(link, std::move(request));
    begin_reads();
}

void WatchHub::add(std::uint64_t link, wire::Watch request) {
    LinkState& state = links_.at(link);
    const Handle handle = next_handle_++;
    Watch& watch = watches_[handle];
    holdings_.add(state.owner, handle, long_key_bytes_of(request), handle);
    state.watches[request.id.value] = handle;
    watch.link = link;
    watch.sent_upto = request.after;
    watch.spec = std::move(request);
    watch.checked = rechecks_;
    if (in_shared_index_.held(state.owner.party) < bounds_.shared_per_party ||
        in_shared_index_.held(state.owner) == 0) {
        in_shared_index_.add(state.owner);
        shared_index_.add(handle, watch.spec.begin, watch.spec.end);
    } else {
        add_to_lane(handle, watch);
    }
    queue(handle, watch, for_read);
}

void WatchHub::add_to_lane(Handle handle, Watch& watch) {
    Lane& lane = lanes_.try_emplace(links_.at(watch.link).owner.party, seed_ + handle).first->second;
    lane.index.add(handle, watch.spec.begin, watch.spec.end);
    lane.watches.insert(handle);
    watch.in_lane = true;
}

void WatchHub::unwatch(std::uint64_t link, const wire::Unwatch& request) {
    const auto state = links_.find(link);
    if (state == links_.end()) {
        return;
    }
    const auto found = state->second.watches.find(request.id.value);
    if (found != state->second.watches.end() && watches_.at(found->second).spec.nonce <= request.nonce) {
        remove(found->second);
    }
}

void WatchHub::drop_link(std::uint64_t link) {
    if (const auto state = links_.find(link); state != links_.end()) {
        state->second.closed = true;
        closed_.insert(link);
        remove_closed(link, chores_max);
    }
}

void WatchHub::remove_closed(std::uint64_t link, std::size_t most) {
    const LinkState& state = links_.at(link);
    for (; most > 0 && !state.watches.empty(); --most) {
        remove(state.watches.begin()->second);
    }
    if (state.watches.empty()) {
        links_.erase(link);
        closed_.erase(link);
    }
}

// An empty lane stays until the next tick, because it may be in the middle of a step.
void WatchHub::remove(Handle handle) {
    const auto found = watches_.find(handle);
    LOYAL_ASSERT(found != watches_.end(), "a watch must not be removed twice");
    Watch& watch = found->second;
    LinkState& state = links_.at(watch.link);
    leave_queue(watch);
    set_live(watch, false);
    holdings_.remove(state.owner, handle);
    if (watch.in_lane) {
        Lane& lane = lanes_.at(state.owner.party);
        lane.index.remove(handle, watch.spec.begin, watch.spec.end);
        lane.watches.erase(handle);
    } else {
        in_shared_index_.remove(state.owner);
        shared_index_.remove(handle, watch.spec.begin, watch.spec.end);
    }
    state.watches.erase(watch.spec.id.value);
    watches_.erase(found);
}

// ---- Permissions

void WatchHub::recheck(Permission may) {
    may_ = std::move(may);
    ++rechecks_;
    passes_left_ = check_from_ == 0 ? 1 : 2;
    check_permissions();
}

// Returns false, and removes the watch, if its client has lost the permission.
bool WatchHub::confirm(Handle handle, Watch& watch) {
    if (std::exchange(watch.checked, rechecks_) == rechecks_ || !may_ || may_(watch.link, query_of(watch.spec))) {
        return true;
    }
    end(handle, wire::WatchEndReason::denied);
    return false;
}

// Continues where the last call stopped, so that frequent changes of permissions cannot keep it from reaching a watch.
void WatchHub::check_permissions() {
    for (std::size_t left = chores_max; left > 0 && passes_left_ > 0; --left) {
        const auto next = watches_.lower_bound(check_from_);
        if (next == watches_.end()) {
            check_from_ = 0;
            --passes_left_;
        } else {
            check_from_ = next->first + 1;
            (void)confirm(next->first, next->second);
        }
    }
}

// ---- Sending events

void WatchHub::set_live(Watch& watch, bool live) {
    live_ = live_ - (watch.live ? 1 : 0) + (live ? 1 : 0);
    watch.live = live;
}

void WatchHub::send_events(Watch& watch, std::vector<Change> changes, const ChangeId& upto, bool live) {
    LinkState& link = links_.at(watch.link);
    wire::WatchEvents events;
    events.id = watch.spec.id;
    events.nonce = watch.spec.nonce;
    events.number = ++link.sent;
    events.after = watch.sent_upto;
    events.upto = std::max(watch.sent_upto, upto);
    events.live = live;
    events.changes = std::move(changes);
    counters_.events += events.changes.size();
    ++counters_.runs;
    watch.sent_upto = events.upto;
    set_live(watch, live);
    link.sent_since_progress = true;
    port_.send_on_link(watch.link, std::move(events));
}

void WatchHub::end(Handle handle, wire::WatchEndReason reason, kvstore::Revision oldest) {
    const Watch& watch = watches_.at(handle);
    const std::uint64_t to = watch.link;
    LinkState& link = links_.at(to);
    const wire::WatchEnd message{watch.spec.id, watch.spec.nonce, ++link.sent, reason, oldest};
    link.sent_since_progress = true;
    ++counters_.refused;
    remove(handle);
    port_.send_on_link(to, message);
}

void WatchHub::executed(const kvstore::ExecutedBlock& block) {
    const ChangeId upto = wire::end_of(block.revision);
    if (!block.changes && newest_ != upto) {
        forget_recent();
    }
    const bool empty = !block.changes || block.changes->empty();
    ChangeId before = upto;
    if (newest_) {
        before = *newest_;
    } else if (!empty) {
        before = wire::end_of(block.changes->front().now.id.revision.minus(1));
    }
    remember(block, before);
    newest_ = upto;
    if (!empty) {
        allow_work(block_work + block.changes->size() * (change_work + lanes_.size() * lookup_cost));
        dispatch_shared(*block.changes, before);
        for (auto& [party, lane] : lanes_) {
            if (lane.turn == 0) {
                lane.slice.after = before;
                lane.turn = join_turns(for_work, lane_of(party), 0);
            }
        }
    }
    feed();
    while (recent_bytes_ > bounds_.recent_bytes && !recent_.empty()) {
        recent_after_ = recent_.front().upto;
        recent_bytes_ -= recent_.front().bytes;
        recent_.pop_front();
    }
}

void WatchHub::remember(const kvstore::ExecutedBlock& block, const ChangeId& before) {
    if (!newest_) {
        recent_after_ = before;
    }
    if (!block.changes || block.changes->empty()) {
        return;
    }
    Recent recent{block.changes, wire::end_of(block.revision), 0};
    for (const Change& change : *block.changes) {
        recent.bytes += bytes_of_change(change);
    }
    recent_bytes_ += recent.bytes;
    recent_.push_back(std::move(recent));
}

// Passes the recent changes after a position to `visit`, until that returns false for one, which then does not count.
// Returns the position reached.
template <class Visit>
ChangeId WatchHub::visit_recent(const ChangeId& after, const Visit& visit) const {
    ChangeId reached = after;
    auto block = std::ranges::partition_point(recent_, [&](const Recent& each) { return each.upto <= after; });
    for (; block != recent_.end(); ++block) {
        const std::vector<Change>& changes = *block->changes;
        auto change = std::ranges::partition_point(changes, [&](const Change& each) { return each.now.id <= after; });
        for (; change != changes.end(); ++change) {
            if (!visit(*change)) {
                return reached;
            }
            reached = change->now.id;
        }
    }
    return std::max(after, *newest_);
}

// Moves the matched watches of the parties with too many matches out of the shared index, and drops their matches. The
// lanes then match the whole block again, in turns.
void WatchHub::move_to_lanes(std::vector<Match>& matches) {
    std::map<Handle, std::size_t> of_watch;
    for (const Match& match : matches) {
        ++of_watch[match.watch];
    }
    const auto owner_of = [this](Handle handle) { return links_.at(watches_.at(handle).link).owner; };
    consensus::Shares counts;
    for (const auto& [handle, count] : of_watch) {
        counts.add(owner_of(handle), count);
    }
    std::set<Handle> moved;
    for (const auto& [handle, count] : of_watch) {
        if (counts.total() > shared_matches_max || counts.held(owner_of(handle).party) > shared_matches_of_party) {
            Watch& watch = watches_.at(handle);
            in_shared_index_.remove(owner_of(handle));
            shared_index_.remove(handle, watch.spec.begin, watch.spec.end);
            add_to_lane(handle, watch);
            moved.insert(handle);
        }
    }
    std::erase_if(matches, [&](const Match& match) { return moved.contains(match.watch); });
}

void WatchHub::dispatch_shared(const std::vector<Change>& changes, const ChangeId& before) {
    Slice slice{before, *newest_, {}, 0};
    std::vector<Handle> found;
    std::size_t check_at = shared_matches_of_party;
    for (const Change& change : changes) {
        found.clear();
        shared_index_.match(change.key, found);
        for (const Handle handle : found) {
            slice.matches.push_back({handle, &change});
        }
        if (slice.matches.size() > check_at) {
            move_to_lanes(slice.matches);
            check_at = std::max(check_at, 2 * slice.matches.size());
        }
    }
    sort_by_watch(slice.matches);
    std::map<consensus::Party, std::size_t> costs;
    while (slice.sent < slice.matches.size()) {
        std::size_t& of_party = costs[links_.at(watches_.at(slice.matches[slice.sent].watch).link).owner.party];
        const bool is_beyond_share = of_party >= shared_work_of_party;
        const std::size_t cost = send_next(slice, !is_beyond_share || work_left_ > bounds_.work_max / 2);
        of_party += cost;
        work_left_ -= is_beyond_share ? std::min(work_left_, cost) : 0;
    }
    for (const auto& [party, cost] : costs) {
        scheduler_.charge({party, {}}, cost * ns_per_cost);
    }
}

// Sends the next watch in the slice its changes. If that is not possible now, the watch falls back.
std::size_t WatchHub::send_next(Slice& slice, bool may_send) {
    const auto first = slice.matches.begin() + static_cast<std::ptrdiff_t>(slice.sent);
    const Handle handle = first->watch;
    const auto last = std::find_if(first, slice.matches.end(), [&](const Match& each) { return each.watch != handle; });
    slice.sent += static_cast<std::size_t>(last - first);
    const auto found = watches_.find(handle);
    if (found == watches_.end() || !found->second.live || std::prev(last)->change->now.id <= found->second.sent_upto) {
        return lookup_cost;
    }
    Watch& watch = found->second;
    if (!confirm(handle, watch)) {
        return message_cost;
    }
    if (!may_send || congested(watch.link)) {
        fall_back(handle, watch, slice.after);
        return message_cost;
    }
    Run run(watch.spec);
    auto match = first;
    for (; match != last && !run.full(); ++match) {
        if (match->change->now.id > watch.sent_upto) {
            run.add(*match->change);
        }
    }
    const bool cut = match != last;
    const std::size_t cost = run.cost();
    const ChangeId upto = cut ? run.changes.back().now.id : slice.upto;
    send_events(watch, std::move(run.changes), upto, !cut);
    if (cut) {
        queue(handle, watch, for_work);
    }
    return cost;
}

// Notifies the client immediately that the watch is not live, because WatchProgress does not cover it from here on. The
// watch has received all changes up to `position`.
void WatchHub::fall_back(Handle handle, Watch& watch, const ChangeId& position) {
    ++counters_.fell_back;
    send_events(watch, {}, position, false);
    queue(handle, watch, for_work);
}

// ---- Lanes

std::size_t WatchHub::match_next(Lane& lane) {
    Slice& slice = lane.slice;
    const std::size_t most =
        std::min(slice_matches_max, slice_changes_max + slice_matches_per_watch * lane.watches.size());
    std::size_t lookups = 0;
    std::vector<Handle> found;
    slice.upto = visit_recent(slice.after, [&](const Change& change) {
        if (lookups == slice_changes_max || slice.matches.size() >= most) {
            return false;
        }
        ++lookups;
        found.clear();
        lane.index.match(change.key, found);
        for (const Handle handle : found) {
            slice.matches.push_back({handle, &change});
        }
        return true;
    });
    sort_by_watch(slice.matches);
    return lookups * lookup_cost + 2 * slice.matches.size();
}

std::size_t WatchHub::advance(Lane& lane) {
    Slice& slice = lane.slice;
    if (!lane.falls_back_from && slice.after < recent_after_) {
        slice = {slice.after, *newest_, {}, 0};
        lane.falls_back_from = 0;
    }
    std::size_t cost = 0;
    if (!lane.falls_back_from) {
        cost = slice.matches.empty() ? match_next(lane) : send_next(slice, true);
    } else if (const auto next = lane.watches.lower_bound(*lane.falls_back_from); next != lane.watches.end()) {
        lane.falls_back_from = *next + 1;
        if (Watch& watch = watches_.at(*next); watch.live && watch.sent_upto < slice.upto) {
            fall_back(*next, watch, slice.after);
        }
        return message_cost;
    }
    if (slice.sent == slice.matches.size()) {
        slice = {slice.upto, slice.upto, {}, 0};
        lane.falls_back_from.reset();
    }
    return cost;
}

ChangeId WatchHub::position_of(const consensus::Party& party) const {
    const auto lane = lanes_.find(party);
    return lane != lanes_.end() && lane->second.turn != 0 ? lane->second.slice.after : *newest_;
}

// ---- Turns

std::uint64_t WatchHub::join_turns(Wait wait, const consensus::Principal& owner, std::uint64_t link) {
    turns_[wait].add({owner, next_turn_, message_cost, link});
    return next_turn_++;
}

// A party may always have one history read, because a party that holds all others also decides when they finish.
void WatchHub::queue(Handle handle, Watch& watch, Wait wait) {
    LinkState& state = links_.at(watch.link);
    if (wait == for_read && reading_.held(state.owner.party) == 0) {
        return begin_read(handle, watch);
    }
    Queue& line = state.queues[wait];
    if (line.watches.empty()) {
        line.turn = join_turns(wait, state.owner, watch.link);
    }
    watch.waits = wait;
    watch.place = line.watches.insert(line.watches.end(), handle);
}

void WatchHub::leave_queue(Watch& watch) {
    if (const auto wait = std::exchange(watch.waits, std::nullopt)) {
        LinkState& state = links_.at(watch.link);
        Queue& line = state.queues[*wait];
        line.watches.erase(watch.place);
        if (line.watches.empty()) {
            turns_[*wait].remove(state.owner, std::exchange(line.turn, 0));
        }
    }
}

void WatchHub::allow_work(std::size_t work) {
    work_left_ = std::min(work_left_ + work, bounds_.work_max);
}

// A connection or lane with more work joins the turns again before its present turn is charged, so that its principal
// keeps its place.
void WatchHub::feed(const std::optional<consensus::Party>& in_turn_of) {
    std::vector<Turns::Item> in_debt;
    for (std::size_t done = 0; !is_feed_posted_ && work_left_ > 0 && !turns_[for_work].empty();) {
        Turns::Item turn = turns_[for_work].next();
        const consensus::Party party = turn.owner.party;
        const bool is_lane = turn.owner == lane_of(party);
        if (is_lane && scheduler_.is_in_debt(turn.owner)) {
            turns_[for_work].remove(turn.owner, turn.id);
            in_debt.push_back(turn);
            continue;
        }
        const auto resume = [this, party] {
            is_feed_posted_ = false;
            feed(party);
        };
        if ((done >= feed_work_max || (in_turn_of && party != *in_turn_of)) && scheduler_.post(turn.owner, resume)) {
            is_feed_posted_ = true;
            break;
        }
        turn.cost = 1 + (is_lane ? feed_lane(party) : feed_link(turn.value));
        turns_[for_work].serve(turn);
        if (!in_turn_of) {
            scheduler_.charge(turn.owner, turn.cost * ns_per_cost);
        }
        work_left_ -= std::min<std::size_t>(work_left_, turn.cost);
        done += turn.cost;
    }
    for (const Turns::Item& turn : in_debt) {
        turns_[for_work].add(turn);
    }
    begin_reads();
}

std::size_t WatchHub::feed_lane(const consensus::Party& party) {
    Lane& lane = lanes_.at(party);
    std::size_t cost = 0;
    while (cost < lane_turn_work && lane.slice.after < *newest_) {
        cost += 1 + advance(lane);
    }
    lane.turn = lane.slice.after < *newest_ ? join_turns(for_work, lane_of(party), 0) : 0;
    return cost;
}

// Serves the connection's first watch. If that is not possible now, the connection pauses until the next tick.
std::size_t WatchHub::feed_link(std::uint64_t link) {
    LinkState& state = links_.at(link);
    Queue& line = state.queues[for_work];
    line.turn = 0;  // feed() removes the present turn.
    const Handle handle = line.watches.front();
    Watch& watch = watches_.at(handle);
    const bool is_recent = watch.allowed && newest_ && watch.sent_upto >= recent_after_;
    if (!may_catch_up(link) || now_ms_ < watch.retry_at) {
        line.watches.splice(line.watches.end(), line.watches, watch.place);
        return lookup_cost;
    }
    leave_queue(watch);
    if (!line.watches.empty()) {
        line.turn = join_turns(for_work, state.owner, link);
    }
    if (!is_recent) {
        queue(handle, watch, for_read);
        return read_cost;
    }
    return confirm(handle, watch) ? feed_recent(handle, watch) : message_cost;
}

// ---- Lagging watches

std::size_t WatchHub::feed_recent(Handle handle, Watch& watch) {
    Run run(watch.spec);
    std::size_t scanned = 0;
    const ChangeId upto = visit_recent(watch.sent_upto, [&](const Change& change) {
        if (run.full() || scanned == scan_changes_max) {
            return false;
        }
        ++scanned;
        if (covers(watch.spec, change.key)) {
            run.add(change);
        }
        return true;
    });
    const std::size_t cost = scanned + run.cost();
    send_events(watch, std::move(run.changes), upto, upto >= *newest_);
    if (!watch.live) {
        queue(handle, watch, for_work);
    }
    return cost;
}

void WatchHub::begin_reads() {
    while (!turns_[for_read].empty() && reads_.size() < bounds_.reads) {
        const Turns::Item turn = turns_[for_read].next();
        Queue& line = links_.at(turn.value).queues[for_read];
        if (!may_catch_up(turn.value)) {  // The connection pauses until the next tick.
            turns_[for_read].remove(turn.owner, std::exchange(line.turn, 0));
            continue;
        }
        line.turn = line.watches.size() > 1 ? join_turns(for_read, turn.owner, turn.value) : 0;
        turns_[for_read].serve(turn);
        const Handle handle = line.watches.front();
        Watch& watch = watches_.at(handle);
        leave_queue(watch);
        begin_read(handle, watch);
    }
}

void WatchHub::begin_read(Handle handle, Watch& watch) {
    ++counters_.reads;
    watch.ticket = next_ticket_++;
    const consensus::Principal& owner = links_.at(watch.link).owner;
    reads_[watch.ticket] = {handle, owner};
    reading_.add(owner);
    kvstore::ChangeQuery query = query_of(watch.spec);
    query.after = watch.sent_upto;
    query.changes_max = limits::watch_run_changes_max;
    query.bytes_max = limits::watch_read_bytes_max;
    port_.read_changes(watch.link, watch.ticket, std::move(query));
}

void WatchHub::end_read(const consensus::Principal& owner) {
    reading_.remove(owner);
    if (reads_.size() < bounds_.reads || reading_.held(owner.party) > 0) {
        return;
    }
    for (const auto& [link, state] : links_) {
        if (const auto& waiting = state.queues[for_read].watches;
            state.owner.party == owner.party && !waiting.empty() && may_catch_up(link)) {
            const Handle handle = waiting.front();
            leave_queue(watches_.at(handle));
            return begin_read(handle, watches_.at(handle));
        }
    }
}

void WatchHub::changes_read(std::uint64_t ticket, const Result<kvstore::ChangePage>& page, kvstore::Revision revision) {
    const auto read = reads_.extract(ticket);
    const auto found = read.empty() ? watches_.end() : watches_.find(read.mapped().first);
    if (!read.empty()) {
        end_read(read.mapped().second);
    }
    if (found == watches_.end() || found->second.ticket != ticket) {
        return begin_reads();  // The watch was removed or requested again, or the state was replaced.
    }
    const Handle handle = found->first;
    Watch& watch = found->second;
    watch.ticket = 0;
    // A CPU debt does not count here, because each attempt to read the page could cause one.
    const bool lacks_space = is_not_reading(watch.link) || !scheduler_.has_space_for_events(watch.link);
    if (!page && page.error().code == Errc::permission) {
        end(handle, wire::WatchEndReason::denied);
    } else if (!page && page.error().code == Errc::invalid_argument) {
        end(handle, wire::WatchEndReason::invalid);
    } else if (!page) {
        watch.retry_at = now_ms_ + read_retry_ms;
        queue(handle, watch, for_work);
    } else if (page->compacted) {
        end(handle, wire::WatchEndReason::compacted, *page->compacted);
    } else if (is_oversized(*page) && lacks_space) {
        queue(handle, watch, for_work);  // The page is read again once the connection can take it.
    } else {
        watch.allowed = true;
        Run run(watch.spec);
        ChangeId upto = page->upto;
        for (const Change& change : page->changes) {
            if (run.full()) {
                upto = run.changes.back().now.id;
                break;
            }
            if (change.now.id > watch.sent_upto) {
                run.add(change);
            }
        }
        const bool whole = !page->more && upto == page->upto;
        if (!newest_) {
            newest_ = recent_after_ = wire::end_of(revision);
        }
        scheduler_.charge(links_.at(watch.link).owner, run.cost() * ns_per_cost);
        // Execution and read results arrive in the order of their production, so the page is from the state at
        // `newest_`.
        send_events(watch, std::move(run.changes), whole ? *newest_ : upto, whole);
        if (!watch.live) {
            queue(handle, watch, for_work);
        }
    }
    feed();
}

void WatchHub::restart() {
    may_ = nullptr;
    reads_.clear();
    reading_ = {};
    for (auto& [handle, watch] : watches_) {
        watch.allowed = false;  // A block that the new state skipped may have revoked the permission.
        if (std::exchange(watch.ticket, 0) != 0) {
            queue(handle, watch, for_work);
        }
    }
    forget_recent();
}

// The next changes will not be contiguous with those already sent, so all watches must catch up from the history.
void WatchHub::forget_recent() {
    for (auto& [handle, watch] : watches_) {
        if (watch.live) {
            fall_back(handle, watch, newest_ ? position_of(links_.at(watch.link).owner.party) : watch.sent_upto);
        }
    }
    for (auto& [party, lane] : lanes_) {
        turns_[for_work].remove(lane_of(party), std::exchange(lane.turn, 0));
        lane.slice = {};
        lane.falls_back_from.reset();
    }
    newest_.reset();
    recent_.clear();
    recent_bytes_ = 0;
}

// ---- Time

void WatchHub::tick(std::uint64_t now_ms) {
    allow_work((now_ms - std::exchange(now_ms_, now_ms)) * bounds_.work_per_ms);
    if (!closed_.empty()) {
        remove_closed(*closed_.begin(), chores_max);
    }
    check_permissions();
    std::erase_if(lanes_, [](const auto& each) { return each.second.watches.empty() && each.second.turn == 0; });
    for (auto& [link, state] : links_) {
        for (const Wait wait : {for_work, for_read}) {
            if (Queue& line = state.queues[wait]; line.turn == 0 && !line.watches.empty()) {
                line.turn = join_turns(wait, state.owner, link);
            }
        }
        if (const auto& waiting = state.queues[for_read].watches;
            !waiting.empty() && reading_.held(state.owner.party) == 0 && may_catch_up(link)) {
            const Handle handle = waiting.front();
            leave_queue(watches_.at(handle));
            begin_read(handle, watches_.at(handle));
        }
    }
    feed();
    for (auto& [link, state] : links_) {
        if (now_ms_ >= state.progress_at + limits::watch_progress_ms) {
            send_progress(link, state);
        }
    }
}

void WatchHub::answering(std::uint64_t link, const kvstore::Query& query) {
    const auto* range = std::get_if<kvstore::Range>(&query);
    if (range == nullptr || !range->end || range->limit != 1 || !range->revision) {
        return;
    }
    if (const auto state = links_.find(link); state != links_.end() && !state->second.watches.empty()) {
        scheduler_.charge(state->second.owner, message_cost * ns_per_cost);
        send_progress(link, state->second);
    }
}

void WatchHub::send_progress(std::uint64_t link, LinkState& state) {
    if (!newest_ || (state.watches.empty() && !state.sent_since_progress)) {
        return;
    }
    const ChangeId position = position_of(state.owner.party);
    const bool news = state.sent_since_progress || state.progress < position;
    if ((!news && now_ms_ < state.progress_at + heartbeat_ms) || is_not_reading(link)) {
        return;
    }
    state.sent_since_progress = false;
    state.progress = std::max(state.progress, position);
    state.progress_at = now_ms_;
    port_.send_on_link(link, wire::WatchProgress{position, state.sent});
}

}  // namespace loyal::replica
