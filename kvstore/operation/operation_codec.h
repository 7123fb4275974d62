// Constants and helpers shared by the encoders and decoders of operations and results. Private to kvstore/.
#pragma once

#include "base/assert.h"
#include "base/limits.h"
#include "crypto/canonical.h"
#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

enum class OperationKind : std::uint8_t {
    put = 1,
    erase = 2,
    compare_and_set = 3,
    range = 4,
    txn = 5,
    lease_grant = 6,
    lease_revoke = 7,
    lease_keep_alive = 8,
    lock_acquire = 9,
    lock_release = 10,
    compact = 11,
    lease_query = 12,
    lock_query = 13,
    client_add = 14,
    client_remove = 15,
    right_grant = 16,
    right_revoke = 17,
    client_query = 18,
    snapshot_take = 19,
    members_step = 20,
    members_query = 21,
    usage_query = 22,
    right_suspend = 23,
    guest_limit = 24,
    proposal_step = 25,
    approval_query = 26,
    proposal_query = 27,
    share_query = 28,
    prefix_encryption = 29,
};

inline constexpr std::uint8_t put_has_lease = 1;
inline constexpr std::uint8_t put_has_ttl = 2;
inline constexpr std::uint8_t has_fence = 4;  // Flag of a put, delete or compare-and-set: it carries a fencing token.
inline constexpr std::uint8_t delete_has_end = 1;
inline constexpr std::uint8_t cas_has_expect = 1;
inline constexpr std::uint8_t cas_has_value = 2;
inline constexpr std::uint8_t range_has_end = 1;
inline constexpr std::uint8_t range_reverse = 2;
inline constexpr std::uint8_t range_keys_only = 4;
inline constexpr std::uint8_t range_count_only = 8;
inline constexpr std::uint8_t range_has_revision = 16;
inline constexpr std::uint8_t range_has_time = 32;
inline constexpr std::uint8_t range_history = 64;
inline constexpr std::uint8_t range_selection_or_authors = 128;
inline constexpr std::uint8_t wants_previous = 8;  // Flag of a put or delete: return the previous values.
inline constexpr std::uint8_t put_keeps_value = 16;
inline constexpr std::uint8_t put_keeps_lease = 32;
inline constexpr std::uint8_t txn_wants_path = 1;
inline constexpr std::uint8_t compare_has_end = 128;
inline constexpr std::uint8_t lease_query_after_key = 1;
inline constexpr std::uint8_t grant_has_id = 1;
inline constexpr std::uint8_t compact_keeps_changes = 1, compact_erases = 2;
inline constexpr std::uint8_t snapshot_for_proof = 1;
inline constexpr std::uint8_t client_query_suspended = 1;
inline constexpr std::uint8_t members_query_retractions = 1;
inline constexpr std::uint8_t usage_query_guests = 1;
inline constexpr std::uint8_t approval_query_rejections = 1;
inline constexpr std::uint8_t proposal_query_is_prefix = 1, proposal_query_has_value_bytes = 2;
inline constexpr std::uint8_t suspend_resumes = 1;
inline constexpr std::uint8_t guest_limit_has_bytes = 1;
inline constexpr std::uint8_t encryption_removes = 1;

inline void write_key(crypto::CanonicalWriter& out, ByteView key) {
    LOYAL_ASSERT(key.size() <= limits::tree_key_bytes_max, "a key must be validated before it is encoded");
    out.number(static_cast<std::uint16_t>(key.size())).raw(key);
}

// These two functions handle the layout u8+bytes.
inline void write_short(crypto::CanonicalWriter& out, ByteView bytes) {
    LOYAL_ASSERT(bytes.size() <= UINT8_MAX, "a short field must be validated before it is encoded");
    out.number(static_cast<std::uint8_t>(bytes.size())).raw(bytes);
}
[[nodiscard]] inline ByteView read_short(crypto::CanonicalReader& in) {
    return in.raw(in.number<std::uint8_t>());
}

// Reads a key of at most limits::tree_key_bytes_max bytes. An empty key is rejected unless `may_be_empty` is set, as it
// is for the bounds of a range.
[[nodiscard]] inline Bytes read_key(crypto::CanonicalReader& in, bool may_be_empty) {
    const auto size = in.number<std::uint16_t>();
    if (size > limits::tree_key_bytes_max || (size == 0 && !may_be_empty)) {
        in.reject();
    }
    const ByteView key = in.raw(size);
    return {key.begin(), key.end()};
}

[[nodiscard]] inline Bytes read_value(crypto::CanonicalReader& in) {
    const ByteView value = in.sized(limits::value_bytes_max);
    return {value.begin(), value.end()};
}

// Reads one operation. Leaves the reader in the failed state if the operation is malformed or exceeds a limit.
[[nodiscard]] Operation read_operation(crypto::CanonicalReader& in);

}  // namespace loyal::kvstore
