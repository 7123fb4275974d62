#include "consensus/core/suspicion.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/assert.h"
#include "base/connection_estimate.h"

namespace loyal::consensus {
namespace {

constexpr std::size_t trained_intervals = 16;
constexpr std::uint64_t clip_factor = 4;
constexpr double average_weight = 0.125;               // Weight of a new interval in the moving average.
constexpr std::uint64_t longest_interval_ms = 60'000;  // Longer intervals are capped to this in the moving average.
constexpr std::size_t tenure_samples_min = 8;
constexpr std::size_t window_samples_min = 4;
constexpr std::uint64_t growth_max = 2;        // Maximum factor by which a primary's recorded latency grows per turn.
constexpr std::uint64_t backlog_percent = 50;  // A window has a backlog if this share of its ticks had one.
constexpr std::size_t bytes_per_work = 1024;

}  // namespace

// ---- Samples

void Samples::add(std::uint64_t value) {
    if (values_.size() < capacity_) {
        values_.push_back(value);
    } else {
        sum_ -= values_[next_];
        sum_of_squares_ -= values_[next_] * values_[next_];
        values_[next_] = value;
        next_ = (next_ + 1) % capacity_;
    }
    sum_ += value;
    sum_of_squares_ += value * value;
}

void Samples::clear() {
    values_.clear();
    next_ = sum_ = sum_of_squares_ = 0;
}

std::optional<std::uint64_t> Samples::percentile(std::uint64_t percent) const {
    if (values_.empty()) {
        return std::nullopt;
    }
    std::vector<std::uint64_t> sorted = values_;
    const std::size_t rank = std::max<std::size_t>(1, (sorted.size() * percent + 99) / 100);
    LOYAL_ASSERT(rank <= sorted.size(), "a percentile must not exceed 100");
    const auto place = sorted.begin() + static_cast<std::ptrdiff_t>(rank - 1);
    std::nth_element(sorted.begin(), place, sorted.end());
    return *place;
}

double Samples::mean() const {
    return values_.empty() ? 0 : static_cast<double>(sum_) / static_cast<double>(values_.size());
}

double Samples::deviation() const {
    if (values_.size() < 2) {
        return 0;
    }
    const double average = mean();
    const double variance =
        static_cast<double>(sum_of_squares_) / static_cast<double>(values_.size()) - average * average;
    return variance > 0 ? std::sqrt(variance) : 0;
}

// ---- Phi accrual

double phi_of(double elapsed_ms, double mean_ms, double deviation_ms) {
    const double later = 0.5 * std::erfc((elapsed_ms - mean_ms) / (deviation_ms * std::sqrt(2.0)));
    return later > 0 ? std::clamp(-std::log10(later), 0.0, phi_max) : phi_max;
}

void HeartbeatWindow::restart(std::uint64_t now_ms, std::uint64_t expected_ms) {
    expected_ms_ = std::max<std::uint64_t>(1, expected_ms);
    last_ms_ = sampled_ms_ = now_ms;
    longest_ms_ = 0;
    average_ms_ = 0;
    intervals_.clear();
}

// Takes one sample per expected interval: the longest silence within it. This way a primary that proposes a thousand
// times per second trains the detector no differently from one that only sends heartbeats.
void HeartbeatWindow::arrived(std::uint64_t now_ms) {
    longest_ms_ = std::max(longest_ms_, silence_ms(now_ms));
    last_ms_ = std::max(last_ms_, now_ms);
    if (last_ms_ - sampled_ms_ < expected_ms_) {
        return;
    }
    sampled_ms_ = last_ms_;
    const auto interval = static_cast<double>(std::min(longest_ms_, longest_interval_ms));
    average_ms_ = intervals_.size() == 0 ? interval : average_ms_ + average_weight * (interval - average_ms_);
    intervals_.add(std::clamp(longest_ms_, expected_ms_, clip_factor * expected_ms_));
    longest_ms_ = 0;
}

bool HeartbeatWindow::trained() const {
    return intervals_.size() >= trained_intervals;
}

double HeartbeatWindow::phi(std::uint64_t now_ms) const {
    const auto expected = static_cast<double>(expected_ms_);
    const double mean = trained() ? intervals_.mean() : expected;
    const double deviation = trained() ? std::max(expected, intervals_.deviation()) : expected;
    return phi_of(static_cast<double>(silence_ms(now_ms)), mean, deviation);
}

// ---- Statistics of primaries

PrimaryStats::PrimaryStats(const Limits& limits) : limits_(limits), records_(limits.replicas) {}

void PrimaryStats::begin_tenure(ReplicaIndex primary, std::uint64_t now_ms) {
    end_tenure();
    primary_ = primary;
    tenure_latencies_.clear();
    best_rate_ = 0;
    had_backlog_ = low_throughput_ = false;
    slow_windows_ = 0;
    last_slow_ = Slow::no;
    close_window(now_ms);
}

// A primary's recorded latency at most doubles from one turn to the next, starting from order_latency_ms, but drops
// immediately. This limits how far a network attack on a correct primary can inflate later timeouts (the attack
// described for Prime).
void PrimaryStats::end_tenure() {
    if (!primary_) {
        return;
    }
    Record& record = records_.at(primary_->value);
    if (tenure_latencies_.size() >= tenure_samples_min) {
        const std::uint64_t before = std::max(limits_.order_latency_ms + distance_ms_, record.latency_ms.value_or(0));
        record.latency_ms = std::min(*tenure_latencies_.percentile(90), growth_max * before);
    }
    // Without a backlog the clients determine the throughput, so a low rate in such a turn does not lower the recorded
    // rate.
    record.last_rate = best_rate_;
    record.rate = had_backlog_ ? best_rate_ : std::max(record.rate, best_rate_);
}

void PrimaryStats::ordered(std::uint64_t latency_ms) {
    const std::uint64_t sample = std::min(latency_ms, limits_.order_latency_max_ms);
    tenure_latencies_.add(sample);
    window_latencies_.add(sample);
}

void PrimaryStats::committed(std::uint64_t work) {
    window_work_ += work;
}

void PrimaryStats::waiting(bool backlog) {
    ++ticks_;
    backlog_ticks_ += backlog ? 1 : 0;
}

void PrimaryStats::close_window(std::uint64_t now_ms) {
    window_began_ms_ = now_ms;
    window_latencies_.clear();
    window_work_ = ticks_ = backlog_ticks_ = 0;
}

PrimaryStats::Slow PrimaryStats::check(std::uint64_t now_ms) {
    if (!primary_ || now_ms - window_began_ms_ < window_ms) {
        return Slow::no;
    }
    const std::uint64_t rate = window_work_ * 1'000 / (now_ms - window_began_ms_);
    const bool backlog = ticks_ > 0 && backlog_ticks_ * 100 >= ticks_ * backlog_percent;
    const std::uint64_t normal_ms = normal_latency_ms(*primary_);
    const bool judged = window_latencies_.size() >= window_samples_min;
    const auto last = of_others(*primary_, [](const Limits&, const Record& record) { return record.last_rate; });
    low_throughput_ = 2 * rate < last.at(last.size() - 1 - std::min(limits_.faults, last.size() - 1));
    Slow slow = Slow::no;
    if (judged && *window_latencies_.percentile(50) > slow_factor * normal_ms) {
        slow = Slow::late;
    } else if (backlog && 2 * rate < expected_rate(*primary_)) {
        slow = Slow::few;
    }
    if (slow != Slow::no) {
        ++slow_windows_;
        last_slow_ = slow;
    } else if (judged || backlog || window_work_ > 0) {
        slow_windows_ = 0;
    }
    best_rate_ = std::max(best_rate_, rate);
    had_backlog_ = had_backlog_ || backlog;
    close_window(now_ms);
    return slow != Slow::no && slow_windows_ >= slow_windows_max ? last_slow_ : Slow::no;
}

std::vector<std::uint64_t> PrimaryStats::of_others(ReplicaIndex primary,
                                                   std::uint64_t (*value)(const Limits&, const Record&)) const {
    std::vector<std::uint64_t> values;
    for (std::size_t i = 0; i < records_.size(); ++i) {
        if (i != primary.value) {
            values.push_back(value(limits_, records_[i]));
        }
    }
    std::sort(values.begin(), values.end());
    return values;
}

std::uint64_t PrimaryStats::expected_latency_ms(ReplicaIndex primary) const {
    if (limits_.own_samples_count && primary_ == primary && tenure_latencies_.size() >= tenure_samples_min) {
        return *tenure_latencies_.percentile(90);
    }
    const auto values = of_others(primary, [](const Limits& limits, const Record& record) {
        return record.latency_ms.value_or(limits.order_latency_ms);
    });
    return values.at(std::min(limits_.faults, values.size() - 1));
}

std::uint64_t PrimaryStats::normal_latency_ms(ReplicaIndex primary) const {
    return std::max(limits_.order_latency_ms + distance_ms_, expected_latency_ms(primary));
}

std::uint64_t PrimaryStats::expected_rate(ReplicaIndex primary) const {
    const auto values = of_others(primary, [](const Limits&, const Record& record) { return record.rate; });
    return values.at(values.size() - 1 - std::min(limits_.faults, values.size() - 1));
}

std::optional<std::uint64_t> PrimaryStats::latency_ms(ReplicaIndex primary) const {
    return records_.at(primary.value).latency_ms;
}

// ---- Work

std::uint64_t WorkMeter::work_of(const ClientId& client, SessionId session, Seq first, std::size_t count,
                                 std::size_t bytes) {
    const Key key{client, session};
    auto place = reached_.find(key);
    if (place == reached_.end()) {
        if (order_.size() >= sessions_max) {
            reached_.erase(order_.front());
            order_.pop_front();
        }
        place = reached_.emplace(key, 0).first;
        order_.push_back(key);
        LOYAL_ASSERT(order_.size() == reached_.size(), "every session must be queued once for eviction");
    }
    const std::uint64_t end = first.value + count;
    if (end <= place->second) {
        return 0;
    }
    const std::uint64_t fresh = std::min<std::uint64_t>(count, end - place->second);
    place->second = end;
    return fresh + bytes / bytes_per_work;
}

// ---- Sums

void LatelyAdded::add(std::uint64_t tick, std::uint64_t amount) {
    LOYAL_ASSERT(before_.empty() || before_.back().first <= tick, "the history must stay sorted by tick");
    if (before_.empty() || before_.back().first != tick) {
        before_.emplace_back(tick, total_);
    }
    total_ += amount;
    if (before_.size() > ticks_max) {
        before_.pop_front();
    }
}

std::uint64_t LatelyAdded::since(std::uint64_t tick) const {
    const auto first =
        std::partition_point(before_.begin(), before_.end(), [tick](const auto& entry) { return entry.first < tick; });
    return first == before_.end() ? 0 : total_ - first->second;
}

std::optional<std::uint64_t> LatelyAdded::reached(std::uint64_t tick, std::uint64_t amount) const {
    const std::uint64_t goal = total_ - since(tick) + amount;
    if (goal > total_) {
        return std::nullopt;
    }
    const auto after =
        std::partition_point(before_.begin(), before_.end(), [goal](const auto& entry) { return entry.second < goal; });
    LOYAL_ASSERT(after != before_.begin(), "the amount must be at least 1");
    return std::prev(after)->first;
}

// ---- Voting times

void RecentPeak::add(std::uint64_t value, std::uint64_t now_ms) {
    if (now_ms - period_began_ms_ >= period_ms) {
        previous_ = std::exchange(current_, 0);
        period_began_ms_ = now_ms;
    }
    current_ = std::max(current_, value);
}

// Two periods of fast commits under any primary lower all entries, because they show what the cluster can do now. A
// primary's own fast commits lower its entry too. With short turns, a Byzantine primary could otherwise keep `recent_`
// high, and with it a single slow commit of a correct primary.
void VotingTimes::add(ReplicaIndex primary, std::uint64_t ms, std::uint64_t now_ms) {
    LOYAL_ASSERT(faults_ < longest_ms_.size(), "T8: there must be f+1 primaries");
    latest_ms_ = ms;
    recent_.add(ms, now_ms);
    RecentPeak& own = recent_of_.at(primary.value);
    own.add(ms, now_ms);
    longest_ms_.at(primary.value) = std::min(std::max(longest_ms_.at(primary.value), ms), own.value());
    for (std::uint64_t& each : longest_ms_) {
        each = std::min(each, recent_.value());
    }
    confirmed_ms_ = recent_.value() == 0 ? 0 : nth_smallest(longest_ms_, longest_ms_.size() - faults_);
}

// ---- Suspects

void Suspects::deposed(ReplicaIndex primary) {
    ++deposed_.at(primary.value);
    std::erase(recent_, primary);
    recent_.push_front(primary);
    if (recent_.size() > faults_) {
        recent_.pop_back();
    }
}

void Suspects::cleared(ReplicaIndex primary) {
    std::erase(recent_, primary);
}

bool Suspects::suspected(ReplicaIndex primary) const {
    return std::find(recent_.begin(), recent_.end(), primary) != recent_.end();
}

// A voting phase takes one message delay plus one log sync, so its duration minus the median sync time estimates half a
// round trip.
std::uint64_t Suspects::first_timeout_ms(std::uint64_t unknown_ms) const {
    const auto phase = phases_.percentile(90);
    const std::uint64_t usual_sync = syncs_.percentile(50).value_or(0);
    const std::uint64_t half_trip = phase ? *phase - std::min(*phase, usual_sync) : unknown_ms;
    return 2 * 2 * half_trip + 4 * syncs_.percentile(99).value_or(unknown_ms);
}

}  // namespace loyal::consensus
