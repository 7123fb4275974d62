#include "kvstore/transfer/tree_fetch.h"

#include <algorithm>

#include "base/limits.h"
#include "kvstore/transfer/serve_state.h"

namespace loyal::kvstore {

using consensus::ReplicaIndex;
using consensus::StateChunk;
using consensus::StatePart;
using consensus::StateRequest;

namespace {

constexpr double usual_node_bytes = 3'500;
constexpr std::size_t late_requests_max = 512;

}  // namespace

bool TreeFetch::work() {
    if (failed_ || finished_) {
        return false;
    }
    if (newer_ && needs_newer()) {
        move_on();
        return !failed_;
    }
    if (builder_->is_complete()) {
        if (prefers_newer()) {
            move_on();
            return !failed_;
        }
        finished_ = succeeds(builder_->finish());
        return false;
    }
    const Result<bool> more = builder_->work();
    for (const TreePart& part : builder_->take_missing()) {
        wanted_.emplace_hint(wanted_.end(), part.name, Wanted{part.digest, {}});
    }
    return succeeds(more.transform([](bool) {})) && (*more || builder_->is_complete());
}

void TreeFetch::move_on() {
    target_ = *std::exchange(newer_, std::nullopt);
    for (const auto& [tag, request] : outstanding_) {
        peers_.forgotten(request.ticket);
    }
    outstanding_.clear();
    late_.clear();
    wanted_.clear();
    peers_.retarget();
    (void)succeeds(builder_->retarget(target_));
}

FetchProgress TreeFetch::progress() const {
    const TreeBuildProgress built = builder_->progress();
    FetchProgress result = StateFetcher::progress();
    result.buckets_done = static_cast<std::size_t>(built.fraction * buckets);
    result.records_fetched = built.parts_fetched;
    result.records_local = built.parts_local;
    result.records_kept = built.parts_kept;
    result.bytes_left = built.bytes_left;
    return result;
}

// ---- Requests

std::vector<std::pair<ReplicaIndex, StateRequest>> TreeFetch::take_requests() {
    std::vector<std::pair<ReplicaIndex, StateRequest>> requests;
    if (!failed_ && !finished_) {
        expire();
        while (auto request = next_request()) {
            requests.push_back(std::move(*request));
        }
    }
    return requests;
}

std::optional<std::pair<ReplicaIndex, StateRequest>> TreeFetch::next_request() {
    if (wanted_.empty() || !builder_->may_request(wanted_.begin()->first)) {
        return std::nullopt;
    }
    const PeerChoice avoid = wanted_.begin()->second.avoid;
    const PeerChoice peer = peers_.pick(avoid, now_ms_, [](ReplicaIndex) { return false; });
    if (!peer) {
        return std::nullopt;
    }
    const double each_bytes = names_node(wanted_.begin()->first) ? usual_node_bytes : version_bytes_.value;
    const std::size_t count_max = fitting_items(peers_.request_bytes(*peer), each_bytes,
                                                std::min(options_.names_per_request, limits::state_names_max));
    do {
        ++last_tag_;
    } while (outstanding_.contains(last_tag_));
    late_.erase(last_tag_);
    Request& request = outstanding_[last_tag_];
    StateRequest message{target_.height, StatePart::records, last_tag_, {}, 1};
    for (auto next = wanted_.begin(); next != wanted_.end() && request.parts.size() < count_max &&
                                      next->second.avoid == avoid && builder_->may_request(next->first);
         next = wanted_.erase(next)) {
        request.parts.push_back({next->first, next->second.digest});
        message.names.push_back(next->first);
    }
    request.id = tree_request_id(message.names);
    const std::size_t count = request.parts.size();
    const FetchPeers::ResponseSize size{
        static_cast<std::size_t>(static_cast<double>(count) * each_bytes),
        std::min(count * limits::state_record_bytes_max, limits::state_chunk_bytes_max)};
    request.ticket = peers_.request_sent(*peer, size, now_ms_);
    ++counts_.requests;
    return std::pair(*peer, std::move(message));
}

TreeFetch::Request TreeFetch::retire(Requests::iterator at, PeerChoice avoid) {
    Request request = std::move(outstanding_.extract(at).mapped());
    for (const TreePart& part : request.parts) {
        if (builder_->is_missing(part.name)) {
            wanted_[part.name] = {part.digest, avoid};
        }
    }
    return request;
}

void TreeFetch::expire() {
    for (auto at = outstanding_.begin(); at != outstanding_.end();) {
        const auto request = at++;
        const FetchPeers::Ticket ticket = request->second.ticket;
        if (!peers_.is_overdue(ticket, now_ms_)) {
            continue;
        }
        ++counts_.late;
        peers_.late(ticket, now_ms_);
        if (late_.size() >= late_requests_max) {
            late_.erase(std::ranges::min_element(
                late_, [](const auto& a, const auto& b) { return a.second.ticket.number < b.second.ticket.number; }));
        }
        const Tag tag = request->first;
        late_[tag] = retire(request, ticket.peer);
    }
}

// ---- Responses

void TreeFetch::on_chunk(ReplicaIndex from, const StateChunk& chunk) {
    if (failed_ || finished_ || !peers_.known(from) || peers_.dropped(from)) {
        return;
    }
    const auto find_in = [&](Requests& requests) {
        const auto found = requests.find(static_cast<Tag>(chunk.index));
        const bool matches = found != requests.end() && found->first == chunk.index &&
                             found->second.ticket.peer == from && chunk.checkpoint == target_.height &&
                             chunk.part == StatePart::records;
        // A correct peer may still be responding to an earlier transfer, which used the same tag for other parts.
        const bool is_stale =
            matches && chunk.available && chunk.content && is_for_another_request(*chunk.content, found->second.id);
        return matches && !is_stale ? found : requests.end();
    };
    const auto timely = find_in(outstanding_), late = find_in(late_);
    const bool is_timely = timely != outstanding_.end();
    if (!is_timely && late == late_.end()) {
        if (peers_.unsolicited(from)) {
            drop(from, "it sent too many unrequested chunks");
        }
        return;
    }
    const std::string wrong = chunk.available ? use(chunk, (is_timely ? timely : late)->second) : std::string();
    if (!wrong.empty()) {
        return drop(from, wrong);
    }
    const Request request =
        is_timely ? retire(timely, chunk.available ? PeerChoice() : from) : std::move(late_.extract(late).mapped());
    if (chunk.available) {
        counts_.bytes += chunk.content->size();
        peers_.answered(request.ticket, chunk.content->size(), now_ms_);
    } else if (is_timely) {
        peers_.refused(request.ticket, now_ms_);
    } else {
        peers_.has_no_checkpoint(from, now_ms_);
    }
}

// A request that timed out was repeated, so a part can arrive twice.
std::string TreeFetch::use(const StateChunk& chunk, const Request& request) {
    const auto contents = chunk.content ? decode_tree_parts(*chunk.content, request.parts.size()) : std::nullopt;
    if (!contents) {
        return "it sent a malformed response";
    }
    for (std::size_t i = 0; i < contents->size(); ++i) {
        if (!is_content_of(request.parts[i], (*contents)[i])) {
            return "it sent a record that does not match its digest in the Merkle tree";
        }
    }
    if (contents->size() < request.parts.size() && chunk.content->size() < state_answer_bytes_min) {
        return "it omitted requested records that would have fit in the response";
    }
    if (!names_node(request.parts.front().name)) {
        version_bytes_.add(chunk.content->size(), contents->size());
    }
    for (std::size_t i = 0; i < contents->size() && !failed_; ++i) {
        if (const TreePartName& name = request.parts[i].name; builder_->is_missing(name)) {
            wanted_.erase(name);
            (void)succeeds(builder_->put(name, (*contents)[i]));
        }
    }
    return {};
}

void TreeFetch::drop(ReplicaIndex peer, const std::string& why) {
    for (auto at = outstanding_.begin(); at != outstanding_.end();) {
        if (const auto request = at++; request->second.ticket.peer == peer) {
            peers_.forgotten(retire(request, peer).ticket);
        }
    }
    drop_peer(peer, why);
}

}  // namespace loyal::kvstore
