// The input side of Replica: routes socket frames, worker results and timer ticks to the node, in batches.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "base/daemon/clocks.h"
#include "base/fast_paths.h"
#include "base/limits.h"
#include "replica/old_clients.h"
#include "replica/replica.h"
#include "wire/codec.h"
#include "wire/message_costs.h"
#include "wire/signed_body.h"

namespace loyal::replica {
namespace {

constexpr std::chrono::milliseconds slow_look_every{45};  // Period of the slow checks: every fifth tick.
constexpr std::size_t other_sources = 2;  // Input sources besides connections: the workers and the timer.
constexpr std::size_t turns_max = 128;    // Limits a batch, because the core acts only at its end.
// A longer message can hold many signatures, and goes to a worker unless it is known to have only one envelope.
constexpr std::size_t check_here_bytes_max = 1024, one_envelope_bytes_max = std::size_t{32} << 10U;
// Every valid WATCH and UNWATCH is shorter than this, so they are all decoded inline, and keep their order.
constexpr std::size_t decode_here_bytes_max = std::size_t{16} << 10U;
// A longer result of a read is hashed and sent in a turn of its client.
constexpr std::size_t short_result_bytes = std::size_t{8} << 10U;
// A reply with more cached outcomes than this is also sent in its client's turn. Until then, its cost is estimated per
// outcome.
constexpr std::ptrdiff_t short_reply_outcomes = 8;
constexpr CpuTime cached_outcome_cost{1'000};
// The core verifies a vote only when it needs it, outside the sender's turn, so every vote is charged this on arrival.
constexpr CpuTime vote_cost{10'000};

bool is_denial(const Result<kvstore::ReadAnswer>& answer) {
    return answer && !answer->result.empty() && answer->result.front() == std::to_underlying(kvstore::Status::denied);
}

bool is_from_operator(const wire::ClientMessage& request) {
    return std::holds_alternative<wire::StatusRequest>(request) || std::holds_alternative<wire::Control>(request);
}

// The decoder compares a block's envelopes with the count in its header before any signature is verified.
bool is_quick_to_verify(ByteView frame, bool is_submit) {
    if (frame.size() <= (is_submit ? one_envelope_bytes_max : check_here_bytes_max)) {
        return true;
    }
    if (frame.size() > one_envelope_bytes_max || wire::kind_of(frame) != wire::PeerFrameKind::proposal) {
        return false;
    }
    const auto proposal = wire::signed_body_of(frame);
    return proposal && proposal->header.envelopes == 1;
}

bool take_one(std::size_t& left) {
    const bool any = left > 0;
    left -= any ? 1 : 0;
    return any;
}

}  // namespace

// ---- From the sockets

void Replica::on_peer_state(consensus::ReplicaIndex peer, bool up, const std::string& detail) {
    if (stopping_) {
        return;
    }
    is_linked_[peer.value] = up;
    if (up) {
        peers_up_.insert(peer);
        peer_log_.up(peer, detail);
        node_.peer_up(peer);
    } else if (peers_up_.erase(peer) > 0) {
        node_.peer_down(peer);
        peer_log_.down(peer, detail);
        transition_.peer_down(peer);
    } else {
        peer_log_.unreachable(peer, detail);
    }
}

// Votes and clients' requests without a signature are decoded inline; a vote's signature is verified later. Another
// short message is verified inline if the pool is idle, because waking a worker takes longer than verifying a
// signature. It must not overtake the earlier messages of its party. While other writes are pending, client signatures
// go to the pool, because the event loop then limits the throughput.
bool Replica::check_here(const VerifyTask& task, const Payer& payer) {
    if (!takes(FastPath::work_on_loop)) {
        return false;
    }
    const bool is_from_client = std::holds_alternative<ClientFrame>(task.author);
    if (is_from_client && !wire::begins_as_submit(task.frame)) {
        return task.frame.size() <= decode_here_bytes_max;
    }
    if (!is_from_client && wire::kind_of(task.frame) == wire::PeerFrameKind::vote) {
        return task.frame.size() <= check_here_bytes_max;
    }
    if (!pending_writes_.empty() && (is_from_client || wire::kind_of(task.frame) == wire::PeerFrameKind::relay)) {
        return false;
    }
    return workers_.pool.waiting() == 0 && payer.account->own.inputs == 0 &&
           is_quick_to_verify(task.frame, is_from_client) && take_one(batch_.checks_left);
}

void Replica::verify(VerifyTask task, const Payer& payer) {
    if (check_here(task, payer)) {
        return on_verified(workers_.pool.verify(std::move(task)));
    }
    const bool is_from_peer = std::holds_alternative<PeerFrame>(task.author);
    CpuTime estimate = is_from_peer ? wire::peer_frame_cost(task.frame) : wire::client_frame_cost(task.frame);
    if (!is_from_peer && wire::begins_as_submit(task.frame)) {
        const std::size_t operations = wire::submitted_operations(task.frame);
        estimate = std::max(estimate, estimated_write(*payer.account, operations, task.frame.size()));
    }
    task.charge = std::make_shared<const Charge>(payer, task.frame.size(), estimate);
    if (!is_from_peer && node_.state().primary == self_) {
        awaited_.add(task.charge, task.frame.size());
    }
    if (is_from_peer && wire::kind_of(task.frame) == wire::PeerFrameKind::proposal) {
        last_proposals_[std::get<PeerFrame>(task.author).from.value] = task.charge;
    }
    workers_.pool.submit(std::move(task));
}

void Replica::take_verified() {
    for (VerifyResult& result : workers_.verified.take()) {
        const Payer payer = result.charge->payer();
        scheduler_.post_result(payer, [this, result = std::move(result)]() mutable { on_verified(std::move(result)); });
    }
}

void Replica::on_peer_transfer(const consensus::Transfer& transfer) {
    if (stopping_) {
        return;
    }
    if (ticker_.is_resting()) {
        begin_input();  // Runs the skipped ticks, so that the core records the progress at the current time.
    }
    node_.peer_transfers(transfer);
    peers_.flush();  // The node may have sent padded probes.
}

// Only the primary gets many relays from a correct peer, so only the primary keeps them apart from the peer's votes.
void Replica::on_peer_frame(consensus::ReplicaIndex from, Link& link, Bytes&& frame) {
    const wire::PeerFrameKind kind = wire::kind_of(frame);
    const auto handle = [this, from, id = link.id()](Bytes bytes, const Payer& payer) {
        verify({id, PeerFrame{from}, std::move(bytes)}, payer);
    };
    if (kind == wire::PeerFrameKind::vote) {
        link.payer().account->spend(vote_cost);
    }
    if (kind == wire::PeerFrameKind::blocks && !node_.expects_blocks(from)) {
        rejected_.add("peer: blocks that nobody asked for");
        if (experiments_) {
            experiments_->observations().reacted(ObservationLog::Reaction::rejected, from, "unrequested blocks");
        }
    } else if (kind != wire::PeerFrameKind::relay || node_.state().primary != self_) {
        handle(std::move(frame), link.payer());
    } else if (!relays_.post(from, std::move(frame), handle)) {
        rejected_.add("peer: too many relays");
        throttled(consensus::Principal::member(from), consensus::Resource::writes);
    }
}

// ---- From the other threads

void Replica::on_bell() {
    workers_.wake_signal.acknowledge();
    auto on_disk_now = workers_.durable.take();
    auto ranges = workers_.served.take();
    auto disk_uses = workers_.disk.take();
    auto of_state = workers_.keeper_events.take();
    if (stopping_) {
        return;
    }
    if (!on_disk_now.empty() || !workers_.executor_results.empty() || !of_state.empty()) {
        begin_input();
    }
    if (!on_disk_now.empty()) {
        stage_times_.persisted(on_disk_now.back());
        node_.persisted(on_disk_now.back());
        flush();
    }
    take_executed();
    take_verified();
    for (ServedRange& range : ranges) {
        const consensus::ReplicaIndex requester = range.to;
        in_turn_of(requester, [this, range = std::move(range)]() mutable { on_served(std::move(range)); });
    }
    for (const DiskUse& use : disk_uses) {
        storage_.disk_measured(use);
    }
    for (KeeperEvent& event : of_state) {
        on_keeper_event(std::move(event));
    }
    scheduler_.resume();
    relieve_pressure();
    flush();
}

void Replica::in_turn_of(consensus::ReplicaIndex peer, Scheduler::Job job) {
    scheduler_.post_result(scheduler_.payer(consensus::Principal::member(peer)), std::move(job));
}

void Replica::on_verified(VerifyResult&& result) {
    if (std::holds_alternative<ClientFrame>(result.author) && clients_.find(result.link) == nullptr) {
        return;  // the client's connection closed meanwhile
    }
    result.charge = nullptr;  // An injected delay must not count against the sender.
    const auto* request = std::get_if<wire::ClientMessage>(&result.outcome);
    begin_input(request != nullptr && std::holds_alternative<wire::Read>(*request));
    transport_.receive(std::move(result));
}

void Replica::deliver(VerifyResult&& result) {
    if (const auto* peer = std::get_if<PeerFrame>(&result.author)) {
        const consensus::ReplicaIndex from = peer->from;
        on_peer_result(from, std::move(result));
    } else {
        const consensus::ClientId client = std::get<ClientFrame>(result.author).client;
        on_client_result(client, std::move(result));
    }
}

void Replica::on_peer_result(consensus::ReplicaIndex from, VerifyResult&& result) {
    if (auto* message = std::get_if<PeerVerified>(&result.outcome)) {
        if (const auto* vote = std::get_if<consensus::Vote>(&**message)) {
            // Maximum lead of a counted vote over the executed height.
            const std::uint64_t ahead = 2 * membership_.window;
            slowness_.voted(*vote, node_.executed_height().plus(ahead), std::chrono::steady_clock::now());
        }
        node_.peer_message(from, std::move(*message));
    } else if (const auto* error = std::get_if<Error>(&result.outcome)) {
        rejected_.add("peer: " + std::string(to_string(error->code)));
        peer_log_.rejected(from, error->message);
        if (result.proof) {
            node_.refused_peer_message(*result.proof);
        }
        const bool was_banned = peers_.has_banned(from);
        peers_.strike(from, error->message);
        if (experiments_) {
            experiments_->observations().reacted(ObservationLog::Reaction::rejected, from, error->message);
            if (!was_banned && peers_.has_banned(from)) {
                experiments_->observations().reacted(ObservationLog::Reaction::banned, from, "");
            }
        }
    }
}

void Replica::on_client_result(const consensus::ClientId& client, VerifyResult&& result) {
    // An operator must be able to ask why the log or the executor has fallen behind, although that pauses the clients.
    const auto* message = std::get_if<wire::ClientMessage>(&result.outcome);
    if (Link* link = message != nullptr && is_from_operator(*message) ? nullptr : clients_.find(result.link)) {
        link->exempt_from_pause(false);
    }
    if (auto* envelope = std::get_if<EnvelopeVerified>(&result.outcome)) {
        if (node_.state().is_non_voter()) {
            return;  // A learner or removed member serves no client operations (G9, G10).
        }
        stage_times_.checked((*envelope)->digest, result.arrived, result.begun);
        node_.client_envelope(result.link, std::move(*envelope));
    } else if (auto* request = std::get_if<wire::ClientMessage>(&result.outcome)) {
        on_client_request(result.link, client, std::move(*request));
    } else if (const auto* error = std::get_if<Error>(&result.outcome)) {
        rejected_.add("client: " + std::string(to_string(error->code)));
        spdlog::debug("event=rejected link={} why=\"{}\"", result.link, error->message);
        clients_.strike(result.link, error->message);
    }
}

void Replica::on_client_request(LinkId link, const consensus::ClientId& client, wire::ClientMessage&& request) {
    if (node_.state().is_non_voter() && !is_from_operator(request)) {
        return;
    }
    const auto refusal = refusal_of_old_client(request, node_.state().self);
    auto* watch = std::get_if<wire::Watch>(&request);
    if (refusal || (watch != nullptr && watch->is_from_old_client())) {
        rejected_.add("client: old release");
        if (old_client_log_.is_due()) {
            const AuditLog::Caller caller = caller_of(clients_, link, client);
            spdlog::warn("event=old_client client={} address={} why=\"{}\"",
                         caller.client != nullptr ? caller.client->name : "", caller.address, old_client_text);
        }
    }
    if (refusal) {
        sockets_.send(link, *refusal);
    } else if (auto* read_request = std::get_if<wire::Read>(&request)) {
        on_read(link, client, std::move(*read_request));
    } else if (watch != nullptr) {
        node_.client_watch(link, client, std::move(*watch));
    } else if (const auto* unwatch = std::get_if<wire::Unwatch>(&request)) {
        node_.client_unwatch(link, *unwatch);
    } else if (const auto* status = std::get_if<wire::StatusRequest>(&request)) {
        const Report visible =
            visible_to(report(), clients_.clients().find(client), membership_.configuration().policy);
        sockets_.send(link, wire::StatusReply{status->nonce, status_json(visible)});
    } else if (const auto* fault = std::get_if<wire::Control>(&request)) {
        admin_.control(link, client, *fault);
    } else if (const auto* checkpoint_request = std::get_if<wire::CheckpointAsk>(&request)) {
        admin_.backup(link, client,
                      {link, checkpoint_request->nonce, std::nullopt, std::nullopt, checkpoint_request->snapshot});
    } else if (auto* part = std::get_if<wire::StateAsk>(&request)) {
        admin_.backup(link, client, {link, part->nonce, std::move(part->request)});
    } else if (const auto* receipt = std::get_if<wire::ReceiptAsk>(&request)) {
        node_.client_receipt(link, client, *receipt);
    } else if (auto* proof = std::get_if<wire::StateProofAsk>(&request)) {
        admin_.prove(link, client, std::move(*proof));
    }
}

void Replica::on_read(LinkId link, const consensus::ClientId& client, wire::Read&& request) {
    const CpuTime cost = usual_cost_of(request);
    const std::size_t waiting = node_.waiting_reads();
    node_.client_read(link, client, std::move(request));
    if (const auto payer = node_.waiting_reads() > waiting ? payer_of(link) : std::nullopt) {
        waiting_reads_.push_back(std::make_shared<const Charge>(*payer, 0, payer->account->estimate(cost), 0));
    }
}

void Replica::on_executor_result(ExecutorResult&& result) {
    if (const auto* block = std::get_if<kvstore::ExecutedBlock>(&result)) {
        stage_times_.executed(block->height);
        if (experiments_) {
            experiments_->trace().executed(summarize_execution(*block), monotonic_us());
        }
        if (block->clients) {
            clients_.set_clients(block->clients);
        }
        charge_clients(*block);
        waiting_reads_.clear();
        node_.executed(*block);
    } else if (auto* admission = std::get_if<AdmitDone>(&result)) {
        on_admit_done(std::move(*admission));
    } else if (auto* answer = std::get_if<ReadDone>(&result)) {
        if (!answer->charge || !answer->answer || answer->answer->result.size() <= short_result_bytes) {
            return on_read_done(std::move(*answer));
        }
        const Payer payer = answer->charge->payer();
        scheduler_.post_result(payer,
                               [this, done = std::move(*answer), started = workers_.executors_started]() mutable {
                                   if (started == workers_.executors_started) {
                                       begin_input();
                                       on_read_done(std::move(done));
                                   }
                               });
    } else if (auto* changes = std::get_if<ChangesDone>(&result)) {
        if (changes->denied) {
            services_.audit().denied(caller_of(clients_, 0, changes->denied->client), "watch",
                                     range_of(changes->denied->query));
        }
        node_.changes_read(changes->ticket, changes->page, changes->revision);
        changes->page = {};  // Frees the page before the executor may read more; the batch of results lives longer.
        if (workers_.executor) {
            workers_.executor->answer_taken(changes->bytes);
        }
    } else if (const auto* failed = std::get_if<StateFailed>(&result)) {
        storage_.state_damaged(failed->error.message);
    }
}

void Replica::on_admit_done(AdmitDone done) {
    kvstore::AdmissionResult checked =
        std::move(done.result).value_or(kvstore::AdmissionResult{kvstore::Admission::unavailable, {}});
    if (node_.accepts(checked) && !count_pending(done.link, *done.envelope, checked.scans)) {
        checked.verdict = kvstore::Admission::busy;
    }
    if (const std::ptrdiff_t outcomes = std::ssize(checked.replies.outcomes); outcomes > short_reply_outcomes) {
        if (clients_.find(done.link) != nullptr) {
            const ChargePtr held = charge(done.link, done.envelope->bytes.size(), cached_outcome_cost * outcomes);
            auto reply = [this, held, link = done.link, envelope = std::move(done.envelope),
                          cached = std::move(checked), started = workers_.executors_started]() mutable {
                if (started == workers_.executors_started) {
                    begin_input();
                    node_.admitted(link, std::move(envelope), cached);
                }
            };
            return scheduler_.post_result(held->payer(), std::move(reply));
        }
        checked.replies.outcomes.clear();  // No client connection is waiting for them.
    }
    node_.admitted(done.link, std::move(done.envelope), checked);
}

void Replica::on_read_done(ReadDone&& done) {
    if (done.answer && workers_.executor) {
        workers_.executor->answer_taken(done.answer->result.size());
    }
    if (!done.answer && done.answer.error().code == Errc::io) {
        alarms_.set("state", "cannot read the state store: " + done.answer.error().message);
    }
    if (done.is_throttled) {
        throttled(done.charge->payer().principal, consensus::Resource::reads);
    }
    if (const auto* client = is_denial(done.answer) ? clients_.client_of(done.link) : nullptr) {
        services_.audit().denied(caller_of(clients_, done.link, *client), "", done.request.query);
    }
    const std::size_t bytes = done.answer ? done.answer->result.size() : 0;
    if (const Link* link = bytes > short_result_bytes && done.request.wants(bytes) ? clients_.find(done.link) : nullptr;
        link != nullptr && !link->can_queue_large_frame()) {
        throttled(link->payer().principal, consensus::Resource::replies);
        done.answer = fail(Errc::unavailable, unread_responses_text);
    }
    node_.read_done(done.link, done.request, done.lock, std::move(done.answer));
}

void Replica::on_served(ServedRange range) {
    begin_input();
    node_.log_begins_at(range.log_first);
    if (range.blocks) {
        return node_.served(range.to, std::move(*range.blocks));
    }
    // A corrupt log is being repaired. In either case the peer retries with another replica.
    if (range.blocks.error().code != Errc::corrupted) {
        alarms_.set("log", "cannot read the consensus log: " + range.blocks.error().message);
    }
    node_.served(range.to, std::nullopt);
}

void Replica::on_keeper_event(KeeperEvent event) {
    if (const auto* taken = std::get_if<CheckpointTaken>(&event)) {
        spdlog::info("event=checkpoint height={} root={}", taken->root.height.value, taken->root.root.short_hex());
        node_.checkpoint_ready(taken->root);
    } else if (const auto* damaged = std::get_if<StateDamaged>(&event)) {
        storage_.state_damaged(damaged->why);
    } else if (auto* to_peer = std::get_if<RequestToPeer>(&event)) {
        node_.request_state(to_peer->to, std::move(to_peer->request));
    } else if (auto* answer = std::get_if<AnswerPeer>(&event)) {
        const consensus::ReplicaIndex requester = answer->to;
        in_turn_of(requester, [this, served = std::move(*answer)]() mutable {
            storage_.state_served(served.to, std::move(served.chunk));
        });
    } else if (auto* to_client = std::get_if<AnswerClient>(&event)) {
        const std::optional<Payer> payer = payer_of(to_client->link);
        const CpuTime before = thread_cpu_time();
        admin_.reply(std::move(*to_client));  // It does not wait for a turn, so that no responses pile up.
        if (payer) {
            scheduler_.charge(*payer, thread_cpu_time() - before);
        }
    } else if (auto* whole = std::get_if<StateRebuilt>(&event)) {
        if (experiments_) {
            experiments_->observations().follow_node();
        }
        storage_.state_rebuilt(std::move(*whole));
    }
}

// ---- Time and batches

void Replica::on_tick() {
    begin_input();
    ticker_.run_due();
    if (const auto now = std::chrono::steady_clock::now(); now >= next_look_) {
        next_look_ = now + slow_look_every;
        storage_.poll();
        pending_writes_.expire(now);
        waiting_reads_.clear();
        watch_progress();
        ticker_.rest_if_quiet(clients_.stats().frames_in);
        clients_.bound_memory();
        transition_.poll();
    }
    relieve_pressure();
    flush();
}

void Replica::begin_input(bool is_read) {
    batch_.has_only_reads = batch_.has_only_reads && is_read;
    if (std::exchange(batch_.open, true)) {
        return;
    }
    batch_.turns_left = std::min(2 * (peers_up_.size() + clients_.connections() + other_sources), turns_max);
    node_.clock(clock_.now_ms());
    if (ticker_.is_resting()) {
        batch_.has_only_reads = false;
        ticker_.run_due();  // The skipped ticks must precede the new input.
    }
}

// Inputs that are ready together form one batch (rule N8). Under load some input is always ready, so a batch is limited
// to about two turns per connection.
bool Replica::run_loop_once() {
    if (loop_.stopped()) {
        return false;
    }
    if (!batch_.open) {
        loop_.run_one();
    } else if (!take_one(batch_.turns_left) || loop_.poll_one() == 0) {
        if (const auto deadline = awaited_.wait_until(std::chrono::steady_clock::now())) {
            loop_.run_one_until(*deadline);
        } else {
            end_batch();
        }
    }
    return true;
}

void Replica::run_loop() {
    workers_.log_writer.stand_in_with([this] { return run_loop_once(); });
    while (run_loop_once()) {
    }
}

void Replica::end_batch() {
    const bool has_only_reads = std::exchange(batch_, {}).has_only_reads;
    if (stopping_) {
        return;
    }
    if (!has_only_reads) {
        ending_batch_ = true;
        node_.end_of_batch();
        ending_batch_ = false;
    }
    flush();
    write_here();  // If it blocks, another thread runs the loop meanwhile.
    if (!stopping_) {
        transition_.end_epoch_if_over();
    }
}

void Replica::write_here() {
    if (to_write_here_.empty()) {
        return;
    }
    std::vector<consensus::Persist> group = std::exchange(to_write_here_, {});
    const consensus::PersistId id = group.back().id;
    const LogWriter::Inline result = workers_.log_writer.write_here(group);
    if (result == LogWriter::Inline::refused) {
        to_write_here_ = std::move(group);
        hand_over_writes();
    }
    if (result != LogWriter::Inline::written) {
        return;
    }
    stage_times_.persisted(id);
    begin_input();
    if (ticker_.is_due()) {
        // Inputs that arrived during the write have not been seen yet, so this tick correctly finds the block still
        // waiting for a quorum (see Unanimity).
        ticker_.run_due();
        node_.end_of_batch();
    }
    node_.persisted(id);
    flush();
    workers_.log_writer.prepare_here();
}

void Replica::take_executed() {
    executed_here_ = false;
    std::vector<ExecutorResult> results = workers_.executor_results.take();
    if (results.empty() || stopping_) {
        return;
    }
    begin_input(
        std::ranges::all_of(results, [](const auto& result) { return std::holds_alternative<ReadDone>(result); }));
    for (ExecutorResult& result : results) {
        on_executor_result(std::move(result));
    }
}

void Replica::flush() {
    while (executed_here_) {
        take_executed();
    }
    if (experiments_) {
        experiments_->trace().reached(node_.executed_height(), monotonic_us());
    }
    peers_.flush();
    clients_.flush();
    stage_times_.answered();
}

void Replica::relieve_pressure() {
    const Overload now = workers_.overload(overload_);
    if (now.clients != overload_.clients) {
        clients_.pause_all(now.clients);
    }
    if (now.peers != overload_.peers) {
        peers_.pause_all(now.peers);
    }
    overload_ = now;
}

}  // namespace loyal::replica
