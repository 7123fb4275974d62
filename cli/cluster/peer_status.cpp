#include "cli/cluster/peer_status.h"

#include <algorithm>
#include <cmath>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/connection_estimate.h"
#include "base/untrusted_json.h"

namespace loyal::cli {
namespace {

constexpr std::size_t round_trip_columns_max = 12;  // More would not fit into 120 characters.

// The field "id" comes from the cluster file, not from the replica.
std::string id_key_of(const Json& row) {
    return row["id"].dump();
}

// Returns what the replica of the row `from` reports about that of the row `about`, or null.
const Json& claim_of(const Json& from, const Json& about, const char* name) {
    static const Json none;
    return from["id"] == about["id"]
               ? none
               : json_field(json_field(json_field(json_field(from, "detector"), "peers"), id_key_of(about).c_str()),
                            name);
}

std::string round_trip_cell(const Json& ms) {
    return ms.is_number() ? fmt::format("{:.{}f}", ms.get<double>(), ms.get<double>() < 10 ? 1 : 0) : "-";
}

// Formats the round trips to up to `count` replicas, in the rows from `first` on.
std::string round_trip_table(const Json& round_trips, const Json& rows, std::size_t first, std::size_t count) {
    const std::size_t end = std::min(rows.size(), first + count);
    std::string text = "ROUND TRIP (ms)";
    for (std::size_t i = first; i < end; ++i) {
        text += fmt::format(" {:>7}", "to " + id_key_of(rows[i]));
    }
    for (const auto& [from, times] : round_trips.items()) {
        text += fmt::format("\nfrom {:<10}", from);
        for (std::size_t i = first; i < end; ++i) {
            text += fmt::format(" {:>7}", round_trip_cell(json_field(times, id_key_of(rows[i]).c_str())));
        }
    }
    return text + "\n";
}

}  // namespace

Json round_trips_of(const Json& rows) {
    constexpr double ms_max = static_cast<double>(ConnectionEstimate::round_trip_us_max) / 1'000;
    Json all = Json::object();
    for (const Json& from : rows) {
        for (const Json& to : rows) {
            const Json& ms = claim_of(from, to, "round_trip_ms");
            if (ms.is_number() && ms.get<double>() >= 0 && ms.get<double>() <= ms_max) {
                all[id_key_of(from)][id_key_of(to)] = std::fabs(ms.get<double>());
            }
        }
    }
    return all;
}

Json flagged_members(const Json& rows, const char* flag, std::size_t needed) {
    Json ids = Json::array();
    for (const Json& about : rows) {
        const auto claims = std::count_if(rows.begin(), rows.end(),
                                          [&](const Json& from) { return claim_of(from, about, flag) == true; });
        if (static_cast<std::size_t>(claims) >= needed) {
            ids.push_back(about["id"]);
        }
    }
    return ids;
}

std::string peer_lines(const Json& document, std::size_t columns) {
    // Each peer takes 8 columns, and the label of a row as many as two peers.
    const std::size_t count = std::clamp<std::size_t>(columns / 8, 3, round_trip_columns_max + 2) - 2;
    const Json& rows = document["replicas"];
    const Json& round_trips = document["round_trips_ms"];
    std::string text;
    for (std::size_t first = 0; !round_trips.empty() && first < rows.size(); first += count) {
        text += round_trip_table(round_trips, rows, first, count);
    }
    for (const Json& row : rows) {
        const auto is_in = [&](const char* list) {
            return std::find(document[list].begin(), document[list].end(), row["id"]) != document[list].end();
        };
        if (is_in("passed_over")) {
            text += fmt::format("replica {} is passed over: it still votes, but its next turn as primary is skipped\n",
                                id_key_of(row));
        } else if (is_in("on_trial")) {
            text += fmt::format("replica {} is on trial: its last turn as primary failed or was too slow\n",
                                id_key_of(row));
        }
    }
    return text;
}

}  // namespace loyal::cli
