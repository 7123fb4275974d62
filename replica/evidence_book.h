// EvidenceBook: what this replica can prove against others: kept in the log, and here for those who ask (`loyal
// evidence list`).
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/input_effect.h"
#include "consensus/verifier.h"

namespace loyal::replica {

class EvidenceBook {
 public:
    explicit EvidenceBook(const consensus::Membership& membership) : membership_(membership) {}

    // What the log holds of earlier runs and epochs.
    void recovered(std::vector<consensus::Evidence> proofs);
    // The state was installed: what the log holds now is all there is.
    void replace(std::vector<consensus::Evidence> proofs) { proofs_ = std::move(proofs); }
    void add(const consensus::Evidence& proof);

    // Those against who holds the culprit's place now. The core keeps only so many for each place: a liar must not use
    // up its successor's.
    [[nodiscard]] std::vector<consensus::Evidence> proofs_by_place() const;
    [[nodiscard]] std::uint64_t accusations() const { return accusations_; }
    // The numbers of the members whose present keys are convicted.
    [[nodiscard]] const std::set<std::uint16_t>& convicted() const { return convicted_; }
    // Proofs of all runs, by the culprit's number and kind ("E1").
    [[nodiscard]] const std::map<std::pair<std::uint16_t, std::string>, std::uint64_t>& accusations_by() const {
        return accusations_by_;
    }
    // At most control_text_bytes_max.
    [[nodiscard]] std::string json(consensus::ReplicaId self, const consensus::ClusterContext& context) const;

 private:
    // The culprit's number.
    std::uint16_t count(const consensus::Evidence& proof);

    const consensus::Membership& membership_;
    std::set<std::uint16_t> convicted_;
    std::vector<consensus::Evidence> proofs_;
    std::uint64_t accusations_ = 0;  // of this run
    std::map<std::pair<std::uint16_t, std::string>, std::uint64_t> accusations_by_;
};

}  // namespace loyal::replica
