// Lock: a place in the fair queue of a lock, on a lease of its own that is kept alive. An election is a lock whose
// holder shows a value. These block; each object is for one thread.
#pragma once

#include <memory>
#include <string_view>

#include "client/recipes/lease_keeper.h"

namespace loyal::client {

struct LockTerms {
    std::uint64_t ttl_ms = 10'000;
    std::string value{};  // what a leader shows to others
};

class Lock {
 public:
    // Takes a lease and queues up. `client` outlives the lock.
    [[nodiscard]] static Answer<Lock> enter(Client& client, std::string_view name, const LockTerms& terms = {},
                                            const CallOptions& call = {});
    // The same, and waits for its turn.
    [[nodiscard]] static Answer<Lock> acquire(Client& client, std::string_view name, const LockTerms& terms = {},
                                              const CallOptions& call = {});
    Lock(Lock&&) = default;
    ~Lock();  // leave()

    // Without a time-out for as long as it takes. Refused with Status::no_lock when that is over or it is cancelled,
    // and it keeps its place; with Status::no_lease when the place is lost.
    [[nodiscard]] Answer<void> wait_for_turn(const CallOptions& call = {});
    [[nodiscard]] std::uint64_t token() const { return token_; }  // 0 until it is its turn
    // For every write that the lock protects.
    [[nodiscard]] kvstore::Fence fence() const { return {name_, token_}; }
    [[nodiscard]] const LeaseKeeper& keeper() const { return *keeper_; }
    // Gives the lock up, and the lease. A failure means that others wait for the lease to end.
    [[nodiscard]] Answer<void> leave(const CallOptions& call = {});

 private:
    Lock(Client& client, Bytes name, std::unique_ptr<LeaseKeeper> keeper)
        : client_(client), name_(std::move(name)), keeper_(std::move(keeper)) {}
    [[nodiscard]] Answer<void> find_place(const CallOptions& call);

    Client& client_;
    Bytes name_;
    std::unique_ptr<LeaseKeeper> keeper_;
    std::uint64_t token_ = 0;
    std::size_t ahead_ = 0;
    bool left_ = false;
};

// The queue of a lock: its holder, or the leader, first.
[[nodiscard]] Answer<kvstore::LockReport> read_lock(Client& client, std::string_view name,
                                                    const CallOptions& call = {});
// Waits as Lock::wait_for_turn() does, until somebody leads with a token above `token`. It looks five times a second.
[[nodiscard]] Answer<kvstore::LockReport> next_leader(Client& client, std::string_view name, std::uint64_t token,
                                                      const CallOptions& call = {});

}  // namespace loyal::client
