#include "cli/cluster/status_report.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <sstream>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"
#include "cli/cluster/convictions.h"
#include "cli/cluster/peer_status.h"
#include "cli/cluster/share_status.h"
#include "cli/cluster/upgrade_status.h"
#include "cli/terminal/output.h"
#include "cli/terminal/terminal_text.h"
#include "config/fault_model_names.h"
#include "crypto/identity.h"
#include "health/verdict.h"

namespace loyal::cli {

namespace {

using health::list_in;

// Maximum lengths of the FAULT and VER cells in the table.
constexpr std::size_t fault_bytes_max = 14, version_bytes_max = 12;
// Limits on the alarms printed per replica, so that one replica cannot flood the terminal.
constexpr std::size_t alarms_shown_max = 8, alarm_bytes_max = 300;

std::string cell(const Json& value) {
    if (value.is_null()) {
        return "-";
    }
    if (value.is_string()) {
        return printable(view_of(value.get_ref<const std::string&>()), TextForm::plain);
    }
    return value.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::optional<double> number_in(const Json& object, const char* field) {
    const bool known = object.is_object() && object.contains(field) && object[field].is_number();
    return known ? std::optional<double>(object[field].get<double>()) : std::nullopt;
}

// Formats how far the replica's clock is ahead of the majority's, such as "+0.1±0.3 ms". There is no offset if no
// majority of clocks agrees.
std::string clock_cell(const Json& clock) {
    const auto offset_ms = number_in(clock, "offset_ms");
    const auto uncertainty_ms = number_in(clock, "uncertainty_ms");
    if (!offset_ms) {
        const bool scattered = clock.is_object() && clock.contains("verdict") && clock["verdict"] == "scattered";
        return scattered ? "scattered" : "-";
    }
    const int digits = std::fabs(*offset_ms) < 100 ? 1 : 0;
    const double shown_ms = std::round(*offset_ms * 10) / 10 + 0.0;  // no minus before a zero
    return fmt::format("{:+.{}f}{} ms", shown_ms, digits,
                       uncertainty_ms ? fmt::format("±{:.1f}", *uncertainty_ms) : std::string());
}

// Formats the failure detector's suspicion level (phi) as "PEER:PHI" for the three most suspected peers, highest first.
std::string suspicion_cell(const Json& suspicion) {
    constexpr std::size_t shown_max = 3;
    if (!suspicion.is_object() || suspicion.empty()) {
        return "-";
    }
    std::vector<std::pair<double, std::string>> peers;
    for (const auto& [peer, phi] : suspicion.items()) {
        peers.emplace_back(phi.is_number() ? -phi.get<double>() : 0.0, peer);
    }
    std::stable_sort(peers.begin(), peers.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
    std::string text;
    for (std::size_t i = 0; i < std::min(shown_max, peers.size()); ++i) {
        const double phi = std::fabs(peers[i].first);
        text += (i == 0 ? "" : " ") + cell(Json(peers[i].second)) + ":" + fmt::format("{:.{}f}", phi, phi < 10 ? 1 : 0);
    }
    return text + (peers.size() > shown_max ? " …" : "");
}

// Truncates text to `bytes_max` bytes plus an ellipsis, without splitting a UTF-8 character.
std::string shortened(const std::string& text, std::size_t bytes_max) {
    if (text.size() <= bytes_max) {
        return text;
    }
    std::size_t end = bytes_max;
    while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xC0U) == 0x80U) {
        --end;
    }
    return text.substr(0, end) + "…";
}

std::string size_cell(const Json& bytes) {
    if (!bytes.is_number()) {
        return "-";
    }
    const double kib = bytes.get<double>() / 1'024;
    return kib < 1'024 ? fmt::format("{:.0f} KiB", kib) : fmt::format("{:.1f} MiB", kib / 1'024);
}

// Returns a line about the state's size in use, if a defragmentation would at least halve the size on disk.
std::string free_space_line(const std::string& name, const Json& row) {
    constexpr double worthwhile_bytes = 16U << 20U;
    const auto size = number_in(row, "db_bytes"), used = number_in(row, "db_used_bytes");
    if (!size || !used || *size - *used < std::max(*used, worthwhile_bytes)) {
        return "";
    }
    return name + "the state uses " + size_cell(*used) + " of its " + size_cell(*size) +
           "; `loyal defragment` returns the rest to the file system\n";
}

// Omits the "byzantine " prefix to save space; the behavior names already imply it.
std::string fault_cell(const std::string& fault) {
    constexpr std::string_view kind = "byzantine ";
    return shortened(fault.starts_with(kind) ? fault.substr(kind.size()) : fault, fault_bytes_max);
}

// Returns a progress line if the replica is fetching the state from its peers.
std::string transfer_line(const std::string& name, const Json& row) {
    if (!row.contains("transfer") || !row["transfer"].is_object()) {
        return "";
    }
    const Json& transfer = row["transfer"];
    const double done = number_in(transfer, "buckets").value_or(0), of = number_in(transfer, "of").value_or(0);
    return fmt::format(
        "{}fetching the state at height {} from its peers: {:.0f} %, {:.0f} records fetched, {:.0f} reused from its "
        "own disk\n",
        name, cell(transfer.value("checkpoint", Json())), of > 0 ? 100 * done / of : 0,
        number_in(transfer, "records_fetched").value_or(0), number_in(transfer, "records_local").value_or(0));
}

// Returns a line about the parties that the replica is throttling, however briefly.
std::string throttling_line(const std::string& name, const Json& row) {
    constexpr std::size_t line_bytes_max = 117;
    const std::string parties = throttling_text(row);
    return parties.empty() ? "" : shortened(name + "throttling " + parties, line_bytes_max) + "\n";
}

std::string uptime_cell(const Json& seconds) {
    if (!seconds.is_number()) {
        return "-";
    }
    const double s = seconds.get<double>();
    return s < 10'000    ? fmt::format("{:.0f} s", s)
           : s < 172'800 ? fmt::format("{:.0f} h", s / 3'600)
                         : fmt::format("{:.0f} d", s / 86'400);
}

// Returns the pending membership change that at least `believed` replicas report, as described by the first of them.
// Returns null if there is none.
Json change_told(const Json& rows, std::size_t believed) {
    const auto id_in = [](const Json& row) {
        return row.contains("change") && row["change"].is_object() ? row["change"].value("id", Json()) : Json();
    };
    for (const Json& row : rows) {
        const auto alike =
            std::count_if(rows.begin(), rows.end(), [&](const Json& each) { return id_in(each) == id_in(row); });
        if (id_in(row).is_string() && static_cast<std::size_t>(alike) >= believed) {
            return row["change"];
        }
    }
    return {};
}

// Returns lines about the epoch, replica names and any pending change. Empty for a cluster fresh from `cluster init`.
std::string members_lines(const Json& document) {
    std::string names, text;
    for (const Json& row : document["replicas"]) {
        names += row.contains("name")
                     ? fmt::format("{} {} is {}", names.empty() ? ":" : ",", cell(row["id"]), cell(row["name"]))
                     : "";
    }
    if (document["epoch"] != 0 || !names.empty()) {
        text = fmt::format("epoch {}{}\n", cell(document["epoch"]), names);
    }
    if (const Json& change = document["change"]; change.is_object()) {
        const Json waits_for = change.value("waits_for", Json::array());
        text += shortened(fmt::format("membership change {:.16} has been waiting {} for {}", cell(change["id"]),
                                      uptime_cell(change.value("pending_s", Json())),
                                      waits_for.empty() ? "approvals" : "replicas " + cell(waits_for)),
                          alarm_bytes_max) +
                "; see `loyal members`\n";
    }
    return text;
}

// Leaves out the least important columns until the table fits.
std::string fitted_table(std::vector<std::vector<std::string>> rows, std::size_t columns) {
    for (const char* heading : {"SUSPICION", "STABLE", "ALARMS", "DB", "VER", "UPTIME", "CLOCK"}) {
        std::istringstream lines(table(rows));
        std::size_t width = 0;
        for (std::string line; std::getline(lines, line);) {
            width = std::max(width, columns_of(line));
        }
        if (width <= columns) {
            break;
        }
        const auto index = std::find(rows.front().begin(), rows.front().end(), heading) - rows.front().begin();
        for (std::vector<std::string>& row : rows) {
            row.erase(row.begin() + index);
        }
    }
    return table(rows);
}

// Breaks long lines at spaces, and indents their continuations.
std::string folded_lines(const std::string& text, std::size_t columns) {
    constexpr std::size_t indent = 2;
    std::string folded;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line); folded += line + "\n") {
        while (columns_of(line) > columns) {
            const std::size_t space = line.rfind(' ', columns);
            if (space == std::string::npos || space <= indent) {
                break;
            }
            folded.append(line, 0, space).append("\n");
            line.replace(0, space + 1, indent, ' ');
        }
    }
    return folded;
}

}  // namespace

Json status_document(const config::Cluster& cluster, const std::vector<client::ReplicaStatus>& answers) {
    const consensus::Quorum quorum = consensus::Quorum::of(cluster.fault_model, cluster.replicas.size());
    Json rows = Json::array();
    for (const client::ReplicaStatus& answer : answers) {
        Json& row = rows.emplace_back(health::row_of(answer.replica.value, answer.reachable, answer.json, answer.why));
        complete_version(row);
        row.erase("name");  // names come from the cluster file, never from the replica
        if (const auto* entry = cluster.replica(answer.replica.value); entry != nullptr && !entry->name.empty()) {
            row["name"] = entry->name;
        }
    }
    const health::ClusterHealth found = health::cluster_health(cluster.membership(), crypto::Ed25519Verifier(), rows);
    for (Json& row : rows) {
        row.erase("conviction_proofs");
        row.erase("commit_certificates");
        row["takes_part"] = found.taking_part.contains(health::id_of(row));
    }
    Json document = health::health_fields(found);
    const std::string_view model = config::fault_model_name(cluster);
    document.update(Json{{"failure_model", model},
                         {"summary", health::verdict(found, model)},
                         {"epoch", cluster.membership().epoch().value},
                         {"change", change_told(rows, quorum.w)},
                         {"upgrade", upgrade_of(rows)},
                         {"round_trips_ms", round_trips_of(rows)},
                         {"on_trial", flagged_members(rows, "on_trial", quorum.w)},
                         {"passed_over", flagged_members(rows, "passed_over", quorum.w)},
                         {"throttled", agreed_throttled(rows, quorum.w)},
                         {"quotas", agreed_quotas(rows, quorum.w)},
                         {"replicas", rows}});
    return document;
}

std::string status_table(const Json& document, std::size_t columns) {
    std::vector<std::vector<std::string>> rows = {{"ID", "ROLE", "VIEW", "EXECUTED", "STABLE", "LAG", "CLOCK",
                                                   "SUSPICION", "FAULT", "UPTIME", "DB", "ALARMS", "VER"}};
    std::string below = members_lines(document);                     // also collects details too long for a table row
    const bool has_quota_lines = !quota_warnings(document).empty();  // They replace each replica's alarm about quotas.
    for (const Json& row : document["replicas"]) {
        const std::string name = "replica " + cell(row["id"]) + ": ";
        if (row["reachable"] != true) {
            rows.push_back({cell(row["id"]), "unreachable", "-", "-", "-", "-", "-", "-", "-", "-", "-", "-", "-"});
            below += name + cell(row["why"]) +
                     (row["takes_part"] == true ? "; its peers report that it takes part\n" : "\n");
            continue;
        }
        const std::string fault = cell(row["fault"]);
        if (fault_cell(fault).ends_with("…")) {
            below += name;
            below.append("fault ").append(fault).append("\n");
        }
        below += transfer_line(name, row) + free_space_line(name, row) + throttling_line(name, row);
        const Json& reasons = list_in(row, "reasons");
        const std::size_t alarms = row["alarms"].size();
        std::size_t shown = 0;
        for (const Json& alarm : row["alarms"]) {
            if (++shown > alarms_shown_max) {
                break;
            }
            const bool is_replaced = has_quota_lines && shown <= reasons.size() && is_quota_reason(reasons[shown - 1]);
            if (!is_replaced && !is_conviction_alarm(row, shown - 1)) {
                below += name + "alarm: " + shortened(cell(alarm), alarm_bytes_max) + "\n";
            }
        }
        rows.push_back({cell(row["id"]), cell(row["role"]), cell(row["view"]), cell(row["executed"]),
                        cell(row["stable_checkpoint"]), cell(row["lag"]), clock_cell(row["clock"]),
                        suspicion_cell(row["suspicion"]), fault_cell(fault), uptime_cell(row["uptime_s"]),
                        size_cell(row["db_bytes"]), alarms == 0 ? "-" : std::to_string(alarms),
                        shortened(cell(row["version"]), version_bytes_max)});
    }
    return fitted_table(std::move(rows), columns) +
           folded_lines(peer_lines(document, columns) + below + share_lines(document) + upgrade_lines(document) +
                            conviction_lines(document),
                        columns);
}

std::string status_text(const Json& document, std::size_t columns) {
    return status_table(document, columns) + folded_lines(document["summary"].get<std::string>(), columns);
}

}  // namespace loyal::cli
