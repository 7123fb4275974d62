// The parser of a replica's status response, whose fields docs/reference/status.md describes. All programs read a
// status through it.
//
// A response may be forged, or come from another release. A field that is missing or has the wrong type is therefore
// nullopt or empty, and a malformed element of a list is skipped. The parser checks no claim against other replicas,
// and does not escape text for a terminal.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "consensus/types.h"
#include "kvstore/operation/quota_use.h"

namespace loyal::client {
struct ReplicaStatus;
}

namespace loyal::health {

using consensus::MemberNumber;
using ReplicaIds = std::set<MemberNumber>;

struct ReportedStatus {
    using Count = std::optional<std::uint64_t>;
    using Counts = std::map<std::string, std::uint64_t, std::less<>>;  // By the name of a JSON field.

    struct Reason {
        std::string name, hinders, text;
    };
    struct Clock {
        std::optional<double> offset_ms, uncertainty_ms;  // The offset is from the clocks of the majority.
        bool is_scattered = false;                        // No majority of the clocks agrees.
    };
    // What the replica's failure detector has observed of one peer.
    struct Peer {
        std::optional<double> round_trip_ms;
        bool on_trial = false, passed_over = false;
    };
    struct Transfer {
        Count checkpoint;
        std::uint64_t buckets = 0, buckets_total = 0, records_fetched = 0, records_local = 0;
    };
    // A membership change that has not taken effect yet.
    struct Change {
        std::string id;
        Count pending_s;
        ReplicaIds waits_for;
        std::string problem;
    };
    struct Learner {
        std::string reason, detail;
        Count bytes, bytes_left;
    };
    // A party that the replica throttles. The parser accepts only known values of `kind` and `resource` and a valid
    // `name`, so all three are safe to print.
    struct Throttling {
        std::string kind, name, resource;
        bool is_sustained = false;
    };
    struct Stage {
        std::uint64_t count = 0, microseconds = 0;
    };
    struct Traffic {
        std::uint64_t messages = 0, bytes = 0;
    };
    struct Experiment {
        std::map<std::string, Traffic> traffic;  // By the kind of message.
        std::uint64_t cpu_us = 0;
        Count actions;
    };

    // ---- The client's own observations. If the replica is not reachable, all other fields are empty.
    MemberNumber id = {};
    bool reachable = false;  // True if the replica responded with a JSON object.
    std::string why;         // The error message, if the replica is not reachable.

    // ---- Consensus
    std::optional<std::string> role;
    Count epoch, view, executed, stable_checkpoint, lag;
    std::string state_digest;                             // The digest at the height `executed`, in hexadecimal.
    std::map<std::uint64_t, std::string> recent_digests;  // By height.
    std::vector<Bytes> commit_certificates;               // Neither decoded nor verified.
    std::optional<Change> change;
    std::optional<Transfer> transfer;
    Learner learner;

    // ---- Health
    std::vector<std::string> alarms;
    std::vector<Reason> reasons;       // One per alarm, in the same order.
    std::optional<std::string> fault;  // The injected faults, or "none".
    bool refuses_writes = false;
    Count uptime_s, db_bytes, db_used_bytes, db_quota_bytes, disk_free_bytes;
    Clock clock;
    std::vector<Throttling> throttled;
    std::vector<kvstore::QuotaUse> quotas;  // Only those with a limit. Their names are safe to print.

    // ---- Peers
    Count connections;
    std::optional<ReplicaIds> works_with;
    ReplicaIds silent_peers, convicted;
    std::vector<Bytes> conviction_proofs;                     // Neither decoded nor verified.
    std::map<MemberNumber, std::optional<double>> suspicion;  // The value of phi, which is nullopt if it is infinite.
    std::map<MemberNumber, Peer> peers;
    std::string last_timeout;

    // ---- Versions and settings
    std::optional<std::string> version;
    std::uint64_t feature_version = 0;  // The newest one that the replica supports.
    Count feature_version_in_force;
    bool upgrade_is_pending = false, upgrade_is_held = false;
    Counts settings;
    std::map<std::string, std::string, std::less<>> timers;  // The values are written as in cluster.toml.

    // ---- Counters
    std::uint64_t erased_revision = 0, erased_height = 0;
    std::uint64_t state_repairs = 0, log_repairs = 0;
    std::optional<Counts> costs;
    std::map<std::string, Stage, std::less<>> stages;
    std::optional<Experiment> experiment;

    // Returns true if the replica reports that it is the primary or a backup replica.
    [[nodiscard]] bool is_voting() const { return role == "primary" || role == "backup"; }
    [[nodiscard]] bool has_reason(std::string Reason::* field, std::string_view value) const;
};
using ReportedStatuses = std::vector<ReportedStatus>;

[[nodiscard]] ReportedStatus parse_status(const client::ReplicaStatus& response);
[[nodiscard]] ReportedStatuses parse_statuses(const std::vector<client::ReplicaStatus>& responses);

}  // namespace loyal::health
