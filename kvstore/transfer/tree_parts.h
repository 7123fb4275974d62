// The parts in which a state of format 3 is transferred: the nodes of its Merkle tree, and the versions that the leaves
// refer to (protocol rule S6). A version is one change of one key, including the value. A STATE-REQUEST of kind
// `records` lists the names of parts, and its response has their contents in the same order:
//
//   name of a node      1 u8 | level u8 | number of records before the node u64 | zeros, big-endian
//   name of a version   2 u8 | revision u64 | part u32 | zeros, big-endian
//   response            request ID u64 | (content u32+bytes)*
//
// The field `part` is not a part of a transfer: it is ChangeId::part, which numbers the changes within one revision.
// A node is sent as NodeView::body(), which omits the numbers under which a replica stores the node's children.
//
// The requester puts a tag into StateRequest::index, and the response repeats it so that the two can be matched. Tags
// are reused, for example after a restart, so the response also has the request's ID, a hash of the requested names.
#pragma once

#include <vector>

#include "consensus/messages.h"
#include "kvstore/checkpoint/tree_checkpoints.h"

namespace loyal::kvstore {

// Reuses the 16-byte name type of STATE-REQUEST. Despite "Leaf", it names any node or version here.
using TreePartName = consensus::LeafName;

// The level by which the root is named, because a replica that fetches a tree does not know its height yet.
inline constexpr std::size_t root_level = 255;
[[nodiscard]] TreePartName name_of_node(std::size_t level, std::uint64_t records_before);
// The names of versions sort like their IDs.
[[nodiscard]] TreePartName name_of_version(const ChangeId& id);
[[nodiscard]] bool names_node(const TreePartName& name);

// A part that a state transfer needs, with the digest by which its parent commits to it.
struct TreePart {
    TreePartName name{};
    crypto::Digest digest;
};
// Returns true if `content`, which may come from a faulty peer, is that part.
[[nodiscard]] bool is_content_of(const TreePart& part, ByteView content);

// Returns the ID of a request for `names`: the first 8 bytes of H("tree-request", names).
[[nodiscard]] std::uint64_t tree_request_id(const std::vector<TreePartName>& names);
// Returns true if `response` states that it belongs to a request with another ID.
[[nodiscard]] bool is_for_another_request(ByteView response, std::uint64_t request_id);

// Builds a response with as many of the parts as fit into `bytes_max`, but at least one. Fails with Errc::not_found if
// the tree has no part of one of these names, which says nothing about the health of the local state.
[[nodiscard]] Result<Bytes> read_tree_parts(const KeptTree& tree, const std::vector<TreePartName>& names,
                                            std::size_t bytes_max);
// Returns the contents in a response, or nullopt if it is malformed, is empty or has more than `count_max` of them.
[[nodiscard]] std::optional<std::vector<ByteView>> decode_tree_parts(ByteView response, std::size_t count_max);

}  // namespace loyal::kvstore
