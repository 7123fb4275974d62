#include "client/recipes/lease_keeper.h"

#include <algorithm>

#include <fmt/format.h>

#include "client/recipes/pause.h"

namespace loyal::client {

using std::chrono::milliseconds;

LeaseKeeper::LeaseKeeper(Client& client, kvstore::LeaseId lease, std::uint64_t ttl_ms, Clock::time_point granted)
    : client_(client),
      lease_(lease),
      ttl_(ttl_ms),
      good_until_((granted + milliseconds(ttl_ms)).time_since_epoch().count()),
      thread_([this] { run(); }) {}

LeaseKeeper::~LeaseKeeper() {
    stop();
}

void LeaseKeeper::stop() {
    stopping_.request_stop();
    if (thread_.joinable()) {
        thread_.join();
    }
}

bool LeaseKeeper::is_lost() const {
    return ended_ || Clock::now().time_since_epoch().count() >= good_until_;
}

std::string LeaseKeeper::why() const {
    if (ended_) {
        return fmt::format("lease {} has expired or was revoked", lease_.value);
    }
    const std::lock_guard lock(mutex_);
    return fmt::format("lease {} could not be renewed for {} ms{}", lease_.value, ttl_.count(),
                       last_error_.empty() ? "" : ": " + last_error_);
}

Answer<std::unique_ptr<LeaseKeeper>> LeaseKeeper::grant(Client& client, std::uint64_t ttl_ms, const CallOptions& call) {
    const Clock::time_point sent = Clock::now();
    const WriteResult granted = client.write_sync(kvstore::LeaseGrant{ttl_ms}, call);
    TRY(answer_to(granted));
    const std::uint64_t id = TRY(kvstore::decode_count(granted.outcome.result).map_error(undecodable));
    return std::make_unique<LeaseKeeper>(client, kvstore::LeaseId(id), ttl_ms, sent);
}

Answer<void> LeaseKeeper::revoke(const CallOptions& call) {
    stop();
    return answer_to(client_.write_sync(kvstore::LeaseRevoke{lease_}, call));
}

// Even a response that arrives too late to extend the lease shows whether the lease still exists.
bool LeaseKeeper::renew() {
    const Clock::time_point sent = Clock::now();
    const WriteResult result = client_.write_sync(kvstore::LeaseKeepAlive{lease_}, {.stop = stopping_.get_token()});
    const bool done = result.certainty == Certainty::done;
    if (done && result.outcome.status == kvstore::Status::ok) {
        good_until_ = (sent + ttl_).time_since_epoch().count();
        return true;
    }
    ended_ = done && result.outcome.status == kvstore::Status::no_lease;
    const std::lock_guard lock(mutex_);
    last_error_ = result.why;
    return false;
}

void LeaseKeeper::run() {
    const milliseconds often = ttl_ / 3;
    const milliseconds soon = std::clamp(ttl_ / 20, milliseconds(50), milliseconds(1'000));
    // The TTL runs from when a renewal was sent, so the time that its response took must not delay the next one.
    const auto until_due = [&] {
        return Clock::time_point(Clock::duration(good_until_)) - ttl_ + often - Clock::now();
    };
    Clock::duration next = until_due();
    while (pause_for(next, stopping_.get_token()) && !ended_) {
        next = renew() ? until_due() : Clock::duration(soon);
    }
}

}  // namespace loyal::client
