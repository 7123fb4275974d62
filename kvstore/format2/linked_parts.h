// The encoding for the leaves of several buckets in a state transfer. state_digest.h has the encodings of the other
// parts. linked_parts.cpp also serves the parts of a checkpoint, as read_linked_part() in serve_state.h.
#pragma once

#include <vector>

#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

// Encodes the Merkle leaves of several hash buckets as the content of a StateChunk. Each bucket is written as a u32
// length followed by the output of encode_leaves().
[[nodiscard]] Bytes encode_buckets(const std::vector<std::vector<Leaf>>& leaves);
// Decodes the Merkle leaves of consecutive hash buckets from a state transfer response. The first bucket is number
// `first`, and there must be between 1 and `count_max` of them. Fails with Errc::invalid_argument on malformed input.
[[nodiscard]] Result<std::vector<std::vector<Leaf>>> decode_buckets(Bucket first, std::size_t count_max,
                                                                    ByteView bytes);

}  // namespace loyal::kvstore
