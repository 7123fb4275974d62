#include "replica/activity/message_changes.h"

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

namespace loyal::replica {
namespace {

// Two messages of one kind have the same names in the same order.
using NamedFields = std::vector<std::pair<const char*, std::string>>;

std::string in_brackets(const std::string& text) {
    return text.empty() ? "" : '[' + text + ']';
}

NamedFields named_fields(const MessageSummary& summary) {
    return {{"view", std::to_string(summary.view)},
            {"height", std::to_string(summary.height)},
            {"value", summary.shown()},
            {"content", in_brackets(summary.detail)}};
}

NamedFields named_fields(const consensus::PeerMessage& message) {
    if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        const consensus::Header& header = propose->block->header;
        return {{"view", std::to_string(header.view.value)},
                {"height", std::to_string(header.height.value)},
                {"value", summarize(message).shown()},
                {"envelope count", std::to_string(header.envelopes)},
                {"execution digest", short_id(header.executed_digest)},
                {"checkpoint root", short_id(header.checkpoint_root)},
                {"timestamp", std::to_string(header.hlc.wall_ms()) + "." + std::to_string(header.hlc.counter())},
                {"parent", short_id(header.parent)}};
    }
    if (const auto* vote = std::get_if<consensus::Vote>(&message)) {
        return {{"view", std::to_string(vote->view.value)},
                {"height", std::to_string(vote->prep.height.value)},
                {"prepare vote for", short_id(vote->prep.id)},
                {"commit vote for", vote->has_commit() ? short_id(vote->com.id) : ""}};
    }
    if (const auto* beat = std::get_if<consensus::Heartbeat>(&message)) {
        return {{"view", std::to_string(beat->entered.value)},
                {"committed height", std::to_string(beat->committed.value)},
                {"prepared height", std::to_string(beat->prepared.value)},
                {"announced block", beat->proposed == crypto::Digest() ? "" : short_id(beat->proposed)},
                {"state", beat->part == std::to_underlying(consensus::Part::none) ? "inactive" : "active"},
                {"replicas heard", std::to_string(std::popcount(beat->hears))}};
    }
    return named_fields(summarize(message));
}

NamedFields named_fields(const wire::ReplicaMessage& message) {
    const MessageSummary summary = summarize(message);
    const auto result = result_in({}, message, summary);
    return {{"result", summary.shown()},
            {"digest", result ? short_id(result->digest) : ""},
            {"view", std::to_string(summary.view)},
            {"height", std::to_string(summary.height)},
            {"content", result ? "" : in_brackets(summary.detail)}};
}

std::string differing_fields(const NamedFields& before, const NamedFields& after) {
    const auto shown = [](const std::string& value) { return value.empty() ? std::string("none") : value; };
    std::string text;
    for (std::size_t i = 0; i < std::min(before.size(), after.size()); ++i) {
        if (before[i].second != after[i].second) {
            text += text.empty() ? "" : ", ";
            text +=
                std::string(after[i].first) + " " + shown(after[i].second) + " instead of " + shown(before[i].second);
        }
    }
    return text;
}

}  // namespace

std::string describe_message(const MessageSummary& summary) {
    std::string text;
    for (const std::string& part :
         {summary.view == 0 ? "" : "view " + std::to_string(summary.view),
          summary.height == 0 ? "" : "height " + std::to_string(summary.height), summary.detail, summary.shown()}) {
        text += (text.empty() || part.empty() ? "" : ", ") + part;
    }
    return text;
}

std::string describe_changes(const consensus::PeerMessage& before, const consensus::PeerMessage& after) {
    return differing_fields(named_fields(before), named_fields(after));
}

std::string describe_changes(const wire::ReplicaMessage& before, const wire::ReplicaMessage& after) {
    return differing_fields(named_fields(before), named_fields(after));
}

std::optional<ClientResult> result_in(const consensus::ClientId& client, const wire::ReplicaMessage& message,
                                      const MessageSummary& summary) {
    std::uint64_t request = 0;
    for (std::size_t i = 0; i < sizeof request; ++i) {
        request = (request << 8U) | client.bytes[i];
    }
    if (const auto* read = std::get_if<wire::ReadReply>(&message)) {
        return ClientResult{true, request + read->nonce, read->digest, summary.shown()};
    }
    const auto* reply = std::get_if<wire::Reply>(&message);
    if (reply == nullptr || reply->outcomes.empty()) {
        return std::nullopt;
    }
    const wire::OutcomeReply& last = reply->outcomes.back();
    return ClientResult{false, request + reply->session.value + last.seq.value, last.digest, summary.shown()};
}

std::size_t quick_hash(ByteView bytes) {
    return std::hash<std::string_view>()(loyal::text_of(bytes));
}

}  // namespace loyal::replica
