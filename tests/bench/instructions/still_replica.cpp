#include "tests/bench/instructions/still_replica.h"

#include <stdexcept>
#include <utility>

#include "replica/workers/executor.h"
#include "wire/codec.h"

namespace loyal::instructions {

namespace {

// In loyald the state is written when 2 s have passed or its changes are many. No clock decides it here, so that each
// write of a busy cluster has its share of that work; one client alone writes little in that time.
constexpr std::uint64_t operations_a_generation = 2'000;

template <class T, class E>
T or_throw(std::expected<T, E> result, const char* what) {
    if (!result) {
        throw std::runtime_error(std::string(what) + ": " + result.error().message);
    }
    return std::move(*result);
}

void or_throw(const Result<void>& result, const char* what) {
    if (!result) {
        throw std::runtime_error(std::string(what) + ": " + result.error().message);
    }
}

replica::NodeOptions options_of(const config::Cluster& cluster, std::uint16_t id) {
    replica::NodeOptions options;
    options.core.self = consensus::ReplicaIndex(id);
    options.core.tenure_ms = 0;
    options.core.tenure_blocks = 0;
    options.core.heartbeat_ms = cluster.timers.heartbeat_ms;
    return options;
}

}  // namespace

StillReplica::StillReplica(const config::Cluster& cluster, std::uint16_t id, Outbox outbox)
    : membership_(cluster.membership()),
      verifier_(membership_, signatures_),
      identity_(or_throw(crypto::read_key_file(cluster.replica_key_path(id)), "key").identity),
      outbox_(std::move(outbox)),
      data_(or_throw(replica::open_data_directory(cluster, {cluster.cluster_id, id}, cluster.data_path(id)),
                     "data folder")),
      node_(options_of(cluster, id), verifier_, identity_, data_.recovered, *this) {}

void StillReplica::start(std::uint64_t now_ms) {
    now_ms_ = now_ms;
    node_.start(now_ms);
}

void StillReplica::send(consensus::ReplicaIndex to, const replica::OutgoingFrame& frame) {
    outbox_.to_peer(to, *frame.bytes());
}

void StillReplica::to_client(replica::LinkId /*link*/, const wire::ReplicaMessage& message) {
    for (const Bytes& frame : wire::encode_frames(message)) {
        outbox_.to_client(frame);
    }
}

void StillReplica::execute(consensus::BlockPtr block) {
    to_state_.emplace_back([this, block = std::move(block)] {
        node_.executed(or_throw(data_.state.machine->execute(*block), "a committed block cannot be executed"));
        for (const consensus::Envelope& envelope : block->envelopes) {
            operations_ += envelope.count;
        }
        if (operations_ >= operations_a_generation || data_.state.machine->freeze_due() ||
            data_.state.machine->overlay_bytes() >= (std::size_t{16} << 20U)) {
            write_state();
        }
    });
}

void StillReplica::admit(replica::LinkId link, crypto::Verified<consensus::Envelope> envelope) {
    to_state_.emplace_back([this, link, envelope = std::move(envelope)] {
        node_.admitted(link, envelope, or_throw(data_.state.machine->admit(*envelope), "admission"));
    });
}

void StillReplica::write_state() {
    operations_ = 0;
    if (data_.state.machine->freeze()) {
        or_throw(data_.state.machine->write_frozen(kvstore::Durability::lazy), "the state cannot be written");
        data_.state.machine->drop_frozen();
    }
}

// Group commit: all that waits is one transaction.
void StillReplica::write_log() {
    const std::vector<consensus::Persist> group = std::exchange(to_log_, {});
    if (!group.empty()) {
        or_throw(data_.log->append(group), "the log cannot be written");
        node_.persisted(group.back().id);
    }
}

void StillReplica::run_state() {
    for (const auto& job : std::exchange(to_state_, {})) {
        job();
    }
}

void StillReplica::take_frames() {
    for (const auto& [from, frame] : std::exchange(peer_frames_, {})) {
        auto message = or_throw(wire::decode_peer(membership_.context, frame), "a replica's frame");
        node_.peer_message(from, or_throw(verifier_.verify(std::move(message), from), "a replica's message"));
    }
    for (const auto& [client, frame] : std::exchange(client_frames_, {})) {
        auto message = or_throw(wire::decode_client(frame), "the client's frame");
        if (auto* submit = std::get_if<wire::Submit>(&message)) {
            node_.client_envelope(
                client_link, or_throw(verifier_.verify_envelope(std::move(submit->envelope), client), "an envelope"));
        }
    }
}

void StillReplica::run(std::uint64_t now_ms) {
    now_ms_ = now_ms;
    node_.clock(now_ms);
    write_log();
    run_state();
    take_frames();
    node_.end_of_batch();
}

}  // namespace loyal::instructions
