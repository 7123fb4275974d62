// StoreModel: combines the reference model of keys, leases and locks with a second implementation of the client
// registry (which clients exist, with which names and permissions). The class is copyable.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "consensus/configuration.h"
#include "consensus/policy.h"
#include "kvstore/operation/proposal.h"
#include "sim/checkers/reference_model.h"

namespace loyal::sim {

class StoreModel {
 public:
    using Answer = ReferenceModel::Answer;

    // Registers a client that exists from the creation of the cluster. An admin must be registered this way, because no
    // scenario grants or revokes the admin permission later.
    void add_genesis_client(const kvstore::ClientRecord& client);
    [[nodiscard]] bool knows(const consensus::ClientId& client) const { return clients_.contains(client); }
    [[nodiscard]] bool allows(const consensus::ClientId& client, const kvstore::Operation& operation) const;

    // Returns true if the model can predict the response to this operation. If it cannot, the checker ignores the
    // response and compares only the store's contents afterwards.
    [[nodiscard]] bool predicts(const kvstore::Operation& operation) const;
    // Executes `operation` on the model. The caller must have checked the client's permissions with allows().
    [[nodiscard]] Answer apply(const kvstore::Operation& operation, const consensus::ClientId& client,
                               const crypto::Signature& signature);
    [[nodiscard]] Answer query(const kvstore::Query& query, const consensus::ClientId& client) const;
    // Sets the configuration that applies from the next block on. It is null if the cluster cannot have proposals.
    // `retention_ms` is 0 if the cluster is not governed.
    void set_configuration(const crypto::Digest& cluster_id,
                           std::shared_ptr<const consensus::Configuration> configuration,
                           std::uint64_t retention_ms = 0) {
        retention_ms_ = retention_ms;
        cluster_id_ = cluster_id;
        has_new_approvers_ = configuration_ && configuration &&
                             (configuration->approvers != configuration_->approvers ||
                              configuration->approvals != configuration_->approvals);
        configuration_ = std::move(configuration);
    }
    // Records the rules that the real store wrote at `revision`. They decide only whether a removed rule stays listed
    // where both results are correct (ReferenceModel::stores_anything_below).
    void observe_rules(kvstore::Revision revision, kvstore::RuleBook book) {
        observed_rules_[revision] = std::move(book);
    }
    // These two functions enclose a block. `actions` are those of the epoch that the block starts, if any.
    void begin_block(consensus::Hlc now, std::uint64_t lease_margin_ms, const consensus::Actions& actions,
                     std::uint8_t feature_version);
    void end_block(const consensus::Actions& actions);
    // Removes the former approvers before the first block of an epoch (rule G27).
    void remove_clients(const std::vector<consensus::ClientId>& ids);

    // Returns how often a client has removed another client from a lock's queue.
    [[nodiscard]] std::uint64_t evictions() const { return evictions_; }
    [[nodiscard]] std::uint64_t executed_proposals() const { return executed_proposals_; }
    // These count the steps that were refused only because their proposals had ended.
    [[nodiscard]] std::uint64_t refused_revivals() const { return refused_revivals_; }
    [[nodiscard]] std::uint64_t refused_after_rejection() const { return refused_after_rejection_; }
    [[nodiscard]] std::uint64_t refused_after_withdrawal() const { return refused_after_withdrawal_; }
    [[nodiscard]] std::uint64_t refused_after_new_approvers() const { return refused_after_new_approvers_; }
    [[nodiscard]] ReferenceModel& data() { return data_; }
    [[nodiscard]] const ReferenceModel& data() const { return data_; }

 private:
    [[nodiscard]] kvstore::Status refusal_in_governed_cluster(const kvstore::Operation& operation,
                                                              const kvstore::Affiliation& caller);
    [[nodiscard]] Answer list_clients(const kvstore::ClientQuery& listing, const kvstore::ClientRecord* caller) const;
    [[nodiscard]] kvstore::ClientRecord* named(const std::string& name);
    [[nodiscard]] kvstore::Status change_rights(const std::string& name, const Bytes& prefix, std::uint8_t granted,
                                                std::uint8_t revoked);
    [[nodiscard]] kvstore::Status suspend(const kvstore::RightSuspend& suspend);
    // These two return the response that refuses a plaintext value below an encrypted prefix, or nullopt.
    [[nodiscard]] std::optional<Answer> refusal_of_plaintext(const Bytes& key, const Bytes& value) const;
    [[nodiscard]] std::optional<Answer> refusal_of_plaintext(const kvstore::Operation& operation) const;
    [[nodiscard]] kvstore::Status record(const kvstore::PrefixEncryption& change);
    // Returns false if the action does not apply, or adds a client whose name or key was taken.
    bool apply_action(const consensus::ClientAction& action, const std::string& sponsor);

    // ---- Proposals that start no epoch (store_model_proposals.cpp)
    struct Signer {
        consensus::ClientId client;
        bool has_withdrawn = false;  // Also true after a rejection.
        bool has_rejected = false;
    };
    struct Pending {
        kvstore::Proposal proposal;
        ReferenceModel::Author proposer;
        kvstore::Revision proposed_at;
        kvstore::LeaseId lease = {};
        std::map<std::string, Signer> signers = {};  // By party.
        bool is_overtaken = false;                   // True once its key was written, from feature version 9 on.
        bool has_outlived_approvers = false;  // True once the cluster's approvers changed, from feature version 10 on.
    };
    // What one approval would do.
    struct Plan {
        const Pending& pending;
        kvstore::RuleBook book;
        std::set<Bytes> journals;
        bool executes = false;
        bool resumes = false;  // True if the proposal had enough approvals before.
        std::uint8_t action = 0;
        std::vector<Bytes> deletions = {};
        bool leaves_keys = false;
    };
    using Refusal = std::optional<Answer>;
    [[nodiscard]] Answer approval_state(const kvstore::ApprovalQuery& query, const consensus::ClientId& caller) const;
    [[nodiscard]] Answer list_proposals(const kvstore::ProposalQuery& query) const;
    [[nodiscard]] kvstore::ProposalEnd end_of(const Pending& pending, const Bytes& rule_prefix) const;
    [[nodiscard]] std::size_t approvals_needed(const kvstore::Proposal& proposal) const;
    [[nodiscard]] bool has_too_few_parties(const Pending& pending) const;
    [[nodiscard]] Answer reject(const Bytes& key, const consensus::ClientId& client);
    [[nodiscard]] Answer take_step(const kvstore::ProposalStep& step, const consensus::ClientId& client);
    [[nodiscard]] Answer withdraw(const Bytes& key, const consensus::ClientId& client);
    [[nodiscard]] Answer approve(const kvstore::ProposalStep& step, Pending pending, const consensus::ClientId& client);
    [[nodiscard]] std::string party_of(const consensus::ClientId& id, const kvstore::Proposal& proposal) const;
    [[nodiscard]] Answer obstacle(const Plan& plan, kvstore::Status status, kvstore::Obstacle::Cause cause,
                                  ByteView name = {}) const;
    [[nodiscard]] bool may_look(const Plan& plan, kvstore::Range range) const;
    [[nodiscard]] bool may_organization_look(const Plan& plan, const Bytes& key) const;
    [[nodiscard]] Refusal check_key_change(const kvstore::KeyChange& change, const Pending& pending);
    [[nodiscard]] bool has_admin(const std::string& organization) const;
    [[nodiscard]] Refusal plan_actions(Plan& plan);
    [[nodiscard]] Refusal plan_rule(const kvstore::PrefixRule& proposed, Plan& plan);
    [[nodiscard]] Refusal plan_removal(const Bytes& prefix, Plan& plan) const;
    [[nodiscard]] Refusal plan_deletions(const kvstore::PrefixRule& rule, Plan& plan) const;
    [[nodiscard]] Refusal check_erasure(const kvstore::RecordErasure& erasure, const Plan& plan) const;
    // Returns true if all client actions of the proposal were applied.
    bool apply_client_actions(const Pending& pending);
    // Deletes and erases as much as one step may. Returns true if nothing is left.
    [[nodiscard]] bool clear(const Plan& plan);
    void execute(const Plan& plan);

    crypto::Digest cluster_id_;
    std::shared_ptr<const consensus::Configuration> configuration_;
    bool has_new_approvers_ = false;  // True if the previous block had other approvers, or needed another number.
    std::uint64_t retention_ms_ = 0;
    consensus::Hlc now_;
    std::map<Bytes, Pending> pending_;
    std::map<kvstore::Revision, kvstore::RuleBook> observed_rules_;
    std::map<Bytes, kvstore::Revision> rules_set_at_;  // When each `approved` rule last changed.
    std::uint64_t executed_proposals_ = 0, refused_revivals_ = 0, refused_after_rejection_ = 0;
    std::uint64_t refused_after_withdrawal_ = 0, refused_after_new_approvers_ = 0;
    ReferenceModel data_;
    std::map<consensus::ClientId, kvstore::ClientRecord> clients_;
    std::uint64_t evictions_ = 0;
    std::set<Bytes> encrypted_;
    std::uint8_t feature_version_ = 0;
};

}  // namespace loyal::sim
