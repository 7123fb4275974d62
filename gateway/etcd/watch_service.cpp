// Implements etcd's Watch service. One stream carries any number of watches, each subscribed to a feed (feeds.h).
#include <chrono>
#include <deque>

#include "gateway/etcd/feeds.h"
#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

using client::WatchNews;
using kvstore::Revision;

constexpr std::int64_t no_watch = -1;
constexpr std::size_t response_bytes_target = 1U << 20U;
// Limits on the events that one watch, and all watches together, collect for a single response while they catch up.
constexpr std::size_t batch_bytes_max = 16U << 20U, all_batches_bytes_max = 64U << 20U;
constexpr std::size_t event_overhead_bytes = 96;  // An Event, its string and their allocations.
constexpr std::size_t all_requests_max = 4 * limits::watches_per_link_max;  // Waiting requests of all streams.

// Returns a copy of `request` without the parts that have no effect, so that its size is bounded while it waits.
etcd::WatchRequest essentials_of(const etcd::WatchRequest& request) {
    etcd::WatchRequest trimmed = request;
    trimmed.DiscardUnknownFields();
    if (trimmed.has_create_request()) {
        etcd::WatchCreateRequest& create = *trimmed.mutable_create_request();
        create.set_key(create.key().substr(0, 2 * limits::tree_key_bytes_max));
        create.set_range_end(create.range_end().substr(0, 2 * limits::tree_key_bytes_max));
        create.clear_filters();
        const auto& filters = request.create_request().filters();
        for (const auto filter : {etcd::WatchCreateRequest::NOPUT, etcd::WatchCreateRequest::NODELETE}) {
            if (std::find(filters.begin(), filters.end(), filter) != filters.end()) {
                create.add_filters(filter);
            }
        }
    }
    etcd::WatchRequest small;  // Shortened fields keep their memory, and a copy does not.
    small.CopyFrom(trimmed);
    return small;
}

// Returns what a waiting request counts toward all_requests_max. Only one with long keys counts more than 1.
std::size_t weight_of(const etcd::WatchRequest& request) {
    const etcd::WatchCreateRequest& create = request.create_request();
    return 1 + (create.key().size() + create.range_end().size()) / 2048;
}

struct Event {
    Revision revision;
    EncodedField field;
};

struct EtcdWatch {
    etcd::WatchCreateRequest request;
    kvstore::Range keys;
    Revision told;  // All changes up to this revision have been sent.
    // The ID of its subscription. Absent while the caller reads slowly or the replicas do not respond.
    std::optional<std::uint64_t> feed{};
    std::chrono::steady_clock::time_point last_word = std::chrono::steady_clock::now();
    // The store's revision when the watch was created. As in etcd, the events up to it are sent together.
    Revision created_at{};
    std::vector<Event> batch{};
    std::size_t batch_bytes = 0;
    // True if the watch starts at the compaction revision. etcd has no previous values for the events of that revision.
    bool starts_at_compaction = false;
    std::uint64_t rollbacks = 0;  // Number of the cluster's rollbacks before the watch was created.

    [[nodiscard]] bool has_started_by(Revision revision) const {
        return request.start_revision() == 0 ? revision >= created_at : outer(revision) >= request.start_revision();
    }
    [[nodiscard]] bool wants(const kvstore::Change& change) const {
        const int filter =
            change.now.version == 0 ? etcd::WatchCreateRequest::NODELETE : etcd::WatchCreateRequest::NOPUT;
        return std::find(request.filters().begin(), request.filters().end(), filter) == request.filters().end();
    }
};

class WatchStream final : public Handler, public std::enable_shared_from_this<WatchStream> {
 public:
    WatchStream(Backend& backend, CallPtr call) : backend_(backend), call_(std::move(call)) {}
    ~WatchStream() override {
        for (const etcd::WatchRequest& request : requests_) {
            backend_.shared.watch_requests -= weight_of(request);
        }
        while (!watches_.empty()) {
            remove(watches_.begin()->first);
        }
    }

    void take(const Message& message) override {
        if (requests_.size() == limits::watches_per_link_max || backend_.shared.watch_requests >= all_requests_max) {
            return backend_.fail(*call_, errors::too_many_requests.value());
        }
        requests_.push_back(essentials_of(static_cast<const etcd::WatchRequest&>(message)));
        backend_.shared.watch_requests += weight_of(requests_.back());
        serve_requests();
    }
    void drained() override {
        if (std::exchange(some_rest_, false)) {
            for (auto& [id, watch] : watches_) {
                if (!watch.feed) {
                    feed(id, watch);
                }
            }
            answer_progress();
        }
        serve_requests();
    }
    void tick() override {
        cancel_rolled_back();
        if (const auto repeat = std::exchange(repeat_, nullptr)) {
            repeat();
        }
        if (!is_clogged()) {
            drained();
        }
        read_for_progress();
        const auto quiet_since =
            std::chrono::steady_clock::now() - std::chrono::milliseconds(backend_.shared.progress_ms);
        for (auto& [id, watch] : watches_) {
            if (watch.request.progress_notify() && watch.last_word <= quiet_since && !is_clogged()) {
                tell_progress(id, watch);
            }
        }
    }

 private:
    [[nodiscard]] bool is_clogged() const { return call_->backlog() > limits::watch_backlog_bytes_max; }
    [[nodiscard]] etcd::WatchResponse response_to(std::int64_t id, Revision revision) {
        auto response = backend_.response_at<etcd::WatchResponse>(revision);
        response.set_watch_id(id);
        return response;
    }

    // ---- Requests are served one at a time, because clients match responses to requests by their order

    void serve_requests() {
        while (!reads_ && !requests_.empty() && !is_clogged() && !call_->gone.stop_requested()) {
            const etcd::WatchRequest request = std::move(requests_.front());
            requests_.pop_front();
            backend_.shared.watch_requests -= weight_of(request);
            if (request.has_create_request()) {
                create(request.create_request());
            } else if (request.has_cancel_request()) {
                cancel(request.cancel_request().watch_id());
            } else if (request.has_progress_request()) {
                wants_progress_ = true;
                read_for_progress();
            }
        }
    }

    void create(const etcd::WatchCreateRequest& request) {
        const std::string first = request.key().empty() ? std::string(1, 0) : request.key();
        kvstore::Range keys = *keys_of(first, request.range_end());
        if (keys.end && !keys.end->empty() && !request.range_end().empty() && request.range_end() <= first) {
            return turn_down("mvcc: watcher range is empty");
        }
        if (request.watch_id() < 0 || (request.watch_id() != 0 && watches_.contains(request.watch_id()))) {
            return turn_down("mvcc: duplicate watch ID provided on the WatchStream");
        }
        if (request.start_revision() < 0) {
            return turn_down(errors::compacted.value().message);
        }
        reads_ = true;
        read_before_start({request, keys, inner(request.start_revision()).minus(1)});
    }
    // Reads one of the watched keys. The response shows whether the gateway may read them, whether the revision before
    // the watch's start is compacted, and what the current revision is.
    void read_before_start(const EtcdWatch& watch) {
        kvstore::Range one = watch.keys;
        one.limit = 1;
        one.keys_only = true;
        if (watch.request.start_revision() == 1) {
            one.at = consensus::Hlc();  // before the first change
        } else if (watch.request.prev_kv() && watch.told.value != 0) {
            one.revision = watch.told;
        }
        auto done = [weak = weak_from_this(), watch](const client::ReadResult& read) {
            if (const auto self = weak.lock()) {
                self->on_first_read(watch, read);
            }
        };
        backend_.read_together(*call_, one, std::move(done));
    }
    // Without a quorum, the other watches on the stream continue, and this one waits. Only a watch that starts at a
    // revision that the gateway has seen needs no quorum, because f+1 replicas suffice to confirm its events.
    void on_first_read(EtcdWatch watch, const client::ReadResult& read) {
        const bool starts_now = watch.request.start_revision() == 0;
        if (read.denied) {
            turn_down(errors::denied.value().message);
        } else if (!read.replicas.empty()) {
            watch.told = starts_now ? read.revision : watch.told;
            watch.starts_at_compaction = read.status == kvstore::Status::compacted;
            // No change has etcd's revision 1, so the store would not notice that it alone is compacted.
            const bool starts_too_early = watch.starts_at_compaction && watch.request.start_revision() == 1 &&
                                          kvstore::decode_count(read.result).value_or(0) == 1;
            if (read.rolled_back || read.revision < backend_.newest()) {
                backend_.note_rollbacks(backend_.status());
            }
            // A client whose stream broke during a rollback resumes after a revision that no longer exists.
            const bool resumes_lost_history = read.revision < watch.told && watch.told <= backend_.rollbacks().from;
            const std::int64_t id = begin(std::move(watch), read.revision);
            if (resumes_lost_history) {
                cancel_for_rollback(id);
            } else if (starts_too_early) {
                cancel(id, "", outer(Revision(1)));
            }
        } else if (!starts_now && !call_->needs_leader && watch.told < backend_.newest()) {
            begin(std::move(watch), backend_.newest());
        } else {
            repeat_ = [this, watch] { read_before_start(watch); };
            return;
        }
        reads_ = false;
        serve_requests();
    }
    void turn_down(const std::string& why) {
        etcd::WatchResponse response = response_to(no_watch, backend_.newest());
        response.set_created(true);
        response.set_canceled(true);
        response.set_cancel_reason(why);
        call_->send(response);
    }
    std::int64_t begin(EtcdWatch watch, Revision now) {
        while (watches_.contains(next_id_)) {
            ++next_id_;
        }
        const std::int64_t id = watch.request.watch_id() != 0 ? watch.request.watch_id() : next_id_++;
        etcd::WatchResponse response = response_to(id, now);
        response.set_created(true);
        call_->send(response);
        ++backend_.shared.watches;
        watch.created_at = now;
        watch.rollbacks = backend_.rollbacks().count;
        EtcdWatch& added = watches_.emplace(id, std::move(watch)).first->second;
        if (backend_.shared.watches > limits::watches_per_link_max) {
            cancel(id, "too many watches: a gateway may have at most " + std::to_string(limits::watches_per_link_max) +
                           " watches; cancel some first");
        } else {
            feed(id, added);
        }
        return id;
    }

    void cancel(std::int64_t id, const std::string& why = "", std::int64_t compact_revision = 0) {
        if (!watches_.contains(id)) {
            return;
        }
        etcd::WatchResponse response = response_to(id, std::min(watches_.at(id).told, backend_.newest()));
        response.set_canceled(true);
        response.set_cancel_reason(why);
        response.set_compact_revision(compact_revision);
        call_->send(response);
        remove(id);
        answer_progress();
    }
    // "Compacted" is the error after which etcd clients discard their cache and read the keys again.
    void cancel_for_rollback(std::int64_t id) {
        cancel(id, backend_.rollbacks().text(), outer(backend_.rollbacks().to.next()));
    }
    // Cancels the watches that predate the last rollback, including those that have no feed.
    void cancel_rolled_back() {
        if (std::exchange(rollbacks_, backend_.rollbacks().count) == backend_.rollbacks().count) {
            return;
        }
        newest_told_ = std::min(newest_told_, backend_.newest());
        wants_progress_ = !std::exchange(owed_, {}).empty() || wants_progress_;
        for (auto next = watches_.begin(); next != watches_.end();) {
            const auto& [id, watch] = *next++;
            if (watch.rollbacks != rollbacks_) {
                cancel_for_rollback(id);
            }
        }
    }
    void remove(std::int64_t id) {
        rest(watches_.at(id));
        watches_.erase(id);
        --backend_.shared.watches;
    }

    // ---- Events

    void feed(std::int64_t id, EtcdWatch& watch) {
        const Feeds::Topic topic{string_of(watch.keys.begin),
                                 watch.keys.end ? std::optional(string_of(*watch.keys.end)) : std::nullopt,
                                 watch.request.prev_kv(), watch.rollbacks};
        const Feeds::Subscription subscription = backend_.feeds().subscribe(
            topic, watch.told, watch.told < watch.created_at, [this, id](FeedNews& news) { on_news(id, news); });
        watch.feed = subscription.id;
        watch.told = subscription.position;
    }
    std::vector<Event> take_batch(EtcdWatch& watch) {
        backend_.shared.batched_event_bytes -= std::exchange(watch.batch_bytes, 0);
        return std::exchange(watch.batch, {});
    }
    // Leaves the watch's feed. A new feed delivers the changes that were not sent again.
    void rest(EtcdWatch& watch) {
        take_batch(watch);
        if (const auto feed = std::exchange(watch.feed, std::nullopt)) {
            backend_.feeds().unsubscribe(*feed);
        }
    }

    void on_news(std::int64_t id, FeedNews& shared) {
        const WatchNews& news = shared.news;
        EtcdWatch& watch = watches_.at(id);
        if (news.kind == WatchNews::Kind::ended) {
            return on_end(id, news);
        }
        if (!news.changes.empty() && is_clogged()) {
            some_rest_ = true;
            return rest(watch);
        }
        add_to_batch(watch, shared);
        const bool is_full =
            watch.batch_bytes >= (takes_large_responses(watch) ? batch_bytes_max : response_bytes_target) ||
            backend_.shared.batched_event_bytes >= all_batches_bytes_max;
        if (watch.batch.empty() || news.revision >= watch.created_at || (is_full && !news.changes.empty())) {
            tell(id, watch, take_batch(watch));
            watch.told = std::max(watch.told, news.revision);
            answer_progress();
        }
    }
    void add_to_batch(EtcdWatch& watch, FeedNews& shared) {
        for (std::size_t i = 0; i < shared.news.changes.size(); ++i) {
            const kvstore::Change& change = shared.news.changes[i];
            if (!watch.wants(change)) {
                continue;
            }
            const Revision revision = change.now.id.revision;
            const bool omits_previous = watch.starts_at_compaction && outer(revision) == watch.request.start_revision();
            watch.batch.push_back(
                {revision, omits_previous ? encode_event({change.key, change.now, std::nullopt}) : shared.event(i)});
            const std::size_t bytes = event_overhead_bytes + watch.batch.back().field->size();
            watch.batch_bytes += bytes;
            backend_.shared.batched_event_bytes += bytes;
        }
    }
    // etcd's Go client accepts messages of any size. Most other gRPC clients accept only 4 MiB by default.
    [[nodiscard]] bool takes_large_responses(const EtcdWatch& watch) const {
        return watch.request.fragment() || !call_->api_version.empty();
    }
    void on_end(std::int64_t id, const WatchNews& news) {
        if (news.rolled_back) {
            backend_.note_rollbacks(backend_.status());
            cancel_for_rollback(id);
            return cancel_rolled_back();
        }
        switch (news.ending) {
            case WatchNews::Ending::compacted: return cancel(id, "", outer(news.revision));
            case WatchNews::Ending::denied: return cancel(id, errors::denied.value().message);
            case WatchNews::Ending::too_many:
            case WatchNews::Ending::invalid: return cancel(id, news.why);
            case WatchNews::Ending::unavailable: some_rest_ = true; return rest(watches_.at(id));
            case WatchNews::Ending::closed:
                return backend_.fail(*call_, errors::no_leader.value());  // Clients reconnect and resume.
        }
    }

    // Clients resume after the revision of the last event or header, so only fragments may split a revision. As in
    // etcd, each revision after the watch's creation has a response of its own.
    void tell(std::int64_t id, EtcdWatch& watch, std::vector<Event> batch) {
        std::vector<EncodedField> events;
        std::size_t bytes = 0;
        Revision last;
        const auto send = [&](bool is_fragment) {
            etcd::WatchResponse response = response_to(id, last);
            response.set_fragment(is_fragment);
            call_->send_with(response, events);
            events.clear();
            bytes = 0;
            newest_told_ = std::max(newest_told_, last);
            watch.last_word = std::chrono::steady_clock::now();
        };
        for (Event& event : batch) {
            const std::size_t size = event.field->size();
            const bool starts_revision = bytes > 0 && event.revision != last;
            const bool is_full = !takes_large_responses(watch) && bytes >= response_bytes_target;
            if (starts_revision && (event.revision > watch.created_at || is_full)) {
                send(false);
            } else if (watch.request.fragment() && bytes > 0 && bytes + size > response_bytes_target) {
                send(true);
            }
            last = event.revision;
            events.push_back(std::move(event.field));
            bytes += size;
        }
        if (!events.empty()) {
            send(false);
        }
    }

    // ---- Progress notifications, which must never precede the events that they cover

    void tell_progress(std::int64_t id, EtcdWatch& watch) {
        const Revision upto = std::min(watch.told, backend_.newest());
        if (watch.has_started_by(upto)) {  // Otherwise the client would resume too early.
            call_->send(response_to(id, upto));
            watch.last_word = std::chrono::steady_clock::now();
        }
    }
    // Reads the revision that a progress request must report. One read serves all requests that arrived before it.
    void read_for_progress() {
        if (!wants_progress_ || reads_for_progress_) {
            return;
        }
        wants_progress_ = false;
        reads_for_progress_ = true;
        backend_.read_revision(Backend::options_of(*call_), [weak = weak_from_this()](const auto& now) {
            if (const auto self = weak.lock()) {
                self->on_progress_read(now);
            }
        });
    }
    void on_progress_read(const client::Answer<Revision>& now) {
        reads_for_progress_ = false;
        if (!now) {
            wants_progress_ = true;  // The next tick reads again.
            return;
        }
        if (owed_.empty() || owed_.back() < *now) {
            owed_.resize(std::min<std::size_t>(owed_.size(), 1));
            owed_.push_back(*now);
            answer_progress();
        }
        read_for_progress();
    }
    // One response covers all watches, unless its revision would move one of them backwards or precedes its start.
    void answer_progress() {
        const auto lags = [this](const auto& each) { return each.second.told < owed_.front(); };
        const auto has_started = [this](const auto& each) { return each.second.has_started_by(owed_.front()); };
        for (; !owed_.empty() && std::none_of(watches_.rbegin(), watches_.rend(), lags); owed_.pop_front()) {
            if (!watches_.empty() && newest_told_ <= owed_.front() &&
                std::all_of(watches_.begin(), watches_.end(), has_started)) {
                call_->send(response_to(no_watch, owed_.front()));
                continue;
            }
            for (auto& [id, watch] : watches_) {
                tell_progress(id, watch);
            }
        }
    }

    Backend& backend_;
    CallPtr call_;
    std::deque<etcd::WatchRequest> requests_;
    std::map<std::int64_t, EtcdWatch> watches_;
    std::int64_t next_id_ = 0;
    // Number of rollbacks that cancel_rolled_back() has handled.
    std::uint64_t rollbacks_ = backend_.rollbacks().count;
    bool reads_ = false;            // True while a create request waits for its read.
    std::function<void()> repeat_;  // Repeats that read at the next tick, if it failed.
    bool some_rest_ = false;        // True if some watch has no feed.
    bool wants_progress_ = false, reads_for_progress_ = false;
    Revision newest_told_;       // The revision of the newest event sent.
    std::deque<Revision> owed_;  // Revisions owed to the oldest and the newest pending progress request.
};

}  // namespace

std::shared_ptr<Handler> serve_watch(Backend& backend, CallPtr call) {
    return std::make_shared<WatchStream>(backend, std::move(call));
}

}  // namespace loyal::gateway
