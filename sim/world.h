// World: one simulated run, with its replicas, clients, network, planned faults and checkers on a single virtual clock.
// The run is deterministic: the same scenario always produces the same events. If the scenario allows membership
// changes, each replica and client learns of a change independently.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "sim/adversary.h"
#include "sim/bound_checker.h"
#include "sim/calm_tail.h"
#include "sim/checkers/chain_checker.h"
#include "sim/checkers/lease_checker.h"
#include "sim/checkers/signing_ledger.h"
#include "sim/checkers/traffic_checker.h"
#include "sim/checkers/validity_checker.h"
#include "sim/clients/greedy_client.h"
#include "sim/clients/hostile_client.h"
#include "sim/clients/sim_client.h"
#include "sim/connections.h"
#include "sim/devices/network.h"
#include "sim/endurance.h"
#include "sim/host.h"
#include "sim/latency_checker.h"
#include "sim/premises/read_premises.h"
#include "sim/premises/recovery_premises.h"
#include "sim/premises/voting_premises.h"
#include "sim/view_change_checker.h"
#include "sim/witness.h"

namespace loyal::sim {

// Statistics of one run. The struct must stay trivially copyable, because worker processes send it as raw bytes.
struct RunNumbers {
    std::uint64_t trace_hash = 0;
    TimeUs virtual_us = 0;
    // Virtual time that the cluster took to recover: from the end of fault injection to the end of the run.
    TimeUs recovery_us = 0;
    TimeUs slowest_us = 0;     // The longest latency that any client operation had in the run.
    double latency_share = 0;  // The largest ratio of an operation's latency to LatencyChecker's bound for it.
    TimeUs bounded_us = 0;     // Virtual time in which the assumptions of the stated bound on delay held.
    std::uint64_t events = 0;
    std::uint64_t messages = 0;
    TimeUs delay_max_us = 0;  // The longest network delay that any message experienced in the run.
    std::uint64_t lost = 0;   // Number of messages that the network lost.
    std::uint64_t blocks = 0;
    std::uint64_t operations = 0;  // Number of operations that the cluster executed.
    std::uint64_t done = 0;        // Number of operations for which the client got a response.
    std::uint64_t unknown = 0;     // Number of writes with an unknown outcome, usually because the client timed out.
    std::uint64_t reads_fast = 0, reads_ordered = 0, reads_failed = 0;
    std::uint64_t reads_large = 0;        // Reads whose result only one replica was asked to send (protocol rule R5).
    std::uint64_t changes_delivered = 0;  // Number of change events delivered to watches.
    // The highest view number that a replica entered. Views are numbered from 0 again after each membership change.
    std::uint64_t view = 0;
    // Number of view changes in the run, measured as the highest view entered. When the statistics of several runs are
    // combined, these numbers are added up.
    std::uint64_t view_changes = 0;
    std::uint64_t completed = 0;  // 1 if every operation of the run got a definite response, and 0 otherwise.
    std::uint64_t disagreed = 0;  // 1 if correct replicas executed different blocks or reached different states.
    std::uint64_t unsafe = 0;     // 1 if a safety property was violated. Liveness failures do not count.
    std::uint64_t warned = 0;     // 1 if the only findings were warnings of harm that had not happened yet.
    std::uint64_t wasteful = 0;   // 1 if the only findings were a needless view change or too much traffic.
    std::uint64_t crashes = 0;
    // Height of the latest checkpoint for which a correct replica computed the hash of its state.
    std::uint64_t checkpoint = 0;
    std::uint64_t extra_checkpoints = 0;  // Number of extra checkpoints that the cluster took (protocol rule S8).
    // Number of times that a replica replaced its state, by state transfer or by rebuilding the initial state.
    std::uint64_t installs = 0;
    // Number of times that a replica detected that it had lost the record of its own votes.
    std::uint64_t amnesias = 0;
    std::uint64_t epochs = 0;              // Number of completed membership changes.
    std::uint64_t executed_proposals = 0;  // Number of executed proposals that start no epoch.
    std::uint64_t journal_entries = 0;     // Number of entries appended to the journals of keys.
    std::uint64_t evictions = 0;           // Number of times that a client was evicted from a lock's queue.
    std::uint64_t accusations = 0;  // Number of times that a replica obtained evidence against a Byzantine replica.
    // Number of keys for which the linearizability check was inconclusive, because it reached its search limit.
    std::uint64_t undecided = 0;
    // The worst liveness figures observed, such as the longest request latency. They cover only the phase of steady
    // client load after fault injection.
    Endurance::Longest steady;
    ViewEnds view_ends;
    ThrottleCounts throttled;
    // The remaining fields are set only in runs with a geography. `performance` covers the fault phase.
    Performance performance;
    TrafficNumbers traffic;
    // The longest time from the restart of a replica until it was within one window of blocks of the others, and the
    // most bytes of fetched blocks and state that were sent to one replica.
    TimeUs catch_up_us = 0;
    std::uint64_t fetched_bytes = 0;
    // With Scenario::schedule: the abstract state of the cluster after each view (see rounds/rounds.h), followed by
    // zeros.
    std::array<std::uint32_t, 16> states = {};
};

struct RunResult {
    bool passed = false;
    std::string failure;  // Describes the first failed check and the time at which it failed.
    RunNumbers numbers;
};

struct RunOptions {
    Trace::Write trace;            // If set, receives every event as a line of text.
    Observer* observer = nullptr;  // Receives the events of the run, if not null. It must outlive the run.
    TimeUs sample_us = 200 * ms;   // Interval at which replica states are reported to the observer.
    bool go_on = false;  // If true, the run continues after a failed check, so that the consequences can be observed.
    // If true, replicas throttle their clients at random during the fault phase, as loyald does under load.
    bool throttles = false;
    // If true, violating a premise of the safety proof (sim/premises/) fails the run even if a protocol rule is
    // disabled or too many replicas are Byzantine. By default such runs ignore most of these violations.
    bool checks_all_premises = false;
};

[[nodiscard]] RunResult run_scenario(const Scenario& scenario, const RunOptions& options = {});

class World final : private ClientWorld {
 public:
    explicit World(Scenario scenario, const RunOptions& options = {});
    ~World() override;
    World(const World&) = delete;
    World& operator=(const World&) = delete;

    // Runs to the end of the scenario.
    [[nodiscard]] RunResult run();

    // ---- Functions with which a test can drive the simulation step by step
    // Runs the simulation until `done` returns true. Returns false if a check fails or the virtual time `at_most`
    // elapses first.
    bool run_until(const std::function<bool()>& done, TimeUs at_most = 60 * second);
    void run_for(TimeUs time) {
        run_until([] { return false; }, time);
    }
    // Ends the fault phase now instead of at the scheduled time, and runs the scenario to its end.
    [[nodiscard]] RunResult finish();
    // An optional test hook that is called for every message between replicas. If it returns true, the message is
    // dropped.
    std::function<bool(const Host& from, const Host& to, const consensus::PeerMessage& message)> drops;
    // An optional test hook that parts (separates) clients from hosts. If it returns true for a pair, the client
    // neither connects to that host nor learns of membership changes from it.
    std::function<bool(std::size_t client, const Host& host)> parts;
    // Optional hooks like `drops`, for the requests of clients and for the responses to them.
    std::function<bool(std::size_t client, const Host& to, const wire::ClientMessage& message)> drops_request;
    std::function<bool(const Host& from, std::size_t client, const wire::ReplicaMessage& message)> drops_response;
    // Delivers the message as if `from` had sent it. Returns false if the receiver rejected it. `id` is the message's
    // MessageSeen::id, or 0 if the observer has not seen it.
    bool inject(const Host& from, Host& to, const consensus::PeerMessage& message, std::uint64_t id = 0);

    // ---- Functions that inspect and make membership changes (implemented in world_epochs.cpp)
    // Returns the newest membership that any host knows of.
    [[nodiscard]] const consensus::Membership& membership() const { return membership_; }
    [[nodiscard]] consensus::Configuration next_configuration() const;
    void propose(const consensus::Configuration& configuration);
    [[nodiscard]] bool is_changing() const { return proposed_epoch_ > membership_.epoch(); }
    // Returns the height of the last block of `epoch`. Returns nullopt if no membership change that ends the epoch has
    // been decided yet.
    [[nodiscard]] std::optional<consensus::Height> end_of(std::uint32_t epoch) const;
    [[nodiscard]] bool has_free_address() const { return hosts_.size() < addresses_; }
    // These two functions create a host but do not start it. add_twin() creates a second process with the key of the
    // Byzantine host `liar`.
    Host& add_host();
    Host& add_twin(const Host& liar);
    [[nodiscard]] SimSigner new_key();
    [[nodiscard]] crypto::Digest new_directory();  // Returns a random ID for a new data directory (G8).

    // ---- Access to the parts of the simulation, such as its hosts, network and scheduler
    [[nodiscard]] Host& host(std::size_t number) { return hosts_.at(number); }
    [[nodiscard]] std::deque<Host>& hosts() { return hosts_; }
    // Returns the host that has this replica key, or null if no host has it any more.
    [[nodiscard]] Host* holder_of(const crypto::PublicKey& key);
    [[nodiscard]] Network& network() { return network_; }
    [[nodiscard]] ProcessIndex client_address(std::size_t client) const { return addresses_ + client; }
    void isolate(const Host& host, bool isolated = true);
    [[nodiscard]] const Scenario& scenario() const { return scenario_; }
    [[nodiscard]] Scheduler& scheduler() { return scheduler_; }
    [[nodiscard]] TimeUs now() const { return scheduler_.now(); }
    [[nodiscard]] const std::optional<std::string>& failure() const { return failure_ ? failure_ : waste_; }
    ChainChecker& chain() override { return chain_; }

 private:
    friend class Host;
    friend class Rounds;

    struct ClientLink {
        replica::LinkId id = 0;
        Host* server = nullptr;
        TimeUs next_attempt = 0;
        [[nodiscard]] bool up() const { return id != 0; }
    };
    // The state of the connection between two hosts. If they are connected, it holds the replica index by which each
    // host knows the other. Otherwise it is nullopt.
    using PeerLink = std::optional<std::pair<consensus::ReplicaIndex, consensus::ReplicaIndex>>;
    struct Sent {  // A message in flight, with the key, epoch and role that its sender had when it was sent.
        replica::OutgoingFrame frame;
        Host* from = nullptr;
        crypto::PublicKey key;
        std::uint32_t epoch = 0;
        bool by_member = false;
    };
    static constexpr TimeUs client_tick_us = 10 * ms;
    static constexpr std::size_t hosts_max = 32;  // Maximum number of hosts in a run with random changes.

    // Methods of the ClientWorld interface, through which simulated clients reach the network and the checkers.
    void client_request(std::size_t client, consensus::ReplicaIndex to, const wire::ClientMessage& message) override;
    const ChangeLedger& changes() override { return changes_; }
    // Returns the next value of a counter that orders the events of all clients. It is not a time.
    std::uint64_t moment() override { return ++moments_; }
    void violation(const std::string& what) override;
    Observer* observer() override { return options_.observer; }
    void late_client_admitted() override { clients_.back()->admitted(); }
    void write_accepted(std::size_t client, const client::WriteResult& result) override;
    void read_accepted(std::size_t client, const kvstore::Query& query, TimeUs began,
                       const client::ReadResult& result) override;

    // Functions that set up the run and drive it through its phases. They are implemented in world.cpp.
    void make_clients();
    // Creates the HostileClient, registers its named guest keys with the permissions `rights`, and makes the first
    // client an admin.
    void make_guests(std::uint8_t rights);
    void make_founders();
    void place_processes();
    void start();
    void end_faults();
    void recover();
    void begin_steady_load();
    void read_back();
    void read_back_when_idle();
    void poll();  // Checks whether the run is complete. It is called periodically once faults have stopped.
    [[nodiscard]] bool is_steady() const { return scheduler_.now() < steady_until_; }
    void keep_load();
    // Starts the fault-free last phase, in which CalmTail checks that all aftereffects of faults end.
    void begin_calm_tail();
    void poll_calm_tail();
    void adversary_tick();
    void sample();
    void stop();
    [[nodiscard]] bool converged() const;
    [[nodiscard]] bool has_converged(const Host& host) const;
    [[nodiscard]] bool drain_log_upkeep();
    [[nodiscard]] bool awaits_hostile_envelopes() const;
    [[nodiscard]] bool is_deceived() const;  // True if a correct replica has a wrong state and has not noticed.
    void check_histories(RunNumbers& numbers);
    void count(RunNumbers& numbers) const;
    [[nodiscard]] std::string lagging() const;
    [[nodiscard]] std::string describe_stall(bool awaits_step) const;
    [[nodiscard]] CostsSeen costs() const;
    void fail_run(Observer::Happening kind, const std::string& what);
    void observe(Observer::Happening what, std::optional<consensus::ReplicaIndex> replica, const std::string& text);
    void observe(Observer::Happening what, const Host& host, const std::string& text);
    // Returns the ID that observers, checkers and the adversary use for a replica: the network address of its host.
    [[nodiscard]] static consensus::ReplicaIndex name_of(const Host& host) {
        return consensus::ReplicaIndex(static_cast<std::uint16_t>(host.address));
    }
    [[nodiscard]] consensus::ReplicaIndex primary() const {
        return consensus::primary_of(highest_view_, membership_.replicas.size());
    }
    [[nodiscard]] Host& member_at(consensus::ReplicaIndex index) {
        return *holder_of(membership_.replicas.at(index.value));
    }
    [[nodiscard]] bool is_current_member(const Host& host) const {
        return host.is_member() && !host.is_twin && host.membership.epoch() == membership_.epoch();
    }

    // Handlers that check the events that hosts report, such as a start, a disk sync or an executed block. They are
    // implemented in world_checks.cpp.
    void on_starting(Host& host);
    void on_recovered(Host& host, const consensus::Recovered& recovered);
    void on_durable(Host& host, const std::vector<consensus::Persist>& group);
    void on_crashed(Host& host);
    void on_ended_itself(Host& host);
    void on_executed(Host& host, const consensus::Block& block, const kvstore::ExecutedBlock& result);
    void on_committed(const consensus::Block& block, const kvstore::ExecutedBlock& result);
    void on_root(Host& host, const consensus::StateRoot& root);
    void on_installed(Host& host, const consensus::Recovered& recovered);
    void on_dropped(Host& by, consensus::ReplicaIndex peer, const std::string& why);
    void on_step(Host& host, const consensus::CoreState& status);
    void on_accused(Host& by, const consensus::Accuse& accusation);
    void check_sent(Host& from, const consensus::PeerMessage& message);
    void check_step(const Host& host, const consensus::CoreState& status);
    void check_view(consensus::View entered);
    void check_provable(const Host& host, const consensus::CommitRecord& commit);
    void check_traffic();
    void report_waste(const std::string& what);
    void check_waits();
    void check_bound();
    void report_slow(const Finding& finding);
    void note_disturbances();
    void note_clock(const Host& host);
    void report(const Finding& finding);
    // Fails the run for a finding that can lead to a fork or a wrong result, but is neither.
    void warn(const Finding& finding);

    // Functions that check the premises of the safety proof. They are implemented in world_premises.cpp.
    [[nodiscard]] premises::History empty_history();
    void record_epochs();
    void on_breach(std::string_view premise, const premises::Event& event);
    void premises_at_start(const Host& host, const consensus::Recovered& recovered);
    void premises_at_install(const Host& host, const consensus::FetchState& fetched);
    void observe_amnesia(const Host& host, const consensus::CoreState& status);
    void premises_at_step(const Host& host, const consensus::CoreState& status);
    void premises_at_send(const Host& host, const consensus::PeerMessage& message);
    void premises_at_execution(const Host& host, const consensus::Block& block, const kvstore::ExecutedBlock& result);
    // The host or client `actor` has advanced from the epoch `before` to that of `known`.
    void premises_at_entry(std::size_t actor, bool by_client, consensus::Epoch before,
                           const consensus::Membership& known);

    // Functions that enable membership changes and let hosts and clients learn of them. They are implemented in
    // world_epochs.cpp.
    void make_reconfigurable();
    // `signer` is 0 for the operator, and 1 for the approver that signs after it.
    void sign_change(const consensus::Configuration& configuration, std::size_t signer, bool was_in_doubt = false);
    void replace_founder(std::uint16_t id);
    void make_governed(consensus::Configuration& founders);
    void on_epoch_certificates(ByteView epoch_certificates);
    void hosts_follow_epochs();
    void client_follows_epochs(std::size_t client);

    // Functions that inject and clear the scenario's faults. They are implemented in world_faults.cpp.
    void apply(std::size_t index);  // Injects the fault that has this index in the scenario's fault plan.
    void apply(const faults::Order& order, const std::vector<Host*>& victims);
    void apply(const faults::Fault& fault, Host& victim);
    void apply(const faults::Machine& machine, Host& victim);
    void apply(const SimFault& fault);
    void apply_to_disk(const SimFault& fault, Host& victim);
    [[nodiscard]] Host& planned_host(std::uint16_t id);
    [[nodiscard]] bool is_among(std::uint32_t mask, const Host& host) const;
    [[nodiscard]] std::vector<Host*> hosts_of(const faults::Order& order);
    void separate(std::uint32_t mask, bool both_ways);
    void cut(ProcessIndex a, ProcessIndex b, bool is_cut = true);
    void spoil_links(const faults::Links& links, const Host& from);
    void heal_peers();
    void heal_clients();
    void heal_all();
    void cut_client(const SimFault& fault);
    void silence(ProcessIndex target, const SimFault& fault);
    // Crashes all replicas, corrects their wall clocks, deletes their saved times, and restarts them after `later`.
    void begin_anew(TimeUs later);
    [[nodiscard]] bool awaits_clock_step();
    void cut_off_one();  // Cuts a random correct backup replica off from its peers for Scenario::cut_off_us.
    // Makes each host in `fault.mask` crash once it durably enters a new view, and restart `fault.arg` ms later.
    void arm_entering(const SimFault& fault);
    void crash_if_entering(Host& host, const consensus::VotingState& durable);

    // Functions that carry out the hand-written events (cues) of lab scenarios. They are implemented in world_cues.cpp.
    void follow(const Cue& cue);
    void make_twins();
    [[nodiscard]] bool is_split(const Host& from, const Host& to, const consensus::PeerMessage& message) const;

    // Functions that deliver messages and open and close simulated connections. They are implemented in
    // world_messages.cpp.
    template <class Message>
    [[nodiscard]] std::uint64_t observe_sent(std::uint16_t from, std::uint16_t to, const Message& message);
    // Reports a message outside the workload: a probe, its response, or a malicious client's request. Returns the ID
    // for observe_received(), or 0 if no observer wants to know of its arrival.
    template <class Message>
    [[nodiscard]] std::uint64_t observe_aside(std::uint16_t from, std::uint16_t to, const Message& message);
    void observe_received(std::uint64_t id);
    void observe_cost(const Host& from, std::size_t bytes);
    void peer_send(Host& from, const std::vector<consensus::ReplicaIndex>& to, const replica::OutgoingFrame& frame);
    [[nodiscard]] std::size_t backlog(const Host& from, consensus::ReplicaIndex to, SendClass kind) const;
    void limit_proposals(const Host& from, consensus::ReplicaIndex to, std::optional<std::size_t> bytes);
    void send_frame(const std::shared_ptr<const Sent>& sent, Host& to);
    void transmit(const std::shared_ptr<const Sent>& sent, Host& to, std::uint64_t id);
    [[nodiscard]] static Payload payload_of(const std::shared_ptr<const Sent>& sent, Host& to);
    [[nodiscard]] static std::optional<consensus::ReplicaIndex> sender_at(const Sent& sent, const Host& to);
    void deliver_to_peer(const Sent& sent, Host& to, const Arrival& arrival, std::uint64_t id);
    bool deliver_frame(const Host& from, consensus::ReplicaIndex index, Host& to, ByteView frame, std::uint64_t id);
    [[nodiscard]] Connections::Outside connections_outside();
    void peer_links_tick();
    void break_peer_links();  // Disconnects all replicas from each other. They then reconnect.
    [[nodiscard]] static PeerLink link_between(const Host& a, const Host& b);
    [[nodiscard]] bool can_communicate(ProcessIndex a, ProcessIndex b) const {
        return !network_.blocked(a, b) && !network_.blocked(b, a);
    }
    void client_tick(std::size_t client);
    void greedy_tick();
    // Sends a message from one of the two malicious clients (GreedyClient and HostileClient), which ignore responses.
    void rogue_send(consensus::ReplicaIndex to, const consensus::ClientId& from, const wire::ClientMessage& message);
    [[nodiscard]] bool reaches(std::size_t client, const Host& host) const;
    [[nodiscard]] Host* server_of(std::size_t client, std::size_t index);
    void connect(std::size_t client, std::size_t index);
    void close(ClientLink& link);
    void drop_link(std::size_t client, std::size_t index);
    void drop_link(replica::LinkId link);  // Closes a client connection, unless it is already closed.
    void drop_links(std::size_t client, const Host& host);
    void client_send(Host& from, replica::LinkId link, const wire::ReplicaMessage& message);
    // Charges `from` for a message of this size, and calls `send` when its CPU has done all work up to that message.
    template <class Send>
    void send_after_work(Host& from, std::size_t bytes, const Send& send);

    Scenario scenario_;
    RunOptions options_;
    std::size_t addresses_;  // Number of network addresses reserved for hosts. Client addresses come after them.
    Scheduler scheduler_;
    Trace trace_;
    Random random_;
    Network network_;
    Adversary adversary_;
    std::vector<SimSigner> founder_keys_, client_keys_;
    consensus::Membership membership_;
    std::vector<consensus::ClientId> client_ids_;
    std::map<std::string, consensus::ClientId> client_names_;  // Maps client names (c0, c1, ...) to client IDs.
    SimVerifier signatures_;
    kvstore::StateMachineOptions state_options_;
    std::map<consensus::ReplicaIndex, std::shared_ptr<const crypto::Signer>> traitors_keys_;
    // The current error of the wall clocks, in ms ahead of the true time. All machines share this error.
    std::int64_t wall_off_ms_ = 0;

    // The checkers that verify safety and liveness during the run, and the data that they keep.
    HeaderTree tree_;
    premises::History history_ = empty_history();
    premises::VotingPremises voting_premises_{history_};
    premises::ReadPremises read_premises_{history_};
    premises::RecoveryPremises recovery_premises_{history_};
    consensus::Height served_certificate_;  // The highest block whose commit certificate was in a fetch response.
    ChainChecker chain_;
    ChangeLedger changes_;
    ValidityChecker validity_{signatures_, scenario_.core.precision_ms};
    Disturbances disturbances_{scenario_};
    ViewChangeChecker view_changes_{scenario_, disturbances_};
    LatencyChecker latency_{scenario_, disturbances_};
    BoundChecker bound_{scenario_, disturbances_};
    LeaseChecker leases_{scenario_.window};
    TrafficChecker traffic_;
    std::optional<CalmTail> tail_;
    Endurance endurance_;
    // The state hash that correct replicas computed at each checkpoint height.
    std::map<consensus::Height, crypto::Digest> roots_;
    std::map<std::uint32_t, consensus::Height> epoch_ends_;

    // The fields in this group hold the simulated replicas and clients, and the connections between them.
    std::deque<Host> hosts_;
    // The connections between replicas. The entry [a][b] describes the connection between the network addresses a and
    // b, where a is the lower one.
    std::vector<std::vector<PeerLink>> peer_links_;
    Connections connections_{scenario_, connections_outside()};
    std::deque<consensus::Membership> client_memberships_;
    std::vector<std::unique_ptr<SimClient>> clients_;
    // The connections from clients to replicas. The entry [c][r] is the connection from client c to the replica with
    // index r in that client's member list.
    std::vector<std::vector<ClientLink>> links_;
    // Maps the ID of each open client connection to its two ends: the client's index and the replica's index.
    std::map<replica::LinkId, std::pair<std::size_t, std::size_t>> link_ends_;
    replica::LinkId next_link_ = 1;
    SimSigner greedy_key_;
    std::unique_ptr<GreedyClient> greedy_;
    std::unique_ptr<HostileClient> hostile_;
    std::vector<Split> splits_;

    // The fields in this group track the progress of the run and collect its statistics.
    consensus::Epoch proposed_epoch_;
    std::optional<std::uint16_t>
        replacing_;  // The member that the pending change replaces, if the plan has asked for it.
    consensus::View highest_view_;
    TimeUs steady_until_ = 0, catch_up_us_ = 0;
    std::optional<std::string> failure_;
    // The first needless view change or excess of traffic. It fails the run but does not stop it, because a swarm's
    // budget for such runs must not hide a later violation.
    std::optional<std::string> waste_;
    bool finished_ = false, completed_ = false, only_slow_ = false, only_warned_ = false, disagreed_ = false;
    std::uint64_t crashes_ = 0, accusations_ = 0, moments_ = 0;
    std::uint64_t installs_ = 0, amnesias_ = 0;
    std::uint64_t messages_seen_ = 0;
    // Bytes and messages sent by correct replicas. They are counted only if the run has an observer.
    std::uint64_t bytes_sent_ = 0, messages_sent_ = 0;
    Witness witness_{scheduler_, options_.observer};
};

}  // namespace loyal::sim
