#include "consensus/membership.h"

#include <algorithm>
#include <set>

#include "consensus/verifier.h"
#include "crypto/canonical.h"

namespace loyal::consensus {
namespace {

std::vector<crypto::PublicKey> keys_of(const std::vector<Member>& members) {
    std::vector<crypto::PublicKey> keys;
    keys.reserve(members.size());
    for (const Member& member : members) {
        keys.push_back(member.key);
    }
    return keys;
}

void follow_epoch_certificates(Membership& membership) {
    const Epoch epoch(static_cast<std::uint32_t>(membership.handovers.size()));
    const Configuration& configuration = membership.configuration(epoch);
    membership.context.changes = epoch;
    membership.replicas = keys_of(configuration.members);
    membership.leavers = keys_of(membership.configuration(epoch.minus(1)).members_not_in(configuration));
    membership.window = configuration.window;
    membership.checkpoint_interval = configuration.checkpoint_interval;
}

}  // namespace

BlockRef Membership::first_block() const {
    return handovers.empty() ? genesis_block(context)
                             : BlockRef{handovers.back()->last.height, header_id(context, handovers.back()->last)};
}

CheckpointGrid Membership::grid() const {
    CheckpointGrid heights(handovers.empty() ? checkpoint_interval : founders->checkpoint_interval);
    for (const auto& epoch_certificate : handovers) {
        heights.change(epoch_certificate->last.height, epoch_certificate->decision.roster.checkpoint_interval);
    }
    return heights;
}

StateFormats Membership::state_formats() const {
    StateFormats formats = StateFormats::always(first_state_format);
    for (const auto& epoch_certificate : handovers) {
        if (!formats.tree_from && epoch_certificate->decision.roster.starts_tree) {
            formats.tree_from = epoch_certificate->last.height.next();
        }
    }
    return formats;
}

std::optional<Timers> Membership::agreed_timers(Epoch of) const {
    for (std::size_t count = std::min<std::size_t>(of.value, handovers.size()); count > 0; --count) {
        if (const std::optional<TimerChange>& change = handovers[count - 1]->decision.roster.timers) {
            return change->agreed;
        }
    }
    return std::nullopt;
}

ReplicaIndex Membership::index_of(const crypto::PublicKey& key) const {
    const auto member = std::ranges::find(replicas, key);
    const auto beyond = member == replicas.end() ? std::ranges::find(leavers, key) - leavers.begin() : 0;
    return ReplicaIndex(static_cast<std::uint16_t>(member - replicas.begin() + beyond));
}

std::optional<ReplicaIndex> Membership::index_of(MemberNumber number) const {
    for (ReplicaIndex index; index.value < replicas.size(); index = index.next()) {
        if (id_of(index) == number) {
            return index;
        }
    }
    return std::nullopt;
}

MemberNumber Membership::id_of(ReplicaIndex index) const {
    if (handovers.empty() || index.value >= first_learner()) {
        return MemberNumber{index.value};
    }
    return MemberNumber{index.value < replicas.size()
                            ? configuration().members[index.value].number
                            : configuration(epoch().minus(1)).member(leavers[index.value - replicas.size()])->number};
}

bool Membership::was_ever_member(const crypto::PublicKey& key) const {
    return founders->member(key) != nullptr || std::ranges::any_of(handovers, [&](const auto& each) {
               return each->decision.roster.member(key) != nullptr;
           });
}

Membership Membership::in(Epoch earlier) const {
    Membership then = *this;
    if (earlier < epoch()) {
        then.handovers.resize(earlier.value);
        follow_epoch_certificates(then);
    }
    return then;
}

Result<void> Membership::check(const EpochCertificate& epoch_certificate, const crypto::SignatureVerifier& signatures,
                               const Vouched& vouched) const {
    const auto& [last, decision, commit] = epoch_certificate;
    if (!founders || (last.flags & flag_last) == 0 || last.body_root != decision.id() ||
        epoch_of(last.view) != epoch() || last.height <= first_block().height) {
        return fail(Errc::unauthentic, "the epoch-change certificate's block does not end this epoch with that change");
    }
    TRY(check_successor(fault_model, configuration(), decision.roster));

    const crypto::Digest id = decision.roster.id();
    const Bytes approved = approval_bytes(context.cluster_id, id);
    std::set<crypto::PublicKey> approvers;
    for (const Approval& approval : decision.approvals) {
        if (configuration().approver(approval.key) != nullptr &&
            signatures.verify(approval.key, approved, approval.signature)) {
            approvers.insert(approval.key);
        }
    }
    const bool excused = configuration().approvals == 0 && (vouched.all || vouched.roster == id);
    if (approvers.size() < configuration().approvals_needed() && !excused) {
        return fail(Errc::unauthentic, "the epoch-change certificate does not have enough valid approvals");
    }

    if (fault_model == FaultModel::crash && !commit) {
        return {};
    }
    if (!commit || commit->kind != CertKind::commit || commit->target != last) {
        return fail(Errc::unauthentic, "the epoch-change certificate lacks a commit certificate for its block");
    }
    return MessageVerifier(*this, signatures).check_certificate(*commit);
}

void Membership::enter(std::shared_ptr<const EpochCertificate> checked) {
    handovers.push_back(std::move(checked));
    follow_epoch_certificates(*this);
}

Bytes Membership::epoch_certificates_from(Epoch from, std::size_t most) const {
    crypto::CanonicalWriter out;
    for (std::size_t i = from.value; i < handovers.size() && i - from.value < most; ++i) {
        out.sized(encode_epoch_certificate(*handovers[i]));
    }
    return out.take();
}

Result<void> Membership::learn(ByteView encoded, const crypto::SignatureVerifier& signatures, const Vouched& vouched) {
    for (crypto::CanonicalReader reader(encoded); reader.left() > 0;) {
        EpochCertificate epoch_certificate =
            TRY(decode_epoch_certificate(reader.sized(limits::epoch_certificate_bytes_max)));
        const Epoch ends = epoch_of(epoch_certificate.last.view);
        if (ends >= epoch()) {
            TRY(check(epoch_certificate, signatures, vouched));
            enter(std::make_shared<const EpochCertificate>(std::move(epoch_certificate)));
        } else if (handovers[ends.value]->last != epoch_certificate.last) {
            return fail(Errc::unauthentic, "epoch " + std::to_string(ends.value) +
                                               " ended with a different block than its certificate claims");
        }
    }
    return {};
}

}  // namespace loyal::consensus
