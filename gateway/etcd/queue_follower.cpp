#include "gateway/etcd/queue_follower.h"

#include "gateway/etcd/cluster_port.h"

namespace loyal::gateway {

kvstore::Range queue_of(const std::string& name, std::uint32_t limit) {
    kvstore::Range keys = *keys_of(name + '/', name + static_cast<char>('/' + 1));
    keys.limit = limit;
    keys.selection = {.order = kvstore::SortBy::created};
    return keys;
}

void QueueFollower::tick() {
    if (std::exchange(must_read_, false)) {
        read_again();
    }
}

void QueueFollower::read(kvstore::Range keys) {
    keys_ = std::move(keys);
    read_again();
}

void QueueFollower::read_again() {
    using Found = client::Answer<client::WholeRange>;
    stop_watching();
    auto done = [weak = weak_from_this()](const Found& found) {
        const auto self = weak.lock();
        if (!self) {
            return;
        }
        if (found) {
            self->on_read(*found);
        } else if (found.error().verdict == client::Verdict::refused) {
            self->backend_.fail(*self->call_, found.error());
        } else {
            self->must_read_ = true;
        }
    };
    const client::CallOptions options = Backend::options_of(*call_);
    auto start = [&backend = backend_, keys = keys_, options, done](const client::Answer<Reservation>& part) {
        if (!part) {
            return done(std::unexpected(client::Failure{.why = part.error().why}));
        }
        client::read_whole(backend.client(), keys,
                           backend.back<Found>([done, part](const Found& found) { done(found); }), options);
    };
    backend_.enter(Backend::Access::read, call_->lane, options, {2 * keys_.begin.size()}, std::move(start));
}

void QueueFollower::watch(const kvstore::Range& keys, kvstore::Revision revision) {
    stop_watching();
    const auto on_watch = [weak = weak_from_this(), number = watch_number_](const client::WatchNews& news) {
        if (const auto self = weak.lock()) {
            self->on_news(number, news);
        }
    };
    watch_ = backend_.watch_port().watch({.begin = keys.begin, .end = keys.end, .from = revision.next()}, on_watch);
    ++backend_.shared.watches;
}

void QueueFollower::stop_watching() {
    ++watch_number_;
    if (const auto id = std::exchange(watch_, std::nullopt)) {
        backend_.client().unwatch(*id);
        --backend_.shared.watches;
    }
}

void QueueFollower::on_news(std::uint64_t watch_number, const client::WatchNews& news) {
    for (const kvstore::Change& change : news.changes) {
        if (watch_number == watch_number_) {
            on_change(change);
        }
    }
    if (watch_number == watch_number_ && news.kind == client::WatchNews::Kind::ended) {
        stop_watching();
        must_read_ = true;
    }
}

}  // namespace loyal::gateway
