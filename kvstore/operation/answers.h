// The results that operations and queries return in addition to their status, with canonical encodings. Decoders accept
// exactly one encoding of each value and check every limit; otherwise they fail with Errc::invalid_argument. Each
// operation returns the following result:
//
//   put with a TTL, lease grant      the lease ID (u64)
//   range delete, lease revoke       the number of deleted keys (u64)
//   lease keep-alive                 the remaining TTL in ms (u64)
//   lock acquire                     LockPlace
//   range, lease query, lock query   RangeResult, LeaseReport, LockReport
//   client query                     ClientReport
//   members query                    the bytes of consensus::encode_governance
//   txn                              TxnResult
//   any, with Status::compacted      the oldest revision that can still be read (u64)
//   all others                       no result
//
// All functions in this file are pure and thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/types.h"
#include "kvstore/operation/outcome.h"
#include "kvstore/operation/rights.h"
#include "kvstore/operation/seal.h"

namespace loyal::kvstore {

struct Item {
    Bytes key;
    Bytes value;        // Empty if the read requested only keys (Range::keys_only).
    Revision revision;  // Revision of the key's last change (etcd's mod_revision).
    Revision created;   // Revision of the put that created the key.
    // Number of changes since the key was created, starting at 1. In a history read, 0 marks a deletion.
    std::uint64_t version = 0;
    consensus::Hlc timestamp;
    LeaseId lease{};
    // Name of the client that made the change. Set only with Range::authors, and in a state proof of format 3.
    std::string author{};
    // The author's organization, the rules and the approvers. Set only with Range::seals, and in such a state proof.
    Seal seal{};

    [[nodiscard]] std::string_view key_text() const { return text_of(key); }
    [[nodiscard]] std::string_view value_text() const { return text_of(value); }
    // `author` and `seal` each count only if both items have one, so a version of a key equals itself however it was
    // read or proven.
    friend bool operator==(const Item& a, const Item& b) {
        return a.key == b.key && a.value == b.value && a.revision == b.revision && a.created == b.created &&
               a.version == b.version && a.timestamp == b.timestamp && a.lease == b.lease &&
               (a.author.empty() || b.author.empty() || a.author == b.author) &&
               (a.seal == Seal() || b.seal == Seal() || a.seal == b.seal);
    }
};
// Maximum number of keys that one count-only range read counts.
//
// A count stops early if the range holds more keys than this, or if the read reaches its work limit. The result then
// has its `more` flag set and contains one item: the key at which the count stopped, without its value. To continue
// counting, the caller reads the rest of the range beyond that key.
//
// After the key limit, that key is the last one counted. After the work limit, it is the last one examined, which may
// be a deleted key, and the item's other fields are not set.
inline constexpr std::uint64_t range_count_max = 50'000;

// The result of a range read. Items are in ascending order, or descending if Range::reverse is set.
struct RangeResult {
    std::vector<Item> items;
    bool more = false;  // True if the page size or the limit was reached before the end of the range.
    // Number of items in this result or, for a count-only read, the number of keys counted (see range_count_max).
    std::uint64_t count = 0;
    // The number of keys in the range before revision filters are applied. Set only for a sorted or filtered read
    // (Range::selection).
    std::optional<std::uint64_t> total{};
    friend bool operator==(const RangeResult&, const RangeResult&) = default;
};
[[nodiscard]] Bytes encode_range_result(const RangeResult& result);
[[nodiscard]] Result<RangeResult> decode_range_result(ByteView bytes);

// Encodes a u64 result: a count, a lease ID, a revision or a duration.
[[nodiscard]] Bytes encode_count(std::uint64_t count);
[[nodiscard]] Result<std::uint64_t> decode_count(ByteView bytes);

// The position of a lease in a lock's wait queue.
struct LockPlace {
    std::uint64_t token = 0;  // The fencing token if the lease holds the lock, or 0 while it is waiting.
    std::uint32_t ahead = 0;  // Number of leases ahead of this one in the queue, including the holder.
    friend bool operator==(const LockPlace&, const LockPlace&) = default;
};
[[nodiscard]] Bytes encode_lock_place(const LockPlace& place);
[[nodiscard]] Result<LockPlace> decode_lock_place(ByteView bytes);

struct LeaseState {
    LeaseId id;
    consensus::ClientId owner;
    std::uint64_t ttl_ms = 0;   // The TTL that the lease was granted with.
    std::uint64_t left_ms = 0;  // Remaining TTL, measured by the cluster's replicated lease clock.
    std::uint64_t keys = 0;     // Number of keys and locks attached to the lease.
    friend bool operator==(const LeaseState&, const LeaseState&) = default;
};
// The result of a LeaseQuery. A query for one lease returns that lease and one page of its keys. A query for the list
// of leases returns one page of leases.
struct LeaseReport {
    std::vector<LeaseState> leases;
    std::vector<Bytes> keys;
    bool more = false;
    friend bool operator==(const LeaseReport&, const LeaseReport&) = default;
};
[[nodiscard]] Bytes encode_lease_report(const LeaseReport& report);
[[nodiscard]] Result<LeaseReport> decode_lease_report(ByteView bytes);

struct LockWaiter {
    LeaseId lease;
    consensus::ClientId client;
    Bytes value;
    friend bool operator==(const LockWaiter&, const LockWaiter&) = default;
};
// The state of a lock. The lock is free if the queue is empty. Otherwise the first entry in the queue holds the lock,
// with `token` as its fencing token.
struct LockReport {
    std::uint64_t token = 0;  // The most recently issued fencing token, or 0 if the lock was never held.
    std::vector<LockWaiter> queue;
    friend bool operator==(const LockReport&, const LockReport&) = default;
};
[[nodiscard]] Bytes encode_lock_report(const LockReport& report);
[[nodiscard]] Result<LockReport> decode_lock_report(ByteView bytes);

// One page of the list of clients, sorted by name.
struct ClientReport {
    std::vector<ClientRecord> clients;
    bool more = false;
    friend bool operator==(const ClientReport&, const ClientReport&) = default;
};
[[nodiscard]] Bytes encode_client_report(const ClientReport& report);
[[nodiscard]] Result<ClientReport> decode_client_report(ByteView bytes);

// The storage that an organization of a governed cluster uses (kvstore/state/storage_ledger.h).
struct StorageUsage {
    std::string organization;
    std::uint64_t quota_bytes = 0;
    std::uint64_t data_bytes = 0;     // Its current keys and locks.
    std::uint64_t history_bytes = 0;  // The versions that were overwritten or deleted within the retention.
    bool is_counting = false;  // True if `data_bytes` is incomplete, because a new prefix is still being counted.
    friend bool operator==(const StorageUsage&, const StorageUsage&) = default;
};
// The name under which the clients that belong to no organization count as one guest. No organization can have it.
inline constexpr std::string_view guest_without_organization = "(none)";
// The part of an organization's usage that the clients of another organization wrote.
struct GuestUsage {
    std::string organization;
    std::string guest;
    std::uint64_t used_bytes = 0;
    std::uint64_t limit_bytes = 0;
    bool is_default = true;  // True unless the owner has set the limit.
    friend bool operator==(const GuestUsage&, const GuestUsage&) = default;
};
struct UsageReport {
    std::vector<StorageUsage> organizations;
    std::vector<GuestUsage> guests = {};  // Filled only for UsageQuery::guests.
    friend bool operator==(const UsageReport&, const UsageReport&) = default;
};
[[nodiscard]] Bytes encode_usage_report(const UsageReport& report);
[[nodiscard]] Result<UsageReport> decode_usage_report(ByteView bytes);

enum class ApprovalState : std::uint8_t {
    counted = 1,  // Execution has counted the approval, or its client may still approve for the party.
    withdrawn = 2,
    lapsed = 3,    // The approval is void: neither counted nor withdrawn.
    rejected = 4,  // Returned only for ApprovalQuery::rejections.
};
// The result of an ApprovalQuery. Encoding: state u8 | is own u8.
struct ApprovalReport {
    ApprovalState state = ApprovalState::counted;
    bool is_own = false;  // True if the caller wrote the approval, or its organization is the party.
};
[[nodiscard]] Bytes encode_approval_report(const ApprovalReport& report);
[[nodiscard]] std::optional<ApprovalReport> decode_approval_report(ByteView bytes);

// What has ended a proposed change for good, although its keys remain until it expires.
enum class ProposalEnd : std::uint8_t { none, key_written, rule_changed };
struct ProposalSummary {
    static constexpr std::size_t id_digits = 64;
    std::string id;  // In hexadecimal.
    Revision created;
    std::uint32_t value_bytes = 0;
    ProposalEnd end = ProposalEnd::none;
    friend bool operator==(const ProposalSummary&, const ProposalSummary&) = default;
};
// The result of a ProposalQuery, oldest first. Encoding: more u8 | (ID 64 | created u64 | value bytes u32 | end u8)*.
struct ProposalReport {
    std::vector<ProposalSummary> proposals;
    bool more = false;
};
[[nodiscard]] Bytes encode_proposal_report(const ProposalReport& report);
[[nodiscard]] Result<ProposalReport> decode_proposal_report(ByteView bytes);

struct JournalShare {
    Bytes prefix;
    std::uint64_t limit_bytes = 0;
    std::uint64_t used_bytes = 0;  // By the caller's organization, or by the caller if it has none.
    friend bool operator==(const JournalShare&, const JournalShare&) = default;
};
// The result of a ShareQuery. Encoding: (prefix u8+bytes | limit u64 | used u64)*.
struct ShareReport {
    std::vector<JournalShare> shares;
};
[[nodiscard]] Bytes encode_share_report(const ShareReport& report);
[[nodiscard]] Result<ShareReport> decode_share_report(ByteView bytes);

// The result of a write that fails with Status::exhausted for lack of storage. Encoding: bytes u64 | [1 for a guest].
struct ExceededQuota {
    std::uint64_t bytes = 0;
    bool is_guest_limit = false;  // True if `bytes` is the writer's limit as a guest, and not the owner's quota.
    friend bool operator==(const ExceededQuota&, const ExceededQuota&) = default;
};
[[nodiscard]] Bytes encode_exceeded_quota(const ExceededQuota& exceeded);
[[nodiscard]] Result<ExceededQuota> decode_exceeded_quota(ByteView bytes);

// The result of a put inside a transaction. If the put requested the key's previous value, `previous` holds that value
// as a range result with at most one key. If the value did not fit in the response, `previous->more` is true instead.
struct PutDone {
    std::optional<RangeResult> previous{};
    friend bool operator==(const PutDone&, const PutDone&) = default;
};
struct DeleteDone {
    std::uint64_t keys = 0;
    std::optional<RangeResult> previous{};
    friend bool operator==(const DeleteDone&, const DeleteDone&) = default;
};
using TxnPart = std::variant<PutDone, DeleteDone, RangeResult>;
// Records which branches of a transaction were executed. With this, a client can reconstruct the results of the
// transaction's operations from the key history.
struct TxnPath {
    bool changed = false;  // True if the transaction changed at least one key, and therefore created a new revision.
    // The result of the comparisons of each nested transaction that was executed: true if they all held. A transaction
    // precedes the transactions that are nested in it.
    std::vector<bool> inner;
    friend bool operator==(const TxnPath&, const TxnPath&) = default;
};
// The result of a transaction. Replicas cache it in order to answer retries. If it is too large for that cache, the
// response to a retry omits the results of the individual operations, so only the first response is complete.
struct TxnResult {
    bool succeeded = false;
    // The result of each put, delete or range read that the transaction executed (see branches.h). It is nullopt in the
    // response to a retry if the results were too large to cache.
    std::optional<std::vector<TxnPart>> parts;
    // The branches that were executed. Set if the transaction requested this (Txn::want_path) or ran nested
    // transactions.
    std::optional<TxnPath> path{};
    friend bool operator==(const TxnResult&, const TxnResult&) = default;
};
[[nodiscard]] Bytes encode_txn_result(const TxnResult& result);
[[nodiscard]] Result<TxnResult> decode_txn_result(ByteView bytes);
// Returns the offset in an encoded TxnResult at which the results of the individual operations (`parts`) begin.
// Truncating the encoding there gives a valid TxnResult without them.
[[nodiscard]] std::size_t bytes_before_parts(ByteView txn_result);

// The response to a query that was served without going through consensus. Encoding: status u8 | result.
struct QueryAnswer {
    Status status = Status::ok;
    Bytes result;
};
[[nodiscard]] Bytes encode_query_answer(const QueryAnswer& answer);
// Returns the encoding of a successful QueryAnswer whose result is this range, without an intermediate copy.
[[nodiscard]] Bytes encode_range_answer(const RangeResult& result);
[[nodiscard]] Result<QueryAnswer> decode_query_answer(ByteView bytes);

}  // namespace loyal::kvstore
