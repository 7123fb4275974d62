// Client sessions record which operations have been executed and with what outcome (protocol.md C1, C4). Sessions are
// ordinary checksummed records of the replicated state and are written in the same batches as the keys, so
// deduplication survives restarts and is the same on every replica.
//
// A session tracks the sequence numbers from `low` to `low` + 1023. `low` advances only when the client acknowledges
// that it has received all replies below a number (`ack_low`), so an unacknowledged outcome is always available for a
// retry. Acknowledged outcomes are discarded. If an acknowledged operation arrives again, it is neither executed nor
// answered.
//
// The types here are plain values without synchronization. Only the executor modifies them.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/result.h"
#include "consensus/types.h"
#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

struct SessionKey {
    consensus::ClientId client;
    consensus::SessionId session;
    friend auto operator<=>(const SessionKey&, const SessionKey&) = default;
};

struct ExecutedOperation {
    bool repeatable = false;  // True for a query. Its outcome is not cached, so a retry executes it again.
    consensus::Height height;
    consensus::View view;
    consensus::Hlc hlc;
    Revision revision;
    Status status = Status::ok;
    Bytes result;  // The cached result, at most limits::result_inline_bytes_max bytes.
    friend bool operator==(const ExecutedOperation&, const ExecutedOperation&) = default;
};

class ExecutedWindow {
 public:
    [[nodiscard]] consensus::Seq low() const { return low_; }
    [[nodiscard]] consensus::Hlc last_executed() const { return last_executed_; }
    [[nodiscard]] std::size_t size() const { return executed_.size(); }
    // Returns the entry for `seq`, or null if that operation has not been executed or has already been acknowledged.
    [[nodiscard]] const ExecutedOperation* find(consensus::Seq seq) const;
    // Returns the cached outcome of an executed operation. Asserts that the operation is not `repeatable`.
    [[nodiscard]] static Outcome outcome_of(consensus::Seq seq, const ExecutedOperation& executed);

    // Discards the entries below `ack_low` and advances the window. The window never moves backwards, so an executed
    // operation can never be mistaken for a new one (invariant I12).
    void acknowledge(consensus::Seq ack_low);
    // Records that an operation was executed. Asserts that `outcome.seq` is within the session's window.
    void record(const Outcome& outcome, bool repeatable);
    // Keeps the session for half a horizon after `not_after`, because a client can sign its envelope again for that
    // long. This has an effect only if the client's estimate of the cluster's time is minutes ahead of `now`.
    void outlast(consensus::Hlc not_after, consensus::Hlc now);

    friend bool operator==(const ExecutedWindow&, const ExecutedWindow&) = default;

 private:
    friend Bytes encode_session(const ExecutedWindow& session);
    friend Result<ExecutedWindow> decode_session(ByteView content);

    consensus::Seq low_;
    consensus::Hlc last_executed_;
    // The executed operations and their cached outcomes, sorted by sequence number.
    std::vector<std::pair<std::uint64_t, ExecutedOperation>> executed_;
};

// Encode and decode the content of a session record, excluding its checksum (docs/internals/storage.md).
[[nodiscard]] Bytes encode_session(const ExecutedWindow& session);
[[nodiscard]] Result<ExecutedWindow> decode_session(ByteView content);
[[nodiscard]] Bytes encode_session_key(const SessionKey& key);
[[nodiscard]] Result<SessionKey> decode_session_key(ByteView bytes);

// Returns true if `seq` is past the end of the session window that starts at `low`. Requires low <= seq.
[[nodiscard]] bool beyond_window(consensus::Seq low, consensus::Seq seq);
// Returns true if the deadline `not_after` is more than limits::session_horizon_ms after `now`. An envelope with such a
// deadline must not be executed yet.
[[nodiscard]] bool beyond_horizon(consensus::Hlc not_after, consensus::Hlc now);

// Per-client limits on sessions. They must be the same on every replica of a cluster, or the replicas' states diverge.
// Only tests lower them.
struct SessionBounds {
    std::size_t sessions_per_client_max = limits::sessions_per_client_max;
    std::size_t operations_per_client_max = limits::remembered_operations_per_client_max;
};

// An in-memory index of every client's sessions and the time at which each last executed an operation. It is built from
// the `sessions` table when the state is opened.
class SessionDirectory {
 public:
    explicit SessionDirectory(const SessionBounds& bounds) : bounds_(bounds) {}

    // Returns true if the client is below its session limit and may open another session.
    [[nodiscard]] bool has_room(const consensus::ClientId& client) const;
    // Returns true if the client is below its limit on cached outcomes, so one more operation can be recorded.
    [[nodiscard]] bool may_remember(const consensus::ClientId& client) const;
    // Returns the client's longest-idle session if it is safe to evict, or nullopt. Eviction is safe once the session
    // has been idle for longer than E = limits::session_horizon_ms. Every envelope that it executed had not_after <=
    // execution time + E, so all of them have expired and a replay can never execute again (pitfall 22). The session
    // `in_use` is skipped.
    [[nodiscard]] std::optional<SessionKey> evictable(const consensus::ClientId& client, consensus::Hlc now,
                                                      const std::optional<SessionKey>& in_use = std::nullopt) const;
    // Returns the longest-idle session of all clients, if it is safe to evict and has executed nothing after `until`.
    [[nodiscard]] std::optional<SessionKey> idle_since(consensus::Hlc until, consensus::Hlc now) const;
    // Returns the last time at which any session executed an operation.
    [[nodiscard]] consensus::Hlc newest() const { return by_age_.empty() ? consensus::Hlc() : by_age_.rbegin()->first; }
    struct Summary {
        std::size_t sessions = 0;
        std::size_t operations = 0;
        consensus::Hlc idle_since = {};  // When the longest-idle session last executed an operation.
    };
    [[nodiscard]] Summary summary_of(const consensus::ClientId& client) const;
    // Adds or updates a session's entry. `operations` is the number of outcomes that the session caches.
    void touch(const SessionKey& key, consensus::Hlc last_executed, std::size_t operations);
    void remove(const SessionKey& key);

 private:
    struct Entry {
        consensus::Hlc last_executed;
        std::size_t operations = 0;
    };
    struct Client {
        std::map<consensus::SessionId, Entry> sessions;
        // Sessions ordered by last execution time. Ties are broken by session ID, so every replica evicts the same
        // session.
        std::set<std::pair<consensus::Hlc, consensus::SessionId>> by_age;
        std::size_t operations = 0;
    };
    SessionBounds bounds_;
    std::map<consensus::ClientId, Client> clients_;
    std::set<std::pair<consensus::Hlc, SessionKey>> by_age_;  // The sessions of all clients.
};

}  // namespace loyal::kvstore
