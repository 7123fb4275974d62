#include "client/recipes/lock.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "client/recipes/pause.h"

namespace loyal::client {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds poll_min(20), poll_max(1'000), observe_every(200);

tl::unexpected<Failure> not_held(kvstore::Status status, std::string why) {
    return tl::unexpected(Failure{Verdict::refused, status, std::move(why)});
}

// Paces a series of polls within the timeout of one call.
class Polling {
 public:
    explicit Polling(const CallOptions& call)
        : stop_(call.stop), end_(end_of_wait(call)), raw_values_(call.raw_values) {}

    // Sleeps before the next poll. Returns false if the call has timed out or was canceled.
    [[nodiscard]] bool pause(milliseconds time) const {
        return pause_for(std::min(time, left()), stop_) && left().count() > 0;
    }
    [[nodiscard]] CallOptions query_options() const {
        return {.timeout_ms = static_cast<std::uint64_t>(std::clamp(left(), milliseconds(1), 5 * poll_max).count()),
                .stop = stop_,
                .raw_values = raw_values_};
    }

 private:
    [[nodiscard]] milliseconds left() const {
        return std::chrono::ceil<milliseconds>(end_ - std::chrono::steady_clock::now());
    }

    std::stop_token stop_;
    std::chrono::steady_clock::time_point end_;
    bool raw_values_;
};

// An unavailable cluster may recover, so polling continues after a not_applied failure.
bool is_final(const Failure& failure) {
    return failure.verdict != Verdict::not_applied;
}

}  // namespace

Answer<Lock> Lock::enter(Client& client, std::string_view name, const LockTerms& terms, const CallOptions& call) {
    auto keeper = TRY(LeaseKeeper::grant(client, terms.ttl_ms, call));
    Lock lock(client, bytes_of(name), std::move(keeper));
    const WriteResult entered =
        client.write_sync(kvstore::LockAcquire{lock.name_, lock.keeper_->lease(), bytes_of(terms.value)}, call);
    TRY(answer_to(entered));
    const kvstore::LockPlace place = TRY(kvstore::decode_lock_place(entered.outcome.result).map_error(undecodable));
    lock.token_ = place.token;
    lock.ahead_ = place.ahead;
    return lock;
}

Answer<Lock> Lock::acquire(Client& client, std::string_view name, const LockTerms& terms, const CallOptions& call) {
    Lock lock = TRY(enter(client, name, terms, call));
    TRY(lock.wait_for_turn(call));
    return lock;
}

Lock::~Lock() {
    if (keeper_ && !left_) {
        (void)leave();
    }
}

Answer<void> Lock::leave(const CallOptions& call) {
    left_ = true;
    return keeper_->revoke(call);
}

Answer<void> Lock::find_place(const CallOptions& call) {
    CallOptions raw = call;
    raw.raw_values = true;  // Another client's value that cannot be decrypted must not end the wait.
    const kvstore::LockReport report = TRY(read_lock(client_, text_of(name_), raw));
    // Once the lease has ended, another client can choose its ID.
    const consensus::ClientId self = client_.session_status().client;
    const auto place = std::find_if(report.queue.begin(), report.queue.end(), [&](const kvstore::LockWaiter& waiter) {
        return waiter.lease == keeper_->lease() && waiter.client == self;
    });
    if (place == report.queue.end()) {
        return not_held(kvstore::Status::no_lease,
                        fmt::format("lost the position in the lock's queue: lease {} has expired or was revoked",
                                    keeper_->lease().value));
    }
    ahead_ = static_cast<std::size_t>(place - report.queue.begin());
    token_ = ahead_ == 0 ? report.token : 0;
    return {};
}

// Polls again soon after the queue has moved, and backs off while it does not move.
Answer<void> Lock::wait_for_turn(const CallOptions& call) {
    const Polling polling(call);
    for (milliseconds pause = poll_min; token_ == 0;) {
        if (keeper_->is_lost()) {
            return not_held(kvstore::Status::no_lease, "lock not held: " + keeper_->why());
        }
        if (!polling.pause(pause)) {
            return not_held(
                kvstore::Status::no_lock,
                call.stop.stop_requested()
                    ? "lock not held: interrupted while waiting for it"
                    : fmt::format("lock not held: still {} ahead in the queue after {} ms", ahead_, call.timeout_ms));
        }
        const std::size_t before = ahead_;
        if (const Answer<void> found = find_place(polling.query_options()); !found && is_final(found.error())) {
            return found;
        }
        pause = ahead_ != before ? poll_min : std::min(pause * 3 / 2, ahead_ == 1 ? poll_max / 4 : poll_max);
    }
    return {};
}

Answer<kvstore::LockReport> read_lock(Client& client, std::string_view name, const CallOptions& call) {
    const ReadResult read = client.read_sync(kvstore::LockQuery{bytes_of(name)}, call);
    TRY(answer_to(read));
    return kvstore::decode_lock_report(read.result).map_error(undecodable);
}

Answer<kvstore::LockReport> next_leader(Client& client, std::string_view name, std::uint64_t token,
                                        const CallOptions& call) {
    const Polling polling(call);
    do {
        Answer<kvstore::LockReport> report = read_lock(client, name, polling.query_options());
        if (report ? !report->queue.empty() && report->token > token : is_final(report.error())) {
            return report;
        }
    } while (polling.pause(observe_every));
    return not_held(kvstore::Status::no_lock, "no new leader was elected before the wait timed out or was canceled");
}

}  // namespace loyal::client
