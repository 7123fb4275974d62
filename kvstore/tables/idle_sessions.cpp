#include "kvstore/tables/idle_sessions.h"

#include <algorithm>

#include "crypto/canonical.h"

namespace loyal::kvstore {

Result<IdleSessions> IdleSessions::decode(ByteView content) {
    crypto::CanonicalReader in(content);
    IdleSessions idle;
    while (in.ok() && in.left() > 0) {
        idle.readings_.push_back({consensus::Hlc(in.number<std::uint64_t>()), in.number<std::uint64_t>()});
    }
    if (!in.finish()) {
        return fail(Errc::corrupted, "the state's record of session times is malformed");
    }
    return idle;
}

std::optional<Bytes> IdleSessions::take_reading(const StateMeta& now, consensus::Hlc last_executed) {
    constexpr std::uint64_t interval_ms = 60'000;
    const Reading last = readings_.empty() ? Reading() : readings_.back();
    if (last_executed <= last.timestamp || now.lease_clock_ms < last.lease_clock_ms + interval_ms) {
        return std::nullopt;
    }
    const consensus::Hlc oldest_needed = cutoff(now).value_or(consensus::Hlc());
    std::erase_if(readings_, [&](const Reading& each) { return each.timestamp < oldest_needed; });
    readings_.push_back({now.hlc, now.lease_clock_ms});
    crypto::CanonicalWriter out;
    for (const Reading& each : readings_) {
        out.numbers(each.timestamp.packed, each.lease_clock_ms);
    }
    return out.take();
}

std::optional<consensus::Hlc> IdleSessions::cutoff(const StateMeta& now) const {
    const auto old = std::find_if(readings_.rbegin(), readings_.rend(), [&](const Reading& each) {
        return each.lease_clock_ms + limits::session_horizon_ms < now.lease_clock_ms;
    });
    return old == readings_.rend() ? std::nullopt : std::optional(old->timestamp);
}

}  // namespace loyal::kvstore
