// SimReplica: one simulated replica process. It runs the production Node, ConsensusLog, StateMachine, StateDriver,
// StateUpkeep, StateSupervisor and StateRecovery on a simulated disk, clock and event loop. Scheduled events take the
// place of loyald's threads:
// - Inputs collect in an inbox and are handled in batches.
// - One log sync runs at a time, and writes all waiting log records.
// - One executor executes the waiting blocks, and then admits client requests and serves reads.
// - In-memory state changes are written to the state store in the background.
// A crash discards everything that is not on the simulated disk.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "kvstore/log/consensus_log.h"
#include "kvstore/state/machine/state_machine.h"
#include "replica/activity/action_recorder.h"
#include "replica/node/node.h"
#include "replica/node/slewed_clock.h"
#include "replica/state/disk_watch.h"
#include "replica/state/state_driver.h"
#include "replica/state/state_recovery.h"
#include "replica/state/state_upkeep.h"
#include "sim/checkers/reference_model.h"
#include "sim/devices/clock.h"
#include "sim/devices/cpu.h"
#include "sim/devices/sim_store.h"
#include "sim/devices/trace.h"
#include "sim/scenario.h"

namespace loyal::sim {

class SimFileSystem;

// The interface through which a simulated replica reaches the network and the checkers. Its functions are called in the
// middle of a replica's step, so they may schedule events but must not call back into the replica.
class ReplicaWorld : public replica::ProposalQueues {
 public:
    virtual void peer_send(consensus::ReplicaIndex from, const std::vector<consensus::ReplicaIndex>& to,
                           const replica::OutgoingFrame& frame) = 0;
    virtual void client_send(consensus::ReplicaIndex from, replica::LinkId link,
                             const wire::ReplicaMessage& message) = 0;
    virtual void on_durable(consensus::ReplicaIndex replica, const std::vector<consensus::Persist>& group) = 0;
    virtual void on_recovered(consensus::ReplicaIndex replica, const consensus::Recovered& recovered) = 0;
    virtual void on_executed(consensus::ReplicaIndex replica, const consensus::Block& block,
                             const kvstore::ExecutedBlock& result) = 0;
    virtual void on_crashed(consensus::ReplicaIndex replica) = 0;
    // Called when the replica process has exited by itself because of a disk error, right after on_crashed(). The
    // simulation may then restart it.
    virtual void on_ended_itself(consensus::ReplicaIndex replica) = 0;
    // Called when the replica has computed the root hash of its state at a checkpoint.
    virtual void on_root(consensus::ReplicaIndex replica, const consensus::StateRoot& root) = 0;
    // Called when the replica has replaced its state, either by state transfer or by rebuilding the initial state.
    // Consensus restarts from the position in `recovered`.
    virtual void on_installed(consensus::ReplicaIndex replica, const consensus::FetchState& fetched,
                              const consensus::Recovered& recovered) = 0;
    // Called when the replica `by` stops fetching state from `peer` during a state transfer.
    virtual void on_dropped(consensus::ReplicaIndex by, consensus::ReplicaIndex peer, const std::string& why) = 0;
    virtual void on_step(consensus::ReplicaIndex replica, const consensus::CoreState& status) = 0;
    virtual void on_accused(consensus::ReplicaIndex by, const consensus::Accuse& evidence) = 0;
    virtual void violation(const std::string& what) = 0;
};

// The parts of the simulation that a simulated replica uses. All of them must outlive the replica.
struct ReplicaContext {
    const Scenario& scenario;
    const consensus::Membership& membership;
    const consensus::MessageVerifier& verifier;
    const kvstore::StateMachineOptions& state_options;
    Scheduler& scheduler;
    Trace& trace;
    ReplicaWorld& world;
    // The keys of all Byzantine replicas, which they share with each other (see faults::FaultContext::accomplices).
    const std::map<consensus::ReplicaIndex, std::shared_ptr<const crypto::Signer>>& traitors_keys;
    const std::map<std::string, consensus::ClientId>& client_names;
    // The current error of the wall clocks, in ms ahead of the true time. All machines share this error.
    const std::int64_t& wall_off_ms;
    bool throttles = false;       // See RunOptions::throttles.
    bool counts_actions = false;  // If true, SimReplica::actions() counts what a Byzantine behavior does.
};

// Counts of how often replicas have throttled their clients (see RunOptions::throttles).
struct ThrottleCounts {
    std::uint64_t busy = 0;    // Envelopes with range operations that were refused as busy.
    std::uint64_t held = 0;    // Times that watch events were held back, because their party was in debt.
    std::uint64_t posted = 0;  // Times that the work for watches continued in a later turn.

    void add(const ThrottleCounts& other) {
        busy += other.busy;
        held += other.held;
        posted += other.posted;
    }
};

class SimReplica final : private replica::NodePort,
                         private replica::WatchScheduler,
                         private replica::StateStorage,
                         private replica::RecoveryListener,
                         private replica::ExecutionPort,
                         private replica::UpkeepListener,
                         private replica::ExecutionWitness {
 public:
    SimReplica(consensus::ReplicaIndex id, const ReplicaContext& context, Cpu& cpu, Random random);
    ~SimReplica() override;

    // ---- Functions that start, crash, pause and otherwise disturb the replica process
    void start();  // Starts the process, or restarts it after a crash.
    void crash();
    // Simulates a software upgrade: from its next start on, the replica supports the newest cluster feature version.
    void upgrade() { upgraded_ = true; }
    [[nodiscard]] bool is_upgraded() const { return upgraded_; }
    void crash_after_calls(std::uint64_t calls) { calls_left_ = calls; }
    void crash_in_next_sync() { crash_in_sync_ = true; }
    // Makes the next disk commit fail with an I/O error, so that the process exits. The fault hits the key-value state
    // if `of_state` is true, and the consensus log otherwise.
    void fail_next_sync(bool of_state);
    // Cancels all scheduled crashes and sync failures that have not happened yet.
    void disarm();
    // Cancels all scheduled crashes and sync failures. A crash that is already in progress is completed first, so that
    // the caller can restart the process. Do not call it while the replica is handling an input.
    void end_faults();
    void pause_until(TimeUs time);
    void resume();
    // Sets or clears the replica's Byzantine behavior. The setting persists across restarts.
    void behave(const faults::Fault& new_fault);
    void slow_disk(std::uint64_t factor) { slow_factor_ = factor == 0 ? 1 : factor; }
    // Sets whether a truncation starts a new erasure (DiskShape::erases_log). An erasure in progress continues.
    void request_erasures(bool requests) { requests_erasures_ = requests; }
    void delay_disk(TimeUs by) { disk_delay_us_ = by; }
    void refuse_writes(bool refuse);  // Simulates a full disk. The setting persists across restarts.
    // Limits the disk to `free_bytes` more than it holds now, beside `foreign_bytes` of other programs' data. 0 removes
    // the limit.
    void limit_space(std::uint64_t free_bytes, std::uint64_t foreign_bytes = 0);
    // ---- Functions that inject disk faults (sim_replica_disk.cpp). A process that a fault stops stays down until
    // start().

    // Sets the rates of random disk faults for both the log and the key-value state. They apply until they are set
    // again.
    void set_disk_faults(const DiskFaults& faults);
    void rot(DiskPart part, bool hide);
    void lose_disk(DiskPart part);
    void keep_image();
    // Rolls the given part of the disk back to the image that keep_image() saved. Returns false, and does nothing, if
    // there is no image.
    bool roll_back(DiskPart part);
    // Changes one stored value without invalidating its checksum. Returns false if there is no value to change.
    bool diverge();
    [[nodiscard]] SimClock& clock() { return clock_; }
    [[nodiscard]] std::uint64_t wall_us() override;  // Returns the wall-clock time as this replica sees it.
    [[nodiscard]] std::optional<std::int64_t> system_lead_us() override;
    void set_wall_error(std::int64_t ahead_ms) { wall_error_ms_ = ahead_ms; }
    [[nodiscard]] std::uint64_t unslewed_us() override;
    void step_clock() override { slewed_->step(); }
    // Deletes the wall-clock time that the process saved on disk, so that it restarts without knowing its earlier time.
    void forget_clock() { clock_kept_.reset(); }
    [[nodiscard]] bool up() const { return node_ != nullptr; }
    [[nodiscard]] bool paused() const { return context_.scheduler.now() < paused_until_; }
    [[nodiscard]] consensus::ReplicaIndex id() const { return id_; }

    // ---- Support for membership changes. The replica may have a different member list and key each time it starts.
    void set_directory(const crypto::Digest& directory) { directory_ = directory; }
    // Makes a replica whose disk was wiped start as a new learner, as it would with `loyald --join` and an empty data
    // directory.
    void join_anew() { directory_gone_ = false; }
    void prepare(const replica::Reconfiguration::Preparations& preparations) { node_->prepare(preparations); }
    [[nodiscard]] std::optional<consensus::EpochCertificate> own_epoch_certificate() const {
        return replica::own_epoch_certificate(node_->state(), *log_);
    }

    // ---- Functions through which the simulation delivers messages and connection events to the replica
    [[nodiscard]] bool expects_blocks(consensus::ReplicaIndex from) { return node_->expects_blocks(from); }
    void receive(consensus::ReplicaIndex from, crypto::Verified<consensus::PeerMessage> message);
    // Gives the replica evidence that a peer misbehaved. The evidence comes from a received message that failed
    // verification.
    void receive_proof(consensus::Evidence proof);
    void receive(const consensus::Transfer& transfer);  // Reports that a fragment of a large message has arrived.
    void peer_up(consensus::ReplicaIndex peer);         // Reports that the connection to `peer` is established.
    void receive(replica::LinkId link, const consensus::ClientId& client, wire::ClientMessage message);
    void link_up(replica::LinkId link, const consensus::ClientId& client);
    void link_down(replica::LinkId link);

    // ---- Counts of expensive operations that the replica has performed, summed over all its restarts
    [[nodiscard]] std::uint64_t signatures() const;
    [[nodiscard]] std::uint64_t syncs() const { return syncs_; }
    // Returns the number of actions of its Byzantine behaviors, or nullopt if it has had none.
    [[nodiscard]] std::optional<std::uint64_t> actions() const;
    [[nodiscard]] const ThrottleCounts& throttle_counts() const { return throttle_counts_; }

    // ---- Accessors for the replica's state, which may be called only while its process is running
    [[nodiscard]] const replica::Node& node() const { return *node_; }
    // Returns the replica's configured Byzantine behavior as text, or "none".
    [[nodiscard]] std::string configured_fault_text() const {
        return configured_fault_ ? to_string(*configured_fault_) : "none";
    }
    [[nodiscard]] crypto::Digest digest() const;  // Returns the digest of the state after the last executed block.
    // Returns true if every key, with its value and metadata, matches the reference model.
    [[nodiscard]] bool holds(const ReferenceModel& model) const;
    [[nodiscard]] consensus::Height executed() const;
    // Returns true if no committed block in the log is known to be corrupt.
    [[nodiscard]] bool log_is_whole() const { return log_->damaged_blocks().empty(); }
    // Returns true while the log has a truncation, an erasure or a local repair to finish.
    [[nodiscard]] bool log_has_upkeep() const { return log_->wants_append(); }
    [[nodiscard]] std::string log_trouble() const;

 private:
    using Job = std::function<void()>;
    static constexpr TimeUs scrub_us = 150 * ms;
    static constexpr unsigned untouched_scrub_every = 4;

    // Methods of the NodePort interface, through which the replica's Node sends messages, writes to disk and executes
    // blocks.
    void send(consensus::ReplicaIndex to, const replica::OutgoingFrame& frame) override;
    void send_each(const std::vector<consensus::ReplicaIndex>& to, const replica::OutgoingFrame& frame) override;
    std::size_t backlog(consensus::ReplicaIndex to, wire::SendClass send_class) override {
        return context_.world.backlog(to, send_class);
    }
    void limit_proposals(consensus::ReplicaIndex to, std::optional<std::size_t> bytes) override {
        context_.world.limit_proposals(to, bytes);
    }
    void to_client(replica::LinkId link, const wire::ReplicaMessage& message) override;
    void persist(consensus::Persist persist) override;
    void execute(consensus::BlockPtr block) override;
    void admit(replica::LinkId link, crypto::Verified<consensus::Envelope> envelope) override;
    void read(replica::LinkId link, wire::Read request, consensus::Height lock) override;
    void read_changes(replica::LinkId link, std::uint64_t ticket, kvstore::ChangeQuery query) override;
    std::size_t client_backlog(replica::LinkId link) override;
    replica::WatchScheduler& watch_scheduler() override { return *this; }  // The next four methods implement it.
    bool may_send_events(replica::LinkId link) override;
    bool has_space_for_events(replica::LinkId link) override { return may_send_events(link); }
    bool post(const consensus::Principal& principal, const std::function<void()>& job) override;
    bool is_in_debt(const consensus::Principal& principal) override;
    consensus::Principal principal_of(const consensus::ClientId& client) override;
    void serve_committed(const consensus::ServeCommitted& request) override;
    // These four NodePort methods handle stable checkpoints and state transfer. They are implemented in
    // sim_replica_recovery.cpp.
    void stable(const consensus::Stable& stable) override;
    void fetch_state(const consensus::FetchState& target) override;
    void serve_state(consensus::ReplicaIndex to, consensus::StateRequest request) override;
    void state_chunk(consensus::ReplicaIndex from, consensus::StateChunk chunk) override;
    void state_chunk_arriving(consensus::ReplicaIndex from) override;
    void accuse(const consensus::Accuse& evidence) override;
    void log(const std::string& text) override;

    // Methods of the StateStorage interface, which opens, switches and deletes the databases that hold the key-value
    // state. They are implemented in sim_replica_disk.cpp.
    Result<std::shared_ptr<kvstore::Store>> open(std::uint64_t generation) override;
    Result<void> remove(std::uint64_t generation) override;
    Result<void> activate(std::uint64_t generation) override;
    Result<void> mark_lost(std::uint64_t generation, const consensus::StateLost& loss) override;
    void remove_obsolete(std::uint64_t active) override;
    std::int64_t spare_bytes() override;
    std::uint64_t stored_bytes(std::uint64_t generation) override;
    Result<void> prepare_repair(std::uint64_t generation, const consensus::StateLost& loss) override;

    // Methods of the RecoveryListener interface, through which state recovery requests data from peers and reports its
    // progress. They are implemented in sim_replica_recovery.cpp.
    void request_part(consensus::ReplicaIndex peer, consensus::StateRequest request) override;
    void peer_dropped(const kvstore::DroppedPeer& dropped) override;
    void retrying(const Error& error) override;
    void rebuilt(replica::StateRebuilt state) override;
    void progress(const std::string& line, bool is_warning) override;

    // Methods of the ExecutionPort and UpkeepListener interfaces. They are implemented in sim_replica_disk.cpp.
    [[nodiscard]] std::uint64_t monotonic_us() const override { return context_.scheduler.now(); }
    [[nodiscard]] bool is_sparing() const override { return disk_watch_->should_save_disk_space(); }
    [[nodiscard]] bool is_stopping() const override { return false; }
    [[nodiscard]] bool has_failed() const override { return executor_failed_ || dying_; }
    void start_flush(kvstore::Durability durability) override;
    void state_corrupt(const Error& error) override;
    void exit_with(const Error& error) override;
    void root_ready(const kvstore::StateRoot& root) override;
    void damage_found(const std::string& why) override;
    void upkeep_failed(const Error& error) override;

    // Methods of the ExecutionWitness interface. Through them, the checkers also see the blocks that the replica
    // replays from its log.
    void begins_at(const kvstore::StateMachine& /*machine*/) override {}
    [[nodiscard]] bool wants_changes() const override { return true; }
    void executed(const consensus::Block& block, const kvstore::ExecutedBlock& result) override;

    // Returns true if the process is still alive to make an I/O call. Call it before each one. A planned fault can
    // crash the process after a given number of I/O calls, and this function counts them. If it returns false, the call
    // must not take effect.
    [[nodiscard]] bool alive_for_call();
    void after(TimeUs delay, Job job);  // Schedules `job`, which is dropped if the process crashes first.
    void post(Job input);               // Adds an input to the inbox.
    // Runs one step of a background thread. If the step makes the process exit, the crash follows the step.
    void run_step(const Job& step);
    void schedule_wake();
    void wake();
    void tick();
    void begin_clock();
    [[nodiscard]] bool is_listed_traitor() const {
        return std::ranges::contains(context_.scenario.traitors, id_.value);
    }
    void start_sync();
    void finish_sync();
    void submit(std::deque<Job>& queue, Job job);  // Queues a job for the executor.
    void deliver(Job result);
    void wake_executor();
    void run_executor();
    void run_jobs();
    void settle_flush();
    void flush(kvstore::Durability durability, bool is_retry);  // Implemented in sim_replica_disk.cpp.
    void set_full(bool full);
    [[nodiscard]] bool is_throttling() const;
    [[nodiscard]] std::unique_ptr<faults::FaultModel> make_fault();
    void sent(const consensus::PeerMessage& message, std::uint64_t to);

    consensus::ReplicaIndex id_;
    ReplicaContext context_;
    Cpu& cpu_;  // Also the signer.
    Random random_;
    SimClock clock_;
    std::int64_t wall_error_ms_ = 0;  // The error of this machine's wall clock, on top of the one that all share.
    // `slewed_` is the clock that the replica process reads. It follows changes of the machine's wall clock gradually
    // instead of jumping. `clock_kept_` is a reading of that clock, saved on the simulated disk for the next start.
    std::optional<replica::SlewedClock> slewed_;
    std::optional<replica::ClockRecord> clock_kept_;

    // ---- Functions that open the simulated disk and handle its errors (implemented in sim_replica_disk.cpp)
    // Opens the consensus log and the key-value state as loyald does at startup, and replays the logged blocks that the
    // state lacks. Returns false if the process has exited or a check has failed.
    [[nodiscard]] bool open_data();
    [[nodiscard]] bool open_log(bool lost);
    [[nodiscard]] Result<void> append(const std::vector<consensus::Persist>& group);
    [[nodiscard]] Result<void> prepare_log();
    void interrupt_sync();
    void crash_log_disk(bool loses_power);
    void check_recovered_log(const consensus::Recovered& recovered);
    [[nodiscard]] std::shared_ptr<SimStore> make_store(Random random);
    [[nodiscard]] std::uint64_t used_bytes() const;
    [[nodiscard]] std::int64_t free_bytes() const;
    void look_at_disk();
    [[nodiscard]] Result<consensus::Recovered> recover_data();
    // These functions handle a storage error. The simulated run fails if no injected disk fault explains the error.
    void check_explained(const char* what, const Error& error);
    void disk_failed(const char* what, const Error& error);
    void log_unreadable(const Error& error);
    void end_process();
    [[nodiscard]] bool disk_may_fail() const;
    [[nodiscard]] bool is_injected(const Error& error) const;
    [[nodiscard]] bool open_state();

    // ---- Functions for checkpoints, checksum verification and state recovery (implemented in
    // sim_replica_recovery.cpp)
    [[nodiscard]] replica::StateOptions state_options() const;
    void start_recovery();
    void adopt_state();
    void background_soon();
    void background();
    [[nodiscard]] bool keep_state();
    void scrub();
    void scrub_log();
    [[nodiscard]] bool step_recovery();
    void poll_state();
    void stop_executor();
    void install_when_idle();
    void install(replica::StateRebuilt state);
    void watch_log();
    void append_nothing();
    [[nodiscard]] bool holds_all(const ReferenceModel& model) const;

    // The fields in this group make up the simulated disk, which survives a crash.
    crypto::Digest directory_;
    std::unique_ptr<SimFileSystem> log_files_;
    // The space for the log and the state together, if it is limited, and the size of the whole disk.
    std::optional<std::uint64_t> capacity_bytes_;
    std::uint64_t disk_bytes_ = 0;  // 0 if the space has never been limited.
    // True if the checkers count an append as durable that only the page cache may hold, until a startup rewrites it.
    bool relies_on_cache_ = false;
    std::uint64_t active_generation_ = replica::first_generation;
    std::shared_ptr<SimStore> kv_store_;  // The simulated database that holds the replica's current key-value state.
    // The database that will replace the current key-value state, while recovery is building it.
    std::shared_ptr<SimStore> next_store_;
    // True if the data directory was wiped. At its next start, the replica must assume that it has forgotten votes,
    // instead of starting as a new replica (rule A1).
    bool directory_gone_ = false;
    std::optional<SimStore::Image> kv_image_;
    // A marker on the simulated disk that says why the key-value state is unusable. It is absent if the state is
    // usable. `state_mark_` is the marker on the current disk, and `image_mark_` is the one in the copy saved for a
    // rollback.
    std::optional<consensus::StateLost> state_mark_, image_mark_;
    // Counts the ticks of the timer for background checksum verification (scrubbing). Unless a fault has damaged its
    // disk, the replica scrubs only on every fourth tick.
    unsigned scrubs_ = 0;
    // True if an injected fault has lost, corrupted or rolled back data on the disk, so that reads may not return what
    // was written.
    bool disk_touched_ = false;
    std::uint64_t slow_factor_ = 1;
    TimeUs disk_delay_us_ = 0;

    // The fields in this group make up the process's memory, which a crash discards.
    std::unique_ptr<kvstore::ConsensusLog> log_;
    std::optional<replica::DiskWatch> disk_watch_;
    bool log_waits_ = false;  // True if the last append failed because the disk was full.
    // The replica's open key-value state: its state machine and checkpoints. If the state has been lost, there is no
    // state machine, and the recovery procedure holds the checkpoints.
    replica::OpenState state_;
    std::optional<replica::StateRecovery> recovery_;
    std::optional<replica::StateUpkeep> upkeep_;
    replica::StateSupervisor supervisor_;
    std::optional<replica::StateDriver> driver_;  // Nullopt while the state is lost.
    std::optional<replica::Flushed> flushed_;     // The result of a flush, until the executor collects it.
    std::optional<TimeUs> freeze_timer_;          // The earliest time at which a timer wakes the executor.
    bool executor_failed_ = false, scrub_due_ = false;
    TimeUs next_poll_ = 0;
    // `generation_` cancels the flush of an executor that has stopped, and `installs_` discards its last results.
    std::uint64_t generation_ = 0, installs_ = 0;
    std::optional<consensus::StateLost> loss_;  // Why the state was unusable at the last start.
    bool recovery_step_scheduled_ = false;
    bool append_scheduled_ = false;
    bool log_damage_reported_ = false;
    std::unique_ptr<replica::Node> node_;
    // Counts the log writes whose completion has not been reported to the replica's Node yet.
    std::size_t unanswered_persists_ = 0;
    bool background_scheduled_ = false;
    std::vector<Job> inbox_;
    std::deque<Job> blocks_, requests_;
    std::vector<consensus::Persist> to_sync_, syncing_;
    std::map<replica::LinkId, consensus::ClientId> links_;
    bool wake_scheduled_ = false, executor_scheduled_ = false, tick_posted_ = false, handling_ = false;
    bool dying_ = false;
    std::uint64_t incarnation_ = 0;

    TimeUs paused_until_ = 0;
    std::optional<faults::Fault> configured_fault_;      // The configured Byzantine behavior, if any.
    const replica::ActionRecorder* recorder_ = nullptr;  // Wraps that behavior in the node, or is null.
    std::optional<std::uint64_t> actions_before_;
    bool writes_refused_ = false;
    bool requests_erasures_ = true;
    bool disk_fails_ = false;  // True if a failure of the next disk sync has been injected.
    bool full_ = false;        // True if the last write failed because the disk was full.
    bool ended_itself_ = false;
    bool upgraded_ = false;
    // The log records whose append failed or was interrupted. They may or may not be on disk.
    std::vector<consensus::Persist> failed_sync_;
    // The records of the last append that a crash left incomplete, until another append overwrites them.
    std::vector<consensus::Persist> torn_append_;
    std::uint64_t syncs_ = 0, signatures_before_ = 0;
    std::optional<std::uint64_t> calls_left_;
    bool crash_in_sync_ = false;
    // Counter that is incremented to cancel scheduled crashes. Each scheduled crash remembers the counter's value, and
    // is skipped if the value has changed by the time it is due.
    std::uint64_t armed_ = 0;

    Random throttle_random_;  // A separate stream, so that a run without throttling does not depend on these draws.
    ThrottleCounts throttle_counts_;
    // The parties that are in debt until `debts_end_`, as a bit mask that is indexed by the first byte of their IDs.
    std::uint64_t debtors_ = 0;
    TimeUs debts_end_ = 0;

    // Identifies the replica's state at its last comparison with the reference model, so that an unchanged state is not
    // compared again. The four numbers are the store revision, the executed height, the database's modification count,
    // and the database's ID (generation).
    using Looked = std::array<std::uint64_t, 4>;
    mutable std::optional<Looked> looked_;
    mutable bool held_ = false;
};

}  // namespace loyal::sim
