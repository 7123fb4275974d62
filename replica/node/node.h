// Node is the logic of one replica without any I/O. It combines the consensus core with message sending
// (peer_sender.h), client request handling (client_requests.h), clock comparison and the active fault model. loyald
// drives it with sockets, threads and LMDB; the simulator drives it with simulated ones.
//
// Node is single-threaded. It requests all I/O through the NodePort interface (node_port.h), and receives each result
// in a later call, such as persisted() for a log write. Results of one kind arrive in the order of their requests. The
// results of block execution, admission checks, reads and history reads are also ordered relative to each other,
// because one executor produces them all.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/core.h"
#include "faults/fault_model.h"
#include "kvstore/state/machine/state_machine.h"
#include "replica/node/block_requests.h"
#include "replica/node/client_requests.h"
#include "replica/node/clock_sync.h"
#include "replica/node/commit_samples.h"
#include "replica/node/epoch_entry.h"
#include "replica/node/node_port.h"
#include "replica/node/node_state.h"
#include "replica/node/peer_reports.h"
#include "replica/node/peer_sender.h"
#include "replica/node/reconfiguration.h"
#include "replica/node/rejections.h"

namespace loyal::replica {

struct NodeCounters : ClientCounters {              // Counters of the whole node, for metrics. They only increase.
    std::map<std::string, std::uint64_t> rejected;  // Number of rejected messages and requests, by reason.
    std::uint64_t signatures = 0;
    // Number of messages that this replica's last-line safety check (the signing guard) blocked because they would have
    // contradicted an earlier message.
    std::uint64_t guard_refusals = 0;
    std::uint64_t envelopes_admitted = 0;
    std::uint64_t blocks_executed = 0, operations_executed = 0;
};

class Node {
 public:
    // All references must outlive the node.
    Node(const NodeOptions& options, const consensus::MessageVerifier& verifier, const crypto::Signer& signer,
         const consensus::Recovered& recovered, NodePort& port);
    Node(const Node&) = delete;  // Not copyable, because its members hold references to each other.
    Node& operator=(const Node&) = delete;

    // ---- Methods that start, drive and restart the node
    // Loads the evidence against other replicas that is stored in the log. Call it before start().
    void remember(const std::vector<consensus::Evidence>& evidence);
    void start(std::uint64_t wall_ms);
    void tick();
    void clock(std::uint64_t wall_ms);
    // Signals that all currently queued inputs have been delivered to the node. The consensus core then saves all
    // decisions that resulted from those inputs in a single log write. If this replica is the primary, it also proposes
    // new blocks.
    void end_of_batch();
    // Restarts the consensus core from the log, as if the process had crashed. Call it after the key-value state was
    // replaced or repaired. Connections, the routing of replies to clients and clock estimates are kept. All requested
    // log writes and block executions must have completed first.
    void restart(const consensus::Recovered& recovered, const std::vector<consensus::Evidence>& evidence);

    // ---- Methods that handle messages and connection events from other replicas
    void peer_message(consensus::ReplicaIndex from, crypto::Verified<consensus::PeerMessage> message);
    // Returns true if this replica has requested blocks from this peer and is still waiting for the response. The
    // request then counts as answered. Call it once for each incoming BLOCKS message, before decoding it, and drop the
    // message if the result is false.
    [[nodiscard]] bool expects_blocks(consensus::ReplicaIndex from) { return peers_.expects_blocks(from); }
    // Passes to the core the evidence of misbehavior that was found in a rejected peer message (refused_frames.h).
    void refused_peer_message(const consensus::Evidence& evidence);
    // Signals that another part of a large message from this peer has arrived.
    void peer_transfers(const consensus::Transfer& transfer) {
        step(transfer);
        if (!transfer.is_proposal) {
            port_.state_chunk_arriving(transfer.from);
        }
    }
    // Signals that the connection to a peer is established. The node then sends the peer two things:
    // - this replica's settings, so that the peer can compare them with its own;
    // - the latest vote and view change that it received from that peer, so that the peer can detect whether it has
    //   forgotten them (protocol rule A1).
    void peer_up(consensus::ReplicaIndex peer);
    void peer_down(consensus::ReplicaIndex peer);
    // Sends a lagging replica the committed blocks that it requested. Call it once for each
    // NodePort::serve_committed(), with nullopt if the log could not be read.
    void served(consensus::ReplicaIndex to, std::optional<consensus::Blocks> blocks);
    void log_begins_at(consensus::Height first) { core_->log_begins_at(first); }
    // Sends a lagging replica the chunk of a checkpoint that it requested.
    void state_served(consensus::ReplicaIndex to, consensus::StateChunk chunk) { peers_.send(to, std::move(chunk)); }
    // Sends a request of the running state transfer. A removed member sends none (G10).
    void request_state(consensus::ReplicaIndex to, consensus::StateRequest request) {
        peers_.send(to, std::move(request));
    }

    // ---- Methods that report the results of log writes and block execution, and corrupt data
    void persisted(consensus::PersistId id);
    void executed(const kvstore::ExecutedBlock& block);
    // Signals that this replica has computed the root hash of a checkpoint of its state, and that the hash is durable.
    void checkpoint_ready(const consensus::StateRoot& root);
    // Signals that the local state is corrupt (see consensus::StateLost). The node sends no more requests to the
    // executor until restart().
    void state_lost(const std::string& why);
    // Reports committed blocks that cannot be read from the local log (see consensus::LogDamaged).
    void log_damaged(std::vector<consensus::BlockRef> blocks);

    // ---- Methods that handle client connections and client requests
    void client_connected(LinkId link, const consensus::ClientId& client) { clients_.connected(link, client); }
    // Returns the messages for a caller that has not proved its key yet, which must not learn the encrypted prefixes.
    [[nodiscard]] std::vector<wire::ReplicaMessage> client_greeting() const {
        return clients_.has_encrypted_prefixes() ? std::vector<wire::ReplicaMessage>() : clients_.greeting();
    }
    void client_disconnected(LinkId link) { clients_.disconnected(link); }
    void client_envelope(LinkId link, crypto::Verified<consensus::Envelope> envelope) {
        clients_.envelope(link, std::move(envelope));
    }
    [[nodiscard]] bool accepts(const kvstore::AdmissionResult& result) const { return clients_.accepts(result); }
    void admitted(LinkId link, crypto::Verified<consensus::Envelope> envelope, const kvstore::AdmissionResult& result);
    void client_read(LinkId link, const consensus::ClientId& client, wire::Read request);
    void read_done(LinkId link, const wire::Read& request, consensus::Height lock, Result<kvstore::ReadAnswer> answer) {
        clients_.read_done(link, request, lock, std::move(answer));
    }
    // Handles a client's request for a receipt, which is a signed proof of the result of one of the client's
    // operations.
    void client_receipt(LinkId link, const consensus::ClientId& client, const wire::ReceiptAsk& request) {
        clients_.receipt(link, client, request);
    }
    // Sends a client the state proof that it requested. This replica first signs a statement about a gap, and the root
    // in the crash fault model, where checkpoints have no quorum certificate.
    void client_state_proof(LinkId link, std::uint64_t nonce, Result<wire::StateProofAnswer> answer) {
        clients_.state_proof(link, nonce, std::move(answer));
    }
    // Signs the root hash of a state snapshot and sends it to the client that requested the snapshot. Unlike a state
    // proof, it is signed in both the Byzantine and the crash fault model.
    void client_snapshot(LinkId link, wire::CheckpointAnswer answer) { clients_.snapshot(link, std::move(answer)); }
    // Sends a client the response to a request for backup data. The background thread prepares the response.
    void client_backup(LinkId link, const wire::ReplicaMessage& reply) { clients_.send(link, reply); }
    void client_watch(LinkId link, const consensus::ClientId& client, wire::Watch request) {
        clients_.watch(link, client, std::move(request));
    }
    void client_unwatch(LinkId link, const wire::Unwatch& request) { clients_.unwatch(link, request); }
    void changes_read(std::uint64_t ticket, const Result<kvstore::ChangePage>& page, kvstore::Revision revision) {
        clients_.changes_read(ticket, page, revision);
    }
    // Makes the replica refuse client writes with the error `code`, for example while the disk is nearly full. Passing
    // nullopt makes it accept writes again. If `takes_deletes` is true, writes that need no additional disk space, such
    // as deletes, are still accepted.
    void refuse_writes(std::optional<wire::RefusalCode> code, bool takes_deletes = false) {
        clients_.refuse_writes(code, takes_deletes);
    }
    // Tells the node whether its log writes have been blocked for a long time by a full disk. While they are, the node
    // cannot send votes, so its heartbeats report that it is not participating in consensus.
    void log_waits(bool waits) { log_waits_ = waits; }

    // ---- Methods that support a membership change
    void prepare(const Reconfiguration::Preparations& preparations) { reconfiguration_.set(preparations); }
    [[nodiscard]] bool may_retire() const { return reconfiguration_.may_retire(); }

    // ---- Methods that inject Byzantine behavior in experiments
    // Sets the Byzantine behavior to inject for an experiment. Null makes the replica behave honestly.
    void set_fault(std::unique_ptr<faults::FaultModel> fault) { fault_ = std::move(fault); }
    // Sends the messages that the behavior has held until this deadline (see FaultContext::start_timer).
    void fault_timer_expired(std::uint64_t deadline) {
        if (fault_) {
            peers_.send_lies(fault_->timer_expired(deadline));
        }
    }
    [[nodiscard]] bool is_faulty() const { return fault_ != nullptr; }
    [[nodiscard]] std::string fault() const { return fault_ ? fault_->name() : std::string("none"); }
    // Returns the page of epoch-change certificates ("handovers") to send to a requester. This is `page` itself, unless
    // an injected Byzantine behavior tampers with it.
    [[nodiscard]] Bytes served_epoch_certificates(Bytes page) const {
        if (fault_) {
            fault_->outgoing_epoch_certificates(page);
        }
        return page;
    }

    // ---- Methods that report the node's current status
    [[nodiscard]] consensus::Status status() const { return core_->status(); }
    // Returns the consensus core's basic state, such as its view and primary. It is cheaper than the full status().
    [[nodiscard]] consensus::CoreState core_state() const { return core_->state(); }
    [[nodiscard]] const consensus::Core& core() const { return *core_; }
    [[nodiscard]] const consensus::MessageVerifier& verifier() const { return verifier_; }
    // Returns the state shared by the node's parts, including the current view and the last executed blocks.
    [[nodiscard]] const NodeState& state() const { return state_; }
    [[nodiscard]] consensus::Height executed_height() const { return state_.executed_height; }
    // Returns the status that the peers report about themselves, and whether this replica is part of a working quorum.
    [[nodiscard]] PeersView peers_view() const { return reports_.view(monotonic_ms_); }
    [[nodiscard]] const CommitSamples& commit_samples() const { return commit_samples_; }
    // Returns the current offsets of the peers' clocks from the local clock, which it reads with NodePort::wall_us().
    [[nodiscard]] ClockView clock_view() const { return clocks_.view(port_.wall_us()); }
    // Returns true if a quorum of system clocks agrees with this machine's.
    [[nodiscard]] bool is_system_clock_confirmed() const;
    [[nodiscard]] ClockStep clock_step() const;
    // Steps the clock to the system clock, and returns the size of the step in microseconds. Returns 0 without a step
    // if clock_step() is `needless` or `unconfirmed`. The node takes automatic steps itself.
    std::int64_t step_clock();
    [[nodiscard]] NodeCounters counters() const;
    // Returns true if the node is idle: no envelope, read, outgoing message, block execution or view change is pending.
    [[nodiscard]] bool is_at_rest() const;
    [[nodiscard]] std::size_t waiting_sends() const { return peers_.waiting(); }
    [[nodiscard]] std::size_t waiting_reads() const { return clients_.waiting_reads(); }
    [[nodiscard]] const WatchHub& watches() const { return clients_.watches(); }
    [[nodiscard]] ReceiptCache& receipts() { return clients_.receipts(); }

 private:
    // The recovered consensus state passed to this constructor must already belong to the current epoch; in_epoch()
    // converts it.
    Node(const consensus::Recovered& recovered, const NodeOptions& options, const consensus::MessageVerifier& verifier,
         const crypto::Signer& signer, NodePort& port);
    void start_core();
    void send_echo(consensus::ReplicaIndex peer);
    void tick_reconfiguration();
    // Handles a message of the startup check for forgotten votes (the roll call). In that check, a member that enters
    // an epoch asks its peers for the latest messages that they hold from it (see EpochEntryCheck). Returns false if
    // `message` is not part of the check.
    [[nodiscard]] bool on_epoch_entry_message(consensus::ReplicaIndex from,
                                              const crypto::Verified<consensus::PeerMessage>& message);
    void step(const consensus::Input& input);

    // ---- Handlers for the actions (effects) that the consensus core requests
    void apply(consensus::Effects& effects);
    void on(consensus::Persist& effect);
    void on(consensus::Send& effect);
    void on(consensus::Execute& effect) { port_.execute(std::move(effect.block)); }
    void on(consensus::ServeCommitted& effect);
    void on(consensus::Stable& effect) { port_.stable(effect); }
    void on(consensus::FetchState& effect) { port_.fetch_state(effect); }
    void on(consensus::Accuse& effect) { port_.accuse(effect); }
    void on(consensus::Rejected& effect) { rejected_.add(effect.why); }
    void on(consensus::Readmit& effect);
    void on(consensus::CrowdedOut& effect) { clients_.crowded_out(effect); }
    void on(consensus::ViewEntered& effect);
    void on(consensus::Trace& effect) { port_.log(effect.text); }

    void submit(crypto::Verified<consensus::Envelope> envelope, std::optional<consensus::ReplicaIndex> relayed_by);
    void admit_block_requests();
    void misbehave();
    void compare_clocks();
    // These two methods handle the peer messages that bypass the consensus core: clock probes and state transfer
    // messages, respectively. Each returns true if `message` was of its kind and has been handled.
    [[nodiscard]] bool on_clock_message(consensus::ReplicaIndex from, const consensus::PeerMessage& message);
    [[nodiscard]] bool on_state_message(consensus::ReplicaIndex from, const consensus::PeerMessage& message);

    NodePort& port_;
    const consensus::MessageVerifier& verifier_;
    NodeState state_;
    std::unique_ptr<faults::FaultModel> fault_;
    Rejections rejected_;
    PeerSender peers_;
    BlockRequests block_requests_;
    // The consensus core. Always set; optional only so that restart() can rebuild it in place.
    std::optional<consensus::Core> core_;
    ClientRequests clients_;
    ClockSync clocks_;
    PeerReports reports_;
    CommitSamples commit_samples_;
    Reconfiguration reconfiguration_;
    EpochEntryCheck entry_check_;
    std::uint64_t monotonic_ms_ = 0;  // Monotonic time, advanced by one tick interval on each tick().
    // For each member, the time from which its next request for an ECHO gets a response.
    std::map<consensus::ReplicaIndex, std::uint64_t> next_echo_ms_;
    // The sum of this and monotonic_ms_ is what the clock would show if it had never stepped back.
    std::uint64_t stepped_from_ms_ = 0;
    bool view_moved_ = false;
    bool log_waits_ = false;
    std::uint64_t envelopes_admitted_ = 0, blocks_executed_ = 0, operations_executed_ = 0;
};

}  // namespace loyal::replica
