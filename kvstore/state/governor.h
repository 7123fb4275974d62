// Governor is the replicated state machine for membership changes: it takes a change from its proposal to the start of
// the next epoch (protocol.md G3, G4, G15). There is one object per block, and it is deterministic.
//
// A change passes through these stages:
// 1. It is proposed.
// 2. It is approved once enough approvers have signed it.
// 3. It is decided once all learners and a quorum have reported that they are ready (READY).
// 4. It takes effect one pipeline window of blocks later, which starts the next epoch.
//
// A withdrawn or expired proposal is deleted. It cannot be revived by replaying its approvals, because an approval is
// accepted only in an envelope signed by the approver, and each envelope is executed only once.
//
// A step can fail with these statuses:
//   denied      the caller is not an approver
//   invalid     the proposed configuration cannot follow the current one, or a signature is invalid
//   mismatch    the proposal was made for a different epoch
//   exists      a change has already been approved or decided
//   not_found   there is no such proposal
//   no_client   an action of the proposal does not apply to the current clients
//   future_revision   the proposal compacts a revision that does not exist yet
#pragma once

#include <memory>

#include "consensus/governance.h"
#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

class StateWriter;

// The settings that are fixed when the cluster is created and that are needed to validate membership changes.
struct Charter {
    consensus::FaultModel fault_model = consensus::FaultModel::byzantine;
    // The cluster's initial configuration. If null, membership changes are denied.
    std::shared_ptr<const consensus::Configuration> founders = {};
    const crypto::SignatureVerifier* signatures = nullptr;
};

// Extracts a replica's report that it is ready for a membership change (READY) from a request batch (envelope). Returns
// nullopt unless that report is the batch's only operation. The report comes from a replica rather than a client, so it
// uses no session state and has no outcome.
[[nodiscard]] std::optional<MembersStep> ready_in(const consensus::Envelope& envelope);
// Returns true if a replica's report that it is ready for a membership change (READY) would be accepted in a block with
// timestamp `now`. All of these conditions must hold:
// - The report comes from a member of the approved new configuration.
// - It has not expired.
// - It adds something to the reports already recorded.
[[nodiscard]] bool is_awaited(const consensus::Governance& governance, const consensus::Envelope& envelope,
                              const MembersStep& ready, consensus::Hlc now);

class Governor {
 public:
    // All arguments must outlive the Governor. `governance` points to the membership state. The Governor updates that
    // state by replacing the object with a modified copy, because other threads still read earlier versions.
    Governor(const Charter& charter, std::shared_ptr<const consensus::Governance>& governance, StateWriter& writer);

    void begin_block();
    [[nodiscard]] Status apply(const crypto::PublicKey& caller, const MembersStep& step);
    void take_ready(const consensus::Envelope& envelope, const MembersStep& ready);
    void end_block();
    // Returns the compaction that this block must execute because it started an epoch, or nullopt (rule G21).
    [[nodiscard]] const std::optional<Compact>& approved_compaction() const { return compaction_; }
    // Returns the policy of the current epoch, or null if the cluster is not governed.
    [[nodiscard]] const consensus::Policy* policy() const {
        return charter_.founders && configuration().policy ? &*configuration().policy : nullptr;
    }

    // Returns true if this client must keep its admin permission on all keys, because it is an approver of membership
    // changes. Without that protection, one approver could lock out all the others by revoking their permissions.
    [[nodiscard]] bool needs(const crypto::PublicKey& client) const;
    [[nodiscard]] std::uint64_t history_revisions(std::uint64_t at_genesis) const {
        return governance_->roster ? governance_->roster->history_revisions : at_genesis;
    }

    [[nodiscard]] bool has_configuration() const { return charter_.founders != nullptr; }
    // These three functions require has_configuration().
    [[nodiscard]] const consensus::Configuration& configuration() const {
        return governance_->roster ? *governance_->roster : *charter_.founders;
    }
    [[nodiscard]] const crypto::Digest& cluster_id() const { return charter_.founders->previous; }
    [[nodiscard]] bool may_approve(const crypto::PublicKey& key) const;
    // Returns the clients of the organizations that left with the start of this block, including removed clients.
    [[nodiscard]] const std::vector<consensus::ClientId>& departed() const { return departed_; }
    // Returns the owners of the leases of those organizations' proposals, which end with this block (rule G24).
    [[nodiscard]] const std::vector<consensus::ClientId>& departed_proposers() const { return departed_proposers_; }

 private:
    [[nodiscard]] consensus::Governance& changed();
    [[nodiscard]] bool operates(const crypto::PublicKey& key) const;
    [[nodiscard]] bool holds(const consensus::Approval& approval, const crypto::Digest& change) const;
    [[nodiscard]] Status check_actions(const consensus::Configuration& next);
    [[nodiscard]] Status propose(const consensus::Approval& approval, ByteView encoded);
    [[nodiscard]] Status approve(const consensus::Approval& approval, const crypto::Digest& change);
    [[nodiscard]] Status withdraw(const crypto::PublicKey& caller, const crypto::Digest& change);
    void add_proposal(consensus::Proposal added);
    void retract(consensus::Proposal& proposal, const crypto::PublicKey& approver);
    void note_departures(const consensus::Policy& next);
    void decide(const consensus::Proposal& proposal);
    void enter_epoch();
    void make_operator(const consensus::Approver& approver);

    const Charter& charter_;
    std::shared_ptr<const consensus::Governance>& governance_;
    StateWriter& writer_;
    // A copy of the membership state with this block's modifications, or null if the block has not modified it.
    std::shared_ptr<consensus::Governance> changed_;
    std::optional<Compact> compaction_;
    std::vector<consensus::ClientId> departed_, departed_proposers_;
};

}  // namespace loyal::kvstore
