#include "faults/traitors/tools.h"

#include <algorithm>

#include "consensus/quorum.h"
#include "kvstore/operation/operation.h"

namespace loyal::faults {

using consensus::BlockPtr;
using consensus::BlockRef;
using consensus::Envelope;
using consensus::Header;
using consensus::ReplicaIndex;
using consensus::SignDomain;
using consensus::View;
using consensus::Vote;

bool is_crash_model(const FaultContext& context) {
    return context.membership.fault_model == consensus::FaultModel::crash;
}

bool leads(const FaultContext& context, View view) {
    return consensus::primary_of(view, context.membership.replicas.size()) == context.self;
}

std::vector<ReplicaIndex> others_of(const FaultContext& context) {
    std::vector<ReplicaIndex> others;
    for (std::size_t i = 0; i < context.membership.replicas.size(); ++i) {
        if (const ReplicaIndex id(static_cast<std::uint16_t>(i)); id != context.self) {
            others.push_back(id);
        }
    }
    return others;
}

void send_to_all(const FaultContext& context, const consensus::PeerMessage& message, std::vector<PeerSend>& out) {
    for (const ReplicaIndex to : others_of(context)) {
        out.push_back(PeerSend{to, message});
    }
}

consensus::Heartbeat announcement(consensus::Heartbeat beat, const consensus::Block& block) {
    if (beat.version_report == 0) {  // The core has sent no heartbeat yet. Peers would refuse a sender of version 0.
        beat.version_report = block.header.feature_version;
    }
    beat.entered = block.header.view;
    beat.promised = std::max(beat.promised, beat.entered);
    beat.prepared = block.header.height;
    beat.proposed = block.id;
    return beat;
}

// ---- UnguardedSigner

crypto::Signature UnguardedSigner::sign_as(const crypto::Signer& key, SignDomain domain, ByteView content) const {
    if (is_crash_model(context_)) {
        return {};
    }
    return key.sign(consensus::signed_bytes(context_.membership.context, domain, content));
}

Vote UnguardedSigner::sign(Vote vote) const {
    vote.signature = sign(SignDomain::vote, consensus::vote_content(vote));
    return vote;
}

consensus::ViewChange UnguardedSigner::sign(consensus::ViewChange message) const {
    message.signature = sign(SignDomain::view_change, consensus::view_change_content(message));
    return message;
}

consensus::NewView UnguardedSigner::sign(consensus::NewView message) const {
    message.signature = sign(SignDomain::new_view, consensus::new_view_content(message));
    return message;
}

BlockPtr UnguardedSigner::block(Header header, const std::vector<Envelope>& envelopes,
                                const crypto::Signer& key) const {
    auto body = std::make_shared<const Bytes>(consensus::make_body(envelopes));
    header.body_root = consensus::body_root_of(*body);
    header.body_bytes = static_cast<std::uint32_t>(body->size());
    header.envelopes = static_cast<std::uint32_t>(envelopes.size());
    const auto other_flags = static_cast<std::uint8_t>(header.flags & ~consensus::flag_empty);
    header.flags = envelopes.empty() ? static_cast<std::uint8_t>(other_flags | consensus::flag_empty) : other_flags;
    const auto& cluster = context_.membership.context;
    const crypto::Digest id = consensus::header_id(cluster, header);
    auto made = consensus::make_block(cluster, header, sign_as(key, SignDomain::propose, id.view()), std::move(body));
    return made ? *made : nullptr;
}

// ---- ViewWatch

void ViewWatch::sent(const consensus::PeerMessage& message) {
    if (const auto* beat = std::get_if<consensus::Heartbeat>(&message)) {
        entered_ = beat->entered;
    } else if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        entered_ = std::max(entered_, propose->block->header.view);
    } else if (const auto* vote = std::get_if<Vote>(&message)) {
        entered_ = std::max(entered_, vote->view);
    } else if (const auto* new_view = std::get_if<consensus::NewView>(&message)) {
        entered_ = std::max(entered_, new_view->view);
    }
}

// ---- Twins

BlockPtr Twins::of(const BlockPtr& block, const crypto::Signer& primary) {
    if (BlockPtr known = find(block->id)) {
        return known;
    }
    Header header = block->header;
    if (const BlockPtr parent = find(header.parent); parent && parent->header.view == header.view) {
        header.parent = parent->id;
    }
    std::vector<Envelope> envelopes = block->envelopes;
    change_(header, envelopes);
    BlockPtr twin = signer_.block(header, envelopes, primary);
    if (!twin || twin->id == block->id) {
        return nullptr;
    }
    if (order_.size() >= twins_max) {
        made_.erase(twins_.at(order_.front())->id);
        twins_.erase(order_.front());
        order_.pop_front();
    }
    twins_.emplace(block->id, twin);
    made_.emplace(twin->id, block->id);
    order_.push_back(block->id);
    return twin;
}

BlockPtr Twins::find(const crypto::Digest& block) const {
    const auto found = twins_.find(block);
    return found == twins_.end() ? nullptr : found->second;
}

BlockRef Twins::other(const BlockRef& block, View view) const {
    const BlockPtr twin = find(block.id);
    return twin && twin->header.view == view ? twin->ref() : block;
}

Vote Twins::retold(const Vote& vote) const {
    Vote twin = vote;
    twin.prep = other(vote.prep, vote.view);
    if (vote.has_commit()) {
        twin.com = other(vote.com, vote.view);
    }
    return twin == vote ? vote : signer_.sign(twin);
}

consensus::Blocks Twins::retold(consensus::Blocks answer) const {
    bool changed = false;
    for (BlockPtr& block : answer.blocks) {
        const bool covered =
            std::ranges::any_of(answer.headers, [&](const Header& header) { return header == block->header; });
        if (const BlockPtr twin = find(block->id); twin && !covered) {
            block = twin;
            changed = true;
        }
    }
    if (changed) {
        answer.prepare.reset();
    }
    return answer;
}

void retell(Header& header, std::vector<Envelope>& envelopes) {
    // Every twin's counter grows by one, so its timestamp is still strictly greater than its parent's (I11).
    header.hlc = consensus::Hlc(header.hlc.packed + 1);
    std::ranges::reverse(envelopes);
}

// Replicas reject an empty block that is not due (B5), so the primary fills the block with a read of its own.
void change_writes(const FaultContext& context, const crypto::Signer& primary, const Header& header,
                   std::vector<Envelope>& envelopes) {
    if (envelopes.size() != 1) {
        std::ranges::reverse(envelopes);
        return;
    }
    consensus::EnvelopeContent content;
    content.key = primary.public_key();
    content.session = consensus::SessionId(1);
    content.seq0 = consensus::Seq(header.height.value);
    content.count = 1;
    content.not_after = header.hlc;
    kvstore::Range read;
    read.begin = bytes_of("nothing");
    content.operations = kvstore::encode_operations({std::move(read)});
    const auto& cluster = context.membership.context;
    if (auto filler = consensus::make_parsed_envelope(content, cluster.cluster_id, cluster.epoch,
                                                      is_crash_model(context) ? nullptr : &primary)) {
        envelopes = {std::move(*filler)};
    }
}

}  // namespace loyal::faults
