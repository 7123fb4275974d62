#include "replica/node/serve_committed.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace loyal::replica {
namespace {

std::size_t weight(const consensus::Block& block) {
    return block.body->size() + 512;
}

// The requested blocks were truncated (S5). Returns the newest checkpoint's proof, from which the requester can start a
// state transfer (S6).
Result<consensus::Blocks> newest_proof(const kvstore::ConsensusLog& log) {
    auto proof = TRY(log.checkpoint_proof(log.newest_checkpoint()));
    consensus::Blocks blocks;
    blocks.checkpoint = std::move(proof);
    return blocks;
}

// Reads the range with at most `blocks_max` bodies. The log limits bodies only by size, and always reads the first one.
// Unless the size limit is small, the headers are therefore read first, to find the size of the requested bodies.
Result<kvstore::CommittedRange> read_limited(const kvstore::ConsensusLog& log, const consensus::ServeCommitted& request,
                                             std::size_t bytes_max) {
    constexpr std::size_t small_bytes = 512U << 10U;
    const bool is_direct = request.blocks_max > 1 && bytes_max <= small_bytes;
    auto range = TRY(log.committed_range(request.from, request.top, is_direct ? bytes_max : 1));
    const std::size_t count = std::min<std::size_t>(request.blocks_max, range.headers.size());
    if (!is_direct && count > 1) {
        std::size_t bytes = 0;
        for (std::size_t i = 0; i < count; ++i) {
            bytes += range.headers[i].body_bytes + consensus::header_bytes;
        }
        range = TRY(log.committed_range(request.from, request.top, std::min(bytes, bytes_max)));
    }
    range.blocks.resize(std::min<std::size_t>(range.blocks.size(), request.blocks_max));
    return range;
}

}  // namespace

Result<consensus::Blocks> read_committed(const kvstore::ConsensusLog& log, const consensus::ServeCommitted& request) {
    if (std::max(request.from, consensus::Height(1)) < log.first_height()) {
        return newest_proof(log);
    }
    const std::size_t bytes_max = std::clamp<std::size_t>(request.bytes_max, 1, limits::fetch_bytes_max);
    auto range = TRY(read_limited(log, request, bytes_max));
    consensus::Blocks blocks;
    blocks.headers = std::move(range.headers);
    blocks.commit = std::move(range.certificate);
    blocks.blocks = std::move(range.blocks);
    const consensus::Height reached = blocks.headers.empty() ? request.from.minus(1) : blocks.headers.back().height;
    const auto continues = [&](const consensus::BlockPtr& block) { return block->header.height == reached.next(); };
    if (reached < request.top && std::ranges::none_of(request.tail.blocks, continues)) {
        return blocks;  // The peer needs more committed blocks before it can use the uncommitted tail.
    }
    blocks.prepare = request.tail.prepare;
    if (blocks.blocks.size() < blocks.headers.size()) {
        return blocks;
    }
    std::size_t bytes = 0;
    for (const consensus::BlockPtr& block : blocks.blocks) {
        bytes += weight(*block);
    }
    for (const consensus::BlockPtr& block : request.tail.blocks) {
        if (block->header.height <= reached) {
            continue;
        }
        bytes += weight(*block);
        if (bytes > bytes_max && !blocks.blocks.empty()) {
            break;
        }
        blocks.blocks.push_back(block);
    }
    return blocks;
}

}  // namespace loyal::replica
