#include "kvstore/state/block_executor.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/elapsed_time.h"
#include "crypto/canonical.h"
#include "kvstore/operation/envelope_cost.h"
#include "kvstore/operation/long_keys.h"
#include "kvstore/tables/upkeep_records.h"

namespace loyal::kvstore {

namespace {

using consensus::Seq;

constexpr std::size_t envelope_result_bytes_max = limits::range_bytes_max + 64;
// Half of what a block's responses may hold (operation_applier.cpp), so that one client cannot crowd out the others.
constexpr std::size_t client_result_bytes_max = 2 * envelope_result_bytes_max;

// Returns the outcome as the session caches it. A small result is kept whole; a large transaction result is cut down to
// which branches were taken.
Outcome remembered(Outcome outcome, bool repeatable) {
    if (!repeatable && outcome.result.size() > limits::result_inline_bytes_max) {
        outcome.result.resize(bytes_before_parts(outcome.result));
    }
    return outcome;
}

// Returns true if `feature_version` and the state format support all the operations. An earlier release cannot decode
// newer operations or long keys, so every replica must treat them as malformed.
bool are_known(const std::vector<EncodedOperation>& operations, std::uint8_t feature_version,
               consensus::StateFormat format) {
    return std::ranges::all_of(operations, [&](const EncodedOperation& each) {
        return (feature_version == consensus::feature_version_newest ||
                feature_version_of(each.operation) <= feature_version) &&
               (format == consensus::StateFormat::tree || !has_long_key(each.operation));
    });
}

// Returns the work units for copying all client records.
std::uint64_t copy_units(const ClientDirectory& clients) {
    std::uint64_t records = clients.all().size();
    std::uint64_t bytes = 0;
    for (const auto& [id, client] : clients.all()) {
        records += client.grants.size();
        for (const Grant& grant : client.grants) {
            bytes += grant.prefix.size();
        }
    }
    return records + bytes / price::result_bytes_per_unit;
}

}  // namespace

struct BlockExecutor::Submission {
    const consensus::Envelope& envelope;
    SessionKey key;
    Caller caller;
    // The decoded operations, or nullopt if they are malformed.
    std::optional<std::vector<EncodedOperation>> operations;
    ExecutedWindow* session = nullptr;  // in the active generation
    bool expired = false;
    bool beyond = false;
    bool is_repeated = false;  // True if the current operation's outcome came from the session's cache.
    bool has_retried_query = false;
    std::uint64_t work_units = 0;
    bool has_deferred = false;  // Once a write is deferred, the later writes are deferred too, which keeps their order.

    [[nodiscard]] bool is_query_at(std::size_t index) const {
        return operations && is_query((*operations)[index].operation);
    }
    [[nodiscard]] bool timely() const { return !expired && !beyond; }
    // Returns the lowest unacknowledged sequence number of the session, or of the one that this envelope would open.
    [[nodiscard]] Seq low() const { return session != nullptr ? session->low() : timely() ? envelope.ack_low : Seq(0); }
};

BlockExecutor::BlockExecutor(const Context& context, const consensus::Block& block)
    : context_(context),
      block_(block),
      view_(context.engine, context.overlay),
      writer_(view_, context.overlay, context.live, block.header.feature_version, context.changes),
      governor_(context.charter, context.live.governance, writer_),
      applier_(writer_, governor_, context.history_revisions,
               context.rules.lease_margin_ms(block.header.feature_version)),
      budget_(context.work_limits) {
    StateMeta& meta = context_.live.meta;
    const consensus::Hlc parent = meta.hlc;
    meta.hlc = block.header.hlc;
    meta.height = block.header.height;
    meta.block = block.id;
    const std::uint64_t step = consensus::gap_ms_between(parent, meta.hlc);
    const consensus::GapMark mark = consensus::gap_mark_of(parent, meta.hlc, block.header.feature_version);
    const bool skips_gaps = block.header.feature_version >= consensus::feature_version_clock_steps;
    const bool states_time = block.header.feature_version >= consensus::feature_version_elapsed_time;
    const std::uint64_t elapsed_ms = consensus::stated_elapsed_ms(parent, meta.hlc);
    if (states_time) {
        meta.lease_clock_ms += elapsed_ms;
    } else if (mark != consensus::GapMark::none) {
        meta.lease_clock_ms += mark == consensus::GapMark::witnessed ? step : 0;
    } else if (!skips_gaps || step <= counted_gap_ms_max || !context_.live.leases.next()) {
        meta.lease_clock_ms += std::min(step, limits::lease_step_ms_max);
    }
    governor_.begin_block();
    if (states_time) {
        pass_retention_time(parent, elapsed_ms);
    } else if (skips_gaps) {
        context_.live.ledger.pass_gap(parent, meta.hlc, mark);
    }
    if (writer_.limits_organizations() && governor_.policy() != nullptr) {
        context_.live.ledger.enable_guest_limits(*governor_.policy());
    }
    context_.live.ledger.release(meta.hlc, meta.discarded());
    std::size_t operations = 0;
    for (const consensus::Envelope& envelope : block.envelopes) {
        operations += envelope.count;
    }
    executed_.reserve(std::min(operations, limits::block_ops_max));
}

void BlockExecutor::pass_retention_time(consensus::Hlc parent, std::uint64_t elapsed_ms) {
    LiveState& live = context_.live;
    std::optional<std::uint64_t> lead_ms;
    if (live.ledger.retention_ms() > 0 && parent != consensus::Hlc()) {
        const std::uint64_t parents_lead_ms = parent.wall_ms() - (live.meta.lease_clock_ms - elapsed_ms);
        lead_ms = live.ledger.pass_time(live.meta.hlc, live.meta.lease_clock_ms,
                                        live.timestamp_lead_ms.value_or(parents_lead_ms));
    }
    if (std::exchange(live.timestamp_lead_ms, lead_ms) == lead_ms) {
        return;
    }
    const Bytes key = upkeep_key(Upkeep::timestamp_lead);
    if (lead_ms) {
        writer_.put(StateTable::lease_items, key, crypto::CanonicalWriter().number(*lead_ms).take());
    } else {
        writer_.erase(StateTable::lease_items, key);
    }
}

// A cluster that cannot execute proposals gets no lock idle time, because it could not change it.
Result<void> BlockExecutor::begin() {
    const bool is_new = block_.header.height.value == 1 && writer_.reclaims_locks();
    return is_new && writer_.has_seals() && governor_.has_configuration() ? writer_.free_locks().set_default(writer_)
                                                                          : Result<void>();
}

Outcome BlockExecutor::outcome_of(Seq seq, Status status, Bytes result) const {
    const consensus::Header& header = block_.header;
    return {seq, header.height, header.view, header.hlc, context_.live.meta.revision, status, std::move(result)};
}

Result<Replies> BlockExecutor::execute(const consensus::Envelope& envelope) {
    Replies replies{envelope.client, envelope.session, {}};
    replies.envelope = envelope.digest;
    if (const auto ready = ready_in(envelope);
        ready && block_.header.feature_version >= consensus::feature_version_members) {
        governor_.take_ready(envelope, *ready);
        return replies;
    }
    replies.outcomes.reserve(envelope.count);
    if (context_.live.clients.find(envelope.client) == nullptr) {
        for (std::uint16_t i = 0; i < envelope.count; ++i) {
            replies.outcomes.push_back(outcome_of(envelope.seq0.plus(i), Status::denied));
        }
        return replies;
    }
    Submission submission{
        envelope, {envelope.client, envelope.session}, {envelope.client, envelope_result_bytes_max}, {}, nullptr};
    if (auto operations = decode_operations(envelope.operations, envelope.count);
        operations && are_known(*operations, block_.header.feature_version, context_.format)) {
        submission.operations = std::move(*operations);
        // Steps that never run must still be decoded. Only the client pays for that, not the block's budget.
        EnvelopeCost cost;
        for (const EncodedOperation& each : *submission.operations) {
            cost.add(each.operation);
        }
        submission.work_units = cost.steps;
        replies.scans = cost.scans;
    }
    if (context_.rules.horizon) {
        submission.expired = block_.header.hlc > envelope.not_after;
        submission.beyond = beyond_horizon(envelope.not_after, block_.header.hlc);
    }
    submission.session = TRY(find_session(submission.key));
    const std::size_t before = submission.session != nullptr ? submission.session->size() : 0;
    if (submission.session != nullptr && submission.timely()) {
        submission.session->acknowledge(envelope.ack_low);
        touch_session(submission);
    }
    if (block_.header.feature_version >= consensus::feature_version_organization_limits) {
        free_outcomes(submission.key);
    }
    const bool is_signed = context_.charter.fault_model == consensus::FaultModel::byzantine;
    writer_.journal().begin_envelope(is_signed ? &envelope.signature : nullptr);
    const bool had_changed_clients = changed_clients();
    for (std::uint16_t i = 0; i < envelope.count; ++i) {
        const Seq seq = envelope.seq0.plus(i);
        if (seq < submission.low() && seq >= envelope.seq0) {
            continue;  // acknowledged
        }
        auto outcome = TRY(execute_operation(submission, i));
        note_result(submission, i, outcome);
        replies.outcomes.push_back(std::move(outcome));
    }
    if (submission.session != nullptr) {
        context_.overlay.count_session_change(before, submission.session->size());
        touch_session(submission);
    }
    replies.has_retried_query = submission.has_retried_query;
    // Replicas charge for the bytes of an envelope, but a journal can write many times as much.
    replies.work_units = submission.work_units + writer_.journal().end_envelope();
    // A block that changes any client ends with a copy of all clients (ExecutedBlock::clients). The first envelope that
    // causes the copy pays for it. The block's budget is not charged, so results do not depend on this price.
    if (changed_clients() && !had_changed_clients) {
        replies.work_units += copy_units(context_.live.clients);
    }
    return replies;
}

Result<ExecutedWindow*> BlockExecutor::find_session(const SessionKey& key) {
    if (ExecutedWindow* session = context_.overlay.active_session(key); session != nullptr) {
        return session;
    }
    const auto older = TRY(view_.session(key));
    return older == nullptr ? nullptr : &context_.overlay.put_session(key, *older);
}

void BlockExecutor::touch_session(const Submission& submission) {
    context_.live.sessions.touch(submission.key, submission.session->last_executed(), submission.session->size());
    writer_.recount(submission.key.client);
}

void BlockExecutor::evict_session(const SessionKey& key) {
    context_.live.sessions.remove(key);
    context_.overlay.erase_session(key);
    writer_.recount(key.client);
}

// A block can delete more of these records than it adds, so they need no blocks of their own.
void BlockExecutor::reclaim_sessions_and_clients() {
    const std::size_t records_max = 256 + block_.envelopes.size() + executed_.size();
    const SessionDirectory& sessions = context_.live.sessions;
    if (auto readings = context_.live.idle_sessions.take_reading(context_.live.meta, sessions.newest())) {
        writer_.put(StateTable::lease_items, upkeep_key(Upkeep::session_times), std::move(*readings));
    }
    const auto until = context_.live.idle_sessions.cutoff(context_.live.meta);
    // Clients before release 0.3.0 can outlast the horizon (C4), so an upgraded cluster must opt in, as for locks.
    const bool is_enabled = context_.live.free_locks.idle_ms() != 0;
    for (std::size_t i = 0; is_enabled && until && i < records_max; ++i) {
        const auto idle = sessions.idle_since(*until, block_.header.hlc);
        if (!idle) {
            break;
        }
        evict_session(*idle);
    }
    writer_.delete_unused_clients(records_max);
}

bool BlockExecutor::may_remember(const consensus::ClientId& client) const {
    const auto left = writer_.left_for(client);
    return context_.live.sessions.may_remember(client) && (!left || left->outcomes > 0);
}

void BlockExecutor::free_outcomes(const SessionKey& key) {
    constexpr std::size_t evictions_per_envelope_max = 16;
    const SessionDirectory& sessions = context_.live.sessions;
    const consensus::Hlc now = block_.header.hlc;
    for (std::size_t i = 0; i < evictions_per_envelope_max && !may_remember(key.client); ++i) {
        const auto idle = sessions.may_remember(key.client) ? context_.live.holdings.evictable(key, sessions, now)
                                                            : sessions.evictable(key.client, now, key);
        if (!idle) {
            return;
        }
        evict_session(*idle);
    }
}

Status BlockExecutor::refusal_of(const Submission& submission, Seq seq) const {
    if (submission.expired) {
        return Status::expired;
    }
    if (submission.beyond) {
        return Status::beyond_horizon;
    }
    // A number that wrapped around belongs to no window either.
    const bool wrapped = seq < submission.envelope.seq0;
    const bool full = !may_remember(submission.key.client);
    return wrapped || full || beyond_window(submission.low(), seq) ? Status::window : Status::ok;
}

Result<Outcome> BlockExecutor::execute_operation(Submission& submission, std::size_t index) {
    const Seq seq = submission.envelope.seq0.plus(index);
    submission.is_repeated = false;
    if (submission.session != nullptr && context_.rules.dedupe && seq >= submission.envelope.seq0) {
        if (const ExecutedOperation* executed = submission.session->find(seq); executed != nullptr) {
            if (!executed->repeatable) {
                submission.is_repeated = true;
                return ExecutedWindow::outcome_of(seq, *executed);
            }
            // This sequence number was used for a query, so only a query may be executed under it again. A write that
            // reuses the number is rejected every time the envelope is sent.
            if (!submission.is_query_at(index)) {
                return outcome_of(seq, Status::invalid);
            }
            submission.has_retried_query = true;
            auto again = TRY(apply(submission, index));
            return outcome_of(seq, again.status, std::move(again.result));
        }
    }
    if (const Status refusal = refusal_of(submission, seq); refusal != Status::ok) {
        return outcome_of(seq, refusal);
    }
    if ((has_budget() ? submission.has_deferred : writer_.is_full()) && !submission.is_query_at(index)) {
        return outcome_of(seq, Status::no_session);  // the client sends it again, for a later block
    }
    if (submission.session == nullptr) {
        auto opened = TRY(open_session(submission));
        if (opened == nullptr) {
            return outcome_of(seq, Status::no_session);
        }
        submission.session = opened;
    }
    auto applied = TRY(apply(submission, index));
    if (applied.is_deferred()) {
        submission.has_deferred = true;
        return outcome_of(seq, applied.status);
    }
    Outcome outcome = outcome_of(seq, applied.status, std::move(applied.result));
    submission.session->record(remembered(outcome, applied.repeatable), applied.repeatable);
    if (block_.header.feature_version >= consensus::feature_version_lasting_sessions) {
        submission.session->outlast(submission.envelope.not_after, block_.header.hlc);
    }
    return outcome;
}

// Adds an outcome to the block's results. Cached outcomes and malformed operations get no leaf in the result tree.
void BlockExecutor::note_result(const Submission& submission, std::size_t index, const Outcome& outcome) {
    if (submission.is_repeated || !submission.operations) {
        return;
    }
    const consensus::Envelope& envelope = submission.envelope;
    const ByteView operation = (*submission.operations)[index].bytes;
    if (hashes_results()) {
        leaves_.push_back(result_leaf(envelope.client, envelope.session, operation, outcome));
    }
    executed_.push_back({envelope.client, envelope.session, operation, 1, 0, outcome});
}

std::vector<ExecutedOperationRef> BlockExecutor::take_results() {
    if (executed_.size() < executed_.capacity() / 2) {
        executed_.shrink_to_fit();  // The results stay in memory for a long time.
    }
    return std::move(executed_);
}

crypto::Digest BlockExecutor::take_results_root() {
    return hashes_results() ? ResultTree(std::move(leaves_)).root() : crypto::Digest{};
}

Result<ExecutedWindow*> BlockExecutor::open_session(Submission& submission) {
    const SessionDirectory& directory = context_.live.sessions;
    const bool has_room = directory.has_room(submission.key.client);
    if (const auto left = writer_.left_for(submission.key.client); !has_room || (left && left->sessions == 0)) {
        const auto idle = has_room ? context_.live.holdings.evictable(submission.key, directory, block_.header.hlc)
                                   : directory.evictable(submission.key.client, block_.header.hlc);
        if (!idle) {
            return nullptr;
        }
        evict_session(*idle);
    }
    ExecutedWindow session;
    session.acknowledge(submission.envelope.ack_low);
    return &context_.overlay.put_session(submission.key, std::move(session));
}

Result<Applied> BlockExecutor::apply(Submission& submission, std::size_t index) {
    if (!submission.operations) {
        return Applied{Status::invalid, {}, false};
    }
    const Operation& operation = (*submission.operations)[index].operation;
    // Look the client up for each operation, because an earlier operation may have changed its record.
    const ClientRecord* client = context_.live.clients.find(submission.key.client);
    if (client == nullptr || !allows(*client, operation, writer_.feature_version())) {
        return Applied{Status::denied, {}, false};
    }
    writer_.begin_operation(client, submission.key.client);
    return has_budget() ? apply_within_budget(submission, *client, operation)
                        : applier_.apply(submission.caller, operation);
}

Result<Applied> BlockExecutor::apply_within_budget(Submission& submission, const ClientRecord& client,
                                                   const Operation& operation) {
    BlockBudget::Account& account =
        budget_.account_of(submission.key.client, client, operation, writer_.feature_version());
    const bool only_reads = is_query(operation);
    const bool into_full_block = !only_reads && !account.is_administrative && writer_.is_full();
    const std::size_t replaced_before = writer_.replaced_bytes();
    WorkMeter& meter = view_.meter();
    meter.start(budget_.allowance(account, into_full_block));
    std::size_t& result_bytes_left = submission.caller.result_bytes_left;
    const std::size_t share = account.is_administrative ? envelope_result_bytes_max : client_result_bytes_max;
    result_bytes_left = std::min(result_bytes_left, share - account.result_bytes);
    const std::size_t result_bytes_before = result_bytes_left;
    Applied applied{only_reads ? Status::too_large : Status::no_session, {}, only_reads};
    if (!meter.is_spent()) {
        applied = TRY(applier_.apply(submission.caller, operation));
    }
    account.result_bytes += result_bytes_before - result_bytes_left;
    submission.work_units += meter.used();
    budget_.charge(account, meter.used(), writer_.replaced_bytes() - replaced_before, into_full_block);
    return applied;
}

// Lease expiry has an allowance of its own, so that operations cannot keep leases from ending.
Result<void> BlockExecutor::finish() {
    if (has_budget()) {
        view_.meter().start({context_.work_limits.operation, true});
    }
    TRY(applier_.end_block());
    writer_.journal().end_block();
    if (block_.header.feature_version >= consensus::feature_version_reclaimed_sessions) {
        reclaim_sessions_and_clients();
    }
    return context_.live.ledger.is_active() ? settle_ledger() : Result<void>();
}

Result<void> BlockExecutor::settle_ledger() {
    constexpr std::uint64_t units_per_counted_record = 100;  // Keeps the count to a small part of a block's work.
    StorageLedger& ledger = context_.live.ledger;
    ledger.release(block_.header.hlc, context_.live.meta.discarded());
    TRY(ledger.count(view_, context_.live.journals,
                     std::max<std::uint64_t>(context_.work_limits.operation / units_per_counted_record, 1)));
    if (auto encoded = ledger.take_changed()) {
        writer_.put(StateTable::meta, view_of(ledger_key), std::move(*encoded));
    }
    return {};
}

crypto::Digest effects_digest(const std::vector<Replies>& replies) {
    crypto::CanonicalWriter out(replies.size() * 64);
    for (const Replies& reply : replies) {
        out.raw(reply.client.bytes).number(reply.session.value);
        out.number(static_cast<std::uint16_t>(reply.outcomes.size()));
        for (const Outcome& outcome : reply.outcomes) {
            out.numbers(outcome.seq.value, std::to_underlying(outcome.status), outcome.revision.value);
            out.digest(outcome.result.empty() ? crypto::Digest{} : crypto::digest_of("result", outcome.result));
        }
    }
    return crypto::digest_of("effects", out.view());
}

}  // namespace loyal::kvstore
