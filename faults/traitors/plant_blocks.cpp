// The Byzantine behavior `plant-blocks`: tries to fill its peers' memory with blocks that are never evicted. Some of
// its votes refer to an unknown block instead of the proposed one. A peer that fetches that block, to check whether the
// primary equivocated, receives a correctly signed block at a height that the chain will never reach.
#include <algorithm>
#include <deque>

#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

using consensus::BlockPtr;
using consensus::Vote;

constexpr std::size_t planted_max = 256;            // planted blocks kept for serving
constexpr std::uint64_t one_vote_in = 4;            // one in this many votes is for a planted block
constexpr std::uint64_t beyond_reach = 1ULL << 32;  // added to the height of the vote

class PlantBlocks final : public FaultModel {
 public:
    explicit PlantBlocks(const FaultContext& context) : context_(context), signer_(context_) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        auto* vote = std::get_if<Vote>(&send.message);
        if (vote == nullptr || mix(context_.seed ^ ++votes_) % one_vote_in != 0) {
            return one(std::move(send));
        }
        if (const BlockPtr block = make_block(vote->prep.height)) {
            vote->prep.id = block->id;
            if (vote->com.height == vote->prep.height) {
                vote->com = {};
            }
            *vote = signer_.sign(*vote);
        }
        return one(std::move(send));
    }
    [[nodiscard]] bool from_peer(consensus::ReplicaIndex from, const consensus::PeerMessage& message) override {
        const auto* fetch = std::get_if<consensus::Fetch>(&message);
        if (fetch == nullptr || fetch->what != consensus::Fetch::What::by_id) {
            return true;
        }
        consensus::Blocks answer;
        for (const BlockPtr& block : planted_) {
            if (std::ranges::contains(fetch->ids, block->id)) {
                answer.blocks.push_back(block);
            }
        }
        const bool is_mine = !answer.blocks.empty();
        if (is_mine) {
            answers_.push_back(PeerSend{from, std::move(answer)});
        }
        return !is_mine;
    }
    [[nodiscard]] TraitorActions tick(std::uint64_t) override {
        TraitorActions actions;
        actions.sends.swap(answers_);
        return actions;
    }

 private:
    // Fabricates a block in the first view in which this replica is primary, so that the block's signature is valid.
    [[nodiscard]] BlockPtr make_block(consensus::Height at) {
        consensus::Header header;
        header.view = consensus::View(context_.self.value);
        header.height = at.plus(beyond_reach + votes_);
        header.parent = crypto::digest_of("nowhere", view_of(std::to_string(votes_)));
        header.hlc = consensus::Hlc(votes_);
        BlockPtr block = signer_.block(header, {}, context_.signer);
        if (block) {
            planted_.push_back(block);
        }
        if (planted_.size() > planted_max) {
            planted_.pop_front();
        }
        return block;
    }

    FaultContext context_;
    UnguardedSigner signer_;
    std::uint64_t votes_ = 0;
    std::deque<BlockPtr> planted_;
    std::vector<PeerSend> answers_;
};

}  // namespace

const BehaviourKind traitors::plant_blocks{
    {"plant-blocks", "", "votes for fabricated blocks and serves them on request, to fill its peers' memory",
     "votes for made-up entries"},
    make<PlantBlocks>,
    nullptr,
    {"writes to vote on"}};

}  // namespace loyal::faults
