// LeaseKeeper renews a lease from a background thread, and reports when the lease must be considered lost. A lease is
// lost if the cluster responds that it does not exist, or if no renewal has succeeded within its TTL.
//
// The keeper measures the TTL on a monotonic clock that includes suspends, from when it sent the last successful
// renewal. The cluster expires the lease later than that (docs/develop/transactions.md). Even so, only a fencing token
// guarantees mutual exclusion.
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <string>
#include <thread>

#include "base/boot_clock.h"
#include "client/recipes/answer.h"

namespace loyal::client {

class LeaseKeeper {
 public:
    using Clock = std::chrono::steady_clock;

    // Grants a new lease and keeps it alive. If the keeper is destroyed without revoke(), the lease expires after its
    // TTL.
    [[nodiscard]] static Answer<std::unique_ptr<LeaseKeeper>> grant(Client& client, std::uint64_t ttl_ms,
                                                                    const CallOptions& call = {});
    // Keeps an existing lease alive. `granted` is the time at which the grant or the last renewal was sent. `client`
    // must outlive the keeper.
    LeaseKeeper(Client& client, kvstore::LeaseId lease, std::uint64_t ttl_ms, Clock::time_point granted);
    ~LeaseKeeper();
    LeaseKeeper(const LeaseKeeper&) = delete;
    LeaseKeeper& operator=(const LeaseKeeper&) = delete;

    // lease(), is_lost(), good_until() and why() may be called from any thread.
    [[nodiscard]] kvstore::LeaseId lease() const { return lease_; }
    [[nodiscard]] bool is_lost() const;
    // Returns the time before which the lease cannot expire. It can still be revoked.
    [[nodiscard]] BootClock::time_point good_until() const { return good_until_; }
    // Returns a human-readable reason why the lease was lost. Meaningful only if is_lost() is true.
    [[nodiscard]] std::string why() const;
    // Stops renewing the lease, without revoking it.
    void stop();
    // Stops renewing and revokes the lease, which deletes its keys and releases its locks.
    [[nodiscard]] Answer<void> revoke(const CallOptions& call = {});

 private:
    void run();
    [[nodiscard]] bool renew();

    Client& client_;
    const kvstore::LeaseId lease_;
    const std::chrono::milliseconds ttl_;
    std::atomic<BootClock::time_point> good_until_;
    std::atomic<bool> ended_ = false;  // True once the cluster has responded that the lease no longer exists.
    mutable std::mutex mutex_;
    std::stop_source stopping_;
    std::string last_error_;
    std::thread thread_;
};

}  // namespace loyal::client
