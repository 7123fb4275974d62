#include "sim/devices/network.h"

#include <algorithm>
#include <deque>
#include <memory>

#include "base/limits.h"

namespace loyal::sim {
namespace {

// The fragments of one message that have been transmitted, but have not arrived yet.
struct FragmentsInFlight {
    void arrive(bool is_blocked) {
        if (reports.empty()) {
            return;
        }
        const auto [bytes, elapsed] = reports.front();
        reports.pop_front();
        if (!is_blocked) {
            progress(bytes, elapsed);
        }
    }

    Progress progress;
    std::deque<std::pair<std::size_t, TimeUs>> reports = {};
};

}  // namespace

void Network::set_geography(const faults::Geography& geography, std::vector<std::size_t> sites) {
    std::vector<std::uint64_t> rates(*std::ranges::max_element(sites) + 1);
    for (std::size_t site = 0; site < rates.size(); ++site) {
        rates[site] = geography.bytes_per_s(site);
    }
    bandwidth_.set_sites(std::move(rates));
    for (ProcessIndex from = 0; from < processes_; ++from) {
        for (ProcessIndex to = 0; to < processes_; ++to) {
            link(from, to).distance_us = geography.round_trip_ms(sites[from], sites[to]) * ms / 2;
        }
    }
    sites_ = std::move(sites);
}

bool Network::send(ProcessIndex from, ProcessIndex to, Deliver deliver, Payload payload) {
    ++counters_.sent;
    Link& on = link(from, to);
    if (on.blocked) {
        ++counters_.blocked;
        return false;
    }
    if (random_.chance(quality_.loss_ppm)) {
        ++counters_.lost;
        return false;
    }
    if (on.fault.cut || likely(on.fault.drop)) {
        ++counters_.lost;
        return true;
    }
    if (!has_rate(from, to)) {
        propagate(from, to, deliver);
        return true;
    }
    if (payload.kind != SendClass::control && queued_bytes(from, to) > limits::peer_outbound_bytes_max) {
        ++counters_.lost;
        return false;
    }
    transmit(from, to, std::move(deliver), std::move(payload));
    return true;
}

// A message sets off when its last fragment has been transmitted.
void Network::transmit(ProcessIndex from, ProcessIndex to, Deliver deliver, Payload payload) {
    Bandwidth::Route route{std::nullopt, link(from, to).fault.rate_bytes_s};
    if (crosses_sites(from, to)) {
        route.sites = {sites_[from], sites_[to]};
    }
    std::shared_ptr<FragmentsInFlight> fragments;
    if (payload.bytes > Bandwidth::fragment_bytes && payload.progress) {
        fragments = std::make_shared<FragmentsInFlight>(FragmentsInFlight{std::move(payload.progress)});
        // Even if the network reorders, a receiver has all fragments before it has the message.
        deliver = [fragments, deliver = std::move(deliver)](const Arrival& arrival) {
            while (!fragments->reports.empty()) {
                fragments->arrive(false);
            }
            deliver(arrival);
        };
    }
    bandwidth_.send({from, to}, route, payload.kind, payload.bytes, std::move(payload.unique),
                    [this, from, to, deliver = std::move(deliver), fragments, previous = std::optional<TimeUs>()](
                        std::size_t bytes, bool is_last) mutable {
                        if (fragments) {
                            const TimeUs at = arrival_time(link(from, to));
                            fragments->reports.emplace_back(previous ? bytes : 0,
                                                            at - std::min(at, previous.value_or(at)));
                            previous = at;
                            scheduler_.at(at, [this, from, to, fragments] { fragments->arrive(blocked(from, to)); });
                        }
                        if (is_last) {
                            propagate(from, to, deliver);
                        }
                    });
}

void Network::propagate(ProcessIndex from, ProcessIndex to, const Deliver& deliver) {
    Link& on = link(from, to);
    const bool twice = random_.chance(quality_.duplicate_ppm) || likely(on.fault.duplicate);
    counters_.duplicated += twice ? 1 : 0;
    for (int copy = 0; copy < (twice ? 2 : 1); ++copy) {
        Arrival arrival{random_.chance(quality_.corrupt_ppm), random_.next()};
        counters_.corrupted += arrival.corrupted ? 1 : 0;
        const TimeUs at = arrival_time(on);
        counters_.slowest_us = std::max(counters_.slowest_us, at - scheduler_.now());
        scheduler_.at(at, [this, from, to, arrival, deliver] {
            if (blocked(from, to)) {
                ++counters_.blocked;
            } else {
                deliver(arrival);
            }
        });
    }
}

TimeUs Network::arrival_time(Link& link) {
    TimeUs delay = link.distance_us + quality_.delay_min_us + random_.below(quality_.delay_spread_us + 1);
    if (random_.chance(quality_.slow_ppm)) {
        delay += random_.below(quality_.slow_us + 1);
    }
    const faults::LinkFault& fault = link.fault;
    delay += fault.delay_ms * ms;
    if (fault.jitter_ms != 0) {
        delay += random_.below(fault.jitter_ms * ms + 1);
    }
    TimeUs time = scheduler_.now() + delay;
    if (likely(fault.reorder)) {
        // The messages that are sent in the next moments overtake this one, and do not wait for it.
        return time + random_.below(2 * (fault.delay_ms + fault.jitter_ms + 5) * ms);
    }
    if (quality_.ordered) {
        time = std::max(time, link.last_arrival);
        link.last_arrival = time;
    }
    return time;
}

void Network::block(ProcessIndex from, ProcessIndex to) {
    link(from, to).blocked = true;
    bandwidth_.discard({from, to});
}

void Network::set_fault(ProcessIndex from, ProcessIndex to, const faults::LinkFault& fault) {
    link(from, to).fault = fault;
    bandwidth_.set_limit({from, to}, fault.rate_bytes_s);
}

void Network::reset(ProcessIndex a, ProcessIndex b) {
    bandwidth_.discard({a, b});
    bandwidth_.discard({b, a});
}

void Network::heal() {
    for (ProcessIndex from = 0; from < processes_; ++from) {
        for (ProcessIndex to = 0; to < processes_; ++to) {
            unblock(from, to);
            set_fault(from, to, {});
        }
    }
}

}  // namespace loyal::sim
