// The part of Client that sends requests to a single replica: status, admin commands, backups and proofs.
#include <algorithm>
#include <optional>
#include <utility>

#include "base/connection_estimate.h"
#include "client/client_loop.h"
#include "wire/codec.h"

namespace loyal::client {

using consensus::ReplicaId;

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
std::optional<std::uint64_t> control_nonce(const Message& /*message*/) {
    return std::nullopt;
}
std::optional<std::uint64_t> control_nonce(const wire::StatusReply& reply) {
    return reply.nonce;
}
std::optional<std::uint64_t> control_nonce(const wire::ControlReply& reply) {
    return reply.nonce;
}
std::optional<std::uint64_t> control_nonce(const wire::CheckpointAnswer& answer) {
    return answer.nonce;
}
std::optional<std::uint64_t> control_nonce(const wire::StateAnswer& answer) {
    return answer.nonce;
}

std::optional<std::uint64_t> control_nonce(const wire::ReceiptAnswer& answer) {
    return answer.nonce;
}
std::optional<std::uint64_t> control_nonce(const wire::StateProofAnswer& answer) {
    return answer.nonce;
}

}  // namespace

void Client::State::ask(consensus::MemberNumber number, wire::ClientMessage message, Timeout timeout,
                        std::function<void(Result<wire::ReplicaMessage>)> done) {
    const auto place = place_of(number);
    if (!place) {
        return done(tl::unexpected(place.error()));
    }
    const ReplicaId replica = *place;
    const std::uint64_t nonce = next_nonce++;
    std::visit([nonce](auto& each) { set_nonce(each, nonce); }, message);
    Ask& each = asks[nonce];
    each = Ask{number, replica,         std::move(message),       now_ms() + timeout.ms,
               false,  std::move(done), timeout.excludes_network, links[replica.value]->bytes_received()};
    if (links[replica.value]->is_up()) {
        send_ask(each);
    } else {
        links[replica.value]->hurry();
    }
}

void Client::State::send_ask(Ask& each) {
    each.sent = true;
    links[each.replica.value]->send(wire::encode(each.message));
}

// The time on the network is three round trips (TCP, handshake, request). Parts of the state also queue behind each
// other, so for them it includes the time that the bytes received meanwhile need on a slow line shared by all replicas.
bool Client::State::is_late(const Ask& each, std::uint64_t now) const {
    if (now < each.deadline_ms || !each.excludes_network) {
        return now >= each.deadline_ms;
    }
    const ReplicaLink& link = *links[each.replica.value];
    std::uint64_t network_ms = 3 * round_trip_ms(each.replica.value);
    if (std::holds_alternative<wire::StateAsk>(each.message)) {
        const std::uint64_t bytes =
            std::min<std::uint64_t>(link.bytes_received() - each.bytes_before, limits::client_outbound_bytes_max);
        network_ms += bytes * links.size() / ConnectionEstimate::uplink_bytes_per_ms_min;
    }
    return now - each.deadline_ms >= network_ms && !link.awaits_first_contact();
}

void Client::State::answer(std::uint64_t nonce, Result<wire::ReplicaMessage> result) {
    auto node = asks.extract(nonce);
    if (!node.empty()) {
        node.mapped().done(std::move(result));
    }
}

void Client::State::answered_by(ReplicaId from, std::uint64_t nonce, Result<wire::ReplicaMessage> result) {
    const auto asked = asks.find(nonce);
    if (asked != asks.end() && asked->second.replica == from) {
        answer(nonce, std::move(result));
    }
}

void Client::State::fail_asks(ReplicaId replica, bool sent_only, Errc code, const std::string& why) {
    std::vector<std::uint64_t> failed;
    for (const auto& [nonce, each] : asks) {
        if (each.replica == replica && (each.sent || !sent_only)) {
            failed.push_back(nonce);
        }
    }
    for (const std::uint64_t nonce : failed) {
        answer(nonce, fail(code, why));
    }
}

bool Client::State::take_control_message(ReplicaId from, const wire::ReplicaMessage& message) {
    const auto nonce = std::visit([](const auto& each) { return control_nonce(each); }, message);
    if (nonce) {
        answered_by(from, *nonce, message);
        return true;
    }
    const auto* refusal = std::get_if<wire::Refusal>(&message);
    if (refusal != nullptr && refusal->nonce >= first_control_nonce) {
        const std::string why = refusal->why.empty() ? wire::name_of(refusal->code) : refusal->why;
        answered_by(from, refusal->nonce, fail(code_of(refusal->code), why));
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
            if (const auto tell = std::exchange(done, nullptr)) {
                tell();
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
    for (std::size_t place = 0; place < links.size(); ++place) {
        gathering->replicas[place].replica = ReplicaId(cluster.replicas[place].id);
        const auto take = [this, gathering, place, begun, timeout](Result<wire::StatusReply> answered) {
            ReplicaStatus& status = gathering->replicas[place];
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
            if (closing || !hears_of_later_epoch()) {
                return gathering->finish();
            }
            // The announcement may be false, so its proof is awaited only until the deadline.
            const std::uint64_t network_ms =
                timeout.excludes_network ? epoch_round_trips * connections.round_trip_ms : 0;
            const std::uint64_t wait_ms = std::min(timeout.ms, limits::epoch_trusted_ms) + network_ms;
            gathering->timer.emplace(io, begun + std::chrono::milliseconds(wait_ms));
            gathering->timer->async_wait([this, gathering](const boost::system::error_code&) {
                gathering->finish();
                settle();
            });
            after_next_scout.emplace_back([gathering] { gathering->finish(); });
        };
        ask_for<wire::StatusReply>(from_public_id(gathering->replicas[place].replica), wire::StatusRequest{}, timeout,
                                   take);
    }
}

}  // namespace loyal::client
