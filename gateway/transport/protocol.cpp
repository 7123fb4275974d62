#include "gateway/transport/protocol.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text/numbers.h"

namespace loyal::gateway {

Reply<std::uint64_t> timeout_ms_of(std::string_view header) {
    // Ten years. A longer timeout could overflow the clock.
    constexpr std::uint64_t timeout_ms_max = 3'650ULL * 86'400'000;
    const auto [number, unit] = parse_leading_number<std::uint32_t>(header);
    std::uint64_t ms = number.value_or(0);
    switch (number && unit.size() == 1 ? unit.front() : ' ') {
        case 'H': ms *= 3'600'000; break;
        case 'M': ms *= 60'000; break;
        case 'S': ms *= 1'000; break;
        case 'm': break;
        case 'u': ms = ms / 1'000 + 1; break;
        case 'n': ms = ms / 1'000'000 + 1; break;
        default: return refuse(Code::internal, "malformed grpc-timeout: expected a number and a unit, such as 500m");
    }
    return std::clamp<std::uint64_t>(ms, 1, timeout_ms_max);
}

Ending request_too_large(std::uint64_t bytes, std::size_t bytes_max, bool after_decompression) {
    return {Code::resource_exhausted, fmt::format("grpc: received message {}larger than max ({} vs. {})",
                                                  after_decompression ? "after decompression " : "", bytes, bytes_max)};
}

}  // namespace loyal::gateway
