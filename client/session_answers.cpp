// The part of SessionWrites that processes the replicas' responses and rejections, and completes the writes.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "client/long_keys.h"
#include "client/session_writes.h"
#include "kvstore/operation/limit_errors.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::client {

using consensus::ReplicaId;
using consensus::Seq;
using kvstore::Status;

namespace {

std::optional<kvstore::Operation> operation_in(const SentEnvelope& envelope, const SentOperation& operation) {
    auto sent =
        kvstore::decode_operations(ByteView(envelope.encoded).subspan(operation.encoded_at, operation.encoded_size), 1);
    return sent ? std::optional(std::move(sent->front().operation)) : std::nullopt;
}

// Returns the error message for an operation that exceeded a limit, and an empty string for any other outcome.
std::string limit_message(const SentEnvelope& envelope, const SentOperation& operation,
                          const kvstore::Outcome& outcome) {
    if (outcome.status != Status::exhausted && outcome.status != Status::too_large) {
        return "";
    }
    const auto sent = operation_in(envelope, operation);
    return sent ? kvstore::explain_status(*sent, outcome.status, outcome.result) : "";
}

WriteResult result_of_denied(const Agreed& agreed) {
    const auto violation = kvstore::decode_violation(agreed.outcome.result);
    WriteResult result{Certainty::not_applied, agreed.outcome, members_of(agreed.replicas), not_applied_prefix, true};
    result.why += violation ? violation->text() : "this client does not have permission for this operation";
    result.violates_rule = violation.has_value();
    return result;
}

// Handles Status::invalid. Returns the operation's result, or nullopt if it must be sent again as `operation.asked`.
std::optional<WriteResult> result_of_invalid(const consensus::Membership& membership, const SentEnvelope& envelope,
                                             SentOperation& operation, const Agreed& agreed) {
    WriteResult result{Certainty::not_applied, agreed.outcome, members_of(agreed.replicas), not_applied_prefix};
    auto sent = operation_in(envelope, operation);
    if (!sent || !kvstore::has_long_key(*sent) ||
        membership.state_formats().at(agreed.outcome.height) == consensus::StateFormat::tree) {
        result.why += "the replicas rejected the operation as malformed";
        result.malformed = true;
        return result;
    }
    if (!takes_long_keys(membership)) {
        kvstore::shorten_bounds(*sent);
        if (kvstore::has_long_key(*sent)) {
            result.why += invalid_prefix + kvstore::explain_long_key(kvstore::longest_key_bytes(*sent));
            return result;
        }
    }
    operation.asked.encoded = kvstore::encode_operation(*sent);
    return std::nullopt;
}

}  // namespace

SentEnvelope* SessionWrites::find(consensus::SessionId session, Seq seq, Stream** found) {
    for (Stream& stream : streams_) {
        if (stream.id != session) {
            continue;
        }
        for (SentEnvelope& envelope : stream.sent) {
            if (envelope.contains(seq)) {
                *found = &stream;
                return &envelope;
            }
        }
    }
    return nullptr;
}

void SessionWrites::on_reply(ReplicaId from, const wire::Reply& reply) {
    if (reply.wants_copy) {
        samples_.requested_by(from);
    }
    Stream* stream = nullptr;
    SentEnvelope* envelope = nullptr;
    for (const wire::OutcomeReply& each : reply.outcomes) {
        if (envelope == nullptr || !envelope->contains(each.seq)) {
            envelope = find(reply.session, each.seq, &stream);
        }
        if (envelope == nullptr) {
            continue;
        }
        SentOperation& operation = envelope->operations[each.seq.value - envelope->seq0.value];
        if (!operation.open) {
            continue;
        }
        operation.ballot.take(from, each);
        if (const auto agreed = operation.ballot.agreed(cluster_.quorum.w)) {
            on_agreed(*stream, *envelope, operation, *agreed);
        }
    }
    forget_settled();
}

void SessionWrites::on_agreed(Stream& stream, SentEnvelope& envelope, SentOperation& operation, const Agreed& agreed) {
    const kvstore::Outcome& outcome = agreed.outcome;
    agreed_ms_ = cluster_.now_ms();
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
            if (stream.abandoned && *stream.abandoned < envelope.first_ack_low) {
                stream.abandoned.reset();
            }
            feature_version_ = std::max(feature_version_, operation.asked.feature_version);
            settle(envelope, operation,
                   {Certainty::done, outcome, members_of(agreed.replicas), limit_message(envelope, operation, outcome),
                    false, envelope.session});
            return;
        }
        case Status::invalid:
            if (auto result = result_of_invalid(cluster_.membership, envelope, operation, agreed)) {
                settle(envelope, operation, std::move(*result));
            } else {
                ask_again_alone(envelope, operation);
            }
            return;
        case Status::denied: settle(envelope, operation, result_of_denied(agreed)); return;
        case Status::too_large:
            // A query is retried in another block, unless the result names the work limit that it exceeds. Any other
            // operation is retried once, alone in its envelope.
            if (operation.asked.is_query ? outcome.result.empty()
                                         : operation.asked.may_be_too_large && !operation.asked.alone) {
                ask_again_alone(envelope, operation);
            } else {
                settle(envelope, operation,
                       {Certainty::done, outcome, members_of(agreed.replicas),
                        limit_message(envelope, operation, outcome), false});
            }
            return;
        case Status::expired:
        case Status::beyond_horizon:
        case Status::window:
        case Status::no_session: on_not_executed(stream, envelope, operation, outcome); return;
    }
}

// f+1 replicas agree that a block did not execute the operation. An outcome for an older signed version of the envelope
// proves nothing about the newest one.
void SessionWrites::on_not_executed(Stream& stream, SentEnvelope& envelope, SentOperation& operation,
                                    const kvstore::Outcome& outcome) {
    operation.ballot.clear();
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
                operation.asked.patience.deadline_ms) {
                WriteResult unsure;
                unsure.certainty = Certainty::maybe_applied;
                unsure.why = "the cluster's clock was set back after this write was signed, so it may still be applied";
                settle(envelope, operation, std::move(unsure));
                return;
            }
            break;
        }
        case Status::window: stream.stuck = true; break;
        default:
            envelope.refusal = "the block's work budget was spent, or this client has too many sessions in use";
            break;
    }
    envelope.sign_again = true;
}

// Requeues an operation whose result did not fit alongside others. It changed nothing, so it is safe to retry under a
// new sequence number.
void SessionWrites::ask_again_alone(SentEnvelope& envelope, SentOperation& operation) {
    Asked again = std::move(operation.asked);
    again.alone = true;
    operation.open = false;
    --envelope.open;
    waiting_.push_front(std::move(again));
}

// A rejection is one replica's response to one copy, based on what that replica has executed so far. Another copy may
// already be in a block, and so may the missing permission. Only agreed outcomes are final (C6).
void SessionWrites::on_refusal(ReplicaId from, const wire::Refusal& refusal) {
    Stream* stream = nullptr;
    SentEnvelope* envelope = find(refusal.session, Seq(refusal.nonce), &stream);
    const ReplicaSet bit = bit_of(from);
    if (envelope == nullptr || (envelope->sent & bit) == 0) {
        return;
    }
    if ((envelope->holders & bit) != 0) {  // A duplicate must not count for an earlier copy that was accepted.
        --envelope->unanswered[from.value];
    }
    rejected_by(*envelope, from, refusal.code);
    envelope->refusal = std::string(wire::name_of(refusal.code)) + (refusal.why.empty() ? "" : ", " + refusal.why);
    switch (refusal.code) {
        case wire::RefusalCode::denied: envelope->refused_denied |= bit; break;
        case wire::RefusalCode::expired: envelope->refused_expired |= bit; break;
        case wire::RefusalCode::invalid: envelope->refused_invalid |= bit; break;
        default: break;
    }
    if (count_of(envelope->refused_denied) >= cluster_.quorum.w && !options_.has_rule("C6")) {
        settle_all(*envelope, not_applied("this client does not have permission for this operation", true));
    } else if (count_of(envelope->refused_invalid) >= cluster_.quorum.q) {
        // Earlier releases reject unknown operations at admission. They send the same rejection while they recover, so
        // the operation may still be executed.
        WriteResult refused;
        refused.certainty = Certainty::maybe_applied;
        refused.why = "the replicas rejected the operation: " + envelope->refusal;
        refused.malformed = true;
        settle_all(*envelope, refused);
    } else if (count_of(envelope->refused_expired) >= cluster_.quorum.w) {
        // An honest replica has executed a block later than not_after without this envelope. So our estimate of the
        // cluster's time is too low, but the rejections do not show by how much.
        cluster_.clock.at_least(envelope->newest.not_after, cluster_.now_ms());
        envelope->sign_again = true;
    } else if (cluster_.quorum.fb == 0 && cluster_.refuses_writes() && envelope->refused_by_all()) {
        settle_all(*envelope,
                   not_applied("every replica that received the operation rejected it (" + envelope->refusal + ")"));
    }
    forget_settled();
}

void SessionWrites::settle(SentEnvelope& envelope, SentOperation& operation, WriteResult result) {
    LOYAL_ASSERT(operation.open, "an operation completes only once");
    operation.open = false;
    --envelope.open;
    if (result.certainty == Certainty::maybe_applied && !operation.asked.is_query) {
        const Seq seq = envelope.seq0.plus(static_cast<std::uint64_t>(&operation - envelope.operations.data()));
        for (Stream& stream : streams_) {
            if (stream.id == envelope.session) {
                stream.abandoned = std::max(stream.abandoned.value_or(seq), seq);
            }
        }
    }
    outbox_.answer(std::move(operation.asked.done), std::move(result));
}

void SessionWrites::settle_all(SentEnvelope& envelope, const WriteResult& result) {
    for (SentOperation& operation : envelope.operations) {
        if (operation.open) {
            settle(envelope, operation, result);
        }
    }
}

WriteResult SessionWrites::timed_out(const SentEnvelope& envelope, const SentOperation& operation) const {
    if (envelope.sent == 0) {
        return not_applied("the operation could not be sent to any replica (" + cluster_.connection_text() + ")");
    }
    if (operation.expired) {
        return not_applied("the operation expired before it could be executed");
    }
    if (cluster_.quorum.fb == 0 && envelope.refused_by_all()) {
        return not_applied("every replica that received the operation rejected it (" + envelope.refusal + ")");
    }
    WriteResult result;
    result.certainty = Certainty::maybe_applied;
    result.timed_out = true;
    result.denied = count_of(envelope.refused_denied) >= cluster_.quorum.w;  // Only earlier releases deny at admission.
    result.why = "no matching responses from " + std::to_string(cluster_.quorum.w) + " replicas " +
                 operation.asked.patience.within() + " (" + cluster_.connection_text() + ")" +
                 (envelope.refusal.empty() ? "" : "; last rejection: " + envelope.refusal) +
                 "; it may have been applied, or may be applied in the next few minutes: read before you repeat it";
    return result;
}

}  // namespace loyal::client
