#include "client/client_loop.h"

#include <algorithm>
#include <ctime>
#include <optional>
#include <utility>

#include <boost/asio/post.hpp>

#include "base/assert.h"
#include "base/boot_clock.h"
#include "base/connection_estimate.h"
#include "client/cluster_view.h"
#include "client/loop/loop_thread.h"
#include "config/epochs.h"
#include "crypto/random.h"
#include "kvstore/operation/one_of.h"
#include "wire/codec.h"

namespace loyal::client {

namespace asio = boost::asio;
using consensus::ReplicaId;
using consensus::ReplicaIndex;

std::uint64_t Client::State::since_boot_ms() {
    return static_cast<std::uint64_t>(BootClock::now().time_since_epoch() / std::chrono::milliseconds(1));
}

namespace {

// A client that only waits for the outcomes of writes sleeps longer. Its ticks would otherwise wake it as often as the
// replies do. The long tick must be shorter than the first resend wait, which is 100 ms by default.
constexpr std::uint64_t tick_ms = 10, long_tick_ms = 50;

constexpr const char* too_many_operations_text =
    "too many pending operations in this client; wait for some to complete, or raise operations_max";

SessionOptions session_options(const ClientOptions& options) {
    SessionOptions session;
    session.key = options.identity->public_key();
    session.session = consensus::SessionId(crypto::random_u64());
    session.retry_ms = options.retry_ms != 0 ? options.retry_ms : 2 * options.cluster.timers.order_latency_ms;
    session.timeout_ms = options.timeout_ms;
    session.screens_plaintext = true;
    session.resume_within_ms = 100;
    return session;
}

}  // namespace

Client::State::State(ClientOptions chosen, config::AddressOverrides connect_to, std::shared_ptr<EventLoop> runs_on)
    : loop(std::move(runs_on)),
      io(loop->thread_->io),
      options(std::move(chosen)),
      overrides(std::move(connect_to)),
      membership(options.cluster.membership()),
      cluster(options.cluster),
      session(membership, membership.fault_model == consensus::FaultModel::crash ? nullptr : &signer,
              session_options(options)),
      membership_is_unconfirmed(config::ms_since_epochs_cached(cluster) > limits::epoch_trusted_ms) {
    make_links();
}

// ---- Threads

bool Client::State::submit(std::function<void()> task) {
    if (is_inherited()) {
        return false;
    }
    bool wake = false;
    {
        const std::lock_guard lock(mutex);
        if (!open) {
            return false;
        }
        wake = inbox.empty();
        inbox.push_back(std::move(task));
    }
    // One wake-up serves all tasks that arrive until it runs, so concurrent callers share an envelope.
    if (wake) {
        asio::post(io, guard([this] {
                       run_tasks();
                       finish_batch();
                   }));
    }
    return true;
}

void Client::State::run_tasks() {
    std::vector<std::function<void()>> tasks;
    {
        const std::lock_guard lock(mutex);
        tasks.swap(inbox);
    }
    for (auto& task : tasks) {
        task();
    }
}

void Client::State::start_links() {
    for (auto& link : links) {
        link->start();
    }
}

bool Client::State::is_inherited() const {
    return loop->thread_->is_inherited();
}

void Client::State::assert_not_inherited() const {
    LOYAL_ASSERT(!is_inherited(), inherited_client_text);
}

const char* Client::State::why_closed() const {
    return is_inherited() ? inherited_client_text : "the client is closed";
}

void Client::State::assert_may_block() const {
    LOYAL_ASSERT(stopped || !io.get_executor().running_in_this_thread(),
                 "a blocking call, close() or ~Client() in a callback on the client's event loop would deadlock; "
                 "make the call on another thread");
}

void Client::State::stop() {
    if (is_inherited()) {
        return;
    }
    assert_may_block();
    const std::lock_guard one_caller(stopping);
    {
        const std::lock_guard lock(mutex);
        if (!open) {
            return;
        }
        open = false;
    }
    const auto finished = std::make_shared<std::promise<void>>();
    const std::future<void> future = finished->get_future();
    asio::post(io, [this, finished] {
        shut_down();
        finished->set_value();
    });
    future.wait();
    if (loop != options.event_loop) {
        loop->thread_->stop();
    }
    stopped = true;
}

void Client::State::shut_down() {
    run_tasks();
    release_writes();
    closing = true;
    session.close("the client was closed");
    while (!pending_requests.empty()) {
        complete_request(pending_requests.begin()->first, fail(Errc::unavailable, "the client was closed"));
    }
    finish_status_calls();
    // Another thread destroys this object while the loop may keep running, so nothing in the loop may refer to it.
    guard.revoke();
    tick_timer.cancel();
    group_timer.cancel();
    links.clear();
    contacts.clear();
}

// ---- Connections

void Client::State::link_up(ReplicaIndex replica) {
    if (may_count(replica)) {
        admit_to_session(replica);
    }
    contacts[replica.value].denied = contacts[replica.value].rejected = false;
    publish_connections();
    was_accepted = was_accepted || connections.open >= membership.quorum().w;
    for (auto& [nonce, each] : pending_requests) {
        if (each.replica == replica && !each.sent) {
            send_request(each);
        }
    }
}

void Client::State::link_down(ReplicaIndex replica, const std::string& why) {
    publish_connections();
    contacts[replica.value].welcome.reset();
    fail_requests(replica, true, Errc::unavailable, why);
    session.disconnected(replica, now_ms());
}

// A rejected handshake may mean that the membership has changed, so fetch the epoch before reporting it.
void Client::State::link_failed(ReplicaIndex replica, const std::string& why, bool denied) {
    contacts[replica.value].rejected = denied;
    publish_connections();
    if (!denied) {
        not_reached(replica, why, false);
    } else if (!contacts[replica.value].epoch_fetcher.is_out()) {
        fetch_epoch(replica, [this, replica, why](const Result<net::EpochAnswer>& answer) {
            if (!links[replica.value]->is_up()) {
                not_reached(replica, why, !answer || answer->key == membership.replicas[replica.value]);
            }
        });
    }
}

// Applies even without `fail_fast`, because a timeout would hide the cause. It has no effect while enough connections
// are open.
void Client::State::signing_failed(const std::string& why) {
    release_writes();
    session.unreachable(now_ms(), why, false, now_ms());
}

void Client::State::not_reached(ReplicaIndex replica, const std::string& why, bool denied) {
    contacts[replica.value].last_failure_ms = now_ms();
    contacts[replica.value].denied = denied;
    fail_requests(replica, false, denied ? Errc::permission : Errc::unavailable, why);
    if (options.fail_fast) {
        session.not_reached(replica, why, denied, now_ms());
    }
    fail_unsendable();
}

// Fails the operations that could not be sent to any replica, provided that an attempt to reach every unconnected
// replica has failed since they were submitted.
//
// A rejected handshake names no height, and f+1 rejections may come from f Byzantine replicas and one that has not
// executed the block that added this client. A request is therefore denied only when a quorum has rejected the key
// since the request was made (C6). The other replicas cannot delay that.
void Client::State::fail_unsendable() {
    const consensus::Quorum quorum = membership.quorum();
    std::uint64_t tried_by_ms = now_ms();
    std::vector<std::uint64_t> denied_ms;
    std::size_t up = 0;
    for (std::size_t i = 0; i < links.size(); ++i) {
        if (links[i]->is_up()) {
            ++up;
            continue;
        }
        tried_by_ms = std::min(tried_by_ms, contacts[i].last_failure_ms);
        if (contacts[i].denied) {
            denied_ms.push_back(contacts[i].last_failure_ms);
        }
    }
    if (later_epoch_reported() || (membership_is_unconfirmed && up >= quorum.q)) {
        return;
    }
    // Without `fail_fast`, a client may start before its key is added, and waits for that.
    if (denied_ms.size() >= quorum.q && (options.fail_fast || was_accepted)) {
        std::ranges::sort(denied_ms, std::greater<>());
        session.unreachable(
            denied_ms[quorum.q - 1] - 1,
            "the replicas do not recognize this client's key: it was never added to this cluster, or was removed", true,
            now_ms());
    } else if (options.fail_fast && tried_by_ms != 0) {
        session.unreachable(tried_by_ms - 1, links_text(), false, now_ms());
    }
}

std::string Client::State::links_text() const {
    std::size_t up = 0;
    std::string errors;
    for (std::size_t i = 0; i < links.size(); ++i) {
        up += links[i]->is_up() ? 1U : 0U;
        if (!links[i]->is_up()) {
            errors += (errors.empty() ? "" : "; ") + ("replica " + std::to_string(cluster.replicas[i].id) + ": ") +
                      links[i]->last_error();
        }
    }
    if (membership_is_unconfirmed) {
        return "this client last confirmed the cluster's membership more than 30 days ago, and fewer than " +
               std::to_string(membership.quorum().q) +
               " members confirm it now; if the membership has changed, have an operator create a new cluster file "
               "with `loyal members export` (" +
               errors + ")";
    }
    return std::to_string(up) + " of " + std::to_string(links.size()) + " replicas are reachable, but at least " +
           std::to_string(membership.quorum().w) + " must be; check that they are running (" + errors + ")" +
           (up < membership.quorum().w ? std::string("; ") + stale_members_advice : "");
}

void Client::State::frame_received(ReplicaIndex replica, const Bytes& frame) {
    const auto message = wire::decode_replica(frame);
    // An undecodable message is ignored. It is this replica's fault and does not affect the other responses.
    if (!message || take_control_response(replica, *message)) {
        return;
    }
    if (const auto* welcome = std::get_if<wire::Welcome>(&*message)) {
        welcomed(replica, *welcome);
    }
    if (may_count(replica)) {
        session.receive(replica, *message, now_ms());
    }
}

// ---- After each batch of events

void Client::State::finish_batch() {
    release_writes_when_due();
    send_outgoing();
    arm_tick();
}

void Client::State::release_writes_when_due() {
    if (held.empty() || group.leaves_at() <= std::chrono::steady_clock::now()) {
        return release_writes();
    }
    if (!std::exchange(holding, true) || group.leaves_at() < group_timer.expiry()) {
        group_timer.expires_at(group.leaves_at());
        group_timer.async_wait(guard([this](const boost::system::error_code& cancelled) {
            if (!cancelled) {
                holding = false;
                finish_batch();
            }
        }));
    }
}

void Client::State::release_writes() {
    if (std::exchange(holding, false)) {
        group_timer.cancel();
    }
    if (held.empty()) {
        return;
    }
    if (first_write == FirstWrite::none) {
        first_write = FirstWrite::waits;
    }
    group.sent(std::chrono::steady_clock::now(), session.is_wide_area());
    for (HeldWrite& each : held) {
        session.write(std::move(each.operation), now_ms(), std::move(each.done), each.call);
    }
    held.clear();
}

// The handshakes with equally distant replicas complete in any order. A write that left before the primary's had
// completed would go to all replicas, which multiplies its bytes.
bool Client::State::awaits_primary() {
    if (first_write != FirstWrite::waits) {
        return false;
    }
    const SessionStatus status = session.status();
    if (status.waiting == 0 || status.in_flight > 0) {
        first_write = FirstWrite::sent;
        return false;
    }
    return status.primary && links[status.primary->value]->is_about_to_open();
}

// An envelope that goes to all replicas is encoded only once.
void Client::State::send_outgoing() {
    if (!awaits_primary()) {
        session.launch();
    }
    const std::uint8_t* encoded_of = nullptr;
    Bytes encoded;
    for (const Outgoing& out : session.take_outgoing()) {
        ReplicaLink& link = *links[out.to.value];
        const auto* submit = std::get_if<wire::Submit>(&out.message);
        const std::uint8_t* identity = submit != nullptr ? submit->envelope.bytes.data() : nullptr;
        if (identity == nullptr || identity != encoded_of) {
            encoded = wire::encode(out.message);
            encoded_of = identity;
        }
        link.send(encoded);
    }
    for (auto& link : links) {
        link->flush();
    }
}

void Client::State::arm_tick() {
    if (!session.busy() && pending_requests.empty()) {
        return;
    }
    const std::uint64_t now = now_ms();
    const auto may_sleep = [this](std::uint64_t until_ms) {
        return pending_requests.empty() && session.may_skip_ticks(until_ms);
    };
    if (next_tick_ms && (*next_tick_ms <= now + tick_ms || may_sleep(*next_tick_ms))) {
        return;
    }
    const std::uint64_t wait_ms = may_sleep(now + long_tick_ms) ? long_tick_ms : tick_ms;
    next_tick_ms = now + wait_ms;
    tick_timer.expires_after(std::chrono::milliseconds(wait_ms));
    tick_timer.async_wait(guard([this](const boost::system::error_code& error) {
        if (!error) {
            next_tick_ms.reset();
            on_tick();
        }
    }));
}

void Client::State::on_tick() {
    const std::uint64_t now = now_ms();
    session.tick(now);
    publish_connections();  // Responses may have changed the round trips.
    std::vector<std::uint64_t> late;
    for (const auto& [nonce, each] : pending_requests) {
        if (is_late(each, now)) {
            late.push_back(nonce);
        }
    }
    for (const std::uint64_t nonce : late) {
        const PendingRequest& each = pending_requests.at(nonce);
        const std::string& error = links[each.replica.value]->last_error();
        complete_request(nonce, each.sent
                                    ? fail(Errc::timed_out, "the request timed out")
                                    : fail(Errc::unavailable, error.empty() ? "timed out while connecting" : error));
    }
    finish_batch();
}

// ---- Operations

void Client::State::write(kvstore::Operation operation, OnWrite done, const CallOptions& call) {
    if (pending_operations >= options.operations_max) {
        return done(not_applied(too_many_operations_text));
    }
    ++pending_operations;
    OnWrite counted = [this, done = std::move(done)](const WriteResult& result) {
        --pending_operations;
        group.answered(std::chrono::steady_clock::now());
        membership.handovers.empty() ? done(result) : done(with_replica_ids(result));
    };
    group.arrived(std::chrono::steady_clock::now());
    held.push_back({std::move(operation), std::move(counted), call});
}

void Client::State::resume(const std::shared_ptr<PendingWrite>& pending, OnWrite done, const CallOptions& call) {
    if (!pending || !session.owns(*pending)) {
        return done(result_is_unknown(pending ? "another client sent it" : "it is too late to learn its result"));
    }
    if (pending->result) {
        return done(*pending->result);
    }
    if (std::exchange(pending->is_awaited, true)) {
        WriteResult result = result_is_unknown("another call is already waiting for its result");
        result.pending = pending;
        return done(result);
    }
    auto finish = [this, pending, done = std::move(done)](const WriteResult& sent) {
        const WriteResult result = with_replica_ids(pending->interpret ? pending->interpret(sent) : sent);
        pending->is_awaited = false;
        if (!result.pending) {
            pending->result = result;
        }
        done(result);
    };
    session.resume(*pending, now_ms(), std::move(finish), call);
}

void Client::State::read(kvstore::Query query, OnRead done, const CallOptions& call,
                         std::optional<ReplicaIndex> stale_from, bool in_order) {
    if (pending_operations >= options.operations_max) {
        return done(failed_read(too_many_operations_text));
    }
    ++pending_operations;
    auto finish = [this, done = std::move(done)](const ReadResult& result) {
        --pending_operations;
        membership.handovers.empty() ? done(result) : done(with_replica_ids(result));
    };
    if (in_order) {
        release_writes();
        session.read_in_order(std::move(query), now_ms(), std::move(finish), call);
    } else {
        session.read(std::move(query), now_ms(), std::move(finish), stale_from, call);
    }
}

void Client::State::read_from(consensus::MemberNumber number, kvstore::Query query, OnRead done,
                              const CallOptions& call) {
    if (const auto index = index_of(number)) {
        read(std::move(query), std::move(done), call, *index);
    } else {
        done(invalid_read(invalid_prefix + index.error().message));
    }
}

// Tries the replicas in turn, because right after startup the client does not know which are reachable.
void Client::State::read_from_any(const kvstore::Query& query, const OnRead& done, const CallOptions& call,
                                  std::size_t attempts, std::uint64_t deadline_ms) {
    read(
        query,
        [this, query, done, call, attempts, deadline_ms](const ReadResult& result) {
            const bool answered = result.ok || result.status != kvstore::Status::ok;
            const bool again = !answered && !result.denied && attempts > 1 && now_ms() < deadline_ms && !closing;
            if (again) {
                read_from_any(query, done, call, attempts - 1, deadline_ms);
            } else {
                done(result);
            }
        },
        call, next_stale_source());
}

// Picks a replica round-robin, preferring connected ones.
ReplicaIndex Client::State::next_stale_source() {
    const std::size_t first = next_stale++;
    for (std::size_t i = 0; i < links.size(); ++i) {
        const std::size_t candidate = (first + i) % links.size();
        if (links[candidate]->is_up()) {
            return ReplicaIndex(static_cast<std::uint16_t>(candidate));
        }
    }
    return ReplicaIndex(static_cast<std::uint16_t>(first % links.size()));
}

// ==== Requests to a single replica
//
// These are requests for status, admin commands, backups and proofs.

namespace {

// The round trips to connect to a replica, to fetch the proof of its epoch, and a margin for a large proof.
constexpr std::uint64_t epoch_round_trips = 8;

Errc code_of(wire::RefusalCode code) {
    switch (code) {
        case wire::RefusalCode::denied:
        case wire::RefusalCode::not_allowed: return Errc::permission;
        case wire::RefusalCode::invalid: return Errc::invalid_argument;
        default: return Errc::unavailable;
    }
}

template <class Message>
void set_nonce(Message& message, std::uint64_t nonce) {
    message.nonce = nonce;
}
void set_nonce(wire::Submit& /*message*/, std::uint64_t /*nonce*/) {}

// Returns the nonce of a response that bypasses the session, and nullopt for every other message.
template <class Message>
std::optional<std::uint64_t> control_nonce([[maybe_unused]] const Message& message) {
    if constexpr (kvstore::OneOf<Message, wire::StatusReply, wire::ControlReply, wire::CheckpointAnswer,
                                 wire::StateAnswer, wire::ReceiptAnswer, wire::StateProofAnswer>) {
        return message.nonce;
    } else {
        return std::nullopt;
    }
}

}  // namespace

void Client::State::start_request(consensus::MemberNumber number, wire::ClientMessage message, Timeout timeout,
                                  std::function<void(Result<wire::ReplicaMessage>)> done) {
    const auto index = index_of(number);
    if (!index) {
        return done(std::unexpected(index.error()));
    }
    const ReplicaIndex replica = *index;
    const std::uint64_t nonce = next_nonce++;
    std::visit([nonce](auto& each) { set_nonce(each, nonce); }, message);
    PendingRequest& each = pending_requests[nonce];
    each = PendingRequest{number, replica,         std::move(message),       now_ms() + timeout.ms,
                          false,  std::move(done), timeout.excludes_network, links[replica.value]->bytes_received()};
    if (links[replica.value]->is_up()) {
        send_request(each);
    } else {
        links[replica.value]->hurry();
    }
}

void Client::State::send_request(PendingRequest& each) {
    each.sent = true;
    links[each.replica.value]->send(wire::encode(each.message));
}

// Returns true if the request has timed out. With `excludes_network`, the deadline is extended by three round trips
// (TCP, handshake, request). Parts of the state also queue behind each other, so a request for one also gets the time
// that the bytes received meanwhile would take on a slow network path shared by all replicas.
bool Client::State::is_late(const PendingRequest& each, std::uint64_t now) const {
    if (now < each.deadline_ms || !each.excludes_network) {
        return now >= each.deadline_ms;
    }
    const ReplicaLink& link = *links[each.replica.value];
    std::uint64_t network_ms = 3 * round_trip_ms(each.replica);
    if (std::holds_alternative<wire::StateAsk>(each.message)) {
        const std::uint64_t bytes =
            std::min<std::uint64_t>(link.bytes_received() - each.bytes_before, limits::client_outbound_bytes_max);
        network_ms += bytes * links.size() / ConnectionEstimate::uplink_bytes_per_ms_min;
    }
    return now - each.deadline_ms >= network_ms && !link.awaits_first_contact();
}

void Client::State::complete_request(std::uint64_t nonce, Result<wire::ReplicaMessage> result) {
    auto node = pending_requests.extract(nonce);
    if (!node.empty()) {
        node.mapped().done(std::move(result));
    }
}

void Client::State::complete_request_from(ReplicaIndex from, std::uint64_t nonce, Result<wire::ReplicaMessage> result) {
    const auto pending = pending_requests.find(nonce);
    if (pending != pending_requests.end() && pending->second.replica == from) {
        complete_request(nonce, std::move(result));
    }
}

void Client::State::fail_requests(ReplicaIndex replica, bool sent_only, Errc code, const std::string& why) {
    std::vector<std::uint64_t> failed;
    for (const auto& [nonce, each] : pending_requests) {
        if (each.replica == replica && (each.sent || !sent_only)) {
            failed.push_back(nonce);
        }
    }
    for (const std::uint64_t nonce : failed) {
        complete_request(nonce, fail(code, why));
    }
}

bool Client::State::take_control_response(ReplicaIndex from, const wire::ReplicaMessage& message) {
    const auto nonce = std::visit([](const auto& each) { return control_nonce(each); }, message);
    if (nonce) {
        complete_request_from(from, *nonce, message);
        return true;
    }
    const auto* refusal = std::get_if<wire::Refusal>(&message);
    if (refusal != nullptr && refusal->nonce >= first_control_nonce) {
        const std::string why = refusal->why.empty() ? wire::name_of(refusal->code) : refusal->why;
        complete_request_from(from, refusal->nonce, fail(code_of(refusal->code), why));
        return true;
    }
    return false;
}

void Client::State::status(OnStatus done, Timeout timeout) {
    struct Gathering {
        std::vector<ReplicaStatus> replicas;
        std::size_t missing = 0;
        std::function<void()> done;
        std::optional<boost::asio::steady_timer> timer;

        void finish() {
            timer.reset();
            if (const auto callback = std::exchange(done, nullptr)) {
                callback();
            }
        }
    };
    const auto begun = std::chrono::steady_clock::now();
    auto gathering = std::make_shared<Gathering>();
    gathering->replicas.resize(links.size());
    gathering->missing = links.size();
    // If the membership changed meanwhile, query the new members instead of reporting the outdated ones.
    gathering->done = [this, &all = gathering->replicas, epoch = membership.epoch(), timeout, done = std::move(done)] {
        membership.epoch() == epoch || closing ? done(all) : status(done, timeout);
    };
    for (std::size_t index = 0; index < links.size(); ++index) {
        gathering->replicas[index].replica = ReplicaId(cluster.replicas[index].id);
        const auto take = [this, gathering, index, begun, timeout](Result<wire::StatusReply> answered) {
            ReplicaStatus& status = gathering->replicas[index];
            status.reachable = answered.has_value();
            if (answered) {
                status.json = std::move(answered->json);
            } else {
                status.why = answered.error().message;
                status.denied = answered.error().code == Errc::permission;
            }
            if (--gathering->missing > 0) {
                return;
            }
            if (closing || !later_epoch_reported()) {
                return gathering->finish();
            }
            // The announcement may be false, so its proof is awaited only until the deadline.
            const std::uint64_t network_ms =
                timeout.excludes_network ? epoch_round_trips * connections.round_trip_ms : 0;
            const std::uint64_t wait_ms = std::min(timeout.ms, limits::epoch_trusted_ms) + network_ms;
            gathering->timer.emplace(io, begun + std::chrono::milliseconds(wait_ms));
            gathering->timer->async_wait(guard([this, gathering](const boost::system::error_code&) {
                gathering->finish();
                finish_batch();
            }));
            waiting_status_calls.emplace_back([this, gathering] {
                // One failed fetch does not end the wait, because another replica may still send the proof.
                if (closing || !later_epoch_reported()) {
                    gathering->finish();
                }
                return !gathering->done;
            });
        };
        request_as<wire::StatusReply>(from_public_id(gathering->replicas[index].replica), wire::StatusRequest{},
                                      timeout, take);
    }
}

void Client::State::finish_status_calls() {
    for (auto& try_finish : std::exchange(waiting_status_calls, {})) {
        if (!try_finish()) {
            waiting_status_calls.push_back(std::move(try_finish));
        }
    }
}

// ==== Membership changes (protocol rules G11 to G13)

void Client::State::make_links() {
    contacts = std::vector<ReplicaContact>(cluster.replicas.size());
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        ReplicaLinkOptions link;
        link.key = replica.public_key;
        link.address = overrides.client_address(replica);
        link.replica_index = ReplicaIndex(static_cast<std::uint16_t>(links.size()));
        link.link = {cluster.cluster_id, cluster.epoch, crypto::LinkRole::client, &signer, &verifier};
        link.connect_timeout_ms = options.connect_timeout_ms;
        link.backoff_max_ms = options.backoff_max_ms;
        link.jitter_seed = crypto::random_u64();
        links.push_back(std::make_unique<ReplicaLink>(io, std::move(link), *this));
    }
    publish_connections();
}

std::uint64_t Client::State::round_trip_ms(ReplicaIndex replica) const {
    const std::chrono::microseconds time = links[replica.value]->is_up() && may_count(replica)
                                               ? std::chrono::milliseconds(session.distance_ms(replica))
                                               : links[replica.value]->round_trip();
    return static_cast<std::uint64_t>(std::min(time, net::round_trip_allowed_max).count()) / 1'000;
}

void Client::State::publish_connections() {
    const consensus::Quorum quorum = membership.quorum();
    Connections now{membership.epoch().value, quorum.n, quorum.q};
    std::vector<std::uint64_t> round_trips_ms;
    for (std::uint16_t index = 0; index < links.size(); ++index) {
        const auto& link = links[index];
        now.open += link->is_up() ? 1U : 0U;
        now.unreachable += link->is_unreachable() ? 1U : 0U;
        now.rejecting += contacts[index].rejected ? 1U : 0U;
        if (link->round_trip().count() > 0) {
            round_trips_ms.push_back(round_trip_ms(ReplicaIndex(index)));
        }
    }
    const std::size_t rank = std::max<std::size_t>(round_trips_ms.size(), quorum.f + 1) - quorum.f;
    now.round_trip_ms = nth_smallest(std::move(round_trips_ms), rank);
    const std::lock_guard lock(mutex);
    connections = now;
}

void Client::State::admit_to_session(ReplicaIndex replica) {
    session.measured(replica, static_cast<std::uint64_t>(links[replica.value]->round_trip().count()));
    session.connected(replica, now_ms());
}

// Responses from different epochs must never be counted together (G12).
bool Client::State::may_count(ReplicaIndex replica) const {
    const auto& welcome = contacts[replica.value].welcome;
    return !membership_is_unconfirmed && (!welcome || consensus::epoch_of(welcome->view) <= membership.epoch());
}

void Client::State::welcomed(ReplicaIndex replica, const wire::Welcome& welcome) {
    ReplicaContact& contact = contacts[replica.value];
    const consensus::Epoch named = consensus::epoch_of(welcome.view);
    if (contact.welcome && named <= consensus::epoch_of(contact.welcome->view)) {
        // A new epoch always comes with a new connection. The session may get `contact.welcome` later, and must not get
        // an outdated list with it.
        contact.welcome->encrypted_prefixes = welcome.encrypted_prefixes;
        return;
    }
    contact.welcome = welcome;
    if (named > membership.epoch()) {
        session.disconnected(replica, now_ms());
        // If the replica cannot prove the epoch, reconnect: only a new connection triggers another fetch.
        return fetch_epoch(replica, [this, replica](const auto&) {
            links[replica.value]->drop("the replica announced a later epoch but did not prove it");
        });
    }
    const auto confirming = std::ranges::count_if(contacts, [this](const ReplicaContact& each) {
        return each.welcome && consensus::epoch_of(each.welcome->view) == membership.epoch();
    });
    if (static_cast<std::size_t>(confirming) < membership.quorum().q) {
        return;
    }
    const std::uint64_t cached_ms = config::ms_since_epochs_cached(cluster);
    if (epoch_is_unsaved || cached_ms == 0 || cached_ms > limits::epoch_trusted_ms / 30) {
        const Result<void> cached = config::cache_epochs(cluster);
        report_cache_error(cached);
        epoch_is_unsaved = epoch_is_unsaved && !cached;
    }
    for (std::uint16_t index = 0; membership_is_unconfirmed && index < links.size(); ++index) {
        const auto& peer_welcome = contacts[index].welcome;
        if (links[index]->is_up() && (!peer_welcome || consensus::epoch_of(peer_welcome->view) <= membership.epoch())) {
            admit_to_session(ReplicaIndex(index));
            if (peer_welcome) {
                session.receive(ReplicaIndex(index), *peer_welcome, now_ms());
            }
        }
    }
    if (std::exchange(membership_is_unconfirmed, false)) {
        publish_connections();
    }
}

// A failed write loses nothing unless the client has learned of a membership change.
void Client::State::report_cache_error(const Result<void>& written) {
    if (!written && epoch_is_unsaved && options.on_cache_error && !std::exchange(cache_error_reported, true)) {
        options.on_cache_error(written.error());
    }
}

bool Client::State::later_epoch_reported() const {
    return std::ranges::any_of(contacts,
                               [](const ReplicaContact& each) { return each.welcome && each.epoch_fetcher.is_out(); });
}

void Client::State::fetch_epoch(ReplicaIndex replica,
                                std::function<void(const Result<net::EpochAnswer>&)> on_same_epoch) {
    const config::HostPort where = overrides.client_address(cluster.replicas[replica.value]);
    const auto done = [this, on_same_epoch = std::move(on_same_epoch)](const Result<net::EpochAnswer>& answer) {
        consensus::Membership later = membership;
        if (answer) {
            (void)later.learn(answer->epoch_certificates, verifier);  // Keeps the valid prefix of the certificates.
        }
        if (later.epoch() > membership.epoch()) {
            enter_epoch(config::in_epoch(cluster, later));
        } else {
            on_same_epoch(answer);
        }
        finish_status_calls();
        finish_batch();
    };
    contacts[replica.value].epoch_fetcher.fetch(io, where.host, where.port, {cluster.cluster_id, membership.epoch()},
                                                options.connect_timeout_ms, done, connections.round_trip_ms);
}

void Client::State::enter_epoch(config::Cluster later) {
    links.clear();
    auto open_requests = std::exchange(pending_requests, {});
    membership = later.membership();
    {
        const std::lock_guard lock(mutex);
        cluster = std::move(later);
    }
    epoch_is_unsaved = true;
    cache_error_reported = false;
    if (options.on_cache_error) {  // A short-lived client may close before a quorum confirms the epoch.
        report_cache_error(config::check_epoch_cache(cluster));
    }
    make_links();
    start_links();
    session.enter_epoch(now_ms());
    for (auto& [nonce, each] : open_requests) {
        // An admin command may already have been executed. All other requests are read-only and safe to resend.
        if (each.sent && std::holds_alternative<wire::Control>(each.message)) {
            each.done(fail(Errc::unavailable, "the membership changed before the replica responded"));
        } else {
            start_request(each.number, std::move(each.message),
                          {each.deadline_ms - std::min(each.deadline_ms, now_ms()), each.excludes_network},
                          std::move(each.done));
        }
    }
}

Result<ReplicaIndex> Client::State::index_of(consensus::MemberNumber number) const {
    const config::ReplicaEntry* entry = cluster.replica(number);
    if (entry == nullptr) {
        return fail(Errc::invalid_argument, "there is no replica " + std::to_string(number));
    }
    return ReplicaIndex(static_cast<std::uint16_t>(entry - cluster.replicas.data()));
}

SessionStatus Client::State::session_status() const {
    SessionStatus now = session.status(now_ms());
    if (now.primary) {
        now.primary = to_public_id(membership.id_of(*now.primary));
    }
    return now;
}

}  // namespace loyal::client
