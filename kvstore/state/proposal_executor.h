// ProposalExecutor executes one step of a proposal that starts no epoch (protocol rule G24). It first plans the step
// without changing anything, so that the caller can defer it. It is deterministic.
//
// A proposal and its approvals are system keys on one lease, which no client owns and which ends when the proposal
// expires. The step that completes the approvals creates two revisions: one for its approval, and one for the actions
// and the deletion of those keys. A withdrawal or rejection is final, so a party cannot fill the history by changing
// its mind.
//
// If the actions delete or erase more than one step may, that step does only a part and returns unfinished_result().
// The other actions take effect together in the last step.
//
// A successful proposal or approval returns the number of approvals that are still missing, and a successful withdrawal
// or rejection has an empty result. Any other step changes nothing, and has one of these statuses:
//   denied      the caller is no party to the proposal, or the key change violates a rule (RuleViolation)
//   invalid     the proposal is malformed, is for another cluster, has a bad expiry time, or does not suit the cluster
//   mismatch    the approvers or the rule have changed, the key was written since the proposal, has another revision or
//               cannot be erased, or a journal is proposed in a crash fault model
//   not_found   there is no such proposal, approval or rule; the proposal has expired, or too few parties remain
//               to approve it; or all its approvals are withdrawn, and the step does not propose it again
//   exists      the caller's party has withdrawn or rejected, or a new rule overlaps another rule or journal, or has
//               keys below its prefix that the proposal does not delete
//   no_client   a client action does not apply, or a rule's party is unknown
//   exhausted   the party has too many proposals or exceeds its quota (ExceededQuota), or there are too many rules
//               or journals
//   too_large   the actions need more work than the caller can get in one block, or erase too many bytes
//   future_revision   the proposal compacts a revision that does not exist yet
// From feature version 8 on, the result is an Obstacle if a rule or an erasure caused the status.
#pragma once

#include "kvstore/journal/journal.h"
#include "kvstore/operation/proposal.h"
#include "kvstore/state/governor.h"
#include "kvstore/state/state_writer.h"

namespace loyal::kvstore {

class ProposalExecutor {
 public:
    // All arguments must outlive this object. The writer's current operation must be the caller's.
    ProposalExecutor(StateWriter& writer, const Governor& governor, const ProposalStep& step)
        : writer_(writer), governor_(governor), step_(step) {}

    // Can be interrupted by the work meter.
    [[nodiscard]] Result<void> plan();
    // ---- The following need a complete plan.
    [[nodiscard]] Status status() const { return status_; }
    [[nodiscard]] const Bytes& result() const { return result_; }
    [[nodiscard]] std::uint64_t work_units() const;
    [[nodiscard]] std::size_t replaced_bytes() const { return replaced_bytes_; }
    // Requires Status::ok. Returns the compaction that the caller has to execute, if any. Can change result().
    [[nodiscard]] Result<std::optional<Compact>> apply();

 private:
    struct Approval {
        std::string party;
        Seal author;
        bool is_withdrawn = false;  // Also true for a rejection.
        bool is_rejection = false;
    };

    [[nodiscard]] Result<Status> make_plan();
    [[nodiscard]] Result<Status> load();
    [[nodiscard]] Status check_approvers();
    [[nodiscard]] Result<Status> plan_approval();
    [[nodiscard]] Status plan_withdrawal(bool has_same_approvers);
    [[nodiscard]] Status plan_rejection();
    // Returns true if the rejections and withdrawals in `approvals_` have ended the proposal. Requires a successful
    // check_approvers().
    [[nodiscard]] bool has_too_few_parties() const;
    // Returns the party for which the client may approve the proposal now, or an empty string.
    [[nodiscard]] std::string party_of(const consensus::ClientId& id) const;
    [[nodiscard]] std::size_t approvals_needed() const;
    [[nodiscard]] consensus::ClientId lease_owner() const { return proposal_lease_owner(party_, rule_.has_value()); }
    // Returns true from feature version 9 on, where a proposal can end before it expires: by rejection, by the removal
    // of its organization or, for a key change, by a write of the key or a change of its rule.
    [[nodiscard]] bool are_proposals_final() const {
        return writer_.feature_version() >= consensus::feature_version_final_proposals;
    }

    [[nodiscard]] Result<Status> plan_actions();
    [[nodiscard]] Result<Status> plan_key_change(const KeyChange& change);
    [[nodiscard]] Status over_quota(const ExceededQuota& exceeded);
    void end_rivals();
    [[nodiscard]] Result<void> execute();

    // ---- Rules and erasures (proposal_rules.cpp)
    [[nodiscard]] bool has_rule_options() const {
        return writer_.feature_version() >= consensus::feature_version_rule_options;
    }
    [[nodiscard]] Status refuse(Status status, Obstacle::Cause cause, ByteView name = {});
    [[nodiscard]] bool may_look_at(const Bytes& begin, const std::optional<Bytes>& end) const;
    [[nodiscard]] bool may_organization_look_at(const Bytes& key);
    [[nodiscard]] Result<Status> plan_rule(const PrefixRule& proposed);
    [[nodiscard]] Status resolve_parties(PrefixRule& rule);
    [[nodiscard]] Status plan_journal(const PrefixRule& rule);
    [[nodiscard]] Result<Status> plan_empty_prefix(const PrefixRule& rule);
    [[nodiscard]] Result<Status> plan_rule_removal(const Bytes& prefix);
    [[nodiscard]] Status plan_encryption(const PrefixEncryption& change);
    [[nodiscard]] Result<Status> plan_erasure(const RecordErasure& erasure);
    [[nodiscard]] bool has_left(const Seal& creator) const;
    // Does the work that can take several steps. Returns true if none is left.
    [[nodiscard]] Result<bool> delete_and_erase();
    [[nodiscard]] Result<void> update_closed_prefixes(bool is_finished);

    StateWriter& writer_;
    const Governor& governor_;
    const ProposalStep& step_;

    Status status_ = Status::ok;
    Bytes result_;
    Proposal proposal_;
    std::size_t proposal_bytes_ = 0, replaced_bytes_ = 0;
    std::uint64_t hash_units_ = 0;
    LeaseId lease_;        // 0 while the proposal is new.
    std::string sponsor_;  // The organization of the proposal's author.
    std::string proposer_, proposer_organization_;
    Revision proposed_at_;
    std::vector<Approval> approvals_;
    std::optional<PrefixRule> rule_;      // The rule under which the proposal changes a key.
    std::string party_;                   // The party whose approval this step writes. Empty if it writes none.
    std::vector<std::string> approvers_;  // The parties whose approvals count after this step.
    bool executes_ = false;
    bool resumes_ = false;        // True if the proposal had all its approvals before this step.
    bool closes_change_ = false;  // True if this step withdraws the last approval of a key change, or ends one.
    bool reopens_ = false;        // True if this step proposes again what has lost all its approvals.
    std::vector<consensus::ClientAction> client_actions_;
    std::optional<RuleBook> book_;  // The rules after the actions, if they change any.
    JournalList new_journals_;
    std::optional<Compact> compaction_;
    std::size_t action_ = 0;          // The index of the action that is being planned.
    std::uint64_t action_units_ = 0;  // The work of executing the actions, beyond one key change for each.
    std::vector<Bytes> deletions_;    // The keys that this step deletes for new rules.
    std::size_t deleted_bytes_ = 0;
    bool leaves_keys_ = false;  // True if a later step has to delete more.
    std::vector<Bytes> journal_erasures_;
    std::optional<std::vector<const ClientRecord*>> colleagues_;  // The clients of the caller's organization.
    std::size_t encrypted_bytes_ = 0;  // What the actions planned so far add to the list of encrypted prefixes.
};

}  // namespace loyal::kvstore
