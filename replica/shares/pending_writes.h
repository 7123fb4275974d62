// PendingWrites keeps each admitted envelope on its sender's account until it is executed, so that a party cannot queue
// seconds of work for the cluster before it is charged for any of it. An envelope counts for a second at most, because
// it may never be executed, and a cluster without a quorum must still serve its sender's other requests. Runs on the
// event loop.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <tuple>

#include "consensus/envelope.h"
#include "replica/shares/account.h"

namespace loyal::replica {

// What a committed envelope costs a replica to verify, log, execute and flush. That work is shared with other
// envelopes, so it cannot be measured for one client.
inline constexpr CpuTime envelope_cost{80'000}, envelope_byte_cost{15}, work_unit_cost{400};
inline constexpr std::size_t envelope_cost_bytes = 4096;  // The size up to which envelope_cost includes the bytes.
inline constexpr CpuTime operation_cost = 10 * work_unit_cost;  // Until the operation is executed.

// Returns the work that an envelope reserves from its arrival until it is executed. Verifying it costs far less, so
// that cost alone would let a party pass a burst of large envelopes through the verifier before any of them counts.
// The bytes count only beside a rival, so that a bulk load that is alone can fill a long pipeline.
[[nodiscard]] inline CpuTime estimated_write(const Account& account, std::size_t operations, std::size_t bytes) {
    const std::size_t counted_bytes = account.has_rivals && bytes > envelope_cost_bytes ? bytes : 0;
    return std::max(account.estimate(operation_cost, static_cast<std::int64_t>(operations)),
                    envelope_byte_cost * static_cast<std::int64_t>(counted_bytes));
}

class PendingWrites {
 public:
    using Clock = std::chrono::steady_clock;
    static constexpr std::chrono::seconds counted_for{1};
    // A refused client must get its turn before its request times out.
    static constexpr std::chrono::seconds rest_max{2};
    // With these estimates, the scans that a party has pending fit one block, and so share one work budget.
    static constexpr CpuTime scan_operation_cost = std::chrono::microseconds(200);
    static constexpr CpuTime pending_scans_max = std::chrono::milliseconds(50);

    [[nodiscard]] bool empty() const { return entries_.empty(); }
    // An overtaken envelope may have left the pool, so another copy of it must be added like a new one.
    [[nodiscard]] bool contains(const consensus::Envelope& envelope) const {
        const auto entry = entries_.find(key_of(envelope));
        return entry != entries_.end() && !entry->second.is_overtaken;
    }
    // Adds an envelope that its client has sent. An envelope that `scans` can cost all that a party may use of a block,
    // whatever its size. Returns false instead if the party has enough of those pending, or must rest after
    // the last ones.
    [[nodiscard]] bool add(const consensus::Envelope& envelope, const Payer& payer, CpuTime estimate, bool scans,
                           Clock::time_point now = Clock::now()) {
        Account& account = *payer.account;
        const bool rests = account.has_rivals && now < account.scans_rest_until;
        if (scans && (rests || account.pending_scans >= pending_scans_max)) {
            return false;
        }
        if (const auto old = entries_.find(key_of(envelope)); old != entries_.end() && old->second.is_overtaken) {
            remove(old);
        }
        const CpuTime of_scans =
            scans ? std::max(scan_operation_cost * envelope.count, account.costliest_write) : CpuTime();
        auto charge = std::make_shared<const Charge>(payer, envelope.bytes.size(), std::max(estimate, of_scans));
        if (entries_.try_emplace(key_of(envelope), Entry{now + counted_for, std::move(charge), of_scans}).second) {
            account.pending_scans += of_scans;
        }
        return true;
    }
    // Records that an envelope with scans took `time` to execute, and that all replicas start the same rest.
    static void rest_after(Account& account, CpuTime time, Clock::time_point now = Clock::now()) {
        if (time >= long_work && account.has_rivals) {
            const Clock::time_point until = std::max(account.scans_rest_until, now) + time * long_work_rests;
            account.scans_rest_until = std::min(until, now + rest_max);
        }
    }
    // The same for an envelope after which only the replicas that got it from the client rest. The rest is longer, so
    // that the client gains nothing by sending to each of them in turn.
    static void rest_alone_after(Account& account, CpuTime time, std::size_t replicas,
                                 Clock::time_point now = Clock::now()) {
        if (time >= long_work) {
            const std::int64_t cycle = static_cast<std::int64_t>(replicas) * (long_work_rests + 1);
            rest_after(account, time * (cycle - 1) / long_work_rests, now);
        }
    }
    // Removes the executed envelope, and returns true if it was pending. The session's other envelopes up to operation
    // `last` go too, unless they scan: a repeated scan is executed again, whatever has been executed before it.
    bool executed(const consensus::ClientId& client, consensus::SessionId session, consensus::Seq last,
                  const crypto::Digest& digest) {
        const Operation first{client, session, consensus::Seq(0)}, end{client, session, last};
        bool was_pending = false;
        for (auto entry = entries_.lower_bound({first, {}}); entry != entries_.end() && entry->first.first <= end;) {
            const bool is_executed = entry->first.second == digest;
            was_pending = was_pending || is_executed;
            entry->second.is_overtaken = true;
            entry = is_executed || entry->second.of_scans == CpuTime() ? remove(entry) : std::next(entry);
        }
        return was_pending;
    }
    void expire(Clock::time_point now) {
        for (auto entry = entries_.begin(); entry != entries_.end();) {
            entry = entry->second.until <= now ? remove(entry) : std::next(entry);
        }
    }

 private:
    using Operation = std::tuple<consensus::ClientId, consensus::SessionId, consensus::Seq>;
    using Key = std::pair<Operation, crypto::Digest>;
    struct Entry {
        Clock::time_point until;
        ChargePtr charge;
        CpuTime of_scans{};
        bool is_overtaken = false;  // True if another envelope with the same or a later operation was executed.
    };
    using Entries = std::map<Key, Entry>;

    [[nodiscard]] static Key key_of(const consensus::Envelope& envelope) {
        return {{envelope.client, envelope.session, envelope.seq0}, envelope.digest};
    }
    Entries::iterator remove(Entries::iterator entry) {
        entry->second.charge->payer().account->pending_scans -= entry->second.of_scans;
        return entries_.erase(entry);
    }

    Entries entries_;
};

}  // namespace loyal::replica
