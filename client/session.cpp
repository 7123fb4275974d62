#include "client/session.h"

#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "client/long_keys.h"

namespace loyal::client {

using consensus::ReplicaIndex;

Session::Session(const consensus::Membership& membership, const crypto::Signer* signer, SessionOptions options)
    : options_(options),
      cluster_(membership, options_.probe_every_ms),
      writes_(options_, signer, cluster_, outbox_),
      reads_(options_, cluster_, writes_, outbox_),
      watches_(options_, cluster_, writes_, reads_) {
    LOYAL_ASSERT(cluster_.quorum.n >= 1 && cluster_.quorum.n <= limits::replicas_max,
                 "a cluster has a bounded number of replicas");
}

// ---- Requests from the caller

void Session::write(kvstore::Operation operation, std::uint64_t now_ms, OnWrite done, const CallOptions& call) {
    cluster_.now_is(now_ms);
    writes_.write(std::move(operation), Deadline(now_ms, options_, call), std::move(done), call.order);
}

void Session::resume(PendingWrite& pending, std::uint64_t now_ms, OnWrite done, const CallOptions& call) {
    cluster_.now_is(now_ms);
    writes_.resume(pending, Deadline(now_ms, options_, call), std::move(done));
    run_callbacks();
}

void Session::read(kvstore::Query query, std::uint64_t now_ms, OnRead done, std::optional<ReplicaIndex> stale_from,
                   const CallOptions& call) {
    cluster_.now_is(now_ms);
    reads_.read(std::move(query), std::move(done), stale_from, call);
}

void Session::read_in_order(kvstore::Query query, std::uint64_t now_ms, OnRead done, const CallOptions& call) {
    cluster_.now_is(now_ms);
    reads_.read_in_order(std::move(query), std::move(done), call);
}

void Session::watch(WatchId id, WatchOptions watched, std::uint64_t now_ms, OnWatch on_watch) {
    cluster_.now_is(now_ms);
    watches_.watch(id, std::move(watched), std::move(on_watch));
}

void Session::unwatch(WatchId id, std::uint64_t now_ms) {
    cluster_.now_is(now_ms);
    watches_.table().remove(id);
}

void Session::await_progress(WatchId id, kvstore::Revision revision, std::uint64_t now_ms) {
    cluster_.now_is(now_ms);
    watches_.table().await_progress(id, revision);
    run_callbacks();
}

// ---- Events

void Session::enter_epoch(std::uint64_t now_ms) {
    cluster_.now_is(now_ms);
    for (const ReplicaIndex replica : members_of(cluster_.connected())) {
        cluster_.remove(replica);
    }
    (void)take_outgoing();
    cluster_.enter_epoch();
    watches_.table().enter_epoch(cluster_.quorum);
    writes_.enter_epoch();
    reads_.enter_epoch();
    run_callbacks();
}

void Session::measured(ReplicaIndex replica, std::uint64_t round_trip_us) {
    if (replica.value < cluster_.quorum.n) {
        cluster_.distances.add_handshake(replica, round_trip_us);
    }
}

void Session::connected(ReplicaIndex replica, std::uint64_t now_ms) {
    cluster_.now_is(now_ms);
    if (replica.value >= cluster_.quorum.n) {
        return;
    }
    cluster_.add(replica);
    watches_.table().connected(replica, now_ms);
    writes_.connected(replica);
    reads_.connected(replica);
}

void Session::disconnected(ReplicaIndex replica, std::uint64_t now_ms) {
    cluster_.now_is(now_ms);
    if (replica.value >= cluster_.quorum.n || !cluster_.is_connected(replica)) {
        return;
    }
    cluster_.remove(replica);
    watches_.disconnected(replica);
    writes_.disconnected(replica);
    reads_.disconnected(replica);
    run_callbacks();
}

// A rejection shows the round trip as well as a result does.
bool Session::take_probe_response(ReplicaIndex from, const wire::ReplicaMessage& message) {
    std::uint64_t nonce = 0;
    if (const auto* reply = std::get_if<wire::ReadReply>(&message)) {
        nonce = reply->nonce;
    } else if (const auto* refusal = std::get_if<wire::Refusal>(&message); refusal != nullptr && refusal->is_read) {
        nonce = refusal->nonce;
    }
    if (nonce < ReplicaDistances::first_probe_nonce) {
        return false;
    }
    cluster_.distances.set_loaded(writes_.is_loaded() || reads_.is_loaded());
    cluster_.distances.add_response(from, nonce - ReplicaDistances::first_probe_nonce, cluster_.now_ms());
    return true;
}

void Session::receive(ReplicaIndex from, const wire::ReplicaMessage& message, std::uint64_t now_ms) {
    cluster_.now_is(now_ms);
    if (from.value >= cluster_.quorum.n || closed_) {
        return;
    }
    // The sender's identity comes from the connection, never from the message.
    if (take_probe_response(from, message)) {
        writes_.resend_due();
    } else if (const auto* reply = std::get_if<wire::Reply>(&message)) {
        cluster_.reported(from, reply->view, reply->hlc);
        writes_.on_reply(from, *reply);
        writes_.follow_view();
    } else if (const auto* answer = std::get_if<wire::ReadReply>(&message)) {
        cluster_.clock.report(from, answer->hlc, now_ms);
        reads_.on_reply(from, *answer);
    } else if (const auto* welcome = std::get_if<wire::Welcome>(&message)) {
        cluster_.set_accepts(from, ClusterView::Accepts::writes);
        cluster_.clock.welcomed(from, welcome->hlc, now_ms);
        cluster_.encrypted.report(from, welcome->encrypted_prefixes);
        cluster_.reported(from, welcome->view, welcome->hlc);
        writes_.follow_view();
    } else if (const auto* refusal = std::get_if<wire::Refusal>(&message)) {
        if (refusal->is_read) {
            reads_.on_refusal(from, *refusal);
        } else {
            if (refusal->code == wire::RefusalCode::disk_full) {
                cluster_.set_accepts(
                    from, refusal->takes_deletes ? ClusterView::Accepts::deletes : ClusterView::Accepts::nothing);
            }
            writes_.on_refusal(from, *refusal);
        }
    } else if (const auto* events = std::get_if<wire::WatchEvents>(&message)) {
        watches_.table().receive(from, *events, now_ms);
    } else if (const auto* progress = std::get_if<wire::WatchProgress>(&message)) {
        watches_.table().receive(from, *progress, now_ms);
    } else if (const auto* end = std::get_if<wire::WatchEnd>(&message)) {
        watches_.table().receive(from, *end, now_ms);
    }
    run_callbacks();
}

void Session::tick(std::uint64_t now_ms) {
    cluster_.now_is(now_ms);
    if (!closed_) {
        writes_.tick();
        reads_.tick();
        watches_.table().set_round_trip(cluster_.distances.distance_ms());
        watches_.table().tick(now_ms);
    }
    run_callbacks();
}

void Session::unreachable(std::uint64_t submitted_by_ms, const std::string& why, bool denied, std::uint64_t now_ms) {
    cluster_.now_is(now_ms);
    if (count_of(cluster_.connected()) >= cluster_.quorum.w) {
        return;
    }
    writes_.fail_unsent(submitted_by_ms, why, denied);
    reads_.fail_unreachable(submitted_by_ms, why, denied);
    watches_.table().fail_unreachable(submitted_by_ms, why, denied);
    run_callbacks();
}

void Session::not_reached(ReplicaIndex replica, const std::string& why, bool denied, std::uint64_t now_ms) {
    cluster_.now_is(now_ms);
    reads_.not_reached(replica, why, denied);
    run_callbacks();
}

// ---- Output

void Session::launch() {
    if (!closed_) {
        watches_.start();
        writes_.launch();
        reads_.start();
        if (reads_.must_order()) {
            writes_.launch();  // The reads that have just started wait among the writes.
        }
        send_probes();
    }
}

// Probes follow the requests, so that a response also shows that those have arrived.
void Session::send_probes() {
    ReplicaDistances& distances = cluster_.distances;
    if (distances.has_distant_replica() && (writes_.busy() || reads_.busy())) {
        distances.refresh(cluster_.now_ms());
    }
    const ReplicaSet due = distances.take_probes(cluster_.now_ms()) & cluster_.connected();
    if (due == 0) {
        return;
    }
    kvstore::Range key;
    key.begin = {0};
    key.keys_only = true;
    wire::Read probe;
    probe.nonce = ReplicaDistances::first_probe_nonce + cluster_.now_ms();
    probe.query = std::move(key);
    probe.want_result = false;
    // A replica rejects a read of another epoch immediately (G12), before it checks permissions or audits a denial.
    probe.epochs = UINT32_MAX;
    for (const ReplicaIndex replica : members_of(due)) {
        outbox_.send(replica, probe);
    }
}

std::vector<Outgoing> Session::take_outgoing() {
    std::vector<Outgoing> outgoing = outbox_.take_messages();
    for (Outgoing& out : watches_.table().take_outgoing()) {
        auto* watch = std::get_if<wire::Watch>(&out.message);
        if (watch != nullptr && watch->end && !takes_long_keys(cluster_.membership)) {
            kvstore::shorten_bounds(watch->begin, *watch->end);
        }
        outgoing.push_back(std::move(out));
    }
    return outgoing;
}

void Session::run_callbacks() {
    watches_.follow_history();
    while (outbox_.has_results() || watches_.table().has_news()) {
        outbox_.run_callbacks();
        watches_.table().deliver_news();
    }
}

SessionStatus Session::status(std::uint64_t now_ms) const {
    return {cluster_.primary(),
            cluster_.view(),
            writes_.in_flight(),
            writes_.waiting(),
            writes_.resends(),
            count_of(cluster_.connected()),
            cluster_.refuses_writes(),
            reads_.large_results(),
            cluster_.since_quorum_ms(now_ms),
            writes_.stalled_ms(std::max(now_ms, cluster_.now_ms())),
            consensus::client_id_of(options_.key),
            cluster_.history.rollbacks(),
            writes_.outcomes()};
}

bool Session::busy() const {
    return writes_.busy() || reads_.busy() || outbox_.has_results() || watches_.table().size() > 0;
}

// The timers of reads are short, and a session with distant replicas sends probes while it is busy.
bool Session::may_skip_ticks(std::uint64_t until_ms) const {
    return !reads_.busy() && !outbox_.has_results() && watches_.table().size() == 0 &&
           !cluster_.distances.has_distant_replica() && writes_.only_waits(until_ms);
}

void Session::close(const std::string& why) {
    closed_ = true;
    writes_.close(why);
    reads_.close(why);
    watches_.close(why);
    (void)outbox_.take_messages();
    run_callbacks();
}

}  // namespace loyal::client
