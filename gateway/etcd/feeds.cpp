#include "gateway/etcd/feeds.h"

#include <algorithm>
#include <deque>

#include "gateway/etcd/translation.h"

namespace loyal::gateway {

using client::WatchNews;
using kvstore::Revision;

// The feeds and subscriptions of one topic.
class Feeds::Group : public std::enable_shared_from_this<Group> {
 public:
    Group(Feeds& owner, const Topic& topic) : owner_(owner), entry_(owner.groups_.emplace(topic, this).first) {}
    ~Group() {
        leave_queue();
        owner_.groups_.erase(entry_);
    }
    Group(const Group&) = delete;
    Group& operator=(const Group&) = delete;

    void add(Subscription& reader, Revision now) {
        reader.place_ = readers_.insert(readers_.end(), &reader);
        newest_ = std::max(newest_, now);
        reader.waits_ = !settle(reader);
    }
    void remove(const Subscription& reader) { readers_.erase(reader.place_); }

    bool read(Subscription& reader, std::size_t bytes_max, std::vector<FeedEvent>& out) {
        std::size_t bytes = 0;
        const Feed* feed = settle(reader);
        for (; feed != nullptr && bytes < bytes_max; feed = settle(reader)) {
            auto event = std::ranges::upper_bound(feed->events, reader.position_, {}, &FeedEvent::revision);
            for (; event != feed->events.end() && (bytes < bytes_max || event->revision == reader.position_); ++event) {
                bytes += event->bytes();
                reader.position_ = event->revision;
                out.push_back(*event);
            }
        }
        reader.waits_ = feed == nullptr;
        return !reader.waits_;
    }
    void await(Subscription& reader, Revision revision) {
        if (revision > reader.awaited_) {
            reader.awaited_ = revision;
            newest_ = std::max(newest_, revision);
            notify(reader);
        }
    }

    void tick() {
        if (++ticks_ % sweep_ticks == 0 || owner_.is_full()) {
            sweep();
        }
        is_paused_ = false;
        if (queued_.empty()) {
            serve_waiting();
        }
    }
    void serve_waiting() {
        leave_queue();
        if (std::exchange(has_unserved_, false)) {
            // The oldest position comes first, so that the others can wait for its feed.
            readers_.sort([](const Subscription* a, const Subscription* b) { return a->position_ < b->position_; });
            catch_ups_left_ = SIZE_MAX;
            notify_all();
        }
        catch_ups_left_ = catch_ups_between_ticks;
    }
    void drop_events() {
        for (const FeedPtr& feed : feeds_) {
            feed->drop_until(feed->position);
        }
    }

 private:
    // Events that all subscriptions have read stay for one to two sweeps, for the watches that resume a little later.
    static constexpr std::uint64_t sweep_ticks = 10;
    // Further subscriptions that need a feed of past events wait for the next tick, which serves them together.
    static constexpr std::size_t catch_ups_between_ticks = 2;
    // An idle feed learns the store's revision only periodically. It counts as current within this many revisions.
    static constexpr std::uint64_t current_lag_max = 1'000;

    struct Feed {
        Feed(Feeds& all, Revision after) : owner(all), base(after), position(after) {}
        ~Feed() {
            stop();
            owner.all_bytes_ -= bytes;
        }
        Feed(const Feed&) = delete;
        Feed& operator=(const Feed&) = delete;

        void leave_window() { owner.in_window_ -= std::exchange(is_in_window, false) ? 1U : 0U; }
        void stop() {
            leave_window();
            if (const auto id = std::exchange(source, nullptr)) {
                owner.port_.unwatch(*id);
                --owner.sources_;
            }
        }
        void append(const kvstore::Change& change) {
            events.push_back({change.now.id.revision, change.now.version == 0, encode_event(change)});
            bytes += events.back().bytes();
            fetched_bytes += events.back().bytes();
            owner.all_bytes_ += events.back().bytes();
        }
        void drop_until(Revision last) {
            for (; !events.empty() && events.front().revision <= last; events.pop_front()) {
                base = events.front().revision;
                bytes -= events.front().bytes();
                owner.all_bytes_ -= events.front().bytes();
            }
        }
        [[nodiscard]] bool is_full() const {
            return bytes > (owner.is_full() ? owner.limits_.small_feed_bytes : owner.limits_.feed_bytes);
        }

        Feeds& owner;
        Revision base, position;  // `events` has all changes after `base`, up to and including `position`.
        std::deque<FeedEvent> events;
        std::size_t bytes = 0;
        std::shared_ptr<client::WatchId> source;  // Null while stopped. Notifications that outlive it are ignored.
        Revision started_at;                      // The store's revision when the source started.
        Revision awaited;                         // The source reports its progress immediately up to here.
        Revision swept;                           // `position` at the last sweep.
        bool is_used = false, is_in_window = false;
        std::size_t fetched_bytes = 0;  // Since the source started.
        std::uint64_t start_tick = 0;
    };
    using FeedPtr = std::unique_ptr<Feed>;

    // ---- Finding a feed for a subscription

    [[nodiscard]] std::vector<FeedPtr>::iterator first_after(Revision revision) {
        return std::ranges::upper_bound(feeds_, revision, {}, [](const FeedPtr& feed) { return feed->base; });
    }
    // Returns the last feed that begins at or before `revision`, or null.
    [[nodiscard]] Feed* nearest(Revision revision) {
        const auto next = first_after(revision);
        return next == feeds_.begin() ? nullptr : std::prev(next)->get();
    }
    // Moves `reader` over the revisions that changed nothing. Returns the feed with its next event, or else null, after
    // arranging for that event to be fetched.
    const Feed* settle(Subscription& reader) {
        if (reader.ending_) {
            return nullptr;
        }
        Feed* feed = reader.has_history_ ? nearest(reader.position_) : nullptr;
        for (; feed != nullptr && reader.position_ < feed->position; feed = nearest(reader.position_)) {
            if (!feed->events.empty() && feed->events.back().revision > reader.position_) {
                return feed;
            }
            reader.position_ = feed->position;
        }
        if (feed == nullptr || !arrives_soon(*feed, reader.position_)) {
            feed = is_paused_ ? nullptr : open(reader, feed);
        }
        if (feed == nullptr) {
            has_unserved_ = true;
        } else if (reader.awaited_ > std::max({reader.position_, feed->position, feed->awaited})) {
            feed->awaited = reader.awaited_;
            owner_.port_.await_progress(*feed->source, feed->awaited);
        }
        return nullptr;
    }
    // Returns true if a subscription at revision `at` should wait for `feed` to get there. Waiting for a feed that is
    // catching up may at most double the number of revisions that the subscription waits for.
    [[nodiscard]] bool arrives_soon(const Feed& feed, Revision at) const {
        const std::uint64_t gap_max = feed.position < feed.started_at ? newest_.minus(at.value).value : current_lag_max;
        return feed.source && at.value - feed.position.value <= gap_max;
    }
    void leave_queue() {
        for (const auto& [lane, entry] : queued_) {
            owner_.queue_.erase(entry);
        }
        queued_.clear();
    }
    // Returns a feed with a source at the reader's position, or null if that has to wait for a tick or the window.
    Feed* open(const Subscription& reader, Feed* before) {
        const Revision after = reader.position_;
        if (!reader.has_history_ && trials_.contains(after)) {
            return trials_.at(after).get();
        }
        if (after < newest_ && owner_.in_window_ >= owner_.window_) {
            if (!queued_.contains(reader.lane_)) {
                queued_.emplace(reader.lane_, owner_.queue_.emplace(reader.lane_, this));
            }
            return nullptr;
        }
        if (!reader.has_history_) {
            return start(*trials_.emplace(after, std::make_unique<Feed>(owner_, after)).first->second);
        }
        if (before != nullptr && before->position == after) {
            return start(*before);
        }
        if (after < newest_) {
            if (catch_ups_left_ == 0) {
                return nullptr;
            }
            --catch_ups_left_;
        }
        return start(**feeds_.insert(first_after(after), std::make_unique<Feed>(owner_, after)));
    }
    Feed* start(Feed& feed) {
        const Topic& topic = entry_->first;
        feed.started_at = newest_;
        feed.start_tick = ticks_;
        feed.fetched_bytes = 0;
        feed.is_in_window = feed.position < newest_;
        owner_.in_window_ += feed.is_in_window ? 1U : 0U;
        feed.awaited = newest_;
        feed.source = std::make_shared<client::WatchId>();
        const auto on_watch = [this, &feed, source = std::weak_ptr(feed.source)](const WatchNews& news) {
            // `started` and `behind` confirm no position.
            if (!source.expired() && news.kind != WatchNews::Kind::started && news.kind != WatchNews::Kind::behind) {
                news.kind == WatchNews::Kind::ended ? on_end(feed, news) : on_news(feed, news);
                owner_.fill_window();
                notify_all();
            }
        };
        *feed.source = owner_.port_.watch({.begin = bytes_of(topic.begin),
                                           .end = topic.end ? std::optional(bytes_of(*topic.end)) : std::nullopt,
                                           .from = feed.position.next(),
                                           .want_previous = topic.want_previous,
                                           .progress_ms = limits::watch_progress_ms,
                                           .whole_revisions = true},
                                          on_watch);
        ++owner_.sources_;
        if (feed.is_in_window) {
            owner_.port_.await_progress(*feed.source, feed.awaited);
        }
        return &feed;
    }

    // ---- Notifications

    void notify(Subscription& reader) {
        if (!reader.waits_) {
            return;
        }
        const Revision before = reader.position_;
        if (settle(reader) != nullptr || reader.ending_ || (before < reader.position_ && before < reader.awaited_)) {
            reader.waits_ = false;
            reader.wake_();
        }
    }
    void notify_all() {
        for (Subscription* reader : readers_) {
            notify(*reader);
        }
    }
    // Removes `feed` from the trials and returns it. Returns null if it is not a trial.
    FeedPtr take_trial(const Feed& feed) {
        const auto found = trials_.find(feed.position);
        return found == trials_.end() || found->second.get() != &feed ? nullptr
                                                                      : std::move(trials_.extract(found).mapped());
    }
    void on_news(Feed& feed, const WatchNews& news) {
        if (news.revision <= feed.position) {
            return;
        }
        newest_ = std::max(newest_, news.revision);
        if (FeedPtr trial = take_trial(feed)) {
            for (Subscription* reader : readers_) {
                reader->has_history_ = reader->has_history_ || reader->position_ == feed.base;
            }
            if (const Feed* other = nearest(feed.base); other != nullptr && other->position >= feed.base) {
                return;
            }
            feeds_.insert(first_after(feed.base), std::move(trial));
        }
        if (!news.changes.empty() && !make_space(feed, news)) {
            return feed.stop();  // The first subscription that reaches its end starts it again.
        }
        // The feed replaces those that it overtakes, and ends where one begins that is at least as far ahead.
        auto next = first_after(feed.base);
        while (next != feeds_.end() && (*next)->position < news.revision) {
            next = feeds_.erase(next);
        }
        feed.position = news.revision;
        if (next != feeds_.end() && (*next)->base <= news.revision) {
            feed.position = (*next)->base;
            feed.stop();
        }
        for (const kvstore::Change& change : news.changes) {
            if (change.now.id.revision <= feed.position) {
                feed.append(change);
            }
        }
        if (feed.is_in_window) {
            owner_.resize_window(feed.fetched_bytes, feed.position >= feed.started_at);
        }
        if (feed.position >= feed.started_at) {
            feed.leave_window();
        }
    }
    // A compaction or an undecryptable value concerns only the subscriptions at the feed's position. Those that get
    // there later start the source again, and those beyond it get another feed.
    void on_end(Feed& feed, const WatchNews& news) {
        const FeedPtr trial = take_trial(feed);
        if (feed.is_in_window) {
            owner_.resize_window(feed.fetched_bytes, true);
        }
        feed.stop();
        if (news.ending == WatchNews::Ending::unavailable) {
            is_paused_ = true;
            return;
        }
        const bool ends_all =
            news.rolled_back || news.ending == WatchNews::Ending::denied || news.ending == WatchNews::Ending::closed;
        const auto ending = std::make_shared<const WatchNews>(news);
        for (Subscription* reader : readers_) {
            if (ends_all || (reader->position_ == feed.position && reader->has_history_ == !trial)) {
                reader->ending_ = ending;
            }
        }
        if (ends_all) {
            feeds_.clear();
            trials_.clear();
        }
    }

    // ---- Memory

    // Returns false if the feed cannot take `news`.
    bool make_space(Feed& feed, const WatchNews& news) {
        shrink(feed);
        if (owner_.all_bytes_ > 4 * owner_.limits_.all_bytes) {
            std::size_t bytes = feed.bytes;
            for (const kvstore::Change& change : news.changes) {
                bytes += change.key.size() + change.now.value.size();
                bytes += change.previous ? change.previous->value.size() : 0;
            }
            if (bytes > owner_.limits_.small_feed_bytes) {
                is_paused_ = true;
                return false;
            }
        }
        return !feed.is_full();
    }
    // Drops the oldest events of a full feed. Those that its fastest reader has yet to read stay, so that every fetch
    // advances some subscription.
    void shrink(Feed& feed) {
        if (!feed.is_full()) {
            return;
        }
        std::optional<Revision> fastest;
        for (const Subscription* reader : readers_) {
            if (reader->position_ >= feed.base && reader->position_ <= feed.position) {
                fastest = std::max(fastest.value_or(feed.base), reader->position_);
            }
        }
        while (feed.is_full() && feed.events.front().revision <= fastest.value_or(feed.position)) {
            feed.drop_until(feed.events.front().revision);
        }
    }
    // Stops the sources that no subscription uses, and drops the events that none will read.
    void sweep() {
        Revision slowest(UINT64_MAX);
        for (const Subscription* reader : readers_) {
            slowest = std::min(slowest, reader->position_);
            if (Feed* feed = nearest(reader->position_)) {
                feed->is_used = true;
            }
        }
        for (const FeedPtr& feed : feeds_) {
            if (!std::exchange(feed->is_used, false)) {
                feed->stop();
            }
            if (ticks_ >= feed->start_tick + sweep_ticks) {
                feed->leave_window();  // A long catch-up must not block the others.
            }
            feed->drop_until(std::min(slowest, std::exchange(feed->swept, feed->position)));
            shrink(*feed);
        }
        std::erase_if(feeds_, [](const FeedPtr& feed) { return !feed->source && feed->events.empty(); });
        std::erase_if(trials_, [&](const auto& trial) { return trial.first < slowest; });
    }

    Feeds& owner_;
    std::map<Topic, Group*>::iterator entry_;
    std::map<const Lane*, Queue::iterator> queued_;  // One entry per waiting connection.
    std::list<Subscription*> readers_;
    std::vector<FeedPtr> feeds_;  // In the order of their intervals, which do not overlap.
    // The feeds whose first notification will show whether the replicas have the history, by their start.
    std::map<Revision, FeedPtr> trials_;
    Revision newest_;  // The highest revision that is known to be committed.
    std::uint64_t ticks_ = 0;
    std::size_t catch_ups_left_ = catch_ups_between_ticks;
    bool is_paused_ = false;     // True if no source may start before the next tick.
    bool has_unserved_ = false;  // True if a subscription waits for that tick or for the window.
};

Feeds::Subscription::Subscription(Feeds& feeds, const Topic& topic, const Start& start, std::function<void()> wake)
    : wake_(std::move(wake)),
      position_(start.after),
      awaited_(start.now),
      lane_(start.lane),
      has_history_(start.has_history || start.after >= start.now) {
    const auto found = feeds.groups_.find(topic);
    group_ = found == feeds.groups_.end() ? std::make_shared<Group>(feeds, topic) : found->second->shared_from_this();
    group_->add(*this, start.now);
}

Feeds::Subscription::~Subscription() {
    group_->remove(*this);
}

bool Feeds::Subscription::read(std::size_t bytes, std::vector<FeedEvent>& out) {
    return group_->read(*this, bytes, out);
}

void Feeds::Subscription::await(Revision revision) {
    group_->await(*this, revision);
}

void Feeds::resize_window(std::size_t fetched_bytes, bool has_caught_up) {
    const std::size_t fitting = std::clamp(window_bytes / (fetched_bytes + 1), window_min, window_max);
    window_ = std::min(window_ + (has_caught_up ? 3U : 0U), fitting);
}

void Feeds::fill_window() {
    while (!queue_.empty() && in_window_ < window_) {
        const auto later = queue_.upper_bound(last_served_);
        const auto next = later == queue_.end() ? queue_.begin() : later;
        last_served_ = next->first;
        next->second->serve_waiting();
    }
}

void Feeds::tick() {
    fill_window();
    if (in_window_ == 0) {
        window_ = window_initial;
    }
    for (const auto& [topic, group] : groups_) {
        group->tick();
    }
}

void Feeds::drop_events() {
    for (const auto& [topic, group] : groups_) {
        group->drop_events();
    }
}

}  // namespace loyal::gateway
