#include "consensus/view_change_safety.h"

#include <algorithm>
#include <map>
#include <set>

#include "consensus/safety_check.h"

namespace loyal::consensus {

std::optional<Lock> select_base(const std::vector<ViewChange>& view_changes, const RuleSet& rules) {
    const auto rank = [&](const Lock& lock) {
        const auto [view, height] = lock.rank();
        return rules.has("V4") ? std::pair(view, height)
                               : std::pair(static_cast<std::int64_t>(height), std::uint64_t{0});
    };
    std::optional<Lock> best;
    bool tie = false;
    for (const ViewChange& change : view_changes) {
        if (!best || rank(change.lock) > rank(*best)) {
            best = change.lock;
            tie = false;
        } else if (rank(change.lock) == rank(*best) && change.lock != *best) {
            tie = true;
        }
    }
    return violates("highest-lock-tie", tie) && rules.has("V4") ? std::nullopt : best;
}

void add_headers(const ClusterContext& context, const std::vector<Header>& from, Headers& to) {
    for (const Header& header : from) {
        to.emplace(header_id(context, header), header);
    }
}

bool may_hide_fast_commits(const Header& highest, const RuleSet& rules) {
    return !violates("raise-lock-rules", highest.feature_version < feature_version_fast_commits) &&
           rules.has("V4-fast");
}

bool may_report_above(const Lock& highest, const ViewChange& change, std::uint64_t window) {
    const Height height = change.last_prep.block.height;
    return !violates("report-view", LockView(change.last_prep.view) < highest.view) &&
           !violates("report-above-lock", height <= highest.block.height) &&
           !violates("report-near-lock", height > highest.block.height.plus(votes_above_lock_max(window)));
}

std::optional<std::vector<BlockRef>> reported_above(const Lock& highest, const ViewChange& change,
                                                    const Headers& headers, std::uint64_t window) {
    std::vector<BlockRef> blocks;
    if (!may_report_above(highest, change, window)) {
        return blocks;
    }
    BlockRef at = change.last_prep.block;
    while (at.height > highest.block.height) {
        const auto known = headers.find(at.id);
        if (violates("report-header-known", known == headers.end()) ||
            violates("report-header-height", known->second.height != at.height)) {
            return std::nullopt;
        }
        blocks.push_back(at);
        at = {at.height.minus(1), known->second.parent};
    }
    if (violates("report-extends-lock", at != highest.block)) {
        blocks.clear();
    }
    return blocks;
}

// If a block above the lock was fast-committed, all correct replicas report a chain that contains it. Two different
// blocks at one height cannot both get enough reports, because each needs all but `liars` of the reports, and a quorum
// has more than 2 * `liars` members.
std::optional<Lock> raise_base(const Lock& highest, const std::vector<ViewChange>& view_changes, const Headers& headers,
                               std::size_t liars, std::uint64_t window) {
    std::map<BlockRef, std::size_t> reports;
    for (const ViewChange& change : view_changes) {
        const auto blocks = reported_above(highest, change, headers, window);
        if (violates("raise-with-all-headers", !blocks)) {
            return std::nullopt;
        }
        for (const BlockRef& block : blocks.value()) {
            ++reports[block];
        }
    }
    Lock base = highest;
    for (const auto& [block, count] : reports) {  // In ascending order of height, so the highest match wins.
        if (!violates("raise-enough-reports", count + liars < view_changes.size())) {
            base.block = block;
        }
    }
    return base;
}

// The result includes the headers of reported chains that do not extend the lock, because a receiver needs them to
// verify that they do not.
std::vector<Header> headers_of_reports(const Lock& highest, const std::vector<ViewChange>& view_changes,
                                       const Headers& headers, std::uint64_t window) {
    std::set<BlockRef> blocks;
    for (const ViewChange& change : view_changes) {
        if (!may_report_above(highest, change, window)) {
            continue;
        }
        for (BlockRef at = change.last_prep.block; at.height > highest.block.height;) {
            blocks.insert(at);
            at = {at.height.minus(1), headers.at(at.id).parent};
        }
    }
    std::vector<Header> found;
    found.reserve(blocks.size());
    for (const BlockRef& block : blocks) {
        found.push_back(headers.at(block.id));
    }
    return found;
}

bool may_be_raised(const Lock& highest, const Lock& base, const std::vector<ViewChange>& view_changes,
                   std::size_t liars, std::uint64_t window) {
    const auto reports = std::ranges::count_if(view_changes, [&](const ViewChange& change) {
        return may_report_above(highest, change, window) && change.last_prep.block.height >= base.block.height;
    });
    // A fast commit needs locks of its own view, so there is none above the genesis lock.
    return !violates("raised-above-genesis-lock", highest.view.is_genesis()) &&
           !violates("raised-keeps-view", base.view != highest.view) &&
           !violates("raised-is-higher", base.block.height <= highest.block.height) &&
           !violates("raised-enough-reports", static_cast<std::size_t>(reports) + liars < view_changes.size());
}

}  // namespace loyal::consensus
