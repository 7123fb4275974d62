// ProposalSource: generates the requests of several parties that set and remove prefix rules, start journals, and
// write, approve, reject and erase the records below them. It reads the store, so that most steps are valid. The others
// are malformed, stale, expired or from the wrong client.
#pragma once

#include <functional>

#include "consensus/configuration.h"
#include "kvstore/operation/proposal.h"
#include "sim/clients/operation_source.h"

namespace loyal::sim {

// The shared prefix that a governed cluster gets from add_approvers().
inline constexpr const char* records_prefix = "d";
inline constexpr std::size_t record_approvers = 3;
[[nodiscard]] SimSigner approver_key(std::size_t number);
// Adds the approvers that ProposalSource uses, which may read and write all keys. In a governed cluster, each is the
// admin of its own organization.
void add_approvers(consensus::Configuration& founders, kvstore::ClientDirectory::Clients& clients);

class ProposalSource {
 public:
    struct Cluster {
        crypto::Digest id;
        const consensus::Configuration& configuration;
        OperationSource::Present present;
        std::function<std::vector<kvstore::Item>(const kvstore::Range&)> read;
        // Off by default, because a recorded prefix refuses most values, so that rare outcomes become rarer.
        bool records_encryption = false;
        // Makes withdrawals, and rules that need all their parties, frequent. Fewer proposals are then executed.
        bool withdraws_often = false;
    };
    struct Request {
        SimSigner sender;
        std::vector<kvstore::Operation> operations;
    };
    // All rules and records are below `prefix`.
    ProposalSource(Random& random, std::string prefix, Cluster cluster);

    [[nodiscard]] Request next();

 private:
    [[nodiscard]] std::vector<kvstore::Item> below(std::string_view prefix) const;
    [[nodiscard]] Bytes key();
    [[nodiscard]] kvstore::Revision revision_for(const Bytes& target);
    [[nodiscard]] kvstore::PrefixRule rule();
    [[nodiscard]] kvstore::RecordErasure erasure();
    [[nodiscard]] std::vector<kvstore::Action> actions();
    [[nodiscard]] kvstore::ProposalStep propose(std::vector<kvstore::Action> proposed);
    [[nodiscard]] kvstore::Operation step();
    [[nodiscard]] kvstore::Operation write();
    [[nodiscard]] kvstore::Operation query();
    [[nodiscard]] kvstore::Operation imitation();
    [[nodiscard]] std::vector<kvstore::Operation> bulk_write();

    Random& random_;
    std::string prefix_;
    Cluster cluster_;
    kvstore::RuleBook book_;
};

}  // namespace loyal::sim
