#include "faults/geography.h"

#include <algorithm>
#include <array>
#include <functional>

#include "faults/fault.h"

namespace loyal::faults {
namespace {

constexpr std::uint64_t wide_area_mbit = 50, lan_mbit = 1'000;

// Approximate round trips between cloud regions, in ms.
constexpr std::array<std::array<std::uint64_t, 7>, 7> world_round_trips{{
    {0, 65, 90, 220, 145, 115, 200},    // Virginia
    {65, 0, 145, 165, 97, 175, 140},    // Oregon
    {90, 145, 0, 160, 225, 200, 250},   // Frankfurt
    {220, 165, 160, 0, 70, 300, 95},    // Singapore
    {145, 97, 225, 70, 0, 255, 105},    // Tokyo
    {115, 175, 200, 300, 255, 0, 300},  // Sao Paulo
    {200, 140, 250, 95, 105, 300, 0},   // Sydney
}};

Geography geography_of(std::string_view name, std::size_t sites, std::uint64_t mbit,
                       const std::function<std::uint64_t(std::size_t, std::size_t)>& round_trip_ms) {
    Geography geography{std::string(name), {}, std::vector<std::uint64_t>(sites, mbit)};
    for (std::size_t a = 0; a < sites; ++a) {
        auto& row = geography.round_trips_ms.emplace_back();
        for (std::size_t b = 0; b < sites; ++b) {
            row.push_back(a == b ? 0 : round_trip_ms(a, b));
        }
    }
    return geography;
}

}  // namespace

std::uint64_t Geography::longest_round_trip_ms() const {
    std::uint64_t longest = 0;
    for (const auto& row : round_trips_ms) {
        longest = std::max(longest, *std::ranges::max_element(row));
    }
    return longest;
}

std::uint64_t Geography::longest_transfer_ms(std::uint64_t bytes) const {
    std::uint64_t longest = 0;
    for (const std::uint64_t mbit : mbits) {
        longest = std::max(longest, mbit == 0 ? 0 : bytes * 1'000 / (mbit * bytes_s_per_mbit));
    }
    return longest;
}

Result<Geography> make_geography(std::string_view name, std::size_t sites) {
    if (name == "world") {
        return geography_of(name, sites, wide_area_mbit, [](std::size_t a, std::size_t b) {
            return world_round_trips.at(a % world_round_trips.size()).at(b % world_round_trips.size());
        });
    }
    if (name == "far") {
        const std::size_t far = std::min<std::size_t>(3, sites - 1);
        return geography_of(name, sites, wide_area_mbit, [far](std::size_t a, std::size_t b) -> std::uint64_t {
            return a == far || b == far ? 250 : 20;
        });
    }
    const bool is_lan = name == "lan";
    const Result<std::uint64_t> uniform_ms = is_lan ? Result<std::uint64_t>(1) : parse_duration_ms(name);
    if (!uniform_ms) {
        return fail(Errc::invalid_argument, "unknown geography " + quoted(name) + "; use " + geography_names);
    }
    if (*uniform_ms > Geography::round_trip_ms_max) {
        return fail(Errc::invalid_argument, "the round trip " + quoted(name) + " is too long; the maximum is " +
                                                std::to_string(Geography::round_trip_ms_max) + "ms");
    }
    return geography_of(name, sites, is_lan ? lan_mbit : wide_area_mbit,
                        [&](std::size_t, std::size_t) { return *uniform_ms; });
}

std::string to_string(const Geography& geography) {
    std::string text = geography.name + "; round trips in ms:";
    for (std::size_t a = 0; a < geography.sites(); ++a) {
        for (std::size_t b = a + 1; b < geography.sites(); ++b) {
            text += " " + std::to_string(a) + "-" + std::to_string(b) + "=";
            text += std::to_string(geography.round_trip_ms(a, b));
        }
    }
    text += "; Mbit/s:";
    for (const std::uint64_t mbit : geography.mbits) {
        text += " " + (mbit == 0 ? "unlimited" : std::to_string(mbit));
    }
    return text;
}

}  // namespace loyal::faults
