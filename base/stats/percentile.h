// The definition of a percentile that all printed measurements share: the nearest rank, which is the smallest sample
// that at least the given percentage of the samples do not exceed. It is always one of the samples.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/assert.h"

namespace loyal {

// Returns the rank, from 1, of a percentile among `count` sorted samples. `percent` has at most three decimals.
[[nodiscard]] inline std::uint64_t nearest_rank(std::uint64_t count, double percent) {
    LOYAL_ASSERT(count > 0 && percent >= 0 && percent <= 100, "a percentile needs samples and a percentage");
    // In floating point, a product that should be an integer can be slightly larger, and round up to the next rank.
    constexpr std::uint64_t whole = 100'000;
    const auto share = static_cast<std::uint64_t>(std::llround(percent * 1'000));
    return std::max<std::uint64_t>((count * share + whole - 1) / whole, 1);
}

// Returns a percentile of `samples`, which must not be empty. It reorders them.
template <class T>
[[nodiscard]] T percentile(std::vector<T>& samples, double percent) {
    const auto place = samples.begin() + static_cast<std::ptrdiff_t>(nearest_rank(samples.size(), percent) - 1);
    std::ranges::nth_element(samples, place);
    return *place;
}

}  // namespace loyal
