#include "consensus/culprit.h"

#include <algorithm>

#include "consensus/verifier.h"

namespace loyal::consensus {

// The view only says where to look first: a liar may sign in one epoch what names a view of another.
Result<Culprit> convict(const Membership& membership, const crypto::SignatureVerifier& signatures,
                        const Evidence& evidence) {
    const auto convict_in = [&](Epoch epoch) -> Result<Culprit> {
        const Membership then = membership.in(epoch);
        TRY(check_evidence(MessageVerifier(then, signatures), evidence));
        return Culprit{epoch, then.number_of(evidence.culprit), then.replicas[evidence.culprit.value]};
    };
    const auto subject = subject_of(evidence);
    const Epoch named = std::min(subject ? epoch_of(subject->view) : Epoch(), membership.epoch());
    auto culprit = convict_in(named);
    for (Epoch epoch; !culprit && epoch <= membership.epoch(); epoch = epoch.next()) {
        if (auto other = epoch == named ? culprit : convict_in(epoch)) {
            return other;
        }
    }
    return culprit;
}

}  // namespace loyal::consensus
