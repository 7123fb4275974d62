// The results of reads and writes.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kvstore/operation/answers.h"

namespace loyal::client {

// Classifies any result by what the caller should do next.
enum class Verdict : std::uint8_t {
    success,
    refused,      // The operation was rejected, for example for invalid input or a missing permission. Nothing changed.
    not_applied,  // The operation got no result, and definitely did not and will not take effect. Retrying is safe.
    maybe_applied,  // The write got no result. It may have taken effect, or may do so later (see Client::resume).
};
[[nodiscard]] std::string_view to_string(Verdict verdict);

// What the client knows about whether a write was executed.
enum class Certainty : std::uint8_t {
    done,           // The outcome is known, because f+1 replicas agree on it.
    not_applied,    // The write was definitely not applied.
    maybe_applied,  // The write may have been applied, or may be applied later; usually after a timeout.
};

// Prefixes of the error message in a failed result. A caller that prints its own description of the failure can strip
// them.
inline constexpr const char* not_applied_prefix = "not applied: ";
inline constexpr const char* invalid_prefix = "invalid: ";

struct PendingWrite;
struct StoredWrite;

struct WriteResult {
    Certainty certainty = Certainty::done;
    // The outcome that the replicas agreed on. If the write did not complete, this is unset, except that its status is
    // `invalid` for an invalid operation.
    kvstore::Outcome outcome;
    std::vector<consensus::ReplicaId> replicas;  // The replicas that agreed on the outcome.
    std::string why;                             // The error message, if the write failed or hit a limit.
    bool denied = false;                         // True if the client's key is unknown or lacks the permission.
    // The ID of the session that carried the operation, which is needed to fetch its receipt. Set only if the write
    // completed.
    consensus::SessionId session = {};
    // True if the replicas rejected the operation as malformed. Either there is a bug, or the cluster's feature version
    // does not support the operation yet.
    bool malformed = false;
    // True if the write timed out and may have been applied. The error message then already says how to retry safely.
    bool timed_out = false;
    // True if a value that the operation compares or returns cannot be decrypted. If it returns a range, it may succeed
    // with a placeholder (Undecryptable). Otherwise the verdict is `maybe_applied` for a transaction that has changed
    // keys, or `refused`.
    bool undecryptable = false;
    // What the replicas executed, which is needed to fetch the receipt. Set only if the client has a keyring.
    std::shared_ptr<const StoredWrite> stored = {};
    // True if a prefix rule or an encrypted prefix, and not a missing permission, is why the write was denied.
    bool violates_rule = false;
    // Set with the verdict `maybe_applied` if Client::resume() can still learn the write's result.
    std::shared_ptr<PendingWrite> pending = {};

    [[nodiscard]] Verdict verdict() const {
        if (certainty == Certainty::maybe_applied) {
            return Verdict::maybe_applied;
        }
        if (denied || outcome.status != kvstore::Status::ok) {
            return Verdict::refused;
        }
        return certainty == Certainty::done ? Verdict::success : Verdict::not_applied;
    }
};
using OnWrite = std::function<void(const WriteResult&)>;

// How a read was served: by matching responses without consensus (fast), through consensus (ordered), or by a single
// replica (stale).
enum class ReadPath : std::uint8_t { fast, ordered, stale };
struct ReadResult {
    bool ok = false;  // True if the read got a result with Status::ok.
    // The status that the replicas agreed on, such as ok, compacted or no_lease. It is also `invalid` if the client
    // itself rejected the query without sending it; the list of responding replicas is then empty.
    kvstore::Status status = kvstore::Status::ok;
    Bytes result;                // The encoded result; kvstore/operation/answers.h has the decoders.
    kvstore::RangeResult range;  // The decoded result, if the query was a Range and succeeded.
    // The store's revision at the time of the read. The replicas agree on it only if the read went through consensus or
    // set CallOptions::exact_revision. Otherwise it is one replica's unverified claim.
    kvstore::Revision revision;
    consensus::Height executed;                  // The height of the last block executed in the state that was read.
    consensus::Hlc hlc;                          // The cluster time that the replicas reported with the result.
    std::vector<consensus::ReplicaId> replicas;  // The replicas that returned this result.
    ReadPath path = ReadPath::fast;
    std::string why;      // The error message, if the read failed.
    bool denied = false;  // True if the client's key is unknown or lacks the permission.
    // True if the read failed its integrity check: replicas responded, but no quorum agreed on a well-formed result.
    bool integrity = false;
    // True if a value in the result cannot be decrypted. The read of one key then fails as `invalid`. The read of a
    // range fails too, or succeeds with a placeholder for that value (Undecryptable).
    bool undecryptable = false;
    // True if this read revealed that the cluster was rolled back (SessionStatus::rollbacks). The result is valid, and
    // shows the state after the rollback.
    bool rolled_back = false;

    [[nodiscard]] Verdict verdict() const {
        return ok                                        ? Verdict::success
               : denied || status != kvstore::Status::ok ? Verdict::refused
                                                         : Verdict::not_applied;
    }
};
using OnRead = std::function<void(const ReadResult&)>;

}  // namespace loyal::client
