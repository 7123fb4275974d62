// ChangingWorld: a run in which members, keys and settings change (PROTOCOL.md §15). It has the replicas, clients,
// network and checkers of sim/world.h, but a machine is not a place here, and each machine and client knows epochs of
// its own. It is driven from outside: by chance (random_changes.h), or step by step by a test.
#pragma once

#include <deque>

#include "sim/members/machine.h"
#include "sim/world.h"

namespace loyal::sim {

class ChangingWorld final : private ClientWorld {
 public:
    static constexpr std::size_t machines_max = 32;

    // The founders run, as machines 0 .. n-1, from the first run_until() on.
    explicit ChangingWorld(Scenario scenario, const RunOptions& options = {});
    ChangingWorld(const ChangingWorld&) = delete;
    ChangingWorld& operator=(const ChangingWorld&) = delete;

    // False: time was up, or a promise was broken.
    bool run_until(const std::function<bool()>& done, TimeUs at_most = 60 * second);
    void run_for(TimeUs time) {
        run_until([] { return false; }, time);
    }
    // Ends all faults but lies. Then everything that was asked has to complete, every member to catch up and vote, and
    // who left to retire.
    [[nodiscard]] RunResult finish();

    // ---- The operator
    [[nodiscard]] const consensus::Membership& truth() const { return truth_; }  // the newest epoch that anybody knows
    [[nodiscard]] consensus::Roster next_roster() const;
    // A machine with a key of its own; it is not started.
    Machine& add_machine();
    // With the key and the folder's name of a liar: two that each may follow the rules are one that does not (Bano et
    // al., Twins, OPODIS'21).
    Machine& add_twin(const Machine& liar);
    [[nodiscard]] SimSigner new_key();
    [[nodiscard]] crypto::Digest new_folder();
    void propose(const consensus::Roster& roster);
    [[nodiscard]] bool is_changing() const { return proposed_ > truth_.epoch(); }

    // ---- Faults
    [[nodiscard]] Machine& machine(std::size_t number) { return machines_.at(number); }
    [[nodiscard]] std::deque<Machine>& machines() { return machines_; }
    [[nodiscard]] Machine* holder_of(const crypto::PublicKey& key);
    [[nodiscard]] Network& network() { return network_; }  // machines by their numbers
    void isolate(const Machine& machine);
    // Sees every message between replicas; true: it is lost.
    std::function<bool(const Machine& from, const Machine& to, const consensus::PeerMessage& message)> drops;
    // The same of a client and a replica: no link, no news of epochs.
    std::function<bool(std::size_t client, const Machine& machine)> parts;
    // As if `from` had sent it. False: it was refused at the door.
    bool inject(const Machine& from, Machine& to, const consensus::PeerMessage& message);

    // ---- What is known
    [[nodiscard]] const Scenario& scenario() const { return scenario_; }
    [[nodiscard]] TimeUs now() const { return scheduler_.now(); }
    [[nodiscard]] const std::optional<std::string>& failure() const { return failure_; }
    [[nodiscard]] std::optional<consensus::Height> end_of(std::uint32_t epoch) const;
    ChainChecker& chain() override { return chain_; }

 private:
    friend class Machine;

    struct Link {
        std::optional<consensus::ReplicaId> place;  // of the far end; nothing: it is down
        std::uint64_t lives = 0;                    // of both ends
        friend bool operator==(const Link&, const Link&) = default;
    };
    struct ClientLink {
        std::size_t client = 0;
        consensus::ReplicaId place;
        Machine* machine = nullptr;
        std::uint64_t life = 0;
    };
    // The last one is the operator, who has a session and no workload.
    struct Caller {
        SimSigner key;
        consensus::Membership membership = {};
        std::unique_ptr<SimClient> client = {};
        std::map<consensus::ReplicaId, replica::LinkId> links = {};
    };

    // ClientWorld
    void client_request(std::size_t client, consensus::ReplicaId to, const wire::ClientMessage& message) override;
    const ChangeLedger& changes() override { return changes_; }
    std::uint64_t moment() override { return ++moments_; }
    void violation(const std::string& what) override;
    Observer* observer() override { return nullptr; }
    void newcomer_admitted() override {}

    void found();
    void make_callers();
    void executed(consensus::ReplicaId replica, const consensus::Block& block, const kvstore::ExecutedBlock& result);
    [[nodiscard]] std::string what_is_missing();
    void check_histories();

    // changing_world_links.cpp
    void tick();
    [[nodiscard]] bool hear(std::size_t one, std::size_t other) const {
        return !network_.blocked(one, other) && !network_.blocked(other, one);
    }
    void keep_link(Machine& from, const Machine& to);
    void send(const Machine& from, consensus::ReplicaId place, const replica::OutgoingFrame& frame);
    bool deliver(const Machine& from, Machine& to, ByteView frame);
    [[nodiscard]] bool reaches(std::size_t client, const Machine& machine) const;
    void follow_epochs(std::size_t client);
    void keep_links(std::size_t client);
    void close(replica::LinkId link);
    [[nodiscard]] const ClientLink* open_link(replica::LinkId link) const;
    void answer(const Machine& from, replica::LinkId link, const wire::ReplicaMessage& message);

    Scenario scenario_;
    Scheduler scheduler_;
    Trace trace_;
    Random random_;
    Network network_;
    SimVerifier signatures_;
    consensus::Membership truth_;
    kvstore::StateMachineOptions state_options_;
    const std::map<consensus::ReplicaId, std::shared_ptr<const crypto::Signer>> accomplices_;  // none
    std::map<std::string, consensus::ClientId> client_names_;

    HeaderTree tree_;
    ChainChecker chain_;
    ChangeLedger changes_;
    std::map<consensus::Height, crypto::Digest> roots_;
    std::map<std::uint32_t, consensus::Height> ends_;

    std::deque<Machine> machines_;
    std::vector<std::vector<Link>> links_;  // [from][to]
    std::deque<Caller> callers_;
    std::optional<client::Session> operator_;
    std::map<replica::LinkId, ClientLink> client_links_;
    consensus::Epoch proposed_;
    std::uint64_t moments_ = 0;
    RunNumbers numbers_;
    std::optional<std::string> failure_;
};

}  // namespace loyal::sim
