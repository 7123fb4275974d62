#include "client/session_writes.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "client/long_keys.h"
#include "crypto/canonical.h"
#include "kvstore/operation/limit_errors.h"
#include "kvstore/operation/one_of.h"
#include "kvstore/operation/operation_codec.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::client {

using consensus::ReplicaIndex;
using consensus::Seq;
using kvstore::Status;

// ==== Queueing and signing

namespace {

constexpr std::uint64_t horizon_slack_ms = 60'000;
constexpr std::uint64_t horizon_max_ms = limits::session_horizon_ms / 2;
constexpr std::uint64_t sign_again_within_ms = limits::session_horizon_ms / 2;
constexpr std::uint64_t idle_stream_max_ms = limits::session_horizon_ms / 2;
constexpr std::uint64_t disputed_clock_wait_ms = 1'000;
constexpr std::size_t queries_per_envelope_max = 16;
// A session accepts only limits::session_window outstanding operations, so a busy client opens up to this many (W3).
constexpr std::size_t streams_max = 9;

constexpr std::size_t operations_bytes_max = limits::envelope_bytes_max - limits::envelope_overhead_bytes_max;

WriteResult refused_as_invalid(const std::string& why) {
    WriteResult result = not_applied(invalid_prefix + why);
    result.outcome.status = Status::invalid;
    return result;
}

// Returns the same result as the replicas would.
WriteResult refused_as_plaintext(const Bytes& prefix) {
    const kvstore::RuleViolation violation{kvstore::prefix_is_encrypted, prefix};
    WriteResult result = not_applied(violation.text() + "; nothing was sent", true);
    result.outcome.status = Status::denied;
    result.outcome.result = kvstore::encode_violation(violation);
    result.violates_rule = true;
    return result;
}

// Returns the result of an operation that has run out of time, but whose envelope is resent for another operation.
WriteResult still_being_sent(const Deadline& deadline) {
    WriteResult result;
    result.certainty = Certainty::maybe_applied;
    result.timed_out = true;
    result.why =
        "the operation got no result " + deadline.within() + ", and is still being sent together with another one";
    return result;
}

// How a replica without disk space treats an operation.
enum class OnFullDisk : std::uint8_t {
    rejected,
    rejected_in_journal,  // A delete. It would take the keep-alives in the same envelope with it.
    accepted,
};

OnFullDisk on_full_disk(const SubmittedOperation& submitted) {
    using Kind = kvstore::OperationKind;
    if (!submitted.needs_no_space) {
        return OnFullDisk::rejected;
    }
    const auto kind = static_cast<Kind>(submitted.encoded.front());
    const bool may_delete = kind == Kind::erase || kind == Kind::compare_and_set || kind == Kind::txn;
    return may_delete ? OnFullDisk::rejected_in_journal : OnFullDisk::accepted;
}

bool total_bytes_reach(const std::deque<SubmittedOperation>& writes, std::size_t limit) {
    std::size_t bytes = 0;
    return std::ranges::any_of(writes,
                               [&](const SubmittedOperation& each) { return (bytes += each.encoded.size()) >= limit; });
}

}  // namespace

SessionWrites::SessionWrites(const SessionOptions& options, const crypto::Signer* signer, ClusterView& cluster,
                             SessionOutbox& outbox)
    : options_(options),
      signer_(signer),
      cluster_(cluster),
      outbox_(outbox),
      timing_(options, cluster),
      samples_(options, cluster) {
    LOYAL_ASSERT(signer != nullptr || cluster.membership.fault_model == consensus::FaultModel::crash,
                 "envelopes are signed in the byzantine fault model");
    streams_.emplace_back().id = options.session;
}

void SessionWrites::write(kvstore::Operation operation, Deadline deadline, OnWrite done, Order order) {
    if (closed_ || deadline.stop.stop_requested()) {
        outbox_.complete(std::move(done),
                         not_applied(closed_ ? "the session is closed" : "the operation was cancelled"));
        return;
    }
    // Check the limits that every replica enforces. An operation rejected here is definitely not applied.
    if (const auto checked = kvstore::check_operation(operation); !checked) {
        outbox_.complete(std::move(done), refused_as_invalid(checked.error().message));
        return;
    }
    const bool is_query = kvstore::is_query(operation);
    const auto* erase = std::get_if<kvstore::Delete>(&operation);
    const bool may_be_too_large =
        is_query || std::holds_alternative<kvstore::Txn>(operation) || (erase != nullptr && erase->end);
    const bool may_need_no_space = kvstore::takes_no_room(operation);
    const std::uint8_t feature_version = kvstore::feature_version_of(operation);
    const bool alone = kvstore::has_long_key(operation) && !takes_long_keys(cluster_.membership);
    std::vector<kvstore::Operation> one;
    one.push_back(std::move(operation));
    Bytes encoded = kvstore::encode_operations(one);
    if (encoded.size() > operations_bytes_max) {
        outbox_.complete(std::move(done), refused_as_invalid("the operation has " + std::to_string(encoded.size()) +
                                                             " bytes in total; at most " +
                                                             std::to_string(operations_bytes_max) + " are allowed"));
        return;
    }
    const bool needs_no_space = may_need_no_space && encoded.size() <= limits::roomless_bytes_max;
    waiting_.push_back(SubmittedOperation{std::move(encoded), is_query, may_be_too_large, needs_no_space, alone,
                                          cluster_.now_ms(), std::move(deadline), std::move(done), order,
                                          feature_version});
}

// ---- Launching

bool SessionWrites::waits_for_earlier(const SubmittedOperation& submitted) const {
    return submitted.order == Order::after_earlier_puts && in_flight() > 0;
}

PrefixReports::Screening SessionWrites::screen(const SubmittedOperation& submitted) const {
    if (!options_.screens_plaintext || cluster_.encrypted.allows_all() || submitted.is_query) {
        return {.may_send = true};
    }
    const auto decoded = kvstore::decode_operations(submitted.encoded, 1);
    // check_operation() does not notice an enumerator that is out of range. The replicas reject such an operation.
    return decoded ? cluster_.encrypted.screen(decoded->front().operation) : PrefixReports::Screening{.may_send = true};
}

// A client that reaches fewer replicas than a quorum can still write. It first gives the others one retry interval.
bool SessionWrites::request_current_reports() {
    if (cluster_.encrypted.is_current() || is_requesting_reports_ ||
        cluster_.now_ms() < first_connected_ms_ + options_.retry_ms) {
        return false;
    }
    is_requesting_reports_ = true;
    const auto done = [this](const WriteResult& result) {
        is_requesting_reports_ = false;
        if (!result.replicas.empty()) {
            cluster_.encrypted.note_ordered_operation();
        }
    };
    const std::size_t others = waiting_.size();
    write(kvstore::UsageQuery{}, waiting_.front().deadline, done);  // Every client may make this query.
    std::ranges::rotate(waiting_, waiting_.begin() + static_cast<std::ptrdiff_t>(others));
    return true;
}

bool SessionWrites::promote_non_storing() {
    if (cluster_.now_ms() < waiting_.front().submitted_ms + options_.retry_ms) {
        return false;
    }
    const auto other = std::ranges::find_if(waiting_, [this](const SubmittedOperation& submitted) {
        return submitted.needs_no_space && submitted.order == Order::any && screen(submitted).may_send;
    });
    if (other == waiting_.end()) {
        return false;
    }
    std::rotate(waiting_.begin(), other, std::next(other));
    return true;
}

consensus::Seq SessionWrites::Stream::ack_low() const {
    for (const SentEnvelope& envelope : sent) {
        const auto first_open = std::ranges::find_if(envelope.operations, &SentOperation::open);
        if (first_open != envelope.operations.end()) {
            return envelope.seq_of(*first_open);
        }
    }
    return next;
}

// The envelopes of a retired stream may wait until they time out, so they must not hold back new ones.
WriteTiming::InFlight SessionWrites::load() const {
    WriteTiming::InFlight in_flight;
    for (const Stream& stream : streams_) {
        for (const SentEnvelope& envelope : stream.sent) {
            in_flight.envelopes += stream.retired ? 0 : 1;
            in_flight.bytes += stream.retired ? 0 : envelope.encoded.size();
        }
    }
    return in_flight;
}

// A write that must keep its order waits for all earlier envelopes, so each further part would cost a whole latency.
std::size_t SessionWrites::operations_max() const {
    if (std::ranges::contains(waiting_ | std::views::take(limits::envelope_ops_max), Order::after_earlier_puts,
                              &SubmittedOperation::order)) {
        return limits::envelope_ops_max;
    }
    return timing_.envelope_operations_max(in_flight() + waiting_.size());
}

bool SessionWrites::fills_envelope() const {
    return waiting_.size() >= operations_max() || total_bytes_reach(waiting_, timing_.envelope_bytes_target());
}

// Sending needs f+1 connections on which to receive the outcome. Each must have reported the cluster's time, because
// the reports from earlier connections are too low after a pause.
bool SessionWrites::may_launch() const {
    if (count_of(cluster_.connected()) < cluster_.quorum.w || !cluster_.is_view_confirmed() ||
        !cluster_.clock.estimate_ms(cluster_.now_ms())) {
        return false;
    }
    // An envelope signed with a Byzantine replica's low time would soon appear too old to be signed again.
    if (cluster_.now_ms() < waiting_.front().submitted_ms + disputed_clock_wait_ms &&
        cluster_.clock.is_disputed(cluster_.now_ms())) {
        return false;
    }
    // If one replica's disk is full, give the others one retry interval from the first connection to report theirs.
    if (cluster_.full() != 0 && count_of(cluster_.connected()) < cluster_.quorum.n &&
        cluster_.now_ms() < first_connected_ms_ + options_.retry_ms) {
        return false;
    }
    // Large writes wait for the primary here and not in an envelope, from which a canceled one could not be removed.
    const auto primary = cluster_.primary();
    if (!(primary && cluster_.is_connected(*primary)) && cluster_.now_ms() < primary_expected_ms() &&
        total_bytes_reach(waiting_, SentEnvelope::small_bytes_max + 1)) {
        return false;
    }
    return timing_.has_room(load(), cluster_.now_ms() - launched_ms_,
                            cluster_.distances.is_wide_area() && fills_envelope());
}

// A new envelope prevents only the abandoned writes of its own stream from executing later. If several streams have
// such writes, a write that must keep its order could overtake the others.
bool SessionWrites::may_overtake_abandoned(const SubmittedOperation& submitted) const {
    return submitted.order == Order::after_earlier_puts &&
           std::ranges::count_if(streams_, [](const Stream& each) { return !each.retired && each.abandoned; }) > 1;
}

// Returns a stream whose window has room for the next envelope, or null. Streams are reused, because the replicas
// remember only a limited number of sessions and outcomes per client. One with an abandoned write comes first.
SessionWrites::Stream* SessionWrites::choose_stream() {
    const std::size_t count = std::min(waiting_.size(), limits::envelope_ops_max);
    Stream* chosen = nullptr;
    for (Stream& stream : streams_) {
        if (stream.sent.empty() && stream.next.value > 1 && age_ms(stream.last_used) > idle_stream_max_ms) {
            stream.retired = true;  // The replicas may be about to evict this idle session.
        }
        const bool fits_window = stream.next.value - stream.ack_low().value + count <= limits::session_window;
        if (!stream.retired && fits_window && (chosen == nullptr || (stream.abandoned && !chosen->abandoned))) {
            chosen = &stream;
        }
    }
    if (chosen != nullptr) {
        return chosen;
    }
    remove_completed();
    return streams_.size() < streams_max ? &add_stream() : nullptr;
}

// Starts a new session ID, derived from the first one and therefore equally unpredictable.
SessionWrites::Stream& SessionWrites::add_stream() {
    crypto::CanonicalWriter content;
    content.raw(consensus::client_id_of(options_.key).bytes).number(options_.session.value).number(++stream_count_);
    const crypto::Digest digest = crypto::digest_of("session", content.view());
    Stream stream;
    stream.id = consensus::SessionId(crypto::CanonicalReader(digest.view()).number<std::uint64_t>());
    stream.last_used = moment();
    return streams_.emplace_back(std::move(stream));
}

// Fails each queued write for which `is_affected` is true, with the result that `result_of` returns for it.
void SessionWrites::fail_queued(const auto& is_affected, const auto& result_of) {
    if (std::ranges::none_of(waiting_, is_affected)) {
        return;
    }
    for (SubmittedOperation& submitted : std::exchange(waiting_, {})) {
        if (is_affected(submitted)) {
            outbox_.complete(std::move(submitted.done), result_of(submitted));
        } else {
            waiting_.push_back(std::move(submitted));
        }
    }
}

void SessionWrites::launch() {
    if (cluster_.refuses_writes()) {
        const bool deletes_too = cluster_.refuses_deletes();
        const std::string why =
            std::to_string(count_of(cluster_.full())) + " of " + std::to_string(cluster_.quorum.n) +
            " replicas reject writes because too many are out of disk space (disk_full)" +
            (deletes_too ? "" : "; delete keys outside journals or compact the history, which is still allowed");
        fail_queued([&](const SubmittedOperation& each) { return deletes_too || !each.needs_no_space; },
                    [&](const SubmittedOperation&) { return not_applied(why); });
    }
    while (!awaits_resume() && !waiting_.empty() && !waits_for_earlier(waiting_.front()) && may_launch()) {
        Stream* stream = choose_stream();
        if (stream == nullptr) {
            return;
        }
        if (may_overtake_abandoned(waiting_.front())) {
            outbox_.complete(std::move(waiting_.front().done),
                             not_applied("earlier writes timed out and may still be applied after this one"));
            waiting_.pop_front();
        } else if (const auto screening = screen(waiting_.front()); screening.may_send) {
            launch_envelope(*stream, next_batch());
        } else if (screening.refused_for) {
            outbox_.complete(std::move(waiting_.front().done), refused_as_plaintext(*screening.refused_for));
            waiting_.pop_front();
        } else if (!request_current_reports() && !promote_non_storing()) {
            return;
        }
    }
}

// Reads and writes do not share an envelope, because a missing permission for one kind rejects the whole envelope.
// Likewise, operations that a full disk accepts are not mixed with those that it rejects. That makes envelopes small,
// so it is done only if the primary is full or the cluster refuses writes. A few full backup replicas do not matter,
// because the envelope commits without them.
std::vector<SubmittedOperation> SessionWrites::next_batch() {
    const auto primary = cluster_.primary();
    const bool lacks_space = cluster_.refuses_writes() || (primary && (cluster_.full() & bit_of(*primary)) != 0);
    const std::size_t count_max = waiting_.front().is_query ? queries_per_envelope_max : operations_max();
    const std::size_t bytes_target =
        std::min(timing_.envelope_bytes_target(),
                 lacks_space && waiting_.front().needs_no_space ? limits::roomless_bytes_max : SIZE_MAX);
    // An operation that the cluster does not support yet would invalidate its whole envelope.
    const auto goes_alone = [this](const SubmittedOperation& submitted) {
        return submitted.alone || submitted.feature_version > feature_version_;
    };
    const auto may_join = [&](const SubmittedOperation& first, const SubmittedOperation& next) {
        return next.is_query == first.is_query && (!lacks_space || on_full_disk(next) == on_full_disk(first)) &&
               !goes_alone(first) && !goes_alone(next) && !waits_for_earlier(next) && !may_overtake_abandoned(next) &&
               screen(next).may_send;
    };
    std::vector<SubmittedOperation> batch;
    batch.reserve(std::min(count_max, waiting_.size()));
    std::size_t bytes = 0;
    do {  // launch() has checked the first operation.
        bytes += waiting_.front().encoded.size();
        batch.push_back(std::move(waiting_.front()));
        waiting_.pop_front();
    } while (!waiting_.empty() && batch.size() < count_max && bytes + waiting_.front().encoded.size() <= bytes_target &&
             may_join(batch.front(), waiting_.front()));
    return batch;
}

void SessionWrites::launch_envelope(Stream& stream, std::vector<SubmittedOperation> batch) {
    SentEnvelope envelope;
    envelope.session = stream.id;
    envelope.seq0 = stream.next;
    envelope.unrejected.assign(cluster_.quorum.n, 0);
    std::size_t bytes = 0;
    envelope.timeout_ms = UINT64_MAX;
    for (const SubmittedOperation& submitted : batch) {
        bytes += submitted.encoded.size();
        envelope.timeout_ms = std::min(envelope.timeout_ms, submitted.deadline.timeout_ms);
    }
    envelope.bytes_ahead = load().bytes + bytes;
    envelope.encoded.reserve(bytes);
    envelope.operations.reserve(batch.size());
    for (SubmittedOperation& submitted : batch) {
        const std::size_t at = envelope.encoded.size();
        const std::size_t size = submitted.encoded.size();
        envelope.encoded.insert(envelope.encoded.end(), submitted.encoded.begin(), submitted.encoded.end());
        if (!submitted.may_be_too_large) {
            Bytes().swap(submitted.encoded);
        }
        envelope.operations.push_back(SentOperation{std::move(submitted), OutcomeVotes(cluster_.quorum.n), at, size});
    }
    envelope.open = envelope.operations.size();
    stream.next = stream.next.plus(envelope.operations.size());
    stream.last_used = moment();
    stream.sent.push_back(std::move(envelope));
    SentEnvelope& launched = stream.sent.back();
    launched.first_signed = stream.last_used;
    if (!sign(launched)) {
        // No replica has seen these sequence numbers, so the next envelope can use them.
        stream.next = launched.seq0;
        stream.sent.pop_back();
        return;
    }
    launched.first_ack_low = launched.newest.ack_low;
    launched_ms_ = cluster_.now_ms();
    send_first(launched);
}

Moment SessionWrites::moment() const {
    return {cluster_.now_ms(), cluster_.clock.estimate_ms(cluster_.now_ms())};
}

// Replicas evict sessions by the cluster's time, which also passes while this virtual machine is paused.
std::uint64_t SessionWrites::age_ms(const Moment& then) const {
    const Moment now = moment();
    const std::uint64_t cluster_now_ms = now.cluster_ms.value_or(0);
    const std::uint64_t cluster_then_ms = std::min(then.cluster_ms.value_or(cluster_now_ms), cluster_now_ms);
    return std::max(now.local_ms - then.local_ms, cluster_now_ms - cluster_then_ms);
}

bool SessionWrites::may_sign_again(const SentEnvelope& envelope) const {
    return age_ms(envelope.first_signed) <= sign_again_within_ms;
}

Result<consensus::Envelope> SessionWrites::make_signed(Stream& stream, Seq seq0, std::uint16_t count, Bytes operations,
                                                       consensus::Hlc not_after) {
    // Resuming a write lowers Stream::ack_low(), but a later write that was meant to cancel it must still do so.
    if (!awaits_resume()) {
        stream.signed_ack_low = std::max(stream.signed_ack_low, stream.ack_low());
    }
    const consensus::EnvelopeContent content{.key = options_.key,
                                             .session = stream.id,
                                             .seq0 = seq0,
                                             .count = count,
                                             .not_after = not_after,
                                             .ack_low = stream.signed_ack_low,
                                             .operations = std::move(operations)};
    const auto& context = cluster_.membership.context;
    return consensus::make_parsed_envelope(content, context.cluster_id, context.epoch, signer_);
}

// Signs a version with a fresh not_after and ack_low. On failure, fails the operations and returns false.
bool SessionWrites::sign(SentEnvelope& envelope) {
    const auto cluster_ms = cluster_.clock.estimate_ms(cluster_.now_ms());
    LOYAL_ASSERT(cluster_ms, "the cluster's time is known before an envelope is signed");
    const std::uint64_t ahead_ms = std::min(options_.timeout_ms + horizon_slack_ms, horizon_max_ms);
    // A later version never expires earlier, so if the newest version has expired, all have.
    const std::uint64_t not_after_ms = std::max(*cluster_ms + ahead_ms, envelope.newest.not_after.wall_ms());
    auto version = make_signed(stream_of(envelope), envelope.seq0, envelope.count(), envelope.encoded,
                               consensus::Hlc(not_after_ms, 0xFFFF));
    if (!version) {
        fail_envelope(envelope, version.error().message);
        return false;
    }
    envelope.newest = std::move(*version);
    envelope.sign_again = false;
    envelope.refused_expired = envelope.holders = 0;
    for (SentOperation& operation : envelope.operations) {
        operation.expired = false;
    }
    return true;
}

// ---- Time

void SessionWrites::tick() {
    const auto is_over = [this](const SubmittedOperation& submitted) {
        return submitted.deadline.is_over(cluster_.now_ms());
    };
    fail_queued(is_over, [this](const SubmittedOperation& submitted) {
        std::string cause = cluster_.connection_text();
        if (cluster_.encrypted.is_current() && !screen(submitted).may_send) {
            cause +=
                "; a replica reports that the key's prefix is encrypted, and fewer than a quorum deny that; check "
                "`loyal keyring recorded` and `loyal status`";
        }
        return not_applied("the operation could not be sent to the replicas " + submitted.deadline.within() + " (" +
                           cause + ")");
    });
    for (Stream& stream : streams_) {
        for (SentEnvelope& envelope : stream.sent) {
            // An envelope that needs a new signature but is too old to get one would block its stream until its
            // deadline.
            const bool is_dead = envelope.sign_again && !may_sign_again(envelope);
            const auto has_time = [&](const SentOperation& each) {
                return each.open && !is_dead && !is_over(each.submitted) &&
                       envelope.seq_of(each) >= stream.executed_ack_low;
            };
            const bool is_sent_again = std::ranges::any_of(envelope.operations, has_time);
            for (SentOperation& operation : envelope.operations) {
                if (operation.open && !has_time(operation)) {
                    complete(envelope, operation,
                             is_sent_again && why_not_applied(envelope, operation)
                                 ? still_being_sent(operation.submitted.deadline)
                                 : timeout_result(envelope, operation));
                }
            }
        }
    }
    resend_due();
}

bool SessionWrites::only_waits(std::uint64_t until_ms) const {
    const auto has_time = [until_ms](const SentOperation& operation) {
        const Deadline& deadline = operation.submitted.deadline;
        return !operation.open || (deadline.at_ms > until_ms && !deadline.stop.stop_possible());
    };
    const auto waits = [&](const SentEnvelope& envelope) {
        // A substitute for a large envelope can be due on any tick.
        return !envelope.sign_again && !envelope.is_large() && envelope.next_resend_ms > until_ms &&
               std::ranges::all_of(envelope.operations, has_time);
    };
    return waiting_.empty() && std::ranges::all_of(envelopes(), waits);
}

// Removes envelopes whose operations are all complete, and retired streams that have no envelopes left.
void SessionWrites::remove_completed() {
    for (auto stream = streams_.begin(); stream != streams_.end();) {
        set_completed_aside(*stream);
        stream = stream->sent.empty() && stream->retired ? streams_.erase(stream) : std::next(stream);
    }
}

// ---- Failing and closing

// The replicas may still execute a version of the envelope that was signed earlier.
void SessionWrites::fail_envelope(SentEnvelope& envelope, const std::string& why) {
    for (SentOperation& operation : envelope.operations) {
        if (!operation.open) {
            continue;
        }
        WriteResult result = not_applied(why);
        if (!why_not_applied(envelope, operation)) {
            result.certainty = Certainty::maybe_applied;
            result.why = why + "; the write was sent earlier";
        }
        complete(envelope, operation, std::move(result));
    }
}

void SessionWrites::fail_unsent(std::uint64_t submitted_by_ms, const std::string& why, bool denied) {
    fail_queued([&](const SubmittedOperation& each) { return each.submitted_ms <= submitted_by_ms; },
                [&](const SubmittedOperation&) { return not_applied(why, denied); });
    for (SentEnvelope& envelope : envelopes()) {
        // An envelope that is still sent for a later operation would apply the earlier ones too.
        const auto is_later = [&](const SentOperation& each) {
            return each.open && each.submitted.submitted_ms > submitted_by_ms;
        };
        if (std::ranges::any_of(envelope.operations, is_later)) {
            continue;
        }
        if (envelope.sent == 0 || (denied && envelope.operations.front().submitted.is_query)) {
            complete_all(envelope, not_applied(why, denied));
        } else if (denied) {
            fail_envelope(envelope, why);
        }
    }
    remove_completed();
}

void SessionWrites::close(const std::string& why) {
    closed_ = true;
    fail_queued([](const SubmittedOperation&) { return true; },
                [&](const SubmittedOperation&) { return not_applied(why); });
    for (Stream& stream : streams_) {
        for (SentEnvelope& envelope : stream.sent) {
            for (SentOperation& operation : envelope.operations) {
                if (operation.open) {
                    WriteResult result = timeout_result(envelope, operation);
                    result.why = why + "; " + result.why;
                    complete(envelope, operation, std::move(result));
                }
            }
        }
        stream.sent.clear();
    }
}

std::uint64_t SessionWrites::stalled_ms(std::uint64_t now_ms) const {
    std::uint64_t oldest_ms = now_ms;
    for (const SentEnvelope& envelope : envelopes()) {
        oldest_ms = envelope.open > 0 ? std::min(oldest_ms, envelope.first_sent_ms) : oldest_ms;
    }
    return now_ms - std::min(now_ms, std::max(oldest_ms, agreed_ms_));
}

std::size_t SessionWrites::in_flight() const {
    std::size_t operations = 0;
    for (const SentEnvelope& envelope : envelopes()) {
        operations += envelope.open;
    }
    return operations;
}

// ==== Sending and resending
//
// Decides which replicas get an envelope, and when they get it again (C2, W3).

namespace {

constexpr std::uint64_t resend_max_ms = 2'000;
constexpr std::uint64_t probe_wait_max_ms = ConnectionEstimate::round_trip_us_max / 1'000;
constexpr std::uint64_t primary_wait_max_ms = 1'500;
// Even in a nearby cluster, an envelope of at least this size is followed by a probe, to detect a slow connection.
constexpr std::size_t probed_bytes_least = 64U << 10U;

// Whatever the primary does, half of the call's timeout remains for the backup replicas to relay the envelope.
std::uint64_t first_wait_max_ms(const SentEnvelope& envelope, const WriteTiming& timing) {
    return std::max(envelope.timeout_ms / 2, timing.wait_ms());
}

}  // namespace

// ---- Sending

void SessionWrites::send(SentEnvelope& envelope, ReplicaIndex to) {
    if (!cluster_.is_connected(to)) {
        return;
    }
    envelope.sent |= bit_of(to);
    envelope.holders |= bit_of(to);
    ++envelope.unrejected[to.value];
    outbox_.send(to, wire::Submit{envelope.newest});
}

void SessionWrites::send_to_all(SentEnvelope& envelope) {
    envelope.to_all = true;
    envelope.all_sent_ms = envelope.all_sent_ms.value_or(cluster_.now_ms());
    for (const ReplicaIndex replica : members_of(cluster_.connected())) {
        // Another copy must not queue behind a large one that is still leaving.
        const bool is_leaving = envelope.is_large() && envelope.is_held_by(replica) &&
                                !cluster_.distances.has_received(replica, envelope.arrival_checked_ms);
        if (!is_leaving) {
            send(envelope, replica);
        }
    }
}

// Sends the envelope to the f+1 replicas that are next in line to be primary. One of them is correct, and relays it.
void SessionWrites::send_to_next_primaries(SentEnvelope& envelope) {
    const std::size_t n = cluster_.quorum.n;
    const std::size_t primary = cluster_.primary().value_or(ReplicaIndex(0)).value;
    std::size_t copies = 0;
    envelope.all_sent_ms = envelope.all_sent_ms.value_or(cluster_.now_ms());  // It is supervised from here on.
    for (std::size_t i = 0; i < n && copies < cluster_.quorum.w; ++i) {
        const ReplicaIndex replica(static_cast<std::uint16_t>((primary + i) % n));
        if (cluster_.is_connected(replica) && !envelope.is_held_by(replica)) {
            send(envelope, replica);
            ++copies;
        }
    }
}

bool SessionWrites::is_costly_to_copy(const SentEnvelope& envelope) const {
    return envelope.is_large() && cluster_.distances.is_wide_area();
}

// A new session connects to the nearest replicas first. Returns the time until which large writes wait for the
// connection to the primary, instead of going to several backup replicas.
std::uint64_t SessionWrites::primary_expected_ms() const {
    std::uint64_t farthest_ms = 0;
    for (const ReplicaIndex replica : members_of(cluster_.connected())) {
        farthest_ms = std::max(farthest_ms, cluster_.distances.distance_ms(replica));
    }
    return first_connected_ms_ + std::min(options_.retry_ms / 5 + 8 * farthest_ms, primary_wait_max_ms);
}

void SessionWrites::send_first(SentEnvelope& envelope) {
    envelope.first_sent_ms = cluster_.now_ms();
    const auto primary = cluster_.primary();
    if (primary && cluster_.is_connected(*primary)) {
        envelope.primary = primary;
        send(envelope, *primary);
        const auto copies = samples_.choose(envelope.encoded.size(), cluster_.connected() & ~bit_of(*primary));
        envelope.sample = copies.kind;
        if (copies.kind == SampleKind::to_all) {
            envelope.to_all = true;
            envelope.all_sent_ms = cluster_.now_ms();
        }
        for (const ReplicaIndex replica : members_of(copies.replicas)) {
            send(envelope, replica);
        }
    } else {
        envelope.disturbed = true;
        // A new session has measured only the nearest replicas, so it cannot know yet that the cluster is local.
        const bool is_connecting = cluster_.now_ms() < first_connected_ms_ + primary_wait_max_ms;
        if (envelope.is_large() && (cluster_.distances.is_wide_area() || is_connecting)) {
            send_to_next_primaries(envelope);
        } else {
            send_to_all(envelope);
        }
    }
    schedule(envelope);
}

// Sends all replicas an empty transaction if one is due, by which they time the primary in place of `envelope`. Any
// client that may read or write may run it. The session neither resends it nor waits for its outcome.
void SessionWrites::send_substitute(Stream& stream, const SentEnvelope& envelope) {
    if (envelope.open == 0 || envelope.sign_again || stream.retired ||
        count_of(cluster_.connected()) < cluster_.quorum.q ||
        stream.next.value - stream.ack_low().value >= limits::session_window || !samples_.take_substitute(envelope)) {
        return;
    }
    const auto substitute =
        make_signed(stream, stream.next, 1, kvstore::encode_operation(kvstore::Txn{}), envelope.newest.not_after);
    if (substitute) {
        stream.next = stream.next.next();
        for (const ReplicaIndex replica : members_of(cluster_.connected())) {
            outbox_.send(replica, wire::Submit{*substitute});
        }
    }
}

// ---- Timers

// Returns the time from the last sending to the next. It doubles with each resend. An early resend, such as one after a
// lost connection, does not show that the wait was too short, so the wait grows at most by the envelope's age.
std::uint64_t SessionWrites::resend_wait_ms(const SentEnvelope& envelope) const {
    const std::uint64_t wait_ms = timing_.wait_ms(envelope);
    if (envelope.resends == 0) {
        return std::min(wait_ms, first_wait_max_ms(envelope, timing_));
    }
    const std::uint64_t most_ms = std::max(resend_max_ms, is_costly_to_copy(envelope) ? 4 * wait_ms : wait_ms);
    const std::uint64_t passed_ms = envelope.waiting_since_ms - envelope.first_sent_ms;
    return std::min({wait_ms << std::min(envelope.resends, 10U), wait_ms + passed_ms, most_ms});
}

void SessionWrites::schedule(SentEnvelope& envelope) {
    envelope.waiting_since_ms = cluster_.now_ms();
    envelope.next_resend_ms = cluster_.now_ms() + resend_wait_ms(envelope);
    envelope.resend_is_certain = false;
    if (envelope.is_large() &&
        (envelope.resends > 0 || is_costly_to_copy(envelope) || envelope.encoded.size() >= probed_bytes_least)) {
        // The response to a probe behind the envelope shows that the envelope has arrived.
        envelope.arrival_checked_ms = cluster_.now_ms();
        for (const ReplicaIndex replica : members_of(envelope.holders)) {
            cluster_.distances.want_probe(replica);
        }
    }
}

// Decides what to do when the resend timer has expired. The envelope may be on its way nevertheless.
SessionWrites::TimerAction SessionWrites::timer_action(const SentEnvelope& envelope) const {
    const std::uint64_t now_ms = cluster_.now_ms();
    const std::uint64_t waited_ms = now_ms - envelope.waiting_since_ms;
    const std::uint64_t wait_ms = resend_wait_ms(envelope);  // The estimates may have grown meanwhile.
    if (envelope.resend_is_certain || (envelope.resends == 0 && waited_ms >= first_wait_max_ms(envelope, timing_))) {
        return TimerAction::resend;
    }
    if (waited_ms < wait_ms) {
        return TimerAction::wait;
    }
    const ReplicaDistances& distances = cluster_.distances;
    if (envelope.resends == 0 && !distances.is_fresh(now_ms) && waited_ms < wait_ms + probe_wait_max_ms) {
        return TimerAction::probe_and_wait;  // Much cheaper than a resend.
    }
    // The primary controls both of these signs of progress, so they can at most double the wait.
    const bool is_leaving = envelope.primary && !distances.has_received(*envelope.primary, envelope.arrival_checked_ms);
    const bool is_committing = now_ms < agreed_ms_ + timing_.wait_ms();
    return is_costly_to_copy(envelope) && (is_leaving || is_committing) && waited_ms < 2 * wait_ms
               ? TimerAction::wait
               : TimerAction::resend;
}

void SessionWrites::resend_due() {
    for (Stream& stream : streams_) {
        for (SentEnvelope& envelope : stream.sent) {
            send_substitute(stream, envelope);
            if (envelope.open == 0 || envelope.next_resend_ms > cluster_.now_ms()) {
                continue;
            }
            switch (timer_action(envelope)) {
                case TimerAction::resend: resend(envelope); break;
                case TimerAction::probe_and_wait:
                    cluster_.distances.want_probes(options_.retry_ms, cluster_.now_ms());
                    [[fallthrough]];
                case TimerAction::wait: envelope.next_resend_ms = envelope.waiting_since_ms + resend_wait_ms(envelope);
            }
        }
    }
    remove_completed();
}

void SessionWrites::resend(SentEnvelope& envelope) {
    if (envelope.sign_again && may_sign_again(envelope) && !sign(envelope)) {
        return;
    }
    if (cluster_.connected() != 0 && envelope.sent != 0) {
        ++resends_;
    }
    envelope.refused_denied = 0;
    if (is_costly_to_copy(envelope) && envelope.resends == 0 && !envelope.to_all) {
        send_to_next_primaries(envelope);
    } else {
        send_to_all(envelope);
    }
    ++envelope.resends;
    schedule(envelope);
}

// ---- Events

// A primary that already holds a large envelope does not get it again. A small one may have been lost.
void SessionWrites::send_to_primary(SentEnvelope& envelope, ReplicaIndex primary) {
    envelope.primary = primary;
    envelope.disturbed = true;
    if (!envelope.is_large() || !envelope.is_held_by(primary)) {
        ++resends_;
        send(envelope, primary);
    }
    // On a local network, an early resend of a small envelope costs little, so its timer keeps running.
    if (!envelope.sign_again && (envelope.is_large() || cluster_.distances.is_wide_area())) {
        schedule(envelope);
    }
}

// Follows only a view that is higher than all before, so Byzantine replicas cannot cause resends by changing their
// reports back and forth.
void SessionWrites::follow_view() {
    const auto primary = cluster_.primary();
    if (!primary || cluster_.view() <= followed_view_ || !cluster_.is_view_confirmed()) {
        return;
    }
    followed_view_ = cluster_.view();
    samples_.new_primary();
    for (SentEnvelope& envelope : envelopes()) {
        if (cluster_.is_connected(*primary)) {
            send_to_primary(envelope, *primary);
        } else if (!envelope.to_all && envelope.sent != 0) {
            envelope.disturbed = true;
            envelope.resend_at(cluster_.now_ms());
        }
    }
}

void SessionWrites::enter_epoch() {
    followed_view_ = {};
    const auto start_again = [this](SentEnvelope& envelope) {
        envelope.of_earlier_epoch = envelope.to_all = envelope.disturbed = true;
        envelope.primary.reset();
        envelope.holders = 0;
        envelope.unrejected.assign(cluster_.quorum.n, 0);
        envelope.refused_expired = envelope.refused_denied = envelope.resends = 0;
        for (SentOperation& operation : envelope.operations) {
            operation.votes = OutcomeVotes(cluster_.quorum.n);
        }
        schedule(envelope);
    };
    std::ranges::for_each(envelopes(), start_again);
    std::ranges::for_each(abandoned_, start_again);
}

void SessionWrites::connected(ReplicaIndex replica) {
    if (cluster_.connected() == bit_of(replica)) {
        first_connected_ms_ = cluster_.now_ms();
    }
    for (SentEnvelope& envelope : envelopes()) {
        const bool primary_lacks_it = cluster_.primary() == replica && !envelope.is_held_by(replica);
        // If backup replicas in a local cluster already have the envelope, the resend timer is not restarted for a
        // primary that connects late.
        const bool keeps_timer = envelope.all_sent_ms && !is_costly_to_copy(envelope);
        if (envelope.to_all || (primary_lacks_it && keeps_timer)) {
            send(envelope, replica);
        } else if (primary_lacks_it) {
            send_to_primary(envelope, replica);
        }
    }
}

// Envelopes that depend on this replica go to others at the next tick.
void SessionWrites::disconnected(ReplicaIndex replica) {
    for (SentEnvelope& envelope : envelopes()) {
        envelope.holders &= ~bit_of(replica);
        if (envelope.primary == replica || (envelope.holders == 0 && envelope.sent != 0)) {
            envelope.disturbed = true;
            if (!envelope.to_all) {
                envelope.resend_at(cluster_.now_ms());
            }
        }
    }
}

// The replica has dropped its copy. If it is the primary, no transfer is left to wait for. The envelope's latency still
// counts, or a slow primary could avoid being measured by rejecting what it then orders.
void SessionWrites::rejected_by(SentEnvelope& envelope, ReplicaIndex replica, wire::RefusalCode code) {
    const bool held = envelope.is_held_by(replica);
    envelope.holders &= ~bit_of(replica);
    if (!held || envelope.primary != replica || envelope.resends != 0) {
        return;
    }
    if (code == wire::RefusalCode::busy) {
        timing_.overloaded();
    }
    envelope.resend_at(std::min(envelope.next_resend_ms, cluster_.now_ms() + timing_.wait_ms()));
}

// Learns from the first agreed outcome of an envelope.
void SessionWrites::measure(SentEnvelope& envelope) {
    if (std::exchange(envelope.measured, true) || envelope.disturbed) {
        return;
    }
    timing_.completed(envelope);
    const std::uint64_t now_ms = cluster_.now_ms();
    const std::uint64_t latency_ms = now_ms - envelope.first_sent_ms;
    const bool is_slow = timing_.is_slow(envelope, latency_ms);
    cluster_.distances.pace_probes(is_slow ? latency_ms : 0);
    if (is_slow) {
        cluster_.distances.refresh(now_ms);
    }
    if (!is_slow || cluster_.distances.is_fresh(now_ms)) {
        samples_.completed(envelope, latency_ms, is_slow);
    }
}

// ==== Responses
//
// Processes the replicas' responses and rejections, and completes the writes.

namespace {

std::optional<kvstore::Operation> operation_in(const SentEnvelope& envelope, const SentOperation& operation) {
    auto sent =
        kvstore::decode_operations(ByteView(envelope.encoded).subspan(operation.encoded_at, operation.encoded_size), 1);
    return sent ? std::optional(std::move(sent->front().operation)) : std::nullopt;
}

// Returns the error message for an executed operation, which is empty if it succeeded.
std::string refusal_message(const SentEnvelope& envelope, const SentOperation& operation,
                            const kvstore::Outcome& outcome) {
    switch (outcome.status) {
        case Status::ok: return "";
        case Status::mismatch: return "mismatch: the current state is not the one that the operation expects";
        case Status::no_lease: return "no such lease: it has expired, was revoked, or was never granted to this client";
        case Status::fenced: return "fenced: the lock has issued a newer token or does not exist; acquire it again";
        case Status::exhausted:
        case Status::too_large:
            if (const auto sent = operation_in(envelope, operation)) {
                return kvstore::explain_status(*sent, outcome.status, outcome.result);
            }
            break;
        default: break;
    }
    return std::string(to_string(outcome.status));
}

std::string retry_advice(const SentEnvelope& envelope, const SentOperation& operation) {
    const auto writes_keys = []<class Kind>(const Kind&) {
        return kvstore::OneOf<Kind, kvstore::Put, kvstore::Delete, kvstore::CompareAndSet, kvstore::Txn>;
    };
    const auto sent = operation_in(envelope, operation);
    std::string advice = "; it may have been applied, or may be applied later, even if a read does not show it";
    if (sent && std::visit(writes_keys, *sent)) {
        advice +=
            ". Repeat it only in a form that cannot apply twice, such as a transaction that compares the key's "
            "revision";
    }
    return advice;
}

WriteResult result_of_denied(const SentEnvelope& envelope, const SentOperation& operation, const Agreed& agreed) {
    const auto violation = kvstore::decode_violation(agreed.outcome.result);
    WriteResult result{Certainty::not_applied, agreed.outcome, members_of(agreed.replicas), not_applied_prefix, true};
    const auto sent = violation ? operation_in(envelope, operation) : std::nullopt;
    result.why += sent ? kvstore::explain_status(*sent, Status::denied, agreed.outcome.result)
                       : "this client does not have permission for this operation";
    result.violates_rule = violation.has_value();
    return result;
}

// Returns true if an operation that failed with Status::too_large is retried. A query is retried in another block,
// unless the result names the work limit that it exceeds. Any other operation is retried once, alone in its envelope.
bool may_fit_alone(const SubmittedOperation& submitted, const kvstore::Outcome& outcome) {
    return submitted.is_query ? outcome.result.empty() : submitted.may_be_too_large && !submitted.alone;
}

}  // namespace

SessionWrites::Stream& SessionWrites::stream_of(const SentEnvelope& envelope) {
    const auto stream = std::ranges::find(streams_, envelope.session, &Stream::id);
    LOYAL_ASSERT(stream != streams_.end(), "an envelope in flight belongs to a stream");
    return *stream;
}

SentEnvelope* SessionWrites::find_in_flight(consensus::SessionId session, Seq seq) {
    for (SentEnvelope& envelope : envelopes()) {
        if (envelope.session == session && envelope.contains(seq)) {
            return &envelope;
        }
    }
    return nullptr;
}

void SessionWrites::on_reply(ReplicaIndex from, const wire::Reply& reply) {
    if (reply.wants_copy) {
        samples_.requested_by(from);
    }
    SentEnvelope* envelope = nullptr;
    for (const wire::OutcomeReply& each : reply.outcomes) {
        if (envelope == nullptr || !envelope->contains(each.seq)) {
            envelope = find_in_flight(reply.session, each.seq);
        }
        if (envelope == nullptr) {
            const auto abandoned = find_abandoned(reply.session, each.seq);
            if (abandoned == abandoned_.end()) {
                continue;
            }
            envelope = &*abandoned;
        }
        SentOperation& operation = envelope->operations[each.seq.value - envelope->seq0.value];
        if (!operation.open && operation.submitted.pending.expired()) {
            continue;
        }
        operation.votes.add(from, each);
        if (const auto agreed = operation.open ? operation.votes.agreed(cluster_.quorum.w) : std::nullopt) {
            on_agreed(*envelope, operation, *agreed);
        }
    }
    remove_completed();
}

void SessionWrites::on_agreed(SentEnvelope& envelope, SentOperation& operation, const Agreed& agreed) {
    Stream& stream = stream_of(envelope);
    const kvstore::Outcome& outcome = agreed.outcome;
    agreed_ms_ = cluster_.now_ms();
    ++outcomes_;
    stream.last_used = {agreed_ms_, std::max(stream.last_used.cluster_ms.value_or(0), outcome.hlc.wall_ms())};
    // f+1 replicas can repeat a stored outcome long after the quorum has gone, so only the time of sending counts.
    cluster_.quorum_worked(envelope.first_sent_ms);
    cluster_.history.confirm(outcome.revision);
    switch (outcome.status) {
        case Status::ok:
        case Status::not_found:
        case Status::mismatch:
        case Status::compacted:
        case Status::future_revision:
        case Status::no_lease:
        case Status::fenced:
        case Status::no_lock:
        case Status::exhausted:
        case Status::no_client:
        case Status::exists:
        case Status::last_operator: {
            measure(envelope);
            stream.executed_ack_low = std::max(stream.executed_ack_low, envelope.first_ack_low);
            if (stream.abandoned && *stream.abandoned < envelope.first_ack_low) {
                stream.abandoned.reset();
            }
            feature_version_ = std::max(feature_version_, operation.submitted.feature_version);
            complete(envelope, operation,
                     {Certainty::done, outcome, members_of(agreed.replicas),
                      refusal_message(envelope, operation, outcome), false, envelope.session});
            return;
        }
        case Status::invalid: on_invalid(envelope, operation, agreed); return;
        case Status::denied: complete(envelope, operation, result_of_denied(envelope, operation, agreed)); return;
        case Status::too_large:
            if (may_fit_alone(operation.submitted, outcome)) {
                resubmit_alone(envelope, operation);
            } else {
                complete(envelope, operation,
                         {Certainty::done, outcome, members_of(agreed.replicas),
                          refusal_message(envelope, operation, outcome), false});
            }
            return;
        case Status::expired:
        case Status::beyond_horizon:
        case Status::window:
        case Status::no_session: on_not_executed(envelope, operation, outcome); return;
    }
}

// The operation is malformed, or has a key that is too long for state format 2 (long_keys.h).
void SessionWrites::on_invalid(SentEnvelope& envelope, SentOperation& operation, const Agreed& agreed) {
    WriteResult result{Certainty::not_applied, agreed.outcome, members_of(agreed.replicas), not_applied_prefix};
    auto sent = operation_in(envelope, operation);
    if (!sent || !kvstore::has_long_key(*sent) ||
        cluster_.membership.state_formats().at(agreed.outcome.height) == consensus::StateFormat::tree) {
        result.why += "the replicas rejected the operation as malformed";
        result.malformed = true;
        return complete(envelope, operation, std::move(result));
    }
    if (!takes_long_keys(cluster_.membership)) {
        kvstore::shorten_bounds(*sent);
        if (kvstore::has_long_key(*sent)) {
            result.why += invalid_prefix + kvstore::explain_long_key(kvstore::longest_key_bytes(*sent));
            return complete(envelope, operation, std::move(result));
        }
    }
    operation.submitted.encoded = kvstore::encode_operation(*sent);
    resubmit_alone(envelope, operation);
}

// f+1 replicas agree that a block did not execute the operation. An outcome for an older signed version of the envelope
// proves nothing about the newest one.
void SessionWrites::on_not_executed(SentEnvelope& envelope, SentOperation& operation, const kvstore::Outcome& outcome) {
    operation.votes.clear();
    envelope.disturbed = true;
    switch (outcome.status) {
        case Status::expired:
            cluster_.clock.at_least(outcome.hlc, cluster_.now_ms());
            if (outcome.hlc <= envelope.newest.not_after) {
                return;
            }
            // Much later, the replicas may have evicted the session, and with it the record of an earlier execution.
            operation.expired = age_ms(envelope.first_signed) < limits::session_horizon_ms * 9 / 10;
            envelope.resend_at(cluster_.now_ms());
            break;
        case Status::beyond_horizon: {
            const std::uint64_t limit_ms = outcome.hlc.wall_ms() + limits::session_horizon_ms;
            if (envelope.newest.not_after.wall_ms() < limit_ms) {
                return;
            }
            cluster_.clock.restart(outcome.hlc, cluster_.now_ms());
            // The envelope was signed while the cluster's time was far ahead. Signing a version that expires earlier
            // would not revoke this one: a replica could keep it and get it executed much later, after the session has
            // been evicted.
            if (cluster_.now_ms() + envelope.newest.not_after.wall_ms() - limit_ms >=
                operation.submitted.deadline.at_ms) {
                WriteResult unsure;
                unsure.certainty = Certainty::maybe_applied;
                unsure.why = "the cluster's clock was set back after this write was signed";
                complete(envelope, operation, std::move(unsure));
                return;
            }
            break;
        }
        case Status::window: stream_of(envelope).retired = true; break;
        default:
            envelope.refusal = "the block's work budget was spent, or this client has too many sessions in use";
            break;
    }
    envelope.sign_again = true;
}

// Requeues an operation whose result did not fit alongside others. It changed nothing, so it is safe to retry under a
// new sequence number.
void SessionWrites::resubmit_alone(SentEnvelope& envelope, SentOperation& operation) {
    SubmittedOperation again = std::move(operation.submitted);
    again.alone = true;
    operation.open = false;
    --envelope.open;
    waiting_.push_front(std::move(again));
}

// A rejection is one replica's response to one copy, based on what that replica has executed so far. Another copy may
// already be in a block, and so may the missing permission. Only agreed outcomes are final (C6).
void SessionWrites::on_refusal(ReplicaIndex from, const wire::Refusal& refusal) {
    SentEnvelope* envelope = find_in_flight(refusal.session, Seq(refusal.nonce));
    const ReplicaSet bit = bit_of(from);
    if (envelope == nullptr || (envelope->sent & bit) == 0) {
        return;
    }
    if (envelope->is_held_by(from)) {  // A duplicate must not count for an earlier copy that was accepted.
        --envelope->unrejected[from.value];
    }
    rejected_by(*envelope, from, refusal.code);
    envelope->refusal = std::string(wire::name_of(refusal.code)) + (refusal.why.empty() ? "" : ", " + refusal.why);
    switch (refusal.code) {
        case wire::RefusalCode::denied: envelope->refused_denied |= bit; break;
        case wire::RefusalCode::expired: envelope->refused_expired |= bit; break;
        default: break;
    }
    if (count_of(envelope->refused_denied) >= cluster_.quorum.w && !options_.has_rule("C6")) {
        complete_all(*envelope, not_applied("this client does not have permission for this operation", true));
    } else if (count_of(envelope->refused_expired) >= cluster_.quorum.w) {
        // An honest replica has executed a block later than not_after without this envelope. So our estimate of the
        // cluster's time is too low, but the rejections do not show by how much.
        cluster_.clock.at_least(envelope->newest.not_after, cluster_.now_ms());
        envelope->sign_again = true;
        // A rejection names no version, so one for a copy that is still in transit would count against the next.
        if (envelope->holders == 0) {
            envelope->resend_at(std::min(envelope->next_resend_ms, cluster_.now_ms() + timing_.wait_ms()));
        }
    } else if (cluster_.quorum.fb == 0 && cluster_.refuses_writes() && envelope->refused_by_all()) {
        complete_all(*envelope,
                     not_applied("every replica that received the operation rejected it (" + envelope->refusal + ")"));
    }
    remove_completed();
}

void SessionWrites::complete(SentEnvelope& envelope, SentOperation& operation, WriteResult result) {
    LOYAL_ASSERT(operation.open, "an operation completes only once");
    operation.open = false;
    --envelope.open;
    if (result.certainty == Certainty::maybe_applied && !operation.submitted.is_query) {
        result.why += retry_advice(envelope, operation);
        result.pending = offer_resume(envelope, operation);
        const Seq seq = envelope.seq_of(operation);
        Stream& stream = stream_of(envelope);
        stream.abandoned = std::max(stream.abandoned.value_or(seq), seq);
    }
    // Without an agreed outcome, "not applied" is true only as long as the envelope is never sent again.
    envelope.is_withdrawn |= result.certainty == Certainty::not_applied && result.replicas.empty();
    operation.submitted.pending = result.pending;
    outbox_.complete(std::move(operation.submitted.done), std::move(result));
}

void SessionWrites::complete_all(SentEnvelope& envelope, const WriteResult& result) {
    for (SentOperation& operation : envelope.operations) {
        if (operation.open) {
            complete(envelope, operation, result);
        }
    }
}

// Returns the reason why no copy sent so far can execute the operation, or nullopt if one may have or still can.
std::optional<std::string> SessionWrites::why_not_applied(const SentEnvelope& envelope,
                                                          const SentOperation& operation) const {
    if (envelope.sent == 0) {
        return "the operation could not be sent to any replica (" + cluster_.connection_text() + ")";
    }
    if (operation.expired) {
        return "the operation expired before it could be executed";
    }
    if (cluster_.quorum.fb == 0 && envelope.refused_by_all()) {
        return "every replica that received the operation rejected it (" + envelope.refusal + ")";
    }
    return std::nullopt;
}

WriteResult SessionWrites::timeout_result(const SentEnvelope& envelope, const SentOperation& operation) const {
    if (const auto why = why_not_applied(envelope, operation)) {
        return not_applied(*why);
    }
    WriteResult result;
    result.certainty = Certainty::maybe_applied;
    result.timed_out = true;
    result.denied = count_of(envelope.refused_denied) >= cluster_.quorum.w;  // Admission denies an unknown key.
    const Deadline& deadline = operation.submitted.deadline;
    const std::string limit = envelope.sign_again && !may_sign_again(envelope)
                                  ? "before the write became too old to be signed again"
                              : closed_ || deadline.is_over(cluster_.now_ms()) || is_resumable(envelope, operation)
                                  ? deadline.within()
                                  : "while the cluster remembered the write";
    result.why = "no matching responses from " + std::to_string(cluster_.quorum.w) + " replicas " + limit + " (" +
                 cluster_.connection_text() + ")" +
                 (envelope.refusal.empty() ? "" : "; last rejection: " + envelope.refusal);
    return result;
}

}  // namespace loyal::client
