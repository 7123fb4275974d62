// LeaseKeeper renews a lease from a background thread, and reports when the lease must be considered lost.
//
//     renewing --stop()--> expiring
//         |                   |
//         +------> lost <-----+
//
// A lease is lost if the cluster responds that it does not exist, if no renewal has succeeded within its TTL, on
// revoke(), and when the Client is closed. That state is final: the keeper sends no further renewal, and ignores a late
// response. To notice a revocation, it reads the lease twice a second, which commits no block. A client without the
// read permission notices it at the next renewal.
//
// The keeper measures the TTL on a monotonic clock that includes suspends, from when it sent the last successful
// renewal. The cluster expires the lease later than that (docs/develop/transactions.md). Even so, only a fencing token
// guarantees mutual exclusion.
#pragma once

#include <atomic>
#include <mutex>
#include <string>
#include <thread>

#include "base/boot_clock.h"
#include "client/recipes/answer.h"

namespace loyal::client {

// All methods may be called from any thread.
class LeaseKeeper {
 public:
    using Clock = std::chrono::steady_clock;
    enum class State : std::uint8_t { renewing, expiring, lost };

    // Grants a new lease and keeps it alive. If the keeper is destroyed without revoke(), the lease expires after its
    // TTL.
    [[nodiscard]] static Answer<std::unique_ptr<LeaseKeeper>> grant(Client& client, Milliseconds ttl_ms,
                                                                    const CallOptions& call = {});
    // Keeps an existing lease alive. `granted` is the time at which the grant or the last renewal was sent. `client`
    // must outlive the keeper.
    LeaseKeeper(Client& client, kvstore::LeaseId lease, std::uint64_t ttl_ms, Clock::time_point granted);
    ~LeaseKeeper();
    LeaseKeeper(const LeaseKeeper&) = delete;
    LeaseKeeper& operator=(const LeaseKeeper&) = delete;

    [[nodiscard]] kvstore::LeaseId lease() const { return lease_; }
    [[nodiscard]] State state() const;
    [[nodiscard]] bool is_lost() const { return state() == State::lost; }
    // Returns a token that is stopped when the lease is lost or the keeper is destroyed. Its callbacks may run on the
    // keeper's thread, so they must not destroy the keeper.
    [[nodiscard]] std::stop_token stop_token() const { return lost_.get_token(); }
    // Returns the time before which the lease cannot expire. It can still be revoked.
    [[nodiscard]] BootClock::time_point good_until() const { return good_until_; }
    // Returns a human-readable reason why the lease was lost, or an empty string if it is not lost.
    [[nodiscard]] std::string why() const { return loss().value_or(Failure{}).why; }
    // Stops renewing the lease, without revoking it.
    void stop() { stopping_.request_stop(); }
    // Stops renewing and revokes the lease, which deletes its keys and releases its locks.
    [[nodiscard]] Answer<void> revoke(const CallOptions& call = {});

 private:
    friend class Lock;
    struct Inbox;
    // A read that the keeper repeats. `take` runs on its thread, and returns the pause before the next read, if any.
    struct Check {
        using Pause = std::optional<std::chrono::milliseconds>;
        kvstore::Query query;
        std::function<Pause(const ReadResult&)> take;
    };
    static constexpr std::chrono::milliseconds check_every{500};

    [[nodiscard]] std::optional<Failure> loss() const;
    void lose(Failure failure);
    void lose(std::string_view how);
    void replace_check(Check check, std::chrono::milliseconds within);
    void join();
    void run();
    void renew();
    void take_renewal(BootClock::time_point sent, const WriteResult& result);
    [[nodiscard]] BootClock::time_point renewal_due() const;
    void start_check();

    Client& client_;
    const kvstore::LeaseId lease_;
    const std::chrono::milliseconds ttl_;
    const std::shared_ptr<Inbox> inbox_;
    std::stop_source stopping_, lost_;

    mutable std::recursive_mutex mutex_;  // Guards every change of the next three members.
    std::atomic<BootClock::time_point> good_until_;
    mutable std::optional<Failure> loss_;
    std::string last_error_;

    // Only the keeper's thread uses these members.
    Check check_;
    BootClock::time_point next_renewal_, next_check_;
    std::size_t pending_renewals_ = 0;
    bool is_checking_ = false;

    std::thread thread_;
};

}  // namespace loyal::client
