// EtcdRoutes: which path leads to which of etcd's methods, and the pages.
#pragma once

#include "gateway/etcd/backend.h"

namespace loyal::gateway {

class EtcdRoutes final : public Routes {
 public:
    explicit EtcdRoutes(Backend& backend);  // which outlives it

    [[nodiscard]] Reply<const Method*> method(std::string_view path) const override;
    void get(std::string_view path, std::function<void(const Page&)> done) override;

 private:
    // `posts`: its paths below /v3/.
    void add(const std::string& name, std::initializer_list<const char*> posts, Method method);

    Backend& backend_;
    std::map<std::string, Method, std::less<>> methods_;
    std::map<std::string, std::uint64_t> calls_;  // by name
};

}  // namespace loyal::gateway
