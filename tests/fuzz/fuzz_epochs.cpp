// Rosters as operators send them, handovers as strangers do, and the state's record of both: no input crashes a decoder
// or a check, and what is accepted re-encodes to the same bytes. Every signature holds here, so that what lies behind
// them is reached.
#include <algorithm>
#include <cstdlib>

#include "consensus/governance.h"
#include "consensus/verifier.h"
#include "crypto/identity.h"

namespace {

using namespace loyal;
using namespace loyal::consensus;

struct Credulous final : crypto::SignatureVerifier {
    [[nodiscard]] bool verify(const crypto::PublicKey&, ByteView, const crypto::Signature&) const override {
        return true;
    }
};

void expect(bool holds) {
    if (!holds) {
        std::abort();
    }
}

Membership founded(FaultModel model) {
    Membership membership;
    membership.fault_model = model;
    Configuration founders;
    founders.checkpoint_interval = membership.checkpoint_interval = 32;
    founders.approvers.push_back({"a", {}});
    for (std::uint8_t number = 0; number < 4; ++number) {
        membership.replicas.emplace_back().bytes.fill(number);
        founders.members.push_back({founders.unused_number++, "", membership.replicas.back(), {}});
    }
    membership.founders = std::make_shared<const Configuration>(std::move(founders));
    return membership;
}

// What replicas and clients rely on in any epoch that they can be led into.
void expect_sound(const Membership& membership) {
    expect(membership.quorum().is_sound());
    for (const Member& member : membership.configuration().members) {
        expect(membership.id_of(membership.index_of(member.key)) == member.number);
    }
    for (const crypto::PublicKey& key : membership.leavers) {
        expect(membership.id_of(membership.index_of(key)) < membership.configuration().unused_number);
    }
    const Height first = membership.first_block().height;
    expect(membership.grid().after(first) > first && membership.grid().has(membership.grid().after(first)));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    crypto::initialize();
    const ByteView bytes(data, size);
    if (const auto configuration = decode_configuration(bytes)) {
        expect(std::ranges::equal(encode_configuration(*configuration), bytes));
    }
    if (const auto governance = decode_governance(bytes)) {
        expect(std::ranges::equal(encode_governance(*governance), bytes));
    }
    auto epoch_certificate = decode_epoch_certificate(bytes);
    if (epoch_certificate) {
        expect(std::ranges::equal(encode_epoch_certificate(*epoch_certificate), bytes));
        epoch_certificate->last.body_root = epoch_certificate->decision.id();  // which no mutation finds
        if (epoch_certificate->commit) {
            epoch_certificate->commit->target = epoch_certificate->last;
        }
    }
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        Membership membership = founded(model);
        if (epoch_certificate && membership.check(*epoch_certificate, Credulous())) {
            membership.enter(std::make_shared<const EpochCertificate>(*epoch_certificate));
        }
        (void)membership.learn(bytes, Credulous());
        expect_sound(membership);
    }
    return 0;
}
