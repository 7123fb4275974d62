// ProposalIndex finds the proposed changes of a key, and knows which of them can never be executed (protocol rule G24).
// It is deterministic.
//
// Its entries are built from the proposals' keys when the state is opened, so they also cover the proposals of earlier
// feature versions. Only two kinds of upkeep record are stored, from feature version 9 on: the revision that last wrote
// a key, while that key has proposals, and the revision that last changed an `approved` rule. From version 10
// on, a change of the cluster's approvers is stored like that of a rule with the empty prefix, which no rule has.
#pragma once

#include <map>

#include "kvstore/operation/proposal.h"
#include "kvstore/state/stored_records.h"
#include "kvstore/state/work_meter.h"

namespace loyal::kvstore {

class StateWriter;

class ProposalIndex {
 public:
    // Reads every pending change once.
    [[nodiscard]] static Result<ProposalIndex> load(StoredRecords& stored);

    // `key` is the proposal's own key, and `created` is the revision that wrote it.
    void add(ByteView key, const KeyChange& change, LeaseId lease, Revision created);
    // Must be called for every change of a key that is attached to `lease`. It ignores all keys but a proposal's own.
    void remove(StateWriter& writer, ByteView key, LeaseId lease);
    // These two end the proposals for a key that the current operation writes, and those under a rule that it changes.
    void note_write(StateWriter& writer, ByteView key);
    void note_rules(StateWriter& writer, const RuleBook& before, const RuleBook& after);
    // Ends all proposals other than key changes. Must be called before the first operation of the new approvers' epoch.
    void note_new_approvers(StateWriter& writer);

    // `created` is the revision that wrote a proposal.
    [[nodiscard]] bool have_approvers_changed_since(Revision created) const;
    // Returns what has ended the proposal with this lease.
    [[nodiscard]] ProposalEnd end_of(LeaseId lease) const;
    [[nodiscard]] ProposalReport list(const ProposalQuery& query, WorkMeter& meter) const;

 private:
    // The changed key, which is shortened if it is long, and the revision that created the proposal.
    using Position = std::pair<Bytes, Revision>;
    struct Entry {
        std::string id;
        std::size_t rule_prefix_bytes = 0;
        std::uint32_t value_bytes = 0;
    };

    [[nodiscard]] bool has_proposals(const Bytes& name) const;
    [[nodiscard]] ProposalEnd end_of(const Position& position, const Entry& entry) const;

    std::map<Position, Entry> entries_;
    std::map<LeaseId, Position> by_lease_;
    std::map<Bytes, Revision> key_writes_, rule_changes_;
};

}  // namespace loyal::kvstore
