#include "client/client.h"

#include <algorithm>
#include <cstdlib>
#include <system_error>
#include <tuple>

#include "base/limits.h"
#include "client/client_loop.h"
#include "client/loop/host_program.h"
#include "client/loop/loop_thread.h"
#include "client/replica_requests.h"
#include "crypto/client_key.h"

namespace loyal::client {

using consensus::ReplicaId;

namespace {

// Calls `start` with a callback, and returns the future of the value that the callback gets.
template <class Value>
std::future<Value> future_of(const auto& start) {
    const auto promise = std::make_shared<std::promise<Value>>();
    start(std::function<void(const Value&)>([promise](const Value& value) { promise->set_value(value); }));
    return promise->get_future();
}

}  // namespace

Client::Client(std::unique_ptr<State> state) : state_(std::move(state)) {}
Client::~Client() {
    close();
    if (state_->is_inherited()) {
        std::ignore = state_.release();
    }
}

Result<std::unique_ptr<Client>> Client::open(ClientOptions options) {
    crypto::initialize();
    const std::size_t n = options.cluster.replicas.size();
    if (n == 0 || n > limits::replicas_max) {
        return fail(Errc::invalid_argument, "a cluster must have 1 to " + std::to_string(limits::replicas_max) +
                                                " replicas, but this one has " + std::to_string(n));
    }
    if (!options.identity) {
        return fail(Errc::invalid_argument, "ClientOptions::identity is not set; a client needs a private key");
    }
    if (options.timeout_ms == 0) {
        return fail(Errc::invalid_argument, "ClientOptions::timeout_ms is 0; it must be at least 1");
    }
    if (options.connect_timeout_ms == 0) {
        return fail(Errc::invalid_argument, "ClientOptions::connect_timeout_ms is 0; it must be at least 1");
    }
    if (options.operations_max == 0) {
        return fail(Errc::invalid_argument, "ClientOptions::operations_max is 0; it must be at least 1");
    }
    auto overrides = config::AddressOverrides::parse(options.connect_to);
    if (!overrides) {
        return fail(Errc::invalid_argument, "ClientOptions::connect_to: " + overrides.error().message);
    }
    std::shared_ptr<EventLoop> loop = options.event_loop;
    if (!loop || options.identity->may_block()) {
        loop = TRY(EventLoop::start());
    } else if (loop->thread_->is_inherited()) {
        return fail(Errc::invalid_argument, inherited_client_text);
    }
    std::unique_ptr<Client> client(
        new Client(std::make_unique<State>(std::move(options), std::move(*overrides), std::move(loop))));
    (void)client->state_->submit([state = client->state_.get()] { state->start_links(); });
    return client;
}

std::filesystem::path key_path_for(const config::Cluster& cluster, const std::string& name) {
    const std::filesystem::path made = cluster.client_key_path(name), own = cluster.directory / (name + ".key");
    std::error_code ignored;
    return !std::filesystem::exists(made, ignored) && std::filesystem::exists(own, ignored) ? own : made;
}

Result<ClientOptions> options_for(config::Cluster cluster, const std::filesystem::path& key) {
    crypto::initialize();
    auto signer = crypto::load_client_key(key.string());
    if (!signer) {
        return fail(signer.error().code, "client key: " + signer.error().message);
    }
    return options_for_signer(std::move(cluster), std::move(*signer));
}

Result<ClientOptions> options_for_signer(config::Cluster cluster, std::shared_ptr<const crypto::Signer> key) {
    ClientOptions options{std::move(cluster), std::move(key)};
    if (const char* overrides = ::secure_getenv("LOYAL_CONNECT_TO")) {
        options.connect_to.emplace_back(overrides);
        if (const auto parsed = config::AddressOverrides::parse(options.connect_to); !parsed) {
            return fail(Errc::invalid_argument, "LOYAL_CONNECT_TO: " + parsed.error().message);
        }
    }
    return options;
}

Result<std::unique_ptr<Client>> Client::open(const std::filesystem::path& cluster, const std::string& name) {
    crypto::initialize();
    const config::Cluster loaded = TRY(config::load_cluster(cluster));
    ClientOptions options = TRY(options_for(loaded, key_path_for(loaded, name)));
    return open(std::move(options));
}

void Client::close() {
    state_->stop();
}

bool Client::is_closed() const {
    if (state_->is_inherited()) {
        return true;
    }
    const std::lock_guard lock(state_->mutex);
    return !state_->open;
}

void assert_may_block(Client& client) {
    client.state_->assert_not_inherited();
    client.state_->assert_may_block();
}

Result<void> Client::use_keyring(const crypto::Keyring& keyring) {
    state_->assert_not_inherited();
    TRY(keyring.check_cluster(state_->options.cluster.cluster_id));
    return state_->encryption.use_keyring(keyring);
}

void Client::use_raw_values() {
    state_->assert_not_inherited();
    state_->encryption.use_raw_values();
}

void Client::set_undecryptable(Undecryptable mode, OnPlaceholder report) {
    state_->assert_not_inherited();
    state_->encryption.set_undecryptable(mode, std::move(report));
}

// An organization must not be able to block a range that also has the keys of others by recording one of its prefixes.
std::optional<kvstore::EncryptedPrefix> Client::State::recorded_prefix_of(ByteView key, const Scope& scope) const {
    const auto contains_scope = [&scope](const std::string& prefix) {
        return kvstore::is_below({scope.begin, ByteView(scope.end)}, view_of(prefix));
    };
    const std::optional<consensus::Policy>& policy = membership.configuration().policy;
    const consensus::Organization* owner = policy ? policy->owner_of(key) : nullptr;
    if (owner != nullptr && std::ranges::none_of(owner->prefixes, contains_scope)) {
        return std::nullopt;
    }
    return session.encrypted_prefixes().prefix_of(key);
}

ValueEncryption::Store Client::State::unencrypted_store() {
    const auto post = [this](const std::function<void()>& task) {
        if (!submit(task)) {
            task();
        }
    };
    return {.write = std::bind_front(&State::submit_write, this),
            .read = std::bind_front(&State::submit_read, this),
            .unwatch = std::bind_front(&State::submit_unwatch, this),
            .post = post,
            .recorded_prefix_of = std::bind_front(&State::recorded_prefix_of, this),
            .now_ms = since_boot_ms,
            .timeout_ms = options.timeout_ms};
}

void Client::write(kvstore::Operation operation, OnWrite done, const CallOptions& call) {
    if (state_->is_inherited()) {
        return state_->submit_write(std::move(operation), std::move(done), call);
    }
    state_->encryption.write(std::move(operation), std::move(done), call);
}

void Client::State::submit_write(kvstore::Operation operation, OnWrite done, const CallOptions& call) {
    auto shared = std::make_shared<OnWrite>(std::move(done));
    if (!submit([this, operation = std::move(operation), shared, call]() mutable {
            write(std::move(operation), std::move(*shared), call);
        })) {
        (*shared)(not_applied(why_closed()));
    }
}

void Client::resume(std::shared_ptr<PendingWrite> pending, OnWrite done, const CallOptions& call) {
    auto shared = std::make_shared<OnWrite>(std::move(done));
    if (!state_->submit([state = state_.get(), pending = std::move(pending), shared, call] {
            state->resume(pending, std::move(*shared), call);
        })) {
        (*shared)(result_is_unknown(state_->why_closed()));
    }
}

bool Client::State::prepare_read(kvstore::Query& query, OnRead& done, const CallOptions& call) {
    return is_inherited() || encryption.prepare_read(query, done, call);
}

void Client::read(kvstore::Query query, OnRead done, const CallOptions& call) {
    if (state_->prepare_read(query, done, call)) {
        state_->submit_read(std::move(query), std::move(done), call);
    }
}

template <class Start>
void Client::State::submit_reader(OnRead done, Start start) {
    auto shared = std::make_shared<OnRead>(std::move(done));
    if (!submit([start = std::move(start), shared]() mutable { start(std::move(*shared)); })) {
        (*shared)(failed_read(why_closed()));
    }
}

void Client::State::submit_read(kvstore::Query query, OnRead done, const CallOptions& call) {
    submit_reader(std::move(done), [this, query = std::move(query), call](OnRead then) mutable {
        read(std::move(query), std::move(then), call, std::nullopt);
    });
}

void Client::read_in_order(kvstore::Query query, OnRead done, const CallOptions& call) {
    if (!state_->prepare_read(query, done, call)) {
        return;
    }
    state_->submit_reader(std::move(done), [state = state_.get(), query = std::move(query), call](OnRead then) mutable {
        state->read(std::move(query), std::move(then), call, std::nullopt, true);
    });
}

void Client::read_stale(kvstore::Query query, OnRead done, std::optional<ReplicaId> from, const CallOptions& call) {
    if (!state_->prepare_read(query, done, call)) {
        return;
    }
    state_->submit_reader(
        std::move(done), [state = state_.get(), query = std::move(query), call, from](OnRead then) mutable {
            if (from) {
                state->read_from(from_public_id(*from), std::move(query), std::move(then), call);
            } else {
                state->read_from_any(query, then, call, state->links.size(),
                                     state->now_ms() + call.timeout_ms.or_else(state->options.timeout_ms));
            }
        });
}

void Client::State::submit_status(OnStatus done, Timeout timeout) {
    auto shared = std::make_shared<OnStatus>(std::move(done));
    if (submit([this, shared, timeout] { status(std::move(*shared), timeout); })) {
        return;
    }
    assert_not_inherited();
    std::vector<ReplicaStatus> unreachable;
    {
        const std::lock_guard lock(mutex);
        for (const config::ReplicaEntry& replica : cluster.replicas) {
            unreachable.push_back({ReplicaId(replica.id), false, "", why_closed()});
        }
    }
    (*shared)(unreachable);
}

void Client::status(OnStatus done, std::uint64_t timeout_ms) {
    state_->submit_status(std::move(done), {timeout_ms});
}

void Client::poll_status(OnStatus done, std::uint64_t wait_ms) {
    state_->submit_status(std::move(done), {.ms = wait_ms, .excludes_network = true});
}

template <class Reply>
void Client::State::submit_request(ReplicaId replica, wire::ClientMessage message,
                                   std::function<void(const Result<Reply>&)> done, bool excludes_network) {
    auto shared = std::make_shared<decltype(done)>(std::move(done));
    if (!submit([this, shared, replica, excludes_network, message = std::move(message)]() mutable {
            request_as<Reply>(from_public_id(replica), std::move(message), {options.timeout_ms, excludes_network},
                              std::move(*shared));
        })) {
        (*shared)(fail(Errc::unavailable, why_closed()));
    }
}

void Client::control(ReplicaId replica, std::string command, OnControl done) {
    state_->submit_request<wire::ControlReply>(
        replica, wire::Control{0, std::move(command)}, [done = std::move(done)](const auto& answered) {
            done(answered.transform([](const wire::ControlReply& reply) { return reply.text; }));
        });
}

void Client::receipt(ReplicaId replica, wire::ReceiptAsk request, OnReceipt done) {
    state_->submit_request(replica, request, std::move(done));
}

void ReplicaRequests::checkpoint(ReplicaId replica, OnReply<wire::CheckpointAnswer> done, consensus::Height snapshot) {
    client_.state_->submit_request(replica, wire::CheckpointAsk{0, snapshot, true, true}, std::move(done));
}

void ReplicaRequests::state_part(ReplicaId replica, consensus::StateRequest request,
                                 OnReply<consensus::StateChunk> done) {
    auto take = [done = std::move(done)](const Result<wire::StateAnswer>& answered) {
        done(answered.transform([](const wire::StateAnswer& answer) { return answer.chunk; }));
    };
    client_.state_->submit_request<wire::StateAnswer>(replica, wire::StateAsk{0, std::move(request)}, std::move(take),
                                                      /*excludes_network=*/true);
}

void ReplicaRequests::state_proof(ReplicaId replica, wire::StateProofAsk request,
                                  OnReply<wire::StateProofAnswer> done) {
    request.knows_format_3 = true;
    client_.state_->submit_request(replica, std::move(request), std::move(done));
}

WatchId Client::watch(WatchOptions watched, OnWatch on_watch) {
    const WatchId id(state_->next_watch++);
    auto shared = std::make_shared<OnWatch>(
        watched.keys_only || state_->is_inherited()
            ? std::move(on_watch)
            : state_->encryption.decrypting(id, std::move(on_watch),
                                            watched.end && !watched.no_placeholders
                                                ? std::optional(Scope{watched.begin, *watched.end})
                                                : std::nullopt));
    if (!state_->submit([state = state_.get(), id, watched = std::move(watched), shared]() mutable {
            state->session.watch(id, std::move(watched), state->now_ms(), std::move(*shared));
            state->session.tick(state->now_ms());  // Delivers the notification now if the watch was rejected.
        })) {
        WatchNews news;
        news.kind = WatchNews::Kind::ended;
        news.why = state_->why_closed();
        (*shared)(news);
    }
    return id;
}

void Client::unwatch(WatchId id) {
    state_->submit_unwatch(id);
}

void Client::await_progress(WatchId id, kvstore::Revision revision) {
    (void)state_->submit(
        [state = state_.get(), id, revision] { state->session.await_progress(id, revision, state->now_ms()); });
}

void Client::State::submit_unwatch(WatchId id) {
    (void)submit([this, id] { session.unwatch(id, now_ms()); });
}

std::future<WriteResult> Client::write(kvstore::Operation operation, const CallOptions& call) {
    return future_of<WriteResult>([&](auto done) { write(std::move(operation), std::move(done), call); });
}

std::future<ReadResult> Client::read(kvstore::Query query, const CallOptions& call) {
    return future_of<ReadResult>([&](auto done) { read(std::move(query), std::move(done), call); });
}

WriteResult Client::write_sync(kvstore::Operation operation, const CallOptions& call) {
    return state_->wait_for(write(std::move(operation), call));
}

WriteResult Client::resume_sync(std::shared_ptr<PendingWrite> pending, const CallOptions& call) {
    return state_->wait_for(
        future_of<WriteResult>([&](auto done) { resume(std::move(pending), std::move(done), call); }));
}

ReadResult Client::read_sync(kvstore::Query query, const CallOptions& call) {
    return state_->wait_for(read(std::move(query), call));
}

ReadResult Client::read_in_order_sync(kvstore::Query query, const CallOptions& call) {
    return state_->wait_for(
        future_of<ReadResult>([&](auto done) { read_in_order(std::move(query), std::move(done), call); }));
}

ReadResult Client::read_stale_sync(kvstore::Query query, std::optional<ReplicaId> from, const CallOptions& call) {
    return state_->wait_for(
        future_of<ReadResult>([&](auto done) { read_stale(std::move(query), std::move(done), from, call); }));
}

std::vector<ReplicaStatus> Client::status_sync(std::uint64_t timeout_ms) {
    return state_->wait_for(
        future_of<std::vector<ReplicaStatus>>([&](auto done) { status(std::move(done), timeout_ms); }));
}

std::vector<ReplicaStatus> Client::poll_status_sync(std::uint64_t wait_ms) {
    return state_->wait_for(
        future_of<std::vector<ReplicaStatus>>([&](auto done) { poll_status(std::move(done), wait_ms); }));
}

Result<std::string> Client::control_sync(ReplicaId replica, std::string command) {
    return state_->wait_for(
        future_of<Result<std::string>>([&](auto done) { control(replica, std::move(command), std::move(done)); }));
}

std::vector<AnnouncedPrefix> Client::encrypted_prefixes() {
    auto promise = std::make_shared<std::promise<std::vector<AnnouncedPrefix>>>();
    const auto report = [state = state_.get(), promise] {
        promise->set_value(state->session.encrypted_prefixes().announced());
    };
    return state_->submit(report) ? state_->wait_for(promise->get_future()) : std::vector<AnnouncedPrefix>();
}

config::Cluster Client::cluster() const {
    state_->assert_not_inherited();
    const std::lock_guard lock(state_->mutex);
    return state_->cluster;
}

Connections Client::connections() const {
    state_->assert_not_inherited();
    const std::lock_guard lock(state_->mutex);
    return state_->connections;
}

SessionStatus Client::session_status() {
    return state_->wait_for(future_of<SessionStatus>([&](auto done) { poll_session_status(std::move(done)); }));
}

void Client::poll_session_status(OnSessionStatus done) {
    auto shared = std::make_shared<OnSessionStatus>(std::move(done));
    if (!state_->submit([state = state_.get(), shared] { (*shared)(state->session_status()); })) {
        (*shared)({});
    }
}

}  // namespace loyal::client
