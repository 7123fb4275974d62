// The append path of the consensus log. It writes a batch of Persist effects as one durable group of records (rule N8).
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "kvstore/log/log_inside.h"

namespace loyal::kvstore {

namespace {

// Returns the cluster feature version of the block that a record holds or certifies.
struct RulesOfRecord {
    static std::uint8_t of(const std::optional<consensus::Certificate>& certificate) {
        return certificate ? certificate->target.execution_rules : 0;
    }
    std::uint8_t operator()(const consensus::BlockRecord& record) const { return record.block->header.execution_rules; }
    std::uint8_t operator()(const consensus::InstalledRecord& record) const { return record.block.execution_rules; }
    std::uint8_t operator()(const consensus::LockRecord& record) const {
        return record.certificate.target.execution_rules;
    }
    std::uint8_t operator()(const consensus::CommitRecord& record) const { return of(record.certificate); }
    std::uint8_t operator()(const consensus::NewViewRecord& record) const { return of(record.message.certificate); }
    std::uint8_t operator()(const auto&) const { return 0; }
};

}  // namespace

Result<void> ConsensusLog::admit_rules(const std::vector<consensus::Persist>& group) {
    std::uint8_t newest = rules();
    for (const consensus::Persist& persist : group) {
        for (const consensus::LogRecord& record : persist.records) {
            newest = std::max(newest, std::visit(RulesOfRecord{}, record));
        }
    }
    if (newest > rules()) {
        LOYAL_ASSERT(options_.raise_rules != nullptr, "a log of an older feature version needs a way to raise it");
        TRY(options_.raise_rules(newest));
        rules_.store(newest, std::memory_order_relaxed);
    }
    return {};
}

Result<void> ConsensusLog::append(const std::vector<consensus::Persist>& group) {
    if (rules() < consensus::execution_rules_newest) {
        TRY(admit_rules(group));
    }
    return write([&](const View& before, Draft& draft) -> Result<void> {
        for (const consensus::Persist& persist : group) {
            for (const consensus::LogRecord& record : persist.records) {
                add_record(record, draft);
            }
        }
        mend(draft);
        plan_truncation(draft);
        TRY(truncate(before, draft));
        if (draft.next == next_) {
            // Every write moves the last record's number, or a lost write of a voting state would go unnoticed.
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

// A block that is damaged here comes back into the place of its record.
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
        draft.mended.push_back(at);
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
    for (const LogSequence mended : draft.mended) {
        holes_.erase(mended);
    }
    mending_.store(std::any_of(holes_.begin(), holes_.end(),
                               [&](const auto& hole) { return can_mend(hole.first, hole.second, voting_); }),
                   std::memory_order_release);
    repairs_.blocks += draft.repairs.blocks;
    repairs_.records += draft.repairs.records;
}

}  // namespace loyal::kvstore
