#include "consensus/core/turnaround.h"

#include <algorithm>

#include "base/assert.h"
#include "base/limits.h"

namespace loyal::consensus {
namespace {

constexpr std::size_t open_samples_max = 16;
constexpr std::size_t turn_samples_min = 8;
// A correct primary may wait for its previous block, and voting times vary from block to block.
constexpr std::uint64_t voting_rounds_allowed = 3;
// Generous costs of verifying an envelope and of handling an operation, which delay a block before it is accepted.
constexpr std::uint64_t envelope_cost_us = 150, operation_cost_us = 20;
// Clients can keep a host busy, so there is a limit to how far its slowness raises those costs.
constexpr std::uint64_t slowdown_percent_max = 1'000;
// A sample that exceeds its limit by less than the first margin is noise. One that exceeds it by less than the second
// counts only partly, so that a busy host needs far longer to look slow than a primary that stalls on purpose.
constexpr std::uint64_t noise_ms = 5, clearly_slow_ms = 10;
constexpr std::uint64_t slightly_slow_percent = 40;
// The bucket leaks this share of the elapsed time, which is how often a primary may be slow without consequence.
constexpr std::uint64_t leak_percent = 20;
constexpr std::uint64_t slow_ms_max = 800, slow_ms_max_on_trial = 300;
// A verdict lasts long enough for the other backup replicas to reach theirs. Throughput is measured over the
// same time.
constexpr std::uint64_t verdict_lasts_ms = 2'000;

// Returns the allowance that a log write of `sync_ms` and a voting time of `voting_ms` justify. Each of the two voting
// rounds needs a log write.
std::uint64_t allowance_for(Turnaround::Allowance most, std::uint64_t sync_ms, std::uint64_t voting_ms) {
    return std::max(std::min(most.disk_ms, 2 * sync_ms), std::min(most.votes_ms, voting_rounds_allowed * voting_ms));
}

}  // namespace

void Turnaround::begin_turn(ReplicaIndex primary) {
    if (latencies_ms_.size() >= turn_samples_min) {
        usual_ms_.at(primary_.value) = latencies_ms_.percentile(50);
    }
    primary_ = primary;
    best_work_.at(primary.value) = 0;
    work_ = {};
    open_.clear();
    uncommitted_.clear();
    latencies_ms_.clear();
    wasted_.reset();
    slow_ms_ = slow_until_tick_ = 0;
}

void Turnaround::host_slowdown(std::uint64_t percent) {
    slowdown_percent_ = std::clamp<std::uint64_t>(percent, 100, slowdown_percent_max);
}

void Turnaround::syncing(std::uint64_t ms) {
    for (Sample& sample : open_) {
        sample.sync_ms = std::max(sample.sync_ms, ms);
    }
    for (Uncommitted& block : uncommitted_) {
        block.sync_ms = std::max(block.sync_ms, ms);
    }
}

// Starts timing a relayed envelope. An envelope that is never proposed does not count here: either it has become
// invalid, or the fairness timeout covers it (T5). Nor does an envelope that waits behind earlier relays, because its
// delay would measure this replica's uplink.
void Turnaround::relayed(const Envelope& envelope, const EnvelopePool& pool, Instant now) {
    excuse_wasted_relays(pool);
    std::erase_if(open_, [&](const Sample& sample) { return pool.find(sample.envelope) == nullptr; });
    const auto is_same = [&](const Sample& sample) { return sample.envelope == envelope.digest; };
    if (!pool.is_congested() && open_.size() < open_samples_max && std::ranges::none_of(open_, is_same)) {
        // The local write of an uncommitted block may be complete while the primary still waits for the other disks.
        const std::uint64_t sync_ms = uncommitted_.empty() ? 0 : uncommitted_.front().sync_ms;
        open_.push_back({envelope.digest, now, excused_us_, bytes_, sync_ms, 0});
    }
}

// Excuses the time spent on relays that became obsolete, which the primary may have verified without proposing them.
// The primary divides its time fairly, so for each such relay it may also have verified one from every other backup
// replica, and as many envelopes from clients.
void Turnaround::excuse_wasted_relays(const EnvelopePool& pool) {
    const EnvelopePool::Wasted wasted = pool.wasted_relays();
    const EnvelopePool::Wasted before = std::exchange(wasted_, wasted).value_or(wasted);
    excuse_work((wasted.envelopes - before.envelopes) * 2 * (setup_.quorum.n - 1) * envelope_cost_us);
    bytes_ += wasted.bytes - before.bytes;
}

void Turnaround::accepted(const Block& block, const EnvelopePool& pool, bool on_trial, Allowance most, Instant now) {
    excuse_wasted_relays(pool);
    uncommitted_.push_back(
        {block.header.height, now, 0, std::ranges::none_of(uncommitted_, &Uncommitted::is_measured)});
    std::size_t operations = 0;
    for (const Envelope& envelope : block.envelopes) {
        operations += envelope.count;
    }
    bytes_ += block.header.body_bytes;
    work_.add(now.tick, operations + block.header.body_bytes / 1'024);
    recent_work_ = work_.since(now.tick - std::min(now.tick, setup_.ticks_of(verdict_lasts_ms)));
    best_work_.at(primary_.value) = std::max(best_work_.at(primary_.value), recent_work_);
    excuse_work(block.envelopes.size() * envelope_cost_us + operations * operation_cost_us);
    // A full block also makes the requests behind it wait for another round of votes.
    if (operations >= limits::block_ops_target || 2 * block.header.body_bytes >= limits::body_bytes_target) {
        excused_us_ += static_cast<std::uint64_t>(voting_ms_.mean() * 1'000);
    }
    std::erase_if(open_, [&](const Sample& sample) {
        const bool proposed = std::ranges::contains(block.envelopes, sample.envelope, &Envelope::digest);
        if (proposed && voting_ms_.size() > 0) {
            evaluate_sample(sample, on_trial, most, now);
        }
        return proposed;
    });
}

void Turnaround::committed(Height height, Instant now) {
    for (; !uncommitted_.empty() && uncommitted_.front().height <= height; uncommitted_.pop_front()) {
        const Uncommitted& block = uncommitted_.front();
        const std::uint64_t ms = std::min(setup_.elapsed_ms(block.accepted, now), setup_.options.progress_max_ms);
        for (Sample& sample : open_) {
            sample.voting_ms = std::max(sample.voting_ms, ms);
        }
        if (block.is_measured) {
            last_voting_ms_ = ms;
            voting_ms_.add(ms);
            voting_sync_ms_.add(block.sync_ms);
        }
    }
}

// Returns the (f+1)-th best result of the other primaries, which f Byzantine replicas cannot push below that of a
// correct one. Returns nullopt until that many have been measured.
std::optional<std::uint64_t> Turnaround::usual_of_others_ms() const {
    std::vector<std::uint64_t> values;
    for (std::size_t i = 0; i < usual_ms_.size(); ++i) {
        if (usual_ms_[i] && i != primary_.value) {
            values.push_back(*usual_ms_[i]);
        }
    }
    return values.size() >= setup_.quorum.w ? std::optional(nth_smallest(values, setup_.quorum.w)) : std::nullopt;
}

void Turnaround::evaluate_sample(const Sample& sample, bool on_trial, Allowance most, Instant now) {
    LOYAL_ASSERT(sample.excused_us <= excused_us_ && sample.bytes <= bytes_,
                 "the running totals must not decrease while a sample is open");
    const auto less = [](std::uint64_t ms, std::uint64_t by_ms) { return ms - std::min(ms, by_ms); };
    const std::uint64_t waited_ms = setup_.elapsed_ms(sample.relayed, now);
    const std::uint64_t with_transfer_ms = less(waited_ms, (excused_us_ - sample.excused_us) / 1'000);
    const std::uint64_t transfer_ms = (bytes_ - sample.bytes) / distances_.shared_bytes_per_ms(primary_);
    const std::uint64_t turnaround_ms = less(with_transfer_ms, transfer_ms);
    const auto voting_ms = static_cast<std::uint64_t>(voting_ms_.mean());
    latencies_ms_.add(std::min(turnaround_ms + voting_ms, setup_.options.progress_max_ms));

    // The primary proposes once its previous block is prepared, so the votes that it waited for may not be complete.
    const std::uint64_t overlapping_votes_ms =
        std::max(sample.voting_ms, setup_.elapsed_ms(uncommitted_.front().accepted, now));
    // If the local disk has stalled recently, those votes may be waiting for such a stall of another disk.
    const std::uint64_t allowance_ms =
        allowance_for({most.disk_ms, std::max(most.disk_ms, most.votes_ms)}, sample.sync_ms, overlapping_votes_ms);
    // When the whole network suddenly becomes slow, the mean follows too late.
    const auto rounds_ms = static_cast<std::uint64_t>(voting_rounds_allowed * voting_ms_.mean());
    const std::uint64_t limit_ms =
        std::max({rounds_ms, voting_rounds_allowed * last_voting_ms_, allowance_ms}) + 2 * distances_.quorum_ms();
    needs_rates_ = needs_rates_ || (with_transfer_ms > limit_ms + noise_ms && bytes_ - sample.bytes >= 1'024);
    // A primary can also delay the votes, by sending its proposals to some replicas late. That shows only in comparison
    // with other primaries. More load raises the latency too, but then the throughput is not low. Byzantine backup
    // replicas can make a quorum depend on distant members in this turn only, so the limit allows for that.
    const auto usual_ms = usual_of_others_ms();
    // The mean voting time includes blocks from before the sample, so their delays count too. Slow votes are no excuse
    // here unless f+1 primaries have confirmed them.
    const std::uint64_t with_voting_ms =
        allowance_for(most, std::max(sample.sync_ms, static_cast<std::uint64_t>(voting_sync_ms_.mean())),
                      std::max(overlapping_votes_ms, voting_ms));
    const bool is_worse =
        usual_ms &&
        turnaround_ms + voting_ms > 2 * (*usual_ms + distances_.reach_ms(primary_) + with_voting_ms) + noise_ms &&
        (on_trial || 2 * recent_work_ < nth_smallest(best_work_, setup_.quorum.n - setup_.quorum.f));
    if (turnaround_ms > limit_ms + clearly_slow_ms) {
        charge(waited_ms, 100, on_trial, now.tick);
    } else if (turnaround_ms > limit_ms + noise_ms || is_worse) {
        charge(waited_ms + voting_ms, on_trial ? 100 : slightly_slow_percent, on_trial, now.tick);
    }
}

// A sample stands for its own wait and for the interval since the previous sample. Overlapping samples count once, and
// one sample never fills more than half of the bucket, so that a single pause does not replace a primary.
void Turnaround::charge(std::uint64_t waited_ms, std::uint64_t percent, bool on_trial, std::uint64_t tick) {
    const std::uint64_t most_ms = on_trial ? slow_ms_max_on_trial : slow_ms_max;
    const std::uint64_t since_ms = setup_.ms_of(tick - std::exchange(charged_tick_, tick));
    const std::uint64_t covered_ms = std::min(since_ms, waited_ms + 2 * setup_.options.heartbeat_ms);
    const std::uint64_t added_ms = std::min(covered_ms * (percent - leak_percent) / 100, most_ms / 2);
    slow_ms_ -= std::min(slow_ms_, (since_ms - covered_ms) * leak_percent / 100);
    slow_ms_ = std::min(slow_ms_ + added_ms, most_ms + 1);
    if (slow_ms_ > most_ms) {
        slow_until_tick_ = tick + setup_.ticks_of(verdict_lasts_ms);
    }
}

}  // namespace loyal::consensus
