// The Byzantine behavior `clock-lie`: shifts the replica's wall clock by a fixed offset. Its proposals carry
// timestamps in the past or future, and it considers the timestamps of other primaries out of bounds (H2). It reports
// the same wrong time to clients and in clock probes. Its readings are consistent with each other, so peers must
// exclude them with Marzullo's algorithm.
//
// The behavior `train-estimates` lies with the timing of the clock probes instead of their content, in order to
// distort its peers' estimates of the round trip and the rate (W1).
#include <limits>
#include <map>

#include "base/connection_estimate.h"
#include "faults/traitors/arguments.h"
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

std::uint64_t shifted(std::uint64_t time, std::int64_t by) {
    const auto size = static_cast<std::uint64_t>(by < 0 ? -by : by);
    if (by < 0) {
        return time > size ? time - size : 0;
    }
    return time > std::numeric_limits<std::uint64_t>::max() - size ? time : time + size;
}

class ClockLie final : public FaultModel {
 public:
    explicit ClockLie(std::int64_t offset_ms) : offset_ms_(offset_ms) {}

    [[nodiscard]] std::uint64_t wall_ms(std::uint64_t now) override { return shifted(now, offset_ms_); }
    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        const std::int64_t offset_us = offset_ms_ * 1'000;
        if (auto* probe = std::get_if<consensus::ClockProbe>(&send.message)) {
            probe->sent_us = shifted(probe->sent_us, offset_us);
        } else if (auto* answer = std::get_if<consensus::ClockAnswer>(&send.message)) {
            answer->received_us = shifted(answer->received_us, offset_us);
            answer->sent_us = shifted(answer->sent_us, offset_us);
            answer->system_us = answer->system_us == 0 ? 0 : shifted(answer->system_us, offset_us);
        }
        return one(std::move(send));
    }

 private:
    std::int64_t offset_ms_;
};

Result<std::unique_ptr<FaultModel>> make_clock_lie(const FaultContext&, const std::string& argument) {
    const auto offset_ms = TRY(parse_offset_ms(argument));
    return std::make_unique<ClockLie>(offset_ms);
}

// The replica pretends to be distant from some peers and near to others. For the first kind, it delays its responses to
// clock probes, to inflate their timeouts. For the second, it responds immediately and sends padded probes at full
// speed, but delays its votes, so that their timeouts are too short for a quorum that needs those votes.
class TrainEstimates final : public FaultModel {
 public:
    TrainEstimates(const FaultContext& context, std::string pose)
        : others_(others_of(context)),
          seed_(context.seed),
          vote_ms_(2 * context.heartbeat_ms),
          pose_(std::move(pose)) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        const bool is_distant = poses_as_distant(send.to);
        std::uint64_t delay_ms = 0;
        if (is_distant && std::holds_alternative<consensus::ClockAnswer>(send.message)) {
            delay_ms = 1 + mix(seed_ ^ now_ms_) % (ConnectionEstimate::round_trip_us_max / 1'000);
        } else if (!is_distant && std::holds_alternative<consensus::Vote>(send.message)) {
            delay_ms = vote_ms_;
        }
        if (delay_ms == 0 || held_.size() >= held_max) {
            return one(std::move(send));
        }
        held_.emplace(now_ms_ + delay_ms, std::move(send));
        return {};
    }
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override {
        now_ms_ = now_ms;
        TraitorActions actions;
        while (!held_.empty() && held_.begin()->first <= now_ms) {
            actions.sends.push_back(std::move(held_.extract(held_.begin()).mapped()));
        }
        if (padding_.due(now_ms)) {  // One peer at a time gets the whole uplink.
            if (const consensus::ReplicaIndex to = others_[padded_++ % others_.size()]; !poses_as_distant(to)) {
                actions.sends.push_back({to, consensus::ClockProbe{0, consensus::ClockProbe::padding_bytes_max}});
            }
        }
        return actions;
    }

 private:
    static constexpr std::size_t held_max = 4096;  // Beyond this, messages are sent without delay.
    // Without an argument, the poses differ between peers, and swap after the estimates have had time to settle.
    static constexpr std::uint64_t pose_ms = 10'000;

    [[nodiscard]] bool poses_as_distant(consensus::ReplicaIndex peer) const {
        return pose_.empty() ? (peer.value + now_ms_ / pose_ms) % 2 == 0 : pose_ == "distant";
    }

    std::vector<consensus::ReplicaIndex> others_;
    std::uint64_t seed_, vote_ms_;
    std::string pose_;
    std::uint64_t now_ms_ = 0, padded_ = 0;
    Interval padding_{250};
    std::multimap<std::uint64_t, PeerSend> held_;
};

Result<void> check_pose(const std::string& argument) {
    if (argument.empty() || argument == "distant" || argument == "near") {
        return {};
    }
    return fail(Errc::invalid_argument, "unknown mode " + faults::quoted(argument) + "; use distant or near");
}

Result<std::unique_ptr<FaultModel>> make_train_estimates(const FaultContext& context, const std::string& argument) {
    TRY(check_pose(argument));
    return std::make_unique<TrainEstimates>(context, argument);
}

}  // namespace

const BehaviourKind traitors::clock_lie{
    {"clock-lie", "OFFSET", "uses and reports a clock that is shifted by OFFSET, such as +10s or -1h",
     "lies about the time", "+10s"},
    make_clock_lie,
    check_offset};

const BehaviourKind traitors::train_estimates{
    {"train-estimates", "[distant|near]", "times its probes and votes so that peers misjudge its distance and its rate",
     "lies about its distance"},
    make_train_estimates,
    check_pose};

}  // namespace loyal::faults
