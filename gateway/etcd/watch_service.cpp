// Implements etcd's Watch service. One stream carries any number of watches, each subscribed to a feed (feeds.h).
// Callbacks only record what there is to do. The stream does it in small steps, in the turns of its connection.
#include <algorithm>
#include <chrono>
#include <deque>

#include "base/assert.h"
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
constexpr std::size_t watch_step_bytes = 32U << 10U;  // The events that one watch takes in a step.
constexpr std::size_t all_requests_max = 4 * limits::watches_per_link_max;  // Waiting requests of all streams.
// The new watches of one stream whose reads are in flight. Other calls wait behind those reads and the watch requests
// that follow them, so the number grows only with the round trip to the replicas.
constexpr std::uint64_t start_checks_min = 32, start_checks_per_ms = 4, start_checks_max = 256;
constexpr std::size_t progress_reads_max = 4;  // Further progress requests of a stream share the next read.
// A *series* consists of permitted create requests that each follow the previous response within `series_pause_max`.
constexpr std::size_t series_length_min = 3;
constexpr std::chrono::seconds series_pause_max(1);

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
            if (std::ranges::contains(filters, filter)) {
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

std::string first_key_of(const etcd::WatchCreateRequest& request) {
    return request.key().empty() ? std::string(1, 0) : request.key();
}

// Returns etcd's reason for refusing the request on any stream, or an empty string.
std::string flaw_of(const etcd::WatchCreateRequest& request) {
    const std::string& end = request.range_end();
    if (!end.empty() && end != std::string(1, 0) && end <= first_key_of(request)) {
        return "mvcc: watcher range is empty";
    }
    return request.start_revision() < 0 ? errors::compacted.error().message : "";
}

EncodedField without_previous(const EncodedField& event) {
    etcd::WatchResponse response;
    const bool is_valid = response.ParseFromString(*event);
    LOYAL_ASSERT(is_valid, "the gateway can parse an event that it has encoded");
    response.mutable_events(0)->clear_prev_kv();
    return std::make_shared<const std::string>(response.SerializeAsString());
}

// The reads that precede a watch. They show whether the gateway may read its keys, whether the revision before its
// start is compacted, and what the current revision is.
struct StartCheck {
    struct Findings {
        std::uint64_t rollbacks = 0;  // Number of the cluster's rollbacks before the reads.
        std::size_t pending = 0;
        bool is_done = false, has_failed = false, is_denied = false, has_history = false;
        Revision now{};
        std::optional<Revision> compaction{};  // Set if the revision before the start is compacted.
    };

    kvstore::Range keys;
    std::optional<Revision> after{};  // Absent if the watch starts now.
    std::int64_t watch = no_watch;    // Set once the watch has been created.
    Findings found{};
};
using StartCheckPtr = std::shared_ptr<StartCheck>;

struct WaitingRequest {
    etcd::WatchRequest message;
    bool came_alone = false;  // True if all earlier requests had been served when it arrived.
    std::chrono::steady_clock::time_point arrival = std::chrono::steady_clock::now();
    StartCheckPtr check{};
};

struct EtcdWatch {
    etcd::WatchCreateRequest request;
    kvstore::Range keys;
    StartCheckPtr check{};  // Null once the watch has passed it.
    // Null before that, and while the caller reads slowly and the feeds are full.
    std::unique_ptr<Feeds::Subscription> feed{};
    Revision resume_after{};  // Replaces the feed's position while there is a batch or no feed.
    bool is_ready = false;    // True while the watch waits for a step.
    bool owes_progress = false;
    std::chrono::steady_clock::time_point last_word = std::chrono::steady_clock::now();
    // The store's revision when the watch was created. As in etcd, the events up to it are sent together.
    Revision created_at{};
    std::vector<FeedEvent> batch{};
    std::size_t batch_bytes = 0;
    // True if the watch starts at the compaction revision. etcd has no previous values for the events of that revision.
    bool starts_at_compaction = false;
    std::uint64_t rollbacks = 0;  // Number of the cluster's rollbacks before the watch was created.

    // Returns the revision up to which all changes have been sent.
    [[nodiscard]] Revision sent_upto() const { return feed && batch.empty() ? feed->position() : resume_after; }
    [[nodiscard]] bool has_started_by(Revision revision) const {
        return request.start_revision() == 0 ? revision >= created_at : outer(revision) >= request.start_revision();
    }
    [[nodiscard]] bool wants(const FeedEvent& event) const {
        const int filter = event.is_deletion ? etcd::WatchCreateRequest::NODELETE : etcd::WatchCreateRequest::NOPUT;
        return !std::ranges::contains(request.filters(), filter);
    }
};

using Subscriptions = std::vector<std::unique_ptr<Feeds::Subscription>>;

void unsubscribe_in_turns(Backend& backend, const LanePtr& lane, const std::shared_ptr<Subscriptions>& left) {
    constexpr std::size_t per_turn = 128;
    left->resize(left->size() - std::min(left->size(), per_turn));
    if (!left->empty()) {
        lane->add_bulk([&backend, pinned = backend.pin(), lane, left] { unsubscribe_in_turns(backend, lane, left); });
    }
}

class WatchStream final : public Handler, public std::enable_shared_from_this<WatchStream> {
 public:
    WatchStream(Backend& backend, CallPtr call) : backend_(backend), call_(std::move(call)) {}
    ~WatchStream() override {
        for (const WaitingRequest& request : requests_) {
            backend_.shared.watch_requests -= weight_of(request.message);
        }
        auto subscriptions = std::make_shared<Subscriptions>();
        for (auto& [id, watch] : watches_) {
            take_batch(watch);
            subscriptions->push_back(std::move(watch.feed));
        }
        backend_.shared.watches -= watches_.size();
        unsubscribe_in_turns(backend_, call_->lane, subscriptions);
    }

    void take(const Message& message) override {
        if (requests_.size() == limits::watches_per_link_max || backend_.shared.watch_requests >= all_requests_max) {
            return backend_.fail(*call_, errors::too_many_requests.error());
        }
        requests_.push_back({essentials_of(static_cast<const etcd::WatchRequest&>(message)), requests_.empty()});
        backend_.shared.watch_requests += weight_of(requests_.back().message);
        schedule();
    }
    void drained() override {
        if (!requests_.empty() || !ready_.empty()) {
            schedule();
        }
    }
    void tick() override {
        follow_rollbacks();
        for (const StartCheckPtr& check : std::exchange(failed_checks_, {})) {
            send_reads(check);
        }
        read_for_progress();
        const bool must_rest = is_clogged() && backend_.feeds().is_full();
        const auto quiet_since =
            std::chrono::steady_clock::now() - std::chrono::milliseconds(backend_.shared.progress_ms);
        for (auto& [id, watch] : watches_) {
            if (watch.request.progress_notify() && watch.last_word <= quiet_since) {
                watch.owes_progress = true;
                wake(id, watch);
            }
            if (must_rest && watch.is_ready) {
                rest(watch);
            }
        }
        drained();
    }

 private:
    [[nodiscard]] bool is_clogged() const { return call_->backlog() > limits::watch_backlog_bytes_max; }
    [[nodiscard]] etcd::WatchResponse response_to(std::int64_t id, Revision revision) {
        auto response = backend_.response_at<etcd::WatchResponse>(revision);
        response.set_watch_id(id);
        return response;
    }

    // ---- Turns

    void wake(std::int64_t id, EtcdWatch& watch) {
        if (!std::exchange(watch.is_ready, true)) {
            ready_.push_back(id);
            schedule();
        }
    }
    void schedule(bool is_bulk = false) {
        if (std::exchange(is_scheduled_, true)) {
            return;
        }
        auto task = [weak = weak_from_this(), is_bulk] {
            if (const auto self = weak.lock()) {
                self->take_turn(is_bulk);
            }
        };
        call_->lane->add(std::move(task), is_bulk);
    }
    // A stream that was idle takes one step ahead of the busy connections, and any further steps among them.
    void take_turn(bool is_bulk) {
        while (step() && is_bulk && !backend_.shared.turns.is_over()) {
        }
        answer_progress();
        is_scheduled_ = false;
        if (may_send() && (can_check() || can_serve_request() || !ready_.empty())) {
            schedule(true);
        }
    }
    [[nodiscard]] bool may_send() const { return !is_clogged() && !call_->gone.stop_requested(); }
    // Returns false if there was nothing to do.
    bool step() {
        follow_rollbacks();
        if (!may_send()) {
            return false;
        }
        const bool checks = can_check();
        if (checks) {
            check_start(requests_[checked_++]);
        }
        const bool serves = can_serve_request();
        if (serves) {
            serve_request();
        }
        if (ready_.empty()) {
            return checks || serves;
        }
        const auto next = watches_.find(ready_.front());
        ready_.pop_front();
        if (next != watches_.end() && std::exchange(next->second.is_ready, false)) {
            serve(next->first, next->second);
        }
        return true;
    }

    // ---- The reads of new watches, which overlap

    [[nodiscard]] bool can_check() const {
        return checked_ < requests_.size() &&
               (!requests_[checked_].message.has_create_request() ||
                checks_ < std::min(backend_.with_round_trips(start_checks_min, start_checks_per_ms), start_checks_max));
    }
    void check_start(WaitingRequest& request) {
        const etcd::WatchCreateRequest& wanted = request.message.create_request();
        if (!request.message.has_create_request() || !flaw_of(wanted).empty()) {
            return;
        }
        request.check = std::make_shared<StartCheck>(StartCheck{*keys_of(first_key_of(wanted), wanted.range_end())});
        if (wanted.start_revision() != 0) {
            request.check->after = inner(wanted.start_revision()).minus(1);
        }
        ++checks_;
        send_reads(request.check);
    }
    // The read of the past names one key, because the replicas would scan a range for a key that existed then.
    void send_reads(const StartCheckPtr& check) {
        check->found = {.rollbacks = backend_.rollbacks().count};
        const auto send = [&](kvstore::Range range, bool is_past) {
            range.limit = 1;
            range.keys_only = true;
            ++check->found.pending;
            auto done = [weak = weak_from_this(), check, is_past,
                         floor = backend_.newest()](const client::ReadResult& read) {
                if (const auto self = weak.lock()) {
                    self->look_for_rollback(read, floor);
                    self->on_check_read(check, read, is_past);
                }
            };
            backend_.read_together(*call_, range, std::move(done));
        };
        if (check->keys.end || !check->after) {
            send(check->keys, false);
        }
        if (check->after) {
            kvstore::Range first = *keys_of(string_of(check->keys.begin), "");
            if (check->after->value == 0) {
                first.at = consensus::Hlc();  // before the first change
            } else {
                first.revision = check->after;
            }
            send(std::move(first), true);
        }
    }
    void on_check_read(const StartCheckPtr& check, const client::ReadResult& read, bool is_past) {
        StartCheck::Findings& found = check->found;
        if (read.denied) {
            // A denied read of the past is ignored for a range, because it covers only one key of the range.
            found.is_denied = found.is_denied || !is_past || !check->keys.end;
        } else if (read.replicas.empty()) {
            found.has_failed = true;
        } else {
            found.now = std::max(found.now, read.revision);
            found.has_history = found.has_history || (is_past && read.ok);
            if (read.status == kvstore::Status::compacted) {
                found.compaction = Revision(kvstore::decode_count(read.result).value_or(0));
            }
        }
        if (--found.pending > 0) {
            return;
        }
        // Without a quorum, the other watches on the stream continue, and this one waits. Only a watch that starts at a
        // revision that the gateway has seen needs no quorum, because f+1 replicas suffice to confirm its events.
        if (found.has_failed && !found.is_denied) {
            if (!check->after || call_->needs_leader || *check->after >= backend_.newest()) {
                return failed_checks_.push_back(check);
            }
            found.now = backend_.newest();
            found.has_history = false;
        }
        found.is_done = true;
        --checks_;
        if (const auto created = watches_.find(check->watch); created != watches_.end()) {
            wake(created->first, created->second);
        }
        schedule();
    }

    // ---- Requests are served one at a time, because clients match responses to requests by their order

    // etcd's Go and Python clients send a create request only after the previous response, so their reads cannot
    // overlap unless the response precedes them. That is safe for a watch that names its start: it gets no events until
    // it has passed its check. Only a series gets this, because clients report a late denial less clearly.
    [[nodiscard]] bool may_respond_early(const WaitingRequest& request) const {
        return request.check->after && series_ >= series_length_min && continues_series(request) &&
               backend_.has_quorum();
    }
    [[nodiscard]] bool continues_series(const WaitingRequest& request) const {
        return request.came_alone && request.arrival - last_created_ <= series_pause_max;
    }
    [[nodiscard]] bool can_serve_request() const {
        if (checked_ == 0) {
            return false;
        }
        const WaitingRequest& first = requests_.front();
        return !first.check || first.check->found.is_done || may_respond_early(first);
    }
    void serve_request() {
        const StartCheckPtr check = requests_.front().check;
        if (check && check->found.is_done && check->found.rollbacks != rollbacks_) {
            ++checks_;
            return send_reads(check);
        }
        const WaitingRequest request = std::move(requests_.front());
        requests_.pop_front();
        --checked_;
        backend_.shared.watch_requests -= weight_of(request.message);
        if (request.message.has_create_request()) {
            series_ = continues_series(request) ? series_ + 1 : 1;
            last_created_ = std::chrono::steady_clock::now();
            create(request.message.create_request(), check);
        } else if (request.message.has_cancel_request()) {
            cancel(request.message.cancel_request().watch_id());
        } else if (request.message.has_progress_request()) {
            wants_progress_ = true;
            read_for_progress();
        }
    }

    void turn_down(const std::string& why) {
        series_ = 0;
        etcd::WatchResponse response = response_to(no_watch, backend_.newest());
        response.set_created(true);
        response.set_canceled(true);
        response.set_cancel_reason(why);
        call_->send(response);
    }
    void create(const etcd::WatchCreateRequest& request, const StartCheckPtr& check) {
        if (!check) {
            return turn_down(flaw_of(request));
        }
        if (request.watch_id() < 0 || (request.watch_id() != 0 && watches_.contains(request.watch_id()))) {
            return turn_down("mvcc: duplicate watch ID provided on the WatchStream");
        }
        if (check->found.is_denied) {
            return turn_down(errors::denied.error().message);
        }
        while (watches_.contains(next_id_)) {
            ++next_id_;
        }
        const std::int64_t id = request.watch_id() != 0 ? request.watch_id() : next_id_++;
        check->watch = id;
        // Reads complete in any order, but the revisions in these responses must not decrease.
        now_ = std::max(now_, check->found.is_done ? check->found.now : backend_.newest());
        etcd::WatchResponse response = response_to(id, now_);
        response.set_created(true);
        call_->send(response);
        EtcdWatch& watch = watches_.emplace(id, EtcdWatch{request, check->keys, check}).first->second;
        watch.resume_after = check->after.value_or(now_);
        watch.created_at = now_;
        watch.rollbacks = check->found.rollbacks;
        if (++backend_.shared.watches > limits::watches_per_link_max) {
            return cancel(id, "too many watches: a gateway may have at most " +
                                  std::to_string(limits::watches_per_link_max) + " watches; cancel some first");
        }
        serve(id, watch);
    }
    // Subscribes a watch whose reads have completed, or cancels it.
    void finish_check(std::int64_t id, EtcdWatch& watch) {
        const StartCheck::Findings found = std::exchange(watch.check, nullptr)->found;
        if (found.is_denied) {
            series_ = 0;
            return cancel(id, errors::denied.error().message);
        }
        watch.created_at = std::max(watch.created_at, found.now);
        // A client whose stream broke during a rollback resumes after a revision that no longer exists.
        if (watch.created_at < watch.resume_after && watch.resume_after <= backend_.rollbacks().from) {
            return cancel_for_rollback(id);
        }
        // No change has etcd's revision 1, so the store would not notice that it alone is compacted.
        if (watch.request.start_revision() == 1 && found.compaction == Revision(1)) {
            return cancel(id, "", outer(Revision(1)));
        }
        watch.starts_at_compaction = found.compaction.has_value();
        subscribe(id, watch, watch.created_at, found.has_history);
        wake(id, watch);
    }

    void cancel(std::int64_t id, const std::string& why = "", std::int64_t compact_revision = 0) {
        if (!watches_.contains(id)) {
            return;
        }
        etcd::WatchResponse response = response_to(id, std::min(watches_.at(id).sent_upto(), backend_.newest()));
        response.set_canceled(true);
        response.set_cancel_reason(why);
        response.set_compact_revision(compact_revision);
        call_->send(response);
        remove(id);
    }
    // "Compacted" is the error after which etcd clients discard their cache and read the keys again.
    void cancel_for_rollback(std::int64_t id) {
        cancel(id, backend_.rollbacks().text(), outer(backend_.rollbacks().to.next()));
    }
    // `floor` is the newest revision that the gateway had seen before the read.
    void look_for_rollback(const client::ReadResult& read, Revision floor) {
        if (read.rolled_back || (!read.replicas.empty() && read.revision < floor)) {
            backend_.note_rollbacks(backend_.status());
        }
        follow_rollbacks();
    }
    // After a rollback, wakes all watches, so that serve() cancels them.
    void follow_rollbacks() {
        if (std::exchange(rollbacks_, backend_.rollbacks().count) == backend_.rollbacks().count) {
            return;
        }
        newest_sent_ = std::min(newest_sent_, backend_.newest());
        now_ = std::min(now_, backend_.newest());
        series_ = 0;
        wants_progress_ = !std::exchange(owed_, {}).empty() || wants_progress_;
        for (auto& [id, watch] : watches_) {
            wake(id, watch);
        }
    }
    void remove(std::int64_t id) {
        rest(watches_.at(id));
        watches_.erase(id);
        --backend_.shared.watches;
    }

    // ---- Events

    void subscribe(std::int64_t id, EtcdWatch& watch, Revision now, bool has_history) {
        const Feeds::Topic topic{string_of(watch.keys.begin),
                                 watch.keys.end ? std::optional(string_of(*watch.keys.end)) : std::nullopt,
                                 watch.request.prev_kv(), watch.rollbacks};
        auto on_wake = [weak = weak_from_this(), id, &watch] {
            if (const auto self = weak.lock()) {
                self->wake(id, watch);
            }
        };
        watch.feed = std::make_unique<Feeds::Subscription>(
            backend_.feeds(), topic, Feeds::Start{watch.resume_after, now, has_history, call_->lane.get()},
            std::move(on_wake));
    }
    std::vector<FeedEvent> take_batch(EtcdWatch& watch) {
        backend_.shared.batched_event_bytes -= std::exchange(watch.batch_bytes, 0);
        return std::exchange(watch.batch, {});
    }
    // Drops the watch's subscription. A later subscription fetches the unsent changes again.
    void rest(EtcdWatch& watch) {
        watch.resume_after = watch.sent_upto();
        take_batch(watch);
        watch.feed.reset();
    }
    // Passes the newest known revision, so that the changes missed since rest() count toward the catch-up window.
    void resubscribe(std::int64_t id, EtcdWatch& watch) {
        // The compaction check is needed only if the watch starts in the past and has not advanced beyond its start.
        const bool has_history = watch.resume_after >= watch.created_at ||
                                 outer(watch.resume_after) >= std::max<std::int64_t>(watch.request.start_revision(), 2);
        subscribe(id, watch, std::max({watch.created_at, now_, backend_.newest()}), has_history);
    }

    void serve(std::int64_t id, EtcdWatch& watch) {
        if (watch.rollbacks != rollbacks_) {
            return cancel_for_rollback(id);
        }
        if (watch.check) {
            return watch.check->found.is_done ? finish_check(id, watch) : void();
        }
        if (!watch.feed) {
            resubscribe(id, watch);
        }
        if (const auto ending = watch.feed->ending()) {
            return on_end(id, *ending);
        }
        if (!owed_.empty()) {
            watch.feed->await(owed_.back());
        }
        watch.resume_after = watch.sent_upto();
        std::vector<FeedEvent> events;
        if (watch.feed->read(watch_step_bytes, events)) {
            wake(id, watch);
        }
        add_to_batch(watch, std::move(events));
        const bool is_full =
            watch.batch_bytes >= (takes_large_responses(watch) ? batch_bytes_max : response_bytes_target) ||
            backend_.shared.batched_event_bytes >= all_batches_bytes_max || backend_.shared.buffers.is_congested();
        if (watch.feed->position() >= watch.created_at || is_full) {
            send_events(id, watch, take_batch(watch));
        }
        if (std::exchange(watch.owes_progress, false)) {
            send_progress(id, watch);
        }
    }
    void add_to_batch(EtcdWatch& watch, std::vector<FeedEvent> events) {
        for (FeedEvent& event : events) {
            if (!watch.wants(event)) {
                continue;
            }
            if (watch.starts_at_compaction && watch.request.prev_kv() &&
                outer(event.revision) == watch.request.start_revision()) {
                event.field = without_previous(event.field);
            }
            watch.batch_bytes += event.bytes();
            backend_.shared.batched_event_bytes += event.bytes();
            watch.batch.push_back(std::move(event));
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
            return follow_rollbacks();
        }
        switch (news.ending) {
            case WatchNews::Ending::compacted: return cancel(id, "", outer(news.revision));
            case WatchNews::Ending::denied: return cancel(id, errors::denied.error().message);
            case WatchNews::Ending::too_many:
            case WatchNews::Ending::invalid: return cancel(id, news.why);
            case WatchNews::Ending::unavailable:  // The feeds retry this themselves.
            case WatchNews::Ending::closed:
                return backend_.fail(*call_, errors::no_leader.error());  // Clients reconnect and resume.
        }
    }

    // Clients resume after the revision of the last event or header, so only fragments may split a revision. As in
    // etcd, each revision after the watch's creation has a response of its own.
    void send_events(std::int64_t id, EtcdWatch& watch, std::vector<FeedEvent> batch) {
        std::vector<EncodedField> events;
        std::size_t bytes = 0;
        Revision last;
        const auto send = [&](bool is_fragment) {
            etcd::WatchResponse response = response_to(id, last);
            response.set_fragment(is_fragment);
            call_->send_with(response, events);
            events.clear();
            bytes = 0;
            newest_sent_ = std::max(newest_sent_, last);
            watch.last_word = std::chrono::steady_clock::now();
        };
        for (FeedEvent& event : batch) {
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

    void send_progress(std::int64_t id, EtcdWatch& watch) {
        const Revision upto = std::min(watch.sent_upto(), std::max(now_, backend_.newest()));
        if (watch.has_started_by(upto)) {  // Otherwise the client would resume too early.
            call_->send(response_to(id, upto));
            watch.last_word = std::chrono::steady_clock::now();
        }
    }
    // Returns a read that makes the replicas report the progress of all watches before they respond (R7). It names a
    // future revision, so that the replicas read nothing, and a watched key, so that they have no denial to audit.
    [[nodiscard]] kvstore::Range progress_probe() const {
        const std::string key = string_of(watches_.begin()->second.keys.begin);
        kvstore::Range probe = *keys_of(key, key + '\0');
        probe.limit = 1;
        probe.revision = Revision(INT64_MAX);
        return probe;
    }
    // Reads the revision that a progress request must report. One read serves all requests that arrived before it.
    void read_for_progress() {
        if (progress_reads_ == progress_reads_max || !std::exchange(wants_progress_, false) || watches_.empty()) {
            return;
        }
        ++progress_reads_;
        auto done = [weak = weak_from_this(), floor = backend_.newest(),
                     rollbacks = rollbacks_](const client::ReadResult& read) {
            if (const auto self = weak.lock()) {
                self->look_for_rollback(read, floor);
                self->on_progress_read(read, rollbacks);
            }
        };
        backend_.read_together(*call_, progress_probe(), std::move(done));
    }
    void on_progress_read(const client::ReadResult& read, std::uint64_t rollbacks) {
        --progress_reads_;
        if (read.replicas.empty() || rollbacks != rollbacks_) {
            wants_progress_ = true;  // The next tick reads again.
            return;
        }
        // A read that went through consensus triggers no progress reports, so send another one.
        if (read.path == client::ReadPath::ordered && !watches_.empty()) {
            backend_.read_together(*call_, progress_probe(), [](const client::ReadResult&) {});
        }
        now_ = std::max(now_, read.revision);
        if (owed_.empty() || owed_.back() < now_) {
            owed_.resize(std::min<std::size_t>(owed_.size(), 1));
            owed_.push_back(now_);
            for (auto& [id, watch] : watches_) {
                if (watch.sent_upto() < now_) {
                    wake(id, watch);
                }
            }
            answer_progress();
        }
        read_for_progress();
    }
    // One response covers all watches, unless its revision would move one of them backwards or precedes its start.
    void answer_progress() {
        const auto lags = [this](const auto& each) {
            return each.second.check || each.second.rollbacks != rollbacks_ || each.second.sent_upto() < owed_.front();
        };
        for (; !owed_.empty() && std::none_of(watches_.rbegin(), watches_.rend(), lags); owed_.pop_front()) {
            const Revision upto = std::max(owed_.front(), newest_sent_);
            const auto is_covered = [upto](const auto& each) {
                return each.second.sent_upto() >= upto && each.second.has_started_by(upto);
            };
            if (!watches_.empty() && std::ranges::all_of(watches_, is_covered)) {
                call_->send(response_to(no_watch, upto));
                continue;
            }
            for (auto& [id, watch] : watches_) {
                watch.owes_progress = true;
                wake(id, watch);
            }
        }
    }

    Backend& backend_;
    CallPtr call_;
    std::deque<WaitingRequest> requests_;
    std::size_t checked_ = 0;                   // Number of requests, from the front, that check_start() has seen.
    std::size_t checks_ = 0;                    // Number of checks that are not done.
    std::vector<StartCheckPtr> failed_checks_;  // The next tick repeats their reads.
    std::size_t series_ = 0;                    // The length of the current series of create requests.
    std::chrono::steady_clock::time_point last_created_;
    std::map<std::int64_t, EtcdWatch> watches_;
    std::deque<std::int64_t> ready_;  // The watches that wait for a step. Some may have been removed.
    bool is_scheduled_ = false;
    std::int64_t next_id_ = 0;
    // Number of rollbacks that follow_rollbacks() has handled.
    std::uint64_t rollbacks_ = backend_.rollbacks().count;
    Revision now_;  // The newest revision of the store that the stream has read.
    bool wants_progress_ = false;
    std::size_t progress_reads_ = 0;
    Revision newest_sent_;       // The revision of the newest event sent.
    std::deque<Revision> owed_;  // Revisions owed to the oldest and the newest pending progress request.
};

}  // namespace

std::shared_ptr<Handler> serve_watch(Backend& backend, CallPtr call) {
    return std::make_shared<WatchStream>(backend, std::move(call));
}

}  // namespace loyal::gateway
