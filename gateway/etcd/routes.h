// EtcdRoutes maps gRPC and JSON request paths to the gateway's etcd methods, and serves the pages for GET requests.
#pragma once

#include "gateway/etcd/metrics.h"

namespace loyal::gateway {

// An etcd method, which any backend can serve.
struct Service {
    const Message* request = nullptr;
    bool streams = false;
    std::function<std::shared_ptr<Handler>(Backend&, CallPtr)> begin;
    bool is_public = false;  // True if it needs no user.
    bool is_strict = false;  // See Method::is_strict.
};

class EtcdRoutes final : public Routes {
 public:
    // `backend` has the gateway's own key. If there are users, it serves only the pages and the public methods. It must
    // outlive this object.
    explicit EtcdRoutes(Backend& backend);

    [[nodiscard]] Reply<const Method*> method(std::string_view path) const override;
    void get(std::string_view target, std::function<void(const Page&)> done) override;
    [[nodiscard]] bool knows(const Caller& caller) override { return backend_for(caller).has_value(); }
    void stop() override;

 private:
    // Registers an etcd method for both gRPC and JSON clients. `name` is its gRPC name, and `posts` lists the URL
    // paths, relative to /v3/, at which it accepts JSON POST requests.
    void add(const std::string& name, std::initializer_list<const char*> posts, const Service& service);
    [[nodiscard]] Reply<Backend*> backend_for(const Caller& caller);
    void count_by_api_version(const Call& call, bool streams);
    void serve_metrics();

    Backend& backend_;
    std::map<std::string, Method, std::less<>> methods_;
    CallCounts calls_;
    std::vector<std::function<void(const Page&)>> metrics_requests_;
};

// The routes of a metrics port, which has only /metrics and the health pages of `all`.
class MetricsRoutes final : public Routes {
 public:
    explicit MetricsRoutes(Routes& all) : all_(all) {}

    [[nodiscard]] Reply<const Method*> method(std::string_view path) const override;
    void get(std::string_view target, std::function<void(const Page&)> done) override;
    [[nodiscard]] bool knows(const Caller&) override { return false; }
    [[nodiscard]] bool has_methods() const override { return false; }

 private:
    Routes& all_;
};

}  // namespace loyal::gateway
