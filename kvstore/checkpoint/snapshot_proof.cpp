#include "kvstore/checkpoint/snapshot_proof.h"

#include <utility>

#include "base/limits.h"
#include "crypto/canonical.h"

namespace loyal::kvstore {

Bytes encode_snapshot_proof(const SnapshotProof& proof) {
    crypto::CanonicalWriter out;
    out.raw(consensus::encode_header(proof.block)).digest(proof.root);
    out.number(static_cast<std::uint8_t>(proof.words.size()));
    for (const SnapshotProof::Word& word : proof.words) {
        out.number(word.replica.value).signature(word.signature);
    }
    return out.take();
}

Result<SnapshotProof> decode_snapshot_proof(ByteView bytes) {
    const auto malformed = [] { return fail(Errc::invalid_argument, "malformed snapshot proof"); };
    crypto::CanonicalReader in(bytes);
    SnapshotProof proof;
    const auto header = consensus::decode_header(in.raw(consensus::header_bytes));
    proof.root = in.digest();
    const auto words = in.number<std::uint8_t>();
    if (!header || !in.ok() || words > limits::replicas_max) {
        return malformed();
    }
    proof.block = *header;
    for (std::uint8_t i = 0; i < words && in.ok(); ++i) {
        const consensus::ReplicaIndex replica(in.number<std::uint16_t>());
        if (!proof.words.empty() && !(proof.words.back().replica < replica)) {
            return malformed();
        }
        proof.words.push_back({replica, in.signature()});
    }
    return in.finish() ? Result<SnapshotProof>(std::move(proof)) : malformed();
}

}  // namespace loyal::kvstore
