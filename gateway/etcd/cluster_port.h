// ClusterPort is one client's access to the cluster, for the parts of the gateway that do no I/O themselves.
#pragma once

#include <chrono>

#include "client/recipes/whole_range.h"

namespace loyal::gateway {

// The methods are those of the client library. Callbacks run on the server's thread, in the order in which the library
// made them, and never from within a method.
class ClusterPort {
 public:
    using OnRange = std::function<void(const client::Answer<client::WholeRange>&)>;

    virtual ~ClusterPort() = default;
    virtual client::WatchId watch(client::WatchOptions options, client::OnWatch told) = 0;
    virtual void unwatch(client::WatchId id) = 0;  // Notifications that are on their way still arrive.
    virtual void read_whole(kvstore::Range range, const client::CallOptions& options, OnRange done) = 0;
    // Performs a linearizable read with an exact revision and a short timeout, and does not decrypt its result.
    virtual void probe(kvstore::Range range, client::OnRead done) = 0;
    // Runs `task` after the requests that have already arrived.
    virtual void defer(std::function<void()> task) = 0;
    virtual void defer_for(std::chrono::milliseconds delay, std::function<void()> task) = 0;
};

}  // namespace loyal::gateway
