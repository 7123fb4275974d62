// Feeds lets the etcd watches of the same keys share their events, whatever revisions they start at. It does no I/O.
//
// A *feed* holds all changes of those keys in an interval of revisions, as encoded events. A watch of the client
// library, its *source*, extends the interval until it meets the next feed. A subscription is only a position, from
// which its owner reads at its own pace. A feed may therefore drop any event: a later reader gets a new feed.
#pragma once

#include <list>
#include <map>

#include "gateway/etcd/cluster_port.h"
#include "gateway/transport/call.h"

namespace loyal::gateway {

struct FeedEvent {
    kvstore::Revision revision;
    bool is_deletion = false;
    EncodedField field;  // An element of WatchResponse.events.

    [[nodiscard]] std::size_t bytes() const { return 96 + field->size(); }  // Includes the allocations.
};

struct FeedLimits {
    std::size_t feed_bytes = 16U << 20U;
    // Above `all_bytes` in the whole gateway, `small_feed_bytes` replaces `feed_bytes`. A feed can exceed its limit by
    // one notification, except above four times `all_bytes`.
    std::size_t all_bytes = 64U << 20U, small_feed_bytes = 64U << 10U;
};

class Feeds {
    class Group;

 public:
    // What watches must have in common to share a feed.
    struct Topic {
        std::string begin;
        std::optional<std::string> end;
        bool want_previous = false;
        std::uint64_t rollbacks = 0;  // Revisions from before and after a rollback of the cluster are not comparable.
        friend auto operator<=>(const Topic&, const Topic&) = default;
    };
    struct Start {
        kvstore::Revision after;
        kvstore::Revision now;  // A recent revision of the store.
        // False if the changes after `after` may have been compacted. The subscription then gets no events, even if a
        // feed holds them, until the replicas have accepted a watch from that revision.
        bool has_history = true;
        const Lane* lane = nullptr;  // Identifies the connection, and is never dereferenced.
    };

    class Subscription {
     public:
        // `wake` is called when the subscription has events, has ended, or has advanced toward an awaited revision. It
        // may only schedule a read(). The owner must also read once at the start.
        Subscription(Feeds& feeds, const Topic& topic, const Start& start, std::function<void()> wake);
        ~Subscription();
        Subscription(const Subscription&) = delete;
        Subscription& operator=(const Subscription&) = delete;

        // Appends the next events to `out`, in whole revisions, until they amount to `bytes`. Returns true if there are
        // more, in which case the owner must read again without being woken.
        bool read(std::size_t bytes, std::vector<FeedEvent>& out);
        // Makes position() reach `revision`, which must be committed, without waiting for periodic progress.
        void await(kvstore::Revision revision);
        // Returns the revision up to which all changes have been read.
        [[nodiscard]] kvstore::Revision position() const { return position_; }
        // Returns the notification that ended the subscription, or null.
        [[nodiscard]] std::shared_ptr<const client::WatchNews> ending() const { return ending_; }

     private:
        friend class Group;

        std::shared_ptr<Group> group_;
        std::list<Subscription*>::iterator place_;
        std::function<void()> wake_;
        kvstore::Revision position_, awaited_;
        const Lane* lane_;
        bool has_history_;
        bool waits_ = false;  // True if it has read all that the feeds have for it.
        std::shared_ptr<const client::WatchNews> ending_;
    };

    // `all_bytes` counts the events in the feeds of all users.
    Feeds(ClusterPort& port, std::size_t& all_bytes, FeedLimits bounds = {})
        : port_(port), all_bytes_(all_bytes), limits_(bounds) {}

    void tick();         // Call it at every tick_interval.
    void drop_events();  // Call it when the keyring changes.
    // While this is true, an owner that cannot read must give up its subscription, so that its events can be dropped.
    [[nodiscard]] bool is_full() const { return all_bytes_ > limits_.all_bytes; }
    [[nodiscard]] std::size_t size() const { return sources_; }  // Returns the number of watches at the replicas.

 private:
    // The replicas send past events as fast as they can, ahead of the responses to all other calls. Only a *window* of
    // sources therefore catches up at a time. It quadruples with each round trip, until they fetch `window_bytes`.
    static constexpr std::size_t window_min = 2, window_initial = 8, window_max = 1'024, window_bytes = 512U << 10U;

    // The groups that wait for the window, in order of arrival for each connection. The connections take turns. Unlike
    // in a FairQueue, an entry can be removed from any position.
    using Queue = std::multimap<const Lane*, Group*>;

    void resize_window(std::size_t fetched_bytes, bool has_caught_up);
    void fill_window();

    ClusterPort& port_;
    std::size_t& all_bytes_;
    FeedLimits limits_;
    std::map<Topic, Group*> groups_;  // Each belongs to its subscriptions.
    std::size_t sources_ = 0;
    std::size_t window_ = window_initial, in_window_ = 0;
    Queue queue_;
    const Lane* last_served_ = nullptr;
};

}  // namespace loyal::gateway
