#include "faults/mutation/repair.h"

#include <algorithm>

#include "consensus/quorum.h"
#include "consensus/receipt.h"
#include "faults/traitors/tools.h"
#include "kvstore/tree/read_result.h"

namespace loyal::faults::mutation {
namespace {

using consensus::SignDomain;

class Repairer {
 public:
    Repairer(const FaultContext& context, Repair extent) : context_(context), all_(extent == Repair::everything) {}

    void visit(const Field& field) const {
        visit_as<consensus::Envelope, consensus::Block>(field);
        if (all_) {
            visit_as<consensus::Vote, consensus::ViewChange, consensus::NewView, consensus::EpochCertificate,
                     wire::OutcomeReply, wire::ReadReply, wire::ReceiptAnswer, kvstore::SignedRoot, kvstore::SignedGap,
                     kvstore::SnapshotProof>(field);
        }
    }

 private:
    template <class... T>
    void visit_as(const Field& field) const {
        ((field_as<T>(field) != nullptr ? fix(*field_as<T>(field)) : void()), ...);
    }

    // Leaves the signature as it is if the key is not held.
    void sign(crypto::Signature& signature, consensus::ReplicaIndex signer, SignDomain domain, ByteView content) const {
        if (const crypto::Signer* key = key_of(context_, signer)) {
            signature = UnguardedSigner(context_).sign_as(*key, domain, content);
        }
    }

    // Replicas sign envelopes too, during a membership change.
    void fix(consensus::Envelope& envelope) const {
        const consensus::ClusterContext& cluster = context_.membership.context;
        const crypto::Signer* key = all_ ? key_of(context_, context_.membership.index_of(envelope.key)) : nullptr;
        Bytes bytes =
            consensus::make_envelope({envelope.key, envelope.session, envelope.seq0, envelope.count, envelope.not_after,
                                      envelope.ack_low, Bytes(envelope.operations.begin(), envelope.operations.end())},
                                     cluster.cluster_id, cluster.epoch, key);
        const std::size_t signature_at = bytes.size() - envelope.signature.bytes.size();
        if (key == nullptr) {
            std::ranges::copy(envelope.signature.bytes, bytes.data() + signature_at);
        }
        if (!all_) {
            std::ranges::copy(envelope.client.bytes, bytes.begin());
        }
        if (std::ranges::equal(bytes, envelope.bytes)) {
            return;
        }
        const std::size_t operations_bytes = envelope.operations.size();
        envelope.owner = std::make_shared<const Bytes>(std::move(bytes));
        envelope.bytes = *envelope.owner;
        envelope.operations = envelope.bytes.subspan(signature_at - operations_bytes, operations_bytes);
        if (auto parsed = consensus::parse_envelope(envelope.owner)) {
            envelope = std::move(*parsed);
        }
    }

    void fix(consensus::Block& block) const {
        consensus::Header& header = block.header;
        block.body = std::make_shared<const Bytes>(consensus::make_body(block.envelopes));
        if (all_ && (header.flags & consensus::flag_last) == 0) {
            header.body_root = consensus::body_root_of(*block.body);
            header.body_bytes = static_cast<std::uint32_t>(block.body->size());
            header.envelopes = static_cast<std::uint32_t>(block.envelopes.size());
            header.flags = static_cast<std::uint8_t>(block.envelopes.empty() ? header.flags | consensus::flag_empty
                                                                             : header.flags & ~consensus::flag_empty);
        }
        block.id = consensus::header_id(context_.membership.context, header);
        if (all_) {
            sign(block.signature, consensus::primary_of(header.view, context_.membership.replicas.size()),
                 SignDomain::propose, block.id.view());
        }
    }

    void fix(consensus::Vote& vote) const {
        sign(vote.signature, vote.voter, SignDomain::vote, consensus::vote_content(vote));
    }
    void fix(consensus::ViewChange& change) const {
        sign(change.signature, change.voter, SignDomain::view_change, consensus::view_change_content(change));
    }
    void fix(consensus::NewView& view) const {
        sign(view.signature, view.leader, SignDomain::new_view, consensus::new_view_content(view));
    }
    static void fix(consensus::EpochCertificate& epoch_certificate) {
        const bool certified = epoch_certificate.commit && epoch_certificate.commit->target == epoch_certificate.last;
        epoch_certificate.last.body_root = epoch_certificate.decision.id();
        if (certified) {
            epoch_certificate.commit->target = epoch_certificate.last;
        }
    }

    static void fix(wire::OutcomeReply& reply) {
        if (reply.outcome) {
            reply.outcome->seq = reply.seq;  // the encoding carries `seq` only once
            reply.digest = kvstore::outcome_digest(*reply.outcome);
        }
    }
    static void fix(wire::ReadReply& reply) {
        if (reply.result) {
            reply.digest = kvstore::read_digest(*reply.result);
        }
    }
    void fix(wire::ReceiptAnswer& answer) const {
        const kvstore::Receipt& receipt = answer.receipt;
        if (const auto digest = kvstore::executed_digest_of(receipt)) {
            sign(answer.signature, context_.self, SignDomain::receipt,
                 consensus::receipt_content({{receipt.outcome.height, receipt.block_id}, *digest, context_.self}));
        }
    }
    void fix(kvstore::SignedRoot& root) const {
        sign(root.signature, root.replica, SignDomain::state_root, kvstore::root_content(root.root, root.replica));
    }
    void fix(kvstore::SignedGap& gap) const {
        sign(gap.signature, gap.statement.replica, SignDomain::state_gap, kvstore::gap_content(gap.statement));
    }
    void fix(kvstore::SnapshotProof& proof) const {
        for (kvstore::SnapshotProof::Word& word : proof.words) {
            sign(word.signature, word.replica, SignDomain::state_root,
                 kvstore::root_content(proof.state(), word.replica));
        }
    }

    const FaultContext& context_;
    bool all_;
};

}  // namespace

const crypto::Signer* key_of(const FaultContext& context, consensus::ReplicaIndex replica) {
    if (replica == context.self) {
        return &context.signer;
    }
    const auto found = context.accomplices.find(replica);
    return found == context.accomplices.end() ? nullptr : found->second.get();
}

void relink(const FaultContext& context, Draft& draft, const consensus::Header& before,
            const consensus::Header& after) {
    const consensus::ClusterContext& cluster = context.membership.context;
    std::vector<std::pair<consensus::Header, consensus::Header>> changed{{before, after}};
    // Bounded, because an edit can make a header its own ancestor.
    for (std::size_t next = 0; next < changed.size() && next < draft.fields().size(); ++next) {
        const auto [from, to] = changed[next];
        const consensus::BlockRef old_ref{from.height, consensus::header_id(cluster, from)};
        const consensus::BlockRef new_ref{to.height, consensus::header_id(cluster, to)};
        for (const Field& field : draft.fields()) {
            if (auto* ref = field_as<consensus::BlockRef>(field); ref != nullptr && *ref == old_ref) {
                *ref = new_ref;
            } else if (auto* header = field_as<consensus::Header>(field); header != nullptr && *header == from) {
                *header = to;
            } else if (header != nullptr && header->parent == old_ref.id) {
                changed.emplace_back(*header, *header);
                header->parent = changed.back().second.parent = new_ref.id;
            }
        }
    }
}

void repair(const FaultContext& context, Draft& draft, Repair extent) {
    const Repairer repairer(context, extent);
    // Backwards, so that the parts of a field are final before the field is hashed or signed.
    std::for_each(draft.fields().rbegin(), draft.fields().rend(), [&](const Field& field) { repairer.visit(field); });
}

}  // namespace loyal::faults::mutation
