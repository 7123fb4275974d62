// Renders a replica's Report in the Prometheus text format, for GET /metrics.
#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <array>
#include <limits>
#include <optional>
#include <set>
#include <sstream>
#include <string_view>

#include "replica/health.h"
#include "replica/upgrade.h"

namespace loyal::replica {
namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;

// The value of each series of a metric, by its labels. Prometheus rejects a page that repeats a series.
using Series = std::map<std::vector<ClientMetric::Label>, double>;

class Page {
 public:
    explicit Page(const Report& report) : report_(report) {}

    void gauge(const char* name, const char* help, double value) { family(name, help, MetricType::Gauge, value); }
    template <class T>
    void gauge(const char* name, const char* help, T value) {
        gauge(name, help, static_cast<double>(value));
    }
    void counter(const char* name, const char* help, std::uint64_t value) {
        family(name, help, MetricType::Counter, static_cast<double>(value));
    }
    void by_label(const char* name, const char* help, const char* label,
                  const std::map<std::string, std::uint64_t>& values) {
        MetricFamily family{name, help, MetricType::Counter, {}};
        for (const auto& [reason, count] : values) {
            ClientMetric metric;
            metric.label.push_back({label, reason});
            metric.counter.value = static_cast<double>(count);
            family.metric.push_back(std::move(metric));
        }
        families_.push_back(std::move(family));
    }
    void labelled(const char* name, const char* help, MetricType type, const Series& series) {
        MetricFamily family{name, help, type, {}};
        for (const auto& [labels, value] : series) {
            ClientMetric metric;
            metric.label = labels;
            (type == MetricType::Counter ? metric.counter.value : metric.gauge.value) = value;
            family.metric.push_back(std::move(metric));
        }
        families_.push_back(std::move(family));
    }
    // Adds a gauge or counter with one value per peer. Peers without a value are omitted.
    template <class Value>
    void by_peer(const char* name, const char* help, MetricType type, std::size_t peers, const Value& value) {
        MetricFamily family{name, help, type, {}};
        for (std::size_t i = 0; i < peers; ++i) {
            if (const std::optional<double> known = value(i)) {
                ClientMetric metric;
                metric.label.push_back({"peer", report_.label_of(i)});
                (type == MetricType::Counter ? metric.counter.value : metric.gauge.value) = *known;
                family.metric.push_back(std::move(metric));
            }
        }
        families_.push_back(std::move(family));
    }
    void evidence(const std::map<std::pair<consensus::MemberNumber, std::string>, std::uint64_t>& proofs) {
        MetricFamily family{"loyal_evidence_held",
                            "Number of stored proofs of misbehavior against current members, by culprit and kind.",
                            MetricType::Gauge,
                            {}};
        for (const auto& [offence, count] : proofs) {
            ClientMetric metric;
            metric.label.push_back({"culprit", std::to_string(offence.first)});
            metric.label.push_back({"kind", offence.second});
            metric.gauge.value = static_cast<double>(count);
            family.metric.push_back(std::move(metric));
        }
        families_.push_back(std::move(family));
    }
    // Adds a gauge that is always 1 and carries the current value in a label.
    void state(const char* name, const char* help, const char* label, const std::string& value) {
        MetricFamily family{name, help, MetricType::Gauge, {}};
        ClientMetric metric;
        metric.label.push_back({label, value});
        metric.gauge.value = 1;
        family.metric.push_back(std::move(metric));
        families_.push_back(std::move(family));
    }
    void members(const char* name, const char* help, const std::vector<consensus::MemberNumber>& numbers) {
        MetricFamily family{name, help, MetricType::Gauge, {}};
        for (const consensus::MemberNumber number : numbers) {
            ClientMetric metric;
            metric.label.push_back({"member", std::to_string(number)});
            metric.gauge.value = 1;
            family.metric.push_back(std::move(metric));
        }
        families_.push_back(std::move(family));
    }
    void reasons(const std::vector<Reason>& all) {
        MetricFamily family{"loyal_reason",
                            "1 for each active health problem, by reason and by what it hinders.",
                            MetricType::Gauge,
                            {}};
        std::set<std::pair<std::string, std::string_view>> exported;  // Several peers can cause the same reason.
        for (const Reason& reason : all) {
            if (exported.emplace(reason.name, name_of(reason.hinders)).second) {
                ClientMetric metric;
                metric.label.push_back({"reason", reason.name});
                metric.label.push_back({"hinders", std::string(name_of(reason.hinders))});
                metric.gauge.value = 1;
                family.metric.push_back(std::move(metric));
            }
        }
        families_.push_back(std::move(family));
    }
    void seconds(const char* name, const char* help, const Durations* durations) {
        if (durations != nullptr) {
            families_.push_back({name, help, MetricType::Histogram, {histogram(*durations)}});
        }
    }
    void stages(const char* name, const char* help, const StageTimes* times) {
        MetricFamily family{name, help, MetricType::Histogram, {}};
        for (std::size_t i = 0; times != nullptr && i < replica::stages; ++i) {
            ClientMetric metric = histogram(times->of(static_cast<Stage>(i)));
            metric.label.push_back({"stage", std::string(name_of(static_cast<Stage>(i)))});
            family.metric.push_back(std::move(metric));
        }
        families_.push_back(std::move(family));
    }
    [[nodiscard]] std::string text() const { return prometheus::TextSerializer().Serialize(families_); }

 private:
    [[nodiscard]] static ClientMetric histogram(const Durations& durations) {
        ClientMetric metric;
        std::uint64_t total = 0;
        for (std::size_t i = 0; i < Durations::bounds_us.size(); ++i) {
            total += durations.count(i);
            metric.histogram.bucket.push_back({total, static_cast<double>(Durations::bounds_us[i]) / 1e6});
        }
        total += durations.count(Durations::bounds_us.size());
        metric.histogram.bucket.push_back({total, std::numeric_limits<double>::infinity()});
        metric.histogram.sample_count = total;
        metric.histogram.sample_sum = static_cast<double>(durations.sum_us()) * 1e-6;
        return metric;
    }
    void family(const char* name, const char* help, MetricType type, double value) {
        ClientMetric metric;
        if (type == MetricType::Counter) {
            metric.counter.value = value;
        } else {
            metric.gauge.value = value;
        }
        families_.push_back({name, help, type, {std::move(metric)}});
    }

    const Report& report_;
    std::vector<MetricFamily> families_;
};

void add_protocol(Page& page, const Report& report) {
    page.gauge("loyal_view", "Current view of this replica.", report.core.entered.value);
    page.gauge("loyal_promised_view", "Highest view that this replica has promised; it does not vote in lower views.",
               report.core.promised.value);
    page.state("loyal_build_info", "Always 1; the label holds the release version of this replica.", "version",
               release_version());
    page.gauge("loyal_execution_rules", "Active cluster feature version.", report.core.feature_version.in_force);
    page.gauge("loyal_upgrade_pending_seconds",
               "Uptime of this process if it supports a newer cluster feature version than the active one, else 0.",
               upgrade_pending_s(report));
    page.gauge("loyal_is_primary", "1 if this replica is the primary and can propose blocks, else 0.",
               report.core.is_primary ? 1 : 0);
    page.gauge("loyal_committed_height", "Height of the highest block known to be committed.",
               report.core.committed.height.value);
    page.gauge("loyal_prepared_height", "Height of the last block that this replica voted to prepare.",
               report.core.prep.height.value);
    page.gauge("loyal_executed_height", "Height of the last executed block.", report.executed);
    page.gauge("loyal_durable_executed_height",
               "Height of the last executed block whose changes have been written to the state store.",
               report.durable_executed);
    page.gauge("loyal_lag_blocks", "Number of committed blocks that this replica has not executed yet.",
               lag_of(report));
    page.gauge("loyal_pending_envelopes", "Number of client envelopes waiting to be ordered.",
               report.core.pending_envelopes);
    page.counter("loyal_view_changes_total", "View changes since start.", report.core.view_changes);
    page.counter("loyal_commits_total", "Blocks committed since start.", report.core.blocks_committed);
    page.counter("loyal_blocks_executed_total", "Blocks executed since start.", report.node.blocks_executed);
    page.counter("loyal_operations_executed_total", "Operations executed since start.",
                 report.node.operations_executed);
    page.counter("loyal_signatures_total", "Signatures created by this replica.", report.node.signatures);
    page.counter("loyal_verifications_total", "Signatures verified.", report.verifications);
    page.counter("loyal_guard_refusals_total",
                 "Messages that the signing guard blocked because they could contradict earlier ones.",
                 report.node.guard_refusals);
    page.counter("loyal_accusations_total", "Proofs of a peer's misbehavior that this replica has found.",
                 report.accusations);
    page.evidence(report.accusations_by);
}

void add_members(Page& page, const Report& report) {
    const ChangeReport change = report.change.value_or(ChangeReport());
    page.gauge(
        "loyal_epoch",
        "Current epoch: the number of membership changes (members, keys or settings) that this replica has applied.",
        report.epoch);
    page.gauge("loyal_members", "Number of members in the current epoch.", report.replicas);
    page.gauge("loyal_change_pending_seconds", "How long a membership change has been pending; 0 if there is none.",
               static_cast<double>(change.pending_ms) / 1'000);
    page.members("loyal_change_waits_for", "1 for each member of an approved membership change that is not ready yet.",
                 change.waits_for);
}

void add_state(Page& page, const Report& report) {
    const KeeperStatus& state = report.state;
    page.gauge("loyal_stable_checkpoint_height", "Height of the newest stable checkpoint.",
               report.core.stable_checkpoint.value);
    page.gauge("loyal_checkpoint_height", "Height of the newest checkpoint whose root hash this replica has computed.",
               state.checkpoint.value);
    page.gauge("loyal_recovering", "1 while this replica is recovering from a lost state or lost votes, else 0.",
               report.core.amnesiac || !report.core.state_lost.empty() ? 1 : 0);
    page.counter("loyal_state_damaged_total", "Times that the state was found to be corrupt.", state.damaged);
    page.counter("loyal_state_repairs_total", "States installed by state transfer or repair.", report.state_repairs);
    page.counter("loyal_scrubbed_records_total", "State records verified by the background scrub.",
                 state.records_scrubbed);
    page.counter("loyal_scrub_rounds_total", "Completed scrub passes over the state.", state.scrubs);
    page.counter("loyal_scrubbed_log_records_total", "Consensus log records verified by the background scrub.",
                 report.log_scrubbed);
    page.counter("loyal_log_scrub_rounds_total", "Completed scrub passes over the consensus log.", report.log_scrubs);
    page.gauge("loyal_log_damaged_blocks",
               "Number of committed blocks in this replica's consensus log that are corrupt and not repaired yet.",
               report.log_blocks_damaged);
    page.counter("loyal_log_blocks_repaired_total", "Corrupt blocks in the consensus log that were repaired.",
                 report.log_blocks_repaired);
    page.counter("loyal_log_records_mended_total",
                 "Corrupt consensus log records, other than blocks, that were repaired.", report.log_records_mended);
    page.counter("loyal_transfers_total", "State transfers started.", state.transfers);
    page.gauge("loyal_transfer_buckets_done",
               "Progress of the running state transfer, from 0 to 65536; 0 if none is running.",
               state.transferring ? state.progress.buckets_done : 0);
    page.gauge("loyal_transfer_records_fetched", "Number of records that the latest state transfer fetched from peers.",
               state.progress.records_fetched);
    page.gauge("loyal_transfer_records_local",
               "Number of records that the latest state transfer reused from this replica's old state.",
               state.progress.records_local);
    page.gauge("loyal_transfer_bytes", "Bytes that the latest state transfer fetched from peers.",
               state.progress.bytes);
    page.gauge("loyal_transfer_missing_bytes",
               "Estimated disk space that must be freed before the running state transfer can finish; 0 if it fits.",
               state.missing_bytes);
    page.counter("loyal_transfer_peers_dropped_total", "Peers dropped from a state transfer for sending invalid data.",
                 state.peers_dropped);
    page.counter("loyal_state_parts_served_total",
                 "Requests for parts of a checkpoint that were served to peers and to clients taking a backup.",
                 state.parts_served);
}

void add_detector(Page& page, const Report& report) {
    const std::vector<consensus::PeerSuspicion>& peers = report.core.suspicion;
    const auto of_peer = [&](auto value) {
        return [&peers, &report, value](std::size_t i) -> std::optional<double> {
            return report.is_self(i) ? std::nullopt : std::optional<double>(value(peers[i]));
        };
    };
    page.by_peer("loyal_suspicion_phi",
                 "Suspicion level of each peer, computed from its heartbeats (phi accrual failure detector).",
                 MetricType::Gauge, peers.size(),
                 of_peer([](const consensus::PeerSuspicion& peer) { return peer.phi; }));
    page.by_peer("loyal_heartbeat_interval_seconds", "Typical interval between each peer's heartbeats.",
                 MetricType::Gauge, peers.size(),
                 of_peer([](const consensus::PeerSuspicion& peer) { return peer.interval_ms / 1'000; }));
    page.by_peer("loyal_order_latency_seconds",
                 "90th percentile of the time that each peer took to order requests when it was last primary.",
                 MetricType::Gauge, peers.size(), [&](std::size_t i) -> std::optional<double> {
                     return !report.is_self(i) && peers[i].order_latency_ms
                                ? std::optional<double>(*peers[i].order_latency_ms / 1'000)
                                : std::nullopt;
                 });
    page.by_peer("loyal_deposed_total", "Times that each peer was replaced as primary after a timeout.",
                 MetricType::Counter, peers.size(),
                 of_peer([](const consensus::PeerSuspicion& peer) { return static_cast<double>(peer.deposed); }));
    page.by_peer("loyal_peer_smoothed_round_trip_seconds", "Smoothed round-trip time of the connection to each peer.",
                 MetricType::Gauge, peers.size(), of_peer([](const consensus::PeerSuspicion& peer) {
                     return peer.round_trip_ms ? std::optional(*peer.round_trip_ms / 1'000) : std::nullopt;
                 }));
    page.by_peer("loyal_peer_bytes_per_second", "Rate at which large messages from each peer arrived.",
                 MetricType::Gauge, peers.size(), of_peer([](const consensus::PeerSuspicion& peer) {
                     return peer.bytes_per_s ? std::optional(static_cast<double>(*peer.bytes_per_s)) : std::nullopt;
                 }));
    page.by_peer("loyal_peer_on_trial", "1 if the peer's last turn as primary failed, so that its next is a trial.",
                 MetricType::Gauge, peers.size(),
                 of_peer([](const consensus::PeerSuspicion& peer) { return peer.on_trial ? 1.0 : 0.0; }));
    page.by_peer("loyal_peer_passed_over", "1 if this replica will ask to skip the peer's next turn as primary.",
                 MetricType::Gauge, peers.size(),
                 of_peer([](const consensus::PeerSuspicion& peer) { return peer.passed_over ? 1.0 : 0.0; }));
    page.gauge("loyal_progress_timeout_seconds",
               "Current timeout after which a primary that makes no progress is replaced.",
               static_cast<double>(report.core.progress_timeout_ms) / 1'000);
    page.state("loyal_fault", "Always 1; the label lists the active injected faults, or is none.", "fault",
               report.fault);
}

void add_clock(Page& page, const Report& report) {
    const ClockView& clock = report.clock;
    const auto seconds_of = [](std::int64_t us) { return static_cast<double>(us) / 1e6; };
    page.state("loyal_clock_state",
               "Always 1; the label shows whether this replica's clock agrees with the majority (inside, outside, "
               "scattered or unknown).",
               "state", name_of(clock.verdict));
    page.gauge("loyal_clock_offset_seconds",
               "Offset of this replica's clock from the middle of the interval on which a majority of clocks agree.",
               seconds_of(clock.offset_us));
    page.gauge("loyal_clock_uncertainty_seconds", "Half the width of the interval on which a majority of clocks agree.",
               seconds_of(clock.uncertainty_us));
    page.gauge("loyal_clock_outside_seconds",
               "Distance of this replica's clock from the interval on which a majority of clocks agree; 0 if inside.",
               seconds_of(clock.outside_by_us));
    const auto of_peer = [&](auto value) {
        return [&clock, value](std::size_t i) -> std::optional<double> {
            return clock.peers[i] ? std::optional<double>(value(*clock.peers[i])) : std::nullopt;
        };
    };
    page.by_peer("loyal_peer_clock_offset_seconds",
                 "Offset of each peer's clock from this replica's clock; positive if the peer is ahead.",
                 MetricType::Gauge, clock.peers.size(),
                 of_peer([&](const PeerClock& peer) { return seconds_of(peer.offset_us); }));
    page.by_peer("loyal_peer_clock_uncertainty_seconds", "Maximum error of each peer's measured clock offset.",
                 MetricType::Gauge, clock.peers.size(),
                 of_peer([&](const PeerClock& peer) { return seconds_of(peer.uncertainty_us); }));
    page.by_peer("loyal_peer_round_trip_seconds",
                 "Round-trip time of the probe that measured each peer's clock offset.", MetricType::Gauge,
                 clock.peers.size(), of_peer([&](const PeerClock& peer) { return seconds_of(peer.round_trip_us); }));
    page.by_peer("loyal_peer_clock_jumps_total", "Detected jumps of each peer's clock.", MetricType::Counter,
                 clock.peer_jumps.size(), [&](std::size_t i) -> std::optional<double> {
                     return report.is_self(i) ? std::nullopt
                                              : std::optional<double>(static_cast<double>(clock.peer_jumps[i]));
                 });
    page.counter("loyal_clock_jumps_total", "Detected jumps of this replica's clock.", clock.own_jumps);
    page.counter("loyal_clock_steps_total",
                 "Detected steps of the machine's wall clock, which this replica's clock follows gradually.",
                 report.clock_steps);
    page.counter("loyal_clock_probes_total", "Clock probes sent to peers.", clock.probes);
    page.by_label(
        "loyal_clock_answers_total",
        "Responses to clock probes, by result: used, unasked (unsolicited) or impossible (invalid timestamps).",
        "result", {{"used", clock.answers}, {"unasked", clock.unsolicited}, {"impossible", clock.impossible}});
    page.gauge("loyal_clock_behind_wall_seconds",
               "How far the machine's wall clock is ahead of this replica's slewed clock; negative if it is behind.",
               report.clock_behind_wall_s);
    page.gauge("loyal_time_ahead_seconds",
               "How far the cluster's time (block timestamps) is ahead of the machine's wall clock; 0 if it is not.",
               report.time_ahead_s);
}

void add_clients(Page& page, const Report& report) {
    page.counter("loyal_envelopes_admitted_total", "Client envelopes admitted for ordering.",
                 report.node.envelopes_admitted);
    page.counter("loyal_envelopes_refused_total", "Client envelopes refused.", report.node.envelopes_refused);
    page.counter("loyal_replies_cached_total",
                 "Retried envelopes that were answered with their stored outcomes instead of being executed again.",
                 report.node.replies_cached);
    page.counter("loyal_reads_total", "Reads received.", report.node.reads);
    page.counter("loyal_watch_events_total", "Change events sent to watches.", report.node.watches.events);
    page.counter("loyal_watch_fell_back_total", "Times that a watch fell behind and had to catch up from the history.",
                 report.node.watches.fell_back);
    page.counter("loyal_reads_waited_total",
                 "Linearizable reads that could not be served immediately because a block was not executed yet.",
                 report.node.reads_waited);
    page.counter("loyal_reads_busy_total", "Reads refused as busy.", report.node.reads_busy);
    std::map<std::string, std::uint64_t> rejected = report.node.rejected;
    for (const auto& [reason, count] : report.rejected) {
        rejected[reason] += count;
    }
    page.by_label("loyal_rejected_total", "Messages rejected, by reason.", "reason", rejected);
}

void add_links(Page& page, const Report& report) {
    page.gauge("loyal_links_up", "Number of other members that this replica is connected to.", report.peer_links);
    page.gauge("loyal_client_links_up", "Number of open client connections.", report.client_links);
    page.counter("loyal_peer_bytes_in_total", "Bytes received from replicas.", report.peer_bytes_in);
    page.counter("loyal_peer_bytes_out_total", "Bytes sent to replicas.", report.peer_bytes_out);
    page.counter("loyal_peer_frames_in_total", "Frames received from replicas.", report.peer_frames_in);
    page.counter("loyal_peer_frames_out_total", "Frames sent to replicas.", report.peer_frames_out);
    page.counter("loyal_peer_frames_dropped_total",
                 "Frames to replicas that were dropped because the peer was not connected or its send queue was full.",
                 report.peer_frames_dropped);
    page.counter("loyal_client_bytes_in_total", "Bytes received from clients.", report.client_bytes_in);
    page.counter("loyal_client_bytes_out_total", "Bytes sent to clients.", report.client_bytes_out);
    page.counter("loyal_client_frames_in_total", "Frames received from clients.", report.client_frames_in);
    page.counter("loyal_client_frames_out_total", "Frames sent to clients.", report.client_frames_out);
    page.counter("loyal_connections_refused_total",
                 "Peer and client connections that were refused or failed their handshake.",
                 report.connections_refused);
    page.counter("loyal_links_expelled_total", "Established connections that were closed for sending invalid data.",
                 report.links_expelled);
}

void add_resources(Page& page, const Report& report) {
    page.gauge("loyal_verify_queue", "Number of frames waiting for decoding and signature verification.",
               report.verify_queue);
    page.gauge("loyal_log_queue", "Number of writes waiting for the consensus log thread.", report.log_queue);
    page.gauge("loyal_executor_queue", "Number of blocks, admission checks and reads waiting for the executor.",
               report.executor_queue);
    page.gauge("loyal_outbound_bytes", "Bytes queued for sending to replicas.", report.outbound_bytes);
    page.gauge("loyal_waiting_sends", "Number of outgoing messages held until their log record is durable.",
               report.waiting_sends);
    page.gauge("loyal_watches", "Number of active client watches.", report.watches);
    page.gauge("loyal_watches_behind", "Number of watches that are catching up from the history.",
               report.watches_behind);
    page.gauge("loyal_waiting_reads", "Number of linearizable reads waiting for a block to be executed.",
               report.waiting_reads);
    page.gauge("loyal_clients_paused",
               "1 while clients are not read because this replica's disk or executor is behind, else 0.",
               report.clients_paused ? 1 : 0);
    page.gauge("loyal_peers_paused",
               "1 while peers are not read because this replica's disk or executor is behind, else 0.",
               report.peers_paused ? 1 : 0);
    page.gauge("loyal_overlay_bytes",
               "Size of the state changes in memory that have not been written to the state store yet.",
               report.overlay_bytes);
    page.gauge("loyal_log_bytes", "Size of the consensus log.", report.log_bytes);
    page.gauge("loyal_db_bytes", "Size of the state store.", report.db_bytes);
    page.gauge("loyal_db_used_bytes", "Size of the state store without its free pages.", report.db_used_bytes);
    page.gauge("loyal_erased_revision",
               "Revision up to which compacted values have been erased from this replica's files.",
               report.state.erased.revision.value);
    page.gauge("loyal_disk_free_bytes", "Free space on the data directory's file system.", report.disk_free_bytes);
    page.gauge("loyal_disk_held_bytes",
               "Disk space that this replica has preallocated so that it can still process deletes on a full disk.",
               report.disk_held_bytes);
    page.counter("loyal_log_transactions_total", "Synced write transactions on the consensus log.",
                 report.log_transactions);
    page.counter("loyal_log_persists_total",
                 "Writes to the consensus log; group commit combines several in one transaction.", report.log_persists);
    page.seconds("loyal_log_sync_seconds", "Duration of a consensus log transaction, including the sync.",
                 report.log_durations);
    page.seconds("loyal_execute_seconds", "Time taken to execute a block.", report.execute_durations);
    page.seconds("loyal_state_write_seconds", "Duration of a background write to the state store.",
                 report.state_durations);
    page.stages("loyal_stage_seconds", "Time that writes spend in each processing stage on this replica.",
                report.stage_times);
    page.by_peer("loyal_vote_late_seconds",
                 "Mean delay of each peer's votes after the first f+1 votes for the same block, over the last 10 s.",
                 MetricType::Gauge, report.pace.vote_late_ms.size(), [&](std::size_t i) -> std::optional<double> {
                     const auto late_ms = report.pace.vote_late_ms[i];
                     return late_ms ? std::optional(static_cast<double>(*late_ms) / 1'000) : std::nullopt;
                 });
    page.gauge("loyal_loop_ran_ratio", "Fraction of the last 10 s that the event loop spent running on a CPU core.",
               static_cast<double>(report.pace.loop_ran_percent) / 100);
    page.gauge("loyal_loop_waited_ratio", "Fraction of the last 10 s that the event loop spent waiting for a CPU core.",
               static_cast<double>(report.pace.loop_waited_percent) / 100);
    page.gauge("loyal_uptime_seconds", "Time since this process started.", report.uptime_s);
}

void add_shares(Page& page, const Report& report) {
    Series throttled, throttle_counts, charged, queued;
    for (const Throttled& each : report.throttled) {
        throttled[{{"kind", each.kind}, {"name", each.name}, {"resource", consensus::name_of(each.resource)}}] = 1;
    }
    for (std::size_t i = 0; i < report.throttle_counts.size(); ++i) {
        const ClientMetric::Label resource{"resource", consensus::resource_names.at(i)};
        throttle_counts[{resource}] = static_cast<double>(report.throttle_counts.at(i));
    }
    constexpr std::array kinds{"replica", "client", "unauthenticated"};  // By consensus::Party::Kind.
    for (std::size_t i = 0; i < kinds.size(); ++i) {
        const ClientMetric::Label kind{"kind", kinds.at(i)};
        charged[{kind}] = static_cast<double>(report.charged_ns.at(i)) / 1e9;
        queued[{kind}] = static_cast<double>(report.queued_bytes.at(i));
    }
    page.labelled("loyal_throttled", "1 for each party that was held to its share of a resource in the last 10 s.",
                  MetricType::Gauge, throttled);
    page.labelled("loyal_throttled_total", "Times that any party was held to its share, by resource.",
                  MetricType::Counter, throttle_counts);
    page.labelled("loyal_charged_cpu_seconds_total", "CPU time charged to the senders of input, by kind of sender.",
                  MetricType::Counter, charged);
    page.labelled("loyal_queued_input_bytes", "Bytes received and not handled yet, by kind of sender.",
                  MetricType::Gauge, queued);
}

void add_quotas(Page& page, const Report& report) {
    Series used, limit, full_in;
    for (const kvstore::QuotaUse& use : fullest_quotas(report)) {
        const Series::key_type labels{{"organization", use.organization}, {"guest", use.guest}};
        used[labels] = static_cast<double>(use.used_bytes);
        if (use.limit_bytes != 0) {
            limit[labels] = static_cast<double>(use.limit_bytes);
        }
        if (use.forecast) {
            full_in[labels] = static_cast<double>(use.forecast->full_in_s);
        }
    }
    if (const auto& forecast = report.state_quota.forecast) {
        full_in[{{"organization", ""}, {"guest", ""}}] = static_cast<double>(forecast->full_in_s);
    }
    page.labelled(
        "loyal_quota_full_in_seconds",
        "Time until a storage quota, or without an organization the state file, is full at the observed rate.",
        MetricType::Gauge, full_in);
    page.labelled("loyal_quota_used_bytes", "Bytes charged to an organization, or to a guest on its prefixes.",
                  MetricType::Gauge, used);
    page.labelled("loyal_quota_limit_bytes", "Storage quota of an organization, or of a guest on its prefixes.",
                  MetricType::Gauge, limit);
}

void add_health(Page& page, const Report& report) {
    const std::vector<Reason> reasons = reasons_of(report);
    page.gauge("loyal_alarms", "Number of active alarms, including warnings.", reasons.size());
    page.gauge("loyal_healthy", "1 if this replica is healthy (GET /health returns 200), else 0.",
               is_healthy(reasons) ? 1 : 0);
    page.reasons(reasons);
    page.gauge("loyal_spare_replicas",
               "Number of further replicas that can fail without losing the quorum, as seen by this replica.",
               spare_replicas(report));
    const auto working = works_with(report);
    page.by_peer("loyal_peer_working", "1 for each peer that is in the same working quorum as this replica, else 0.",
                 MetricType::Gauge, report.replicas, [&](std::size_t i) -> std::optional<double> {
                     if (!working || report.is_self(i)) {
                         return std::nullopt;
                     }
                     return static_cast<double>(std::ranges::count(*working, report.id_of(i)));
                 });
    page.members("loyal_member_convicted",
                 "1 for each member whose current key this replica can prove to have misbehaved.", report.convicted);
    if (report.last_commit_ms) {
        page.gauge("loyal_last_commit_seconds",
                   "Time since the last block was committed; absent if none has been committed since start.",
                   static_cast<double>(*report.last_commit_ms) / 1'000);
    }
    page.gauge("loyal_oldest_request_seconds",
               "Age of the oldest request that has not been executed yet; 0 if there is none.",
               static_cast<double>(report.oldest_request_ms.value_or(0)) / 1'000);
}

void add_operations(Page& page, const OperationsReport& report) {
    if (report.certificate_expiry_s) {
        page.gauge("loyal_http_certificate_expiry_timestamp_seconds",
                   "Unix time of the earliest expiry in the HTTP port's certificate chain; absent without TLS.",
                   *report.certificate_expiry_s);
    }
    if (report.key_expiry_s) {
        page.gauge("loyal_key_expiry_timestamp_seconds",
                   "Unix time at which this replica's key reaches [key] max_age; absent if max_age is not set.",
                   *report.key_expiry_s);
    }
    page.gauge("loyal_reload_failed", "1 if the last reload of the per-host settings or TLS files failed, else 0.",
               report.reload_failed ? 1 : 0);
    page.counter("loyal_audit_entries_total", "Entries written to the audit log.", report.audit.entries);
    page.counter("loyal_audit_suppressed_total",
                 "Refused requests and logins that were omitted from the audit log by its rate limit.",
                 report.audit.suppressed);
    page.counter("loyal_audit_lost_total", "Audit log entries that could not be written.", report.audit.lost);
    page.counter("loyal_logger_lines_dropped_total",
                 "Log lines that were dropped because the output stalled or failed.", report.log.dropped);
    page.counter("loyal_logger_lines_suppressed_total", "Log lines that were omitted by the rate limit.",
                 report.log.suppressed);
}

}  // namespace

std::string metrics_text(const Report& report, const OperationsReport& operations) {
    Page page(report);
    add_protocol(page, report);
    add_members(page, report);
    add_state(page, report);
    add_detector(page, report);
    add_clock(page, report);
    add_clients(page, report);
    add_links(page, report);
    add_resources(page, report);
    add_shares(page, report);
    add_quotas(page, report);
    add_health(page, report);
    add_operations(page, operations);
    return page.text();
}

}  // namespace loyal::replica
