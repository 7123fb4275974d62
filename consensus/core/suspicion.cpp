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
    std::ranges::nth_element(sorted, place);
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
    const auto first = std::ranges::partition_point(before_, [tick](const auto& entry) { return entry.first < tick; });
    return first == before_.end() ? 0 : total_ - first->second;
}

std::optional<std::uint64_t> LatelyAdded::reached(std::uint64_t tick, std::uint64_t amount) const {
    const std::uint64_t goal = total_ - since(tick) + amount;
    if (goal > total_) {
        return std::nullopt;
    }
    const auto after = std::ranges::partition_point(before_, [goal](const auto& entry) { return entry.second < goal; });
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

}  // namespace loyal::consensus
