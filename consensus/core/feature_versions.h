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
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "consensus/core/setup.h"

namespace loyal::consensus {

// A replica's report of its readiness for a rolling upgrade. It consists of two cluster feature versions: one that the
// sender is ready for, and one that all members are ready for. Each heartbeat carries the report, in the lowest two
// bytes of Heartbeat::execution_rules.
struct VersionReport {
    std::uint8_t own = 0;  // The newest feature version that the sender is ready for.
    // The newest feature version that, as far as the sender knows, every member is ready for.
    std::uint8_t everybody = 0;
    [[nodiscard]] std::uint32_t packed() const { return own | std::uint32_t{everybody} << 8U; }
    [[nodiscard]] static VersionReport of(std::uint32_t packed) {
        return {static_cast<std::uint8_t>(packed), static_cast<std::uint8_t>(packed >> 8U)};
    }
};

class FeatureVersions {
 public:
    explicit FeatureVersions(const Setup& setup) : setup_(setup), peers_(setup.members) {}

    void record_heartbeat(MemberIndex from, const Heartbeat& message, std::uint64_t tick);
    // Records that a peer has shown that it supports `version`, for example by voting for a block of that version.
    void showed(MemberIndex peer, std::uint8_t version) {
        peers_[peer].showed = std::max(peers_[peer].showed, version);
    }
    // Updates the cluster's current feature version from `header`, the newest committed block header (null if unknown).
    void committed(const Header* header);

    // Returns true if the peer is known to support `version`. That is known from its heartbeats, or from its other
    // messages, such as a vote for a block of that version. If false, the peer may be running an older release.
    [[nodiscard]] bool knows(MemberIndex peer, std::uint8_t version) const {
        return std::max(peers_[peer].word.own, peers_[peer].showed) >= version;
    }
    [[nodiscard]] VersionReport version_report(std::uint64_t tick) const { return {own(), everybody(tick)}; }
    // Returns true if the block that follows height `parent` is the first block of a new cluster. A cluster whose data
    // was created by an earlier release never counts as new.
    [[nodiscard]] bool is_birth(Height parent) const { return parent.value == 0 && !setup_.options.upgrade.under_way; }
    [[nodiscard]] std::uint8_t to_propose(Height parent, std::uint64_t tick) const;
    // Returns the highest cluster feature version that this replica accepts when the primary proposes an upgrade.
    [[nodiscard]] std::uint8_t to_accept(std::uint64_t tick) const;
    void proposed_first_block() { proposed_first_block_ = true; }
    // Returns the lowest feature version that this replica accepts in the first block of a new cluster.
    [[nodiscard]] std::uint8_t oldest_at_birth(std::uint64_t tick) const;
    [[nodiscard]] FeatureVersionStatus status(const Header* committed, std::uint64_t tick) const;

 private:
    struct Peer {
        VersionReport word;
        std::uint8_t showed = 0;
        // Tick at which the peer's report of its supported feature versions expires. Reports expire because a peer that
        // is down may come back with an older release.
        std::uint64_t counts_until = 0;
    };
    [[nodiscard]] std::uint8_t own() const;
    [[nodiscard]] VersionReport word_of(MemberIndex peer, std::uint64_t tick) const;
    [[nodiscard]] bool is_waited_for(ReplicaIndex member) const;
    [[nodiscard]] std::uint8_t everybody(std::uint64_t tick) const;
    // Returns the highest cluster feature version for which at least `count` replicas have reported that all members
    // are ready.
    [[nodiscard]] std::uint8_t witnessed_by(std::size_t count, std::uint64_t tick) const;

    const Setup& setup_;
    PerMember<Peer> peers_;
    bool proposed_first_block_ = false;
    std::uint8_t in_force_ = 0;  // Feature version of the newest committed block, updated at each heartbeat.
};

}  // namespace loyal::consensus
