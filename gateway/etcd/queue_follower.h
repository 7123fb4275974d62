// The common part of etcd's lock and election services. Both keep a queue in ordinary keys: a caller joins the queue
// NAME by creating the key NAME/LEASE, where LEASE is its lease ID in hexadecimal, and the key with the lowest create
// revision is the lock's holder or the election's leader. etcd's client libraries use the same keys, so they can share
// a lock or an election with callers of these services.
#pragma once

#include "client/recipes/whole_range.h"
#include "gateway/etcd/backend.h"

namespace loyal::gateway {

// Returns a read of the keys in the queue `name`, oldest first.
[[nodiscard]] kvstore::Range queue_of(const std::string& name, std::uint32_t limit);

// Handles a call that waits for changes in a queue, by alternating between a read and a watch. The call outlasts a loss
// of the quorum, unless it requires a leader.
class QueueFollower : public Handler, public std::enable_shared_from_this<QueueFollower> {
 public:
    QueueFollower(Backend& backend, CallPtr call) : backend_(backend), call_(std::move(call)) {}
    ~QueueFollower() override { stop_watching(); }

    void tick() override;

 protected:
    // Reads `keys` and passes the result to on_read(). The read is repeated if the next watch cannot continue.
    void read(kvstore::Range keys);
    void read_again();
    // Replaces the current watch with one that passes the changes to `keys` after `revision` to on_change().
    void watch(const kvstore::Range& keys, kvstore::Revision revision);
    void stop_watching();

    [[nodiscard]] Backend& backend() { return backend_; }
    [[nodiscard]] Call& call() { return *call_; }

 private:
    virtual void on_read(const client::WholeRange& found) = 0;
    virtual void on_change(const kvstore::Change& change) = 0;
    void on_news(std::uint64_t watch_number, const client::WatchNews& news);

    Backend& backend_;
    CallPtr call_;
    kvstore::Range keys_;
    bool must_read_ = false;  // True if the next tick repeats the read.
    std::optional<client::WatchId> watch_;
    std::uint64_t watch_number_ = 0;  // Identifies the current watch; earlier ones may still deliver.
};

}  // namespace loyal::gateway
