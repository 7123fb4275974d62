#include "client/recipes/lease_keeper.h"

#include <algorithm>
#include <future>
#include <vector>

#include <fmt/format.h>

#include "client/recipes/pause.h"

namespace loyal::client {

using std::chrono::milliseconds;

namespace {

constexpr int renewals_per_ttl_max = 10;
constexpr std::size_t pending_renewals_max = 8;
constexpr milliseconds renewal_poll_interval{20}, sleep_max{1'000};

}  // namespace

LeaseKeeper::LeaseKeeper(Client& client, kvstore::LeaseId lease, std::uint64_t ttl_ms, Clock::time_point granted)
    : client_(client),
      lease_(lease),
      ttl_(ttl_ms),
      good_until_(BootClock::now() - (Clock::now() - granted) + milliseconds(ttl_ms)),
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
    return ended_ || BootClock::now() >= good_until();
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
    const BootClock::time_point sent = BootClock::now();
    const WriteResult granted = client.write_sync(kvstore::LeaseGrant{ttl_ms}, call);
    TRY(answer_to(granted));
    const std::uint64_t id = TRY(kvstore::decode_count(granted.outcome.result).map_error(undecodable));
    return std::make_unique<LeaseKeeper>(client, kvstore::LeaseId(id), ttl_ms,
                                         Clock::now() - (BootClock::now() - sent));
}

Answer<void> LeaseKeeper::revoke(const CallOptions& call) {
    stop();
    return answer_to(client_.write_sync(kvstore::LeaseRevoke{lease_}, call));
}

// Sends a renewal, and further ones for as long as a response is overdue. A renewal counts from when it was sent, so on
// a slow cluster the lease could run out if each one waited for the previous response. Returns true if the last
// response extended the lease.
bool LeaseKeeper::renew() {
    struct Pending {
        BootClock::time_point sent;
        std::future<WriteResult> result;
    };
    bool renewed = false;
    // Even a response that arrives too late to extend the lease shows whether the lease still exists.
    const auto finish = [&](Pending& renewal) {
        const WriteResult result = renewal.result.get();
        const bool done = result.certainty == Certainty::done;
        renewed = done && result.outcome.status == kvstore::Status::ok;
        if (renewed) {
            good_until_ = std::max(good_until_.load(), renewal.sent + ttl_);
            return;
        }
        ended_ = ended_ || (done && result.outcome.status == kvstore::Status::no_lease);
        const std::lock_guard lock(mutex_);
        last_error_ = result.why;
    };
    std::vector<Pending> pending;
    BootClock::time_point next = BootClock::now();
    do {
        if (const auto now = BootClock::now(); now >= next && pending.size() < pending_renewals_max) {
            pending.push_back({now, client_.write(kvstore::LeaseKeepAlive{lease_}, {.stop = stopping_.get_token()})});
            next = now + ttl_ / renewals_per_ttl_max;
        }
        pending.front().result.wait_for(renewal_poll_interval);
        for (Pending& each : pending) {
            if (each.result.wait_for(milliseconds(0)) == std::future_status::ready) {
                finish(each);
            }
        }
        std::erase_if(pending, [](const Pending& each) { return !each.result.valid(); });
    } while (!pending.empty() && !ended_ && !stopping_.stop_requested());
    return renewed;
}

void LeaseKeeper::run() {
    const milliseconds soon = std::clamp(ttl_ / 20, milliseconds(50), milliseconds(1'000));
    // The TTL runs from when a renewal was sent. The slower its response was, the sooner the next one is due.
    const auto until_due = [&] {
        const Clock::duration age = BootClock::now() - (good_until() - ttl_);
        return std::max<Clock::duration>(ttl_ / 3 - 2 * age, ttl_ / renewals_per_ttl_max) - age;
    };
    // A sleep does not count a suspend, so it must be short.
    BootClock::time_point next = BootClock::now() + until_due();
    while (pause_for(std::min<Clock::duration>(next - BootClock::now(), sleep_max), stopping_.get_token()) && !ended_) {
        if (BootClock::now() >= next) {
            const Clock::duration wait = renew() ? until_due() : Clock::duration(soon);
            next = BootClock::now() + wait;
        }
    }
}

}  // namespace loyal::client
