#include "consensus/core/envelope_pool.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/assert.h"

namespace loyal::consensus {
namespace {

constexpr std::size_t relays_at_once_max = 32;
constexpr std::size_t small_envelopes_bytes_max = 8U << 10U;
constexpr std::size_t postponed_max = 64;  // A shortened batch looks no further for small envelopes.
// A correct peer never has this many relays waiting for priority.
constexpr std::size_t waiting_relays_max = 2 * EnvelopePool::relayed_envelopes_max;

// The principal under which all requests with priority queue a second time. It is the only one of its kind, so it gets
// half of the blocks however many parties there are.
constexpr Principal all_backups{{Party::Kind::member, {}}, {}};

// Returns an envelope's cost in bytes. A block is limited in both bytes and operations, so the cost is the larger of
// the envelope's shares of those two limits.
std::uint64_t block_cost(const Envelope& envelope) {
    return std::max(envelope.bytes.size(), envelope.count * (limits::body_bytes_target / limits::block_ops_target));
}

// Returns an envelope's cost in bytes as its largest share of the three limits of the relay quota.
std::uint64_t relay_cost(const Envelope& envelope, std::size_t operations_max) {
    constexpr std::size_t whole = EnvelopePool::relayed_bytes_max;
    return std::max({envelope.bytes.size(), envelope.count * (whole / operations_max),
                     whole / EnvelopePool::relayed_envelopes_max});
}

bool fits_send_queue(const Envelope& envelope, std::size_t queued_bytes) {
    return queued_bytes == 0 || queued_bytes + envelope.bytes.size() <= EnvelopePool::queued_bytes_max;
}

}  // namespace

bool EnvelopePool::within_bounds() const {
    const auto is_within_quota = [](const auto& of_peer) {
        return of_peer.second.envelopes <= relayed_envelopes_max && of_peer.second.bytes <= relayed_bytes_max;
    };
    return !holdings_.is_overfull() && std::ranges::all_of(relayed_, is_within_quota) &&
           std::ranges::all_of(relay_queues_, is_within_quota);
}

// A backup replica times out if the primary does not propose what it relayed. Clients that fill the pool must therefore
// not be able to block, evict or delay the envelopes that were sent to backup replicas. Each backup replica has a
// separate relay quota, which a correct one never exceeds. Relays beyond it are dropped.
bool EnvelopePool::add(const Envelope& envelope, std::uint64_t tick, bool at_primary,
                       std::optional<MemberIndex> relayed_by, const std::optional<Principal>& principal) {
    if (const auto known = by_digest_.find(envelope.digest); known != by_digest_.end()) {
        if (relayed_by) {
            queue_relay(known->second, *relayed_by);
        }
        return false;
    }
    const Principal owner = principal.value_or(Principal::alone(envelope.client));
    const bool is_reserved =
        relayed_by && relayed_[*relayed_by].has_capacity(envelope, relayed_envelopes_max, relayed_bytes_max);
    const auto make_way = [this](const Principal& victim, Place place) { evict(victim, place); };
    // A session cannot have more operations pending than its window, and executed() scans a session's envelopes.
    const auto session = by_session_.find({envelope.client, envelope.session});
    const bool is_session_full = session != by_session_.end() && session->second.size() >= limits::session_window;
    if (relayed_by && !is_reserved) {
        crowded_out_.push_back({Principal::member(*relayed_by)});
        return false;
    }
    if (!relayed_by && (is_session_full || !holdings_.make_room(owner, envelope.bytes.size(), make_way))) {
        crowded_out_.push_back({owner, envelope});
        return false;
    }
    Entry entry;
    entry.envelope = envelope;
    entry.owner = owner;
    entry.number = ++numbers_;
    entry.arrived_tick = entry.here_tick = entry.admitted_tick = tick;
    entry.admitted_after = blocks_executed_;
    if (at_primary) {
        entry.at_primary_tick = tick;
    }
    for (std::size_t i = 0; i < envelope.count; ++i) {
        entry.open.set(i);
    }
    entries_.push_back(std::move(entry));
    const Place place = std::prev(entries_.end());
    by_digest_.emplace(envelope.digest, place);
    LOYAL_ASSERT(by_digest_.size() == entries_.size(), "every pooled envelope must be indexed once");
    by_session_[{envelope.client, envelope.session}].push_back(place);
    enqueue(place);
    if (relayed_by) {
        queue_relay(place, *relayed_by);
    }
    return true;
}

void EnvelopePool::enqueue(Place place) {
    LOYAL_ASSERT(!place->in_chain && !place->priority_of,
                 "an envelope in a block or with priority must not queue again");
    holdings_.add(place->owner, place->number, place->envelope.bytes.size(), place);
    block_turns_.add({place->owner, place->number, block_cost(place->envelope), place});
}

void EnvelopePool::leave_turns(Queue& turns, const Entry& entry) {
    if (entry.priority_of) {
        turns.remove({entry.owner.party, {}}, entry.priority_number);
        turns.remove(all_backups, entry.priority_number);
    } else {
        turns.remove(entry.owner, entry.number);
    }
}

// Takes an envelope out of all queues and quotas.
void EnvelopePool::dequeue(Place place) {
    holdings_.remove(place->owner, place->number);
    leave_turns(block_turns_, *place);
    if (next_in_line_ && next_in_line_->value == place) {
        next_in_line_.reset();
    }
    relay_turns_.remove(place->owner, place->number);
    leave_relay_queues(place);
}

void EnvelopePool::evict(const Principal& victim, Place place) {
    LOYAL_ASSERT(!place->in_chain && !place->priority_of && !place->reserved_by,
                 "C2: an envelope that a timer depends on must not be evicted");
    crowded_out_.push_back({victim});
    remove(place);
}

std::optional<std::uint64_t> EnvelopePool::oldest_tick() const {
    return entries_.empty() ? std::nullopt : std::optional(entries_.front().arrived_tick);
}

// An envelope beyond both quotas of the peer stays evictable, or a Byzantine peer could pin the whole pool.
void EnvelopePool::queue_relay(Place place, MemberIndex member) {
    const ReplicaIndex peer = member;
    if (place->priority_of || place->in_chain) {
        return;
    }
    if (Share& reserve = relayed_[peer];
        !place->reserved_by && reserve.has_capacity(place->envelope, relayed_envelopes_max, relayed_bytes_max)) {
        place->reserved_by = peer;
        reserve.add(place->envelope);
        protect(*place);
    }
    std::deque<Place>& waiting = relay_queues_[peer].waiting;
    if (!place->waits_with.test(peer.value) && (place->reserved_by == peer || waiting.size() < waiting_relays_max)) {
        place->waits_with.set(peer.value);
        waiting.push_back(place);
    }
    grant_priority();
}

// Takes an envelope out of every peer's queue and frees the quota that it used.
void EnvelopePool::leave_relay_queues(Place place) {
    if (const auto peer = std::exchange(place->priority_of, std::nullopt)) {
        RelayQueue& queue = relay_queues_.at(*peer);
        queue.remove(place->envelope);
        LOYAL_ASSERT(queue.operations >= place->envelope.count, "a quota must not be freed twice");
        queue.operations -= place->envelope.count;
    }
    if (const auto peer = std::exchange(place->reserved_by, std::nullopt)) {
        relayed_.at(*peer).remove(place->envelope);
    }
    if (place->waits_with.none()) {
        return;
    }
    for (auto& [peer, queue] : relay_queues_) {
        if (place->waits_with.test(peer.value)) {
            const auto waits = std::ranges::find(queue.waiting, place);
            LOYAL_ASSERT(waits != queue.waiting.end(), "a waiting relay must be in the queue of its peer");
            queue.waiting.erase(waits);
        }
    }
    place->waits_with.reset();
}

// Gives priority to each peer's waiting relays, up to the relay quota, so that a Byzantine peer cannot put a long queue
// ahead of a correct peer's relay. Priority is never taken away, and any one of the relaying peers can supply it. The
// quota is freed when an envelope is proposed, which is before any backup replica can execute it and relay the next.
void EnvelopePool::grant_priority() {
    for (auto& [peer, queue] : relay_queues_) {
        while (!queue.waiting.empty()) {
            const Place place = queue.waiting.front();
            LOYAL_ASSERT(place->waits_with.test(peer.value) && !place->priority_of && !place->in_chain,
                         "only an unproposed relay without priority may wait for it");
            if (!queue.has_capacity(place->envelope, relayed_envelopes_max, relayed_bytes_max) ||
                queue.operations + place->envelope.count > relayed_operations_max_) {
                break;
            }
            dequeue(place);
            place->priority_of = peer;
            place->priority_number = ++numbers_;
            queue.add(place->envelope);
            queue.operations += place->envelope.count;
            for (const Principal& owner : {Principal{place->owner.party, {}}, all_backups}) {
                block_turns_.add({owner, place->priority_number, block_cost(place->envelope), place});
            }
        }
    }
}

void EnvelopePool::remove(Place place) {
    const Envelope& envelope = place->envelope;
    if (place->at_primary_tick && !place->in_chain) {
        ++wasted_relays_.envelopes;
        wasted_relays_.bytes += envelope.bytes.size();
    }
    dequeue(place);
    by_digest_.erase(envelope.digest);
    const auto session = by_session_.find({envelope.client, envelope.session});
    LOYAL_ASSERT(session != by_session_.end(), "a pooled envelope must be listed in its session");
    std::erase(session->second, place);
    if (session->second.empty()) {
        by_session_.erase(session);
    }
    entries_.erase(place);
}

void EnvelopePool::executed(const Block& block, bool by_sequence) {
    ++blocks_executed_;
    for (const Envelope& done : block.envelopes) {
        const auto session = by_session_.find({done.client, done.session});
        if (session == by_session_.end()) {
            continue;
        }
        std::vector<Place> finished;
        for (const Place place : session->second) {
            const Envelope& mine = place->envelope;
            if (!by_sequence && mine.digest != done.digest) {
                continue;
            }
            const std::uint64_t first = std::max(mine.seq0.value, done.seq0.value);
            const std::uint64_t end = std::min(mine.seq0.value + mine.count, done.seq0.value + done.count);
            for (std::uint64_t seq = first; seq < end; ++seq) {
                place->open.reset(seq - mine.seq0.value);
            }
            if (place->open.none()) {
                place->in_chain = place->in_chain || mine.digest == done.digest;  // The block may have been fetched.
                finished.push_back(place);
            }
        }
        for (const Place place : finished) {
            remove(place);
        }
    }
    grant_priority();
}

void EnvelopePool::expire(Hlc committed) {
    for (auto place = entries_.begin(); place != entries_.end();) {
        const auto here = place++;
        if (here->envelope.not_after < committed && !here->in_chain) {
            remove(here);
        }
    }
    grant_priority();
}

// The backup replicas' timers assume that the blocks ahead of a relayed envelope are full (T5, T7), so `bytes_target`
// does not apply while one waits. Otherwise small envelopes get a budget of their own, so that one client's backlog of
// large ones does not delay them.
std::vector<Envelope> EnvelopePool::next_batch(std::size_t bytes_target) const {
    if (std::ranges::any_of(relay_queues_, [](const auto& of_peer) { return of_peer.second.envelopes > 0; })) {
        bytes_target = limits::body_bytes_target;
    }
    std::vector<Envelope> batch;
    std::set<ClientId> postponed;
    std::size_t bytes = 0, extra_bytes = 0, operations = 0;
    Queue turns = block_turns_;  // mark_in_chain() repeats these steps on the original.
    for (std::size_t taken = 0; !turns.empty() && taken < batch.size() + postponed_max; ++taken) {
        const Queue::Item turn = taken == 0 && next_in_line_ ? *next_in_line_ : turns.next();
        const Place entry = turn.value;
        LOYAL_ASSERT(!entry->in_chain, "an envelope that is in a block must not be proposed again");
        turns.serve(turn);
        if (entry->priority_of) {
            leave_turns(turns, *entry);
        }
        const std::size_t size = 4 + entry->envelope.bytes.size();
        if (!batch.empty() && bytes + size > limits::body_bytes_target) {
            break;
        }
        const std::size_t extra = batch.empty() || bytes + size <= bytes_target ? 0 : size;
        if (extra_bytes + extra > small_envelopes_bytes_max || postponed.contains(entry->envelope.client)) {
            postponed.insert(entry->envelope.client);
            continue;
        }
        batch.push_back(entry->envelope);
        bytes += size;
        extra_bytes += extra;
        operations += entry->envelope.count;
        if (operations >= limits::block_ops_target || batch.size() == limits::block_envelopes_max) {
            break;
        }
    }
    LOYAL_ASSERT(batch.size() <= limits::block_envelopes_max && operations <= limits::block_ops_max,
                 "peers reject a block that exceeds the limits");
    return batch;
}

// The primary checks a relayed envelope against its own state, and any executed block can change the result: the client
// may acknowledge or reuse the sequence numbers, or be removed. A backup replica therefore repeats the admission check,
// so that it does not time out on an envelope that the primary must reject.
bool EnvelopePool::needs_readmission(const Entry& entry, std::uint64_t tick, const RelayPolicy& policy) const {
    return policy.admission_lasts && entry.admitted_after != blocks_executed_ &&
           tick - entry.admitted_tick >= *policy.admission_lasts;
}

// Gives the free relay quota to the envelopes that are due, in turns. An envelope whose turn has come and that exceeds
// the quota, or does not fit into the send queue, blocks those behind it; otherwise smaller envelopes could starve it.
// Returns all envelopes that hold quota and are not in a block.
std::vector<EnvelopePool::Place> EnvelopePool::give_relay_slots(std::uint64_t tick, const RelayPolicy& policy) {
    std::vector<Place> chosen;
    Share open;
    std::size_t operations = 0, queued_bytes = queued_bytes_;
    const auto reserve = [&](Place place) {
        open.add(place->envelope);
        queued_bytes += place->at_primary_tick ? 0 : place->envelope.bytes.size();
        operations += place->envelope.count;
        if (!place->in_chain) {
            chosen.push_back(place);
        }
    };
    for (auto place = entries_.begin(); place != entries_.end(); ++place) {
        if (place->at_primary_tick || (place->has_relay_slot && !place->in_chain)) {
            reserve(place);
        } else if (!place->in_chain && !place->held_back) {
            if (tick - place->here_tick >= policy.patience + place->envelope.bytes.size() / policy.bytes_per_tick) {
                place->held_back = true;
                relay_turns_.add(
                    {place->owner, place->number, relay_cost(place->envelope, policy.operations_max), place});
            }
        }
    }
    while (!relay_turns_.empty()) {
        const Queue::Item turn = relay_turns_.next();
        LOYAL_ASSERT(!turn.value->in_chain, "an envelope that is in a block must not be relayed");
        const Envelope& envelope = turn.value->envelope;
        if (policy.bounded &&
            (!open.has_capacity(envelope, relayed_envelopes_max, relayed_bytes_max) ||
             operations + envelope.count > policy.operations_max || !fits_send_queue(envelope, queued_bytes))) {
            break;
        }
        relay_turns_.serve(turn);
        turn.value->has_relay_slot = true;
        protect(*turn.value);
        reserve(turn.value);
    }
    return chosen;
}

// Connections can break, so an envelope that is still not proposed after a while is relayed again.
EnvelopePool::Due EnvelopePool::to_relay(std::uint64_t tick, const RelayPolicy& policy) {
    Due due;
    for (const Place place : give_relay_slots(tick, policy)) {
        Entry& entry = *place;
        const Envelope& envelope = entry.envelope;
        const std::uint64_t transfer = envelope.bytes.size() / policy.bytes_per_tick;
        const bool is_new = !entry.at_primary_tick;
        if (needs_readmission(entry, tick, policy)) {
            if (!std::exchange(entry.readmitting, true)) {
                due.readmit.push_back(envelope);
            }
            if (is_new) {
                continue;
            }
        }
        if (due.relay.size() < relays_at_once_max && (is_new || tick - entry.relayed_tick >= policy.again + transfer)) {
            if (is_new) {
                entry.at_primary_tick = tick;
                queued_bytes_ += envelope.bytes.size();  // A primary could cause repeats to hold up other relays.
            }
            entry.held_back = false;
            entry.relayed_tick = tick;
            due.relay.push_back(envelope);
        }
    }
    return due;
}

bool EnvelopePool::relay_newest(std::uint64_t tick) {
    LOYAL_ASSERT(!entries_.empty(), "a sample must be in the pool");
    Share open;
    std::size_t operations = 0;
    for (const Entry& entry : entries_) {
        if (entry.held_back) {
            return false;
        }
        if (entry.at_primary_tick) {
            open.add(entry.envelope);
            operations += entry.envelope.count;
        }
    }
    Entry& newest = entries_.back();
    if (!open.has_capacity(newest.envelope, relayed_envelopes_max, relayed_bytes_max) ||
        operations + newest.envelope.count > relayed_operations_max_ ||
        !fits_send_queue(newest.envelope, queued_bytes_)) {
        return false;
    }
    newest.at_primary_tick = newest.relayed_tick = tick;
    queued_bytes_ += newest.envelope.bytes.size();
    protect(newest);
    return true;
}

void EnvelopePool::relays_queued(std::size_t bytes, std::size_t sent_min) {
    queued_bytes_ = std::min(bytes, queued_bytes_ - std::min(queued_bytes_, sent_min));
    congested_ticks_ = queued_bytes_ > 0 ? 2 : congested_ticks_ / 2;
}

std::size_t EnvelopePool::left_out_bytes() const {
    std::size_t bytes = 0;
    for (const Entry& entry : entries_) {
        bytes += entry.at_primary_tick && !entry.in_chain ? entry.envelope.bytes.size() : 0;
    }
    return bytes;
}

void EnvelopePool::readmitted(const crypto::Digest& envelope, bool accepted, std::uint64_t tick) {
    const auto found = by_digest_.find(envelope);
    if (found == by_digest_.end()) {
        return;
    }
    const Place place = found->second;
    if (!accepted) {
        remove(place);
        return grant_priority();
    }
    place->readmitting = false;
    place->admitted_tick = tick;
    place->admitted_after = blocks_executed_;
}

void EnvelopePool::pretend_relayed() {
    for (Entry& entry : entries_) {
        entry.at_primary_tick = entry.here_tick;
    }
}

bool EnvelopePool::primary_has_any() const {
    return std::ranges::any_of(entries_, [](const Entry& entry) { return entry.at_primary_tick.has_value(); });
}

std::optional<std::uint64_t> EnvelopePool::left_out_since() const {
    std::optional<std::uint64_t> oldest;
    for (const Entry& entry : entries_) {
        if (entry.at_primary_tick && !entry.in_chain) {
            oldest = std::min(oldest.value_or(*entry.at_primary_tick), *entry.at_primary_tick);
        }
    }
    return oldest;
}

std::vector<std::uint64_t> EnvelopePool::given_ticks(const Block& block) const {
    std::vector<std::uint64_t> ticks;
    for (const Envelope& envelope : block.envelopes) {
        if (const Entry* entry = find(envelope.digest); entry != nullptr && !entry->held_back) {
            ticks.push_back(entry->at_primary_tick.value_or(entry->here_tick));
        }
    }
    return ticks;
}

const EnvelopePool::Entry* EnvelopePool::find(const crypto::Digest& digest) const {
    const auto found = by_digest_.find(digest);
    return found == by_digest_.end() ? nullptr : &*found->second;
}

bool EnvelopePool::has_full_batch() const {
    std::size_t bytes = 0, operations = 0;
    return std::ranges::any_of(entries_, [&](const Entry& entry) {
        bytes += entry.in_chain ? 0 : entry.envelope.bytes.size();
        operations += entry.in_chain ? 0 : entry.envelope.count;
        return bytes >= limits::body_bytes_target || operations >= limits::block_ops_target;
    });
}

void EnvelopePool::mark_in_chain(const Block& block) {
    for (const Envelope& envelope : block.envelopes) {
        const auto found = by_digest_.find(envelope.digest);
        if (found == by_digest_.end() || found->second->in_chain) {
            continue;
        }
        LOYAL_ASSERT(!block_turns_.empty(), "an unproposed envelope must be queued");
        if (const Queue::Item turn = next_in_line_ ? *next_in_line_ : block_turns_.next();
            turn.value == found->second) {
            block_turns_.serve(turn);
        }
        found->second->in_chain = true;
        dequeue(found->second);
    }
    grant_priority();
    if (!next_in_line_ && !block_turns_.empty()) {
        next_in_line_ = block_turns_.next();
    }
}

void EnvelopePool::clear_in_chain() {
    for (auto place = entries_.begin(); place != entries_.end(); ++place) {
        if (std::exchange(place->in_chain, false)) {
            enqueue(place);
        }
    }
    next_in_line_.reset();
}

// The envelopes that had limits of their own return to the shared capacity, which may not hold them all. No timer
// depends on them any more.
void EnvelopePool::restart_timers(std::uint64_t tick, bool at_primary) {
    relay_queues_.clear();
    relayed_.clear();
    queued_bytes_ = 0;
    block_turns_ = {};
    relay_turns_ = {};
    next_in_line_.reset();
    for (auto place = entries_.begin(); place != entries_.end(); ++place) {
        place->priority_of = place->reserved_by = std::nullopt;
        place->waits_with.reset();
        place->here_tick = tick;
        place->has_relay_slot = place->held_back = false;
        place->at_primary_tick = at_primary ? std::optional(tick) : std::nullopt;
        if (!place->in_chain) {
            enqueue(place);
        }
    }
    holdings_.trim([this](const Principal& victim, Place place) { evict(victim, place); });
}

}  // namespace loyal::consensus
