#include "consensus/core/envelope_pool.h"

#include <algorithm>
#include <set>
#include <utility>

namespace loyal::consensus {
namespace {

constexpr std::size_t relays_at_once_max = 32;
constexpr std::size_t small_envelopes_bytes_max = 8U << 10U;

}  // namespace

bool EnvelopePool::has_room(const Envelope& envelope) const {
    const auto share = shares_.find(envelope.client);
    return all_.has_room(envelope, limits::envelope_pool_max, limits::envelope_pool_bytes_max) &&
           (share == shares_.end() ||
            share->second.has_room(envelope, limits::envelope_pool_of_client_max, bytes_of_client_max_));
}

// Checks the pool's total size and each peer's relay quota. The per-client limit is enforced in add().
bool EnvelopePool::within_bounds() const {
    Share relayed;
    for (const auto& [peer, share] : relayed_) {
        relayed.envelopes += share.envelopes;
        relayed.bytes += share.bytes;
        if (share.envelopes > relayed_envelopes_max || share.bytes > relayed_bytes_max) {
            return false;
        }
    }
    return all_.envelopes <= limits::envelope_pool_max + relayed.envelopes &&
           all_.bytes <= limits::envelope_pool_bytes_max + relayed.bytes;
}

// A backup replica times out if the primary does not propose what it relayed. A client that fills its own quota must
// therefore not be able to block or delay the envelopes that it sent to backup replicas. Each backup replica has a
// separate relay quota, which a correct one never exceeds.
bool EnvelopePool::add(const Envelope& envelope, std::uint64_t tick, bool at_leader,
                       std::optional<MemberIndex> relayed_by) {
    if (const auto known = by_digest_.find(envelope.digest); known != by_digest_.end()) {
        if (relayed_by) {
            queue_relay(known->second, *relayed_by);
        }
        return false;
    }
    const bool fits = has_room(envelope);
    if (!fits && (!relayed_by || !relayed_[*relayed_by].has_room(envelope, relayed_envelopes_max, relayed_bytes_max))) {
        return false;
    }
    Entry entry;
    entry.envelope = envelope;
    entry.arrived_tick = entry.here_tick = entry.timed_from = entry.admitted_tick = tick;
    entry.admitted_after = blocks_executed_;
    if (at_leader) {
        entry.at_leader_tick = tick;
    }
    for (std::size_t i = 0; i < envelope.count; ++i) {
        entry.open.set(i);
    }
    if (!fits) {
        entry.room_of = relayed_by;
        relayed_[*relayed_by].add(envelope);
    }
    all_.add(envelope);
    shares_.try_emplace(envelope.client, ClientShare{{}, ++relay_turns_}).first->second.add(envelope);
    entries_.push_back(std::move(entry));
    const Place place = std::prev(entries_.end());
    by_digest_.emplace(envelope.digest, place);
    by_session_[{envelope.client, envelope.session}].push_back(place);
    if (relayed_by) {
        queue_relay(place, *relayed_by);
    }
    return true;
}

std::optional<std::uint64_t> EnvelopePool::oldest_tick() const {
    const auto oldest = std::min_element(entries_.begin(), entries_.end(), [](const Entry& a, const Entry& b) {
        return a.arrived_tick < b.arrived_tick;
    });
    return oldest == entries_.end() ? std::nullopt : std::optional(oldest->arrived_tick);
}

void EnvelopePool::queue_relay(Place place, MemberIndex member) {
    const ReplicaId peer = member;
    if (!place->relayed && !place->in_chain && !place->waits_with.test(peer.value)) {
        place->waits_with.set(peer.value);
        relay_queues_[peer].waiting.push_back(place);
        grant_priority();
    }
}

// Takes an envelope out of every peer's queue and frees the priority quota that it used.
void EnvelopePool::leave_relay_queues(Place place) {
    if (const auto peer = std::exchange(place->priority_of, std::nullopt)) {
        RelayQueue& queue = relay_queues_.at(*peer);
        queue.remove(place->envelope);
        queue.operations -= place->envelope.count;
    }
    if (place->waits_with.none()) {
        return;
    }
    for (auto& [peer, queue] : relay_queues_) {
        if (place->waits_with.test(peer.value)) {
            queue.waiting.erase(std::find(queue.waiting.begin(), queue.waiting.end(), place));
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
            if (!queue.has_room(place->envelope, relayed_envelopes_max, relayed_bytes_max) ||
                queue.operations + place->envelope.count > relayed_operations_max_) {
                break;
            }
            leave_relay_queues(place);
            place->priority_of = peer;
            queue.add(place->envelope);
            queue.operations += place->envelope.count;
            put_first(place);
        }
    }
}

// Moves a relayed envelope ahead of the same client's unrelayed envelopes, but behind its earlier relayed ones. Other
// clients keep their turns.
void EnvelopePool::put_first(Place place) {
    place->relayed = true;
    const auto behind = std::find_if(entries_.begin(), entries_.end(), [&](const Entry& entry) {
        return &entry == &*place || (!entry.relayed && entry.envelope.client == place->envelope.client);
    });
    entries_.splice(behind, entries_, place);
}

void EnvelopePool::remove(Place place) {
    const Envelope& envelope = place->envelope;
    leave_relay_queues(place);
    all_.remove(envelope);
    if (place->room_of) {
        relayed_[*place->room_of].remove(envelope);
    }
    const auto share = shares_.find(envelope.client);
    share->second.remove(envelope);
    if (place->readmitting) {
        // The envelope held relay quota while it was being checked again, so it has used up its client's turn.
        share->second.relay_turn = ++relay_turns_;
    }
    if (share->second.envelopes == 0) {
        shares_.erase(share);
    }
    by_digest_.erase(envelope.digest);
    const auto session = by_session_.find({envelope.client, envelope.session});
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

// Returns the entries that are not in a block yet, round-robin by client: the first of each client, then the second of
// each, and so on. Stops at the end of the round in which `most` is reached.
std::vector<const EnvelopePool::Entry*> EnvelopePool::in_turns(std::size_t most, Order order) const {
    std::vector<std::vector<const Entry*>> queues;
    std::map<ClientId, std::size_t> places;
    std::size_t found = 0;
    for (const Entry& entry : entries_) {
        if (entry.in_chain) {
            continue;
        }
        const auto place = places.try_emplace(entry.envelope.client, queues.size()).first->second;
        if (place == queues.size()) {
            queues.emplace_back();
        }
        queues[place].push_back(&entry);
        if (++found == most && shares_.size() == 1) {
            break;
        }
    }
    if (order == Order::by_relay_turn) {
        const auto turn_of = [&](const auto& queue) { return shares_.at(queue.front()->envelope.client).relay_turn; };
        std::sort(queues.begin(), queues.end(), [&](const auto& a, const auto& b) { return turn_of(a) < turn_of(b); });
    }
    std::vector<const Entry*> ordered;
    ordered.reserve(std::min(found, most));
    for (std::size_t turn = 0; ordered.size() < std::min(found, most); ++turn) {
        for (const auto& queue : queues) {
            if (turn < queue.size()) {
                ordered.push_back(queue[turn]);
            }
        }
    }
    return ordered;
}

// The backup replicas' timers assume that the blocks ahead of a relayed envelope are full (T2, T7), so `bytes_target`
// does not apply while one waits. Otherwise small envelopes get a budget of their own, so that one client's backlog of
// large ones does not delay them.
std::vector<Envelope> EnvelopePool::next_batch(std::size_t bytes_target) const {
    const std::vector<const Entry*> entries = in_turns(limits::block_envelopes_max, Order::by_arrival);
    if (bytes_target < limits::body_bytes_target &&
        std::ranges::any_of(entries, [](const Entry* each) { return each->relayed; })) {
        bytes_target = limits::body_bytes_target;
    }
    std::vector<Envelope> batch;
    std::set<ClientId> postponed;
    std::size_t bytes = 0, extra_bytes = 0, operations = 0;
    for (const Entry* entry : entries) {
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
    return batch;
}

// The primary checks a relayed envelope against its own state, and any executed block can change the result: the client
// may acknowledge or reuse the sequence numbers, or be removed. A backup replica therefore repeats the admission check,
// so that it does not time out on an envelope that the primary must reject.
bool EnvelopePool::needs_readmission(const Entry& entry, std::uint64_t tick, const RelayPolicy& policy) const {
    return policy.admission_lasts && entry.admitted_after != blocks_executed_ &&
           tick - entry.admitted_tick >= *policy.admission_lasts;
}

// Connections can break, so an envelope that is still not proposed after a while is relayed again. A large envelope
// that exceeds the relay quota blocks all new relays behind it; otherwise smaller envelopes could starve it.
EnvelopePool::Due EnvelopePool::to_relay(std::uint64_t tick, const RelayPolicy& policy) {
    Share open;
    std::size_t operations = 0;
    const auto reserve = [&](const Envelope& envelope) {
        open.add(envelope);
        operations += envelope.count;
    };
    for (const Entry& entry : entries_) {
        if (entry.at_leader_tick) {
            reserve(entry.envelope);
        }
    }
    Due due;
    bool full = false;
    for (const Entry* next : in_turns(entries_.size(), Order::by_relay_turn)) {
        Entry& entry = *by_digest_.at(next->envelope.digest);
        const Envelope& envelope = entry.envelope;
        const std::uint64_t transfer = envelope.bytes.size() / policy.bytes_per_tick;
        const bool is_new = !entry.at_leader_tick;
        if (is_new) {
            // Limit how much time before the relay counts as ordering latency, because until then the client alone
            // decides when the primary gets the envelope.
            entry.timed_from = std::max(entry.timed_from, tick - std::min({tick, policy.patience, policy.counted_max}));
            if (tick - entry.here_tick < policy.patience + transfer) {
                continue;
            }
            entry.held_back = true;
            full = full || !open.has_room(envelope, relayed_envelopes_max, relayed_bytes_max) ||
                   operations + envelope.count > policy.operations_max;
            if (policy.bounded && full) {
                continue;
            }
            reserve(envelope);
        }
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
                entry.at_leader_tick = tick;
                shares_.at(envelope.client).relay_turn = ++relay_turns_;
            }
            entry.held_back = false;
            entry.relayed_tick = tick;
            due.relay.push_back(envelope);
        }
    }
    return due;
}

bool EnvelopePool::relay_newest(std::uint64_t tick) {
    Share open;
    std::size_t operations = 0;
    for (const Entry& entry : entries_) {
        if (entry.held_back) {
            return false;
        }
        if (entry.at_leader_tick) {
            open.add(entry.envelope);
            operations += entry.envelope.count;
        }
    }
    Entry& newest = entries_.back();
    if (!open.has_room(newest.envelope, relayed_envelopes_max, relayed_bytes_max) ||
        operations + newest.envelope.count > relayed_operations_max_) {
        return false;
    }
    newest.at_leader_tick = newest.relayed_tick = tick;
    shares_.at(newest.envelope.client).relay_turn = ++relay_turns_;
    return true;
}

std::size_t EnvelopePool::left_out_bytes() const {
    std::size_t bytes = 0;
    for (const Entry& entry : entries_) {
        bytes += entry.at_leader_tick && !entry.in_chain ? entry.envelope.bytes.size() : 0;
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
        entry.at_leader_tick = entry.here_tick;
    }
}

bool EnvelopePool::leader_has_any() const {
    return std::any_of(entries_.begin(), entries_.end(),
                       [](const Entry& entry) { return entry.at_leader_tick.has_value(); });
}

std::optional<std::uint64_t> EnvelopePool::left_out_since() const {
    std::optional<std::uint64_t> oldest;
    for (const Entry& entry : entries_) {
        if (entry.at_leader_tick && !entry.in_chain) {
            oldest = std::min(oldest.value_or(*entry.at_leader_tick), *entry.at_leader_tick);
        }
    }
    return oldest;
}

std::vector<std::uint64_t> EnvelopePool::given_ticks(const Block& block) const {
    std::vector<std::uint64_t> ticks;
    for (const Envelope& envelope : block.envelopes) {
        if (const Entry* entry = find(envelope.digest); entry != nullptr && !entry->held_back) {
            ticks.push_back(entry->at_leader_tick.value_or(entry->timed_from));
        }
    }
    return ticks;
}

const EnvelopePool::Entry* EnvelopePool::find(const crypto::Digest& digest) const {
    const auto found = by_digest_.find(digest);
    return found == by_digest_.end() ? nullptr : &*found->second;
}

bool EnvelopePool::has_unproposed() const {
    return std::any_of(entries_.begin(), entries_.end(), [](const Entry& entry) { return !entry.in_chain; });
}

bool EnvelopePool::has_full_batch() const {
    std::size_t bytes = 0, operations = 0;
    return std::any_of(entries_.begin(), entries_.end(), [&](const Entry& entry) {
        bytes += entry.in_chain ? 0 : entry.envelope.bytes.size();
        operations += entry.in_chain ? 0 : entry.envelope.count;
        return bytes >= limits::body_bytes_target || operations >= limits::block_ops_target;
    });
}

void EnvelopePool::mark_in_chain(const Block& block, bool in_chain) {
    for (const Envelope& envelope : block.envelopes) {
        const auto found = by_digest_.find(envelope.digest);
        if (found != by_digest_.end()) {
            found->second->in_chain = in_chain;
            leave_relay_queues(found->second);
        }
    }
    grant_priority();
}

void EnvelopePool::clear_in_chain() {
    for (Entry& entry : entries_) {
        entry.in_chain = false;
    }
}

void EnvelopePool::restart_timers(std::uint64_t tick, bool at_leader) {
    relay_queues_.clear();
    for (Entry& entry : entries_) {
        entry.priority_of.reset();
        entry.waits_with.reset();
        entry.here_tick = entry.timed_from = tick;
        entry.relayed = entry.held_back = false;
        entry.at_leader_tick = at_leader ? std::optional(tick) : std::nullopt;
    }
}

}  // namespace loyal::consensus
