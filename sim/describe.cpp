// Formats scenarios and planned faults as human-readable text.
#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "kvstore/operation/rights.h"
#include "sim/scenario.h"

namespace loyal::sim {

const char* name_of(Timing timing) {
    switch (timing) {
        case Timing::synchronous: return "synchronous";
        case Timing::partial: return "partial";
        case Timing::asynchronous: return "asynchronous";
    }
    return "?";
}

const char* name_of(Failures failures) {
    switch (failures) {
        case Failures::crash_stop: return "crash-stop";
        case Failures::crash_recovery: return "crash-recovery";
        case Failures::byzantine: return "byzantine";
    }
    return "?";
}

const char* name_of(MixKind kind) {
    return std::ranges::find(mix_names, kind, &MixName::kind)->name;
}

// These names are also trace events. Trace hashes are compared between builds, so the names must not change.
const char* name_of(SimFault::Kind kind) {
    using Kind = SimFault::Kind;
    switch (kind) {
        case Kind::partition: return "partition";
        case Kind::one_way: return "one-way partition";
        case Kind::cut_links: return "cut links";
        case Kind::storm: return "storm";
        case Kind::crash_midway: return "crash midway";
        case Kind::crash_in_sync: return "crash in sync";
        case Kind::crash_for_good: return "crash for good";
        case Kind::fail_sync: return "fail sync";
        case Kind::slow_disk: return "slow disk";
        case Kind::disk_in_time: return "disk delay";
        case Kind::disk_has_space: return "refuse writes";
        case Kind::little_space: return "little space";
        case Kind::set_time: return "clocks are put right";
        case Kind::begin_anew: return "all begin anew with right clocks";
        case Kind::forget_clock: return "forget clock";
        case Kind::set_wall_clocks: return "set wall clocks";
        case Kind::bad_disk: return "bad disk";
        case Kind::rot: return "rot";
        case Kind::diverge: return "diverge";
        case Kind::crash_entering: return "crash entering";
        case Kind::cut_client: return "cut client";
        case Kind::silence_peers: return "silence replica";
        case Kind::silence_client: return "silence client";
        case Kind::hostile_episode: return "hostile episode";
        case Kind::remove_hostile: return "the hostile client is removed";
        case Kind::upgrade: return "upgrade";
        case Kind::heal_clients: return "heal clients";
        case Kind::replace: return "replace";
        case Kind::cue: return "cue";
    }
    return "?";
}

namespace {

const char* name_of_part(std::int64_t part) {
    switch (static_cast<DiskPart>(part)) {
        case DiskPart::all: return "everything";
        case DiskPart::state: return "the state";
        case DiskPart::log: return "the log";
    }
    return "?";
}

std::string troubles(std::uint32_t mask) {
    std::string text;
    for (const auto& [bit, name] :
         {std::pair(trouble_error, "errors"), std::pair(trouble_full, "full"), std::pair(trouble_sync, "failed syncs"),
          std::pair(trouble_flip, "bit flips"), std::pair(trouble_hide, "missing records")}) {
        text += (mask & bit) == 0 ? "" : (text.empty() ? "" : ", ") + std::string(name);
    }
    return text;
}

const char* name_of(Scheming scheming) {
    switch (scheming) {
        case Scheming::none: return "";
        case Scheming::starve: return ", an adversary prevents progress";
        case Scheming::shuffle: return ", an adversary reorders messages";
    }
    return "?";
}

std::string text_of(const SimFault& fault) {
    using Kind = SimFault::Kind;
    const std::string text = name_of(fault.kind);
    switch (fault.kind) {
        case Kind::partition:
        case Kind::one_way: return text + fmt::format(" {{{:b}}} | rest", fault.mask);
        case Kind::cut_links: return text + fmt::format(" {} - {}", fault.a, fault.b);
        case Kind::storm: return text + (fault.arg != 0 ? " begins" : " ends");
        case Kind::crash_midway: return text + fmt::format(" {} after {} calls", fault.a, fault.arg);
        case Kind::fail_sync: return text + fmt::format(" {} of the state", fault.a);
        case Kind::slow_disk: return text + fmt::format(" {} x{}", fault.a, fault.arg);
        case Kind::disk_in_time:
        case Kind::disk_has_space: return text + fmt::format(" {} cleared", fault.a);
        case Kind::little_space:
            return text + (fault.arg == 0 ? fmt::format(" {} cleared", fault.a)
                                          : fmt::format(" {}: {} bytes free", fault.a, fault.arg));
        case Kind::bad_disk:
            return text + (fault.arg == 0
                               ? fmt::format(" {} cleared", fault.a)
                               : fmt::format(" {}: {} with {} ppm", fault.a, troubles(fault.mask), fault.arg));
        case Kind::rot:
            return text + fmt::format(" {} in {}: {}", fault.a, name_of_part(fault.arg),
                                      fault.b == 0 ? "a bit flips" : "a record disappears");
        case Kind::crash_entering: return text + fmt::format(" a view {{{:b}}}, for {} ms", fault.mask, fault.arg);
        case Kind::cut_client:
            return text + (fault.arg != 0 ? fmt::format(" {} from {{{:b}}}", fault.a, fault.mask)
                                          : fmt::format(" {} from {}", fault.a, fault.b));
        case Kind::silence_peers:
        case Kind::silence_client:
            return text + fmt::format(" {} {} {{{:b}}}", fault.kind == Kind::silence_peers ? fault.a : fault.b,
                                      std::array{"to and from", "to", "from"}.at(static_cast<std::size_t>(fault.arg)),
                                      fault.mask);
        case Kind::set_wall_clocks: return text + fmt::format(" {{{:b}}} to {:+} ms", fault.mask, fault.arg);
        case Kind::begin_anew: return text + fmt::format(" {} ms later", fault.arg);
        case Kind::hostile_episode: return text + fmt::format(" {}, at most {} envelopes", fault.a, fault.arg);
        case Kind::remove_hostile:
        case Kind::set_time:
        case Kind::cue:
        case Kind::heal_clients: return text;
        case Kind::forget_clock:
        case Kind::upgrade:
        case Kind::replace:
        case Kind::crash_in_sync:
        case Kind::crash_for_good:
        case Kind::diverge: break;
    }
    return text + fmt::format(" {}", fault.a);
}

}  // namespace

std::string text_of(const PlannedFault& planned) {
    const auto* order = std::get_if<faults::Order>(&planned.what);
    return fmt::format("{:>8.1f} ms  {}", static_cast<double>(planned.at) / 1'000.0,
                       order != nullptr ? in_words(*order) : text_of(std::get<SimFault>(planned.what)));
}

std::string describe(const Scenario& s) {
    const auto q = s.quorum();
    std::string text = fmt::format(
        "seed {}: {} timing{}, {} failures, n={} (f={}, q={}), window {}, checkpoints every {}, state format {}{}\n"
        "  timers     {}, tick {} ms, heartbeat {} ms, progress {}..{} ms, precision {} ms, primary rotation {} ms\n"
        "  network    {}..{} us{}, disk sync {}..{} us, write-back every {} ms\n"
        "  workload   {} clients{}, {} operations each, {} outstanding, {} watches each, {} keys, "
        "{} % transactions, {} % leases and locks, timeout {} ms\n",
        s.seed, name_of(s.timing), name_of(s.scheming), name_of(s.failures), s.n, q.f, q.q, s.window,
        s.checkpoint_interval, static_cast<unsigned>(s.state_format), s.converts_state ? " and then 3" : "",
        s.core.adaptive ? "adaptive" : "fixed", s.core.tick_ms, s.core.heartbeat_ms, s.core.progress_min_ms,
        s.core.progress_max_ms, s.core.precision_ms, s.core.tenure_ms, s.quality.delay_min_us,
        s.quality.delay_min_us + s.quality.delay_spread_us, s.quality.ordered ? "" : ", unordered", s.disk.sync_min_us,
        s.disk.sync_min_us + s.disk.sync_spread_us, s.disk.write_back_us / ms, s.workload.clients,
        s.workload.shared_key ? " (two share a key)" : "",
        s.workload.operations == SIZE_MAX ? "unlimited" : std::to_string(s.workload.operations), s.workload.outstanding,
        s.workload.watches, s.workload.keys, s.workload.mix.txns, s.workload.mix.leases, s.workload.timeout_ms);
    if (s.disk.segment_bytes != 0) {
        text += fmt::format("  log        segments of {} KiB that grow by {} KiB{}\n", s.disk.segment_bytes / 1'024,
                            s.disk.growth_bytes / 1'024, s.disk.erases_log ? ", erased after truncation" : "");
    }
    if (s.geography) {
        text +=
            fmt::format("  geography  {}; first client at site {}\n", to_string(*s.geography), s.workload.first_site);
    }
    for (const LargeWrite& write : s.workload.large_writes) {
        text += fmt::format("  large      a put of {} bytes at {} ms{}\n", write.bytes, write.at / ms,
                            write.is_read_back ? ", which is then read" : "");
    }
    if (s.workload.mix.any != 0) {
        text += fmt::format("  model      {} % any operation or query, {} % client management\n", s.workload.mix.any,
                            s.workload.mix.administration);
    }
    if (const auto rights = s.workload.guest_rights) {
        text += fmt::format("  guests     {}\n", (*rights & kvstore::right_write) != 0 ? "may write" : "read-only");
    }
    if (s.approvals > 0) {
        text += fmt::format("  approvals  {} for each proposal\n", s.approvals);
    }
    if (s.core.feature_version != consensus::feature_version_newest) {
        text +=
            fmt::format("  release    replicas start with support for feature version {}\n", s.core.feature_version);
    }
    if (!s.traitors.empty()) {
        text += fmt::format("  byzantine  {}\n", fmt::join(s.traitors, ", "));
    }
    if (s.wall_off_ms != 0) {
        text += fmt::format("  clocks     all wall clocks start {} ms ahead\n", s.wall_off_ms);
    }
    if (s.changes_of_members > 0) {
        text += fmt::format("  members    up to {} membership changes, with more faults chosen during the run\n",
                            s.changes_of_members);
    }
    if (s.governed) {
        text += "  governed   the hostile client is the admin of an organization\n";
    }
    if (!s.schedule.empty()) {
        return text + fmt::format("  schedule   {}; --trace prints its rounds{}\n", fmt::join(s.schedule, ","),
                                  s.twins.empty() ? "" : "; the Byzantine replica has a twin");
    }
    text += fmt::format("  faults     {} until {} ms\n", s.plan.size(), s.faults_end_us / ms);
    for (const PlannedFault& planned : s.plan) {
        text += "    " + text_of(planned) + "\n";
    }
    text += s.has_calm_tail ? "  then       a calm tail\n" : "";
    if (s.steady_us != 0) {
        text +=
            fmt::format("  then       {} ms of steady load, greedy client: {}, one backup replica cut off for {} ms\n",
                        s.steady_us / ms, s.workload.greedy, s.cut_off_us / ms);
    }
    return text;
}

}  // namespace loyal::sim
