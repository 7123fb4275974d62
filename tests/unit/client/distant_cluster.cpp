#include "tests/unit/client/distant_cluster.h"

#include <algorithm>

#include "base/assert.h"

namespace loyal::client::test {

namespace {

constexpr std::uint64_t patient_ms = 60'000;

// Any other read could be denied and audited.
bool is_probe(const wire::Read& request) {
    return !request.stale && request.epochs == UINT32_MAX;
}

}  // namespace

DistantCluster::DistantCluster(const RoundTrips& trips_ms, Handshake handshake)
    : round_trips_ms(trips_ms),
      commit_ms(nth_smallest({trips_ms.begin(), trips_ms.end()}, 3) + 1),
      scripted(4, FaultModel::byzantine, {}, SessionOptions{}.probe_every_ms) {
    for (std::uint16_t id = 0; id < 4 && handshake != Handshake::unknown; ++id) {
        scripted.session.measured(ReplicaIndex(id), handshake == Handshake::real ? 1'000 * trips_ms.at(id) : 100);
    }
    scripted.connect_all();
}

void DistantCluster::at(std::uint64_t at_ms, std::function<void()> event) {
    events_.emplace(at_ms, std::move(event));
}

void DistantCluster::run(std::uint64_t ms) {
    for (const std::uint64_t end_ms = scripted.now_ms + ms; scripted.now_ms < end_ms; ++scripted.now_ms) {
        if (scripted.now_ms % 10 == 0) {
            scripted.session.tick(scripted.now_ms);
            transmit();
        }
        while (!events_.empty() && events_.begin()->first <= scripted.now_ms) {
            events_.extract(events_.begin()).mapped()();
            transmit();
        }
    }
}

void DistantCluster::enter_view(std::uint64_t view) {
    view_ = view;
    for (std::size_t replica = 0; replica < 4; ++replica) {
        scripted.deliver(replica, wire::Welcome{{}, View(view), {}, Hlc(cluster_wall_ms, 0)});
    }
    transmit();
}

// ---- Callers

void DistantCluster::count(bool ok, std::uint64_t began_ms) {
    ++(ok ? counts.completed : counts.failed);
    counts.latency_ms += scripted.now_ms - began_ms;
}

void DistantCluster::write(std::size_t value_bytes) {
    counts.value_bytes += value_bytes;
    const auto again = [this, value_bytes, began_ms = scripted.now_ms](const WriteResult& result) {
        count(result.verdict() == Verdict::success, began_ms);
        write(value_bytes);
    };
    scripted.session.write(kvstore::Put{bytes_of("k"), Bytes(value_bytes)}, scripted.now_ms, again,
                           {.timeout_ms = patient_ms});
}

void DistantCluster::read() {
    const auto again = [this, began_ms = scripted.now_ms](const ReadResult& result) {
        count(result.ok && result.path == ReadPath::fast, began_ms);
        read();
    };
    scripted.session.read(key_range("k"), scripted.now_ms, again, {}, {.timeout_ms = patient_ms});
}

// The callers start one after another, so that they do not share an envelope from the start.
void DistantCluster::write_loops(std::size_t callers, std::size_t value_bytes) {
    for (std::size_t i = 0; i < callers; ++i) {
        at(scripted.now_ms + i * 2 * commit_ms / callers, [this, value_bytes] { write(value_bytes); });
    }
}

void DistantCluster::read_loops(std::size_t callers) {
    for (std::size_t i = 0; i < callers; ++i) {
        read();
    }
}

// ---- Network and replicas

std::uint64_t DistantCluster::occupy(std::uint64_t& free_us, std::size_t bytes) const {
    free_us = std::max(free_us, scripted.now_ms * 1'000) + bytes * 1'000 / bytes_per_ms;
    return free_us / 1'000;
}

void DistantCluster::transmit() {
    for (const ScriptedCluster::Sent& sent : scripted.take()) {
        const std::size_t to = sent.to;
        const std::uint64_t way_ms = round_trips_ms.at(to) / 2;
        if (const auto* submit = std::get_if<wire::Submit>(&sent.message)) {
            const consensus::Envelope& envelope = submit->envelope;
            LOYAL_ASSERT(envelope.seq0.value + envelope.count <= envelope.ack_low.value + limits::session_window,
                         "an envelope stays within its session's window");
            ++counts.envelopes.at(to);
            counts.sent_bytes += envelope.bytes.size();
            sessions.insert(envelope.session.value);
            at(occupy(client_free_us_, envelope.bytes.size()) + way_ms,
               [this, to, envelope] { on_envelope(to, envelope); });
        } else if (const auto* request = std::get_if<wire::Read>(&sent.message)) {
            counts.reads.at(to) += is_probe(*request) ? 0 : 1;
            at(occupy(client_free_us_, 0) + way_ms, [this, to, copy = *request] { on_read(to, copy); });
        }
    }
}

void DistantCluster::on_envelope(std::size_t replica, const consensus::Envelope& envelope) {
    if (primary_rejects && replica == view_ % 4) {
        scripted.refuse(replica, envelope, wire::RefusalCode::busy);
    }
    const bool is_prompt = replica != view_ % 4 && !primary_delays_relays;
    at(scripted.now_ms + (is_prompt ? 0 : primary_delay_ms), [this, envelope] { order(envelope); });
}

void DistantCluster::order(const consensus::Envelope& envelope) {
    if (!ordered_.emplace(envelope.session.value, envelope.seq0.value).second) {
        return;
    }
    const std::uint64_t executed_ms = occupy(primary_free_us_, 3 * envelope.bytes.size()) + commit_ms;
    for (std::size_t replica = 0; replica < 4; ++replica) {
        at(executed_ms + round_trips_ms.at(replica) / 2, [this, replica, envelope] { reply(replica, envelope); });
    }
}

void DistantCluster::reply(std::size_t replica, const consensus::Envelope& envelope) {
    wire::Reply message{{}, envelope.session, View(view_), Hlc(cluster_wall_ms, 0), {}};
    for (std::uint16_t i = 0; i < envelope.count; ++i) {
        const kvstore::Outcome outcome = ScriptedCluster::outcome(envelope.seq0.plus(i));
        message.outcomes.push_back({outcome.seq, outcome, kvstore::outcome_digest(outcome)});
    }
    if (replica != view_ % 4 && next_request_ms_.at(replica) <= scripted.now_ms) {
        message.wants_copy = true;
        next_request_ms_.at(replica) = scripted.now_ms + 50;
    }
    scripted.deliver(replica, message);
}

void DistantCluster::on_read(std::size_t replica, const wire::Read& request) {
    if (is_probe(request)) {
        return at(scripted.now_ms + round_trips_ms.at(replica) / 2,
                  [this, replica, request] { scripted.refuse_read(replica, request, wire::RefusalCode::busy); });
    }
    if (ignores_reads == replica) {
        return;
    }
    const std::size_t bytes = request.wants(result_bytes) ? result_bytes : 0;
    counts.result_bytes += bytes;
    const std::uint64_t left_ms = bytes == 0 ? scripted.now_ms : occupy(downlink_free_us_, bytes);
    at(left_ms + read_delay_ms + late_ms(replica) + round_trips_ms.at(replica) / 2, [this, replica, request] {
        Response response{std::string(result_bytes, 'v')};
        alter(replica, request, response);
        wire::Read served = request;
        served.want_result = served.want_result || response.ignores_limit;
        served.result_bytes_max = response.ignores_limit ? 0 : served.result_bytes_max;
        scripted.answer_read(replica, served, ScriptedCluster::value_result("k", response.value), response.executed,
                             response.lock);
    });
}

}  // namespace loyal::client::test
