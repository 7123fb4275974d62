// The part of SessionWrites that lets a caller go on waiting for a write that may have been applied.
#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "client/session_writes.h"

namespace loyal::client {

namespace {

// After the session horizon, the replicas may evict the session and its outcomes. The margin is for clock differences.
constexpr std::uint64_t resumable_ms = limits::session_horizon_ms * 9 / 10;
constexpr std::size_t abandoned_envelopes_max = 256;

}  // namespace

bool SessionWrites::is_resumable(const SentEnvelope& envelope, const SentOperation& operation) const {
    const auto has_passed_it = [&](const Stream& stream) {
        return stream.id == envelope.session && envelope.seq_of(operation) < stream.executed_ack_low;
    };
    return !closed_ && !envelope.is_withdrawn && age_ms(envelope.first_signed) < resumable_ms &&
           (!envelope.sign_again || may_sign_again(envelope)) && std::ranges::none_of(streams_, has_passed_it);
}

std::shared_ptr<PendingWrite> SessionWrites::offer_resume(const SentEnvelope& envelope,
                                                          const SentOperation& operation) {
    if (!is_resumable(envelope, operation)) {
        return nullptr;
    }
    std::shared_ptr<PendingWrite> pending = operation.submitted.pending.lock();
    if (!pending) {
        pending = std::make_shared<PendingWrite>(PendingWrite{options_.session});
    }
    pending->session = envelope.session;
    pending->seq = envelope.seq_of(operation);
    pending->resume_by_ms = cluster_.now_ms() + options_.resume_within_ms;
    offered_.push_back(pending);
    return pending;
}

bool SessionWrites::awaits_resume() {
    for (; !offered_.empty(); offered_.pop_front()) {
        if (const auto pending = offered_.front().lock(); pending && pending->resume_by_ms > cluster_.now_ms()) {
            return true;
        }
    }
    return false;
}

void SessionWrites::set_completed_aside(Stream& stream) {
    const auto is_unwanted = [](const SentEnvelope& envelope) {
        return envelope.open == 0 && std::ranges::all_of(envelope.operations, [](const SentOperation& operation) {
                   return operation.submitted.pending.expired();
               });
    };
    stream.sent.remove_if(is_unwanted);
    for (auto next = stream.sent.begin(); next != stream.sent.end();) {
        if (const auto envelope = next++; envelope->open == 0) {
            abandoned_.splice(abandoned_.end(), stream.sent, envelope);
        }
    }
    abandoned_.remove_if(is_unwanted);
    while (!abandoned_.empty() &&
           (abandoned_.size() > abandoned_envelopes_max || age_ms(abandoned_.front().first_signed) >= resumable_ms)) {
        abandoned_.pop_front();
    }
}

std::list<SentEnvelope>::iterator SessionWrites::find_abandoned(consensus::SessionId session, consensus::Seq seq) {
    return std::ranges::find_if(abandoned_, [&](const SentEnvelope& envelope) {
        return envelope.session == session && envelope.contains(seq);
    });
}

// A stream that was retired has been removed with its last envelope, and comes back without taking new operations.
void SessionWrites::reactivate(std::list<SentEnvelope>::iterator envelope) {
    auto stream = std::ranges::find(streams_, envelope->session, &Stream::id);
    if (stream == streams_.end()) {
        stream = streams_.emplace(streams_.end());
        stream->id = envelope->session;
        stream->retired = true;
    }
    stream->next = std::max(stream->next, envelope->seq0.plus(envelope->count()));
    stream->signed_ack_low = std::max(stream->signed_ack_low, envelope->newest.ack_low);
    envelope->holders = 0;  // Connections may have been lost meanwhile.
    stream->sent.splice(std::ranges::upper_bound(stream->sent, envelope->seq0, {}, &SentEnvelope::seq0), abandoned_,
                        envelope);
}

void SessionWrites::resume(PendingWrite& pending, Deadline deadline, OnWrite done) {
    pending.resume_by_ms = 0;
    if (const auto abandoned = find_abandoned(pending.session, pending.seq); abandoned != abandoned_.end()) {
        reactivate(abandoned);
    }
    SentEnvelope* envelope = find_in_flight(pending.session, pending.seq);
    if (envelope == nullptr) {
        return outbox_.complete(std::move(done), result_is_unknown("it is too late to learn its result"));
    }
    const std::uint64_t left_ms = resumable_ms - std::min(age_ms(envelope->first_signed), resumable_ms);
    deadline.timeout_ms = std::min(deadline.timeout_ms, left_ms);
    if (pending.seq < stream_of(*envelope).signed_ack_low) {
        // The replicas may have discarded the outcome already, and would then never respond.
        deadline.timeout_ms = std::min(deadline.timeout_ms, options_.timeout_ms);
    }
    deadline.at_ms = cluster_.now_ms() + deadline.timeout_ms;
    SentOperation& operation = envelope->operations[pending.seq.value - envelope->seq0.value];
    operation.submitted.deadline = std::move(deadline);
    operation.submitted.submitted_ms = cluster_.now_ms();
    operation.submitted.done = std::move(done);
    operation.open = true;
    ++envelope->open;
    envelope->disturbed = true;
    if (const auto agreed = operation.votes.agreed(cluster_.quorum.w)) {
        on_agreed(*envelope, operation, *agreed);
    }
    if (operation.open && !is_resumable(*envelope, operation)) {
        complete(*envelope, operation, result_is_unknown("it is too late to learn its result"));
    }
    remove_completed();
}

}  // namespace loyal::client
