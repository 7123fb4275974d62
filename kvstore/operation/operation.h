// The operations and read requests of the replicated state machine, with their canonical encodings. Decoders check
// every limit in base/limits.h and accept exactly one encoding of each value. Results are defined in outcome.h and
// answers.h.
//
// The operations of an envelope (a signed batch from one client) are concatenated. Each is encoded as
// (kind u8 | flags u8 | the fields listed below). A key is encoded as u16+bytes: a u16 length followed by the bytes.
//    1 put         flags 1: lease, 2: time to live, 4: fence, 8: previous, 16: keep value, 32: keep lease
//                  | key | value u32+bytes | [lease u64] | [ttl ms u64] | [fence]
//    2 delete      flags 1: has end, 4: fence, 8: previous | key | [end] | [fence]
//    3 cas         flags 1: has expect, 2: has value, 4: fence
//                  | key | [expect u32+bytes] | [value u32+bytes] | [fence]
//    4 range       flags 1: has end, 2: reverse, 4: keys only, 8: count only, 16: at a revision, 32: at a time,
//                  64: history, 128: selection (with flag 64: authors); with flags 64 and 128, flag 8 means seals
//                  | key | [end] | limit u32 | [revision u64] | [hlc u64] | [selection]
//                  selection: order u8 | created from u64, to u64 | modified from u64, to u64
//    5 txn         flags 1: path | compares u16, then u16, else u16, and these: put, delete, range, txn
//                  compare: target u8, 128: has end | relation u8 | key | [end] | number u64 or value u32+bytes
//    6 grant       flags 1: has an ID | ttl ms u64 | [lease u64]
//    7 revoke      lease u64
//    8 keep alive  lease u64
//    9 acquire     name (as a key) | lease u64 | value u32+bytes
//   10 release     name | lease u64
//   11 compact     flags 1: keep changes, 2: erase | revision u64
//   12 lease query flags 1: after a key | lease u64 | after u64 | limit u32 | [key]
//   13 lock query  name
//   14 add client     client name u8+bytes | key 32
//   15 remove client  client name
//   16 grant right    client name | prefix u16+bytes | rights u8
//   17 revoke right   as 16
//   18 client query   flags 1: suspended | after: a client name, which may be empty | limit u32
//   19 snapshot
//   20 members    flags hold the step | 0 propose: configuration u32+bytes, signature 64
//                 | 1 approve: change ID 32, signature 64 | 2 withdraw: change ID 32
//                 | 3 ready: change ID 32, data directory nonce 32
//   21 members query
//   22 usage query    flags 1: guests
//   23 suspend right  flags 1: resume | as 16
//   24 guest limit    flags 1: has bytes | organization: like a client name, which may be empty | [bytes u64]
//   25 proposal       flags hold the step: 0 propose, 1 approve, 2 withdraw, 3 reject | key
//                     | [if 0: proposal u32+bytes]
//   26 approval query flags 1: rejections | key | revision u64
//   27 proposal query flags 1: is prefix, 2: has value bytes | rule prefix, as a key | key | after u64 | limit u32
//                     | [value bytes u32]
//   28 share query
//   29 prefix encryption  flags 1: remove | prefix u8+bytes
//   fence: name | token u64
// Keys and names must not be empty, except for the bounds of a range that has an end and the prefix of a permission.
// All functions in this file are pure and thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/types.h"
#include "kvstore/operation/answers.h"
#include "kvstore/operation/history.h"
#include "kvstore/operation/outcome.h"
#include "kvstore/operation/rights.h"

namespace loyal::kvstore {

// Makes a write conditional on a fencing token: the write is applied only if no newer token has been issued for the
// lock. A lock holder attaches a fence to its writes so that it cannot change anything if it was paused and has
// meanwhile lost the lock to another client (Kleppmann, "How to do distributed locking", 2016).
struct Fence {
    Bytes lock;
    std::uint64_t token = 0;
};
struct Put {
    Bytes key;
    Bytes value;
    // The lease to attach the key to, or 0 for none. A put without a lease detaches the key from its current lease.
    LeaseId lease{};
    // If nonzero, the put grants a new lease with this TTL for the key and returns the lease ID (see encode_count).
    std::uint64_t ttl_ms = 0;
    std::optional<Fence> fence{};
    bool want_previous = false;  // Return the key's previous value. Allowed only inside a transaction.
    // Flags that make the put keep the key's current value or current lease instead of setting a new one. Such a put
    // fails with Status::not_found if the key does not exist.
    bool keep_value = false;
    bool keep_lease = false;
};
// Deletes one key, or all keys in [key, end) at a single revision. A range delete may remove at most
// limits::delete_keys_max keys.
struct Delete {
    Bytes key;
    std::optional<Bytes> end{};  // Exclusive. An empty `end` means no upper bound.
    std::optional<Fence> fence{};
    bool want_previous = false;  // Return the deleted values. Allowed only inside a transaction.
};
// Compare-and-set. If `expect` is absent, the key must not exist. If `value` is absent, the key is deleted.
struct CompareAndSet {
    Bytes key;
    std::optional<Bytes> expect{};
    std::optional<Bytes> value{};
    std::optional<Fence> fence{};
};

enum class SortBy : std::uint8_t { key = 0, version = 1, created = 2, modified = 3, value = 4 };
struct Revisions {
    Revision first{0};
    Revision last{UINT64_MAX};
    [[nodiscard]] bool hold(Revision revision) const { return first <= revision && revision <= last; }
};
// The sort order and revision filters of a range read. Keys can be filtered by their create and modify revisions, and
// ties are sorted by ascending key. Such a read scans and counts the whole range. If the range holds more than
// range_count_max keys, the result contains no items and has `more` set. In state format 3, a selection that neither
// sorts nor filters takes the count from the tree instead, and has no such limit.
struct Selection {
    SortBy order = SortBy::key;
    Revisions created{};
    Revisions modified{};
};
// A read of one key or a key range. If it is submitted as an operation, consensus orders it like a write.
struct Range {
    Bytes begin;                 // The first key of the range, or the only key if `end` is absent.
    std::optional<Bytes> end{};  // Exclusive. An empty `end` means no upper bound.
    std::uint32_t limit = 0;     // Maximum number of items to return; 0 means a full page. Ignored with count_only.
    bool reverse = false;
    bool keys_only = false;
    bool count_only = false;
    // The next two fields select a past state to read; set at most one of them. `revision` reads at that revision. `at`
    // reads at the newest revision whose timestamp is not later than the given time.
    std::optional<Revision> revision{};
    std::optional<consensus::Hlc> at{};
    // If true, the read returns the past versions of a single key, newest first, including deletions. If the read
    // specifies a revision, the list starts at that revision.
    bool history = false;
    // If true, each version includes the name of the client that wrote it. Allowed only in a history read.
    bool authors = false;
    std::optional<Selection> selection{};  // Sorting and revision filters. Cannot be combined with `history`.
    // If true, each version also includes its seal, and keeps its author after a compaction. It needs `authors`, and
    // cluster feature version 7. On an older cluster, a linearizable read of the client library omits the seals.
    bool seals = false;
};

enum class CompareTarget : std::uint8_t { value = 1, version = 2, created = 3, modified = 4, lease = 5 };
enum class Relation : std::uint8_t { equal = 1, not_equal = 2, less = 3, greater = 4 };
// One comparison in a transaction. As in etcd, the version, revisions and lease of a missing key are 0, and a
// comparison with the value of a missing key is false for every relation.
struct Compare {
    Bytes key;
    CompareTarget target = CompareTarget::value;
    Relation relation = Relation::equal;
    std::uint64_t number = 0;
    Bytes value;
    // If set, the comparison must hold for every key in [key, end). A range without keys is compared like a missing
    // key.
    std::optional<Bytes> end{};
};
struct Txn;
using TxnOperation = std::variant<Put, Delete, Range, Txn>;
// An atomic transaction. If every comparison holds, the operations in `then` are executed; otherwise those in
// `otherwise` are. They run in order and share one revision. A branch must not put the same key twice, or both put and
// delete a key (Status::invalid). A branch may contain nested transactions, up to limits::txn_depth_max levels deep.
// Their comparisons see the state from before the outermost transaction.
struct Txn {
    std::vector<Compare> compares;
    std::vector<TxnOperation> then;
    std::vector<TxnOperation> otherwise;
    bool want_path = false;  // If true, the result reports which branches were executed (TxnResult::path).
};

// Creates a lease. The TTL is measured by the cluster's replicated clock, not by any replica's local clock
// (kvstore/tables/leases.h).
struct LeaseGrant {
    std::uint64_t ttl_ms = 0;
    // The ID that the lease must get, or 0 to let the cluster assign one. Fails with Status::exists if a lease has this
    // ID.
    LeaseId id{};
};
// Revokes a lease, which deletes the keys attached to it and releases its locks.
struct LeaseRevoke {
    LeaseId lease;
};
struct LeaseKeepAlive {
    LeaseId lease;
};
// Adds a lease to a lock's wait queue and returns its position. If the lease is already queued, this only returns the
// position. `value` is visible to other clients; a candidate in a leader election uses it to publish its identity.
struct LockAcquire {
    Bytes name;
    LeaseId lease;
    Bytes value{};
};
struct LockRelease {
    Bytes name;
    LeaseId lease;
};
// Discards the key history before `revision`. A governed cluster does this only as part of an approved change.
struct Compact {
    Revision revision;
    // If true, the changes made at `revision` itself stay in the history, so that a watch can still start there, as in
    // etcd. They include the values that they replaced, and any later compaction deletes them.
    bool keep_changes = false;
    // If true, the replicas also start to erase all compacted values from their files (kvstore/state/erasure.h), and
    // the operation succeeds even if `revision` is already compacted. Only an operator may do this. Fails with
    // Status::invalid on state format 2.
    bool erase = false;
};

// In a governed cluster, a client sees only its own leases.
struct LeaseQuery {
    LeaseId lease{};          // The lease to look up, or 0 to list all leases.
    LeaseId after{};          // When listing leases: return only leases with an ID greater than this.
    std::uint32_t limit = 0;  // Maximum number of leases, or of one lease's keys, to return; 0 means a full page.
    Bytes after_key{};        // When looking up one lease: return only its keys that sort after this key.
};
struct LockQuery {
    Bytes name;
};

// Adds a client that has no permissions yet. Only an operator (a client with admin permission on all keys) may do this.
// Fails with Status::exists if the name or the key is already registered, or if the name is reserved for another
// organization (is_foreign_name).
//
// In a governed cluster, an organization's admin adds and removes its clients. Removing, granting and revoking fail
// with Status::denied for a client outside the caller's organization. From cluster feature version 7 on, a client with
// the admin permission on a prefix may revoke any client's permissions on it.
struct ClientAdd {
    std::string name;
    crypto::PublicKey key;
};
// Removes a client. Removing the last operator fails with Status::last_operator.
struct ClientRemove {
    std::string name;
};
// Grants a client permissions on a key prefix. The caller needs admin permission on that prefix.
struct RightGrant {
    std::string client;
    Bytes prefix;  // An empty prefix means all keys.
    std::uint8_t rights = 0;
};
struct RightRevoke {
    std::string client;
    Bytes prefix;
    std::uint8_t rights = 0;
};
// Suspends or resumes permissions that a client was granted on exactly this prefix. The cluster must be governed, and
// the caller needs the admin permission on the prefix. Fails with Status::no_client if the grant includes none of them,
// so resuming never adds a permission. Requires cluster feature version 7.
struct RightSuspend {
    std::string client;
    Bytes prefix;
    std::uint8_t rights = 0;
    bool resume = false;
};
// Sets how much the clients of another organization may store below the prefixes of the caller's organization
// (kvstore/state/storage_ledger.h). Only an organization's admin may do this. Fails with Status::not_found if `guest`
// is not another organization. Requires cluster feature version 7.
struct GuestLimit {
    std::string guest;                     // Empty for the clients that belong to no organization.
    std::optional<std::uint64_t> bytes{};  // Nullopt selects the default.
};
// Records that the values below a prefix are encrypted, or removes that record (encrypted_prefixes.h). The caller needs
// the admin permission on the prefix. Of two nested prefixes, only the shorter one is kept. Fails with
// Status::exhausted if too many prefixes are recorded, and a removal with Status::not_found if this one is not.
// Requires cluster feature version 10.
struct PrefixEncryption {
    Bytes prefix;  // An empty prefix means all keys.
    bool remove = false;
};
// Lists the registered clients for an operator or an auditor. An approver of a governed cluster sees the clients of its
// own organization and of none, and the permissions that other clients have on its prefixes.
struct ClientQuery {
    std::string after{};  // Return only clients whose name sorts after this one.
    std::uint32_t limit = 0;
    // If true, the result includes suspended permissions and sponsors, which releases up to 0.3.0 cannot decode.
    // Requires cluster feature version 7.
    bool suspended = false;
};

// Makes every replica keep a readable snapshot of the state after this block (protocol rule S7). It needs an operator
// or the backup role. Fails with Status::exhausted if the previous snapshot was taken less than
// limits::snapshot_pause_ms ago. Requires cluster feature version 1 or later.
struct SnapshotTake {
    // If true, the snapshot is for a state proof. Permission to read any key is then enough, but the pause is
    // limits::proof_snapshot_pause_ms. Requires state format 3 and cluster feature version 7.
    bool for_proof = false;
};

// One step of a membership change: propose it, approve it, withdraw it, or report that a replica is ready for it
// (kvstore/state/governor.h).
struct MembersStep {
    enum class Kind : std::uint8_t { propose, approve, withdraw, ready };
    Kind kind = Kind::propose;
    // The proposed cluster configuration, encoded by consensus::encode_configuration. Set only when proposing a change.
    Bytes roster{};
    // The ID of the proposed membership change that this step refers to. Not set in the proposal itself.
    crypto::Digest change{};
    crypto::Signature approval{};  // The approver's signature on the change. Set only when proposing or approving.
    // The random ID of the replica's data directory. Set only when a replica reports that it is ready for the
    // membership change.
    crypto::Digest folder{};
};

// One step of a proposal that starts no epoch (proposal.h). kvstore/state/proposal_executor.h lists the results.
// Requires state format 3 and cluster feature version 7, or 9 for a rejection.
struct ProposalStep {
    enum class Kind : std::uint8_t { propose, approve, withdraw, reject };
    Kind kind = Kind::propose;
    Bytes key;         // The proposal's key (proposal_key).
    Bytes proposal{};  // The encoded proposal. Set only when proposing.
};

// Returns an ApprovalReport on one party's approval of a key change, or Status::not_found. It needs the permission to
// list the approval's key, and cluster feature version 8.
struct ApprovalQuery {
    Bytes key;            // The approval's key (system_keys.h).
    Revision revision{};  // Selects the approval's last version up to this revision. 0 means the present.
    // If false, a rejection is reported as a withdrawal, which release 0.5.0 can decode. Requires feature version 9.
    bool rejections = false;
};

// Returns a ProposalReport on the proposed changes of a key, or of the keys below a prefix, without their values. It
// needs the permission to read the proposals under the rule, and cluster feature version 9.
struct ProposalQuery {
    // Only this many bytes of a prefix are compared, so a longer one may select too much.
    static constexpr std::size_t prefix_bytes_max = 200;
    Bytes rule_prefix;
    Bytes key;  // It selects nothing unless it starts with `rule_prefix`.
    bool is_prefix = false;
    Revision after{};         // Return only the proposals that were made after this revision.
    std::uint32_t limit = 0;  // At most limits::range_items_max, for which 0 stands.
    // If set, return only the changes whose values have this size. A deletion has the size 0.
    std::optional<std::uint32_t> value_bytes{};
};

// Returns a ShareReport on the journals that limit each party's share. Requires cluster feature version 9.
struct ShareQuery {};

// Returns the current configuration and pending membership changes, encoded by consensus::encode_governance. Only an
// operator, an approver or an auditor may do this.
struct MembersQuery {
    bool retractions = false;  // If true, the result includes the retractions. Requires cluster feature version 7.
};

// Returns the quota and the storage usage of each organization on whose prefixes the client has a permission
// (UsageReport). The list is empty unless the cluster is governed. Requires cluster feature version 6 or later.
struct UsageQuery {
    bool guests = false;  // If true, the result includes the usage of guests. Requires cluster feature version 7.
};

using Operation =
    std::variant<Put, Delete, CompareAndSet, Range, Txn, LeaseGrant, LeaseRevoke, LeaseKeepAlive, LockAcquire,
                 LockRelease, Compact, LeaseQuery, LockQuery, ClientAdd, ClientRemove, RightGrant, RightRevoke,
                 ClientQuery, SnapshotTake, MembersStep, MembersQuery, UsageQuery, RightSuspend, GuestLimit,
                 ProposalStep, ApprovalQuery, ProposalQuery, ShareQuery, PrefixEncryption>;
// The read-only operations. A replica can serve them without ordering them through consensus.
using Query = std::variant<Range, LeaseQuery, LockQuery, ClientQuery, MembersQuery, UsageQuery, ApprovalQuery,
                           ProposalQuery, ShareQuery>;
[[nodiscard]] bool is_query(const Operation& operation);
[[nodiscard]] Operation to_operation(Query query);
// Converts a read-only operation to a Query. Asserts is_query(operation).
[[nodiscard]] Query to_query(Operation operation);

[[nodiscard]] Bytes encode_operation(const Operation& operation);
[[nodiscard]] Bytes encode_operations(const std::vector<Operation>& operations);
struct EncodedOperation {
    Operation operation;
    ByteView bytes;  // The encoding of this one operation. It points into the buffer that was decoded.
};
[[nodiscard]] Result<std::vector<EncodedOperation>> decode_operations(ByteView bytes, std::size_t count);
[[nodiscard]] Bytes encode_query(const Query& query);
[[nodiscard]] Result<Query> decode_query(ByteView bytes);

// Returns true if `key` lies in [begin, end), where an empty `end` means no upper bound. If `end` is absent, returns
// true if `key` equals `begin`.
[[nodiscard]] bool covers(ByteView begin, const std::optional<Bytes>& end, ByteView key);
// Returns the exclusive end of the range of all keys that start with `prefix`.
[[nodiscard]] Bytes end_of_prefix(ByteView prefix);
// Returns the smallest valid key that is greater than `key`, which is where the next page starts. Returns an empty
// value if no greater key is possible.
[[nodiscard]] Bytes key_after(ByteView key);
// Returns a range read that covers the same keys as a watch's history query.
[[nodiscard]] Range range_of(const ChangeQuery& query);

// Returns true if the client has the permissions that the operation needs. A transaction needs the permissions for both
// of its branches. The default `feature_version` stands for the newest.
[[nodiscard]] bool allows(const ClientRecord& client, const Operation& operation,
                          std::uint8_t feature_version = UINT8_MAX);
[[nodiscard]] bool allows(const ClientRecord& client, const Query& query);

// Returns true if the operation needs no additional disk space in the state, so that replicas accept it even when their
// disks are nearly full. Deletions, lease renewals, membership changes and reads qualify, as does a transaction if both
// of its branches do.
//
// The consensus log still has to store the operation. The request batch (envelope) that carries it must therefore not
// exceed limits::roomless_bytes_max.
[[nodiscard]] bool takes_no_room(const Operation& operation);

// Returns the lowest cluster feature version that supports the operation (consensus/messages.h). If the operation
// appears in a block of a lower version, its whole request batch (envelope) is treated as malformed.
[[nodiscard]] std::uint8_t feature_version_of(const Operation& operation);

// Validates an operation before a client sends it. On failure, the error message names the limit or rule that the
// operation violates.
[[nodiscard]] Result<void> check_operation(const Operation& operation);

}  // namespace loyal::kvstore
