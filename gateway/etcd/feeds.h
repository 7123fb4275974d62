// Feeds lets identical etcd watches share one *feed*, which is a watch of the client library. It does no I/O.
//
// A feed has a *quiet interval*, from its last change to the revision that it has reached. All watches of the same keys
// whose positions lie in that interval await the same next change. A new watch therefore joins the feed whose interval
// holds its position, and two feeds merge once their intervals overlap. No events are buffered, and a watch never waits
// for one that lags.
#pragma once

#include <map>

#include "gateway/etcd/cluster_port.h"
#include "gateway/transport/call.h"

namespace loyal::gateway {

// One notification of a feed, which all of its subscribers receive.
class FeedNews {
 public:
    explicit FeedNews(const client::WatchNews& told) : news(told), events_(told.changes.size()) {}
    // Returns news.changes[index] as an event of a WatchResponse. Only the first call encodes it.
    [[nodiscard]] const EncodedField& event(std::size_t index);

    const client::WatchNews& news;

 private:
    std::vector<EncodedField> events_;
};

class Feeds {
 public:
    // What watches must have in common to share a feed.
    struct Topic {
        std::string begin;
        std::optional<std::string> end;
        bool want_previous = false;
        std::uint64_t rollbacks = 0;  // Revisions from before and after a rollback of the cluster are not comparable.
        friend auto operator<=>(const Topic&, const Topic&) = default;
    };
    using Listener = std::function<void(FeedNews&)>;
    struct Subscription {
        std::uint64_t id = 0;
        kvstore::Revision position;  // The keys did not change between the requested revision and this one.
    };

    explicit Feeds(ClusterPort& port) : port_(port) {}

    // Passes the changes after revision `after` to `listener`, in whole revisions. If `checks_compaction` is true, the
    // subscriber shares no feed until the replicas have confirmed that they still have that history. A listener may
    // subscribe and unsubscribe. A subscription whose feed has ended must still be unsubscribed.
    [[nodiscard]] Subscription subscribe(const Topic& topic, kvstore::Revision after, bool checks_compaction,
                                         Listener listener);
    void unsubscribe(std::uint64_t id);
    [[nodiscard]] std::size_t size() const { return size_; }  // Returns the number of feeds.

 private:
    struct Feed;
    using FeedPtr = std::shared_ptr<Feed>;
    using Index = std::map<std::pair<Topic, kvstore::Revision>, FeedPtr>;

    [[nodiscard]] FeedPtr open(const Topic& topic, kvstore::Revision after);
    void close(Feed& feed);
    [[nodiscard]] FeedPtr overlapping(const Topic& topic, kvstore::Revision first, kvstore::Revision last) const;
    void share(FeedPtr feed);
    void stop_sharing(Feed& feed);
    void on_news(const FeedPtr& feed, const client::WatchNews& news);

    ClusterPort& port_;
    std::map<std::uint64_t, FeedPtr> feed_of_;  // By subscription.
    Index shared_;  // The feeds that can be joined, by the start of their quiet intervals, which are disjoint.
    std::uint64_t next_id_ = 1;
    std::size_t size_ = 0;
};

}  // namespace loyal::gateway
