#include "client/read_replies.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/assert.h"
#include "consensus/governance.h"
#include "crypto/canonical.h"
#include "kvstore/operation/limit_errors.h"
#include "kvstore/tree/read_result.h"

namespace loyal::client {

namespace {

using consensus::ReplicaIndex;
using kvstore::Status;

// Replicas can agree on a malformed result only if more of them are Byzantine than the cluster tolerates.
void set_malformed(ReadResult& result) {
    result.why = "a quorum of replicas agreed on a malformed result";
    result.integrity = true;
}

struct Decodes {
    ByteView result;

    bool operator()(const kvstore::Range&) const { return kvstore::decode_range_result(result).has_value(); }
    bool operator()(const kvstore::LeaseQuery&) const { return kvstore::decode_lease_report(result).has_value(); }
    bool operator()(const kvstore::LockQuery&) const { return kvstore::decode_lock_report(result).has_value(); }
    bool operator()(const kvstore::ClientQuery&) const { return kvstore::decode_client_report(result).has_value(); }
    bool operator()(const kvstore::MembersQuery&) const { return consensus::decode_governance(result).has_value(); }
    bool operator()(const kvstore::ApprovalQuery&) const { return kvstore::decode_approval_report(result).has_value(); }
    bool operator()(const kvstore::ProposalQuery&) const { return kvstore::decode_proposal_report(result).has_value(); }
    bool operator()(const kvstore::ShareQuery&) const { return kvstore::decode_share_report(result).has_value(); }
    bool operator()(const kvstore::UsageQuery&) const { return kvstore::decode_usage_report(result).has_value(); }
};

bool is_well_formed(const kvstore::Query& query, const kvstore::QueryAnswer& answer) {
    switch (answer.status) {
        case Status::ok: return std::visit(Decodes{answer.result}, query);
        case Status::compacted: return kvstore::decode_count(answer.result).has_value();
        default: return true;
    }
}

}  // namespace

void decode_result(ReadResult& result, const kvstore::Query& query, kvstore::QueryAnswer answer) {
    if (answer.status == Status::ok && std::holds_alternative<kvstore::Range>(query)) {
        auto range = kvstore::decode_range_result(answer.result);
        if (!range) {
            return set_malformed(result);
        }
        result.range = std::move(*range);
    } else if (!is_well_formed(query, answer)) {
        return set_malformed(result);
    }
    result.ok = answer.status == Status::ok;
    result.status = answer.status;
    result.denied = answer.status == Status::denied;
    result.result = std::move(answer.result);
    if (result.denied) {
        result.why = "this client does not have permission for this read";
    } else if (!result.ok) {
        result.why = kvstore::explain_status(kvstore::to_operation(query), result.status, result.result);
    }
}

void ReadReplies::reset(std::size_t n, bool exact_revision) {
    entries_.assign(n, {});
    voters_ = 0;
    exact_revision_ = exact_revision;
}

bool ReadReplies::add_result(ReplicaIndex from, const wire::ReadReply& reply, bool keep, bool verify) {
    if (!reply.result || size_of(reply.digest)) {
        return true;  // A second copy is not used, so it need not be hashed.
    }
    if (verify && kvstore::read_digest(*reply.result) != reply.digest) {
        return false;
    }
    if (!keep) {
        return true;
    }
    Entry& entry = entries_[from.value];
    entry.result_digest = reply.digest;
    entry.result_bytes = reply.result->size();
    auto answer = kvstore::decode_read_result(*reply.result);
    entry.result = answer ? std::optional(std::move(*answer)) : std::nullopt;
    return true;
}

void ReadReplies::drop_results() {
    for (Entry& entry : entries_) {
        entry.result_digest.reset();
        entry.result_bytes = 0;
        entry.result.reset();
    }
}

void ReadReplies::add_vote(ReplicaIndex from, const wire::ReadReply& reply, std::uint64_t now_ms) {
    Entry& entry = entries_[from.value];
    entry.vote = {from, reply.digest, reply.executed, reply.lock};
    if (exact_revision_) {
        entry.vote.digest = crypto::Hasher("read at")
                                .update(reply.digest.view())
                                .update(crypto::little_endian(reply.revision.value))
                                .finish();
    }
    entry.content = reply.digest;
    entry.revision = reply.revision;
    entry.hlc = reply.hlc;
    entry.arrived_ms = now_ms;
    voters_ |= bit_of(from);
}

std::vector<ReadVote> ReadReplies::votes() const {
    std::vector<ReadVote> all;
    all.reserve(count_of(voters_));
    for (std::size_t id = 0; id < entries_.size(); ++id) {
        if ((voters_ >> id & 1U) != 0) {
            all.push_back(entries_[id].vote);
        }
    }
    return all;
}

std::optional<std::uint64_t> ReadReplies::voted_since_ms(std::size_t q) const {
    if (count_of(voters_) < q) {
        return std::nullopt;
    }
    std::vector<std::uint64_t> arrivals;
    arrivals.reserve(entries_.size());
    for (const Entry& entry : entries_) {
        arrivals.push_back(entry.arrived_ms);  // 0 if the replica has not voted.
    }
    std::ranges::sort(arrivals, std::greater<>());
    return arrivals[q - 1];
}

std::optional<ReadReplies::Agreement> ReadReplies::agreement(const consensus::Quorum& quorum, bool stale) const {
    if (count_of(voters_) < (stale ? 1 : quorum.q)) {
        return std::nullopt;
    }
    const std::vector<ReadVote> all = votes();
    const auto digest = stale ? std::optional(all.front().digest) : accepted_result(all, quorum);
    if (!digest) {
        return std::nullopt;
    }
    Agreement agreed;
    for (const ReadVote& vote : all) {
        const Entry& entry = entries_[vote.replica.value];
        if (vote.digest == *digest) {
            agreed.content = entry.content;
            agreed.replicas |= bit_of(vote.replica);
        }
    }
    return agreed;
}

std::optional<std::size_t> ReadReplies::size_of(const crypto::Digest& content) const {
    const auto found = std::ranges::find(entries_, std::optional(content), &Entry::result_digest);
    return found == entries_.end() ? std::nullopt : std::optional(found->result_bytes);
}

ReadResult ReadReplies::take(const kvstore::Query& query, const Agreement& agreed, std::size_t w) {
    const auto whole = std::ranges::find(entries_, std::optional(agreed.content), &Entry::result_digest);
    LOYAL_ASSERT(whole != entries_.end() && agreed.replicas != 0, "an accepted result has bytes and votes");
    ReadResult result;
    if (auto& answer = whole->result) {
        decode_result(result, query, std::move(*answer));
    } else {
        set_malformed(result);
    }
    result.replicas = members_of(agreed.replicas);
    // Report the vote with the w-th lowest executed height, because some honest replica's height is not above it. It
    // indicates how old the result may be, but is not part of what was agreed.
    std::vector<ReplicaIndex> by_height = result.replicas;
    std::ranges::sort(by_height, [this](ReplicaIndex a, ReplicaIndex b) {
        return entries_[a.value].vote.executed < entries_[b.value].vote.executed;
    });
    const Entry& reported = entries_[by_height[std::min(w, by_height.size()) - 1].value];
    result.revision = reported.revision;
    result.executed = reported.vote.executed;
    result.hlc = reported.hlc;
    return result;
}

}  // namespace loyal::client
