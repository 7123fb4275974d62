// The rounds of a read: which replicas are asked, and what follows from their responses or their silence.
#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "client/long_keys.h"
#include "client/session_reads.h"

namespace loyal::client {

using consensus::ReplicaId;

namespace {

// The first wait for responses lasts at least this many retry intervals. Each timeout doubles the wait, up to three
// times.
constexpr std::uint64_t round_retries = 3;
constexpr unsigned wait_doublings_max = 3;
constexpr std::uint64_t rest_parts = 5;  // The remaining replicas are queried after 1/5 of the retry interval at least.
// The number of timeouts after which a read is ordered if too few replicas are connected, and if too few respond.
constexpr unsigned timeouts_if_disconnected = 2, timeouts_if_silent = 3;
// Spare copies of a result save a round trip if the first copy is outdated. They are worth their CPU time only for a
// result of up to 1/32 of read_small_bytes.
constexpr std::size_t spare_copy_parts = 32;
// The size limit of the first size check, and the factor by which each further one raises it.
constexpr std::size_t size_check_bytes_least = 64U << 10U, size_check_factor = 4;

std::uint64_t backed_off(std::uint64_t wait_ms, unsigned timeouts) {
    return wait_ms << std::min(timeouts, wait_doublings_max);
}

// Earlier releases deny a read with a rejection that has no heights. This converts it to a response that counts when a
// quorum sends the same (case 1 in read_quorum.h), but never lowers idx (case 2).
wire::ReadReply answer_of(const wire::Refusal& denial) {
    wire::ReadReply reply;
    reply.replica = denial.replica;
    reply.nonce = denial.nonce;
    reply.result = kvstore::encode_query_answer({kvstore::Status::denied, {}});
    reply.digest = crypto::digest_of("read", *reply.result);
    reply.lock = consensus::Height(limits::height_max);
    return reply;
}

// A read may have waited for a commit, which the primary can delay. It therefore never raises the distance, and only a
// probe may contradict the handshake.
void measure_read(ReplicaDistances& distances, ReplicaId from, std::uint64_t sent_ms, std::uint64_t now_ms) {
    constexpr std::uint64_t slow_ms = 20;
    const bool has_responded = distances.has_received(from, 1);
    if (!has_responded && now_ms - sent_ms >= 2 * distances.distance_ms(from) + slow_ms) {
        return distances.refresh(now_ms);
    }
    distances.set_loaded(true);  // Until the next response to a probe.
    distances.add_response(from, sent_ms, now_ms);
}

}  // namespace

// ---- Requests

// A replica that is executing a block responds up to two round trips later (R2).
std::uint64_t SessionReads::first_wait_ms() const {
    return round_retries * options_.retry_ms + 3 * cluster_.distances.distance_ms();
}

std::uint64_t SessionReads::wait_ms(const PendingRead& read) const {
    const ReplicaDistances& distances = cluster_.distances;
    const std::uint64_t least_ms = first_wait_ms() + (read.stale_from ? distances.distance_ms(*read.stale_from) : 0);
    const std::uint64_t backoff_ms = backed_off(least_ms, read.round.timeouts);
    if (!read.large) {
        return backoff_ms;
    }
    // In the other lanes, the allowance is not an estimate of the result's size.
    const std::size_t bytes = read.share.lane == ReadLane::large ? read.share.allowance : 0;
    std::uint64_t delivery_ms = sources_.wait_ms(least_ms, bytes, cluster_.quorum.f);
    if (const auto& source = read.round.source) {
        delivery_ms = std::max(
            delivery_ms, least_ms + distances.transfer_ms(source->replica, read.bytes_ahead + read.share.allowance));
    }
    return std::max(backoff_ms, std::min(delivery_ms, read.patience.timeout_ms / 2));
}

// Returns how long the quorum that is asked first may take before the remaining replicas are asked too.
std::uint64_t SessionReads::rest_wait_ms(const PendingRead& read) const {
    return read.large ? wait_ms(read) / 2 : short_wait_ms();
}

// Returns the time after which a vote is overdue.
std::uint64_t SessionReads::short_wait_ms() const {
    const ReplicaDistances& distances = cluster_.distances;
    const std::uint64_t least_ms = std::max<std::uint64_t>(options_.retry_ms / rest_parts, 1);
    const std::uint64_t usual_ms =
        distances.overdue_ms() + (distances.is_wide_area() ? least_ms + distances.distance_ms() / 4 : 0);
    return std::max(least_ms, std::min(usual_ms, first_wait_ms() * 3 / 4));
}

void SessionReads::wait(PendingRead& read, std::uint64_t ms) {
    read.round.wait_began_ms = cluster_.now_ms();
    read.round.wait_ends_ms = cluster_.now_ms() + ms;
}

wire::Read SessionReads::request_of(const PendingRead& read) const {
    wire::Read request;
    request.nonce = read.round.nonce;
    request.query = read.query;
    if (kvstore::has_long_key(request.query) && !takes_long_keys(cluster_.membership)) {
        kvstore::shorten_bounds(request.query);
    }
    if (auto* range = std::get_if<kvstore::Range>(&request.query); range != nullptr && read.pin && !range->revision) {
        range->revision = read.pin->revision;
    }
    request.min_executed = read.executed_min;
    request.takes_versions = true;
    request.stale = read.stale_from.has_value();
    request.epochs = cluster_.membership.epoch().next().value;
    return request;
}

// The first replica that a round asks is its source, provided that the read has an allowance.
void SessionReads::ask(PendingRead& read, ReplicaId replica) {
    if (!cluster_.is_connected(replica)) {
        return;
    }
    Round& round = read.round;
    const ReplicaSet bit = bit_of(replica);
    round.asked |= bit;
    if (read.share.allowance != 0 && (!round.source || read.stale_from)) {
        round.asked_in_full |= bit;
        return ask_as_source(read, replica, round.nonce);
    }
    wire::Read request = request_of(read);
    request.want_result =
        read.number != 1 || round.rest_asked_ms || count_of(round.asked_in_full & ~bit) <= round.spare_copies;
    if (request.want_result) {
        request.result_bytes_max = options_.read_small_bytes;
        round.asked_in_full |= bit;
    }
    outbox_.send(replica, std::move(request));
}

void SessionReads::ask_as_source(PendingRead& read, ReplicaId replica, std::uint64_t nonce) {
    Round& round = read.round;
    round.first_source_ms = round.source ? round.first_source_ms : cluster_.now_ms();
    round.source = SourceRequest{replica, nonce, cluster_.now_ms(), read.share.allowance};
    round.sources |= bit_of(replica);
    wire::Read request = request_of(read);
    request.nonce = nonce;
    request.result_bytes_max =
        read.share.allowance < read_allowance_max ? static_cast<std::uint32_t>(read.share.allowance) : 0;
    outbox_.send(replica, std::move(request));
}

void SessionReads::begin_round(PendingRead& read) {
    Round& round = read.round;
    const std::uint64_t nonce = round.nonce;
    round = {};
    round.nonce = nonce;
    round.sequence = ++rounds_begun_;
    round.began_ms = cluster_.now_ms();
    if (read.stale_from) {
        ask(read, *read.stale_from);
        return wait(read, wait_ms(read));
    }
    const bool sparing = (read.number == 1 || read.pin) && of_all_ == 0;
    of_all_ -= read.number == 1 && !sparing ? 1 : 0;
    const bool is_costly = last_result_bytes_ > options_.read_small_bytes / spare_copy_parts;
    round.spare_copies = sparing && is_costly ? 0 : cluster_.quorum.f;
    while (!sparing || count_of(round.asked) < cluster_.quorum.q) {
        const auto next = sources_.choose(cluster_.connected() & ~round.asked, nonce, cluster_.quorum.n,
                                          cluster_.distances, cluster_.now_ms());
        if (!next) {
            break;
        }
        ask(read, *next);
    }
    round.asked_first = round.asked;
    wait(read, wait_ms(read));
    if (sparing) {
        round.rest_at_ms = cluster_.now_ms() + std::max<std::uint64_t>(rest_wait_ms(read), 1);
    }
}

// A replica could otherwise keep its place in the nearest quorum by responding only to probes.
void SessionReads::rest_is_due(PendingRead& read) {
    const ReplicaSet missing = read.round.asked & ~read.round.finished;
    sources_.overdue(missing);
    if (cluster_.distances.has_distant_replica() && !read.large && count_of(missing) <= cluster_.quorum.f &&
        !read.replies.agreement(cluster_.quorum, false)) {
        sources_.avoid(missing, cluster_.now_ms() + ReadSources::differed_ms);
    }
    (void)ask_rest(read);
}

// Sends the request to the remaining connected replicas. Returns false if there are none.
bool SessionReads::ask_rest(PendingRead& read) {
    const ReplicaSet rest = cluster_.connected() & ~read.round.asked;
    read.round.rest_at_ms = 0;
    if (read.stale_from || rest == 0) {
        return false;
    }
    read.round.rest_asked_ms = cluster_.now_ms();
    if (read.share.lane != ReadLane::point) {
        cluster_.distances.refresh(cluster_.now_ms());  // Only the responses to single-key reads are measured.
    }
    of_all_ = options_.reads_before_sparing;
    for (const ReplicaId replica : members_of(rest)) {
        ask(read, replica);
    }
    return true;
}

// ---- Events

void SessionReads::connected(ReplicaId replica) {
    sources_.heard_from(replica);
    for (auto& [id, read] : reads_) {
        const bool wanted = !read.stale_from || *read.stale_from == replica;
        if (read.is_direct() && wanted && (read.round.asked & bit_of(replica)) == 0) {
            ask(read, replica);
        }
    }
}

// Requests on the lost connection are resent when the replica reconnects.
void SessionReads::disconnected(ReplicaId replica) {
    const ReplicaSet bit = bit_of(replica);
    std::vector<std::uint64_t> touched;
    for (auto& [id, read] : reads_) {
        Round& round = read.round;
        const bool was_source =
            round.source && round.source->replica == replica && round.source->state == SourceRequest::State::awaited;
        if (was_source) {
            round.source->state = SourceRequest::State::failed;
        }
        const bool was_awaited = (round.asked & ~round.voted & bit) != 0;
        if (was_awaited) {
            rate_round(read);  // Disconnecting must not erase the delay.
            round.asked &= ~bit;
            round.asked_first &= ~bit;
            round.asked_in_full &= ~bit;
            round.finished &= ~bit;
        }
        if (was_source || was_awaited) {
            touched.push_back(id);
        }
    }
    for (const std::uint64_t id : touched) {
        judge(reads_.at(id));
    }
}

void SessionReads::note_source(PendingRead& read, ReplicaId from, const wire::ReadReply& reply, bool is_valid) {
    Round& round = read.round;
    const bool is_source = round.source && round.source->replica == from && round.source->nonce == reply.nonce;
    if (is_valid && reply.result && reply.result->size() > options_.read_small_bytes) {
        read.large = read.large || ((round.asked_in_full | round.sources) & bit_of(from)) != 0;
        read.oversized |= reply.nonce == round.nonce ? bit_of(from) & ~round.sources : 0;
        const bool is_first = std::none_of(round.deliveries.begin(), round.deliveries.end(),
                                           [&](const Delivery& each) { return each.replica == from; });
        if ((round.sources & bit_of(from)) != 0 && is_first) {
            const std::uint64_t asked_ms = is_source ? round.source->asked_ms : round.first_source_ms;
            round.deliveries.push_back({from, reply.digest, cluster_.now_ms() - asked_ms});
        }
    }
    if (!round.source || round.source->state != SourceRequest::State::awaited) {
        return;
    }
    // The keys may have changed since the votes, so any result counts, but only f+1 of them show that it is small.
    if (SizeCheck& check = round.source->check; reply.nonce == check.nonce && is_valid && reply.result) {
        check.fits |= reply.result->size() <= check.bytes ? bit_of(from) : 0;
        round.wait_ends_ms = count_of(check.fits) >= cluster_.quorum.w ? cluster_.now_ms() : round.wait_ends_ms;
    }
    if (!is_source) {
        return;
    }
    sources_.replied(from, read.share.lane, round.sequence, cluster_.now_ms());
    if (reply.result) {
        round.source->state = is_valid ? SourceRequest::State::delivered : SourceRequest::State::failed;
    } else {
        round.source->state = SourceRequest::State::withheld;
        read.suspect = round.source;
    }
}

// Every request of a read was sent after the read began, so the response to any of them is a valid vote (R4).
void SessionReads::on_reply(ReplicaId from, const wire::ReadReply& reply) {
    window_.replied(reply.nonce, from);
    sources_.heard_from(from);
    PendingRead* read = find(reply.nonce);
    if (read == nullptr || (read->pin && reply.nonce == read->id)) {
        return;
    }
    Round& round = read->round;
    const ReplicaSet bit = bit_of(from);
    const bool is_current = reply.nonce == round.nonce;
    if (round.asked == 0 || (is_current && (round.asked & bit) == 0) ||
        (read->stale_from && *read->stale_from != from)) {
        return;
    }
    const bool is_valid =
        read->replies.add_result(from, reply, admit_result(*read, from, reply), options_.has_rule("R6"));
    note_source(*read, from, reply, is_valid);
    if (!is_valid) {
        sources_.avoid(bit, cluster_.now_ms() + ReadSources::failed_ms);
    } else if (is_current ? (round.voted & bit) == 0 : (read->replies.voters() & bit) == 0) {
        read->replies.add_vote(from, reply, cluster_.now_ms());
        sources_.replied(from, read->share.lane, round.sequence, cluster_.now_ms());
        const bool is_cheap = read->share.lane == ReadLane::point && read->number == 1 && !read->large;
        if (is_current && is_cheap && round.timeouts == 0 && (round.asked_first & bit) != 0) {
            measure_read(cluster_.distances, from, round.began_ms, cluster_.now_ms());
        }
        round.voted |= is_current ? bit : 0;
        round.withheld |= is_current && !reply.result ? round.asked_in_full & bit : 0;
    }
    round.finished |= is_current ? bit : 0;
    judge(*read);
}

void SessionReads::on_refusal(ReplicaId from, const wire::Refusal& refusal) {
    window_.replied(refusal.nonce, from);
    sources_.heard_from(from);
    PendingRead* read = find(refusal.nonce);
    if (read == nullptr || !read->is_direct()) {
        return;
    }
    if (refusal.code == wire::RefusalCode::denied && options_.has_rule("C6")) {
        return on_reply(from, answer_of(refusal));
    }
    Round& round = read->round;
    const ReplicaSet bit = bit_of(from);
    const bool is_source = round.source && round.source->replica == from && round.source->nonce == refusal.nonce &&
                           round.source->state == SourceRequest::State::awaited;
    if (is_source) {
        round.source->state = SourceRequest::State::failed;
    }
    if (refusal.nonce == round.nonce && (round.asked & ~round.finished & bit) != 0) {
        round.finished |= bit;
        round.rejected |= refusal.code != wire::RefusalCode::busy ? bit : 0;
        round.denied |= refusal.code == wire::RefusalCode::denied ? bit : 0;
    } else if (!is_source) {
        return;
    }
    read->refusal = std::string(wire::name_of(refusal.code)) + (refusal.why.empty() ? "" : ", " + refusal.why);
    if (count_of(round.denied) >= (read->stale_from ? 1 : cluster_.quorum.w)) {
        ReadResult result;
        result.why = "this client does not have permission to read";
        result.denied = true;
        return finish(*read, std::move(result));
    }
    judge(*read);
}

// ---- Decisions

// Records how long each replica has held up the round, which is over now. That is the time from the (f+1)-th vote,
// which Byzantine replicas cannot bring forward beyond all correct ones, to its own vote or to the end of the round.
// The time that its distance explains, with an eighth more for jitter, does not count.
void SessionReads::rate_round(PendingRead& read) {
    Round& round = read.round;
    if (round.asked == 0 || read.stale_from || std::exchange(round.is_rated, true)) {
        return;
    }
    ReadDelays::PerReplica voted_ms{}, late_ms{};
    const std::uint16_t n = static_cast<std::uint16_t>(cluster_.quorum.n);
    for (ReplicaId replica; replica.value < n; replica = replica.next()) {
        const auto at_ms = (round.voted & bit_of(replica)) != 0 ? read.replies.voted_ms(replica) : std::nullopt;
        voted_ms.at(replica.value) = at_ms.value_or(cluster_.now_ms());
    }
    ReadDelays::PerReplica sorted_ms = voted_ms;
    std::sort(sorted_ms.begin(), sorted_ms.begin() + n);
    for (ReplicaId replica; replica.value < n; replica = replica.next()) {
        const std::uint64_t asked_ms = (round.asked_first & bit_of(replica)) != 0
                                           ? round.began_ms
                                           : round.rest_asked_ms.value_or(cluster_.now_ms());
        const std::uint64_t usual_ms = cluster_.distances.response_ms(replica);
        const std::uint64_t due_ms =
            std::max(sorted_ms.at(cluster_.quorum.w - 1), asked_ms + usual_ms + (usual_ms + 7) / 8);
        if ((round.asked & bit_of(replica)) != 0 && voted_ms.at(replica.value) > due_ms) {
            late_ms.at(replica.value) = voted_ms.at(replica.value) - due_ms;
        }
    }
    sources_.delays().add(late_ms, cluster_.quorum);
}

// Re-evaluates a read after new information: accepts a result, keeps waiting, or sends further requests.
void SessionReads::judge(PendingRead& read) {
    if (const auto since_ms = read.replies.voted_since_ms(cluster_.quorum.q); since_ms && !read.stale_from) {
        cluster_.quorum_worked(*since_ms);
    }
    const auto agreed = read.replies.agreement(cluster_.quorum, read.stale_from.has_value());
    if (!agreed) {
        read.disagreed = read.disagreed || count_of(read.replies.voters()) >= cluster_.quorum.q;
        if (read.is_direct() && read.round.asked != 0) {
            seek_agreement(read);
        }
        return;
    }
    read.disagreed = false;
    const auto bytes = read.replies.size_of(agreed->content);
    if (const auto& source = read.round.source; bytes || !source || source->state != SourceRequest::State::awaited) {
        rate_round(read);
    }
    if (bytes) {
        accept(read, *agreed, *bytes);
    } else if (read.is_direct()) {
        get_result(read, *agreed);
    }
}

// Continues a round whose votes do not suffice so far.
void SessionReads::seek_agreement(PendingRead& read) {
    Round& round = read.round;
    // Correct replicas cannot disagree about a fixed revision, so a pinned read waits for the missing ones.
    const bool disagrees = count_of(round.voted) >= cluster_.quorum.q && !read.pin;
    if (read.stale_from || (!disagrees && (round.asked & ~round.finished) != 0)) {
        return;
    }
    (void)ask_rest(read);
    if ((round.asked & ~round.finished) != 0) {
        if (disagrees) {
            limit_wait_after_disagreement(read);
        }
        return;
    }
    // If fewer than a quorum were connected, wait: others may connect before the wait times out.
    if (count_of(round.asked) < cluster_.quorum.q) {
        return;
    }
    if (count_of(round.voted) >= cluster_.quorum.q || count_of(round.rejected) >= cluster_.quorum.w) {
        return next_round(read);
    }
    // Replicas are busy. Ordering the read would add to their load, so repeat it after a pause. No result is in
    // transit, so the pause does not depend on the result's size.
    const std::uint64_t pause_ms = backed_off(first_wait_ms(), round.timeouts) / round_retries;
    round.wait_ends_ms = std::min(round.wait_ends_ms, cluster_.now_ms() + pause_ms);
}

// One more vote often decides the read, and still counts in the next round. Repeating a small read is cheaper than
// waiting for a slow replica, but using consensus is not. The source of a large result gets its full time.
void SessionReads::limit_wait_after_disagreement(PendingRead& read) {
    Round& round = read.round;
    const bool are_slow = (round.asked & ~round.finished & ~sources_.slow()) == 0;
    const bool may_be_large = read.large || round.withheld != 0;
    if (may_be_large && (!are_slow || (round.source && round.source->state == SourceRequest::State::awaited))) {
        return;
    }
    if (are_slow && !may_be_large && read.number == 1) {
        return next_round(read);
    }
    round.wait_ends_ms = std::min(round.wait_ends_ms, cluster_.now_ms() + short_wait_ms());
}

// The votes agree on a digest, but no replica has sent the result with that digest.
void SessionReads::get_result(PendingRead& read, const Agreement& agreed) {
    Round& round = read.round;
    read.large = read.large || (round.withheld & agreed.replicas) != 0;
    const auto state = round.source ? round.source->state : SourceRequest::State::failed;
    // If no voter is left to ask, the next round begins after a pause, because the last source may just be busy.
    const auto ask_next_voter = [&] {
        if (!replace_source(read, agreed)) {
            round.wait_ends_ms = std::min(round.wait_ends_ms, cluster_.now_ms() + first_wait_ms() / round_retries);
        }
    };
    if (!read.large) {
        const bool is_replaced = round.source && round.source->nonce != round.nonce;
        if (is_replaced && state == SourceRequest::State::delivered) {
            next_round(read);  // A replica that voted for the result no longer returns it.
        } else if (is_replaced && state != SourceRequest::State::awaited) {
            ask_next_voter();
        } else if ((round.asked_in_full & ~round.finished) == 0 && round.spare_copies < cluster_.quorum.f) {
            // The voters have the result, whereas the remaining replicas may be down or distant.
            of_all_ = options_.reads_before_sparing;
            next_round(read);
        } else if ((round.asked_in_full & ~round.finished) == 0 && !ask_rest(read)) {
            next_round(read);  // The replicas that sent a full result had another state, or lied.
        }
        return;
    }
    if (state == SourceRequest::State::awaited) {
        if (!std::exchange(round.awaits_source, true)) {
            round.rest_at_ms = 0;
            wait(read, std::max(wait_ms(read), cluster_.now_ms() - round.began_ms));
        }
        return;
    }
    if (read.share.allowance == 0 ||
        (state == SourceRequest::State::withheld && read.share.allowance < read_allowance_max)) {
        return enqueue(read, window_.outgrown(read.query, read.share.allowance));
    }
    if (read.stale_from) {
        return;  // There is no other source. The request is repeated when the wait times out.
    }
    if (round.source) {
        const bool differed = state == SourceRequest::State::delivered;
        sources_.avoid(bit_of(round.source->replica),
                       cluster_.now_ms() + (differed ? ReadSources::differed_ms : ReadSources::failed_ms));
        if (differed && round.source->nonce != round.nonce) {
            // A replica that voted for the result no longer returns it, so the keys have probably been written since.
            read.executed_min = std::max(read.executed_min, executed_claim(read.replies.votes(), cluster_.quorum));
            discard_replies(read);
            return next_round(read);
        }
    }
    ask_next_voter();
}

// Asks one more of the agreeing replicas for the result. Returns false if all of them have been asked.
bool SessionReads::replace_source(PendingRead& read, const Agreement& agreed) {
    const auto next = sources_.choose(agreed.replicas & cluster_.connected() & ~read.round.sources, read.id,
                                      cluster_.quorum.n, cluster_.distances, cluster_.now_ms());
    if (!next) {
        return false;
    }
    ask_as_source(read, *next, new_nonce(read));
    read.round.awaits_source = true;
    read.round.rest_at_ms = 0;
    wait(read, wait_ms(read));
    return true;
}

// A distant source with the maximum allowance gets the time that the largest result takes on a slow line. To keep a
// silent source from using all that time, this asks other replicas for the result, but only if it is so small that it
// should have arrived by now (R5).
void SessionReads::check_size(PendingRead& read) {
    auto& source = read.round.source;
    const ReplicaDistances& distances = cluster_.distances;
    if (!source || source->state != SourceRequest::State::awaited || source->allowance != read_allowance_max ||
        read.stale_from || !distances.is_wide_area()) {
        return;
    }
    const std::size_t bytes = std::max(size_check_bytes_least, size_check_factor * source->check.bytes);
    // Each of the other results of unknown size may be ahead of this one, and just as large.
    const std::size_t results = window_.unknown_sizes() + (read.share.lane == ReadLane::large ? 1 : 0);
    source->results_on_line = std::max(source->results_on_line, results);
    const std::size_t on_line = read.bytes_ahead + bytes * source->results_on_line;
    const std::uint64_t due_ms = source->asked_ms + first_wait_ms() + distances.transfer_ms(source->replica, on_line);
    if (cluster_.now_ms() < due_ms || bytes * cluster_.quorum.q > source->allowance) {
        return;
    }
    source->check = {new_nonce(read), bytes};
    wire::Read request = request_of(read);
    request.nonce = source->check.nonce;
    request.result_bytes_max = static_cast<std::uint32_t>(bytes);
    // If the source is faulty, f+1 of the other replicas in a quorum are correct.
    for (ReplicaSet asked = bit_of(source->replica); count_of(asked) < cluster_.quorum.q;) {
        const auto next =
            sources_.choose(cluster_.connected() & ~asked, read.id, cluster_.quorum.n, distances, cluster_.now_ms());
        if (!next) {
            break;
        }
        asked |= bit_of(*next);
        outbox_.send(*next, request);
    }
}

void SessionReads::timed_out(PendingRead& read) {
    if (is_overdue(read)) {
        return order(read);
    }
    Round& round = read.round;
    ++round.timeouts;
    cluster_.distances.refresh(cluster_.now_ms());
    if (read.stale_from) {
        discard_replies(read);
        round.finished = round.voted = 0;
        wait(read, wait_ms(read));
        return ask(read, *read.stale_from);
    }
    if (const auto agreed = read.replies.agreement(cluster_.quorum, false)) {
        ReplicaSet overdue = round.asked_in_full & ~round.finished;
        if (round.source && round.source->state == SourceRequest::State::awaited) {
            overdue = bit_of(round.source->replica);
        }
        sources_.avoid(overdue, cluster_.now_ms() + ReadSources::failed_ms);
        if (read.share.allowance == 0 || !replace_source(read, *agreed)) {
            next_round(read);
        }
        return;
    }
    if (count_of(round.voted) >= cluster_.quorum.q) {
        sources_.overdue(round.asked & ~round.finished);
        return next_round(read);
    }
    if (needs_consensus(read)) {
        return order(read);
    }
    // The request or the response may have been lost. At the first timeout, a replica that is responding to older reads
    // is presumed to be working through its queue.
    const ReplicaSet working = round.timeouts == 1 ? serving(read) & ~round.finished : 0;
    const ReplicaSet again = cluster_.connected() & ~round.voted & ~working;
    round.finished &= ~again;
    wait(read, wait_ms(read));
    for (const ReplicaId replica : members_of(again)) {
        ask(read, replica);
    }
}

// A direct read needs responses from a quorum, and an ordered one from only f+1 replicas. Returns true if the second
// seems possible and the first does not. If fewer than f+1 have responded, the cluster is slow or far away.
bool SessionReads::needs_consensus(const PendingRead& read) const {
    const Round& round = read.round;
    const ReplicaSet voters = read.replies.voters();
    if (count_of(voters | round.finished) < cluster_.quorum.w) {
        return false;
    }
    if (count_of(cluster_.connected()) < cluster_.quorum.q) {
        return round.timeouts >= timeouts_if_disconnected;
    }
    if (round.timeouts < timeouts_if_silent) {
        return false;
    }
    return read.disagreed || count_of(voters | serving(read)) < cluster_.quorum.q;
}

ReplicaSet SessionReads::serving(const PendingRead& read) const {
    return sources_.serving(read.share.lane, read.round.sequence, read.round.wait_began_ms);
}

// Leaves half of the remaining time for consensus. A read that has spent most of its time in the queue still gets one
// wait, because ordering it would add to the load that delayed it.
void SessionReads::limit_wait_for_votes(PendingRead& read) {
    const std::uint64_t now_ms = cluster_.now_ms();
    const std::uint64_t left_ms = std::max(read.patience.deadline_ms, now_ms) - now_ms;
    const std::uint64_t least_ms = std::min(first_wait_ms(), read.patience.timeout_ms / 2);
    read.order_at_ms = now_ms + std::max(left_ms / 2, least_ms);
}

// Returns true if the read must be ordered regardless of how busy the missing replicas seem to be.
bool SessionReads::is_overdue(const PendingRead& read) const {
    return read.is_direct() && !read.stale_from && read.order_at_ms <= cluster_.now_ms() &&
           count_of(read.replies.voters() | read.round.finished) >= cluster_.quorum.w &&
           !read.replies.agreement(cluster_.quorum, false);
}

// Retries once with a minimum height or at a fixed revision, and then sends the read through consensus (R4).
void SessionReads::next_round(PendingRead& read) {
    rate_round(read);
    if (read.number != 1) {
        return order(read);
    }
    if ((read.large || count_of(read.round.withheld) >= cluster_.quorum.w) && order_pin(read)) {
        read.large = true;
        return;
    }
    read.number = 2;
    read.executed_min = std::max(read.executed_min, executed_claim(read.replies.votes(), cluster_.quorum));
    read.round.nonce = new_nonce(read);
    begin_round(read);
}

}  // namespace loyal::client
