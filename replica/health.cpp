#include "replica/health.h"

#include <algorithm>
#include <iterator>

#include "base/connection_estimate.h"
#include "kvstore/operation/quota_level.h"
#include "replica/learner_status.h"
#include "replica/operations/disk_watchdog.h"

namespace loyal::replica {
namespace {

using Reasons = std::vector<Reason>;

// Returns how long a lack of progress may last before it is reported: 5 s, plus the round trips of a view change, plus
// the time in which the largest request crosses a connection. Each is measured with the nearest or fastest peers that
// complete a quorum, so f faulty peers cannot delay the report.
std::uint64_t patience_ms(const Report& report) {
    constexpr std::uint64_t base_ms = 5'000, round_trips = 4, transfer_ms_max = 20'000;
    std::vector<std::uint64_t> round_trips_ms, transfers_ms;
    for (std::size_t i = 0; i < report.core.suspicion.size(); ++i) {
        const consensus::PeerSuspicion& peer = report.core.suspicion[i];
        if (!report.is_self(i)) {
            round_trips_ms.push_back(static_cast<std::uint64_t>(peer.round_trip_ms.value_or(0)));
            const std::uint64_t bytes_per_ms = peer.bytes_per_s.value_or(0) / 1'000;
            transfers_ms.push_back(bytes_per_ms == 0 ? 0 : limits::envelope_bytes_max / bytes_per_ms);
        }
    }
    const std::size_t peers = std::max<std::size_t>(report.quorum, 1) - 1;
    return base_ms + round_trips * nth_smallest(round_trips_ms, peers) +
           std::min(nth_smallest(transfers_ms, peers), transfer_ms_max);
}

std::string seconds_text(std::uint64_t ms) {
    return std::to_string(ms / 1'000) + " s";
}

std::string of_replicas(std::size_t some, const Report& report) {
    return std::to_string(some) + " of " + std::to_string(report.replicas) + " replicas";
}

// Returns the number of other replicas that participate in consensus.
std::size_t participating_peers(const Report& report) {
    std::size_t count = 0;
    for (std::size_t i = 0; i < report.peers.statuses.size(); ++i) {
        const PeerStatus& peer = report.peers.statuses[i];
        count +=
            !report.is_self(i) && !peer.silent && peer.refused.empty() && peer.part != consensus::Part::none ? 1 : 0;
    }
    return count;
}

// Returns `remedy`, unless the replicas that still have their votes are fewer than a quorum, which an amnesiac needs to
// recover (A3, A5). The amnesiacs must all stop before a volume is mounted. Otherwise one could recover on its empty
// directory and vote, and mounting its volume would then roll it back.
std::string unless_too_many_lost(const Report& report, std::string remedy) {
    std::size_t lost = 0;
    for (std::size_t i = 0; i < report.peers.statuses.size(); ++i) {
        lost += (report.is_self(i) ? report.core.amnesiac : report.peers.statuses[i].amnesiac) ? 1 : 0;
    }
    if (lost + report.quorum <= report.replicas) {
        return remedy;
    }
    return of_replicas(lost, report) +
           " have lost their data, too many to recover; if their volumes are not mounted, "
           "stop them all, mount the volumes and start them; if the data is gone, see `loyal restore`";
}

// ---- This replica

bool is_disk_hung(const Report& report) {
    constexpr std::uint64_t hung_after_ms = 5'000;
    return report.long_disk_call && report.long_disk_call->is_pending && report.long_disk_call->ms >= hung_after_ms;
}

// Returns `remedy`, unless a problem of this replica's disk prevents its progress and must be fixed first.
std::string unless_disk(const Report& report, std::string remedy) {
    if (report.log_waits) {
        return "free space on this replica's disk first; a restart does not help";
    }
    if (report.long_disk_call && report.long_disk_call->target != DiskCall::Target::audit_log) {
        return "this replica's disk hangs or is slow, so fix that first; a restart does not help";
    }
    return remedy;
}

void halted(const Report& report, Reasons& reasons) {
    if (report.core.halted) {
        reasons.push_back({"halted", Hinders::part, "halted: " + report.core.halt_reason,
                           "check `loyal evidence list` and save this replica's data directory; restart the replica "
                           "with an empty one only if a quorum of the others is healthy"});
    }
}

void no_member(const Report& report, Reasons& reasons) {
    if (report.role == MemberRole::learner) {
        const LearnerStatus status = learner_status(report);
        const std::string_view remedy = config::describe(status.reason).remedy;
        reasons.push_back({"newcomer", Hinders::part,
                           "this replica is a learner and not a member yet; it " + cause_of(status),
                           std::string(remedy.empty() ? "`loyal members` shows the progress" : remedy)});
    } else if (report.role == MemberRole::removed) {
        reasons.push_back({"leaver", Hinders::part, "this replica was removed from the cluster",
                           "it exits automatically once a quorum of the new members has caught up"});
    }
}

std::string recovery_remedy(const Report& report) {
    const TransferStatus& transfer = report.state;
    if (transfer.missing_bytes > 0) {
        return "free that much space on this replica's disk, or enlarge the disk or its quota; the transfer then "
               "continues without a restart";
    }
    if (transfer.has_no_source && participating_peers(report) == 0) {
        return "start the replicas that are down; if no replica has an intact state, see `loyal restore`";
    }
    if (transfer.has_no_source) {
        return "start the replicas that are down, and free disk space on those that have evicted their checkpoints; "
               "the transfer continues when a peer serves this checkpoint or a newer one";
    }
    if (!transfer.error.empty()) {
        return "the replica retries; if the error persists, remove its cause";
    }
    if (!transfer.transferring && participating_peers(report) < report.quorum) {
        return "too few other replicas participate, so start or repair them; if their data is lost too, see `loyal "
               "restore`";
    }
    return unless_disk(report, "the replica rejoins automatically");
}

void state_lost(const Report& report, Reasons& reasons) {
    if (!report.core.state_lost.empty()) {
        reasons.push_back({"state", Hinders::part,
                           "recovering the state: " + report.core.state_lost + "; " + progress_text(report.state),
                           recovery_remedy(report)});
    }
}

void votes_lost(const Report& report, Reasons& reasons) {
    if (!report.core.amnesiac) {
        return;
    }
    const std::size_t peers = participating_peers(report);
    const std::string remedy =
        peers >= report.quorum
            ? unless_disk(
                  report,
                  "keep a quorum of the other replicas running, and it recovers automatically after a few view changes")
            : "recovery needs " + std::to_string(report.quorum) + " other replicas that participate, and has " +
                  std::to_string(peers) +
                  "; start or repair the others; if their data is lost too, see `loyal restore`";
    reasons.push_back({"votes", Hinders::part,
                       "this replica may have lost votes (amnesiac), and does not vote until it has recovered",
                       unless_too_many_lost(report, remedy)});
}

void far_behind(const Report& report, Reasons& reasons) {
    if (is_far_behind(report) && report.core.state_lost.empty()) {
        reasons.push_back({"behind", Hinders::part,
                           std::to_string(lag_of(report)) + " blocks behind the other replicas",
                           report.core.halted ? "a halted replica does not catch up"
                                              : unless_disk(report,
                                                            "the replica catches up automatically; if it does not, its "
                                                            "machine or its network is too slow")});
    }
}

void not_executing(const Report& report, Reasons& reasons) {
    if (!report.executes && report.core.state_lost.empty()) {
        const char* remedy =
            report.alarms.contains("disk_full")
                ? "free space on this replica's disk; a restart does not help"
                : "check this replica's log output and its machine's load; restart it only if neither shows a cause";
        reasons.push_back(
            {"execution", Hinders::part, "committed blocks are not being executed", unless_disk(report, remedy)});
    }
}

// ---- Interaction with the other replicas

std::size_t refused_peers(const Report& report) {
    return static_cast<std::size_t>(
        std::ranges::count_if(report.peers.statuses, [](const PeerStatus& peer) { return !peer.refused.empty(); }));
}

void settings_differ(const Report& report, Reasons& reasons) {
    for (const PeerStatus& peer : report.peers.statuses) {
        if (!peer.refused.empty()) {
            const char* effect =
                peer.must_upgrade ? ", so its messages are ignored" : ", so the two ignore each other's messages";
            reasons.push_back({"settings", Hinders::nothing, peer.refused + effect, refusal_remedy(peer)});
        }
        if (!peer.unlike.empty()) {
            reasons.push_back(
                {"timers", Hinders::nothing, peer.unlike,
                 "use the same timer settings in cluster.toml on all replicas, and restart those that you change"});
        }
    }
}

void change_waits(const Report& report, Reasons& reasons) {
    constexpr std::uint64_t change_patience_ms = 3'600'000;
    if (!report.change || report.change->pending_ms < change_patience_ms) {
        return;
    }
    std::string text = "membership change " + report.change->id.substr(0, 4) + " has been pending for " +
                       std::to_string(report.change->pending_ms / 60'000) + " minutes";
    for (const consensus::MemberNumber number : report.change->waits_for) {
        text += (number == report.change->waits_for.front() ? "; replicas not ready: " : " ") + std::to_string(number);
    }
    text += report.change->problem.empty() ? "" : "; " + report.change->problem;
    reasons.push_back(
        {"change", Hinders::nothing, text, "check `loyal members`, and withdraw the change if it is not wanted"});
}

// This is only a warning: a convicted member keeps its vote until it is replaced, and writes still commit.
void member_convicted(const Report& report, Reasons& reasons) {
    for (const consensus::MemberNumber member : report.convicted) {
        const std::string id = std::to_string(member);
        reasons.push_back({"convicted", Hinders::nothing,
                           "replica " + id + " is convicted of misbehavior and counts as a faulty replica",
                           "see `loyal evidence list`, then run `loyal members replace " + id + "`"});
    }
}

void peers_banned(const Report& report, Reasons& reasons) {
    for (const auto& [id, remaining_ms] : report.bans_ms) {
        reasons.push_back({"bans", Hinders::nothing,
                           "replica " + std::to_string(id) + " is banned for another " +
                               seconds_text(remaining_ms + 999) + ", because it sent invalid messages",
                           "if the bans recur, repair or replace that replica, or clear its injected fault"});
    }
}

bool takes_part(const Reasons& reasons) {
    return !std::ranges::contains(reasons, Hinders::part, &Reason::hinders);
}

bool is_apart(const Report& report) {
    return report.peers.apart_ms.value_or(0) >= patience_ms(report);
}

// Returns "; WHAT 1 3", listing the peers for which `is_true` holds, or an empty string if there are none.
std::string others_text(const Report& report, const char* what, bool (*is_true)(const PeerStatus&)) {
    std::string text;
    for (std::size_t i = 0; i < report.peers.statuses.size(); ++i) {
        if (!report.is_self(i) && is_true(report.peers.statuses[i])) {
            text += (text.empty() ? std::string("; ") + what : "") + " " + report.label_of(i);
        }
    }
    return text;
}

// A replica is not told that its peers have banned it.
const char* connection_remedy(const Report& report) {
    if (std::ranges::any_of(report.peers.statuses, &PeerStatus::must_upgrade)) {
        return "restart the ignored replicas without --hold-upgrade if they run 0.7.0, and otherwise with this "
               "release; start those that are down";
    }
    if (refused_peers(report) > 0) {
        return "give all replicas the same cluster.toml, and start those that are down";
    }
    if (!report.bans_ms.empty()) {
        return "start the replicas that are down, or wait until this replica's bans expire";
    }
    return "start the replicas that are down; if they run and do not report a ban on this one, fix the network";
}

// The reason "quorum" is omitted if another reason already explains why this replica is not in a working quorum.
void no_quorum(const Report& report, Reasons& reasons) {
    if (report.role != MemberRole::voter) {
        return;
    }
    const std::size_t refused = refused_peers(report);
    const std::size_t linked = report.peer_links + 1 - std::min(report.peer_links, refused);
    if (linked < report.quorum) {
        reasons.push_back({"links", Hinders::all,
                           "not connected to a quorum; only " + of_replicas(linked, report) +
                               " are connected, including this one, and a quorum is " + std::to_string(report.quorum),
                           connection_remedy(report)});
    } else if (is_apart(report) && takes_part(reasons)) {
        reasons.push_back(
            {"quorum", Hinders::all,
             "this replica has not been part of a working quorum for " + seconds_text(*report.peers.apart_ms) +
                 others_text(report, "no heartbeat from replicas:", [](const auto& peer) { return peer.silent; }) +
                 others_text(report, "replicas not participating:",
                             [](const auto& peer) { return peer.part == consensus::Part::none; }),
             unless_too_many_lost(report, "check the other replicas in `loyal status`, and the network between them")});
    }
}

void stands_still(const Report& report, Reasons& reasons) {
    const std::uint64_t waits_ms = report.oldest_request_ms.value_or(0);
    const std::uint64_t still_ms = std::min(waits_ms, report.last_commit_ms.value_or(waits_ms));
    if (still_ms >= patience_ms(report)) {
        reasons.push_back({"stalled", Hinders::all,
                           "no block has been committed for " + seconds_text(still_ms) +
                               ", and a request has been waiting for " + seconds_text(waits_ms),
                           unless_too_many_lost(report,
                                                "check the other alarms in `loyal status`, the replicas' disks and "
                                                "clocks, and `loyal evidence list`")});
    }
}

// Every replica refuses writes while fewer than a quorum have disk space (C8).
void writes_refused(const Report& report, Reasons& reasons) {
    const std::size_t refusing = report.peers.full_peers + (report.refuses_writes ? 1 : 0);
    if (refusing > report.replicas - report.quorum) {
        reasons.push_back({"room", Hinders::writes, "writes are refused by " + of_replicas(refusing, report),
                           "`loyal status` shows which replicas are out of disk space or over a quota"});
    }
}

// ---- Slowness (slowness_monitor.h)

constexpr unsigned loop_waits_percent = 25;
constexpr unsigned loop_is_full_percent = 90;

// A replica keeps voting while only other files than its log are blocked.
void slow_disk(const Report& report, Reasons& reasons) {
    constexpr const char* remedy = "check for other programs that write to this disk, or move the data to a faster one";
    const std::optional<LongDiskCall>& call = report.long_disk_call;
    if (is_disk_hung(report)) {
        const bool is_log = call->target == DiskCall::Target::consensus_log;
        reasons.push_back({is_log ? "disk_hangs" : "slow_disk", is_log ? Hinders::part : Hinders::nothing,
                           "the disk hangs, and " + long_call_text(*call),
                           "check the disk, its volume and the kernel log, and whether the file system is frozen; the "
                           "replica continues when the disk responds, and a restart does not help"});
    } else if (call) {
        reasons.push_back({"slow_disk", Hinders::nothing, "the disk is slow, and " + long_call_text(*call), remedy});
    } else if (report.pace.slow_disk) {
        reasons.push_back({"slow_disk", Hinders::nothing,
                           "the disk is slow, with most log syncs taking longer than " +
                               std::to_string(SlownessMonitor::slow_sync_ms) + " ms in the last 10 s",
                           remedy});
    }
}

void slow_peers(const Report& report, Reasons& reasons) {
    for (std::size_t i = 0; i < report.pace.slow_peers.size(); ++i) {
        if (report.pace.slow_peers[i]) {
            const std::string peer = report.label_of(i);
            const std::uint64_t late_ms = report.pace.vote_late_ms[i].value_or(SlownessMonitor::late_vote_ms);
            reasons.push_back({"slow_peer", Hinders::nothing,
                               "replica " + peer + " is slow, with its votes arriving " + std::to_string(late_ms) +
                                   " ms after those of the other replicas",
                               "check the alarms of replica " + peer +
                                   " in `loyal status`; if it has none, check whether the network path to it is slow"});
        }
    }
}

void busy_processor(const Report& report, Reasons& reasons) {
    const unsigned waited = report.pace.loop_waited_percent, ran = report.pace.loop_ran_percent;
    if (waited >= loop_waits_percent) {
        reasons.push_back({"busy_processor", Hinders::nothing,
                           "the machine is short of CPU time, and this replica's event loop waited for a core for " +
                               std::to_string(waited) + " % of the last 10 s",
                           "move other programs off this machine, or add CPU cores"});
    } else if (ran >= loop_is_full_percent) {
        reasons.push_back({"busy_processor", Hinders::nothing,
                           "this replica's event loop was busy for " + std::to_string(ran) +
                               " % of the last 10 s, close to the limit of one CPU core",
                           "batch more operations per request, or use a machine with faster cores"});
    }
}

// ---- Shares and quotas. A party that reaches its limit hinders only itself, so these reasons are warnings.

// Joins the first two of `parts`, and counts the others, so that the text of a reason stays short.
std::string first_of(const std::vector<std::string>& parts) {
    return parts.front() + (parts.size() > 1 ? ", " + parts[1] : "") +
           (parts.size() > 2 ? ", and " + std::to_string(parts.size() - 2) + " more" : "");
}

void sustained_throttling(const Report& report, Reasons& reasons) {
    std::vector<std::string> parties;
    for (const Throttled& each : report.throttled) {
        if (is_sustained(each)) {
            const std::string party = each.kind == "unauthenticated" ? "unauthenticated callers"
                                      : each.name.empty()            ? "an unknown " + each.kind
                                                                     : each.kind + " " + each.name;
            parties.push_back(party + " for " + std::to_string(each.for_s) + " s (" +
                              consensus::name_of(each.resource) + ")");
        }
    }
    if (!parties.empty()) {
        reasons.push_back({"throttled", Hinders::nothing, "this replica has been throttling " + first_of(parties),
                           "reduce that load, or remove its source if it is not legitimate"});
    }
}

void quotas_filling(const Report& report, Reasons& reasons) {
    std::vector<std::string> full, low;
    for (const kvstore::QuotaUse& use : fullest_quotas(report)) {
        if (const kvstore::QuotaLevel level = kvstore::level_of(use); level != kvstore::QuotaLevel::ok) {
            (level == kvstore::QuotaLevel::full ? full : low).push_back(kvstore::warning_of(use));
        }
    }
    constexpr const char* remedy = "see `loyal usage`, then raise the quota, or delete keys and compact";
    if (!full.empty()) {
        reasons.push_back({"quota_full", Hinders::nothing, first_of(full), remedy});
    }
    if (!low.empty()) {
        reasons.push_back({"quota_low", Hinders::nothing, first_of(low), remedy});
    }
}

void quota_forecasts(const Report& report, Reasons& reasons) {
    const auto soonest = std::ranges::min_element(report.quotas, {}, [](const kvstore::QuotaUse& use) {
        return use.forecast ? use.forecast->full_in_s : UINT64_MAX;
    });
    if (soonest != report.quotas.end() && soonest->forecast) {
        reasons.push_back({"quota_filling", Hinders::nothing,
                           kvstore::quota_name(*soonest) + kvstore::forecast_text(*soonest->forecast),
                           kvstore::forecast_remedy(*soonest)});
    }
    if (const auto& forecast = report.state_quota.forecast) {
        reasons.push_back({"state_filling", Hinders::nothing, "the state file" + kvstore::forecast_text(*forecast),
                           "write less, delete keys and run `loyal compact`, or raise map_bytes in this replica's "
                           "local file and restart it"});
    }
}

constexpr void (*checks[])(const Report&, Reasons&) = {
    halted,      slow_disk,      no_member,        change_waits,         state_lost,     votes_lost,
    far_behind,  no_quorum,      writes_refused,   settings_differ,      stands_still,   not_executing,
    slow_peers,  busy_processor, member_convicted, sustained_throttling, quotas_filling, quota_forecasts,
    peers_banned};

// ---- Alarms

struct KnownAlarm {
    std::string_view name;
    Hinders hinders;
    std::string_view remedy;
};
constexpr KnownAlarm known_alarms[] = {
    {"clone", Hinders::nothing, "stop the copy, and rotate the key if its owner did not start that copy"},
    {"disk_full", Hinders::writes,
     "delete keys and run `loyal compact`, free other space on the disk, or move this replica to a larger disk"},
    {"log_quota", Hinders::writes, "raise log_quota_bytes in this replica's cluster.toml, and restart the replica"},
    {"state_quota", Hinders::writes, "delete keys and run `loyal compact`; deleting alone frees no space"},
    {"log_damage", Hinders::nothing,
     "the repair needs a running peer that has those blocks; check this replica's disk"},
    {"log", Hinders::nothing, "check this replica's disk; the alarm stays until the replica restarts"},
    {"evidence", Hinders::nothing, "check this replica's disk; the alarm stays until the replica restarts"},
    {"state", Hinders::nothing, "check this replica's disk and the kernel log"},
    {"lmdb_hooks", Hinders::nothing,
     "install another build of LMDB 0.9, such as Debian's liblmdb0, and restart this replica with an empty data "
     "directory, because its files may keep deleted values"},
};

// A replica that cannot write its log or has lost its state executes no deletes, so the space must be freed externally.
Reason needs_outside_space(const std::string& text) {
    return {"disk_full", Hinders::part, text,
            "free disk space, raise the disk quota of the user that runs this replica, or move it to a larger disk"};
}

}  // namespace

Reason reason_of(const std::string& name, const std::string& text) {
    const auto* const known = std::ranges::find(known_alarms, name, &KnownAlarm::name);
    return known == std::end(known_alarms) ? Reason{name, Hinders::nothing, text, ""}
                                           : Reason{name, known->hinders, text, std::string(known->remedy)};
}

const char* refusal_remedy(const PeerStatus& peer) {
    return peer.must_upgrade
               ? "if it runs 0.7.0, restart it without --hold-upgrade; otherwise stop all replicas of its "
                 "release and start them with this one; to go back instead, see docs/operate/upgrade.md"
               : "copy the correct cluster.toml to the mismatched replica and restart it";
}

std::string_view name_of(Hinders hinders) noexcept {
    switch (hinders) {
        case Hinders::nothing: return "nothing";
        case Hinders::writes: return "writes";
        case Hinders::part: return "part";
        case Hinders::all: break;
    }
    return "all";
}

std::vector<Reason> reasons_of(const Report& report) {
    Reasons reasons;
    for (const auto& [name, text] : report.alarms) {
        const bool cannot_delete = report.log_waits || !report.core.state_lost.empty();
        reasons.push_back(cannot_delete && name == "disk_full" ? needs_outside_space(text) : reason_of(name, text));
    }
    for (const auto& check : checks) {  // Some checks depend on the reasons found before them.
        check(report, reasons);
    }
    // The most severe reasons come first.
    std::ranges::stable_sort(reasons, std::greater<>(), &Reason::hinders);
    return reasons;
}

std::optional<std::vector<std::size_t>> works_with(const Report& report) {
    if (report.peers.circle == 0 && !is_apart(report)) {
        return std::nullopt;
    }
    std::vector<std::size_t> replicas;
    for (std::size_t i = 0; i < report.replicas && !is_apart(report); ++i) {
        if ((report.peers.circle & consensus::bit_of(i)) != 0) {
            replicas.push_back(report.id_of(i));
        }
    }
    return replicas;
}

std::size_t spare_replicas(const Report& report) {
    std::vector<std::size_t> replicas = works_with(report).value_or(std::vector<std::size_t>());
    for (std::size_t i = 0; i < report.clock.peers.size(); ++i) {
        if (const auto& peer = report.clock.peers[i]; peer && peer->is_apart) {  // It rejects this replica's blocks.
            std::erase(replicas, report.id_of(i));
        }
    }
    const std::size_t working = replicas.size();
    return working < report.quorum ? 0 : working - report.quorum;
}

std::string sentence(const Reason& reason) {
    return reason.remedy.empty() ? reason.text : reason.text + ": " + reason.remedy;
}

bool is_healthy(const std::vector<Reason>& reasons) {
    return std::ranges::all_of(reasons, [](const Reason& reason) { return reason.hinders == Hinders::nothing; });
}

bool is_healthy(const Report& report) {
    return is_healthy(reasons_of(report));
}

}  // namespace loyal::replica
