// EvidenceStore holds this replica's proofs that other replicas misbehaved, for status reports and `loyal evidence
// list`. The durable copy is in the log. The log also keeps proofs from earlier epochs, in which a replica index may
// have belonged to a different replica.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/any_epoch.h"

namespace loyal::replica {

class EvidenceStore {
 public:
    explicit EvidenceStore(const consensus::Membership& membership) : membership_(membership) {}

    // Replaces all proofs with those read from the log. Called at startup and after a state transfer.
    void replace(std::vector<consensus::Evidence> proofs);
    // Records that the log's proofs could not be read, so that json() does not pass for a complete list.
    void mark_unreadable() { is_unreadable_ = true; }
    // Adds a proof that was found in the current epoch.
    void add(const consensus::Evidence& proof);

    // Returns the proofs of misbehavior to give to the consensus core. Only proofs whose culprit still has the same
    // replica index are included. The core keeps just a few proofs per index, so proofs against a former holder
    // of an index would crowd out those against its current holder.
    [[nodiscard]] std::vector<consensus::Evidence> proofs_by_index() const;
    // Returns the IDs of the members whose current key is proven to have misbehaved.
    [[nodiscard]] const std::set<consensus::MemberNumber>& convicted() const { return convicted_; }
    // Returns, keyed by the culprit's replica ID, a proof of misbehavior that may be shown to any client because it
    // contains no client data. Culprits without such a proof are omitted.
    [[nodiscard]] const std::map<consensus::MemberNumber, Bytes>& public_proofs() const { return public_proofs_; }
    [[nodiscard]] std::uint64_t accusations() const { return accusations_; }
    // Returns the number of proofs of misbehavior against current members, including those found before a restart. The
    // counts are keyed by a pair: the culprit's replica ID, and the kind of misbehavior as a protocol rule label such
    // as "E1".
    [[nodiscard]] const std::map<std::pair<consensus::MemberNumber, std::string>, std::uint64_t>& accusations_by()
        const {
        return accusations_by_;
    }
    // Returns the proofs as JSON. Proofs are omitted as needed to stay within limits::control_text_bytes_max.
    [[nodiscard]] std::string json(consensus::MemberNumber own_number) const;

 private:
    void keep(consensus::Evidence proof, const consensus::Culprit& culprit);

    const consensus::Membership& membership_;
    bool is_unreadable_ = false;
    std::set<consensus::MemberNumber> convicted_;
    std::map<consensus::MemberNumber, Bytes> public_proofs_;
    std::vector<consensus::Evidence> proofs_;
    // For each stored proof, in the same order, the replica that it proves to be faulty.
    std::vector<consensus::Culprit> culprits_;
    std::uint64_t accusations_ = 0;  // Number of proofs added since this object was created.
    std::map<std::pair<consensus::MemberNumber, std::string>, std::uint64_t> accusations_by_;
};

}  // namespace loyal::replica
