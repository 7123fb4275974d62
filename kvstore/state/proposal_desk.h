// ProposalDesk executes one step of a proposal that starts no epoch (protocol rule G24). It first plans the step
// without changing anything, so that the caller can defer it. It is deterministic.
//
// A proposal and its approvals are system keys on one lease, which no client owns and which ends when the proposal
// expires. The step that completes the approvals creates two revisions: one for its approval, and one for the actions
// and the deletion of those keys. A withdrawal is final, so a party cannot fill the history by changing its mind.
//
// A successful proposal or approval returns the number of approvals that are still missing, and a successful withdrawal
// has an empty result. Any other step changes nothing, and has one of these statuses:
//   denied      the caller is no party to the proposal, or the key change violates a rule (RuleViolation)
//   invalid     the proposal is malformed, is for another cluster, has a bad expiry time, or does not suit the cluster
//   mismatch    the approvers or the rule have changed, or the key has another revision
//   not_found   there is no such proposal, approval or rule; the proposal has expired; or all its approvals are
//               withdrawn, and the step does not propose it again
//   exists      the caller's party has withdrawn, or a new rule overlaps another one or has keys below its prefix
//   no_client   a client action does not apply, or a rule's party is unknown
//   exhausted   the party has too many proposals or exceeds its quota (ExceededQuota), or there are too many rules
//   too_large   the actions need more work than the caller can get in one block, or erase too many bytes
//   future_revision   the proposal compacts a revision that does not exist yet
#pragma once

#include "kvstore/operation/proposal.h"
#include "kvstore/state/governor.h"
#include "kvstore/state/state_writer.h"

namespace loyal::kvstore {

class ProposalDesk {
 public:
    // All arguments must outlive this object. The writer's current operation must be the caller's.
    ProposalDesk(StateWriter& writer, const Governor& governor, const ProposalStep& step)
        : writer_(writer), governor_(governor), step_(step) {}

    // Can be interrupted by the work meter.
    [[nodiscard]] Result<void> plan();
    // ---- The following need a complete plan.
    [[nodiscard]] Status status() const { return status_; }
    [[nodiscard]] const Bytes& result() const { return result_; }
    [[nodiscard]] std::uint64_t work_units() const;
    [[nodiscard]] std::size_t replaced_bytes() const { return replaced_bytes_; }
    // Requires Status::ok. Returns the compaction that the caller has to execute, if there is one.
    [[nodiscard]] Result<std::optional<Compact>> apply();

 private:
    struct Approval {
        std::string party;
        Seal author;
        bool is_withdrawn = false;
    };

    [[nodiscard]] Result<Status> make_plan();
    [[nodiscard]] Result<Status> load();
    [[nodiscard]] Status check_approvers();
    [[nodiscard]] Result<Status> plan_approval();
    [[nodiscard]] Status plan_withdrawal();
    // Returns the party for which the client may approve the proposal now, or an empty string.
    [[nodiscard]] std::string party_of(const consensus::ClientId& id) const;
    [[nodiscard]] std::size_t approvals_needed() const;
    [[nodiscard]] consensus::ClientId lease_owner() const;

    [[nodiscard]] Result<Status> plan_actions();
    [[nodiscard]] bool may_look_at(const Bytes& begin, const std::optional<Bytes>& end) const;
    [[nodiscard]] Result<Status> plan_rule(PrefixRule rule);
    [[nodiscard]] Result<Status> plan_rule_removal(const Bytes& prefix);
    [[nodiscard]] Result<Status> plan_erasure(const RecordErasure& erasure);
    [[nodiscard]] Result<Status> plan_key_change(const KeyChange& change);
    [[nodiscard]] Status over_quota(const ExceededQuota& exceeded);
    [[nodiscard]] Result<void> execute();

    StateWriter& writer_;
    const Governor& governor_;
    const ProposalStep& step_;

    Status status_ = Status::ok;
    Bytes result_;
    Proposal proposal_;
    std::size_t proposal_bytes_ = 0, replaced_bytes_ = 0;
    LeaseId lease_;        // 0 while the proposal is new.
    std::string sponsor_;  // The organization of the proposal's author.
    std::vector<Approval> approvals_;
    std::optional<PrefixRule> rule_;      // The rule under which the proposal changes a key.
    std::string party_;                   // The party whose approval this step writes. Empty if it writes none.
    std::vector<std::string> approvers_;  // The parties whose approvals count after this step.
    bool executes_ = false;
    bool closes_change_ = false;  // True if this step withdraws the last approval of a key change.
    bool reopens_ = false;        // True if this step proposes again what has lost all its approvals.
    std::vector<consensus::ClientAction> client_actions_;
    std::optional<RuleBook> book_;  // The rules after the actions, if they change any.
    std::optional<Compact> compaction_;
};

}  // namespace loyal::kvstore
