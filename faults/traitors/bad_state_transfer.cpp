// The Byzantine behavior `bad-state-transfer`: misleads replicas that are catching up. It claims to be far ahead, so
// that lagging replicas fetch from it, and then responds in one of three modes:
//   corrupt    sends blocks that were never committed, invalid certificates, or header chains with a gap;
//   withhold   sends no response, or only the proof without the blocks;
//   endless    keeps sending the same old blocks while claiming to have more.
// Without an argument it cycles through the modes. In the crash fault model peers are trusted, so a false block is
// accepted there.
#include <algorithm>
#include <array>

#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

using consensus::Blocks;
using consensus::Header;
using consensus::ReplicaIndex;

constexpr std::uint64_t claimed_heights = 1'000'000;
constexpr std::size_t repeats_max = 100;                             // unsolicited responses after each request
constexpr std::size_t repeated_bytes_max = std::size_t{256} << 10U;  // a larger response is not repeated
constexpr std::size_t chunks_at_once = 40;                           // copies sent per requested state chunk

enum class Way : std::uint8_t { corrupt, withhold, endless };

class BadStateTransfer final : public FaultModel {
 public:
    BadStateTransfer(const FaultContext& context, std::optional<Way> way)
        : context_(context), signer_(context_), way_(way), repeats_(context.membership.replicas.size()) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override;
    [[nodiscard]] bool from_peer(ReplicaIndex from, const consensus::PeerMessage& message) override;
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override;

 private:
    [[nodiscard]] Way next_way() {
        static constexpr std::array ways{Way::corrupt, Way::withhold, Way::endless};
        return way_.value_or(ways[answers_++ % ways.size()]);
    }
    [[nodiscard]] Blocks corrupted(Blocks answer);
    [[nodiscard]] std::vector<PeerSend> withheld(ReplicaIndex to, Blocks answer);
    [[nodiscard]] std::vector<PeerSend> endless(ReplicaIndex to, Blocks answer);
    // Handles a state-transfer chunk (S6): corrupts it, withholds it, reports it as unavailable or sends many copies.
    [[nodiscard]] std::vector<PeerSend> part_of_state(ReplicaIndex to, consensus::StateChunk chunk);

    FaultContext context_;
    UnguardedSigner signer_;
    std::optional<Way> way_;
    std::uint64_t answers_ = 0;
    std::uint64_t draws_ = 0;
    std::optional<Blocks> old_;         // the response that `endless` repeats
    std::vector<std::size_t> repeats_;  // remaining repeats per peer
};

std::vector<PeerSend> BadStateTransfer::to_peer(PeerSend send) {
    if (auto* beat = std::get_if<consensus::Heartbeat>(&send.message)) {
        beat->committed = beat->committed.plus(claimed_heights);
        beat->prepared = beat->prepared.plus(claimed_heights);
    } else if (auto* answer = std::get_if<Blocks>(&send.message)) {
        switch (next_way()) {
            case Way::corrupt: send.message = corrupted(std::move(*answer)); break;
            case Way::withhold: return withheld(send.to, std::move(*answer));
            case Way::endless: return endless(send.to, std::move(*answer));
        }
    } else if (auto* chunk = std::get_if<consensus::StateChunk>(&send.message)) {
        return part_of_state(send.to, std::move(*chunk));
    } else if (const auto* new_view = std::get_if<consensus::NewView>(&send.message);
               new_view != nullptr && new_view->leader != context_.self && next_way() != Way::endless) {
        return {};  // withhold a NEWVIEW that a peer requested
    }
    return one(std::move(send));
}

// Changes the last block, breaks the certificate or removes a header. The response stays well-formed, so only the
// receiver's checks can detect the change.
Blocks BadStateTransfer::corrupted(Blocks answer) {
    const std::uint64_t draw = mix(context_.seed ^ ++draws_) % 3;
    if (draw == 0 && answer.commit && !answer.commit->votes.empty()) {
        consensus::Vote& vote = answer.commit->votes.back();
        vote.signature.bytes[0] = static_cast<std::uint8_t>(vote.signature.bytes[0] ^ 1U);
    } else if (draw == 1 && answer.headers.size() > 2) {
        answer.headers.erase(answer.headers.begin() + 1);
    } else if (!answer.blocks.empty()) {
        const consensus::BlockPtr truth = answer.blocks.back();
        Header header = truth->header;
        std::vector<consensus::Envelope> envelopes = truth->envelopes;
        retell(header, envelopes);
        if (const auto lie = signer_.block(header, envelopes, context_.signer)) {
            answer.blocks.back() = lie;
            std::ranges::replace(answer.headers, truth->header, lie->header);
        }
    }
    return answer;
}

std::vector<PeerSend> BadStateTransfer::withheld(ReplicaIndex to, Blocks answer) {
    if (mix(context_.seed ^ ++draws_) % 2 == 0 || answer.headers.empty()) {
        return {};
    }
    answer.blocks.clear();
    answer.prepare.reset();
    return {PeerSend{to, std::move(answer)}};
}

std::vector<PeerSend> BadStateTransfer::endless(ReplicaIndex to, Blocks answer) {
    std::size_t bytes = 0;
    for (const auto& block : answer.blocks) {
        bytes += block->body->size();
    }
    if (!old_ && bytes <= repeated_bytes_max) {
        old_ = answer;
    }
    repeats_[to.value] = repeats_max;
    return old_ ? std::vector{PeerSend{to, *old_}} : std::vector<PeerSend>();
}

std::vector<PeerSend> BadStateTransfer::part_of_state(ReplicaIndex to, consensus::StateChunk chunk) {
    const std::uint64_t draw = mix(context_.seed ^ ++draws_);
    switch (next_way()) {
        case Way::corrupt:
            if (chunk.content != nullptr && !chunk.content->empty()) {
                Bytes content = *chunk.content;
                std::uint8_t& byte = content[draw % content.size()];
                byte = static_cast<std::uint8_t>(byte ^ 1U);
                chunk.content = std::make_shared<const Bytes>(std::move(content));
            }
            break;
        case Way::withhold:
            if (draw % 2 == 0) {
                return {};
            }
            chunk.available = false;
            chunk.content = std::make_shared<const Bytes>();
            break;
        case Way::endless: return std::vector<PeerSend>(chunks_at_once, PeerSend{to, chunk});
    }
    std::vector<PeerSend> out;
    out.push_back(PeerSend{to, std::move(chunk)});
    return out;
}

bool BadStateTransfer::from_peer(ReplicaIndex from, const consensus::PeerMessage& message) {
    if (std::holds_alternative<consensus::Fetch>(message) && way_.value_or(Way::endless) == Way::endless && old_) {
        repeats_[from.value] = repeats_max;
    }
    return true;
}

TraitorActions BadStateTransfer::tick(std::uint64_t) {
    TraitorActions actions;
    for (std::size_t i = 0; i < repeats_.size() && old_; ++i) {
        if (repeats_[i] > 0) {
            --repeats_[i];
            actions.sends.push_back(PeerSend{ReplicaIndex(static_cast<std::uint16_t>(i)), *old_});
        }
    }
    return actions;
}

Result<void> check_transfer(const std::string& argument) {
    if (argument == "corrupt" || argument == "withhold" || argument == "endless") {
        return {};
    }
    return fail(Errc::invalid_argument, faults::quoted(argument) + " is not corrupt, withhold or endless");
}

Result<std::unique_ptr<FaultModel>> make_bad_state_transfer(const FaultContext& context, const std::string& argument) {
    std::optional<Way> way;
    if (argument == "corrupt") {
        way = Way::corrupt;
    } else if (argument == "withhold") {
        way = Way::withhold;
    } else if (argument == "endless") {
        way = Way::endless;
    }
    return std::make_unique<BadStateTransfer>(context, way);
}

}  // namespace

const BehaviourKind traitors::bad_state_transfer{
    {"bad-state-transfer", "[corrupt|withhold|endless]",
     "sends corrupt, missing or endlessly repeated data to replicas that are catching up",
     "misleads replicas that catch up"},
    make_bad_state_transfer,
    check_transfer,
    {.event = "a replica that fetches blocks or state from it", .needs_straggler = true}};

}  // namespace loyal::faults
