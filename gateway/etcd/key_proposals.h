// KeyProposals executes one user's requests on proposed changes of keys (docs/develop/http-approvals.md), and never
// acts on any other proposal. It keeps no state, so a request can be repeated at any gateway. Its methods block.
#pragma once

#include "client/proposals/proposal_steps.h"
#include "gateway/etcd/translation.h"

namespace loyal::gateway {

// Either the gateway's own refusal, or a failure that Backend::fail() translates.
using ProposalError = std::variant<Ending, client::Failure>;
template <class T>
using ProposalReply = std::expected<T, ProposalError>;

// Decrypts a value, unless `keyring` is null. Returns the text of the field `value_error` if that fails.
[[nodiscard]] std::expected<std::string, std::string> plain_value(const crypto::Keyring* keyring, ByteView key,
                                                                  Bytes value);

class KeyProposals {
 public:
    // A null `keyring` passes values as they are stored. No step begins after `canceled` is signaled.
    KeyProposals(client::Client& client, std::shared_ptr<const crypto::Keyring> keyring, std::stop_token canceled)
        : client_(client), keyring_(std::move(keyring)), canceled_(std::move(canceled)) {}

    [[nodiscard]] ProposalReply<etcd::Proposal> propose(const etcd::ProposeRequest& request);
    [[nodiscard]] ProposalReply<etcd::ProposalListResponse> list(const etcd::ProposalListRequest& request);
    [[nodiscard]] ProposalReply<etcd::Proposal> get(const etcd::ProposalRequest& request);
    [[nodiscard]] ProposalReply<etcd::Proposal> approve(const etcd::ApproveRequest& request);
    [[nodiscard]] ProposalReply<etcd::Proposal> withdraw(const etcd::ProposalRequest& request);
    [[nodiscard]] ProposalReply<etcd::Proposal> reject(const etcd::ProposalRequest& request);

 private:
    [[nodiscard]] const crypto::Keyring& keyring() const;
    [[nodiscard]] Reply<void> check_not_canceled() const;
    [[nodiscard]] ProposalReply<client::ProposalRecord> find(const std::string& id);
    // Returns the proposal that has already made this change after the revision `after`, if there is one.
    [[nodiscard]] ProposalReply<std::optional<etcd::Proposal>> find_applied(const kvstore::KeyChange& change,
                                                                            kvstore::Revision after);
    [[nodiscard]] ProposalReply<etcd::Proposal> submit(const kvstore::KeyChange& change, std::int64_t expires_s,
                                                       kvstore::Revision after);
    // Returns the listed proposals of this change. Simultaneous requests can leave more than one.
    [[nodiscard]] ProposalReply<std::vector<client::ProposalRecord>> proposals_of(const kvstore::KeyChange& change);
    // Fails if the caller's party has withdrawn from these proposals of one change after the revision `after`.
    [[nodiscard]] ProposalReply<void> check_not_withdrawn(const std::vector<client::ProposalRecord>& records,
                                                          kvstore::Revision after);
    // Withdraws the approvals that `party` gave to other proposals of the same change before its vote on `record`.
    [[nodiscard]] ProposalReply<void> withdraw_duplicates(const client::ProposalRecord& record,
                                                          const std::string& party);
    [[nodiscard]] etcd::Proposal describe(const kvstore::KeyChange& change) const;
    [[nodiscard]] etcd::Proposal describe(const client::ProposalRecord& record) const;

    client::Client& client_;
    std::shared_ptr<const crypto::Keyring> keyring_;
    std::stop_token canceled_;
    kvstore::RuleBook rules_;  // Each request reads them again.
};

}  // namespace loyal::gateway
