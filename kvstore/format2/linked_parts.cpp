#include "kvstore/format2/linked_parts.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "crypto/canonical.h"
#include "kvstore/transfer/serve_state.h"

namespace loyal::kvstore {
namespace {

using consensus::StatePart;
using consensus::StateRequest;

Result<Bytes> read_leaves(const Checkpoints& checkpoints, const StateRequest& request) {
    std::vector<std::vector<Leaf>> groups;
    std::size_t bytes = 0;
    const Bucket end = std::min<Bucket>(request.index + request.count, buckets);
    for (Bucket bucket = request.index; bucket < end; ++bucket) {
        auto leaves = TRY(checkpoints.leaves(request.checkpoint, bucket));
        bytes += leaves.size() * sizeof(Leaf) + 8;
        if (!groups.empty() && bytes > limits::state_chunk_bytes_max) {
            break;
        }
        groups.push_back(std::move(leaves));
    }
    return encode_buckets(groups);
}

}  // namespace

Result<Bytes> read_linked_part(const Checkpoints& checkpoints, const StateRequest& request) {
    switch (request.part) {
        case StatePart::subtree:
            return checkpoints.subtree(request.checkpoint, request.index).transform([](const auto& digests) {
                return encode_subtree(digests);
            });
        case StatePart::leaves: return read_leaves(checkpoints, request);
        case StatePart::records:
            return checkpoints.records(request.checkpoint, request.names, limits::state_chunk_bytes_max)
                .transform([](const auto& records) { return encode_records(records); });
    }
    return fail(Errc::invalid_argument, "the state request names an unknown kind of part");
}

Bytes encode_buckets(const std::vector<std::vector<Leaf>>& leaves) {
    crypto::CanonicalWriter writer;
    for (const std::vector<Leaf>& bucket : leaves) {
        writer.sized(encode_leaves(bucket));
    }
    return writer.take();
}

Result<std::vector<std::vector<Leaf>>> decode_buckets(Bucket first, std::size_t count_max, ByteView bytes) {
    std::vector<std::vector<Leaf>> groups;
    crypto::CanonicalReader reader(bytes);
    while (reader.ok() && reader.left() > 0 && groups.size() < count_max) {
        const ByteView group = reader.sized(reader.left());
        if (!reader.ok()) {
            break;
        }
        auto leaves = TRY(decode_leaves(first + static_cast<Bucket>(groups.size()), group));
        groups.push_back(std::move(leaves));
    }
    if (!reader.finish() || groups.empty()) {
        return fail(Errc::invalid_argument, "malformed list of bucket leaves");
    }
    return groups;
}

}  // namespace loyal::kvstore
