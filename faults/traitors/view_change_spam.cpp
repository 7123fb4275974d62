// The Byzantine behavior `view-change-spam`: on every tick, sends all peers a valid VIEW-CHANGE for one of the next
// views, and in the crash fault model also a pre-vote. These messages alone cause no view change, which needs requests
// from f+1 replicas (V1). But with f such replicas, a timeout at one correct replica is enough, so a brief delay can
// get a correct primary replaced.
//
// The behavior `usurp` tries to shorten the turns of the other primaries while it takes part normally. It complains
// about each of them (V1), and poses as a recovering replica just when that can end the view (A4).
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

using consensus::View;
using consensus::ViewChange;

class ViewChangeSpam final : public FaultModel {
 public:
    explicit ViewChangeSpam(const FaultContext& context)
        : context_(context), signer_(context_), watch_(context_), genesis_(context.membership.first_block()) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        watch_.sent(send.message);
        if (const auto* change = std::get_if<ViewChange>(&send.message)) {
            real_ = *change;
        }
        return one(std::move(send));
    }
    [[nodiscard]] TraitorActions tick(std::uint64_t) override {
        TraitorActions actions;
        // Cycle through the next n views, so that every replica is the primary of one of the requested views.
        const View wanted = watch_.entered().plus(1 + views_requested_++ % context_.membership.replicas.size());
        send_to_all(context_, demand(wanted), actions.sends);
        if (is_crash_model(context_)) {
            send_to_all(context_, consensus::PreVote{wanted}, actions.sends);
        }
        return actions;
    }

 private:
    // Builds a VIEW-CHANGE with the last lock that the core reported, or with no lock. Omitting a lock is provable
    // misbehavior (E4), but is also harmless.
    [[nodiscard]] ViewChange demand(View view) const {
        ViewChange message;
        message.lock = {consensus::LockView(), genesis_};
        message.last_prep = {View(0), genesis_};
        if (real_ && real_->lock.view.before(view) && real_->last_prep.view < view) {
            message = *real_;
        }
        message.new_view = view;
        message.voter = context_.self;
        return signer_.sign(std::move(message));
    }

    FaultContext context_;
    UnguardedSigner signer_;
    ViewWatch watch_;
    consensus::BlockRef genesis_;
    std::optional<ViewChange> real_;
    std::uint64_t views_requested_ = 0;
};

class Usurp final : public FaultModel {
 public:
    explicit Usurp(const FaultContext& context)
        : context_(context), watch_(context_), complaints_(2 * context.heartbeat_ms) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        watch_.sent(send.message);
        const auto* complaint = std::get_if<consensus::PreVote>(&send.message);
        if (complaint != nullptr && complaint->new_view <= watch_.entered()) {
            return {};  // It never withdraws a complaint.
        }
        return one(std::move(send));
    }
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override {
        if (view_ != watch_.entered()) {
            view_ = watch_.entered();
            recover_ms_ = now_ms + context_.recovery_rotation_ms -
                          std::min(context_.recovery_rotation_ms, early_heartbeats * context_.heartbeat_ms);
        }
        TraitorActions actions;
        if (watch_.leading()) {
            return actions;
        }
        if (complaints_.due(now_ms)) {
            // Every other complaint also asks to skip all primaries up to this replica.
            View wanted = watch_.entered().next();
            while (complained_ % 2 == 1 && !leads(context_, wanted)) {
                wanted = wanted.next();
            }
            ++complained_;
            send_to_all(context_, consensus::PreVote{wanted}, actions.sends);
        }
        if (recover_ms_ && now_ms >= *recover_ms_) {
            recover_ms_.reset();
            send_to_all(context_, consensus::Recover{now_ms | 1U}, actions.sends);
        }
        return actions;
    }

 private:
    // A replica counts as recovering for 12 heartbeat intervals. A RECOVER that is sent this early has therefore almost
    // expired when the view ends, and does not end the next view, which may be this replica's own.
    static constexpr std::uint64_t early_heartbeats = 11;

    FaultContext context_;
    ViewWatch watch_;
    Interval complaints_;
    std::uint64_t complained_ = 0;
    std::optional<View> view_;
    std::optional<std::uint64_t> recover_ms_;  // The time at which to send this view's RECOVER.
};

}  // namespace

const BehaviourKind traitors::view_change_spam{
    {"view-change-spam", "", "requests view changes continuously", "keeps calling for a new leader"},
    make<ViewChangeSpam>};

const BehaviourKind traitors::usurp{
    {"usurp", "", "complains about every other primary, and poses as recovering in order to end its turn early",
     "tries to cut the other leaders short"},
    make<Usurp>,
    nullptr,
    {"another replica's turn as primary"}};

}  // namespace loyal::faults
