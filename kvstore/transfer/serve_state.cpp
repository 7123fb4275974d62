#include "kvstore/transfer/serve_state.h"

#include <utility>

#include "base/limits.h"
#include "kvstore/transfer/tree_parts.h"

namespace loyal::kvstore {
namespace {

using consensus::StatePart;
using consensus::StateRequest;

Result<Bytes> read_part(const Checkpoints& checkpoints, const StateRequest& request) {
    if (request.part == StatePart::records && checkpoints.format_at(request.checkpoint) == StateFormat::tree) {
        const KeptTree tree = TRY(checkpoints.tree(request.checkpoint));
        return read_tree_parts(tree, request.names, limits::state_chunk_bytes_max);
    }
    return read_linked_part(checkpoints, request);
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

}  // namespace loyal::kvstore
