#include "client/session_reads.h"

#include <algorithm>
#include <utility>

#include "client/long_keys.h"

namespace loyal::client {

using consensus::ReplicaIndex;
using kvstore::Status;

// ==== Queueing and completion

namespace {

// Returns true if the query has a long key that is not a range bound.
bool names_long_key(const kvstore::Query& query) {
    if (!kvstore::has_long_key(query)) {
        return false;
    }
    kvstore::Query shortened = query;
    kvstore::shorten_bounds(shortened);
    return kvstore::has_long_key(shortened);
}

// Returns true if the read was linearizable, and the replicas agreed on its revision.
bool has_exact_revision(const ReadResult& result, bool was_requested) {
    return !result.replicas.empty() &&
           (result.path == ReadPath::ordered || (result.path == ReadPath::fast && was_requested));
}

}  // namespace

SessionReads::SessionReads(const SessionOptions& options, ClusterView& cluster, SessionWrites& writes,
                           SessionOutbox& outbox)
    : options_(options),
      cluster_(cluster),
      writes_(writes),
      outbox_(outbox),
      window_(options, cluster.distances),
      reads_to_all_left_(options.reads_to_all) {}

// ---- Queueing

void SessionReads::read(kvstore::Query query, OnRead done, std::optional<ReplicaIndex> stale_from,
                        const CallOptions& call) {
    if (PendingRead* added = add(std::move(query), std::move(done), stale_from, call)) {
        if (names_long_key(added->query) && !takes_long_keys(cluster_.membership)) {
            added->stale_from.reset();
            return order(*added);
        }
        enqueue(*added, window_.share_for(added->query));
    }
}

void SessionReads::read_in_order(kvstore::Query query, OnRead done, const CallOptions& call) {
    if (PendingRead* added = add(std::move(query), std::move(done), std::nullopt, call)) {
        order(*added);
    }
}

std::optional<ReadResult> SessionReads::refusal_of(const kvstore::Query& query, std::optional<ReplicaIndex> stale_from,
                                                   const CallOptions& call) const {
    if (const auto checked = kvstore::check_operation(kvstore::to_operation(query)); !checked) {
        return invalid_read(invalid_prefix + checked.error().message);
    }
    if (stale_from && stale_from->value >= cluster_.quorum.n) {
        return invalid_read(std::string(invalid_prefix) + "there is no replica " + std::to_string(stale_from->value));
    }
    if (closed_ || call.stop.stop_requested()) {
        return failed_read(closed_ ? "the session is closed" : "the read was cancelled");
    }
    return std::nullopt;
}

SessionReads::PendingRead* SessionReads::add(kvstore::Query query, OnRead done, std::optional<ReplicaIndex> stale_from,
                                             const CallOptions& call) {
    if (auto refused = refusal_of(query, stale_from, call)) {
        outbox_.complete(std::move(done), std::move(*refused));
        return nullptr;
    }
    const std::uint64_t id = next_nonce_++;
    PendingRead& read = reads_[id];
    read.id = read.round.nonce = id;
    read.query = std::move(query);
    read.requested_ms = cluster_.now_ms();
    read.deadline = Deadline(cluster_.now_ms(), options_, call);
    read.exact_revision = call.exact_revision;
    read.floor = cluster_.history.floor();
    read.done = std::move(done);
    read.stale_from = stale_from;
    discard_replies(read);
    return &read;
}

// Releases the share that the read holds, if any, and lets it wait for `share`.
void SessionReads::enqueue(PendingRead& read, const ReadShare& share) {
    if (!std::exchange(read.queued, true)) {
        window_.release(read.share);
    }
    read.replies.drop_results();
    read.share = share;
    read.large = read.large || share.lane == ReadLane::large;
    waiting_.at(static_cast<std::size_t>(share.lane)).push_back(read.id);
}

void SessionReads::start() {
    window_.expire(cluster_.now_ms());
    for (bool progress = true; progress;) {
        progress = false;
        for (const ReadLane lane : read_lanes) {
            while (start_first(lane)) {
                progress = true;
            }
        }
    }
}

bool SessionReads::start_first(ReadLane lane) {
    auto& queue = waiting_.at(static_cast<std::size_t>(lane));
    if (queue.empty()) {
        return false;
    }
    PendingRead* read = find(queue.front());
    if (read == nullptr || read->stage == Stage::ordered || read->deadline.is_over(cluster_.now_ms())) {
        queue.pop_front();  // The read has completed or been ordered, or tick() will fail it.
        return true;
    }
    // A read of the same keys may have shown the size of the result while this one waited.
    const ReadShare known = window_.share_for(read->query);
    if (known.lane == ReadLane::large && lane != ReadLane::large) {
        queue.pop_front();
        enqueue(*read, known);
        return true;
    }
    if (known.lane == ReadLane::large && !read->suspect) {
        read->share = known;
    }
    if (!window_.has_room_for(read->share)) {
        return false;
    }
    queue.pop_front();
    if (lane != ReadLane::large && waiting_.at(std::to_underlying(ReadLane::large)).empty() &&
        window_.has_spare_bytes()) {
        read->share.allowance = read_allowance_max;
    }
    read->bytes_ahead = window_.large_bytes();
    window_.take(read->share);
    read->queued = false;
    limit_wait_for_votes(*read);
    const auto agreed = read->stale_from ? std::nullopt : agreement(*read);
    if (!agreed || !replace_source(*read, *agreed)) {
        if (read->round.queried != 0) {
            read->round.nonce = new_nonce(*read);
        }
        discard_replies(*read);
        begin_round(*read);
    }
    return true;
}

SessionReads::PendingRead* SessionReads::find(std::uint64_t nonce) {
    const auto later = later_nonces_.find(nonce);
    const auto found = reads_.find(later == later_nonces_.end() ? nonce : later->second);
    return found == reads_.end() ? nullptr : &found->second;
}

std::uint64_t SessionReads::new_nonce(PendingRead& read) {
    later_nonces_.emplace(next_nonce_, read.id);
    read.later_nonces.push_back(next_nonce_);
    return next_nonce_++;
}

void SessionReads::discard_replies(PendingRead& read) {
    read.replies.reset(cluster_.quorum.n, read.exact_revision && !read.pin);
}

// Returns true if the read may keep the full result in `reply` (R5). A dropped result can be fetched again.
bool SessionReads::admit_result(const PendingRead& read, ReplicaIndex from, const wire::ReadReply& reply) const {
    if (!reply.result || read.replies.size_of(reply.digest)) {
        return false;
    }
    if (const auto agreed = agreement(read); agreed && agreed->content == reply.digest) {
        return true;
    }
    const bool is_source = (read.round.sources & bit_of(from)) != 0;
    if (read.queued || (!is_source && (read.round.queried_in_full & bit_of(from)) == 0)) {
        return false;
    }
    const std::size_t bytes = reply.result->size();
    return bytes <= options_.read_small_bytes || (is_source && bytes <= read.share.allowance);
}

// ---- Events

void SessionReads::enter_epoch() {
    fail_all("the membership has changed; retry the read", false,
             [](const PendingRead& read) { return read.stale_from.has_value(); });
    sources_ = {};
    unreached_ = 0;
    for (auto& [id, read] : reads_) {
        discard_replies(read);
        read.disagreed = false;
        read.suspect.reset();
        read.oversized = 0;
        const std::uint64_t nonce = read.round.nonce;
        read.round = {};
        read.round.nonce = nonce;
        if (read.is_direct()) {
            begin_round(read);
        }
    }
}

void SessionReads::tick() {
    std::vector<std::uint64_t> late;
    std::vector<std::uint64_t> over;
    for (auto& [id, read] : reads_) {
        if (read.deadline.is_over(cluster_.now_ms())) {
            late.push_back(id);
        } else if (read.is_direct() && read.round.rest_at_ms != 0 && read.round.rest_at_ms <= cluster_.now_ms()) {
            on_quorum_overdue(read);
        } else if ((read.is_direct() && read.round.wait_ends_ms <= cluster_.now_ms()) || is_overdue(read)) {
            over.push_back(id);
        } else if (read.is_direct() && read.round.lacks_only_result) {
            check_size(read);
        }
    }
    for (const std::uint64_t id : late) {
        finish(reads_.at(id), failure(reads_.at(id)));
    }
    for (const std::uint64_t id : over) {
        on_timeout(reads_.at(id));
    }
}

// ---- Consensus

void SessionReads::order(PendingRead& read) {
    read.stage = Stage::ordered;
    writes_.write(kvstore::to_operation(read.query), read.deadline, [this, id = read.id](const WriteResult& result) {
        if (PendingRead* pending = find(id)) {
            on_ordered_result(*pending, result);
        }
    });
}

void SessionReads::on_ordered_result(PendingRead& read, const WriteResult& result) {
    ReadResult answer;
    if (result.certainty != Certainty::done) {
        answer = failure(read);
        answer.denied = result.denied;
        if (result.denied) {
            answer.why = "this client does not have permission to read";
            answer.revision = result.outcome.revision;
            answer.replicas = result.replicas;
        } else if (is_long_key_rejected(result)) {
            answer.why = invalid_prefix + kvstore::explain_long_key(kvstore::longest_key_bytes(read.query));
            answer.status = Status::invalid;
        }
        return finish(read, std::move(answer));
    }
    decode_result(answer, read.query, {result.outcome.status, result.outcome.result});
    answer.path = ReadPath::ordered;
    answer.revision = result.outcome.revision;
    answer.executed = result.outcome.height;
    answer.hlc = result.outcome.hlc;
    answer.replicas = result.replicas;
    finish(read, std::move(answer));
}

// Orders a read of one key in place of a large read, to get a revision at which all replicas return the same result
// (R4). Returns false if the query cannot be read at a revision.
bool SessionReads::order_pin(PendingRead& read) {
    const auto* range = std::get_if<kvstore::Range>(&read.query);
    if (range == nullptr || range->at || range->history) {
        return false;
    }
    read.stage = Stage::ordered;
    const kvstore::Range first{
        .begin = range->begin, .end = range->end, .limit = 1, .keys_only = true, .revision = range->revision};
    writes_.write(first, read.deadline, [this, id = read.id](const WriteResult& result) {
        if (PendingRead* pending = find(id)) {
            on_pin_result(*pending, result);
        }
    });
    return true;
}

void SessionReads::on_pin_result(PendingRead& read, const WriteResult& result) {
    if (result.certainty != Certainty::done) {
        return on_ordered_result(read, result);
    }
    if (result.outcome.status != Status::ok) {
        return order(read);
    }
    read.pin = Pin{result.outcome.revision, result.outcome.height, result.outcome.hlc};
    read.executed_min = result.outcome.height;
    read.stage = Stage::second;
    read.disagreed = false;
    // The query has changed, so responses to the earlier requests must not count.
    for (const std::uint64_t nonce : std::exchange(read.later_nonces, {})) {
        later_nonces_.erase(nonce);
    }
    read.round = {};
    read.round.nonce = new_nonce(read);
    discard_replies(read);
    if (read.share.allowance == 0) {
        enqueue(read, window_.outgrown(read.query, 0));
    } else {
        limit_wait_for_votes(read);
        begin_round(read);
    }
}

// ---- Completion

void SessionReads::accept(PendingRead& read, const Agreement& agreed, std::size_t bytes) {
    ReadResult result = read.replies.take(read.query, agreed, cluster_.quorum.w);
    result.path = read.stale_from ? ReadPath::stale : ReadPath::fast;
    if (read.pin && !result.ok) {  // For example, the revision has been compacted since.
        discard_replies(read);
        read.round = {};
        if (read.stage != Stage::ordered) {
            order(read);
        }
        return;
    }
    if (read.pin) {
        result.path = ReadPath::ordered;
        result.revision = read.pin->revision;
        result.executed = read.pin->height;
        result.hlc = read.pin->hlc;
    }
    rate_sources(read, agreed, bytes);
    large_results_ += bytes > options_.read_small_bytes ? 1 : 0;
    last_result_bytes_ = bytes;
    window_.learn(read.query, bytes);
    read.round.source.reset();
    finish(read, std::move(result));
}

// The size of the accepted result shows which replicas misled the client or were slow, so that later reads avoid them.
void SessionReads::rate_sources(const PendingRead& read, const Agreement& agreed, std::size_t bytes) {
    const bool is_small = bytes <= options_.read_small_bytes;
    // These replicas made the result seem larger than it is.
    ReplicaSet misleading = is_small ? (read.round.withheld & agreed.replicas) | read.oversized : 0;
    if (read.suspect && bytes <= read.suspect->allowance) {
        misleading |= bit_of(read.suspect->replica);
    }
    if (read.round.source_is(SourceState::awaited) && bytes <= read.round.source->check.bytes) {
        misleading |= bit_of(read.round.source->replica);
    }
    if (misleading != 0) {
        sources_.avoid(misleading, cluster_.now_ms() + ReadSources::failed_ms);
    }
    for (const Delivery& each : read.round.deliveries) {
        if (each.content != agreed.content) {
            continue;
        }
        sources_.delivered(each.replica, each.took_ms, bytes);
        cluster_.distances.add_transfer(each.replica, read.bytes_ahead + bytes, each.took_ms);
        window_.delivered(read.bytes_ahead + bytes + bytes / 4, each.took_ms);
        const std::uint64_t usual_ms =
            sources_.wait_ms(options_.retry_ms + 2 * cluster_.distances.distance_ms(), bytes, cluster_.quorum.f);
        if (each.took_ms > usual_ms) {  // Much slower than others.
            sources_.avoid(bit_of(each.replica), cluster_.now_ms() + ReadSources::differed_ms);
        }
    }
}

void SessionReads::finish(PendingRead& read, ReadResult result) {
    const auto& source = read.round.source;
    if (read.is_direct() && read.round.source_is(SourceState::awaited)) {
        window_.release_later(read.share, source->nonce, source->replica, read.round.wait_ends_ms);
    } else if (!read.queued) {
        window_.release(read.share);
    }
    for (const std::uint64_t nonce : read.later_nonces) {
        later_nonces_.erase(nonce);
    }
    if (has_exact_revision(result, read.exact_revision)) {
        result.rolled_back = cluster_.history.check(read.floor, result.revision);
    }
    outbox_.complete(std::move(read.done), std::move(result));
    const std::uint64_t id = read.id;
    reads_.erase(id);
}

// Builds the result of a failed read. If a quorum responded in a fast round but did not agree, that is reported as an
// integrity failure rather than as a lack of responses.
ReadResult SessionReads::failure(const PendingRead& read) const {
    ReadResult result;
    result.integrity = read.disagreed;
    const std::string refusal = read.refusal.empty() ? "" : "; last rejection: " + read.refusal;
    if (result.integrity) {
        result.why = "replicas responded, but no quorum of them agreed " + read.deadline.within() +
                     ", and the read could not go through consensus either";
    } else if (read.queued && read.stage != Stage::ordered) {
        result.why = "the read did not get its turn " + read.deadline.within() +
                     ", because this client's earlier reads are still in flight (" + cluster_.connection_text() + ")";
    } else {
        result.why = "no response from a quorum " + read.deadline.within() + " (" + cluster_.connection_text() + ")";
    }
    result.why += refusal;
    return result;
}

void SessionReads::fail_all(const std::string& why, bool denied, const auto& is_affected) {
    std::vector<std::uint64_t> failed;
    for (const auto& [id, read] : reads_) {
        if (is_affected(read)) {
            failed.push_back(id);
        }
    }
    for (const std::uint64_t id : failed) {
        finish(reads_.at(id), failed_read(why, denied));
    }
}

void SessionReads::fail_unreachable(std::uint64_t submitted_by_ms, const std::string& why, bool denied) {
    fail_all(why, denied, [&](const PendingRead& read) {
        return read.requested_ms <= submitted_by_ms && (!read.stale_from || !cluster_.is_connected(*read.stale_from));
    });
}

void SessionReads::not_reached(ReplicaIndex replica, const std::string& why, bool denied) {
    unreached_ |= bit_of(replica) & ~cluster_.connected();
    fail_all(why, denied, [&](const PendingRead& read) {
        return read.stale_from == replica && read.requested_ms < cluster_.now_ms();
    });
}

void SessionReads::close(const std::string& why) {
    closed_ = true;
    fail_all(why, false, [](const PendingRead&) { return true; });
}

// ==== Rounds
//
// The rounds of a read: which replicas are asked, and what follows from their responses or their silence.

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

// Uses the response to a read as a round-trip sample. The read may have waited for a commit, which the primary can
// delay, so the sample never raises the distance. Only a probe may contradict the handshake's measurement.
void measure_read(ReplicaDistances& distances, ReplicaIndex from, std::uint64_t sent_ms, std::uint64_t now_ms) {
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
    return std::max(backoff_ms, std::min(delivery_ms, read.deadline.timeout_ms / 2));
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
    read.round.was_wide_area = cluster_.distances.is_wide_area();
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
void SessionReads::send_request(PendingRead& read, ReplicaIndex replica) {
    if (!cluster_.is_connected(replica)) {
        return;
    }
    Round& round = read.round;
    const ReplicaSet bit = bit_of(replica);
    round.queried |= bit;
    if (read.share.allowance != 0 && (!round.source || read.stale_from)) {
        round.queried_in_full |= bit;
        return request_from_source(read, replica, round.nonce);
    }
    wire::Read request = request_of(read);
    request.want_result = read.stage != Stage::first || round.rest_queried_ms ||
                          count_of(round.queried_in_full & ~bit) <= round.spare_copies;
    if (request.want_result) {
        request.result_bytes_max = options_.read_small_bytes;
        round.queried_in_full |= bit;
    }
    outbox_.send(replica, std::move(request));
}

void SessionReads::request_from_source(PendingRead& read, ReplicaIndex replica, std::uint64_t nonce) {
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
        send_request(read, *read.stale_from);
        return wait(read, wait_ms(read));
    }
    if (must_order()) {
        return order(read);
    }
    const bool quorum_only = (read.stage == Stage::first || read.pin) && reads_to_all_left_ == 0;
    reads_to_all_left_ -= read.stage == Stage::first && !quorum_only ? 1 : 0;
    const bool is_costly = last_result_bytes_ > options_.read_small_bytes / spare_copy_parts;
    round.spare_copies = quorum_only && is_costly ? 0 : cluster_.quorum.f;
    while (!quorum_only || count_of(round.queried) < cluster_.quorum.q) {
        const auto next = sources_.choose(cluster_.connected() & ~round.queried, nonce, cluster_.quorum.n,
                                          cluster_.distances, cluster_.now_ms());
        if (!next) {
            break;
        }
        send_request(read, *next);
    }
    round.queried_first = round.queried;
    wait(read, wait_ms(read));
    if (quorum_only) {
        round.rest_at_ms = cluster_.now_ms() + std::max<std::uint64_t>(rest_wait_ms(read), 1);
    }
}

// Asks the remaining replicas, because the first quorum is overdue. If some replicas are distant, the late ones may
// also be avoided for a while: a replica could otherwise stay in the nearest quorum by responding only to probes.
void SessionReads::on_quorum_overdue(PendingRead& read) {
    const ReplicaSet missing = read.round.missing();
    sources_.overdue(missing);
    if (cluster_.distances.has_distant_replica() && !read.large && count_of(missing) <= cluster_.quorum.f &&
        !agreement(read)) {
        sources_.avoid(missing, cluster_.now_ms() + ReadSources::differed_ms);
    }
    (void)query_rest(read);
}

// Sends the request to the remaining connected replicas. Returns false if there are none.
bool SessionReads::query_rest(PendingRead& read) {
    const ReplicaSet rest = cluster_.connected() & ~read.round.queried;
    read.round.rest_at_ms = 0;
    if (read.stale_from || rest == 0) {
        return false;
    }
    read.round.rest_queried_ms = cluster_.now_ms();
    if (read.share.lane != ReadLane::point) {
        cluster_.distances.refresh(cluster_.now_ms());  // Only the responses to single-key reads are measured.
    }
    reads_to_all_left_ = options_.reads_to_all;
    for (const ReplicaIndex replica : members_of(rest)) {
        send_request(read, replica);
    }
    return true;
}

// ---- Events

void SessionReads::connected(ReplicaIndex replica) {
    connections_changed_ms_ = cluster_.now_ms();
    unreached_ &= ~bit_of(replica);
    sources_.responded(replica);
    for (auto& [id, read] : reads_) {
        const bool wanted = !read.stale_from || *read.stale_from == replica;
        if (read.is_direct() && wanted && (read.round.queried & bit_of(replica)) == 0) {
            send_request(read, replica);
        }
    }
}

// Requests on the lost connection are resent when the replica reconnects.
void SessionReads::disconnected(ReplicaIndex replica) {
    connections_changed_ms_ = cluster_.now_ms();
    const ReplicaSet bit = bit_of(replica);
    std::vector<std::uint64_t> touched;
    for (auto& [id, read] : reads_) {
        Round& round = read.round;
        const bool was_source = round.source_is(SourceState::awaited) && round.source->replica == replica;
        if (was_source) {
            round.source->state = SourceState::failed;
        }
        const bool was_awaited = (round.queried & ~round.voted & bit) != 0;
        if (was_awaited) {
            record_delays(read);  // Disconnecting must not erase the delay.
            round.queried &= ~bit;
            round.queried_first &= ~bit;
            round.queried_in_full &= ~bit;
            round.finished &= ~bit;
        }
        if (was_source || was_awaited) {
            touched.push_back(id);
        }
    }
    for (const std::uint64_t id : touched) {
        evaluate_replies(reads_.at(id));
    }
}

void SessionReads::note_source(PendingRead& read, ReplicaIndex from, const wire::ReadReply& reply, bool is_valid) {
    Round& round = read.round;
    const bool is_source = round.source && round.source->replica == from && round.source->nonce == reply.nonce;
    if (is_valid && reply.result && reply.result->size() > options_.read_small_bytes) {
        read.large = read.large || ((round.queried_in_full | round.sources) & bit_of(from)) != 0;
        read.oversized |= reply.nonce == round.nonce ? bit_of(from) & ~round.sources : 0;
        if ((round.sources & bit_of(from)) != 0 && !std::ranges::contains(round.deliveries, from, &Delivery::replica)) {
            const std::uint64_t requested_ms = is_source ? round.source->requested_ms : round.first_source_ms;
            round.deliveries.push_back({from, reply.digest, cluster_.now_ms() - requested_ms});
        }
    }
    if (!round.source_is(SourceState::awaited)) {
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
        round.source->state = is_valid ? SourceState::delivered : SourceState::failed;
    } else {
        round.source->state = SourceState::withheld;
        read.suspect = round.source;
    }
}

// Every request of a read was sent after the read began, so the response to any of them is a valid vote (R4).
void SessionReads::on_reply(ReplicaIndex from, const wire::ReadReply& reply) {
    window_.replied(reply.nonce, from);
    sources_.responded(from);
    PendingRead* read = find(reply.nonce);
    if (read == nullptr || (read->pin && reply.nonce == read->id)) {
        return;
    }
    Round& round = read->round;
    const ReplicaSet bit = bit_of(from);
    const bool is_current = reply.nonce == round.nonce;
    if (round.queried == 0 || (is_current && (round.queried & bit) == 0) ||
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
        const bool is_cheap = read->share.lane == ReadLane::point && read->stage == Stage::first && !read->large;
        if (is_current && is_cheap && round.timeouts == 0 && (round.queried_first & bit) != 0) {
            measure_read(cluster_.distances, from, round.began_ms, cluster_.now_ms());
        }
        round.voted |= is_current ? bit : 0;
        round.withheld |= is_current && !reply.result ? round.queried_in_full & bit : 0;
    }
    round.finished |= is_current ? bit : 0;
    evaluate_replies(*read);
}

void SessionReads::on_refusal(ReplicaIndex from, const wire::Refusal& refusal) {
    window_.replied(refusal.nonce, from);
    sources_.responded(from);
    PendingRead* read = find(refusal.nonce);
    if (read == nullptr || !read->is_direct()) {
        return;
    }
    Round& round = read->round;
    const ReplicaSet bit = bit_of(from);
    const bool is_source =
        round.source_is(SourceState::awaited) && round.source->replica == from && round.source->nonce == refusal.nonce;
    if (is_source) {
        round.source->state = SourceState::failed;
    }
    if (refusal.nonce == round.nonce && (round.missing() & bit) != 0) {
        round.finished |= bit;
        round.rejected |= refusal.code != wire::RefusalCode::busy ? bit : 0;
        round.denied |= refusal.code == wire::RefusalCode::denied ? bit : 0;
    } else if (!is_source) {
        return;
    }
    read->refusal = std::string(wire::name_of(refusal.code)) + (refusal.why.empty() ? "" : ", " + refusal.why);
    if (count_of(round.denied) >= (read->stale_from ? 1 : cluster_.quorum.w) && !options_.has_rule("C6")) {
        return finish(*read, failed_read("this client does not have permission to read", true));
    }
    evaluate_replies(*read);
}

// ---- Decisions

// Records how long each replica has delayed the round that has just ended. The delay runs from the (f+1)-th vote to the
// replica's own vote, or to the end of the round. Byzantine replicas cannot make the (f+1)-th vote precede all correct
// ones. The replica's usual response time, plus an eighth for jitter, does not count as delay.
void SessionReads::record_delays(PendingRead& read) {
    Round& round = read.round;
    if (round.queried == 0 || read.stale_from || std::exchange(round.has_recorded_delays, true)) {
        return;
    }
    ReadDelays::PerReplica voted_ms{}, late_ms{};
    const std::uint16_t n = static_cast<std::uint16_t>(cluster_.quorum.n);
    for (ReplicaIndex replica; replica.value < n; replica = replica.next()) {
        const auto at_ms = (round.voted & bit_of(replica)) != 0 ? read.replies.voted_ms(replica) : std::nullopt;
        voted_ms.at(replica.value) = at_ms.value_or(cluster_.now_ms());
    }
    ReadDelays::PerReplica sorted_ms = voted_ms;
    std::sort(sorted_ms.begin(), sorted_ms.begin() + n);
    for (ReplicaIndex replica; replica.value < n; replica = replica.next()) {
        const std::uint64_t requested_ms = (round.queried_first & bit_of(replica)) != 0
                                               ? round.began_ms
                                               : round.rest_queried_ms.value_or(cluster_.now_ms());
        const std::uint64_t usual_ms = cluster_.distances.response_ms(replica);
        const std::uint64_t due_ms =
            std::max(sorted_ms.at(cluster_.quorum.w - 1), requested_ms + usual_ms + (usual_ms + 7) / 8);
        if ((round.queried & bit_of(replica)) != 0 && voted_ms.at(replica.value) > due_ms) {
            late_ms.at(replica.value) = voted_ms.at(replica.value) - due_ms;
        }
    }
    sources_.delays().add(late_ms, cluster_.quorum);
}

// Re-evaluates a read after new information: accepts a result, keeps waiting, or sends further requests.
void SessionReads::evaluate_replies(PendingRead& read) {
    if (const auto since_ms = read.replies.voted_since_ms(cluster_.quorum.q); since_ms && !read.stale_from) {
        cluster_.quorum_worked(*since_ms);
    }
    const auto agreed = agreement(read);
    if (!agreed) {
        read.disagreed = read.disagreed || count_of(read.replies.voters()) >= cluster_.quorum.q;
        if (read.is_direct() && read.round.queried != 0) {
            seek_agreement(read);
        }
        return;
    }
    read.disagreed = false;
    const auto bytes = read.replies.size_of(agreed->content);
    if (bytes || !read.round.source_is(SourceState::awaited)) {
        record_delays(read);
    }
    if (bytes) {
        accept(read, *agreed, *bytes);
    } else if (read.is_direct()) {
        read.large = read.large || (read.round.withheld & agreed->replicas) != 0;
        read.large ? fetch_large_result(read, *agreed) : fetch_small_result(read, *agreed);
    }
}

// Continues a round whose votes do not suffice so far.
void SessionReads::seek_agreement(PendingRead& read) {
    Round& round = read.round;
    // Correct replicas cannot disagree about a fixed revision, so a pinned read waits for the missing ones.
    const bool disagrees = count_of(round.voted) >= cluster_.quorum.q && !read.pin;
    if (read.stale_from || (!disagrees && round.missing() != 0)) {
        return;
    }
    (void)query_rest(read);
    if (round.missing() != 0) {
        if (disagrees) {
            limit_wait_after_disagreement(read);
        }
        return;
    }
    // If fewer than a quorum were connected, wait: others may connect before the wait times out.
    if (count_of(round.queried) < cluster_.quorum.q) {
        return;
    }
    if (count_of(round.voted) >= cluster_.quorum.q || count_of(round.rejected) >= cluster_.quorum.w) {
        return next_round(read);
    }
    // Replicas are busy. Ordering the read would add to their load, so repeat it after a pause. No result is in
    // transit, so the pause does not depend on the result's size.
    const std::uint64_t pause_ms = backed_off(first_wait_ms(), round.timeouts) / round_retries;
    round.end_wait_by(cluster_.now_ms() + pause_ms);
}

// One more vote often decides the read, and still counts in the next round. Repeating a small read is cheaper than
// waiting for a slow replica, but using consensus is not. The source of a large result gets its full time. Once it has
// responded, only digests are missing, which do not get the time of a delivery.
void SessionReads::limit_wait_after_disagreement(PendingRead& read) {
    Round& round = read.round;
    const bool are_slow = (round.missing() & ~sources_.slow()) == 0;
    const bool may_be_large = read.large || round.withheld != 0;
    if (may_be_large && round.source_is(SourceState::awaited)) {
        return;
    }
    if (are_slow && !may_be_large && read.stage == Stage::first) {
        return next_round(read);
    }
    const std::uint64_t vote_ms = may_be_large && !are_slow ? first_wait_ms() : short_wait_ms();
    round.end_wait_by(cluster_.now_ms() + vote_ms);
}

// ---- Fetching a result on whose digest the votes agree, but which no replica has sent

SessionReads::SmallResultStep SessionReads::small_result_step(const Round& round, std::size_t f) {
    if (round.source_is_voter() && !round.source_is(SourceState::awaited)) {
        // A voter that has delivered another result no longer has the agreed one.
        return round.source_is(SourceState::delivered) ? SmallResultStep::next_round : SmallResultStep::query_voter;
    }
    if ((round.queried_in_full & ~round.finished) != 0) {
        return SmallResultStep::wait;
    }
    // The voters have the result, whereas the remaining replicas may be down or distant.
    return round.spare_copies < f ? SmallResultStep::next_round_with_copies : SmallResultStep::query_rest;
}

void SessionReads::fetch_small_result(PendingRead& read, const Agreement& agreed) {
    switch (small_result_step(read.round, cluster_.quorum.f)) {
        case SmallResultStep::wait: return;
        case SmallResultStep::query_voter: return query_voter(read, agreed);
        case SmallResultStep::query_rest:
            if (!query_rest(read)) {
                next_round(read);  // The replicas that sent a full result had another state, or lied.
            }
            return;
        case SmallResultStep::next_round_with_copies: reads_to_all_left_ = options_.reads_to_all; [[fallthrough]];
        case SmallResultStep::next_round: return next_round(read);
    }
}

void SessionReads::fetch_large_result(PendingRead& read, const Agreement& agreed) {
    Round& round = read.round;
    if (round.source_is(SourceState::awaited)) {
        if (!std::exchange(round.lacks_only_result, true)) {
            round.rest_at_ms = 0;
            wait(read, std::max(wait_ms(read), cluster_.now_ms() - round.began_ms));
        }
        return;
    }
    if (read.share.allowance == 0 ||
        (round.source_is(SourceState::withheld) && read.share.allowance < read_allowance_max)) {
        return enqueue(read, window_.outgrown(read.query, read.share.allowance));
    }
    if (read.stale_from) {
        return;  // There is no other source. The request is repeated when the wait times out.
    }
    if (round.source) {
        const bool differed = round.source_is(SourceState::delivered);
        sources_.avoid(bit_of(round.source->replica),
                       cluster_.now_ms() + (differed ? ReadSources::differed_ms : ReadSources::failed_ms));
        if (differed && round.source_is_voter()) {
            // A replica that voted for the result no longer returns it, so the keys have probably been written since.
            read.executed_min = std::max(read.executed_min, executed_claim(read.replies.votes(), cluster_.quorum));
            discard_replies(read);
            return next_round(read);
        }
    }
    query_voter(read, agreed);
}

// If no voter is left to ask, the next round begins after a pause, because the last source may just be busy.
void SessionReads::query_voter(PendingRead& read, const Agreement& agreed) {
    if (!replace_source(read, agreed)) {
        read.round.end_wait_by(cluster_.now_ms() + first_wait_ms() / round_retries);
    }
}

// Asks one more of the agreeing replicas for the result. Returns false if all of them have been asked.
bool SessionReads::replace_source(PendingRead& read, const Agreement& agreed) {
    const auto next = sources_.choose(agreed.replicas & cluster_.connected() & ~read.round.sources, read.id,
                                      cluster_.quorum.n, cluster_.distances, cluster_.now_ms());
    if (!next) {
        return false;
    }
    request_from_source(read, *next, new_nonce(read));
    read.round.lacks_only_result = true;
    read.round.rest_at_ms = 0;
    wait(read, wait_ms(read));
    return true;
}

// A distant source with the maximum allowance may take as long as the largest result needs on a slow network. To keep a
// silent source from using all that time, this function asks other replicas to send the result if it is so small that
// it should have arrived by now (R5). The source keeps its time even if the distance turns out to be shorter.
void SessionReads::check_size(PendingRead& read) {
    auto& source = read.round.source;
    const ReplicaDistances& distances = cluster_.distances;
    if (!read.round.source_is(SourceState::awaited) || source->allowance != read_allowance_max || read.stale_from ||
        !(distances.is_wide_area() || read.round.was_wide_area)) {
        return;
    }
    const std::size_t bytes = std::max(size_check_bytes_least, size_check_factor * source->check.bytes);
    // Each of the other results of unknown size may be ahead of this one, and just as large.
    const std::size_t results = window_.unknown_sizes() + (read.share.lane == ReadLane::large ? 1 : 0);
    source->concurrent_results = std::max(source->concurrent_results, results);
    const std::size_t bytes_in_transit = read.bytes_ahead + bytes * source->concurrent_results;
    const std::uint64_t due_ms =
        source->requested_ms + first_wait_ms() + distances.transfer_ms(source->replica, bytes_in_transit);
    if (cluster_.now_ms() < due_ms || bytes * cluster_.quorum.q > source->allowance) {
        return;
    }
    source->check = {new_nonce(read), bytes};
    wire::Read request = request_of(read);
    request.nonce = source->check.nonce;
    request.result_bytes_max = static_cast<std::uint32_t>(bytes);
    // If the source is faulty, f+1 of the other replicas in a quorum are correct.
    for (ReplicaSet queried = bit_of(source->replica); count_of(queried) < cluster_.quorum.q;) {
        const auto next =
            sources_.choose(cluster_.connected() & ~queried, read.id, cluster_.quorum.n, distances, cluster_.now_ms());
        if (!next) {
            break;
        }
        queried |= bit_of(*next);
        outbox_.send(*next, request);
    }
}

// ---- Timeouts

void SessionReads::on_timeout(PendingRead& read) {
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
        return send_request(read, *read.stale_from);
    }
    if (const auto agreed = agreement(read)) {
        ReplicaSet overdue = round.queried_in_full & ~round.finished;
        if (round.source_is(SourceState::awaited)) {
            overdue = bit_of(round.source->replica);
        }
        sources_.avoid(overdue, cluster_.now_ms() + ReadSources::failed_ms);
        if (read.share.allowance == 0 || !replace_source(read, *agreed)) {
            next_round(read);
        }
        return;
    }
    if (count_of(round.voted) >= cluster_.quorum.q) {
        sources_.overdue(round.missing());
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
    for (const ReplicaIndex replica : members_of(again)) {
        send_request(read, replica);
    }
}

// A direct read needs responses from a quorum, and an ordered one from only f+1 replicas. Returns true if an ordered
// read seems possible and a direct one does not. If fewer than f+1 have responded, the cluster is slow or far away.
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

bool SessionReads::must_order() const {
    const consensus::Quorum& quorum = cluster_.quorum;
    const std::size_t connections = count_of(cluster_.connected());
    return connections >= quorum.w && connections < quorum.q &&
           (count_of(unreached_) > quorum.n - quorum.q ||
            cluster_.now_ms() >= connections_changed_ms_ + first_wait_ms());
}

ReplicaSet SessionReads::serving(const PendingRead& read) const {
    return sources_.serving(read.share.lane, read.round.sequence, read.round.wait_began_ms);
}

// Leaves half of the remaining time for consensus. A read that has spent most of its time in the queue still gets one
// wait, because ordering it would add to the load that delayed it.
void SessionReads::limit_wait_for_votes(PendingRead& read) {
    const std::uint64_t now_ms = cluster_.now_ms();
    const std::uint64_t left_ms = std::max(read.deadline.at_ms, now_ms) - now_ms;
    const std::uint64_t least_ms = std::min(first_wait_ms(), read.deadline.timeout_ms / 2);
    read.order_at_ms = now_ms + std::max(left_ms / 2, least_ms);
}

// Returns true if the read must be ordered regardless of how busy the missing replicas seem to be.
bool SessionReads::is_overdue(const PendingRead& read) const {
    return read.is_direct() && !read.stale_from && (read.order_at_ms <= cluster_.now_ms() || must_order()) &&
           count_of(read.replies.voters() | read.round.finished) >= cluster_.quorum.w && !agreement(read);
}

// Retries once with a minimum height or at a fixed revision, and then sends the read through consensus (R4).
void SessionReads::next_round(PendingRead& read) {
    record_delays(read);
    if (read.stage != Stage::first) {
        return order(read);
    }
    if ((read.large || count_of(read.round.withheld) >= cluster_.quorum.w) && order_pin(read)) {
        read.large = true;
        return;
    }
    read.stage = Stage::second;
    read.executed_min = std::max(read.executed_min, executed_claim(read.replies.votes(), cluster_.quorum));
    read.round.nonce = new_nonce(read);
    begin_round(read);
}

}  // namespace loyal::client
