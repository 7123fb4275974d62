// LockService: implements the workload's compare-and-set with a distributed lock, to show why fencing tokens are
// needed. The client acquires the key's lock under its own lease, and then reads, compares and puts, with or without
// the fencing token.
// The checks treat these steps as one atomic compare-and-set. If a client sleeps until its lease has expired and still
// writes, the history can therefore become non-linearizable. Each compare-and-set runs in its own thread, which is
// acceptable because there are few.
#pragma once

#include <list>
#include <mutex>
#include <thread>

#include "base/sync/condition_variable.h"
#include "lab/plan/scenario.h"
#include "lab/run/cluster_service.h"

namespace loyal::lab {

class LockService final : public Service {
 public:
    // Creates a service that sends its operations through `cluster`, which must outlive it. On shutdown, close
    // `cluster` first and this service second.
    LockService(ClusterService& cluster, const Workload& workload) : cluster_(cluster), workload_(workload) {}
    ~LockService() override { close(); }

    void get(std::size_t caller, const std::string& key, Done done) override;
    void put(std::size_t caller, const std::string& key, const std::string& value, Done done) override;
    void del(std::size_t caller, const std::string& key, Done done) override;
    void cas(std::size_t caller, const std::string& key, const std::optional<std::string>& expect,
             const std::string& value, Done done) override;

    // Makes the next client that acquires a distributed lock sleep for `ms` milliseconds just before it writes. The
    // lock can expire during that sleep.
    void pause_next_holder(std::uint64_t ms);
    // Shuts the service down, and waits for the threads of the running compare-and-set operations to finish.
    void close();

 private:
    struct Section {
        std::size_t caller = 0;
        Bytes key, lock;
        std::optional<Bytes> expect;
        Bytes value;
    };
    [[nodiscard]] Ending run(const Section& section);
    [[nodiscard]] Ending hold(client::Client& client, const Section& section, kvstore::LeaseId lease);
    // Acquires the lock and returns its fencing token, or 0 on failure.
    [[nodiscard]] std::uint64_t acquire(client::Client& client, const Bytes& name, kvstore::LeaseId lease);
    void pause_if_requested();
    // Sleeps for `ms`. Returns false if close() interrupted the sleep.
    bool sleep(std::uint64_t ms);

    ClusterService& cluster_;
    const Workload workload_;
    std::mutex mutex_;
    ConditionVariable closed_;
    bool closing_ = false;
    std::uint64_t pause_ms_ = 0;
    std::list<std::jthread> threads_;
};

}  // namespace loyal::lab
