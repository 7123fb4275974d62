// ClusterView: what a session knows of its cluster: who is connected, who leads, what time it is there, and whose disk
// is full. A replica's view and time are hints; neither is believed from fewer than w of them. A part of Session.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/cluster_clock.h"
#include "client/replica_set.h"
#include "consensus/quorum.h"
#include "consensus/verifier.h"

namespace loyal::client {

class ClusterView {
 public:
    explicit ClusterView(const consensus::Membership& cluster);

    const consensus::Membership& membership;
    consensus::Quorum quorum;
    ClusterClock clock;

    void enter_epoch();  // nobody is connected

    // The owner's monotonic time; told with everything that happens.
    void now_is(std::uint64_t now_ms) { now_ms_ = now_ms; }
    [[nodiscard]] std::uint64_t now_ms() const { return now_ms_; }

    void add(consensus::ReplicaId replica) { connected_ |= bit_of(replica); }
    void remove(consensus::ReplicaId replica);
    [[nodiscard]] ReplicaSet connected() const { return connected_; }
    [[nodiscard]] bool is_connected(consensus::ReplicaId replica) const { return (connected_ & bit_of(replica)) != 0; }
    // "3 of 4 replicas connected, 3 are needed".
    [[nodiscard]] std::string connection_text() const;

    void reported(consensus::ReplicaId from, consensus::View view, consensus::Hlc hlc);
    [[nodiscard]] std::optional<consensus::ReplicaId> primary() const { return primary_; }
    [[nodiscard]] consensus::View view() const { return view_; }

    // What a replica takes: everything, what takes no room because its disk is nearly full, or nothing.
    enum class Takes : std::uint8_t { writes, deletes, nothing };
    void set_takes(consensus::ReplicaId replica, Takes what);
    [[nodiscard]] ReplicaSet full() const { return full_; }
    // Those with room are no quorum: more are full than the fault model allows, or liars and the full together are.
    [[nodiscard]] bool refuses_writes() const { return count_of(full_) > quorum.n - quorum.q; }
    [[nodiscard]] bool refuses_deletes() const { return count_of(shut_) > quorum.n - quorum.q; }

 private:
    void guess_primary();

    std::uint64_t now_ms_ = 0;
    ReplicaSet connected_ = 0;
    ReplicaSet full_ = 0;
    ReplicaSet shut_ = 0;                                // those of the full that do not even take deletes
    std::vector<std::optional<consensus::View>> views_;  // by replica, as last reported
    consensus::View view_;
    std::optional<consensus::ReplicaId> primary_;
};

}  // namespace loyal::client
