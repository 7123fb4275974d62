// The types of Session that Client does not expose.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "client/api/call_options.h"
#include "client/api/results.h"
#include "client/api/status.h"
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
    std::uint64_t reads_to_all = 64;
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
    // How long the caller has to resume a write that timed out, before other writes may cancel it (session_writes.h).
    std::uint64_t resume_within_ms = 0;
    [[nodiscard]] bool has_rule(std::string_view rule) const { return !std::ranges::contains(rules_off, rule); }
};

// The deadline and cancellation token of one call, which decide when to stop waiting for its result.
struct Deadline {
    Deadline() = default;
    Deadline(std::uint64_t now_ms, const SessionOptions& session, const CallOptions& call = {})
        : timeout_ms(std::min(call.timeout_ms.or_else(session.timeout_ms), UINT64_MAX / 2)),
          at_ms(now_ms + timeout_ms),
          stop(call.stop) {}
    [[nodiscard]] bool is_over(std::uint64_t now_ms) const { return at_ms <= now_ms || stop.stop_requested(); }
    [[nodiscard]] std::string within() const {
        return stop.stop_requested() ? "before it was cancelled" : "within " + std::to_string(timeout_ms) + " ms";
    }

    std::uint64_t timeout_ms = 0;
    std::uint64_t at_ms = 0;
    std::stop_token stop;
};

[[nodiscard]] inline WriteResult not_applied(const std::string& why, bool denied = false) {
    return {Certainty::not_applied, {}, {}, not_applied_prefix + why, denied};
}

[[nodiscard]] inline WriteResult result_is_unknown(const std::string& why) {
    return {Certainty::maybe_applied, {}, {}, "the write may have been applied, but " + why};
}

[[nodiscard]] inline ReadResult failed_read(std::string why, bool denied = false) {
    ReadResult result;
    result.why = std::move(why);
    result.denied = denied;
    return result;
}

[[nodiscard]] inline ReadResult invalid_read(std::string why, bool undecryptable = false) {
    ReadResult result = failed_read(std::move(why));
    result.status = kvstore::Status::invalid;
    result.undecryptable = undecryptable;
    return result;
}

// A write and its outcome as the replicas saw them, with encrypted values.
struct StoredWrite {
    kvstore::Operation operation;
    kvstore::Outcome outcome;
};

// The state behind WriteResult::pending. Only the client's thread uses it.
struct PendingWrite {
    const consensus::SessionId owner;  // The SessionOptions::session of the Session that sent the write.
    consensus::SessionId session = {};
    consensus::Seq seq = {};
    std::uint64_t resume_by_ms = 0;          // Until this time, no other write is launched.
    bool is_awaited = false;                 // True while a call of Client::resume() is waiting.
    std::optional<WriteResult> result = {};  // The final result, once such a call has returned it.
    // Converts the result of the write as it was sent to that of the caller's operation. Null if they are the same.
    std::function<WriteResult(const WriteResult&)> interpret = {};
};

struct Outgoing {
    consensus::ReplicaIndex to;
    wire::ClientMessage message;
};

}  // namespace loyal::client
