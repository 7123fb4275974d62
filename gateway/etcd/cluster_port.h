// ClusterPort is one client's access to the cluster, for the parts of the gateway that do no I/O themselves.
#pragma once

#include <chrono>

#include "client/recipes/whole_range.h"
#include "gateway/etcd/cached_range.h"

namespace loyal::gateway {

class Backend;

// The methods are those of the client library. Callbacks run on the server's thread, in the order in which the library
// made them, and never from within a method. Only the result of read_whole() can be overtaken.
class ClusterPort {
 public:
    // Receives the result of a range read, both encoded for etcd and as the client library returned it.
    using OnRange = std::function<void(const client::Answer<EncodedRange>&, const kvstore::RangeResult&)>;

    virtual ~ClusterPort() = default;
    // The watch ends as `unavailable` if too many notifications are waiting. It must then still be unwatched.
    virtual client::WatchId watch(client::WatchOptions options, client::OnWatch on_watch) = 0;
    virtual void unwatch(client::WatchId id) = 0;  // Notifications that are on their way still arrive.
    virtual void await_progress(client::WatchId id, kvstore::Revision revision) = 0;
    virtual void read_whole(kvstore::Range range, const client::CallOptions& options, OnRange done) = 0;
    // Performs a linearizable read with an exact revision and a short timeout, and does not decrypt its result.
    virtual void probe(kvstore::Range range, client::OnRead done) = 0;
    // Runs `task` after the requests that have already arrived.
    virtual void defer(std::function<void()> task) = 0;
    virtual void defer_for(std::chrono::milliseconds delay, std::function<void()> task) = 0;
    [[nodiscard]] virtual LanePtr caller() const = 0;  // Returns the lane of the request that is being served.
    virtual void defer_in(const LanePtr& lane, Task task, bool is_bulk) = 0;
    virtual void discard(std::shared_ptr<void> garbage) = 0;  // See Turns::discard().
};

// Returns a port to the backend's client, whose callbacks have a lane of their own.
[[nodiscard]] std::unique_ptr<ClusterPort> open_port(Backend& backend, Lane::Kind kind);

}  // namespace loyal::gateway
