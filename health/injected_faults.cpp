#include "health/injected_faults.h"

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include "faults/fault.h"

namespace loyal::health {
namespace {

constexpr std::size_t fault_text_bytes_max = 8'192;
// From about these values on, a replica reports that its disk hangs, or rejects its peers' timestamps.
constexpr std::uint64_t hung_disk_ms = 5'000;
constexpr std::int64_t wrong_clock_ms = 1'000;

std::optional<FaultKind> kind_of_setting(const faults::Fault& fault) {
    if (const auto* disk = std::get_if<faults::Disk>(&fault)) {
        // Bit rot does not count, because a replica still reports that fault after it has repaired the data.
        const bool stops = disk->kind == faults::Disk::Kind::slow ? disk->value >= hung_disk_ms
                                                                  : disk->kind != faults::Disk::Kind::rot;
        return stops ? std::optional(FaultKind::disk) : std::nullopt;
    }
    const auto* clock = std::get_if<faults::Clock>(&fault);
    const bool is_wrong =
        clock != nullptr && (clock->kind == faults::Clock::Kind::freeze ||
                             (clock->kind == faults::Clock::Kind::offset && std::abs(clock->value) > wrong_clock_ms));
    return is_wrong ? std::optional(FaultKind::clock) : std::nullopt;
}

// `words` has the syntax of faults/fault.h. Behaviors are not parsed, because a newer replica may know more of them.
std::optional<FaultKind> kind_of_fault(const faults::Words& words) {
    const std::string_view first = words.empty() ? "" : words.front();
    if (first == "byzantine") {
        return FaultKind::byzantine;
    }
    if (first == "crash-stop" || first == "crash-recovery") {
        return FaultKind::crash;
    }
    for (std::size_t i = 1; i < words.size() && (first == "disk" || first == "clock"); ++i) {
        const auto fault = faults::parse_device_fault(first, {words[i]}, 1);
        if (const auto kind = fault ? kind_of_setting(*fault) : std::nullopt) {
            return kind;
        }
    }
    return std::nullopt;
}

// Returns the peers to which the fault lets no message through.
std::vector<std::uint16_t> peers_cut_by(const faults::Words& words) {
    if (words.empty() || words.front() != "net") {
        return {};
    }
    const auto fault = faults::parse_device_fault("net", faults::Words(words.begin() + 1, words.end()), UINT16_MAX);
    const auto* links = fault ? std::get_if<faults::Links>(&*fault) : nullptr;
    return links != nullptr && (links->fault.cut || links->fault.drop >= 1) ? links->to : std::vector<std::uint16_t>();
}

}  // namespace

Faults injected_faults(const consensus::Quorum& quorum, const ReportedStatuses& statuses) {
    Faults faulty;
    std::map<MemberNumber, ReplicaIds> cut;
    for (const ReportedStatus& status : statuses) {
        std::istringstream lines(status.fault.value_or("").substr(0, fault_text_bytes_max));
        for (std::string line; std::getline(lines, line, ';');) {
            const faults::Words words = faults::words_of_line(line);
            if (const auto kind = kind_of_fault(words)) {
                faulty.emplace(status.id, *kind);
            }
            for (const std::uint16_t peer : peers_cut_by(words)) {
                cut[status.id].insert(MemberNumber{peer});
                cut[MemberNumber{peer}].insert(status.id);
            }
        }
    }
    for (const ReportedStatus& status : statuses) {
        if (cut[status.id].size() > quorum.n - quorum.q) {
            faulty.emplace(status.id, FaultKind::network);
        }
    }
    return faulty;
}

}  // namespace loyal::health
