#include "lab/verdict/latency.h"

#include <algorithm>
#include <cmath>
#include <map>

#include "base/stats/percentile.h"

namespace loyal::lab {

namespace {

// Returns the time at which the client got its response or gave up.
std::uint64_t ended_ns(const Workload& load, const Record& record, const Operation& operation) {
    if (operation.status != Operation::Status::unknown) {
        return operation.ret_ns;
    }
    const std::uint64_t end_ns = record.start_ns + static_cast<std::uint64_t>(std::llround(record.end_s * 1e9));
    return std::min(operation.call_ns + load.timeout_ms * 1'000'000, std::max(end_ns, operation.call_ns));
}

// Adds the requests that became due behind each client's last one. The history has only those that were sent.
void add_unsent(const Scenario& scenario, const Record& record, std::vector<TimedRequest>& requests) {
    const Workload& load = scenario.workload;
    std::map<std::uint64_t, const Operation*> last;
    for (const Operation& operation : record.operations) {
        if (operation.due_ns) {
            const Operation*& latest = last[operation.client % (load.clients + load.people.size())];
            latest = latest == nullptr || latest->due_ns < operation.due_ns ? &operation : latest;
        }
    }
    const double interval_s = load.clients / load.rate_per_s, total_s = scenario.times.total();
    for (const auto& [client, operation] : last) {
        const double due_s = record.seconds_at(*operation->due_ns);
        const double busy_until_s = std::min(total_s, record.seconds_at(ended_ns(load, record, *operation)));
        for (std::uint64_t i = 1; due_s + static_cast<double>(i) * interval_s < busy_until_s; ++i) {
            const double next_s = due_s + static_cast<double>(i) * interval_s;
            requests.push_back({next_s, (total_s - next_s) * 1e3, false});
        }
    }
}

}  // namespace

std::vector<TimedRequest> timed_requests(const Scenario& scenario, const Record& record) {
    const Workload& load = scenario.workload;
    std::vector<TimedRequest> requests;
    for (const Operation& operation : record.operations) {
        const std::uint64_t due_ns = operation.due_ns.value_or(operation.call_ns);
        const std::uint64_t end_ns = std::max(ended_ns(load, record, operation), operation.call_ns);
        // A read that times out has the status `fail`, like a refusal. Clients measure the timeout in whole ms.
        const bool is_refused = operation.status == Operation::Status::fail &&
                                (end_ns - operation.call_ns) / 1'000'000 + 1 < load.timeout_ms;
        if (!is_refused) {
            requests.push_back({record.seconds_at(due_ns), static_cast<double>(end_ns - due_ns) / 1e6,
                                operation.status == Operation::Status::ok});
        }
    }
    if (load.rate_per_s > 0 && load.clients > 0 && !record.unfinished) {
        add_unsent(scenario, record, requests);
    }
    std::ranges::sort(requests, {}, &TimedRequest::due_s);
    return requests;
}

Latency latency_between(const std::vector<TimedRequest>& requests, double from_s, double to_s) {
    Latency latency;
    std::vector<double> samples;
    for (auto each = std::ranges::lower_bound(requests, from_s, {}, &TimedRequest::due_s);
         each != requests.end() && each->due_s < to_s; ++each) {
        samples.push_back(each->ms);
        if (!each->is_answered && (latency.unanswered++ == 0 || each->ms < latency.unanswered_min_ms)) {
            latency.unanswered_min_ms = each->ms;
        }
    }
    latency.requests = samples.size();
    if (!samples.empty()) {
        latency.p50_ms = percentile(samples, 50);
        latency.p99_ms = percentile(samples, 99);
        latency.max_ms = percentile(samples, 100);
    }
    return latency;
}

}  // namespace loyal::lab
