// The options and result types of Session and Client.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/types.h"
#include "crypto/signature.h"
#include "kvstore/operation/operation.h"
#include "wire/client_messages.h"

namespace loyal::client {

struct SessionOptions {
    crypto::PublicKey key;             // The client's public key.
    consensus::SessionId session;      // The session's ID, which is generated randomly for every Session.
    std::uint64_t retry_ms = 100;      // The least time to wait for a response before resending a request (W3).
    std::uint64_t timeout_ms = 5'000;  // Default timeout of an operation.
    // One in this many request batches (envelopes) is sent to all replicas instead of only the primary. This lets
    // backup replicas measure how quickly the primary orders requests (protocol rule C2).
    std::size_t replicas_probe_every = 64;
    std::size_t envelope_bytes_target = 256U << 10U;
    // A new client sends this many reads to all replicas, and then saves work by sending each read to only a quorum.
    // Whenever the responses of a quorum are not enough, it again sends this many reads to all (protocol rule R1).
    std::uint64_t reads_before_sparing = 64;
    // A read result of up to this size is small, and f+1 replicas send it. Only one replica sends a larger result, and
    // the large results in flight stay within `read_bytes_max` (protocol rule R5).
    std::uint32_t read_small_bytes = 32U << 10U;
    std::size_t read_bytes_max = 16U << 20U;
    // Labels of protocol rules to disable, for tests only. Without "C6", the client unsafely reports a request as
    // definitely denied as soon as f+1 replicas refuse to queue it. Without "R6", it accepts a read's result without
    // verifying its hash.
    std::vector<std::string> rules_off = {};
    // How often a busy session measures the round trips that its requests do not show (protocol rule W3). 0 turns these
    // probes off.
    std::uint64_t probe_every_ms = 1'000;
    // If true, a session with watches sends a read after it has reconnected, to detect a rollback of the cluster.
    bool reads_after_reconnecting = true;
    // If true, a plaintext value is sent only once it is known that its prefix is not encrypted (protocol rule G26).
    bool screens_plaintext = false;
    [[nodiscard]] bool has_rule(std::string_view rule) const {
        return std::find(rules_off.begin(), rules_off.end(), rule) == rules_off.end();
    }
};

// The ordering of a write relative to earlier ones. By default, concurrent writes may take effect in any order, because
// the client sends them in batches and one batch can overtake another.
enum class Order : std::uint8_t {
    any,
    // The write cannot overtake earlier writes. The client either adds it to their batch, or holds it back until they
    // complete or time out.
    after_earlier_puts,
};

struct CallOptions {
    std::uint64_t timeout_ms = 0;  // Timeout of this call. 0 means the client's default.
    // Token for canceling the call. A canceled call completes within 10 ms, as if it had timed out.
    std::stop_token stop{};
    Order order = Order::any;  // For writes: whether the write may overtake earlier ones.
    // If true, a read requires the replicas to agree on the store's revision as well as on the result. That takes more
    // round trips while other clients are writing.
    bool exact_revision = false;
    // If true, this call writes and returns values as they are stored, without encrypting or decrypting them.
    bool raw_values = false;
};

// The deadline and cancellation token of one call, which decide when to stop waiting for its result.
struct Patience {
    Patience() = default;
    Patience(std::uint64_t now_ms, const SessionOptions& session, const CallOptions& call = {})
        : timeout_ms(std::min(call.timeout_ms != 0 ? call.timeout_ms : session.timeout_ms, UINT64_MAX / 2)),
          deadline_ms(now_ms + timeout_ms),
          stop(call.stop) {}
    [[nodiscard]] bool is_over(std::uint64_t now_ms) const { return deadline_ms <= now_ms || stop.stop_requested(); }
    [[nodiscard]] std::string within() const {
        return stop.stop_requested() ? "before it was cancelled" : "within " + std::to_string(timeout_ms) + " ms";
    }

    std::uint64_t timeout_ms = 0;
    std::uint64_t deadline_ms = 0;
    std::stop_token stop;
};

// Classifies any result by what the caller should do next.
enum class Verdict : std::uint8_t {
    success,
    refused,      // The operation was rejected, for example for invalid input or a missing permission. Nothing changed.
    not_applied,  // The operation got no result, and definitely did not and will not take effect. Retrying is safe.
    maybe_applied,  // The write got no result, but may have taken effect. Read the key before retrying the write.
};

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

// A write and its outcome as the replicas saw them, with encrypted values.
struct StoredWrite {
    kvstore::Operation operation;
    kvstore::Outcome outcome;
};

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
    // True if the write timed out and may have been applied. The error message then already advises the user to read
    // before retrying.
    bool timed_out = false;
    // True if a value that the operation compares or returns cannot be decrypted. If it returns a range, it may succeed
    // with a placeholder (Undecryptable). Otherwise the verdict is `maybe_applied` for a transaction that has changed
    // keys, or `refused`.
    bool undecryptable = false;
    // What the replicas executed, which is needed to fetch the receipt. Set only if the client has a keyring.
    std::shared_ptr<const StoredWrite> stored = {};
    // True if a prefix rule or an encrypted prefix, and not a missing permission, is why the write was denied.
    bool violates_rule = false;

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

struct Outgoing {
    consensus::ReplicaIndex to;
    wire::ClientMessage message;
};

// The rollbacks of the whole cluster that a client has detected (docs/operate/runbooks/rollback.md).
struct Rollbacks {
    std::uint64_t count = 0;
    // For the last one: the highest revision that f+1 replicas had confirmed, and the lower one that a read then found.
    kvstore::Revision from, to;

    [[nodiscard]] std::string text() const {
        return "the cluster was rolled back from revision " + std::to_string(from.value) + " to " +
               std::to_string(to.value) + ", probably to a snapshot of its machines, and has lost committed writes; " +
               "discard cached data, read the current state, and watch again";
    }
};

struct SessionStatus {
    std::optional<consensus::ReplicaId> primary;  // The presumed primary; absent until a replica reports its view.
    consensus::View view;
    // Number of operations that were sent to the cluster for ordering and have no result yet.
    std::size_t in_flight = 0;
    std::size_t waiting = 0;    // Number of operations that are queued in the client, waiting to be sent for ordering.
    std::uint64_t resends = 0;  // Total number of times that an envelope was resent.
    std::size_t connected = 0;  // Number of connected replicas.
    bool disks_full = false;    // True if the cluster rejects writes because too many replicas report a full disk.
    std::uint64_t large_reads = 0;  // Total number of reads whose result was large (protocol rule R5).
    // Time since a quorum is last known to have worked: it responded to a read, or it ordered an operation that had not
    // been sent before then. Absent if that has never happened, or if fewer than f+1 replicas are connected.
    std::optional<std::uint64_t> since_quorum_ms = {};
    // How long operations have been in flight without any agreed outcome, or 0 if none is in flight. Replicas that
    // cannot reach each other still serve reads, so only this shows that they cannot order operations.
    std::uint64_t ordering_stalled_ms = 0;
    consensus::ClientId client = {};  // This client's ID, as it appears in lock and lease reports.
    Rollbacks rollbacks = {};
    std::uint64_t outcomes = 0;  // Total number of outcomes that the replicas have agreed on, including refusals.
};

}  // namespace loyal::client
