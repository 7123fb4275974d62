#include "tests/floods/sender.h"

#include <poll.h>

#include <algorithm>
#include <memory>

#include "crypto/random.h"

namespace loyal::floods {
namespace {

using namespace std::chrono_literals;

template <class Response>
Response ask_peers(const Sender& sender, const consensus::PeerMessage& request) {
    std::optional<Response> found;
    sender.exchange(*sender.replica_key, wire::encode(request), [&](const Bytes& frame) {
        const consensus::PeerMessage message = must(wire::decode_peer(sender.membership.context, frame));
        if (const auto* response = std::get_if<Response>(&message)) {
            found = *response;
        }
        return found.has_value();
    });
    return found.value();
}

}  // namespace

std::vector<const config::ReplicaEntry*> Sender::targets() const {
    std::vector<const config::ReplicaEntry*> others;
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        if (replica_key == nullptr || replica.public_key != replica_key->identity.public_key()) {
            others.push_back(&replica);
        }
    }
    return others;
}

crypto::Signature Sender::sign(consensus::SignDomain domain, ByteView content) const {
    return replica_key->identity.sign(consensus::signed_bytes(membership.context, domain, content));
}

consensus::Envelope Sender::envelope(const std::vector<kvstore::Operation>& operations,
                                     const crypto::KeyFile* key) const {
    const crypto::Identity& signer = (key != nullptr ? *key : client_key).identity;
    const auto expiry_ms = (std::chrono::system_clock::now() + expiry).time_since_epoch() / 1ms;
    const consensus::EnvelopeContent content{signer.public_key(),
                                             consensus::SessionId(crypto::random_u64()),
                                             consensus::Seq(1),
                                             static_cast<std::uint16_t>(operations.size()),
                                             consensus::Hlc(static_cast<std::uint64_t>(expiry_ms), 0),
                                             consensus::Seq(1),
                                             kvstore::encode_operations(operations)};
    return must(consensus::make_parsed_envelope(content, cluster.cluster_id, membership.context.epoch, &signer));
}

consensus::Envelope Sender::rival_of(const consensus::Envelope& first, std::uint64_t number) const {
    const consensus::EnvelopeContent content{first.key,
                                             first.session,
                                             first.seq0,
                                             first.count,
                                             consensus::Hlc(first.not_after.packed + number),
                                             first.ack_low,
                                             Bytes(first.operations.begin(), first.operations.end())};
    return must(
        consensus::make_parsed_envelope(content, cluster.cluster_id, membership.context.epoch, &client_key.identity));
}

void Sender::exchange(const crypto::KeyFile& key, const Bytes& request,
                      const std::function<bool(const Bytes&)>& is_wanted) const {
    const auto replicas = targets();
    std::vector<std::unique_ptr<Connection>> connections(replicas.size());
    std::vector<Clock::time_point> due(replicas.size());
    std::string refusal = "none";
    for (const auto deadline = Clock::now() + 20s; Clock::now() < deadline; ::poll(nullptr, 0, 1)) {
        for (std::size_t i = 0; i < replicas.size(); ++i) {
            std::unique_ptr<Connection>& connection = connections[i];
            if (!connection) {
                connection = std::make_unique<Connection>(cluster, *replicas[i], key, 1 << 20);
            }
            if (connection->established() && connection->unsent_bytes() == 0 && Clock::now() >= due[i]) {
                connection->queue(request);
                due[i] = Clock::now() + 100ms;
            }
            std::vector<Bytes> frames;
            if (!connection->flush() || !connection->receive(&frames)) {
                connection.reset();
            }
            for (const Bytes& frame : frames) {
                const auto message = key.kind == "client" ? must(wire::decode_replica(frame)) : wire::ReplicaMessage();
                if (const auto* refused = std::get_if<wire::Refusal>(&message)) {
                    refusal = refused->why;
                } else if ((key.kind != "client" || !std::holds_alternative<wire::Welcome>(message)) &&
                           is_wanted(frame)) {
                    return;
                }
            }
        }
    }
    throw std::runtime_error("no replica sent the expected response; the last refusal was: " + refusal);
}

kvstore::Outcome Sender::execute(const consensus::Envelope& envelope) const {
    std::optional<kvstore::Outcome> outcome;
    exchange(client_key, wire::encode(wire::Submit{envelope}), [&](const Bytes& frame) {
        const wire::ReplicaMessage message = must(wire::decode_replica(frame));
        // A slow replica sends its reply to an earlier envelope on whichever connection the client has by then.
        if (const auto* reply = std::get_if<wire::Reply>(&message);
            reply != nullptr && reply->session == envelope.session) {
            outcome = reply->outcomes.back().outcome;
        }
        return outcome.has_value();
    });
    return outcome.value();
}

void Sender::seed() const {
    std::vector<kvstore::Operation> puts;
    const auto write = [&] {
        if (execute(envelope(std::exchange(puts, {}))).status != kvstore::Status::ok) {
            throw std::runtime_error("cannot write the data that the floods read");
        }
    };
    for (std::size_t i = 1; i <= seeded_keys; ++i) {
        puts.emplace_back(kvstore::Put{bytes_of(std::string(seeded_prefix) + std::to_string(i)), Bytes(2000, 'v')});
        if (i % (seeded_keys / 4) == 0) {
            write();
        }
    }
    puts = {kvstore::Put{bytes_of(small_key), {}},
            kvstore::Put{bytes_of(large_key), Bytes(limits::value_bytes_max, 1)}};
    write();
}

consensus::Height Sender::snapshot() const {
    (void)execute(envelope({kvstore::SnapshotTake{}}));  // Fails only if there is a recent snapshot.
    std::optional<consensus::Height> height;
    exchange(client_key, wire::encode(wire::CheckpointAsk{1, consensus::Height(1), true, true}),
             [&](const Bytes& frame) {
                 const wire::ReplicaMessage message = must(wire::decode_replica(frame));
                 if (const auto* answer = std::get_if<wire::CheckpointAnswer>(&message);
                     answer != nullptr && answer->snapshot) {
                     height = answer->snapshot->state().height;
                 }
                 return height.has_value();
             });
    return height.value();
}

consensus::Heartbeat Sender::heartbeat() const {
    return ask_peers<consensus::Heartbeat>(*this, consensus::Recover{0});
}

consensus::NewView Sender::new_view() const {
    return ask_peers<consensus::NewView>(*this, consensus::Fetch{consensus::Fetch::What::new_view, {}, {}});
}

consensus::Blocks Sender::blocks(consensus::Height from) const {
    return ask_peers<consensus::Blocks>(
        *this, consensus::Fetch{
                   consensus::Fetch::What::committed, from, {}, limits::fetch_blocks_max, limits::fetch_bytes_max});
}

}  // namespace loyal::floods
