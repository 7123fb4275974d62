// The part of ConsensusLog that changes the log: it appends, truncates, erases and repairs records.
#include "kvstore/log/consensus_log.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/log/log_inside.h"

namespace loyal::kvstore {

using consensus::Height;

// ==== Appending
//
// The append path of the consensus log. It writes a batch of Persist effects as one durable group of records (rule N8).

namespace {

// Returns the cluster feature version of the block that a record holds or certifies.
struct FeatureVersionOfRecord {
    static std::uint8_t of(const std::optional<consensus::Certificate>& certificate) {
        return certificate ? certificate->target.feature_version : 0;
    }
    std::uint8_t operator()(const consensus::BlockRecord& record) const { return record.block->header.feature_version; }
    std::uint8_t operator()(const consensus::InstalledRecord& record) const { return record.block.feature_version; }
    std::uint8_t operator()(const consensus::LockRecord& record) const {
        return record.certificate.target.feature_version;
    }
    std::uint8_t operator()(const consensus::CommitRecord& record) const { return of(record.certificate); }
    std::uint8_t operator()(const consensus::NewViewRecord& record) const { return of(record.message.certificate); }
    std::uint8_t operator()(const auto&) const { return 0; }
};

}  // namespace

Result<void> ConsensusLog::admit_feature_version(const std::vector<consensus::Persist>& group) {
    std::uint8_t newest = feature_version();
    for (const consensus::Persist& persist : group) {
        for (const consensus::LogRecord& record : persist.records) {
            newest = std::max(newest, std::visit(FeatureVersionOfRecord{}, record));
        }
    }
    if (newest > feature_version()) {
        LOYAL_ASSERT(options_.raise_feature_version != nullptr,
                     "a log of an older feature version needs a way to raise it");
        TRY(options_.raise_feature_version(newest));
        feature_version_.store(newest, std::memory_order_relaxed);
    }
    return {};
}

Result<void> ConsensusLog::append(const std::vector<consensus::Persist>& group) {
    if (feature_version() < consensus::feature_version_newest) {
        TRY(admit_feature_version(group));
    }
    return write([&](const View& before, Draft& draft) -> Result<void> {
        for (const consensus::Persist& persist : group) {
            for (const consensus::LogRecord& record : persist.records) {
                add_record(record, draft);
            }
        }
        repair_holes(draft);
        plan_truncation(draft);
        TRY(truncate(before, draft));
        if (draft.next == next_) {
            // Every write must advance the last record number, or the loss of a voting state would go unnoticed.
            draft.add_mark();
        }
        return {};
    });
}

// Applies only to an AMNESIAC replica. A log that is short because it is new either has its blocks or will get them
// with the next commit.
Result<void> ConsensusLog::begin_above(const consensus::BlockRef& executed) {
    {
        const std::shared_lock guard(mutex_);
        const bool made_anew = voting_ && voting_->amnesiac && index_.committed().height <= index_.base().height;
        if (!made_anew || executed.height <= index_.base().height || index_.block(executed.id) != nullptr) {
            return {};
        }
    }
    return write([&](const View&, Draft& draft) -> Result<void> {
        draft.base = executed;
        draft.then([executed](LogIndex& index) { index.raise_base(executed); });
        draft.add_mark();
        return {};
    });
}

Result<void> ConsensusLog::write(const Fill& fill) {
    LOYAL_ASSERT(!options_.read_only, "a read-only log must not be written");
    Draft draft;
    std::unique_lock at_rest(commit_mutex_, std::defer_lock);
    const auto compose = [&](const View& before) -> Result<LogRecords::Group> {
        draft = new_draft();
        const consensus::Height base = draft.base.height;
        TRY(fill(before, draft));
        LOYAL_ASSERT(draft.next != next_, "A6: every write must add a record, or its loss would go unnoticed");
        LOYAL_ASSERT(draft.first >= first_, "a deleted record must not come back");
        LOYAL_ASSERT(draft.base.height >= base, "the start of the committed chain must not move back");
        LOYAL_ASSERT(draft.voting || !voting_, "a write must not drop the voting state");
        at_rest.lock();
        return LogRecords::Group{std::move(draft.records), {draft.next - 1, draft.first, draft.base, draft.voting}};
    };
    TRY(records_->write(compose));
    LOYAL_ASSERT(at_rest.owns_lock(), "a successful write must have composed its group");
    // After a restart, the core does not know the committed blocks above a corrupt one. More than f Byzantine replicas
    // can then make it commit a block that contradicts the log.
    Result<void> indexed;
    for (const std::unique_lock guard(mutex_); const IndexChange& change : draft.changes) {
        const Result<void> changed = change(index_);
        indexed = indexed ? changed : indexed;
    }
    follow(draft);
    if (!indexed) {
        return fail(Errc::conflict,
                    indexed.error().message +
                        "; more than f replicas may be Byzantine, so keep the data directories and compare them");
    }
    return {};
}

ConsensusLog::Draft ConsensusLog::new_draft() const {
    Draft draft;
    draft.next = next_;
    draft.first = first_;
    draft.voting = voting_;
    const std::shared_lock guard(mutex_);
    draft.base = index_.base();
    draft.truncation = truncation_;
    return draft;
}

void ConsensusLog::add_record(const consensus::LogRecord& record, Draft& draft) const {
    if (const auto* voting = std::get_if<consensus::VotingState>(&record)) {
        draft.voting = *voting;
        return;
    }
    if (const auto* block = std::get_if<consensus::BlockRecord>(&record)) {
        add_block(*block, draft);
        return;
    }
    if (const auto* installed = std::get_if<consensus::InstalledRecord>(&record)) {
        const std::shared_lock guard(mutex_);
        draft.base = index_.base_with({installed->block.height, consensus::header_id(context_, installed->block)});
    } else if (!std::holds_alternative<consensus::CommitRecord>(record) &&
               !std::holds_alternative<consensus::EvidenceRecord>(record)) {
        draft.supports.emplace_back(draft.next, record);
    }
    draft.changes.push_back(change_of(context_, record, draft.next));
    draft.add(checksummed_record(draft.next, record));
}

// If the block's record is corrupt, the block is written again under the same record number.
void ConsensusLog::add_block(const consensus::BlockRecord& record, Draft& draft) const {
    const auto hole = hole_of(record.block->id);
    {
        const std::shared_lock guard(mutex_);
        const BlockEntry* entry = index_.block(record.block->id);
        const bool committed = index_.committed_id(record.block->header.height) == record.block->id;
        draft.repairs.blocks += hole || (committed && (entry == nullptr || entry->damaged)) ? 1U : 0U;
    }
    const bool in_place = hole && *hole >= draft.first;
    const LogSequence at = in_place ? *hole : draft.next;
    draft.changes.push_back(change_of(context_, record, at));
    if (in_place) {
        draft.records.insert_or_assign(at, checksummed_record(at, record));
        draft.repaired.push_back(at);
    } else {
        draft.add(checksummed_record(at, record));
    }
}

// Updates the rest of the in-memory state after the group has become durable and has been indexed.
void ConsensusLog::follow(Draft& draft) {
    voting_ = draft.voting;
    next_ = draft.next;
    first_ = draft.first;
    fresh_ = false;
    const std::unique_lock guard(mutex_);
    if (voting_) {
        index_.forget_below(*voting_);
    }
    for (auto& [number, record] : draft.supports) {
        supports_.insert_or_assign(number, std::move(record));
    }
    std::erase_if(supports_, [&](const auto& one) { return voting_ && !index_.leans_on(*voting_, one.first); });
    truncation_ = draft.truncation;
    truncating_.store(first_ < truncation_.cut || releasable() > truncation_.released, std::memory_order_release);
    for (const LogSequence repaired : draft.repaired) {
        holes_.erase(repaired);
    }
    repairing_.store(
        std::ranges::any_of(holes_, [&](const auto& hole) { return can_repair(hole.first, hole.second, voting_); }),
        std::memory_order_release);
    repairs_.blocks += draft.repairs.blocks;
    repairs_.records += draft.repairs.records;
}

// ==== Truncation
//
// Truncation of the consensus log below the stable checkpoint (rule S5). Each append deletes a bounded number of the
// oldest records as part of its own group, so each step is atomic across a crash. Evidence, and records that the voting
// state still depends on, are first copied to the end of the log.

namespace {

constexpr std::size_t truncated_at_once = 64;
// Headers, certificates and execution digests can refer this many blocks back (docs/internals/storage.md).
constexpr std::uint64_t kept_below_checkpoint = 2 * limits::window_max + 2;

// Returns the ID of the block in the record, or nullopt if it holds no block. Verifies nothing.
std::optional<crypto::Digest> block_id_in(ByteView checksummed) {
    crypto::Digest id;
    const auto kind = kind_of(checksummed);
    if (!kind || *kind != RecordKind::block || checksummed.size() < 1 + id.bytes.size()) {
        return std::nullopt;
    }
    std::copy_n(checksummed.begin() + 1, id.bytes.size(), id.bytes.begin());
    return id;
}

// Returns the first record at or after `number`, including the records `written` by the pending write.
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

// Limits the released height to a checkpoint that this log can itself prove stable. The commit of the header that
// carries the checkpoint's root is written lazily, and its certificate may arrive even later (N6). Without that proof,
// a replica that lost its state would get an older checkpoint, and no replica would have the blocks above it.
Height ConsensusLog::releasable() const {
    const Height committed = index_.committed().height;
    const Height provable = has_certificates() ? index_.certified(committed) : committed;
    if (!options_.checkpoints.any()) {
        return std::min(Height(released_.load()), provable);
    }
    return std::min(Height(released_.load()), index_.newest_carried(provable));
}

// A round of truncation covers only the records of earlier groups, so it never revisits those that it copies to the
// end.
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
            draft.truncation.cut = record->number;  // a later checkpoint will release this record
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

// Returns true if the voting state depends on the record. Such a record must not vanish without a trace if it is
// corrupt, because the next startup has to see that it is missing.
bool ConsensusLog::is_support(LogSequence number, const Draft& draft) const {
    const std::shared_lock guard(mutex_);
    return draft.voting && index_.leans_on(*draft.voting, number);
}

// `draft.voting` is the voting state after this write, so the write may delete records that only earlier states needed.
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

// ==== Erasure
//
// Erases truncated blocks from the disk. Truncation alone only forgets them: their bytes stay in the segment files
// until those are recycled and overwritten.

void ConsensusLog::erase_up_to(consensus::Height height) {
    const std::shared_lock guard(mutex_);
    if (height.value > erasable_.load() && index_.base().height >= height && !index_.has_block_up_to(height)) {
        erasable_ = height.value;
    }
}

Result<void> ConsensusLog::erase_step() {
    // Blocks with corrupt headers are not in the index, so the truncation must have finished too.
    if (erasable_.load() <= erased_.load() || (!erase_pass_ && truncating_.load())) {
        return {};
    }
    const consensus::Height height = erase_pass_.value_or(consensus::Height(erasable_.load()));
    LOYAL_ASSERT(height.value > erased_.load() && height.value <= erasable_.load(),
                 "a pass must erase blocks that are truncated and not yet erased");
    const std::lock_guard at_rest(commit_mutex_);
    const auto has_more = records_->clear_deleted(!erase_pass_);
    if (!has_more) {
        return has_more.error().code == Errc::disk_full ? Result<void>() : std::unexpected(has_more.error());
    }
    erase_pass_ = *has_more ? std::optional(height) : std::nullopt;
    if (!*has_more) {
        erased_ = height.value;
    }
    return {};
}

// ==== Repair
//
// Repair of the consensus log. Wherever a corrupt or missing record is detected, it is registered as a hole, and each
// later append repairs a few holes as part of its group:
// - A record that the voting state depends on is rewritten from its copy in memory.
// - A block of the committed chain stays a hole until it has been fetched from a peer.
// - Any other record is given up.
// Except for a restored block, a placeholder of kind `lost` takes the place of the hole, because the next startup must
// know that a record was lost there (rule A6).

namespace {

constexpr std::size_t repairs_per_write_max = 64;
// Further holes are not registered until the scrub finds them again.
constexpr std::size_t holes_max = 4096;
// The largest number of missing records that are examined one by one.
constexpr LogSequence gap_max = 64;
// A step of the scrub stops after this many bytes, however few records it has read.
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
    repairing_.store(true, std::memory_order_release);
}

std::optional<LogSequence> ConsensusLog::hole_of(const crypto::Digest& block) const {
    const std::shared_lock guard(mutex_);
    const auto found = std::ranges::find_if(
        holes_, [&](const auto& hole) { return hole.second.block && hole.second.block->id == block; });
    return found == holes_.end() ? std::nullopt : std::optional(found->first);
}

// Returns true if the hole must wait for its block. An uncommitted block may belong to the chain that this replica
// voted for, so its hole is kept until that height is committed.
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
bool ConsensusLog::can_repair(LogSequence last, const Hole& hole,
                              const std::optional<consensus::VotingState>& voting) const {
    return !awaits_block(last, hole) && !(voting && index_.leans_on(*voting, last) && !supports_.contains(last));
}

void ConsensusLog::repair_holes(Draft& draft) const {
    std::vector<std::pair<LogSequence, Hole>> ready;
    {
        const std::shared_lock guard(mutex_);
        for (const auto& [last, hole] : holes_) {
            const bool done = std::ranges::contains(draft.repaired, last);
            if (!done && ready.size() < repairs_per_write_max && can_repair(last, hole, draft.voting)) {
                ready.emplace_back(last, hole);
            }
        }
    }
    for (const auto& [last, hole] : ready) {
        repair_hole(last, hole, draft);
    }
}

void ConsensusLog::repair_hole(LogSequence last, const Hole& hole, Draft& draft) const {
    draft.repaired.push_back(last);
    if (last < draft.first) {
        return;  // truncated in the meantime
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

// Returns the suspected gaps in one snapshot of the log. A record that is concurrently being truncated or repaired can
// cause a false suspicion.
Result<std::vector<ConsensusLog::Gap>> ConsensusLog::look_through(LogSequence from, std::size_t records_max,
                                                                  LogScrub& done) const {
    std::vector<Gap> suspects;
    const auto view = TRY(records_->look());
    const auto found = TRY(view->voting_state());
    if (!found.complete) {
        repairing_.store(true, std::memory_order_release);  // every write restores it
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
            return std::unexpected(stored.error());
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
