// Builds ProposalRecords from the versions of their keys, and keeps them current with watches. proposal_records.cpp has
// the definitions.
#pragma once

#include <list>

#include "client/proposals/proposal_records.h"
#include "client/recipes/watcher.h"

namespace loyal::client {

// Assembles proposals from the versions of their keys.
class ProposalAssembler {
 public:
    // The keys of all proposals under one rule, or of all the cluster's proposals.
    struct Scope {
        Bytes prefix;
        bool has_values = true;
    };

    ProposalAssembler() = default;
    explicit ProposalAssembler(Bytes only_key) : only_key_(std::move(only_key)) {}  // Drops the changes of other keys.

    // These two return the affected proposal, or null if the key is not part of one.
    ProposalRecord* take_version(const Scope& scope, const Bytes& key, const kvstore::KeyRecord& version);
    ProposalRecord* take_change(const Scope& scope, const kvstore::Change& change);
    [[nodiscard]] std::vector<ProposalRecord> records() &&;  // Oldest first.
    void drop_ended();

 private:
    Bytes only_key_;
    // A proposal can be made again after it has ended, and then has another lease.
    std::map<std::pair<Bytes, kvstore::LeaseId>, ProposalRecord> records_;
};

// Follows the proposals with watches. Call start() once, and then poll().
class ProposalFeed {
 public:
    explicit ProposalFeed(Client& client) : client_(client) {}

    // Returns the listed proposals, and with `past` also those that have ended within the retained history. Fails if
    // the history does not advance for `stall_ms`, or if the client may read no proposals.
    [[nodiscard]] Answer<ProposalList> start(bool past, std::uint64_t stall_ms, const ProposalFilter& filter = {});
    // Returns the proposals that have changed since the last call, without waiting for a change.
    [[nodiscard]] Answer<ProposalList> poll();

 private:
    struct Stream {
        ProposalAssembler::Scope scope;
        std::optional<Watcher> watcher = {};
    };

    [[nodiscard]] Answer<void> open_streams(const kvstore::RuleBook& rules, kvstore::Revision from);
    [[nodiscard]] Answer<void> open_past_streams();
    [[nodiscard]] Answer<void> watch(Stream& stream, kvstore::Revision from);
    [[nodiscard]] Answer<void> replay(Stream& stream, kvstore::Revision until, std::uint64_t stall_ms);
    [[nodiscard]] std::vector<ProposalRecord> take(const Stream& stream, std::vector<kvstore::Change> changes);

    Client& client_;
    std::string id_;  // Only the proposals whose IDs start with this are followed.
    kvstore::RuleBook rules_;
    std::optional<Watcher> rules_watcher_;
    std::list<Stream> streams_;
    ProposalAssembler assembler_;
};

}  // namespace loyal::client
