// ApproverClient: an operator's connection for looking at changes of members, and for taking them a step further.
#pragma once

#include "cli/members/member_status.h"
#include "cli/terminal/connection.h"
#include "consensus/governance.h"

namespace loyal::cli {

// The cluster at one moment.
struct Outlook {
    config::Cluster cluster;
    consensus::Roster roster;  // in force
    std::vector<MemberStatus> members;
    std::vector<consensus::Proposal> proposals;
    bool decided = false;  // the one proposal is; its epoch is about to begin

    // Null: none.
    [[nodiscard]] const consensus::Proposal* proposal(const consensus::Roster& next) const;
};

enum class Patience : std::uint8_t {
    full,
    brief,  // of who will ask again, and looks for Ctrl-C in between
};

class ApproverClient {
 public:
    // Signs in as "admin" unless told otherwise.
    [[nodiscard]] static Answer<ApproverClient> open(const Globals& globals);

    [[nodiscard]] client::Client& client() { return *client_; }
    [[nodiscard]] const crypto::PublicKey& key() const { return options_.identity->public_key(); }

    // Without the proposals: any client may, and it takes no quorum.
    [[nodiscard]] Outlook ask_members();
    // Adds them. Exit 1 where the replicas' release has none.
    [[nodiscard]] Answer<void> ask_proposals(Outlook& outlook, Patience patience = Patience::full);
    [[nodiscard]] Answer<Outlook> look(Patience patience = Patience::full);

    // Each gives the Status that kvstore/state/governor.h tells of, but for `denied` and `invalid`, which are failures.
    [[nodiscard]] Answer<kvstore::Status> propose(const consensus::Roster& next);
    [[nodiscard]] Answer<kvstore::Status> approve(const consensus::Roster& next);
    [[nodiscard]] Answer<kvstore::Status> withdraw(const consensus::Roster& next);

    // At the address of one who need not be a member.
    [[nodiscard]] MemberStatus ask_stranger(const config::ReplicaEntry& entry) const;
    // Whose key is at that address, by its own word; nothing: no replica of this cluster answers there.
    [[nodiscard]] std::optional<crypto::PublicKey> key_at(const config::ReplicaEntry& entry) const;
    // G3: a handover that no approver of cluster.toml has signed is believed only by who asked for it.
    void vouch_for(const consensus::Roster& next);

 private:
    ApproverClient(client::ClientOptions options, std::shared_ptr<const crypto::Signer> signer,
                   std::unique_ptr<client::Client> client)
        : options_(std::move(options)), signer_(std::move(signer)), client_(std::move(client)) {}
    [[nodiscard]] Answer<kvstore::Status> take_step(kvstore::MembersStep::Kind kind, const consensus::Roster& next);

    client::ClientOptions options_;
    std::shared_ptr<const crypto::Signer> signer_;  // the same key, for this thread
    std::unique_ptr<client::Client> client_;
};

// Exit 1, with the remedy.
[[nodiscard]] tl::unexpected<Failure> refuse_older_releases(const ReplicaNumbers& numbers);
[[nodiscard]] tl::unexpected<Failure> refuse_no_approver(const consensus::Roster& roster);
// By this machine's clock.
[[nodiscard]] consensus::Hlc hlc_in(std::uint64_t ms);

}  // namespace loyal::cli
