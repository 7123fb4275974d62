// Truncation of the consensus log below the stable checkpoint (rule S5). Each append deletes a bounded number of the
// oldest records as part of its own group, so each step is atomic across a crash. Evidence, and records that the voting
// state still depends on, are first copied to the end of the log.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/log/log_inside.h"

namespace loyal::kvstore {

namespace {

using consensus::Height;

constexpr std::size_t truncated_at_once = 64;
// Headers, certificates and executed digests reach so far back from a block (docs/internals/storage.md).
constexpr std::uint64_t kept_below_checkpoint = 2 * limits::window_max + 2;

// Of the block in that record, if one is; nothing of it is verified.
std::optional<crypto::Digest> block_id_in(ByteView checksummed) {
    crypto::Digest id;
    const auto kind = kind_of(checksummed);
    if (!kind || *kind != RecordKind::block || checksummed.size() < 1 + id.bytes.size()) {
        return std::nullopt;
    }
    std::copy_n(checksummed.begin() + 1, id.bytes.size(), id.bytes.begin());
    return id;
}

// The first record at or after `number`, as a write under way leaves it.
Result<std::optional<LogRecords::Record>> next_record(const LogRecords::View& before,
                                                      const std::map<LogSequence, Bytes>& written, LogSequence number) {
    const auto own = written.lower_bound(number);
    if (own != written.end() && own->first == number) {
        return LogRecords::Record{own->first, own->second};
    }
    const auto stored = TRY(next_without_body(before, number));
    if (own != written.end() && (!stored || own->first <= stored->number)) {
        return LogRecords::Record{own->first, own->second};
    }
    return stored;
}

}  // namespace

enum class ConsensusLog::Fate : std::uint8_t { stays, moves, goes };

void ConsensusLog::release_below(Height height) {
    std::uint64_t before = released_.load();
    while (before < height.value && !released_.compare_exchange_weak(before, height.value)) {
    }
    const std::shared_lock guard(mutex_);
    if (releasable() > truncation_.released) {
        truncating_.store(true, std::memory_order_release);
    }
}

// What is given up, as far as this log itself can prove that the checkpoint is stable: the commit of the header that
// carries its root is written lazily, and its certificate may come later still (N6). Without it replicas whose states
// are lost would be given an older checkpoint, and nobody would have the blocks above that one.
Height ConsensusLog::releasable() const {
    const Height committed = index_.committed().height;
    const Height provable = has_certificates() ? index_.certified(committed) : committed;
    if (!options_.checkpoints.any()) {
        return std::min(Height(released_.load()), provable);
    }
    return std::min(Height(released_.load()), index_.newest_carried(provable));
}

// Only records of earlier groups are looked at: what is written again at the end is not met again in this round.
void ConsensusLog::plan_truncation(Draft& draft) const {
    const std::shared_lock guard(mutex_);
    Truncation& plan = draft.truncation;
    const Height released = releasable();
    LOYAL_ASSERT(released.value <= released_.load() && released <= index_.committed().height,
                 "S5: only committed blocks that have been released may be truncated");
    if (released <= plan.released) {
        return;
    }
    plan.released = released;
    const Height floor = released.minus(kept_below_checkpoint);
    if (floor <= plan.floor) {
        return;
    }
    plan.floor = floor;
    plan.cut = next_;
    if (floor > draft.base.height) {
        draft.base = {floor, index_.committed_id(floor)};
        draft.then([base = draft.base](LogIndex& index) { index.raise_base(base); });
    }
}

// Each record is read before it is deleted, and old records are often no longer in the page cache. Votes wait for those
// reads, so an append that stores anything deletes only enough to stay well ahead of the log's growth.
Result<void> ConsensusLog::truncate(const View& before, Draft& draft) const {
    const std::size_t added = draft.next - next_;
    const bool is_idle = added == 0 && draft.voting == voting_;
    const std::size_t records_max = is_idle ? truncated_at_once : std::min(truncated_at_once, 2 * added + 2);
    for (std::size_t i = 0; i < records_max && draft.first < draft.truncation.cut; ++i) {
        const auto record = TRY(next_record(before, draft.records, draft.first));
        if (!record || record->number >= draft.truncation.cut) {
            draft.first = draft.truncation.cut;
            break;
        }
        draft.first = record->number;
        std::optional<consensus::LogRecord> moving;
        if (fate_of(*record, draft, moving) == Fate::stays) {
            draft.truncation.cut = record->number;  // in its time, with a higher checkpoint
            break;
        }
        if (moving) {
            add_record(*moving, draft);
        }
        draft.first = record->number + 1;
    }
    return {};
}

ConsensusLog::Fate ConsensusLog::fate_of(const LogRecords::Record& record, Draft& draft,
                                         std::optional<consensus::LogRecord>& moving) const {
    const LogSequence number = record.number;
    if (const auto id = block_id_in(record.bytes)) {
        const std::shared_lock guard(mutex_);
        const BlockEntry* entry = index_.block(*id);
        if (entry != nullptr && entry->sequence == number && entry->height > draft.truncation.floor) {
            return Fate::stays;
        }
        draft.then([number, id = *id](LogIndex& index) { index.forget_record(number, id); });
        return Fate::goes;
    }
    auto opened = open_any_record(number, record.bytes);
    if (!opened) {
        Suspect suspect;
        suspect.record = number;
        note_damage(suspect, damage_of(number, opened.error()));
        return is_support(number, draft) ? Fate::stays : Fate::goes;
    }
    if (!*opened) {
        return Fate::goes;
    }
    const Fate fate = fate_of(number, **opened, draft);
    if (fate == Fate::moves) {
        moving = std::move(*opened);
    }
    return fate;
}

// A record that rotted although the voting state leans on it must not vanish without a trace: the next start has to see
// that something is missing.
bool ConsensusLog::is_support(LogSequence number, const Draft& draft) const {
    const std::shared_lock guard(mutex_);
    return draft.voting && index_.leans_on(*draft.voting, number);
}

// `draft.voting` is what the voting state will be: what only an earlier one needed may go with this group.
ConsensusLog::Fate ConsensusLog::fate_of(LogSequence number, const consensus::LogRecord& record, Draft& draft) const {
    const auto by_height = [&](Height height) {
        if (height > draft.truncation.floor) {
            return Fate::stays;
        }
        draft.then([number, height](LogIndex& index) { index.forget_commit(number, height); });
        return Fate::goes;
    };
    if (const auto* commit = std::get_if<consensus::CommitRecord>(&record)) {
        return by_height(commit->block.height);
    }
    if (const auto* installed = std::get_if<consensus::InstalledRecord>(&record)) {
        return by_height(installed->block.height);
    }
    const std::shared_lock guard(mutex_);
    if (const auto* evidence = std::get_if<consensus::EvidenceRecord>(&record)) {
        const auto newest = index_.evidence().find(consensus::evidence_id(evidence->evidence));
        return newest != index_.evidence().end() && newest->second == number ? Fate::moves : Fate::goes;
    }
    return !draft.voting || index_.leans_on(*draft.voting, number) ? Fate::moves : Fate::goes;
}

}  // namespace loyal::kvstore
