#include "kvstore/operation/branches.h"

#include <algorithm>

#include "base/limits.h"

namespace loyal::kvstore {

namespace {

// A put or delete that a branch might execute. `entry` is the index of the branch's top-level entry that contains it,
// so all operations of a nested transaction share one.
struct PossiblePut {
    std::string_view key;
    std::size_t entry = 0;
};
struct PossibleDelete {
    const Delete* erase = nullptr;
    std::size_t entry = 0;
};
struct PossibleWrites {
    std::vector<PossiblePut> puts;
    std::vector<PossibleDelete> deletes;

    void add(const TxnOperation& operation, std::size_t entry) {
        if (const auto* put = std::get_if<Put>(&operation)) {
            puts.push_back({text_of(put->key), entry});
        } else if (const auto* erase = std::get_if<Delete>(&operation)) {
            deletes.push_back({erase, entry});
        } else if (const auto* nested = std::get_if<Txn>(&operation)) {
            for (const auto* branch : {&nested->then, &nested->otherwise}) {
                for (const TxnOperation& each : *branch) {
                    add(each, entry);
                }
            }
        }
    }
};

// Returns true if one top-level entry of the branch may put a key that another one may put or delete. Takes O(n log n)
// time for n operations.
bool entries_overlap(const std::vector<TxnOperation>& branch) {
    PossibleWrites writes;
    for (std::size_t entry = 0; entry < branch.size(); ++entry) {
        writes.add(branch[entry], entry);
    }
    std::vector<PossiblePut>& puts = writes.puts;
    std::ranges::sort(puts, [](const auto& a, const auto& b) { return a.key < b.key; });
    // For each put, the index of the next put that belongs to another entry.
    std::vector<std::size_t> next_entry(puts.size(), puts.size());
    for (std::size_t i = puts.size(); i-- > 1;) {
        const bool same_entry = puts[i - 1].entry == puts[i].entry;
        if (!same_entry && puts[i - 1].key == puts[i].key) {
            return true;
        }
        next_entry[i - 1] = same_entry ? next_entry[i] : i;
    }
    return std::ranges::any_of(writes.deletes, [&](const PossibleDelete& each) {
        const auto is_before = [&](const PossiblePut& put) { return put.key < text_of(each.erase->key); };
        auto at = static_cast<std::size_t>(std::ranges::partition_point(puts, is_before) - puts.begin());
        at = at < puts.size() && puts[at].entry == each.entry ? next_entry[at] : at;
        return at < puts.size() && covers(each.erase->key, each.erase->end, view_of(puts[at].key));
    });
}

bool is_consistent_branch(const std::vector<TxnOperation>& branch) {
    const auto is_so_within = [](const TxnOperation& each) {
        return !std::holds_alternative<Txn>(each) || is_consistent(std::get<Txn>(each));
    };
    return (branch.size() < 2 || !entries_overlap(branch)) && std::ranges::all_of(branch, is_so_within);
}

// Appends the steps of `branch`, and advances `decided` past the results of its nested transactions. Returns false if
// `inner` has too few results.
bool add_steps(const std::vector<TxnOperation>& branch, const std::vector<bool>& inner, std::size_t& decided,
               Steps& steps) {
    for (const TxnOperation& operation : branch) {
        const auto* nested = std::get_if<Txn>(&operation);
        if (nested == nullptr) {
            steps.push_back(&operation);
            continue;
        }
        if (decided == inner.size()) {
            return false;
        }
        const bool succeeded = inner[decided++];
        if (!add_steps(succeeded ? nested->then : nested->otherwise, inner, decided, steps)) {
            return false;
        }
    }
    return true;
}

}  // namespace

std::optional<Steps> steps_of(const Txn& txn, bool succeeded, const std::vector<bool>& inner) {
    Steps steps;
    std::size_t decided = 0;
    const bool fits = add_steps(succeeded ? txn.then : txn.otherwise, inner, decided, steps) && decided == inner.size();
    return fits ? std::optional(std::move(steps)) : std::nullopt;
}

Range range_of(const TxnOperation& step) {
    if (const auto* put = std::get_if<Put>(&step)) {
        return {put->key};
    }
    if (const auto* erase = std::get_if<Delete>(&step)) {
        return {erase->key, erase->end};
    }
    return std::get<Range>(step);
}

TxnShape shape_of(const Txn& txn) {
    TxnShape shape{.parts = std::max<std::size_t>(txn.compares.size(), 1)};
    for (const auto* branch : {&txn.then, &txn.otherwise}) {
        std::size_t parts = 0;
        std::size_t decisions = 0;
        for (const TxnOperation& each : *branch) {
            const auto* nested = std::get_if<Txn>(&each);
            const TxnShape inner = nested != nullptr ? shape_of(*nested) : TxnShape{.parts = 1};
            const std::size_t level = nested != nullptr ? 1 : 0;
            parts += inner.parts;
            decisions += level + inner.decisions;
            shape.depth = std::max(shape.depth, level + inner.depth);
            shape.nodes += 1 + inner.nodes;
        }
        shape.parts = std::max(shape.parts, parts);
        shape.decisions = std::max(shape.decisions, decisions);
    }
    return shape;
}

bool TxnShape::is_within_limits() const {
    return parts <= limits::txn_parts_max && decisions <= limits::txn_parts_max && depth <= limits::txn_depth_max &&
           nodes <= limits::txn_nodes_max;
}

bool is_consistent(const Txn& txn) {
    return is_consistent_branch(txn.then) && is_consistent_branch(txn.otherwise);
}

}  // namespace loyal::kvstore
