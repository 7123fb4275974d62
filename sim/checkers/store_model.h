// StoreModel: combines the reference model of keys, leases and locks with a second implementation of the client
// registry (which clients exist, with which names and permissions). The class is copyable.
#pragma once

#include <map>
#include <memory>
#include <string>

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
    [[nodiscard]] Answer apply(const kvstore::Operation& operation, const consensus::ClientId& client);
    [[nodiscard]] Answer query(const kvstore::Query& query, const consensus::ClientId& client) const;
    // Sets the configuration that applies from the next block on. It is null if the cluster cannot have proposals.
    // `retention_ms` is 0 if the cluster is not governed.
    void set_configuration(const crypto::Digest& cluster_id, std::shared_ptr<const consensus::Roster> roster,
                           std::uint64_t retention_ms = 0) {
        retention_ms_ = retention_ms;
        cluster_id_ = cluster_id;
        roster_ = std::move(roster);
    }
    // These two functions enclose a block. `actions` are those of the epoch that the block starts, if any.
    void begin_block(consensus::Hlc now, std::uint64_t lease_margin_ms, const consensus::Actions& actions,
                     std::uint8_t feature_version);
    void end_block(const consensus::Actions& actions);

    // Returns how often a client has removed another client from a lock's queue.
    [[nodiscard]] std::uint64_t evictions() const { return evictions_; }
    [[nodiscard]] std::uint64_t executed_proposals() const { return executed_proposals_; }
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
    // Returns false if the action does not apply, or adds a client whose name or key was taken.
    bool apply_action(const consensus::ClientAction& action, const std::string& sponsor);

    // ---- Proposals that start no epoch (G24)
    struct Pending {
        kvstore::Proposal proposal;
        kvstore::LeaseId lease = {};
        std::map<std::string, std::optional<consensus::ClientId>> signers = {};  // By party; nullopt once withdrawn.
    };
    [[nodiscard]] Answer take_step(const kvstore::ProposalStep& step, const consensus::ClientId& client);
    [[nodiscard]] Answer withdraw(const Bytes& key, const consensus::ClientId& client);
    [[nodiscard]] Answer approve(const kvstore::ProposalStep& step, Pending pending, const consensus::ClientId& client);
    [[nodiscard]] std::string party_of(const consensus::ClientId& id, const kvstore::Proposal& proposal) const;
    // Applies the actions to `book` and to the clients, and checks the others.
    [[nodiscard]] Answer try_actions(const kvstore::Proposal& proposal, const std::string& sponsor,
                                     kvstore::RuleBook& book);
    [[nodiscard]] kvstore::Status change_rule(kvstore::PrefixRule rule, kvstore::RuleBook& book);
    void execute(const Pending& pending, const kvstore::RuleBook& book);

    crypto::Digest cluster_id_;
    std::shared_ptr<const consensus::Roster> roster_;
    std::uint64_t retention_ms_ = 0;
    consensus::Hlc now_;
    std::map<Bytes, Pending> pending_;
    std::uint64_t executed_proposals_ = 0;
    ReferenceModel data_;
    std::map<consensus::ClientId, kvstore::ClientRecord> clients_;
    std::uint64_t evictions_ = 0;
    std::uint8_t feature_version_ = 0;
};

}  // namespace loyal::sim
