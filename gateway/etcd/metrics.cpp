#include "gateway/etcd/metrics.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>
#include <unistd.h>

#include <fstream>
#include <sstream>

#include "base/daemon.h"
#include "gateway/etcd/feeds.h"
#include "gateway/etcd/read_cache.h"

namespace loyal::gateway {

namespace {

prometheus::MetricFamily gauge(const char* name, const char* help, std::uint64_t value) {
    prometheus::ClientMetric metric;
    metric.gauge.value = static_cast<double>(value);
    return {name, help, prometheus::MetricType::Gauge, {metric}};
}

prometheus::MetricFamily counter(const char* name, const char* help, std::uint64_t value) {
    prometheus::ClientMetric metric;
    metric.counter.value = static_cast<double>(value);
    return {name, help, prometheus::MetricType::Counter, {metric}};
}

prometheus::MetricFamily counters(const char* name, const char* help, const char* label,
                                  const std::map<std::string, std::uint64_t>& counts) {
    prometheus::MetricFamily family{name, help, prometheus::MetricType::Counter, {}};
    for (const auto& [which, count] : counts) {
        family.metric.emplace_back().label = {{label, which}};
        family.metric.back().counter.value = static_cast<double>(count);
    }
    return family;
}

prometheus::MetricFamily requests_by_api_version(const CallCounts& calls) {
    prometheus::MetricFamily family{"etcd_server_client_requests_total",
                                    "Calls received, by the client's API version and the type of call.",
                                    prometheus::MetricType::Counter,
                                    {}};
    for (const auto& [which, count] : calls.by_api_version) {
        family.metric.emplace_back().label = {{"client_api_version", which.first}, {"type", which.second}};
        family.metric.back().counter.value = static_cast<double>(count);
    }
    return family;
}

std::uint64_t resident_bytes() {
    std::uint64_t all = 0;
    std::uint64_t resident = 0;
    std::ifstream("/proc/self/statm") >> all >> resident;
    return resident * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

// The sums over all backends.
struct BackendTotals {
    ReadCache::Counters cache;
    std::size_t feeds = 0, cache_bytes = 0, cache_prefixes = 0, writes_pending = 0;
    bool keyring_reload_failed = false;

    void add(Backend& backend, const client::SessionStatus& session) {
        const ReadCache::Counters& own = backend.cache().counters();
        cache.hits += own.hits;
        cache.misses += own.misses;
        cache.fallbacks += own.fallbacks;
        cache.probes += own.probes;
        feeds += backend.feeds().size();
        cache_bytes += backend.cache().bytes();
        cache_prefixes += backend.cache().prefixes();
        writes_pending += session.in_flight + session.waiting;
        keyring_reload_failed = keyring_reload_failed || backend.keyring_reload_failed;
    }
};

}  // namespace

std::string metrics_page(Backend& backend, std::span<Backend* const> users, const CallCounts& calls,
                         const TransportReport& transport) {
    std::map<std::string, std::uint64_t> failures;
    for (const auto& [code, count] : backend.shared.failures) {
        failures[std::to_string(static_cast<int>(code))] = count;
    }
    const client::SessionStatus& session = backend.status();
    BackendTotals totals;
    totals.add(backend, session);
    for (Backend* user : users) {
        totals.add(*user, user->status());
    }
    const ReadCache::Counters& cache = totals.cache;
    std::vector families{
        counters("loyal_gateway_calls_total", "Calls received, by etcd method.", "method", calls.by_method),
        requests_by_api_version(calls),
        counters("loyal_gateway_failures_total", "Calls that failed, by gRPC status code.", "code", failures),
        counters("loyal_gateway_log_lines_lost_total",
                 "Log lines that were dropped because the output stalled or failed, or suppressed by the rate limit.",
                 "reason", {{"dropped", log_counts().dropped}, {"suppressed", log_counts().suppressed}}),
        gauge("loyal_gateway_watches", "Open watches across all etcd clients.", backend.shared.watches),
        gauge("etcd_debugging_mvcc_watcher_total", "The same as loyal_gateway_watches.", backend.shared.watches),
        gauge("loyal_gateway_watch_feeds", "Subscriptions at the replicas that serve the open watches.", totals.feeds),
        counters("loyal_gateway_cache_reads_total", "Range calls, by whether the read cache served them.", "result",
                 {{"hit", cache.hits}, {"miss", cache.misses}, {"fallback", cache.fallbacks}}),
        counter("loyal_gateway_cache_probes_total", "Reads that checked whether the read cache is current.",
                cache.probes),
        gauge("loyal_gateway_cache_bytes", "Memory of the keys and values in the read cache.", totals.cache_bytes),
        gauge("loyal_gateway_cache_prefixes", "Prefixes that the read cache watches.", totals.cache_prefixes),
        gauge("loyal_gateway_writes_pending", "Writes that are waiting for a response from the cluster.",
              totals.writes_pending),
        gauge("loyal_gateway_replicas_connected", "Replicas that the gateway is connected to.", session.connected),
        gauge("loyal_gateway_buffered_bytes", "Memory of requests and responses in progress.",
              transport.buffered_bytes),
        counter("loyal_gateway_evicted_calls_total", "Calls that were ended to bound the buffered bytes.",
                transport.evictions),
        counter("loyal_gateway_rollbacks_total", "Times that the whole cluster was found at an earlier revision.",
                session.rollbacks.count),
        counter("loyal_gateway_placeholders_total", "Undecryptable values that were replaced with a placeholder.",
                backend.shared.placeholders),
        gauge("loyal_gateway_tls_reload_failed", "1 while changed TLS files cannot be loaded, otherwise 0.",
              transport.tls_reload_failed ? 1 : 0),
        gauge("loyal_gateway_users_reload_failed", "1 while a changed users file cannot be loaded, otherwise 0.",
              backend.shared.users_reload_failed ? 1 : 0),
        gauge("loyal_gateway_keyring_reload_failed", "1 while a changed keyring cannot be loaded, otherwise 0.",
              totals.keyring_reload_failed ? 1 : 0),
        gauge("etcd_server_has_leader", "1 while a quorum of replicas responds, otherwise 0.",
              backend.has_quorum() ? 1 : 0),
        gauge("process_resident_memory_bytes", "Resident memory of the gateway, in bytes.", resident_bytes())};
    if (transport.certificate_expiry_s) {
        families.push_back(gauge("loyal_gateway_certificate_expiry_timestamp_seconds",
                                 "Unix time of the earliest expiry in the certificate chain; absent without TLS.",
                                 static_cast<std::uint64_t>(*transport.certificate_expiry_s)));
    }
    std::ostringstream page;
    prometheus::TextSerializer().Serialize(page, families);
    return page.str();
}

}  // namespace loyal::gateway
