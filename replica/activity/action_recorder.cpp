#include "replica/activity/action_recorder.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "wire/codec.h"

namespace loyal::replica {
namespace {

// If the fault model releases a held message only after this many later ones were held, that counts as one withheld and
// one added message.
constexpr std::size_t held_inputs_max = 4096;
constexpr std::size_t open_proposals_max = 256, block_versions_max = 8, false_proposals_max = 3, false_results_max = 3;
constexpr const char* client_write = "client write";

template <class Message>
std::size_t encoded_hash(const Message& message) {
    return quick_hash(wire::encode(message));
}

template <class T>
void push_bounded(std::deque<T>& list, T item, std::size_t size_max) {
    list.push_back(std::move(item));
    if (list.size() > size_max) {
        list.pop_front();
    }
}

bool has_same_position(const MessageSummary& a, const MessageSummary& b) {
    return a.height == b.height && a.view == b.view && std::string_view(a.kind) == b.kind;
}

MessageSummary write_summary(const consensus::Envelope& envelope) {
    return {client_write, 0, 0, "", summarize(envelope).shown()};
}

// Returns the reply that reports the last of the outcomes, which must not be empty.
wire::ReplicaMessage last_outcome_reply(const kvstore::Replies& replies) {
    wire::Reply reply;
    reply.session = replies.session;
    const kvstore::Outcome& last = replies.outcomes.back();
    reply.outcomes.push_back({last.seq, last, kvstore::outcome_digest(last)});
    return reply;
}

}  // namespace

ActionRecorder::ActionRecorder(std::unique_ptr<faults::FaultModel> model, std::vector<std::string> behaviours,
                               const consensus::Membership& membership, std::function<std::uint64_t()> now_ms)
    : model_(std::move(model)),
      behaviours_(std::move(behaviours)),
      membership_(membership),
      now_ms_(std::move(now_ms)),
      set_ms_(now_ms_()) {}

// ---- Tallies

void ActionRecorder::Tally::add(Peer peer, std::string text) {
    ++count;
    if (peer) {
        peers.insert(*peer);
    }
    if (!text.empty()) {
        example = std::move(text);
    }
}

ActionRecorder::Tally& ActionRecorder::act(const char* verb, const char* subject, Peer peer, std::string example) {
    if (!first_action_ms_) {
        first_action_ms_ = now_ms_();
    }
    Tally& tally = tallies_[{verb, subject}];
    tally.add(peer, std::move(example));
    return tally;
}

void ActionRecorder::hold(Held input) {
    input.at_ms = now_ms_();
    first_action_ms_ = first_action_ms_.value_or(input.at_ms);
    if (held_.size() == held_inputs_max) {
        const Held& oldest = held_.front();
        act("withheld", oldest.summary.kind, oldest.to, describe_message(oldest.summary));
    }
    push_bounded(held_, std::move(input), held_inputs_max);
}

std::optional<ActionRecorder::Held> ActionRecorder::release(std::size_t hash, Peer to) {
    const auto found =
        std::ranges::find_if(held_, [&](const Held& each) { return each.hash == hash && each.to == to; });
    if (found == held_.end()) {
        return std::nullopt;
    }
    Held input = std::move(*found);
    held_.erase(found);
    Tally& tally = act("delayed", input.summary.kind, to, describe_message(input.summary));
    tally.delay_ms_max = std::max(tally.delay_ms_max, std::max(now_ms_(), input.at_ms) - input.at_ms);
    return input;
}

bool ActionRecorder::replaces_held(const MessageSummary& output, consensus::ReplicaIndex to) {
    const auto found = std::ranges::find_if(
        held_, [&](const Held& each) { return each.to == to && has_same_position(each.summary, output); });
    if (found == held_.end()) {
        return false;
    }
    act("altered", output.kind, to, output.detail + " instead of " + found->summary.detail);
    held_.erase(found);
    return true;
}

// ---- Messages to and from peers

std::vector<faults::PeerSend> ActionRecorder::to_peer(faults::PeerSend send) {
    if (const auto* propose = std::get_if<consensus::Propose>(&send.message);
        propose != nullptr && (proposals_.empty() || proposals_.back().original != propose->block->ref())) {
        push_bounded(proposals_, Proposal{propose->block->header.view, propose->block->ref(), {}}, open_proposals_max);
    }
    std::vector<faults::PeerSend> outputs = model_->to_peer(send);
    compare(&send, outputs);
    return outputs;
}

faults::TraitorActions ActionRecorder::tick(std::uint64_t now_ms) {
    faults::TraitorActions actions = model_->tick(now_ms);
    compare(nullptr, actions.sends);
    for (const auto& envelope : actions.submissions) {
        submitted_late(*envelope);
    }
    return actions;
}

std::vector<faults::PeerSend> ActionRecorder::timer_expired(std::uint64_t deadline) {
    std::vector<faults::PeerSend> outputs = model_->timer_expired(deadline);
    compare(nullptr, outputs);
    return outputs;
}

void ActionRecorder::compare(const faults::PeerSend* input, const std::vector<faults::PeerSend>& outputs) {
    const std::size_t input_hash = input == nullptr ? 0 : encoded_hash(input->message);
    const faults::PeerSend* missing = input;  // Null once an output accounts for the input.
    std::vector<const faults::PeerSend*> others;
    for (const faults::PeerSend& output : outputs) {
        if (output.to.value >= membership_.replicas.size()) {
            continue;  // The node does not send it.
        }
        proposed(output);
        const std::size_t hash = encoded_hash(output.message);
        if (input != nullptr && hash == input_hash && output.to == input->to) {
            if (std::exchange(missing, nullptr) == nullptr) {
                act("repeated", consensus::name_of(output.message), output.to,
                    describe_message(summarize(output.message)));
            }
        } else if (!release(hash, output.to)) {
            others.push_back(&output);
        }
    }
    for (const faults::PeerSend* output : others) {
        const MessageSummary summary = summarize(output->message);
        const bool resembles_input =
            missing != nullptr && output->to == missing->to && output->message.index() == missing->message.index();
        const bool has_position = std::holds_alternative<consensus::Propose>(output->message) ||
                                  std::holds_alternative<consensus::Vote>(output->message);
        if (has_position && !(resembles_input && has_same_position(summarize(missing->message), summary)) &&
            replaces_held(summary, output->to)) {
            continue;
        }
        if (resembles_input) {
            act("altered", summary.kind, output->to, describe_changes(missing->message, output->message));
            missing = nullptr;
        } else {
            act("added", summary.kind, output->to, describe_message(summary));
        }
    }
    if (missing != nullptr) {
        hold({input_hash, missing->to, summarize(missing->message)});
    }
}

void ActionRecorder::proposed(const faults::PeerSend& output) {
    const auto* propose = std::get_if<consensus::Propose>(&output.message);
    if (propose == nullptr) {
        return;
    }
    const consensus::Block& block = *propose->block;
    const auto found = std::find_if(proposals_.rbegin(), proposals_.rend(), [&](const Proposal& each) {
        return each.view == block.header.view && each.original.height == block.header.height;
    });
    if (found == proposals_.rend() ||
        (found->versions.size() == block_versions_max && !found->versions.contains(block.id))) {
        return;
    }
    Version& version = found->versions[block.id];
    if (version.to.empty() && !block.envelopes.empty()) {
        version.excerpt = summarize(output.message).shown();
    }
    version.to.insert(output.to);
    if (found->versions.size() > 1 || block.id != found->original.id) {
        keep_false(*found);
    }
}

// The first false block of a view decides how the peers react, so it outlasts the later ones of that view.
void ActionRecorder::keep_false(const Proposal& proposal) {
    if (const auto known = std::ranges::find(false_proposals_, proposal.original, &Proposal::original);
        known != false_proposals_.end()) {
        *known = proposal;
        return;
    }
    if (false_proposals_.size() == false_proposals_max && false_proposals_[0].view == false_proposals_[1].view) {
        false_proposals_.erase(false_proposals_.begin() + 1);
    }
    push_bounded(false_proposals_, proposal, false_proposals_max);
}

void ActionRecorder::outgoing_frame(consensus::ReplicaIndex to, Bytes& frame) {
    const std::size_t before = quick_hash(frame);
    model_->outgoing_frame(to, frame);
    if (quick_hash(frame) != before) {
        act("corrupted", "encoded message", to, "");
    }
}

void ActionRecorder::outgoing_epoch_certificates(Bytes& page) {
    const std::size_t before = quick_hash(page);
    model_->outgoing_epoch_certificates(page);
    if (quick_hash(page) != before) {
        act("altered", "membership proof", {}, "");
    }
}

bool ActionRecorder::from_peer(consensus::ReplicaIndex from, const consensus::PeerMessage& message) {
    const bool delivered = model_->from_peer(from, message);
    if (!delivered) {
        act("ignored", consensus::name_of(message), from, describe_message(summarize(message)));
    }
    return delivered;
}

// ---- Messages to and from clients

std::vector<wire::ReplicaMessage> ActionRecorder::to_client(const consensus::ClientId& client,
                                                            wire::ReplicaMessage message) {
    std::vector<wire::ReplicaMessage> outputs = model_->to_client(client, message);
    const auto count = [this](const char* verb, const wire::ReplicaMessage& each) {
        const MessageSummary summary = summarize(each);
        act(verb, summary.kind, {}, summary.shown());
    };
    const std::size_t input_hash = encoded_hash(message);
    bool is_missing = true;
    std::vector<const wire::ReplicaMessage*> others;
    for (const wire::ReplicaMessage& output : outputs) {
        if (encoded_hash(output) != input_hash) {
            others.push_back(&output);
        } else if (!std::exchange(is_missing, false)) {
            count("repeated", output);
        }
    }
    for (const wire::ReplicaMessage* output : others) {
        if (output->index() == message.index() && std::exchange(is_missing, false)) {
            compare(client, message, *output);
        } else {
            count("added", *output);
        }
    }
    if (is_missing) {
        count("withheld", message);
    }
    return outputs;
}

void ActionRecorder::compare(const consensus::ClientId& client, const wire::ReplicaMessage& input,
                             const wire::ReplicaMessage& output) {
    const MessageSummary summary = summarize(output);
    act("altered", summary.kind, {}, describe_changes(input, output));
    const auto original = result_in(client, input, summarize(input));
    const auto sent = result_in(client, output, summary);
    if (original && sent && original->digest != sent->digest) {
        // A client that polls must not displace the other results.
        std::erase_if(false_results_,
                      [&](const FalseResult& each) { return each.original.digest == original->digest; });
        push_bounded(false_results_, FalseResult{*original, *sent, now_ms_()}, false_results_max);
    }
}

bool ActionRecorder::from_client(const consensus::ClientId& client, const wire::Read& request) {
    const bool delivered = model_->from_client(client, request);
    if (!delivered) {
        act("ignored", "client read", {}, summarize(wire::ClientMessage(request)).detail);
    }
    return delivered;
}

std::vector<crypto::Verified<consensus::Envelope>> ActionRecorder::submit(
    crypto::Verified<consensus::Envelope> envelope) {
    auto outputs = model_->submit(envelope);
    ++writes_;
    bool is_missing = true;
    for (const auto& output : outputs) {
        if (output->digest == envelope->digest && std::exchange(is_missing, false)) {
            newest_write_submitted_ = writes_;
        } else {
            submitted_late(*output);
        }
    }
    if (is_missing) {
        hold({quick_hash(envelope->digest.view()), {}, write_summary(*envelope), 0, writes_});
    }
    return outputs;
}

void ActionRecorder::submitted_late(const consensus::Envelope& envelope) {
    const auto input = release(quick_hash(envelope.digest.view()), {});
    if (!input) {
        act("added", client_write, {}, describe_message(write_summary(envelope)));
    } else if (input->number < newest_write_submitted_) {
        act("reordered", client_write, {}, describe_message(input->summary));
    } else {
        newest_write_submitted_ = input->number;
    }
}

// ---- The replica's own clock, execution and log

std::uint64_t ActionRecorder::wall_ms(std::uint64_t now) {
    const std::uint64_t reported_ms = model_->wall_ms(now);
    if (reported_ms != now) {
        act("altered", "clock reading", {},
            reported_ms > now ? std::to_string(reported_ms - now) + " ms ahead"
                              : std::to_string(now - reported_ms) + " ms behind");
    }
    return reported_ms;
}

void ActionRecorder::executed(kvstore::ExecutedBlock& block) {
    const crypto::Digest digest = block.digest;
    const std::vector<kvstore::Replies> replies = block.replies;
    model_->executed(block);
    if (block.digest != digest) {
        act("altered", "execution digest", {},
            short_id(block.digest) + " instead of " + short_id(digest) + " at height " +
                std::to_string(block.height.value));
    }
    for (std::size_t i = 0; i < std::min(replies.size(), block.replies.size()); ++i) {
        const kvstore::Replies &before = replies[i], &after = block.replies[i];
        if (before.outcomes != after.outcomes && !before.outcomes.empty() && !after.outcomes.empty()) {
            compare(before.client, last_outcome_reply(before), last_outcome_reply(after));
        }
    }
}

void ActionRecorder::recovered(consensus::Recovered& recovered) {
    const consensus::VotingState before = recovered.voting;
    model_->recovered(recovered);
    const auto text = [](const consensus::VotingState& voting) {
        return "a vote at height " + std::to_string(voting.prep.block.height.value) + " and a lock at height " +
               std::to_string(voting.lock.block.height.value);
    };
    if (recovered.voting != before) {
        act("altered", "voting record", {}, "restarted with " + text(recovered.voting) + " instead of " + text(before));
    }
}

// ---- The report

std::vector<const ActionRecorder::Held*> ActionRecorder::withheld() const {
    std::vector<const Held*> inputs;
    std::set<std::size_t> writes;
    for (const Held& each : held_) {
        if (each.to || writes.insert(each.hash).second) {
            inputs.push_back(&each);
        }
    }
    return inputs;
}

std::uint64_t ActionRecorder::count() const {
    std::uint64_t sum = withheld().size();
    for (const auto& [what, tally] : tallies_) {
        sum += tally.count;
    }
    return sum;
}

nlohmann::ordered_json ActionRecorder::json() const {
    using Document = nlohmann::ordered_json;
    const auto ids = [this](const std::set<consensus::ReplicaIndex>& peers) {
        std::vector<consensus::MemberNumber> list;
        list.reserve(peers.size());
        for (const consensus::ReplicaIndex peer : peers) {
            list.push_back(membership_.id_of(peer));
        }
        return list;
    };
    Tallies all = tallies_;
    for (const Held* each : withheld()) {
        all[{"withheld", each->summary.kind}].add(each->to, describe_message(each->summary));
    }
    Document actions = Document::array(), proposals = Document::array(), results = Document::array();
    for (const auto& [what, tally] : all) {
        actions.push_back({{"verb", what.first},
                           {"subject", what.second},
                           {"count", tally.count},
                           {"peers", ids(tally.peers)},
                           {"delay_ms", tally.delay_ms_max},
                           {"example", tally.example}});
    }
    for (const Proposal& each : false_proposals_) {
        Document versions = Document::array();
        for (const auto& [id, version] : each.versions) {
            versions.push_back({{"id", short_id(id)}, {"says", version.excerpt}, {"to", ids(version.to)}});
        }
        proposals.push_back({{"view", each.view.value},
                             {"height", each.original.height.value},
                             {"original", short_id(each.original.id)},
                             {"versions", std::move(versions)}});
    }
    for (const FalseResult& each : false_results_) {
        results.push_back({{"read", each.sent.is_read},
                           {"request", each.sent.request},
                           {"at_ms", each.at_ms},
                           {"digest", short_id(each.sent.digest)},
                           {"says", each.sent.excerpt},
                           {"original_digest", short_id(each.original.digest)},
                           {"original_says", each.original.excerpt}});
    }
    return {{"fault", name()},
            {"behaviours", behaviours_},
            {"set_ms", set_ms_},
            {"first_action_ms", first_action_ms_.value_or(0)},
            {"actions", std::move(actions)},
            {"false_proposals", std::move(proposals)},
            {"false_results", std::move(results)}};
}

}  // namespace loyal::replica
