// EnvelopePool holds the client request batches (envelopes) that wait to be ordered, in order of arrival (protocol.md
// C2, T1). The comments below call an envelope a "request". The pool is limited in count and bytes. When it is full,
// the largest holder makes room for a smaller one (Holdings). Principals take turns (Turns), both when the primary
// proposes requests and when a backup replica forwards them to the primary.
//
// Requests that a timer depends on are never evicted, and have limits of their own instead: those in a block, those
// that this replica has forwarded, and those that a backup replica has forwarded to it within that replica's quotas.
//
// An envelope is removed when all its operations have been executed, or when it expires. A backup replica also repeats
// the admission checks for an envelope that has been waiting, and removes the envelope if they fail.
#pragma once

#include <bitset>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/core/member_index.h"
#include "consensus/holdings.h"
#include "consensus/input_effect.h"
#include "consensus/messages.h"
#include "consensus/turns.h"

namespace loyal::consensus {

class EnvelopePool {
 public:
    // A backup replica forwards (relays) pending client requests to the primary. The next two constants limit the
    // number and the total size of the requests that it has forwarded and that are not executed yet. The primary
    // reserves this much pool capacity for each backup replica, in addition to the shared capacity.
    static constexpr std::size_t relayed_envelopes_max = 64;
    static constexpr std::size_t relayed_bytes_max = 2 * limits::envelope_bytes_max;
    // The send queue for the primary holds at most this many bytes of relays, or a single larger relay. Other requests
    // wait in the pool. There they start no timer, and they are never sent if they become obsolete.
    static constexpr std::size_t queued_bytes_max = 64U << 10U;

    struct Entry {
        Envelope envelope;
        Principal owner;
        std::uint64_t number = 0;  // Higher for a request that arrived later.
        std::uint64_t arrived_tick = 0;
        // Tick at which the request started waiting in the current view. This is its arrival, or the start of the view
        // if it arrived earlier.
        std::uint64_t here_tick = 0;
        // Tick at which this replica first forwarded the request to the current primary, or received it as primary.
        // Nullopt until then. The primary's deadline for ordering the request counts from this tick.
        std::optional<std::uint64_t> at_primary_tick;
        // True if forwarding this request to the primary is postponed because too many forwarded requests are pending.
        bool held_back = false;
        // True once the request has had its turn to be forwarded, and counts against this replica's relay quota.
        bool has_relay_slot = false;
        std::uint64_t relayed_tick = 0;  // Tick at which this replica last forwarded the request to the primary.
        // On the primary, a request that a backup replica forwards gets priority. Each backup replica has a quota of
        // such requests. This field names the replica whose quota the request counts against, until it is proposed.
        std::optional<ReplicaIndex> priority_of;
        std::uint64_t priority_number = 0;  // Higher for a request that got priority later.
        // The replicas that forwarded this request while their priority quota was full. The request gets priority as
        // soon as one of those quotas has space for it.
        std::bitset<limits::replicas_max> waits_with;
        // The replica whose reserved capacity the request occupies while it waits for priority.
        std::optional<ReplicaIndex> reserved_by;
        // True if the request is in a block that this replica has accepted but not executed yet.
        bool in_chain = false;
        // One bit for each operation in the request batch, set until that operation is executed.
        std::bitset<limits::envelope_ops_max> open;
        std::uint64_t admitted_tick = 0;  // Tick at which the request last passed the admission checks.
        // Number of blocks that had been executed when the request last passed the admission checks.
        std::uint64_t admitted_after = 0;
        bool readmitting = false;  // True while the admission checks are being repeated for this request.
    };

    // `relayed_operations_max` is the maximum number of pending operations that a correct backup replica forwards to
    // the primary (RelayPolicy::operations_max).
    explicit EnvelopePool(std::size_t bytes_max = limits::envelope_pool_bytes_max,
                          std::size_t relayed_operations_max = SIZE_MAX)
        : relayed_operations_max_(relayed_operations_max), holdings_(limits::envelope_pool_max, bytes_max) {}

    // Adds a client request batch (envelope). Returns false if it is already in the pool or does not fit. `at_primary`
    // is true if this replica is the primary. `relayed_by` is the backup replica that forwarded the envelope to the
    // primary, if any. Within that replica's quotas, a forwarded envelope always fits and gets priority. `principal` is
    // as in Submitted.
    bool add(const Envelope& envelope, std::uint64_t tick, bool at_primary,
             std::optional<MemberIndex> relayed_by = std::nullopt, const std::optional<Principal>& principal = {});
    // Returns the refusals and evictions since the last call.
    [[nodiscard]] std::vector<CrowdedOut> take_crowded_out() { return std::exchange(crowded_out_, {}); }
    // Marks the block's operations as executed, and removes each request batch (envelope) whose operations have all
    // been executed. Operations are matched by session and sequence number, so a batch is removed even if its
    // operations were executed as part of a different batch. With `by_sequence` = false, which only tests use, a batch
    // is removed only if the block contains that exact batch.
    void executed(const Block& block, bool by_sequence = true);
    // Removes the requests whose expiry time is before `committed`, the timestamp of the newest committed block.
    void expire(Hlc committed);

    // Returns the pending requests for the next block, up to the target block size. Parties, and then their keys, get
    // equal parts of the blocks, in bytes or operations. Requests with priority go first within their party, and
    // together get at least half of the blocks. A lower `bytes_target` shortens the batch unless a forwarded request
    // waits. It keeps the first request, and a few small ones.
    [[nodiscard]] std::vector<Envelope> next_batch(std::size_t bytes_target = limits::body_bytes_target) const;
    [[nodiscard]] bool has_unproposed() const { return !block_turns_.empty(); }
    // Returns true if the unproposed requests fill a block.
    [[nodiscard]] bool has_full_batch() const;

    // Records that the block was accepted. On the primary, this uses up the turns of its requests.
    void mark_in_chain(const Block& block);
    void clear_in_chain();
    // Restarts the timers of all pending requests when a new view begins. A backup replica will then forward the
    // requests again, to the new primary.
    void restart_timers(std::uint64_t tick, bool at_primary);

    // ---- Forwarding ("relaying") pending client requests to the primary (protocol rule C2)
    struct RelayPolicy {
        // Ticks to wait before forwarding a pending request to the primary for the first time.
        std::uint64_t patience = 0;
        std::uint64_t again = 0;  // Ticks to wait before forwarding the same request to the primary again.
        // Assumed network bandwidth. The wait before a request is forwarded is extended by its transfer time at this
        // rate.
        std::size_t bytes_per_tick = limits::envelope_bytes_max + 1;
        // If true, a backup replica limits the number and size of the pending requests that it has forwarded to the
        // primary. Further requests wait in the pool, and the primary is not blamed for their delay.
        bool bounded = true;
        // Maximum number of operations that are forwarded to the primary but not executed yet. It must be at least the
        // number of operations in one full request batch.
        std::size_t operations_max = SIZE_MAX;
        // How long a pending request's admission check stays valid, in ticks. After that time the request is checked
        // again, provided that more blocks have been executed since. If nullopt, requests are never checked again.
        std::optional<std::uint64_t> admission_lasts = {};
    };
    struct Due {
        std::vector<Envelope> relay;
        // Requests whose admission checks must be repeated. Report each result with readmitted().
        std::vector<Envelope> readmit;
    };
    // Returns the pending requests that are due to be forwarded to the primary (at most 32 per call), and those whose
    // admission checks must be repeated.
    [[nodiscard]] Due to_relay(std::uint64_t tick, const RelayPolicy& policy);
    // Marks the newest request as forwarded to the primary without the usual wait, so that it can serve as a sample of
    // the primary's speed. Returns false if that would exceed a limit on relays or overtake a waiting request.
    [[nodiscard]] bool relay_newest(std::uint64_t tick);
    // Returns the size of the requests that the primary was given and has not proposed yet.
    [[nodiscard]] std::size_t left_out_bytes() const;
    // Counts the envelopes that the primary was given, and that became obsolete before they were proposed.
    struct Wasted {
        std::uint64_t envelopes = 0, bytes = 0;
    };
    [[nodiscard]] Wasted wasted_relays() const { return wasted_relays_; }
    // Records on each tick that `bytes` of relays are in the send queue for the primary. At least `sent_min` bytes
    // count as sent since the last tick, even if the primary has not read them.
    void relays_queued(std::size_t bytes, std::size_t sent_min);
    // Returns true if relays were left in the send queue on this tick, or on the previous one. In that case, they may
    // still be in the socket's buffer.
    [[nodiscard]] bool is_congested() const { return congested_ticks_ > 0; }
    [[nodiscard]] bool waits_for_send_queue() const { return is_congested() && !relay_turns_.empty(); }
    // Records the result of repeating the admission checks for a pending request. A rejected request is removed from
    // the pool.
    void readmitted(const crypto::Digest& envelope, bool accepted, std::uint64_t tick);
    // Test only: marks all pending requests as forwarded to the primary, although it may never have received them.
    void pretend_relayed();
    [[nodiscard]] bool primary_has_any() const;
    // Returns the tick at which the primary was given the oldest request that it has not proposed yet, or nullopt if
    // there is no such request.
    [[nodiscard]] std::optional<std::uint64_t> left_out_since() const;
    // For each request in the block, returns the tick from which to measure how long the primary took to order it.
    // Skips requests that are not in this pool, and requests that this replica has postponed forwarding to the primary.
    [[nodiscard]] std::vector<std::uint64_t> given_ticks(const Block& block) const;

    [[nodiscard]] const Entry* find(const crypto::Digest& digest) const;
    [[nodiscard]] const std::list<Entry>& entries() const { return entries_; }
    [[nodiscard]] std::size_t size() const { return entries_.size(); }
    // Returns the tick at which the oldest pending request arrived.
    [[nodiscard]] std::optional<std::uint64_t> oldest_tick() const;
    [[nodiscard]] bool within_bounds() const;

 private:
    using Place = std::list<Entry>::iterator;
    struct Share {
        std::size_t envelopes = 0;
        std::size_t bytes = 0;
        [[nodiscard]] bool has_capacity(const Envelope& envelope, std::size_t envelopes_max,
                                        std::size_t bytes_max) const {
            return envelopes < envelopes_max && bytes + envelope.bytes.size() <= bytes_max;
        }
        void add(const Envelope& envelope) {
            ++envelopes;
            bytes += envelope.bytes.size();
        }
        void remove(const Envelope& envelope) {
            LOYAL_ASSERT(envelopes > 0 && bytes >= envelope.bytes.size(), "a quota must not be freed twice");
            --envelopes;
            bytes -= envelope.bytes.size();
        }
    };
    // Tracks the requests that one backup replica has forwarded to this replica (the primary) and that are not proposed
    // yet. The counters in this struct hold how much of that replica's priority quota is in use.
    struct RelayQueue : Share {
        std::size_t operations = 0;
        // Requests that the peer forwarded while its quota of prioritized requests was full, oldest first. They get
        // priority when the quota has space again.
        std::deque<Place> waiting;
    };
    using Queue = Turns<Place>;
    // Compares the first word of the digests first, which is cheaper than comparing their bytes.
    struct DigestOrder {
        bool operator()(const crypto::Digest& a, const crypto::Digest& b) const {
            const std::hash<crypto::Digest> word;
            return word(a) != word(b) ? word(a) < word(b) : a < b;
        }
    };

    void enqueue(Place place);
    static void leave_turns(Queue& turns, const Entry& entry);
    void dequeue(Place place);
    void protect(const Entry& entry) { holdings_.remove(entry.owner, entry.number); }
    void evict(const Principal& victim, Place place);
    void queue_relay(Place place, MemberIndex member);
    void leave_relay_queues(Place place);
    void grant_priority();
    void remove(Place place);
    [[nodiscard]] std::vector<Place> give_relay_slots(std::uint64_t tick, const RelayPolicy& policy);
    [[nodiscard]] bool needs_readmission(const Entry& entry, std::uint64_t tick, const RelayPolicy& policy) const;

    std::size_t relayed_operations_max_;
    std::list<Entry> entries_;
    // Not a hash table, because a client could choose requests whose digests fall into one bucket.
    std::map<crypto::Digest, Place, DigestOrder> by_digest_;
    std::map<std::pair<ClientId, SessionId>, std::vector<Place>> by_session_;
    Holdings<Place> holdings_;  // The requests that use the shared capacity, and may be evicted.
    Queue block_turns_;         // The requests that are not in a block.
    // The request whose turn had come when the last block was closed. It starts the next block, because a large request
    // fits nowhere else.
    std::optional<Queue::Item> next_in_line_;
    Queue relay_turns_;  // The requests that are due to be forwarded, and wait for the relay quota.
    // How much of its reserved capacity each peer is using, for forwarded requests that wait for priority.
    std::map<ReplicaIndex, Share> relayed_;
    std::map<ReplicaIndex, RelayQueue> relay_queues_;
    std::vector<CrowdedOut> crowded_out_;
    Wasted wasted_relays_;
    std::size_t queued_bytes_ = 0;  // The size of the relays in the send queue, whether or not they are still needed.
    std::size_t congested_ticks_ = 0;
    std::uint64_t blocks_executed_ = 0;
    std::uint64_t numbers_ = 0;
};

}  // namespace loyal::consensus
