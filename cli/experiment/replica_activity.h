// A replica's response to the admin command `activity` (replica/activity/), as typed values. The replica is not
// trusted: lists and texts are bounded, texts are escaped, and unknown replica IDs are dropped. Times are those of the
// replica's system clock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cli/terminal/replica_numbers.h"

namespace loyal::cli {

using ReplicaSet = std::set<MemberNumber>;

// A result that the replica sent to a client.
struct ReturnedResult {
    std::uint64_t request = 0, at_ms = 0;  // An ID of the request that is the same on all replicas; when it replied.
    std::string digest, excerpt;           // The result's short hash, and a readable part of it (may be empty).
};

struct TraitorActivity {
    // A tally of one kind of misbehavior.
    struct Action {
        // `verb` is what the replica did ("withheld", "altered"), and `subject` to what ("client write", or a kind of
        // message). `example` describes one instance, and may be empty.
        std::string verb, subject, example;
        std::uint64_t count = 0, delay_ms = 0;  // `delay_ms` is the longest delay, for the verb "delayed".
        ReplicaSet peers;
    };
    // One of the blocks that the replica proposed for the same view and height, and its recipients.
    struct Version {
        std::string id, excerpt;  // The block's short hash, and a readable part of its content (may be empty).
        ReplicaSet to;
    };
    struct FalseProposal {
        std::uint64_t view = 0, height = 0;
        std::string original;  // The short hash of the block that a correct replica would have sent.
        std::vector<Version> versions;
    };
    struct FalseResult {
        bool is_read = false;
        ReturnedResult sent, original;  // The falsified result, and the correct one.
    };

    std::string fault;
    std::vector<std::string> behaviours;
    std::uint64_t set_ms = 0, first_action_ms = 0;  // When the fault was set, and when it first acted (0 if never).
    std::vector<Action> actions;
    std::vector<FalseProposal> false_proposals;
    std::vector<FalseResult> false_results;
};

// The bits that `loyal disk rot` has flipped, and what the replica has found and repaired since the first.
struct RotActivity {
    std::uint64_t state_bits = 0, log_bits = 0;
    std::uint64_t state_corruptions = 0, state_repairs = 0, log_repairs = 0;
    std::string finding;  // Describes the latest corruption of the state.
};

struct ReplicaActivity {
    struct Slot {
        std::set<std::string> voted;
        std::string committed;    // Empty if the replica has committed no block at this height.
        std::uint64_t at_ms = 0;  // When the replica committed the block, or 0.
    };
    // A tally of one kind of response to one peer, such as "rejected", "banned" or "replaced" (as primary).
    struct Reaction {
        std::uint64_t count = 0, first_ms = 0, last_ms = 0;
        std::string reason;
    };

    std::uint64_t now_ms = 0, primary = 0, pending_writes = 0;
    std::string halted;  // The reason why the replica's consensus core has halted. Empty if it has not.
    std::map<std::uint64_t, Slot> heights;
    std::vector<ReturnedResult> results;
    std::map<std::pair<std::uint64_t, std::string>, Reaction> reactions;  // By peer and kind.
    std::optional<TraitorActivity> traitor;
    std::optional<RotActivity> rot = {};
};

// Returns nullopt if `text` is not such a response.
[[nodiscard]] std::optional<ReplicaActivity> parse_activity(std::string_view text, const ReplicaSet& members);

}  // namespace loyal::cli
