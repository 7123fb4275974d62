#include "consensus/core/unanimity.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace loyal::consensus {
namespace {

constexpr std::uint64_t needed_min = 8;
// Cap on needed_. A Byzantine replica can cause only a few delays per this many blocks.
constexpr std::uint64_t needed_max = 4096;
// Tolerance for lost_, because a block can be caught waiting at a tick by chance.
constexpr std::uint64_t lost_max = 16;
// A disk that stalled for longer has probably recovered, and the missing vote may never come.
constexpr std::uint64_t sync_ms_max = 2'000;
constexpr std::uint64_t overtaken_max = 8;
constexpr std::uint64_t others_begin_max = 32;  // Cap on the estimate of needed_ at the other replicas.

}  // namespace

// Stops expecting fast commits if waiting for the last vote costs more than locking would. A lock costs a log write and
// a round of votes, about as much as collecting a prepare quorum. The last vote may therefore take twice as long as the
// quorum did, which bounds the loss and ignores small differences.
//
// Both durations are much shorter than a tick, so they are sampled: on each tick, count the blocks in each waiting
// state. In addition, no single block may wait longer than half of order_latency_ms, which exceeds the normal variation
// between disks and connections. On a slow disk both limits grow by the sync that a lock would cost.
void Unanimity::look(std::uint64_t for_quorum, std::uint64_t for_all, std::uint64_t sync_ms, std::uint64_t tick) {
    if (std::exchange(last_tick_, tick) != tick) {
        lost_ = lost_ + for_all - std::min(lost_ + for_all, 2 * for_quorum);
    }
    if (for_all == 0 || !expected_) {
        waiting_since_.reset();
        return;
    }
    waiting_since_ = waiting_since_.value_or(tick);
    sync_ms = std::min(sync_ms, sync_ms_max);
    if (tick - *waiting_since_ > setup_.ticks_of(setup_.options.order_latency_ms / 2 + sync_ms) ||
        lost_ > lost_max + setup_.ticks_of(sync_ms)) {
        stop_expecting();
    }
}

void Unanimity::committed() {
    ++run_;
    overtaken_ -= std::min<std::uint64_t>(overtaken_, 1);
    waiting_since_.reset();
    if (!expected_ && run_ >= needed_) {
        expected_ = true;
        run_ = lost_ = overtaken_ = 0;
    } else if (expected_ && run_ >= needed_max) {
        needed_ = needed_min;
    }
}

void Unanimity::missed() {
    run_ = 0;
}

// Tolerates some cases of peers locking first, because deferred locks are written every few blocks and not at the same
// block on every replica. Also, after a disturbance some replicas resume deferring earlier than others, which still
// lock every block. If that made the early ones stop again, the cluster would never settle. Following a peer's lock
// costs at most one sync and one message delay.
void Unanimity::overtaken() {
    overtaken_ += 2;
    const std::uint64_t by_beginners = setup_.rules.has("N5-settle") ? 8 * std::min(needed_, others_begin_max) : 0;
    if (expected_ && overtaken_ > overtaken_max + by_beginners) {
        stop_expecting();
    }
}

void Unanimity::stop_expecting() {
    LOYAL_ASSERT(expected_, "one fallback must double the required run only once");
    expected_ = false;
    run_ = 0;
    needed_ = std::min(2 * needed_, needed_max);
}

}  // namespace loyal::consensus
