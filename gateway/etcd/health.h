// etcd's health endpoints: /health, /livez and /readyz.
#pragma once

#include "gateway/etcd/backend.h"

namespace loyal::gateway {

// Passes the page for `path` and its query string to `done`. Returns false if `path` is not a health endpoint.
[[nodiscard]] bool serve_health_page(Backend& backend, std::string_view path, std::string_view query,
                                     const std::function<void(const Page&)>& done);

}  // namespace loyal::gateway
