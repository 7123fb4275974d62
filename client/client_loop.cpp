#include "client/client_loop.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <ctime>

#include "base/assert.h"
#include "client/cluster_view.h"
#include "config/epochs.h"
#include "crypto/random.h"
#include "wire/codec.h"

namespace loyal::client {

std::uint64_t Client::State::since_boot_ms() {
    timespec now{};
    ::clock_gettime(CLOCK_BOOTTIME, &now);
    return static_cast<std::uint64_t>(now.tv_sec) * 1'000 + static_cast<std::uint64_t>(now.tv_nsec) / 1'000'000;
}

namespace asio = boost::asio;
using consensus::ReplicaId;

namespace {

// A client that only waits for the outcomes of writes sleeps longer. Its ticks would otherwise wake it as often as the
// replies do. The long tick must be shorter than the first resend wait, which is 100 ms by default.
constexpr std::uint64_t tick_ms = 10, long_tick_ms = 50;

SessionOptions session_options(const ClientOptions& options) {
    SessionOptions session;
    session.key = options.identity->public_key();
    session.session = consensus::SessionId(crypto::random_u64());
    session.retry_ms = options.retry_ms != 0 ? options.retry_ms : 2 * options.cluster.timers.order_latency_ms;
    session.timeout_ms = options.timeout_ms;
    return session;
}

}  // namespace

Client::State::State(ClientOptions chosen, config::AddressOverrides connect_to)
    : options(std::move(chosen)),
      overrides(std::move(connect_to)),
      membership(options.cluster.membership()),
      cluster(options.cluster),
      session(membership, membership.fault_model == consensus::FaultModel::crash ? nullptr : &signer,
              session_options(options)),
      in_doubt(config::ms_since_epochs_cached(cluster) > limits::epoch_trusted_ms) {
    make_links();
}

// ---- Threads

bool Client::State::submit(std::function<void()> task) {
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
        asio::post(io, [this] { run_inbox(); });
    }
    return true;
}

void Client::State::run_inbox() {
    std::vector<std::function<void()>> tasks;
    {
        const std::lock_guard lock(mutex);
        tasks.swap(inbox);
    }
    for (auto& task : tasks) {
        task();
    }
    settle();
}

void Client::State::run() {
    for (auto& link : links) {
        link->start();
    }
    io.run();
}

void Client::State::stop() {
    LOYAL_ASSERT(std::this_thread::get_id() != thread.get_id(),
                 "close() is not allowed in a client callback: it would deadlock");
    {
        const std::lock_guard lock(mutex);
        if (!open) {
            return;
        }
        open = false;
    }
    asio::post(io, [this] { shut_down(); });
    thread.join();
}

void Client::State::shut_down() {
    std::vector<std::function<void()>> tasks;
    {
        const std::lock_guard lock(mutex);
        tasks.swap(inbox);
    }
    for (auto& task : tasks) {
        task();
    }
    release_writes();
    closing = true;
    session.close("the client was closed");
    while (!asks.empty()) {
        answer(asks.begin()->first, fail(Errc::unavailable, "the client was closed"));
    }
    for (const auto& waiting : std::exchange(after_next_scout, {})) {
        waiting();
    }
    io.stop();
}

// ---- Connections

void Client::State::link_up(std::uint16_t replica) {
    if (counts(replica)) {
        admit_to_session(replica);
    }
    publish_connections();
    for (auto& [nonce, each] : asks) {
        if (each.replica.value == replica && !each.sent) {
            send_ask(each);
        }
    }
}

void Client::State::link_down(std::uint16_t replica, const std::string& why) {
    publish_connections();
    far_ends[replica].welcome.reset();
    fail_asks(ReplicaId(replica), true, Errc::unavailable, why);
    session.disconnected(ReplicaId(replica), now_ms());
}

// A rejected handshake may mean that the membership has changed, so fetch the epoch before reporting it.
void Client::State::link_failed(std::uint16_t replica, const std::string& why, bool denied) {
    publish_connections();
    if (!denied) {
        not_reached(replica, why, false);
    } else if (!far_ends[replica].scout.is_out()) {
        scout(replica, [this, replica, why](const Result<config::EpochAnswer>& answer) {
            if (!links[replica]->is_up()) {
                not_reached(replica, why, !answer || answer->key == membership.replicas[replica]);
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

void Client::State::not_reached(std::uint16_t replica, const std::string& why, bool denied) {
    far_ends[replica].last_failure_ms = now_ms();
    far_ends[replica].denied = denied;
    fail_asks(ReplicaId(replica), false, denied ? Errc::permission : Errc::unavailable, why);
    if (options.fail_fast) {
        session.not_reached(ReplicaId(replica), why, denied, now_ms());
    }
    fail_what_nobody_took();
}

// Finds the time since which an attempt to reach every unconnected replica has failed. Operations submitted before then
// that could not be sent to any replica have had their chance, and fail.
void Client::State::fail_what_nobody_took() {
    if (!options.fail_fast) {
        return;
    }
    std::uint64_t tried_by_ms = now_ms();
    std::size_t denials = 0, up = 0;
    for (std::size_t i = 0; i < links.size(); ++i) {
        if (!links[i]->is_up()) {
            tried_by_ms = std::min(tried_by_ms, far_ends[i].last_failure_ms);
            denials += far_ends[i].denied ? 1U : 0U;
        } else {
            ++up;
        }
    }
    if (tried_by_ms == 0 || hears_of_later_epoch() || (in_doubt && up >= membership.quorum().q)) {
        return;
    }
    // If fewer than a quorum reject our key, they may just not have executed the block that added this client yet.
    const bool denied = denials >= membership.quorum().q;
    const std::string why =
        denied ? "the replicas do not recognize this client's key: it was never added to this cluster, or was removed"
               : links_text();
    session.unreachable(tried_by_ms - 1, why, denied, now_ms());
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
    if (in_doubt) {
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

void Client::State::frame_received(std::uint16_t replica, const Bytes& frame) {
    const auto message = wire::decode_replica(frame);
    // An undecodable message is ignored. It is this replica's fault and does not affect the other responses.
    if (!message || take_control_message(ReplicaId(replica), *message)) {
        return;
    }
    if (const auto* welcome = std::get_if<wire::Welcome>(&*message)) {
        welcomed(replica, *welcome);
    }
    if (counts(replica)) {
        session.receive(ReplicaId(replica), *message, now_ms());
    }
}

// ---- After each batch of events

void Client::State::settle() {
    release_writes_when_due();
    send_outgoing();
    arm_tick();
}

void Client::State::release_writes_when_due() {
    if (held.empty() || group.leaves_at() <= std::chrono::steady_clock::now()) {
        return release_writes();
    }
    if (!std::exchange(holding, true)) {
        group_timer.expires_at(group.leaves_at());
        group_timer.async_wait([this](const boost::system::error_code& cancelled) {
            if (!cancelled) {
                group = {};  // The expected writes did not arrive in time.
                release_writes();
                settle();
            }
        });
    }
}

void Client::State::release_writes() {
    if (std::exchange(holding, false)) {
        group_timer.cancel();
    }
    if (first_write == FirstWrite::none && !held.empty()) {
        first_write = FirstWrite::waits;
    }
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
        first_write = FirstWrite::left;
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
    if (!session.busy() && asks.empty()) {
        return;
    }
    const std::uint64_t now = now_ms();
    const auto may_sleep = [this](std::uint64_t until_ms) { return asks.empty() && session.may_skip_ticks(until_ms); };
    if (next_tick_ms && (*next_tick_ms <= now + tick_ms || may_sleep(*next_tick_ms))) {
        return;
    }
    const std::uint64_t wait_ms = may_sleep(now + long_tick_ms) ? long_tick_ms : tick_ms;
    next_tick_ms = now + wait_ms;
    tick_timer.expires_after(std::chrono::milliseconds(wait_ms));
    tick_timer.async_wait([this](const boost::system::error_code& error) {
        if (!error) {
            next_tick_ms.reset();
            on_tick();
        }
    });
}

void Client::State::on_tick() {
    const std::uint64_t now = now_ms();
    session.tick(now);
    publish_connections();  // Responses may have changed the round trips.
    std::vector<std::uint64_t> late;
    for (const auto& [nonce, each] : asks) {
        if (is_late(each, now)) {
            late.push_back(nonce);
        }
    }
    for (const std::uint64_t nonce : late) {
        const Ask& each = asks.at(nonce);
        const std::string& error = links[each.replica.value]->last_error();
        answer(nonce, each.sent ? fail(Errc::timed_out, "the request timed out")
                                : fail(Errc::unavailable, error.empty() ? "timed out while connecting" : error));
    }
    settle();
}

// ---- Operations

bool Client::State::take_place(const char*& why) {
    if (under_way >= options.operations_max) {
        why = "too many pending operations in this client; wait for some to complete, or raise operations_max";
        return false;
    }
    ++under_way;
    return true;
}

void Client::State::write(kvstore::Operation operation, OnWrite done, const CallOptions& call) {
    const char* why = nullptr;
    if (!take_place(why)) {
        done({Certainty::not_applied, {}, {}, std::string(not_applied_prefix) + why, false});
        return;
    }
    OnWrite counted = [this, done = std::move(done)](const WriteResult& result) {
        --under_way;
        group.answered(std::chrono::steady_clock::now());
        membership.handovers.empty() ? done(result) : done(with_numbers(result));
    };
    group.arrived();
    held.push_back({std::move(operation), std::move(counted), call});
}

void Client::State::read(kvstore::Query query, OnRead done, const CallOptions& call,
                         std::optional<ReplicaId> stale_from, bool in_order) {
    const char* why = nullptr;
    if (!take_place(why)) {
        ReadResult refused;
        refused.why = why;
        done(refused);
        return;
    }
    auto finish = [this, done = std::move(done)](const ReadResult& result) {
        --under_way;
        membership.handovers.empty() ? done(result) : done(with_numbers(result));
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
    if (const auto place = place_of(number)) {
        read(std::move(query), std::move(done), call, *place);
    } else {
        ReadResult refused;
        refused.status = kvstore::Status::invalid;
        refused.why = invalid_prefix + place.error().message;
        done(refused);
    }
}

// Tries the replicas in turn, because right after startup the client does not know which are reachable.
void Client::State::read_from_somebody(const kvstore::Query& query, const OnRead& done, const CallOptions& call,
                                       std::size_t attempts, std::uint64_t deadline_ms) {
    read(
        query,
        [this, query, done, call, attempts, deadline_ms](const ReadResult& result) {
            const bool answered = result.ok || result.status != kvstore::Status::ok;
            const bool again = !answered && !result.denied && attempts > 1 && now_ms() < deadline_ms && !closing;
            if (again) {
                read_from_somebody(query, done, call, attempts - 1, deadline_ms);
            } else {
                done(result);
            }
        },
        call, some_replica());
}

// Picks a replica round-robin, preferring connected ones.
ReplicaId Client::State::some_replica() {
    const std::size_t first = next_stale++;
    for (std::size_t i = 0; i < links.size(); ++i) {
        const std::size_t candidate = (first + i) % links.size();
        if (links[candidate]->is_up()) {
            return ReplicaId(static_cast<std::uint16_t>(candidate));
        }
    }
    return ReplicaId(static_cast<std::uint16_t>(first % links.size()));
}

}  // namespace loyal::client
