// A fixture for membership changes: four initial members, three approvers (two must agree by default), and helpers that
// sign approvals and certificates with their keys.
#pragma once

#include <algorithm>
#include <functional>

#include "consensus/governance.h"
#include "consensus/verifier.h"
#include "crypto/identity.h"
#include "sim/devices/sim_signer.h"

namespace loyal::consensus::test {

class Epochs {
 public:
    explicit Epochs(FaultModel model = FaultModel::byzantine, std::uint8_t approvals = 2) {
        crypto::initialize();
        membership.context.cluster_id = crypto::digest_of("test", view_of("epochs"));
        membership.fault_model = model;
        membership.checkpoint_interval = 32;
        Configuration founders;
        founders.previous = membership.context.cluster_id;
        founders.checkpoint_interval = 32;
        founders.approvals = approvals;
        while (founders.members.size() < 4) {
            founders.members.push_back({founders.unused_number++, "", membership.replicas.emplace_back(new_key()), {}});
        }
        for (const char* name : {"a", "b", "c"}) {
            founders.approvers.push_back({name, new_key()});
        }
        std::ranges::sort(founders.approvers, std::less<>(), &Approver::key);
        membership.founders = std::make_shared<const Configuration>(std::move(founders));
    }

    [[nodiscard]] crypto::PublicKey new_key() {
        const sim::SimSigner signer(signers_.size());
        signatures.learn(signer);
        return signers_.emplace(signer.public_key(), signer).first->first;
    }
    // Returns the next epoch's configuration, in which replica 2 has a new key.
    [[nodiscard]] Configuration next() {
        Configuration configuration = membership.configuration().successor();
        configuration.members.at(2).key = new_key();
        return configuration;
    }
    [[nodiscard]] Approval approval(const crypto::PublicKey& key, const Configuration& configuration) const {
        return {key, signers_.at(key).sign(approval_bytes(membership.context.cluster_id, configuration.id()))};
    }
    [[nodiscard]] crypto::Signature sign(const Membership& in, ReplicaIndex place, SignDomain domain,
                                         ByteView content) const {
        return signers_.at(in.replicas.at(place.value)).sign(signed_bytes(in.context, domain, content));
    }
    // Returns a certificate signed by the first q members of `in`, where q is the quorum size.
    [[nodiscard]] Certificate certificate(const Membership& in, CertKind kind, View view, const Header& target) const {
        Certificate made{kind, view, target, {}, {}};
        const BlockRef block{target.height, header_id(in.context, target)};
        for (ReplicaIndex voter; voter.value < in.quorum().q; voter = voter.next()) {
            Vote& vote = made.votes.emplace_back(Vote{view, block, block, voter, {}});
            vote.signature = sign(in, voter, SignDomain::vote, vote_content(vote));
        }
        return made;
    }
    // Returns an epoch-change certificate from the newest epoch's members. `edit` may alter the header before signing.
    [[nodiscard]] EpochCertificate epoch_certificate(Decision decision,
                                                     const std::function<void(Header&)>& edit = {}) const {
        EpochCertificate made{{}, std::move(decision), {}};
        made.last.view = first_view_of(membership.epoch());
        made.last.height = membership.first_block().height.plus(100);
        made.last.body_root = made.decision.id();
        made.last.flags = flag_last | flag_empty;
        if (edit) {
            edit(made.last);
        }
        if (membership.fault_model == FaultModel::byzantine) {
            made.commit = certificate(membership, CertKind::commit, made.last.view, made.last);
        }
        return made;
    }
    [[nodiscard]] Decision decision(const Configuration& configuration) const {
        const std::vector<Approver>& approvers = membership.configuration().approvers;
        return {configuration,
                {approval(approvers.at(0).key, configuration), approval(approvers.at(1).key, configuration)},
                {}};
    }
    void enter(const Configuration& configuration) {
        membership.enter(std::make_shared<const EpochCertificate>(epoch_certificate(decision(configuration))));
    }

    sim::SimVerifier signatures;
    Membership membership;

 private:
    std::map<crypto::PublicKey, sim::SimSigner> signers_;
};

}  // namespace loyal::consensus::test
