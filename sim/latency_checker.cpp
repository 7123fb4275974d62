#include "sim/latency_checker.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/connection_estimate.h"
#include "sim/bound_checker.h"

namespace loyal::sim {
namespace {

// If the settings make a turn too short for the work, each doubling of its deadline takes f+1 turns (L5).
TimeUs for_doublings(const Scenario& scenario, TimeUs work) {
    TimeUs sum = 0;
    for (TimeUs turn = turn_deadline_us(scenario).value_or(2 * work); 2 * turn < 3 * work; turn *= 2) {
        sum += (scenario.quorum().f + 1) * turn;
    }
    return sum;
}

}  // namespace

void LatencyChecker::rogue_request(std::size_t bytes, TimeUs now) {
    const TimeUs cost = scenario_.execute_us + disturbances_.write_us(bytes) - disturbances_.write_us(0);
    rogue_work_.push_back({std::max(now, rogue_work_.empty() ? 0 : rogue_work_.back().ends) + cost, rogue_total_});
    rogue_total_ += cost;
}

TimeUs LatencyChecker::for_rogues(TimeUs start) const {
    const auto first = std::ranges::lower_bound(rogue_work_, start, {}, &RogueWork::ends);
    return first == rogue_work_.end() ? 0 : rogue_total_ - first->before;
}

// The client waits once before it sends to all replicas, which wait before they relay (W3, C2). A faulty replica can
// also spoil both rounds of a read (R4). The waits double, so the one that is running at `start` is at most as long as
// the earlier ones together. The first wait follows the latency of earlier writes (W3), which matters if a disturbance
// has dropped the request.
TimeUs LatencyChecker::for_clients(const ClientLatency& client, TimeUs start) const {
    const TimeUs wait = 4 * scenario_.workload.retry_ms * ms + 5 * disturbances_.round_trip_us();
    const TimeUs relay = (scenario_.core.order_latency_ms + scenario_.core.tick_ms) * ms;
    const TimeUs age = start - client.since;
    const TimeUs first_wait = age == 0 ? 0 : 3 * std::min(client.longest, ConnectionEstimate::round_trip_us_max) / 2;
    const TimeUs running = std::max(std::min(age, 8 * wait), first_wait - std::min(first_wait, age));
    return (disturbances_.had_faulty_replica(start) ? 3 : 1) * wait + relay + running;
}

// A faulty primary can delay its NEW-VIEW for one timeout (T6). It can then stop for another (T1, T4), or ignore the
// request for four if it is Byzantine (T5). A view change follows. Each primary counts once, because the operation must
// complete before that primary's next turn.
TimeUs LatencyChecker::for_primaries(TimeUs start) const {
    const TimeUs view_change = disturbances_.write_us(scenario_.workload.bytes_in_flight());
    TimeUs sum = 0;
    for (const auto& [host, turns] : disturbances_.faulty_turns()) {
        TimeUs longest = 0;
        for (auto turn = turns.rbegin(); turn != turns.rend() && turn->until >= start; ++turn) {
            longest = std::max(longest, (turn->is_byzantine ? 5 : 2) * turn->timeout + view_change);
        }
        sum += longest;
    }
    return sum;
}

Finding LatencyChecker::waits(std::size_t client, TimeUs since, TimeUs from, TimeUs now) {
    ClientLatency& latency = clients_[client];
    latency = {since, now - since,
               since == latency.since ? latency.longest : std::max(latency.longest, latency.pending)};
    const std::optional<TimeUs> ended = disturbances_.ended();
    const TimeUs start = std::max({since, from, ended.value_or(0), disturbances_.clients_ended()});
    if (start >= now) {
        return std::nullopt;
    }
    const TimeUs settled = ended ? *ended + disturbances_.aftermath() : 0;
    const TimeUs aftermath = settled - std::min(settled, start);
    // A planned view change can abort the write. If a recovery keeps doing so, the views double until one is long
    // enough (A4). The aborted attempts take less than two writes together.
    const TimeUs write = disturbances_.write_us(scenario_.workload.bytes_in_flight()), rogues = for_rogues(start);
    const TimeUs writes = 3 * write + rogues + for_doublings(scenario_, write + rogues);
    const TimeUs clients = for_clients(latency, start), primaries = for_primaries(start);
    const TimeUs bound = writes + clients + primaries + aftermath;
    const double share = static_cast<double>(now - start) / static_cast<double>(bound);
    closest_ = std::max(closest_, share);
    if (now - start <= bound) {
        return std::nullopt;
    }
    return fmt::format(
        "LIVENESS: a request of client {} has been pending for {} ms, longer than the faults justify\n  from {} ms on, "
        "they justify {} ms for writes, {} ms for retries, {} ms for faulty primaries and {} ms after a disturbance",
        client, (now - since) / ms, start / ms, writes / ms, clients / ms, primaries / ms, aftermath / ms);
}

}  // namespace loyal::sim
