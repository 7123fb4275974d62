// Forgets at every restart what it must never forget: what it voted for, what it locked, what it promised. It still
// knows which view it was in and what was executed, so it takes part at once, may vote for another block of the same
// view, and tells the next view change that it locked nothing (pitfalls 2, 3 and 10: why votes and promises are durable
// before they leave).
#include "faults/traitors/behaviours.h"

namespace loyal::faults {
namespace {

class Amnesia final : public FaultModel {
 public:
    explicit Amnesia(const FaultContext& context) : genesis_(context.membership.first_block()) {}

    void recovered(consensus::Recovered& recovered) override {
        if (recovered.fresh) {
            return;
        }
        consensus::VotingState& voting = recovered.voting;
        voting.promised = voting.entered;
        voting.leading = -1;
        voting.prep = {voting.entered, recovered.new_view ? recovered.new_view->base.block : genesis_};
        voting.lock = {consensus::LockView(), genesis_};
        recovered.lock_certificate.reset();
        recovered.view_change.reset();
    }

 private:
    consensus::BlockRef genesis_;
};

}  // namespace

const BehaviourKind traitors::amnesia{{"amnesia", "", "forgets its votes and promises at every restart",
                                       "forgets its votes at a restart", "", Special::acts_at_restart},
                                      make<Amnesia>};

}  // namespace loyal::faults
