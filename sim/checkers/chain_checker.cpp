#include "sim/checkers/chain_checker.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/assert.h"
#include "kvstore/operation/long_keys.h"
#include "kvstore/operation/system_keys.h"
#include "kvstore/state/block_budget.h"

namespace loyal::sim {

using kvstore::Operation;
using kvstore::Outcome;
using kvstore::Range;
using kvstore::Revision;
using kvstore::Status;

namespace {

// Beyond this many result bytes in one block the state machine may cut results short, which the model does not do.
constexpr std::size_t whole_results_bytes_max = limits::range_bytes_max * 3 / 4;

// Under older cluster feature versions the lease listing wraps around after the highest ID. The model does not.
bool wraps_lease_list(const consensus::Header& header, const Operation* operation) {
    const auto* leases = std::get_if<kvstore::LeaseQuery>(operation);
    return leases != nullptr && leases->after.value == UINT64_MAX &&
           header.feature_version < consensus::feature_version_block_budget;
}

std::string excerpt(ByteView bytes) {
    constexpr std::size_t shown_max = 64;
    return fmt::format("{} ({} bytes)", to_hex(bytes.first(std::min(bytes.size(), shown_max))), bytes.size());
}

// C4: returns why no new operation of the envelope executes in a block of that time, or Status::ok.
Status timeliness(const consensus::Envelope& envelope, consensus::Hlc now) {
    if (envelope.not_after < now) {
        return Status::expired;
    }
    const bool too_far = envelope.not_after.packed - now.packed > consensus::Hlc(limits::session_horizon_ms, 0).packed;
    return too_far ? Status::beyond_horizon : Status::ok;
}

}  // namespace

// A retry gets the response of the first execution. A transaction's result is stored only if it is short, so the retry
// of a transaction may learn only which branch was taken.
bool ChainChecker::is_same_answer(const Execution& first, const Outcome& now) {
    if (now == first.outcome || !first.is_txn || first.outcome.status != Status::ok) {
        return now == first.outcome;
    }
    const auto kept = kvstore::decode_txn_result(first.outcome.result);
    Outcome shortened = first.outcome;
    shortened.result = kept ? kvstore::encode_txn_result({kept->succeeded, std::nullopt, kept->path}) : Bytes();
    return kept && now == shortened;
}

bool ChainChecker::took_part(Status status) {
    switch (status) {
        case Status::ok:
        case Status::not_found:
        case Status::mismatch:
        case Status::compacted:
        case Status::future_revision:
        case Status::no_lease:
        case Status::fenced:
        case Status::exhausted:
        case Status::no_client:
        case Status::exists:
        case Status::no_lock: return true;
        default: return false;
    }
}

Finding ChainChecker::executed(consensus::ReplicaIndex replica, const consensus::Block& block,
                               const kvstore::ExecutedBlock& result) {
    const std::uint64_t height = block.header.height.value;
    if (height == 0 || height > heights_.size()) {
        return fmt::format("replica {} executed height {} before any replica executed the previous height",
                           replica.value, height);
    }
    if (!kvstore::is_work_bounded(block, result.work)) {
        return fmt::format("UNBOUNDED WORK: replica {} read {} rows and {} bytes at height {}", replica.value,
                           result.work.total.rows, result.work.total.bytes, height);
    }
    if (height < heights_.size()) {
        const AtHeight& known = heights_[height];
        if (known.id != block.id) {
            disagreed_ = true;
            return fmt::format("AGREEMENT: replica {} executed block {} at height {}, another replica executed {}",
                               replica.value, block.id.short_hex(), height, known.id.short_hex());
        }
        if (known.digest != result.digest) {
            disagreed_ = true;
            return fmt::format("DIVERGENCE: replica {} has a different state than another replica after height {}",
                               replica.value, height);
        }
        return {};
    }
    const AtHeight& parent = heights_.back();
    if (block.header.parent != parent.id) {
        disagreed_ = true;
        return fmt::format("AGREEMENT: block at height {} does not extend the executed chain", height);
    }
    if (block.header.hlc <= parent.hlc) {
        return fmt::format("the block timestamp does not increase at height {} (I11)", height);
    }
    const std::uint64_t margin_ms = block.header.feature_version >= 1 ? lease_margin_ms_ : 0;
    heights_.push_back({block.id, result.digest, block.header.hlc, margin_ms, {}});
    return first_execution(block, result);
}

void ChainChecker::observe_rules(const std::vector<kvstore::Change>& changes) {
    for (const kvstore::Change& change : changes) {
        if (loyal::text_of(change.key) == kvstore::rules_key) {
            const kvstore::RuleBook book = kvstore::decode_rule_book(change.now.value).value_or(kvstore::RuleBook());
            genesis_.observe_rules(change.now.id.revision, book);
            model_.observe_rules(change.now.id.revision, book);
        }
    }
}

Finding ChainChecker::first_execution(const consensus::Block& block, const kvstore::ExecutedBlock& result) {
    const std::uint64_t height = block.header.height.value;
    if (result.governance && result.governance->epoch() > epoch_) {
        epoch_ = result.governance->epoch();
        const consensus::Configuration& next = *result.governance->roster;
        heights_.back().actions = next.actions;
        if (configuration_ && block.header.feature_version >= consensus::feature_version_replaced_approvers &&
            next.expires.counter() != 1) {
            for (const consensus::Approver& each : configuration_->approvers) {
                if (next.approver(each.key) == nullptr) {
                    heights_.back().dismissed.push_back(consensus::client_id_of(each.key));
                }
            }
        }
        configuration_ = std::make_shared<const consensus::Configuration>(next);
    }
    heights_.back().configuration =
        formats_.at(block.header.height) == consensus::StateFormat::tree ? configuration_ : nullptr;
    heights_.back().retention_ms = configuration_ && configuration_->policy ? configuration_->policy->retention_ms : 0;
    model_.set_configuration(cluster_id_, heights_.back().configuration, heights_.back().retention_ms);
    heights_.back().feature_version = block.header.feature_version;
    model_.remove_clients(heights_.back().dismissed);
    model_.begin_block(block.header.hlc, heights_.back().lease_margin_ms, heights_.back().actions,
                       heights_.back().feature_version);
    if (result.changes) {
        observe_rules(*result.changes);
    }
    result_bytes_ = 0;
    auto replies = result.replies.begin();
    for (const consensus::Envelope& envelope : block.envelopes) {
        if (kvstore::ready_in(envelope) && block.header.feature_version >= consensus::feature_version_members) {
            continue;
        }
        if (auto finding = execute_envelope(block.header, envelope, replies, result.replies.end())) {
            return fmt::format("height {}, session {:x}, {}", height, envelope.session.value, *finding);
        }
    }
    if (replies != result.replies.end()) {
        return fmt::format("height {} has replies that belong to no envelope", height);
    }
    model_.end_block(heights_.back().actions);
    if (model().revision() != result.revision) {
        return fmt::format("the revision after height {} is {}, but the model expects {}", height,
                           result.revision.value, model().revision().value);
    }
    return {};
}

// Operations below the acknowledged floor are neither executed nor answered. A timely envelope raises that floor.
Finding ChainChecker::execute_envelope(const consensus::Header& header, const consensus::Envelope& envelope,
                                       NextReplies& replies, NextReplies end) {
    const bool is_known = model_.knows(envelope.client);
    consensus::Seq low =
        is_known && timeliness(envelope, header.hlc) == Status::ok ? envelope.ack_low : consensus::Seq();
    if (const auto session = sessions_.find({envelope.client, envelope.session});
        is_known && session != sessions_.end()) {
        low = session->second.low = std::max(session->second.low, low);
    }
    const std::uint64_t skipped = low.minus(envelope.seq0.value).value;
    if (skipped >= envelope.count) {
        return {};
    }
    if (replies == end || replies->client != envelope.client || replies->session != envelope.session ||
        replies->outcomes.size() != envelope.count - skipped) {
        return fmt::format("seq {}: the replies do not have exactly one outcome per operation",
                           envelope.seq0.value + skipped);
    }
    const auto operations = kvstore::decode_operations(envelope.operations, envelope.count);
    const bool parses = operations && std::ranges::all_of(*operations, [&](const auto& each) {
                            return kvstore::feature_version_of(each.operation) <= header.feature_version &&
                                   (formats_.at(header.height) == consensus::StateFormat::tree ||
                                    !kvstore::has_long_key(each.operation));
                        });
    std::size_t index = skipped;
    for (const Outcome& outcome : (replies++)->outcomes) {
        const Operation* operation = parses ? &(*operations)[index].operation : nullptr;
        const Finding finding = outcome.seq != envelope.seq0.plus(index++) ? "the outcome is out of order"
                                : is_known ? execute_one(header, envelope, operation, outcome)
                                           : expect(Status::denied, outcome);
        if (finding) {
            return fmt::format("seq {}: {}", outcome.seq.value, *finding);
        }
    }
    return {};
}

Finding ChainChecker::execute_one(const consensus::Header& header, const consensus::Envelope& envelope,
                                  const Operation* operation, const Outcome& outcome) {
    const bool is_query = operation != nullptr && kvstore::is_query(*operation);
    const auto check = [&] {
        return wraps_lease_list(header, operation) ? expect(outcome.status, outcome)
                                                   : apply(envelope, operation, outcome);
    };
    auto session = sessions_.find({envelope.client, envelope.session});
    if (session != sessions_.end() && session->second.executed.contains(outcome.seq)) {
        const Execution& first = session->second.executed.at(outcome.seq);
        if (first.repeatable) {
            return is_query ? check() : expect(Status::invalid, outcome);
        }
        return is_same_answer(first, outcome)
                   ? Finding()
                   : fmt::format("DUPLICATE: the operation was already executed at height {}",
                                 first.outcome.height.value);
    }
    if (outcome.height != header.height || outcome.hlc != header.hlc) {
        return fmt::format("the outcome of a new operation has the wrong height ({}) or timestamp",
                           outcome.height.value);
    }
    if (const Status refusal = timeliness(envelope, header.hlc); refusal != Status::ok) {
        return expect(refusal, outcome);
    }
    const consensus::Seq low = session != sessions_.end() ? session->second.low : envelope.ack_low;
    if (outcome.seq.value - low.value >= limits::session_window) {
        return expect(Status::window, outcome);
    }
    if (outcome.status == Status::no_session) {  // The block is full, which the model cannot predict.
        // From this feature version on, the session is opened even if the block is full.
        if (header.feature_version >= consensus::feature_version_block_budget) {
            sessions_.try_emplace({envelope.client, envelope.session}, Session{low, {}});
        }
        return expect(Status::no_session, outcome);
    }
    const Revision before = model().revision();
    const bool repeatable = is_query && model_.allows(envelope.client, *operation);
    Finding finding = check();
    const bool is_txn = operation != nullptr && std::holds_alternative<kvstore::Txn>(*operation);
    session = sessions_.try_emplace({envelope.client, envelope.session}, Session{low, {}}).first;
    session->second.executed.emplace(outcome.seq, Execution{outcome, model().revision() != before, is_txn, repeatable});
    operations_ += took_part(outcome.status) ? 1 : 0;
    return finding;
}

Finding ChainChecker::apply(const consensus::Envelope& envelope, const Operation* operation, const Outcome& outcome) {
    const consensus::ClientId& client = envelope.client;
    if (operation == nullptr || !model_.allows(client, *operation)) {
        return expect(operation == nullptr ? Status::invalid : Status::denied, outcome);
    }
    // The model knows no budgets or quotas, but an operation that exceeds one must change nothing.
    const bool over_quota =
        outcome.status == Status::exhausted && !std::holds_alternative<kvstore::SnapshotTake>(*operation);
    if (outcome.status == Status::too_large || over_quota || !model_.predicts(*operation)) {
        result_bytes_ += outcome.status == Status::too_large ? whole_results_bytes_max : outcome.result.size();
        return expect(outcome.status, outcome);
    }
    const StoreModel::Answer expected = model_.apply(*operation, client, envelope.signature);
    if (!kvstore::is_query(*operation)) {
        heights_.back().applied.emplace_back(*operation, client, envelope.signature);
    }
    result_bytes_ += expected.result.size();
    if (auto finding = expect(expected.status, outcome)) {
        return finding;
    }
    const bool may_be_cut = result_bytes_ > whole_results_bytes_max && outcome.result.size() < expected.result.size();
    if (may_be_cut || ReferenceModel::is_valid_result(*operation, expected, outcome.result)) {
        return {};
    }
    return fmt::format("the result of operation {} is {}, but the model expects {}",
                       excerpt(kvstore::encode_operation(*operation)), excerpt(outcome.result),
                       excerpt(expected.result));
}

Finding ChainChecker::expect(Status status, const Outcome& outcome) const {
    if (outcome.status == status && outcome.revision == model().revision()) {
        return {};
    }
    return fmt::format("the outcome is \"{}\" at revision {}, but the model expects \"{}\" at revision {}",
                       to_string(outcome.status), outcome.revision.value, to_string(status), model().revision().value);
}

Finding ChainChecker::acknowledged(const consensus::ClientId& client, consensus::SessionId session, const Mark& mark,
                                   const Operation& operation, const Outcome& outcome) {
    LOYAL_ASSERT(!std::holds_alternative<Range>(operation), "range reads must be checked with read_returned()");
    if (!took_part(outcome.status)) {
        return {};
    }
    const auto known = sessions_.find({client, session});
    if (known == sessions_.end() || !known->second.executed.contains(outcome.seq)) {
        return fmt::format("LOST: seq {} was acknowledged but never executed", outcome.seq.value);
    }
    const Execution& first = known->second.executed.at(outcome.seq);
    const Outcome& truth = first.outcome;
    if (!is_same_answer(first, outcome)) {
        return fmt::format(
            "FALSE ANSWER: the response to seq {} was {} at height {}, revision {}, but its execution gave {} at "
            "height {}, revision {}",
            outcome.seq.value, to_string(outcome.status), outcome.height.value, outcome.revision.value,
            to_string(truth.status), truth.height.value, truth.revision.value);
    }
    if (outcome.revision < mark.completed || (first.changed && outcome.revision == mark.completed)) {
        return fmt::format(
            "ORDER: revision {} had been observed before the start of an operation that returned revision {}",
            mark.completed.value, outcome.revision.value);
    }
    completed_ = std::max(completed_, outcome.revision);
    completed_height_ = std::max(completed_height_, outcome.height);
    return {};
}

// The revision in a read response is only one replica's claim, so the response is checked by its content. It must equal
// the state at some revision between the one that was complete when the read began and the current one.
Finding ChainChecker::read_returned(const Mark& mark, const Range& range, const kvstore::RangeResult& result) {
    for (Revision at = mark.completed; at <= model().revision(); at = at.next()) {
        if (model().read(range, at) == result) {
            completed_ = std::max(completed_, at);
            return {};
        }
    }
    for (Revision at; at < mark.completed; at = at.next()) {
        if (model().read(range, at) == result) {
            return fmt::format(
                "STALE READ: the read returned the state of revision {}, but revision {} had been observed before it "
                "started",
                at.value, mark.completed.value);
        }
    }
    return "FALSE READ: the response does not match the state at any revision";
}

// Nearly every answer is that of the newest state. For the others the chain is replayed on a second model.
Finding ChainChecker::query_returned(const Mark& mark, const kvstore::Query& query, const StoreModel::Answer& answer,
                                     const consensus::ClientId& client) const {
    if (std::holds_alternative<kvstore::UsageQuery>(query) || model_.query(query, client) == answer) {
        return {};
    }
    StoreModel past = genesis_;
    bool was_true = past.query(query, client) == answer, is_current = was_true && mark.height.value == 0;
    for (std::size_t height = 1; height < heights_.size() && !is_current; ++height) {
        const auto compare = [&](bool is_recent_enough) {
            const bool same = past.query(query, client) == answer;
            was_true = was_true || same;
            is_current = is_current || (same && is_recent_enough);
        };
        past.set_configuration(cluster_id_, heights_[height].configuration, heights_[height].retention_ms);
        past.remove_clients(heights_[height].dismissed);
        past.begin_block(heights_[height].hlc, heights_[height].lease_margin_ms, heights_[height].actions,
                         heights_[height].feature_version);
        compare(height > mark.height.value);  // an ordered query executes in the middle of a block
        for (const auto& [operation, writer, signature] : heights_[height].applied) {
            (void)past.apply(operation, writer, signature);
            compare(height > mark.height.value);
        }
        past.end_block(heights_[height].actions);
        compare(height >= mark.height.value);
    }
    if (is_current) {
        return {};
    }
    return was_true ? fmt::format(
                          "STALE READ: the response to a query is older than height {}, which had been observed before "
                          "the query started",
                          mark.height.value)
                    : fmt::format("FALSE READ: the response to a query ({}) does not match the state at any height",
                                  to_string(answer.status));
}

}  // namespace loyal::sim
