// Operations of the replicated state machine and read requests, with canonical encodings. Decoders check every bound of
// base/limits.h and accept exactly one encoding of each value. What comes back: outcome.h and answers.h.
//
// An envelope's operations are the concatenation of (kind u8 | flags u8 | fields of the kind); a key is u16+bytes:
//    1 put         flags 1: lease, 2: time to live, 4: fence, 8: previous, 16: keep value, 32: keep lease
//                  | key | value u32+bytes | [lease u64] | [ttl ms u64] | [fence]
//    2 delete      flags 1: has end, 4: fence, 8: previous | key | [end] | [fence]
//    3 cas         flags 1: has expect, 2: has value, 4: fence
//                  | key | [expect u32+bytes] | [value u32+bytes] | [fence]
//    4 range       flags 1: has end, 2: reverse, 4: keys only, 8: count only, 16: at a revision, 32: at a time,
//                  64: history, 128: selection, or of a history: authors
//                  | key | [end] | limit u32 | [revision u64] | [hlc u64] | [selection]
//                  selection: order u8 | created from u64, to u64 | modified from u64, to u64
//    5 txn         flags 1: path | compares u16, then u16, else u16, and these: put, delete, range, one level of txn
//                  compare: target u8, 128: has end | relation u8 | key | [end] | number u64 or value u32+bytes
//    6 grant       ttl ms u64                 a lease
//    7 revoke      lease u64
//    8 keep alive  lease u64
//    9 acquire     name (as a key) | lease u64 | value u32+bytes
//   10 release     name | lease u64
//   11 compact     revision u64
//   12 lease query flags 1: after a key | lease u64 | after u64 | limit u32 | [key]
//   13 lock query  name
//   14 add client     client name u8+bytes | key 32
//   15 remove client  client name
//   16 grant right    client name | prefix u16+bytes | rights u8
//   17 revoke right   as 16
//   18 client query   after: a client name, or nothing | limit u32
//   19 snapshot
//   20 members    flags: the step | 0 propose: roster u32+bytes, signature 64 | 1 approve: change 32, signature 64
//                 | 2 withdraw: change 32 | 3 ready: change 32, folder 32
//   21 members query
//   fence: name | token u64
// Keys and names are never empty, but for the bounds of a range that has an end. Pure and thread-safe.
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

// "Only while no newer token of that lock was given out": what a lock's holder sends along with its writes, so that a
// holder that slept through the end of its lease changes nothing (Kleppmann, "How to do distributed locking", 2016).
struct Fence {
    Bytes lock;
    std::uint64_t token = 0;
};
struct Put {
    Bytes key;
    Bytes value;
    LeaseId lease{};           // 0: none; a put without one detaches the key from the one it had
    std::uint64_t ttl_ms = 0;  // not 0: a new lease of its own, whose id is the result (encode_count)
    std::optional<Fence> fence{};
    bool want_previous = false;  // within a transaction only
    // Instead of `value`, and of `lease`: what the key has. Status::not_found when it is absent.
    bool keep_value = false;
    bool keep_lease = false;
};
// Of one key, or of all in [key, end) at one revision, at most limits::delete_keys_max of them.
struct Delete {
    Bytes key;
    std::optional<Bytes> end{};  // exclusive; empty means "to the end"
    std::optional<Fence> fence{};
    bool want_previous = false;  // within a transaction only
};
// Compare and set: `expect` absent means the key must not exist; `value` absent means delete.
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
// Which keys of a range, in which order; equal ones by ascending key. The whole range is looked at, and counted
// (RangeResult::total). Of more than range_count_max keys the answer is `more` and nothing else.
struct Selection {
    SortBy order = SortBy::key;
    Revisions created{};
    Revisions modified{};
};
// A read; as an operation it takes its place in the order of writes (rule R4).
struct Range {
    Bytes begin;                 // a single key when `end` is absent
    std::optional<Bytes> end{};  // exclusive; empty means "to the end"
    std::uint32_t limit = 0;     // 0: as many as one page holds; with count_only it bounds nothing
    bool reverse = false;
    bool keys_only = false;
    bool count_only = false;
    // The state as of a revision, or of the newest one whose timestamp is not later than a time; not both.
    std::optional<Revision> revision{};
    std::optional<consensus::Hlc> at{};
    // Of a single key: its versions, newest first, also those that say that it was deleted; with `revision` from there.
    bool history = false;
    bool authors = false;                  // of a history
    std::optional<Selection> selection{};  // not of a history
};

enum class CompareTarget : std::uint8_t { value = 1, version = 2, created = 3, modified = 4, lease = 5 };
enum class Relation : std::uint8_t { equal = 1, not_equal = 2, less = 3, greater = 4 };
// Of an absent key every number is 0; a comparison with its value is false, whatever the relation (etcd's rules).
struct Compare {
    Bytes key;
    CompareTarget target = CompareTarget::value;
    Relation relation = Relation::equal;
    std::uint64_t number = 0;
    Bytes value;
    std::optional<Bytes> end{};  // it holds for every key of [key, end); where there is none, for an absent one
};
struct Txn;
using TxnOperation = std::variant<Put, Delete, Range, Txn>;
// All of `then` when every comparison holds, otherwise all of `otherwise`, one after the other at one revision. Within
// a branch no key is put twice, or put and deleted (Status::invalid). All or nothing. A branch may hold transactions,
// but these none; their comparisons look at the state before the outer one.
struct Txn {
    std::vector<Compare> compares;
    std::vector<TxnOperation> then;
    std::vector<TxnOperation> otherwise;
    bool want_path = false;  // TxnResult::path
};

// Time to live by the cluster's own clock (leases.h).
struct LeaseGrant {
    std::uint64_t ttl_ms = 0;
};
// Deletes the keys that are attached to it, and gives up its locks.
struct LeaseRevoke {
    LeaseId lease;
};
struct LeaseKeepAlive {
    LeaseId lease;
};
// Queues up for a lock, or says how it stands when the lease is in the queue already. `value` is what a leader that
// campaigns shows to others.
struct LockAcquire {
    Bytes name;
    LeaseId lease;
    Bytes value{};
};
struct LockRelease {
    Bytes name;
    LeaseId lease;
};
// Forgets what was before `revision`.
struct Compact {
    Revision revision;
};

struct LeaseQuery {
    LeaseId lease{};          // 0: which leases there are
    LeaseId after{};          // of the list: from the one behind this on
    std::uint32_t limit = 0;  // of leases, or of the keys attached to one; 0: as many as a page holds
    Bytes after_key{};        // of one lease: its keys behind this one
};
struct LockQuery {
    Bytes name;
};

// A client without any right yet; operators only. Status::exists when the name or the key is known.
struct ClientAdd {
    std::string name;
    crypto::PublicKey key;
};
// Not of the last operator (Status::last_operator).
struct ClientRemove {
    std::string name;
};
// By who is admin of the prefix.
struct RightGrant {
    std::string client;
    Bytes prefix;  // empty: all keys
    std::uint8_t rights = 0;
};
struct RightRevoke {
    std::string client;
    Bytes prefix;
    std::uint8_t rights = 0;
};
// By operators.
struct ClientQuery {
    std::string after{};  // from the name behind this on
    std::uint32_t limit = 0;
};

// Every replica keeps the state after this block readable for a backup (kvstore/checkpoint/snapshot_taker.h). By
// operators; Status::exhausted within limits::snapshot_pause_ms of another one. In a block of execution rules 0 there
// is no such operation.
struct SnapshotTake {};

// A step on the way to the next epoch (kvstore/state/governor.h).
struct MembersStep {
    enum class Kind : std::uint8_t { propose, approve, withdraw, ready };
    Kind kind = Kind::propose;
    Bytes roster{};                // to propose: consensus::encode_roster
    crypto::Digest change{};       // otherwise its id
    crypto::Signature approval{};  // to propose or approve
    crypto::Digest folder{};       // of who is ready
};

// By operators. The answer is consensus::encode_governance.
struct MembersQuery {};

using Operation = std::variant<Put, Delete, CompareAndSet, Range, Txn, LeaseGrant, LeaseRevoke, LeaseKeepAlive,
                               LockAcquire, LockRelease, Compact, LeaseQuery, LockQuery, ClientAdd, ClientRemove,
                               RightGrant, RightRevoke, ClientQuery, SnapshotTake, MembersStep, MembersQuery>;
// What changes nothing, and may be answered without being ordered.
using Query = std::variant<Range, LeaseQuery, LockQuery, ClientQuery, MembersQuery>;
[[nodiscard]] bool is_query(const Operation& operation);
[[nodiscard]] Operation to_operation(Query query);
// `operation` is one (asserted).
[[nodiscard]] Query to_query(const Operation& operation);

[[nodiscard]] Bytes encode_operation(const Operation& operation);
[[nodiscard]] Bytes encode_operations(const std::vector<Operation>& operations);
struct EncodedOperation {
    Operation operation;
    ByteView bytes;  // of it alone; a part of what was decoded
};
[[nodiscard]] Result<std::vector<EncodedOperation>> decode_operations(ByteView bytes, std::size_t count);
[[nodiscard]] Bytes encode_query(const Query& query);
[[nodiscard]] Result<Query> decode_query(ByteView bytes);

// `key` is `begin` when there is no end; otherwise it lies in [begin, end), where an empty end means "to the end".
[[nodiscard]] bool covers(ByteView begin, const std::optional<Bytes>& end, ByteView key);
// The end of the range of all keys that begin so.
[[nodiscard]] Bytes end_of_prefix(ByteView prefix);
// The next key that there can be, where a page goes on; empty behind the last one.
[[nodiscard]] Bytes key_after(ByteView key);
// What it looks at, as a read.
[[nodiscard]] Range range_of(const ChangeQuery& query);

// Whether the client's rights are enough for it; for a transaction they are for both of its branches.
[[nodiscard]] bool allows(const ClientRecord& client, const Operation& operation);
[[nodiscard]] bool allows(const ClientRecord& client, const Query& query);

// What is taken although a disk is nearly full: it frees room, ends or keeps what is there, or only reads. A
// transaction is when both of its branches are. The log keeps it all the same, so its envelope must be short:
// limits::roomless_bytes_max.
[[nodiscard]] bool takes_no_room(const Operation& operation);

// The oldest by which a block can execute it (consensus/messages.h). To earlier ones its envelope does not parse.
[[nodiscard]] std::uint8_t execution_rules_of(const Operation& operation);

// What a client checks before it sends: a bound of an operation that is broken, in words.
[[nodiscard]] Result<void> check_operation(const Operation& operation);

}  // namespace loyal::kvstore
