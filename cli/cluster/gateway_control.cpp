#include "cli/cluster/gateway_control.h"

#include <cerrno>
#include <csignal>

#include <fmt/format.h>

#include "cli/cluster/replica_control.h"
#include "config/processes.h"
#include "crypto/token_key.h"

namespace loyal::cli {

namespace {

constexpr int gateway_patience_ms = 10'000, gateway_look_ms = 10;

std::string last_line_of(const config::Cluster& cluster, const std::string& kind) {
    const std::vector<std::string> lines = config::last_lines(config::gateway_file(cluster, kind), 1);
    return lines.empty() ? "" : lines.back();
}

}  // namespace

Answer<GatewayLine> bring_gateway_up(const config::Cluster& cluster, const Globals& globals,
                                     const std::string& listen) {
    const config::ClusterLock lock = TRY(config::ClusterLock::take(cluster).map_error(failure_of));
    std::optional<config::ProcessHandle> process = config::find_gateway(cluster);
    if (process && !config::find_gateway(cluster, globals.keyring)) {
        return refuse(Exit::usage, "conflict",
                      "the gateway is already running without this keyring, so it does not encrypt with it; run "
                      "`loyal cluster down` first");
    }
    // The URL file is missing or empty. Restart the gateway, because only a new process reports its URL.
    if (process && last_line_of(cluster, "url").empty()) {
        TRY(bring_gateway_down(cluster));
        process.reset();
    }
    if (!process) {
        const std::string key = key_path_of(globals, cluster, "default");
        if (crypto::is_token_uri(key) && key.find("pin-value") != std::string::npos) {
            return refuse_input(
                "the gateway was not started, because every user could read the PIN in its command line; remove "
                "pin-value from the URI, and set LOYAL_PIN_FILE to a file that holds the PIN");
        }
        process = TRY(config::start_gateway(cluster, key, listen, globals.keyring).map_error(failure_of));
    }
    for (int waited = 0; waited < gateway_patience_ms && !process->wait_for_end(gateway_look_ms);
         waited += gateway_look_ms) {
        if (std::string url = last_line_of(cluster, "url"); !url.empty()) {
            return GatewayLine{process->pid(), std::move(url)};
        }
    }
    return refuse(Exit::negative, "gateway_died",
                  fmt::format("the replicas are running, but the gateway failed to start (if its address is in use, "
                              "set another with --gateway-listen); last line of {}:\n  {}",
                              config::gateway_file(cluster, "log").string(), last_line_of(cluster, "log")));
}

Answer<std::optional<GatewayLine>> bring_gateway_down(const config::Cluster& cluster) {
    const std::optional<config::ProcessHandle> process = config::find_gateway(cluster);
    if (!process) {
        const auto candidate = config::find_gateway(cluster, {}, config::ProcessTie::unconfirmed);
        if (!candidate) {
            return std::nullopt;
        }
        const auto explain = candidate->signal(0) ? not_started_here : no_permission_to_stop;
        return refuse(Exit::internal, "system", explain("the gateway", candidate->pid()));
    }
    for (const int signal : {SIGTERM, SIGKILL}) {
        if (!process->signal(signal) && errno == EPERM) {
            return refuse(Exit::internal, "system", no_permission_to_stop("the gateway", process->pid()));
        }
        if (process->wait_for_end(gateway_patience_ms)) {
            return GatewayLine{process->pid(), last_line_of(cluster, "url")};
        }
    }
    return refuse(Exit::internal, "system",
                  fmt::format("the gateway (pid {}) is still running even after SIGKILL", process->pid()));
}

}  // namespace loyal::cli
