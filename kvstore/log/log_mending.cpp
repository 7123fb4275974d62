// Repair of the consensus log. Wherever a corrupt or missing record is detected, it is registered as a hole, and each
// later append repairs a few holes as part of its group:
// - A record that the voting state depends on is rewritten from its copy in memory.
// - A block of the committed chain stays a hole until it has been fetched from a peer.
// - Any other record is given up.
// Except for a restored block, a placeholder of kind `lost` takes the place of the hole, because the next startup must
// know that a record was lost there (rule A6).
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "kvstore/log/log_inside.h"

namespace loyal::kvstore {

namespace {

constexpr std::size_t mended_at_once = 64;
// More of them wait until the scrub comes by again.
constexpr std::size_t holes_max = 4096;
// Missing records that are looked at one by one.
constexpr LogSequence gap_max = 64;
// Of one step of the scrub, whatever its records are.
constexpr std::size_t scrub_bytes_max = std::size_t{1} << 20U;

// Checks only that the record is what was written. Its content is validated where it is used.
Result<void> check_checksum(LogSequence number, ByteView stored) {
    const auto kind = TRY(kind_of(stored));
    TRY(open_record(number, stored, kind));
    return {};
}

}  // namespace

// ---- Holes

void ConsensusLog::note_hole(LogSequence first, LogSequence last) const {
    if (first == 0 || holes_.size() >= holes_max || holes_.contains(last)) {
        return;
    }
    holes_.emplace(last, Hole{first, first == last ? index_.block_in(last) : std::nullopt});
    mending_.store(true, std::memory_order_release);
}

std::optional<LogSequence> ConsensusLog::hole_of(const crypto::Digest& block) const {
    const std::shared_lock guard(mutex_);
    const auto found = std::find_if(holes_.begin(), holes_.end(), [&](const auto& hole) {
        return hole.second.block && hole.second.block->id == block;
    });
    return found == holes_.end() ? std::nullopt : std::optional(found->first);
}

// A block above the committed ones may be of the voted chain: it is kept in mind until that is decided.
bool ConsensusLog::awaits_block(LogSequence last, const Hole& hole) const {
    if (!hole.block || hole.block->height > index_.committed().height) {
        return hole.block.has_value();
    }
    const BlockEntry* entry = index_.block(hole.block->id);
    const bool elsewhere = entry != nullptr && entry->sequence != last;
    return !elsewhere && hole.block->height > index_.base().height &&
           index_.committed_id(hole.block->height) == hole.block->id;
}

// A record that the voting state depends on and that has no copy in memory is left corrupt, so that the next startup
// sees that it is missing.
bool ConsensusLog::can_mend(LogSequence last, const Hole& hole,
                            const std::optional<consensus::VotingState>& voting) const {
    return !awaits_block(last, hole) && !(voting && index_.leans_on(*voting, last) && !supports_.contains(last));
}

void ConsensusLog::mend(Draft& draft) const {
    std::vector<std::pair<LogSequence, Hole>> ready;
    {
        const std::shared_lock guard(mutex_);
        for (const auto& [last, hole] : holes_) {
            const bool done = std::find(draft.mended.begin(), draft.mended.end(), last) != draft.mended.end();
            if (!done && ready.size() < mended_at_once && can_mend(last, hole, draft.voting)) {
                ready.emplace_back(last, hole);
            }
        }
    }
    for (const auto& [last, hole] : ready) {
        mend_hole(last, hole, draft);
    }
}

void ConsensusLog::mend_hole(LogSequence last, const Hole& hole, Draft& draft) const {
    draft.mended.push_back(last);
    if (last < draft.first) {
        return;  // forgotten meanwhile
    }
    if (is_support(last, draft)) {
        LOYAL_ASSERT(supports_.contains(last),
                     "A6: a record that the voting state depends on may be replaced only by its copy");
        add_record(supports_.at(last), draft);
    }
    draft.records.insert_or_assign(last, checksummed_lost(last, std::max(hole.first, draft.first)));
    ++draft.repairs.records;
    draft.then([from = hole.first, last](LogIndex& index) { index.forget_records(from, last); });
}

// ---- Scrubbing

// What looks wrong at one moment. A record that is being forgotten or written in its place may look so.
Result<std::vector<ConsensusLog::Gap>> ConsensusLog::look_through(LogSequence from, std::size_t records_max,
                                                                  LogScrub& done) const {
    std::vector<Gap> suspects;
    const auto view = TRY(records_->look());
    const auto found = TRY(view->voting_state());
    if (!found.complete) {
        mending_.store(true, std::memory_order_release);  // every write restores it
    }
    if (!found.state) {
        return suspects;
    }
    LogSequence expected = std::max(from, found.state->first);
    std::size_t bytes = 0;
    auto record = TRY(view->next(expected));
    for (; record && done.records < records_max && bytes < scrub_bytes_max; ++done.records) {
        const LogSequence number = record->number;
        bytes += record->bytes.size();
        const auto lost = open_lost(number, record->bytes);
        if (number > expected && !(lost && *lost <= expected)) {
            suspects.push_back({expected, number - 1});
        }
        if (!check_checksum(number, record->bytes)) {
            suspects.push_back({number, number});
        }
        expected = number + 1;
        record = TRY(view->next(expected));
    }
    done.next = record ? expected : 0;
    if (!record && expected <= found.state->sequence) {
        suspects.push_back({expected, found.state->sequence});
    }
    return suspects;
}

Result<LogScrub> ConsensusLog::scrub(std::uint64_t from, std::size_t records_max) const {
    LogScrub done;
    const auto suspects = TRY(look_through(from, records_max, done));
    for (const Gap& gap : suspects) {
        TRY(confirm(gap));
    }
    return done;
}

// Rechecks a suspected gap while appends are blocked, and records the corruption if it is real.
Result<void> ConsensusLog::confirm(Gap gap) const {
    const std::lock_guard at_rest(commit_mutex_);
    const auto view = TRY(records_->look());
    gap.first = std::max(gap.first, first_);
    gap.last = std::min(gap.last, next_ - 1);
    if (gap.last >= gap.first + gap_max) {
        const std::unique_lock guard(mutex_);
        damage_.add(missing_between(gap.first, gap.last));
        note_hole(gap.first, gap.last);
        return {};
    }
    for (LogSequence at = gap.first; at <= gap.last; ++at) {
        const auto stored = view->read(at);
        if (!stored && stored.error().code != Errc::corrupted) {
            return tl::unexpected(stored.error());
        }
        if (!stored || !*stored) {
            note_damaged_record(at, Error{Errc::corrupted, "the record is missing"}, {});
        } else if (auto opened = check_checksum(at, **stored); !opened) {
            note_damaged_record(at, opened.error(), **stored);
        }
    }
    return {};
}

void ConsensusLog::note_damaged_record(LogSequence number, const Error& error, ByteView stored) const {
    const std::unique_lock guard(mutex_);
    if (holes_.contains(number)) {
        return;
    }
    damage_.add(damage_of(number, error).message);
    note_hole(number, number);
    if (const auto block = index_.block_in(number)) {
        const auto head = open_block_head(context_, stored);
        index_.mark_damaged(block->id, !head || head->ref.id != block->id);
    }
}

}  // namespace loyal::kvstore
