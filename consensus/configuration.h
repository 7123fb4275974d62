// A Configuration describes one epoch: its members, the approvers who may change it, and the settings that all
// replicas share. An EpochCertificate is the epoch-change certificate, which proves the next configuration to a party
// that knows the previous one (protocol.md G1, G6). The byte layouts are in docs/internals/protocol/membership.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/messages.h"
#include "consensus/policy.h"
#include "consensus/state_format.h"
#include "consensus/timers.h"

namespace loyal::consensus {

// The fields `number` (replica ID), `starts_tree`, `folder` (data directory ID) and `roster` (configuration) keep the
// names under which they were released.

struct Address {
    // The replica's host. If it is empty, the address that cluster.toml gives for this replica applies.
    std::string host;
    std::uint16_t peer_port = 0, client_port = 0, http_port = 0;
    friend bool operator==(const Address&, const Address&) = default;
};

struct Member {
    // The permanent replica ID. The consensus protocol identifies a replica by its index in the member list instead.
    std::uint16_t number = 0;
    std::string name;  // Optional display name.
    crypto::PublicKey key;
    Address address;
    friend bool operator==(const Member&, const Member&) = default;

    [[nodiscard]] MemberNumber id() const { return MemberNumber{number}; }
};

struct Approver {
    std::string name;
    crypto::PublicKey key;
    friend bool operator==(const Approver&, const Approver&) = default;
};

// Clients of release 0.2.0 verify configurations and reject unknown fields. Timers are therefore encoded in the name of
// an extra approver whose key is zero (docs/internals/hidden-data.md). This is the prefix of that name.
inline constexpr std::string_view timers_prefix = "timers.";

// The name of that extra approver if it encodes the conversion to state format 3 (`starts_tree`) instead.
inline constexpr std::string_view conversion_name = "state_format.3";

// Replaces all timers, from the epoch of the configuration that contains it (protocol rule G18).
struct TimerChange {
    std::optional<Timers> agreed = {};  // If nullopt, each replica uses the timers in its cluster.toml.
    friend bool operator==(const TimerChange&, const TimerChange&) = default;
};

struct Configuration {
    Epoch epoch;
    crypto::Digest previous;  // ID of the previous configuration. In epoch 0 it is the cluster ID.
    // Deadline for adopting this configuration. If it is still only a proposal at this time, the proposal expires.
    Hlc expires;
    std::uint64_t window = limits::window_default;
    std::uint64_t checkpoint_interval = 0;
    std::uint64_t history_revisions = limits::history_revisions_default;
    std::uint16_t unused_number = 0;  // The next free replica ID, which is higher than every ID ever assigned.
    // Number of approvals that a membership change needs. The value 0 means that cluster.toml does not set it, in which
    // case one operator's approval is enough.
    std::uint8_t approvals = 0;
    std::vector<Approver> approvers;  // Sorted by public key.
    std::vector<Member> members;      // Sorted by replica ID.
    // If nullopt, the timers stay as they are, so a change that release 0.2.0 proposes does not reset them.
    // Membership::agreed_timers returns the timers in force.
    std::optional<TimerChange> timers = {};
    // If true, the state has format 3 (StateFormat::tree) from this epoch on (protocol rule G19). A successor does not
    // inherit it.
    bool starts_tree = false;
    std::optional<Policy> policy = {};  // Present if the cluster is governed. Every successor then has one too.
    // The approved operations that the first block of this epoch executes: changes to clients, and a compaction.
    Actions actions = {};  // Empty unless the previous epoch was governed. A successor does not inherit it.
    friend bool operator==(const Configuration&, const Configuration&) = default;

    [[nodiscard]] crypto::Digest id() const;
    [[nodiscard]] std::size_t approvals_needed() const { return approvals == 0 ? 1 : approvals; }
    // These three lookups return null if there is no match.
    [[nodiscard]] const Member* member(const crypto::PublicKey& key) const;
    [[nodiscard]] const Member* member(std::uint16_t number) const;
    [[nodiscard]] const Approver* approver(const crypto::PublicKey& key) const;
    // Returns the members of this configuration that are not members of `other`. Members are compared by public key.
    [[nodiscard]] std::vector<Member> members_not_in(const Configuration& other) const;
    // Returns an unchanged copy of this configuration for the next epoch, as the starting point of a proposal.
    [[nodiscard]] Configuration successor() const;
};

// Checks that `next` is a valid successor of the configuration `configuration`. Otherwise returns
// Errc::invalid_argument with the reason.
[[nodiscard]] Result<void> check_successor(FaultModel model, const Configuration& configuration,
                                           const Configuration& next);

struct Approval {
    crypto::PublicKey key;
    crypto::Signature signature;
};
// Returns the bytes that an approver signs to approve the configuration with this ID.
[[nodiscard]] Bytes approval_bytes(const crypto::Digest& cluster_id, const crypto::Digest& configuration_id);

// A replica that is joining the cluster, identified by its public key and the ID of its data directory. If the replica
// starts with that data directory, it knows that it has never voted. With any other directory it may have voted and
// lost the record, so it must run the recovery protocol before it votes (protocol rule G8).
struct Learner {
    crypto::PublicKey key;
    crypto::Digest folder;  // The ID of the data directory.
};

// A decided membership change: the next configuration, its approvals, and the replicas that join.
struct Decision {
    Configuration roster;  // The next configuration.
    std::vector<Approval> approvals;
    std::vector<Learner> newcomers;

    // Returns the hash of this membership change. The old epoch's last block has no body, and stores this hash in
    // Header::body_root instead of a body hash.
    [[nodiscard]] crypto::Digest id() const;
};

// An epoch-change certificate, which proves a membership change. It holds the change itself, the header of the old
// epoch's last block (which contains the hash of the change), and that block's commit certificate.
struct EpochCertificate {
    Header last;
    Decision decision;
    // Commit certificate for the old epoch's last block. Absent in the crash fault model.
    std::optional<Certificate> commit;
};

[[nodiscard]] Bytes encode_configuration(const Configuration& configuration);
[[nodiscard]] Result<Configuration> decode_configuration(ByteView bytes);
[[nodiscard]] Bytes encode_epoch_certificate(const EpochCertificate& epoch_certificate);
[[nodiscard]] Result<EpochCertificate> decode_epoch_certificate(ByteView bytes);

}  // namespace loyal::consensus
