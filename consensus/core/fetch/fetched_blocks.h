// FetchedBlocks buffers the blocks above the committed height that a lagging replica cannot use yet (protocol rule
// N10). It holds two kinds, each within its own memory limit:
// - Certified blocks, which a commit certificate covers. Their headers can be known before their bodies.
// - Proposals, which only a primary has signed. They save fetching a body once its certified header has arrived.
//
// If a limit is exceeded, the highest blocks are dropped, so a peer cannot displace the blocks that are needed first.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "consensus/messages.h"

namespace loyal::consensus {

class FetchedBlocks {
 public:
    // The limits on the total size of the bodies and on the number of blocks, for each of the two kinds.
    static constexpr std::size_t bytes_max = std::size_t{32} << 20U;
    static constexpr std::uint64_t heights_max = 4096;

    struct Certified {
        Header header;
        crypto::Digest id;
        BlockPtr block;                          // Null until the body has arrived.
        std::optional<Certificate> certificate;  // Set if a response ended with this block.
    };
    // Returns the block with this ID if the replica has it elsewhere in memory, or null.
    using Lookup = std::function<BlockPtr(const crypto::Digest&)>;

    // Adds the certified headers of a verified response, and their bodies.
    void add_certified(const ClusterContext& context, const Blocks& response, const Lookup& known);
    // Adds a block without a certificate. It replaces another block at its height only if `replaces` is true.
    void add_proposal(const BlockPtr& block, bool replaces);
    // Drops the blocks up to the new committed height, and ignores such blocks from then on.
    void committed(Height height);
    // Drops the proposals above `base`, because a new view starts from that height.
    void drop_proposals_above(Height base);

    // These two functions return null if the buffer has no block of that kind at `height`.
    [[nodiscard]] const Certified* certified(Height height) const;
    [[nodiscard]] BlockPtr proposal(Height height) const;
    // Returns the height of the highest certified header, or the committed height if there is none.
    [[nodiscard]] Height top() const { return certified_.empty() ? committed_ : certified_.rbegin()->first; }
    [[nodiscard]] bool within_bounds() const;

 private:
    void set_body(Certified& entry, BlockPtr block);
    void drop_proposal(std::map<Height, BlockPtr>::iterator at);

    Height committed_;
    std::map<Height, Certified> certified_;
    std::map<Height, BlockPtr> proposals_;
    std::size_t certified_bytes_ = 0, proposal_bytes_ = 0;
};

}  // namespace loyal::consensus
