// The client that `loyal members` uses to inspect membership changes and to propose, approve or withdraw them.
#pragma once

#include "cli/members/member_status.h"
#include "cli/terminal/connection.h"
#include "config/address_overrides.h"
#include "consensus/governance.h"
#include "health/cluster_health.h"
#include "net/epoch_fetcher.h"

namespace loyal::cli {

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
};

// Selects the timeout for reading the pending membership changes from the cluster.
enum class QueryTimeout : std::uint8_t {
    full,
    brief,  // Use a short timeout, so that a caller that polls the cluster can check for Ctrl-C between attempts.
};

class ApproverClient {
 public:
    // Creates a client with the key of client "admin", unless --as, --key or LOYAL_KEY selects another key.
    [[nodiscard]] static Answer<ApproverClient> open(const Globals& globals);

    [[nodiscard]] client::Client& client() { return *client_; }
    [[nodiscard]] const crypto::PublicKey& key() const { return options_.identity->public_key(); }

    // Requests the status of every member and returns a snapshot of the cluster, leaving out the pending membership
    // changes. This needs neither admin permission nor a quorum.
    [[nodiscard]] MembersSnapshot query_members();
    // Reads the pending membership changes from the cluster and adds them to the snapshot `snapshot`. Fails with exit
    // code 1 if the replicas run a release that does not support membership changes.
    [[nodiscard]] Answer<void> query_proposals(MembersSnapshot& snapshot, QueryTimeout timeout = QueryTimeout::full);
    // Returns a complete snapshot of the cluster: the status of every member and the pending membership changes.
    [[nodiscard]] Answer<MembersSnapshot> query(QueryTimeout timeout = QueryTimeout::full);

    // These three functions propose, approve or withdraw the membership change that leads to the configuration `next`.
    // Each returns the status code of the cluster's response (see kvstore/state/governor.h). If that code is `denied`
    // or `invalid`, the function fails instead.
    [[nodiscard]] Answer<kvstore::Status> propose(const consensus::Configuration& next);
    [[nodiscard]] Answer<kvstore::Status> approve(const consensus::Configuration& next);
    [[nodiscard]] Answer<kvstore::Status> withdraw(const consensus::Configuration& next);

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
    ApproverClient(client::ClientOptions options, std::shared_ptr<const crypto::Signer> signer,
                   std::unique_ptr<client::Client> client)
        : options_(std::move(options)), signer_(std::move(signer)), client_(std::move(client)) {}
    [[nodiscard]] Answer<kvstore::Status> take_step(kvstore::MembersStep::Kind kind,
                                                    const consensus::Configuration& next);

    client::ClientOptions options_;
    // The private key with which the calling thread signs. It is thread-safe, and shared with the client library.
    std::shared_ptr<const crypto::Signer> signer_;
    std::unique_ptr<client::Client> client_;
};

// Fails with exit code 1 and the code "upgrade_needed" unless the cluster has state format 3. Sends one request through
// consensus.
[[nodiscard]] Answer<void> require_shared_records(client::Client& client);

// Returns the failure (exit code 5) for a key that may not approve membership changes. The message lists the approvers.
[[nodiscard]] tl::unexpected<Failure> refuse_no_approver(const consensus::Configuration& configuration);
// Lists the possible causes of Status::no_client for these actions. The replicas do not say which one applies.
[[nodiscard]] std::string why_inapplicable(const consensus::Actions& actions);
// Returns the timestamp `ms` milliseconds from now, by the local clock.
[[nodiscard]] consensus::Hlc hlc_in(std::uint64_t ms);

}  // namespace loyal::cli
