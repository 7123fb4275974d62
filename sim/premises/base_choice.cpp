#include "sim/premises/base_choice.h"

#include <algorithm>

namespace loyal::sim::premises {

using consensus::ViewChange;

// The proof needs crash-lock-reported only in the crash model, but it holds in both.
void check_highest_lock(const Event& event, const BaseChoice& choice, const Headers& known) {
    const auto is_higher = [&](const ViewChange& report) { return report.lock.rank() > choice.highest.rank(); };
    event.require("V4-highest-lock", std::ranges::none_of(choice.reports, is_higher));
    event.require("crash-lock-reported", std::ranges::contains(choice.reports, choice.highest, &ViewChange::lock));
    event.require("V4-base-extends-lock", extends(known, choice.base, choice.highest.block));
}

void check_raised_base(const Event& event, const BaseChoice& choice, const Headers& known, const Headers& attached,
                       std::size_t fb, std::uint64_t window) {
    const consensus::Lock& lock = choice.highest;
    const auto counts = [&](const ViewChange& report, const Headers& headers) {
        const consensus::Prepared& head = report.last_prep;
        return consensus::LockView(head.view) >= lock.view && head.block.height <= lock.block.height.plus(2 * window) &&
               extends(headers, head.block, lock.block);
    };
    const auto has_enough_support = [&](const BlockRef& block) {
        const auto supporters = std::ranges::count_if(choice.reports, [&](const ViewChange& report) {
            return counts(report, known) && extends(known, report.last_prep.block, block);
        });
        return block.height > lock.block.height && static_cast<std::size_t>(supporters) + fb >= choice.reports.size();
    };
    event.require("V4-raise-supported", choice.base == lock.block || has_enough_support(choice.base));
    if (lock.view.is_genesis() || !has_fast_version(known, lock.block)) {
        return;
    }
    for (const ViewChange& report : choice.reports) {
        event.require("V4-count", counts(report, attached) == counts(report, known));
        // A block has at least the support of its descendants, so the height just above the base decides.
        const auto higher = ancestor(known, report.last_prep.block, choice.base.height.next());
        event.require("V4-fast", !higher || !has_enough_support(*higher));
    }
}

}  // namespace loyal::sim::premises
