// Defines the workload of `loyal bench`: the operation mix, the key distribution (uniform or Zipf), and the contents of
// keys and values. All randomness comes from the caller's seeded generator, which only one thread may use at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "cli/terminal/failure.h"

namespace loyal::cli {

struct Mix {
    bool cas = false;
    // Percentage of operations that are reads; the rest are puts. A compare-and-set workload ignores it.
    unsigned read_percent = 0;
};
// Parses the value of --mix: "write", "read", "cas", or READS/WRITES as two percentages that add up to 100.
[[nodiscard]] Answer<Mix> parse_mix(const std::string& text);

// Picks random key indexes with a Zipf distribution, so that a few keys are hot. Indexes start at 0, and the
// probability of index i is proportional to 1/(i+1)^theta. Sampling inverts the exact cumulative distribution.
class KeyChooser {
 public:
    // `theta` is the Zipf exponent; 0 selects a uniform distribution.
    KeyChooser(std::uint64_t keys, double theta);
    template <class Random>
    [[nodiscard]] std::uint64_t operator()(Random& random) const {
        return at(std::uniform_real_distribution<double>(0.0, 1.0)(random));
    }
    // Returns the key index that the uniform random number `position`, in [0, 1), selects. Keys with a higher
    // probability cover a larger part of that interval.
    [[nodiscard]] std::uint64_t at(double position) const;

 private:
    std::uint64_t keys_;
    std::vector<double> cumulative_;
};

struct WorkloadShape {
    std::string prefix;
    std::uint64_t keys = 10'000;
    std::size_t key_bytes = 64;
    std::size_t value_bytes = 256;
};
// Returns the benchmark key with the given index. It consists of the key prefix and the index, which is zero-padded so
// that the key has the configured length.
[[nodiscard]] std::string key_text(const WorkloadShape& shape, std::uint64_t index);
// Returns the value that the benchmark writes when the simulated user `caller` makes its write number `count`. The
// value has the configured size. It is unique to this write, provided that the size is at least unique_value_bytes_min.
[[nodiscard]] std::string value_text(const WorkloadShape& shape, std::uint64_t caller, std::uint64_t count);
inline constexpr std::size_t unique_value_bytes_min = 24;
// Returns the key prefix followed by the zeros with which all benchmark keys are padded.
[[nodiscard]] std::string padded_prefix(const WorkloadShape& shape);
// Returns true if a key below the prefix and its value have the forms of key_text() and value_text().
[[nodiscard]] bool is_bench_record(const WorkloadShape& shape, std::string_view key, std::string_view value);

}  // namespace loyal::cli
