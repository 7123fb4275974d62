#include "lab/run/geography_links.h"

#include <algorithm>
#include <utility>

namespace loyal::lab {

GeographyLinks::GeographyLinks(faults::Geography geography, std::uint16_t client_site)
    : geography_(std::move(geography)), client_site_(client_site), injected_(geography_.sites()) {
    for (std::uint16_t replica = 0; replica < injected_.size(); ++replica) {
        for (std::uint16_t peer = 0; peer < injected_.size(); ++peer) {
            if (peer != replica) {
                injected_[replica].push_back({{peer}, false, {}});
            }
        }
        injected_[replica].push_back({{}, true, {}, false});
        injected_[replica].push_back({{}, true, {}, true});
    }
}

std::vector<faults::Links> GeographyLinks::inject(std::uint16_t replica, const faults::Links& links) {
    std::vector<faults::Links> commands;
    for (faults::Links& each : injected_.at(replica)) {
        const bool is_named = each.clients ? each.requests == links.requests
                                           : links.to.empty() || std::ranges::contains(links.to, each.to.front());
        if (each.clients == links.clients && is_named) {
            each.fault = links.fault;
            commands.push_back(with_geography(replica, each));
        }
    }
    return commands;
}

void GeographyLinks::heal(std::uint16_t replica) {
    for (faults::Links& each : injected_.at(replica)) {
        each.fault = {};
    }
}

std::vector<faults::Links> GeographyLinks::all_of(std::uint16_t replica) const {
    std::vector<faults::Links> commands;
    for (const faults::Links& each : injected_.at(replica)) {
        commands.push_back(with_geography(replica, each));
    }
    return commands;
}

faults::Links GeographyLinks::with_geography(std::uint16_t replica, faults::Links links) const {
    const std::uint16_t other = links.clients ? client_site_ : links.to.front();
    // An odd round trip is split unevenly, because delays are whole milliseconds.
    const bool rounds_up = links.clients ? links.requests : replica < other;
    links.fault.delay_ms += (geography_.round_trip_ms(replica, other) + (rounds_up ? 1 : 0)) / 2;
    const std::uint64_t rate = geography_.bytes_per_s(replica) / (links.clients ? 1 : geography_.sites() - 1);
    std::uint64_t& limit = links.fault.rate_bytes_s;
    if (other != replica && rate != 0) {
        limit = limit == 0 ? rate : std::min(limit, rate);
    }
    return links;
}

}  // namespace loyal::lab
