// Does all its work and denies it: no rule of the protocol reads what a heartbeat says of its sender, but operators are
// told by it who works with whom.
#include "faults/traitors/behaviours.h"

namespace loyal::faults {
namespace {

class PlayDead final : public FaultModel {
 public:
    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        if (auto* beat = std::get_if<consensus::Heartbeat>(&send.message)) {
            beat->hears = 0;
            beat->part = static_cast<std::uint32_t>(consensus::Part::none);
        }
        return one(std::move(send));
    }
};

}  // namespace

const BehaviourKind traitors::play_dead{
    {"play-dead", "", "does its part, and tells the others that it takes none and hears nobody", "pretends to be ill"},
    make<PlayDead>};

}  // namespace loyal::faults
