// Geography describes the distances between the sites of a cluster, and the bandwidth of each site. The simulator and
// the lab both take their geographies from here. Replica i is at site i.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace loyal::faults {

struct Geography {
    static constexpr std::uint64_t round_trip_ms_max = 2'000;
    static constexpr std::uint64_t mbit_max = 100'000;
    static constexpr std::uint64_t bytes_s_per_mbit = 125'000;

    std::string name;
    // A symmetric matrix with one row per site. Its diagonal is 0.
    std::vector<std::vector<std::uint64_t>> round_trips_ms;
    // The rate of each site's uplink, and equally of its downlink, in Mbit/s. 0 means unlimited.
    std::vector<std::uint64_t> mbits;

    [[nodiscard]] std::size_t sites() const { return mbits.size(); }
    // In these two functions, site numbers beyond the last site wrap around, so that a cluster can grow.
    [[nodiscard]] std::uint64_t round_trip_ms(std::size_t a, std::size_t b) const {
        return round_trips_ms[a % sites()][b % sites()];
    }
    [[nodiscard]] std::uint64_t bytes_per_s(std::size_t site) const { return mbits[site % sites()] * bytes_s_per_mbit; }
    [[nodiscard]] std::uint64_t longest_round_trip_ms() const;
    // Returns the time that `bytes` take on the slowest uplink, or 0 if all are unlimited.
    [[nodiscard]] std::uint64_t longest_transfer_ms(std::uint64_t bytes) const;
    friend bool operator==(const Geography&, const Geography&) = default;
};

// The names that make_geography() accepts, for help texts and errors.
inline constexpr const char* geography_names = "world, far, lan, or a uniform round trip such as 80ms";

// Returns the named geography with `sites` sites, or Errc::invalid_argument with a message that lists the valid names.
// - world: Virginia, Oregon, Frankfurt, Singapore, Tokyo, Sao Paulo and Sydney, repeated in larger clusters; 50 Mbit/s
// - far: 20 ms between sites, but 250 ms to site 3, or to the last site of a smaller cluster; 50 Mbit/s
// - lan: 1 ms between sites; 1000 Mbit/s
// - a duration: that round trip between any two sites; 50 Mbit/s
[[nodiscard]] Result<Geography> make_geography(std::string_view name, std::size_t sites);

// Returns one line with the name, the round trips and the rates.
[[nodiscard]] std::string to_string(const Geography& geography);

}  // namespace loyal::faults
