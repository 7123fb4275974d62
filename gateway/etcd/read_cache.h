// ReadCache serves one client's linearizable range reads, from memory where it can and otherwise from the cluster. It
// does no I/O. docs/internals/protocol/watches.md explains why a hit is linearizable.
//
// Each cached prefix has a *feed*: a watch on the prefix that keeps its cached keys up to date.
// The reads that arrive together share one *probe*: a read of at most one key, which is
// sent after them, and confirms the store's revision and the client's permission. If the feed has not reached that
// revision when the probe returns, or anything else is in doubt, they become ordinary reads. No read waits for a feed.
#pragma once

#include "gateway/etcd/cache_policy.h"
#include "gateway/etcd/cached_range.h"
#include "gateway/etcd/cluster_port.h"

namespace loyal::gateway {

class ReadCache {
 public:
    using Done = std::function<void(const client::Answer<EncodedRange>&)>;
    struct Counters {
        std::uint64_t hits = 0;
        std::uint64_t misses = 0;     // Reads that went directly to the cluster.
        std::uint64_t fallbacks = 0;  // Reads that went there after a probe.
        std::uint64_t probes = 0;
    };

    // A size of 0 turns the cache off. Caches with the same `unsent_bytes` share the limit on unsent results.
    ReadCache(ClusterPort& port, std::size_t bytes_max,
              std::shared_ptr<std::size_t> unsent_bytes = std::make_shared<std::size_t>(0))
        : port_(port), bytes_max_(bytes_max), unsent_bytes_(std::move(unsent_bytes)) {}

    // Like client::read_whole(). `done` is never called from within this function.
    void read(kvstore::Range range, client::CallOptions options, Done done);
    // Drops everything, including what pending reads would add. Call it when the client's keyring changes.
    void clear();
    void resize(std::size_t bytes_max);
    void add_counters(const Counters& more);
    void tick();  // Call it at every tick_interval.

    [[nodiscard]] const Counters& counters() const { return counters_; }
    [[nodiscard]] std::size_t bytes() const;
    [[nodiscard]] std::size_t prefixes() const { return prefixes_.size(); }

 private:
    struct Read {
        kvstore::Range range;
        client::CallOptions options;
        Done done;
        LanePtr lane;  // The scheduler's queue for the caller's tasks. The read resumes there after its probe.
    };
    struct Prefix;
    using PrefixPtr = std::shared_ptr<Prefix>;

    [[nodiscard]] PrefixPtr covering(const kvstore::Range& range) const;
    void read_from_cluster(Read read);
    void schedule_probe(const PrefixPtr& prefix);
    void send_probe(const PrefixPtr& prefix);
    void on_probe(const PrefixPtr& prefix, std::vector<Read>& batch, const client::ReadResult& probe,
                  kvstore::Revision floor);
    void serve(Prefix& prefix, Read read, bool is_confirmed, std::int64_t probe_cost);
    void open(std::string text, kvstore::Revision start);
    void on_news(Prefix& prefix, const client::WatchNews& news);
    void add_credit(Prefix& prefix, std::int64_t amount);
    void drop(Prefix& prefix, bool backs_off);
    void evict_excess();

    ClusterPort& port_;
    std::size_t bytes_max_;
    CacheAdmission admission_;
    std::vector<PrefixPtr> prefixes_;
    Counters counters_;
    std::shared_ptr<std::size_t> unsent_bytes_;  // Responses can outlive the cache.
};

}  // namespace loyal::gateway
