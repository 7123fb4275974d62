// Reads the voting state, messages and blocks that the consensus core needs from the log after a restart (protocol.md
// §7, restart()).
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

namespace {

using Found = std::map<std::pair<Height, crypto::Digest>, LogSequence>;

// Walks parents from `from` down to just above `floor`, or to the first block that is not here: the core fetches that
// by its id (A6), and so it does with bodies of a NEWVIEW's base that are still on their way (V5).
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

// Nothing when this lock has none, or none that is intact.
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
        // A later view may choose as its base what only this replica and one more still have (V6).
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
            return tl::unexpected(block.error());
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
