#include "sim/checkers/lease_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace loyal::sim {
namespace {

constexpr TimeUs settling = 500 * ms;  // An event this long before a grant still counts for the lease.

}  // namespace

// The holder counts the TTL from its request, which came before the proposal.
Finding LeaseChecker::committed(const consensus::Header& header, const ReferenceModel& model, TimeUs now) {
    Account before = account_;
    before.views -= before.views > 0 && now < view_changed_at_ + settling ? 1 : 0;
    committed_.emplace(header.hlc.packed, before);
    feature_version_ = header.feature_version;
    ++commits_since_outage_;
    if (feature_version_ == 0) {
        return std::nullopt;  // This version has no margin for the error of clocks.
    }
    for (const ReferenceModel::TimedLease& lease : model.expired()) {
        const auto proposed = proposed_.find(lease.kept.packed);
        if (proposed != proposed_.end() && now < proposed->second + lease.ttl_ms * ms) {
            return fmt::format(
                "EARLY LEASE: lease {} with a TTL of {} ms expired only {} ms after it was granted or renewed, while "
                "its holder may still rely on it",
                lease.lease.value, lease.ttl_ms, (now - proposed->second) / ms);
        }
    }
    return std::nullopt;
}

TimeUs LeaseChecker::limit_us(std::uint64_t ttl_ms, const Account& since, TimeUs write) const {
    const TimeUs ttl = ttl_ms * ms;
    const TimeUs deferred = ttl > 75 * second ? std::min((ttl + 3 * second) / 8, 600 * second) : 0;
    constexpr TimeUs between_checks = 10 * ms;
    return ttl + 2'300 * ms + (ttl > 60 * second ? ttl / 1'000 : 0) + write + between_checks +
           (account_.views - since.views) * (500 * ms + write) +
           (account_.faulty_turns - since.faulty_turns) * 5 * second +
           (account_.outages - since.outages) * (3 * second + deferred);
}

// An outage lasts until the blocks from before it are through and another one has committed, or else for its aftermath.
Finding LeaseChecker::check(const ReferenceModel& model, const Conditions& conditions, TimeUs now) {
    const TimeUs passed = now - std::exchange(checked_at_, now);
    const bool is_old = feature_version_ < consensus::feature_version_elapsed_time;
    if (conditions.has_outage || is_old || conditions.largest_write > 1'500 * ms) {
        outage_at_ = now;
        commits_since_outage_ = 0;
    } else if (outage_at_ && now > *outage_at_ + settling &&
               (commits_since_outage_ > window_ || now > *outage_at_ + conditions.aftermath)) {
        outage_at_.reset();
        ++account_.outages;
    }
    if (view_ != conditions.view) {
        view_ = conditions.view;
        view_changed_at_ = now;
        ++account_.views;
    }
    if (conditions.has_faulty_primary) {
        account_.faulty_turns += faulty_view_ != conditions.requested ? 1 : 0;
        faulty_view_ = conditions.requested;
    } else if (!outage_at_) {
        account_.counted += passed;
    }
    for (const ReferenceModel::TimedLease& lease : model.running()) {
        const auto since = committed_.find(lease.kept.packed);
        if (since == committed_.end()) {
            continue;
        }
        const TimeUs counted = account_.counted - since->second.counted,
                     limit = limit_us(lease.ttl_ms, since->second, conditions.small_write);
        if (counted > limit) {
            return fmt::format(
                "LATE LEASE: lease {} with a TTL of {} ms has lasted for more than {} ms under correct primaries, so a "
                "dead holder keeps its locks",
                lease.lease.value, lease.ttl_ms, limit / ms);
        }
    }
    return std::nullopt;
}

}  // namespace loyal::sim
