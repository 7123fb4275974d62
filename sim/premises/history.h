// History: the events of a run, in the vocabulary of the safety proof (tests/proof/theory/history.smt). The other files
// of this directory check the proof's premises on them. tests/proof/README.md describes how the events are observed.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "consensus/quorum.h"
#include "consensus/view_change_safety.h"

namespace loyal::sim::premises {

using consensus::BlockRef;
using consensus::Headers;
using consensus::Height;
using consensus::View;

// Returns the ancestor of `block` at `height`, or nullopt if `headers` do not lead there.
[[nodiscard]] std::optional<BlockRef> ancestor(const Headers& headers, BlockRef block, Height height);
[[nodiscard]] inline bool extends(const Headers& headers, const BlockRef& block, const BlockRef& lower) {
    return ancestor(headers, block, lower.height) == lower;
}
[[nodiscard]] bool has_fast_version(const Headers& headers, const BlockRef& block);
[[nodiscard]] inline bool is_last(const consensus::Header& header) {
    return (header.flags & consensus::flag_last) != 0;
}

struct Event;
using OnBreach = std::function<void(std::string_view premise, const Event& event)>;

// The event that is being checked.
struct Event {
    const OnBreach& on_breach;
    const char* kind = "";
    std::size_t actor = 0;  // The number of the host or client.
    View view;
    Height height;
    bool by_client = false;

    // Reports a breach unless `holds`, which it returns. tests/proof/prove collects the names from these calls.
    bool require(std::string_view premise, bool holds) const {
        if (!holds) {
            on_breach(premise, *this);
        }
        return holds;
    }
};

struct ReplicaInView {
    std::set<BlockRef> heads;
    std::set<BlockRef> bases;                       // A replica that lost its disk can enter a view again.
    std::set<std::pair<BlockRef, BlockRef>> votes;  // The prepare head and the commit head of each vote.
    BlockRef prep, com;                             // The highest of each.
    std::vector<consensus::ViewChange> reports;
};

struct ReplicaInEpoch {
    std::map<View, ReplicaInView> views;
    View promised;                            // The highest view of a report.
    std::optional<View> voted_in, locked_in;  // The highest views with a vote, and with a commit vote.

    [[nodiscard]] const ReplicaInView& in(View view) const;
};

struct EpochHistory {
    consensus::Quorum quorum;
    std::uint64_t window = 0;
    BlockRef genesis;
    std::vector<std::size_t> members;                     // Host numbers, by replica index.
    std::map<std::size_t, ReplicaInEpoch> replicas = {};  // By host number.
    std::set<View> voted_views = {};
    std::optional<Height> decided_at = {};  // The block that decides the membership change.
    bool has_ended = false;                 // True once a correct replica or client has accepted a certificate for it.

    [[nodiscard]] std::optional<Height> end() const {
        return decided_at ? std::optional(decided_at->plus(window)) : std::nullopt;
    }
};

struct PrimaryChain {  // A view of the crash model.
    std::set<BlockRef> bases, proposals;
    std::optional<BlockRef> top;  // The highest proposal.
};

// What a replica has done since it last lost its votes.
struct Life {
    std::size_t losses = 0;
    std::set<consensus::Epoch> forgotten = {};  // The epochs in which it had signed something before.
    std::set<consensus::Epoch> signed_in = {};
    std::map<consensus::Epoch, View> reported = {};    // The highest view of a report.
    std::map<consensus::Epoch, View> recoveries = {};  // The view of the lock with which it recovered.
};

struct History {
    consensus::ClusterContext context;
    bool byzantine = true;  // The fault model.
    // Returns true for a Byzantine host. Such a host has no events, and may have signed anything.
    std::function<bool(std::size_t host)> is_faulty;
    OnBreach on_breach;

    std::vector<EpochHistory> epochs = {};
    Headers headers = {};
    std::set<BlockRef> committed = {};           // The blocks that any correct replica has learned.
    std::map<std::size_t, Height> learned = {};  // The highest block that each host has learned.
    std::map<View, PrimaryChain> chains = {};
    std::map<std::size_t, Life> lives = {};  // By host number.

    [[nodiscard]] EpochHistory& epoch_of(View view) { return epochs.at(consensus::epoch_of(view).value); }
    [[nodiscard]] ReplicaInEpoch& replica(std::size_t host, View view) { return epoch_of(view).replicas[host]; }
    [[nodiscard]] bool has_learned(std::size_t host, const BlockRef& block) {
        return block.height <= learned[host] && committed.contains(block);
    }
    void check_entry(const Event& event, consensus::Epoch epoch) const;
};

}  // namespace loyal::sim::premises
