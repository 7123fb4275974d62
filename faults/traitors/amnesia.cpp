// The Byzantine behavior `amnesia`: at every restart, the replica discards its votes, its lock and its promises. It
// keeps its view and its executed state, so it rejoins immediately. It may then vote for a second block in the same
// view, and it reports no lock in the next view change. This shows why votes and promises must be durable before they
// are sent (pitfalls 2, 3 and 10 in docs/internals/protocol/pitfalls.md).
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

const BehaviourKind traitors::amnesia{{"amnesia", "", "discards its votes, lock and promises at every restart",
                                       "forgets its votes at a restart", "", Special::acts_at_restart},
                                      make<Amnesia>,
                                      nullptr,
                                      {"a restart after it has voted"}};

}  // namespace loyal::faults
