// Backend gives the gateway's etcd services access to the cluster with one client key. Each etcd user has a backend of
// its own. It runs on the server's thread, and moves the client library's callbacks onto that thread.
#pragma once

#include <atomic>
#include <filesystem>
#include <list>
#include <map>
#include <set>

#include "base/refusal_log_limiter.h"
#include "client/recipes/answer.h"
#include "gateway/etcd/cleanups.h"
#include "gateway/etcd/members.h"
#include "gateway/etcd/translation.h"
#include "gateway/quorum/connection_loss.h"
#include "gateway/quorum/ordering_stall.h"
#include "gateway/transport/job_thread.h"
#include "gateway/transport/list_memory.h"
#include "gateway/transport/request_window.h"

namespace loyal::gateway {

class Authenticator;
class Backend;
class ClusterPort;
class Feeds;
class ReadCache;

using CallPtr = std::shared_ptr<Call>;

// The constant Raft term that the gateway reports. To etcd clients, each gateway appears as a member that is
// always the leader. The replicas' view number is not used as the term, because a Byzantine replica could report a huge
// one. Clients such as Patroni would then treat every honest response as stale.
inline constexpr std::uint64_t only_term = 1;

// The settings, limits and counters that all backends of a gateway share.
struct SharedState {
    BufferBudget buffers;
    std::atomic<std::size_t> waiting_news_bytes = 0;  // Size of the watch notifications that wait in lanes.
    Turns turns;
    std::shared_ptr<ListMemory> lists = std::make_shared<ListMemory>(buffers);
    // Schedules a task on the server's thread. Callable from any thread.
    std::function<void(Task)> post = [this](Task task) { turns.common()->post(std::move(task)); };
    std::function<void(std::chrono::milliseconds, std::function<void()>)> post_after;  // See Server::post_after().
    Authenticator* authenticator = nullptr;  // Null if the gateway has no users.
    std::vector<Backend*> users;             // In the order of the authenticator's accounts.
    bool users_reload_failed = false;
    Members members;
    std::string etcd_version;       // The version that the gateway reports, as MAJOR.MINOR.PATCH.
    std::uint64_t progress_ms = 0;  // Interval between progress notifications for watches that request them.
    std::uint64_t timeout_ms = 0;   // How long to wait for the cluster if a request has no deadline.
    client::Undecryptable undecryptable = client::Undecryptable::automatic;
    bool ignores_compact = false;  // If true, Compact succeeds and discards nothing.
    OncePerMinute compact_notice;

    // Returns a *prober* for one read: a client whose connections carry no bulk data. Returns null on failure.
    std::function<std::shared_ptr<client::Client>()> open_prober;
    std::list<std::shared_ptr<client::Client>> probers;  // Those in use. Clear it while the server still exists.
    OrderingStall stall;
    Cleanups cleanups;  // The writes that add waiters to their queues or remove canceled ones.
    // The member IDs of the NOSPACE alarms that clients have activated on this gateway.
    std::set<std::uint64_t> manual_alarms;
    std::size_t watches = 0;
    std::size_t pending_proofs = 0, proposal_calls = 0, record_calls = 0;
    std::size_t watch_requests = 0;       // Number of requests that wait in all watch streams.
    std::size_t batched_event_bytes = 0;  // Size of the events that all watches have collected while catching up.
    std::size_t feed_bytes = 0;           // Size of the events in the feeds of all users.
    // Size of the large results that all read caches have served and that are not sent yet.
    std::shared_ptr<std::size_t> unsent_hit_bytes = std::make_shared<std::size_t>(0);
    std::map<Code, std::uint64_t> failures;
    std::atomic<std::uint64_t> placeholders{0};  // The client library's threads increment it.

    std::filesystem::path snapshot_directory;  // For temporary files. It is empty if snapshots are off.
    // Signal the first and stop the second while the server and the backends still exist.
    std::stop_source stop_snapshots;
    JobThread snapshot_thread{"snapshots"};
};

struct EtcdUser {
    std::string name;
    consensus::ClientId client;
    bool uses_proposals = false;
};

class Backend {
 public:
    enum class Access : std::uint8_t { read, write, large_page };  // Each has a window of its own.
    struct Weight {
        std::size_t bytes = 0, extra_cost = 0;  // As in RequestWindow::Request.
    };
    using OnQuorum = std::function<void(const client::Answer<void>&)>;

    Backend(SharedState& state, client::Client& client, const config::Cluster& cluster, std::size_t cache_bytes,
            std::optional<EtcdUser> for_user);
    ~Backend();

    [[nodiscard]] client::Client& client() { return client_; }
    [[nodiscard]] ClusterPort& watch_port() { return *watch_port_; }
    [[nodiscard]] Feeds& feeds() { return *feeds_; }
    [[nodiscard]] ReadCache& cache() { return *cache_; }
    // Wraps the callback `take` for use with the client library, which runs on its own thread. The wrapper moves the
    // result to `lane`, by default that of the running task, and calls `take` there. It may be called only once.
    template <class T, class Take>
    [[nodiscard]] auto back(Take take, const LanePtr& lane = nullptr) {
        // The library may keep copies of the wrapper, but `take` must be destroyed on the server's thread.
        return [this, pinned = pin(), to = lane ? lane : shared.turns.current(),
                once = std::make_shared<std::optional<Take>>(std::move(take))](T result) {
            std::size_t bytes = 0;
            if constexpr (std::is_same_v<T, client::ReadResult>) {
                bytes = 2 * result.result.size();  // It is there encoded and decoded.
            }
            auto task = [pinned, once, memory = shared.buffers.hold(bytes), result = std::move(result)]() mutable {
                (**once)(std::move(result));
                once->reset();
            };
            to->post(std::move(task), bytes > ListMemory::small_bytes_max);
        };
    }

    // Calls `take` once the request fits its window, which may be immediately. A failure means
    // that the request must not be sent, and is never passed from within this function.
    void enter(Access access, const LanePtr& lane, const client::CallOptions& options, Weight weight,
               std::function<void(client::Answer<Reservation>)> take);
    // Like enter(), for a unary call. The call holds its window reservation until it responds, and fails if it gets
    // none.
    void start(Access access, const CallPtr& call, Weight weight, Task task);
    [[nodiscard]] static Weight weight_of(const kvstore::Txn& txn);

    // Returns the client's status as of the last refresh, which happens at least at every probe.
    [[nodiscard]] const client::SessionStatus& status() const { return status_; }
    // Refreshes status(), and then runs `task` in `lane`. Callable from any thread.
    void refresh_status(Task task, LanePtr lane);

    // Returns the options that the LoyalKV client uses to serve an etcd call. They keep the timeout that the etcd
    // client set. A shorter timeout would be unsafe, because some etcd clients repeat a write that fails with a timeout
    // before their own deadline.
    [[nodiscard]] static client::CallOptions options_of(const Call& call) {
        return {.timeout_ms = call.timeout_ms, .stop = call.gone.get_token(), .exact_revision = true};
    }
    // Submits a write to the cluster and then completes the etcd call. Use it for methods whose response contains
    // nothing but the response header.
    void write(const CallPtr& call, kvstore::Operation operation);
    // Fails while a client's NOSPACE alarm is active. Call it before an operation that needs disk space.
    [[nodiscard]] Reply<void> check_alarms() const {
        return shared.manual_alarms.empty() ? Reply<void>() : Reply<void>(errors::no_space);
    }
    // Returns the member IDs of the active NOSPACE alarms, including the one for full disks in status().
    [[nodiscard]] std::set<std::uint64_t> space_alarms();
    // Reads the store's current revision. This works even if the gateway's key has no read permission.
    void read_revision(client::CallOptions options, std::function<void(client::Answer<kvstore::Revision>)> take);
    // Performs a linearizable read for `call`, within probe_timeout_ms() unless it has to wait behind bulk data.
    // Identical reads that arrive together share one request, which is sent after all of them. status() includes any
    // rollback that the result shows.
    void read_together(const Call& call, const kvstore::Range& range, client::OnRead take);

    template <class Response>
    [[nodiscard]] Response response_at(kvstore::Revision revision) {
        Response response;
        fill_header(*response.mutable_header(), revision);
        return response;
    }
    void finish(Call& call, const Message& response, std::span<const EncodedField> fields = {});
    void fail(Call& call, const Ending& ending);
    void fail(Call& call, const client::Failure& failure);  // May take effect in a later task.
    // Returns true if the cluster's `answer` is a success, so that handling the etcd call can continue. Otherwise fails
    // the call with the answer's error and returns false.
    [[nodiscard]] bool goes_on(Call& call, const auto& answer) {
        if (!answer) {
            fail(call, answer.error());
        }
        return answer.has_value();
    }

    // Returns `ms` plus `count` round trips to a quorum of replicas.
    [[nodiscard]] std::uint64_t with_round_trips(std::uint64_t ms, std::uint64_t count) const {
        return ms + count * client_.connections().round_trip_ms;
    }
    // If neither a probe read nor any other request reaches a quorum within this time, the quorum counts as lost.
    [[nodiscard]] std::uint64_t probe_timeout_ms() const { return with_round_trips(3'000, 3); }
    // Sends a probe read, and passes to `take` whether a quorum of replicas works. If the probe is late, a second one
    // through a prober counts too, as do the responses to other requests. The checks that arrive during a
    // probe share the next one. The failure has the status `denied` if the replicas reject the key.
    void check_quorum(OnQuorum take);
    // Checks the quorum. While there is none, fails the calls that have etcd's "require leader" option. Call it at
    // every tick_interval.
    void tick();
    // Fails a new call if it requires a leader and there is no quorum, or later if the quorum is lost before it ends.
    void admit(const CallPtr& call, bool streams);
    void add_stream(const CallPtr& call, const std::shared_ptr<Handler>& handler) {
        streams_.emplace_back(call, handler);
    }
    void end_streams();  // Fails all calls that were added with add_stream(), because the gateway is shutting down.
    // Fails the streams and empties the cache, because the user was changed or removed. No tick() or call may follow.
    void retire(const Ending& why);
    [[nodiscard]] const std::optional<Ending>& retirement() const { return retirement_; }
    // A retired backend is destroyed once its client is closed and no pin is left. A task or timer that refers to the
    // backend must hold a pin, or one of its calls. Callable from any thread.
    [[nodiscard]] std::shared_ptr<void> pin() const { return pins_; }
    [[nodiscard]] bool is_pinned() const { return pins_.use_count() > 1; }
    [[nodiscard]] bool has_stopped() const { return has_stopped_; }
    // Returns true if the last probe found a working quorum that accepts the key.
    [[nodiscard]] bool has_quorum() const { return has_quorum_ && !is_key_rejected_; }
    [[nodiscard]] bool is_key_rejected() const { return is_key_rejected_; }
    // Returns the highest store revision that the gateway has seen so far.
    [[nodiscard]] kvstore::Revision newest() const { return newest_; }
    // Returns the rollbacks of the cluster that the gateway has reported so far.
    [[nodiscard]] const client::Rollbacks& rollbacks() const { return rollbacks_; }
    // Reports the client library's last rollback if it is new, and then lowers newest().
    void note_rollbacks(const client::SessionStatus& status);
    [[nodiscard]] std::uint64_t member_id() const { return shared.members.own_id(); }

    SharedState& shared;
    const std::optional<EtcdUser> user;  // Absent for the gateway's own key.
    // The last database sizes that the replicas reported. They are never 0, because etcdctl divides by the first.
    std::int64_t db_bytes = 4096, db_used_bytes = 4096;
    std::int64_t db_quota_bytes = 0;  // 0 until a replica has reported it.
    std::size_t pending_proofs = 0, proposal_calls = 0, record_calls = 0, pending_snapshots = 0;
    // The client's keyring, for the values inside proposals. It is null if the client passes raw values.
    std::shared_ptr<const crypto::Keyring> keyring;
    bool keyring_reload_failed = false;
    // These serve this user's calls that block. Stop them after closing the client, while the server still exists.
    JobThread proof_thread{"proofs"}, proposal_thread{"proposals"}, record_thread{"records"};

 private:
    struct JointReader {
        LanePtr lane;
        Reservation window_part;
        client::OnRead take;
    };

    void join_read(const kvstore::Range& range, client::CallOptions options, JointReader reader);
    void tick_streams(std::size_t first);
    void fill_header(etcd::ResponseHeader& header, kvstore::Revision revision);
    [[nodiscard]] std::optional<Ending> ending_of(const client::Failure& failure);
    [[nodiscard]] Ending unavailable();
    void fail_calls_that_need_leader();
    void probe_quorum(OnQuorum take);
    void repeat_probe(const std::shared_ptr<OnQuorum>& pending, std::uint64_t delay_ms);
    // Sends the probe read through a prober, and through consensus if `in_order`. Returns false if there is no prober.
    bool use_prober(bool in_order, std::uint64_t timeout_ms, client::OnRead take);
    // Returns somewhat more than the interval between probes.
    [[nodiscard]] std::uint64_t recent_ms() const { return with_round_trips(1'500, 2); }
    // Returns true if a prober has recently reached a quorum while this client's probe was late.
    [[nodiscard]] bool is_backlogged() const { return std::chrono::steady_clock::now() < backlogged_until_; }
    void serve_quorum_checks();
    [[nodiscard]] client::Answer<void> check_ordering(const client::SessionStatus& status, bool serves_reads);

    client::Client& client_;
    const std::shared_ptr<void> pins_ = std::make_shared<bool>();
    std::optional<Ending> retirement_;
    // These members hold data read with the permissions and keyring of `client_`, so they must serve no other client.
    std::unique_ptr<ClusterPort> watch_port_, cache_port_;
    std::unique_ptr<Feeds> feeds_;
    std::unique_ptr<ReadCache> cache_;
    std::uint64_t cluster_id_;
    std::shared_ptr<RequestWindow> reads_, writes_, large_pages_;
    LanePtr tick_lane_;
    bool is_ticking_ = false;
    client::SessionStatus status_;
    std::map<std::string, std::vector<JointReader>> unsent_reads_;  // Of read_together(), by encoded query.
    kvstore::Revision newest_;
    client::Rollbacks rollbacks_;
    std::uint64_t ticks_ = 0;
    bool has_stopped_ = false;
    bool has_quorum_ = true, probes_ = false;
    bool is_key_rejected_ = false, probes_ordering_ = false;
    std::uint64_t outcomes_ = 0;  // SessionStatus::outcomes at the last probe.
    std::vector<OnQuorum> quorum_checks_;
    std::chrono::steady_clock::time_point backlogged_until_;
    ConnectionLoss loss_;
    std::vector<std::pair<CallPtr, std::weak_ptr<Handler>>> streams_;
    std::map<const Call*, std::weak_ptr<Call>> need_leader_;  // The pending calls that require a leader.
};

}  // namespace loyal::gateway
