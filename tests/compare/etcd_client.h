// A client for etcd's JSON gateway ("gRPC gateway" in the etcd 3.4 API reference), on one persistent connection.
#pragma once

#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string_view>

namespace loyal::compare {

class EtcdClient {
 public:
    // Connects. Throws std::runtime_error when nobody listens there.
    explicit EtcdClient(std::uint16_t port);
    ~EtcdClient();
    EtcdClient(const EtcdClient&) = delete;
    EtcdClient& operator=(const EtcdClient&) = delete;

    // Returns the response to POST /v3/`method`. An error response is also returned, and has an "error" field. Throws
    // std::runtime_error if the connection breaks, the request times out, or the response is not JSON.
    [[nodiscard]] nlohmann::json call(std::string_view method, const nlohmann::json& request);

 private:
    struct Link;
    std::unique_ptr<Link> link_;
};

}  // namespace loyal::compare
