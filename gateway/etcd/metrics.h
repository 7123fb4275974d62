// Renders the gateway's /metrics page in the Prometheus text format (docs/develop/etcd-clients.md).
#pragma once

#include "gateway/etcd/backend.h"

namespace loyal::gateway {

[[nodiscard]] std::string metrics_page(Backend& backend, const std::map<std::string, std::uint64_t>& calls,
                                       const TransportReport& transport);

}  // namespace loyal::gateway
