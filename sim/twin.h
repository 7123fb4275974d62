// Twin: a second process with a replica's number and key. Each of the two keeps every rule; together they are a
// traitor, so no checker looks at either.
#pragma once

#include <functional>

#include "sim/witness.h"

namespace loyal::sim {

class Twin final : private ReplicaWorld {
 public:
    using Send = std::function<void(consensus::ReplicaId to, const replica::OutgoingFrame& frame)>;

    // `context` is that of the replica itself.
    Twin(consensus::ReplicaId id, const ReplicaContext& context, const SimSigner& signer, Random random,
         Witness& witness, Send send)
        : outside_(context.world),
          witness_(witness),
          send_(std::move(send)),
          process_(id, context.within(*this), signer, random) {}

    [[nodiscard]] SimReplica& process() { return process_; }

 private:
    using Id = consensus::ReplicaId;

    void peer_send(Id, const std::vector<Id>& to, const replica::OutgoingFrame& frame) override {
        for (const Id receiver : to) {
            send_(receiver, frame);
        }
    }
    void client_send(Id from, replica::LinkId link, const wire::ReplicaMessage& message) override {
        outside_.client_send(from, link, message);
    }
    void on_executed(Id id, const consensus::Block& block, const kvstore::ExecutedBlock& result) override {
        witness_.executed(first_twin + id.value, block, result);
    }
    void on_step(Id id, const consensus::Stance& stance) override {
        witness_.stepped(first_twin + id.value, process_, stance);
    }
    void on_durable(Id, const std::vector<consensus::Persist>&) override {}
    void on_recovered(Id, const consensus::Recovered&) override {}
    void on_crashed(Id) override {}
    void on_ended_itself(Id) override {}
    void on_root(Id, const consensus::StateRoot&) override {}
    void on_installed(Id, const consensus::Recovered&) override {}
    void on_dropped(Id, Id, const std::string&) override {}
    void on_accused(Id, const consensus::Accuse&) override {}
    void violation(const std::string&) override {}

    ReplicaWorld& outside_;
    Witness& witness_;
    Send send_;
    SimReplica process_;
};

}  // namespace loyal::sim
