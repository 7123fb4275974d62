// AccusedSet tracks the offenses for which this replica already has evidence. It deduplicates and limits evidence, so
// that a Byzantine replica cannot fill memory or disk by misbehaving repeatedly (docs/internals/protocol/model.md). One
// piece of evidence proves a replica faulty; a few of each kind are kept to show what it did.
#pragma once

#include <map>
#include <set>
#include <tuple>

#include "consensus/evidence.h"

namespace loyal::consensus {

class AccusedSet {
 public:
    // Returns true if evidence that replica `culprit` committed an offense of this kind in this view should be kept.
    // That is the case if storing it stays within all of these limits:
    // - One piece of evidence for each combination of replica, kind of offense and view.
    // - limits::evidence_per_culprit_max pieces per replica. Of these, one is reserved for each kind of offense for
    //   which there is no evidence against that replica yet.
    // - limits::evidence_kept_max pieces in total.
    [[nodiscard]] bool wants(ReplicaIndex culprit, EvidenceKind kind, View view) const;
    void add(ReplicaIndex culprit, EvidenceKind kind, View view);
    [[nodiscard]] std::size_t size() const { return known_.size(); }

 private:
    std::set<std::tuple<ReplicaIndex, EvidenceKind, View>> known_;
    std::map<ReplicaIndex, std::map<EvidenceKind, std::size_t>> counts_;
};

}  // namespace loyal::consensus
