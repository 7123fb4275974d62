#include "consensus/any_epoch.h"

#include <algorithm>

#include "consensus/verifier.h"

namespace loyal::consensus {

Result<Membership> carried_epoch(const Membership& known, const crypto::SignatureVerifier& signatures,
                                 ByteView epoch_certificates) {
    Membership then = known.in(Epoch());
    const Vouched vouched{false, known.handovers.empty() ? crypto::Digest() : known.configuration(Epoch(1)).id()};
    if (const auto learnt = then.learn(epoch_certificates, signatures, vouched); !learnt) {
        return fail(Errc::unauthentic, "invalid epoch-change certificates: " + learnt.error().message);
    }
    if (!std::ranges::equal(then.epoch_certificates_from({}), epoch_certificates)) {
        return fail(Errc::unauthentic, "there must be exactly one epoch-change certificate per epoch");
    }
    for (std::size_t ended = 0; ended < std::min(then.handovers.size(), known.handovers.size()); ++ended) {
        if (then.handovers[ended]->last != known.handovers[ended]->last) {
            return fail(Errc::unauthentic,
                        "epoch " + std::to_string(ended) + " ended with a different block than its certificate claims");
        }
    }
    return then;
}

Result<void> check_within(const Membership& known, Epoch epoch, Height height) {
    if (epoch < known.epoch() && height > known.handovers[epoch.value]->last.height) {
        return fail(Errc::unauthentic, "the signature is from epoch " + std::to_string(epoch.value) +
                                           ", which had ended before block " + std::to_string(height.value));
    }
    return {};
}

// The view in the evidence only determines which epoch is tried first: a Byzantine replica can sign, in one epoch, a
// message that names a view of another epoch.
Result<Culprit> convict(const Membership& membership, const crypto::SignatureVerifier& signatures,
                        const Evidence& evidence) {
    const auto convict_in = [&](Epoch epoch) -> Result<Culprit> {
        const Membership then = membership.in(epoch);
        TRY(check_evidence(MessageVerifier(then, signatures), evidence));
        return Culprit{epoch, then.id_of(evidence.culprit), then.replicas[evidence.culprit.value]};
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
