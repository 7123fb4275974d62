// The Byzantine behavior `replay`: resends old messages from any view, both its own and those received from peers, to
// random peers. It keeps a uniform sample of all messages since the fault was set (reservoir sampling; Vitter,
// TOMS'85), so messages from old views can reappear however long it runs.
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

constexpr std::size_t kept_max = 256;
constexpr std::size_t kept_bytes_max = std::size_t{64} << 10U;  // larger messages are not kept
constexpr std::size_t sends_per_tick = 4;

std::size_t bytes_of_blocks(const std::vector<consensus::BlockPtr>& blocks) {
    std::size_t bytes = 0;
    for (const auto& block : blocks) {
        bytes += block->body->size();
    }
    return bytes;
}

std::size_t size_of(const consensus::PeerMessage& message) {
    if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        return propose->block->body->size();
    }
    if (const auto* relay = std::get_if<consensus::Relay>(&message)) {
        return relay->envelope.owner ? relay->envelope.owner->size() : 0;
    }
    const auto* answer = std::get_if<consensus::Blocks>(&message);
    return answer == nullptr ? 0 : bytes_of_blocks(answer->blocks);
}

// Skips heartbeats and clock probes, which are frequent and harmless to replay, and oversized messages.
bool is_worth_it(const consensus::PeerMessage& message) {
    return !std::holds_alternative<consensus::Heartbeat>(message) &&
           !std::holds_alternative<consensus::ClockProbe>(message) &&
           !std::holds_alternative<consensus::ClockAnswer>(message) && size_of(message) <= kept_bytes_max;
}

class Replay final : public FaultModel {
 public:
    explicit Replay(const FaultContext& context) : context_(context) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        keep(send.message);
        return one(std::move(send));
    }
    [[nodiscard]] bool from_peer(consensus::ReplicaIndex, const consensus::PeerMessage& message) override {
        keep(message);
        return true;
    }
    [[nodiscard]] TraitorActions tick(std::uint64_t) override {
        TraitorActions actions;
        const auto others = others_of(context_);
        for (std::size_t i = 0; i < sends_per_tick && !kept_.empty(); ++i) {
            actions.sends.push_back(PeerSend{others[draw() % others.size()], kept_[draw() % kept_.size()]});
        }
        return actions;
    }

 private:
    [[nodiscard]] std::uint64_t draw() { return mix(context_.seed ^ ++draws_); }
    void keep(const consensus::PeerMessage& message) {
        if (!is_worth_it(message)) {
            return;
        }
        ++seen_;
        if (kept_.size() < kept_max) {
            kept_.push_back(message);
        } else if (const std::uint64_t at = draw() % seen_; at < kept_max) {
            kept_[at] = message;
        }
    }

    FaultContext context_;
    std::vector<consensus::PeerMessage> kept_;
    std::uint64_t seen_ = 0;
    std::uint64_t draws_ = 0;
};

}  // namespace

const BehaviourKind traitors::replay{
    {"replay", "", "resends old messages, both its own and those of other replicas", "repeats old messages"},
    make<Replay>,
    nullptr,
    {"a write, whose messages it can repeat"}};

}  // namespace loyal::faults
