// The Byzantine behavior `play-dead`: participates normally, but its heartbeats claim that it is not participating and
// receives nothing from its peers. The protocol ignores these heartbeat fields, so the attack targets only the status
// and health reports that operators see.
#include <utility>

#include "faults/traitors/behaviours.h"

namespace loyal::faults {
namespace {

class PlayDead final : public FaultModel {
 public:
    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        if (auto* beat = std::get_if<consensus::Heartbeat>(&send.message)) {
            beat->hears = 0;
            beat->part = std::to_underlying(consensus::Part::none);
        }
        return one(std::move(send));
    }
};

}  // namespace

const BehaviourKind traitors::play_dead{
    {"play-dead", "", "participates normally, but reports in its heartbeats that it is inactive and isolated",
     "pretends to be ill"},
    make<PlayDead>};

}  // namespace loyal::faults
