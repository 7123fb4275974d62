// Inspects membership changes, and proposes, approves or withdraws them. The functions block.
#pragma once

#include "client/membership/member_status.h"
#include "client/recipes/answer.h"
#include "config/address_overrides.h"
#include "consensus/governance.h"
#include "health/cluster_health.h"
#include "net/epoch_fetcher.h"

namespace loyal::client {

// A snapshot of the cluster's membership, the status of its members and the pending membership changes.
struct MembersSnapshot {
    config::Cluster cluster;
    consensus::Configuration configuration;  // The cluster's current configuration: its members and settings.
    std::vector<MemberStatus> members;
    std::vector<consensus::Proposal> proposals;
    // True if the cluster has committed to the pending membership change, which is about to take effect.
    bool decided = false;
    consensus::Timers timers;  // The timers that the replicas run with.
    health::Faults faulty;     // The members that are faulty, or that neither respond nor are seen to participate.

    // Returns the pending proposal to change the cluster configuration to `next`, or null if there is none.
    [[nodiscard]] const consensus::Proposal* proposal(const consensus::Configuration& next) const;
    // Returns the first pending proposal that differs from `next` at most in its expiry time, so that all approvers
    // converge on one, or null if there is none.
    [[nodiscard]] const consensus::Proposal* same_change(const consensus::Configuration& next) const;
    // Returns the epoch that a completed change started, if the ID of such a change begins with `id`.
    [[nodiscard]] std::optional<consensus::Epoch> epoch_made_by(const std::string& id) const;
};

[[nodiscard]] bool has_approved(const consensus::Proposal& proposal, const crypto::PublicKey& key);

// Selects the timeout for reading the pending membership changes from the cluster.
enum class QueryTimeout : std::uint8_t {
    full,
    brief,  // Use a short timeout, so that a caller that polls the cluster can check for Ctrl-C between attempts.
};

class ApproverClient {
 public:
    [[nodiscard]] static Result<ApproverClient> open(ClientOptions options);

    [[nodiscard]] Client& client() { return *client_; }
    [[nodiscard]] const crypto::PublicKey& key() const { return options_.identity->public_key(); }

    // Requests the status of every member and returns a snapshot of the cluster, leaving out the pending membership
    // changes. This needs neither admin permission nor a quorum.
    [[nodiscard]] MembersSnapshot query_members();
    // Reads the pending membership changes from the cluster and adds them to `snapshot`.
    [[nodiscard]] Answer<void> query_proposals(MembersSnapshot& snapshot, QueryTimeout timeout = QueryTimeout::full);
    // Returns a complete snapshot of the cluster: the status of every member and the pending membership changes.
    [[nodiscard]] Answer<MembersSnapshot> query(QueryTimeout timeout = QueryTimeout::full);

    // Proposes, approves or withdraws the membership change that leads to the configuration `next`.
    // kvstore/state/governor.h lists the statuses of the result. Fails if the approval cannot be signed.
    [[nodiscard]] Result<WriteResult> send_step(kvstore::MembersStep::Kind kind, const consensus::Configuration& next);

    // Requests the status of the replica at the address in `entry`. The replica need not be a member yet, so this also
    // works for a learner.
    [[nodiscard]] MemberStatus query_status_at(const config::ReplicaEntry& entry) const;
    // Returns the address overrides of this client.
    [[nodiscard]] config::AddressOverrides overrides() const;
    // Asks the replica at `where`, a peer port or a client port, for its key and epoch. The response is not verified.
    // Fails like net::EpochFetcher::fetch.
    [[nodiscard]] Result<net::EpochAnswer> probe(const config::HostPort& where) const;
    // Switches this client to the new configuration `next`, if the membership change has taken effect. It fetches the
    // proof of the change (the epoch-change certificate) from the new members.
    // Normally a client accepts such a proof only if an admin listed in its own cluster.toml approved the change. That
    // check is skipped here, because this client requested the change itself (protocol rule G3).
    void trust_change(const consensus::Configuration& next);

 private:
    ApproverClient(ClientOptions options, std::unique_ptr<Client> client)
        : options_(std::move(options)), client_(std::move(client)) {}

    ClientOptions options_;
    std::unique_ptr<Client> client_;
};

// Returns the timestamp `ms` milliseconds from now, by the local clock.
[[nodiscard]] consensus::Hlc hlc_in(std::uint64_t ms);

}  // namespace loyal::client
