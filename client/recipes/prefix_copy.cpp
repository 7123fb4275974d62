#include "client/recipes/prefix_copy.h"

#include <utility>

#include "base/assert.h"
#include "base/boot_clock.h"
#include "base/sync/condition_variable.h"
#include "client/recipes/keys.h"
#include "client/recipes/pause.h"
#include "client/recipes/range_pages.h"

namespace loyal::client {

namespace {

constexpr std::chrono::milliseconds confirm_every(1'000), confirmation_lasts(3'000), list_again_after(200);

}  // namespace

// The state that a copy shares with the callback of its watch, which may outlive it.
struct CopiedKeys {
    // Applies a notification of the watch that was started after the list with this number.
    void take(std::uint64_t of_list, const WatchNews& news) {
        const std::lock_guard lock(mutex);
        if (of_list != lists || !is_watching) {
            return;
        }
        if (news.kind == WatchNews::Kind::ended || news.reconnected) {
            is_watching = false;
            error = news.why.empty() ? "the copy is listing its keys again" : news.why;
        } else {
            for (const kvstore::Change& change : news.changes) {
                apply(change);
            }
            revision = std::max(revision, news.revision);
        }
        changed.notify_all();
    }
    void apply(const kvstore::Change& change) {
        const kvstore::KeyRecord& now = change.now;
        if (now.version == 0) {
            items.erase(string_of(change.key));
        } else {
            items[string_of(change.key)] = {change.key,  now.value,     now.id.revision, now.created,
                                            now.version, now.timestamp, now.lease};
        }
    }
    [[nodiscard]] PrefixCopy::State state() const {
        if (is_watching && BootClock::now() < current_at + confirmation_lasts) {
            return {revision, true, ""};
        }
        return {revision, false, error.empty() ? "the replicas have not confirmed the copy for 3 s" : error};
    }

    std::mutex mutex;  // Guards all members.
    StoppableConditionVariable changed;
    decltype(PrefixCopy::Contents::items) items;
    kvstore::Revision revision;
    std::uint64_t lists = 0;
    bool is_watching = false;
    bool is_closed = false;
    BootClock::time_point current_at;  // The copy has every write that completed before this time.
    std::string error;
};

// Owns the watch, and the thread that lists the keys and confirms that the copy is current.
class PrefixCopy::Follower {
 public:
    Follower(Client& owner, std::string_view prefix, const CallOptions& call)
        : client(owner),
          range_(with_prefix(prefix)),
          call_{.timeout_ms = call.timeout_ms, .stop = stopping_.get_token(), .exact_revision = true} {}
    Follower(const Follower&) = delete;
    Follower& operator=(const Follower&) = delete;

    ~Follower() {
        assert_may_block(client);
        stopping_.request_stop();
        if (thread_.joinable()) {
            thread_.join();
        }
        client.unwatch(watch_);
    }

    [[nodiscard]] Answer<void> start(const std::stop_token& stop) {
        {
            const std::stop_callback cancel(stop, [this] { stopping_.request_stop(); });
            TRY(list());
        }
        if (stopping_.stop_requested()) {
            return std::unexpected(Failure{Verdict::not_applied, {}, "the list was canceled"});
        }
        thread_ = start_library_thread([this] { run(); });
        return {};
    }

    Client& client;
    const std::shared_ptr<CopiedKeys> keys = std::make_shared<CopiedKeys>();

 private:
    [[nodiscard]] Answer<void> list() {
        client.unwatch(watch_);
        const BootClock::time_point began = BootClock::now();
        decltype(keys->items) items;
        RangePages pages(client, range_, 0, std::nullopt, call_);
        for (const Answer<ReadResult>& page : pages) {
            if (!page) {
                return std::unexpected(page.error());
            }
            if (page->undecryptable) {
                return std::unexpected(Failure{.verdict = Verdict::refused,
                                               .status = kvstore::Status::invalid,
                                               .why = "a value under the prefix cannot be decrypted; check the keyring",
                                               .undecryptable = true});
            }
            for (const kvstore::Item& item : page->range.items) {
                items.emplace_hint(items.end(), string_of(item.key), item);
            }
        }
        std::unique_lock lock(keys->mutex);
        keys->items.swap(items);
        keys->revision = pages.revision().value();
        keys->current_at = began;
        keys->is_watching = true;
        keys->error.clear();
        keys->changed.notify_all();
        const WatchOptions watched{.begin = range_.begin,
                                   .end = range_.end,
                                   .from = keys->revision.next(),
                                   .progress_ms = confirm_every.count(),
                                   .whole_revisions = true,
                                   .prompt = true,
                                   .no_placeholders = true};
        const std::uint64_t number = ++keys->lists;
        lock.unlock();
        watch_ = client.watch(watched, std::bind_front(&CopiedKeys::take, keys, number));
        return {};
    }

    // The read also makes the client notice a rollback. It exceeds the work limit only after a long run of deleted
    // keys.
    [[nodiscard]] Answer<void> confirm() {
        const BootClock::time_point began = BootClock::now();
        const ReadResult read = client.read_sync(kvstore::Range{range_.begin, range_.end, 1, false, true}, call_);
        if (read.status != kvstore::Status::too_large) {
            TRY(answer_to(read));
        }
        std::unique_lock lock(keys->mutex);
        keys->changed.wait_for(lock, call_.stop, confirmation_lasts,
                               [&] { return !keys->is_watching || keys->revision >= read.revision; });
        if (keys->is_watching && keys->revision >= read.revision) {
            keys->current_at = began;
            keys->error.clear();
        }
        return {};
    }

    void run() {
        std::chrono::milliseconds pause = list_again_after;
        while (!stopping_.stop_requested() && !client.is_closed()) {
            std::unique_lock lock(keys->mutex);
            const bool must_list =
                keys->changed.wait_for(lock, call_.stop, confirm_every, [this] { return !keys->is_watching; });
            lock.unlock();
            // The pause grows while the watch keeps ending, or the copy would load a struggling cluster further.
            pause = must_list ? std::min(2 * pause, 5 * confirm_every) : list_again_after / 2;
            if (must_list) {
                pause_for(pause, call_.stop);
            }
            if (Answer<void> done = must_list ? list() : confirm(); !done) {
                lock.lock();
                keys->error = std::move(done.error().why);
            }
        }
        const std::lock_guard lock(keys->mutex);
        keys->is_closed = true;
        keys->is_watching = false;
        keys->error = "the client is closed";
        keys->changed.notify_all();
    }

    const kvstore::Range range_;
    std::stop_source stopping_;
    const CallOptions call_;
    WatchId watch_;
    std::thread thread_;
};

PrefixCopy::PrefixCopy(std::unique_ptr<Follower> follower) : follower_(std::move(follower)) {}
PrefixCopy::PrefixCopy(PrefixCopy&& other) noexcept = default;
PrefixCopy& PrefixCopy::operator=(PrefixCopy&& other) noexcept = default;
PrefixCopy::~PrefixCopy() = default;

PrefixCopy::Follower& PrefixCopy::follower() const {
    LOYAL_ASSERT(follower_ != nullptr, "this PrefixCopy was moved from; use the object that it was moved to");
    return *follower_;
}

Answer<PrefixCopy> PrefixCopy::open(Client& client, std::string_view prefix, const CallOptions& call) {
    if (call.raw_values) {
        return std::unexpected(Failure{Verdict::refused, kvstore::Status::invalid,
                                       "a watch has no `raw_values`; call Client::use_raw_values() instead"});
    }
    auto follower = std::make_unique<Follower>(client, prefix, call);
    TRY(follower->start(call.stop));
    return PrefixCopy(std::move(follower));
}

std::optional<kvstore::Item> PrefixCopy::get(std::string_view key) const {
    CopiedKeys& keys = *follower().keys;
    const std::lock_guard lock(keys.mutex);
    const auto found = keys.items.find(key);
    return found != keys.items.end() ? std::optional(found->second) : std::nullopt;
}

PrefixCopy::State PrefixCopy::state() const {
    const std::lock_guard lock(follower().keys->mutex);
    return follower().keys->state();
}

PrefixCopy::Contents PrefixCopy::contents() const {
    const std::lock_guard lock(follower().keys->mutex);
    return {follower().keys->state(), follower().keys->items};
}

Answer<void> PrefixCopy::wait_for(kvstore::Revision revision, const CallOptions& call) const {
    assert_may_block(follower().client);
    CopiedKeys& keys = *follower().keys;
    std::unique_lock lock(keys.mutex);
    keys.changed.wait_until(lock, call.stop, end_of_wait(call),
                            [&] { return keys.revision >= revision || keys.is_closed; });
    if (keys.revision >= revision) {
        return {};
    }
    const State now = keys.state();
    return std::unexpected(Failure{Verdict::not_applied,
                                   {},
                                   "the copy has only reached revision " + std::to_string(now.revision.value) +
                                       (now.is_connected ? "" : ": " + now.why),
                                   now.revision});
}

}  // namespace loyal::client
