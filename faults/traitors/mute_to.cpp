// The Byzantine behavior `mute-to`: sends no messages to the selected peers and behaves correctly towards the rest.
// The affected peers must learn the cluster's progress from other replicas, and must not disrupt the cluster by
// repeatedly treating a working replica as failed.
#include "faults/traitors/arguments.h"
#include "faults/traitors/behaviours.h"

namespace loyal::faults {
namespace {

class MuteTo final : public FaultModel {
 public:
    explicit MuteTo(std::set<consensus::ReplicaIndex> muted_peers) : muted_peers_(std::move(muted_peers)) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        return muted_peers_.contains(send.to) ? std::vector<PeerSend>() : one(std::move(send));
    }

 private:
    std::set<consensus::ReplicaIndex> muted_peers_;
};

Result<std::unique_ptr<FaultModel>> make_mute_to(const FaultContext& context, const std::string& argument) {
    auto ids = TRY(ids_of(context, argument));
    return std::make_unique<MuteTo>(std::move(ids));
}

}  // namespace

const BehaviourKind traitors::mute_to{
    {"mute-to", "IDS", "sends nothing to these replicas", "stops talking to some replicas"}, make_mute_to, check_ids};

}  // namespace loyal::faults
