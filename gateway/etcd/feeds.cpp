#include "gateway/etcd/feeds.h"

#include "gateway/etcd/translation.h"

namespace loyal::gateway {

using client::WatchNews;
using kvstore::Revision;

const EncodedField& FeedNews::event(std::size_t index) {
    if (!events_[index]) {
        events_[index] = encode_event(news.changes[index]);
    }
    return events_[index];
}

struct Feeds::Feed {
    Topic topic;
    Revision quiet_since, position;
    client::WatchId watch{};
    std::map<std::uint64_t, std::shared_ptr<const Listener>> listeners{};  // By subscription. Empty once closed.
    std::optional<Index::iterator> place{};                                // Set while the feed can be joined.

    // The feed must not be joinable meanwhile, or a new subscriber could receive changes from before its start.
    void tell(const WatchNews& news) {
        FeedNews shared(news);
        for (auto next = listeners.begin(); next != listeners.end();) {
            const auto [id, listener] = *next;  // A copy, because the listener may unsubscribe.
            (*listener)(shared);
            next = listeners.upper_bound(id);
        }
    }
};

Feeds::Subscription Feeds::subscribe(const Topic& topic, Revision after, bool checks_compaction, Listener listener) {
    const FeedPtr joined = checks_compaction ? nullptr : overlapping(topic, after, after);
    const FeedPtr feed = joined ? joined : open(topic, after);
    const std::uint64_t id = next_id_++;
    feed->listeners.emplace(id, std::make_shared<const Listener>(std::move(listener)));
    feed_of_.emplace(id, feed);
    if (!joined && !checks_compaction) {
        share(feed);
    }
    return {id, feed->position};
}

void Feeds::unsubscribe(std::uint64_t id) {
    const FeedPtr feed = feed_of_.at(id);
    feed_of_.erase(id);
    feed->listeners.erase(id);
    if (feed->listeners.empty()) {
        close(*feed);
    }
}

Feeds::FeedPtr Feeds::open(const Topic& topic, Revision after) {
    auto feed = std::make_shared<Feed>(Feed{topic, after, after});
    const auto told = [this, weak = std::weak_ptr(feed)](const WatchNews& news) {
        if (const FeedPtr alive = weak.lock()) {
            on_news(alive, news);
        }
    };
    feed->watch = port_.watch({.begin = bytes_of(topic.begin),
                               .end = topic.end ? std::optional(bytes_of(*topic.end)) : std::nullopt,
                               .from = after.next(),
                               .want_previous = topic.want_previous,
                               .progress_ms = limits::watch_progress_ms,
                               .whole_revisions = true},
                              told);
    ++size_;
    return feed;
}

void Feeds::close(Feed& feed) {
    stop_sharing(feed);
    port_.unwatch(feed.watch);
    --size_;
}

Feeds::FeedPtr Feeds::overlapping(const Topic& topic, Revision first, Revision last) const {
    const auto later = shared_.upper_bound({topic, last});
    if (later == shared_.begin()) {
        return nullptr;
    }
    const FeedPtr& feed = std::prev(later)->second;
    return feed->topic == topic && feed->position >= first ? feed : nullptr;
}

// Makes the feed joinable. Of two feeds that overlap, the one that is further ahead, or else older, takes over.
void Feeds::share(FeedPtr feed) {
    while (!feed->listeners.empty()) {
        FeedPtr other = overlapping(feed->topic, feed->quiet_since, feed->position);
        if (!other) {
            feed->place = shared_.emplace(std::pair(feed->topic, feed->quiet_since), feed).first;
            return;
        }
        stop_sharing(*other);
        if (other->position > feed->position || (other->position == feed->position && other->watch < feed->watch)) {
            std::swap(feed, other);
        }
        for (const auto& [id, listener] : other->listeners) {
            feed_of_.at(id) = feed;
        }
        const auto moved = std::exchange(other->listeners, {});
        feed->listeners.insert(moved.begin(), moved.end());
        feed->quiet_since = std::min(feed->quiet_since, other->quiet_since);
        close(*other);
        if (other->position < feed->position) {  // An idle feed would never report its position again.
            WatchNews progress;
            progress.kind = WatchNews::Kind::progress;
            progress.revision = feed->position;
            FeedNews shared(progress);
            for (const auto& [id, listener] : moved) {
                if (feed_of_.contains(id)) {  // An earlier listener may have ended this subscription.
                    (*listener)(shared);
                }
            }
        }
    }
}

void Feeds::stop_sharing(Feed& feed) {
    if (const auto place = std::exchange(feed.place, std::nullopt)) {
        shared_.erase(*place);
    }
}

void Feeds::on_news(const FeedPtr& feed, const WatchNews& news) {
    if (news.kind == WatchNews::Kind::started || news.kind == WatchNews::Kind::behind) {
        return;  // Neither confirms a position.
    }
    stop_sharing(*feed);
    feed->tell(news);
    if (news.kind != WatchNews::Kind::ended) {
        feed->quiet_since = news.changes.empty() ? feed->quiet_since : news.changes.back().now.id.revision;
        feed->position = news.revision;
        share(feed);
    }
}

}  // namespace loyal::gateway
