// ClusterService: runs the workload's operations on a real cluster through the client library. The workload's simulated
// users share the given Client objects, and are assigned to them round-robin.
#pragma once

#include <memory>
#include <vector>

#include "client/client.h"
#include "lab/run/load.h"

namespace loyal::lab {

class ClusterService final : public Service {
 public:
    // The service stores all keys under `prefix`.
    explicit ClusterService(std::vector<std::unique_ptr<client::Client>> clients, std::string prefix = {})
        : clients_(std::move(clients)), prefix_(std::move(prefix)) {}

    void get(std::size_t caller, const std::string& key, Done done) override;
    void put(std::size_t caller, const std::string& key, const std::string& value, Done done) override;
    void del(std::size_t caller, const std::string& key, Done done) override;
    void cas(std::size_t caller, const std::string& key, const std::optional<std::string>& expect,
             const std::string& value, Done done) override;

    [[nodiscard]] Bytes stored_key(const std::string& key) const { return bytes_of(prefix_ + key); }
    [[nodiscard]] client::Client& client(std::size_t caller) { return *clients_[caller % clients_.size()]; }
    // Closes the clients. Pending operations complete immediately, as failed or with an unknown outcome.
    void close();

 private:
    std::vector<std::unique_ptr<client::Client>> clients_;
    std::string prefix_;
};

}  // namespace loyal::lab
