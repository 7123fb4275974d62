// Lock is a distributed lock with a fair (FIFO) queue. Each Lock object holds one position in the queue, tied to its
// own lease, which it keeps alive. A leader election is a lock whose holder publishes a value.
//
//     waiting ---> held
//        |          |
//        +----------+---> lost: the lease was lost (lease_keeper.h), or the cluster removed it from the queue
//        +----------+---> left: leave() was called
//
// The states lost and left are final; to try again, create a new Lock. The lease's thread follows the queue, whether or
// not the program is waiting, so a holder learns within a second that its lock was taken away. A client without the
// read permission can only take a free lock, and notices a revocation at its next renewal.
//
// The const methods never block, and may be called from any thread. The others are for one thread at a time.
#pragma once

#include <memory>
#include <string_view>

#include "client/recipes/lease_keeper.h"

namespace loyal::client {

struct LockTerms {
    Milliseconds ttl_ms = 10'000;
    std::string value{};  // The value that others see while this client holds the lock (for elections).
};

class Lock {
 public:
    enum class State : std::uint8_t { waiting, held, lost, left };

    // Grants a lease and joins the lock's queue, without waiting for the lock. `client` must outlive the Lock.
    [[nodiscard]] static Answer<Lock> enter(Client& client, std::string_view name, const LockTerms& terms = {},
                                            const CallOptions& call = {});
    // Joins the lock's queue and waits until it holds the lock: enter() followed by wait_for_turn().
    [[nodiscard]] static Answer<Lock> acquire(Client& client, std::string_view name, const LockTerms& terms = {},
                                              const CallOptions& call = {});
    Lock(Lock&& other) noexcept;
    Lock& operator=(Lock&& other) noexcept;  // Gives up the previous position, like the destructor.
    // Calls leave(). If enter() or the last wait was canceled, it waits at most 250 ms for the cluster's response.
    ~Lock();

    // Waits until this object holds the lock. If `call` has no timeout, it waits indefinitely. Failures:
    // - Status::no_lock: the wait timed out or was canceled. The object stays in the lock's queue.
    // - Status::no_lease: the state is lost or left, for example because the Client was closed.
    // - Status::denied: the state is lost, because the client may not read the lock.
    [[nodiscard]] Answer<void> wait_for_turn(const CallOptions& call = {});
    // Asks the cluster whether this object still holds the lock. Fails like wait_for_turn(), but does not wait for its
    // turn, or as not_applied if the cluster does not respond.
    [[nodiscard]] Answer<void> confirm(const CallOptions& call = {});
    [[nodiscard]] State state() const;
    // Returns a token that is stopped when the state becomes lost or left. Pass it to the work that the lock protects.
    // Its callbacks may run on the lease's thread, so they must be quick, and must not destroy the Lock.
    [[nodiscard]] std::stop_token stop_token() const { return keeper().stop_token(); }
    // Returns a token that is stopped once the state is no longer waiting, so that wait_for_turn() returns at once. A
    // std::stop_callback on it waits for the lock without a thread. The same rules apply to its callbacks.
    [[nodiscard]] std::stop_token turn_token() const;
    [[nodiscard]] std::uint64_t token() const;  // The fencing token; 0 if the lock was never held.
    // Returns the fence to attach to every write that the lock protects. The cluster rejects such a write once another
    // holder has acquired the lock.
    [[nodiscard]] kvstore::Fence fence() const;
    [[nodiscard]] const LeaseKeeper& keeper() const;
    // Releases the lock, or leaves its queue, by revoking the lease. If this fails, other waiters must wait for the
    // lease to expire.
    [[nodiscard]] Answer<void> leave(const CallOptions& call = {});

 private:
    class Position;
    explicit Lock(std::unique_ptr<Position> position);
    [[nodiscard]] Position& position() const;

    std::unique_ptr<Position> position_;
};

// Returns the queue of a lock. The first entry is the holder (in an election, the leader).
[[nodiscard]] Answer<kvstore::LockReport> read_lock(Client& client, std::string_view name,
                                                    const CallOptions& call = {});
// Waits for a new lock holder (in an election, a new leader), meaning one whose fencing token is greater than `token`.
// Polls five times per second, indefinitely if `call` has no timeout. Fails with Status::no_lock on timeout or
// cancellation, and as not_applied once the Client is closed.
[[nodiscard]] Answer<kvstore::LockReport> next_leader(Client& client, std::string_view name, std::uint64_t token,
                                                      const CallOptions& call = {});

}  // namespace loyal::client
