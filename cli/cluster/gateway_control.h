// The gateway of `cluster up --gateway`, which `cluster down` stops.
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

// Returns when it listens. One that runs already is left alone.
[[nodiscard]] Answer<GatewayLine> bring_gateway_up(const config::Cluster& cluster, const Globals& globals,
                                                   const std::string& listen);
// Nothing: none ran.
[[nodiscard]] Answer<std::optional<GatewayLine>> bring_gateway_down(const config::Cluster& cluster);

}  // namespace loyal::cli
