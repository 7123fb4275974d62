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
constexpr std::size_t short_write_bytes = 4096;

// A block with at most one envelope means that the load is low, so the event loop can afford to wait for the write.
bool is_short(const consensus::Persist& persist) {
    return persist.records.size() <= short_write_records &&
           std::all_of(persist.records.begin(), persist.records.end(), [](const consensus::LogRecord& record) {
               const auto* written = std::get_if<consensus::BlockRecord>(&record);
               return written == nullptr ||
                      (written->block->envelopes.size() <= 1 && written->block->body->size() <= short_write_bytes);
           });
}

}  // namespace

void Replica::send(consensus::ReplicaId to, const OutgoingFrame& frame) {
    if (std::holds_alternative<consensus::Blocks>(frame.message())) {
        answers_.queued(to, frame.bytes());
    }
    transport_.send(to, frame);
}

std::size_t Replica::proposal_backlog(consensus::ReplicaId to) {
    const Link* link = peers_.link_of(to);
    return link == nullptr ? 0 : link->outbound_proposal_bytes();
}

void Replica::limit_proposals(consensus::ReplicaId to, std::optional<std::size_t> bytes) {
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

// A backup replica's event loop can afford an occasional slow sync, because the others still form a quorum. A blocked
// primary would stall all writes, and its own write starts earlier anyway.
bool Replica::may_write_here(const consensus::Persist& persist) const {
    const bool leads = node_.standing().primary == self_;
    const bool disk_is_slowed = data_.disk_faults && data_.disk_faults->slow_ms() > 0;
    return ending_batch_ && to_write_here_.empty() && !leads && !disk_is_slowed && is_short(persist) &&
           takes(FastPath::work_on_loop);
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

// Precondition: the executor exists.
void Replica::give_executor(ExecutorTask task) {
    std::size_t& left = std::holds_alternative<ReadTask>(task) ? batch_.lookups_left : batch_.tasks_left;
    if (left > 0 && workers_.executor->run_here(task)) {
        --left;
        executed_here_ = true;  // flush() collects the results, so that the node is not reentered.
    } else {
        workers_.executor->submit(std::move(task));
    }
}

void Replica::execute(consensus::BlockPtr block) {
    if (workers_.executor) {  // Without one the state is lost, and the restarted core will submit the block again.
        stage_times_.ordered(*block);
        give_executor(ExecuteTask{std::move(block), node_.watches().wanted()});
    }
}

void Replica::admit(LinkId link, crypto::Verified<consensus::Envelope> envelope) {
    if (!workers_.executor) {
        workers_.executor_results.push(
            AdmitDone{link, std::move(envelope), fail(Errc::unavailable, "this replica is recovering its state")});
        return;
    }
    give_executor(AdmitTask{link, std::move(envelope)});
}

void Replica::read(LinkId link, wire::Read request, consensus::Height lock) {
    const consensus::ClientId* client = clients_.client_of(link);
    if (client == nullptr) {
        return;  // closed meanwhile
    }
    if (!workers_.executor || workers_.executor->waiting() > limits::pending_reads_max) {
        const char* why = workers_.executor ? "too many reads are queued on this replica; try again"
                                            : "this replica is recovering its state";
        workers_.executor_results.push(ReadDone{link, std::move(request), lock, fail(Errc::unavailable, why)});
        return;
    }
    give_executor(ReadTask{link, *client, std::move(request), lock});
}

void Replica::read_changes(LinkId link, std::uint64_t ticket, kvstore::ChangeQuery query) {
    const consensus::ClientId* client = clients_.client_of(link);
    if (client == nullptr || !workers_.executor || workers_.executor->waiting() > limits::pending_reads_max) {
        workers_.executor_results.push(
            ChangesDone{ticket, fail(Errc::unavailable, "this replica cannot read the history at the moment"), {}});
        return;
    }
    workers_.executor->submit(ChangesTask{*client, ticket, std::move(query)});
}

std::size_t Replica::client_backlog(LinkId link) {
    const Link* target = clients_.find(link);
    return target == nullptr ? 0 : target->outbound_bytes();
}

void Replica::serve_committed(const consensus::ServeCommitted& request) {
    if (answers_.begin(request)) {
        workers_.background.submit(request);
    }
}

void Replica::stable(const consensus::Stable& checkpoint) {
    storage_.stable(checkpoint.checkpoint.height);
}

void Replica::fetch_state(const consensus::FetchState& target) {
    workers_.background.submit(target);
}

void Replica::serve_state(consensus::ReplicaId to, consensus::StateRequest request) {
    storage_.serve_state(to, std::move(request));
}

void Replica::state_chunk(consensus::ReplicaId from, consensus::StateChunk chunk) {
    workers_.background.submit(TakeChunk{from, std::move(chunk)});
}

std::uint64_t Replica::wall_us() {
    return clock_.now_us();
}

void Replica::log(const std::string& text) {
    spdlog::info("event=note text=\"{}\"", text);
}

void Replica::accuse(const consensus::Accuse& accusation) {
    evidence_.add(accusation.evidence);
}

}  // namespace loyal::replica
