#include "sim/premises/recovery_premises.h"

#include <algorithm>
#include <span>

namespace loyal::sim::premises {

using consensus::Epoch;
using consensus::epoch_of;
using consensus::Lock;
using consensus::LockView;

namespace {

// Returns view 0 for the genesis lock.
View view_of(const Lock& lock) {
    return View(static_cast<std::uint64_t>(std::max<std::int64_t>(lock.view.value, 0)));
}

// Counts the Byzantine members, and the correct ones for which `holds` returns true.
template <class Predicate>
std::size_t count_members(const History& history, const EpochHistory& epoch, Predicate holds) {
    return static_cast<std::size_t>(std::ranges::count_if(
        epoch.members, [&](std::size_t member) { return history.is_faulty(member) || holds(member); }));
}

}  // namespace

// ---- What a replica may do after a loss

void check_action(History& history, const Event& event) {
    const Epoch epoch = epoch_of(event.view);
    const Life& life = history.lives[event.actor];
    const bool has_recovered = !life.recoveries.empty() && life.recoveries.begin()->first <= epoch;
    event.require("A2-silent", has_recovered || !life.forgotten.contains(epoch));
    const auto recovery = life.recoveries.find(epoch);
    event.require("A5-resume", recovery == life.recoveries.end() || event.view >= recovery->second);
}

void check_signing(History& history, const Event& event) {
    check_action(history, event);
    history.lives[event.actor].signed_in.insert(epoch_of(event.view));
    EpochHistory& epoch = history.epoch_of(event.view);
    history.check_entry(event, epoch_of(event.view));
    const View previous = event.view.minus(1);
    const auto has_moved = [&](std::size_t member) { return epoch.replicas[member].promised >= previous; };
    event.require("V1-one-step", previous <= consensus::first_view_of(epoch_of(event.view)) ||
                                     count_members(history, epoch, has_moved) >= epoch.quorum.q);
}

void check_report(History& history, const Event& event, const consensus::ViewChange& report) {
    check_signing(history, event);
    Life& life = history.lives[event.actor];
    View& reported = life.reported[epoch_of(event.view)];
    reported = std::max(reported, event.view);
    if (const auto recovery = life.recoveries.find(epoch_of(event.view)); recovery != life.recoveries.end()) {
        event.require("A5-keeps-lock", report.lock.view >= LockView(recovery->second) &&
                                           (!history.byzantine || report.last_prep.view >= recovery->second));
    }
}

// ---- Losses and recoveries

void RecoveryPremises::lost_votes(std::size_t host) {
    Life& life = history_.lives[host];
    life.forgotten.merge(life.signed_in);
    life = {life.losses + 1, std::move(life.forgotten)};
    requesters_[host].stale_responses = responses_.size();
}

void RecoveryPremises::observe(std::size_t host, bool is_amnesiac, View promised, const Lock& lock) {
    std::optional<Lock>& last = requesters_[host].lock;
    if (is_amnesiac && !last) {
        lost_votes(host);
    } else if (!is_amnesiac && last) {
        recovered(host, promised, lock);
    }
    last = is_amnesiac ? std::optional(lock) : std::nullopt;
}

void RecoveryPremises::responded(std::size_t host, const consensus::RecoverAck& response) {
    const Event event{history_.on_breach, "RECOVER-ACK", host, response.proven, {}};
    check_action(history_, event);
    event.require("A3-recent", response.proven.next() >= history_.lives[host].reported[epoch_of(response.proven)]);
    responses_.push_back({host, response.nonce, response.proven});
}

// The responses that the replica has counted are not visible, so it suffices that enough suitable ones were sent.
void RecoveryPremises::recovered(std::size_t host, View promised, const Lock& lock) {
    const std::size_t fresh = requesters_[host].stale_responses;
    const auto is_high = [&](const Lock& each) { return has_responses(host, promised, fresh, view_of(each).minus(2)); };
    const auto ends_epoch = [&](const Lock& each) {
        const auto header = history_.headers.find(each.block.id);
        return header != history_.headers.end() && is_last(header->second) &&
               each.block.height > history_.epoch_of(promised).genesis.height;
    };
    const std::vector<Lock> locks = possible_locks(host, promised, lock);
    const auto fitting =
        std::ranges::find_if(locks, [&](const Lock& each) { return is_high(each) && !ends_epoch(each); });
    const Lock& held = fitting != locks.end() ? *fitting : locks.back();

    const Event event{history_.on_breach, "recovery", host, promised, held.block.height};
    history_.check_entry(event, epoch_of(promised));
    if (event.require("A3-quorum", has_responses(host, promised, 0, View(UINT64_MAX))) &&
        event.require("A3-fresh", has_responses(host, promised, fresh, View(UINT64_MAX)))) {
        event.require("A5-lock", is_high(held));
    }
    event.require("A5-certificate", is_backed(held));
    event.require("G8-end", !ends_epoch(held));
    history_.lives[host].recoveries[epoch_of(promised)] = view_of(held);
}

// Returns the locks, from the lowest, with one of which the replica has recovered since it was last observed. It may
// have taken a lock of the promised view since then. In the crash model it locks the base of every view that it enters.
std::vector<Lock> RecoveryPremises::possible_locks(std::size_t host, View promised, const Lock& now) const {
    std::vector<Lock> locks{*requesters_.at(host).lock};
    const auto& chains = history_.chains;
    for (auto chain = chains.upper_bound(view_of(locks.front())); chain != chains.end() && chain->first < promised;
         ++chain) {
        for (const BlockRef& base : chain->second.bases) {
            locks.push_back({LockView(chain->first), base});
        }
    }
    if (now.view.before(promised)) {
        locks.push_back(now);
    }
    return locks;
}

bool RecoveryPremises::has_responses(std::size_t host, View promised, std::size_t first, View limit) {
    const std::set<std::uint64_t>& nonces = requesters_[host].nonces;
    const auto has_responded = [&](std::size_t member) {
        return std::ranges::any_of(std::span(responses_).subspan(first), [&](const Response& each) {
            return each.host == member && nonces.contains(each.nonce) && epoch_of(each.proven) == epoch_of(promised) &&
                   each.proven < limit;
        });
    };
    const EpochHistory& epoch = history_.epoch_of(promised);
    return count_members(history_, epoch, has_responded) >= epoch.quorum.n - epoch.quorum.q + epoch.quorum.w;
}

// The lock may not be durable yet. Its certificate is checked when it is.
bool RecoveryPremises::is_backed(const Lock& lock) {
    const View view = view_of(lock);
    if (!history_.byzantine) {
        const PrimaryChain& chain = history_.chains[view];
        return chain.bases.contains(lock.block) || chain.proposals.contains(lock.block);
    }
    EpochHistory& epoch = history_.epoch_of(view);
    const auto has_voted = [&](std::size_t member) {
        return extends(history_.headers, epoch.replicas[member].in(view).prep, lock.block);
    };
    return count_members(history_, epoch, has_voted) >= epoch.quorum.q;
}

}  // namespace loyal::sim::premises
