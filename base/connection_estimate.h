// ConnectionEstimate holds the measured round-trip time and transfer rate of one connection. Replicas and clients
// derive their timeouts and retries from it (docs/internals/protocol/network.md).
//
// The other side can delay its messages at will, so every sample is clamped. A timeout that protects against the other
// side must also combine the estimates of several connections (see nth_smallest). The class reads no clock.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace loyal {

class ConnectionEstimate {
 public:
    // A longer round trip counts as this long, which bounds the timeouts that follow from it.
    static constexpr std::uint64_t round_trip_us_max = 2'000'000;
    // The payload rate of the slowest supported uplink, 10 Mbit/s. All connections of a host share it.
    static constexpr std::uint64_t uplink_bytes_per_ms_min = 1'000;
    // The range to which a measured rate is clamped.
    static constexpr std::uint64_t bytes_per_ms_least = 16, bytes_per_ms_most = 1'000'000;

    // Records the time from a small request to its response.
    void add_round_trip(std::uint64_t elapsed_us);
    // Records that `bytes` arrived in `elapsed_us`, during which the sender always had data to send.
    void add_transfer(std::uint64_t bytes, std::uint64_t elapsed_us);

    [[nodiscard]] bool has_round_trip() const { return round_trips_ > 0; }
    // The next three functions return 0 until a round trip has been measured.
    // Returns the shortest recent round trip, which reflects the distance and not the load.
    [[nodiscard]] std::uint64_t least_us() const;
    // Returns the smoothed round-trip time (SRTT in RFC 6298).
    [[nodiscard]] std::uint64_t smoothed_us() const { return smoothed_us_; }
    // Returns the time after which a response is overdue: the smoothed round trip plus four mean deviations.
    [[nodiscard]] std::uint64_t overdue_us() const {
        return std::min(smoothed_us_ + 4 * deviation_us_, 2 * round_trip_us_max);
    }
    // Returns the smoothed transfer rate, or nullopt until enough data has arrived to measure it.
    [[nodiscard]] std::optional<std::uint64_t> bytes_per_ms() const;

 private:
    std::array<std::uint32_t, 8> recent_us_{};  // Ring buffer of the latest round trips.
    std::uint64_t round_trips_ = 0;
    std::uint64_t smoothed_us_ = 0, deviation_us_ = 0;
    // The transfers that are not part of a rate sample yet.
    std::uint64_t pending_bytes_ = 0, pending_us_ = 0;
    // The smoothed inverse of the rate, or 0 if unknown. Averaging the inverse keeps bursts from inflating the rate.
    std::uint64_t us_per_megabyte_ = 0;
};

// Returns the `rank`-th smallest value, counting from 1, or the largest if there are fewer. Returns 0 if `values` is
// empty or `rank` is 0. With rank f+1, f faulty senders cannot push the result below every correct value.
[[nodiscard]] std::uint64_t nth_smallest(std::vector<std::uint64_t> values, std::size_t rank);

}  // namespace loyal
