// Client is LoyalKV's asynchronous client library. It keeps an encrypted connection to every replica, batches
// concurrent operations into signed envelopes, finds the primary and retries failed requests. It accepts a result only
// when enough replicas have sent matching responses: for a write, f+1, where f is the number of Byzantine replicas that
// the cluster tolerates (0 in the crash fault model). client/session.h holds this logic without the I/O (protocol.md
// C1, C2, C4, P2, R1 to R4).
//
//     auto client = client::Client::open({.cluster = cluster, .identity = key});
//     client::WriteResult put = (*client)->write_sync(kvstore::Put{key, value});
//
// Threads: each Client does its work on one background thread, which it can share with other clients (EventLoop). Any
// method may be called from any thread, including from a callback. The exceptions are the blocking methods (`*_sync`,
// session_status, close and the destructor): in any callback on the client's thread they would deadlock, so they fail
// an assertion. Each completion callback runs exactly once, even if the client closes first. It runs on the client's
// thread, or on the calling thread if the client was already closed. Callbacks should be quick and must not throw. Up
// to `operations_max` operations may be pending at the same time; further ones fail immediately as "not applied".
//
// The client follows membership changes automatically. In arguments and results, a ReplicaId is the replica's permanent
// ID, as shown by `loyal status`, not its index in the current member list.
//
// Errors are reported in the results, never thrown: call verdict() on a result. client/recipes/ has higher-level
// helpers such as locks, transactions and paged ranges. docs/develop/library.md is the guide.
#pragma once

#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/api/call_options.h"
#include "client/api/results.h"
#include "client/api/status.h"
#include "client/loop/event_loop.h"
#include "client/placeholders.h"
#include "client/watch.h"
#include "config/cluster.h"
#include "crypto/signature.h"
#include "wire/receipt_messages.h"

namespace loyal::client {

struct ClientOptions {
    config::Cluster cluster;
    // The client's private key, for example from crypto::load_client_key(). It is required in the crash fault model
    // too, because it authenticates the connections. The client makes one call to it at a time. If it fails to sign, or
    // takes longer than `timeout_ms` (see Signer::may_block), the operations that need the signature fail.
    std::shared_ptr<const crypto::Signer> identity;
    Milliseconds timeout_ms = 5'000;  // Timeout of each operation, unless its CallOptions set another.
    // The least time in ms to wait for a response before resending a request. The client adds what the measured
    // distance and rate require. 0 means twice the cluster's timers.order_latency_ms setting.
    std::uint64_t retry_ms = 0;
    // Timeout of one attempt to connect to a replica. Two round trips are added once TCP has measured one.
    std::uint64_t connect_timeout_ms = 2'000;
    std::uint64_t backoff_max_ms = 1'000;  // Upper limit on the delay between two attempts to connect to a replica.
    std::size_t operations_max = 100'000;  // Maximum number of reads and writes pending at the same time.
    // If true, an operation fails early when no replica can be reached: the client tries once more to connect to each
    // replica, and then gives up. If false, the operation waits for its timeout, which a long-running program may
    // prefer. A client whose key is removed while it runs is denied in both cases.
    bool fail_fast = true;
    // Addresses to connect to instead of the advertised ones, for replicas that have moved or are behind NAT. Each is
    // "ID@ADVERTISED_HOST[:PORT]=HOST[:PORT]", for example "2@10.0.0.3=10.0.1.3" (docs/operate/addresses.md).
    std::vector<std::string> connect_to = {};
    // Called on the client's thread, once per membership change, if the client cannot save the change in its cache. The
    // client keeps working, but after a restart it may not find the cluster. The message names the remedy.
    std::function<void(const Error&)> on_cache_error = {};
    // The event loop to share with other clients. The client starts one of its own if this is null, or if its key may
    // block (Signer::may_block), because waiting for a signature would stall the other clients.
    std::shared_ptr<EventLoop> event_loop = {};
};

// Returns the key file of the client called `name`: keys/client-NAME.key in the cluster directory, or NAME.key next to
// the cluster file if only that exists.
[[nodiscard]] std::filesystem::path key_path_for(const config::Cluster& cluster, const std::string& name);

// Returns default options for `cluster`, with the private key loaded from `key`, which is a key file or a PKCS#11 URI.
// It never prompts for a passphrase or PIN. Fails like crypto::load_client_key() and options_for_signer().
[[nodiscard]] Result<ClientOptions> options_for(config::Cluster cluster, const std::filesystem::path& key);
// Returns default options for `cluster` and a key that is already loaded. `connect_to` is taken from the environment
// variable LOYAL_CONNECT_TO, and a malformed value is Errc::invalid_argument.
[[nodiscard]] Result<ClientOptions> options_for_signer(config::Cluster cluster,
                                                       std::shared_ptr<const crypto::Signer> key);

class Client {
 public:
    // Creates a client and begins connecting. Returns without waiting for the connections. Fails with
    // Errc::invalid_argument if the options are invalid, and otherwise like EventLoop::start().
    [[nodiscard]] static Result<std::unique_ptr<Client>> open(ClientOptions options);
    // Creates a client from a cluster directory: loads its cluster.toml and the key of the client called `name`.
    [[nodiscard]] static Result<std::unique_ptr<Client>> open(const std::filesystem::path& cluster,
                                                              const std::string& name);
    ~Client();  // Calls close().
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;

    using OnWrite = client::OnWrite;
    using OnRead = client::OnRead;
    using OnStatus = std::function<void(const std::vector<ReplicaStatus>&)>;
    using OnControl = std::function<void(const Result<std::string>&)>;
    using OnReceipt = std::function<void(const Result<wire::ReceiptAnswer>&)>;

    // ---- Encrypted values (docs/develop/encryption.md)
    // Encrypts and decrypts the values under the keyring's prefixes from now on. Call it before the first operation,
    // and again after a key rotation. Fails with Errc::invalid_argument if the keyring belongs to another cluster, or
    // lacks a prefix of the keyring that it would replace.
    [[nodiscard]] Result<void> use_keyring(const crypto::Keyring& keyring);
    // Makes all later calls and watches pass values as they are stored, like CallOptions::raw_values. Without this, a
    // read of an encrypted value fails unless the keyring can decrypt it.
    void use_raw_values();
    // Chooses whether a range with a value that cannot be decrypted fails or has a placeholder.
    // It applies without a keyring too. The callback `report` runs once for each placeholder, before its result.
    void set_undecryptable(Undecryptable mode, OnPlaceholder report = {});
    // Returns the prefixes that f+1 replicas have announced as encrypted (kvstore::PrefixEncryption). Blocks, but does
    // not wait for the replicas, so call it after an operation has succeeded.
    [[nodiscard]] std::vector<AnnouncedPrefix> encrypted_prefixes();

    // ---- Asynchronous methods that report their result through a callback
    // Submits a write. `done` receives the outcome once f+1 replicas agree on it, or else the failure.
    void write(kvstore::Operation operation, OnWrite done, const CallOptions& call = {});
    // Goes on waiting for a write whose verdict was `maybe_applied`, given the `pending` of its result. The client
    // sends the same request again, which the cluster executes at most once. If the verdict is `maybe_applied` again
    // and `pending` is null, the result can no longer be learned. That happens 13 minutes after the write was sent, or
    // once the cluster has executed a later write of this client, which also cancels this one. Later writes wait 100 ms
    // for a caller that holds `pending`, so call this at once if other threads use the client.
    void resume(std::shared_ptr<PendingWrite> pending, OnWrite done, const CallOptions& call = {});
    // Performs a linearizable read.
    void read(kvstore::Query query, OnRead done, const CallOptions& call = {});
    // Performs a read that goes through consensus like a write. It is slower than read(), but the replicas also agree
    // on the revision in the result.
    void read_in_order(kvstore::Query query, OnRead done, const CallOptions& call = {});
    // Reads from a single replica: `from`, or any connected replica if `from` is absent. The result may be stale; its
    // timestamp and height show how old it is. It is not checked against other replicas, so a Byzantine replica can
    // forge it.
    void read_stale(kvstore::Query query, OnRead done, std::optional<consensus::ReplicaId> from = {},
                    const CallOptions& call = {});
    // Requests the status of every replica, and waits at most `timeout_ms` for the slowest. `done` receives one element
    // per replica, ordered by replica ID.
    void status(OnStatus done, std::uint64_t timeout_ms = 2'000);
    // Like status(), but `wait_ms` does not include the time on the network, so one value suits any distance. The call
    // takes up to 3 s longer than `wait_ms`.
    void poll_status(OnStatus done, std::uint64_t wait_ms = 2'000);
    // Sends an admin command (a text line, see faults/control.h) to one replica and passes its response to `done`.
    // Requires the admin permission; fault injection also requires a cluster with experiments = true. Errors:
    // Errc::permission, Errc::invalid_argument (malformed command), Errc::unavailable, Errc::timed_out.
    void control(consensus::ReplicaId replica, std::string command, OnControl done);
    // Fetches one replica's signed receipt for an operation that this client has completed, without verifying it; see
    // proof::collect_receipt(). The errors are those of control(). In addition, Errc::unavailable means that the
    // replica cannot provide the receipt yet, and Errc::invalid_argument means that it can no longer provide it.
    void receipt(consensus::ReplicaId replica, wire::ReceiptAsk request, OnReceipt done);

    // ---- Methods that start and cancel watches
    // Starts a watch, from now on or from a given revision. The callback `on_watch` receives each change exactly once
    // and in order. It runs on the client's thread and may be slow, because replicas serve a watch that falls behind
    // from their history. If the watch terminates, for example on close(), the callback receives a last notification
    // with the reason.
    WatchId watch(WatchOptions watched, OnWatch on_watch);
    // Cancels a watch, without a last notification. Notifications that were already being delivered may still arrive.
    void unwatch(WatchId id);
    // Makes a watch that has `progress_ms` report its progress as soon as f+1 replicas have sent it, instead of at that
    // interval, until it has reached `revision`.
    void await_progress(WatchId id, kvstore::Revision revision);

    // ---- Asynchronous methods that return their result as a future
    [[nodiscard]] std::future<WriteResult> write(kvstore::Operation operation, const CallOptions& call = {});
    [[nodiscard]] std::future<ReadResult> read(kvstore::Query query, const CallOptions& call = {});

    // ---- Blocking methods, which wait for the result
    [[nodiscard]] WriteResult write_sync(kvstore::Operation operation, const CallOptions& call = {});
    [[nodiscard]] WriteResult resume_sync(std::shared_ptr<PendingWrite> pending, const CallOptions& call = {});
    [[nodiscard]] ReadResult read_sync(kvstore::Query query, const CallOptions& call = {});
    [[nodiscard]] ReadResult read_in_order_sync(kvstore::Query query, const CallOptions& call = {});
    [[nodiscard]] ReadResult read_stale_sync(kvstore::Query query, std::optional<consensus::ReplicaId> from = {},
                                             const CallOptions& call = {});
    [[nodiscard]] std::vector<ReplicaStatus> status_sync(std::uint64_t timeout_ms = 2'000);
    [[nodiscard]] std::vector<ReplicaStatus> poll_status_sync(std::uint64_t wait_ms = 2'000);
    [[nodiscard]] Result<std::string> control_sync(consensus::ReplicaId replica, std::string command);

    // Returns the newest cluster configuration that the client knows. It may miss recent membership changes until an
    // operation or status() has received a response.
    [[nodiscard]] config::Cluster cluster() const;
    // Returns how many replicas are connected and how distant they are. Does not block.
    [[nodiscard]] Connections connections() const;
    // Returns a snapshot of the session's state: the presumed primary, pending writes and connected replicas. Blocks.
    [[nodiscard]] SessionStatus session_status();
    // Like session_status(), but does not block.
    using OnSessionStatus = std::function<void(const SessionStatus&)>;
    void poll_session_status(OnSessionStatus done);
    // Fails all pending operations, closes the connections, and stops the client's thread unless it is shared. The
    // result of each pending write states whether it may have been applied. Idempotent. Later calls fail as "not
    // applied".
    void close();
    [[nodiscard]] bool is_closed() const;  // Does not block.

 private:
    friend class ReplicaRequests;
    friend void assert_may_block(Client& client);
    struct State;
    explicit Client(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace loyal::client
