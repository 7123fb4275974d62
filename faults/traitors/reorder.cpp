// The Byzantine behavior `reorder`, a form of front-running: as primary, the replica holds envelopes for one heartbeat
// interval and proposes them in reverse order of arrival. A client that observes another client's request can thus be
// served first. This violates no guarantee and leaves no evidence: no request is lost, concurrent requests have no
// defined order, and the real-time order of completed requests is preserved.
#include <algorithm>

#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

using Admitted = crypto::Verified<consensus::Envelope>;

constexpr std::size_t envelopes_held_max = 256;  // at this many, the envelopes are released early

class Reorder final : public FaultModel {
 public:
    explicit Reorder(const FaultContext& context) : context_(context), watch_(context_) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        watch_.sent(send.message);
        return one(std::move(send));
    }
    [[nodiscard]] std::vector<Admitted> submit(Admitted envelope) override {
        if (!watch_.leading()) {
            return one(std::move(envelope));
        }
        held_.push_back(std::move(envelope));
        return held_.size() >= envelopes_held_max ? release() : std::vector<Admitted>();
    }
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override {
        TraitorActions actions;
        if (held_.empty()) {
            since_ms_.reset();
        } else if (!since_ms_) {
            since_ms_ = now_ms;
        } else if (now_ms - *since_ms_ >= context_.heartbeat_ms || !watch_.leading()) {
            actions.submissions = release();
        }
        return actions;
    }

 private:
    [[nodiscard]] std::vector<Admitted> release() {
        since_ms_.reset();
        std::vector<Admitted> late_first = std::exchange(held_, {});
        std::ranges::reverse(late_first);
        return late_first;
    }

    FaultContext context_;
    ViewWatch watch_;
    std::vector<Admitted> held_;  // in the order of arrival
    std::optional<std::uint64_t> since_ms_;
};

}  // namespace

const BehaviourKind traitors::reorder{
    {"reorder", "", "as primary, proposes requests in reverse order of arrival", "lets late requests jump the queue"},
    make<Reorder>,
    nullptr,
    {"a write", true}};

}  // namespace loyal::faults
