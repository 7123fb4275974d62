// The output side of Replica: implements NodePort by passing the node's requests to sockets and worker threads.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "base/fast_paths.h"
#include "base/limits.h"
#include "replica/replica.h"
#include "wire/codec.h"

namespace loyal::replica {
namespace {

constexpr std::size_t short_write_records = 4;
constexpr std::size_t short_write_bytes = 8192;
// Estimates that are reserved until a task is finished, and then replaced by its measured time.
constexpr std::chrono::microseconds lookup_cost{10}, scan_cost{500};
// One block can release the reads that a party has parked for seconds. Those beyond this much estimated work are
// refused.
constexpr std::chrono::milliseconds released_reads_max{500};
// What a relay costs this replica and the primary. The primary cannot charge the client, because a faulty peer could
// then run up a correct client's debt with copies.
constexpr CpuTime relay_cost{150'000};

// Returns how many times as long this CPU takes to verify a signature as rule T7 assumes, or 1 if it is faster.
double cpu_slowdown() {
    constexpr std::chrono::duration<double, std::micro> assumed{60};
    const crypto::Identity signer = crypto::Identity::from_seed({});
    const crypto::Signature signature = signer.sign({});
    CpuTime fastest = CpuTime::max();
    for (int i = 0; i < 8; ++i) {
        const CpuTime before = thread_cpu_time();
        (void)crypto::Ed25519Verifier().verify(signer.public_key(), {}, signature);
        fastest = std::min(fastest, thread_cpu_time() - before);
    }
    return std::max(1.0, fastest / assumed);
}

// A Byzantine primary can order a client's envelope again and again, which must not keep that client resting.
bool is_first_execution(const kvstore::Replies& replies, consensus::Height height) {
    return !replies.has_retried_query &&
           std::ranges::any_of(replies.outcomes, [height](const kvstore::Outcome& outcome) {
               return outcome.height == height &&
                      (outcome.status == kvstore::Status::ok || outcome.status == kvstore::Status::too_large);
           });
}

// A block with at most one envelope means that the load is low, so the event loop can afford to wait for the write.
bool is_short(const consensus::Persist& persist) {
    return persist.records.size() <= short_write_records &&
           std::ranges::all_of(persist.records, [](const consensus::LogRecord& record) {
               const auto* written = std::get_if<consensus::BlockRecord>(&record);
               return written == nullptr ||
                      (written->block->envelopes.size() <= 1 && written->block->body->size() <= short_write_bytes);
           });
}

}  // namespace

void Replica::send(consensus::ReplicaIndex to, const OutgoingFrame& frame) {
    if (const auto* relay = std::get_if<consensus::Relay>(&frame.message())) {
        charge_client(relay->envelope.client, 0, relay_cost);
    }
    transport_.send(to, frame);
}

std::size_t Replica::backlog(consensus::ReplicaIndex to, wire::SendClass send_class) {
    const Link* link = peers_.link_of(to);
    return link == nullptr ? 0 : link->outbound_bytes_of(send_class);
}

void Replica::limit_proposals(consensus::ReplicaIndex to, std::optional<std::size_t> bytes) {
    peers_.limit_proposals(to, bytes);
}

void Replica::to_client(LinkId link, const wire::ReplicaMessage& message) {
    transport_.send(link, message);
}

// These frames bypass the transport, so they are omitted while an injected fault may have to change or delay them. The
// node repeats them once the client is authenticated.
std::vector<Bytes> Replica::early_greeting() const {
    std::vector<Bytes> frames;
    if (!experiments_ || experiments_->in_force() == "none") {
        for (const wire::ReplicaMessage& message : node_.client_greeting()) {
            frames.push_back(wire::encode(message));
        }
    }
    return frames;
}

// Clients take a quorum's rejection of their key for its removal (C6). A member that has lost its state knows only the
// clients of cluster.toml, and one that has restarted may not have executed all blocks that it voted for.
bool Replica::knows_current_clients() const {
    const consensus::Core& core = node_.core();
    const bool has_caught_up = node_.executed_height() >= data_.recovered.voting.prep.block.height ||
                               core.is_executed(core.read_target().block);
    return node_.state().is_non_voter() || (core.serving() && has_caught_up);
}

// A backup replica's event loop can afford an occasional slow sync, because the others still form a quorum. A blocked
// primary would stall all writes, and its own write starts earlier anyway.
bool Replica::may_write_here(const consensus::Persist& persist) const {
    const bool leads = node_.state().primary == self_;
    return ending_batch_ && to_write_here_.empty() && !leads && is_short(persist) && takes(FastPath::work_on_loop);
}

void Replica::persist(consensus::Persist persist) {
    stage_times_.persisting(persist.id);
    if (may_write_here(persist)) {
        to_write_here_.push_back(std::move(persist));
        return;
    }
    hand_over_writes();
    workers_.log_writer.write(std::move(persist));
}

void Replica::hand_over_writes() {
    for (consensus::Persist& persist : std::exchange(to_write_here_, {})) {
        workers_.log_writer.write(std::move(persist));
    }
}

std::optional<Payer> Replica::payer_of(LinkId link) {
    if (const auto peer = relayed_by(link)) {
        return scheduler_.payer(relays_of(*peer));
    }
    const Link* from = clients_.find(link);
    return from == nullptr ? std::nullopt : std::optional(from->payer());
}

ChargePtr Replica::charge(LinkId link, std::size_t bytes, CpuTime estimate) {
    std::optional<Payer> payer = payer_of(link);
    return payer ? std::make_shared<const Charge>(*payer, bytes, payer->account->estimate(estimate)) : nullptr;
}

ChargePtr Replica::charge_peer(consensus::ReplicaIndex peer, CpuTime estimate) {
    const Payer payer = scheduler_.payer(consensus::Principal::member(peer));
    return std::make_shared<const Charge>(payer, 0, payer.account->estimate(estimate));
}

// A relayed envelope is charged in advance, unless its client has sent it too. The pool bounds how many are pending.
bool Replica::count_pending(LinkId link, const consensus::Envelope& envelope, bool scans) {
    if (link == from_pool || pending_writes_.contains(envelope)) {
        return true;
    }
    // A client pays even if it has closed its connection meanwhile.
    const Payer payer = relayed_by(link) ? *payer_of(link) : scheduler_.payer(principal_of(envelope.client));
    const std::size_t bytes = envelope.bytes.size();
    if (relayed_by(link)) {
        payer.account->spend(envelope_cost + operation_cost * envelope.count +
                             envelope_byte_cost * static_cast<std::int64_t>(bytes));
    } else if (!pending_writes_.add(envelope, payer, estimated_write(*payer.account, envelope.count, bytes), scans)) {
        throttled(payer.principal, consensus::Resource::writes);
        return false;
    }
    return true;
}

void Replica::charge_client(const consensus::ClientId& client, std::size_t operations, CpuTime time) {
    if (clients_.clients().find(client) != nullptr) {
        const Payer payer = scheduler_.payer(principal_of(client));
        payer.account->requests += operations;
        payer.account->costliest_write = std::max(payer.account->costliest_write, time);
        payer.account->spend(time);
    }
}

void Replica::charge_clients(const kvstore::ExecutedBlock& block) {
    for (const kvstore::Replies& replies : block.replies) {
        const CpuTime cost = envelope_cost + work_unit_cost * static_cast<std::int64_t>(replies.work_units);
        const bool was_pending =
            !replies.outcomes.empty() &&
            pending_writes_.executed(replies.client, replies.session, replies.outcomes.back().seq, replies.envelope);
        charge_client(replies.client, replies.outcomes.size(), cost);
        if (replies.scans && is_first_execution(replies, block.height)) {
            PendingWrites::rest_after(*scheduler_.payer(principal_of(replies.client)).account, cost);
        } else if (replies.scans && was_pending) {
            PendingWrites::rest_alone_after(*scheduler_.payer(principal_of(replies.client)).account, cost,
                                            membership_.quorum().n);
        }
    }
}

// Precondition: the executor exists.
bool Replica::execute_here(ExecutorTask& task) {
    std::size_t& left = std::holds_alternative<ReadTask>(task) ? batch_.lookups_left : batch_.tasks_left;
    if (left == 0 || !workers_.executor->run_here(task)) {
        return false;
    }
    --left;
    executed_here_ = true;  // flush() collects the results, so that the node is not reentered.
    return true;
}

void Replica::execute(consensus::BlockPtr block) {
    if (!workers_.executor) {
        return;  // The state is lost, and the restarted core will submit the block again.
    }
    stage_times_.ordered(*block);
    if (experiments_) {
        experiments_->observations().committed(*block);
    }
    for (const consensus::Envelope& envelope : block->envelopes) {
        if (envelope.bytes.size() > envelope_cost_bytes) {
            charge_client(envelope.client, 0, envelope_byte_cost * static_cast<std::int64_t>(envelope.bytes.size()));
        }
    }
    const kvstore::Changes changes = experiments_ ? kvstore::Changes::listed : node_.watches().wanted();
    if (ExecutorTask task = ExecuteTask{std::move(block), changes}; !execute_here(task)) {
        workers_.executor->submit(std::move(task));
    }
}

void Replica::admit(LinkId link, crypto::Verified<consensus::Envelope> envelope) {
    if (!workers_.executor) {
        workers_.executor_results.push(AdmitDone{link, std::move(envelope), std::unexpected(recovering_error())});
        return;
    }
    const std::size_t operations = envelope->count, bytes = envelope->bytes.size();
    // One tick repeats the checks of many pooled envelopes, outside the turn of any party.
    if (ExecutorTask task = AdmitTask{link, std::move(envelope)}; link == from_pool || !execute_here(task)) {
        const std::optional<Payer> client = clients_.client_of(link) != nullptr ? payer_of(link) : std::nullopt;
        const CpuTime write = client ? estimated_write(*client->account, operations, bytes) : CpuTime();
        std::get<AdmitTask>(task).charge = charge(link, bytes, std::max<CpuTime>(lookup_cost, write));
        workers_.executor->submit(std::move(task));
    }
}

CpuTime Replica::usual_cost_of(const wire::Read& request) {
    const auto* range = std::get_if<kvstore::Range>(&request.query);
    return range != nullptr && !range->end ? lookup_cost : scan_cost;
}

void Replica::read(LinkId link, wire::Read request, consensus::Height lock) {
    const consensus::ClientId* client = clients_.client_of(link);
    if (client == nullptr) {
        return;  // closed meanwhile
    }
    if (!workers_.executor) {
        workers_.executor_results.push(ReadDone{link, std::move(request), lock, std::unexpected(recovering_error())});
        return;
    }
    if (ExecutorTask task = ReadTask{link, *client, std::move(request), lock}; !execute_here(task)) {
        auto& queued = std::get<ReadTask>(task);
        if (const Payer& payer = clients_.find(link)->payer();
            CpuTime(payer.account->own.estimated_ns) > released_reads_max) {
            throttled(payer.principal, consensus::Resource::reads);
            workers_.executor_results.push(ReadDone{
                link, std::move(queued.request), lock,
                fail(Errc::unavailable, "this client or its organization has too many reads queued; try again")});
            return;
        }
        queued.connection = clients_.find(link)->weak_from_this();
        queued.gives_way = node_.state().primary == self_ && membership_.quorum().fb > 0;
        const CpuTime cost = usual_cost_of(queued.request);
        queued.charge =
            charge(link, cost == lookup_cost ? 0 : kvstore::encode_query(queued.request.query).size(), cost);
        workers_.executor->submit(std::move(task));
    }
}

// The pages must be handled in one order with the executed blocks, so they cannot wait for a turn. The read waits
// instead. Otherwise each page would start the next read at once, and a party's pages could fill the event loop.
void Replica::read_changes(LinkId link, std::uint64_t ticket, kvstore::ChangeQuery query) {
    auto read = [this, link, ticket, query = std::move(query)]() mutable {
        const consensus::ClientId* client = clients_.client_of(link);
        if (client == nullptr || !workers_.executor) {
            workers_.executor_results.push(
                ChangesDone{ticket, fail(Errc::unavailable, "this replica cannot read the history at the moment"), {}});
            return;
        }
        workers_.executor->submit(ChangesTask{*client, ticket, std::move(query), charge(link, 0, lookup_cost)});
    };
    if (const Link* target = clients_.find(link)) {
        constexpr CpuTime page_cost = std::chrono::microseconds(250);  // An estimate for a full page.
        return scheduler_.post_with_later_work(target->payer(), page_cost, std::move(read));
    }
    read();
}

std::size_t Replica::client_backlog(LinkId link) {
    const Link* target = clients_.find(link);
    return target == nullptr ? 0 : target->outbound_bytes();
}

bool Replica::has_long_queue(LinkId link) {
    Link* target = clients_.find(link);
    return target != nullptr && target->has_long_queue();
}

bool Replica::may_send_events(LinkId link) {
    const Link* target = clients_.find(link);
    return target == nullptr || (target->can_queue_large_frame() && !scheduler_.is_in_debt(target->payer()));
}

bool Replica::has_space_for_events(LinkId link) {
    const Link* target = clients_.find(link);
    return target == nullptr || target->can_queue_large_frame();
}

void Replica::serve_committed(const consensus::ServeCommitted& request) {
    workers_.background.submit(request, charge_peer(request.to, scan_cost));
}

void Replica::stable(const consensus::Stable& checkpoint) {
    storage_.stable(checkpoint.checkpoint.height);
}

void Replica::fetch_state(const consensus::FetchState& target) {
    workers_.background.submit(target);
}

void Replica::serve_state(consensus::ReplicaIndex to, consensus::StateRequest request) {
    storage_.serve_state(to, std::move(request));
}

void Replica::state_chunk(consensus::ReplicaIndex from, consensus::StateChunk chunk) {
    workers_.background.submit(TakeChunk{from, std::move(chunk)}, charge_peer(from, lookup_cost));
}

std::uint64_t Replica::wall_us() {
    return clock_.now_us();
}

// A time service slews CLOCK_MONOTONIC together with the wall clock, and chrony by as much as 8 %.
std::uint64_t Replica::unslewed_us() {
    timespec now{};
    ::clock_gettime(CLOCK_MONOTONIC_RAW, &now);
    return static_cast<std::uint64_t>(now.tv_sec * 1'000'000 + now.tv_nsec / 1'000);
}

std::uint64_t Replica::slowdown_percent() {
    static const double of_cpu = cpu_slowdown();
    return static_cast<std::uint64_t>(100 * of_cpu * scheduler_.contention());
}

void Replica::log(const std::string& text) {
    spdlog::info("event=note text=\"{}\"", text);
}

void Replica::accuse(const consensus::Accuse& accusation) {
    evidence_.add(accusation.evidence);
    if (experiments_) {
        experiments_->observations().reacted(ObservationLog::Reaction::evidence, accusation.evidence.culprit,
                                             consensus::explanation_of(accusation.evidence.kind));
    }
}

}  // namespace loyal::replica
