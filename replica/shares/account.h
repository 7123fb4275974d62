// An Account records what one party is using on this replica, over all its connections and on all threads. It outlives
// the connections, so reconnecting gains nothing. The Scheduler owns the accounts and enforces the limits.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <memory>
#include <optional>
#include <utility>

#include "consensus/principal.h"

namespace loyal::replica {

using CpuTime = std::chrono::nanoseconds;

// The cost of reading a socket, which arises outside the turns of the connection's principal.
inline constexpr CpuTime received_byte_cost{1};

// The executor does not interrupt a block or a read, so other parties wait while it runs. After work that took at least
// `long_work`, a party with rivals gets no more of that kind for `long_work_rests` times as long.
inline constexpr CpuTime long_work = std::chrono::milliseconds(4);
inline constexpr int long_work_rests = 2;

// Returns the CPU time that the calling thread has used. Unlike elapsed time, it does not grow while the thread is
// preempted.
[[nodiscard]] inline CpuTime thread_cpu_time() {
    timespec time{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return std::chrono::seconds(time.tv_sec) + CpuTime(time.tv_nsec);
}

// Any thread may use these counters.
struct Usage {
    // The inputs that were passed to a worker thread and are not finished, with their size and estimated cost.
    std::atomic<std::size_t> inputs{0}, bytes{0};
    std::atomic<std::int64_t> estimated_ns{0};
    std::atomic<std::int64_t> spent_ns{0};
};

struct Account {
    explicit Account(std::shared_ptr<Usage> kind) : of_kind(std::move(kind)) {}
    void spend(CpuTime time) {
        own.spent_ns.fetch_add(time.count(), std::memory_order_relaxed);
        of_kind->spent_ns.fetch_add(time.count(), std::memory_order_relaxed);
    }

    // Returns the estimate for `count` requests that usually cost `usual` each.
    [[nodiscard]] CpuTime estimate(CpuTime usual, std::int64_t count = 1) const {
        return std::max(usual, request_cost) * count;
    }

    Usage own;
    const std::shared_ptr<Usage> of_kind;  // The sum over all parties of the same kind.
    // The fraction of a core to which a worker thread slows down the party's long tasks. It is 1 without a CPU limit.
    std::atomic<double> worker_pace{1};
    std::atomic<bool> has_rivals{false};  // True while a client of another party is sending requests.
    // The executor refuses the party's reads that it queued before this time. No other thread uses it.
    std::chrono::steady_clock::time_point reads_refused_before;
    // Until this time, the party's long reads give way on the primary. Only the executor sets it.
    std::atomic<std::chrono::steady_clock::time_point> reads_give_way_until;

    // Only the event loop uses the remaining members.
    std::uint64_t requests = 0;    // The number of messages and operations since the last review of the CPU limits.
    std::int64_t reviewed_ns = 0;  // The value of `own.spent_ns` at that review.
    std::chrono::steady_clock::time_point active_at;  // The last review at which it had new or unfinished requests.
    // Averages over the last few reviews.
    double cores = 0, requests_per_s = 0;
    // The party's recent CPU time per request while the host is short of CPU, and otherwise zero.
    CpuTime request_cost{};
    CpuTime pending_scans{};    // The estimated cost of the party's pending envelopes with scans (PendingWrites).
    CpuTime costliest_write{};  // The highest charge for one of its envelopes, which halves every second.
    std::chrono::steady_clock::time_point scans_rest_until;
    // The fraction of a core that the party may use, or nullopt if it has no limit (cpu_limits.h).
    std::optional<double> cpu_limit;
    // Under a limit, the party has paid for `paid_ns` of its CPU time once `paid_at` has passed.
    std::int64_t paid_ns = 0;
    std::chrono::steady_clock::time_point paid_at;
    std::uint64_t times_blocked = 0;
};

struct Payer {
    consensus::Principal principal;
    std::shared_ptr<Account> account;
};

// A Charge accompanies an input to a worker thread. From before the work begins until the last copy of the pointer to
// it is destroyed, the input counts against the party's share.
class Charge {
 public:
    // With `inputs` and `bytes` of 0, the party pays for the work, but the work takes no space in its queue.
    Charge(Payer payer, std::size_t bytes, CpuTime estimate, std::size_t inputs = 1)
        : payer_(std::move(payer)), inputs_(inputs), bytes_(bytes), estimate_(estimate) {
        for (Usage* usage : {&payer_.account->own, payer_.account->of_kind.get()}) {
            usage->inputs += inputs_;
            usage->bytes += bytes_;
        }
        payer_.account->own.estimated_ns += estimate_.count();
    }
    ~Charge() {
        payer_.account->own.estimated_ns -= estimate_.count();
        for (Usage* usage : {&payer_.account->own, payer_.account->of_kind.get()}) {
            usage->bytes -= bytes_;
            usage->inputs -= inputs_;
        }
    }
    Charge(const Charge&) = delete;
    Charge& operator=(const Charge&) = delete;

    [[nodiscard]] const Payer& payer() const { return payer_; }

 private:
    const Payer payer_;
    const std::size_t inputs_, bytes_;
    const CpuTime estimate_;
};
// Null for the replica's own work, which no party pays for.
using ChargePtr = std::shared_ptr<const Charge>;

// Returns the principal that pays for the envelopes that a peer relays. It competes like one more member.
[[nodiscard]] inline consensus::Principal relays_of(consensus::ReplicaIndex peer) {
    consensus::Principal principal = consensus::Principal::member(peer);
    principal.party.id.back() = 1;
    return principal;
}
// Returns the peer whose relays this party stands for, or nullopt for any other party.
[[nodiscard]] inline std::optional<consensus::ReplicaIndex> relaying_peer(const consensus::Party& party) {
    const consensus::ReplicaIndex peer(party.id.front());
    return party == relays_of(peer).party ? std::optional(peer) : std::nullopt;
}

// Returns the principal that pays `charge`. The replica's own work competes like that of one more member.
[[nodiscard]] inline consensus::Principal principal_of(const ChargePtr& charge) {
    return charge ? charge->payer().principal : consensus::Principal::member(consensus::ReplicaIndex(UINT8_MAX));
}
inline void spend(const ChargePtr& charge, CpuTime time) {
    if (charge) {
        charge->payer().account->spend(time);
    }
}

}  // namespace loyal::replica
