// The Byzantine behavior `last-minute`: follows the protocol but delays messages until just before the peers'
// timeouts. Votes and view-change messages are delayed by most of the minimum progress timeout. Responses are delayed
// by most of a heartbeat interval, until the requester is about to try another peer. Requests, heartbeats and clock
// probes are not delayed.
#include <algorithm>

#include "faults/traitors/arguments.h"
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

constexpr std::size_t late_messages_max = 4096;  // beyond this, messages are sent without delay

class LastMinute final : public FaultModel {
 public:
    LastMinute(const FaultContext& context, std::uint64_t patience_percent)
        : vote_ms_(context.progress_min_ms * patience_percent / 100),
          answer_ms_(context.heartbeat_ms * patience_percent / 100) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        std::uint64_t due_ms = now_ms_ + delay_of(send.message);
        if (std::holds_alternative<consensus::NewView>(send.message)) {
            new_view_ms_ = std::max(new_view_ms_, due_ms);
        } else if (std::holds_alternative<consensus::Propose>(send.message)) {
            due_ms = std::max(due_ms, new_view_ms_);  // peers would reject a proposal before its NEWVIEW
        }
        if (due_ms <= now_ms_ || held_.size() >= late_messages_max) {
            return one(std::move(send));
        }
        held_.emplace(due_ms, std::move(send));
        return {};
    }
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override {
        now_ms_ = now_ms;
        TraitorActions actions;
        while (!held_.empty() && held_.begin()->first <= now_ms) {
            actions.sends.push_back(std::move(held_.begin()->second));
            held_.erase(held_.begin());
        }
        return actions;
    }

 private:
    [[nodiscard]] std::uint64_t delay_of(const consensus::PeerMessage& message) const {
        const bool votes = std::holds_alternative<consensus::Vote>(message) ||
                           std::holds_alternative<consensus::ViewChange>(message) ||
                           std::holds_alternative<consensus::NewView>(message) ||
                           std::holds_alternative<consensus::PreVoteGrant>(message);
        const bool answers = std::holds_alternative<consensus::Blocks>(message) ||
                             std::holds_alternative<consensus::StateChunk>(message) ||
                             std::holds_alternative<consensus::RecoverAck>(message) ||
                             std::holds_alternative<consensus::Relay>(message);
        return votes ? vote_ms_ : answers ? answer_ms_ : 0;
    }

    std::uint64_t vote_ms_, answer_ms_;
    std::uint64_t now_ms_ = 0;
    std::uint64_t new_view_ms_ = 0;  // time at which the latest NEWVIEW is sent
    std::multimap<std::uint64_t, PeerSend> held_;
};

Result<std::unique_ptr<FaultModel>> make_last_minute(const FaultContext& context, const std::string& argument) {
    const std::uint64_t percent = TRY(parse_share_percent(argument));
    return std::make_unique<LastMinute>(context, percent);
}

}  // namespace

const BehaviourKind traitors::last_minute{
    {"last-minute", "[SHARE]", "delays its votes and responses by SHARE of the timeout", "answers at the last moment"},
    make_last_minute,
    check_share,
    {"a write to vote on"}};

}  // namespace loyal::faults
