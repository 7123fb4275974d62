#include "tests/bench/instructions/still_cluster.h"

#include <stdexcept>
#include <string>
#include <utility>

#include "config/init.h"
#include "wire/codec.h"

namespace loyal::instructions {

namespace {

constexpr std::uint64_t keys = 1'000;
constexpr std::size_t key_bytes = 64;
constexpr std::uint64_t tick_ms = 10;
constexpr std::size_t still_turns_max = 1'000;  // 10 s

Bytes padded(std::uint64_t number, std::size_t size) {
    Bytes text = bytes_of(std::to_string(number));
    text.resize(size, '.');
    return text;
}

config::Cluster make_cluster(const std::filesystem::path& directory, std::size_t replicas,
                             consensus::FaultModel model) {
    config::InitOptions options;
    options.replicas = replicas;
    options.fault_model = model;
    auto made = config::init_cluster(directory, options);
    if (!made) {
        throw std::runtime_error(made.error().message);
    }
    return std::move(made->cluster);
}

crypto::Identity key_in(const std::filesystem::path& path) {
    auto file = crypto::read_key_file(path);
    if (!file) {
        throw std::runtime_error(file.error().message);
    }
    return std::move(file->identity);
}

client::SessionOptions session_options(const crypto::Identity& key) {
    client::SessionOptions options;
    options.key = key.public_key();
    options.session = consensus::SessionId(1);
    return options;
}

wire::SecureChannel::Received receive(wire::SecureChannel& channel, ByteView bytes) {
    auto received = channel.receive(bytes);
    if (!received) {
        throw std::runtime_error("a link broke: " + received.error().message);
    }
    return std::move(*received);
}

}  // namespace

struct StillCluster::Wire {
    wire::SecureChannel near, far;
};

StillCluster::StillCluster(const std::filesystem::path& directory, std::size_t replicas, consensus::FaultModel model)
    : cluster_(make_cluster(directory, replicas, model)),
      membership_(cluster_.membership()),
      client_key_(key_in(cluster_.client_key_path("default"))),
      client_(consensus::client_id_of(client_key_.public_key())),
      session_(membership_, model == consensus::FaultModel::crash ? nullptr : &client_key_,
               session_options(client_key_)) {
    for (std::uint16_t id = 0; id < replicas; ++id) {
        replica_keys_.push_back(key_in(cluster_.replica_key_path(id)));
    }
    connect_all();
    for (std::uint16_t id = 0; id < replicas; ++id) {
        const consensus::ReplicaIndex self(id);
        replicas_.push_back(std::make_unique<StillReplica>(
            cluster_, id,
            StillReplica::Outbox{[this, self](consensus::ReplicaIndex to, ByteView frame) {
                                     send(*between_replicas_[self.value][to.value], frame,
                                          [this, self, to](Bytes arrived) {
                                              replicas_[to.value]->from_peer(self, std::move(arrived));
                                          });
                                 },
                                 [this, self](ByteView frame) {
                                     send(*to_client_[self.value], frame, [this, self](const Bytes& arrived) {
                                         if (const auto message = wire::decode_replica(arrived)) {
                                             session_.receive(self, *message, now_ms_);
                                         }
                                     });
                                 }}));
    }
    for (const auto& replica : replicas_) {
        replica->start(now_ms_);
    }
    for (std::uint16_t id = 0; id < replicas; ++id) {
        for (std::uint16_t peer = 0; peer < replicas; ++peer) {
            if (peer != id) {
                replicas_[id]->peer_up(consensus::ReplicaIndex(peer));
            }
        }
        replicas_[id]->client_up(client_);
        session_.connected(consensus::ReplicaIndex(id), now_ms_);
    }
}

StillCluster::~StillCluster() = default;

std::unique_ptr<StillCluster::Wire> StillCluster::connect(const crypto::LinkOptions& caller,
                                                          const crypto::Identity& callee) const {
    crypto::LinkOptions answering = caller;
    answering.role = crypto::LinkRole::replica;
    answering.signer = &callee;
    auto wire = std::make_unique<Wire>(
        Wire{wire::SecureChannel::initiator(caller, {crypto::LinkRole::replica, callee.public_key()}),
             wire::SecureChannel::responder(answering, [](const crypto::LinkPeer&) { return true; })});
    Bytes bytes = wire->near.start();
    while (!bytes.empty()) {
        bytes = receive(wire->far, bytes).to_send;
        bytes = bytes.empty() ? bytes : receive(wire->near, bytes).to_send;
    }
    return wire;
}

// Frames go one way over each, which costs what it does over links for both.
void StillCluster::connect_all() {
    const auto options = [this](crypto::LinkRole role, const crypto::Identity& key) {
        return crypto::LinkOptions{cluster_.cluster_id, cluster_.epoch, role, &key, &signatures_};
    };
    for (const crypto::Identity& from : replica_keys_) {
        between_replicas_.emplace_back();
        for (const crypto::Identity& to : replica_keys_) {
            between_replicas_.back().push_back(&from == &to ? nullptr
                                                            : connect(options(crypto::LinkRole::replica, from), to));
        }
        to_replicas_.push_back(connect(options(crypto::LinkRole::client, client_key_), from));
        to_client_.push_back(connect(options(crypto::LinkRole::client, client_key_), from));
        std::swap(to_client_.back()->near, to_client_.back()->far);  // the client calls; here the replica speaks
    }
}

void StillCluster::send(Wire& wire, ByteView frame, std::function<void(Bytes)> arrive) {
    arriving_.emplace_back([&wire, sealed = wire.near.seal_frame(frame), arrive = std::move(arrive)] {
        for (Bytes& opened : receive(wire.far, sealed).frames) {
            arrive(std::move(opened));
        }
    });
}

void StillCluster::put_next(std::size_t writes_left, std::size_t value_bytes) {
    ++unanswered_;
    next_key_ += 7;  // keys in an order that no store can foresee
    kvstore::Put put{padded(next_key_ % keys, key_bytes), padded(next_key_, value_bytes)};
    session_.write(std::move(put), now_ms_, [this, writes_left, value_bytes](const client::WriteResult& result) {
        if (result.certainty != client::Certainty::done || result.outcome.status != kvstore::Status::ok) {
            throw std::runtime_error("a write was not applied: " + result.why);
        }
        --unanswered_;
        if (writes_left > 1) {
            put_next(writes_left - 1, value_bytes);
        }
    });
}

void StillCluster::pump_client() {
    session_.launch();
    for (const client::Outgoing& out : session_.take_outgoing()) {
        send(*to_replicas_[out.to.value], wire::encode(out.message),
             [this, to = out.to](Bytes frame) { replicas_[to.value]->from_client(client_, std::move(frame)); });
    }
}

void StillCluster::turn() {
    bool idle = arriving_.empty();
    for (const auto& arrive : std::exchange(arriving_, {})) {
        arrive();
    }
    pump_client();
    for (const auto& replica : replicas_) {
        if (!replica->idle()) {
            idle = false;
            replica->run(now_ms_);
        }
    }
    if (!idle) {
        still_turns_ = 0;
        return;
    }
    if (++still_turns_ > still_turns_max) {
        throw std::runtime_error("a write is not answered, and nothing happens");
    }
    now_ms_ += tick_ms;
    session_.tick(now_ms_);
    for (const auto& replica : replicas_) {
        replica->tick();
        replica->run(now_ms_);
    }
}

void StillCluster::write(std::size_t callers, std::size_t writes, std::size_t value_bytes) {
    for (std::size_t i = 0; i < callers; ++i) {
        put_next(writes, value_bytes);
    }
    while (unanswered_ > 0) {
        turn();
    }
}

}  // namespace loyal::instructions
