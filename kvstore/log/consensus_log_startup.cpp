// The part of ConsensusLog that opens the log, checks it, and recovers the consensus state after a restart.
#include "kvstore/log/consensus_log.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/log/log_inside.h"

namespace loyal::kvstore {

using consensus::BlockPtr;
using consensus::BlockRef;
using consensus::Height;

ConsensusLog::ConsensusLog(std::unique_ptr<LogRecords> records, const consensus::ClusterContext& context,
                           const LogOptions& options)
    : records_(std::move(records)), context_(context), options_(options), index_(consensus::genesis_block(context)) {}

Result<std::unique_ptr<ConsensusLog>> ConsensusLog::open(std::unique_ptr<LogRecords> records,
                                                         const consensus::ClusterContext& context,
                                                         const LogOptions& options) {
    std::unique_ptr<ConsensusLog> log(new ConsensusLog(std::move(records), context, options));
    TRY(log->load());
    return log;
}

// ==== Loading
//
// Startup of the consensus log: loads the records and decides whether the stored voting state can be trusted (rules A1,
// A6). docs/internals/storage.md explains how each kind of corruption is handled and why. No other thread uses the log
// yet, so this code takes no locks.

Result<void> ConsensusLog::load() {
    bool state_damaged = false;
    {
        const auto view = TRY(records_->look());
        const auto found = TRY(view->voting_state());
        for (const std::string& line : found.damage) {
            damage_.add(line);
            state_damaged = true;
        }
        fresh_ = found.never_written();
        const auto last = view->last();  // an unreadable end also casts doubt on the voting state
        Walk walk;
        walk.last = std::max(last.value_or(0), found.state ? found.state->sequence : 0);
        TRY(load_records(*view, found, walk));
        next_ = walk.last + 1;
        voting_ = found.state ? found.state->voting : std::nullopt;
        assess_votes(*view, found.doubt, walk.lost_unknown);
        load_supports(*view);
    }
    if (options_.read_only) {
        return {};
    }
    if (!votes_lost_.empty() || !holes_.empty() || state_damaged) {
        TRY(repair());
        LOYAL_ASSERT(votes_lost_.empty() || (voting_ && voting_->amnesiac),
                     "A1: a loss of votes must be durable before the core starts");
        return {};
    }
    if (voting_) {
        index_.forget_below(*voting_);
    }
    return {};
}

// ---- The records

// Record numbers are consecutive from the first kept record on, so a gap means that a record was lost. The log is not
// cut off at a corrupt record, because later records hold votes too.
Result<void> ConsensusLog::load_records(const View& view, const LogRecords::FoundState& found, Walk& walk) {
    const BlockRef genesis = consensus::genesis_block(context_);
    const bool trusted = found.state && found.doubt.empty();
    LogSequence expected = trusted ? found.state->first : 0;  // 0: whatever comes first
    auto record = next_without_body(view, expected);
    const LogSequence lowest = record && *record ? (*record)->number : 0;
    if (trusted) {
        index_ = LogIndex(found.state->base);
    } else {
        index_ = LogIndex(lowest <= 1 ? std::optional(genesis) : std::nullopt);
    }
    first_ = trusted ? expected : lowest;
    while (record && *record) {
        const LogSequence number = (*record)->number;
        const auto lost = open_lost(number, (*record)->bytes);
        if (expected != 0 && number != expected && !(lost && *lost <= expected)) {
            note_missing(expected, number - 1, walk);
        }
        walk.lost_unknown = walk.lost_unknown || lost;
        load_record(**record, walk);
        expected = number + 1;
        walk.last = std::max(walk.last, number);
        record = next_without_body(view, expected);
    }
    if (!record && record.error().code != Errc::corrupted) {
        return std::unexpected(record.error());
    }
    if (!record) {
        damage_.add(record.error().message);
    }
    if (expected != 0 && expected <= walk.last) {
        note_missing(expected, walk.last, walk);
    }
    first_ = first_ == 0 ? walk.last + 1 : first_;
    if (index_.base().id.is_zero() && index_.base().height.value == 0) {
        index_.raise_base(genesis);
    }
    return {};
}

void ConsensusLog::note_missing(LogSequence first, LogSequence last, Walk& walk) {
    damage_.add(missing_between(first, last));
    note_hole(first, last);
    walk.lost_unknown = true;
}

// Blocks are indexed from their headers, so that startup does not read all bodies; a block's checksum is verified when
// the block is used. All other records are verified here. A record that fails verification may have been of any kind,
// because the corrupt byte may be the first one, which holds the kind.
void ConsensusLog::load_record(const LogRecords::Record& record, Walk& walk) {
    const auto lose = [&](const Error& error) {
        damage_.add(damage_of(record.number, error).message);
        note_hole(record.number, record.number);
        walk.lost_unknown = true;
    };
    Result<void> indexed;
    const auto kind = kind_of(record.bytes);
    if (kind && *kind == RecordKind::block) {
        const auto head = open_block_head(context_, record.bytes);
        if (!head) {
            return lose(head.error());
        }
        index_.add_carrier(head->ref, head->header.checkpoint);
        indexed = index_.add_block(head->ref, head->header.parent, record.number);
    } else {
        const auto opened = open_any_record(record.number, record.bytes);
        if (!opened) {
            return lose(opened.error());
        }
        if (*opened) {
            indexed = change_of(context_, **opened, record.number)(index_);
        }
    }
    if (!indexed) {
        damage_.add(damage_of(record.number, indexed.error()).message);
    }
}

// ---- The votes

// Decides whether the replica must become AMNESIAC. If `doubt` is not empty, it says why newer votes may have been
// lost.
void ConsensusLog::assess_votes(const View& view, const std::string& doubt, bool lost_unknown) {
    std::string why = doubt.empty() ? lost_support(view, lost_unknown) : doubt;
    if (options_.lost && why.empty()) {
        why = "the data directory was lost and has been recreated";
    }
    const bool known_already = doubt.empty() && voting_ && voting_->amnesiac;
    if (why.empty() || known_already) {
        return;
    }
    votes_lost_ = why;
    if (!lock_certificate(view)) {
        const consensus::VotingState none = genesis_voting(context_);
        voting_ = voting_.value_or(none);
        voting_->lock = none.lock;
    }
}

// Returns a description of a lost record that the voting state depends on, or an empty string if there is none.
std::string ConsensusLog::lost_support(const View& view, bool lost_unknown) const {
    if (!voting_ || voting_->amnesiac) {
        return {};
    }
    // If the fault model is neither configured nor evident from the log, assume that certificates are required.
    const bool unclear = !options_.fault_model && lost_unknown && !index_.has_bare_commits();
    const bool certified = unclear || has_certificates();
    if (certified && !voting_->lock.view.is_genesis() && !lock_certificate(view)) {
        return "the certificate of the replica's lock is corrupt or missing, so it could not prove the lock in a view "
               "change";
    }
    const bool at_home = voting_->prep.view == voting_->entered && voting_->lock.view.is(voting_->entered);
    if (lost_unknown && !consensus::opens_epoch(voting_->entered) && !at_home && !index_.new_view(voting_->entered)) {
        return "the NEWVIEW message of the current view is corrupt or missing, so the replica does not know which "
               "block the view starts from";
    }
    return {};
}

void ConsensusLog::load_supports(const View& view) {
    if (!voting_) {
        return;
    }
    const RecordReader reader(view, context_);
    const auto keep = [&](std::optional<LogSequence> at, auto record) {
        if (record) {
            supports_.insert_or_assign(*at, std::move(*record));
        }
    };
    if (const auto at = index_.lock(voting_->lock)) {
        keep(at, reader.record<consensus::LockRecord>(*at));
    }
    if (const auto at = index_.new_view(voting_->entered)) {
        keep(at, reader.record<consensus::NewViewRecord>(*at));
    }
    if (const auto at = index_.view_change(voting_->promised)) {
        keep(at, reader.record<consensus::ViewChangeRecord>(*at));
    }
}

// Durably marks the voting state AMNESIAC if votes were lost, before the replica can vote, and repairs the first holes.
Result<void> ConsensusLog::repair() {
    return write([this](const View&, Draft& draft) -> Result<void> {
        if (!votes_lost_.empty()) {
            damage_.add("the voting state cannot be trusted: " + votes_lost_);
            draft.voting = voting_.value_or(genesis_voting(context_));
            draft.voting->amnesiac = true;
        }
        draft.add_mark();
        repair_holes(draft);
        return {};
    });
}

// ==== Recovery
//
// Reads the voting state, messages and blocks that the consensus core needs from the log after a restart (protocol.md
// D2).

namespace {

using Found = std::map<std::pair<Height, crypto::Digest>, LogSequence>;

// Follows parents from `from` down to just above `floor`, or to the first block that the log lacks. The core fetches
// that block by its ID (A6), as it does the bodies of a NEWVIEW's base that have not arrived yet (V5).
void collect_chain(const LogIndex& index, BlockRef from, Height floor, Found& out) {
    while (from.height > floor) {
        const BlockEntry* entry = index.block(from.id);
        const bool here = entry != nullptr && entry->height == from.height;
        if (!here || !out.emplace(std::pair(entry->height, from.id), entry->sequence).second) {
            return;
        }
        from = {entry->height.minus(1), entry->parent};
    }
}

}  // namespace

consensus::VotingState genesis_voting(const consensus::ClusterContext& context) {
    consensus::VotingState voting;
    voting.prep.block = voting.lock.block = consensus::genesis_block(context);
    return voting;
}

// Reads a record that the voting state depends on. If it has become corrupt since startup, returns the copy in memory;
// the scrub will find and repair the record.
template <class Record>
Result<Record> ConsensusLog::read_support(const View& view, LogSequence number) const {
    auto record = RecordReader(view, context_).record<Record>(number);
    const auto kept = supports_.find(number);
    if (record || record.error().code != Errc::corrupted || kept == supports_.end()) {
        return record;
    }
    LOYAL_ASSERT(std::holds_alternative<Record>(kept->second),
                 "a copy must be of the kind that the index lists for its record");
    return std::get<Record>(kept->second);
}

// Returns nullopt if the log has no intact certificate for the current lock.
std::optional<consensus::Certificate> ConsensusLog::lock_certificate(const View& view) const {
    const auto at = voting_ ? index_.lock(voting_->lock) : std::nullopt;
    if (!at || voting_->lock.view.is_genesis()) {
        return std::nullopt;
    }
    auto record = read_support<consensus::LockRecord>(view, *at);
    if (!record || consensus::header_id(context_, record->certificate.target) != voting_->lock.block.id) {
        return std::nullopt;
    }
    return std::move(record->certificate);
}

Result<void> ConsensusLog::recover_messages(const View& view, consensus::Recovered& out) const {
    out.lock_certificate = lock_certificate(view);
    if (!out.lock_certificate && !out.voting.lock.view.is_genesis() && has_certificates()) {
        if (!out.voting.amnesiac) {
            return fail(Errc::corrupted, "the certificate of this replica's lock is corrupt in the consensus log");
        }
        out.voting.lock = genesis_voting(context_).lock;
    }
    if (const auto at = index_.new_view(out.voting.entered)) {
        auto record = TRY(read_support<consensus::NewViewRecord>(view, *at));
        out.new_view = std::move(record.message);
    }
    if (const auto at = index_.view_change(out.voting.promised)) {
        auto record = TRY(read_support<consensus::ViewChangeRecord>(view, *at));
        out.view_change = std::move(record.message);
    }
    return {};
}

Result<std::vector<BlockPtr>> ConsensusLog::recover_blocks(const View& view, const consensus::Recovered& state) const {
    Found found;
    {
        const std::shared_lock guard(mutex_);
        // The state may be ahead of the log's commit records, which are written lazily.
        const Height floor = std::min(state.executed, index_.committed().height).minus(2 * limits::window_max);
        const BlockRef executed{state.executed, state.executed_id};
        std::string ignored;
        const BlockRef committed = whole_above(executed, ignored);
        for (const BlockRef& head : {state.voting.prep.block, executed, committed, state.voting.lock.block}) {
            collect_chain(index_, head, floor, found);
        }
        if (state.new_view) {
            collect_chain(index_, state.new_view->base.block, floor, found);
        }
        // A later view may choose as its base a block that only this replica and one other still have (V6).
        for (const BlockRef& block : index_.blocks_above(std::max(committed.height, index_.committed().height))) {
            collect_chain(index_, block, floor, found);
        }
    }
    const RecordReader reader(view, context_);
    std::vector<BlockPtr> blocks;
    blocks.reserve(found.size());
    for (const auto& [at, number] : found) {
        Suspect suspect;
        auto block = reader.block(at.second, number, suspect);
        if (block) {
            blocks.push_back(std::move(*block));
        } else if (block.error().code == Errc::corrupted) {
            note_damage(suspect, block.error());
        } else {
            return std::unexpected(block.error());
        }
    }
    return blocks;
}

// Returns the highest committed block to which the log has an intact chain from `executed`. Sets `mismatch` if
// `executed` contradicts the log.
BlockRef ConsensusLog::whole_above(const BlockRef& executed, std::string& mismatch) const {
    const BlockRef start = executed.height.value == 0 ? consensus::genesis_block(context_) : executed;
    const crypto::Digest known = index_.committed_id(start.height);
    if (!start.id.is_zero() && !known.is_zero() && known != start.id) {
        mismatch =
            "the state and the consensus log have different blocks at height " + std::to_string(start.height.value);
        return start;
    }
    BlockRef reached = start;
    for (const ChainStep& step : index_.steps(start.height.next(), index_.committed().height)) {
        const bool follows = reached.id.is_zero() || index_.block(step.id)->parent == reached.id;
        if (step.damaged || !follows) {
            break;
        }
        reached = {reached.height.next(), step.id};
    }
    return reached;
}

consensus::Recovered ConsensusLog::votes() const {
    consensus::Recovered out;
    out.fresh = fresh_;
    out.voting = voting_.value_or(genesis_voting(context_));
    out.committed = consensus::genesis_block(context_);
    out.votes_lost = votes_lost_;
    return out;
}

Result<consensus::Recovered> ConsensusLog::recover(const BlockRef& executed) const {
    const std::lock_guard at_rest(commit_mutex_);
    consensus::Recovered out = votes();
    out.executed = executed.height;
    out.executed_id = executed.id;
    if (out.fresh) {
        return out;
    }
    const auto view = TRY(records_->look());
    {
        const std::shared_lock guard(mutex_);
        TRY(recover_messages(*view, out));
    }
    out.blocks = TRY(recover_blocks(*view, out));
    const std::shared_lock guard(mutex_);
    out.committed = whole_above(executed, out.state_lost);
    out.known_committed = index_.committed().height;
    out.certified = index_.certified(out.committed.height);
    LOYAL_ASSERT(out.certified <= out.committed.height, "a certified block must be committed");
    return out;
}

}  // namespace loyal::kvstore
