#include "consensus/messages.h"

#include <algorithm>
#include <array>
#include <utility>

#include "crypto/canonical.h"

namespace loyal::consensus {

Bytes signed_bytes(const ClusterContext& context, SignDomain domain, ByteView body) {
    crypto::CanonicalWriter writer(4 + 1 + 32 + 4 + body.size());
    return writer.raw(view_of("LKV1"))
        .number(static_cast<std::uint8_t>(domain))
        .digest(context.cluster_id)
        .number(context.epoch.value + (domain == SignDomain::submit ? 0 : context.changes.value))
        .raw(body)
        .take();
}

BlockRef genesis_block(const ClusterContext& context) {
    crypto::CanonicalWriter writer;
    writer.digest(context.cluster_id).number(context.epoch.value);
    return {Height(0), crypto::digest_of("genesis", writer.view())};
}

crypto::Digest body_root_of(ByteView body) {
    return crypto::digest_of("body", body);
}

const Header* header_of_base(const ClusterContext& context, const NewView& message) {
    const auto is_base = [&](const Header& header) {
        return header.height == message.base.block.height && header_id(context, header) == message.base.block.id;
    };
    if (message.certificate && is_base(message.certificate->target)) {
        return &message.certificate->target;
    }
    const auto found = std::ranges::find_if(message.headers, is_base);
    return found == message.headers.end() ? nullptr : &*found;
}

const char* name_of(const PeerMessage& message) {
    static constexpr std::array<const char*, std::variant_size_v<PeerMessage>> names = {
        "PROPOSE", "VOTE",    "VIEW-CHANGE", "NEW-VIEW",       "RELAY",       "HEARTBEAT",
        "FETCH",   "BLOCKS",  "PRE-VOTE",    "PRE-VOTE-GRANT", "CLOCK-PROBE", "CLOCK-ANSWER",
        "ECHO",    "RECOVER", "RECOVER-ACK", "STATE-REQUEST",  "STATE-CHUNK"};
    return names.at(message.index());
}

Result<BlockPtr> make_block(const ClusterContext& context, const Header& header, const crypto::Signature& signature,
                            SharedBytes body) {
    if (header.height.value == 0) {
        return fail(Errc::invalid_argument, "block has height 0, which is reserved for the genesis block");
    }
    if (header.feature_version > feature_version_newest) {
        return fail(Errc::invalid_argument, "block uses cluster feature version " +
                                                std::to_string(header.feature_version) +
                                                ", which requires a newer release");
    }
    const bool is_bound = (header.flags & flag_last) != 0 ? body->empty() : body_root_of(*body) == header.body_root;
    if (body->size() != header.body_bytes || !is_bound) {
        return fail(Errc::corrupted, "block body does not match its header");
    }
    auto envelopes = TRY(parse_body(body));
    const bool marked_empty = (header.flags & flag_empty) != 0;
    if (envelopes.size() != header.envelopes || envelopes.empty() != marked_empty) {
        return fail(Errc::corrupted, "block body does not have the number of envelopes that its header declares");
    }
    auto block = std::make_shared<Block>();
    block->header = header;
    block->signature = signature;
    block->body = std::move(body);
    block->id = header_id(context, header);
    block->envelopes = std::move(envelopes);
    return BlockPtr(std::move(block));
}

}  // namespace loyal::consensus
