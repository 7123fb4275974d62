#include "base/connection_estimate.h"

#include <algorithm>

namespace loyal {
namespace {

// A rate sample covers at least this many bytes or this much time, because single reads from a socket come in bursts.
constexpr std::uint64_t rate_sample_bytes = 64U << 10U;
constexpr std::uint64_t rate_sample_us = 250'000;
constexpr std::uint64_t transfer_sample_max = std::uint64_t{1} << 32U;  // Keeps the arithmetic from overflowing.
constexpr std::uint64_t megabyte = 1'000'000;

// Converts bytes per millisecond to microseconds per megabyte, or the reverse.
constexpr std::uint64_t inverse_of(std::uint64_t rate) {
    return megabyte * 1'000 / rate;
}

}  // namespace

void ConnectionEstimate::add_round_trip(std::uint64_t elapsed_us) {
    const std::uint64_t sample = std::min(elapsed_us, round_trip_us_max);
    const bool is_first = round_trips_ == 0;
    recent_us_[round_trips_++ % recent_us_.size()] = static_cast<std::uint32_t>(sample);
    const std::uint64_t error = std::max(sample, smoothed_us_) - std::min(sample, smoothed_us_);
    deviation_us_ = is_first ? sample / 2 : (3 * deviation_us_ + error) / 4;
    smoothed_us_ = is_first ? sample : (7 * smoothed_us_ + sample) / 8;
    // Clamp the average to the recent samples, so that it follows a lasting latency change within one ring buffer.
    const auto filled = static_cast<std::ptrdiff_t>(std::min<std::uint64_t>(round_trips_, recent_us_.size()));
    const auto [least, most] = std::minmax_element(recent_us_.begin(), recent_us_.begin() + filled);
    smoothed_us_ = std::clamp<std::uint64_t>(smoothed_us_, *least, *most);
}

std::uint64_t ConnectionEstimate::least_us() const {
    const auto filled = static_cast<std::ptrdiff_t>(std::min<std::uint64_t>(round_trips_, recent_us_.size()));
    return filled == 0 ? 0 : *std::min_element(recent_us_.begin(), recent_us_.begin() + filled);
}

void ConnectionEstimate::add_transfer(std::uint64_t bytes, std::uint64_t elapsed_us) {
    pending_bytes_ += std::min(bytes, transfer_sample_max);
    pending_us_ += std::min(elapsed_us, transfer_sample_max);
    if (pending_bytes_ == 0 || (pending_bytes_ < rate_sample_bytes && pending_us_ < rate_sample_us)) {
        return;
    }
    const std::uint64_t sample = std::clamp(pending_us_ * megabyte / pending_bytes_, inverse_of(bytes_per_ms_most),
                                            inverse_of(bytes_per_ms_least));
    us_per_megabyte_ = us_per_megabyte_ == 0 ? sample : (3 * us_per_megabyte_ + sample) / 4;
    pending_bytes_ = pending_us_ = 0;
}

std::optional<std::uint64_t> ConnectionEstimate::bytes_per_ms() const {
    return us_per_megabyte_ == 0 ? std::nullopt : std::optional(inverse_of(us_per_megabyte_));
}

std::uint64_t nth_smallest(std::vector<std::uint64_t> values, std::size_t rank) {
    if (values.empty() || rank == 0) {
        return 0;
    }
    const auto place = values.begin() + static_cast<std::ptrdiff_t>(std::min(rank, values.size()) - 1);
    std::ranges::nth_element(values, place);
    return *place;
}

}  // namespace loyal
