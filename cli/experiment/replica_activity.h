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

namespace loyal::cli {

using ReplicaSet = std::set<MemberNumber>;

struct ReturnedResult {
    std::uint64_t request = 0, at_ms = 0;
    std::string digest, excerpt;
};

struct TraitorActivity {
    struct Action {
        std::string verb, subject, example;
        std::uint64_t count = 0, delay_ms = 0;
        ReplicaSet peers;
    };
    struct Version {
        std::string id, excerpt;
        ReplicaSet to;
    };
    struct FalseProposal {
        std::uint64_t view = 0, height = 0;
        std::string original;
        std::vector<Version> versions;
    };
    struct FalseResult {
        bool is_read = false;
        ReturnedResult sent, original;
    };

    std::string fault;
    std::vector<std::string> behaviours;
    std::uint64_t set_ms = 0, first_action_ms = 0;
    std::vector<Action> actions;
    std::vector<FalseProposal> false_proposals;
    std::vector<FalseResult> false_results;
};

struct ReplicaActivity {
    struct Slot {
        std::set<std::string> voted;
        std::string committed;  // Empty if the replica has committed no block at this height.
        std::uint64_t at_ms = 0;
    };
    struct Reaction {
        std::uint64_t count = 0, first_ms = 0, last_ms = 0;
        std::string reason;
    };

    std::uint64_t now_ms = 0, primary = 0, pending_writes = 0;
    std::string halted;
    std::map<std::uint64_t, Slot> heights;
    std::vector<ReturnedResult> results;
    std::map<std::pair<std::uint64_t, std::string>, Reaction> reactions;  // By peer and kind.
    std::optional<TraitorActivity> traitor;
};

// Returns nullopt if `text` is not such a response.
[[nodiscard]] std::optional<ReplicaActivity> parse_activity(std::string_view text, const ReplicaSet& members);

}  // namespace loyal::cli
