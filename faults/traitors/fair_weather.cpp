// The Byzantine behavior `fair-weather`: participates only while it is not needed. It follows the protocol while all
// other replicas are healthy. As soon as one of them is silent, lagging or changing views, so that a quorum may depend
// on this replica, it sends only heartbeats.
#include <algorithm>

#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

constexpr std::uint64_t needs_help_blocks = 32;  // more than the lag that stale heartbeats alone can suggest
constexpr std::uint64_t lost_heartbeats = 12;

class FairWeather final : public FaultModel {
 public:
    explicit FairWeather(const FaultContext& context)
        : silence_ms_(context.heartbeat_ms * lost_heartbeats), others_(others_of(context)) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        if (const auto* beat = std::get_if<consensus::Heartbeat>(&send.message)) {
            own_ = *beat;
            return one(std::move(send));
        }
        return somebody_needs_help() ? std::vector<PeerSend>() : one(std::move(send));
    }
    [[nodiscard]] bool from_peer(consensus::ReplicaIndex from, const consensus::PeerMessage& message) override {
        if (const auto* beat = std::get_if<consensus::Heartbeat>(&message)) {
            peers_[from] = {*beat, now_ms_};
        }
        return true;
    }
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override {
        now_ms_ = now_ms;
        return {};
    }

 private:
    struct Peer {
        consensus::Heartbeat last_heartbeat;
        std::uint64_t last_received_ms = 0;
    };
    [[nodiscard]] bool somebody_needs_help() const {
        return std::ranges::any_of(others_, [this](consensus::ReplicaIndex id) {
            const auto peer = peers_.find(id);
            if (peer == peers_.end()) {
                return now_ms_ > silence_ms_;
            }
            const consensus::Heartbeat& last_heartbeat = peer->second.last_heartbeat;
            return last_heartbeat.promised > last_heartbeat.entered || last_heartbeat.entered < own_.entered ||
                   last_heartbeat.committed.plus(needs_help_blocks) < own_.committed ||
                   now_ms_ - peer->second.last_received_ms > silence_ms_;
        });
    }

    std::uint64_t silence_ms_;
    std::vector<consensus::ReplicaIndex> others_;
    std::uint64_t now_ms_ = 0;
    consensus::Heartbeat own_;
    std::map<consensus::ReplicaIndex, Peer> peers_;
};

}  // namespace

const BehaviourKind traitors::fair_weather{
    {"fair-weather", "", "stops participating whenever another replica is lagging, silent or changing views",
     "quits when it is needed"},
    make<FairWeather>,
    nullptr,
    {"another replica that is silent, lagging or changing views"}};

}  // namespace loyal::faults
