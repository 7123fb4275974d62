// Renders the gateway's /metrics page in the Prometheus text format (docs/develop/etcd-clients.md).
#pragma once

#include "gateway/etcd/backend.h"

namespace loyal::gateway {

struct CallCounts {
    std::map<std::string, std::uint64_t> by_method;
    // The keys are the client's API version and the type of call, "unary" or "stream".
    std::map<std::pair<std::string, std::string>, std::uint64_t> by_api_version;
};

// `backend` is that of the gateway's own key.
[[nodiscard]] std::string metrics_page(Backend& backend, std::span<Backend* const> users, const CallCounts& calls,
                                       const TransportReport& transport);

}  // namespace loyal::gateway
