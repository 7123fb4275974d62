// Starts and stops the etcd gateway process for `loyal cluster up --gateway` and `loyal cluster down`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cli/terminal/connection.h"

namespace loyal::cli {

struct GatewayLine {
    std::int64_t pid = 0;
    std::string url;
};

// Each field is empty if its option was not given.
struct GatewayArguments {
    std::string listen;
    std::string accounts;
};

// Starts the gateway, and waits until it is listening. If it is already running, this fails unless it has the selected
// key and keyring, and the settings in `arguments`.
[[nodiscard]] Answer<GatewayLine> bring_gateway_up(const config::Cluster& cluster, const Globals& globals,
                                                   const GatewayArguments& arguments);
// Stops the gateway and returns its PID and URL. Returns nullopt if no gateway was running.
[[nodiscard]] Answer<std::optional<GatewayLine>> bring_gateway_down(const config::Cluster& cluster);

}  // namespace loyal::cli
