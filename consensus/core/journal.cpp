#include "consensus/core/journal.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"

namespace loyal::consensus {

std::optional<PersistId> Journal::flush(const VotingState& decided) {
    LOYAL_ASSERT(decided.promised >= written_.promised && decided.entered >= written_.entered,
                 "a log write must not take back a view");
    std::optional<PersistId> id;
    if (!forced_.empty() || decided != written_ || overdue_) {
        id = last_id_ = next_id();
        Persist persist{last_id_, std::move(forced_)};
        forced_.clear();
        std::ranges::move(lazy_, std::back_inserter(persist.records));
        lazy_.clear();
        overdue_ = false;
        if (decided != written_) {
            persist.records.emplace_back(decided);
        }
        written_ = decided;
        under_way_.emplace(last_id_, decided);
        out_.emit(std::move(persist));
    }
    for (Send& message : behind_) {
        LOYAL_ASSERT(message.after <= last_id_, "a message may wait only for a log write that has been requested");
        out_.emit(std::move(message));
    }
    behind_.clear();
    return id;
}

void Journal::flush_evidence() {
    const auto evidence = std::ranges::stable_partition(
        lazy_, [](const LogRecord& record) { return !std::holds_alternative<EvidenceRecord>(record); });
    if (evidence.empty()) {
        return;
    }
    last_id_ = next_id();
    Persist persist{last_id_, {std::make_move_iterator(evidence.begin()), std::make_move_iterator(lazy_.end())}};
    lazy_.erase(evidence.begin(), lazy_.end());
    under_way_.emplace(last_id_, written_);
    out_.emit(std::move(persist));
}

bool Journal::persisted(PersistId id) {
    const auto end = under_way_.upper_bound(id);
    if (end == under_way_.begin()) {
        return false;
    }
    durable_ = std::prev(end)->second;
    durable_id_ = std::prev(end)->first;
    under_way_.erase(under_way_.begin(), end);
    return true;
}

}  // namespace loyal::consensus
