#include "client/recipes/lease_keeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/assert.h"
#include "base/sync/condition_variable.h"
#include "client/loop/host_program.h"
#include "client/recipes/pause.h"

namespace loyal::client {

using std::chrono::milliseconds;

namespace {

constexpr int renewals_per_ttl_max = 10;
constexpr std::size_t pending_renewals_max = 8;
// A sleep does not count a suspend, and closing the client does not end it, so it must be short.
constexpr milliseconds sleep_max{200};
constexpr std::string_view lease_is_gone = "has expired or was revoked";

}  // namespace

// Passes tasks to the keeper's thread. The client's callbacks share it, because they may outlive the keeper.
struct LeaseKeeper::Inbox {
    void post(std::function<void()> task) {
        const std::lock_guard lock(mutex);
        tasks.push_back(std::move(task));
        posted.notify_one();
    }
    [[nodiscard]] std::vector<std::function<void()>> take(BootClock::duration timeout, const std::stop_token& stop) {
        std::unique_lock lock(mutex);
        posted.wait_for(lock, stop, timeout, [this] { return !tasks.empty(); });
        return std::exchange(tasks, {});
    }

    std::mutex mutex;
    StoppableConditionVariable posted;
    std::vector<std::function<void()>> tasks;
};

LeaseKeeper::LeaseKeeper(Client& client, kvstore::LeaseId lease, std::uint64_t ttl_ms, Clock::time_point granted)
    : client_(client),
      lease_(lease),
      ttl_(ttl_ms),
      inbox_(std::make_shared<Inbox>()),
      good_until_(BootClock::now() - (Clock::now() - granted) + milliseconds(ttl_ms)),
      check_{kvstore::LeaseQuery{.lease = lease, .limit = 1},
             [this](const ReadResult& read) {
                 if (read.status == kvstore::Status::no_lease) {
                     lose(lease_is_gone);
                 }
                 return read.denied ? Check::Pause() : check_every;
             }},
      next_renewal_(renewal_due()),
      next_check_(BootClock::now() + check_every),
      thread_(start_library_thread([this] { run(); })) {}

LeaseKeeper::~LeaseKeeper() {
    join();
}

void LeaseKeeper::join() {
    LOYAL_ASSERT(std::this_thread::get_id() != thread_.get_id(),
                 "destroying a Lock or LeaseKeeper in a callback of its own stop token would deadlock; "
                 "destroy it on another thread");
    (void)client_.connections();  // Fails an assertion in the child of a fork(), which lacks the thread.
    lose("is no longer renewed");
    if (thread_.joinable()) {
        thread_.join();
    }
}

// Whoever first sees that the TTL has passed records the loss, so no later renewal can contradict what it saw.
std::optional<Failure> LeaseKeeper::loss() const {
    const std::lock_guard lock(mutex_);
    if (!loss_ && BootClock::now() >= good_until()) {
        loss_ = Failure{Verdict::refused, kvstore::Status::no_lease,
                        fmt::format("lease {} could not be renewed for {} ms{}", lease_.value, ttl_.count(),
                                    last_error_.empty() ? "" : ": " + last_error_)};
    }
    return loss_;
}

LeaseKeeper::State LeaseKeeper::state() const {
    return loss() ? State::lost : stopping_.stop_requested() ? State::expiring : State::renewing;
}

void LeaseKeeper::lose(Failure failure) {
    {
        const std::lock_guard lock(mutex_);
        loss_ = loss().value_or(std::move(failure));
    }
    stop();
    lost_.request_stop();
}

void LeaseKeeper::lose(std::string_view how) {
    lose(Failure{Verdict::refused, kvstore::Status::no_lease, fmt::format("lease {} {}", lease_.value, how)});
}

Answer<std::unique_ptr<LeaseKeeper>> LeaseKeeper::grant(Client& client, Milliseconds ttl_ms, const CallOptions& call) {
    BootClock::time_point sent = BootClock::now();
    const WriteResult granted = client.write_sync(kvstore::LeaseGrant{ttl_ms}, call);
    TRY(answer_to(granted));
    const kvstore::LeaseId lease(TRY(kvstore::decode_count(granted.outcome.result).transform_error(undecodable)));
    // After a slow grant, as during a failover, the lease would be lost before its first renewal completes.
    if (const auto now = BootClock::now(); now - sent > milliseconds(ttl_ms.count()) / 2) {
        sent = now;
        TRY(answer_to(client.write_sync(kvstore::LeaseKeepAlive{lease}, call)));
    }
    return std::make_unique<LeaseKeeper>(client, lease, ttl_ms, Clock::now() - (BootClock::now() - sent));
}

Answer<void> LeaseKeeper::revoke(const CallOptions& call) {
    lose("was given up by this client");
    return answer_to(client_.write_sync(kvstore::LeaseRevoke{lease_}, call));
}

// The TTL runs from when a renewal was sent. The slower its response was, the sooner the next one is due.
BootClock::time_point LeaseKeeper::renewal_due() const {
    const BootClock::time_point sent = good_until() - ttl_;
    return sent + std::max<BootClock::duration>(ttl_ / 3 - 2 * (BootClock::now() - sent), ttl_ / renewals_per_ttl_max);
}

// Further renewals follow for as long as a response is overdue. On a slow cluster, the lease could run out if each one
// waited for the previous response.
void LeaseKeeper::renew() {
    const BootClock::time_point sent = BootClock::now();
    next_renewal_ = sent + ttl_ / renewals_per_ttl_max;
    if (pending_renewals_ < pending_renewals_max && !stopping_.stop_requested()) {
        ++pending_renewals_;
        const auto done = [this, inbox = inbox_, sent](const WriteResult& result) {
            inbox->post([this, sent, result] { take_renewal(sent, result); });
        };
        client_.write(kvstore::LeaseKeepAlive{lease_}, done, {.stop = stopping_.get_token()});
    }
}

void LeaseKeeper::take_renewal(BootClock::time_point sent, const WriteResult& result) {
    if (result.certainty == Certainty::done && result.outcome.status == kvstore::Status::no_lease) {
        return lose(lease_is_gone);
    }
    const bool renewed = result.verdict() == Verdict::success;
    const std::lock_guard lock(mutex_);
    if (!renewed) {
        last_error_ = result.why;
    } else if (!is_lost()) {
        good_until_ = std::max(good_until(), sent + ttl_);
    }
    if (--pending_renewals_ == 0) {
        next_renewal_ =
            renewed ? renewal_due() : BootClock::now() + std::clamp(ttl_ / 20, milliseconds(50), milliseconds(1'000));
    }
}

void LeaseKeeper::replace_check(Check check, milliseconds within) {
    inbox_->post([this, check = std::move(check), within] {
        check_ = check;
        next_check_ = std::min(next_check_, BootClock::now() + within);
    });
}

void LeaseKeeper::start_check() {
    is_checking_ = true;
    next_check_ = BootClock::time_point::max();
    const auto done = [this, inbox = inbox_, take = check_.take](const ReadResult& read) {
        inbox->post([this, take, read] {
            is_checking_ = false;
            if (const Check::Pause pause = take(read)) {
                next_check_ = std::min(next_check_, BootClock::now() + *pause);
            }
        });
    };
    // Another client's value that cannot be decrypted must not fail the read.
    client_.read(check_.query, done, {.stop = stop_token(), .raw_values = true});
}

void LeaseKeeper::run() {
    while (!is_lost()) {
        const BootClock::time_point now = BootClock::now();
        if (now >= next_renewal_) {
            renew();
        }
        if (now >= next_check_ && !is_checking_) {
            start_check();
        }
        if (client_.is_closed()) {
            lose("cannot be renewed, because the client is closed");
        }
        const BootClock::time_point wake =
            std::min({now + sleep_max, good_until(), next_renewal_, is_checking_ ? good_until() : next_check_});
        for (const auto& task : inbox_->take(wake - now, stop_token())) {
            task();
        }
    }
    stop();
    lost_.request_stop();
}

}  // namespace loyal::client
