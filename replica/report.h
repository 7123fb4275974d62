// Report is a snapshot of a replica's status as plain values. The functions here render it in three forms: Prometheus
// metrics, one element of `replicas[]` in `loyal status -w json`, and the response to GET /health. health.h derives the
// replica's health from it. The functions have no side effects.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/disk_call.h"
#include "base/traffic.h"
#include "consensus/policy.h"
#include "kvstore/operation/quota_use.h"
#include "kvstore/operation/rights.h"
#include "replica/node/node.h"
#include "replica/operations/operations_report.h"
#include "replica/shares/throttle_log.h"
#include "replica/slowness_monitor.h"
#include "replica/stage_times.h"
#include "replica/workers/durations.h"
#include "replica/workers/state_keeper.h"

namespace loyal::replica {

// The status of a membership change that has been proposed but has not taken effect yet.
struct ChangeReport {
    std::string id;
    std::uint64_t pending_ms = 0;
    // IDs of the replicas that have not yet declared themselves ready for the membership change. Empty until the change
    // is approved.
    std::vector<consensus::MemberNumber> waits_for;
    std::string problem;         // What is blocking the membership change, as far as this replica knows. May be empty.
    bool includes_self = false;  // True if the change is approved, and has this replica as a member.
};

struct UpgradeView {
    std::vector<consensus::MemberNumber> waits_for;  // IDs of the replicas that the upgrade is waiting for.
    bool held = false;
    // True if a release with an older feature version can still open the data directory.
    bool can_go_back = false;
};

// The corruption that the replica has found on its disk while it ran, and has repaired. The counts start at startup.
struct Repairs {
    std::uint64_t state_corruptions = 0, states = 0, log_records = 0;
    std::string finding;  // Describes the latest corruption of the state.
};

enum class MemberRole : std::uint8_t { voter, learner, removed };

struct Report {
    // Returns the permanent replica ID (number) that operators see, given a replica index. The per-peer lists
    // in this report are ordered by index.
    [[nodiscard]] consensus::MemberNumber id_of(std::size_t index) const {
        return index < numbers.size() ? numbers[index] : static_cast<consensus::MemberNumber>(index);
    }
    [[nodiscard]] std::string label_of(std::size_t index) const { return std::to_string(id_of(index)); }
    [[nodiscard]] bool is_self(std::size_t index) const { return id_of(index) == id && role == MemberRole::voter; }

    consensus::MemberNumber id = {};  // This replica's ID.
    std::vector<consensus::MemberNumber>
        numbers;  // The permanent replica ID (member number) of each member, by replica index.
    std::uint32_t epoch = 0;
    MemberRole role = MemberRole::voter;
    std::optional<ChangeReport> change;
    // The cluster settings of the current epoch: the maximum number of blocks in progress, the number of blocks between
    // checkpoints, and the number of revisions of history that are kept.
    std::uint64_t window = 0, checkpoint_interval = 0, history_revisions = 0, lock_idle_ms = 0;
    consensus::StateFormat state_format = consensus::StateFormat::tree;
    consensus::Timers timers;
    bool timers_agreed = false;  // True if the timers come from a membership change, and not from cluster.toml.
    consensus::Status core;
    NodeCounters node;
    std::uint64_t executed = 0;
    std::string executed_digest;
    // Height and execution digest of the most recently executed blocks.
    std::vector<std::pair<std::uint64_t, std::string>> recent_digests;
    std::vector<Bytes> commit_certificates;  // See CommitSamples.
    std::uint64_t durable_executed = 0;
    std::string fault = "none";
    double uptime_s = 0;
    std::size_t replicas = 0, quorum = 0;

    std::size_t peer_links = 0, client_links = 0;
    std::map<consensus::MemberNumber, std::uint64_t>
        bans_ms;  // How much longer each banned peer is banned, by replica ID.
    std::uint64_t peer_bytes_in = 0, peer_bytes_out = 0, peer_frames_in = 0, peer_frames_out = 0,
                  peer_frames_dropped = 0;
    std::uint64_t client_bytes_in = 0, client_bytes_out = 0, client_frames_in = 0, client_frames_out = 0;
    std::uint64_t connections_refused = 0, links_expelled = 0;
    // Counts of frames that failed to decode or verify, by kind of sender and reason.
    std::map<std::string, std::uint64_t> rejected;
    std::uint64_t accusations = 0;
    // Number of stored proofs of misbehavior, including those found before a restart. The counts are keyed by a pair:
    // the culprit's replica ID, and the kind of misbehavior as a protocol rule label such as "E1".
    std::map<std::pair<consensus::MemberNumber, std::string>, std::uint64_t> accusations_by;
    std::vector<consensus::MemberNumber>
        convicted;  // IDs of the members whose current key is proven to have misbehaved.
    // Proofs that replicas misbehaved, keyed by the culprit's replica ID. They contain no client data, so any client
    // may see them.
    std::map<consensus::MemberNumber, Bytes> conviction_proofs;

    std::size_t verify_queue = 0, log_queue = 0, executor_queue = 0, outbound_bytes = 0;
    std::size_t watches = 0, watches_behind = 0;
    std::size_t waiting_sends = 0, waiting_reads = 0, overlay_bytes = 0;
    bool clients_paused = false, peers_paused = false;
    std::vector<Throttled> throttled;
    ThrottleCounts throttle_counts{};
    // The CPU time charged so far, and the bytes received but not handled yet, indexed by consensus::Party::Kind.
    std::array<std::uint64_t, 3> charged_ns{};
    std::array<std::size_t, 3> queued_bytes{};
    std::vector<kvstore::QuotaUse> quotas;  // Empty unless the cluster is governed.
    Bytes read_prefix;  // The first prefix that the requesting client may read. Empty if it may list all keys or none.
    kvstore::QuotaUse state_quota;  // The size of this replica's state, and its maximum. It names no organization.
    std::uint64_t log_bytes = 0, db_bytes = 0, db_used_bytes = 0, disk_free_bytes = 0, disk_held_bytes = 0;
    std::uint64_t log_transactions = 0, log_persists = 0;
    const Durations* log_durations = nullptr;
    const Durations* execute_durations = nullptr;
    const Durations* state_durations = nullptr;
    const StageTimes* stage_times = nullptr;
    SlownessReport pace;
    std::optional<LongDiskCall> long_disk_call;
    double clock_behind_wall_s = 0;
    std::uint64_t clock_steps = 0;  // Number of detected wall clock steps.
    double time_ahead_s = 0;        // How far the cluster's time is ahead of the local wall clock.
    ClockView clock;
    std::uint64_t verifications = 0;  // Number of signatures verified.
    // Totals since startup, which only a cluster that allows experiments keeps.
    struct ExperimentCounts {
        TrafficByKind traffic;
        std::optional<std::uint64_t> actions;  // Absent if the process has had no Byzantine behavior.
        std::uint64_t cpu_us = 0;
    };
    std::optional<ExperimentCounts> experiment;
    KeeperStatus state;
    Repairs repairs;
    // Number of times that a state transfer or repair has replaced this replica's key-value state.
    std::uint64_t state_repairs = 0;
    std::uint64_t log_scrubbed = 0, log_scrubs = 0, log_blocks_damaged = 0, log_blocks_repaired = 0,
                  log_records_mended = 0;
    // True while block execution makes progress. It is false once committed blocks have waited for several seconds.
    bool executes = true;
    bool refuses_writes = false;
    bool log_waits = false;  // True if log writes are blocked by a full disk, so that no vote can be sent.
    PeersView peers;
    UpgradeView upgrade;
    // Time since the last commit, or nullopt if there has been none since startup.
    std::optional<std::uint64_t> last_commit_ms;
    // How long the oldest pending request has been waiting, or nullopt if none is pending.
    std::optional<std::uint64_t> oldest_request_ms;
    std::map<std::string, std::string> alarms;  // The text of each active alarm, keyed by alarm name.
};

// Returns a report with the node's view of consensus. The caller adds what only the process knows.
[[nodiscard]] Report report_of(const Node& node);

[[nodiscard]] std::string role_of(const Report& report);
// Returns the number of blocks by which this replica's execution lags behind the highest known committed height.
[[nodiscard]] std::uint64_t lag_of(const Report& report);
// Returns true if this replica lags by so many blocks that it must catch up before it can vote again.
[[nodiscard]] bool is_far_behind(const Report& report);
// Returns how long an upgrade has been pending, in seconds. An upgrade is pending if this release supports a newer
// cluster feature version than the active one. The result is then this process's uptime, and otherwise 0.
[[nodiscard]] double upgrade_pending_s(const Report& report);
// Describes the progress of a state transfer, for example "fetching the state at height 640, 31 %".
[[nodiscard]] std::string progress_text(const KeeperStatus& state);
// Returns true if the party has been throttled for too long to count as the normal backpressure on a burst.
[[nodiscard]] bool is_sustained(const Throttled& throttled);
// Returns up to kvstore::quotas_listed_max of the quotas, the fullest first.
[[nodiscard]] std::vector<kvstore::QuotaUse> fullest_quotas(const Report& report);
// Removes the quotas and throttled parties that a client may not learn about, and sets `read_prefix`. `reader` is null
// for an unknown client, and `policy` is that of the current epoch.
[[nodiscard]] Report visible_to(Report report, const kvstore::ClientRecord* reader,
                                const std::optional<consensus::Policy>& policy);

[[nodiscard]] std::string metrics_text(const Report& report, const OperationsReport& operations = {});
[[nodiscard]] std::string status_json(const Report& report);
[[nodiscard]] std::string health_json(const Report& report);

}  // namespace loyal::replica
