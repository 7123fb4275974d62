#include "cli/cluster/gateway_control.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <map>

#include <fmt/format.h>

#include "base/files.h"
#include "cli/cluster/replica_control.h"
#include "cli/terminal/unlocked_keys.h"
#include "config/processes.h"
#include "crypto/token_key.h"

namespace loyal::cli {

namespace {

constexpr int gateway_timeout_ms = 10'000, gateway_poll_ms = 10;

std::string last_line_of(const config::Cluster& cluster, const std::string& kind) {
    const std::vector<std::string> lines = config::last_lines(config::gateway_file(cluster, kind), 1);
    return lines.empty() ? "" : lines.back();
}

// Options of loyal-gateway, and their values.
using GatewayOptions = std::map<std::string, std::string>;

// Returns the options that the user has chosen, except the key.
GatewayOptions chosen_gateway_options(const Globals& globals, const GatewayArguments& arguments) {
    GatewayOptions options{{"--listen", arguments.listen}, {"--allow-accounts", arguments.accounts}};
    if (const char* const variable = std::getenv("LOYAL_ALLOW_ACCOUNTS");
        arguments.accounts.empty() && variable != nullptr) {
        options["--allow-accounts"] = variable;
    }
    if (!globals.keyring.empty()) {
        options["--keyring"] = std::filesystem::absolute(globals.keyring).lexically_normal();
    }
    std::erase_if(options, [](const auto& each) { return each.second.empty(); });
    return options;
}

// Identifies a key file by its public key, because the file may be copied, moved or replaced while the gateway runs.
Answer<std::string> identity_of_key(const std::string& key) {
    if (!crypto::is_token_uri(key)) {
        const crypto::PublicKey public_key = TRY(public_key_in(key).transform_error(input_failure_of));
        return to_hex(public_key.bytes);
    }
    if (key.contains("pin-value")) {
        return refuse_input(
            "the gateway was not started, because every user could read the PIN in its command line; remove "
            "pin-value from the URI, and set LOYAL_PIN_FILE to a file that holds the PIN");
    }
    return key;
}

Answer<config::ProcessHandle> start_gateway_with(const config::Cluster& cluster, GatewayOptions options,
                                                 const std::string& key) {
    const std::string identity = TRY(identity_of_key(key));
    std::string settings = fmt::format("--key {}\n", identity);
    for (const auto& [option, value] : options) {
        settings += fmt::format("{} {}\n", option, value);
    }
    TRY(replace_file(config::gateway_file(cluster, "settings"), view_of(settings), 0600).transform_error(failure_of));
    options["--key"] = key;
    return config::start_gateway(cluster, options).transform_error(failure_of);
}

Answer<void> check_running_gateway(const config::Cluster& cluster, const Globals& globals, GatewayOptions options) {
    if (const char* const variable = std::getenv("LOYAL_KEY");
        !globals.key.empty() || !globals.as.empty() || (variable != nullptr && *variable != '\0')) {
        options["--key"] = TRY(identity_of_key(key_path_of(globals, cluster, "default")));
    }
    if (const std::string& listen = options["--listen"];
        listen.empty() || listen.ends_with(":0") || last_line_of(cluster, "url").ends_with("/" + listen)) {
        options.erase("--listen");
    }
    constexpr std::size_t settings_max = 16;
    const std::vector<std::string> settings =
        config::last_lines(config::gateway_file(cluster, "settings"), settings_max);
    for (const auto& [option, value] : options) {
        if (!std::ranges::contains(settings, fmt::format("{} {}", option, value))) {
            const std::string cause = settings.empty()    ? "with unknown settings"
                                      : option == "--key" ? "with another key than the selected one"
                                                          : fmt::format("without {} {}", option, value);
            return refuse(Exit::usage, "conflict",
                          fmt::format("the gateway is already running {}; run `loyal cluster down` first", cause));
        }
    }
    return {};
}

}  // namespace

Answer<GatewayLine> bring_gateway_up(const config::Cluster& cluster, const Globals& globals,
                                     const GatewayArguments& arguments) {
    const config::ClusterLock lock = TRY(config::ClusterLock::take(cluster).transform_error(failure_of));
    const GatewayOptions options = chosen_gateway_options(globals, arguments);
    std::optional<config::ProcessHandle> process = config::find_gateway(cluster);
    if (process) {
        TRY(check_running_gateway(cluster, globals, options));
    }
    // The URL file is missing or empty. Restart the gateway, because only a new process reports its URL.
    if (process && last_line_of(cluster, "url").empty()) {
        TRY(bring_gateway_down(cluster));
        process.reset();
    }
    if (!process) {
        process = TRY(start_gateway_with(cluster, options, key_path_of(globals, cluster, "default")));
    }
    for (int waited = 0; waited < gateway_timeout_ms && !process->wait_for_end(gateway_poll_ms);
         waited += gateway_poll_ms) {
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
        const auto candidate = config::find_gateway(cluster, config::ProcessTie::unconfirmed);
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
        if (process->wait_for_end(gateway_timeout_ms)) {
            return GatewayLine{process->pid(), last_line_of(cluster, "url")};
        }
    }
    return refuse(Exit::internal, "system",
                  fmt::format("the gateway (pid {}) is still running even after SIGKILL", process->pid()));
}

}  // namespace loyal::cli
