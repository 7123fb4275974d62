#include "replica/node/message_summary.h"

#include <algorithm>

#include "base/text/phrases.h"
#include "kvstore/operation/answers.h"
#include "kvstore/operation/one_of.h"
#include "kvstore/operation/operation.h"
#include "kvstore/tree/read_result.h"

namespace loyal::replica {
namespace {

constexpr std::size_t summarized_bytes_max = 4'096;  // Larger envelopes and results are not decoded for a summary.

struct Content {
    std::string excerpt;
    bool is_value = false;
};

struct ContentOf {
    Content operator()(const kvstore::Put& put) const { return {short_value(put.value), true}; }
    Content operator()(const kvstore::CompareAndSet& cas) const {
        return cas.value ? Content{short_value(*cas.value), true} : Content{"delete"};
    }
    Content operator()(const kvstore::Delete&) const { return {"delete"}; }
    Content operator()(const kvstore::Range&) const { return {"read"}; }
    Content operator()(const kvstore::LeaseGrant&) const { return {"lease"}; }
    Content operator()(const kvstore::LeaseRevoke&) const { return {"unlock"}; }
    Content operator()(const kvstore::LockAcquire&) const { return {"lock"}; }
    Content operator()(
        const kvstore::OneOf<kvstore::Txn, kvstore::LeaseKeepAlive, kvstore::LockRelease, kvstore::Compact,
                             kvstore::LeaseQuery, kvstore::LockQuery, kvstore::ClientAdd, kvstore::ClientRemove,
                             kvstore::RightGrant, kvstore::RightRevoke, kvstore::ClientQuery, kvstore::SnapshotTake,
                             kvstore::MembersStep, kvstore::MembersQuery, kvstore::UsageQuery, kvstore::RightSuspend,
                             kvstore::GuestLimit, kvstore::ProposalStep, kvstore::ApprovalQuery, kvstore::ProposalQuery,
                             kvstore::ShareQuery, kvstore::PrefixEncryption> auto&) const {
        return {"other"};
    }
};

// Summarizes an envelope by its last operation, whose value is the one that remains.
Content content_of(const consensus::Envelope& envelope) {
    if (envelope.operations.size() > summarized_bytes_max) {
        return {"large"};
    }
    const auto all = kvstore::decode_operations(envelope.operations, envelope.count);
    return all && !all->empty() ? std::visit(ContentOf{}, all->back().operation) : Content{"junk"};
}

Content content_of(const consensus::Block& block) {
    return block.envelopes.empty() ? Content{"empty"} : content_of(block.envelopes.back());
}

Content content_of(const wire::ReadReply& reply) {
    if (!reply.result || reply.result->size() > summarized_bytes_max) {
        return {};
    }
    const auto range = kvstore::decode_read_result(*reply.result).and_then([](const auto& answer) {
        return kvstore::decode_range_result(answer.result);
    });
    if (!range) {
        return {};
    }
    return range->items.empty() ? Content{"nothing"} : Content{short_value(range->items.front().value), true};
}

template <class Carrier>
MessageSummary with_content(MessageSummary summary, const Carrier& carrier) {
    Content content = content_of(carrier);
    summary.excerpt = std::move(content.excerpt);
    summary.is_value = content.is_value;
    return summary;
}

std::string place_text(const consensus::BlockRef& block) {
    return std::to_string(block.height.value) + " " + short_id(block.id);
}

struct PeerSummarizer {
    MessageSummary operator()(const consensus::Propose& propose) const {
        const consensus::Header& header = propose.block->header;
        return with_content({"", header.view.value, header.height.value,
                             "block " + short_id(propose.block->id) + ", " + pluralize(header.envelopes, "envelope")},
                            *propose.block);
    }
    MessageSummary operator()(const consensus::Vote& vote) const {
        return {"", vote.view.value, vote.prep.height.value,
                "prepare " + place_text(vote.prep) + (vote.has_commit() ? ", commit " + place_text(vote.com) : "")};
    }
    MessageSummary operator()(const consensus::ViewChange& change) const {
        return {"", change.new_view.value, change.lock.block.height.value,
                change.lock.view.is_genesis() ? "no lock" : "lock " + short_id(change.lock.block.id)};
    }
    MessageSummary operator()(const consensus::NewView& view) const {
        return {"", view.view.value, view.base.block.height.value, "starts from " + short_id(view.base.block.id)};
    }
    MessageSummary operator()(const consensus::Relay& relay) const { return with_content({}, relay.envelope); }
    MessageSummary operator()(const consensus::Heartbeat& heartbeat) const {
        return {"", heartbeat.entered.value, heartbeat.committed.value};
    }
    MessageSummary operator()(const consensus::Fetch& fetch) const {
        return {"", 0, fetch.from.value,
                fetch.what == consensus::Fetch::What::by_id ? pluralize(fetch.ids.size(), "block") + " by id" : ""};
    }
    MessageSummary operator()(const consensus::Blocks& blocks) const {
        if (blocks.blocks.empty()) {
            return {"", 0, 0, "0 blocks"};
        }
        const consensus::Block& last = *blocks.blocks.back();
        return with_content({"", 0, last.header.height.value,
                             pluralize(blocks.blocks.size(), "block") + ", up to " + short_id(last.id)},
                            last);
    }
    MessageSummary operator()(const consensus::PreVote& vote) const { return {"", vote.new_view.value}; }
    MessageSummary operator()(const consensus::PreVoteGrant& grant) const { return {"", grant.new_view.value}; }
    template <class Other>
    MessageSummary operator()(const Other&) const {
        return {};
    }
};

struct ClientSummarizer {
    MessageSummary operator()(const wire::Submit& submit) const { return summarize(submit.envelope); }
    MessageSummary operator()(const wire::Read& read) const {
        const auto* range = std::get_if<kvstore::Range>(&read.query);
        return {"READ", 0, 0, range != nullptr ? short_value(range->begin) : "leases or locks"};
    }
    MessageSummary operator()(const wire::Welcome& welcome) const { return {"WELCOME", welcome.view.value}; }
    MessageSummary operator()(const wire::Reply& reply) const {
        MessageSummary summary{"REPLY", reply.view.value, 0, pluralize(reply.outcomes.size(), "outcome")};
        if (!reply.outcomes.empty()) {
            const wire::OutcomeReply& last = reply.outcomes.back();
            summary.detail += ", digest " + short_id(last.digest);
            summary.excerpt = last.outcome ? to_string(last.outcome->status) : "";
        }
        return summary;
    }
    MessageSummary operator()(const wire::Refusal& refusal) const {
        return {"REFUSAL", 0, 0, std::string(wire::name_of(refusal.code))};
    }
    MessageSummary operator()(const wire::ReadReply& reply) const {
        return with_content({"READ_REPLY", 0, reply.executed.value, "digest " + short_id(reply.digest)}, reply);
    }
    MessageSummary operator()(const wire::Watch& watch) const { return {"WATCH", 0, 0, short_value(watch.begin)}; }
    MessageSummary operator()(const wire::Unwatch&) const { return {"UNWATCH"}; }
    MessageSummary operator()(const wire::WatchEvents& events) const {
        return {"WATCH_EVENTS", 0, 0, pluralize(events.changes.size(), "change")};
    }
    MessageSummary operator()(const wire::WatchProgress&) const { return {"WATCH_PROGRESS"}; }
    MessageSummary operator()(const wire::WatchEnd& end) const {
        return {"WATCH_END", 0, 0, std::string(wire::name_of(end.reason))};
    }
    template <class Other>
    MessageSummary operator()(const Other&) const {
        return {"OTHER"};
    }
};

}  // namespace

MessageSummary summarize(const consensus::PeerMessage& message) {
    MessageSummary summary = std::visit(PeerSummarizer{}, message);
    summary.kind = consensus::name_of(message);
    return summary;
}

MessageSummary summarize(const consensus::Envelope& submitted) {
    return with_content(
        {"SUBMIT", 0, 0, pluralize(submitted.count, "operation") + " from " + std::to_string(submitted.seq0.value)},
        submitted);
}

MessageSummary summarize(const wire::ClientMessage& message) {
    return std::visit(ClientSummarizer{}, message);
}

MessageSummary summarize(const wire::ReplicaMessage& message) {
    return std::visit(ClientSummarizer{}, message);
}

std::string short_id(const crypto::Digest& id) {
    return to_hex(id.view().first(4));
}

std::string short_value(ByteView value) {
    constexpr std::size_t bytes_max = 32;
    const std::string text = string_of(value.first(std::min(value.size(), bytes_max)));
    return text.ends_with("....") ? text.substr(0, text.find_last_not_of('.') + 1) : text;
}

}  // namespace loyal::replica
