#include "kvstore/transfer/serve_state.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "crypto/canonical.h"
#include "kvstore/transfer/tree_parts.h"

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

Result<Bytes> read_part(const Checkpoints& checkpoints, const StateRequest& request) {
    if (request.part == StatePart::records && checkpoints.format_at(request.checkpoint) == StateFormat::tree) {
        const KeptTree tree = TRY(checkpoints.tree(request.checkpoint));
        return read_tree_parts(tree, request.names, limits::state_chunk_bytes_max);
    }
    switch (request.part) {
        case StatePart::subtree:
            return checkpoints.subtree(request.checkpoint, request.index).map([](const auto& digests) {
                return encode_subtree(digests);
            });
        case StatePart::leaves: return read_leaves(checkpoints, request);
        case StatePart::records:
            return checkpoints.records(request.checkpoint, request.names, limits::state_chunk_bytes_max)
                .map([](const auto& records) { return encode_records(records); });
    }
    return fail(Errc::invalid_argument, "the state request names an unknown kind of part");
}

}  // namespace

consensus::StateChunk no_such_checkpoint(const StateRequest& request) {
    return {request.checkpoint, request.part, request.index, false, std::make_shared<const Bytes>()};
}

ServedPart serve_state_part(const Checkpoints& checkpoints, const StateRequest& request) {
    ServedPart served{no_such_checkpoint(request), std::nullopt};
    const bool in_range =
        request.part == StatePart::subtree ? request.index <= subtree_digests : request.index < buckets;
    if (!in_range) {
        return served;
    }
    Result<Bytes> content = read_part(checkpoints, request);
    if (!content) {
        if (content.error().code != Errc::not_found) {
            served.error = std::move(content.error());
        }
        return served;
    }
    if (content->size() <= limits::state_chunk_bytes_max + limits::state_record_bytes_max) {
        served.chunk.available = true;
        served.chunk.content = std::make_shared<const Bytes>(std::move(*content));
    }
    return served;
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
