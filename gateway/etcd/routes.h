// EtcdRoutes maps gRPC and JSON request paths to the gateway's etcd methods, and serves the pages for GET requests.
#pragma once

#include "gateway/etcd/metrics.h"

namespace loyal::gateway {

class EtcdRoutes final : public Routes {
 public:
    explicit EtcdRoutes(Backend& backend);  // `backend` must outlive this object.

    [[nodiscard]] Reply<const Method*> method(std::string_view path) const override;
    void get(std::string_view target, std::function<void(const Page&)> done) override;
    void stop() override { backend_.end_streams(); }

 private:
    // Registers an etcd method for both gRPC and JSON clients. `name` is its gRPC name, and `posts` lists the URL
    // paths, relative to /v3/, at which it accepts JSON POST requests.
    void add(const std::string& name, std::initializer_list<const char*> posts, Method method);
    void count_by_api_version(const Call& call, bool streams);

    Backend& backend_;
    std::map<std::string, Method, std::less<>> methods_;
    CallCounts calls_;
};

}  // namespace loyal::gateway
