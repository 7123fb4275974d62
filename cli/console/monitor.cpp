#include "cli/console/monitor.h"

#include <algorithm>
#include <array>

#include "base/untrusted_json.h"
#include "cli/console/activity.h"
#include "cli/console/alerts.h"
#include "cli/console/overview.h"
#include "cli/terminal/bytes_argument.h"

namespace loyal::cli {
namespace {

constexpr auto poll_interval = std::chrono::seconds(1);
constexpr std::uint64_t poll_wait_ms = 2'000;
constexpr std::size_t samples_max = 300;

Json optional_json(std::optional<double> value) {
    return value ? Json(*value) : Json();
}

AlertContext alert_context_of(const config::Cluster& cluster, const std::vector<client::ReplicaStatus>& responses) {
    AlertContext context;
    context.quorum = consensus::Quorum::of(cluster.fault_model, cluster.replicas.size());
    context.key_unknown =
        std::ranges::none_of(responses, &client::ReplicaStatus::reachable) &&
        static_cast<std::size_t>(std::ranges::count_if(responses, &client::ReplicaStatus::denied)) >= context.quorum.w;
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        if (std::error_code ignored; std::filesystem::exists(cluster.log_path(replica.id), ignored)) {
            context.local.insert(replica.number());
        }
    }
    return context;
}

std::optional<Bytes> agreed_read_prefix(const std::vector<client::ReplicaStatus>& responses, std::size_t needed) {
    std::map<std::string, std::size_t> reports;
    for (const client::ReplicaStatus& response : responses) {
        const Json status = parse_untrusted_json(response.json);
        const Json& field = json_field(status, "read_prefix");
        const std::string hex = field.is_string() ? field.get<std::string>() : "";
        if (response.reachable && ++reports[hex] == needed) {
            return decode_text(hex, TextForm::hex, "read_prefix").value_or(Bytes());
        }
    }
    return std::nullopt;
}

}  // namespace

Answer<void> ClusterMonitor::start(std::function<void()> after_poll) {
    if (!poll()) {
        return refuse(Exit::not_allowed, "not_allowed",
                      "the replicas do not recognize this client's key; use --as or --key to select another key");
    }
    thread_ = std::jthread([this, after = std::move(after_poll)](const std::stop_token& stop) { run(stop, after); });
    return {};
}

Answer<Json> ClusterMonitor::snapshot() const {
    const std::lock_guard lock(mutex_);
    Json snapshot = TRY(Answer<Json>(snapshot_));
    snapshot["age_ms"] = std::chrono::duration<double, std::milli>(Clock::now() - polled_at_).count();
    return snapshot;
}

Bytes ClusterMonitor::read_prefix() const {
    const std::lock_guard lock(mutex_);
    return read_prefix_;
}

void ClusterMonitor::run(const std::stop_token& stop, const std::function<void()>& after_poll) {
    for (Clock::time_point begun = Clock::now();;) {
        {
            std::unique_lock lock(mutex_);
            if (pause_.wait_until(lock, stop, begun + poll_interval, [&stop] { return stop.stop_requested(); })) {
                return;
            }
        }
        begun = Clock::now();
        try {
            (void)poll();
            after_poll();
        } catch (const std::exception& error) {
            const std::lock_guard lock(mutex_);
            snapshot_ = refuse(Exit::internal, "internal", std::string("cannot read the status: ") + error.what());
        }
    }
}

bool ClusterMonitor::poll() {
    // Take the time before polling. Responsive replicas read their counters as soon as the request arrives, while the
    // poll may wait much longer for an unresponsive one.
    const Clock::time_point at = Clock::now();
    const std::vector<client::ReplicaStatus> responses = client_.poll_status_sync(poll_wait_ms);
    const config::Cluster cluster = client_.cluster();
    Round round{at, cluster_status(cluster, responses)};
    const AlertContext context = alert_context_of(cluster, responses);
    Json overview = overview_of(cluster, round.status);
    if (previous_) {
        const double seconds = std::chrono::duration<double>(round.at - previous_->at).count();
        const health::ReportedStatuses &before = previous_->status.replicas, &after = round.status.replicas;
        const Json& primary = overview["primary"];
        samples_.push_back(
            {{"at_s", std::chrono::duration<double>(round.at.time_since_epoch()).count()},
             {"operations", optional_json(operations_per_s(context.quorum, before, after, seconds))},
             {"write_ms",
              primary.is_null() ? Json() : optional_json(write_latency_ms(primary.get<MemberNumber>(), before, after))},
             {"read_ms", overview["writes"] == "commit" ? optional_json(measure_read_ms()) : Json()}});
        if (samples_.size() > samples_max) {
            samples_.pop_front();
        }
    }
    Json snapshot = {{"overview", std::move(overview)},
                     {"key_unknown", context.key_unknown},
                     {"alerts", alerts_of(round.status, context, commands_)},
                     {"samples", samples_}};
    previous_ = std::move(round);
    const std::optional<Bytes> prefix = agreed_read_prefix(responses, context.quorum.w);
    const std::lock_guard lock(mutex_);
    snapshot_ = std::move(snapshot);
    polled_at_ = at;
    read_prefix_ = prefix.value_or(read_prefix_);
    return !context.key_unknown;
}

// Times a linearizable read whose result rarely changes. The lease query needs read permission on any prefix, and the
// members query needs an approver or an auditor. A denied query is not repeated, because it would fill the audit logs.
std::optional<double> ClusterMonitor::measure_read_ms() {
    const std::array<kvstore::Query, 2> probes = {
        kvstore::LeaseQuery{.after = kvstore::LeaseId(UINT64_MAX - 1), .limit = 1}, kvstore::MembersQuery{}};
    if (denied_probes_ == probes.size()) {
        return std::nullopt;
    }
    const Clock::time_point begun = Clock::now();
    const client::ReadResult read = client_.read_sync(probes.at(denied_probes_), {.timeout_ms = poll_wait_ms});
    denied_probes_ += read.denied ? 1 : 0;
    const std::chrono::duration<double, std::milli> taken = Clock::now() - begun;
    return read.ok ? std::optional(taken.count()) : std::nullopt;
}

}  // namespace loyal::cli
