// Membership describes the cluster in one epoch, which is the period between two membership changes. It also holds the
// certificates (EpochCertificate) that prove each earlier change (docs/internals/protocol/membership.md).
//
// Replica indexes 0 to n-1 are the voting members. They are followed by the members removed
// in the last epoch change, and then by the learners of an approved change. Removed members and learners are
// non-voters: they serve or fetch blocks and state, and never count toward a quorum.
#pragma once

#include <map>
#include <memory>

#include "consensus/checkpoint_grid.h"
#include "consensus/configuration.h"
#include "consensus/quorum.h"

namespace loyal::consensus {

inline constexpr std::size_t places_max = 3 * limits::replicas_max;

// Lists the membership changes that the caller trusts even though their approvals cannot be verified from cluster.toml
// (protocol rule G3). Only a cluster's first change can be of this kind, and only if it was approved after all the
// operators listed in cluster.toml had been removed. The caller must have confirmed such a change out of band.
struct Vouched {
    // If true, the caller trusts any membership change whose approvals cannot be verified. Used when the epoch-change
    // certificates come from the caller's own file.
    bool all = false;
    // ID of a configuration that the caller trusts even if its approvals cannot be verified.
    crypto::Digest roster = {};
};

struct Membership {
    ClusterContext context;
    FaultModel fault_model = FaultModel::byzantine;
    std::vector<crypto::PublicKey> replicas;        // Public keys of the voting members, by replica index.
    std::map<ClientId, crypto::PublicKey> clients;  // The clients that were registered at genesis.
    // The pipeline window: how many blocks the primary may propose beyond the last executed one.
    std::uint64_t window = 8;
    std::uint64_t checkpoint_interval = 0;  // Number of blocks between checkpoints; 0 disables checkpoints.
    // The cluster's initial configuration (epoch 0). If it is null, membership cannot change.
    std::shared_ptr<const Configuration> founders = {};
    // The certificates that prove each membership change so far. Entry i proves the change from epoch i to epoch i+1.
    std::vector<std::shared_ptr<const EpochCertificate>> handovers = {};
    std::vector<crypto::PublicKey> leavers = {};         // Public keys of the members removed in the last epoch change.
    StateFormat first_state_format = StateFormat::tree;  // The format of the state at genesis.

    [[nodiscard]] Quorum quorum() const { return Quorum::of(fault_model, replicas.size()); }
    [[nodiscard]] Epoch epoch() const { return context.changes; }
    // Returns the last block of the previous epoch, which acts as this epoch's genesis block (protocol rule G7).
    [[nodiscard]] BlockRef first_block() const;
    [[nodiscard]] CheckpointGrid grid() const;
    [[nodiscard]] StateFormats state_formats() const;
    // Returns the timers that the membership changes up to epoch `of` have agreed on, or nullopt if the timers in
    // cluster.toml apply (protocol rule G18).
    [[nodiscard]] std::optional<Timers> agreed_timers(Epoch of) const;
    [[nodiscard]] std::optional<Timers> agreed_timers() const { return agreed_timers(epoch()); }
    [[nodiscard]] std::size_t first_learner() const { return replicas.size() + leavers.size(); }
    // Returns the replica index for a public key. Each current member has its own index, as does each member
    // that the last membership change removed. For any other key, returns first_learner(), the first index that is
    // reserved for learners.
    [[nodiscard]] ReplicaIndex index_of(const crypto::PublicKey& key) const;
    // Returns the replica index for a permanent replica ID, or nullopt if no member of this epoch has that ID.
    [[nodiscard]] std::optional<ReplicaIndex> index_of(MemberNumber number) const;
    // Returns the permanent ID of the member or removed member at this replica index.
    [[nodiscard]] MemberNumber id_of(ReplicaIndex index) const;

    // ---- The following functions require the initial configuration (`founders`) to be set. An epoch passed to them
    // must not be later than the current epoch.
    [[nodiscard]] const Configuration& configuration(Epoch of) const {
        return of.value == 0 ? *founders : handovers.at(of.value - 1)->decision.roster;
    }
    [[nodiscard]] const Configuration& configuration() const { return configuration(epoch()); }
    [[nodiscard]] bool was_ever_member(const crypto::PublicKey& key) const;
    [[nodiscard]] Membership in(Epoch earlier) const;

    // Verifies the certificate `epoch_certificate`, which must prove the membership change from the current epoch to
    // the next (protocol rule G6). Returns Errc::unauthentic or Errc::invalid_argument if it is invalid.
    [[nodiscard]] Result<void> check(const EpochCertificate& epoch_certificate,
                                     const crypto::SignatureVerifier& signatures, const Vouched& vouched = {}) const;
    void enter(std::shared_ptr<const EpochCertificate> checked);

    // Encodes up to `most` membership change certificates for transfer or storage, each as a u32 length followed by its
    // bytes. The first one is for the change that ended epoch `from`.
    [[nodiscard]] Bytes epoch_certificates_from(Epoch from, std::size_t most = SIZE_MAX) const;
    // Verifies encoded epoch-change certificates and advances to each new epoch in turn. Stops with an error at the
    // first certificate that is invalid or that conflicts with an already known one.
    [[nodiscard]] Result<void> learn(ByteView encoded, const crypto::SignatureVerifier& signatures,
                                     const Vouched& vouched = {});
};

}  // namespace loyal::consensus
