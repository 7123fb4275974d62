// Startup of the consensus log: loads the records and decides whether the stored voting state can be trusted (rules A1,
// A6). docs/internals/storage.md explains how each kind of corruption is handled and why. No other thread uses the log
// yet, so this code takes no locks.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "kvstore/log/log_inside.h"

namespace loyal::kvstore {

using consensus::BlockRef;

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
        const auto last = view->last();  // an end that cannot be read is a doubt about the voting state, too
        Walk walk;
        walk.last = std::max(last.value_or(0), found.state ? found.state->sequence : 0);
        TRY(load_records(*view, found, walk));
        next_ = walk.last + 1;
        voting_ = found.state ? found.state->voting : std::nullopt;
        judge_votes(*view, found.doubt, walk.lost_unknown);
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

// Every number from the first kept one on is there, or something is lost. Nothing is cut off behind what is damaged:
// later records hold votes, too.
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
        return tl::unexpected(record.error());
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

// Blocks are indexed by their head, so that a start does not read all bodies; theirs is checked when they are used.
// Everything else is checked here. A record that does not open may have been of any kind: its first byte may be what
// rotted.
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
void ConsensusLog::judge_votes(const View& view, const std::string& doubt, bool lost_unknown) {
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
        mend(draft);
        return {};
    });
}

}  // namespace loyal::kvstore
