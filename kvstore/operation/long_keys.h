// A long key is a key, range bound, lock name or permission prefix of more than limits::key_bytes_max bytes. Only state
// format 3 supports long keys, up to limits::tree_key_bytes_max bytes. The codecs accept them regardless of the format,
// so clients and replicas apply the limit of format 2 with the functions here. All of them are pure.
#pragma once

#include <algorithm>
#include <string>

#include "base/limits.h"
#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

// limits::envelope_bytes_max is part of block validity, so it does not grow with the keys. It still fits a put of the
// largest value with the longest key and the longest lock name in its fence.
static_assert(limits::envelope_overhead_bytes_max + limits::operation_overhead_bytes_max +
                  2 * limits::tree_key_bytes_max + limits::value_bytes_max <=
              limits::envelope_bytes_max);
static_assert(limits::operation_overhead_bytes_max + 3 * limits::tree_key_bytes_max <= limits::roomless_bytes_max,
              "a full disk accepts any single delete, including its range end and its fence");
static_assert(limits::tree_key_bytes_max + limits::value_bytes_max + 256 <= limits::range_bytes_max,
              "any item fits a page");
static_assert(limits::watch_run_bytes_max + 2 * limits::value_bytes_max + limits::tree_key_bytes_max + (256U << 10) <=
              limits::frame_bytes_max);
static_assert(limits::grants_per_client_max * (limits::tree_key_bytes_max + 3) + 256 <= limits::state_record_bytes_max);

// Returns by how many bytes `key` exceeds the limit of format 2. The limits on work and memory allow for keys up to
// that limit, and count these bytes in addition. The result is 0 for every key in format 2, so its outcomes do not
// depend on them.
[[nodiscard]] inline std::size_t excess_bytes(ByteView key) {
    return std::max(key.size(), limits::key_bytes_max) - limits::key_bytes_max;
}

// Returns what overwriting or deleting a key counts toward limits::replaced_bytes_max and limits::replaced_block_bytes.
// The history keeps a copy of the key, even if the operation is a short range delete.
[[nodiscard]] inline std::size_t replaced_size(ByteView key, ByteView value) {
    return excess_bytes(key) + value.size();
}
// Returns the additional work units (kvstore/state/work_meter.h) for looking up, visiting or writing `key`.
[[nodiscard]] inline std::uint64_t long_key_units(ByteView key) {
    return excess_bytes(key) / 1024;
}

// Returns the size of the longest key, range bound, lock name or prefix, including those in nested transactions.
[[nodiscard]] std::size_t longest_key_bytes(const Operation& operation);
[[nodiscard]] std::size_t longest_key_bytes(const Query& query);
template <class Request>
[[nodiscard]] bool has_long_key(const Request& request) {
    return longest_key_bytes(request) > limits::key_bytes_max;
}

// Shortens the bounds of [begin, end) to at most `key_bytes_max` bytes, such that the range still contains the same
// keys of up to that size. An empty `end` means no upper bound.
void shorten_bounds(Bytes& begin, Bytes& end, std::size_t key_bytes_max = limits::key_bytes_max);
// Shortens all range bounds to the limit of format 2, which does not change the result in that format. Long single
// keys, lock names and prefixes remain.
void shorten_bounds(Operation& operation);
void shorten_bounds(Query& query);

// Returns the error message for a key that is longer than any format allows. `what` names it, such as "lock name".
[[nodiscard]] std::string explain_oversized_key(std::string_view what, std::size_t bytes);
// Returns the error message for a long key in format 2.
[[nodiscard]] std::string explain_long_key(std::size_t bytes);

}  // namespace loyal::kvstore
