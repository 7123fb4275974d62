// Machine: one computer in a world whose members change: its keys, the handovers that it knows, and a replica's
// process, which it starts anew for each epoch as loyald does. It judges what that process says.
#pragma once

#include <map>

#include "sim/checkers/signing_ledger.h"
#include "sim/sim_replica.h"

namespace loyal::sim {

class ChangingWorld;

class Machine final : private ReplicaWorld {
 public:
    Machine(ChangingWorld& world, std::size_t index, SimSigner first_key, const crypto::Digest& first_folder);

    void start();  // unless it runs, or is gone
    // Learns the next epoch from its own log or from `other`, and retires when it may.
    void look_around(const Machine* other);
    // Returns the handovers that `asker` gets from this machine. Of a Byzantine machine's page only the prefix that
    // verifies is returned, as loyald and the client use it.
    [[nodiscard]] Bytes handovers_for(const consensus::Membership& asker, std::size_t most) const;
    void lose_disk(const std::optional<crypto::Digest>& joins_with = std::nullopt);
    void keep_image();
    void roll_back();

    [[nodiscard]] bool up() const { return process.up(); }
    [[nodiscard]] std::uint32_t epoch() const { return membership.epoch().value; }
    [[nodiscard]] bool is_member() const { return up() && !process.node().standing().is_guest(); }
    [[nodiscard]] bool is_amnesiac() const { return up() && process.node().stance().amnesiac; }
    // Nothing: this one keeps no link with it.
    [[nodiscard]] std::optional<consensus::ReplicaId> place_of(const Machine& other) const;

    const std::size_t number;
    SimSigner key;
    std::optional<SimSigner> next_key;
    crypto::Digest folder;
    consensus::Membership membership;
    std::optional<consensus::MessageVerifier> verifier;  // made anew at each start, in place: its process refers to it
    std::function<faults::Fault(consensus::ReplicaId self, std::size_t n)> lies;  // empty: it is correct
    bool hears_of_epochs = true;                                                  // from others
    bool ends_epochs = true;                                                      // by its own log
    bool gone = false, retired = false;
    std::uint64_t life = 0;  // counts its crashes
    kvstore::StateMachineOptions state_options;
    SimReplica process;

 private:
    void peer_send(consensus::ReplicaId from, const std::vector<consensus::ReplicaId>& to,
                   const replica::OutgoingFrame& frame) override;
    void client_send(consensus::ReplicaId from, replica::LinkId link, const wire::ReplicaMessage& message) override;
    void on_durable(consensus::ReplicaId, const std::vector<consensus::Persist>&) override {}
    void on_recovered(consensus::ReplicaId, const consensus::Recovered&) override {}
    void on_executed(consensus::ReplicaId replica, const consensus::Block& block,
                     const kvstore::ExecutedBlock& result) override;
    void on_crashed(consensus::ReplicaId replica) override;
    void on_ended_itself(consensus::ReplicaId) override { violation("it ended of its disk"); }
    void on_root(consensus::ReplicaId replica, const consensus::StateRoot& root) override;
    void on_installed(consensus::ReplicaId replica, const consensus::Recovered& recovered) override;
    void on_dropped(consensus::ReplicaId, consensus::ReplicaId, const std::string&) override {}
    void on_step(consensus::ReplicaId replica, const consensus::Stance& status) override;
    void on_accused(consensus::ReplicaId by, const consensus::Accuse& evidence) override;
    void violation(const std::string& what) override;

    void learn(ByteView handovers);
    void judge(const consensus::PeerMessage& message);
    void speaks_in(consensus::View view);

    ChangingWorld& world_;
    consensus::Membership image_;
    std::map<consensus::View, consensus::BlockRef> voted_;
    std::map<std::pair<consensus::View, consensus::Height>, crypto::Digest> proposed_;
    std::optional<consensus::View> spoke_in_, forgot_up_to_;
    consensus::Epoch knows_better_from_;  // within the epoch of an image it may speak before the first echo (A1)
    bool forgot_ = false;
};

}  // namespace loyal::sim
