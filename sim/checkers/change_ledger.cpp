#include "sim/checkers/change_ledger.h"

#include <fmt/format.h>

namespace loyal::sim {
namespace {

using kvstore::Change;
using kvstore::KeyRecord;
using kvstore::Revision;

bool is_item(const KeyRecord& record, const kvstore::Item& item) {
    return record.value == item.value && record.version == item.version && record.created == item.created &&
           record.id.revision == item.revision && record.timestamp == item.timestamp && record.lease == item.lease;
}

}  // namespace

Finding ChangeLedger::compare(const Change& change, const ReferenceModel& model) {
    const Revision at = change.now.id.revision;
    const std::span<const kvstore::Item> expected = model.changes_of(change.key);
    const std::size_t index = counts_[change.key]++;
    if (index >= expected.size() || !is_item(change.now, expected[index])) {
        return fmt::format("CHANGES: the change at revision {} differs from the model", at.value);
    }
    const kvstore::Item* before = index > 0 && expected[index - 1].version != 0 ? &expected[index - 1] : nullptr;
    const bool same = before != nullptr
                          ? change.previous_dropped || (change.previous && is_item(*change.previous, *before))
                          : !change.previous;
    if (!same) {
        return fmt::format("CHANGES: the previous value of the change at revision {} differs from the model", at.value);
    }
    return {};
}

Finding ChangeLedger::committed(const kvstore::ExecutedBlock& block, const ReferenceModel& model) {
    if (!block.changes) {
        return "CHANGES: an executed block has no list of changes";
    }
    for (const Change& change : *block.changes) {
        const Revision at = change.now.id.revision;
        const bool begins = at == revision_.next() && change.now.id.part == 0;
        const bool goes_on =
            at == revision_ && !changes_.empty() && change.now.id.part == changes_.back().now.id.part + 1;
        if (!begins && !goes_on) {
            return fmt::format("CHANGES: revision {} part {} follows revision {}", at.value, change.now.id.part,
                               revision_.value);
        }
        revision_ = at;
        if (auto finding = compare(change, model)) {
            return finding;
        }
        changes_.push_back(change);
    }
    if (changes_.size() != model.changes()) {
        return fmt::format("CHANGES: {} keys have changed up to revision {}, but the model expects {}", changes_.size(),
                           block.revision.value, model.changes());
    }
    if (revision_ != block.revision) {
        return fmt::format("CHANGES: the block ends at revision {}, but its list of changes ends at revision {}",
                           block.revision.value, revision_.value);
    }
    return {};
}

}  // namespace loyal::sim
