// FeatureVersions decides which cluster feature version the next block may use (protocol.md N2 and N3). A replica
// rejects blocks of a version that it does not support, so during a rolling upgrade the cluster stays at the old
// version until every member supports the new one.
//
// The decision has two steps, as in Bracha's broadcast:
// 1. Each replica reports in its heartbeats the newest version that it is ready for.
// 2. Once a replica has seen that all members are ready for a version, it reports that in its heartbeats too.
//
// The primary proposes the new version when a quorum has sent the second report. A replica accepts the version if it
// has seen for itself that all members are ready, or if f+1 replicas have sent the second report. A Byzantine replica
// can therefore neither force an upgrade nor make correct replicas disagree about it.
//
// Blocks below Options::oldest_feature_version() are replayed, but never made. A cluster with such a chain goes to that
// version with its next block, and waits only until a quorum runs a release that supports it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "consensus/core/setup.h"

namespace loyal::consensus {

class FeatureVersions {
 public:
    explicit FeatureVersions(const Setup& setup) : setup_(setup), peers_(setup.members) {}

    void record_heartbeat(MemberIndex from, const Heartbeat& message, std::uint64_t tick);
    // Updates the cluster's current feature version from `header`, the newest committed block header (null if unknown).
    void committed(const Header* header);

    [[nodiscard]] VersionReport version_report(std::uint64_t tick) const { return {own(), everybody(tick)}; }
    // Returns true if the block after `parent` is the first block of a new cluster. A cluster whose data was created by
    // an earlier release never counts as new.
    [[nodiscard]] bool is_birth(const Header& parent) const {
        return parent.height.value == 0 && setup_.options.upgrade.directory_version >= setup_.options.feature_version;
    }
    // Returns the version to propose after `parent`. A result below the oldest version means that the primary waits.
    [[nodiscard]] std::uint8_t to_propose(const Header& parent, std::uint64_t tick) const;
    // Returns the highest cluster feature version that this replica accepts when the primary proposes an upgrade.
    [[nodiscard]] std::uint8_t to_accept(const Header& parent, std::uint64_t tick) const;
    [[nodiscard]] FeatureVersionStatus status(const Header* committed, std::uint64_t tick) const;

 private:
    struct Peer {
        VersionReport report;
        // Tick at which the peer's report of its supported feature versions expires. Reports expire because a peer that
        // is down may come back with an older release.
        std::uint64_t counts_until = 0;
    };
    [[nodiscard]] std::uint8_t own() const;
    [[nodiscard]] VersionReport report_of(MemberIndex peer, std::uint64_t tick) const;
    // Returns the version that a block after `parent` may have without any report that all members are ready.
    [[nodiscard]] std::uint8_t unconditional(const Header& parent, std::uint64_t tick) const;
    [[nodiscard]] bool is_waited_for(ReplicaIndex member) const;
    [[nodiscard]] std::uint8_t everybody(std::uint64_t tick) const;
    // Returns the highest cluster feature version for which at least `count` replicas have reported that all members
    // are ready.
    [[nodiscard]] std::uint8_t witnessed_by(std::size_t count, std::uint64_t tick) const;

    const Setup& setup_;
    PerMember<Peer> peers_;
    std::uint8_t in_force_ = 0;  // Feature version of the newest committed block, updated at each heartbeat.
};

}  // namespace loyal::consensus
