#include "wire/keepalive.h"

#include <algorithm>
#include <utility>

#include "wire/codec.h"

namespace loyal::wire {

Bytes peer_keepalive() {
    return encode(consensus::PeerMessage(consensus::ClockAnswer{UINT64_MAX, 0, 0}));
}

Bytes client_keepalive() {
    kvstore::Range key;
    key.begin = {0};
    key.keys_only = true;
    Read read;
    read.nonce = UINT64_MAX;
    read.query = std::move(key);
    read.want_result = false;
    read.epochs = UINT32_MAX;
    return encode(ClientMessage(std::move(read)));
}

Bytes replica_keepalive() {
    Refusal refusal;
    refusal.nonce = UINT64_MAX;
    return encode(ReplicaMessage(std::move(refusal)));
}

void SilenceDetector::received(bool completes_frame, std::size_t buffered_bytes) {
    has_frame_ = has_frame_ || completes_frame;
    buffered_bytes_ = buffered_bytes;
    waiting_.reset();
}

bool SilenceDetector::check(std::uint64_t extra_checks) {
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
    const bool is_overdue = waiting_ && ++*waiting_ >= limit_ / 2 + extra_checks;
    has_expired_ = is_overdue || missing_bytes_ >= (limit_ + extra_checks) * bytes_per_check;
    return has_expired_;
}

SilenceDetector SilenceDetector::successor() const {
    SilenceDetector next(first_limit_);
    next.limit_ = has_expired_ ? std::min(2 * limit_, 4 * first_limit_) : limit_;
    return next;
}

}  // namespace loyal::wire
