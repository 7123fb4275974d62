// ChangeLedger: the ordered list of all committed key changes, each verified against the reference model. The events
// that watches deliver are checked against this list.
#pragma once

#include <map>
#include <vector>

#include "kvstore/state/machine/state_machine.h"
#include "sim/checkers/reference_model.h"
#include "sim/checkers/signing_ledger.h"

namespace loyal::sim {

class ChangeLedger {
 public:
    // Checks the key changes of a newly committed block against the reference model, and appends them to the list. Call
    // it once per block, after `model` has executed the block.
    [[nodiscard]] Finding committed(const kvstore::ExecutedBlock& block, const ReferenceModel& model);

    [[nodiscard]] const std::vector<kvstore::Change>& changes() const { return changes_; }
    [[nodiscard]] kvstore::Revision revision() const { return revision_; }

 private:
    [[nodiscard]] Finding compare(const kvstore::Change& change, const ReferenceModel& model);

    std::vector<kvstore::Change> changes_;
    std::map<Bytes, std::size_t> counts_;  // The number of changes of each key.
    kvstore::Revision revision_;
};

}  // namespace loyal::sim
