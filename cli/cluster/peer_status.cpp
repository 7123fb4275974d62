#include "cli/cluster/peer_status.h"

#include <algorithm>
#include <cmath>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/connection_estimate.h"

namespace loyal::cli {
namespace {

constexpr std::size_t round_trip_columns_max = 12;  // More would not fit into 120 characters.

// Formats the round trips to up to `count` replicas, from the position `first` on.
std::string round_trip_table(const PeerReports& reports, const health::ReportedStatuses& replicas, std::size_t first,
                             std::size_t count) {
    const std::size_t end = std::min(replicas.size(), first + count);
    std::string text = "ROUND TRIP (ms)";
    for (std::size_t i = first; i < end; ++i) {
        text += fmt::format(" {:>7}", fmt::format("to {}", replicas[i].id));
    }
    for (const auto& [from, times] : reports.round_trips_ms) {
        text += fmt::format("\nfrom {:<10}", from);
        for (std::size_t i = first; i < end; ++i) {
            const auto ms = times.find(replicas[i].id);
            text += fmt::format(" {:>7}",
                                ms == times.end() ? "-" : fmt::format("{:.{}f}", ms->second, ms->second < 10 ? 1 : 0));
        }
    }
    return text + "\n";
}

}  // namespace

PeerReports peer_reports(const health::ReportedStatuses& replicas, std::size_t needed) {
    constexpr double ms_max = static_cast<double>(ConnectionEstimate::round_trip_us_max) / 1'000;
    PeerReports reports;
    for (const health::ReportedStatus& subject : replicas) {
        std::size_t on_trial = 0, passed_over = 0;
        for (const health::ReportedStatus& reporter : replicas) {
            const auto claim = reporter.peers.find(subject.id);
            if (reporter.id == subject.id || claim == reporter.peers.end()) {
                continue;
            }
            if (const auto& ms = claim->second.round_trip_ms; ms && *ms >= 0 && *ms <= ms_max) {
                reports.round_trips_ms[reporter.id][subject.id] = std::fabs(*ms);
            }
            on_trial += claim->second.on_trial ? 1 : 0;
            passed_over += claim->second.passed_over ? 1 : 0;
        }
        if (on_trial >= needed) {
            reports.on_trial.insert(subject.id);
        }
        if (passed_over >= needed) {
            reports.passed_over.insert(subject.id);
        }
    }
    return reports;
}

Json round_trips_json(const PeerReports& reports) {
    Json all = Json::object();
    for (const auto& [from, times] : reports.round_trips_ms) {
        for (const auto& [to, ms] : times) {
            all[std::to_string(from)][std::to_string(to)] = ms;
        }
    }
    return all;
}

std::string peer_lines(const health::ReportedStatuses& replicas, const PeerReports& reports, std::size_t columns) {
    // Each peer takes 8 columns, and the label of a row as many as two peers.
    const std::size_t count = std::clamp<std::size_t>(columns / 8, 3, round_trip_columns_max + 2) - 2;
    std::string text;
    for (std::size_t first = 0; !reports.round_trips_ms.empty() && first < replicas.size(); first += count) {
        text += round_trip_table(reports, replicas, first, count);
    }
    for (const health::ReportedStatus& replica : replicas) {
        if (reports.passed_over.contains(replica.id)) {
            text += fmt::format("replica {} is passed over: it still votes, but its next turn as primary is skipped\n",
                                replica.id);
        } else if (reports.on_trial.contains(replica.id)) {
            text +=
                fmt::format("replica {} is on trial: its last turn as primary failed or was too slow\n", replica.id);
        }
    }
    return text;
}

}  // namespace loyal::cli
