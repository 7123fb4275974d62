#include "client/session_reads.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "client/long_keys.h"

namespace loyal::client {

using consensus::ReplicaId;
using kvstore::Status;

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

bool requests_seals(const kvstore::Query& query) {
    const auto* range = std::get_if<kvstore::Range>(&query);
    return range != nullptr && range->seals;
}

// Returns true if the read was linearizable, and the replicas agreed on its revision.
bool has_exact_revision(const ReadResult& result, bool was_requested) {
    const bool is_denial_of_earlier_release = result.denied && result.revision.value == 0;  // It has no revision.
    return !result.replicas.empty() && !is_denial_of_earlier_release &&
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
      of_all_(options.reads_before_sparing) {}

// ---- Queueing

void SessionReads::read(kvstore::Query query, OnRead done, std::optional<ReplicaId> stale_from,
                        const CallOptions& call) {
    if (PendingRead* added = add(std::move(query), std::move(done), stale_from, call)) {
        if (names_long_key(added->query) && !takes_long_keys(cluster_.membership)) {
            added->stale_from.reset();
            return order(*added);
        }
        // An older replica drops a read with an unknown flag without a response, but rejects it when it is ordered.
        if (requests_seals(added->query) && !stale_from &&
            writes_.feature_version() < consensus::execution_rules_shared_records) {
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

SessionReads::PendingRead* SessionReads::add(kvstore::Query query, OnRead done, std::optional<ReplicaId> stale_from,
                                             const CallOptions& call) {
    ReadResult refused;
    if (const auto checked = kvstore::check_operation(kvstore::to_operation(query)); !checked) {
        refused.why = invalid_prefix + checked.error().message;
        refused.status = Status::invalid;
    } else if (stale_from && stale_from->value >= cluster_.quorum.n) {
        refused.why = std::string(invalid_prefix) + "there is no replica " + std::to_string(stale_from->value);
        refused.status = Status::invalid;
    } else if (closed_) {
        refused.why = "the session is closed";
    } else if (call.stop.stop_requested()) {
        refused.why = "the read was cancelled";
    }
    if (!refused.why.empty()) {
        outbox_.answer(std::move(done), std::move(refused));
        return nullptr;
    }
    const std::uint64_t id = next_nonce_++;
    PendingRead& read = reads_[id];
    read.id = read.round.nonce = id;
    read.query = std::move(query);
    read.asked_ms = cluster_.now_ms();
    read.patience = Patience(cluster_.now_ms(), options_, call);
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
    if (read == nullptr || read->number == 3 || read->patience.is_over(cluster_.now_ms())) {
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
    if (lane != ReadLane::large && waiting_.at(static_cast<std::size_t>(ReadLane::large)).empty() &&
        window_.has_spare_bytes()) {
        read->share.allowance = read_allowance_max;
    }
    read->bytes_ahead = window_.large_bytes();
    window_.take(read->share);
    read->queued = false;
    limit_wait_for_votes(*read);
    const auto agreed = read->stale_from ? std::nullopt : read->replies.agreement(cluster_.quorum, false);
    if (!agreed || !replace_source(*read, *agreed)) {
        if (read->round.asked != 0) {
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

// Returns true if the read may keep the full result in `reply` (R5). Releases up to 0.2.0 ignore the size limit in a
// request, so each replica has a separate budget for results that exceed it. A dropped result can be fetched again.
bool SessionReads::admit_result(const PendingRead& read, ReplicaId from, const wire::ReadReply& reply) {
    if (!reply.result || read.replies.size_of(reply.digest)) {
        return false;
    }
    if (const auto agreed = read.replies.agreement(cluster_.quorum, read.stale_from.has_value());
        agreed && agreed->content == reply.digest) {
        return true;
    }
    const bool is_source = (read.round.sources & bit_of(from)) != 0;
    if (read.queued || (!is_source && (read.round.asked_in_full & bit_of(from)) == 0)) {
        return false;
    }
    std::size_t bytes = reply.result->size();
    if (bytes <= options_.read_small_bytes || (is_source && bytes <= read.share.allowance)) {
        return true;
    }
    auto& holders = oversized_.at(from.value);
    std::erase_if(holders, [&](std::uint64_t id) {
        const PendingRead* holder = find(id);
        return holder == nullptr || id == read.id || holder->replies.bytes_from(from) <= options_.read_small_bytes;
    });
    for (const std::uint64_t id : holders) {
        bytes += reads_.at(id).replies.bytes_from(from);
    }
    if (!holders.empty() && bytes > options_.read_bytes_max) {
        return false;
    }
    holders.push_back(read.id);
    return true;
}

// ---- Events

void SessionReads::enter_epoch() {
    fail_all("the membership has changed; retry the read", false,
             [](const PendingRead& read) { return read.stale_from.has_value(); });
    sources_ = {};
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
        if (read.patience.is_over(cluster_.now_ms())) {
            late.push_back(id);
        } else if (read.is_direct() && read.round.rest_at_ms != 0 && read.round.rest_at_ms <= cluster_.now_ms()) {
            rest_is_due(read);
        } else if ((read.is_direct() && read.round.wait_ends_ms <= cluster_.now_ms()) || is_overdue(read)) {
            over.push_back(id);
        } else if (read.is_direct() && read.round.awaits_source) {
            check_size(read);
        }
    }
    for (const std::uint64_t id : late) {
        finish(reads_.at(id), failure(reads_.at(id)));
    }
    for (const std::uint64_t id : over) {
        timed_out(reads_.at(id));
    }
}

// ---- Consensus

void SessionReads::order(PendingRead& read) {
    read.number = 3;
    writes_.write(kvstore::to_operation(read.query), read.patience, [this, id = read.id](const WriteResult& result) {
        if (PendingRead* pending = find(id)) {
            ordered_answer(*pending, result);
        }
    });
}

void SessionReads::ordered_answer(PendingRead& read, const WriteResult& result) {
    if (result.malformed && requests_seals(read.query)) {
        std::get<kvstore::Range>(read.query).seals = false;
        return order(read);
    }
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
    take_answer(answer, read.query, {result.outcome.status, result.outcome.result});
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
    read.number = 3;
    const kvstore::Range first{
        .begin = range->begin, .end = range->end, .limit = 1, .keys_only = true, .revision = range->revision};
    writes_.write(first, read.patience, [this, id = read.id](const WriteResult& result) {
        if (PendingRead* pending = find(id)) {
            pinned(*pending, result);
        }
    });
    return true;
}

void SessionReads::pinned(PendingRead& read, const WriteResult& result) {
    if (result.certainty != Certainty::done) {
        return ordered_answer(read, result);
    }
    if (result.outcome.status != Status::ok) {
        return order(read);
    }
    read.pin = Pin{result.outcome.revision, result.outcome.height, result.outcome.hlc};
    read.executed_min = result.outcome.height;
    read.number = 2;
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
        if (read.number != 3) {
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
    const bool is_small = bytes <= options_.read_small_bytes;
    // These replicas made the result seem larger than it is.
    ReplicaSet misleading = is_small ? (read.round.withheld & agreed.replicas) | read.oversized : 0;
    if (read.suspect && bytes <= read.suspect->allowance) {
        misleading |= bit_of(read.suspect->replica);
    }
    if (const auto& source = read.round.source;
        source && source->state == SourceRequest::State::awaited && bytes <= source->check.bytes) {
        misleading |= bit_of(source->replica);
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
    large_results_ += is_small ? 0 : 1;
    last_result_bytes_ = bytes;
    window_.learn(read.query, bytes);
    read.round.source.reset();
    finish(read, std::move(result));
}

void SessionReads::finish(PendingRead& read, ReadResult result) {
    const auto& source = read.round.source;
    if (read.is_direct() && source && source->state == SourceRequest::State::awaited) {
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
    outbox_.answer(std::move(read.done), std::move(result));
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
        result.why = "replicas responded, but no quorum of them agreed " + read.patience.within() +
                     ", and the read could not go through consensus either";
    } else if (read.queued && read.number != 3) {
        result.why = "the read did not get its turn " + read.patience.within() +
                     ", because this client's earlier reads are still in flight (" + cluster_.connection_text() + ")";
    } else {
        result.why = "no response from a quorum " + read.patience.within() + " (" + cluster_.connection_text() + ")";
    }
    result.why += refusal;
    return result;
}

template <class Predicate>
void SessionReads::fail_all(const std::string& why, bool denied, const Predicate& concerned) {
    std::vector<std::uint64_t> failed;
    for (const auto& [id, read] : reads_) {
        if (concerned(read)) {
            failed.push_back(id);
        }
    }
    for (const std::uint64_t id : failed) {
        ReadResult result;
        result.why = why;
        result.denied = denied;
        finish(reads_.at(id), std::move(result));
    }
}

void SessionReads::fail_unheard(std::uint64_t asked_by_ms, const std::string& why, bool denied) {
    fail_all(why, denied, [&](const PendingRead& read) {
        return read.asked_ms <= asked_by_ms && (!read.stale_from || !cluster_.is_connected(*read.stale_from));
    });
}

void SessionReads::fail_stale(ReplicaId replica, const std::string& why, bool denied) {
    fail_all(why, denied,
             [&](const PendingRead& read) { return read.stale_from == replica && read.asked_ms < cluster_.now_ms(); });
}

void SessionReads::close(const std::string& why) {
    closed_ = true;
    fail_all(why, false, [](const PendingRead&) { return true; });
}

}  // namespace loyal::client
