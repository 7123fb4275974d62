// ReadPremises: checks the premises about replicas and clients on which the proof of fresh reads rests. It uses the
// events that VotingPremises has recorded.
#pragma once

#include "sim/devices/scheduler.h"
#include "sim/premises/history.h"
#include "wire/client_messages.h"

namespace loyal::sim::premises {

class ReadPremises {
 public:
    explicit ReadPremises(History& history) : history_(history) {}

    // ---- Correct replicas. `view` is the one that the replica has entered, even if that is not durable yet.
    // Checks the target that the replica would give to a read now.
    void target(std::size_t host, View view, Height height);
    void arrived(std::size_t host, View view, std::size_t client, std::uint64_t nonce);
    void responded(std::size_t host, View view, std::size_t client, const wire::ReadReply& reply);

    // ---- Clients. `matching` are the replicas to which the client attributes the outcome or result.
    using Group = std::vector<consensus::ReplicaIndex>;
    void requested(std::size_t client, const wire::Read& request, TimeUs now);
    void received(std::size_t client, consensus::Epoch epoch, consensus::ReplicaIndex from,
                  const wire::ReadReply& reply);
    void read_accepted(std::size_t client, consensus::Epoch epoch, const kvstore::Query& query, TimeUs began,
                       const Group& matching);
    void write_accepted(std::size_t client, consensus::Epoch epoch, Height height, const Group& matching);

 private:
    struct Floor {  // What the replica's events so far demand of a target in `view`.
        View view;
        bool has_later_vote = false;
        Height base, lock, fast_vote;
        std::size_t losses = 0;
    };
    struct Response {
        consensus::Epoch epoch;
        consensus::ReplicaIndex from;
        crypto::Digest result;
        Height executed, target;
    };
    struct Request {
        TimeUs first_sent = 0;
        Bytes query;
        std::set<consensus::Epoch> epochs = {};    // The epochs in which the client has sent the request.
        std::map<std::size_t, Floor> floors = {};  // By host, as of the request's first arrival there.
        std::vector<Response> responses = {};
    };
    struct Requests {
        std::vector<Request> in_order;
        std::map<std::uint64_t, std::size_t> by_nonce;
    };

    [[nodiscard]] Request* find(std::size_t client, std::uint64_t nonce);
    [[nodiscard]] Floor floor_of(std::size_t host, View view);
    void check_target(const Event& event, const Floor& floor);

    History& history_;
    std::map<std::size_t, Requests> clients_;
};

}  // namespace loyal::sim::premises
