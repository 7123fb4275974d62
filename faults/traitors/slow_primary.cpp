// The Byzantine behavior `slow-primary`: as primary, the replica proposes as slowly as the timeouts allow (see
// Aardvark, NSDI'09, and Prime, DSN'08). It delays each proposal by most of the progress timeout but sends heartbeats
// on time. To keep peers from obtaining the block earlier, it also delays its votes for the block and omits the block
// from heartbeats and fetch responses.
//
// The behavior `announce-blocks` withholds its blocks in the same way, but announces each one immediately, as a
// correct primary does with a large block (H2). The block follows late or never.
#include <algorithm>
#include <array>
#include <deque>

#include "faults/traitors/arguments.h"
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

using consensus::Height;

constexpr std::size_t messages_held_max = 4096;  // beyond this, the oldest messages are sent early

class SlowPrimary : public FaultModel {
 public:
    SlowPrimary(const FaultContext& context, std::uint64_t delay_percent)
        : context_(context), delay_ms_(context.progress_min_ms * delay_percent / 100) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override;
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override;

 protected:
    void set_delay(std::uint64_t delay_ms) { delay_ms_ = delay_ms; }
    void drop_held() { held_.clear(); }
    // Returns the lowest block whose proposal is still being held back, or null.
    [[nodiscard]] const consensus::Block* lowest_held() const;

 private:
    struct Held {
        std::uint64_t due_ms;
        PeerSend send;
    };
    [[nodiscard]] std::vector<PeerSend> hold(PeerSend send, std::uint64_t due_ms);
    void conceal(consensus::Blocks& answer, Height from) const;

    FaultContext context_;
    std::uint64_t delay_ms_;
    std::uint64_t now_ms_ = 0;
    std::deque<Held> held_;
};

const consensus::Block* SlowPrimary::lowest_held() const {
    for (const Held& held : held_) {
        if (const auto* propose = std::get_if<consensus::Propose>(&held.send.message)) {
            return propose->block.get();
        }
    }
    return nullptr;
}

std::vector<PeerSend> SlowPrimary::hold(PeerSend send, std::uint64_t due_ms) {
    std::vector<PeerSend> out;
    if (held_.size() >= messages_held_max) {
        out.push_back(std::move(held_.front().send));
        held_.pop_front();
    }
    held_.push_back({due_ms, std::move(send)});
    return out;
}

void SlowPrimary::conceal(consensus::Blocks& answer, Height from) const {
    std::erase_if(answer.blocks, [&](const consensus::BlockPtr& block) {
        return block->header.height >= from && leads(context_, block->header.view);
    });
    if (answer.prepare && answer.prepare->target.height >= from) {
        answer.prepare.reset();
    }
}

std::vector<PeerSend> SlowPrimary::to_peer(PeerSend send) {
    if (const auto* propose = std::get_if<consensus::Propose>(&send.message);
        propose != nullptr && delay_ms_ > 0 && leads(context_, propose->block->header.view)) {
        return hold(std::move(send), now_ms_ + delay_ms_);
    }
    if (lowest_held() == nullptr) {
        return one(std::move(send));
    }
    const Height concealed = lowest_held()->header.height;
    if (auto* beat = std::get_if<consensus::Heartbeat>(&send.message)) {
        beat->prepared = std::min(beat->prepared, concealed.minus(1));
        beat->proposed = {};
    } else if (auto* answer = std::get_if<consensus::Blocks>(&send.message)) {
        conceal(*answer, concealed);
    } else if (const auto* vote = std::get_if<consensus::Vote>(&send.message);
               vote != nullptr && leads(context_, vote->view) && vote->prep.height >= concealed) {
        return hold(std::move(send), held_.back().due_ms);  // send the vote after its block
    }
    return one(std::move(send));
}

TraitorActions SlowPrimary::tick(std::uint64_t now_ms) {
    // If the fault was set on a running replica, messages held before the first tick get their delay from that tick.
    if (now_ms_ == 0) {
        for (Held& held : held_) {
            held.due_ms += now_ms;
        }
    }
    now_ms_ = now_ms;
    TraitorActions actions;
    while (!held_.empty() && held_.front().due_ms <= now_ms) {
        actions.sends.push_back(std::move(held_.front().send));
        held_.pop_front();
    }
    return actions;
}

class AnnounceBlocks final : public SlowPrimary {
 public:
    AnnounceBlocks(const FaultContext& context, bool never_sends)
        : SlowPrimary(context, 0), progress_ms_(context.progress_min_ms), never_sends_(never_sends) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        const auto* propose = std::get_if<consensus::Propose>(&send.message);
        if (propose == nullptr) {
            if (const auto* beat = std::get_if<consensus::Heartbeat>(&send.message)) {
                follow(beat->entered);
                last_ = *beat;
            }
            std::vector<PeerSend> out = SlowPrimary::to_peer(std::move(send));
            auto* beat = out.empty() ? nullptr : std::get_if<consensus::Heartbeat>(&out.back().message);
            if (beat != nullptr && lowest_held() != nullptr) {
                *beat = announcement(last_, *lowest_held());
            }
            return out;
        }
        const consensus::Header& header = propose->block->header;
        follow(header.view);
        // The delays lie below the progress timeout, near it, and beyond the age at which a block counts as late.
        static constexpr std::array<std::uint64_t, 4> percents{50, 80, 120, 400};
        constexpr std::uint64_t day_ms = 86'400'000;
        const std::uint64_t percent = percents.at(mix(header.view.value ^ header.height.value / 4) % percents.size());
        set_delay(never_sends_ ? day_ms : progress_ms_ * percent / 100);
        PeerSend first{send.to, announcement(last_, *propose->block)};
        std::vector<PeerSend> out = SlowPrimary::to_peer(std::move(send));
        out.push_back(std::move(first));
        return out;
    }

 private:
    void follow(consensus::View view) {
        if (view > view_) {
            view_ = view;
            drop_held();
        }
    }

    std::uint64_t progress_ms_;
    bool never_sends_;
    consensus::View view_;
    consensus::Heartbeat last_;  // The latest heartbeat of the unmodified consensus core.
};

Result<void> check_announcement(const std::string& argument) {
    if (argument.empty() || argument == "late" || argument == "never") {
        return {};
    }
    return fail(Errc::invalid_argument, "unknown mode " + faults::quoted(argument) + "; use late or never");
}

Result<std::unique_ptr<FaultModel>> make_announce_blocks(const FaultContext& context, const std::string& argument) {
    TRY(check_announcement(argument));
    return std::make_unique<AnnounceBlocks>(context, argument == "never");
}

Result<std::unique_ptr<FaultModel>> make_slow_primary(const FaultContext& context, const std::string& argument) {
    const std::uint64_t percent = TRY(parse_share_percent(argument));
    return std::make_unique<SlowPrimary>(context, percent);
}

}  // namespace

const BehaviourKind traitors::slow_primary{
    {"slow-primary", "[SHARE]", "as primary, delays each proposal by SHARE of the progress timeout",
     "leads as slowly as it dares"},
    make_slow_primary,
    check_share,
    {"a write", true}};

const BehaviourKind traitors::announce_blocks{
    {"announce-blocks", "[late|never]", "as primary, announces each block immediately, but sends it late or never",
     "promises blocks and holds them back"},
    make_announce_blocks,
    check_announcement,
    {"a write", true}};

}  // namespace loyal::faults
