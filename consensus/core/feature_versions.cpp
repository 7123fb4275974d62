#include "consensus/core/feature_versions.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/assert.h"

namespace loyal::consensus {
namespace {

constexpr std::uint64_t report_lasts_heartbeats = 40;

}  // namespace

void FeatureVersions::record_heartbeat(MemberIndex from, const Heartbeat& message, std::uint64_t tick) {
    Peer& peer = peers_[from];
    peer.report = VersionReport::of(message.version_report);
    peer.counts_until = tick + setup_.ticks_of(report_lasts_heartbeats * setup_.options.heartbeat_ms);
}

void FeatureVersions::committed(const Header* header) {
    if (header != nullptr) {
        in_force_ = header->feature_version;
    }
}

std::uint8_t FeatureVersions::own() const {
    const Options& options = setup_.options;
    return options.upgrade.held ? std::max(in_force_, options.oldest_feature_version()) : options.feature_version;
}

VersionReport FeatureVersions::report_of(MemberIndex peer, std::uint64_t tick) const {
    return tick < peers_[peer].counts_until ? peers_[peer].report : VersionReport();
}

// Logging a block of the oldest version ends the rollback to a release before it. A replica that can still roll back
// therefore waits until a quorum supports that version, and the old release cannot form a quorum any more.
std::uint8_t FeatureVersions::unconditional(const Header& parent, std::uint64_t tick) const {
    const std::uint8_t oldest = setup_.options.oldest_feature_version();
    if (std::max(parent.feature_version, setup_.options.upgrade.directory_version) >= oldest) {
        return oldest;
    }
    const auto supports = [&](MemberIndex member) {
        return setup_.is_self(member) || report_of(member, tick).own >= oldest;
    };
    return std::cmp_greater_equal(std::ranges::count_if(setup_.members, supports), setup_.quorum.q) ? oldest : 0;
}

bool FeatureVersions::is_waited_for(ReplicaIndex member) const {
    return !setup_.is_self(member) && (setup_.options.upgrade.without & bit_of(member.value)) == 0;
}

std::uint8_t FeatureVersions::everybody(std::uint64_t tick) const {
    std::uint8_t version = own();
    for (const MemberIndex member : setup_.members) {
        version = is_waited_for(member) ? std::min(version, report_of(member, tick).own) : version;
    }
    return version;
}

std::uint8_t FeatureVersions::witnessed_by(std::size_t count, std::uint64_t tick) const {
    std::vector<std::uint8_t> versions;
    versions.reserve(peers_.size());
    for (const MemberIndex member : setup_.members) {
        versions.push_back(setup_.is_self(member) ? everybody(tick) : report_of(member, tick).everybody);
    }
    std::ranges::sort(versions, std::greater<>());
    LOYAL_ASSERT(count >= 1 && count <= versions.size(), "the witnesses must be some of the members");
    return versions[count - 1];
}

// A new cluster starts at the newest version, whatever a Byzantine replica reports. A later upgrade needs a quorum of
// replicas to confirm that all members are ready. At least w of them are correct, and send the same confirmation to the
// voters.
std::uint8_t FeatureVersions::to_propose(const Header& parent, std::uint64_t tick) const {
    if (is_birth(parent) || !setup_.rules.has("N2-rules")) {
        return own();
    }
    return std::max(unconditional(parent, tick), std::min(own(), witnessed_by(setup_.quorum.q, tick)));
}

// A version is acceptable if this replica has seen that all members are ready for it, or if w replicas confirm that,
// one of which is correct.
std::uint8_t FeatureVersions::to_accept(const Header& parent, std::uint64_t tick) const {
    return !setup_.rules.has("N3-rules")
               ? feature_version_newest
               : std::max({unconditional(parent, tick), everybody(tick), witnessed_by(setup_.quorum.w, tick)});
}

FeatureVersionStatus FeatureVersions::status(const Header* committed, std::uint64_t tick) const {
    FeatureVersionStatus status;
    status.newest = setup_.options.feature_version;
    const std::uint8_t known =
        in_force_ > 0 ? in_force_ : std::min(setup_.options.upgrade.directory_version, status.newest);
    status.in_force = committed != nullptr && committed->height.value > 0 ? committed->feature_version : known;
    if (status.in_force >= status.newest) {
        return status;
    }
    for (const MemberIndex member : setup_.members) {
        const bool holds = setup_.is_self(member) && own() < status.newest;
        status.waits_for |= holds || (is_waited_for(member) && report_of(member, tick).own < status.newest)
                                ? bit_of(ReplicaIndex(member).value)
                                : 0;
    }
    return status;
}

}  // namespace loyal::consensus
