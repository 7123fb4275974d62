#include "cli/cluster/status_report.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/terminal/terminal_text.h"
#include "health/verdict.h"

namespace loyal::cli {

namespace {

using health::ReportedStatus;

// Maximum lengths of the FAULT and VER cells in the table.
constexpr std::size_t fault_bytes_max = 14, version_bytes_max = 12;
// Limits on the alarms printed per replica, so that one replica cannot flood the terminal.
constexpr std::size_t alarms_shown_max = 8, alarm_bytes_max = 300;

std::string cell(const std::optional<std::string>& text) {
    return text ? printable(view_of(*text), TextForm::plain) : "-";
}

std::string cell(const ReportedStatus::Count& count) {
    return count ? std::to_string(*count) : "-";
}

// Formats how far the replica's clock is ahead of the majority's, such as "+0.1±0.3 ms". There is no offset if no
// majority of clocks agrees.
std::string clock_cell(const ReportedStatus::Clock& clock) {
    const auto &offset_ms = clock.offset_ms, &uncertainty_ms = clock.uncertainty_ms;
    if (!offset_ms) {
        return clock.is_scattered ? "scattered" : "-";
    }
    const int digits = std::fabs(*offset_ms) < 100 ? 1 : 0;
    const double shown_ms = std::round(*offset_ms * 10) / 10 + 0.0;  // no minus before a zero
    return fmt::format("{:+.{}f}{} ms", shown_ms, digits,
                       uncertainty_ms ? fmt::format("±{:.1f}", *uncertainty_ms) : std::string());
}

// Formats the failure detector's suspicion level (phi) as "PEER:PHI" for the three most suspected peers, highest first.
std::string suspicion_cell(const ReportedStatus& replica) {
    constexpr std::size_t shown_max = 3;
    if (replica.suspicion.empty()) {
        return "-";
    }
    std::vector<std::pair<double, MemberNumber>> peers;
    for (const auto& [peer, phi] : replica.suspicion) {
        peers.emplace_back(-phi.value_or(0), peer);
    }
    std::ranges::stable_sort(peers, [](const auto& a, const auto& b) { return a.first < b.first; });
    std::string text;
    for (std::size_t i = 0; i < std::min(shown_max, peers.size()); ++i) {
        const double phi = std::fabs(peers[i].first);
        text += fmt::format("{}{}:{:.{}f}", i == 0 ? "" : " ", peers[i].second, phi, phi < 10 ? 1 : 0);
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

std::string size_cell(const ReportedStatus::Count& bytes) {
    if (!bytes) {
        return "-";
    }
    const double kib = static_cast<double>(*bytes) / 1'024;
    return kib < 1'024 ? fmt::format("{:.0f} KiB", kib) : fmt::format("{:.1f} MiB", kib / 1'024);
}

// Returns a line about the state's size in use, if a defragmentation would at least halve the size on disk.
std::string free_space_line(const std::string& name, const ReportedStatus& replica) {
    constexpr std::uint64_t worthwhile_bytes = 16U << 20U;
    const auto &size = replica.db_bytes, &used = replica.db_used_bytes;
    if (!size || !used || *size < *used || *size - *used < std::max(*used, worthwhile_bytes)) {
        return "";
    }
    return name + "the state uses " + size_cell(used) + " of its " + size_cell(size) +
           "; `loyal defragment` returns the rest to the file system\n";
}

// Omits the "byzantine " prefix to save space; the behavior names already imply it.
std::string fault_cell(const std::string& fault) {
    constexpr std::string_view kind = "byzantine ";
    return shortened(fault.starts_with(kind) ? fault.substr(kind.size()) : fault, fault_bytes_max);
}

// Returns a progress line if the replica is fetching the state from its peers.
std::string transfer_line(const std::string& name, const ReportedStatus& replica) {
    if (!replica.transfer) {
        return "";
    }
    const ReportedStatus::Transfer& transfer = *replica.transfer;
    const auto done = static_cast<double>(transfer.buckets), total = static_cast<double>(transfer.buckets_total);
    return fmt::format(
        "{}fetching the state at height {} from its peers: {:.0f} %, {} records fetched, {} reused from its own disk\n",
        name, cell(transfer.checkpoint), total > 0 ? 100 * done / total : 0, transfer.records_fetched,
        transfer.records_local);
}

// A repair raises no lasting alarm, but an operator should know that the disk has corrupted data.
std::string repair_line(const std::string& name, const ReportedStatus& replica) {
    if (replica.state_repairs == 0 && replica.log_repairs == 0) {
        return "";
    }
    return fmt::format("{}repaired corrupt data since it started (state: {}, log records: {}); check its disk\n", name,
                       replica.state_repairs, replica.log_repairs);
}

// Returns a line about the parties that the replica is throttling, however briefly.
std::string throttling_line(const std::string& name, const ReportedStatus& replica) {
    constexpr std::size_t line_bytes_max = 117;
    const std::string parties = throttling_text(replica);
    return parties.empty() ? "" : shortened(name + "throttling " + parties, line_bytes_max) + "\n";
}

// Leaves out the alarms about convictions, and those about quotas if `has_quota_lines`. The table has one line about
// each of these for the whole cluster.
std::string alarm_lines(const std::string& name, const ReportedStatus& replica, bool has_quota_lines) {
    std::string lines;
    for (std::size_t i = 0; i < std::min(replica.alarms.size(), alarms_shown_max); ++i) {
        const ReportedStatus::Reason* reason = i < replica.reasons.size() ? &replica.reasons[i] : nullptr;
        if (reason == nullptr || (reason->name != "convicted" && !(has_quota_lines && is_quota_reason(*reason)))) {
            lines += name + "alarm: " + shortened(cell(replica.alarms[i]), alarm_bytes_max) + "\n";
        }
    }
    return lines;
}

std::string uptime_cell(const ReportedStatus::Count& seconds) {
    if (!seconds) {
        return "-";
    }
    const auto s = static_cast<double>(*seconds);
    return s < 10'000    ? fmt::format("{:.0f} s", s)
           : s < 172'800 ? fmt::format("{:.0f} h", s / 3'600)
                         : fmt::format("{:.0f} d", s / 86'400);
}

// Returns lines about the epoch, replica names and any pending change. Empty for a cluster fresh from `cluster init`.
std::string members_lines(const ClusterStatus& status) {
    std::string names, text;
    for (const auto& [id, name] : status.names) {
        names += fmt::format("{} {} is {}", names.empty() ? ":" : ",", id, cell(name));
    }
    if (status.epoch != 0 || !names.empty()) {
        text = fmt::format("epoch {}{}\n", status.epoch, names);
    }
    if (const ReportedStatus::Change* change = status.change()) {
        const std::string awaited =
            change->waits_for.empty() ? "approvals" : fmt::format("replicas [{}]", fmt::join(change->waits_for, ","));
        text += shortened(fmt::format("membership change {:.16} has been waiting {} for {}", cell(change->id),
                                      uptime_cell(change->pending_s), awaited),
                          alarm_bytes_max) +
                "; see `loyal members`\n";
    }
    return text;
}

// An unconfirmed accusation names the accuser, but not the accused, because the accuser may be the faulty one.
std::string conviction_lines(const ClusterStatus& status) {
    const health::ReplicaIds convicted = status.health.with(health::FaultKind::convicted);
    std::string lines;
    for (const ReportedStatus& replica : status.replicas) {
        if (!std::ranges::includes(convicted, replica.convicted)) {
            lines += fmt::format(
                "replica {}: claims to hold evidence against a member, which is unconfirmed; `loyal evidence list` "
                "verifies it\n",
                replica.id);
        }
    }
    for (const MemberNumber id : convicted) {
        lines += fmt::format(
            "replica {0} is convicted of misbehaviour: see `loyal evidence list`, then run `loyal members replace "
            "{0}`\n",
            id);
    }
    return lines;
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
        const auto index = std::ranges::find(rows.front(), heading) - rows.front().begin();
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

std::string crash_stop_remedy(const ClusterStatus& status, MemberNumber id) {
    if (status.failure_model != "crash-stop" || status.health.taking_part.contains(id)) {
        return "";
    }
    const std::string reason = "if it has crashed, the crash-stop fault model forbids its restart; ";
    const std::string replace = fmt::format("replace it with `loyal members replace {}`", id);
    const std::string restart = "set `crash_mode = \"recovery\"` in cluster.toml, and then start it";
    if (status.health.writes == health::Writes::no_quorum) {
        return reason + "a replacement needs a quorum, so " + restart;
    }
    if (status.health.writes == health::Writes::unknown) {
        return reason + replace + " if a quorum is still running, and otherwise " + restart;
    }
    return reason + replace;
}

std::string status_table(const ClusterStatus& status, std::size_t columns) {
    std::vector<std::vector<std::string>> rows = {{"ID", "ROLE", "VIEW", "EXECUTED", "STABLE", "LAG", "CLOCK",
                                                   "SUSPICION", "FAULT", "UPTIME", "DB", "ALARMS", "VER"}};
    std::string below = members_lines(status);  // Also collects the details that are too long for a row.
    const bool has_quota_lines = !quota_warnings(status.quotas).empty();
    for (const ReportedStatus& replica : status.replicas) {
        const std::string id = std::to_string(replica.id), name = "replica " + id + ": ";
        if (!replica.reachable) {
            rows.push_back({id, "unreachable", "-", "-", "-", "-", "-", "-", "-", "-", "-", "-", "-"});
            below +=
                name + cell(replica.why) +
                (status.health.taking_part.contains(replica.id) ? "; its peers report that it takes part\n" : "\n");
            if (const std::string remedy = crash_stop_remedy(status, replica.id); !remedy.empty()) {
                below += name + remedy + "\n";
            }
            continue;
        }
        const std::string fault = cell(replica.fault);
        if (fault_cell(fault).ends_with("…")) {
            below += name;
            below.append("fault ").append(fault).append("\n");
        }
        below += transfer_line(name, replica) + repair_line(name, replica) + free_space_line(name, replica) +
                 throttling_line(name, replica) + alarm_lines(name, replica, has_quota_lines);
        rows.push_back({id, cell(replica.role), cell(replica.view), cell(replica.executed),
                        cell(replica.stable_checkpoint), cell(replica.lag), clock_cell(replica.clock),
                        suspicion_cell(replica), fault_cell(fault), uptime_cell(replica.uptime_s),
                        size_cell(replica.db_bytes),
                        replica.alarms.empty() ? "-" : std::to_string(replica.alarms.size()),
                        shortened(cell(replica.version), version_bytes_max)});
    }
    return fitted_table(std::move(rows), columns) +
           folded_lines(peer_lines(status.replicas, status.peers, columns) + below +
                            share_lines(status.throttled, status.quotas) +
                            (status.upgrade ? status.upgrade->text + "\n" : "") + conviction_lines(status),
                        columns);
}

std::string status_text(const ClusterStatus& status, std::size_t columns) {
    return status_table(status, columns) + folded_lines(health::verdict(status.health, status.failure_model), columns);
}

}  // namespace loyal::cli
