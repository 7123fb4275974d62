#include "client/recipes/watcher.h"

#include <utility>

#include "base/limits.h"
#include "base/sync/condition_variable.h"
#include "client/loop/host_program.h"
#include "client/recipes/pause.h"

namespace loyal::client {

namespace {

Failure end_of_watch(const WatchNews& news) {
    switch (news.ending) {
        case WatchNews::Ending::compacted:
            return {Verdict::refused, kvstore::Status::compacted, news.why, news.revision};
        case WatchNews::Ending::denied: return {Verdict::refused, kvstore::Status::denied, news.why};
        case WatchNews::Ending::too_many: return {Verdict::refused, kvstore::Status::exhausted, news.why};
        case WatchNews::Ending::invalid:
            return {.verdict = Verdict::refused,
                    .status = kvstore::Status::invalid,
                    .why = news.why,
                    .revision = news.revision,
                    .undecryptable = news.undecryptable};
        default: return {Verdict::not_applied, {}, news.why};
    }
}

}  // namespace

// Buffers the notifications of one underlying Client watch until next() takes them.
struct Watcher::Inbox {
    void take(Client& client, const WatchNews& news) {
        std::unique_lock lock(mutex);
        if (is_full()) {
            return client.unwatch(id);
        }
        for (const kvstore::Change& change : news.changes) {
            bytes += sizeof(change) + change.key.size() + change.now.value.size() +
                     (change.previous ? change.previous->value.size() : 0);
            changes.push_back(change);
        }
        if (news.kind == WatchNews::Kind::ended) {
            ended = end_of_watch(news);
        } else {
            upto = std::max(upto, news.revision);
        }
        changed.notify_all();
        if (is_ready()) {
            end_wait(std::move(lock));
        }
    }
    void end_wait(std::unique_lock<std::mutex> lock) {
        const std::function<void()> ready = std::exchange(on_ready, {});
        lock.unlock();
        if (ready) {
            ready();
        }
    }
    [[nodiscard]] bool is_ready() const { return !changes.empty() || ended; }
    [[nodiscard]] bool is_full() const { return bytes >= limits::watch_backlog_bytes_max; }

    std::mutex mutex;
    StoppableConditionVariable changed;
    WatchId id;
    std::vector<kvstore::Change> changes;
    std::size_t bytes = 0;
    kvstore::Revision upto;
    std::optional<Failure> ended;
    std::function<void()> on_ready;
    // Only the Watcher's thread uses this, without the mutex. It is last, because its callback uses the others.
    std::optional<std::stop_callback<std::function<void()>>> on_stop;
};

Answer<Watcher> Watcher::open(Client& client, WatchOptions watched, const CallOptions& call) {
    if (watched.end && !watched.end->empty() && text_of(*watched.end) <= text_of(watched.begin)) {
        return std::unexpected(Failure{Verdict::refused, kvstore::Status::invalid,
                                       "the range is empty; its end key must sort after its start key"});
    }
    const ReadResult now = client.read_sync(kvstore::Range{watched.begin, watched.end, 1, false, true},
                                            {.timeout_ms = call.timeout_ms, .stop = call.stop, .exact_revision = true});
    // The read only checks the permission and gets the revision, so it does not matter if a long run of deleted keys
    // makes it exceed the work limit.
    if (now.status != kvstore::Status::too_large) {
        TRY(answer_to(now));
    }
    const kvstore::Revision after = watched.from ? watched.from->minus(1) : now.revision;
    return Watcher(client, std::move(watched), after);
}

Watcher::Watcher(Client& client, WatchOptions watched, kvstore::Revision after)
    : client_(&client), watched_(std::move(watched)), revision_(after) {
    watched_.whole_revisions = true;
    begin();
}

Watcher& Watcher::operator=(Watcher&& other) noexcept {
    Watcher taken(std::move(other));
    std::swap(client_, taken.client_);
    std::swap(inbox_, taken.inbox_);
    watched_ = std::move(taken.watched_);
    revision_ = taken.revision_;
    return *this;
}

Watcher::~Watcher() {
    if (inbox_) {
        client_->unwatch(inbox_->id);
        inbox_->end_wait(std::unique_lock(inbox_->mutex));
    }
}

void Watcher::notify_when_ready(std::function<void()> ready, const std::stop_token& stop) {
    const std::shared_ptr<Inbox> inbox = inbox_;
    inbox->on_stop.emplace(stop, [&waiting = *inbox] { waiting.end_wait(std::unique_lock(waiting.mutex)); });
    std::unique_lock lock(inbox->mutex);
    const std::function<void()> earlier = std::exchange(inbox->on_ready, std::move(ready));
    inbox->is_ready() || stop.stop_requested() ? inbox->end_wait(std::move(lock)) : lock.unlock();
    if (earlier) {
        earlier();
    }
}

void Watcher::begin() {
    watched_.from = revision_.next();
    inbox_ = std::make_shared<Inbox>();
    const WatchId id = client_->watch(
        watched_, [inbox = inbox_, &client = *client_](const WatchNews& news) { inbox->take(client, news); });
    const std::lock_guard lock(inbox_->mutex);
    inbox_->id = id;
}

Answer<std::vector<kvstore::Change>> Watcher::next(const CallOptions& call) {
    assert_may_block(*client_);
    const std::shared_ptr<Inbox> inbox = inbox_;
    std::unique_lock lock(inbox->mutex);
    inbox->changed.wait_until(lock, call.stop, end_of_wait(call), [&] { return inbox->is_ready(); });
    if (inbox->changes.empty() && inbox->ended) {
        return std::unexpected(*inbox->ended);
    }
    revision_ = std::max(revision_, inbox->upto);
    if (inbox->is_full()) {
        client_->unwatch(inbox->id);
        begin();
    } else {
        inbox->bytes = 0;
    }
    return std::exchange(inbox->changes, {});
}

}  // namespace loyal::client
