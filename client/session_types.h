// What goes into a Session and what comes out of it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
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
    crypto::PublicKey key;                  // the client's
    consensus::SessionId session;           // random, new for every Session
    std::uint64_t retry_ms = 100;           // T_retry = 2*L0
    std::uint64_t timeout_ms = 5'000;       // of an operation
    std::size_t replicas_probe_every = 64;  // 1 of so many envelopes goes to all at once (C2)
    std::size_t envelope_bytes_target = 256U << 10U;
    // A read needs a quorum's answers, so asking a quorum is enough while that goes well. At the beginning, and after
    // one that it was not enough for, so many are asked of all replicas at once (R1).
    std::uint64_t reads_before_sparing = 64;
    // Test switches, as in consensus::Options: "C6" (what w replicas refuse at the door counts as denied for good).
    std::vector<std::string> rules_off = {};
    [[nodiscard]] bool has_rule(std::string_view rule) const {
        return std::find(rules_off.begin(), rules_off.end(), rule) == rules_off.end();
    }
};

// Writes that are under way together may take effect in any order: one envelope can pass another.
enum class Order : std::uint8_t {
    any,
    after_earlier_puts,  // it shares their envelope, or waits until they are answered or given up
};

struct CallOptions {
    std::uint64_t timeout_ms = 0;  // 0: the client's
    std::stop_token stop{};        // cancels: the call ends within 10 ms, as by its time-out
    Order order = Order::any;      // of a write
    // Of a read: replicas must agree on the store's revision, too, which takes more rounds while others write.
    bool exact_revision = false;
};

// When a call ends without an answer.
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

// The one question to ask of any result.
enum class Verdict : std::uint8_t {
    success,
    refused,        // the answer is no: bad input, a missing right, a status other than ok. Nothing was changed
    not_applied,    // no answer, and surely nothing was changed or will be: it is safe to try again
    maybe_applied,  // no answer: read before you repeat it
};

enum class Certainty : std::uint8_t {
    done,           // w replicas agree on the outcome
    not_applied,    // surely not applied
    maybe_applied,  // timed out: may have been applied, or may be later
};

// Prefixes of `why` in results. Callers that state the verdict themselves can strip them.
inline constexpr const char* not_applied_prefix = "not applied: ";
inline constexpr const char* invalid_prefix = "invalid: ";

struct WriteResult {
    Certainty certainty = Certainty::done;
    kvstore::Outcome outcome;                    // with done; otherwise only a status of `invalid` says something
    std::vector<consensus::ReplicaId> replicas;  // that agreed
    std::string why;                             // otherwise
    bool denied = false;                         // unknown key or right missing
    consensus::SessionId session = {};           // with done: that the operation was of, for its receipt
    // The replicas find it malformed: a bug, or they are of a release that does not know such an operation.
    bool malformed = false;
    bool timed_out = false;  // with maybe_applied: `why` already advises to read before repeating the write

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

enum class ReadPath : std::uint8_t { fast, ordered, stale };
struct ReadResult {
    bool ok = false;  // answered, and with Status::ok
    // Another status than ok is an answer as well, that w replicas agree on (compacted, no_lease, ...); `invalid`
    // without replicas: it was not asked, for what `why` says.
    kvstore::Status status = kvstore::Status::ok;
    Bytes result;                // see kvstore/operation/answers.h
    kvstore::RangeResult range;  // the same in words when a Range was asked for and found ok
    kvstore::Revision revision;  // of the store; a replica's word, unless `ordered` or with exact_revision
    consensus::Height executed;
    consensus::Hlc hlc;
    std::vector<consensus::ReplicaId> replicas;
    ReadPath path = ReadPath::fast;
    std::string why;
    bool denied = false;
    bool integrity = false;  // answers came, but no quorum of them agreed

    [[nodiscard]] Verdict verdict() const {
        return ok                                        ? Verdict::success
               : denied || status != kvstore::Status::ok ? Verdict::refused
                                                         : Verdict::not_applied;
    }
};
using OnRead = std::function<void(const ReadResult&)>;

struct Outgoing {
    consensus::ReplicaId to;
    wire::ClientMessage message;
};

struct SessionStatus {
    std::optional<consensus::ReplicaId> primary;
    consensus::View view;
    std::size_t in_flight = 0;
    std::size_t waiting = 0;
    std::uint64_t resends = 0;
    std::size_t connected = 0;  // replicas
    bool disks_full = false;    // so many say so that no write is taken
};

}  // namespace loyal::client
