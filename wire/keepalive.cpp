#include "wire/keepalive.h"

#include <algorithm>
#include <utility>

#include "wire/codec.h"

namespace loyal::wire {
namespace {

constexpr unsigned idle_checks_before_keepalive = 2;  // Applies to a replica.
// A client sends a keepalive when the replica is silent, and sooner after a request, whose response may take long. It
// also sends one regularly, so that the replica hears from a client that only watches.
constexpr std::uint64_t silent_checks_per_keepalive = 3, waiting_checks_before_keepalive = 2,
                        checks_between_keepalives = 10;

// A keepalive is an ordinary message that matches no request (docs/internals/hidden-data.md).
constexpr std::uint64_t keepalive_nonce = UINT64_MAX, keepalive_probe_us = UINT64_MAX;
constexpr std::uint32_t keepalive_epoch = UINT32_MAX;

}  // namespace

Bytes peer_keepalive() {
    return encode(consensus::PeerMessage(consensus::ClockAnswer{keepalive_probe_us, 0, 0}));
}

Bytes client_keepalive() {
    kvstore::Range key;
    key.begin = {0};
    key.keys_only = true;
    Read read;
    read.nonce = keepalive_nonce;
    read.query = std::move(key);
    read.want_result = false;
    read.epochs = keepalive_epoch;
    return encode(ClientMessage(std::move(read)));
}

Bytes replica_keepalive() {
    Refusal refusal;
    refusal.nonce = keepalive_nonce;
    return encode(ReplicaMessage(std::move(refusal)));
}

void SilenceDetector::received(bool completes_frame, std::size_t buffered_bytes) {
    has_frame_ = has_frame_ || completes_frame;
    buffered_bytes_ = buffered_bytes;
    waiting_.reset();
}

bool SilenceDetector::check() {
    const std::size_t arrived = buffered_bytes_ - std::min(buffered_bytes_, checked_bytes_);
    checked_bytes_ = buffered_bytes_;
    if (std::exchange(has_frame_, false)) {
        without_frame_ = missing_bytes_ = 0;
    } else {
        ++without_frame_;
        missing_bytes_ += bytes_per_check;
        missing_bytes_ -= std::min<std::uint64_t>(missing_bytes_, arrived);
    }
    steady_ = without_frame_ >= first_limit_ / 2 ? 0 : steady_ + 1;
    if (steady_ >= steady_checks) {
        limit_ = first_limit_;
    }
    const bool is_overdue = waiting_ && ++*waiting_ >= limit_ / 2;
    has_expired_ = is_overdue || missing_bytes_ >= limit_ * bytes_per_check;
    return has_expired_;
}

SilenceDetector SilenceDetector::successor() const {
    SilenceDetector next(first_limit_);
    next.limit_ = has_expired_ ? std::min(2 * limit_, 4 * first_limit_) : limit_;
    return next;
}

// Silence counts only while this side reads, so it never results from pausing or throttling the other.
bool ReplicaKeepalive::must_close(bool is_reading) {
    return is_reading && silence_.check();
}

// An idle client sends keepalives itself and gets responses. It needs others only while its own cannot get through,
// because they are behind a large request or this replica is not reading.
bool ReplicaKeepalive::must_send(bool is_reading, bool to_peer) {
    const bool has_read = std::exchange(has_read_, false);
    return ++checks_since_sent_ >= idle_checks_before_keepalive && (to_peer || has_read || !is_reading);
}

void ClientKeepalive::connected() {
    const SilenceDetector next = silence_.successor();
    *this = {};
    silence_ = next;
}

ClientKeepalive::Step ClientKeepalive::check() {
    if (silence_.check()) {
        return Step::close;
    }
    const std::uint64_t silent = silence_.silent_checks();
    const bool is_due = checks_++ % checks_between_keepalives == 0 ||
                        silence_.waiting_checks() == waiting_checks_before_keepalive ||
                        (silent > 0 && silent % silent_checks_per_keepalive == 0);
    return is_due ? Step::send : Step::wait;
}

}  // namespace loyal::wire
