#include "kvstore/state/governor.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/quorum.h"
#include "kvstore/operation/former_approvers.h"
#include "kvstore/operation/governed_clients.h"
#include "kvstore/operation/operation_codec.h"
#include "kvstore/state/state_writer.h"

namespace loyal::kvstore {
namespace {

auto find_proposal(auto& proposals, const crypto::Digest& change) {
    return std::ranges::find_if(proposals, [&](const consensus::Proposal& each) { return each.roster.id() == change; });
}

bool has_no_approval(const consensus::Proposal& proposal) {
    return proposal.approvals.empty();
}

}  // namespace

std::optional<MembersStep> ready_in(const consensus::Envelope& envelope) {
    if (envelope.count != 1 || envelope.operations.empty() ||
        envelope.operations.front() != std::to_underlying(OperationKind::members_step)) {
        return std::nullopt;
    }
    const auto operations = decode_operations(envelope.operations, 1);
    const auto* step = operations ? &std::get<MembersStep>(operations->front().operation) : nullptr;
    return step != nullptr && step->kind == MembersStep::Kind::ready ? std::optional(*step) : std::nullopt;
}

// A READY is valid only until its envelope's not_after, so replaying an old one has no effect. All READYs of a replica
// use the same session and sequence number, so a later one displaces an earlier one from every envelope pool. Otherwise
// a Byzantine replica could make the backup replicas wait for a READY that the primary correctly rejects, and force a
// view change.
bool is_awaited(const consensus::Governance& governance, const consensus::Envelope& envelope, const MembersStep& ready,
                consensus::Hlc now) {
    const consensus::Proposal* change = governance.approved();
    return change != nullptr && !governance.decision && change->roster.member(envelope.key) != nullptr &&
           envelope.session.value == 1 && envelope.seq0.value == 1 && envelope.not_after >= now &&
           !change->is_ready(envelope.key, envelope.not_after) && change->roster.id() == ready.change;
}

Governor::Governor(const Charter& charter, std::shared_ptr<const consensus::Governance>& governance,
                   StateWriter& writer)
    : charter_(charter), governance_(governance), writer_(writer) {}

void Governor::begin_block() {
    const auto is_expired = [this](const consensus::Proposal& each) {
        return each.roster.expires < writer_.meta().hlc;
    };
    if (governance_->decision) {
        if (writer_.meta().height > governance_->last) {
            enter_epoch();
        }
    } else if (std::ranges::any_of(governance_->proposals, is_expired)) {
        std::erase_if(changed().proposals, is_expired);
    }
    if (policy() != nullptr && !writer_.ledger().is_active()) {  // The first block of a cluster that starts governed.
        writer_.ledger().follow(*policy(), writer_.meta().hlc);
    }
}

consensus::Governance& Governor::changed() {
    if (!changed_) {
        governance_ = changed_ = std::make_shared<consensus::Governance>(*governance_);
    }
    return *changed_;
}

// ---- Proposals and approvals by operators (rule G3)

bool Governor::operates(const crypto::PublicKey& key) const {
    const ClientRecord* client = writer_.clients().find(consensus::client_id_of(key));
    return client != nullptr && is_operator_or_approver(*client);
}

bool Governor::needs(const crypto::PublicKey& client) const {
    if (!charter_.founders) {
        return false;
    }
    const consensus::Proposal* change = governance_->approved();
    return (configuration().approvals != 0 && configuration().approver(client) != nullptr) ||
           (change != nullptr && change->roster.approver(client) != nullptr);
}

// The caller has already checked that `key` belongs to an operator, or to an approver of a governed cluster.
bool Governor::may_approve(const crypto::PublicKey& key) const {
    const auto& approvers = configuration().approvers;
    return configuration().approver(key) != nullptr ||
           (configuration().approvals == 0 &&
            std::ranges::none_of(approvers, [this](const auto& each) { return operates(each.key); }));
}

bool Governor::holds(const consensus::Approval& approval, const crypto::Digest& change) const {
    return charter_.signatures->verify(approval.key, consensus::approval_bytes(charter_.founders->id(), change),
                                       approval.signature);
}

Status Governor::apply(const crypto::PublicKey& caller, const MembersStep& step) {
    if (!charter_.founders || !may_approve(caller)) {
        return Status::denied;
    }
    if (governance_->decision) {
        return Status::exists;
    }
    switch (step.kind) {
        case MembersStep::Kind::propose: return propose({caller, step.approval}, step.roster);
        case MembersStep::Kind::approve: return approve({caller, step.approval}, step.change);
        case MembersStep::Kind::withdraw: return withdraw(caller, step.change);
        case MembersStep::Kind::ready: break;
    }
    return Status::invalid;
}

// The revision must exist already, so that approvers never agree to discard history that they have not seen.
Status Governor::check_actions(const consensus::Configuration& next) {
    const consensus::Actions& actions = next.actions;
    if (!std::ranges::all_of(actions.clients, has_valid_rights) ||
        (actions.erase && !writer_.view().layout().can_erase())) {
        return Status::invalid;
    }
    if (actions.compact_revision > writer_.meta().revision.value) {
        return Status::future_revision;
    }
    writer_.meter().add(actions.clients.size() * limits::grants_per_client_max);
    return actions.clients.empty() || actions_apply(writer_.clients(), actions.clients, *next.policy)
               ? Status::ok
               : Status::no_client;
}

Status Governor::propose(const consensus::Approval& approval, ByteView encoded) {
    const auto next = consensus::decode_configuration(encoded);
    // Release 0.2.0 gives the same status, because it cannot decode a policy. It cannot run a governed cluster at all.
    if (next && next->policy && policy() == nullptr &&
        writer_.feature_version() < consensus::feature_version_governed) {
        return Status::invalid;
    }
    if (next && next->previous != configuration().id()) {
        return Status::mismatch;
    }
    // Release 0.2.0 gives the same status, because it reads these settings as a deadline that is too distant.
    if (next && (next->timers || next->starts_tree) && writer_.feature_version() < consensus::feature_version_timers) {
        return Status::invalid;
    }
    // Release 0.2.0 shows these settings as an approver with such a name, so a real one could pass for harmless.
    const auto imitates_setting = [this](const consensus::Approver& each) {
        return (each.name.starts_with(consensus::timers_prefix) || each.name == consensus::conversion_name) &&
               configuration().approver(each.key) == nullptr;
    };
    if (next && writer_.feature_version() >= consensus::feature_version_timers &&
        std::ranges::any_of(next->approvers, imitates_setting)) {
        return Status::invalid;
    }
    const consensus::Hlc now = writer_.meta().hlc;
    const auto was_dismissed = [this](const consensus::Approver& each) {
        return configuration().approver(each.key) != nullptr && !operates(each.key);
    };
    if (!next || !check_successor(charter_.fault_model, configuration(), *next) || next->expires < now ||
        next->expires.wall_ms() > now.wall_ms() + limits::proposal_ms_max ||
        std::ranges::any_of(next->approvers, was_dismissed) || !holds(approval, next->id())) {
        return Status::invalid;
    }
    if (find_proposal(governance_->proposals, next->id()) == governance_->proposals.end()) {
        if (governance_->approved() != nullptr) {
            return Status::exists;
        }
        if (const Status status = check_actions(*next); status != Status::ok) {
            return status;
        }
        add_proposal({*next, approval.key, now});
    }
    return approve(approval, next->id());
}

Status Governor::approve(const consensus::Approval& approval, const crypto::Digest& change) {
    std::vector<consensus::Proposal>& proposals = changed().proposals;
    const auto proposal = find_proposal(proposals, change);
    if (proposal == proposals.end()) {
        return Status::not_found;
    }
    if (!holds(approval, change)) {
        return Status::invalid;
    }
    if (proposal->approved) {
        return Status::ok;
    }
    std::erase_if(proposal->approvals, [&](const auto& each) { return each.key == approval.key; });
    proposal->approvals.push_back(approval);
    if (proposal->approvals.size() >= configuration().approvals_needed()) {
        proposal->approved = true;
        std::erase_if(proposals, [](const consensus::Proposal& each) { return !each.approved; });
    }
    return Status::ok;
}

// The new proposal replaces its author's earlier ones, which stay pending only if others approve them.
void Governor::add_proposal(consensus::Proposal added) {
    std::vector<consensus::Proposal>& proposals = changed().proposals;
    for (consensus::Proposal& each : proposals) {
        if (each.author == added.author) {
            retract(each, added.author);
        }
    }
    std::erase_if(proposals, has_no_approval);
    if (proposals.size() == limits::approvers_max) {
        // Some author now has several proposals, so no approver loses its only one.
        const auto claim = [&](const consensus::Proposal& each) {
            const auto by_author = std::ranges::count(proposals, each.author, &consensus::Proposal::author);
            return std::tuple(-by_author - (each.author == added.author ? 1 : 0), each.approvals.size(),
                              ~each.since.packed);
        };
        proposals.erase(std::ranges::min_element(proposals, {}, claim));
    }
    proposals.push_back(std::move(added));
}

// Removes an approval from a proposal that is not yet approved. Before feature version 7, the author removes them all.
void Governor::retract(consensus::Proposal& proposal, const crypto::PublicKey& approver) {
    const auto removed = std::erase_if(proposal.approvals, [&](const auto& each) { return each.key == approver; });
    if (removed == 0 || (approver != proposal.author && !proposal.approvals.empty())) {
        return;
    }
    if (writer_.feature_version() < consensus::feature_version_shared_records) {
        proposal.approvals.clear();
        return;
    }
    std::vector<consensus::Retraction>& all = changed().retractions;
    consensus::Retraction added{approver, proposal.roster.expires};
    if (const auto earlier = std::ranges::find(all, approver, &consensus::Retraction::author); earlier != all.end()) {
        added.until = std::max(added.until, earlier->until);
        all.erase(earlier);
    } else if (all.size() == limits::approvers_max) {
        all.erase(all.begin());
    }
    all.push_back(added);
}

Status Governor::withdraw(const crypto::PublicKey& caller, const crypto::Digest& change) {
    std::vector<consensus::Proposal>& proposals = changed().proposals;
    const auto proposal = find_proposal(proposals, change);
    if (proposal == proposals.end()) {
        return Status::not_found;
    }
    if (proposal->approved) {
        std::erase(proposal->withdrawals, caller);
        proposal->withdrawals.push_back(caller);
        if (proposal->withdrawals.size() >= configuration().approvals_needed()) {
            proposals.erase(proposal);
        }
    } else {
        retract(*proposal, caller);
        std::erase_if(proposals, has_no_approval);
    }
    return Status::ok;
}

// ---- Readiness of the replicas (rule G4)

void Governor::take_ready(const consensus::Envelope& envelope, const MembersStep& ready) {
    const consensus::Hlc now = writer_.meta().hlc;
    if (is_awaited(*governance_, envelope, ready, now) &&
        envelope.not_after.wall_ms() <= now.wall_ms() + limits::ready_ms) {
        std::vector<consensus::Readiness>& all = changed().proposals.front().ready;
        std::erase_if(all, [&](const auto& each) { return each.key == envelope.key; });
        all.push_back({envelope.key, ready.folder, envelope.not_after});
    }
}

void Governor::decide(const consensus::Proposal& proposal) {
    consensus::Decision decision{proposal.roster, proposal.approvals, {}};
    std::size_t ready = 0;
    for (const consensus::Member& member : proposal.roster.members) {
        const bool is_ready = proposal.is_ready(member.key, writer_.meta().hlc);
        ready += is_ready ? 1 : 0;
        if (configuration().member(member.key) == nullptr) {
            if (!is_ready) {
                return;
            }
            decision.newcomers.push_back({member.key, proposal.readiness(member.key)->directory});
        }
    }
    if (ready >= consensus::Quorum::of(charter_.fault_model, proposal.roster.members.size()).q) {
        changed_->decision = std::move(decision);
        changed_->last = writer_.meta().height.plus(configuration().window);
    }
}

void Governor::end_block() {
    if (!changed_) {
        return;
    }
    if (changed_->approved() != nullptr && !changed_->decision) {
        decide(*changed_->approved());
    }
    writer_.put(StateTable::meta, view_of(governance_key), encode_governance(*changed_));
}

// ---- Entering the next epoch (rules G15 and G27)

void Governor::enter_epoch() {
    consensus::Configuration next = governance_->decision->roster;
    std::optional<std::string> sponsor;
    if (next.policy && writer_.feature_version() >= consensus::feature_version_shared_records) {
        const consensus::Proposal* change = governance_->approved();
        sponsor = change != nullptr ? sponsor_for(writer_.clients(), consensus::client_id_of(change->author)) : "";
        note_departures(*next.policy);
    }
    if (approvers_digest(next) != approvers_digest(configuration())) {
        writer_.proposals().note_new_approvers(writer_);
    }
    // The removal comes before the new approvers are added, so that they can take over the names.
    for (const auto& id : dismissed_clients(writer_.clients(), configuration(), next, writer_.feature_version())) {
        writer_.remove_client(id);
    }
    if (next.policy) {
        writer_.set_clients(clients_after_change(writer_.clients(), configuration(), next, sponsor));
        writer_.ledger().follow(*next.policy, writer_.meta().hlc);
    } else {
        for (const consensus::Approver& approver : next.approvers) {
            if (!operates(approver.key)) {
                make_operator(approver);
            }
        }
    }
    if (next.actions.compact_revision != 0) {
        compaction_ = Compact{.revision = Revision(next.actions.compact_revision), .erase = next.actions.erase};
    }
    changed() = {std::move(next), {}, {}, {}};
}

void Governor::note_departures(const consensus::Policy& next) {
    const auto leaves = [&](const std::string& name) { return !name.empty() && next.named(name) == nullptr; };
    departed_ = writer_.holdings().clients_where(leaves);
    for (const auto& [id, client] : writer_.clients().all()) {
        if (client.affiliation && (leaves(client.affiliation->organization) || leaves(client.affiliation->sponsor))) {
            departed_.push_back(id);
        }
    }
    if (policy() == nullptr || writer_.feature_version() < consensus::feature_version_final_proposals) {
        return;
    }
    for (const consensus::Organization& each : policy()->organizations) {
        // An organization without an admin has no clients, so it could never withdraw its proposals.
        if (!each.admin.empty() && (leaves(each.name) || next.named(each.name)->admin.empty())) {
            departed_proposers_.push_back(proposal_lease_owner(each.name, true));
            departed_proposers_.push_back(proposal_lease_owner(each.admin, false));
        }
    }
}

void Governor::make_operator(const consensus::Approver& approver) {
    const consensus::ClientId id = consensus::client_id_of(approver.key);
    const ClientRecord* known = writer_.clients().find(id);
    const std::string name = known != nullptr ? known->name : writer_.clients().free_name(approver.name);
    writer_.put_client(id, client_with(name, approver.key, rights_all));
}

}  // namespace loyal::kvstore
