// Client::State implements Client: it holds everything that runs on the client's thread. This header
// uses Boost.Asio, so only client.cpp and client_loop.cpp include it. Connections and the session identify replicas by
// index; callers identify them by permanent ID.
//
// Other threads only submit() tasks. The client's thread handles a batch of events (tasks, frames or a timer), passes
// each to the Session, and then calls finish_batch(), which sends the session's output and sets the next tick. A write
// first waits in `held` for others that could share its envelope (WriteGroup).
//
// stop() goes through three steps: `open` becomes false, so submit() fails; `closing` becomes true on the client's
// thread, which fails everything pending; and `stopped` becomes true.
#pragma once

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "client/client.h"
#include "client/client_signer.h"
#include "client/loop/handler_guard.h"
#include "client/replica_link.h"
#include "client/session.h"
#include "client/value_encryption.h"
#include "client/write_group.h"
#include "crypto/identity.h"
#include "net/epoch_fetcher.h"

namespace loyal::client {

// Requests that are not key-value operations (status, admin commands, backups, proofs) get IDs (nonces) starting at
// this value. The IDs of reads and writes stay far below it, so the two ranges cannot collide.
inline constexpr std::uint64_t first_control_nonce = std::uint64_t{1} << 63U;

inline constexpr const char* inherited_client_text =
    "the client or its event loop was created before fork(); open a new one in the child process";

// The timeout of a request to a single replica.
struct Timeout {
    std::uint64_t ms = 0;
    bool excludes_network = false;  // If true, the time that the request and its response travel is added.
};

// A pending request that goes to a single replica, such as a status request, an admin command or a checkpoint request.
// Key-value operations do not use this type.
struct PendingRequest {
    consensus::MemberNumber number = {};
    consensus::ReplicaIndex replica;
    wire::ClientMessage message;
    std::uint64_t deadline_ms = 0;
    bool sent = false;
    std::function<void(Result<wire::ReplicaMessage>)> done;
    bool excludes_network = false;
    std::uint64_t bytes_before = 0;  // The bytes that the client had received from the replica before this request.
};

// What the client knows about the replica at the other end of one connection.
struct ReplicaContact {
    std::uint64_t last_failure_ms = 0;  // Time of the last failed connection attempt; 0 if none has failed.
    bool denied = false;  // True if the last connection attempt failed because the replica rejected this client's key.
    bool rejected = false;  // Like `denied`, but set before a membership change has been ruled out as the cause.
    std::optional<wire::Welcome> welcome;
    net::EpochFetcher epoch_fetcher;
};

struct Client::State final : LinkObserver {
    State(ClientOptions chosen, config::AddressOverrides connect_to, std::shared_ptr<EventLoop> runs_on);

    // ---- The methods in this section may be called from any thread.
    // Queues `task` to run on the client's thread. Returns false if the client is closed or inherited.
    [[nodiscard]] bool submit(std::function<void()> task);
    void submit_status(OnStatus done, Timeout timeout);
    // These two send and return values as they are stored.
    void submit_write(kvstore::Operation operation, OnWrite done, const CallOptions& call);
    void submit_read(kvstore::Query query, OnRead done, const CallOptions& call);
    void submit_unwatch(WatchId id);
    [[nodiscard]] ValueEncryption::Store unencrypted_store();
    [[nodiscard]] bool prepare_read(kvstore::Query& query, OnRead& done, const CallOptions& call);
    // Queues a task that starts a read, or fails the read if the client is closed.
    template <class Start>
    void submit_reader(OnRead done, Start start);
    // Queues a request to one replica, or fails it if the client is closed.
    template <class Reply>
    void submit_request(consensus::ReplicaId replica, wire::ClientMessage message,
                        std::function<void(const Result<Reply>&)> done, bool excludes_network = false);
    void stop();
    [[nodiscard]] bool is_inherited() const;  // See EventLoop::Thread::is_inherited().
    void assert_not_inherited() const;
    [[nodiscard]] const char* why_closed() const;
    void assert_may_block() const;
    template <class T>
    [[nodiscard]] T wait_for(std::future<T> future) const {
        assert_may_block();
        return future.get();
    }

    // ---- Everything below runs only on the client's thread
    void start_links();
    void run_tasks();
    void link_up(consensus::ReplicaIndex replica) override;
    void link_down(consensus::ReplicaIndex replica, const std::string& why) override;
    void link_failed(consensus::ReplicaIndex replica, const std::string& why, bool denied) override;
    void signing_failed(const std::string& why) override;
    void frame_received(consensus::ReplicaIndex replica, const Bytes& frame) override;
    void link_idle() override { finish_batch(); }
    void not_reached(consensus::ReplicaIndex replica, const std::string& why, bool denied);
    void finish_batch();
    void release_writes_when_due();
    void release_writes();
    void send_outgoing();
    [[nodiscard]] bool awaits_primary();
    void arm_tick();
    void on_tick();
    void fail_unsendable();
    [[nodiscard]] std::string links_text() const;

    // ---- Methods that follow membership changes (protocol rules G11 to G13)
    void make_links();
    void publish_connections();
    // Returns the session's estimate if the session uses the connection, and otherwise the latest handshake's time.
    [[nodiscard]] std::uint64_t round_trip_ms(consensus::ReplicaIndex replica) const;
    void admit_to_session(consensus::ReplicaIndex replica);
    void welcomed(consensus::ReplicaIndex replica, const wire::Welcome& welcome);
    // Returns true if the client may count this replica's responses toward a result. Returns false in either of two
    // cases: the client is unsure whether its cached membership is current, or the replica has announced a newer
    // membership.
    [[nodiscard]] bool may_count(consensus::ReplicaIndex replica) const;
    // Asks a replica for proof of membership changes that the client has missed (epoch-change certificates). If the
    // proof is valid, the client switches to the new membership. If the membership stays unchanged, the callback
    // `on_same_epoch` receives the response or the error.
    void fetch_epoch(consensus::ReplicaIndex replica,
                     std::function<void(const Result<net::EpochAnswer>&)> on_same_epoch);
    // Returns true if a replica has announced a membership change and the client is still fetching the proof of that
    // change.
    [[nodiscard]] bool later_epoch_reported() const;
    void enter_epoch(config::Cluster later);
    void report_cache_error(const Result<void>& written);
    [[nodiscard]] Result<consensus::ReplicaIndex> index_of(consensus::MemberNumber number) const;
    template <class Answer>
    [[nodiscard]] Answer with_replica_ids(Answer answer) const {
        for (consensus::ReplicaId& replica : answer.replicas) {
            replica = to_public_id(membership.id_of(replica));
        }
        return answer;
    }
    [[nodiscard]] SessionStatus session_status() const;
    [[nodiscard]] std::optional<kvstore::EncryptedPrefix> recorded_prefix_of(ByteView key, const Scope& scope) const;

    void write(kvstore::Operation operation, OnWrite done, const CallOptions& call);
    void resume(const std::shared_ptr<PendingWrite>& pending, OnWrite done, const CallOptions& call);
    void read(kvstore::Query query, OnRead done, const CallOptions& call,
              std::optional<consensus::ReplicaIndex> stale_from, bool in_order = false);
    void read_from(consensus::MemberNumber number, kvstore::Query query, OnRead done, const CallOptions& call);
    void read_from_any(const kvstore::Query& query, const OnRead& done, const CallOptions& call, std::size_t attempts,
                       std::uint64_t deadline_ms);
    [[nodiscard]] consensus::ReplicaIndex next_stale_source();

    void start_request(consensus::MemberNumber number, wire::ClientMessage message, Timeout timeout,
                       std::function<void(Result<wire::ReplicaMessage>)> done);
    // Sends a request to one replica and passes the response, which must be of type `Reply`, to `done`. Any other
    // response type fails with Errc::unavailable.
    template <class Reply>
    void request_as(consensus::MemberNumber number, wire::ClientMessage message, Timeout timeout,
                    std::function<void(Result<Reply>)> done) {
        start_request(number, std::move(message), timeout,
                      [done = std::move(done)](const Result<wire::ReplicaMessage>& answered) {
                          if (!answered) {
                              done(std::unexpected(answered.error()));
                          } else if (const auto* reply = std::get_if<Reply>(&*answered)) {
                              done(*reply);
                          } else {
                              done(fail(Errc::unavailable, "the replica sent a response of the wrong type"));
                          }
                      });
    }
    void send_request(PendingRequest& request);
    [[nodiscard]] bool is_late(const PendingRequest& request, std::uint64_t now) const;
    void complete_request(std::uint64_t nonce, Result<wire::ReplicaMessage> result);
    // Completes the request with this nonce, but only if it was sent to `from`, so that one replica cannot respond in
    // another's name.
    void complete_request_from(consensus::ReplicaIndex from, std::uint64_t nonce, Result<wire::ReplicaMessage> result);
    void fail_requests(consensus::ReplicaIndex replica, bool sent_only, Errc code, const std::string& why);
    [[nodiscard]] bool take_control_response(consensus::ReplicaIndex from, const wire::ReplicaMessage& message);
    void status(OnStatus done, Timeout timeout);
    void finish_status_calls();
    void shut_down();

    // The clock starts at 1 s, so that subtracting a short interval cannot underflow.
    [[nodiscard]] std::uint64_t now_ms() const { return 1'000 + since_boot_ms() - started_ms; }
    // Returns a monotonic time that, like the cluster's time, also advances while this machine is suspended.
    [[nodiscard]] static std::uint64_t since_boot_ms();

    const std::shared_ptr<EventLoop> loop;  // First, so that it outlives the timers and sockets.
    boost::asio::io_context& io;
    HandlerGuard guard;  // Wraps every handler that refers to this object and can be queued during shut_down().
    const ClientOptions options;
    const ClientSigner signer{options.identity, options.timeout_ms};
    const config::AddressOverrides overrides;
    consensus::Membership membership;
    const crypto::Ed25519Verifier verifier;
    const std::uint64_t started_ms = since_boot_ms();

    std::mutex mutex;         // Guards `cluster`, `connections`, `inbox` and `open`.
    config::Cluster cluster;  // Only the client's thread modifies it, so that thread may read it without the mutex.
    Connections connections;
    std::vector<std::function<void()>> inbox;
    bool open = true;

    boost::asio::steady_timer tick_timer{io};
    std::optional<std::uint64_t> next_tick_ms;  // Set while `tick_timer` runs.
    bool closing = false;
    bool was_accepted = false;  // True once f+1 replicas, and so an honest one, have accepted this client's key.
    struct HeldWrite {
        kvstore::Operation operation;
        OnWrite done;
        CallOptions call;
    };
    std::vector<HeldWrite> held;
    WriteGroup group;
    boost::asio::steady_timer group_timer{io};
    bool holding = false;                                        // True while `group_timer` runs.
    enum class FirstWrite : std::uint8_t { none, waits, sent };  // See awaits_primary().
    FirstWrite first_write = FirstWrite::none;
    Session session;
    std::vector<std::unique_ptr<ReplicaLink>> links;
    std::vector<ReplicaContact> contacts;
    // Status calls that wait for the proof of a later epoch. Each function finishes its call if no proof can arrive any
    // more, and returns whether the call has finished.
    std::vector<std::function<bool()>> waiting_status_calls;
    // True if the client's cached membership is too old to trust. The client then accepts no responses until a quorum
    // confirms that this membership is still current (protocol rule G13).
    bool membership_is_unconfirmed;
    // True if the client has learned of a new membership epoch and has not yet saved it to its on-disk cache.
    bool epoch_is_unsaved = false;
    bool cache_error_reported = false;  // Applies to the current epoch.
    // Pending requests to a single replica, such as status requests, keyed by request ID (nonce).
    std::map<std::uint64_t, PendingRequest> pending_requests;
    std::uint64_t next_nonce = first_control_nonce;
    std::size_t pending_operations = 0;
    std::size_t next_stale = 0;
    std::atomic<std::uint64_t> next_watch{1};
    ValueEncryption encryption{unencrypted_store()};
    std::mutex stopping;               // Makes a concurrent stop() wait for the first.
    std::atomic<bool> stopped{false};  // True once the loop no longer uses this object.
};

}  // namespace loyal::client
