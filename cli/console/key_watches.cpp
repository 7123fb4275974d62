#include "cli/console/key_watches.h"

#include <algorithm>
#include <deque>

#include <nlohmann/json.hpp>

#include "cli/console/untrusted.h"

namespace loyal::cli {
namespace {

constexpr std::size_t open_watches_max = 8, recent_changes_max = 12;
constexpr auto watch_idle_max = std::chrono::seconds(10);

}  // namespace

// The state of one watch. The client's thread adds to it.
class KeyWatches::Feed {
 public:
    explicit Feed(std::uint64_t number) : number_(number) {}

    void add(const client::WatchNews& news) {
        using Kind = client::WatchNews::Kind;
        const std::lock_guard lock(mutex_);
        started_ = started_ || news.kind == Kind::started;
        if (news.kind == Kind::ended) {
            const bool denied = news.ending == client::WatchNews::Ending::denied;
            failure_ = Failure{denied ? Exit::not_allowed : Exit::not_applied, "", news.why};
        }
        count_ += news.changes.size();
        const std::size_t skipped = news.changes.size() - std::min(news.changes.size(), recent_changes_max);
        for (const kvstore::Change& change : std::span(news.changes).subspan(skipped)) {
            recent_.push_front({change.key, change.now.version == 0, change.now.timestamp.wall_ms(), change.author,
                                change.organization});
        }
        recent_.resize(std::min(recent_.size(), recent_changes_max));
    }

    [[nodiscard]] Json json() const {
        const std::lock_guard lock(mutex_);
        Json changes = Json::array();
        for (const Entry& entry : recent_) {
            changes.push_back({{"key", key_json(entry.key)},
                               {"deleted", entry.deleted},
                               {"at_ms", entry.at_ms},
                               {"author", display_text(entry.author)},
                               {"organization", display_text(entry.organization)}});
        }
        return {{"watch", number_},
                {"started", started_},
                {"count", count_},
                {"changes", std::move(changes)},
                {"failure", failure_ ? failure_json(*failure_) : Json()}};
    }

 private:
    struct Entry {
        Bytes key;
        bool deleted = false;
        std::uint64_t at_ms = 0;
        std::string author, organization;
    };

    const std::uint64_t number_;
    mutable std::mutex mutex_;
    bool started_ = false;
    std::uint64_t count_ = 0;
    std::deque<Entry> recent_;  // Newest first.
    std::optional<Failure> failure_;
};

Json KeyWatches::poll(const Bytes& prefix) {
    const std::lock_guard lock(mutex_);
    auto watch = watches_.find(string_of(prefix));
    if (watch == watches_.end()) {
        watch = start(prefix);
    }
    watch->second.polled = std::chrono::steady_clock::now();
    Json feed = watch->second.feed->json();
    if (!feed["failure"].is_null()) {
        watches_.erase(watch);
    }
    return feed;
}

void KeyWatches::cancel_idle() {
    const std::lock_guard lock(mutex_);
    const auto now = std::chrono::steady_clock::now();
    for (auto watch = watches_.begin(); watch != watches_.end();) {
        watch = now - watch->second.polled > watch_idle_max ? cancel(watch) : std::next(watch);
    }
}

KeyWatches::Watches::iterator KeyWatches::start(const Bytes& prefix) {
    if (watches_.size() == open_watches_max) {
        cancel(std::ranges::min_element(
            watches_, [](const auto& a, const auto& b) { return a.second.polled < b.second.polled; }));
    }
    client::WatchOptions options;
    options.begin = prefix;
    options.end = kvstore::end_of_prefix(prefix);
    options.want_authors = options.keys_only = true;
    const auto feed = std::make_shared<Feed>(++started_);
    const client::WatchId id =
        client_.watch(std::move(options), [feed](const client::WatchNews& news) { feed->add(news); });
    return watches_.emplace(string_of(prefix), Watch{id, feed, {}}).first;
}

KeyWatches::Watches::iterator KeyWatches::cancel(Watches::iterator watch) {
    client_.unwatch(watch->second.id);
    return watches_.erase(watch);
}

}  // namespace loyal::cli
