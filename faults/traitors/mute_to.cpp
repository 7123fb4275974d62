// Selective omission: some peers hear nothing of it, the others hear everything. Those few must learn what happens from
// the rest, and must not take a working replica for a dead one so often that the cluster suffers.
#include "faults/traitors/arguments.h"
#include "faults/traitors/behaviours.h"

namespace loyal::faults {
namespace {

class MuteTo final : public FaultModel {
 public:
    explicit MuteTo(std::set<consensus::ReplicaId> unheard) : unheard_(std::move(unheard)) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        return unheard_.contains(send.to) ? std::vector<PeerSend>() : one(std::move(send));
    }

 private:
    std::set<consensus::ReplicaId> unheard_;
};

Result<std::unique_ptr<FaultModel>> make_mute_to(const FaultContext& context, const std::string& argument) {
    auto ids = TRY(ids_of(context, argument));
    return std::make_unique<MuteTo>(std::move(ids));
}

}  // namespace

const BehaviourKind traitors::mute_to{
    {"mute-to", "IDS", "sends nothing to these replicas", "will not talk to somebody"}, make_mute_to, check_ids};

}  // namespace loyal::faults
