// Reads the prefix rules and the proposals that start no epoch from their keys (kvstore/operation/system_keys.h). Every
// function returns only the proposals that the client may read, and blocks.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "client/recipes/answer.h"
#include "kvstore/operation/proposal.h"

namespace loyal::client {

// A short ID is safe to approve by: a proposer needs 2^64 hashes to find two changes that share one.
inline constexpr std::size_t short_id_digits = 32, proposal_id_digits = 64;

enum class ProposalState : std::uint8_t {
    proposed,
    stale,  // The proposal is open, but cannot be executed, because its approvers, key or cluster have changed.
    done,
    withdrawn,  // The proposal has no approvals left, or withdrawals have left too few parties to approve it.
    expired,
    rejected,  // So many parties have rejected the proposal that it cannot get its approvals.
};
[[nodiscard]] std::string_view state_name(ProposalState state);

struct ProposalRecord {
    struct Approval {
        kvstore::Revision revision;
        kvstore::ApprovalState state = kvstore::ApprovalState::counted;
        bool is_own = false;  // True for the client's party. Known only for key changes.
    };

    Bytes key;
    std::optional<kvstore::Proposal> content = {};  // Nullopt for a key change that the client sees only as an auditor.
    ProposalState state = ProposalState::proposed;
    kvstore::Revision created = {};
    kvstore::Revision ended = {};  // The revision that deleted the proposal's keys, or 0 while they exist.
    kvstore::LeaseId lease = {};
    // The party that made the proposal, the client that acted for it, and that client's organization. Each is empty if
    // it is unknown.
    std::string party = {}, proposer = {}, organization = {};
    std::map<std::string, Approval> approvals = {};  // By party.
    // Any party can send an executed proposal again. This is then the revision that executed it, and otherwise 0.
    kvstore::Revision executed_before = {};
    // True if the proposal's key was created and deleted since. Not set for a proposal that has no approvals left.
    bool is_overtaken = false;
    consensus::Hlc created_at = {};  // The timestamp of the revision `created`.

    // Returns the approval, withdrawal or rejection of the client's party, or null if Approval::is_own shows none.
    [[nodiscard]] const Approval* own_vote() const;
    [[nodiscard]] std::string full_id() const;
    [[nodiscard]] std::string id() const { return full_id().substr(0, short_id_digits); }
    // Returns the prefix of the rule under which the proposal changes a key, or nothing for any other proposal.
    [[nodiscard]] Bytes rule_prefix() const;
    // Returns the parties whose approvals have this state.
    [[nodiscard]] std::vector<std::string> parties(kvstore::ApprovalState with = kvstore::ApprovalState::counted) const;
};

// Returns 0 if the proposal's rule has been removed.
[[nodiscard]] std::size_t approvals_needed(const ProposalRecord& record, const consensus::Configuration& configuration,
                                           const kvstore::RuleBook& rules);

struct ProposalList {
    kvstore::RuleBook rules;
    std::vector<ProposalRecord> records;  // Oldest first. Withdrawn proposals stay for a while (G24).
    bool reads_changes = false;           // True if the client may list the key changes of at least one rule.
    kvstore::Revision next_after = {};    // The ProposalFilter::after of the next page, or 0 if this is the last one.
};

// Selects proposals before any read is spent on them.
struct ProposalFilter {
    std::string id = {};  // The start of the ID.
    // Gets the records oldest first, before their seals, states and proposers are read. Null selects all.
    std::function<bool(const ProposalRecord&)> selects = {};
    bool only_key_changes = false;

    // The remaining fields select key changes. The values of the others are not read.
    Bytes key = {};
    bool is_prefix = false;
    std::optional<std::uint32_t> value_bytes = {};  // A hint that only changes with values of this size are wanted.
    kvstore::Revision after = {};
    // A page ends at this count, or with the value that reaches this size.
    std::size_t count_max = SIZE_MAX, bytes_max = SIZE_MAX;

    // Selects the candidates for being identical to this change.
    void narrow_to(const kvstore::KeyChange& change) {
        key = change.key;
        value_bytes = change.value ? static_cast<std::uint32_t>(change.value->size()) : 0;
    }
};

// Returns the Unix time in ms by the local clock.
[[nodiscard]] std::uint64_t local_time_ms();

// Returns an empty book if the cluster does not support rules, or if a client, rather than the replicas, wrote the key
// that holds them.
[[nodiscard]] Answer<kvstore::RuleBook> read_prefix_rules(Client& client);
// Returns the revision of the key's last change, or 0 if the key does not exist.
[[nodiscard]] Answer<kvstore::Revision> read_revision_of(Client& client, const Bytes& key);

[[nodiscard]] Answer<ProposalList> list_proposals(Client& client, const ProposalFilter& filter = {});
// The reads that the replicas have denied: a key prefix, and whether the read included the values.
using DeniedReads = std::set<std::pair<Bytes, bool>>;
// For a caller that polls. It skips the reads in `denied` and adds the new denials, because the replicas write each
// denial to their audit logs.
[[nodiscard]] Answer<ProposalList> list_proposals(Client& client, const ProposalFilter& filter, DeniedReads& denied);
// Lists the key changes under `rule`, or the cluster's proposals if it is null. Fails if the client may not read them.
[[nodiscard]] Answer<std::vector<ProposalRecord>> list_proposals_under(Client& client, const kvstore::RuleBook& rules,
                                                                       const kvstore::PrefixRule* rule,
                                                                       const ProposalFilter& filter = {});
// Returns the proposal with this full ID, if it is listed or has ended within the retained history. It looks among the
// cluster's proposals, and the key changes under `rules`.
[[nodiscard]] Answer<std::optional<ProposalRecord>> find_proposal(Client& client, const kvstore::RuleBook& rules,
                                                                  const std::string& full_id,
                                                                  bool only_key_changes = false);
// Returns the present state of a proposal, or the outcome of its first execution. Fails with Status::compacted if the
// history of its keys has been compacted.
[[nodiscard]] Answer<ProposalRecord> reread_proposal(Client& client, ProposalRecord record);

}  // namespace loyal::client
