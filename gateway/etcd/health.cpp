#include "gateway/etcd/health.h"

#include <fmt/format.h>

#include <algorithm>

namespace loyal::gateway {

namespace {

using PageTaker = std::function<void(const Page&)>;

// The checks that etcd 3.5 has. A running gateway passes all but the one that needs a quorum.
struct HealthCheck {
    std::string_view path, name;
    bool needs_quorum = false;
};
constexpr HealthCheck health_checks[] = {
    {"/livez", "serializable_read"},        {"/readyz", "data_corruption"}, {"/readyz", "serializable_read"},
    {"/readyz", "linearizable_read", true}, {"/readyz", "non_learner"},
};

// Returns true if the query string has the parameter `name`, with the given value if there is one.
bool has_parameter(std::string_view query, std::string_view name, std::optional<std::string_view> value = {}) {
    while (!query.empty()) {
        const std::string_view parameter = query.substr(0, query.find('&'));
        query.remove_prefix(std::min(query.size(), parameter.size() + 1));
        const std::string_view key = parameter.substr(0, parameter.find('='));
        if (key == name && (!value || parameter.substr(std::min(parameter.size(), key.size() + 1)) == *value)) {
            return true;
        }
    }
    return false;
}

Page health_page(std::string_view reason) {
    return {reason.empty() ? 200U : 503U, fmt::format(R"({{"health":"{}","reason":"{}"}})", reason.empty(), reason)};
}

void report_health(Backend& backend, std::string_view query, const PageTaker& done) {
    if (!has_parameter(query, "exclude", "NOSPACE") && !backend.space_alarms().empty()) {
        done(health_page("ALARM NOSPACE"));
    } else if (has_parameter(query, "serializable", "true")) {
        done(health_page(""));
    } else {
        backend.check_quorum([done](const auto& works) { done(health_page(works ? "" : "RAFT NO LEADER")); });
    }
}

Page checks_page(const std::vector<HealthCheck>& checks, bool is_verbose, const client::Answer<void>& works) {
    const bool has_quorum = works.has_value();
    const char* const why = !works && works.error().status == kvstore::Status::denied
                                ? "the replicas reject the gateway's key"
                                : "no quorum of replicas is working";
    std::string lines;
    for (const HealthCheck& check : checks) {
        lines += check.needs_quorum && !has_quorum ? fmt::format("[-]{} failed: {}\n", check.name, why)
                                                   : fmt::format("[+]{} ok\n", check.name);
    }
    return has_quorum ? Page{200, (is_verbose ? lines : "") + "ok\n", "text/plain"} : Page{503, lines, "text/plain"};
}

}  // namespace

bool serve_health_page(Backend& backend, std::string_view path, std::string_view query, const PageTaker& done) {
    if (path == "/health") {
        backend.refresh_status([&backend, kept = std::string(query), done] { report_health(backend, kept, done); },
                               backend.shared.turns.current());
        return true;
    }
    std::vector<HealthCheck> checks;
    for (const HealthCheck& check : health_checks) {
        if (path == check.path ? !has_parameter(query, "exclude", check.name)
                               : path == fmt::format("{}/{}", check.path, check.name)) {
            checks.push_back(check);
        }
    }
    if (checks.empty() && path != "/livez" && path != "/readyz") {
        return false;
    }
    const bool is_verbose = has_parameter(query, "verbose");
    if (std::ranges::any_of(checks, &HealthCheck::needs_quorum)) {
        backend.check_quorum(
            [checks, is_verbose, done](const auto& works) { done(checks_page(checks, is_verbose, works)); });
    } else {
        done(checks_page(checks, is_verbose, {}));
    }
    return true;
}

}  // namespace loyal::gateway
