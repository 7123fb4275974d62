// Determines the last block that a cluster may have committed, using only the replicas that survived a loss of quorum.
// It applies the rule by which a view change picks its starting block (protocol.md rule V4). The function is pure.
//
// The result is reliable if every possible quorum includes a correct survivor. That takes n-q+1 correct survivors, for
// n replicas and quorum size q. A committed block is then found in one of two ways:
// - If it was committed in two rounds of votes, the survivors' highest prepare certificate (lock) is for that block or
//   a descendant.
// - If it was committed in one round (the fast path), all survivors voted for it.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "base/result.h"
#include "consensus/messages.h"

namespace loyal::backup {

// The latest commits, locks and votes found on the surviving replicas. Their certificates have been verified.
struct Heads {
    // The blocks known to be committed, each with the view of its commit certificate. (They are not locks; the type
    // merely has the right fields.) The list always includes the genesis block.
    std::vector<consensus::Lock> commits;
    std::vector<consensus::Lock> locks;
    std::vector<consensus::Prepared> last_votes;  // The last prepare vote of each replica.
    // A block that has no certificate is restored only if at least this many surviving replicas cast their last vote
    // for that block or a descendant.
    std::size_t votes_needed = 1;
};
// Returns the parent of a block, or nullopt if no surviving replica has the block.
using ParentOf = std::function<std::optional<consensus::BlockRef>(const consensus::BlockRef&)>;

struct LastBlock {
    consensus::BlockRef certified;  // The highest block that has a commit certificate or a prepare certificate (lock).
    // The last block to restore. It is the highest certified block, or a descendant that enough surviving replicas
    // voted for.
    consensus::BlockRef voted;
    // False if this search may have missed committed blocks. That happens if a surviving replica last voted for a block
    // whose ancestry cannot be traced, because no survivor has one of the blocks on the way.
    bool is_sure = true;
};
[[nodiscard]] LastBlock last_block(const Heads& heads, const ParentOf& parent_of);

// A directory can claim a vote for any block. With an earlier time than its `parent`, such a block could replay expired
// requests, and with an earlier feature version it could evade the checks of a later one. Fails with Errc::unauthentic
// in those cases, and if the block's time is after `latest_ms`.
[[nodiscard]] Result<void> check_uncertified_header(const consensus::Header& header, const consensus::Header& parent,
                                                    std::uint64_t latest_ms);

}  // namespace loyal::backup
